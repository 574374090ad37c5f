"""Generates scenarios with a Hypothesis state machine.

A step costs a millisecond in the model, and hundreds of times as much in a cluster. The machine therefore explores the
model first, and the cluster runs the scenarios that have reached the most different situations."""

import hypothesis
from hypothesis import stateful, strategies
from hypothesis.stateful import initialize, precondition, rule

from model_balancing import Pool
from model_names import (BETA, GUEST, HOSTS, INTERNET, INTRUDER, OFFICE, PANEL, SECOND_ADDRESS_PORT, SECOND_ADDRESSES, SHOP,
                         SUBDOMAIN, WILDCARD, WWW, domain_of)
from model_reports import cause_of
from model_routing import Request, Router
from model_state import PUBLIC, STORED, Registration, Route, State
from model_steps import ImpossibleStep, Step, apply_step, format_announcement, sites_to_take_over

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
ALLOWLISTS = ((OFFICE,), ("private",), (OFFICE, INTERNET), PUBLIC, PUBLIC, ("private", INTERNET), (GUEST,))
TAGS = (("v1",), ("v2",), ("v1",), ("v2",), ("v3",), ("v1", "v2"), ())
CHECKS = ("/health", "/health", "/health", "", "tcp", "none")
SHARES = ("{0}=100 {1}=0", "{0}=100", "{0}=80 {1}=20", "{0}=100 {1}=0", "{0}=25 {1}=75 {2}=0")
FORMATS = (" --format=json", " --format=json", "")


def situations_of(state, step):
    """Returns the combinations of features that a step exercises."""
    router = Router(state)
    found = {(step.actor in HOSTS, step.verb), *(word for word in step.arguments if word.startswith("--"))}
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
        found |= {("access", denied, retained, len(allowlists)), ("routes", denied, *router.routes(site))}
    return found


def other_host(instance):
    return next(host for host in HOSTS if host != instance.host)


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

    def choose(self, values):
        return self.data.draw(strategies.sampled_from(list(values)))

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

    def announce(self, instance, *flags):
        instance = instance._replace(address=SECOND_ADDRESSES[instance.host] if instance.port == SECOND_ADDRESS_PORT else "")
        if instance.vhosts[:1] != (SHOP,) or WWW in instance.vhosts:
            instance = instance._replace(redirects=())
        if not instance.vhosts:
            instance, flags = instance._replace(routes=(), allowlist=PUBLIC), ()
        if instance.udp:
            instance = instance._replace(sticky=None, https=False, check="none")
        if self.state.hosts[instance.host] == "running" and sites_to_take_over(self.state, instance):
            self.add(format_announcement(Registration("c1", instance.service, 0, instance.sites), "--take-over"))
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
        self.announce(Registration("h1", "admin", 9000, (PANEL,), allowlist=self.choose(ALLOWLISTS[:3]), check=self.choose(CHECKS)))
        self.announce(Registration(self.choose(HOSTS), "web", 8081, (SHOP,), tags=("v1",), routes=self.choose(ROUTES),
                                   check="/health", sticky=self.choose((None, ""))))
        self.announce(Registration("h2", "web", 8082, self.choose(VHOSTS["web"]), tags=("v2",), check=self.choose(CHECKS)))
        self.add_instance(self.choose(SERVICE_PORTS))
        if self.choose((True, False)):
            self.split()
        self.add("c1: backup")

    @rule(service=strategies.sampled_from(("web", "web", "admin")))
    def add_instance(self, service):
        self.announce(Registration(self.choose(HOSTS), service, self.choose(SERVICE_PORTS[service]), self.choose(VHOSTS[service]),
                                   tags=self.choose(TAGS), check=self.choose(CHECKS), backup=self.choose((False, False, True))))

    @precondition(has_instances)
    @rule()
    def copy_to_other_host(self):
        instance = self.choose_instance()
        self.announce(instance._replace(host=other_host(instance),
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
            self.announce(Registration(self.choose(HOSTS), "syslog", 8082, udp=True))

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
        endpoints = [(host, port) for host in HOSTS for port in SERVICE_PORTS[instance.service] if (host, port) != instance.endpoint]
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
        survivor = instance._replace(host=other_host(instance), **self.choose((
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
        host, site = self.choose(HOSTS), self.choose((PANEL, SHOP))
        self.add(f"{host}: hivemind announce {INTRUDER} 9000 --vhost {site} --route /admin={INTRUDER} --check none --public")
        self.add(f"{host}: hivemind withdraw {INTRUDER}")

    @rule(host=strategies.sampled_from(list(HOSTS)))
    def crash_or_start_host(self, host):
        crashed = [name for name in HOSTS if self.state.hosts[name] == "crashed"]
        if crashed:
            self.add(self.choose((f"{crashed[0]}: start", f"{crashed[0]}: start", f"c1: hivemind forget {crashed[0]}", f"{host}: crash")))
        else:
            self.add(f"{host}: crash")

    def repairs(self):
        state = self.state
        return [*(f"{host}: start" for host in HOSTS if state.hosts[host] == "crashed"),
                *(f"{host}: application {port} working" for (host, port), fault in state.applications.items() if fault != "working"),
                *(f"{host}: hivemind undrain" for host in sorted(state.drained_hosts)),
                *(f"{host}: hivemind undrain {service} {port}" for host, service, port in sorted(state.drained))]

    @precondition(repairs)
    @rule()
    def repair(self):
        self.add(self.choose(self.repairs()))
        while len(self.repairs()) > 2:
            self.add(self.repairs()[0])

    @rule(verb=strategies.sampled_from(("replace", "restart", "reload")))
    def restart_nginx(self, verb):
        self.add(f"nginx: {verb}")
        if not self.state.backup:
            self.add("c1: backup")

    @rule(host=strategies.sampled_from(list(HOSTS)))
    def interrupt_daemon(self, host):
        self.add(self.choose((f"{host}: restart", "c1: restart", "c1: restore", "c1: restore", f"{host}: pause")))
        self.add(f"{host}: resume")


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
        scenarios.append(best.lines)
    return scenarios
