"""Runs a scenario in the model and in a cluster, and checks the invariants after each step."""

import collections
import contextlib
import copy
import math
import pathlib
import time

import model_exemptions as exemptions
import model_invariants as invariants
from cluster import until
from model_balancing import is_split_accepted
from model_cluster import LiveCluster
from model_names import CLIENTS, DOMAINS, INTRUDER, PANEL, ROUTED_PATHS, SHOP, UPLOAD_BYTES
from model_refusals import permitted_refusals
from model_reports import cause_of, critical_problems, listed_sites, unreachable_services
from model_routing import Request, Router
from model_rules import get_option
from model_state import State
from model_steps import Step, apply_step, count_control_nodes

SAVED_SCENARIOS = sorted(pathlib.Path(__file__).with_name("scenarios").glob("*.txt"))
FULL_TIER_SCENARIOS = sorted(pathlib.Path(__file__).with_name("scenarios").glob("full/*.txt"))
SETTLE_S = 30
ALERT_END_S = 100  # the longest time for which a problem must be gone before its alert ends (alerts.md)


class Violation(Exception):
    """`lines` has the steps up to the one after which the invariant `name` did not hold."""

    def __init__(self, name, description, lines):
        comments = (f"# {line}" for line in f"Violation of {name}: {description}".splitlines())
        super().__init__("\n".join(["", *lines, *comments]))
        self.name, self.lines = name, list(lines)


def list_requests(router):
    requests = []
    for domain in DOMAINS:
        site = router.site_of(domain)
        paths = ["/"]
        if site and not router.committed.redirect_target(site):
            paths += ["/admin/users", *(ROUTED_PATHS if router.routes(site) or router.has_guards(site) else ())]
            requests += [Request("office", domain, preview="v1"), Request("guest", domain, preview="v2")]
            if any(get_option(entry, "max_body_size") for entry in router.committed.rules_of(site).entries):
                requests += [Request("office", domain, path, body_bytes=UPLOAD_BYTES) for path in ("/", "/admin/users")]
        requests += [Request(client, domain, path) for client in CLIENTS for path in paths]
    if router.site_of(SHOP):
        requests.append(Request("visitor", SHOP, forwarded_host=PANEL))
    return requests


def will_become_healthy(step, after):
    """Whether `undrain` or `announce --wait-healthy` ends before its timeout. The undrain of a machine skips the drains by name."""
    return all(after.condition(instance) == "healthy" for instance in after.select(step.actor, *step.words)
               if step.words or instance.key not in after.drained)


def is_excluded_by_split(step, after):
    """Whether a healthy instance of the step belongs to a service or site that the split keeps unavailable."""
    return any(cause_of(after, instance.service, site) == "split_excludes" for instance in after.select(step.actor, *step.words)
               if after.condition(instance) == "healthy" for site in (None, *listed_sites(after, instance)))


def permitted_exit_codes(step, before, after):
    if step.is_refused:
        return {2} if step.verb == "site-apply" else {1}
    if step.verb in ("site-apply", "site-delete"):
        return set(map(int, permitted_refusals(before, after, step.words[0], step.declaration())))
    if step.verb == "split" and not step.options.clear:
        return {0} if is_split_accepted(before, step.words[0], step.shares(), step.options.force) else {1}
    if step.options.wait_healthy and not will_become_healthy(step, after):
        return {1}
    if step.options.wait_healthy and not step.options.force and is_excluded_by_split(step, after):
        return {1}
    if step.verb == "undrain" and not will_become_healthy(step, after):
        return {0, 1, 5}
    if step.verb == "announce" and step.words[0] == INTRUDER:
        return {1}
    if step.verb == "announce" and not step.options.take_over:
        # The command is applied, but fails, if the cluster refuses a name of the service on this host.
        if any(map(after.committed.has_waiting_claim, after.select(step.actor, step.words[0]))):
            return {1}
        # On a lost port, the command fails if one service offers a path that another restricts, which needs a site file or --internal.
        may_be_restricted = after.committed.declared or any(instance.internal for instance in after.instances())
        if may_be_restricted and any(map(after.has_taken_port, after.select(step.actor, *step.words))):
            return {0, 1}
    return {0}


