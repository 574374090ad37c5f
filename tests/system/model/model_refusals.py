"""Which changes need --force, according to "What commands refuse" in sites.md and "Refused changes" in availability.md."""

import typing

from model_balancing import Pool
from model_names import DOMAINS, GUEST, INTERNET, LOGIN_SERVICE, OFFICE, PASSWORD_LOGIN, WILDCARD, domain_of, matching_sites
from model_reports import cause_of, list_routes, losses, sites_of
from model_routing import (Router, backend_path, canonical_spelling, find_entry, find_option, find_redirect, find_route, find_service,
                           find_guards, guarding_routes, has_prefix, is_closed_by_guards, is_on_allowlists, needed_logins, route_allowlists)
from model_rules import NO_SERVICE, NOBODY, Registration, get_option, login_of

# Any two different allowlists of the test differ in one of these addresses.
ADDRESSES = (OFFICE, GUEST, "10.0.0.1", INTERNET, "198.51.100.1")
# One page below each prefix that the test uses, also after `strip`.
PAGES = ("/page", "/admin/page", "/admin/help/page", "/help/page", "/v1/page", "/v1/admin/page")
STOPPED = ("draining", "closed", "unlisted")  # results of describe_instance()
SPLIT_CAUSES = ("split_excludes", "site_unlisted")


class Way(typing.NamedTuple):
    """Where a name and a path lead, and for which clients."""
    service: str
    page: str  # the path that the backend receives
    instances: frozenset  # their keys
    clients: frozenset
    logins: frozenset
    is_redirected: bool  # only other spellings of the path reach the page

    def has_same_page(self, other):
        return (self.service, self.page) == (other.service, other.page)

    def includes(self, other):
        """Whether this way admits every client of the other way."""
        return not other.clients or other.clients <= self.clients and self.logins <= other.logins

    def continues(self, old):
        """Whether this way has led to the same page of the same instances before. `old` may be None."""
        return old and old.has_same_page(self) and self.instances <= old.instances and self.is_redirected >= old.is_redirected


def has_conflicting_aliases(declaration):
    """Rule 5. Such a file is invalid, even with --force."""
    aliases = {(route.target, frozenset(guard.allowlist for guard in guarding_routes(declaration, route.prefix)))
               for route in declaration.routes if route.strip}
    return len(aliases) > len(dict(aliases))


def has_alias_without_login(declaration):
    """Such a file is invalid too."""
    return bool(login_of(declaration)) and any(route.strip and route.target == declaration.service for route in declaration.routes
                                               if not login_of(find_entry(declaration, route.prefix, "login")))


def is_restricted(declaration):
    return declaration.allowlist or declaration.has_login or any(route.allowlist for route in declaration.routes)


def list_login_prefixes(rules):
    return {entry.prefix for entry in rules.entries if get_option(entry, "login")}


def omits_login(old, new):
    """Whether a prefix of a declared site loses its login, and the file states no other `login` for that prefix."""
    return any(login_of(entry) and entry.prefix not in list_login_prefixes(new) and login_of(entry) not in needed_logins(new, entry.prefix)
               for entry in old.entries)


def describe_instance(state, instance):
    """Returns the condition of an instance, "unlisted", or "refusing" if it takes clients although its port refuses connections."""
    if not Pool(state, instance.service).is_listed(instance):
        return "unlisted"
    condition = state.condition(instance)
    return "refusing" if condition == "healthy" and state.refuses(instance) else condition


