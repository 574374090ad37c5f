"""Measures how quickly the demo cluster reacts to a service change, a host failure and a leader crash, and the idle
cost of its nodes. Compares with Serf where possible. Everything runs on this machine, so the times include no network
latency. The client polls continuously and occupies one CPU."""

import argparse
import contextlib
import http.client
import json
import os
import signal
import sys
import time

import peer_serf
from polling_clients import A, SRV, Dns, Http, race
from commands import Control, Refused
from demo import CONTROLS, SERVERS, Cluster, Failed, until
from figures import Figures, percentile
from processes import busy_percent, worst_mib
from traffic import bytes_by_pid

ANNOUNCER, VICTIM, CHECKER = "bench-1", "bench-2", "web-1"
ADDRESSES = {ANNOUNCER: "41", VICTIM: "42"}
BACKEND_PORT = 7001
ROUTES = {"bench": 8081, "victim": 8082}  # service -> the nginx port that proxies to the service
VHOST = "vhost.demo.test"
WARM_UP = 20
IDLE_SECONDS = 10

HOST = """name: {name}
key_file: {dir}/cluster.key
token_file: {dir}/host.token
data_dir: {dir}/{name}
socket: {dir}/{host}.sock
advertise: {address}
join: [{net}1, {net}2, {net}3]
roles: [host]
"""

# The backend is nginx itself, so that it outlives its host's node and costs next to nothing.
ROUTE = """
    upstream {service} {{ hivemind service={service}; keepalive 16; }}
    server {{
        listen {net}21:{port};
        proxy_http_version 1.1;
        proxy_set_header Connection "";
        location / {{ proxy_pass http://{service}; }}
    }}
"""
BACKEND = """
    server {{ listen {address}:{port}; return 200 "here\\n"; }}
"""


def progress(text):
    print(f"-- {text}", file=sys.stderr, flush=True)


class Bench(Cluster):
    """The demo cluster with two additional hosts, which have no configured health checks. The control nodes have no other
    role, because the goal for their memory applies to the role `control` alone."""

    def __init__(self, build):
        super().__init__(build)
        for host in ADDRESSES:
            self.configure(host, host)
        for node in CONTROLS:
            self.remove_other_roles(node)
        conf = self.dir / "nginx.conf"
        own = "\n    keepalive_requests 100000000;"
        own += "".join(BACKEND.format(address=self.address(host), port=BACKEND_PORT)
                      for host in ADDRESSES)
        own += "".join(ROUTE.format(service=service, net=self.net, port=port)
                       for service, port in ROUTES.items())
        conf.write_text(conf.read_text().replace("http {", "http {" + own, 1))

    def remove_other_roles(self, control):
        path = self.dir / f"{control}.yaml"
        lines = [line for line in path.read_text().splitlines() if not line.startswith(("roles:", "http:"))]
        path.write_text("\n".join([*lines, "roles: [control]", ""]))

    def configure(self, host, name):
        """Writes the host's configuration, with the node name `name` and a data directory for that name."""
        text = HOST.format(host=host, name=name, dir=self.dir, net=self.net, address=self.address(host))
        text += f"services:\n  - name: shared\n    port: {BACKEND_PORT}\n"
        if host == VICTIM:
            text += f"  - name: victim\n    port: {BACKEND_PORT}\n"
        (self.dir / f"{host}.yaml").write_text(text)

    def address(self, host):
        return self.net + ADDRESSES[host]

    def bring_up(self):
        for node in [*CONTROLS, *SERVERS, *ADDRESSES]:
            self.start(node)
        self.start_nginx()
        if not self.nginx:
            raise Failed("nginx or the Hivemind nginx module was not found")
        self.settled()

    def settled(self):
        """Waits until the cluster has three voters and a leader, and all nodes are healthy."""
        until("three voters", lambda: self.voters() == 3)
        until("a leader", self.leader)
        for node in [*CONTROLS, *SERVERS, *ADDRESSES]:
            until(f"{node} is healthy",
                  lambda n=node: self.cli(n, "status", check=False).returncode == 0)

    def dns_client(self, server, name, kind):
        return Dns(self.net + ("11" if server == "dns-1" else "12"), 5353, name, kind)

    def count_passing(self, service):
        with contextlib.closing(http.client.HTTPConnection(self.net + "21", 8080, timeout=30)) as connection:
            connection.request("GET", "/hivemind")
            return next(one["passing"] for one in json.load(connection.getresponse())["services"] if one["name"] == service)

    def http_client(self, service):
        return Http(self.net + "21", ROUTES[service], service)


# ---- service changes ----

