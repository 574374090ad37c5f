"""The steps of a scenario: their text form, their preconditions, and their effect on the model.

    HOST: hivemind announce|withdraw|drain|undrain ARGUMENT..
    HOST: application PORT working|sick|stopped     a sick application fails only its HTTP check
    HOST: crash|shut-down|leave|restart|pause|resume    of the daemon; the applications keep running
    HOST: start                                     h3 and h4 join the cluster at their first start
    HOST: expire SERVICE PORT                       the TTL of a registration ends
    HOST: container-run LABEL..
    HOST: container-stop|container-crash SERVICE PORT   the engine then removes the container
    HOST: consul-register SERVICE PORT --check CHECK [--tag TAG]..
    c1: hivemind split|forget ARGUMENT..
    c1: hivemind announce SERVICE 0 --vhost SITE --take-over
    c1: site-apply SITE SERVICE [--allow NETWORK].. [--redirect NAME].. [--option KEY=VALUE].. [--prune SITE]
                   [--route PREFIX=[SERVICE][,strip][,any|NETWORK..][,KEY=VALUE]..]..     model_rules.py lists the options
    c1: site-apply SITE - --option redirect=URL     a site that only redirects
    c1: site-delete SITE                            both site steps repeat a refused command with --force
    c1: site-reapply                                applies the output of `site export`
    c1: backup|restore                              the operator then chooses the restored sites, and ends the splits that differ
    c1: await-alerts                                waits until the critical problems have lasted long enough to alert
    c1|d1|p1: restart|reboot                        a reboot kills the daemon, and also restarts its alert command
    control: lose-leader|lose-quorum|repair         a scenario with these steps has three control nodes, and no restore
    nginx: reload|restart|replace                   a replaced nginx has no saved state
    nginx: disconnect|reconnect                     from all nodes except the hosts; no effect without a network namespace
    CLIENT: broken-page DOMAIN                      requests that every backend closes without a complete response"""

import argparse
import copy
import shlex

import model_exemptions as exemptions
from model_balancing import is_split_accepted
from model_names import CONSUL_HOSTS, INTRUDER
from model_refusals import (has_alias_without_login, has_conflicting_aliases, is_announcement_refused, is_refused_for_split,
                            takes_declared_site_down)
from model_rules import PUBLIC, Declaration, Registration, Route

# The options of `announce` that affect neither routing nor access.
# --files, --spa and --to only put a block of nginx behind the port; test_static_files.py and test_relays.py cover the blocks.
IRRELEVANT_OPTIONS = {"--files", "--spa", "--php", "--hide", "--to", "--help", "--socket", "--timeout", "--usage", "--version"}
REPEATED, FLAG = {"action": "append", "default": []}, {"action": "store_true"}
ANNOUNCE_OPTIONS = {
    "--vhost": REPEATED, "--tag": REPEATED, "--internal": FLAG, "--force": FLAG,
    "--backup": FLAG, "--backend-https": FLAG, "--udp": FLAG, "--take-over": FLAG,
    "--wait-healthy": FLAG, "--check": {"default": ""}, "--address": {"default": ""}, "--ttl": {"default": ""},
    "--weight": {"type": int, "default": 1}, "--sticky": {"nargs": "?", "const": ""}, "--format": {},
}
OTHER_OPTIONS = {"--all": FLAG, "--clear": FLAG, "--allow": REPEATED, "--redirect": REPEATED, "--route": REPEATED, "--option": REPEATED,
                 "--prune": {}}


def create_parser():
    parser = argparse.ArgumentParser(prog="step")
    parser.add_argument("words", nargs="*")
    for option, settings in {**ANNOUNCE_OPTIONS, **OTHER_OPTIONS}.items():
        parser.add_argument(option, **settings)
    return parser


PARSER = create_parser()


class ImpossibleStep(Exception):
    """The step's precondition does not hold. The state is unchanged."""


def parse_options(items):
    return tuple(sorted(tuple(item.split("=")) for item in items if "=" in item))


def parse_route(text):
    prefix, _, value = text.partition("=")
    target, *items = value.split(",")
    networks = tuple(item for item in items if item != "strip" and "=" not in item)
    return Route(prefix, target, "strip" in items, {(): None, ("any",): PUBLIC}.get(networks, networks), parse_options(items))


def format_route(route):
    networks = {None: (), PUBLIC: ("any",)}.get(route.allowlist, route.allowlist)
    return ",".join([f"{route.prefix}={route.target}", *["strip"] * route.strip, *networks, *map("=".join, route.options)])