def list_entries(state, needs_login_service, ignored=()):
    """Returns {(site, prefix): its instances}. The prefix of the site itself is empty, and a redirect has its target's instances.
    With `needs_login_service`, a path whose login has no instance has no instances itself. Otherwise the login is an entry.
    Instances with one of the `ignored` conditions do not count."""
    def list_instances(service, site):
        if service == NO_SERVICE:
            return [NO_SERVICE]  # a site that only redirects always works
        return [instance for instance in Pool(state, service, site).instances if describe_instance(state, instance) not in ignored]

    entries = {}
    for site, service in state.committed.owners.items():
        rules = state.committed.rules_of(site)
        entries[site, ""] = list_instances(service, state.committed.redirect_target(site) or site)
        entries.update({(site, route.prefix): list_instances(find_service(rules, route.prefix), site) for route in rules.routes})
        if needs_login_service and not list_instances(LOGIN_SERVICE, site):
            entries.update({(site, entry.prefix): [] for entry in rules.entries if needed_logins(rules, entry.prefix) - {PASSWORD_LOGIN}})
        if not needs_login_service and rules.has_login_service:
            entries[site, LOGIN_SERVICE] = list_instances(LOGIN_SERVICE, site)
    return entries


def emptied_entries(before, after, needs_login_service=True, ignored=()):
    """A declared name or a route that the change removes is no loss. An undeclared name that ends with its claim is a loss."""
    remaining = {(site, prefix): instances for (site, prefix), instances in list_entries(after, needs_login_service, ignored).items()
                 if not any(route.prefix == prefix and get_option(route, "redirect") for route in after.committed.rules_of(site).routes)}
    remaining.update({(site, ""): [] for site in before.committed.undeclared(before.committed.owners) if site not in after.committed.owners})
    return [entry for entry, instances in list_entries(before, needs_login_service, ignored).items()
            if instances and remaining.get(entry) == []]


def list_idle_entries(before, after, conditions):
    """Returns the entries that newly have only instances with these conditions. Instances can still list a deleted name."""
    deleted = before.committed.declared.keys() - after.committed.declared.keys()
    return [(site, prefix) for site, prefix in emptied_entries(before, after, ignored=conditions) if site not in deleted]


def list_idle_removed_routes(before, after, conditions):
    """Returns (site, prefix) for each working route that is removed, and whose path falls to instances with these conditions."""
    old_entries, idle = list_entries(before, True, conditions), []
    for site in before.committed.declared.keys() & after.committed.declared.keys():
        old, new = before.committed.rules_of(site), after.committed.rules_of(site)
        for prefix in {route.prefix for route in old.routes if route.target} - {route.prefix for route in new.routes}:
            instances = Pool(after, find_service(new, prefix), site).instances
            if (old_entries.get((site, prefix)) and not find_redirect(new, prefix)
                    and all(describe_instance(after, instance) in conditions for instance in instances)):
                idle.append((site, prefix))
    return idle


def is_outage(before, after):
    return emptied_entries(before, after) or list_idle_entries(before, after, STOPPED)


def closes_undeclared_name(before, after):
    """Whether the guards newly close all paths of a name that is not declared afterward."""
    old, new = before.committed, after.committed

    def was_open(site):
        if site not in old.declared:
            return new.owners[site] == old.owners[site] and not is_closed_by_guards(old, site)
        allowlist = old.rules_of(old.redirect_target(site) or site).allowlist
        clients = [address for address in ADDRESSES if is_on_allowlists(address, [allowlist])]
        return not any(all(any(is_on_allowlists(address, offer) for offer in offers) for address in clients) for offers in find_guards(new, site).values())

    return any(site in old.owners and is_closed_by_guards(new, site) and was_open(site) for site in new.undeclared(new.owners))


def is_renamed(before, after, old):
    """Whether the name of a deleted site redirects to a site that is as restricted."""
    target = after.committed.redirect_target(old.name)
    if not target or old.name == WILDCARD or after.committed.declared[target].only_redirects:
        return False
    paths = {*list_paths(old), *list_paths(after.committed.declared[target])}
    return all(find_way(before, old.name, path).includes(find_way(after, target, path)) for path in paths)


def is_announcement_refused(before, after, instance):
    """Only the replacement of a registration is refused, and only for a declared site or route."""
    is_replacement = instance.origin == "command" and instance.key in before.registrations
    return is_replacement and any(site in after.committed.declared for site, _ in emptied_entries(before, after, needs_login_service=False))


