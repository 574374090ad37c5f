"""The real part of `bench fleet`: measures a cluster of fleet_systems.py from outside, with DNS queries and HTTP
requests. The figures have the same names as those of the simulation."""

import collections
import concurrent.futures
import contextlib
import http.client
import random
import re
import signal
import socket
import statistics
import struct
import subprocess
import sys
import threading
import time

from demo import Failed, until
from figures import percentile
from fleet_systems import IDLE_PRIORITY, NGINX_ADDRESS, PROBES, SERVICES, SPARE_HOSTS, Catalog, Hivemind
from polling_clients import SRV, race
from processes import busy_percent, cpu_seconds, limit_cpu, memory_kib

BATCH_HOSTS = 25  # hosts that start together; more would saturate the machine
PROGRESS_HOSTS = 100
STEADY_S = 30
LOAD_S_MAX = 150  # the changes of all scenarios last about half as long
WATCH_S = 5
TIMEOUT_S = 120
REQUESTS_PER_S = 100
RACK_HOSTS = 40
BUSY_PERCENT_MAX = 70  # on a busier machine, the figures show how long processes wait for a core
RATE_STEPS = 10


class Resolver:
    """Queries the SRV records of services at one DNS server, over TCP."""

    def __init__(self, system, address):
        self.system, self.address, self.stream = system, address, None

    def close(self):
        if self.stream:
            self.stream.close()
        self.stream = None

    def exchange(self, query):
        if not self.stream:
            with socket.create_connection((self.address, self.system.dns_port), 30) as connection:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.stream = connection.makefile("rwb")
        self.stream.write(struct.pack("!H", len(query)) + query)
        self.stream.flush()
        return self.stream.read(struct.unpack("!H", self.stream.read(2))[0])

    def ports(self, service):
        """Returns {host: port}."""
        name = f"_{service}._tcp.{self.system.zone}"
        labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        query = struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + b"\0" + struct.pack("!2H", SRV, 1)
        try:
            reply = self.exchange(query)
        except (ConnectionError, struct.error):  # the server has closed an idle or old connection
            self.close()
            reply = self.exchange(query)
        at, found = len(query), {}
        for _ in range(struct.unpack("!H", reply[6:8])[0]):
            while 0 < reply[at] < 192:
                at += 1 + reply[at]
            at += 2 if reply[at] else 1
            size, _, _, port, label = struct.unpack("!4HB", reply[at + 8:at + 17])
            found[reply[at + 17:at + 17 + label].decode()] = port
            at += 10 + size
        return found


def proxied_port(connection, service):
    """Returns the port of the backend that has served a request through nginx, or None after an error."""
    connection.request("GET", "/", headers={"Host": service})
    response = connection.getresponse()
    body = response.read()
    return int(body) if response.status == 200 else None


def paced(per_s, stop):
    """Yields at a fixed rate until `stop` is set. A late iteration does not postpone the following iterations."""
    due = time.monotonic()
    while not stop.wait(max(0, due - time.monotonic())):
        yield
        due += 1 / per_s


