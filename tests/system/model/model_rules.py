"""Registrations and declarations. Immutable values."""

import typing

# An allowlist is a tuple of addresses and "private".
PUBLIC, NOBODY = (), ("none",)


class Route(typing.NamedTuple):
    prefix: str
    target: str  # empty for a route that only controls access to its prefix
    strip: bool = False
    allowlist: typing.Optional[tuple] = None  # None if the route omits `allow`


class Declaration(typing.NamedTuple):
    name: str
    service: str
    allowlist: tuple = PUBLIC
    routes: tuple = ()
    redirects: tuple = ()

    @property
    def sites(self):
        return self.name, *self.redirects

    @property
    def services(self):
        return {self.service, *(route.target for route in self.routes if route.target)}


class Registration(typing.NamedTuple):
    """The arguments of an announcement that stay with the instance."""
    host: str
    service: str
    port: int
    vhosts: tuple = ()
    tags: tuple = ()
    internal: bool = False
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
    def has_active_check(self):
        return self.check not in ("", "none")

    @property
    def is_checked(self):
        return self.has_active_check or not (self.check or self.address)
