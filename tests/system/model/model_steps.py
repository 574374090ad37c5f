"""The steps of a scenario: their text form, their preconditions, and their effect on the model.

    HOST: hivemind announce|withdraw|drain|undrain ARGUMENT..
    HOST: application PORT working|sick|stopped     a sick application fails only its HTTP check
    HOST: crash|start|restart|pause|resume          of the daemon; the applications keep running
    c1: hivemind split|forget ARGUMENT..
    c1: hivemind announce SERVICE 0 --vhost SITE --take-over
    c1: restart|backup|restore
    nginx: reload|restart|replace                   a replaced nginx has no saved state
    CLIENT: broken-page DOMAIN                      requests that every backend closes without a complete response"""

import argparse
import shlex

from model_balancing import is_split_accepted
from model_names import INTRUDER, SUBDOMAIN, WILDCARD
from model_state import Registration, Route

# The options of `announce` that affect neither routing nor access.
IRRELEVANT_OPTIONS = {"--help", "--socket", "--timeout", "--usage", "--version"}
REPEATED, FLAG = {"action": "append", "default": []}, {"action": "store_true"}
ANNOUNCE_OPTIONS = {
    "--vhost": REPEATED, "--redirect": REPEATED, "--tag": REPEATED, "--route": REPEATED, "--allow-from": REPEATED,
    "--internal": FLAG, "--public": FLAG, "--backup": FLAG, "--backend-https": FLAG, "--udp": FLAG, "--take-over": FLAG,
    "--wait-healthy": FLAG, "--check": {"default": ""}, "--address": {"default": ""}, "--ttl": {"default": ""},
    "--weight": {"type": int, "default": 1}, "--sticky": {"nargs": "?", "const": ""}, "--format": {},
}


def create_parser():
    parser = argparse.ArgumentParser(prog="step")
    parser.add_argument("words", nargs="*")
    for option, settings in {**ANNOUNCE_OPTIONS, "--clear": FLAG, "--force": FLAG}.items():
        parser.add_argument(option, **settings)
    return parser


PARSER = create_parser()


class ImpossibleStep(Exception):
    """The step's precondition does not hold. The state is unchanged."""


class Step:
    def __init__(self, line):
        self.line = line
        self.actor, _, text = line.partition(": ")
        self.is_command = text.startswith("hivemind ")
        self.verb, *self.arguments = shlex.split(text.removeprefix("hivemind "))
        self.options = PARSER.parse_args(self.arguments)
        self.words = [int(word) if word.isdigit() else word for word in self.options.words]

    def registration(self):
        options = self.options
        routes = (Route(*route.removesuffix(",strip").split("="), route.endswith(",strip")) for route in options.route)
        return Registration(
            self.actor, *self.words, vhosts=tuple(options.vhost), redirects=tuple(options.redirect), tags=tuple(options.tag),
            routes=tuple(routes), allowlist=("private",) * options.internal + tuple(options.allow_from), check=options.check,
            address=options.address, ttl=options.ttl, weight=options.weight, sticky=options.sticky, backup=options.backup,
            https=options.backend_https, udp=options.udp)

    def shares(self):
        return {tag: int(share) for tag, share in (word.split("=") for word in self.words[1:])}


def read_scenario(file):
    """Returns the steps in a file, without empty lines and comments."""
    return [line for line in map(str.strip, file.read_text().splitlines()) if line and not line.startswith("#")]


def format_announcement(instance, *flags):
    words = [instance.service, str(instance.port)]
    values = {"--vhost": instance.vhosts, "--redirect": instance.redirects, "--tag": instance.tags,
              "--route": [f"{route.prefix}={route.target}{',strip' * route.strip}" for route in instance.routes],
              "--allow-from": [network for network in instance.allowlist if network != "private"],
              "--check": [instance.check], "--address": [instance.address], "--ttl": [instance.ttl]}
    for option, items in values.items():
        for item in filter(None, items):
            words += [option, item]
    switches = {"--internal": "private" in instance.allowlist, "--backup": instance.backup, "--backend-https": instance.https,
                "--udp": instance.udp, "--sticky": instance.sticky == "", f"--sticky={instance.sticky}": instance.sticky,
                f"--weight={instance.weight}": instance.weight != 1}
    words += [switch for switch, is_set in switches.items() if is_set]
    return f"{instance.host}: hivemind announce {shlex.join([*words, *flags])}"