class Step:
    def __init__(self, line):
        self.line = line
        self.actor, _, text = line.partition(": ")
        self.is_command = text.startswith("hivemind ")
        self.verb, *self.arguments = shlex.split(text.removeprefix("hivemind "))
        self.options = PARSER.parse_args(self.arguments)
        self.words = [int(word) if word.isdigit() else word for word in self.options.words]
        self.is_refused = False  # apply_step() sets it for a command that must fail, and change nothing

    def registration(self):
        options = self.options
        return Registration(
            self.actor, *self.words, vhosts=tuple(options.vhost), tags=tuple(options.tag), internal=options.internal, check=options.check,
            address=options.address, ttl=options.ttl, weight=options.weight, sticky=options.sticky, backup=options.backup,
            https=options.backend_https, udp=options.udp, origin="command" if self.is_command else self.verb.partition("-")[0])

    def declaration(self):
        """Returns None for site-delete."""
        if self.verb == "site-delete":
            return None
        options = self.options
        return Declaration(*self.words, tuple(options.allow), tuple(map(parse_route, options.route)), tuple(options.redirect),
                           parse_options(options.option))

    def shares(self):
        return {tag: int(share) for tag, share in (word.split("=") for word in self.words[1:])}


def read_scenario(file):
    """Returns the steps in a file, without empty lines and comments."""
    return [line for line in map(str.strip, file.read_text().splitlines()) if line and not line.startswith("#")]


def count_control_nodes(lines):
    return 3 if any(line.startswith("control: ") for line in lines) else 1


def announce_arguments(instance):
    words = [instance.service, str(instance.port)]
    values = {"--vhost": instance.vhosts, "--tag": instance.tags,
              "--check": [instance.check], "--address": [instance.address], "--ttl": [instance.ttl]}
    for option, items in values.items():
        for item in filter(None, items):
            words += [option, item]
    switches = {"--internal": instance.internal, "--backup": instance.backup, "--backend-https": instance.https,
                "--udp": instance.udp, "--sticky": instance.sticky == "", f"--sticky={instance.sticky}": instance.sticky,
                f"--weight={instance.weight}": instance.weight != 1}
    return words + [switch for switch, is_set in switches.items() if is_set]


def format_announcement(instance, *flags):
    verb = {"command": "hivemind announce", "container": "container-run", "consul": "consul-register"}[instance.origin]
    return f"{instance.host}: {verb} {shlex.join([*announce_arguments(instance), *flags])}"


def format_declaration(site):
    values = {"--allow": site.allowlist, "--route": map(format_route, site.routes), "--redirect": site.redirects,
              "--option": map("=".join, site.options)}
    options = [word for option, items in values.items() for item in items for word in (option, item)]
    return f"c1: site-apply {shlex.join([site.name, site.service, *options])}"


def require(condition, reason):
    if not condition:
        raise ImpossibleStep(reason)


def sites_to_take_over(state, instance):
    return [site for site in instance.vhosts if state.committed.reserved.get(site, instance.service) != instance.service]


def apply_announcement(state, step):
    instance = step.registration()
    if instance.service == INTRUDER:
        require(all(map(state.announcers, state.committed.undeclared(instance.vhosts))), "the site would be granted")
        state.announce(instance._replace(vhosts=()))
        return
    previous = state.registrations.get(instance.key)
    if instance.key in state.crashed and instance.origin != "consul":
        previous = None
    require(not previous or "container" not in (previous.origin, instance.origin), "a container needs a port of its own")
    require(instance.origin == "command" or instance.has_active_check, "the model knows only the node's own checks")
    if instance.origin == "consul":
        require(instance.host in CONSUL_HOSTS, "the host has no Consul API")
        state.register_with_consul(instance)
        return
    foreign = {site for other in state.registrations.values() if other.service != instance.service for site in other.vhosts}
    require(not foreign & set(instance.vhosts), "another service announces the site")
    require(not exemptions.has_refused_site(state.committed, [instance], previous), "the instance would keep its earlier sites")
    reserved = sites_to_take_over(state, instance)
    require(step.options.take_over == bool(reserved), "exactly the reserved sites need a takeover")
    for site in reserved:
        state.committed.take_over(site, instance.service)
    if reserved:
        return
    after = copy.deepcopy(state)
    after.announce(instance)
    step.is_refused = not step.options.force and is_announcement_refused(state, after, instance)
    if previous and not step.options.force:
        # The command does not know the result of a new check.
        forecast = copy.deepcopy(state)
        forecast.registrations[instance.key] = previous._replace(tags=instance.tags, vhosts=instance.vhosts, internal=instance.internal)
        forecast.publish(instance.host)
        step.is_refused |= is_refused_for_split(state, forecast, instance.service) or takes_declared_site_down(state, forecast, instance.service)
    if not step.is_refused:
        state.announce(instance)


def apply_removal(state, step, remove):
    """`remove` drains or withdraws the step's instances in a state."""
    if step.words and not step.options.force:
        after = copy.deepcopy(state)
        remove(after)
        step.is_refused = is_refused_for_split(state, after, step.words[0])
    if not step.is_refused:
        remove(state)
        if step.verb == "withdraw":
            state.end_absent_drains(step.actor, *step.words)


def apply_undrain(state, step):
    host = step.actor
    has_named_drain = any(key[0] == host for key in state.drained)
    step.is_refused = not (step.words or step.options.all) and host not in state.drained_hosts and has_named_drain
    if not step.is_refused:
        state.undrain(host, *step.words, ends_all=step.options.all)


