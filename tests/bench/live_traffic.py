"""Measures how a control node collects the traffic of real nginx nodes, each of which has proxied requests to every service.

The services have no health checks, and names of the greatest length, so the replies are large. No measured answer comes from the
control node's cache. The longest turn of an event loop is CPU time since the start of the node, and so includes the setup.
"""

import argparse
import concurrent.futures
import contextlib
import pathlib
import re
import socket
import time

from cluster import until
from figures import TURN_GOAL_MS, Figures
from traffic_cluster import TrafficCluster

SERVICES_PER_HOST = 500
PIPELINED_REQUESTS = 200
CACHE_S = 10
FEW_SERVICES = 20


def request_services(proxy, names):
    """Sends one request to each service. Returns True if all requests succeed."""
    for first in range(0, len(names), PIPELINED_REQUESTS):
        batch = names[first:first + PIPELINED_REQUESTS]
        requests = [f"GET /named?service={name} HTTP/1.1\r\nHost: any\r\n" for name in batch]
        with socket.create_connection(("127.0.0.1", proxy.port), 60) as connection:
            connection.sendall(("\r\n".join(requests) + "Connection: close\r\n\r\n").encode())
            if connection.makefile().read().count("HTTP/1.1 200") != len(batch):
                return False
    return True


def read_longest_turn_ms(node):
    return 1000 * float(re.search(r"^hivemind_event_loop_stall_max_seconds (\S+)", node.cli("metrics").stdout, re.M)[1])


def read_shared_kib(proxy):
    """Returns the most shared memory that is resident in one process of the nginx. It includes the routing table."""
    statuses = []
    for path in pathlib.Path("/proc").glob("[0-9]*/status"):
        with contextlib.suppress(OSError):
            statuses.append(path.read_text())
    return max(int(re.search(r"RssShmem:\s+(\d+)", text)[1]) for text in statuses if f"PPid:\t{proxy.process.pid}\n" in text)


def add_services(cluster, names, port):
    for first in range(0, len(names), SERVICES_PER_HOST):
        lines = [f"  - {{name: {name}, port: {port}, check: {{none: true}}}}\n" for name in names[first:first + SERVICES_PER_HOST]]
        cluster.add_node(f"h{len(cluster.cluster.nodes)}", "host", "services:\n" + "".join(lines))


def time_answer(cluster, services, reporting):
    start = time.monotonic()
    report = cluster.control.json("traffic")
    seconds = time.monotonic() - start
    assert len(report["services"]) + report["omitted"] == services and not report["overflow"], report["omitted"]
    assert sum(one["window_ms"] is not None for one in report["nginx"]) == reporting, report["nginx"]
    return seconds


def measure(cluster, proxy_count, service_count):
    figures = Figures("There is one control node. Each nginx has one worker.")
    names = [f"service-{i}-".ljust(63, "x") for i in range(service_count)]
    proxies = [cluster.add_proxy(f"n{i}") for i in range(proxy_count)]
    add_services(cluster, names[:FEW_SERVICES], proxies[0].good)
    until("nginx serves the first services", lambda: request_services(proxies[0], names[:FEW_SERVICES]))
    figures.add(f"resident shared memory of an nginx with {FEW_SERVICES} services", read_shared_kib(proxies[0]), "KiB", 1024)
    add_services(cluster, names[FEW_SERVICES:], proxies[0].good)
    for proxy in proxies:
        until("nginx has all services", lambda proxy=proxy: request_services(proxy, names[::-SERVICES_PER_HOST // 2]))
    with concurrent.futures.ThreadPoolExecutor(proxy_count) as pool:
        assert all(pool.map(lambda proxy: request_services(proxy, names), proxies))

    figures.add("longest turn of the control node during the setup", read_longest_turn_ms(cluster.control), "ms")
    figures.add("longest turn of an nginx node during the setup", max(map(read_longest_turn_ms, proxies)), "ms")
    figures.add("hivemind traffic", time_answer(cluster, service_count, proxy_count), "s", 2)
    cluster.get("/traffic?limit=1000")
    time.sleep(CACHE_S + 1)
    figures.add("longest turn of an nginx node", max(map(read_longest_turn_ms, proxies)), "ms", TURN_GOAL_MS)
    with proxies[-1].paused():
        figures.add("hivemind traffic with a silent nginx", time_answer(cluster, service_count, proxy_count - 1), "s", 3)
    figures.add("longest turn of the control node", read_longest_turn_ms(cluster.control), "ms", TURN_GOAL_MS)
    return figures


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--proxies", type=int, default=10, help="the number of nginx nodes; at least 2")
    parser.add_argument("--services", type=int, default=8000)
    parser.add_argument("--json", help="also write the figures to this file")
    options = parser.parse_args()
    with TrafficCluster() as cluster:
        figures = measure(cluster, options.proxies, options.services)
    print(figures.table())
    if options.json:
        figures.write(options.json)


if __name__ == "__main__":
    main()
