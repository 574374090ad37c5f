"""The invariants. Each check raises AssertionError with a description of the difference.

1. Responses and DNS answers come from the instances that the manual permits.
2. No client passes an allowlist or a login, not even while the cluster settles.
3. Listings, problems, metrics and alerts agree with the model. The summaries of services hide no problem.
4. A command that takes a site down, or that opens a path, says so. The changes that need --force are refused without it.
5. A restarted or new nginx behaves like the nginx that kept running.
6. Between restarts of nginx, the counters of each service equal its proxied and unserved requests.
7. No failure or split sends a request to an instance that rule 1, 2 or 6 excludes, not even while the cluster settles.
8. Only a site command or a restore changes the allowlist of a name or path, or the target services of a declared site.
9. Without declarations and --internal, a request reaches the same instances as in release 1.3.
10. An export has exactly the declarations, and applying it changes nothing.

A model accepts every documented bug, so the checks in the last section use only what they observe.
model_exemptions.py lists the cases in which a check does not apply."""

import collections
import json
import math
import re
import socket
import struct
import subprocess

import dnsquery
import model_exemptions as exemptions
import model_reports as reports
from cluster import COMMAND_ENVIRONMENT, ENVIRONMENT
from model_balancing import Pool, dns_instances
from model_names import BROKEN_PAGE, CLIENTS, DOMAINS, NGINX_ADDRESSES, SERVICES, ZONE, address_of, domain_of, matching_sites
from model_refusals import list_warned_paths
from model_routing import Request
from model_site_file import normalize
from paths import BUILD

NO_QUORUM = ("no_quorum", None)
STEPS_THAT_CHANGE_RULES = ("site-apply", "site-delete", "restore")
SUMMARIES_LEVEL = 14
SURVEY_PROGRAM = BUILD / "tests" / "system" / "survey_problems"


def ensure(condition, description):
    if not condition:
        raise AssertionError(description)


def compare(what, actual, expected):
    if actual != expected:
        raise AssertionError(f"{what}: got {actual}, expected {expected}")


# ---- 1: responses ----

def compare_response(proxy, request, response, expectation):
    what = f"nginx {proxy.name}: {request}"
    pool = expectation.pool
    if exemptions.may_be_cached(request) and response.headers.get("x-cache") == "HIT" and expectation.uses_cache:
        return
    ensure(response.status in expectation.statuses, f"{what}: got {response}, expected {expectation.statuses}")
    ensure(expectation.may_fail_login or not response.has_failed_login, f"{what}: the login service has failed")
    header = "backend" if expectation.header is None and response.status == 200 else expectation.header
    compare(f"{what}: X-Frame-Options", response.headers.get("x-frame-options"), header or None)
    if response.status in (302, 303, 308):
        compare(f"{what}: Location", response.headers["location"], expectation.location)
    if response.status == 200:
        ensure(not expectation.is_private or response.headers["cache-control"].startswith("private"), f"{what}: a shared cache may store the page")
        endpoints = [instance.endpoint for instance in pool.candidates()[0]]
        ensure(response.endpoint in endpoints, f"{what}: got {response}, expected one of {endpoints}")
        compare(f"{what}: the backend's request", [response.headers[name] for name in ("x-scheme", "x-path", "x-prefix")],
                ["https" if pool.uses_https() else "http", expectation.path, expectation.prefix])
        if expectation.user is not None:
            compare(f"{what}: the backend's Remote-User", response.headers["remote-user"], expectation.user)
        if not request.preview and not exemptions.may_be_cached(request):
            compare(f"{what}: cookie", response.cookie.partition("=")[0] or None, pool.cookie_name())


def check_responses(run):
    for (proxy, request), response in run.settled_responses().items():
        compare_response(proxy, request, response, run.expect(request))


def admitted_requests(run):
    """Returns one request for each pool of instances that a client can reach."""
    pools = {}
    for _, request in run.settled_responses():
        expectation = run.expect(request)
        if expectation.pool and not expectation.may_fail_login and request.path in ("/", "/admin/users") and not request.preview:
            pools.setdefault((expectation.pool.service, expectation.pool.site), request)
    return list(pools.values())


