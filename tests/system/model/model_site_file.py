"""Converts between declarations and the JSON form of a site file (sites.md)."""

import json

from model_names import LOGIN_SERVICE, PASSWORD_LOGIN, USERS
from model_rules import NO_SERVICE, NOBODY, OPTIONS, PUBLIC, Declaration, Route


def format_allowlist(allowlist):
    return {PUBLIC: "any", NOBODY: "none"}.get(allowlist, allowlist)


def parse_allowlist(value):
    networks = [value] if isinstance(value, str) else value or NOBODY
    return tuple(network.removesuffix("/32") for network in networks if network != "any")


def format_options(entry):
    keys = dict(entry.options)
    if keys.get("login") == PASSWORD_LOGIN:
        keys["login"] = {"users": USERS}
    elif keys.get("login", "none") != "none":
        keys["login"] = {"service": LOGIN_SERVICE, "path": f"/login?{keys['login']}"}
    if "header" in keys:
        keys["response_headers"] = {"X-Frame-Options": keys.pop("header")}
    return keys


def parse_options(entry):
    keys = {key: entry[key] for key in OPTIONS if key in entry}
    if keys.get("login") == {"users": USERS}:
        keys["login"] = PASSWORD_LOGIN
    elif keys.get("login", "none") != "none":
        keys["login"] = keys["login"]["path"].partition("?")[2]
    if "response_headers" in entry:
        keys["header"] = entry["response_headers"]["X-Frame-Options"]
    return tuple(sorted(keys.items()))


def format_route(route):
    target = {"service": route.target, "strip": route.strip} if route.target else {}
    allow = {} if route.allowlist is None else {"allow": format_allowlist(route.allowlist)}
    return {"prefix": route.prefix, **target, **allow, **format_options(route)}


def parse_route(route):
    allowlist = parse_allowlist(route["allow"]) if "allow" in route else None
    return Route(route["prefix"], route.get("service", ""), route.get("strip", False), allowlist, parse_options(route))


def parse_site_file(text):
    return [Declaration(site["name"], site.get("service", NO_SERVICE), parse_allowlist(site["allow"]), tuple(map(parse_route, site.get("routes", ()))),
                        tuple(site.get("redirects", ())), parse_options(site))
            for site in json.loads(text)["sites"]]


def format_site_file(declarations):
    return json.dumps({"sites": [{"name": site.name, **({} if site.only_redirects else {"service": site.service}),
                                  "allow": format_allowlist(site.allowlist),
                                  "routes": list(map(format_route, site.routes)), "redirects": site.redirects, **format_options(site)}
                                 for site in declarations]})


def normalize(declaration):
    """The order of routes and of networks has no meaning."""
    routes = sorted(route._replace(allowlist=route.allowlist and tuple(sorted(route.allowlist))) for route in declaration.routes)
    return declaration._replace(allowlist=tuple(sorted(declaration.allowlist)), routes=tuple(routes))
