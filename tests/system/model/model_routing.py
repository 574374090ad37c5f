"""What nginx does with a request, according to sites.md and site-settings.md."""

import dataclasses
import ipaddress
import posixpath
import typing

from model_balancing import Pool
from model_names import CLIENTS, LOGIN_SERVICE, LOGINS, PASSWORD_LOGIN, SIGN_IN_URL, login_answer, matching_sites
from model_rules import NOBODY, PUBLIC, get_option, login_of

PRIVATE_NETWORKS = (ipaddress.ip_network("127.0.0.0/8"), ipaddress.ip_network("10.0.0.0/8"))  # those that the test uses
CLIENT_STATUSES = {401: 401, 403: 403, 302: 302, 303: 303, 307: 302}  # by the verdicts of a login service that admit no client


class Request(typing.NamedTuple):
    client: str
    domain: str
    path: str = "/"
    preview: str = ""
    forwarded_host: str = ""
    method: str = "GET"
    body_bytes: int = 0

    def __str__(self):
        headers = "".join(f", {name} {getattr(self, name)}" for name in ("preview", "forwarded_host", "body_bytes") if getattr(self, name))
        return f"{self.domain}{self.path} (client {self.client}{headers})"


@dataclasses.dataclass
class Expectation:
    statuses: set  # those that the manual permits
    pool: typing.Optional[Pool] = None  # set if the request may be proxied
    path: str = ""  # as the backend receives it
    prefix: str = ""  # X-Forwarded-Prefix
    location: str = ""
    uses_cache: bool = False
    user: typing.Optional[str] = None  # Remote-User; None if the client's header may reach the backend
    header: typing.Optional[str] = None  # X-Frame-Options; None if no declaration states the header
    may_fail_login: bool = False
    is_private: bool = False  # no shared cache may store the response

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
    return "/" + path.lower().replace(";x", "").removesuffix(".json").lstrip("/")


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


def find_entry(rules, path, key):
    """Returns the longest route that matches the path and states the option, or else the site."""
    return max((route for route in rules.routes if has_prefix(path, route.prefix) and get_option(route, key) is not None),
               key=lambda route: len(route.prefix), default=rules)


def find_option(rules, path, key):
    return get_option(find_entry(rules, path, key), key)


def find_redirect(rules, path):
    """Returns the route or the site that redirects a path, or None."""
    if rules.only_redirects:
        return rules
    entry, route = find_entry(rules, path, "redirect"), find_route(rules.routes, path)
    return entry if entry.prefix and not (route and len(route.prefix) > len(entry.prefix)) else None


def alias_logins(rules, alias, remainder):
    """Returns the logins of the other paths to the page that a service receives after a prefix was removed."""
    def may_reach(route, prefix):
        """Whether the page is below what `route`, or else the site's service, receives for a prefix."""
        page = prefix[len(route.prefix):] if route and route.strip else prefix
        is_exempt = any(other.target == alias.target and not other.strip and get_option(other, "login") and len(other.prefix) > len(page)
                        and has_prefix(remainder, other.prefix) for other in rules.routes)
        return (route != alias and (route.target if route else rules.service) == alias.target
                and has_prefix(canonical_spelling(remainder), page) and not is_exempt)

    def protects(entry):
        if any(find_entry(rules, route.prefix, "login") == entry and may_reach(route, route.prefix) for route in rules.routes):
            return True
        if entry is rules:
            return alias.target == rules.service
        return may_reach(find_route(rules.routes, entry.prefix.rpartition("/")[0]), entry.prefix)

    # The login of an alias replaces the login of the site.
    entries = rules.routes if login_of(find_entry(rules, alias.prefix, "login")) else rules.entries
    return {login_of(entry) for entry in entries if entry != alias and protects(entry)}


def needed_logins(rules, path):
    """A login applies to every spelling of its prefix, unless the path literally spells a longer prefix that states `login`."""
    literal = find_entry(rules, path, "login")
    logins = {login_of(entry) for entry in rules.entries
              if has_prefix(canonical_spelling(path), entry.prefix) and len(entry.prefix) >= len(literal.prefix)}
    route = find_route(rules.routes, path)
    if route and route.strip:
        logins |= alias_logins(rules, route, backend_path(route, path))
    return logins - {None}


def list_offers(declaration, service, page, parameter=""):
    """Returns, for each path of a declaration that leads to the page, the allowlists that a client without a session must pass."""
    aliases = ["", *(route.prefix for route in declaration.routes if route.strip)]
    paths = [alias + page + parameter for alias in aliases]
    return [[NOBODY] if needed_logins(declaration, path) else [declaration.allowlist, *route_allowlists(declaration, path)]
            for path in paths if find_service(declaration, path) == service and not find_redirect(declaration, path)
            and backend_path(find_route(declaration.routes, path), path or "/") == (page + parameter or "/")]


def list_guarded_pages(declaration, service):
    """Returns the prefixes that a declaration gives a service. The root is empty."""
    pages = {""} if declaration.service == service else set()
    for route in declaration.routes:
        decides_access = route.target or route.allowlist is not None or get_option(route, "login")
        is_restricting = route.allowlist or login_of(route)
        for path in [route.prefix] * bool(decides_access) + [route.prefix.rpartition("/")[0]] * bool(is_restricting):
            if find_service(declaration, path) == service:
                pages.add(backend_path(find_route(declaration.routes, path), route.prefix).rstrip("/"))
    return pages