def require(condition, reason):
    if not condition:
        raise ImpossibleStep(reason)


def sites_to_take_over(state, instance):
    return [site for site in instance.sites if state.committed.reserved.get(site, instance.service) != instance.service]


def apply_announcement(state, step):
    instance = step.registration()
    if instance.service == INTRUDER:
        require(all(map(state.announcers, instance.sites)), "the site would be granted")
        state.announce(instance._replace(vhosts=()))
        return
    foreign = {site for other in state.registrations.values() if other.service != instance.service for site in other.sites}
    require(not foreign & set(instance.sites), "another service announces the site")
    reserved = sites_to_take_over(state, instance)
    require(step.options.take_over == bool(reserved), "exactly the reserved sites need a takeover")
    for site in reserved:
        state.take_over(site, instance.service)
    if not reserved:
        state.announce(instance, step.options.public)


def apply_host_step(state, step):
    host = step.actor
    required = {"start": "crashed", "resume": "paused"}.get(step.verb, "running")
    require(state.hosts[host] == required, f"{host} is not {required}")
    if step.verb in ("withdraw", "drain", "undrain"):
        require(state.select(host, *step.words) or not step.words, "the instance is not registered")
    if step.verb in ("drain", "undrain"):
        require(host not in state.drained_hosts or not step.words, "the whole host is drained")
    {"announce": lambda: apply_announcement(state, step),
     "withdraw": lambda: state.withdraw(state.select(host, *step.words)),
     "drain": lambda: state.drain(host, *step.words),
     "undrain": lambda: state.undrain(host, *step.words),
     "application": lambda: state.applications.update({(host, step.words[0]): step.words[1]}),
     "crash": lambda: state.crash(host),
     "start": lambda: state.start(host),
     "pause": lambda: state.hosts.update({host: "paused"}),
     "resume": lambda: state.hosts.update({host: "running"}),
     "restart": lambda: state.restart(host)}[step.verb]()


def apply_control_step(state, step):
    committed = state.committed
    if step.verb == "split" and step.options.clear:
        require(committed.splits.pop(step.words[0], None), "the service has no split")
    elif step.verb == "split":
        if is_split_accepted(state, step.words[0], step.shares(), step.options.force):
            committed.splits[step.words[0]] = step.shares()
    elif step.verb == "announce":
        apply_announcement(state, step)
    elif step.verb == "forget":
        require(state.hosts[step.words[0]] == "crashed", "the host has not failed")
        state.forget(step.words[0])
    elif step.verb in ("backup", "restore"):
        # A restored control node waits half a minute for a missing host.
        has_failures = "crashed" in state.hosts.values() or committed.retained or committed.lost
        require(not has_failures and not committed.owners.keys() & committed.reserved.keys(), "a failed host has not returned")
        if step.verb == "backup":
            state.save_backup()
            return
        require(state.backup, "there is no backup")
        owners = {**state.backup.owners, **state.backup.reserved}
        require(all(owners.get(site, service) == service for site, service in committed.owners.items()),
                "the operator would have to repeat a takeover")
        is_wildcard_restricted = WILDCARD in {**committed.stored, **state.backup.stored}
        require(not is_wildcard_restricted or SUBDOMAIN in owners or SUBDOMAIN not in committed.owners,
                "the order in which the hosts return would decide whether the subdomain inherits an allowlist")
        state.restore_backup()


def apply_step(state, step):
    """Changes the model's state, or raises ImpossibleStep."""
    require("paused" not in state.hosts.values() or step.verb == "resume", "a pause ends before the next step")
    require(not state.instances(INTRUDER) or (step.verb, step.words) == ("withdraw", [INTRUDER]), "the intruder leaves first")
    if step.actor in state.hosts:
        apply_host_step(state, step)
    elif step.actor == "c1":
        apply_control_step(state, step)
    elif step.verb == "replace":
        state.backup = None  # after a restore, the new nginx would have to join again
    state.settle()