def takes_declared_site_down(before, forecast, service):
    """Whether a working declared site or route becomes unavailable, with a cause other than the split."""
    sites = [site for site in sites_of(before, service) if site in before.committed.declared]
    sites += [site for site, route in list_routes(before) if route.target == service]
    return any(cause_of(before, service, site) == "none" and cause_of(forecast, service, site) not in ("none", *SPLIT_CAUSES) for site in sites)


def is_refused_for_split(before, after, service):
    """Whether a working service, site or route becomes unavailable because of the split."""
    subjects = [(site, cause) for _, site, cause in losses(before, after, [service]) if not site or site in before.committed.owners]
    subjects += [(site, cause_of(after, service, site)) for site, route in list_routes(before) if route.target == service]
    return any(cause in SPLIT_CAUSES and cause_of(before, service, site) == "none" for site, cause in subjects)


def find_way(state, site, path):
    rules = state.committed.rules_of(site)
    service = find_service(rules, path)
    instances = state.instances(service) or [Registration("", service, 0)]  # a future instance
    logins = needed_logins(rules, path)
    allowlists = [rules.allowlist, *route_allowlists(rules, path), *[NOBODY] * (len(logins) > 1)]
    return Way(service, canonical_spelling(backend_path(find_route(rules.routes, path), path)),
               frozenset(instance.key for instance in instances if state.committed.serves(instance, site)),
               frozenset(address for address in ADDRESSES if is_on_allowlists(address, allowlists)),
               frozenset(logins), bool(find_redirect(rules, path)))


def list_spellings(path):
    """Returns the path with a parameter after each directory in turn. Such a spelling bypasses the routes of that directory."""
    return [f"{path[:at]};x{path[at:]}" for at in range(1, len(path)) if path[at] == "/"]


def list_paths(rules):
    """Returns all pages and their aliases."""
    return {*PAGES, *(route.prefix + page for route in rules.routes if route.strip for page in PAGES)}


def list_ways(state):
    """Returns {(domain, path): Way} for all pages and their aliases."""
    router, ways = Router(state), {}
    for domain in DOMAINS:
        site = router.site_of(domain)
        if not site or state.committed.redirect_target(site) or state.committed.owners[site] == NO_SERVICE:
            continue
        ways.update({(domain, path): find_way(state, site, path) for path in list_paths(state.committed.rules_of(site))})
    return ways


