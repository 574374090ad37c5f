"""What nginx does with a request, according to path-routing.md, ip-allowlists.md, declared-sites.md, redirects.md and
site-settings.md."""

import dataclasses
import typing

from model_balancing import Pool
from model_names import CLIENTS, INTERNET, SUBDOMAIN, WILDCARD, matching_sites
from model_rules import ALLOWLIST, PUBLIC, REDIRECT, STORED, Route


class Request(typing.NamedTuple):
    client: str
    domain: str
    path: str = "/"
    preview: str = ""
    forwarded_host: str = ""
    method: str = "GET"

    def __str__(self):
        headers = "".join(f", {name} {getattr(self, name)}" for name in ("preview", "forwarded_host") if getattr(self, name))
        return f"{self.domain}{self.path} (client {self.client}{headers})"


@dataclasses.dataclass
class Expectation:
    statuses: set  # those that the manual permits
    pool: typing.Optional[Pool] = None  # set if the request may be proxied
    path: str = ""  # as the backend receives it
    prefix: str = ""  # X-Forwarded-Prefix
    location: str = ""
    uses_cache: bool = False

    @property
    def is_denied(self):
        return self.statuses - {400} == {403}


def is_on_allowlist(client, allowlist):
    return allowlist == PUBLIC or all(address in allowlist or "private" in allowlist and address != INTERNET
                                      for address in CLIENTS[client])


def has_prefix(path, prefix):
    return f"{path}/".startswith(f"{prefix}/")


def longest_route(routes, path):
    return max((route for route in routes if has_prefix(path, route.prefix)), key=lambda route: len(route.prefix), default=None)


def redirect_target(state, site):
    """The redirects of failed hosts count only while no live instance announces the site."""
    if declaration := state.committed.declared.get(site):
        return declaration.name if site in declaration.redirects else None
    owner = state.committed.owners.get(site)
    rules = [rule for instance in state.announcers(site) for rule in instance.rules()] or state.committed.retained
    targets = {rule.value for rule in rules if (rule.service, rule.site, rule.setting) == (owner, site, REDIRECT)}
    return None if None in targets and state.announcers(site) else min(targets - {None}, default=None)


