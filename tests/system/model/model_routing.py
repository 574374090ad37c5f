"""What nginx does with a request, according to sites.md and site-settings.md."""

import dataclasses
import ipaddress
import typing

from model_balancing import Pool
from model_names import CLIENTS, matching_sites
from model_rules import PUBLIC

PRIVATE_NETWORKS = (ipaddress.ip_network("127.0.0.0/8"), ipaddress.ip_network("10.0.0.0/8"))  # those that the test uses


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


def is_private(address):
    return any(ipaddress.ip_address(address) in network for network in PRIVATE_NETWORKS)


def is_on_allowlists(address, allowlists):
    return all(allowlist == PUBLIC or address in allowlist or "private" in allowlist and is_private(address) for allowlist in allowlists)


def has_prefix(path, prefix):
    return f"{path}/".startswith(f"{prefix}/")


def find_route(routes, path):
    """Returns the route that selects the service for a path, or None."""
    return max((route for route in routes if route.target and has_prefix(path, route.prefix)),
               key=lambda route: len(route.prefix), default=None)


def find_service(rules, path):
    route = find_route(rules.routes, path)
    return route.target if route else rules.service


def backend_path(route, path):
    return (path[len(route.prefix):] or "/") if route and route.strip else path


def canonical_spelling(path):
    return "/" + path.lower().replace(";x", "").lstrip("/")


def guarding_routes(rules, path):
    """Returns the routes whose allowlists apply to any spelling of a path. By rule 4, only routes that state `allow` count."""
    stated = [route for route in rules.routes if route.allowlist is not None]
    lifting = [route for route in stated if has_prefix(path, route.prefix)]

    def is_lifted(route):
        return any(other.target or other.allowlist == PUBLIC and not route.target
                   for other in lifting if len(other.prefix) > len(route.prefix))

    return [route for route in stated if route.allowlist and has_prefix(canonical_spelling(path), route.prefix) and not is_lifted(route)]


def alias_guards(rules, service, remainder):
    """Returns the routes that restrict what a service receives after a prefix was removed."""
    def protected_services(route):
        others = rules._replace(routes=[other for other in rules.routes if other != route])
        return route.target, find_service(rules, remainder), find_service(others, route.prefix)

    def is_lifted(route):
        return any(other.target == service and other.allowlist is not None and len(other.prefix) > len(route.prefix)
                   and has_prefix(remainder, other.prefix) for other in rules.routes)

    guards = [route for route in rules.routes if route.allowlist and has_prefix(canonical_spelling(remainder), route.prefix)
              and service in protected_services(route) and not is_lifted(route)]
    if any(route.target == service and not route.strip and has_prefix(remainder, route.prefix) for route in rules.routes):
        return guards
    return guards + [route for route in rules.routes if route.strip and route.target == service and route.allowlist]


def route_allowlists(rules, path):
    guards = guarding_routes(rules, path)
    route = find_route(rules.routes, "/" + path.lstrip("/"))
    if route and route.strip:
        guards += alias_guards(rules, route.target, path.partition(route.prefix)[2])
    return [guard.allowlist for guard in guards]


class Router:
    """Answers requests for one state."""

    def __init__(self, state):
        self.state, self.committed = state, state.committed
        self.owners, self.declared = state.committed.owners, state.committed.declared

    def site_of(self, domain):
        return next((site for site in matching_sites(domain) if site in self.owners), None)

    def routes(self, site):
        return self.committed.rules_of(site).routes

    def expect(self, request):
        site = self.site_of(request.domain)
        if not site:
            return Expectation({404})
        rules = self.committed.rules_of(site)
        restrictions = route_allowlists(rules, request.path)
        allowlists = [rules.allowlist, *restrictions]
        if forwarded := self.site_of(request.forwarded_host):
            allowlists.append(self.committed.rules_of(forwarded).allowlist)
        denial = set() if all(is_on_allowlists(address, allowlists) for address in CLIENTS[request.client]) else {403}
        if rules.routes and "/../" in request.path:
            return Expectation(denial | {400})
        if denial:
            return Expectation(denial)
        if target := self.committed.redirect_target(site):
            return Expectation({308}, location=f"http://{target}{request.path}")
        path = "/" + request.path.lstrip("/")
        route = find_route(rules.routes, path)
        pool = Pool(self.state, find_service(rules, path), site, request.preview)
        instances, may_fail = pool.candidates()
        statuses = ({200} if instances else set()) | ({502} if may_fail else set())
        if route and route.strip:
            return Expectation(statuses, pool, backend_path(route, path), route.prefix, uses_cache=not restrictions)
        return Expectation(statuses, pool, path if pool.is_routed else request.path, uses_cache=not restrictions)