def check_host_step(state, step):
    host = step.actor
    required = {"start": ("down", "new"), "resume": ("paused",)}.get(step.verb, ("running",))
    require(state.hosts[host] in required, f"{host} is not {required[0]}")
    if step.verb not in ("withdraw", "drain", "undrain", "expire", "container-stop", "container-crash") or not step.words:
        return
    instances = state.select(host, *step.words)
    require(instances, "the instance is not registered")
    require(step.verb == "withdraw" or not any(instance.key in state.crashed for instance in instances), "the container is gone")
    require(all((instance.origin == "container") == step.verb.startswith("container-") for instance in instances
                if instance.key not in state.crashed),
            "the engine manages exactly the containers")
    require(step.verb != "expire" or instances[0].ttl, "the instance has no TTL")
    require(step.verb not in ("drain", "undrain") or host not in state.drained_hosts, "the whole host is drained")


def apply_host_step(state, step):
    check_host_step(state, step)
    host = step.actor
    {"announce": lambda: apply_announcement(state, step),
     "consul-register": lambda: apply_announcement(state, step),
     "container-run": lambda: apply_announcement(state, step),
     "container-stop": lambda: state.stop_container(*state.select(host, *step.words)),
     "container-crash": lambda: state.crash_container(*state.select(host, *step.words)),
     "expire": lambda: state.expire(*state.select(host, *step.words)),
     "withdraw": lambda: apply_removal(state, step, lambda one: one.withdraw(one.select(host, *step.words))),
     "drain": lambda: apply_removal(state, step, lambda one: one.drain(host, *step.words)),
     "undrain": lambda: apply_undrain(state, step),
     "application": lambda: state.set_application(host, *step.words),
     "crash": lambda: state.fail(host),
     "shut-down": lambda: state.fail(host),
     "leave": lambda: state.leave(host),
     "start": lambda: state.start(host),
     "pause": lambda: state.hosts.update({host: "paused"}),
     "resume": lambda: state.hosts.update({host: "running"}),
     "restart": lambda: state.restart(host)}[step.verb]()


def apply_site_step(state, step):
    name, declaration, pruned = step.words[0], step.declaration(), step.options.prune
    committed = copy.deepcopy(state.committed)
    if declaration:
        require(not pruned or pruned in committed.declared and not committed.redirect_target(pruned), "the name is no declared site")
        require(all(committed.declared.get(site, declaration).name in (name, pruned) for site in declaration.sites),
                "another site has the name")
        step.is_refused = has_conflicting_aliases(declaration) or has_alias_without_login(declaration)
    else:
        require(name in committed.declared and not committed.redirect_target(name), "the name is no declared site")
    if not step.is_refused:
        committed.change_declaration(name, declaration, pruned)
        require(not exemptions.has_refused_site(committed, state.registrations.values()), "an instance would lose its site")
        state.committed = committed


def apply_control_step(state, step):
    committed = state.committed
    if step.verb == "split" and step.options.clear:
        require(committed.splits.pop(step.words[0], None), "the service has no split")
    elif step.verb == "split":
        if is_split_accepted(state, step.words[0], step.shares(), step.options.force):
            after = copy.deepcopy(state)
            after.committed.splits[step.words[0]] = step.shares()
            step.is_refused = not step.options.force and is_refused_for_split(state, after, step.words[0])
            if not step.is_refused:
                committed.splits[step.words[0]] = step.shares()
    elif step.verb == "announce":
        apply_announcement(state, step)
    elif step.verb == "forget":
        name, = step.words
        require(state.hosts.get(name) == "down" or name in committed.lost or name in committed.absent_services(), "nothing has failed")
        committed.forget(name)
    elif step.verb == "backup":
        state.save_backup()
    elif step.verb == "restore":
        require(state.backup, "there is no backup")
        reason = exemptions.reason_to_omit_restore(state)
        require(not reason, reason)
        state.restore_backup()
    elif step.verb in ("site-apply", "site-delete"):
        apply_site_step(state, step)
    elif step.verb == "site-reapply":
        require(committed.declared, "no site is declared")
    elif step.verb != "await-alerts":
        require(not state.failed_control_nodes, "c1 may be the failed control node")


def apply_quorum_step(state, step):
    failed = {"repair": 0, "lose-leader": 1, "lose-quorum": 2}[step.verb]
    require(failed != state.failed_control_nodes, "the step would change nothing")
    state.failed_control_nodes = failed


def apply_nginx_step(state, step):
    if step.verb == "replace":
        state.backup = None  # after a restore, the new nginx would have to join again
    require(state.is_nginx_disconnected == (step.verb == "reconnect"), "nginx is connected")
    state.is_nginx_disconnected = step.verb == "disconnect"


def apply_step(state, step):
    """Changes the model's state, or raises ImpossibleStep."""
    reason = exemptions.reason_to_omit(state, step)
    require(not reason, reason)
    require(not state.instances(INTRUDER) or (step.verb, step.words) == ("withdraw", [INTRUDER]), "the intruder leaves first")
    if step.actor in state.hosts:
        apply_host_step(state, step)
    elif step.actor == "c1":
        apply_control_step(state, step)
    elif step.actor == "control":
        apply_quorum_step(state, step)
    elif step.actor == "nginx":
        apply_nginx_step(state, step)
    state.settle()
