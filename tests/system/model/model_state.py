"""The model's state, and how commands and failures change it. Plain data, without I/O or a clock.

The rules come from the manual: register-services.md, health-checks.md, drain-and-maintenance.md, ip-allowlists.md, and
"Ownership and takeover" in dns.md."""

import copy
import dataclasses
import typing

from model_names import HOSTS, PORTS, SUBDOMAIN, WILDCARD

# The settings of a site. Each route prefix is a further setting. The redirect of a site that is served directly is None.
ALLOWLIST, REDIRECT = "allowlist", "redirect"
PUBLIC = ()
STORED = "stored"  # the allowlist of a failed instance that relied on the stored allowlist of its site


class Route(typing.NamedTuple):
    prefix: str
    target: str
    strip: bool = False


class Registration(typing.NamedTuple):
    """The arguments of an announcement that stay with the instance."""
    host: str
    service: str
    port: int
    vhosts: tuple = ()
    redirects: tuple = ()
    tags: tuple = ()
    routes: tuple = ()
    allowlist: tuple = PUBLIC  # addresses, and "private"
    check: str = ""
    address: str = ""
    ttl: str = ""
    weight: int = 1
    sticky: typing.Optional[str] = None  # the cookie name; "" for the default name
    backup: bool = False
    https: bool = False
    udp: bool = False

    @property
    def key(self):
        return self.host, self.service, self.port

    @property
    def endpoint(self):
        return self.host, self.port

    @property
    def sites(self):
        return self.vhosts + self.redirects

    @property
    def has_active_check(self):
        return self.check not in ("", "none")

    @property
    def is_checked(self):
        return self.has_active_check or not (self.check or self.address)

    def rules(self):
        settings = [(route.prefix, route) for route in self.routes]
        if self.allowlist:
            settings.append((ALLOWLIST, self.allowlist))
        return {Rule(self.host, self.service, site, *setting) for site in self.sites
                for setting in (*settings, (REDIRECT, self.vhosts[0] if site in self.redirects else None))}


class Rule(typing.NamedTuple):
    """The value that a host gives to one setting of a site."""
    host: str
    service: str
    site: str
    setting: str
    value: object


@dataclasses.dataclass
class Committed:
    """The part of the state that only the control plane has, and that a restore therefore rolls back."""
    splits: dict = dataclasses.field(default_factory=dict)  # service: {tag: share}
    owners: dict = dataclasses.field(default_factory=dict)  # site: service, for the sites that nginx serves
    reserved: dict = dataclasses.field(default_factory=dict)  # site: service, for the sites that no instance announces
    # site: the allowlists of which the cluster has stored one. The manual leaves the choice open if several end together.
    stored: dict = dataclasses.field(default_factory=dict)
    retained: set = dataclasses.field(default_factory=set)  # the rules of failed hosts
    former: set = dataclasses.field(default_factory=set)  # rules that are not new if their host announces them again
    lost: dict = dataclasses.field(default_factory=dict)  # service or site: its failed last host, until it is forgotten
    last_hosts: dict = dataclasses.field(default_factory=dict)  # site: the host whose failure last made it reserved


