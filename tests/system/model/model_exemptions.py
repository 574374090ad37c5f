"""Every case in which the test does not check an invariant, with the reason. Add no exemption anywhere else.

A set of permitted answers is not an exemption: the model returns such a set where the manual leaves a choice open."""

import copy
import time

from model_names import CACHED_PAGE, domain_of, matching_sites
from model_routing import Router, has_prefix, longest_route
from model_rules import ALLOWLIST

# ---- "no failure turns a 403 into a 200" ----

STEPS_THAT_MAY_OPEN = {
    "announce": "the operator states the rules of an instance",
    "container-run": "the operator states the rules of an instance in its label",
    "withdraw": "the operator removes an instance together with its rules",
    "leave": "the operator removes a host together with its rules",
    "container-stop": "a requested stop completes a deployment",
    "forget": "the operator ends retained rules",
    "site-apply": "the operator states the rules of a site",
    "site-delete": "the operator removes the rules of a site",
    "restore": "the rules of the backup return (known-issues.md)",
}


def is_denied_as_precaution(run, request):
    """While a target has no instance, nginx denies other spellings of its prefix even if the target was public. Such a 403 counts
    only if the request was also denied while the target had an instance."""
    site = run.router.site_of(request.domain)
    has_absent_target = any(not run.state.instances(route.target) for route in run.router.all_routes(site))
    return request.path != "/" and has_absent_target and site not in run.router.declared


def denied_only_during_outage(run):
    """A returning host may open the requests that were not denied before the host failed: its routes exempt paths again."""
    return run.denied - run.denied_before_outage.get(run.step.actor, run.denied) if run.step.verb == "start" else set()


def former_aliases(run):
    """A retained route removes no prefix. Without `/v1=web,strip`, the path /v1/admin is no longer an alias of /admin."""
    before = run.previous_router
    ended = [(domain_of(site), route.prefix) for site, owner in before.owners.items() for route in before.routes(site)
             if route.strip and route.target == owner and route not in run.router.routes(site)]
    return {request for request in run.denied for domain, prefix in ended if request.domain == domain and has_prefix(request.path, prefix)}


def separated_applications(run):
    """A route with `strip` applies the allowlist of another such route only while their targets share a port (known-issues.md).
    Returns the requests that lose such an allowlist with the last shared instance."""
    def has_lost_guard(request):
        site = run.previous_router.site_of(request.domain)
        alias = longest_route(run.previous_router.routes(site), request.path)
        if not alias or not alias.strip:
            return False
        guards = run.previous_router.stripping_guards(site, alias.target, request.path[len(alias.prefix):])
        return any(run.state.instances(guard.target) and not run.router.is_same_application(site, alias.target, guard.target)
                   for guard in guards)

    return {request for request in run.denied if has_lost_guard(request) and not run.expect(request).is_denied}


def admitted_by_newer_allowlist(run):
    """The allowlist of a departing instance ends if a running instance announces a newer list, because the departure can be
    the last step of a deployment. Returns the requests that only such a list has denied."""
    committed = run.state.committed
    departed = run.previous_router.state.committed.live_rules() - committed.live_rules()
    superseded = set(filter(committed.is_superseded, departed))
    if not superseded:
        return set()
    strict = Router(run.state)
    strict.rules |= superseded
    return {request for request in run.denied if strict.expect(request).is_denied and not run.expect(request).is_denied}


def may_export_deny(run, request):
    """The allowlists of a target without instances are unknown, so its exported route admits nobody. The request got no page."""
    pool = run.previous_router.expect(request).pool
    return pool and not run.state.instances(pool.service) and run.previous_responses[run.cluster.steady, request].status == 502


# ---- responses ----

LINGER_S = 12


def is_lingering(run, domain):
    """A running nginx keeps a withdrawn site for 10 seconds, and a new nginx does not (dns.md). Only the access checks apply."""
    return domain not in run.router.owners and any(site in run.lingering for site in matching_sites(domain))


def is_stale(run, proxy):
    """An nginx without a control node learns of no removal and no retained rule. Only the access checks apply."""
    return run.state.is_nginx_disconnected and proxy is run.cluster.spare


def is_loading(run, proxy, response):
    """Without a saved table, nginx leaves all names to the test's default server until it has synchronized (nginx.md)."""
    return run.step.line == "nginx: replace" and proxy is run.cluster.spare and response.status == 404


def may_be_cached(request):
    """A cached response is from an earlier instance, names no service, sets no cookie, and differs between nginx instances."""
    return request.path == CACHED_PAGE


def may_pass_while_settling(request):
    """A forwarded host makes a request depend on two sites, and nginx applies a change site by site."""
    return bool(request.forwarded_host)


def is_admitted_by_backup(run, request):
    """A restore brings back the sites of the backup until their hosts withdraw them again, and a site's stored allowlist can be
    that of the backup (known-issues.md)."""
    if run.step.verb != "restore" or run.expect(request).is_denied:
        return False
    state = copy.copy(run.state)
    state.committed = run.state.backup
    expected = Router(state).expect(request)
    return not expected.is_denied and 404 not in expected.statuses