class Measurement:
    def __init__(self, stack, system, changes_per_s):
        self.stack, self.system, self.catalog, self.changes_per_s = stack, system, system.catalog, changes_per_s
        self.random = random.Random(1)
        self.resolvers = self.open_resolvers()
        self.failed = set()  # hosts
        self.counts = collections.Counter()

    def open_resolvers(self):
        return [self.stack.enter_context(contextlib.closing(Resolver(self.system, address)))
                for address in self.system.addresses]

    def open_nginx(self):
        return self.stack.enter_context(contextlib.closing(http.client.HTTPConnection(NGINX_ADDRESS, timeout=30)))

    def healthy_hosts(self):
        return [host for host in self.system.hosts if host not in self.failed]

    def expected(self, hosts):
        """Returns {service: {host: port}} for these hosts."""
        services = collections.defaultdict(dict)
        for host in hosts:
            for service, port in self.catalog.instances(host):
                services[service][f"host{host}"] = port
        return services

    def wait_until_served(self, hosts, with_nginx=True):
        """Waits until each server has the current ports of these hosts. `web` does not fit into a DNS response."""
        expected = self.expected(hosts)
        for service in expected.keys() - {"web"}:
            for resolver in self.resolvers:
                until(f"{service} at {resolver.address}",
                      lambda: expected[service].items() <= resolver.ports(service).items(), TIMEOUT_S)

        def nginx_has_all():
            table = self.system.routing_table()
            return all(ports.items() <= table.get(service, {}).items() for service, ports in expected.items())
        if self.system.nginx_pid and with_nginx:
            until("the routing table of nginx", nginx_has_all, TIMEOUT_S)

    def change(self, host, position):
        self.catalog.change(host, position)
        self.system.publish(host, position)

    # ---- the cost of single operations ----

    def measure_usage(self, operation, count, gap_s):
        """Returns the CPU milliseconds per operation of the leader, a follower, nginx and a host."""
        system, leader = self.system, self.system.leader()
        groups = {"leader": [system.servers[leader].pid],
                  "follower": [server.pid for number, server in system.servers.items() if number != leader],
                  "host": [host.pid for host in system.hosts.values()]}
        if system.nginx_pid:
            groups["nginx"] = [system.nginx_pid]
        before = {group: (cpu_seconds(pids), time.monotonic()) for group, pids in groups.items()}
        for number in range(count):
            operation(number)
            time.sleep(gap_s)
        return {group: (1000 * (cpu_seconds(pids) - before[group][0]) / len(pids) / count,
                        (time.monotonic() - before[group][1]) / count) for group, pids in groups.items()}

    def measure_costs(self):
        def pick_host():
            return self.random.randrange(self.catalog.hosts)
        operations = {
            "small": (lambda number: self.change(pick_host(), 1 + number % (SERVICES - 1)), 100, 0.05),
            "large": (lambda _: self.change(pick_host(), 0), 20, 0.25),
            "join": (lambda number: self.system.start_host(self.catalog.hosts + number), SPARE_HOSTS, 1.5)}
        figures = {}
        for name, (operation, count, gap_s) in operations.items():
            idle = self.measure_usage(lambda _: None, 1, 5)
            for group, (busy_ms, seconds) in self.measure_usage(operation, count, gap_s).items():
                figures[f"idle_{group}_ms"] = idle[group][0] / idle[group][1]
                figures[f"{name}_{group}_ms"] = busy_ms - seconds * figures[f"idle_{group}_ms"]
        return figures

    # ---- the load, and the oracles that watch under it ----

    def make_changes(self, stop):
        choices = random.Random(2)
        for _ in paced(self.changes_per_s, stop):
            self.change(choices.choice(self.healthy_hosts()[PROBES:]), choices.randrange(SERVICES))
            self.counts["changes"] += 1

    def send_requests(self, stop):
        connection = self.open_nginx()
        for _ in paced(REQUESTS_PER_S, stop):
            self.counts["failed_requests"] += proxied_port(connection, "web") is None

    def watch_answers(self, stop):
        """Counts the instances of healthy hosts that a DNS server loses, or returns in an older version."""
        resolvers, choices, seen = self.open_resolvers(), random.Random(3), {}
        services = sorted(self.expected(self.healthy_hosts()).keys() - {"web"})
        services = choices.sample(services, min(50, len(services)))
        for _ in paced(REQUESTS_PER_S, stop):
            resolver, service = choices.choice(resolvers), choices.choice(services)
            ports = resolver.ports(service)
            self.counts["regressions"] += sum(
                ports.get(host, 0) < port and int(host.removeprefix("host")) not in self.failed
                for host, port in seen.get((resolver, service), {}).items())
            seen[resolver, service] = ports

    @contextlib.contextmanager
    def load(self):
        stop = threading.Event()
        tasks = [self.make_changes, self.watch_answers] + [self.send_requests] * bool(self.system.nginx_pid)
        with concurrent.futures.ThreadPoolExecutor(len(tasks)) as pool:
            running = [pool.submit(task, stop) for task in tasks]
            try:
                yield
            finally:
                stop.set()
        for task in running:
            task.result()

    def time_probe(self, host, nginx):
        """Returns the milliseconds from a change until the last DNS server, and nginx, has used it."""
        service, began = f"probe-{host}", time.monotonic()
        self.change(host, SERVICES)
        port = self.catalog.port(host, SERVICES)
        queries = {resolver.address: lambda resolver=resolver: port in resolver.ports(service).values()
                   for resolver in self.resolvers}
        if nginx:
            queries["nginx"] = lambda: proxied_port(nginx, service) == port
        return 1000 * max(race(queries, began, TIMEOUT_S, pause=0.001)[0].values())

    # ---- scenarios ----

    def run_start(self, group_size=BATCH_HOSTS):
        began = time.monotonic()
        for first in range(0, self.catalog.hosts, group_size):
            batch = range(first, min(first + group_size, self.catalog.hosts))
            for host in batch:
                self.system.start_host(host)
            self.wait_until_served(batch, with_nginx=False)
            if batch.stop // PROGRESS_HOSTS > first // PROGRESS_HOSTS:
                print(f"  {batch.stop} of {self.catalog.hosts} hosts are in DNS after {time.monotonic() - began:.0f} s",
                      file=sys.stderr, flush=True)
        self.wait_until_served(self.healthy_hosts())
        served_s = time.monotonic() - began
        time.sleep(12)  # a node returns the memory of its startup after 10 s
        return {"served_s": served_s, "busy_percent": busy_percent(lambda: time.sleep(3))}

    def time_probes(self, duration_s):
        """Returns the latencies of the probes under the load, and the utilization of the machine in percent."""
        nginx, latencies, end = self.system.nginx_pid and self.open_nginx(), [], time.monotonic() + duration_s

        def probe():
            while time.monotonic() < end:
                latencies.append(self.time_probe(len(latencies) % PROBES, nginx))
                time.sleep(0.05)
        with self.load():
            return latencies, busy_percent(probe)

    def limit_rate(self):
        """Raises the rate in steps up to the requested rate, and stops before the machine gets too busy."""
        rates = [self.changes_per_s * step / RATE_STEPS for step in range(1, RATE_STEPS + 1)]
        for safe, rate in zip([rates[0], *rates], rates):
            self.changes_per_s = rate
            if self.time_probes(3)[1] > BUSY_PERCENT_MAX - 5:  # a margin for the noise of so short a trial
                self.changes_per_s = safe
                break
        self.counts["changes"] = 0

    def run_steady(self):
        began = time.monotonic()
        latencies, busy = self.time_probes(STEADY_S)
        figures = {"changes_per_s": self.counts["changes"] / (time.monotonic() - began), "busy_percent": busy,
                   "latency_p50_ms": percentile(latencies, 50), "latency_p99_ms": percentile(latencies, 99),
                   "latency_max_ms": max(latencies)}
        if isinstance(self.system, Hivemind):
            figures["turn_ms"] = self.system.longest_turn_ms()
        return figures | self.measure_sizes()

    def measure_sizes(self):
        system = self.system
        hosts = [memory_kib(host.pid)[0] / 1024 for host in system.hosts.values()]
        figures = {"server_mib": max(memory_kib(server.pid)[0] for server in system.servers.values()) / 1024,
                   "host_mib": max(hosts), "host_median_mib": statistics.median(hosts),
                   "disk_mib": max(directory_mib(path) for path in system.disk.iterdir() if path.is_dir())}
        if system.nginx_pid:
            figures["nginx_mib"] = memory_kib(system.nginx_pid)[0] / 1024
        return figures

    def run_rack(self):
        rack = range(self.catalog.hosts - min(RACK_HOSTS, self.catalog.hosts // 10), self.catalog.hosts)
        names, services = {f"host{host}" for host in rack}, self.expected(rack).keys() - {"web"}
        with self.load():
            self.failed.update(rack)
            time.sleep(1)  # no change of these hosts is in progress any longer
            began = time.monotonic()
            for host in rack:
                self.system.hosts[host].send_signal(signal.SIGSTOP)
            for service in services:
                for resolver in self.resolvers:
                    until("the rack is not in DNS", lambda: not names & resolver.ports(service).keys(), TIMEOUT_S)
            if self.system.nginx_pid:
                until("nginx avoids the rack",
                      lambda: not any(names & ports.keys() for ports in self.system.routing_table(state="passing").values()), TIMEOUT_S)
            gone_s = time.monotonic() - began
            until("the rack is removed", lambda: names <= self.system.removed().keys(), TIMEOUT_S)
            removed_s = time.monotonic() - began
            time.sleep(WATCH_S)
        return {"gone_s": gone_s, "removed_s": removed_s, "failed_hosts": len(rack)}

    def run_scenario(self, scenario):
        """Returns the figures of a scenario, and what the oracles have counted meanwhile."""
        term, removed = self.system.term(), self.system.removed()
        self.counts.clear()
        figures = scenario()
        self.wait_until_served(self.healthy_hosts())
        removed = (self.system.removed() - removed).keys() - {f"host{host}" for host in self.failed}
        return figures | {"elections": self.system.term() - term, "removals": len(removed),
                          "regressions": self.counts["regressions"], "failed_requests": self.counts["failed_requests"]}


def directory_mib(path):
    return sum(file.stat().st_blocks for file in path.rglob("*")) * 512 / 2**20


def measure_cluster(create_system, hosts, options, progress):
    """Returns {scenario: {figure: value}}. `create_system` takes an ExitStack and a Catalog."""
    with contextlib.ExitStack() as stack:
        system = create_system(stack, Catalog(hosts))
        system.host_priority = IDLE_PRIORITY
        system.start_servers()
        if options.control_share < 100:
            stack.enter_context(limit_cpu([server.pid for server in system.servers.values()], options.control_share / 100))
        measurement = Measurement(stack, system, options.rate)
        results = {}
        scenarios = {"start": lambda: measurement.run_start(options.start_group), "costs": measurement.measure_costs,
                     "steady": measurement.run_steady, "rack": measurement.run_rack}
        for name, scenario in scenarios.items():
            if name == "steady" and {"steady", "rack"} & set(options.scenarios):
                measurement.limit_rate()
            if name == "start" or name in options.scenarios:
                results[name] = {"scenario": name} | measurement.run_scenario(scenario)
                progress(results[name])
        return results


# ---- real processes with the catalog of the simulation ----

SIMULATED_CONTROLS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
NEW_DNS, NEW_NGINX = "10.250.0.1", "10.250.0.2"


def peak_mib(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        return int(re.search(r"VmHWM:\s+(\d+)", file.read())[1]) / 1024


def measure_exported_catalog(directory, hosts):
    """Starts real control nodes on the data directories that the simulation has exported, and lets a real DNS server and
    a real nginx load the catalog from them. The simulated hosts do not respond, and remain members only because of
    `unresponsive_grace`. Returns the private and the peak memory of each kind of node."""
    with contextlib.ExitStack() as stack:
        for address in [*SIMULATED_CONTROLS, NEW_DNS, NEW_NGINX]:
            subprocess.run(["ip", "address", "replace", f"{address}/32", "dev", "lo"], check=True)
        system = Hivemind(stack, None, SIMULATED_CONTROLS)
        for path in directory.iterdir():
            path.rename(system.disk / path.name)
        for number in range(len(SIMULATED_CONTROLS)):
            system.start_server(number, "control", ", unresponsive_grace: 10m")
        system.leader()
        system.create_token("dns", "dns")
        system.write_config("new-dns", NEW_DNS, "dns", f"token_file: {system.memory}/dns.token\n")
        dns = system.start_node("new-dns")
        until("the DNS server has the catalog", lambda: system.status("new-dns").get("dns.complete") == "yes", TIMEOUT_S)
        system.start_nginx(NEW_NGINX)
        until("nginx has the first routes", lambda: system.routing_table(NEW_NGINX), TIMEOUT_S)
        time.sleep(15)
        table = system.routing_table(NEW_NGINX)
        instances, names = sum(map(len, table.values())), int(system.status("new-dns")["dns.names"])
        if instances != hosts * SERVICES or names < hosts + 2 * len(table):
            raise Failed(f"the exported catalog is incomplete: {instances} instances in nginx, {names} names in DNS")
        figures = {"scenario": "memory", "disk_mib": max(directory_mib(system.disk / name) for name in system.SERVER_NAMES),
                   "dns_disk_mib": directory_mib(system.disk / "new-dns"),
                   "nginx_disk_mib": directory_mib(system.memory / "edge")}
        for kind, pids in {"control": [server.pid for server in system.servers.values()], "dns": [dns.pid],
                           "nginx": [system.nginx_pid]}.items():
            figures[f"{kind}_mib"] = max(memory_kib(pid)[0] for pid in pids) / 1024
            figures[f"{kind}_peak_mib"] = max(map(peak_mib, pids))
        return figures
