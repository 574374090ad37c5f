"""Counts the failed and slow requests of clients while one of three backends fails, beside Consul with Traefik.

Requests arrive at random times, whether or not earlier requests have finished. Each has its own connection, and one in ten
is a POST. A request fails if it has no status 200 after 10 s. A successful request is slow if it takes more than 1 s. Each event
gets a new cluster, and a failure lasts until clients have noticed nothing for 5 s, or for at most 60 s. The events:

  kill         a backend gets SIGKILL
  hang         a backend gets SIGSTOP
  power        a machine loses power
  stall        a machine stops for 3 s
  stall-power  a machine loses power soon after a stall; only the power loss is counted
  stall-only   the machine of the only backend stops for 3 s
  overload     the backends run at 85% of their capacity, and the request rate doubles for 3 s
  deploy       each backend in turn is drained, restarted when the proxy has dropped it, and undrained
  cost         no failure: the CPU time of the proxy per request over kept-alive connections, and the memory afterward

The exit code is 1 if a measurement failed, and 3 if a GET request failed with Hivemind, or its clients did not recover."""

import argparse
import concurrent.futures
import contextlib
import functools
import http.client
import itertools
import math
import random
import re
import resource
import signal
import subprocess
import sys
import threading
import time

from client_stacks import MACHINES, SITE, TUNED_CHECK, TUNED_DIRECTIVE, TUNED_LABELS, TUNED_OPTIONS, HivemindStack, TraefikStack, run
from demo import Failed
from figures import EXIT_FAULT, Figures
from fleet import parse_list
from processes import cpu_seconds, memory_kib

TIMEOUT_S, SLOW_S, QUIET_S, EVENT_S_MAX, STALL_S = 10, 1, 5, 60, 3
UTILIZATION, PEAK_FACTOR, PEAK_S = 0.85, 2, 3
USERS = 150
COST_REQUESTS = 50000
VICTIM = 0
ROWS = {"failed": ("failed requests", "", None), "GET": ("failed GET requests", "", 0), "POST": ("failed POST requests", "", None),
        "slow": ("slow requests", "", None), "unrecovered": (f"no recovery within {EVENT_S_MAX} s", "", 0),
        "cpu": ("CPU time of the proxy per request", "us", None), "memory": ("PSS of the server, agents and proxy", "MiB", None)}


class Clients:
    """Sends requests while the context is open."""

    def __init__(self, rate):
        self.rate, self.cookies, self.stop = rate, {}, threading.Event()
        self.requests = []  # (time at which the request was due, future result of send())
        self.pool = concurrent.futures.ThreadPoolExecutor(2 * rate * TIMEOUT_S)
        self.generator = threading.Thread(target=self.generate)

    def __enter__(self):
        for user in range(USERS):
            if self.send(time.monotonic(), "GET", user) == "GET":
                raise Failed("a request failed before the event")
        # Each backend gets the same number of sessions. Otherwise, chance could overload a backend before the event.
        sessions = sorted({header["Cookie"] for header in self.cookies.values()})
        self.cookies = {user: {"Cookie": cookie} for user, cookie in zip(range(USERS), itertools.cycle(sessions))}
        self.generator.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.generator.join()
        self.pool.shutdown()

    def send(self, due, method, user):
        """Returns "good", "slow", or the method of a failed request."""
        try:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", timeout=TIMEOUT_S)) as connection:
                connection.request(method, "/", b"order" if method == "POST" else None,
                                   {"Host": SITE, "Connection": "close", **self.cookies.get(user, {})})
                response = connection.getresponse()
                response.read()
        except (OSError, http.client.HTTPException):
            return method
        if cookie := response.getheader("Set-Cookie"):
            self.cookies[user] = {"Cookie": cookie.partition(";")[0]}
        if response.status != 200:
            return method
        return "slow" if time.monotonic() - due > SLOW_S else "good"

    def generate(self):
        due = time.monotonic()
        while not self.stop.wait(max(0, due - time.monotonic())):
            method = "POST" if len(self.requests) % 10 == 0 else "GET"
            self.requests.append((due, self.pool.submit(self.send, due, method, random.randrange(USERS))))
            due += random.expovariate(self.rate)

    def results_since(self, start):
        """Waits for the requests that were due between `start` and now."""
        return [future.result() for due, future in self.requests.copy() if due >= start]

    def await_recovery(self):
        """Returns whether the clients have recovered. Waits for at least 15 s, because a proxy can return to a failed backend
        after a pause."""
        deadline = time.monotonic() + EVENT_S_MAX
        time.sleep(3 * QUIET_S)
        while set(self.results_since(time.monotonic() - QUIET_S)) != {"good"}:
            if time.monotonic() > deadline:
                return False
            time.sleep(1)
        return True


# ---- events ----

def signal_machine(system, number):
    for process in system.hosts[VICTIM], system.backends[VICTIM]:
        process.send_signal(number)


def cut_power(system, _clients):
    system.set_connected(VICTIM, False)
    signal_machine(system, signal.SIGKILL)


def stall_machine(system, _clients=None):
    system.set_connected(VICTIM, False)
    signal_machine(system, signal.SIGSTOP)
    time.sleep(STALL_S)
    system.set_connected(VICTIM, True)
    signal_machine(system, signal.SIGCONT)


def deploy_release(system, _clients):
    for machine in MACHINES:
        system.drain(machine)
        system.await_rotation(set(MACHINES) - {machine})
        system.backends[machine].send_signal(signal.SIGQUIT)
        system.backends[machine].wait(EVENT_S_MAX)
        time.sleep(1)  # a real application needs time to start
        system.start_backend(machine)
        system.undrain(machine)
        system.await_rotation(MACHINES)


