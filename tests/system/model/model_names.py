"""The hosts, services, sites and clients of the model-based test. Few names make features meet often."""

ZONE = "example"
HOSTS = {"h1": "127.0.0.11", "h2": "127.0.0.12"}
SECOND_ADDRESSES = {"h1": "127.0.0.31", "h2": "127.0.0.32"}
NGINX_ADDRESSES = {"steady": "127.0.0.41", "spare": "127.0.0.42"}  # steps reload and restart only the spare nginx

# Each host has an application on each port. The driver replaces these numbers with free ports.
PORTS = (8081, 8082, 8083, 9000)
SECOND_ADDRESS_PORT = 8083
INTRUDER = "intruder"  # claims the sites of other services
SERVICES = ("web", "admin", "syslog", INTRUDER)

SHOP, BETA, WWW, PANEL = "shop.example", "beta.example", "www.example", "panel.example"
WILDCARD, SUBDOMAIN = "*.apps.example", "one.apps.example"
UNCLAIMED_SUBDOMAIN = "other.apps.example"
DOMAINS = (SHOP, BETA, WWW, PANEL, SUBDOMAIN, UNCLAIMED_SUBDOMAIN)  # what clients request

OFFICE, GUEST, INTERNET = "127.0.0.21", "127.0.0.22", "203.0.113.9"
# The source address of each client's connection, followed by its X-Forwarded-For header.
CLIENTS = {"office": (OFFICE,), "guest": (GUEST,), "visitor": (OFFICE, INTERNET)}


def address_of(host, port):
    return (SECOND_ADDRESSES if port == SECOND_ADDRESS_PORT else HOSTS)[host]


def matching_sites(domain):
    """Returns the sites that can receive a request, most specific first."""
    return (domain, WILDCARD) if domain.endswith(WILDCARD[1:]) else (domain,)


def domain_of(site):
    return UNCLAIMED_SUBDOMAIN if site == WILDCARD else site
