"""Every case in which the test does not check an invariant, with the reason. Add no exemption anywhere else.

A set of permitted answers is not an exemption: the model returns such a set where the manual leaves a choice open."""

import time

from model_names import CACHED_PAGE, matching_sites
from model_routing import Router, has_prefix

# ---- responses ----

LINGER_S = 12


def is_lingering(run, domain):
    """A running nginx keeps a withdrawn site for 10 seconds, and a new nginx does not (dns.md). Only the access checks apply."""
    return domain not in run.router.owners and any(site in run.lingering for site in matching_sites(domain))


def is_stale(run, proxy):
    """An nginx without a control node learns of no removal. Only the access checks apply."""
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


def may_have_other_aliases(earlier, router, request):
    """Below a wildcard, the service of a name decides which pages a route with `strip` leads to, and so which allowlists protect
    that alias (rule 3 in sites.md). An announcement can change that service."""
    old, new = (one.committed.rules_of(one.site_of(request.domain) or request.domain) for one in (earlier, router))
    return old.service != new.service and any(route.strip and has_prefix(request.path, route.prefix) for route in new.routes)


def may_have_other_guards(earlier, router, request):
    """Guards belong to a service, and an announcement can give an undeclared name to another service ("Guards" in sites.md).
    A takeover also does so for a withdrawn name that nginx still keeps."""
    old = earlier.site_of(request.domain)
    if old not in router.owners and old in router.committed.reserved:
        router = Router(router.state.with_withdrawn_site(old, earlier.committed))
    new = router.site_of(request.domain)
    old_service, new_service = earlier.committed.owners.get(old), router.committed.owners.get(new)
    return old_service != new_service and any(site and one.has_guards(site) for one, site in ((earlier, old), (router, new)))


def may_repeat_broken_page(run):
    """That check cannot wait, but on a busy machine a host can be a suspect for a moment. A violation must recur once."""
    return run.failed_attempts["broken-page"] == 1


# ---- reports ----

def skipped_checks(state):
    if not state.has_quorum:
        # Only a quorum commits the state from which the control plane reports.
        return {"health", "served", "availability", "splits", "metrics", "problems"}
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


def has_undetected_fault(run):
    """A command cannot warn of an outage if no health check detects the fault of an application."""
    return any(run.cluster.applications[host, port].mode != "working" and entry["served"] and entry["health"] != "failing"
               for listing in (run.previous_listing, run.listing) for (host, _, port), entry in listing.items())


# ---- situations that no scenario contains ----

def has_refused_site(committed, instances, previous=None):
    """The model does not know which earlier sites a refused instance keeps. Only the intruder, which has none, claims the site of
    another service. An instance that rule 6 refuses lists all sites of the registration `previous`, which it replaces."""
    if any(committed.owners[site] != instance.service for instance in instances for site in instance.vhosts if site in committed.declared):
        return True
    return previous and any(committed.has_waiting_claim(instance) and set(previous.vhosts) - set(instance.vhosts)
                            for instance in instances)


BRAKE_HOSTS, BRAKE_WINDOW_S = 3, 11


def may_engage_removal_brake(run, host):
    """The model has no clock, and so no removal brake (failure-detection.md). The failure of a third host waits."""
    recent = {other for other, failed_at in run.failure_times.items() if time.monotonic() < failed_at + BRAKE_WINDOW_S}
    return len(recent | {host}) >= BRAKE_HOSTS


def reason_to_omit_restore(state):
    """Returns None if the manual decides the result of a restore."""
    if sum(state.hosts[host] != "running" for host in state.backup.instances) >= BRAKE_HOSTS:
        return "the missing hosts would engage the removal brake"
    owners = {**state.backup.owners, **state.backup.reserved}
    if any(owners.get(site, instance.service) != instance.service for instance in state.registrations.values() for site in instance.vhosts):
        return "the operator would have to repeat a takeover"
    first, *others = state.restored_states()
    if any(other != first or other.list_drain_causes() != first.list_drain_causes() for other in others):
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
