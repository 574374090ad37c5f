"""Converts between declarations and the JSON form of a site file (sites.md)."""

import json

from model_rules import NOBODY, PUBLIC, Declaration, Route


def format_allowlist(allowlist):
    return {PUBLIC: "any", NOBODY: "none"}.get(allowlist, allowlist)


def parse_allowlist(value):
    networks = [value] if isinstance(value, str) else value or NOBODY
    return tuple(network.removesuffix("/32") for network in networks if network != "any")


def format_route(route):
    target = {"service": route.target, "strip": route.strip} if route.target else {}
    allow = {} if route.allowlist is None else {"allow": format_allowlist(route.allowlist)}
    return {"prefix": route.prefix, **target, **allow}


def parse_route(route):
    allowlist = parse_allowlist(route["allow"]) if "allow" in route else None
    return Route(route["prefix"], route.get("service", ""), route.get("strip", False), allowlist)


def parse_site_file(text):
    return [Declaration(site["name"], site["service"], parse_allowlist(site["allow"]), tuple(map(parse_route, site.get("routes", ()))),
                        tuple(site.get("redirects", ())))
            for site in json.loads(text)["sites"]]


def format_site_file(declarations):
    return json.dumps({"sites": [{"name": site.name, "service": site.service, "allow": format_allowlist(site.allowlist),
                                  "routes": list(map(format_route, site.routes)), "redirects": site.redirects}
                                 for site in declarations]})


def normalize(declaration):
    """The order of routes and of networks has no meaning."""
    routes = sorted(route._replace(allowlist=route.allowlist and tuple(sorted(route.allowlist))) for route in declaration.routes)
    return declaration._replace(allowlist=tuple(sorted(declaration.allowlist)), routes=tuple(routes))