def send_peak(_system, clients):
    clients.rate *= PEAK_FACTOR
    time.sleep(PEAK_S)
    clients.rate //= PEAK_FACTOR


EVENTS = {"kill": lambda system, _: system.backends[VICTIM].kill(),
          "hang": lambda system, _: system.backends[VICTIM].send_signal(signal.SIGSTOP),
          "power": cut_power, "stall": stall_machine, "stall-power": cut_power, "stall-only": stall_machine,
          "overload": send_peak, "deploy": deploy_release}


# ---- measuring ----

def measure_cost(system):
    proxy, client = system.proxy_pids(), Clients(1)
    client.send(time.monotonic(), "GET", 0)
    cookie = ["-C", client.cookies[0]["Cookie"]] if system.is_sticky else []
    before = cpu_seconds(proxy)
    report = run("ab", "-q", "-k", "-c", 32, "-n", COST_REQUESTS, "-H", f"Host: {SITE}", *cookie, "http://127.0.0.1/")
    if "Non-2xx" in report or not re.search(r"Failed requests: +0\n", report):
        raise Failed(f"requests failed without an event: {report}")
    pids = [*proxy, system.servers["server"].pid, *(agent.pid for agent in system.hosts.values())]
    return {"cpu": 1e6 * (cpu_seconds(proxy) - before) / COST_REQUESTS, "memory": sum(memory_kib(pid)[1] for pid in pids) / 1024}


def measure_event(create_system, event, is_sticky, rate):
    """Returns values for some keys of ROWS."""
    with contextlib.ExitStack() as stack:
        system = create_system(stack, is_sticky)
        system.start(machines=[VICTIM] if event == "stall-only" else MACHINES,
                     capacity=math.ceil(rate / UTILIZATION / len(MACHINES)) if event == "overload" else None)
        if event == "cost":
            return measure_cost(system)
        if event == "stall-power":
            stall_machine(system)
            time.sleep(QUIET_S)
            system.await_rotation(MACHINES)
        with Clients(rate) as clients:
            time.sleep(2 + random.uniform(0, system.poll_s))  # the event must not be in step with checks and polls
            start = time.monotonic()
            EVENTS[event](system, clients)
            has_recovered = clients.await_recovery()
        results = clients.results_since(start)
        counts = {key: results.count(key) for key in ("GET", "POST", "slow")}
        return {"failed": counts["GET"] + counts["POST"], **counts, "unrecovered": int(not has_recovered)}


def add_rows(figures, event, sessions, options):
    def measure(name, system, **settings):
        result = measure_event(functools.partial(system, **settings), event, sessions == "sticky", options.rate)
        print(f"bench clients: {event}, {sessions}, {name}: {result}", file=sys.stderr, flush=True)
        return result

    own = {}
    for setup in options.setups:
        for workers in options.workers[:1] if setup == "tuned" else options.workers:
            label = f"{setup}, {workers} workers"
            own[label] = measure(label, HivemindStack, is_tuned=setup == "tuned", workers=workers)
    peers = {f"traefik {setup}": measure(f"traefik {setup}", TraefikStack, consul=options.consul, traefik=options.traefik,
                                         is_tuned=setup == "tuned") for setup in options.setups if options.consul}
    for label, result in own.items():
        for key, (peer, peer_result) in itertools.product(result, peers.items() or [(None, {})]):
            name, unit, goal = ROWS[key]
            figures.add(f"{event}, {sessions}, {label}: {name}", result[key], unit, goal, peer, peer_result.get(key))


def parse_options():
    parser = argparse.ArgumentParser(prog="bench clients", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--events", type=parse_list([*EVENTS, "cost"]), default=[*EVENTS, "cost"], help="default: all")
    parser.add_argument("--sessions", type=parse_list(["plain", "sticky"]), default="plain,sticky", help="default: %(default)s")
    parser.add_argument("--setups", type=parse_list(["default", "tuned"]), default="default,tuned", help="default: %(default)s")
    parser.add_argument("--workers", type=lambda text: list(map(int, text.split(","))), default="2,16",
                        help="worker processes of nginx; the tuned setup uses only the first number; default: %(default)s")
    parser.add_argument("--rate", type=int, default=200, help="requests per second; default: %(default)s")
    parser.add_argument("--consul", metavar="PROGRAM", help="also measure Consul with Traefik")
    parser.add_argument("--traefik", metavar="PROGRAM")
    parser.add_argument("--json", metavar="FILE", help="write the figures")
    options = parser.parse_args()
    if bool(options.consul) != bool(options.traefik):
        parser.error("--consul and --traefik require each other")
    if min(options.rate, *options.workers) < 1:
        parser.error("--rate and --workers must be at least 1")
    return options


def main():
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    figures = Figures("nginx has the generated configuration, 4096 connections per worker and, like Traefik, no access log.",
                      "The instances have an HTTP check. Consul has no default interval, and gets 10 s; tuned, 1 s with a timeout of 1 s.",
                      "Consul's agents have `retry_interval: 1s`. Neither Consul nor Traefik checks for updates.",
                      f"The tuned Hivemind has `check: {TUNED_CHECK}` and `{TUNED_DIRECTIVE}`",
                      f"The tuned Traefik has {' '.join(TUNED_OPTIONS + TUNED_LABELS)}.")
    code = 0
    for event, sessions in itertools.product(options.events, options.sessions):
        try:
            add_rows(figures, event, sessions, options)
        except (Failed, OSError, http.client.HTTPException, subprocess.SubprocessError) as failure:
            print(f"bench clients: {event}, {sessions}: measurement failed: {failure}", file=sys.stderr)
            code = 1
    print(figures.table())
    if options.json:
        figures.write(options.json)
    return code or (EXIT_FAULT if any(row["met"] is False for row in figures.rows) else 0)


if __name__ == "__main__":
    sys.exit(main())
