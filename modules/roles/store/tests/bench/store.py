"""Compares the store with Redis, whose writes wait for a replica, and with etcd: three nodes of each on this machine,
with their data on the same disk. Rounds alternate; the result is the median of the rounds."""

import argparse
import contextlib
import json
import os
import pathlib
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time


BUILD = pathlib.Path("build").resolve()
os.environ.setdefault("HIVEMIND_BUILD", str(BUILD))

import namespaces
import store_cluster as store
from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, until
from demo import Failed
from figures import Figures, percentile
from peer_etcd import Etcd
from peer_redis import Redis
from processes import busy_percent, memory_kib

# Workload: (clients, goals). Goals are multiples of etcd's result, because etcd also keeps its indexes on disk.
# Redis only appends to a log, and keeps its data in memory.
MEASURES = {"1 writer": (1, {"p50": 1.0}), "64 writers": (64, {"rate": 1.0})}
VALUE_BYTES = 200
FOLLOWED = 200
CHANGES = 10000
PARTITIONS = 3
CUT_S = 8  # minimum duration of each partition
FOLLOWERS = 1000
REDIS_SETTINGS = "Redis has `appendonly yes` and `appendfsync always`, and writes no snapshots."


def progress(text):
    print(f"-- {text}", file=sys.stderr, flush=True)


class Hivemind:
    name = "hivemind"

    def __init__(self, stack):
        self.generator = BUILD / "tests" / "bench" / "load_log"
        self.cluster = stack.enter_context(Cluster())
        self.ports = free_ports(3)

    def bring_up(self):
        self.nodes = store.three(self.cluster, http=self.ports)
        store.run(self.nodes[0], "create", "bench")
        until("the dataset accepts writes", lambda: "saved on" in self.nodes[0].cli("store set", "bench", "a", "x=1").stdout)

    def targets(self, _):
        return [self.nodes[0].socket]

    def pids(self):
        return [node.process.pid for node in self.nodes]


def load(side, clients, seconds, run):
    verb = getattr(side, "verb", "put" if side.name == "etcd" else "set")
    connections = clients if isinstance(side, Redis) else min(clients, 4)
    done = subprocess.run([side.generator, verb, "--clients", str(clients), "--connections", str(connections), "--seconds",
                           str(seconds), "--bytes", str(VALUE_BYTES), "--run", run, *map(str, side.targets(verb))],
                          stdout=subprocess.PIPE, text=True, check=False)
    found = json.loads(done.stdout) if done.returncode == 0 else {}
    if not found or found["failures"]:
        raise Failed(f"{side.name}: the load generator failed (exit status {done.returncode}, "
                     f"failed requests: {found.get('failures', 'unknown')})")
    return found


def writes(sides, figures, options):
    results = {(side.name, name): [] for side in sides for name in MEASURES}
    for number in range(options.rounds):
        for name, (clients, _) in MEASURES.items():
            for side in sides:
                progress(f"round {number + 1} of {options.rounds}, {side.name}: {name}")
                results[side.name, name].append(load(side, clients, options.seconds, f"round-{number}"))
    for name, (_, goals) in MEASURES.items():
        for what, key, unit, scale in (("rate", "rate", "/s", 1), ("p50", "p50_us", "ms", 1e-3),
                                       ("p99", "p99_us", "ms", 1e-3)):
            ours, *peers = [percentile([one[key] for one in results[side.name, name]], 50) * scale for side in sides]
            for side, peer in zip(sides[1:], peers):
                figures.add(f"{name}: {what}", ours, unit, None, side.name, peer,
                            goals.get(what) if side.name == "etcd" else None, what == "rate")


def follow(side, figures):
    """Measures the time from a write on one replica until a watcher on another replica receives the write."""
    stream, took = store.Stream(side.ports[1], "/bench?prefix=followed"), []
    while stream.next() != "live":
        pass
    for number in range(FOLLOWED):
        start = time.monotonic()
        store.http_request(side.ports[0], "PUT", "/bench/followed", {"x": number})
        while stream.next()[1] != {"x": number}:
            pass
        took.append((time.monotonic() - start) * 1000)
    stream.answer.close()
    for percent, goal in ((50, 2), (99, 10)):
        figures.add(f"write to watcher on another replica, p{percent}", percentile(took, percent), "ms", goal)


def has(node, key):
    """Looks up a key in the node's database file. Polling with a command would use too much CPU time."""
    file, = (node.data / "store").glob("*.db")
    with contextlib.closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as db:
        return db.execute("SELECT 1 FROM kept WHERE key = ?", (key,)).fetchone()


