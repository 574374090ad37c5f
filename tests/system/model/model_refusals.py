"""Which changes need --force, according to "What commands refuse" in sites.md."""

import typing

from model_balancing import Pool
from model_names import DOMAINS, GUEST, INTERNET, OFFICE, matching_sites
from model_routing import Router, backend_path, find_route, find_service, guarding_routes, has_prefix, is_on_allowlists, route_allowlists
from model_rules import Registration

# Any two different allowlists of the test differ in one of these addresses.
ADDRESSES = (OFFICE, GUEST, "10.0.0.1", INTERNET, "198.51.100.1")
# One page below each prefix that the test uses.
PAGES = ("/page", "/admin/page", "/admin/help/page", "/v1/page", "/v1/admin/page")


class Way(typing.NamedTuple):
    """Where a name and a path lead, and for which clients."""
    service: str
    page: str  # the path that the backend receives
    instances: frozenset  # their keys
    clients: frozenset

    def has_same_page(self, other):
        return (self.service, self.page) == (other.service, other.page)


def has_conflicting_aliases(declaration):
    """Rule 5. Such a file is invalid, even with --force."""
    aliases = {(route.target, frozenset(guard.allowlist for guard in guarding_routes(declaration, route.prefix)))
               for route in declaration.routes if route.strip}
    return len(aliases) > len(dict(aliases))


def has_allowlist(declaration):
    return declaration.allowlist or any(route.allowlist for route in declaration.routes)


def list_entries(state):
    """Returns {(site, prefix): its instances}. The prefix of the site itself is empty, and a redirect has its target's instances."""
    entries = {}
    for site, service in state.committed.owners.items():
        rules = state.committed.rules_of(site)
        entries[site, ""] = Pool(state, service, state.committed.redirect_target(site) or site).instances
        entries.update({(site, route.prefix): Pool(state, find_service(rules, route.prefix), site).instances for route in rules.routes})
    return entries


def emptied_entries(before, after):
    """A declared name or a route that the change removes is no loss. An undeclared name that ends with its claim is a loss."""
    remaining = list_entries(after)
    remaining.update({(site, ""): [] for site in before.committed.undeclared(before.committed.owners) if site not in after.committed.owners})
    return [entry for entry, instances in list_entries(before).items() if instances and remaining.get(entry) == []]


def is_announcement_refused(before, after, instance):
    """Only the replacement of a registration is refused, and only for a declared site or route."""
    is_replacement = instance.origin == "command" and instance.key in before.registrations
    return is_replacement and any(site in after.committed.declared for site, _ in emptied_entries(before, after))


def list_ways(state):
    """Returns {(domain, path): Way} for all pages and their aliases."""
    router, ways = Router(state), {}
    for domain in DOMAINS:
        site = router.site_of(domain)
        if not site or state.committed.redirect_target(site):
            continue
        rules = state.committed.rules_of(site)
        aliases = {route.prefix + page for route in rules.routes if route.strip for page in PAGES if not has_prefix(page, route.prefix)}
        for path in {*PAGES, *aliases}:
            service = find_service(rules, path)
            instances = state.instances(service) or [Registration("", service, 0)]  # a future instance
            allowlists = [rules.allowlist, *route_allowlists(rules, path)]
            ways[domain, path] = Way(service, backend_path(find_route(rules.routes, path), path),
                                     frozenset(instance.key for instance in instances if state.committed.serves(instance, site)),
                                     frozenset(address for address in ADDRESSES if is_on_allowlists(address, allowlists)))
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
        if self.is_below_removed_route(domain, path):
            return False
        old_way = self.old_ways.get((domain, path))
        for key in way.instances:
            others = {entry: old for entry, old in self.old_ways.items() if old.has_same_page(way) and key in old.instances}
            if not others or way.clients <= frozenset().union(*(old.clients for old in others.values())):
                continue
            if not self.is_in_file(domain) or self.has_lost_allow(domain, path, way):
                return True
            is_new_way = old_way not in others.values()
            is_stated = any(route.allowlist is not None and (has_prefix(path, route.prefix) or has_prefix(way.page, route.prefix))
                            for route in self.declaration.routes)
            if is_new_way and not is_stated and all(self.is_restricted_by_route(*entry) for entry in others):
                return True
        return False

    def is_below_removed_route(self, domain, path):
        sites = [Router(state).site_of(domain) for state in (self.before, self.after)]
        old, new = ({route.prefix for route in state.committed.rules_of(site).routes} if site else set()
                    for state, site in zip((self.before, self.after), sites))
        return any(has_prefix(path, prefix) for prefix in old - new)

    def has_lost_allow(self, domain, path, way):
        """Whether a route that has denied a client of the way stays, but without `allow`."""
        site = Router(self.before).site_of(domain)
        omitting = {route.prefix for route in self.declaration.routes if route.allowlist is None}
        return site and any(route.prefix in omitting and not is_on_allowlists(client, [route.allowlist])
                            for route in guarding_routes(self.before.committed.rules_of(site), path) for client in way.clients)

    def is_restricted_by_route(self, domain, path):
        rules = self.before.committed.rules_of(Router(self.before).site_of(domain))
        return not rules.allowlist

    def is_harmless(self, domain, path, way):
        """The way opens no restricted page, or the file has changed the `allow` of a way that stays."""
        old_way = self.old_ways.get((domain, path))
        if old_way and old_way.has_same_page(way) and way.instances <= old_way.instances:
            if way.clients <= old_way.clients or self.is_in_file(domain) and way.page == path and not self.has_lost_allow(domain, path, way):
                return True
        return all(way.clients <= old.clients for old in self.old_ways.values() if old.has_same_page(way))


def permitted_refusals(before, after, name, declaration):
    """Returns the permitted answers to the question whether a site command needs --force. Both answers are permitted for a
    change that opens a page, but is neither one of the manual's examples of a side effect nor stated in place."""
    if emptied_entries(before, after) or not declaration and has_allowlist(before.committed.declared[name]):
        return {True}
    comparison = Comparison(before, after, declaration)
    ways = [(*entry, way) for entry, way in comparison.new_ways.items()]
    if any(comparison.is_side_effect(*way) for way in ways):
        return {True}
    return {False} if all(comparison.is_harmless(*way) for way in ways) else {False, True}
