"""Generates scenarios with a Hypothesis state machine.

A step costs a millisecond in the model, and hundreds of times as much in a cluster. The machine therefore explores the
model first, and the cluster runs the scenarios that have reached the most different situations."""

import copy

import hypothesis
from hypothesis import stateful, strategies
from hypothesis.stateful import initialize, precondition, rule

from model_balancing import Pool
from model_names import (BETA, CONSUL_HOSTS, GUEST, HOSTS, INTERNET, INTRUDER, LOGIN_SERVICE, OFFICE, PANEL, SECOND_ADDRESS_PORT,
                         SECOND_ADDRESSES, SHOP, SUBDOMAIN, WATCHED_NODES, WILDCARD, WWW, domain_of)
from model_refusals import emptied_entries
from model_reports import cause_of
from model_routing import Request, Router, needed_logins
from model_rules import NOBODY, OPTIONS, PUBLIC, Declaration, Registration, Route, get_option, set_option
from model_state import State
from model_steps import ImpossibleStep, Step, apply_step, format_announcement, format_declaration, sites_to_take_over

CANDIDATES_PER_SEED = 36
SCENARIOS_PER_SEED = 3
RULES_PER_SCENARIO = 32

# In all of these lists, a repeated value is more likely.
SERVICE_PORTS = {"web": (8081, 8082, 8082, SECOND_ADDRESS_PORT), "admin": (9000, 9000, 8081)}
VHOSTS = {"web": ((SHOP,), (SHOP,), (SHOP, BETA), (BETA,), (BETA,), (), (), (), (SHOP, WWW), (SUBDOMAIN,), (SHOP, SUBDOMAIN)),
          "admin": ((PANEL,), (PANEL,), (), (), (), (PANEL, WILDCARD), (WILDCARD,), (BETA,), (SUBDOMAIN,)),
          LOGIN_SERVICE: ((), (), (PANEL,))}
DECLARED_NAMES = ((SHOP, "web"), (SHOP, "web"), (PANEL, "admin"), (WILDCARD, "web"), (WILDCARD, "admin"), (BETA, "web"))
ADMIN, HELP, ALIAS = Route("/admin", "admin"), Route("/admin/help", "web"), Route("/v1", "web", True)
GUARD = ADMIN._replace(target="")
ROUTES = ((ADMIN,), (ADMIN,), (), (GUARD,), (ADMIN, ALIAS), (GUARD, ALIAS), (ADMIN, HELP), (GUARD, HELP._replace(target="")),
          (ADMIN._replace(target="web"),), (ADMIN._replace(strip=True),), (ADMIN, ALIAS._replace(target="admin")),
          (GUARD, HELP._replace(target="admin"), ALIAS), (GUARD, HELP._replace(target="admin"), ALIAS._replace(target="admin")),
          (ADMIN._replace(strip=True), ALIAS._replace(target="admin")))
ALLOWLISTS = ((OFFICE,), ("private",), (OFFICE, INTERNET), PUBLIC, PUBLIC, ("private", INTERNET), (GUEST,), NOBODY)
TAGS = (("v1",), ("v2",), ("v1",), ("v2",), ("v3",), ("v1", "v2"), ())
CHECKS = ("/health", "/health", "/health", "", "tcp", "none")
SHARES = ("{0}=100 {1}=0", "{0}=100", "{0}=80 {1}=20", "{0}=100 {1}=0", "{0}=25 {1}=75 {2}=0")
FORMATS = (" --format=json", " --format=json", "")


