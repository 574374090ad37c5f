"""Converts between declarations and the JSON form of a site file (declared-sites.md)."""

import json

from model_rules import NOBODY, PUBLIC, Declaration, Route


def format_allowlist(allowlist):
    return {PUBLIC: "any", NOBODY: "none"}.get(allowlist, allowlist)


def parse_allowlist(value):
    networks = [value] if isinstance(value, str) else value or NOBODY
    return tuple(network.removesuffix("/32") for network in networks if network != "any")


def format_route(route):
    target = {"service": route.target, "strip": route.strip} if route.target else {}
    return {"prefix": route.prefix, "allow": format_allowlist(route.allowlist), **target}


def parse_route(route):
    return Route(route["prefix"], route.get("service", ""), route.get("strip", False), parse_allowlist(route["allow"]))


def parse_site_file(text):
    return [Declaration(site["name"], site["service"], parse_allowlist(site["allow"]), tuple(map(parse_route, site.get("routes", ()))),
                        tuple(site.get("redirects", ())), tuple(site.get("exclusive", ())))
            for site in json.loads(text)["sites"]]


def format_site_file(declarations):
    return json.dumps({"sites": [{"name": site.name, "service": site.service, "allow": format_allowlist(site.allowlist),
                                  "routes": list(map(format_route, site.routes)), "redirects": site.redirects, "exclusive": site.exclusive}
                                 for site in declarations]})