class Comparison:
    """The access before and after a site command. `declaration` is the applied site, or None for a deletion."""

    def __init__(self, before, after, declaration):
        self.before, self.after, self.declaration = before, after, declaration
        self.old_ways, self.new_ways = list_ways(before), list_ways(after)

    def is_in_file(self, domain):
        """Whether the domain has the rules of the applied site."""
        declared = self.after.committed.declared
        return self.declaration and self.declaration == next((declared[name] for name in matching_sites(domain) if name in declared), None)

    def is_side_effect(self, domain, path, way):
        """A client reaches a page of an instance for the first time, on a way for which the file cannot have stated that."""
        if self.is_below_removed_route(domain, path) or way.is_redirected or self.shares_sign_in(domain, path, way):
            return False
        old_way = self.old_ways.get((domain, path))
        for key in way.instances:
            others = {entry: old for entry, old in self.old_ways.items() if old.has_same_page(way) and key in old.instances}
            if not others or way.clients <= frozenset().union(*(old.clients for old in others.values())):
                continue
            if self.was_only_hidden(way, key):
                continue
            if not self.is_in_file(domain):
                return True
            is_new_way = old_way not in others.values()
            is_stated = any(route.allowlist is not None and (has_prefix(path, route.prefix) or has_prefix(way.page, route.prefix))
                            for route in self.declaration.routes)
            is_special = all(self.is_restricted_by_route(*entry) for entry in others) and not self.is_like_root(others, key)
            if is_new_way and is_special and not is_stated:
                return True
        return False

    def evades_login(self, domain, path, way):
        """A way without a login is new for an instance or admits more clients, the page of that instance had a login on some way,
        and the file has no key for the way."""
        old_way = self.old_ways.get((domain, path))
        if way.logins or way.is_redirected or not way.clients:
            return False
        if self.is_in_file(domain) and any(find_option(self.declaration, prefix, "login") for prefix in (path, way.page)):
            return False
        # An alias also follows the key of an original that has another prefix.
        if self.is_in_file(domain) and way.continues(old_way) and old_way.logins and list_login_prefixes(self.declaration):
            return False
        exposed = way.instances
        if old_way and old_way.has_same_page(way) and not old_way.is_redirected and old_way.includes(way):
            exposed -= old_way.instances
        return any(old.has_same_page(way) and old.logins and old.instances & exposed for old in self.old_ways.values())

    def restates_login(self, domain, path):
        """Whether the file states the login of a path, and keeps every earlier key."""
        old = self.before.committed.rules_of(Router(self.before).site_of(domain))
        return find_option(self.declaration, path, "login") and list_login_prefixes(old) <= list_login_prefixes(self.declaration)

    def is_below_removed_route(self, domain, path):
        sites = [Router(state).site_of(domain) for state in (self.before, self.after)]
        old, new = ({route.prefix for route in state.committed.rules_of(site).routes} if site else set()
                    for state, site in zip((self.before, self.after), sites))
        return any(has_prefix(path, prefix) for prefix in old - new)

    def shares_sign_in(self, domain, path, way):
        """Whether a sign-in route lifts only allowlists that other sign-in routes inherit from their sites."""
        def is_sign_in(rules, path):
            route = find_route(rules.routes, path)
            return rules.has_login_service and route and route.target == LOGIN_SERVICE and not route.strip

        def is_inherited(domain, path):
            rules = self.before.committed.rules_of(Router(self.before).site_of(domain))
            return is_sign_in(rules, path) and all(is_on_allowlists(client, route_allowlists(rules, path)) for client in way.clients)

        return (is_sign_in(self.after.committed.rules_of(Router(self.after).site_of(domain)), path)
                and all(is_inherited(*entry) for entry, old in self.old_ways.items() if old.has_same_page(way) and not way.clients <= old.clients))

    def is_retired(self, old, prefix):
        """Whether a route is removed together with the redirect of its path, or with the route of its path to another service."""
        prefixes = {route.prefix for route in self.declaration.routes}
        if prefix in prefixes:
            return False
        if find_redirect(old, prefix) or find_redirect(self.declaration, prefix):
            return True
        route = find_route(old.routes, prefix)
        return route and route.prefix not in prefixes and route.target not in (old.service, find_service(self.declaration, prefix))

    def omits_allow(self, old):
        """Whether a prefix of the earlier declaration is left without `allow`, and admits a client that its route has denied."""
        stated = {route.prefix for route in self.declaration.routes if route.allowlist is not None}
        return any(not is_on_allowlists(client, [route.allowlist])
                   for route in old.routes if route.allowlist and route.prefix not in stated and not self.is_retired(old, route.prefix)
                   for client in self.new_ways[domain_of(old.name), route.prefix + PAGES[0]].clients)

    def list_uncovered_paths(self):
        """Returns (domain, path) for each way of a new name to a page that only restricted routes to another service have covered."""
        def is_covered(way, key):
            if any(old.has_same_page(way) and key in old.instances for old in self.old_ways.values()):
                return False
            for (domain, path), old in self.old_ways.items():
                if path == PAGES[0] and key in old.instances:
                    rules = self.before.committed.rules_of(Router(self.before).site_of(domain))
                    if any(route.target and route.allowlist and way.page == route.prefix + PAGES[0]
                           and find_service(rules, route.prefix.rpartition("/")[0]) == way.service for route in rules.routes):
                        return True
            return False

        return [(domain, path) for (domain, path), way in self.new_ways.items()
                if (domain, path) not in self.old_ways and way.clients == set(ADDRESSES) and not way.logins
                and any(is_covered(way, key) for key in way.instances)]

    def was_only_hidden(self, way, key):
        """Whether a name has admitted the clients to a parent of the page, but a route has led the page's own path elsewhere."""
        for (domain, path), parent in self.old_ways.items():
            is_parent = parent.service == way.service and has_prefix(way.page, parent.page.removesuffix(PAGES[0]))
            if is_parent and key in parent.instances and way.clients <= parent.clients:
                if not self.old_ways.get((domain, path.removesuffix(parent.page) + way.page), way).has_same_page(way):
                    return True
        return False

    def is_like_root(self, ways, key):
        """Whether these earlier ways to a page equal those to the root of the instance, for which every site states `allow`."""
        roots = {(domain, old.clients) for (domain, _), old in self.old_ways.items() if old.page == PAGES[0] and key in old.instances}
        return roots == {(domain, old.clients) for (domain, _), old in ways.items()}

    def is_restricted_by_route(self, domain, path):
        rules = self.before.committed.rules_of(Router(self.before).site_of(domain))
        return not rules.allowlist

    def list_diverted_openings(self):
        """Returns (domain, path, Way) for each spelling that bypasses a route, and so newly reaches a restricted page."""
        openings = []
        for (domain, path), literal in self.new_ways.items():
            old_site, site = (Router(state).site_of(domain) for state in (self.before, self.after))
            for spelling in list_spellings(path):
                way = find_way(self.after, site, spelling)
                old_way = (domain, PAGES[0]) in self.old_ways and find_way(self.before, old_site, spelling)
                is_restricted_page = any(old.has_same_page(way) and not old.includes(way) for old in self.old_ways.values())
                if is_restricted_page and not way.has_same_page(literal) and not (way.continues(old_way) and old_way.includes(way)):
                    openings.append((domain, path, way))
        return openings

    def is_harmless(self, domain, path, way):
        """The way opens no restricted page, or the file has changed the `allow` or the `login` of a way that stays."""
        old_way = self.old_ways.get((domain, path))
        others = [old for old in self.old_ways.values() if old.has_same_page(way)]
        if all(old.includes(way) for old in others) or way.continues(old_way) and old_way.includes(way):
            return True
        if self.shares_sign_in(domain, path, way) and not any(old.logins for old in others):
            return True
        if not way.continues(old_way) or not self.is_in_file(domain) or way.page != path:
            return False
        return all(old.logins <= way.logins for old in others) or self.restates_login(domain, path)


