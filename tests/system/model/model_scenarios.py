"""Generates scenarios with a Hypothesis state machine.

A step costs a millisecond in the model, and hundreds of times as much in a cluster. The machine therefore explores the
model first, and the cluster runs the scenarios that have reached the most different situations."""

import hypothesis
from hypothesis import stateful, strategies
from hypothesis.stateful import initialize, precondition, rule

from model_balancing import Pool
from model_names import (BETA, CONSUL_HOSTS, GUEST, HOSTS, INTERNET, INTRUDER, OFFICE, PANEL, SECOND_ADDRESS_PORT, SECOND_ADDRESSES,
                         SHOP, SUBDOMAIN, WATCHED_NODES, WILDCARD, WWW, domain_of)
from model_reports import cause_of
from model_routing import Request, Router
from model_rules import ALLOWLIST, PUBLIC, STORED, Declaration, Registration, Route
from model_state import State
from model_steps import ImpossibleStep, Step, apply_step, format_announcement, format_declaration, sites_to_take_over

CANDIDATES_PER_SEED = 36
SCENARIOS_PER_SEED = 3
RULES_PER_SCENARIO = 32

# In all of these lists, a repeated value is more likely.
SERVICE_PORTS = {"web": (8081, 8082, 8082, SECOND_ADDRESS_PORT), "admin": (9000, 9000, 8081)}
VHOSTS = {"web": ((SHOP,), (SHOP,), (SHOP, BETA), (BETA,), (BETA,), (), (SHOP, WWW), (SHOP, SUBDOMAIN)),
          "admin": ((PANEL,), (PANEL,), (), (), (PANEL, WILDCARD), (WILDCARD,), (BETA,))}
ADMIN = Route("/admin", "admin")
ROUTES = ((ADMIN,), (), (ADMIN, Route("/v1", "web", True)), (ADMIN, Route("/admin/help", "web")), (Route("/admin", "web"),),
          (ADMIN._replace(strip=True),), (ADMIN, Route("/v1", "admin", True)))
DECLARED_ROUTES = (*ROUTES, (Route("/admin", ""),), (Route("/admin", ""), Route("/admin/help", "admin"), Route("/v1", "web", True)))
ALLOWLISTS = ((OFFICE,), ("private",), (OFFICE, INTERNET), PUBLIC, PUBLIC, ("private", INTERNET), (GUEST,))
TAGS = (("v1",), ("v2",), ("v1",), ("v2",), ("v3",), ("v1", "v2"), ())
CHECKS = ("/health", "/health", "/health", "", "tcp", "none")
SHARES = ("{0}=100 {1}=0", "{0}=100", "{0}=80 {1}=20", "{0}=100 {1}=0", "{0}=25 {1}=75 {2}=0")
FORMATS = (" --format=json", " --format=json", "")


def situations_of(state, step):
    """Returns the combinations of features that a step exercises."""
    router = Router(state)
    found = {(step.actor in HOSTS, step.verb), *(word for word in step.arguments if word.startswith("--"))}
    if ADMIN in router.routes(SHOP) and state.instances("admin"):
        sources = (any((rule.service, rule.setting) == ("admin", ALLOWLIST) for rule in rules)
                   for rules in (state.committed.live_rules(), state.committed.retained))
        found.add(("restriction", step.verb, state.is_nginx_disconnected, *sources))
    for site, service in router.owners.items():
        pool = Pool(state, service, site)
        ranks = frozenset(map(pool.rank, pool.instances))
        cause = cause_of(state, service, site)
        found |= {("ranks", ranks, bool(pool.split)), ("causes", cause, cause_of(state, service)),
                  ("step", step.verb, cause), ("shares", len(pool.distribution()), bool(pool.split), bool(pool.empty_shares()))}
        found |= {("instance", state.condition(instance), pool.rank(instance), pool.accepts_connections(instance),
                   bool(pool.cookie_name(False))) for instance in pool.instances}
        retained = frozenset(rule.setting for rule in state.committed.retained if rule.site == site and rule.value != STORED)
        denied = tuple(router.expect(Request("guest", domain_of(site), path)).is_denied for path in ("/", "/admin"))
        allowlists = {instance.allowlist for instance in state.announcers(site)} - {PUBLIC}
        found |= {("access", denied, retained, len(allowlists)), ("retained", step.verb, denied, bool(retained)),
                  ("routes", denied, *(route[:3] for route in router.all_routes(site))), ("declared", step.verb, site in router.declared)}
    return found


