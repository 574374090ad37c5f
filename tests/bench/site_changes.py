"""Measures `hivemind site` with many declared sites, three control nodes and two nginx nodes.

The time of a change is that of the whole command, which ends when both nginx nodes apply the change. A request to each
nginx then verifies the new rule. All sites belong to the same two services, which is the most work for nginx.
"""

import argparse
import contextlib
import json
import time

from cluster import Cluster, free_ports, until
from figures import Figures
from site_proxy import Proxy, announce, start_application

SITES_PER_COMMIT = 1000
CHANGES = 100


def make_site(number, allow="private"):
    return {"name": f"site-{number}.example", "service": "shop", "allow": "any",
            "routes": [{"prefix": "/api", "service": "api", "strip": True, "allow": "any"},
                       {"prefix": "/admin", "service": "shop", "allow": allow}]}


def time_command(control, *arguments):
    """Returns the duration in milliseconds."""
    start = time.monotonic()
    done = control.cli(*arguments)
    assert done.returncode == 0, done
    return 1000 * (time.monotonic() - start)


def time_apply(control, sites):
    path = control.cluster.dir / "sites.json"
    path.write_text(json.dumps({"sites": sites}, indent=1))
    return time_command(control, "site apply", path)


def measure(control, proxies, site_count):
    figures = Figures("Each nginx has one worker.")
    sites = [make_site(number) for number in range(site_count)]
    commits = [time_apply(control, sites[first:first + SITES_PER_COMMIT]) for first in range(0, site_count, SITES_PER_COMMIT)]
    figures.add(f"declare {SITES_PER_COMMIT} sites, max", max(commits), "ms")

    def time_change(number, is_whole_file):
        sites[number] = make_site(number, "none")
        milliseconds = time_apply(control, sites if is_whole_file else [sites[number]])
        assert all(proxy.get(sites[number]["name"], "/admin") == "403" for proxy in proxies)
        return milliseconds

    assert all(proxy.get(sites[0]["name"], "/admin") == "200 shop" for proxy in proxies)
    figures.add_percentiles("change a site in its own file", [time_change(i, False) for i in range(CHANGES)], "ms", 100)
    figures.add_percentiles("change a site in the file of all sites", [time_change(CHANGES + i, True) for i in range(CHANGES)], "ms")
    figures.add("site export", time_command(control, "site export"), "ms")
    return figures


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sites", type=int, default=5000, help=f"at least {2 * CHANGES}")
    parser.add_argument("--json", help="also write the figures to this file")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster())
        first, *others = free_ports(3)
        control = cluster.add("c0", first, "control, host", "control: {bootstrap: true}\n").start()
        until("the control node is ready", control.is_healthy)
        for number, port in enumerate(others, 1):
            node = cluster.add(f"c{number}", port, "control", f"join: ['127.0.0.1:{first}']\n").start()
            until("the control node has joined", node.is_healthy)
        proxies = [stack.enter_context(Proxy(cluster, f"n{number}", first)) for number in range(2)]
        for service in "shop", "api":
            announce(control, service, start_application(service))
        figures = measure(control, proxies, options.sites)
    print(figures.table())
    if options.json:
        figures.write(options.json)


if __name__ == "__main__":
    main()