def announcements(cluster, figures, changes):
    """Registers and deregisters a service. Each change starts after the previous change is served everywhere."""
    control = Control(cluster.dir / f"{ANNOUNCER}.sock")
    servers = {server: cluster.dns_client(server, "_bench._tcp.demo.test", SRV)
               for server in SERVERS}
    routes = {"nginx": cluster.http_client("bench"),
              "nginx, virtual host": Http(cluster.net + "21", 8080, VHOST)}
    here = {s: lambda c=c: BACKEND_PORT in c.query() for s, c in servers.items()}
    here.update({r: lambda c=c: c.query() == 200 for r, c in routes.items()})
    gone = {s: lambda c=c: not c.query() for s, c in servers.items()}
    gone.update({r: lambda c=c: c.query() != 200 for r, c in routes.items()})
    came, went, reported, turns, query_time = {w: [] for w in here}, {w: [] for w in gone}, [], 0, 0.0
    for number in range(changes + WARM_UP):
        start = time.monotonic()
        control.announce("bench", BACKEND_PORT, VHOST)
        took, some = race(here, start)
        control.reported()
        output = time.monotonic() - start
        start = time.monotonic()
        control.withdraw("bench")
        left, _ = race(gone, start)
        control.reported()
        if number < WARM_UP:
            continue
        turns, query_time = turns + some, query_time + max(took.values())
        reported.append(output * 1000)
        for what in here:
            came[what].append(took[what] * 1000)
            went[what].append(left[what] * 1000)
    for client in [control, *servers.values(), *routes.values()]:
        client.close()
    for what, values in came.items():
        figures.add_percentiles(f"registration to {what}", values, "ms", 50)
    figures.add_percentiles("registration to confirmation (committed and served)", reported, "ms")
    for what, values in went.items():
        figures.add_percentiles(f"deregistration to {what}", values, "ms")
    figures.add("polling cycle (mean resolution of the times above)",
                query_time / turns * 1000, "ms")


# ---- node failures ----

