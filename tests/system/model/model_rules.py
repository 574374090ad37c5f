"""Registrations and declarations, and the rules that they give to sites. Immutable values."""

import typing

# The settings of a site. Each route prefix is a further setting. The redirect of a site that is served directly is None.
ALLOWLIST, REDIRECT = "allowlist", "redirect"
PUBLIC, NOBODY = (), ("none",)
STORED = "stored"  # the allowlist of a failed instance that relied on the stored allowlist of its site


class Route(typing.NamedTuple):
    prefix: str
    target: str  # empty for a declared route that only restricts its prefix
    strip: bool = False
    allowlist: tuple = PUBLIC  # only for a declared route


class Declaration(typing.NamedTuple):
    name: str
    service: str
    allowlist: tuple = PUBLIC
    routes: tuple = ()
    redirects: tuple = ()
    exclusive: tuple = ()

    @property
    def sites(self):
        return self.name, *self.redirects


class Registration(typing.NamedTuple):
    """The arguments of an announcement that stay with the instance."""
    host: str
    service: str
    port: int
    vhosts: tuple = ()
    redirects: tuple = ()
    tags: tuple = ()
    routes: tuple = ()
    allowlist: tuple = PUBLIC  # addresses, and "private"
    check: str = ""
    address: str = ""
    ttl: str = ""
    weight: int = 1
    sticky: typing.Optional[str] = None  # the cookie name; "" for the default name
    backup: bool = False
    https: bool = False
    udp: bool = False
    origin: str = "command"  # or "container", or "consul"

    @property
    def key(self):
        return self.host, self.service, self.port

    @property
    def endpoint(self):
        return self.host, self.port

    @property
    def sites(self):
        return self.vhosts + self.redirects

    @property
    def site_settings(self):
        return self.vhosts, self.redirects, self.routes, self.allowlist

    @property
    def has_active_check(self):
        return self.check not in ("", "none")

    @property
    def is_checked(self):
        return self.has_active_check or not (self.check or self.address)

    def rules(self):
        settings = [(route.prefix, route) for route in self.routes]
        if self.allowlist:
            settings.append((ALLOWLIST, self.allowlist))
        return {Rule(self.host, self.service, site, *setting) for site in self.sites
                for setting in (*settings, (REDIRECT, self.vhosts[0] if site in self.redirects else None))}


class Rule(typing.NamedTuple):
    """The value that a host gives to one setting of a site."""
    host: str
    service: str
    site: str
    setting: str
    value: object