class Router:
    """Answers requests for one state. An access decision is the set of its possible results, which has two elements
    only if the stored allowlist is uncertain."""

    def __init__(self, state):
        self.state = state
        self.owners, self.declared = state.committed.owners, state.committed.declared
        self.rules = state.committed.live_rules() | state.committed.retained - state.committed.demoted

    def site_of(self, domain):
        """A name with a stored allowlist remains a site of nginx, even without an owner."""
        return next((site for site in matching_sites(domain) if site in self.owners or site in self.state.committed.stored), None)

    def declared_routes(self, site):
        return self.declared[site].routes if self.declared[site].name == site else ()

    def routes(self, site):
        """Returns the routes that select a backend."""
        if site in self.declared:
            return [route for route in self.declared_routes(site) if route.target]
        routes = {rule.value for rule in self.rules
                  if rule.site == site and rule.service == self.owners.get(site) and isinstance(rule.value, Route)}
        return [Route(prefix, min(route.target for route in routes if route.prefix == prefix),
                      any(route.strip for route in routes if route.prefix == prefix))
                for prefix in sorted({route.prefix for route in routes})]

    def denying_routes(self, site):
        """Returns the retained or declared routes that only deny."""
        if site in self.declared:
            return [route for route in self.declared_routes(site) if not route.target]
        owner = self.owners.get(site)
        return sorted({rule.value for rule in self.state.committed.demoted
                       if (rule.site, rule.service) == (site, owner) and rule.value.target != owner} - set(self.routes(site)))

    def all_routes(self, site):
        return self.routes(site) + self.denying_routes(site)

    def wildcard_allowlist(self, site):
        is_covered = site == SUBDOMAIN and site not in self.declared and WILDCARD in self.declared
        return self.declared[WILDCARD].allowlist if is_covered else PUBLIC

    def site_access(self, client, site):
        if not is_on_allowlist(client, self.wildcard_allowlist(site)):
            return {False}
        allowlists = [rule.value for rule in self.rules if (rule.site, rule.setting) == (site, ALLOWLIST) and rule.value != STORED]
        if allowlists:
            return {all(is_on_allowlist(client, allowlist) for allowlist in allowlists)}
        return {is_on_allowlist(client, allowlist) for allowlist in self.state.stored_allowlists(site)}

    def service_access(self, client, service):
        """Returns one decision for each site of a route's target. A failed host retains its allowlists, not its sites."""
        sites = {site for instance in self.state.instances(service) for site in instance.sites}
        sites |= {rule.site for rule in self.state.committed.retained if (rule.service, rule.setting) == (service, ALLOWLIST)}
        sites |= {site for site, declaration in self.declared.items() if declaration.service == service}
        return [{not self.state.committed.is_exclusive(service)}, *(self.site_access(client, site) for site in sites)]

    def is_absent_target_restricted(self, service):
        committed = self.state.committed
        if committed.is_exclusive(service):
            return True
        names = {site for site, owner in {**committed.owners, **committed.reserved}.items() if owner == service}
        return bool(names & committed.stored.keys()) or any((rule.service, rule.setting) == (service, ALLOWLIST) for rule in committed.retained)

    def is_same_application(self, site, service, other):
        if site in self.declared:
            return service == other
        endpoints = {instance.endpoint for instance in self.state.instances(service)}
        return service == other or any(instance.endpoint in endpoints for instance in self.state.instances(other))

    def guarding_routes(self, site, path):
        """Returns the routes whose allowlists apply to any spelling of a path, unless a longer route exempts the path."""
        literal = longest_route(self.routes(site), path)
        canonical = "/" + path.lower().replace(";x", "").lstrip("/")
        return [route for route in self.all_routes(site)
                if has_prefix(canonical, route.prefix) and (not literal or len(route.prefix) >= len(literal.prefix))]

    def is_exempt(self, site, route, path):
        """Among the declared routes without a service, a public route lifts the allowlists of the shorter routes."""
        return not route.target and any(not other.allowlist and len(other.prefix) > len(route.prefix) and has_prefix(path, other.prefix)
                                        for other in self.denying_routes(site))

    def guards_application(self, site, route, service):
        shadowed = longest_route([other for other in self.routes(site) if other.prefix != route.prefix], route.prefix)
        return any(self.is_same_application(site, service, guarded)
                   for guarded in (route.target, shadowed.target if shadowed else self.owners[site]))

    def stripping_guards(self, site, service, path):
        """Returns the routes with `strip` that restrict all paths of a service's application, unless a route exempts `path`."""
        routes = self.routes(site)
        if any(route.target == service and not route.strip and has_prefix(path, route.prefix) for route in routes):
            return []
        return [route for route in self.all_routes(site) if route.strip and self.is_same_application(site, service, route.target)]

    def access(self, request, site, route):
        """Returns all decisions that a request must pass."""
        decisions = [self.site_access(request.client, site)]
        if forwarded := self.site_of(request.forwarded_host):
            decisions.append(self.site_access(request.client, forwarded))
        guards = [guard for guard in self.guarding_routes(site, request.path) if not self.is_exempt(site, guard, request.path)]
        if route and route.strip:
            remainder = request.path.partition(route.prefix)[2]
            guards += [guard for guard in self.guarding_routes(site, remainder)
                       if self.guards_application(site, guard, route.target)]
            guards += self.stripping_guards(site, route.target, remainder)
        if site in self.declared:
            return decisions + [{is_on_allowlist(request.client, guard.allowlist)} for guard in guards]
        for guard in guards:
            if guard.target == self.owners[site]:
                continue
            if self.state.instances(guard.target):
                decisions += self.service_access(request.client, guard.target)
            elif route and guard.target == route.target and guard not in self.guarding_routes(site, request.path):
                continue  # an alias of an absent service gets status 502, like any route to that service
            elif guard in self.denying_routes(site):
                decisions.append({not self.is_absent_target_restricted(guard.target)})
            elif not route or guard.target != route.target:
                decisions.append({False})
        return decisions

    def is_internal(self, instance):
        """Whether all sites of an instance are undeclared and restricted."""
        return instance.sites and all(site not in self.declared and (site in self.state.committed.stored or self.wildcard_allowlist(site))
                                      for site in instance.sites)

    def select_pool(self, site, route, preview):
        if not route or route.target == self.owners[site]:
            return Pool(self.state, self.owners[site], site, preview)
        pool = Pool(self.state, route.target, preview=preview)
        if site in self.declared and not self.declared[site].allowlist and not route.allowlist:
            pool.instances = [instance for instance in pool.instances if not self.is_internal(instance)]
        return pool

    def effective_redirect(self, site):
        """nginx serves an alias directly unless the alias's service serves the canonical name (redirects.md)."""
        target = redirect_target(self.state, site)
        is_served = target and self.owners.get(target) == self.owners[site] and not redirect_target(self.state, target)
        return target if is_served else None

    def expect(self, request):
        site = self.site_of(request.domain)
        if not site:
            return Expectation({404})
        target = self.effective_redirect(site)
        routes = [] if target else self.routes(site)
        path = "/" + request.path.lstrip("/")
        route = longest_route(routes, path)
        decisions = self.access(request, site, route)
        statuses = {403} if any(False in decision for decision in decisions) else set()
        if self.all_routes(site) and "/../" in path:
            return Expectation(statuses | {400})
        if {False} in decisions:
            return Expectation(statuses)
        if site not in self.owners:
            return Expectation(statuses | {502})
        if target:
            return Expectation(statuses | {308}, location=f"http://{target}{request.path}")
        pool = self.select_pool(site, route, request.preview)
        instances, may_fail = pool.candidates()
        statuses |= ({200} if instances else set()) | ({502} if may_fail else set())
        uses_cache = bool(pool.site or pool.instances) or site in self.declared and not route.allowlist
        if route and route.strip:
            return Expectation(statuses, pool, path[len(route.prefix):] or "/", route.prefix, uses_cache=uses_cache)
        return Expectation(statuses, pool, request.path if pool.site else path, uses_cache=uses_cache)
