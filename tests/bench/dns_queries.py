"""Measures the CPU time of a DNS query, for Hivemind, for other servers with the same zone, and for an echo
server that performs no lookup. Also measures the latency and rate of changes. Everything runs on this machine."""

import argparse
import collections
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

import cluster as system
import dns_changes
from cluster import free_ports, until
from commands import Refused
from demo import Failed
from dns_peers import PEERS, TAKE_UPDATES, write_zone
from figures import Figures, percentile
from processes import busy_percent, cpu_seconds

SERVER_CPU, LOAD_CPU = "0", "1"
FILTERS = "[{acl: {allow: [127.0.0.0/8]}}, {cookies: {}}]"
OURS, CHANGING = "hivemind", "hivemind with changes"
CHANGES = 10000  # names per second
SETTINGS = ("Queries: every server has one worker thread. Hivemind's server runs without a cluster (dns_serve.c).",
            "Updates: Hivemind has `threads: 1`, and accepts updates with a TSIG key.",
            "NSD and BIND send minimal responses. BIND has recursion and RRset ordering off. Knot does not rewrite its zone file.")


def progress(text):
    print(f"-- {text}", file=sys.stderr, flush=True)


def on_cpu(cpu, *command):
    return ["taskset", "-c", cpu, *map(str, command)]


