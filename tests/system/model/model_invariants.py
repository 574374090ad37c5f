"""The invariants. Each check raises AssertionError with a description of the difference.

1. Responses and DNS answers come from the instances that the manual permits.
2. No client passes an allowlist, and no failure turns a 403 into a 200.
3. Listings, problems, metrics and alerts agree with the model.
4. A command that takes a site down, or that opens a path, says so.
5. A restarted or new nginx behaves like the nginx that kept running.
6. Between restarts of nginx, the counters of each service equal its proxied and unserved requests.
7. While an instance announces a site, a request that is not denied reaches the same service as in a new cluster.
8. Only a site command or a restore changes the access decisions or the target services of a declared site.
9. An export followed by `site apply` admits no additional client, and changes no target service.

A model accepts every documented bug, so the checks in the last section use only what they observe.
model_exemptions.py lists the cases in which a check does not apply."""

import collections
import json
import math
import re
import socket
import struct

import dnsquery
import model_exemptions as exemptions
import model_reports as reports
from model_balancing import Pool, dns_instances
from model_names import BROKEN_PAGE, CLIENTS, DOMAINS, NGINX_ADDRESSES, SERVICES, ZONE, address_of, domain_of, matching_sites
from model_reference import destination_of, find_destinations, reduce_announcements, reduce_declarations
from model_routing import Request

NO_QUORUM = ("no_quorum", None)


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
    if response.status == 308:
        compare(f"{what}: Location", response.headers["location"], expectation.location)
    if response.status == 200:
        endpoints = [instance.endpoint for instance in pool.candidates()[0]]
        ensure(response.endpoint in endpoints, f"{what}: got {response}, expected one of {endpoints}")
        compare(f"{what}: the backend's request", [response.headers[name] for name in ("x-scheme", "x-path", "x-prefix")],
                ["https" if pool.uses_https() else "http", expectation.path, expectation.prefix])
        if not request.preview and not exemptions.may_be_cached(request):
            compare(f"{what}: cookie", response.cookie.partition("=")[0] or None, pool.cookie_name(is_routed=not pool.site))


def check_responses(run):
    for (proxy, request), response in run.settled_responses().items():
        compare_response(proxy, request, response, run.expect(request))