def find_guards(committed, site):
    """Returns {prefix: its offers} for a name that has the guards of its service, and otherwise nothing."""
    if committed.source_of(site):
        return {}
    service, declarations = committed.owners[site], set(committed.declared.values())

    def list_all_offers(page, parameter=""):
        return [offer for declaration in declarations for offer in list_offers(declaration, service, page, parameter)]

    return {page: list_all_offers(page) or list_all_offers(page, ";x")
            for declaration in declarations for page in list_guarded_pages(declaration, service)}


def is_public_guard(offers):
    return any(all(allowlist == PUBLIC for allowlist in offer) for offer in offers)


def restricting_guards(guards, path):
    """Returns the offers of each guard that restricts some spelling of the path."""
    literal = max((prefix for prefix in guards if has_prefix(path, prefix)), key=len, default="")
    return [offers for prefix, offers in guards.items() if not is_public_guard(offers)
            and ("/../" in path or has_prefix(canonical_spelling(path), prefix) and len(prefix) >= len(literal))]


def is_closed_by_guards(committed, site):
    guards = find_guards(committed, site)
    return "" in guards and not any(map(is_public_guard, guards.values()))


class Router:
    """Answers requests for one state."""

    def __init__(self, state):
        self.state, self.committed = state, state.committed
        self.owners, self.declared = state.committed.owners, state.committed.declared

    def site_of(self, domain):
        return next((site for site in matching_sites(domain) if site in self.owners), None)

    def routes(self, site):
        return self.committed.rules_of(site).routes

    def has_guards(self, site):
        return not all(map(is_public_guard, find_guards(self.committed, site).values()))

    def expect(self, request):
        site = self.site_of(request.domain)
        if not site:
            return Expectation({404})
        rules = self.committed.rules_of(site)
        expectation = self.apply_rules(request, site, rules)
        expectation.header = find_option(rules, posixpath.normpath("/" + request.path.lstrip("/")), "header")
        return expectation

    def apply_rules(self, request, site, rules):
        restrictions, logins = route_allowlists(rules, request.path), needed_logins(rules, request.path)
        allowlists, foreign_logins = [rules.allowlist, *restrictions], set()
        if forwarded := self.site_of(request.forwarded_host):
            allowlists.append(self.committed.rules_of(forwarded).allowlist)
            foreign_logins = needed_logins(self.committed.rules_of(forwarded), request.path) - logins
        guards = restricting_guards(find_guards(self.committed, site), request.path)
        is_allowed = all(is_on_allowlists(address, allowlists) and all(any(is_on_allowlists(address, offer) for offer in offers) for offers in guards)
                         for address in CLIENTS[request.client])
        denial = set() if is_allowed and not foreign_logins else {403}
        if rules.routes and "/../" in request.path or rules.has_login and request.path.startswith("//") or len(logins) > 1:
            return Expectation(denial | {400})
        if denial:
            return Expectation(denial)
        if target := self.committed.redirect_target(site):
            return Expectation({308}, location=f"http://{target}{request.path}")
        expectation = self.serve(request, site, rules)
        expectation.uses_cache &= not restrictions and not logins and not guards
        expectation.is_private = bool(logins) or len(CLIENTS[request.client]) > 1 and (bool(guards) or any(one != PUBLIC for one in allowlists))
        if any(get_option(entry, "login") for entry in rules.entries):
            expectation.user = request.client if logins else ""
        return self.apply_login(request, site, *logins, expectation) if logins else expectation

    def apply_login(self, request, site, login, expectation):
        if login == PASSWORD_LOGIN:
            return expectation if request.client in LOGINS[login] else Expectation({401})
        answer = login_answer(login, request.client, request.path)
        if answer != 200:
            expectation = Expectation({CLIENT_STATUSES.get(answer, 502)}, location=SIGN_IN_URL)
        instances, may_fail = Pool(self.state, LOGIN_SERVICE, site).candidates()
        expectation.may_fail_login = may_fail or answer not in (200, *CLIENT_STATUSES)
        expectation.statuses = (expectation.statuses if instances else set()) | ({502} if expectation.may_fail_login else set())
        return expectation

    def serve(self, request, site, rules):
        path = "/" + request.path.lstrip("/")
        if request.body_bytes and find_option(rules, path, "max_body_size") == "1K":
            return Expectation({413})
        if redirect := find_redirect(rules, path):
            origin = "" if rules.only_redirects else f"http://{request.domain}"
            return Expectation({308}, location=f"{origin}{get_option(redirect, 'redirect')}{path[len(redirect.prefix):]}")
        route = find_route(rules.routes, path)
        pool = Pool(self.state, find_service(rules, path), site, request.preview)
        instances, may_fail = pool.candidates()
        statuses = ({200} if instances else set()) | ({502} if may_fail else set())
        if route and route.strip:
            return Expectation(statuses, pool, backend_path(route, path), route.prefix, uses_cache=True)
        return Expectation(statuses, pool, path if pool.is_routed else request.path, uses_cache=True)
