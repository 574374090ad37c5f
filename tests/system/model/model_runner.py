"""Runs a scenario in the model and in a cluster, and checks the invariants after each step."""

import collections
import contextlib
import copy
import pathlib
import time

import model_invariants as invariants
from model_balancing import Pool, is_split_accepted
from model_cluster import LiveCluster
from model_http import CACHED_PAGE
from model_names import CLIENTS, DOMAINS, INTRUDER, PANEL, SHOP, matching_sites
from model_reports import losses
from model_routing import Request, Router, redirect_target
from model_state import State
from model_steps import Step, apply_step

SAVED_SCENARIOS = sorted(pathlib.Path(__file__).with_name("scenarios").glob("*.txt"))
SETTLE_S = 30
LINGER_S = 12  # a running nginx keeps a withdrawn site for 10 seconds
ROUTED_PATHS = ("/admin", "/admin/help", "/administrator", "/ADMIN/users", "/admin;x/help", "//admin/users", "/v1/page",
                "/v1/admin/users", "/page/../admin", CACHED_PAGE)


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
        if site and not redirect_target(router.state, site):
            paths += ["/admin/users", *(ROUTED_PATHS if router.routes(site) else ())]
            requests += [Request("office", domain, preview="v1"), Request("guest", domain, preview="v2")]
        requests += [Request(client, domain, path) for client in CLIENTS for path in paths]
    if router.site_of(SHOP):
        requests.append(Request("visitor", SHOP, forwarded_host=PANEL))
    return requests


def will_become_healthy(step, before, after):
    """Whether `undrain` or `announce --wait-healthy` ends before its timeout."""
    instances = after.select(step.actor, *step.words)
    if step.verb == "undrain":
        return all(after.condition(instance) == "healthy" for instance in instances)
    instance, = instances
    has_caused_outage = not Pool(after, instance.service).is_listed(instance) and losses(before, after, [instance.service])
    return after.condition(instance) == "healthy" and not has_caused_outage


def permitted_exit_codes(step, before, after):
    if step.verb == "split" and not step.options.clear:
        return {0} if is_split_accepted(before, step.words[0], step.shares(), step.options.force) else {1}
    if step.options.wait_healthy and not will_become_healthy(step, before, after):
        return {1}
    if step.verb == "undrain" and not will_become_healthy(step, before, after):
        return {0, 1, 5}
    if step.verb == "announce" and step.words[0] == INTRUDER:
        return {1}
    if step.verb == "announce":
        # The command is applied, but fails, if a site stays restricted although the host has no allowlist for it.
        sites = {site for instance in after.select(step.actor, step.words[0]) if not instance.allowlist for site in instance.sites}
        if any(site in after.committed.stored for site in sites):
            return {0, 1}
    return {0}


class Run:
    """The model, the cluster and the latest observations. Every check receives this object."""

    def __init__(self, cluster, enabled, settle_s):
        self.cluster, self.enabled, self.settle_s = cluster, {"health", *enabled}, settle_s
        self.state = State()
        self.router = self.previous_router = Router(self.state)
        self.expectations = {}
        self.lines = []
        self.step = self.result = self.exit_codes = None
        self.responses = self.previous_responses = {}  # by (proxy, request)
        self.listing = self.previous_listing = {}
        self.lingering = {}  # site: the time until which nginx may still know the withdrawn site
        self.cookies = collections.defaultdict(dict)  # service: {endpoint: the value of its cookie}
        self.sampled = set()  # the situations whose shares have been measured
        self.failed_attempts = collections.Counter()  # of each invariant, in this step

    def expect(self, request):
        if request not in self.expectations:
            self.expectations[request] = self.router.expect(request)
        return self.expectations[request]

    def is_lingering(self, domain):
        return domain not in self.router.owners and any(site in self.lingering for site in matching_sites(domain))

    def settled_responses(self):
        return {(proxy, request): response for (proxy, request), response in self.responses.items()
                if not self.is_lingering(request.domain) and not self.is_lingering(request.forwarded_host)}

    def check(self, checks):
        for name, function in checks.items():
            try:
                if name in self.enabled:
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
                if waited > self.settle_s:
                    raise
                time.sleep(0.05 + waited / 8)

    def send_requests(self):
        """To save time, the spare nginx receives all spellings of a route only after a reload or restart."""
        requests = list_requests(self.router)
        self.responses = {(proxy, request): proxy.send(request) for proxy in self.cluster.proxies for request in requests
                          if proxy is self.cluster.steady or self.step.actor == "nginx" or request.path not in ROUTED_PATHS}
        self.check(invariants.ALWAYS)

    def advance_model(self, step):
        self.previous_responses, self.previous_listing = self.settled_responses(), self.listing
        self.step, self.state = step, copy.deepcopy(self.state)
        apply_step(self.state, step)
        self.lines.append(step.line)
        self.previous_router, self.router = self.router, Router(self.state)
        self.expectations.clear()
        self.failed_attempts.clear()

    def note_withdrawn_sites(self):
        now = time.monotonic()
        known = {**self.previous_router.owners, **(self.state.backup.owners if self.step.verb == "restore" else {})}
        self.lingering.update(dict.fromkeys(known, now + LINGER_S))
        self.lingering = {site: end for site, end in self.lingering.items() if end > now and site not in self.router.owners}

    def request_broken_page(self):
        """This check cannot wait, but on a busy machine a host can be a suspect for a moment. A violation must recur."""
        try:
            self.check(invariants.BROKEN_REQUEST)
        except Violation:
            self.check_when_settled({"health": invariants.check_health, **invariants.SETTLED_TRAFFIC}, self.send_requests)
            self.check(invariants.BROKEN_REQUEST)

    def execute(self, step):
        if step.is_command:
            self.exit_codes = permitted_exit_codes(step, self.previous_router.state, self.state)
            is_waiting = step.verb == "undrain" or step.options.wait_healthy
            times_out = is_waiting and not will_become_healthy(step, self.previous_router.state, self.state)
            self.result = self.cluster.run_command(step, "1s" if times_out else "20s")
            self.check(invariants.AFTER_COMMAND)
        elif step.verb == "broken-page":
            self.request_broken_page()
        else:
            self.cluster.run_event(step)
        if step.actor == "nginx":
            self.send_requests()  # access rules must hold from the first request
            self.cluster.spare.wait_until_synchronized()

    def run_step(self, step):
        self.advance_model(step)
        self.execute(step)
        self.note_withdrawn_sites()
        health = {"health": invariants.check_health}
        self.check_when_settled(health)
        self.check_when_settled(invariants.SETTLED_TRAFFIC, self.send_requests)
        self.check_when_settled({**health, **invariants.SETTLED_REPORTS})
        if step.verb in ("announce", "drain", "withdraw", "split"):
            self.check(invariants.AFTER_CHANGE)


def find_violation(lines, enabled=invariants.NAMES, settle_s=SETTLE_S, verbose=False):
    """Runs the steps in a new cluster, and returns the first Violation, or None. `verbose` prints the duration of each step,
    and the daemons' logs after a violation."""
    with contextlib.ExitStack() as stack:
        run = Run(LiveCluster(stack), enabled, settle_s)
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