def check_shares(run):
    """Each attempt takes a larger sample, so that repetition cannot hide a wrong choice that is rare."""
    for request in admitted_requests(run):
        expectation = run.expect(request)
        pool = expectation.pool
        fractions = pool.distribution()
        situation = repr((pool.site, pool.split, fractions, [(instance.key, pool.rank(instance)) for instance in pool.instances]))
        if len(pool.instances) < 2 or situation in run.sampled:
            continue
        count = (100 if len(fractions) > 1 else 15) * min(run.failed_attempts["shares"] + 1, 8)
        answers = collections.Counter()
        for _ in range(count):
            response = run.cluster.steady.send(request)
            compare_response(run.cluster.steady, request, response, expectation)
            answers[response.endpoint] += 1
        for endpoint, fraction in fractions.items():
            tolerance = 3 * math.sqrt(count * fraction * abs(1 - fraction)) + 1
            ensure(abs(answers[endpoint] - count * fraction) <= tolerance, f"{request}: got {dict(answers)}, expected {fractions}")
        run.sampled.add(situation)


def check_sessions(run):
    for request in admitted_requests(run):
        pool = run.expect(request).pool
        name = pool.cookie_name()
        if not name:
            continue
        cookies = run.cookies[pool.service]
        for _ in range(4):
            if (response := run.cluster.steady.send(request)).cookie and response.endpoint:
                cookies[response.endpoint] = response.cookie.partition("=")[2]
        for endpoint, value in cookies.items():
            instances, may_fail = pool.session_candidates(endpoint)
            endpoints = [instance.endpoint for instance in instances] + [None] * may_fail
            for proxy in run.current_proxies() * (1 + 4 * run.failed_attempts["sessions"]):
                response = proxy.send(request, f"{name}={value}")
                ensure(response.endpoint in endpoints,
                       f"nginx {proxy.name}: {request} with a session on {endpoint}: got {response}, expected one of {endpoints}")


def check_broken_page(run):
    """One failed request moves no other client, and no number of failed requests activates a tag with 0. Both are checked
    before the failure marks expire."""
    proxy = run.cluster.steady
    request = Request(run.step.actor, run.step.words[0], BROKEN_PAGE)
    pool = run.expect(request).pool
    if not pool or run.expect(request).may_fail_login or exemptions.is_lingering(run, request.domain):
        return
    for application in run.cluster.applications.values():
        application.broken_requests = 0
    others = admitted_requests(run) * 8
    # The retries of a GET request also mark the backups, which hides a wrong failover. nginx does not retry a POST request.
    for method in "POST", "GET":
        proxy.send(request._replace(method=method))
        for other in others:
            compare_response(proxy, other, proxy.send(other), run.expect(other))
    reached = set()
    if pool.ranked("zero_share"):
        reached = {proxy.send(other).endpoint for other in [request] * 3 + [request._replace(path="/")] * 8} - {None}
    reached |= {endpoint for endpoint, application in run.cluster.applications.items() if application.broken_requests}
    permitted = {instance.endpoint for instance in pool.retry_candidates()}
    ensure(reached <= permitted, f"{request} or the next requests reached {reached}, expected only {permitted}")


def resolve(run, name, kind):
    answer = dnsquery.lookup(run.cluster.dns, name, kind)
    ensure(answer and answer[0] in (dnsquery.NOERROR, dnsquery.NXDOMAIN), f"DNS: {name}: got {answer}")
    return {socket.inet_ntoa(data) if kind == dnsquery.A else struct.unpack("!3H", data[:6]) for _, _, data in answer[1]}