def situations_of(before, state, step):
    """Returns the combinations of features that a step exercises."""
    router = Router(state)
    found = {(step.actor in HOSTS, step.verb, step.is_refused), *(word for word in step.arguments if word.startswith("--"))}
    found |= {("emptied", step.verb, site in router.declared, bool(prefix)) for site, prefix in emptied_entries(before, state)}
    for site, service in router.owners.items():
        pool, rules = Pool(state, service, site), state.committed.rules_of(site)
        ranks = frozenset(map(pool.rank, pool.instances))
        cause = cause_of(state, service, site)
        found |= {("ranks", ranks, bool(pool.split)), ("causes", cause, cause_of(state, service)),
                  ("step", step.verb, cause), ("shares", len(pool.distribution()), bool(pool.split), bool(pool.empty_shares()))}
        found |= {("instance", state.condition(instance), pool.rank(instance), pool.accepts_connections(instance),
                   bool(pool.cookie_name())) for instance in pool.instances}
        source = site in router.declared, bool(rules.allowlist), bool(rules.routes)
        found |= {("selection", source, instance.service == service, site in instance.vhosts, bool(instance.vhosts), instance.internal,
                   state.committed.serves(instance, site)) for target in rules.services for instance in state.instances(target)}
        denied = tuple(router.expect(Request("guest", domain_of(site), path)).is_denied for path in ("/", "/admin"))
        found |= {("routes", denied, *((*route[:3], route.allowlist is None) for route in rules.routes)), ("rules", step.verb, source)}
        found |= {("option", site in router.declared, bool(entry.prefix), option) for entry in rules.entries for option in entry.options}
        logins = tuple(len(needed_logins(rules, path)) for path in ("/", "/admin", "/admin/help", "/v1/admin"))
        found |= {("logins", logins), ("login", any(logins) and (step.verb, cause_of(state, LOGIN_SERVICE, site)))}
    return found


def has_instances(machine):
    return machine.state.instances()


def has_declarations(machine):
    return machine.state.committed.declared


