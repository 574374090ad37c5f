"""Measures the CPU time of a host that checks 50 HTTP services on different ports, each every 500 ms."""

import argparse
import contextlib
import selectors
import socket
import sys
import time

from cluster import Cluster, free_ports, until
from figures import Figures
from processes import process_cpu_seconds

CHECKS = 50
INTERVAL_S = 0.5
WARM_UP_S = 3
RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok"


def serve_checks(selector: selectors.BaseSelector, seconds: float) -> int:
    """Responds to the checks for this time, and returns their number. The listeners have the data True."""
    count, end = 0, time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        for key, _ in selector.select(left):
            ready = key.fileobj
            assert isinstance(ready, socket.socket)
            if key.data:
                selector.register(ready.accept()[0], selectors.EVENT_READ)
                continue
            selector.unregister(ready)
            with ready, contextlib.suppress(ConnectionError):
                if ready.recv(4096):
                    ready.sendall(RESPONSE)
                    count += 1
    return count


def measure_host(seconds: float) -> tuple[float, float]:
    """Returns the host's CPU time in percent of a core, and the checks per second."""
    with Cluster() as cluster, selectors.DefaultSelector() as selector, contextlib.ExitStack() as stack:
        control_port, host_port, *ports = free_ports(2 + CHECKS)
        services = ""
        for port in ports:
            selector.register(stack.enter_context(socket.create_server(("127.0.0.1", port))), selectors.EVENT_READ, True)
            services += f"  - {{name: web-{port}, port: {port}, check: {{http: /health, interval: {INTERVAL_S * 1000:.0f}ms}}}}\n"
        control = cluster.add("c1", control_port, "control", "control: {bootstrap: true}\n").start()
        until("the control node is ready", control.is_healthy)
        host = cluster.add("h1", host_port, "host", f"join: ['127.0.0.1:{control_port}']\nservices:\n{services}").start()
        until("the host has joined", lambda: serve_checks(selector, INTERVAL_S) and host.is_healthy())
        serve_checks(selector, WARM_UP_S)
        before = process_cpu_seconds(host.process.pid)
        count = serve_checks(selector, seconds)
        used = process_cpu_seconds(host.process.pid) - before
    return 100 * used / seconds, count / seconds


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=20, help="duration of the measurement; default: %(default)s")
    parser.add_argument("--json", metavar="FILE", help="write the figures")
    options = parser.parse_args()
    percent, rate = measure_host(options.seconds)
    if rate < 0.9 * CHECKS / INTERVAL_S:
        print(f"bench checks: measurement failed: only {rate:.0f} checks per second arrived. Use an idle machine", file=sys.stderr)
        return 1
    figures = Figures("The checks have `interval: 500ms`, which is the default of `announce --check`.")
    figures.add(f"{CHECKS} HTTP checks", percent, "% of a core")
    print(figures.table())
    if options.json:
        figures.write(options.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