def partition(figures):
    namespaces.enter()
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(3)
        stack.callback(net.close)
        nodes, took = store.three(cluster, net), []
        store.run(nodes[0], "create", "blog")
        until("all replicas have the dataset", lambda: "of 3" in nodes[0].cli("store set", "blog", "a", "x=1").stdout
              and all(store.row(node, "a") for node in nodes))
        for number in range(PARTITIONS):
            progress(f"partition {number + 1} of {PARTITIONS}")
            net.cut([(0, 2), (1, 2), (2, 0), (2, 1)])
            end = time.monotonic() + CUT_S
            for node in nodes[0], nodes[2]:
                lines = "".join(json.dumps({"put": f"{node.name}-{number}-{i}", "row": {"i": i}}) + "\n"
                                for i in range(CHANGES))
                subprocess.run([*node.inside, HIVEMIND, "store", "import", "blog", "--socket", node.socket], input=lines,
                               text=True, env=ENVIRONMENT, check=True, stdout=subprocess.DEVNULL)
            last = [f"{node.name}-{number}-{CHANGES - 1}" for node in (nodes[0], nodes[2])]
            until("the partition time has passed", lambda end=end: time.monotonic() > end)
            net.heal()
            start = time.monotonic()
            until("all replicas have the last writes", lambda last=last: all(has(node, key) for node in nodes for key in last))
            took.append(time.monotonic() - start)
            until("all replicas are identical", lambda: len({tuple(store.exported(node)) for node in nodes}) == 1)
        figures.add(f"convergence after a partition, {CHANGES} changes per side", percentile(took, 50), "s", 1)


def delay(figures):
    done = subprocess.run([BUILD / "tests" / "bench" / "store_delay"], stdout=subprocess.PIPE, check=True)
    for percent, goal in (("p50", None), ("p99", 0.5)):
        figures.add(f"simulated delay, 15 replicas, 100 ms links, 1% loss, {percent}",
                    json.loads(done.stdout)[percent] / 1000, "s", goal)


def memory(side, figures, fresh, rows):
    grown = max(memory_kib(pid)[0] for pid in side.pids())
    node = side.nodes[2]
    progress(f"{rows} rows")
    with subprocess.Popen([HIVEMIND, "store", "import", "bench", "--socket", node.socket], stdin=subprocess.PIPE, text=True,
                          env=ENVIRONMENT, stdout=subprocess.DEVNULL) as importer:
        for i in range(rows):
            importer.stdin.write(f'{{"put": "row-{i}", "row": {{"i": {i}}}}}\n')
    full = memory_kib(node.process.pid)[0]
    figures.add("private memory of an idle store node", fresh / 1024, "MiB", 3)
    figures.add("private memory after the write workloads", grown / 1024, "MiB")
    figures.add(f"private memory with {rows} rows", full / 1024, "MiB", 16)
    streams = []
    for count in (1, FOLLOWERS):  # the first stream allocates the state that all streams share
        streams += [store.Stream(side.ports[2], "/bench?prefix=none") for _ in range(count)]
        assert all(stream.next() == "live" for stream in streams[-count:])
        full, before = memory_kib(node.process.pid)[0], full
    figures.add("private memory per idle watcher", (full - before) / FOLLOWERS, "KiB", 8)


def main():
    parser = argparse.ArgumentParser(prog="bench store", description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    parser.add_argument("--rounds", type=int, default=3, help="number of rounds")
    parser.add_argument("--seconds", type=float, default=2, help="measured duration of each workload")
    parser.add_argument("--rows", type=int, default=1000000, help="number of rows for the memory measurement")
    parser.add_argument("--redis", metavar="PROGRAM", help="also measure this redis-server (7.2 or later), waiting until "
                        "each write is on two disks; Redis confirms this to a single writer only once per second")
    options = parser.parse_args()
    namespaces.enter()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    tempfile.tempdir = tempfile.mkdtemp(prefix="bench-store-", dir=BUILD)
    figures, busy, sides = Figures(REDIS_SETTINGS), busy_percent(), []
    try:
        with contextlib.ExitStack() as stack:
            location = pathlib.Path(tempfile.tempdir)
            sides = [Hivemind(stack), Redis(location, BUILD), Etcd(location, BUILD)]
            if options.redis:
                sides.append(Redis(location, BUILD, options.redis))
            for side in sides:
                side.bring_up()
                if side is not sides[0]:
                    stack.callback(side.stop)
            fresh = max(memory_kib(pid)[0] for pid in sides[0].pids())
            writes(sides, figures, options)
            follow(sides[0], figures)
            memory(sides[0], figures, fresh, options.rows)
        partition(figures)
        delay(figures)
    except (Failed, OSError, AssertionError, subprocess.SubprocessError) as failed:
        print(f"bench store: measurement failed: {failed}", file=sys.stderr)
        return 1
    finally:
        shutil.rmtree(tempfile.tempdir, ignore_errors=True)
    print(figures.table())
    print(f"""
{os.cpu_count()} CPUs, {busy:.0f}% busy before the run. Values are {VALUE_BYTES} bytes. Each client has one request in flight.
Hivemind and etcd (default configuration) acknowledge a write when two of three nodes have it on disk.
Redis runs SET and then WAIT for one replica, with `appendfsync always` on all three processes. A Redis replica
acknowledges a write as soon as it has the write in memory.""")
    if options.json:
        figures.write(options.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
