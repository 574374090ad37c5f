"""Measures Hivemind beside Consul, and optionally CoreDNS, with default settings.

Each cluster has three servers and two hosts on loopback, and runs alone. The Hivemind cluster authenticates its nodes, as a
cluster created by `hivemind init` does. Services are registered on a host and resolved at the first server, which is the
leader: a Consul follower learns of a commit much later. CoreDNS serves the same names from its `hosts` plugin, so only
its cost per query is compared.

A machine failure is SIGSTOP, after which packets get no response. A daemon crash is SIGKILL on a running machine, whose
kernel then rejects packets."""

import argparse
import contextlib
import http.client
import json
import pathlib
import random
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time

from polling_clients import A, SRV, Dns, race
from cluster import BUILD, until
from commands import Control
from figures import Figures, percentile
from processes import cpu_seconds, memory_kib
from secure import Secure

SERVICES = 100
LOAD_ROUNDS, LOAD_SECONDS = 3, 2
SETTLE_SECONDS = 5
PHASE_SECONDS = 4  # a multiple of the probe intervals of both systems


class Hivemind:
    """A running cluster. `stable` keeps its services, and `victim` is the host that is killed or frozen."""

    zone = "home.arpa"
    srv_name = "_%s._tcp.home.arpa"

    def __init__(self, stack):
        cluster = stack.enter_context(Secure())
        self.first_server = cluster.found("control, dns")
        for name in "c2", "c3":
            cluster.admit(name, "control, dns")
        self.hosts = {name: cluster.admit(name, "host") for name in ("stable", "victim")}
        self.dns_port = self.first_server.dns_port
        self.server_pid = self.first_server.process.pid

    def process(self, host):
        return self.hosts[host].process

    def restart(self, host):
        until(f"{host} is ready", self.hosts[host].start().is_healthy)

    @contextlib.contextmanager
    def registering(self, host, service, port):
        """Sends a registration, yields the time of sending, and then waits for the acknowledgment."""
        with contextlib.closing(Control(self.hosts[host].socket)) as control:
            start = time.monotonic()
            control.announce(service, port)
            yield start
            control.reported()


class Consul:
    """A running Consul cluster with the interface of class Hivemind."""

    zone = "service.consul"
    srv_name = "%s.service.consul"
    dns_port = 8600
    SERVERS = {"s1": "127.0.0.1", "s2": "127.0.0.2", "s3": "127.0.0.3"}
    ADDRESSES = SERVERS | {"stable": "127.0.0.4", "victim": "127.0.0.5"}

    def __init__(self, stack, program):
        self.stack, self.program, self.agents = stack, program, {}
        self.directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        for name in self.ADDRESSES:
            self.restart(name)
        until("Consul has three voters", lambda: self.count_voters() == len(self.SERVERS), 60)
        self.server_pid = self.agents["s1"].pid

    def start(self, name):
        address = self.ADDRESSES[name]
        role = ["-server", "-bootstrap"] if name == "s1" else ["-server"] if name in self.SERVERS else []
        self.agents[name] = start_process(self.stack, [
            self.program, "agent", *role, f"-node={name}", f"-data-dir={self.directory / name}", f"-bind={address}",
            f"-client={address}", "-retry-join=127.0.0.1", "-retry-interval=1s", "-hcl=disable_update_check=true"])

    def connect(self, name):
        connection = http.client.HTTPConnection(self.ADDRESSES[name], 8500, timeout=30)
        connection.connect()
        return contextlib.closing(connection)

    def wait_for_leader(self, name):
        def has_leader():
            with contextlib.suppress(OSError), self.connect(name) as connection:
                connection.request("GET", "/v1/status/leader")
                response = connection.getresponse()
                return response.status == 200 and json.load(response)
            return False
        until(f"Consul agent {name} knows the leader", has_leader, 60)

    def count_voters(self):
        with self.connect("s1") as connection:
            connection.request("GET", "/v1/operator/raft/configuration")
            return sum(server["Voter"] for server in json.load(connection.getresponse())["Servers"])

    def process(self, host):
        return self.agents[host]

    def restart(self, host):
        self.start(host)
        self.wait_for_leader(host)

    @contextlib.contextmanager
    def registering(self, host, service, port):
        with self.connect(host) as connection:
            start = time.monotonic()
            connection.request("PUT", "/v1/agent/service/register", json.dumps({"Name": service, "Port": port}))
            yield start
            assert connection.getresponse().status == 200, f"Consul refused the service {service}"


def start_process(stack, command):
    """Starts a process that is killed when `stack` closes."""
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    stack.callback(process.wait)
    stack.callback(process.kill)
    return process


def dns_client(system, service):
    return contextlib.closing(Dns("127.0.0.1", system.dns_port, f"{service}.{system.zone}", A))


def time_registration(system, host, service, port=8080):
    """Returns the seconds from sending a registration until DNS resolves the service."""
    with dns_client(system, service) as client, system.registering(host, service, port) as start:
        return race({"resolved": client.query}, start, seconds=90, pause=0.0001)[0]["resolved"]


