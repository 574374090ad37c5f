"""The model's state, and how commands and failures change it. Plain data, without I/O or a clock.

The rules come from the manual: register-services.md, health-checks.md, drain-and-maintenance.md and containers.md."""

import copy
import dataclasses
import itertools

from model_committed import Committed
from model_names import FIRST_HOSTS, HOSTS, PORTS
from model_ports import Ports

MEMBER_STATES = ("running", "paused")


class State:
    def __init__(self):
        self.hosts = {host: "running" if host in FIRST_HOSTS else "new" for host in HOSTS}  # or "paused", "down" or "left"
        self.failed_control_nodes = 0  # of three
        self.is_nginx_disconnected = False
        # "working"; "sick" fails only /health; "stopped" has closed its port.
        self.applications = {(host, port): "working" for host in HOSTS for port in PORTS}
        self.ports = Ports()
        self.registrations = {}  # by key, including those that a failed host has saved
        self.passed = set()  # the keys of the instances whose check has passed at least once
        self.drained = set()  # keys
        self.undraining = set()  # the keys of the undrained instances that have not passed a check yet
        self.drained_hosts = set()
        self.crashed = set()  # the keys of the instances whose containers have crashed and were removed
        self.committed = Committed({host: [] for host in FIRST_HOSTS})
        self.backup = None

    @property
    def has_quorum(self):
        return self.failed_control_nodes < 2

    def instances(self, service=None):
        """Returns the registrations that the cluster knows."""
        return [instance for _, instance in sorted(self.registrations.items())
                if self.hosts[instance.host] in MEMBER_STATES and service in (None, instance.service)]

    def select(self, host, service=None, port=None):
        return [instance for instance in self.instances(service) if instance.host == host and port in (None, instance.port)]

    def announcers(self, site):
        return self.committed.announcers(site)

    def passes_check(self, instance):
        application = self.applications[instance.endpoint]
        if instance.key in self.crashed:
            return False
        if not instance.is_checked:
            return True
        return application == "working" if instance.check == "/health" else application != "stopped"

    def is_drained(self, instance):
        return instance.key in self.drained or instance.host in self.drained_hosts

    def is_displaced(self, instance):
        return any(other.origin == "container" and other.key not in self.crashed and self.ports.has_lost_port_to(instance, other)
                   for other in self.registrations.values())

    def has_taken_port(self, instance):
        return any(self.ports.has_lost_port_to(other, instance) for other in self.registrations.values())

    def condition(self, instance):
        has_passed = instance.key in self.passed
        if self.is_drained(instance):
            return "draining"
        if self.is_displaced(instance) or instance.key in self.crashed:
            return "closed"
        if instance.key in self.undraining:
            return "waiting" if instance.has_active_check else "closed"
        if instance.has_active_check and not has_passed:
            return "waiting"
        if has_passed and not self.passes_check(instance):
            return "failing" if instance.has_active_check else "closed"
        return "suspect" if self.hosts[instance.host] == "paused" else "healthy"

    def refuses(self, instance):
        """Whether the default check has never passed, and the instance's TCP port refuses connections."""
        has_only_default_check = instance.is_checked and not instance.has_active_check and instance.origin != "container"
        return has_only_default_check and not instance.udp and instance.key not in self.passed and not self.passes_check(instance)

    def omit_refusing(self, instances):
        """Returns the instances among which DNS and the listings choose."""
        if any(self.condition(instance) == "healthy" and not self.refuses(instance) and not instance.backup for instance in instances):
            return [instance for instance in instances if not self.refuses(instance)]
        return instances

    def settle(self):
        """Applies what the cluster does by itself after a step: the checks run."""
        for instance in filter(self.passes_check, self.instances()):
            self.undraining.discard(instance.key)
            if instance.is_checked:
                self.passed.add(instance.key)
                self.ports.note_listener(instance)
        for instance in self.instances():
            if instance.key in self.passed and not instance.has_active_check and not self.passes_check(instance):
                self.ports.note_closed(instance)

    def set_application(self, host, port, mode):
        self.applications[host, port] = mode
        self.ports.set_mode((host, port), mode)

    # ---- registrations ----

    def announce(self, instance):
        if instance.key not in self.registrations.keys() - self.crashed:
            for old in self.select(instance.host, instance.service):
                if old.key in self.crashed:
                    self.delete(old)
        previous = self.registrations.get(instance.key)
        if not instance.is_checked:
            self.passed.discard(instance.key)
        elif previous and instance.has_active_check and not previous.has_active_check:
            self.passed.add(instance.key)  # an instance that is in use does not wait for its first check
        self.registrations[instance.key] = instance
        self.announce_port(instance)
        self.publish(instance.host)

    def announce_port(self, instance):
        self.ports.announce(instance, [other for other in self.select(instance.host) if other.key not in self.crashed])

    def publish(self, host, committed=None):
        instances = self.select(host)
        (committed or self.committed).update_host(host, instances, [instance for instance in instances if not self.is_drained(instance)])

    def register_with_consul(self, instance):
        """The API cannot carry sites, so the instance keeps the sites of the instance that it replaces."""
        previous = self.registrations.get(instance.key, instance)
        self.announce(instance._replace(vhosts=previous.vhosts, internal=previous.internal))

    def withdraw(self, instances):
        for instance in instances:
            self.delete(instance)
            self.drained.discard(instance.key)
        self.publish(instances[0].host)

    def lose(self, instance):
        self.delete(instance)
        self.publish(instance.host)

    def expire(self, instance):
        """The step announces the instance a last time."""
        self.announce_port(instance)
        self.lose(instance)

    def crash_container(self, instance):
        """The instance stays closed until the host gets a new instance of the service."""
        self.delete(instance)
        self.registrations[instance.key] = instance
        self.crashed.add(instance.key)

    def stop_container(self, instance):
        """The stop signal drains the instance, but that drain ends with the container."""
        was_drained = instance.key in self.drained
        self.drain(*instance.key)
        self.lose(instance)
        if not was_drained:
            self.drained.remove(instance.key)

    def delete(self, instance):
        """A drain outlasts its instance, and applies to the next instance on the same port."""
        del self.registrations[instance.key]
        self.ports.delete(instance)
        self.crashed.discard(instance.key)
        self.passed.discard(instance.key)
        self.undraining.discard(instance.key)

    def end_instance_drains(self, host):
        self.drained = {key for key in self.drained if key[0] != host}

    def end_absent_drains(self, host, service, port=None):
        if port is None:
            present = {instance.key for instance in self.select(host, service)}
            self.drained = {key for key in self.drained if key[:2] != (host, service) or key in present}

    def drain(self, host, service=None, port=None):
        if service:
            self.drained |= {instance.key for instance in self.select(host, service, port)}
        else:
            self.drained_hosts.add(host)
        self.undraining -= {instance.key for instance in self.select(host, service, port)}
        self.publish(host)

    def undrain(self, host, service=None, port=None, ends_all=False):
        """A drain by name outlasts the drain of the machine."""
        drained = list(filter(self.is_drained, self.select(host, service, port)))
        if service:
            self.drained -= {instance.key for instance in drained}
            self.end_absent_drains(host, service, port)
        else:
            self.drained_hosts.discard(host)
        if ends_all:
            self.end_instance_drains(host)
        self.undraining |= {instance.key for instance in drained
                            if not self.is_drained(instance) and (instance.has_active_check or instance.key in self.passed)}
        self.publish(host)

    # ---- hosts and the control plane ----

    def fail(self, host):
        for instance in self.select(host):
            if instance.has_active_check:
                self.passed.discard(instance.key)
            self.undraining.discard(instance.key)
            if instance.ttl or instance.key in self.crashed:
                self.delete(instance)
        self.hosts[host] = "down"
        self.committed.fail_host(host)

    def leave(self, host):
        for instance in self.select(host):
            self.delete(instance)
        self.hosts[host] = "left"
        self.drained_hosts.discard(host)
        self.end_instance_drains(host)
        self.committed.remove_host(host)

    def start(self, host):
        if self.hosts[host] == "new":
            self.backup = None  # after a restore, the host would have to join again
        self.hosts[host] = "running"
        self.restart(host)
        self.publish(host)

    def restart(self, host):
        """An undrained instance that has not passed a check yet starts like a new instance."""
        held = self.undraining & {instance.key for instance in self.select(host)}
        self.passed -= {key for key in held if self.registrations[key].has_active_check}
        self.undraining -= held

    def save_backup(self):
        self.backup = copy.deepcopy(self.committed)

    def restored_states(self):
        """Yields the committed state for each order of the hosts. The running hosts publish their registrations again, and the
        missing hosts then fail. The operator ends each split that has changed since the backup."""
        running = [host for host in HOSTS if self.hosts[host] == "running"]
        missing = self.backup.instances.keys() - running
        for returns, failures in itertools.product(itertools.permutations(running), itertools.permutations(missing)):
            committed = copy.deepcopy(self.backup)
            committed.splits = {service: shares for service, shares in committed.splits.items() if self.committed.splits.get(service) == shares}
            for host in returns:
                self.publish(host, committed)
            for host in failures:
                committed.fail_host(host)
            yield committed

    def states_during_restore(self, before):
        """Yields the rules that nginx keeps from the committed state `before`, and the rules after the operator's decisions. Each
        has the current instances, or the instances of the backup."""
        owners = {site: owner for site, owner in self.backup.owners.items() if site not in self.backup.declared} | before.owners
        kept = dataclasses.replace(self.backup, declared=before.declared, owners=owners)
        for sites, splits in (kept, before.splits), (self.backup, before.splits), (self.backup, self.committed.splits):
            current, saved = copy.copy(self), copy.copy(self)
            current.committed = saved.committed = dataclasses.replace(sites, splits=splits)
            saved.registrations = {instance.key: instance for instance in self.backup.all_instances()}
            saved.hosts = dict.fromkeys(HOSTS, "running")
            yield from (current, saved)

    def with_withdrawn_site(self, site, last):
        """Returns a copy in which a site still has its owner and its declaration from the committed state `last`. A takeover
        changes the owner."""
        state = copy.copy(self)
        state.committed = copy.deepcopy(self.committed)
        state.committed.owners[site] = self.committed.reserved.get(site, last.owners[site])
        if site in last.declared:
            state.committed.declared[site] = last.declared[site]
        return state

    def restore_backup(self):
        self.committed = next(self.restored_states())