class Victim:
    """The host that fails, as seen through DNS and nginx. A new node replaces the host after each failure. At most two
    hosts are removed within 10 s, because a third removal would trigger the removal brake."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.removals = []
        self.watch(VICTIM)

    def watch(self, name):
        self.dns = {}
        for server in SERVERS:
            self.dns[f"{server} A"] = self.cluster.dns_client(server, "victim.demo.test", A)
            self.dns[f"{server} SRV"] = self.cluster.dns_client(server, "_victim._tcp.demo.test", SRV)
            self.dns[f"{server} host"] = self.cluster.dns_client(server, f"{name}.host.demo.test", A)
        self.http = self.cluster.http_client("victim")
        self.here = {what: lambda c=c: bool(c.query()) for what, c in self.dns.items()}
        self.here["nginx"] = lambda: self.http.query() == 200
        self.gone = {what: lambda c=c: not c.query() for what, c in self.dns.items()}
        self.gone["nginx"] = lambda: self.http.query() != 200
        self.shared = {server: self.cluster.dns_client(server, "shared.demo.test", A) for server in SERVERS}
        self.here |= {f"{server} shared": lambda c=c: len(c.query()) == 2 for server, c in self.shared.items()}
        self.left = {f"{server} shared": lambda c=c: len(c.query()) == 1 for server, c in self.shared.items()}
        self.left["nginx shared"] = lambda: self.cluster.count_passing("shared") == 1
        race(self.here, time.monotonic(), pause=0.001)

    def close(self):
        for client in [self.http, *self.dns.values(), *self.shared.values()]:
            client.close()

    def dies(self, number):
        """Sends the signal `number` to the host. Returns the seconds until DNS and nginx avoid its instance that has a healthy
        sibling, and until they have removed the host. A stopped process does not reject packets, like a machine that has lost power."""
        if len(self.removals) > 1:
            time.sleep(max(0, self.removals[-2] + 11 - time.monotonic()))
        start = time.monotonic()
        self.cluster.processes[VICTIM].send_signal(number)
        took, _ = race(self.left | self.gone, start, pause=0.0005)
        self.removals.append(time.monotonic())
        self.cluster.kill(VICTIM)
        self.close()
        name = f"{VICTIM}-{len(self.removals)}"
        self.cluster.configure(VICTIM, name)
        self.cluster.start(VICTIM)
        self.watch(name)
        self.cluster.settled()
        return max(took[what] for what in self.left), max(took[what] for what in self.gone)


def crashes(cluster, serf, figures, rounds):
    victim = Victim(cluster)
    killed, silent, peers = [], [], []
    for number in range(rounds):
        progress(f"host failure {number + 1} of {rounds}")
        killed.append(victim.dies(signal.SIGKILL))
        peers.append(serf.crash())
        silent.append(victim.dies(signal.SIGSTOP))
    victim.close()
    for what, percent in (("median", 50), ("max", 100)):
        peer = percentile(peers, percent)
        for name, times, peer_name in ("Machine failure", silent, "serf (crash)"), ("Daemon crash", killed, "serf"):
            left, removed = (percentile(list(values), percent) for values in zip(*times))
            figures.add(f"{name} until clients leave an instance that has a healthy sibling, {what}", left, "s",
                        2 if percent == 100 else None, peer_name, peer)
            figures.add(f"{name} to removal, {what}", removed, "s", None, peer_name, peer)


def leaders(cluster, figures, rounds):
    took = []
    for number in range(rounds):
        progress(f"leader crash {number + 1} of {rounds}")
        control = Control(cluster.dir / f"{ANNOUNCER}.sock")
        leader = cluster.leader()
        start = time.monotonic()
        cluster.processes[leader].send_signal(signal.SIGKILL)
        control.announce("bench", BACKEND_PORT, VHOST)
        if not control.reported():
            raise Failed("a registration was confirmed without a log index")
        took.append(time.monotonic() - start)
        control.withdraw("bench")
        control.reported()
        control.close()
        cluster.kill(leader)
        cluster.start(leader)
        cluster.settled()
    figures.add("leader crash to next commit, median", percentile(took, 50), "s")
    figures.add("leader crash to next commit, max", max(took), "s", 1)


# ---- idle cost ----

def memory(cluster, figures, when, peer=None):
    for role, nodes, goal in (("host", [ANNOUNCER], 1), ("control", CONTROLS, 4),
                              ("dns", SERVERS, 4), ("host with an HTTP check", [CHECKER], None)):
        if nodes[0] not in cluster.processes:
            continue
        private, pss = worst_mib([cluster.processes[node].pid for node in nodes])
        who = "serf" if peer and role == "host" else None
        figures.add(f"private memory {when}, {role}", private, "MiB", goal, who, peer[0] if who else None)
        figures.add(f"PSS {when}, {role}", pss, "MiB", None, who, peer[1] if who else None)


def traffic(cluster, serf, figures):
    """Adds the idle traffic of each role, compared with a Serf agent."""
    pids = {node: process.pid for node, process in cluster.processes.items()}
    rates = bytes_by_pid([*pids.values(), *serf.pids()], IDLE_SECONDS)
    peer = sum(rates[pid] for pid in serf.pids()) / len(serf.pids())
    for role, nodes in (("host", [ANNOUNCER]), ("dns", SERVERS), ("control", CONTROLS)):
        rate = sum(rates[pids[node]] for node in nodes) / len(nodes)
        figures.add(f"idle traffic, {role}", rate, "B/s", None, "serf",
                    peer)
    figures.add("idle traffic, nginx node and closed connections", rates[None], "B/s")


def idle(cluster, figures, own_network):
    """Measures the cluster without requests or changes. Returns the Serf agents, which `crashes` reuses."""
    progress("idle")
    serf = peer_serf.Serf(5)
    time.sleep(10)
    memory(cluster, figures, "when idle", worst_mib(serf.pids()))
    if own_network:
        traffic(cluster, serf, figures)
    return serf


def idle_afterwards(cluster, figures):
    progress("idle after the workload")
    cluster.start_backend(CHECKER)
    cluster.start(CHECKER)
    until("the health check has passed", lambda: cluster.dns("dns-1") == cluster.addresses(CHECKER))
    time.sleep(5)
    memory(cluster, figures, "after the workload")


# ---- main ----

def measure(cluster, figures, options):
    serf = None
    try:
        progress("starting 3 control nodes, 2 DNS nodes, nginx and 2 hosts")
        cluster.bring_up()
        serf = idle(cluster, figures, options.own_network)
        progress(f"{options.changes} changes")
        announcements(cluster, figures, options.changes)
        crashes(cluster, serf, figures, options.rounds)
        leaders(cluster, figures, options.rounds)
        idle_afterwards(cluster, figures)
    finally:
        if serf:
            serf.stop()


def main():
    parser = argparse.ArgumentParser(prog="bench propagate", description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    parser.add_argument("--changes", type=int, default=1000, help="number of registrations to measure")
    parser.add_argument("--rounds", type=int, default=10, help="number of rounds for each kind of failure")
    parser.add_argument("--build", default="build", help="build directory")
    parser.add_argument("--own-network", action="store_true",
                        help="also measure traffic; requires root and a dedicated network namespace")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    figures = Figures("nginx has no limit on requests per connection, and `keepalive 16` in its upstreams.",
                      "The control nodes have no other role.",
                      "The host with an HTTP check, of which only the memory is measured, checks every 500 ms.")
    busy = busy_percent()
    cluster = Bench(options.build)
    try:
        measure(cluster, figures, options)
    except (Failed, Refused, OSError) as failed:
        print(f"bench propagate: measurement failed: {failed}", file=sys.stderr)
        return 1
    finally:
        cluster.stop()
    print(figures.table())
    print(f"""
{os.cpu_count()} CPUs, {busy:.0f}% busy before the run. All nodes, nginx, Serf and the client run on this machine and use loopback.
Changes are made one at a time. Each is timed from sending the command to the first response that reflects it
(DNS: an SRV query over UDP; nginx: a proxied request). The client polls the servers in turn, without pausing.
A machine failure is SIGSTOP, after which packets get no response. A crash is SIGKILL, after which the kernel rejects packets.
Traffic is the bytes sent per node, including the IP, UDP and TCP headers.
Serf runs 5 agents with the default configuration, timed from SIGKILL until the other 4 agents report the failure.""")
    if options.json:
        figures.write(options.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
