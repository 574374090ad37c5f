"""What commands, problems, metrics and alerts report, according to doctor.md, metrics.md and alerts.md."""

from model_balancing import Pool, working_instances
from model_names import LOGIN_SERVICE, SERVICES, SUBDOMAIN, WILDCARD
from model_rules import Route, needs_login_service

WORKING = {"healthy", "suspect"}
INTENDED_CAUSES = ("site_unlisted", "drained")  # a site that is unavailable for these causes raises no alert
PROBLEM_KINDS = ("service_down", "service_degraded", "site_unavailable", "split_degraded", "route_broken")


def sites_of(state, service):
    return [site for site, owner in sorted(state.committed.owners.items()) if owner == service and not state.committed.redirect_target(site)]


def listed_sites(state, instance):
    """An instance without virtual hosts lists the declared sites, and the sites that no other instance lists."""
    return [site for site in sites_of(state, instance.service) if state.committed.serves(instance, site)
            and (instance.vhosts or site in state.committed.declared or not state.announcers(site))]


def list_routes(state):
    """Returns (site, route) for each route of a declared name to another service. A login counts as a route, and the login of a site
    stands for all of its paths."""
    routes = set()
    for site in set(state.committed.declared.values()):
        uses = {Route(route.prefix, route.target) for route in site.routes if route.target not in ("", site.service)}
        uses |= {Route(entry.prefix, LOGIN_SERVICE) for entry in site.entries if needs_login_service(entry)}
        routes |= {(site.name, route) for route in uses if not (needs_login_service(site) and route.target == LOGIN_SERVICE and route.prefix)}
    return sorted(routes)


def cause_of(state, service, site=None):
    """Returns why a service, a site, or the route of another service's site is unavailable, or "none"."""
    pool = Pool(state, service, site)
    listed = {state.condition(instance) for instance in pool.instances if pool.is_listed(instance)}
    conditions = set(map(state.condition, pool.instances))
    has_lost_host = (service if pool.is_routed else site or service) in state.committed.lost and not conditions
    causes = {"none": listed & WORKING,
              "site_unlisted": site and site not in state.committed.declared and not listed and conditions & (WORKING | {"waiting"}),
              "split_excludes": conditions & WORKING,
              "unhealthy": conditions & {"failing", "closed"},
              "waiting": "waiting" in conditions,
              "drained": "draining" in conditions,
              "host_failed": has_lost_host}
    return next((cause for cause, applies in causes.items() if applies), "no_instance")


def problem_cause(state, service, site=None):
    """A drain silences an outage only if it has removed the last undrained instance. A canary silences no failure of a host."""
    cause = cause_of(state, service, site)
    if cause == "site_unlisted":
        is_lost = site in state.committed.lost or any(map(Pool(state, service).is_listed, state.committed.failed_instances_of(site)))
        return "host_failed" if is_lost else cause
    manners = {departure.manner for departure in state.committed.last_departures(service, site)}
    if cause != "drained" or not manners:
        return cause
    return cause if "drained" in manners else "host_failed" if "failed" in manners else "no_instance"


def verdict_of(state, service, site=None):
    pool = Pool(state, service, site)
    cause = cause_of(state, service, site)
    if cause != "none":
        return "unavailable", cause
    return "available" if pool.best_rank() == "primary" and not pool.empty_shares() else "fallback", cause


def is_served(state, instance):
    """The column SERVED ignores splits and backups, but includes the last resort of a site."""
    condition = state.condition(instance)
    if instance not in state.omit_refusing(state.instances(instance.service)):
        return False
    if condition == "suspect":  # the leader has marked the paused host
        return "healthy" not in map(state.condition, state.instances(instance.service))
    if condition != "failing":
        return condition in WORKING
    routing_sites = [site for site, route in list_routes(state) if route.target == instance.service]
    pools = [Pool(state, instance.service, site) for site in (None, *sites_of(state, instance.service), *routing_sites)]
    return not working_instances(state, instance.service) or any(
        pool.best_rank() == "last_resort" and instance in pool.ranked("last_resort") for pool in pools)


def unreachable_services(state):
    """Returns the services with an instance that refuses connections, although no health check notices that."""
    return {instance.service for instance in state.instances()
            if state.condition(instance) in WORKING and state.applications[instance.endpoint] == "stopped"}


def down_services(state):
    return {service for service in SERVICES if cause_of(state, service) not in ("none", "no_instance")} | state.committed.absent_services()


def is_dismissed(state, site):
    """Whether `forget` has ended the reports about a site whose last host has failed."""
    return not (site in state.committed.declared or site in state.committed.lost or state.announcers(site))