class Run:
    """The model, the cluster and the latest observations. Every check receives this object."""

    def __init__(self, cluster, enabled, settle_s):
        self.cluster, self.enabled, self.settle_s = cluster, {"health", *enabled}, settle_s
        self.state = State()
        self.router = self.previous_router = Router(self.state)
        self.expectations = {}
        self.possible_routers = []  # for each state that an nginx may have during the step
        self.pools = {}  # request: the result of possible_pools()
        self.lines = []
        self.step = self.result = self.exit_codes = None
        self.responses = self.previous_responses = {}  # by (proxy, request)
        self.listing = self.previous_listing = {}
        self.previous_alerts = {}
        self.alerted_problems = set()  # the critical problems that have lasted since the step await-alerts
        self.past_problems = set()  # the critical problems of all steps so far
        self.restored_at = -math.inf
        self.failure_times = {}  # by host
        self.denials = {}  # request: (whether it was denied, the router), for each response since the last site command or restore
        self.lingering = {}  # site: the time until which nginx may still know the withdrawn site
        self.last_routers = {}  # site: the router of the last earlier step in which the site had an owner
        self.cookies = collections.defaultdict(dict)  # service: {endpoint: the value of its cookie}
        self.sampled = set()  # the situations whose shares have been measured
        self.failed_attempts = collections.Counter()  # of each invariant, in this step

    def expect(self, request):
        if request not in self.expectations:
            self.expectations[request] = self.router.expect(request)
        return self.expectations[request]

    def possible_pools(self, request):
        if request not in self.pools:
            self.pools[request] = [pool for router in self.possible_routers if (pool := router.expect(request).pool)]
        return self.pools[request]

    def current_proxies(self):
        return [proxy for proxy in self.cluster.proxies if not exemptions.is_stale(self, proxy)]

    def settled_responses(self):
        proxies = self.current_proxies()
        lingering = {domain for domain in DOMAINS if exemptions.is_lingering(self, domain)}
        return {(proxy, request): response for (proxy, request), response in self.responses.items()
                if proxy in proxies and lingering.isdisjoint((request.domain, request.forwarded_host))}

    def new_alerts(self):
        """Returns {node: its events during this step}, without a node that was down before the step."""
        return {node: events[len(self.previous_alerts[node]):] for node, events in self.cluster.alerts().items()
                if node in self.previous_alerts}

    def check(self, checks):
        for name, function in checks.items():
            try:
                if name in self.enabled - exemptions.skipped_checks(self.state):
                    function(self)
            except AssertionError as error:
                self.failed_attempts[name] += 1
                raise Violation(name, error, self.lines) from None

    def check_when_settled(self, checks, observe=lambda: None):
        start = time.monotonic()
        while True:
            observe()
            try:
                return self.check(checks)
            except Violation:
                waited = time.monotonic() - start
                if waited > self.settle_s + ALERT_END_S * (self.step.verb == "await-alerts"):
                    raise
                time.sleep(0.05 + waited / 8)

    def send_requests(self):
        """To save time, the spare nginx receives all spellings of a route only after a reload or restart."""
        requests = list_requests(self.router)
        self.responses = {(proxy, request): proxy.send(request) for proxy in self.cluster.proxies for request in requests
                          if proxy is self.cluster.steady or self.step.actor == "nginx" or request.path not in ROUTED_PATHS}
        self.check(invariants.ALWAYS)

    def advance_model(self, step):
        state = copy.deepcopy(self.state)
        apply_step(state, step)
        self.previous_responses, self.previous_listing = self.settled_responses(), self.listing
        self.step, self.state = step, state
        self.lines.append(step.line)
        self.previous_alerts = self.cluster.alerts()
        self.previous_router, self.router = self.router, Router(self.state)
        self.expectations.clear()
        self.pools.clear()
        self.past_problems |= critical_problems(state)
        self.failed_attempts.clear()
        for proxy in self.cluster.proxies:
            proxy.unreachable_services = unreachable_services(state)

    def note_denials(self):
        self.denials.update({request: (invariants.is_denial(response), self.router)
                             for (_, request), response in self.settled_responses().items() if invariants.is_decided(response)})

    def note_withdrawn_sites(self):
        now = time.monotonic()
        known = {**self.previous_router.owners, **(self.state.backup.owners if self.step.verb == "restore" else {})}
        self.last_routers.update(dict.fromkeys(self.previous_router.owners, self.previous_router))
        self.lingering.update(dict.fromkeys(known, now + exemptions.LINGER_S))
        self.lingering = {site: end for site, end in self.lingering.items() if end > now and site not in self.router.owners}

    def list_possible_routers(self):
        """nginx has the state before or after the step, with or without the withdrawn sites. During a restore, nginx can also have
        the instances of the backup, until their hosts have announced again."""
        states = [self.previous_router.state, self.state]
        if self.step.verb == "restore":
            states += self.state.states_during_restore(self.previous_router.state.committed)
        for state in list(states):
            for site, last in self.last_routers.items():
                if site in self.lingering and site not in state.committed.owners:
                    states.append(state.with_withdrawn_site(site, last.committed))
        return list(map(Router, states))

    def request_broken_page(self):
        try:
            self.check(invariants.BROKEN_REQUEST)
        except Violation:
            if not exemptions.may_repeat_broken_page(self):
                raise
            self.check_when_settled({"health": invariants.check_health, **invariants.SETTLED_TRAFFIC}, self.send_requests)
            self.request_broken_page()

    def execute_site_command(self, step):
        self.exit_codes = permitted_exit_codes(step, self.previous_router.state, self.state)
        self.result = self.cluster.run_site_command(step, *["--force"] * step.is_refused)
        self.check(invariants.AFTER_COMMAND)
        if self.result.returncode != 0 and not step.is_refused:
            self.check(invariants.AFTER_REFUSAL)
            self.exit_codes, self.result = {0}, self.cluster.run_site_command(step, "--force")
            self.check(invariants.AFTER_COMMAND)

    def execute(self, step):
        if step.is_command:
            self.exit_codes = permitted_exit_codes(step, self.previous_router.state, self.state)
            is_waiting = step.verb == "undrain" or step.options.wait_healthy
            times_out = is_waiting and not will_become_healthy(step, self.state)
            self.result = self.cluster.run_command(step, "1s" if times_out else "20s")
            self.check(invariants.AFTER_COMMAND)
            if step.is_refused:
                self.check(invariants.AFTER_REFUSAL)
        elif step.verb.startswith("site-"):
            self.execute_site_command(step)
        elif step.verb == "broken-page":
            self.request_broken_page()
        elif step.verb in ("crash", "shut-down"):
            until("the earlier failures are old enough", lambda: not exemptions.may_engage_removal_brake(self, step.actor), 30)
            self.cluster.run_event(step)
            self.failure_times[step.actor] = time.monotonic()
        else:
            self.cluster.run_event(step)
        if step.verb == "restore":
            self.restored_at = time.monotonic()
            self.failure_times = dict.fromkeys(self.failure_times, self.restored_at)  # the hosts can fail again, or be in the backup
        self.note_withdrawn_sites()
        self.possible_routers = self.list_possible_routers()
        if step.actor == "nginx":
            self.send_requests()  # access rules must hold from the first request
            if self.state.has_quorum and not self.state.is_nginx_disconnected:
                self.cluster.spare.wait_until_synchronized()

    def run_step(self, step):
        self.advance_model(step)
        if step.verb in invariants.STEPS_THAT_CHANGE_RULES:
            self.denials.clear()
        self.execute(step)
        health = {"health": invariants.check_health}
        self.check_when_settled(health)
        self.check_when_settled(invariants.SETTLED_TRAFFIC, self.send_requests)
        self.check_when_settled({**health, **invariants.SETTLED_REPORTS})
        if step.verb in ("announce", "drain", "withdraw", "split") and not step.is_refused:
            self.check(invariants.AFTER_CHANGE)
        self.check(invariants.AFTER_STEP)
        self.note_denials()


def find_violation(lines, enabled=invariants.NAMES, settle_s=SETTLE_S, verbose=False):
    """Runs the steps in a new cluster, and returns the first Violation, or None. `verbose` prints the duration of each step,
    and the daemons' logs after a violation."""
    with contextlib.ExitStack() as stack:
        run = Run(LiveCluster(stack, count_control_nodes(lines)), enabled, settle_s)
        try:
            for line in lines:
                start = time.monotonic()
                run.run_step(Step(line))
                if verbose:
                    print(f"{time.monotonic() - start:5.1f} s  {line}  # waited for {dict(run.failed_attempts)}", flush=True)
            return None
        except Violation as error:
            violation = error
        except (AssertionError, OSError) as error:
            violation = Violation("liveness", repr(error), run.lines)
        for node in run.cluster.nodes.nodes.values() if verbose else ():
            print(f"---- {node.name}\n{node.log.read_text()[-2000:]}")
        return violation


def run_scenario(lines):
    if violation := find_violation(lines, verbose=True):
        raise violation