class Server:
    """A server and the processes that it starts."""

    def __init__(self, name, port, command, log):
        self.name, self.port = name, port  # the name is the column heading
        self.process = subprocess.Popen(on_cpu(SERVER_CPU, *command), stdin=subprocess.PIPE, stdout=log, stderr=log,
                                        start_new_session=True)

    def pids(self):
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                if os.getsid(int(pid)) == self.process.pid:
                    found.append(pid)
            except ProcessLookupError:
                pass
        return found

    def stop(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Bench:
    def __init__(self, build, directory, options):
        self.programs = build / "tests" / "bench"
        self.directory, self.options = directory, options
        self.rows = []  # of queries
        self.figures = Figures(*SETTINGS)  # of changes

    def load(self, server, over, names, seconds, *more):
        """Returns the number of responses, and the number of responses without a record."""
        done = subprocess.run(on_cpu(LOAD_CPU, self.programs / "dns_load", over, server.port, names, seconds, *more),
                              check=True, capture_output=True, text=True)
        return [int(word) for word in done.stdout.split()]

    def start(self, names, peers):
        """Starts the echo server, Hivemind (plain, with filters, and with changes) and the peers."""
        directory = self.directory / str(names)
        directory.mkdir()
        write_zone(directory / "zone", names)
        serve = self.programs / "dns_serve"
        commands = [("echo", lambda port: [self.programs / "dns_echo", port]),
                    (OURS, lambda port: [serve, port, names]),
                    (OURS, lambda port: [serve, port, names, FILTERS]),
                    (CHANGING, lambda port: [serve, port, names, "[]", CHANGES])]
        for name in peers:
            (directory / name).mkdir()
            commands.append((name, lambda port, name=name: PEERS[name](directory / name, port)))
        with (directory / "log").open("w") as log:
            return [Server(name, port, command(port), log)
                    for (name, command), port in zip(commands, free_ports(len(commands)))]

    def answers(self, server, names):
        assert server.process.poll() is None, f"{server.name} exited with {server.process.returncode}"
        count, empty = self.load(server, "udp", names, 0.05)
        return count and (server.name == "echo" or not empty)

    def measure(self, what, servers, over, names, *more, thread=None):
        """Returns the CPU time of a query for each server, in nanoseconds."""
        spent = {server.name: [] for server in servers}
        for number in range(self.options.rounds):
            progress(f"{what}: round {number + 1} of {self.options.rounds}")
            for server in servers:
                pids = server.pids()
                before = cpu_seconds(pids, thread)
                count, empty = self.load(server, over, names, self.options.seconds, *more)
                assert server.name == "echo" or not empty, f"{server.name} has no records in {empty} answers"
                if count:  # on a busy machine, the server may not run during a short round
                    spent[server.name].append(1e9 * (cpu_seconds(pids, thread) - before) / count)
        silent = [name for name, values in spent.items() if not values]
        assert not silent, f"no answers over {over} from {', '.join(silent)}"
        return {name: round(percentile(values, 50)) for name, values in spent.items()}

    def compare(self, what, servers, over, names, base, goal, *more):
        """Adds a row. `goal` is a multiple of the CPU time of the server `base`."""
        self.rows.append({"name": what, "base": base, "goal": goal, "ns": self.measure(what, servers, over, names, *more)})

    def run(self, peers):
        for names, title in ((1000, "1,000 names"), (50000, "100,000 records")):
            servers = self.start(names, peers)
            try:
                for server in servers:
                    until(f"{server.name} answers", lambda s=server: self.answers(s, names), 60)
                echo, plain, filtered, changing, *others = servers
                self.compare(f"UDP, {title}", [echo, plain, *others], "udp", names, "echo", 1.10 if names == 1000 else 1.15)
                if names == 1000:
                    self.compare("UDP, acl and cookies", [echo, filtered], "udp", names, "echo", 1.15, "cookies")
                    self.compare(f"TCP, {title}", [plain, *others], "tcp", names, "gdnsd", 1)
                    what = f"CPU per query during {CHANGES} changes per second"
                    took = self.measure(what, [plain, changing], "udp", names, thread="dns-udp")
                    self.figures.add(what, took[CHANGING], "ns", peer="no changes", peer_value=took[OURS], times=1.05)
            except AssertionError:
                print((self.directory / str(names) / "log").read_text()[-3000:], file=sys.stderr)
                raise
            finally:
                for server in servers:
                    server.stop()

    def changes(self, peers):
        """Measures the latency and the rate of changes. Each round starts new servers, because the zone grows."""
        peers = [name for name in peers if name in TAKE_UPDATES]
        latencies, rates = collections.defaultdict(list), collections.defaultdict(list)
        for number in range(self.options.rounds):
            progress(f"dynamic updates: round {number + 1} of {self.options.rounds}")
            for name in [OURS, *peers]:
                took, rate = dns_changes.of_updated_node() if name == OURS else self.changes_of(name, number)
                latencies[name] += took
                rates[name].append(rate)
        latency = {name: percentile(values, 50) for name, values in latencies.items()}
        rate = {name: percentile(values, 50) for name, values in rates.items()}
        synced = percentile(dns_changes.syncs(self.directory), 50)
        for what, value in ("`dns add`", percentile(dns_changes.of_node(), 50)), ("UPDATE", latency[OURS]):
            self.figures.add(f"{what} to DNS answer, p50", value, "ms", peer="one disk sync", peer_value=synced)
        for name in peers:
            self.figures.add("UPDATE to DNS answer, p50", latency[OURS], "ms", peer=name, peer_value=latency[name])
            self.figures.add("single-record updates", rate[OURS], "/s", peer=name, peer_value=rate[name])
        if not peers:
            self.figures.add("single-record updates", rate[OURS], "/s")
        self.figures.add("UPDATE to DNS answer on 5 servers, p99", percentile(dns_changes.of_updated_nodes(5), 99), "ms", 10)

    def changes_of(self, name, number):
        directory = self.directory / f"changes-{number}" / name
        directory.mkdir(parents=True)
        write_zone(directory.parent / "zone", 1)
        port = free_ports(1)[0]
        with (directory / "log").open("w") as log:
            server = Server(name, port, PEERS[name](directory, port), log)
        try:
            until(f"{name} answers", lambda: self.answers(server, 1), 60)
            return dns_changes.of_peer(port), dns_changes.measure_update_rate(port)
        finally:
            server.stop()

    def write(self, path):
        """Writes all figures, with a row for each comparison of a query's CPU time."""
        figures = Figures()
        for row in self.rows:
            for peer in (name for name in row["ns"] if name != OURS):
                figures.add(f"CPU per query, {row['name']}", row["ns"][OURS], "ns", peer=peer, peer_value=row["ns"][peer],
                            times=row["goal"] if peer == row["base"] else None)
        figures.rows += self.figures.rows
        figures.write(path)

    def table(self, peers):
        columns = ["echo", OURS, *peers]
        lines = [["CPU per query", *columns, "goal", "met"]]
        for row in self.rows:
            base = row["ns"].get(row["base"])
            cells = [f"{row['ns'][name]} ns" + (f" {row['ns'][name] / base:.2f}" if base else "") if name in row["ns"] else ""
                     for name in columns]
            met = ("yes" if row["ns"][OURS] <= row["goal"] * base else "NO") if base else ""
            lines.append([row["name"], *cells, f"{row['goal']:.2f}", met])
        widths = [max(map(len, column)) for column in zip(*lines)]
        return "\n".join("  ".join(cell.ljust(width) for cell, width in zip(line, widths)).rstrip() for line in lines)


def main():
    parser = argparse.ArgumentParser(prog="bench dns", description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the figures to this file")
    parser.add_argument("--seconds", type=float, default=0.5, help="the duration of each server's load in a round")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--build", default="build", help="the build directory")
    options = parser.parse_args()
    if os.cpu_count() < 2:
        print("bench dns: needs two processors, one for the server and one for its client", file=sys.stderr)
        return 2
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    os.environ["PATH"] += ":/usr/sbin"
    peers = [name for name in PEERS if shutil.which(name)]
    missing = [name for name in PEERS if name not in peers]
    busy = busy_percent()
    system.HIVEMIND = pathlib.Path(options.build).resolve() / "bin" / "hivemind"
    with tempfile.TemporaryDirectory(prefix="hm-bench-") as directory:
        bench = Bench(pathlib.Path(options.build).resolve(), pathlib.Path(directory), options)
        try:
            bench.run(peers)
            bench.changes(peers)
        except (AssertionError, Failed, Refused, OSError, subprocess.SubprocessError) as failed:
            print(f"bench dns: could not measure: {failed}", file=sys.stderr)
            return 1
    print(bench.table(peers), bench.figures.table(), sep="\n\n")
    if missing:
        print(f"\nnot measured, because not installed: {', '.join(missing)}")
    print(f"""
{os.cpu_count()} processors, {busy:.0f}% busy before the run. Figures are medians of {options.rounds} rounds, in which the servers alternate.
Queries: the server and the client use one processor each. CPU time includes all threads of the server, in user and
kernel mode. The second number is the ratio to the echo server (UDP) or to gdnsd (TCP).
Changes: each change adds one record, which is on disk before DNS returns it. Hivemind may use both
processors. The peers are bound to one processor, on which Knot is faster than on two. Only Hivemind's updates are
signed with TSIG, because Hivemind refuses unsigned updates. Knot answers one update in about 10 ms, and its rate hardly
depends on the speed of the machine.""")
    if options.json:
        bench.write(options.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