def unavailable_sites(state):
    """Returns a set of (site, cause) for the services that are not down themselves. A route counts as the site NAME/PREFIX of its
    target. A site occurs twice if both its own service and its login fail."""
    first_routes = {(site, route.target): route.prefix for site, route in sorted(list_routes(state), reverse=True)}
    routes = {(site + prefix, cause) for (site, target), prefix in first_routes.items()
              if cause_of(state, target) == "none" and (cause := problem_cause(state, target, site)) != "none"}
    return routes | {(site, cause) for service in SERVICES if cause_of(state, service) == "none" for site in sites_of(state, service)
                     if (cause := problem_cause(state, service, site)) != "none" and not is_dismissed(state, site)}


def alerted_sites(state):
    return {site for site, cause in unavailable_sites(state) if cause not in INTENDED_CAUSES}


def excluded_sites(state, service):
    """Returns the sites whose healthy instances are all unlisted."""
    return {site for site in sites_of(state, service) if cause_of(state, service, site) != "none"
            and WORKING & set(map(state.condition, Pool(state, service, site).instances))}


def broken_routes(state):
    """Returns a set of (the first site's service, target, severity). The problem service_down hides the routes to a service that is
    not drained."""
    owners = state.committed.owners
    sources = {route.target: owners[site] for site, route in reversed(list_routes(state)) if state.instances(owners[site])}
    return {(service, target, "warning" if cause == "drained" else "critical") for target, service in sources.items()
            if (cause := cause_of(state, target)) == "drained" or cause != "none" and target not in down_services(state)}


def has_outage(state, service):
    return service in down_services(state) and problem_cause(state, service) != "drained"


def problems(state):
    """Returns a set of (kind, subject, severity) for PROBLEM_KINDS."""
    found = {("site_unavailable", site, "warning" if cause in INTENDED_CAUSES else "critical") for site, cause in unavailable_sites(state)}
    found |= {("route_broken", service, severity) for service, _, severity in broken_routes(state)}
    for service in SERVICES:
        cause = cause_of(state, service)
        if has_outage(state, service):
            found.add(("service_down", service, "critical"))
        if working_instances(state, service) and set(map(state.condition, state.instances(service))) & {"failing", "closed"}:
            found.add(("service_degraded", service, "warning"))
        if cause != "split_excludes" and (Pool(state, service).empty_shares() or excluded_sites(state, service)):
            found.add(("split_degraded", service, "warning"))
    return found


def critical_problems(state):
    return {(kind, subject) for kind, subject, severity in problems(state) if severity == "critical"}


def alertable_problems(state):
    """Like problems(), but a broken route counts as the outage of its target (alerts.md)."""
    return {problem for problem in problems(state) if problem[0] != "route_broken"} | {
        ("service_down", target, severity) for _, target, severity in broken_routes(state)}


def losses(before, after, services):
    """Returns a set of (service, site, cause) for what a command takes down. The site "" is the service itself."""
    found = set()
    for service in services:
        for site in ("", *sites_of(before, service)):
            is_gone = site and site not in after.committed.owners
            cause = "no_instance" if is_gone else cause_of(after, service, site)
            if site and not is_gone and cause == "no_instance" and site not in after.committed.declared:
                cause = "host_failed"  # even if the host is forgotten
            loses_last_resort = Pool(before, service, site).best_rank() != "none" and (is_gone or Pool(after, service, site).best_rank() == "none")
            if (cause_of(before, service, site) == "none" or loses_last_resort) and cause != "none" and not after.committed.redirect_target(site):
                found.add((service, site, cause))
        if SUBDOMAIN in sites_of(after, service) and after.announcers(SUBDOMAIN) and not before.announcers(SUBDOMAIN):
            cause, wildcard_owner = cause_of(after, service, SUBDOMAIN), after.committed.owners.get(WILDCARD)
            if cause != "none" and wildcard_owner and cause_of(after, wildcard_owner, WILDCARD) == "none":
                found.add((service, SUBDOMAIN, cause))
    return found


def route_losses(before, after):
    """Returns a set of (target, site with prefix, cause) for the routes that a command breaks."""
    found = set()
    for site, route in set(list_routes(before)) & set(list_routes(after)):
        cause = cause_of(after, route.target, site).replace("host_failed", "no_instance")
        ranks = [Pool(state, route.target, site).best_rank() for state in (before, after)]
        loses_last_resort = ranks[0] != "none" and ranks[1] == "none"
        if cause != "none" and (cause_of(before, route.target, site) == "none" or loses_last_resort):
            found.add((route.target, site + route.prefix, cause))
    return found