class Operator(stateful.RuleBasedStateMachine):
    """Most rules change one option of an existing instance, because unrelated registrations rarely interact."""

    def __init__(self):
        super().__init__()
        self.state = State()
        self.lines = []
        self.situations = set()
        self.data = None
        self.has_three_control_nodes = False
        self.declares_sites = False
        self.retired = set()

    def choose(self, values):
        """Draws an index, because Hypothesis spends much time on formatting each value that it draws."""
        values = list(values)
        return values[self.data.draw(strategies.sampled_from(range(len(values))))]

    def hosts(self, *states):
        """Returns the hosts in these states, without the hosts that were replaced."""
        return [host for host in HOSTS if self.state.hosts[host] in (states or ("running", "down")) and host not in self.retired]

    def other_host(self, instance):
        return next(host for host in self.hosts() if host != instance.host)

    def next_version(self, instance):
        """Returns the instance with other names, as a deployment would announce it."""
        return instance if instance.udp else instance._replace(vhosts=self.choose((instance.vhosts, (), *VHOSTS[instance.service][-3:])))

    def choose_instance(self, service=None):
        return self.choose(self.state.instances(service) or self.state.instances())

    def choose_busy_instance(self):
        """Prefers the instances that receive requests, because their loss has an effect."""
        pools = [Pool(self.state, service, site) for site, service in sorted(self.state.committed.owners.items())]
        return self.choose([instance for pool in pools for instance in pool.candidates()[0]] + self.state.instances())

    def add(self, line):
        step, before = Step(line), copy.deepcopy(self.state)
        try:
            apply_step(self.state, step)
        except ImpossibleStep:
            return
        self.lines.append(line)
        self.situations |= situations_of(before, self.state, step)
        self.request_broken_pages()
        if step.is_refused and step.verb in ("announce", "drain", "withdraw", "split") and self.choose((True, False)):
            self.add(f"{line} --force")

    def request_broken_pages(self):
        """Requests a broken page whenever a site has a new combination of ranks."""
        for site, service in sorted(self.state.committed.owners.items()):
            pool = Pool(self.state, service, site)
            ranks = tuple(pool.rank(group[0]) for group in pool.groups())
            if len(ranks) > 1 and ranks not in self.situations:
                self.situations.add(ranks)
                self.add(f"office: broken-page {domain_of(site)}")

    def announce(self, instance, origin="command"):
        instance = instance._replace(address=SECOND_ADDRESSES[instance.host] if instance.port == SECOND_ADDRESS_PORT else "", origin=origin)
        if not instance.vhosts:
            instance = instance._replace(internal=False)
        if instance.udp:
            instance = instance._replace(sticky=None, https=False, check="none")
        if self.state.hosts[instance.host] == "running" and sites_to_take_over(self.state, instance):
            self.add(format_announcement(Registration("c1", instance.service, 0, instance.vhosts), "--take-over"))
        if origin == "container":
            self.add(format_announcement(instance._replace(ttl="")))
            return
        flags = ["--wait-healthy"] if self.choose((False, False, True)) and instance.has_active_check else []
        self.add(format_announcement(instance, *flags) + self.choose(FORMATS))

    def change(self, instance, **choices):
        for option, values in choices.items():
            others = [value for value in values if value != getattr(instance, option)]
            self.announce(instance._replace(**{option: self.choose(others)}))

    @initialize(data=strategies.data())
    def deploy(self, data):
        self.data = data
        self.declares_sites = self.choose((True, True, True, False))
        self.has_three_control_nodes = self.choose((False, False, True))
        self.announce(Registration(self.choose(self.hosts()), "admin", 9000, self.choose(((PANEL,), ())), check=self.choose(CHECKS)))
        self.announce(Registration(self.choose(self.hosts()), "web", 8081, (SHOP,), tags=("v1",), check="/health", sticky=self.choose((None, ""))))
        self.announce(Registration("h2", "web", 8082, self.choose(VHOSTS["web"]), tags=("v2",), check=self.choose(CHECKS)))
        self.add_instance(self.choose(SERVICE_PORTS))
        if self.declares_sites:
            self.declare_site()
        if self.choose((True, False)):
            self.split()
        self.add("c1: backup")

    @rule(service=strategies.sampled_from(("web", "web", "admin")))
    def add_instance(self, service):
        self.announce(Registration(self.choose(self.hosts()), service, self.choose(SERVICE_PORTS[service]), self.choose(VHOSTS[service]),
                                   tags=self.choose(TAGS), check=self.choose(CHECKS), backup=self.choose((False, False, True))))

    @precondition(has_instances)
    @rule()
    def copy_to_other_host(self):
        instance = self.choose_instance()
        self.announce(instance._replace(host=self.other_host(instance), weight=self.choose((1, 4))))

    @precondition(has_instances)
    @rule()
    def change_sites(self):
        instance = self.choose_instance()
        if not instance.udp:
            self.change(instance, vhosts=VHOSTS[instance.service])

    @precondition(has_instances)
    @rule()
    def toggle_internal(self):
        instance = self.choose_instance()
        if instance.vhosts and self.declares_sites:
            self.change(instance, internal=(True, False))

    @precondition(has_instances)
    @rule()
    def change_rank(self):
        self.change(self.choose_busy_instance(), **self.choose(({"tags": TAGS}, {"backup": (True, False)})))

    @precondition(has_instances)
    @rule()
    def change_other_option(self):
        choices = self.choose(({"sticky": (None, "", "srv")}, {"https": (True, False)}, {"sticky": ("srv", "app")},
                               {"weight": (1, 4)}, {"check": CHECKS}, {"ttl": ("", "1h")}))
        self.change(self.choose_instance(), **choices)

    @rule()
    def add_other_service(self):
        if self.choose((True, False)):
            self.claim_foreign_site()
        elif not self.state.instances("syslog"):
            self.announce(Registration(self.choose(self.hosts()), "syslog", 8082, udp=True))

    @precondition(has_instances)
    @rule()
    def withdraw(self):
        instance = self.choose_instance()
        port = self.choose((f" {instance.port}", ""))
        self.add(f"{instance.host}: hivemind withdraw {instance.service}{port}{self.choose(FORMATS)}")

    @precondition(has_instances)
    @rule()
    def drain(self, instance=None):
        instance = instance or self.choose_busy_instance()
        scope = self.choose((f" {instance.service} {instance.port}",) * 2 + (f" {instance.service}", ""))
        self.add(f"{instance.host}: hivemind drain{scope}{self.choose(FORMATS)}")

    @precondition(has_instances)
    @rule()
    def split(self):
        instance = self.choose_instance(self.choose(("web", "web", None)))
        in_use = [tag for other in self.state.instances(instance.service) for tag in other.tags]
        shares = self.choose(SHARES).format(*dict.fromkeys([*instance.tags, *in_use, "v1", "v2", "v3"]))
        if instance.service in self.state.committed.splits:
            shares = self.choose((shares, shares, shares, "--clear"))
        if shares != "--clear" and any(other.https for other in self.state.instances(instance.service)):
            shares += self.choose(("", " --force"))
        self.add(f"c1: hivemind split {instance.service} {shares}{self.choose(FORMATS)}")

    @precondition(has_instances)
    @rule()
    def break_application(self, instance=None):
        instance = instance or self.choose_busy_instance()
        fault = self.choose(("sick", "sick", "stopped")) if instance.check == "/health" else "stopped"
        if self.state.applications[instance.endpoint] != fault:
            self.add(f"{instance.host}: application {instance.port} {fault}")

    @precondition(has_instances)
    @rule()
    def fail_over(self):
        """Adds a standby to a site, and takes the instances out of service that precede the standby."""
        instance = self.choose_instance("web")
        if instance.service not in SERVICE_PORTS:
            return
        endpoints = [(host, port) for host in self.hosts() for port in SERVICE_PORTS[instance.service] if (host, port) != instance.endpoint]
        host, port = self.choose(endpoints)
        self.announce(instance._replace(host=host, port=port, **self.choose(({"backup": True}, {"tags": ("v3",)}))))
        if instance.tags[:1] in (("v1",), ("v2",)):
            self.add(f"c1: hivemind split {instance.service} {instance.tags[0]}=100 v3=0{self.choose(FORMATS)}")
        for primary in Pool(self.state, instance.service, *instance.vhosts[:1]).ranked("primary"):
            self.choose((self.drain, self.break_application))(primary)

    @precondition(has_instances)
    @rule()
    def lose_production_host(self):
        """A preview runs beside an instance without virtual hosts, and then one of the two hosts crashes."""
        production = self.choose_instance(self.choose(("admin", "web")))
        if production.udp:
            return
        if production.vhosts:
            self.announce(production._replace(vhosts=()))
        preview = production._replace(host=self.other_host(production), vhosts=self.choose(((SUBDOMAIN,), (BETA,))),
                                      internal=self.declares_sites and self.choose((False, False, True)))
        self.add(f"{preview.host}: start")
        self.announce(preview)
        host = self.choose((production.host, production.host, preview.host))
        self.add(f"{host}: crash")
        self.choose((lambda: self.restart_nginx("replace"), self.change_declaration, lambda: has_instances(self) and self.split(),
                     lambda: self.add("c1: await-alerts"), lambda: self.add(f"c1: hivemind forget {host}")))()
        if self.choose((True, True, False)):
            self.add(f"{host}: start")

    def claim_foreign_site(self):
        host, site = self.choose(self.hosts()), self.choose((PANEL, SHOP))
        self.add(f"{host}: hivemind announce {INTRUDER} 9000 --vhost {site} --check none")
        self.add(f"{host}: hivemind withdraw {INTRUDER}")

    @precondition(has_instances)
    @rule()
    def replace_host(self):
        """A host with a new name gets the next version of an instance, before or after the old host is gone."""
        instance = self.choose_busy_instance()
        if not self.hosts("new"):
            return
        successor = self.hosts("new")[0]
        self.add(f"{successor}: start")
        self.add("c1: backup")
        departure = f"{instance.host}: {self.choose(('shut-down', 'shut-down', 'crash', 'leave'))}"
        copies = [other for other in self.state.select(instance.host) if other.service != instance.service][:1]
        if self.choose((False, False, True)):
            self.add(departure)
        for new in *copies, self.next_version(instance):
            self.announce(new._replace(host=successor))
        self.add(departure)
        self.retired.add(instance.host)
        self.choose((lambda: None, lambda: None, self.restore, lambda: self.add(f"c1: hivemind forget {instance.host}")))()

    def lose_instance(self, instance, verb):
        if verb in ("expire", "container-crash") and self.choose((False, False, True)):
            self.add("nginx: disconnect")
        self.add(f"{instance.host}: {verb} {instance.service} {instance.port}")
        self.add("nginx: reconnect")

    def free_ports(self, instance):
        return [port for port in (8081, 8082, 9000) if not self.state.select(instance.host, instance.service, port)]

    @precondition(has_instances)
    @rule()
    def deploy_container(self):
        """Starts the next version beside a container. Then the deployment completes, is rolled back, or a container crashes."""
        old = self.choose_busy_instance()
        if old.udp or old.address or not self.free_ports(old):
            return
        if old.origin != "container":
            self.add(f"{old.host}: hivemind withdraw {old.service} {old.port}")
            old = old._replace(check=self.choose(("tcp", "/health")))
            self.announce(old, origin="container")
        new = self.next_version(old)._replace(port=self.choose(self.free_ports(old)))
        self.announce(new, origin="container")
        self.lose_instance(self.choose((old, new)), self.choose(("container-stop", "container-crash")))

    @precondition(has_instances)
    @rule()
    def lose_temporary_instance(self):
        """An instance with a TTL or in a container disappears, and an instance with other names remains."""
        instance = self.choose_busy_instance()
        host = self.choose((instance.host, instance.host, self.other_host(instance)))
        for port in self.free_ports(instance._replace(host=host))[:1]:
            self.announce(self.choose((instance._replace(vhosts=()), self.next_version(instance)))._replace(host=host, port=port, ttl=""))
        if instance.origin == "container":
            self.lose_instance(instance, self.choose(("container-stop", "container-crash")))
            return
        self.announce(instance._replace(ttl="1h"))
        if self.choose((True, True, False)):
            self.lose_instance(instance, "expire")
        else:
            self.add(f"{instance.host}: crash")
            self.add(f"{instance.host}: start")
        if self.choose((False, False, True)):
            self.add(f"c1: hivemind forget {instance.service}")

    @precondition(has_instances)
    @rule()
    def register_with_consul(self):
        instance = self.choose_busy_instance()
        host = instance.host if instance.host in CONSUL_HOSTS else self.other_host(instance)
        if not instance.address and not instance.udp:
            self.add(format_announcement(Registration(host, instance.service, instance.port, tags=instance.tags,
                                                      check=self.choose(("tcp", "/health")), origin="consul")))

    def choose_routes(self):
        """A route without a service must state `allow`, and can be public only below a restricted route."""
        def list_values(route):
            if route.target:
                return *ALLOWLISTS, *[None] * 5
            return ALLOWLISTS[:3] if route == GUARD else ALLOWLISTS[:5]

        return tuple(route._replace(allowlist=self.choose(list_values(route))) for route in self.choose(ROUTES))

    def change_option(self, site, keys):
        """Returns the site with another value for one of these keys, in the site or in a route."""
        key = self.choose(keys)
        routes = site.routes if any(route.prefix == GUARD.prefix for route in site.routes) else (GUARD, *site.routes)
        entry = self.choose((site, *routes))
        if key == "redirect":
            entry = self.choose([route for route in routes if not route.target] or [site])
        value = self.choose([value for value in (*OPTIONS[key], None) if value != get_option(entry, key)])
        if entry is site:
            return site if key == "redirect" else set_option(site, key, value)
        routes = (set_option(route, key, value) if route == entry else route for route in routes)
        return site._replace(routes=tuple(route for route in routes if route != GUARD))

    @precondition(has_declarations)
    @rule()
    def change_options(self):
        site = self.choose(self.state.committed.declared.values())
        for _ in range(3):
            site = self.change_option(site, OPTIONS)
        self.apply_site(site)

    @precondition(has_declarations)
    @rule()
    def change_login(self):
        self.apply_site(self.change_option(self.choose(self.state.committed.declared.values()), ["login"]))

    def apply_site(self, site):
        """The login service usually exists before a login does."""
        if site.has_login_service and not self.state.instances(LOGIN_SERVICE) and self.choose((True, True, True, False)):
            self.announce(Registration(self.choose(self.hosts()), LOGIN_SERVICE, self.choose((8082, 9000)), check=self.choose(CHECKS)))
        self.add(format_declaration(site))

    @precondition(lambda machine: machine.declares_sites)
    @rule()
    def declare_site(self):
        name, service = self.choose(DECLARED_NAMES)
        site = Declaration(name, service, self.choose((PUBLIC, self.choose(ALLOWLISTS))))
        if service == "web":
            site = site._replace(routes=self.choose_routes())
        if name == SHOP:
            site = site._replace(redirects=self.choose(((), (WWW,))))
        self.apply_site(self.change_option(site, ["login"]) if self.choose((False, False, True)) else site)

    @precondition(has_declarations)
    @rule()
    def change_declaration(self):
        """Changes one key of a site, as an operator would."""
        if not has_declarations(self):
            return
        site = self.choose(self.state.committed.declared.values())
        changes = [{"allowlist": self.choose(ALLOWLISTS)}, {"routes": self.choose_routes()}, {"routes": site.routes[:-1]},
                   {"service": self.choose(SERVICE_PORTS)}]
        if site.name == SHOP:
            changes.append({"redirects": () if site.redirects else (WWW,)})
        self.apply_site(site._replace(**self.choose(changes)))

    @precondition(lambda machine: machine.declares_sites and has_instances(machine))
    @rule()
    def restrict_previews(self):
        """An internal preview and a restricted wildcard appear in either order."""
        preview = self.choose_instance("web")
        if preview.udp:
            return
        for port in self.free_ports(preview)[:1]:
            wildcard = Declaration(WILDCARD, self.choose(SERVICE_PORTS), self.choose(ALLOWLISTS[:3]), self.choose_routes())
            steps = [lambda: self.announce(preview._replace(port=port, vhosts=(SUBDOMAIN,), internal=True)),
                     lambda: self.add(format_declaration(wildcard))]
            for step in self.choose((steps, steps[::-1])):
                step()

    @precondition(has_declarations)
    @rule()
    def reapply_or_delete_site(self):
        self.add(self.choose(["c1: site-reapply", *(f"c1: site-delete {name}" for name in sorted(self.state.committed.declared))]))

    @rule()
    def crash_or_start_host(self):
        host, crashed = self.choose(self.hosts()), self.hosts("down")
        if crashed:
            self.add(self.choose((f"{crashed[0]}: start", f"{crashed[0]}: start", f"c1: hivemind forget {crashed[0]}", f"{host}: crash")))
        else:
            self.add(f"{host}: crash")

    def repairs(self):
        state = self.state
        running = self.hosts("running")
        return [*(f"{host}: start" for host in self.hosts("down")),
                *(f"{host}: application {port} working" for (host, port), fault in state.applications.items()
                  if fault != "working" and host in running),
                *(f"{host}: hivemind undrain" for host in running if host in state.drained_hosts),
                *(f"{host}: hivemind undrain --all" for host in running if any(key[0] == host for key in state.drained)),
                *(f"{host}: hivemind undrain {service} {port}" for host, service, port in sorted(state.drained) if host in running)]

    @precondition(repairs)
    @rule()
    def repair(self):
        self.add(self.choose(self.repairs()))
        for line in self.repairs()[:-2]:
            self.add(line)

    @rule(verb=strategies.sampled_from(("replace", "restart", "reload")))
    def restart_nginx(self, verb):
        self.add(f"nginx: {verb}")
        if not self.state.backup:
            self.add("c1: backup")

    @rule()
    def interrupt_daemon(self):
        host = self.choose(self.hosts())
        self.add(self.choose((f"{host}: restart", f"{host}: pause")))
        self.add(f"{host}: resume")

    @rule()
    def restart_watched_node(self):
        self.add(f"{self.choose(WATCHED_NODES)}: {self.choose(('reboot', 'restart'))}")

    def restore(self):
        if not self.has_three_control_nodes:
            self.add("c1: restore")

    @rule()
    def break_control_plane(self):
        if not self.has_three_control_nodes:
            self.choose((self.restore, self.restore, lambda: self.add("c1: backup")))()
        elif not self.state.failed_control_nodes and self.choose((True, True, False)):
            self.add("control: lose-leader")
        else:
            self.add("control: lose-quorum")
            self.choose((self.restart_watched_node, lambda: self.add("nginx: reload")))()
            self.add("control: repair")


def generate_scenarios(seed):
    """Returns lists of steps in text form. They depend only on the seed and on the version of Hypothesis."""
    machines = []

    @hypothesis.seed(seed)
    def create_machine():
        machines.append(Operator())
        return machines[-1]

    stateful.run_state_machine_as_test(create_machine, settings=hypothesis.settings(
        max_examples=CANDIDATES_PER_SEED, stateful_step_count=RULES_PER_SCENARIO, phases=[hypothesis.Phase.generate],
        database=None, deadline=None, derandomize=False, suppress_health_check=list(hypothesis.HealthCheck)))
    reached, scenarios = set(), []
    for _ in range(SCENARIOS_PER_SEED):
        best = max(machines, key=lambda machine: len(machine.situations - reached))
        reached |= best.situations
        scenarios.append([*best.lines, "c1: await-alerts"])
    return scenarios