def check_dns(run):
    for service in SERVICES:
        instances = dns_instances(run.state, service)
        compare(f"DNS: A records of {service}", resolve(run, f"{service}.{ZONE}", dnsquery.A),
                {address_of(*instance.endpoint) for instance in instances})
        for protocol in "tcp", "udp":
            records = resolve(run, f"_{service}._{protocol}.{ZONE}", dnsquery.SRV)
            targets = dns_instances(run.state, service, protocol)
            weights = [weight for _, weight, _ in records]  # only their ratios matter
            compare(f"DNS: SRV records of {service} for {protocol}",
                    {(priority, round(weight / min(weights)), run.cluster.endpoints[port]) for priority, weight, port in records},
                    {(20 if run.state.hosts[instance.host] == "paused" else 10,
                      instance.weight // min(other.weight for other in targets), instance.endpoint) for instance in targets})
    for domain in DOMAINS:
        if not exemptions.is_lingering(run, domain):
            compare(f"DNS: A records of {domain}", resolve(run, domain, dnsquery.A),
                    set(NGINX_ADDRESSES.values()) if run.router.owners.keys() & matching_sites(domain) else set())


# ---- 2 and 7: access ----

def check_allowlists(run):
    """While the cluster settles, a request can succeed only by the rules of one of the states that nginx may have."""
    for (proxy, request), response in run.responses.items():
        if response.status == 200 and not exemptions.may_pass_while_settling(request):
            ensure(run.possible_pools(request), f"nginx {proxy.name}: {request} passed an allowlist or a login: {response}")


def check_exclusions(run):
    """Health, splits and tags are ignored here, so this check needs no time to settle."""
    for (proxy, request), response in run.responses.items():
        if response.endpoint and not exemptions.may_be_cached(request) and not exemptions.may_pass_while_settling(request):
            endpoints = {instance.endpoint for pool in run.possible_pools(request) for instance in pool.instances}
            ensure(response.endpoint in endpoints, f"nginx {proxy.name}: {request}: got {response}, but the rules leave only {endpoints}")


# ---- 3: reports ----

def read_metric(text, name, label):
    return {key: float(value) for key, value in re.findall(rf'^{name}{{.*?{label}="([^"]*)".*}} (\S+)$', text, re.M) if float(value)}


def check_health(run):
    """The other checks wait for this one, which tells that the step and the health checks have taken effect. They also reuse its
    listing, so the listing itself must show the step, and not only the metrics that are read later."""
    state = run.state
    run.listing = run.cluster.instances()
    compare("the instances", sorted(run.listing), [instance.key for instance in state.instances()])
    for instance in state.instances():
        compare(f"condition of {instance.key}", run.listing[instance.key]["condition"], state.condition(instance))
        if state.condition(instance) == "healthy" and instance.key in state.passed:
            compare(f"health of {instance.key}", run.listing[instance.key]["health"], "passing")
    conditions = collections.Counter(state.condition(instance).replace("closed", "failing") for instance in state.instances())
    compare("hivemind_instances", read_metric(run.cluster.read("/metrics"), "hivemind_instances", "state"), dict(conditions))


def check_served(run):
    for instance in run.state.instances():
        compare(f"`served` of {instance.key}", run.listing[instance.key]["served"], reports.is_served(run.state, instance))


def check_availability(run):
    state = run.state
    for instance in state.instances():
        entry, service = run.listing[instance.key], instance.service
        compare(f"the listing of {instance.key}", [entry.get(key) for key in ("condition", "rank", "availability", "cause")],
                [state.condition(instance), Pool(state, service).rank(instance), *reports.verdict_of(state, service)])
        compare(f"the sites of {instance.key}", {site["site"]: (site["availability"], site["cause"]) for site in entry["sites"]},
                {site: reports.verdict_of(state, service, site) for site in reports.listed_sites(state, instance)})


def check_splits(run):
    compare("GET /splits", {split["service"]: (split["shares"], set(split["unavailable"]), split["excludes_all"])
                            for split in run.cluster.read("/splits")},
            {service: (shares, Pool(run.state, service).empty_shares(), reports.cause_of(run.state, service) == "split_excludes")
             for service, shares in run.state.committed.splits.items()})


def check_problems(run):
    problems = [problem for problem in run.cluster.read("/problems") if problem["kind"] in reports.PROBLEM_KINDS]
    compare("GET /problems", sorted({(problem["kind"], problem["subject"], problem["severity"]) for problem in problems}),
            sorted(reports.problems(run.state)))
    for problem in problems:
        subject = problem["subject"]
        if problem["kind"] == "service_down":
            compare(f"the cause for {subject}", problem.get("cause"), reports.problem_cause(run.state, subject))
    compare("the causes for the sites", {(problem["subject"], problem.get("cause")) for problem in problems if problem["kind"] == "site_unavailable"},
            reports.unavailable_sites(run.state))


def check_summaries(run):
    """The node's summaries of the services give the same problems as the listing of all instances."""
    node = run.cluster.control
    level = node.facts().get("control.feature")
    ensure(level, f"{node.name} does not report its feature level")
    if int(level) < SUMMARIES_LEVEL:
        return
    options = [] if run.state.has_quorum else ["--no-control"]
    done = subprocess.run([SURVEY_PROGRAM, node.socket, *options], env=ENVIRONMENT | COMMAND_ENVIRONMENT, capture_output=True, text=True, check=False)
    ensure(done.returncode == 0, f"the surveys failed: {done.stderr}")
    summarized, full = json.loads(done.stdout)
    compare("the use of summaries", [summarized["has_summaries"], full["has_summaries"]], [True, False])
    compare("the number of services in the summaries", summarized["services"], full["services"])
    compare("the problems from the summaries", list_cluster_problems(summarized), list_cluster_problems(full))


def list_cluster_problems(survey):
    """The texts about the surveyed node can contain durations."""
    return [problem["title"] if problem["tracking"]["source"] == "core.node" else problem for problem in survey["problems"]]


def check_metrics(run):
    text = run.cluster.read("/metrics")
    compare("hivemind_service_down", set(read_metric(text, "hivemind_service_down", "service")), reports.down_services(run.state))
    compare("hivemind_site_unavailable", set(read_metric(text, "hivemind_site_unavailable", "site")), reports.alerted_sites(run.state))


def compare_open_alerts(run, what, alerts, required, permitted):
    ensure(required <= alerts and (alerts <= permitted or exemptions.may_delay_recovery(run)), f"{what}: got {alerts}, expected {required}")


def open_problem_alerts(events):
    """Returns {(kind, subject): the services that it concerns}. A lost quorum and an unreachable control plane are one problem."""
    latest = {event["id"]: event for event in events if "problem" in event}
    alerts = {}
    for event in latest.values():
        if event["kind"] == "problem_started":
            kind, subject = event["problem"]["kind"], event["problem"].get("subject")
            if kind == "route_broken":
                alerts["service_down", event["service"]] = {event["service"], subject}
            else:
                alerts[NO_QUORUM if kind in ("no_quorum", "control_unreachable") else (kind, subject)] = {event.get("service")}
    return alerts


def check_problem_alerts(run):
    """An alert stays open while its problem is a warning, while its service or the service of its site is down, and without a quorum."""
    state = run.state
    run.alerted_problems &= reports.critical_problems(state)
    if exemptions.may_delay_problem_alerts(run):
        return
    for node, events in run.cluster.alerts().items():
        alerts = open_problem_alerts(events)
        if not state.has_quorum:
            ensure(NO_QUORUM in alerts, f"{node}: no alert for the lost quorum: got {alerts}")
            continue
        problems = reports.alertable_problems(state)
        required = {(kind, subject) for kind, subject, severity in problems if severity == "critical"}
        permitted = {(kind, subject) for kind, subject, _ in problems}
        permitted |= {problem for problem, services in alerts.items() if services & reports.down_services(state)}
        compare_open_alerts(run, f"{node}: problem_started without problem_ended", set(alerts), required, permitted)
        run.alerted_problems = reports.critical_problems(state)


def check_no_false_alert(run):
    """An outage that lasts through a step must not end in between, and a restart or an election must begin no outage."""
    is_harmless = run.step.actor == "control" or run.step.verb in ("restart", "reboot")
    for node, events in run.new_alerts().items():
        for event in filter(lambda event: "problem" in event, events):
            problem = event["problem"]["kind"], event["problem"].get("subject")
            if event["kind"] == "problem_ended":
                ensure(problem not in run.alerted_problems or run.step.verb == "await-alerts", f"{node}: false recovery: {event}")
            elif is_harmless and problem[0] in reports.PROBLEM_KINDS:
                ensure(problem in run.past_problems, f"{node}: false alert: {event}")


# ---- 4: commands ----

def command_output(run):
    return re.sub(r"\n +", " ", run.result.stdout + run.result.stderr)


def warning_text(run):
    """Returns the part of a command's output that can report a loss."""
    if run.step.options.format == "json":
        return " ".join(f"{loss['service']} {loss['site']}{loss.get('path', '')}"
                        for loss in json.loads(run.result.stdout or "{}").get("losses") or ())
    return "\n".join(re.findall(r"warning: .*", command_output(run)))


def check_exit_code(run):
    ensure(run.result.returncode in run.exit_codes, f"exit code {run.result.returncode}, expected {run.exit_codes}: {command_output(run)}")


def check_export(run):
    if run.step.verb.startswith("site-"):
        compare("site export", sorted(map(normalize, run.cluster.export_sites())), sorted(set(map(normalize, run.router.declared.values()))))
    if run.step.verb == "site-reapply":
        ensure(re.search("^0 changed", run.result.stdout, re.M), f"the export changes a site: {command_output(run)}")


def check_refusal(run):
    """A refused command names the option that overrides the refusal, and leaves the declarations as they were."""
    option = "--all" if run.step.verb == "undrain" else "--force"
    ensure(option in command_output(run), f"the refusal does not name {option}: {command_output(run)}")
    compare("site export after a refusal", sorted(map(normalize, run.cluster.export_sites())),
            sorted(set(map(normalize, run.previous_router.declared.values()))))


def check_losses(run):
    expected = reports.losses(run.previous_router.state, run.state, SERVICES)
    expected |= reports.route_losses(run.previous_router.state, run.state)
    if run.step.options.format == "json" and (expected or run.result.returncode == 0):
        losses = json.loads(run.result.stdout or "{}").get("losses")
        ensure(losses is not None, f"`losses` is missing, expected {expected}: {command_output(run)}")
        compare("`losses`", {(loss["service"], loss["site"] + loss.get("path", ""), loss["cause"]) for loss in losses}, expected)
    for service, site, _ in expected:
        ensure((site or service) in warning_text(run), f"no warning names {site or service}: {command_output(run)}")


# ---- 6: counters ----

def check_counters(run):
    for proxy in run.cluster.proxies:
        _, text = proxy.get("/status", Accept="text/plain")
        counts = {(counter, service): count for counter in ("requests", "errors", "unserved")
                  for service, count in read_metric(text, f"hivemind_nginx_service_{counter}_total", "service").items()}
        for counter, service in counts.keys() | {key for key in proxy.counts if key[0] != "undecided"}:
            least = proxy.counts[counter, service]
            most = least + proxy.counts["undecided", service] * (counter == "unserved")
            count = counts.get((counter, service), 0)
            ensure(least <= count <= most, f"nginx {proxy.name}: {counter} of {service}: got {count}, expected {least} to {most}")


def check_counted_service(run):
    for (proxy, request), response in run.settled_responses().items():
        pool = run.expect(request).pool
        if pool and response.status in (200, 502) and not response.has_failed_login and not exemptions.may_be_cached(request):
            compare(f"nginx {proxy.name}: {request}: $hivemind_service", response.headers.get("x-service"), pool.service)


# ---- 4, 5, 8 and 9 without the model ----

def check_allowlists_stay(run):
    """Compares with every earlier response since the last site command or restore, so a name can also vanish in between."""
    for (proxy, request), response in run.responses.items():
        if is_decided(response) and request in run.denials and not exemptions.may_pass_while_settling(request):
            was_denied, earlier = run.denials[request]
            ensure(was_denied == is_denial(response) or exemptions.may_have_other_aliases(earlier, run.router, request)
                   or exemptions.may_have_other_guards(earlier, run.router, request),
                   f"nginx {proxy.name}: {request} was {'denied' if was_denied else 'admitted'} earlier, and now gets {response}")


def check_routing_of_release_1_3(run):
    """In 1.3, a name reached the instances of its service that listed the name, or that listed no name. test_saved_scenarios.py
    also runs this check against that release."""
    if run.router.declared or any(instance.internal for instance in run.state.instances()):
        return
    for (proxy, request), response in run.settled_responses().items():
        if response.status == 404 or exemptions.may_be_cached(request):
            continue
        site, service = run.router.site_of(request.domain), response.headers.get("x-service")
        entries = {(host, port): entry for (host, name, port), entry in run.listing.items()
                   if name == service and (site in entry["vhosts"] or not entry["vhosts"])}
        working = [endpoint for endpoint, entry in entries.items()
                   if entry["rank"] == "primary" and run.cluster.applications[endpoint].mode == "working"]
        ensure(response.endpoint in entries or response.status == 502 and (request.preview or len(working) < max(len(entries), 1)),
               f"nginx {proxy.name}: {request}: got {response}, but release 1.3 uses {list(entries)}")


def is_denial(response):
    return response.status in (302, 303, 400, 401, 403)


def is_decided(response):
    """Whether the response shows if the rules admit the client."""
    return response.status != 404 and not response.has_failed_login


def destination_of(response):
    """Returns the service that nginx has selected, the target of a redirect, or else the status."""
    return response.headers.get("x-service") or response.headers.get("location") or f"status {response.status}"


def decision_of(request, response):
    if is_denial(response):
        return "denied"
    return "admitted" if exemptions.may_be_cached(request) else destination_of(response)


def changed_decisions(run):
    """Yields (request, description)."""
    for (proxy, request), response in run.responses.items():
        previous = run.previous_responses.get((run.cluster.steady, request))
        if previous and not previous.has_failed_login and not response.has_failed_login:
            before, after = decision_of(request, previous), decision_of(request, response)
            if before != after and not exemptions.is_loading(run, proxy, response):
                yield request, f"nginx {proxy.name}: {request}: {before} before the step, and now {after}"


def check_declared_sites_stay(run):
    if run.step.verb in STEPS_THAT_CHANGE_RULES:
        return
    domains = {"", *map(domain_of, run.previous_router.declared)}
    for request, description in changed_decisions(run):
        ensure(not {request.domain, request.forwarded_host} <= domains, description)


def check_outage_is_named(run):
    """A site also counts as down if only an application that fails its check is left, because that outage comes later."""
    applications = run.cluster.applications
    if exemptions.has_undetected_fault(run):
        return
    for domain in DOMAINS:
        for key in ((run.cluster.steady, Request(client, domain)) for client in CLIENTS):
            before, after = run.previous_responses.get(key), run.responses[key]
            worked = before and before.endpoint and applications[before.endpoint].mode == "working"
            is_down = after.status in (404, 502) or after.endpoint and applications[after.endpoint].mode != "working"
            ensure(not (worked and is_down) or any(site in warning_text(run) for site in matching_sites(domain)),
                   f"{domain} worked, and now returns {after}, but the command printed: {command_output(run)}")


def check_opening_is_named(run):
    if not run.step.verb.startswith("site-"):
        return
    for (proxy, request), response in run.settled_responses().items():
        previous = run.previous_responses.get((proxy, request))
        if previous and previous.status in (302, 303, 401, 403) and response.status == 200 and not request.forwarded_host:
            ensure(any(site in command_output(run) for site in matching_sites(request.domain)),
                   f"{request} was denied, and now gets {response}, but the command printed: {command_output(run)}")


def check_site_warnings(run):
    if run.step.verb != "site-apply" or run.step.is_refused:
        return
    for path in list_warned_paths(run.previous_router.state, run.state, run.step.declaration()):
        ensure(f"warning: {path} " in command_output(run), f"no warning names {path}: {command_output(run)}")


def check_proxies_agree(run):
    def summarize(response):
        return response.status, response.cookie.partition("=")[0], *map(response.headers.get, ("location", "x-scheme", "x-path"))

    for (proxy, request), response in run.settled_responses().items():
        if proxy is run.cluster.spare and not exemptions.may_be_cached(request):
            compare(f"{request} on the spare nginx, compared with the steady nginx", summarize(response),
                    summarize(run.responses[run.cluster.steady, request]))


ALWAYS = {"allowlists": check_allowlists, "exclusions": check_exclusions, "allowlists-stay": check_allowlists_stay,
          "declared-sites-stay": check_declared_sites_stay}
# Each group is repeated until it holds.
SETTLED_REPORTS = {"served": check_served, "availability": check_availability, "splits": check_splits, "metrics": check_metrics,
                   "dns": check_dns, "problems": check_problems, "problem-alerts": check_problem_alerts,
                   "counters": check_counters, "summaries": check_summaries}
SETTLED_TRAFFIC = {"responses": check_responses, "proxies-agree": check_proxies_agree, "shares": check_shares,
                   "sessions": check_sessions, "counted-service": check_counted_service, "like-1.3": check_routing_of_release_1_3}
AFTER_CHANGE = {"outage-is-named": check_outage_is_named, "losses": check_losses}
AFTER_STEP = {"no-false-alert": check_no_false_alert, "opening-is-named": check_opening_is_named, "export": check_export,
              "site-warnings": check_site_warnings}
AFTER_COMMAND = {"exit-code": check_exit_code}
AFTER_REFUSAL = {"refusal": check_refusal}
BROKEN_REQUEST = {"broken-page": check_broken_page}
NAMES = (*ALWAYS, *SETTLED_REPORTS, *SETTLED_TRAFFIC, *AFTER_CHANGE, *AFTER_STEP, *AFTER_COMMAND, *AFTER_REFUSAL,
         *BROKEN_REQUEST)