def has_instances(machine):
    return machine.state.instances()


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

    def restrict_path(self):
        """Makes /admin depend on the allowlist of a single instance, and returns that instance."""
        site, target = self.choose_instance("web"), self.choose_instance("admin")
        if ADMIN not in Router(self.state).routes(SHOP):
            self.announce(site._replace(vhosts=(SHOP,), routes=(ADMIN,)))
        if not target.allowlist:
            self.announce(target._replace(vhosts=(PANEL,), allowlist=(OFFICE,)))
        for other in self.state.instances("admin"):
            if other.sites and other.key != target.key:
                self.announce(other._replace(vhosts=()))
        return self.state.registrations[target.key]

    def choose_instance_with_rules(self):
        if self.state.instances("web") and self.state.instances("admin") and self.choose((True, False)):
            return self.restrict_path()
        return self.choose([instance for instance in self.state.instances() if instance.routes or instance.allowlist] or self.state.instances())

    def next_version(self, instance):
        """Returns the instance with other rules, as a deployment would announce it."""
        option = "routes" if instance.service == "web" else "allowlist"
        others = [value for value in (ROUTES if option == "routes" else ALLOWLISTS) if value != getattr(instance, option)]
        return instance._replace(**self.choose(({option: self.choose(others)}, {"vhosts": ()})))

    def choose_instance(self, service=None):
        return self.choose(self.state.instances(service) or self.state.instances())

    def choose_busy_instance(self):
        """Prefers the instances that receive requests, because their loss has an effect."""
        pools = [Pool(self.state, service, site) for site, service in sorted(self.state.committed.owners.items())]
        return self.choose([instance for pool in pools for instance in pool.candidates()[0]] + self.state.instances())

    def add(self, line):
        step = Step(line)
        try:
            apply_step(self.state, step)
        except ImpossibleStep:
            return
        self.lines.append(line)
        self.situations |= situations_of(self.state, step)
        self.request_broken_pages()

    def request_broken_pages(self):
        """Requests a broken page whenever a site has a new combination of ranks."""
        for site, service in sorted(self.state.committed.owners.items()):
            pool = Pool(self.state, service, site)
            ranks = tuple(pool.rank(group[0]) for group in pool.groups())
            if len(ranks) > 1 and ranks not in self.situations:
                self.situations.add(ranks)
                self.add(f"office: broken-page {domain_of(site)}")

    def announce(self, instance, *flags, origin="command"):
        instance = instance._replace(address=SECOND_ADDRESSES[instance.host] if instance.port == SECOND_ADDRESS_PORT else "", origin=origin)
        if instance.vhosts[:1] != (SHOP,) or WWW in instance.vhosts:
            instance = instance._replace(redirects=())
        if not instance.vhosts:
            instance, flags = instance._replace(routes=(), allowlist=PUBLIC), ()
        if instance.udp:
            instance = instance._replace(sticky=None, https=False, check="none")
        if self.state.hosts[instance.host] == "running" and sites_to_take_over(self.state, instance):
            self.add(format_announcement(Registration("c1", instance.service, 0, instance.sites), "--take-over"))
        if origin == "container":
            self.add(format_announcement(instance._replace(ttl="")))
            return
        if self.choose((False, False, True)) and instance.has_active_check:
            flags += ("--wait-healthy",)
        self.add(format_announcement(instance, *flags) + self.choose(FORMATS))

    def change(self, instance, **choices):
        for option, values in choices.items():
            others = [value for value in values if value != getattr(instance, option)]
            self.announce(instance._replace(**{option: self.choose(others)}))

    @initialize(data=strategies.data())
    def deploy(self, data):
        self.data = data
        self.declares_sites = self.choose((False, True))
        self.has_three_control_nodes = self.choose((False, False, True))
        self.announce(Registration(self.choose(self.hosts()), "admin", 9000, (PANEL,), allowlist=self.choose(ALLOWLISTS[:3]), check=self.choose(CHECKS)))
        self.announce(Registration(self.choose(self.hosts()), "web", 8081, (SHOP,), tags=("v1",), routes=self.choose(ROUTES),
                                   check="/health", sticky=self.choose((None, ""))))
        self.announce(Registration("h2", "web", 8082, self.choose(VHOSTS["web"]), tags=("v2",), check=self.choose(CHECKS)))
        self.add_instance(self.choose(SERVICE_PORTS))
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
        self.announce(instance._replace(host=self.other_host(instance),
                                        weight=self.choose((1, 4)), allowlist=instance.allowlist and self.choose(ALLOWLISTS)))

    @precondition(has_instances)
    @rule()
    def change_sites(self):
        instance = self.choose_instance()
        if not instance.udp:
            self.change(instance._replace(redirects=self.choose(((), (WWW,)))), vhosts=VHOSTS[instance.service])

    @precondition(has_instances)
    @rule()
    def change_allowlist(self):
        instance = self.choose_instance()
        if self.choose((False, False, True)):
            self.announce(instance._replace(allowlist=PUBLIC), "--public")
        else:
            self.change(instance, allowlist=ALLOWLISTS)

    @precondition(has_instances)
    @rule()
    def change_routes(self):
        self.change(self.choose_instance("web"), routes=ROUTES)

    @precondition(has_instances)
    @rule()
    def change_rank(self):
        self.change(self.choose_busy_instance(), **self.choose(({"tags": TAGS}, {"backup": (True, False)})))

    @precondition(has_instances)
    @rule()
    def change_other_option(self):
        choices = self.choose(({"sticky": (None, "", "srv")}, {"https": (True, False)}, {"sticky": ("srv", "app")},
                               {"weight": (1, 4)}, {"check": CHECKS}, {"ttl": ("", "1h")}, {"redirects": ((), (WWW,))}))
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
        if instance.udp:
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
    def lose_stricter_host(self):
        """The hosts disagree about the access rules of a site, and the host with the stricter rules crashes."""
        instance = self.choose_instance(self.choose(("admin", "web")))
        if not instance.vhosts:
            return
        if instance.service == "admin" and instance.allowlist != (OFFICE,):
            self.announce(instance._replace(allowlist=(OFFICE,)))
        survivor = instance._replace(host=self.other_host(instance), **self.choose((
            {"allowlist": ("private",)}, {"vhosts": ()}, {"routes": (Route("/admin", "web"),), "allowlist": PUBLIC})))
        self.add(f"{survivor.host}: start")
        self.announce(survivor)
        self.add(f"{instance.host}: crash")
        self.choose((lambda: self.restart_nginx("replace"), lambda: self.announce(survivor),
                     lambda: self.change(survivor, allowlist=ALLOWLISTS), lambda: self.change(survivor, routes=ROUTES),
                     lambda: self.add(f"{survivor.host}: restart"), lambda: self.add(f"c1: hivemind forget {instance.host}")))()
        if self.choose((True, True, False)):
            self.add(f"{instance.host}: start")

    def claim_foreign_site(self):
        host, site = self.choose(self.hosts()), self.choose((PANEL, SHOP))
        self.add(f"{host}: hivemind announce {INTRUDER} 9000 --vhost {site} --route /admin={INTRUDER} --check none --public")
        self.add(f"{host}: hivemind withdraw {INTRUDER}")

    @precondition(has_instances)
    @rule()
    def replace_host(self):
        """A host with a new name gets the next version of an instance, before or after the old host is gone."""
        instance = self.choose_instance_with_rules()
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
        old = self.choose_instance_with_rules()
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
        """An instance with a TTL or in a container disappears, and an instance with other rules remains."""
        instance = self.choose_instance_with_rules()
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
        instance = self.choose_instance_with_rules()
        host = instance.host if instance.host in CONSUL_HOSTS else self.other_host(instance)
        if not instance.address and not instance.udp:
            self.add(format_announcement(Registration(host, instance.service, instance.port, tags=instance.tags,
                                                      check=self.choose(("tcp", "/health")), origin="consul")))

    def choose_declared_routes(self):
        return tuple(route._replace(allowlist=self.choose(ALLOWLISTS if route.target else ALLOWLISTS[:3])) for route in self.choose(DECLARED_ROUTES))

    @precondition(lambda machine: machine.declares_sites)
    @rule()
    def declare_site(self):
        name, service = self.choose([(SHOP, "web")] * 3 + [(PANEL, "admin"), (WILDCARD, "admin"), (BETA, "web")])
        site = Declaration(name, service, self.choose((PUBLIC, self.choose(ALLOWLISTS))))
        if service == "web":
            site = site._replace(routes=self.choose_declared_routes(), redirects=self.choose(((), (WWW,))))
        self.add(format_declaration(site))
        self.add(format_declaration(site._replace(exclusive=(self.choose(SERVICE_PORTS),))))

    @precondition(lambda machine: machine.declares_sites)
    @rule()
    def migrate_or_delete_site(self):
        committed = self.state.committed
        names = [*committed.declared, *(site for site in committed.stored if not committed.announcers(site))]
        self.add(self.choose(["c1: site-migrate", *(f"c1: site-delete {name}" for name in sorted(names))]))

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
