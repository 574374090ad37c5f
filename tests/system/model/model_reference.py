"""Starts a new cluster with given announcements and declarations, and records where its nginx sends requests. That cluster
has no history, so it shows which routes should apply, without a model."""

import contextlib
import functools
import os

from cluster import Cluster, free_ports, until
from model_cluster import Proxy, apply_declarations, dns_settings
from model_http import Application
from model_names import DOMAINS, PATHS
from model_routing import Request
from model_rules import PUBLIC, Registration
from model_steps import announce_arguments


def destination_of(response):
    """Returns the service that nginx has selected, the target of a redirect, or else the status."""
    return response.headers.get("x-service") or response.headers.get("location") or f"status {response.status}"


def reduce_announcements(instances):
    """Keeps only the options that select a service, so that the new cluster denies nothing, and many states share a result."""
    return frozenset(Registration("", instance.service, 0, instance.vhosts, instance.redirects, routes=instance.routes, check="none")
                     for instance in instances if instance.sites)


def reduce_declarations(declarations):
    return frozenset(site._replace(allowlist=PUBLIC, exclusive=(),
                                   routes=tuple(route._replace(allowlist=PUBLIC) for route in site.routes if route.target))
                     for site in declarations)


@functools.cache
def find_destinations(announcements, declarations):
    """Returns {(domain, path): destination}. The arguments are results of the two functions above."""
    targets = {Registration("", route.target, 0, check="none") for instance in announcements for route in instance.routes}
    with contextlib.ExitStack() as stack:
        nodes = stack.enter_context(Cluster())
        os.chmod(nodes.dir, 0o755)
        node = nodes.add("c1", *free_ports(1), "control, dns, host", "control: {bootstrap: true}\n" + dns_settings("127.0.0.1", *free_ports(1)))
        node.start()
        proxy = Proxy(nodes, "steady", 1, [f"127.0.0.1:{node.port}"])
        until("the new cluster is healthy", node.is_healthy, 60)
        for instance in sorted(announcements | targets):
            port, = free_ports(1)
            Application(stack, ("c1", port), ("127.0.0.1", port))
            done = node.cli("announce", *announce_arguments(instance._replace(port=port)), "--timeout=20s")
            assert done.returncode == 0, done.stderr
        if declarations:
            apply_declarations(node, sorted(declarations))
        stack.callback(proxy.close)
        proxy.start()
        proxy.wait_until_synchronized()
        return {(domain, path): destination_of(proxy.send(Request("office", domain, path))) for domain in DOMAINS for path in PATHS}