def time_removal(system, signal_number):
    """Returns the seconds from signaling a host's process until DNS omits its instance of a service that has another
    instance, and until DNS omits its only instance of a service, which follows the host's removal."""
    time_registration(system, "stable", "shared")
    time_registration(system, "victim", "shared", 8081)
    time_registration(system, "victim", "fragile")
    time.sleep(SETTLE_SECONDS + random.uniform(0, PHASE_SECONDS))  # the failure must not be in step with the probes
    process = system.process("victim")
    shared = Dns("127.0.0.1", system.dns_port, system.srv_name % "shared", SRV)
    with dns_client(system, "fragile") as client, contextlib.closing(shared):
        assert client.query() and len(shared.query()) == 2, "the services do not resolve before the failure"
        process.send_signal(signal_number)
        seconds = race({"left": lambda: len(shared.query()) == 1, "removed": lambda: not client.query()},
                       time.monotonic(), seconds=120, pause=0.01)[0]
    process.kill()
    process.wait()
    system.restart("victim")
    return seconds


def send_queries(port, zone, seconds):
    """Returns the number of responses, and the number of responses without a record."""
    command = [BUILD / "tests" / "bench" / "dns_load", "udp", port, SERVICES, seconds, zone]
    return tuple(map(int, subprocess.check_output(list(map(str, command))).split()))


def measure_query_cpu(pid, port, zone):
    """Returns the server's CPU time per UDP query in microseconds: the median of several rounds."""
    costs = []
    for _ in range(LOAD_ROUNDS):
        before = cpu_seconds([pid])
        answered, empty = send_queries(port, zone, LOAD_SECONDS)
        assert answered and not empty, f"{empty} of {answered} responses for {zone} had no record"
        costs.append(1e6 * (cpu_seconds([pid]) - before) / answered)
    return statistics.median(costs)


def measure_cluster(system, failure_rounds):
    """Returns {(figure, unit): value}."""
    time.sleep(SETTLE_SECONDS)
    results = {("Idle memory of a server (PSS)", "MiB"): memory_kib(system.server_pid)[1] / 1024,
               ("Idle memory of a host (PSS)", "MiB"): memory_kib(system.process("stable").pid)[1] / 1024}
    latencies = [1000 * time_registration(system, "stable", f"service-{i}") for i in range(SERVICES)]
    for share in 50, 99:
        results[f"Registration to DNS answer, p{share}", "ms"] = percentile(latencies, share)
    for name, signal_number in ("Machine failure", signal.SIGSTOP), ("Daemon crash", signal.SIGKILL):
        rounds = [time_removal(system, signal_number) for _ in range(failure_rounds)]
        for key, text in ("left", "until clients leave an instance that has a healthy sibling"), ("removed", "to removal"):
            results[f"{name} {text}, median", "s"] = statistics.median(seconds[key] for seconds in rounds)
    results["CPU per DNS query", "us"] = measure_query_cpu(system.server_pid, system.dns_port, system.zone)
    return results


def measure_coredns(program):
    """Returns the CPU time per UDP query in microseconds."""
    port, zone = 5353, Hivemind.zone
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (directory / "hosts").write_text("".join(f"127.0.0.1 service-{i}.{zone}\n" for i in range(SERVICES)))
        (directory / "Corefile").write_text(f"{zone}:{port} {{\n    hosts {directory / 'hosts'}\n}}\n")
        process = start_process(stack, [program, "-conf", directory / "Corefile"])
        until("CoreDNS answers", lambda: send_queries(port, zone, 0.1)[0])
        return measure_query_cpu(process.pid, port, zone)


def read_version(program):
    output = subprocess.run([program, "--version"], capture_output=True, text=True, check=False).stdout
    match = re.search(r"\d+\.\d+\.\d+", output)
    return match[0] if match else "(unknown version)"


def find_program(argument):
    if path := shutil.which(argument):
        return path
    raise argparse.ArgumentTypeError(f"'{argument}' is not an executable program")


def main():
    parser = argparse.ArgumentParser(prog="./build.sh bench consul", description=__doc__)
    parser.add_argument("--consul", metavar="PROGRAM", type=find_program, required=True)
    parser.add_argument("--coredns", metavar="PROGRAM", type=find_program)
    parser.add_argument("--rounds", type=int, default=5, help="failures of each kind; default: %(default)s")
    parser.add_argument("--json", metavar="FILE", help="also write the figures to this file")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")

    print("-- measuring Hivemind", file=sys.stderr)
    with contextlib.ExitStack() as stack:
        ours = measure_cluster(Hivemind(stack), options.rounds)
    print("-- measuring Consul", file=sys.stderr)
    with contextlib.ExitStack() as stack:
        theirs = measure_cluster(Consul(stack, options.consul), options.rounds)

    figures = Figures("Consul's first server has -bootstrap. All agents have -retry-interval=1s and no update check.")
    consul = f"Consul {read_version(options.consul)}"
    for (name, unit), value in ours.items():
        figures.add(name, value, unit, peer=consul, peer_value=theirs[name, unit],
                    times=0.5 if name == "Registration to DNS answer, p50" else None)
    if options.coredns:
        figures.add("CPU per DNS query", ours["CPU per DNS query", "us"], "us",
                    peer=f"CoreDNS {read_version(options.coredns)}", peer_value=measure_coredns(options.coredns))
    print(figures.table())
    print("\nHivemind serves a registration before the commit, whereas Consul commits first.")
    if options.json:
        figures.write(options.json)


if __name__ == "__main__":
    main()
