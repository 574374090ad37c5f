"""The hosts, services, sites and clients of the model-based test. Few names make features meet often."""

ZONE = "example"
HOSTS = {f"h{number}": f"127.0.0.1{number}" for number in range(1, 5)}
SECOND_ADDRESSES = {f"h{number}": f"127.0.0.3{number}" for number in range(1, 5)}
FIRST_HOSTS = ("h1", "h2")  # the other hosts join later, as replacements
CONSUL_HOSTS = ("h2", "h3")
CONTROL_NODES = {"c1": "127.0.0.51", "c2": "127.0.0.52", "c3": "127.0.0.53"}
DNS_SERVER, PLAIN_HOST = "d1", "p1"  # the plain host has no services
WATCHED_NODES = ("c1", DNS_SERVER, PLAIN_HOST)  # each runs an alert command
NGINX_ADDRESSES = {"steady": "127.0.0.41", "spare": "127.0.0.42"}  # steps reload and restart only the spare nginx

# Each host has an application on each port. The driver replaces these numbers with free ports.
PORTS = (8081, 8082, 8083, 9000)
SECOND_ADDRESS_PORT = 8083
INTRUDER = "intruder"  # claims the sites of other services
LOGIN_SERVICE = "sso"
SERVICES = ("web", "admin", "syslog", LOGIN_SERVICE, INTRUDER)

SHOP, BETA, WWW, PANEL = "shop.example", "beta.example", "www.example", "panel.example"
WILDCARD, SUBDOMAIN = "*.apps.example", "one.apps.example"
UNCLAIMED_SUBDOMAIN = "other.apps.example"
DOMAINS = (SHOP, BETA, WWW, PANEL, SUBDOMAIN, UNCLAIMED_SUBDOMAIN)  # what clients request
BROKEN_PAGE, CACHED_PAGE = "/broken", "/admin/cached"
ROUTED_PATHS = ("/admin", "/admin/help", "/administrator", "/ADMIN/users", "/admin;x/help", "//admin/users", "/v1/page",
                "/admin.json", "/v1/admin/users", "/v1/admin/help", "/page/../admin", CACHED_PAGE)  # requested only from sites with routes or guards
PATHS = ("/", "/admin/users", *ROUTED_PATHS)

OFFICE, GUEST, INTERNET = "127.0.0.21", "127.0.0.22", "203.0.113.9"
# The source address of each client's connection, followed by its X-Forwarded-For header.
CLIENTS = {"office": (OFFICE,), "guest": (GUEST,), "visitor": (OFFICE, INTERNET)}
# The clients that each login admits. The guest has no session.
LOGINS = {"members": ("office", "visitor"), "operators": ("visitor",), "passwords": ("office",)}
PASSWORD_LOGIN = "passwords"  # has `users`; the login service checks the other logins
PASSWORDS = {"office": "k3vq-9xmd-2hta-wn7c-p4re", "guest": "wrong"}
USERS = {"office": "pw1-1fc22bf0d2250fa1eadbeb9dff009617"}
# The login `operators` answers the guest's requests for these paths with other statuses than 401. Every answer has a redirect and a body.
GUEST_ANSWERS = {"/": 307, "/admin": 303, "/admin/users": 307, "/admin/help": 302, "/administrator": 404, "/ADMIN/users": 301}
SIGN_IN_URL = "https://id.example/"
FORGED_USER = "forged"  # every client sends this identity
UPLOAD_BYTES = 1025


def login_answer(login, client, path):
    """Returns the status with which the login service answers a check."""
    if client in LOGINS[login]:
        return 200
    if client in LOGINS["members"]:
        return 403
    return GUEST_ANSWERS.get(path, 401) if login == "operators" else 401


def address_of(host, port):
    return (SECOND_ADDRESSES if port == SECOND_ADDRESS_PORT else HOSTS)[host]


def matching_sites(domain):
    """Returns the sites that can receive a request, most specific first."""
    return (domain, WILDCARD) if domain.endswith(WILDCARD[1:]) else (domain,)


def domain_of(site):
    return UNCLAIMED_SUBDOMAIN if site == WILDCARD else site