class State:
    def __init__(self):
        self.hosts = dict.fromkeys(HOSTS, "running")  # or "paused", or "crashed"
        # "working"; "sick" fails only /health; "stopped" has closed its port.
        self.applications = {(host, port): "working" for host in HOSTS for port in PORTS}
        self.registrations = {}  # by key, including those that a crashed host has saved
        self.passed = set()  # the keys of the instances whose check has passed at least once
        self.drained = set()  # keys
        self.undraining = set()  # the keys of the undrained instances that have not passed a check yet
        self.drained_hosts = set()
        self.committed = Committed()
        self.backup = None

    def instances(self, service=None):
        """Returns the registrations that the cluster knows."""
        return [instance for _, instance in sorted(self.registrations.items())
                if self.hosts[instance.host] != "crashed" and service in (None, instance.service)]

    def select(self, host, service=None, port=None):
        return [instance for instance in self.instances(service) if instance.host == host and port in (None, instance.port)]

    def announcers(self, site):
        return [instance for instance in self.instances() if site in instance.sites]

    def live_rules(self):
        return {rule for instance in self.instances() for rule in instance.rules()}

    def passes_check(self, instance):
        application = self.applications[instance.endpoint]
        if not instance.is_checked:
            return True
        return application == "working" if instance.check == "/health" else application != "stopped"

    def is_drained(self, instance):
        return instance.key in self.drained or instance.host in self.drained_hosts

    def condition(self, instance):
        has_passed = instance.key in self.passed
        if self.is_drained(instance) or instance.key in self.undraining:
            return "draining"
        if instance.has_active_check and not has_passed:
            return "waiting"
        if has_passed and not self.passes_check(instance):
            return "failing" if instance.has_active_check else "closed"
        return "suspect" if self.hosts[instance.host] == "paused" else "healthy"

    def settle(self):
        """Applies what the cluster does by itself after a step: checks run, and allowlists are stored."""
        for instance in filter(self.passes_check, self.instances()):
            self.undraining.discard(instance.key)
            if instance.is_checked:
                self.passed.add(instance.key)
        for site in self.committed.owners:
            if allowlists := {instance.allowlist for instance in self.announcers(site)} - {PUBLIC}:
                self.committed.stored[site] = allowlists

    # ---- registrations ----

    def announce(self, instance, public=False):
        rules_before = self.live_rules()
        is_first_instance = not self.select(instance.host, instance.service)
        previous = self.registrations.get(instance.key)
        if not instance.is_checked:
            self.passed.discard(instance.key)
        elif previous and instance.has_active_check and not previous.has_active_check:
            self.passed.add(instance.key)  # an instance that is in use does not wait for its first check
        self.registrations[instance.key] = instance
        self.end_replaced_rules(instance, rules_before, public)
        self.publish(instance)
        if is_first_instance:
            self.end_rules_of_returned_service(instance)
        self.remember_dropped_rules(rules_before)
        for site in previous.sites if previous else ():
            if not self.announcers(site):
                del self.committed.owners[site]
        for site in instance.sites if public else ():
            self.committed.stored.pop(site, None)

    def publish(self, instance):
        committed = self.committed
        committed.lost.pop(instance.service, None)
        committed.retained -= {rule for rule in committed.retained
                               if (rule.host, rule.service) == (instance.host, instance.service) and rule.site in instance.sites}
        for site in instance.sites:
            is_new = site not in committed.owners and site not in committed.reserved
            if site == SUBDOMAIN and is_new and WILDCARD in committed.stored:
                committed.stored.setdefault(site, committed.stored[WILDCARD])
            committed.owners[site] = instance.service
            committed.reserved.pop(site, None)
            committed.lost.pop(site, None)

    def take_over(self, site, service):
        self.committed.reserved[site] = service
        self.committed.lost.pop(site, None)
        if site in self.committed.owners:
            self.committed.owners[site] = service

    def withdraw(self, instances):
        rules_before = self.live_rules()
        for instance in instances:
            self.delete(instance)
        self.remember_dropped_rules(rules_before)
        for site in {site for instance in instances for site in instance.sites}:
            if not self.announcers(site):
                self.committed.reserved[site] = self.committed.owners.pop(site)

    def delete(self, instance):
        del self.registrations[instance.key]
        self.passed.discard(instance.key)
        self.drained.discard(instance.key)
        self.undraining.discard(instance.key)

    def drain(self, host, service=None, port=None):
        if service:
            self.drained |= {instance.key for instance in self.select(host, service, port)}
        else:
            self.drained_hosts.add(host)
        self.undraining -= {instance.key for instance in self.select(host, service, port)}

    def undrain(self, host, service=None, port=None):
        for instance in self.select(host, service, port):
            if self.is_drained(instance) and (instance.has_active_check or instance.key in self.passed):
                self.undraining.add(instance.key)
            self.drained.discard(instance.key)
        if not service:
            self.drained_hosts.discard(host)

    # ---- access rules that outlast their instances ----

    def stored_allowlists(self, site):
        return self.committed.stored.get(site, {PUBLIC})

    def end_replaced_rules(self, instance, rules_before, public):
        """Ends the retained rules whose setting an announcement changes explicitly."""
        committed = self.committed
        changes = [(site, ALLOWLIST, PUBLIC) for site in instance.sites if public]
        dropped = rules_before - self.live_rules()
        for rule in instance.rules() - rules_before:
            rivals = {other for other in rules_before | committed.retained
                      if (other.site, other.setting) == (rule.site, rule.setting)}
            is_new = rule not in committed.former and all(other.value != rule.value for other in rivals)
            if rule.setting != REDIRECT and (is_new or rivals & dropped):
                changes.append((rule.site, rule.setting, rule.value))
        for site, setting, value in changes:
            committed.retained -= {rule for rule in committed.retained
                                   if (rule.site, rule.setting) == (site, setting) and rule.value != value}

    def end_rules_of_returned_service(self, instance):
        committed = self.committed
        unannounced = committed.owners.keys() & committed.reserved.keys()
        committed.retained -= {rule for rule in committed.retained
                               if (rule.host, rule.service) == (instance.host, instance.service) and rule.site not in unannounced}

    def remember_dropped_rules(self, rules_before):
        committed = self.committed
        sites = {rule.site for rule in committed.retained}
        committed.former = {rule for rule in committed.former | rules_before - self.live_rules() if rule.site in sites}

    # ---- hosts and the control plane ----

    def crash(self, host):
        instances = self.select(host)
        self.hosts[host] = "crashed"
        for instance in instances:
            self.committed.retained |= instance.rules()
            if instance.has_active_check:
                self.passed.discard(instance.key)
            self.undraining.discard(instance.key)
            if not self.instances(instance.service):
                self.committed.lost[instance.service] = host
            for site in instance.sites:
                if not instance.allowlist and site in self.committed.stored:
                    self.committed.retained.add(Rule(host, instance.service, site, ALLOWLIST, STORED))
                if not self.announcers(site):
                    self.committed.reserved[site] = instance.service
                    self.committed.lost[site] = self.committed.last_hosts[site] = host
            if instance.ttl:
                self.delete(instance)

    def start(self, host):
        self.hosts[host] = "running"
        for instance in self.select(host):
            self.publish(instance)
        committed = self.committed
        for site, service in list(committed.owners.items()):
            if not self.announcers(site) and committed.last_hosts.get(site) == host and self.select(host, service):
                del committed.owners[site], committed.reserved[site]
                committed.lost.pop(site, None)
        for instance in self.select(host):
            self.end_rules_of_returned_service(instance)

    def restart(self, host):
        """An undrained instance that has not passed a check yet starts like a new instance."""
        held = self.undraining & {instance.key for instance in self.select(host)}
        self.passed -= {key for key in held if self.registrations[key].has_active_check}
        self.undraining -= held

    def forget(self, host):
        committed = self.committed
        committed.retained = {rule for rule in committed.retained if rule.host != host}
        committed.lost = {name: last for name, last in committed.lost.items() if last != host}

    def save_backup(self):
        self.backup = copy.deepcopy(self.committed)

    def restore_backup(self):
        """The hosts publish their registrations again, and nginx restores the allowlists that it still has."""
        committed = self.committed
        committed.splits = dict(self.backup.splits)
        for site in committed.stored.keys() | self.backup.stored.keys():
            committed.stored[site] = committed.stored.get(site, set()) | self.backup.stored.get(site, set())
        committed.reserved = {}
        for site, service in {**self.backup.owners, **self.backup.reserved}.items():
            if site not in committed.owners:
                committed.reserved[site] = service