def is_admitted_after_leave(run, request):
    """`leave` can withdraw a site, and also end an allowlist of a route's target. The site lingers without that allowlist."""
    if run.step.verb != "leave" or run.expect(request).is_denied:
        return False
    lingering = Router(run.previous_router.state)
    site = lingering.site_of(request.domain)
    lingering.rules = {rule for rule in lingering.rules if rule.site == site or rule.host != run.step.actor}
    return not lingering.expect(request).is_denied


def is_admitted_by_last_rules(run, request):
    """A lingering site keeps its last rules, which can admit more clients than its stored allowlist (dns.md)."""
    site = run.previous_router.site_of(request.domain)
    last_router = run.last_routers.get(site)
    return site in run.lingering and last_router and not last_router.expect(request).is_denied


def is_new_cluster(run):
    """A second cluster costs time, and has nothing to show until an instance is lost, or a declaration has ended."""
    return not run.verbs & {"crash", "shut-down", "expire", "container-stop", "container-crash", "restore", "site-delete"}


def may_repeat_broken_page(run):
    """That check cannot wait, but on a busy machine a host can be a suspect for a moment. A violation must recur once."""
    return run.failed_attempts["broken-page"] == 1


# ---- reports ----

def skipped_checks(state):
    if not state.has_quorum:
        # Only a quorum commits the state from which the control plane reports.
        return {"health", "served", "availability", "splits", "metrics", "problems", "alerts"}
    if state.is_nginx_disconnected:
        # The list of problems waits for the traffic of the unreachable nginx, and DNS may omit a suspect nginx.
        return {"problems", "dns"}
    return set()


RECOVERY_DELAY_S = 30


def may_delay_recovery(run):
    """No alert ends in the first 30 seconds after a restore (alerts.md)."""
    return time.monotonic() < run.restored_at + RECOVERY_DELAY_S


def may_delay_problem_alerts(run):
    """A problem alerts after up to 15 seconds, which is too long to wait after each step."""
    return run.step.verb != "await-alerts"


def may_open_silently(run, request):
    """The warnings omit other spellings and aliases, and a site whose allowlist the command sets (ip-allowlists.md)."""
    options = run.step.options
    is_explicit = (options.public or run.step.allowlist()) and request.domain in map(domain_of, options.vhost + options.redirect)
    before = run.previous_router
    site = before.site_of(request.domain)
    is_routed = any(route.target != before.owners[site] and has_prefix(request.path, route.prefix) for route in before.routes(site))
    is_literal = request.path in ("/", "/admin", "/admin/users", "/admin/help") or request.path == "/v1/page" and is_routed
    return is_explicit or request.forwarded_host or not is_literal or is_readmitted(run, request)


def is_readmitted(run, request):
    """A restricted target without instances denies all clients. If the target returns with an allowlist, only a client outside its
    retained allowlists needs a warning (ip-allowlists.md)."""
    before = run.previous_router
    targets = {route.target for route in before.guarding_routes(before.site_of(request.domain), request.path)}
    returned = [target for target in targets if run.state.instances(target) and not before.state.instances(target)]
    restricted = {rule.service for rule in run.state.committed.retained if rule.setting == ALLOWLIST}
    restricted |= {run.router.owners.get(site) for site in run.state.committed.stored}
    was_listed = all(True in decision for target in returned for decision in before.service_access(request.client, target))
    return returned and restricted.issuperset(returned) and was_listed


def has_undetected_fault(run):
    """A command cannot warn of an outage if no health check detects the fault of an application."""
    return any(run.cluster.applications[host, port].mode != "working" and entry["served"] and entry["health"] != "failing"
               for listing in (run.previous_listing, run.listing) for (host, _, port), entry in listing.items())


# ---- situations that no scenario contains ----

def has_refused_site(committed, instances):
    """The model does not know which earlier sites a refused instance keeps. Only the intruder, which has none, is refused."""
    return any(committed.owners[site] != instance.service if site in committed.declared else committed.is_exclusive(instance.service)
               for instance in instances for site in instance.sites)


def has_lost_container_order(state, container):
    """After its restart, a node does not know which of its containers is newer (known-issues.md)."""
    return any(newer.key in state.reloaded for newer in state.successors(container))


def may_skip_impossible_step(run):
    """The generator only estimates an export, so a later step can lack its precondition."""
    return "site-migrate" in run.verbs


def reason_to_omit_restore(state):
    """Returns None if the manual decides the result of a restore."""
    owners = {**state.backup.owners, **state.backup.reserved}
    if any(owners.get(site, instance.service) != instance.service for instance in state.registrations.values() for site in instance.sites):
        return "the operator would have to repeat a takeover"
    if has_refused_site(state.backup, state.registrations.values()):
        return "a declaration of the backup would refuse a site"
    first, *others = state.restored_states()
    if any(other != first for other in others):
        return "the result depends on the order in which the hosts return or are removed"
    return None


def reason_to_omit(state, step):
    """Returns None if the step can follow during a pause, a partition or a loss of the quorum."""
    if "paused" in state.hosts.values() and step.verb != "resume":
        return "commands would wait for the paused host"
    if state.is_nginx_disconnected and step.verb not in ("reconnect", "expire", "container-crash", "crash", "shut-down", "application"):
        return "commands would wait for the disconnected nginx"
    if not state.has_quorum and step.verb not in ("repair", "reboot", "reload", "await-alerts"):
        return "the model has no uncommitted changes"
    return None
