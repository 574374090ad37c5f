"""Measures the HTTP API of a node: the request rate compared with nginx, event delivery, the cost of idle event
streams, and metrics scrapes with many services. The nodes and the clients all run on this machine."""

import argparse
import contextlib
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
import time

import cluster as system
from api_client import Api, Stream, allow_descriptors, connect
from cluster import until
from commands import ANSWER, Control, Refused, varint
from figures import Figures, percentile
from processes import busy_percent, cpu_seconds, memory_kib

EMIT = 110  # core/wire/messages.def
ROUNDS = 5
WARM_UP = 10  # events
EVENTS = 300
EVENTS_TO_ALL = 50
SCRAPES = 100
SERVICES_OF_HOST = 500
STREAM = b"GET /events HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"

NGINX = """daemon off; master_process off; worker_processes 1; pid {dir}/nginx.pid; error_log stderr;
events {{ worker_connections 1024; }}
http {{
    access_log off; keepalive_requests 1000000000;
    server {{ listen 127.0.0.1:{port}; default_type application/json; location / {{ return 200 '{body}'; }} }}
}}
"""


def progress(text):
    print(f"-- {text}", file=sys.stderr, flush=True)


class Bench:
    """A control node with the http role, a host without the role, and a host with the role and one service."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.control_port, self.control_api, self.api, *ports = system.free_ports(5)
        self.control = self.start("control", self.control_port, "control, http", "control: {bootstrap: true}\n"
                                  f"http: {{listen: '127.0.0.1:{self.control_api}'}}\n")
        self.host = self.start("host", ports[0], "host")
        self.node = self.start("web-1", ports[1], "host, http", f"http: {{listen: '127.0.0.1:{self.api}'}}\n"
                               "services: [{name: web, port: 8080}]\n")
        until("the service is registered", lambda: Api(self.api).get("/services/web"))

    def start(self, title, port, roles, text=""):
        if title != "control":
            text += f"join: ['127.0.0.1:{self.control_port}']\n"
        node = self.cluster.add(title, port, roles, text).start()
        until(f"{title} is healthy", node.is_healthy, 60)
        return node


# ---- requests ----

def load(url, pid, seconds):
    """Runs wrk with 32 keep-alive connections. Returns the requests per second and per second of server CPU time."""
    before = cpu_seconds([pid])
    output = subprocess.run(["wrk", "-t1", "-c32", f"-d{seconds}s", url], check=True, capture_output=True, text=True).stdout
    spent = cpu_seconds([pid]) - before
    assert "Non-2xx" not in output and "Socket errors" not in output, output
    count, took = re.search(r"(\d+) requests in ([\d.]+)s", output).groups()
    return int(count) / float(took), int(count) / spent


def requests(bench, figures, seconds):
    port = system.free_ports(1)[0]
    directory = bench.cluster.dir
    with connect(bench.api, b"GET /services/web HTTP/1.0\r\n\r\n") as client:
        body = client.makefile("rb").read().partition(b"\r\n\r\n")[2].decode()
    (directory / "nginx.conf").write_text(NGINX.format(dir=directory, port=port, body=body.strip()))
    nginx = subprocess.Popen(["nginx", "-p", directory, "-c", directory / "nginx.conf"], stderr=subprocess.DEVNULL,
                             env={**os.environ, "PATH": os.environ["PATH"] + ":/usr/sbin"})
    try:
        until("nginx accepts connections", lambda: is_listening(port))
        own, peer = [], []
        for number in range(ROUNDS):
            progress(f"requests, round {number + 1} of {ROUNDS}")
            own.append(load(f"http://127.0.0.1:{bench.api}/services/web", bench.node.process.pid, seconds))
            peer.append(load(f"http://127.0.0.1:{port}/services/web", nginx.pid, seconds))
    finally:
        nginx.terminate()
        nginx.wait()
    for what, at, times in (("GET /services/web, per CPU second", 1, 0.5),
                            ("GET /services/web, per second", 0, None)):
        mine, theirs = (percentile([one[at] for one in rounds], 50) for rounds in (own, peer))
        figures.add(what, mine, "requests", peer="nginx, return 200", peer_value=theirs, times=times, more=True)


def is_listening(port):
    with contextlib.suppress(OSError), connect(port):
        return True
    return False


# ---- events ----

def events(bench, figures, what, count, goal=None):
    """Measures the time from sending `emit` until a client of another node has read the event."""
    control = Control(bench.control.socket)
    took = []
    with Stream(bench.api) as stream:
        for number in range(count + WARM_UP):
            text = f"bench-{number}".encode()
            start = time.monotonic()
            control.send(EMIT, varint(len(text)) + text + varint(0) + varint(10000))
            stream.until(text.decode())
            took.append(1000 * (time.monotonic() - start))
            control.answered(ANSWER)
    control.close()
    figures.add_percentiles(what, took[WARM_UP:], "ms", goal)


def streams(bench, figures, count):
    """Measures the cost of `count` idle event streams, and then of delivering events to all of them."""
    pid = bench.node.process.pid
    with contextlib.ExitStack() as stack:
        stack.enter_context(connect(bench.api, STREAM))
        until("the first stream is open", lambda: bench.node.facts()["http.streams"] == "1")
        before = memory_kib(pid)[0]
        for number in range(1, count + 1):
            stack.enter_context(connect(bench.api, STREAM))
            if number % 500 == 0 or number == count:  # larger batches would overflow the listen backlog
                until("the streams are open", lambda n=number: bench.node.facts()["http.streams"] == str(n + 1), 60)
        figures.add(f"private memory per idle event stream ({count} streams)", (memory_kib(pid)[0] - before) / count, "KiB", 8)
        start, spent = time.monotonic(), cpu_seconds([pid])
        time.sleep(10)  # two heartbeat intervals
        spent = (cpu_seconds([pid]) - spent) / (time.monotonic() - start)
        figures.add(f"CPU usage with {count} idle event streams", 100 * spent, "% of a core")
        spent = cpu_seconds([pid])
        events(bench, figures, f"event delivery with {count} other streams", EVENTS_TO_ALL)
        figures.add("CPU time per event and stream", 1e6 * (cpu_seconds([pid]) - spent) / (EVENTS_TO_ALL + WARM_UP) / count, "us")


# ---- metrics ----

def metrics(bench, figures, count):
    """Registers `count` services on several hosts, and scrapes the metrics of the control node."""
    port = iter(system.free_ports(count // SERVICES_OF_HOST))
    for first in range(0, count, SERVICES_OF_HOST):
        services = "".join(f"  - {{name: web-{i}, port: 80}}\n" for i in range(first, first + SERVICES_OF_HOST))
        bench.start(f"many-{first}", next(port), "host", f"services:\n{services}")
    api, pid = Api(bench.control_api), bench.control.process.pid
    until("all services are registered", lambda: f'hivemind_services{{state="up"}} {count + 1}\n' in api.get("/metrics"), 60)
    figures.add(f"private memory of the control node with {count} services", memory_kib(pid)[0] / 1024, "MiB")
    took, spent, of_all = [], cpu_of_node(pid), cpu_seconds([pid])
    for _ in range(SCRAPES):
        start = time.monotonic()
        api.get("/metrics")
        took.append(1000 * (time.monotonic() - start))
    figures.add_percentiles(f"scrape of /metrics with {count} services", took, "ms", 50)
    figures.add("CPU time per scrape", 1000 * (cpu_seconds([pid]) - of_all) / SCRAPES, "ms")
    figures.add("CPU time per scrape, main thread only", 1000 * (cpu_of_node(pid) - spent) / SCRAPES, "ms", 10)
    suspected = sum(node.log.read_text().count('msg="suspect" name=control') for node in bench.cluster.nodes.values())
    figures.add("failure suspicions of the scraped node", suspected, "", 0)


def cpu_of_node(pid):
    """Returns the CPU seconds of the main thread, which runs the cluster protocols."""
    with open(f"/proc/{pid}/task/{pid}/schedstat", encoding="ascii") as file:
        return int(file.read().split()[0]) / 1e9


# ---- main ----

def measure(bench, figures, options):
    without, having = (memory_kib(node.process.pid)[0] / 1024 for node in (bench.host, bench.node))
    figures.add("additional private memory of the http role", having - without, "MiB", 3)
    requests(bench, figures, options.seconds)
    progress("events")
    events(bench, figures, "event delivery to an event stream", EVENTS, 250)
    progress(f"{options.streams} event streams")
    streams(bench, figures, options.streams)
    progress(f"{options.services} services")
    metrics(bench, figures, options.services)


def main():
    parser = argparse.ArgumentParser(prog="bench http", description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    parser.add_argument("--seconds", type=int, default=5, help="duration of each round of requests")
    parser.add_argument("--streams", type=int, default=10000, help="number of idle event streams")
    parser.add_argument("--services", type=int, default=10000, help=f"number of services, a multiple of {SERVICES_OF_HOST}")
    parser.add_argument("--build", default="build", help="build directory")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    system.HIVEMIND = pathlib.Path(options.build).resolve() / "bin" / "hivemind"
    allow_descriptors()
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    needed = 3 * options.streams  # connections may use half of the descriptors, and streams three quarters of the connections
    if limit < needed:
        print(f"bench http: cannot open {options.streams} streams: they need {needed} file descriptors, and the limit is {limit}. "
              "Raise the limit (ulimit -Hn), or lower --streams.", file=sys.stderr)
        return 2
    figures, busy = Figures("nginx has one process, no access log and no limit on requests per connection."), busy_percent()
    try:
        with system.Cluster() as cluster:
            measure(Bench(cluster), figures, options)
    except (AssertionError, Refused, OSError, subprocess.SubprocessError) as failed:
        print(f"bench http: measurement failed: {failed}", file=sys.stderr)
        return 1
    print(figures.table())
    print(f"""
{os.cpu_count()} CPUs, {busy:.0f}% busy before the run. The nodes, nginx and the clients run on this machine and use loopback.
CPU time is the user and system time of the server process, so the rate per CPU second estimates the capacity of one core.
All other times are wall-clock times, which include the client and any other load on the machine.
Requests: wrk with 32 keep-alive connections, median of {ROUNDS} alternating rounds. nginx returns the same response body.
Events: timed from sending `emit` to a control node until a client of another node has read the event, including the commit.""")
    if options.json:
        figures.write(options.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