def permitted_refusals(before, after, name, declaration):
    """Returns the permitted answers to the question whether a site command needs --force. Both answers are permitted for a
    change that opens a page, but is neither one of the manual's examples of a side effect nor stated in place."""
    old = before.committed.declared.get(name)
    deleted = [site for key, site in before.committed.declared.items() if key == site.name
               and (key not in after.committed.declared or after.committed.redirect_target(key) or after.committed.declared[key].only_redirects)]
    if is_outage(before, after) or any(is_restricted(site) and not is_renamed(before, after, site) for site in deleted):
        return {True}
    if closes_undeclared_name(before, after):
        return {True}
    if old and declaration and omits_login(old, declaration):
        return {True}
    comparison = Comparison(before, after, declaration)
    if old and declaration and comparison.omits_allow(old):
        return {True}
    ways = [(*entry, way) for entry, way in comparison.new_ways.items()]
    if any(comparison.is_side_effect(*way) or comparison.evades_login(*way) for way in ways):
        return {True}
    diverted = comparison.list_diverted_openings()
    if any((domain, path) not in comparison.old_ways and comparison.is_side_effect(domain, path, way) for domain, path, way in diverted):
        return {True}
    return {False} if not diverted and all(comparison.is_harmless(*way) for way in ways) else {False, True}


def list_warned_paths(before, after, declaration):
    """Returns the names with a prefix that a site command must mention in a warning or an error."""
    not_working = (*STOPPED, "waiting", "failing", "refusing")
    pending = [*list_idle_entries(before, after, (*STOPPED, "waiting")), *list_idle_entries(before, after, not_working),
               *list_idle_removed_routes(before, after, not_working)]
    uncovered = Comparison(before, after, declaration).list_uncovered_paths()
    router = Router(after)
    return {*(site + (prefix or "/") for site, prefix in pending if not after.committed.redirect_target(site)),
            *(router.site_of(domain) + path.removesuffix(PAGES[0]) for domain, path in uncovered)}
