"""The state that only the control plane has, and that a restore therefore rolls back.

The rules come from ip-allowlists.md, declared-sites.md, and "Ownership and takeover" in dns.md."""

import dataclasses

from model_names import SUBDOMAIN, WILDCARD
from model_rules import ALLOWLIST, PUBLIC, REDIRECT, STORED, Route, Rule


def sites_of(rules):
    """Returns the sites for which the rules have an allowlist, a route or a redirect."""
    return {rule.site for rule in rules if rule.value is not None}


@dataclasses.dataclass
class Committed:
    instances: dict = dataclasses.field(default_factory=dict)  # host: its registrations, while the host is a member
    splits: dict = dataclasses.field(default_factory=dict)  # service: {tag: share}
    declared: dict = dataclasses.field(default_factory=dict)  # site: its declaration, or that of its redirect's target
    owners: dict = dataclasses.field(default_factory=dict)  # site: service, for the sites that nginx serves
    reserved: dict = dataclasses.field(default_factory=dict)  # site: service, for the sites that no instance announces
    # site: the allowlists of which the cluster has stored one. The manual leaves the choice open if several end together.
    stored: dict = dataclasses.field(default_factory=dict)
    ranks: dict = dataclasses.field(default_factory=dict)  # site: {allowlist: a number that is higher for a newer list}
    retained: set = dataclasses.field(default_factory=set)  # the rules of failed hosts and lost instances
    demoted: set = dataclasses.field(default_factory=set)  # the retained routes that only deny
    former: set = dataclasses.field(default_factory=set)  # rules that are not new if their host announces them again
    contested: set = dataclasses.field(default_factory=set)  # the sites whose allowlist has changed beside other instances
    lost: dict = dataclasses.field(default_factory=dict)  # service or site: its failed last host, until it is forgotten
    deployed: set = dataclasses.field(default_factory=set)  # the services of declared sites that have had an instance
    last_hosts: dict = dataclasses.field(default_factory=dict)  # site: the host that last made it reserved

    def all_instances(self):
        return [instance for instances in self.instances.values() for instance in instances]

    def announcers(self, site):
        return [instance for instance in self.all_instances() if site in instance.sites]

    def live_rules(self):
        return self.rules_of(self.all_instances())

    def rules_of(self, instances):
        return {rule for instance in instances for rule in instance.rules() if rule.site not in self.declared}

    def undeclared(self, sites):
        return [site for site in sites if site not in self.declared]

    def is_exclusive(self, service):
        return any(service in declaration.exclusive for declaration in self.declared.values())

    def absent_services(self):
        return self.deployed - {instance.service for instance in self.all_instances()}

    # ---- events ----

    def update_host(self, host, instances, public_sites=()):
        """Replaces all registrations of a host, which may be joining."""
        previous = self.instances.get(host)
        public_sites = self.undeclared(public_sites)
        rules_before = self.live_rules()
        self.instances[host] = instances
        changes = {**self.find_changes(instances, rules_before), **{(site, ALLOWLIST): {PUBLIC} for site in public_sites}}
        self.contested |= {site for site, setting in changes if setting == ALLOWLIST and self.has_rivals(site, site in public_sites)}
        self.apply_changes(changes)
        self.end_own_rules(host, previous, public_sites)
        self.release_sites(host, previous)
        self.grant_sites(instances)
        for site in public_sites:
            self.stored.pop(site, None)
        self.settle()
        self.remember_rules(host, rules_before, public_sites)

    def lose_instance(self, instance):
        rules_before, former = self.live_rules(), set(self.former)
        self.update_host(instance.host, [other for other in self.instances[instance.host] if other.key != instance.key])
        self.former = former
        self.retain_rules([instance])
        self.settle()
        self.remember_rules(instance.host, rules_before)

    def fail_host(self, host):
        instances = self.instances.pop(host)
        self.retain_rules(instances)
        for instance in instances:
            if all(other.service != instance.service for other in self.all_instances()):
                self.lost[instance.service] = host
            for site in self.undeclared(instance.sites):
                if not self.announcers(site):
                    self.reserved[site] = instance.service
                    self.lost[site] = self.last_hosts[site] = host
        self.settle()

    def remove_host(self, host):
        """The host leaves the cluster."""
        self.update_host(host, [])
        del self.instances[host]
        self.end_rules(lambda rule: rule.host == host)

    def forget(self, name):
        """`name` is a host or a service."""
        self.end_rules(lambda rule: name in (rule.host, rule.service))
        self.deployed -= {service for service in self.absent_services() if name in (service, self.lost.get(service))}
        self.lost = {lost: host for lost, host in self.lost.items() if name not in (lost, host, self.owners.get(lost))}

    def take_over(self, site, service):
        self.reserved[site] = service
        self.lost.pop(site, None)
        self.last_hosts.pop(site, None)
        if site in self.owners:
            self.owners[site] = service

    def declare(self, declaration):
        dropped = [site for site, old in self.declared.items() if old.name == declaration.name and site not in declaration.sites]
        for site in declaration.sites:
            self.clear_site(site)
            self.declared[site], self.owners[site] = declaration, declaration.service
            if declaration.allowlist:
                self.stored[site] = {declaration.allowlist}
        self.reserved = {site: service for site, service in self.reserved.items() if service not in declaration.exclusive}
        self.undeclare(dropped)

    def undeclare(self, sites):
        for site in sites:
            del self.declared[site]
            if not self.announcers(site):
                del self.owners[site]
        self.settle()

    def clear_site(self, site):
        for records in self.owners, self.reserved, self.stored, self.ranks, self.lost, self.last_hosts:
            records.pop(site, None)
        self.end_rules(lambda rule: rule.site == site)
        self.former = {rule for rule in self.former if rule.site != site}
        self.contested.discard(site)

    def settle(self):
        self.contested &= {*self.owners, *self.reserved}
        self.deployed |= {instance.service for instance in self.all_instances()} | self.lost.keys()
        self.deployed &= {declaration.service for declaration in self.declared.values()}
        for site in self.undeclared(self.owners):
            if allowlists := {instance.allowlist for instance in self.announcers(site)} - {PUBLIC}:
                self.stored[site] = allowlists
        repeated = self.rules_to_retain(self.all_instances())
        self.retained -= repeated
        self.demoted -= repeated
        self.demoted |= {rule for rule in self.retained if isinstance(rule.value, Route) and self.announcers(rule.site)}

    # ---- ownership ----

    def grant_sites(self, instances):
        for instance in instances:
            self.lost.pop(instance.service, None)
            for site in instance.sites:
                is_new = site not in self.owners and site not in self.reserved
                if site == SUBDOMAIN and is_new and WILDCARD in self.stored:
                    self.stored.setdefault(site, self.stored[WILDCARD])
                self.owners[site] = instance.service
                self.reserved.pop(site, None)
                self.lost.pop(site, None)

    def release_sites(self, host, previous):
        """A site that has lost its instance stays reserved. A site that a running or returning service has dropped is free."""
        keys = {instance.key for instance in self.instances[host]}
        services = {instance.service for instance in self.instances[host]}
        for site, service in list(self.owners.items()):
            if self.announcers(site) or site in self.declared:
                continue
            if previous is None:
                if self.last_hosts.get(site) == host and service in services:
                    del self.owners[site], self.reserved[site]
                    self.lost.pop(site, None)
            elif any(site in instance.sites for instance in previous):
                del self.owners[site]
                if any(instance.service == service and instance.key not in keys for instance in previous):
                    self.reserved[site] = service

    # ---- retained rules ----

    def rules_to_retain(self, instances):
        return self.rules_of(instances) | {Rule(instance.host, instance.service, site, ALLOWLIST, STORED) for instance in instances
                                           for site in self.undeclared(instance.sites) if not instance.allowlist and site in self.stored}

    def is_superseded(self, rule):
        """Whether a running instance announces a newer allowlist."""
        ranks = self.ranks.get(rule.site, {})
        return rule.setting == ALLOWLIST and rule.value != STORED and any(
            ranks.get(instance.allowlist, 0) > ranks.get(rule.value, 0) for instance in self.announcers(rule.site) if instance.allowlist)

    def retain_rules(self, instances):
        rules = self.rules_to_retain(instances)
        superseded = set(filter(self.is_superseded, rules))
        self.former |= superseded
        self.retained |= rules - superseded
        self.demoted -= rules

    def end_rules(self, is_selected):
        ended = set(filter(is_selected, self.retained))
        self.retained -= ended
        self.demoted -= ended
        self.former |= ended

    def find_changes(self, instances, rules_before):
        """Returns {(site, setting): values} for the settings that an announcement changes explicitly."""
        changes = {}
        dropped = rules_before - self.live_rules()
        for rule in self.rules_of(instances) - rules_before:
            rivals = {other for other in rules_before | self.retained if (other.site, other.setting) == (rule.site, rule.setting)}
            is_new = rule not in self.former and all(other.value != rule.value for other in rivals)
            if rule.setting != REDIRECT and (is_new or rivals & dropped):
                changes.setdefault((rule.site, rule.setting), set()).add(rule.value)
        return changes

    def apply_changes(self, changes):
        self.end_rules(lambda rule: rule.value not in changes.get((rule.site, rule.setting), {rule.value}))
        for (site, setting), values in changes.items():
            if setting == ALLOWLIST:
                ranks = self.ranks.setdefault(site, {})
                ranks.update(dict.fromkeys(values, max(ranks.values(), default=0) + 1))

    def end_own_rules(self, host, previous, public_sites):
        """A new or changed instance ends the rules for its sites. A returning host keeps the allowlists and routes that it omits."""
        known = [(instance.key, instance.site_settings) for instance in previous or ()]
        sites = {(host, instance.service, site) for instance in self.instances[host] for site in instance.sites
                 if (instance.key, instance.site_settings) not in known or site in public_sites}
        self.end_rules(lambda rule: (rule.host, rule.service, rule.site) in sites
                       and (previous is not None or rule.setting == REDIRECT or rule.value == STORED))

    def has_rivals(self, site, is_made_public):
        """Whether a changed allowlist may have to be compared with the list of another instance."""
        announcers = self.announcers(site)
        allowlists = {instance.allowlist for instance in announcers if instance.allowlist or is_made_public}
        return len({instance.host for instance in announcers}) > 1 or len(allowlists) > 1 or site in sites_of(self.retained | self.former)

    def remember_rules(self, host, rules_before, public_sites=()):
        """Updates the former rules of a host that has announced its instances ("Restarts and changes" in ip-allowlists.md)."""
        live = self.live_rules()
        services = {instance.service for instance in self.instances[host]}
        previous_sites = {rule.site for rule in rules_before if rule.host == host}
        replaced = {*public_sites, *(rule.site for rule in live - rules_before if rule.setting == ALLOWLIST)}
        remembering = sites_of(self.retained) | (self.contested - replaced)

        def is_kept(rule):
            is_updated = rule.host == host and (rule.service in services or rule.site in previous_sites)
            return rule.site in remembering or not is_updated

        self.former = set(filter(is_kept, (self.former | rules_before) - live))