def admitted_requests(run):
    """Returns one request for each pool of instances that a client can reach."""
    pools = {}
    for _, request in run.settled_responses():
        expectation = run.expect(request)
        if expectation.pool and 403 not in expectation.statuses and request.path in ("/", "/admin/users") and not request.preview:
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
        name = pool.cookie_name(is_routed=not pool.site)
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
    if not pool or exemptions.is_lingering(run, request.domain):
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
            targets = [instance for instance in instances if instance.udp == (protocol == "udp")]
            weights = [weight for _, weight, _ in records]  # only their ratios matter
            compare(f"DNS: SRV records of {service} for {protocol}",
                    {(priority, round(weight / min(weights)), run.cluster.endpoints[port]) for priority, weight, port in records},
                    {(20 if run.state.hosts[instance.host] == "paused" else 10,
                      instance.weight // min(other.weight for other in targets), instance.endpoint) for instance in targets})
    for domain in DOMAINS:
        if not exemptions.is_lingering(run, domain):
            compare(f"DNS: A records of {domain}", resolve(run, domain, dnsquery.A),
                    set(NGINX_ADDRESSES.values()) if run.router.owners.keys() & matching_sites(domain) else set())


# ---- 2: access ----

def check_allowlists(run):
    """A request that is denied before and after a step must not succeed while the cluster settles either."""
    for (proxy, request), response in run.responses.items():
        if response.status == 200 and run.previous_router.expect(request).is_denied:
            is_admitted = (exemptions.is_admitted_by_backup(run, request) or exemptions.is_admitted_after_leave(run, request)
                           or exemptions.is_admitted_by_last_rules(run, request))
            ensure(run.expect(request).pool or is_admitted or exemptions.may_pass_while_settling(request),
                   f"nginx {proxy.name}: {request} passed an allowlist: {response}")


# ---- 3: reports ----

def read_metric(text, name, label):
    return {key: float(value) for key, value in re.findall(rf'^{name}{{.*?{label}="([^"]*)".*}} (\S+)$', text, re.M) if float(value)}


def check_health(run):
    """The other checks wait for this one, which tells that the step and the health checks have taken effect."""
    state = run.state
    run.listing = run.cluster.instances()
    compare("the instances", sorted(run.listing), [instance.key for instance in state.instances()])
    for instance in state.instances():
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
            compare(f"the cause for {subject}", problem.get("cause"), reports.cause_of(run.state, subject))
        elif problem["kind"] == "site_unavailable":
            compare(f"the cause for {subject}", problem.get("cause"), reports.unavailable_sites(run.state)[subject])


def check_metrics(run):
    text = run.cluster.read("/metrics")
    compare("hivemind_service_down", set(read_metric(text, "hivemind_service_down", "service")), reports.down_services(run.state))
    compare("hivemind_site_unavailable", set(read_metric(text, "hivemind_site_unavailable", "site")), reports.alerted_sites(run.state))


def open_alerts(events, subject, begin, end):
    latest = {event[subject]: event["kind"] for event in events if event["kind"] in (begin, end)}
    return {name for name, kind in latest.items() if kind == begin}


def compare_open_alerts(run, what, alerts, required, permitted):
    ensure(required <= alerts and (alerts <= permitted or exemptions.may_delay_recovery(run)), f"{what}: got {alerts}, expected {required}")


def compare_alerts(run, node, events):
    state = run.state
    down = reports.down_services(state)
    compare_open_alerts(run, f"{node}: service_down without service_up", open_alerts(events, "service", "service_down", "service_up"), down, down)
    compare(f"{node}: site_unavailable for an intended state",
            [event for event in events if event["kind"] == "site_unavailable" and event["cause"] in reports.INTENDED_CAUSES], [])
    # An alert stays open while its site is unavailable for any cause, or while the whole service is down.
    pending = {event["site"] for event in events if event["kind"] == "site_unavailable" and event["service"] in down}
    compare_open_alerts(run, f"{node}: site_unavailable without site_available", open_alerts(events, "site", "site_unavailable", "site_available"),
                        reports.alerted_sites(state), pending | reports.unavailable_sites(state).keys())


def check_alerts(run):
    for node, events in run.cluster.alerts().items():
        compare_alerts(run, node, events)


def open_problem_alerts(events):
    """Returns {(kind, subject): service}. A lost quorum and an unreachable control plane are one problem."""
    latest = {event["id"]: event for event in events if "problem" in event}
    alerts = {}
    for event in latest.values():
        if event["kind"] == "problem_started":
            kind, subject = event["problem"]["kind"], event["problem"].get("subject")
            alerts[NO_QUORUM if kind in ("no_quorum", "control_unreachable") else (kind, subject)] = event.get("service")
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
        permitted = {(kind, subject) for kind, subject, _ in reports.problems(state)}
        permitted |= {problem for problem, service in alerts.items() if service in reports.down_services(state)}
        permitted |= {("route_broken", service) for service in reports.down_services(state)}
        compare_open_alerts(run, f"{node}: problem_started without problem_ended", set(alerts), reports.critical_problems(state), permitted)
        run.alerted_problems = reports.critical_problems(state)


def check_no_false_alert(run):
    """An outage that lasts through a step must not end in between, and a restart or an election must begin no outage."""
    states = run.previous_router.state, run.state
    is_harmless = run.step.actor == "control" or run.step.verb in ("restart", "reboot")
    for node, events in run.new_alerts().items():
        for event in events:
            if problem := event.get("problem"):
                is_lasting = (problem["kind"], problem.get("subject")) in run.alerted_problems
                ensure(event["kind"] != "problem_ended" or not is_lasting or run.step.verb == "await-alerts", f"{node}: false recovery: {event}")
                continue
            is_down = [event["site"] in reports.alerted_sites(state) if "site" in event else event["service"] in reports.down_services(state)
                       for state in states]
            if event["kind"] in ("service_up", "site_available"):
                ensure(not all(is_down), f"{node}: false recovery: {event}")
            else:
                ensure(any(is_down) or not is_harmless, f"{node}: false alert: {event}")


# ---- 4: commands ----

def command_output(run):
    return re.sub(r"\n +", " ", run.result.stdout + run.result.stderr)


def warning_text(run):
    """Returns the part of a command's output that can report a loss."""
    if run.step.options.format == "json":
        return " ".join(f"{loss['service']} {loss['site']}{loss.get('path', '')}" for loss in json.loads(run.result.stdout or "{}").get("losses") or ())
    return "\n".join(re.findall(r"warning: .*", command_output(run)))


def check_exit_code(run):
    ensure(run.result.returncode in run.exit_codes, f"exit code {run.result.returncode}, expected {run.exit_codes}: {command_output(run)}")


def check_losses(run):
    expected = reports.losses(run.previous_router.state, run.state, SERVICES)
    expected |= reports.route_losses(run.previous_router.state, run.state, run.step.actor)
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
        compare(f"nginx {proxy.name}: counters", sorted(counts.items()), sorted((+proxy.counts).items()))


def check_counted_service(run):
    for (proxy, request), response in run.settled_responses().items():
        pool = run.expect(request).pool
        if pool and response.status in (200, 502) and not exemptions.may_be_cached(request):
            compare(f"nginx {proxy.name}: {request}: $hivemind_service", response.headers.get("x-service"), pool.service)


# ---- 2, 4, 5, 7, 8 and 9 without the model ----

def check_failure_opens_nothing(run):
    for (proxy, request), response in run.responses.items():
        ensure(response.status != 200 or request not in run.denied,
               f"nginx {proxy.name}: {request} got status 403 before the failure, and now gets {response}")


def check_new_cluster_agrees(run):
    if exemptions.is_new_cluster(run):
        return
    instances, declarations = run.state.instances(), run.router.declared.values()
    announced = {site for source in (*instances, *declarations) for site in source.sites}
    destinations = find_destinations(reduce_announcements(instances), reduce_declarations(declarations))
    for (proxy, request), response in run.settled_responses().items():
        is_announced = request.domain in map(domain_of, announced)
        if is_announced and response.status not in (400, 403) and not exemptions.may_be_cached(request):
            compare(f"nginx {proxy.name}: {request}, compared with a new cluster", destination_of(response),
                    destinations[request.domain, request.path])


def decision_of(request, response):
    if response.status in (400, 403):
        return "denied"
    return "admitted" if exemptions.may_be_cached(request) else destination_of(response)


def changed_decisions(run):
    """Yields (request, description, new decision)."""
    for (proxy, request), response in run.responses.items():
        if previous := run.previous_responses.get((run.cluster.steady, request)):
            before, after = decision_of(request, previous), decision_of(request, response)
            if before != after and not exemptions.is_loading(run, proxy, response):
                yield request, f"nginx {proxy.name}: {request}: {before} before the step, and now {after}", after


def check_declared_sites_stay(run):
    if run.step.verb in ("site-apply", "site-delete", "restore"):
        return
    domains = {"", *map(domain_of, run.previous_router.declared)}
    for request, description, _ in changed_decisions(run):
        ensure(not {request.domain, request.forwarded_host} <= domains, description)


def check_migration(run):
    if run.step.verb != "site-migrate":
        return
    for request, description, decision in changed_decisions(run):
        ensure(decision == "denied" and exemptions.may_export_deny(run, request), description)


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
    if not run.step.is_command:
        return
    for (proxy, request), response in run.settled_responses().items():
        previous = run.previous_responses.get((proxy, request))
        if previous and (previous.status, response.status) == (403, 200) and not exemptions.may_open_silently(run, request):
            ensure(any(site in run.result.stderr for site in matching_sites(request.domain)),
                   f"{request} was denied, and now gets {response}, but the command printed: {command_output(run)}")


def check_proxies_agree(run):
    def summarize(response):
        return response.status, response.cookie.partition("=")[0], *map(response.headers.get, ("location", "x-scheme", "x-path"))

    for (proxy, request), response in run.settled_responses().items():
        if proxy is run.cluster.spare and not exemptions.may_be_cached(request):
            compare(f"{request} on the spare nginx, compared with the steady nginx", summarize(response),
                    summarize(run.responses[run.cluster.steady, request]))


ALWAYS = {"allowlists": check_allowlists, "failure-opens-nothing": check_failure_opens_nothing,
          "declared-sites-stay": check_declared_sites_stay, "migration": check_migration}
# Each group is repeated until it holds.
SETTLED_REPORTS = {"served": check_served, "availability": check_availability, "splits": check_splits, "metrics": check_metrics,
                   "dns": check_dns, "problems": check_problems, "alerts": check_alerts, "problem-alerts": check_problem_alerts,
                   "counters": check_counters}
SETTLED_TRAFFIC = {"responses": check_responses, "proxies-agree": check_proxies_agree, "shares": check_shares,
                   "sessions": check_sessions, "counted-service": check_counted_service, "new-cluster": check_new_cluster_agrees}
AFTER_CHANGE = {"outage-is-named": check_outage_is_named, "losses": check_losses}
AFTER_STEP = {"no-false-alert": check_no_false_alert, "opening-is-named": check_opening_is_named}
AFTER_COMMAND = {"exit-code": check_exit_code}
BROKEN_REQUEST = {"broken-page": check_broken_page}
NAMES = (*ALWAYS, *SETTLED_REPORTS, *SETTLED_TRAFFIC, *AFTER_CHANGE, *AFTER_STEP, *AFTER_COMMAND, *BROKEN_REQUEST)
