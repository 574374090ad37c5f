"""Registrations and declarations. Immutable values."""

import typing

from model_names import LOGIN_SERVICE, PASSWORD_LOGIN

# An allowlist is a tuple of addresses and "private".
PUBLIC, NOBODY = (), ("none",)
# The service of a site that only redirects. Such a site has the option `redirect`, with a URL that has no path.
NO_SERVICE = "-"
# The values of each option. A login is a name in LOGINS, and a header is the value of X-Frame-Options.
OPTIONS = {"login": ("members", "operators", PASSWORD_LOGIN, "none"), "header": ("DENY", "SAMEORIGIN", ""), "max_body_size": ("1K", "0"),
           "timeout": ("30s",), "redirect": ("/moved",)}


def get_option(entry, key):
    """`entry` is a route or a declaration. Returns None if the entry omits the key."""
    return dict(entry.options).get(key)


def set_option(entry, key, value):
    """Returns a copy of the entry. None removes the key."""
    options = {**dict(entry.options), key: value}
    return entry._replace(options=tuple(sorted(option for option in options.items() if option[1] is not None)))


def login_of(entry):
    """Returns None also for `login: none`."""
    login = get_option(entry, "login")
    return None if login == "none" else login


def needs_login_service(entry):
    return login_of(entry) not in (None, PASSWORD_LOGIN)


class Route(typing.NamedTuple):
    prefix: str
    target: str  # empty for a route that only controls access to its prefix
    strip: bool = False
    allowlist: typing.Optional[tuple] = None  # None if the route omits `allow`
    options: tuple = ()  # sorted pairs of a key and a value from OPTIONS


class Declaration(typing.NamedTuple):
    name: str
    service: str
    allowlist: tuple = PUBLIC
    routes: tuple = ()
    redirects: tuple = ()
    options: tuple = ()

    prefix = ""  # the site's own keys apply like those of a route for all paths

    @property
    def entries(self):
        return self, *self.routes

    @property
    def only_redirects(self):
        return self.service == NO_SERVICE

    @property
    def has_login(self):
        return any(map(login_of, self.entries))

    @property
    def has_login_service(self):
        return any(map(needs_login_service, self.entries))

    @property
    def sites(self):
        return self.name, *self.redirects

    @property
    def services(self):
        return {self.service, *(route.target for route in self.routes if route.target), *[LOGIN_SERVICE] * self.has_login_service}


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
