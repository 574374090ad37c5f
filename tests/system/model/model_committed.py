"""The state that only the control plane has, and that a restore therefore rolls back.

The rules come from "The six rules" in sites.md, and from "Ownership and takeover" in dns.md."""

import dataclasses
import typing

from model_names import LOGIN_SERVICE, SERVICES, matching_sites
from model_rules import Declaration, Registration


class Departure(typing.NamedTuple):
    """How an undrained instance has stopped serving one of its names ("Drains and alerts" in availability.md)."""
    instance: Registration  # with at most that name
    manner: str  # "drained", "failed" or "deregistered"
    event: int  # the same number for the instances that go together

    @property
    def subject(self):
        return self.instance.service, self.instance.vhosts


@dataclasses.dataclass
class Committed:
    instances: dict = dataclasses.field(default_factory=dict)  # host: its registrations, while the host is a member
    splits: dict = dataclasses.field(default_factory=dict)  # service: {tag: share}
    declared: dict = dataclasses.field(default_factory=dict)  # site: its declaration, or that of its redirect's target
    owners: dict = dataclasses.field(default_factory=dict)  # site: service, for the sites that nginx serves
    reserved: dict = dataclasses.field(default_factory=dict)  # site: service, for the sites that no instance announces
    lost: dict = dataclasses.field(default_factory=dict)  # service or site: its failed last host, until it is forgotten
    deployed: set = dataclasses.field(default_factory=set)  # the services of declared sites and logins that have had an instance
    undrained: dict = dataclasses.field(default_factory=dict)  # host: those of its registrations that are not drained
    departures: list = dataclasses.field(default_factory=list, compare=False)  # the latest of each name
    event: int = dataclasses.field(default=0, compare=False)  # counts the changes of hosts
    failure_events: dict = dataclasses.field(default_factory=dict, compare=False)  # site: the event in which it was last lost
    last_hosts: dict = dataclasses.field(default_factory=dict)  # site: the host that last made it reserved
    last_announcers: dict = dataclasses.field(default_factory=dict, compare=False)  # site: its instances on that host
    # host: its last instances, and the owners of the sites that have existed since its failure
    missing_hosts: dict = dataclasses.field(default_factory=dict, compare=False)

    def all_instances(self):
        return [instance for instances in self.instances.values() for instance in instances]

    def announcers(self, site):
        return [instance for instance in self.all_instances() if site in self.claims_of(instance)]

    def undeclared(self, sites):
        return [site for site in sites if site not in self.declared]

    def redirect_target(self, site):
        declaration = self.declared.get(site)
        return declaration.name if declaration and site in declaration.redirects else None

    def failed_instances_of(self, site):
        return [instance for instances, owners in self.missing_hosts.values() for instance in instances
                if owners.get(site) == self.owners[site] == instance.service and self.serves(instance, site)]

    def absent_services(self):
        return self.deployed - {instance.service for instance in self.all_instances()}

    # ---- the six rules; model_routing.py has rule 4, and model_refusals.py has rule 5 ----

    def source_of(self, site):
        """Returns the declaration whose rules a name has, or None. A wildcard that only redirects passes on no rules."""
        return next((self.declared[name] for name in matching_sites(site)
                     if name in self.declared and (name == site or not self.declared[name].only_redirects)), None)

    def rules_of(self, site):
        """Rule 3. Returns a declaration, which is empty for a name without rules."""
        owner = self.owners.get(site, "")
        source = self.source_of(site)
        if not source:
            return Declaration(site, owner)
        if site in source.redirects:
            return Declaration(site, owner, source.allowlist, options=source.options)
        routes = tuple(route._replace(target=owner) if route.target == source.service else route for route in source.routes)
        return Declaration(site, owner, source.allowlist, routes, options=source.options)

    def is_restricted_enough(self, instance, site):
        """Rule 6."""
        return not instance.internal or bool(self.rules_of(site).allowlist)

    def claims_of(self, instance):
        return [site for site in instance.vhosts if self.is_restricted_enough(instance, site)]

    def has_waiting_claim(self, instance):
        return len(self.claims_of(instance)) < len(instance.vhosts)

    def is_declared_for(self, instance):
        """Whether the instance lists a declared site of its service, or lists no name while a declaration names its service."""
        if instance.vhosts:
            return any(site in self.declared and self.owners[site] == instance.service for site in instance.vhosts)
        return any(instance.service in declaration.services for declaration in self.declared.values())

    def serves(self, instance, site):
        """Rules 1, 2 and 6: whether an instance serves a site of its own service, or a route of another service's site."""
        if not self.is_restricted_enough(instance, site):
            return False
        if instance.service != self.owners.get(site):
            return not instance.vhosts
        if instance.vhosts:
            return site in instance.vhosts
        return site in self.declared or not self.is_declared_for(instance)

    # ---- events ----

    def update_host(self, host, instances, undrained):
        """Replaces all registrations of a host, which may be joining."""
        previous = self.instances.get(host)
        self.missing_hosts.pop(host, None)
        self.replace_instances(host, instances, undrained, "deregistered")
        self.inherit_failures(host)
        self.end_failure(host, {instance.service for instance in instances})
        self.release_sites(host, previous)
        self.grant_sites(instances)
        self.update_deployed()

    def fail_host(self, host):
        instances = self.instances[host]
        self.missing_hosts[host] = instances, dict(self.owners)
        culprits = {service: self.failed_before_standby(service) or host for service in SERVICES}
        self.replace_instances(host, [], [], "failed")
        del self.instances[host]
        for instance in instances:
            if all(other.service != instance.service for other in self.all_instances()):
                self.lost[instance.service] = culprits[instance.service]
            for site in self.undeclared(self.claims_of(instance)):
                if not self.announcers(site):
                    self.reserved[site] = instance.service
                    self.lost[site] = self.last_hosts[site] = host
                    self.failure_events[site] = self.event
                    self.last_announcers[site] = [one for one in instances if site in self.claims_of(one)]

    def remove_host(self, host):
        """The host leaves the cluster."""
        self.update_host(host, [], [])
        del self.instances[host]

    def forget(self, name):
        """`name` is a host or a service."""
        self.departures = [departure for departure in self.departures if departure.instance.service != name]
        self.end_failure(name, SERVICES)
        self.missing_hosts.pop(name, None)
        self.deployed -= self.absent_services() & {name}
        self.lost = {lost: host for lost, host in self.lost.items() if name not in (lost, host, self.owners.get(lost))}

    def take_over(self, site, service):
        self.reserved[site] = service
        self.lost.pop(site, None)
        self.last_hosts.pop(site, None)
        if site in self.owners:
            self.owners[site] = service

    def change_declaration(self, name, declaration, pruned=None):
        """None deletes the site, and `pruned` names a further site to delete. The change also grants and releases the claims
        that depend on an allowlist."""
        held = {site for site in self.owners if site in self.declared or self.announcers(site)}
        self.declared = {site: old for site, old in self.declared.items() if old.name not in (name, pruned)}
        for site in declaration.sites if declaration else ():
            self.release(site)
            self.declared[site], self.owners[site] = declaration, declaration.service
        for site in self.undeclared(held):
            if not self.announcers(site):
                self.release(site)
        for site in [site for site in self.last_hosts if site in self.reserved and site in self.owners]:
            if not any(site in self.claims_of(instance) for instance in self.last_announcers[site]):
                self.release(site)
        self.grant_sites(self.all_instances())
        self.update_deployed()

    def update_deployed(self):
        self.deployed |= {instance.service for instance in self.all_instances()} | self.lost.keys()
        self.deployed &= {service for site in self.declared.values() for service in (site.service, *[LOGIN_SERVICE] * site.has_login_service)}

    # ---- drains and alerts ----

    def split_by_name(self, instances):
        """Returns {(key, names): the instance with only these names} for each name that an instance serves, or once without names."""
        return {(instance.key, names): instance._replace(vhosts=names)
                for instance in instances for names in ([(site,) for site in self.claims_of(instance)] if instance.vhosts else [()])}

    def drained_instances(self, host):
        return [instance for instance in self.instances[host] if instance not in self.undrained[host]]

    def services_with_standby(self):
        return {instance.service for host in self.undrained.keys() & self.instances for instance in self.drained_instances(host)}

    def last_departures(self, service, site=None):
        """Returns how the last undrained instances of a service, or of a site or its route to the service, have gone."""
        departures = [departure for departure in self.departures if departure.instance.service == service and not self.is_ignored(departure)
                      and (not site or self.serves(departure.instance._replace(internal=False), site))]
        last_event = max((departure.event for departure in departures), default=0)
        return [departure for departure in departures if departure.event == last_event]

    def list_drain_causes(self):
        return {(service, site): {departure.manner for departure in self.last_departures(service, site)}
                for service in SERVICES for site in (None, *self.owners)}

    def failed_before_standby(self, service):
        """Returns the failed host for which only drained instances stand in, or None."""
        last = self.last_departures(service)
        if last and service in self.services_with_standby() and all(departure.manner == "failed" for departure in last):
            return last[0].instance.host
        return None

    def is_ignored(self, departure):
        return departure.manner == "deregistered" and not self.is_declared_for(departure.instance)

    def add_departures(self, departures):
        subjects = {departure.subject for departure in departures}
        self.departures = [departure for departure in self.departures if departure.subject not in subjects]
        self.departures += [departure for departure in departures if not self.is_ignored(departure)]

    def replace_instances(self, host, instances, undrained, absence):
        """`absence` is the manner in which an instance has gone that is no longer registered."""
        had_standby, previous = self.services_with_standby(), self.split_by_name(self.undrained.get(host, ()))
        self.instances[host], self.undrained[host] = instances, undrained
        has_standby, registered, remaining = self.services_with_standby(), self.split_by_name(instances), self.split_by_name(undrained)
        self.event += 1
        self.add_departures([Departure(instance, "drained", self.event)
                             for entry, instance in previous.items() if entry in registered and entry not in remaining])
        self.add_departures([Departure(instance, absence if instance.service in has_standby else "deregistered", self.event)
                             for entry, instance in previous.items() if entry not in registered])
        self.departures = [departure for departure in self.departures
                           if departure.instance.service not in had_standby - has_standby or self.is_declared_for(departure.instance)]

    def inherit_failures(self, host):
        """A drained instance does not end the reported failure of another host."""
        for instance in self.split_by_name(self.drained_instances(host)).values():
            lost = next((name for name in (instance.service, *instance.vhosts) if name in self.lost), None)
            if lost and self.lost[lost] != host:
                self.add_departures([Departure(instance._replace(host=self.lost[lost]), "failed", self.failure_events.get(lost, self.event))])

    def end_failure(self, host, services):
        """The instances of these services that the host has lost in its failure now count as deregistered."""
        self.add_departures([departure._replace(manner="deregistered") for departure in self.departures
                             if (departure.instance.host, departure.manner) == (host, "failed") and departure.instance.service in services])

    # ---- ownership ----

    def grant_sites(self, instances):
        for _, owners in self.missing_hosts.values():
            for site in owners.keys() - self.owners.keys():
                del owners[site]
        for instance in instances:
            self.lost.pop(instance.service, None)
            for site in self.undeclared(self.claims_of(instance)):
                self.owners[site] = instance.service
                self.reserved.pop(site, None)
                self.lost.pop(site, None)

    def release(self, site):
        for records in self.owners, self.reserved, self.lost, self.last_hosts:
            records.pop(site, None)

    def release_sites(self, host, previous):
        """A site that has lost its instance stays reserved. A site that a running service has dropped is free."""
        keys = {instance.key for instance in self.instances[host]}
        services = {instance.service for instance in self.instances[host]}
        for site, service in list(self.owners.items()):
            if self.announcers(site) or site in self.declared:
                continue
            if previous is None:
                if self.last_hosts.get(site) == host and service in services:
                    del self.owners[site]
                    self.lost.pop(site, None)
            elif any(site in self.claims_of(instance) for instance in previous):
                del self.owners[site]
                if any(instance.service == service and instance.key not in keys for instance in previous):
                    self.reserved[site] = service
