"""Compares the replicated log with etcd: three nodes of each on this machine, with their data on the same disk,
and clients that are connected to the leader. Rounds alternate between the two; the result is the median of the
rounds."""

import argparse
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from demo import Failed
from figures import Figures, percentile
from own_log import Hivemind
from peer_etcd import Etcd
from processes import busy_percent, cpu_seconds, worst_mib

NAMES_MEASURE = "name registration, 64 clients"
RUNNING = "p99 excluding VM pauses"
# Workload: (Hivemind's operation, etcd's operation, clients, goals). Goals are multiples of etcd's result, because the
# absolute values depend on the machine.
MEASURES = {
    "1 writer": ("append", "put", 1, {"p50": 0.45}),
    "64 writers": ("append", "put", 64, {"rate": 7}),
    "256 writers": ("append", "put", 256, {"rate": 9, "p99": 0.07, RUNNING: 0.07}),
    NAMES_MEASURE: ("register", "create", 64, {"rate": 10}),
    "linearizable read, 64 clients": ("read", "get", 64, {"rate": 13}),
}
GAP_VERBS = ("append", "put")
GAP_GOAL_S = 0.15
PRIVATE_GOAL_MIB = 8
# Clients share a few connections. etcd is equally fast with 1 to 8 connections, and a third slower with one connection
# per client.
CONNECTIONS = 4
WARM_UP_S = 0.5
GAP_SECONDS = 5
KILL_AFTER_S = 1.0
PROBE_SECONDS = 1.0
VALUE_BYTES = 200


def progress(text):
    print(f"-- {text}", file=sys.stderr, flush=True)


# ---- load ----

def command_of(side, verb, clients, seconds, run, *more):
    return [side.generator, verb, "--clients", str(clients),
            "--connections", str(min(clients, CONNECTIONS)), "--warm-up", str(WARM_UP_S),
            "--seconds", str(seconds), "--bytes", str(VALUE_BYTES), "--run", run, *more,
            *side.targets(verb)]


def outcome(side, done, output):
    if done.returncode:
        raise Failed(f"{side.name}: {pathlib.Path(done.args[0]).name} exited with status {done.returncode}")
    found = json.loads(output)
    if found["failures"]:
        raise Failed(f"{side.name}: {found['failures']} of {found['all_answers']} requests failed")
    return found


def load(side, verb, clients, seconds, run):
    """Runs the load generator. Returns its results, with the total CPU time of all nodes per response."""
    command = command_of(side, verb, clients, seconds, run)
    before = cpu_seconds(side.pids())
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    spent = cpu_seconds(side.pids()) - before
    found = outcome(side, done, done.stdout)
    found["cpu_us"] = spent * 1e6 / found["all_answers"]
    found["client_percent"] = found["client_cpu_s"] * 100 / (seconds + WARM_UP_S)
    found["still_percent"] = found["still_ms"] / 10 / seconds
    return found


def gap(side, verb, run):
    """Kills the leader, and returns the longest time in seconds that a single writer gets no response."""
    command = command_of(side, verb, 1, GAP_SECONDS, run, "--failover")
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as writer:
        time.sleep(WARM_UP_S + KILL_AFTER_S)
        dead = side.kill_leader()
        output, _ = writer.communicate()
    found = outcome(side, subprocess.CompletedProcess(command, writer.returncode), output)
    side.start(dead)
    side.settled()
    return found["gap_ms"] / 1000


# ---- disk baseline ----

def probe(directory, is_append):
    """Returns the writes per second, each followed by fdatasync, when appending to a file or overwriting it."""
    path = directory / "probe"
    value, count = b"p" * VALUE_BYTES, 0
    file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC, 0o600)
    if not is_append:
        os.pwrite(file, bytes(8 << 20), 0)
    os.fsync(file)
    start = time.monotonic()
    while time.monotonic() - start < PROBE_SECONDS:
        os.pwrite(file, value, count * VALUE_BYTES % (8 << 20))
        os.fdatasync(file)
        count += 1
    took = time.monotonic() - start
    os.close(file)
    path.unlink()
    return count / took


# ---- rows ----

def median(results, key):
    return percentile([one[key] for one in results], 50) if results else None


def add_measure(figures, name, goals, ours, peers):
    def add(what, key, unit, scale=1.0, more=False):
        value, peer = median(ours, key), median(peers, key)
        figures.add(f"{name}: {what}", None if value is None else value * scale, unit, None, "etcd",
                    peer * scale, goals.get(what), more)
    add("rate", "rate", "/s", more=True)
    add("p50", "p50_us", "ms", 1e-3)
    add("p99", "p99_us", "ms", 1e-3)
    if RUNNING in goals:
        add(RUNNING, "running_p99_us", "ms", 1e-3)
    add("CPU per operation, all nodes", "cpu_us", "us")


def throughput(sides, figures, options):
    results = {name: ([], []) for name in MEASURES}
    before_names = None
    for number in range(options.rounds):
        for name, (*verbs, clients, _) in MEASURES.items():
            if name == NAMES_MEASURE and before_names is None:
                before_names = memory(sides, figures, "after appends only", PRIVATE_GOAL_MIB)
            for side, verb, found in zip(sides, verbs, results[name]):
                if verb:
                    progress(f"round {number + 1} of {options.rounds}, {side.name}: {name}")
                    found.append(load(side, verb, clients, options.seconds, f"round-{number}"))
    for name, (*_, goals) in MEASURES.items():
        add_measure(figures, name, goals, *results[name])
    grown = memory(sides, figures, "after all workloads", PRIVATE_GOAL_MIB) - before_names
    names = sum(one["all_answers"] for one in results[NAMES_MEASURE][0])
    figures.add(f"memory growth per name ({names} names)", grown * (1 << 20) / names, "B")
    return [[max(one[key] for found in results.values() for one in found[i])
             for key in ("client_percent", "still_percent")] for i in (0, 1)]


def memory(sides, figures, when, goal=None):
    """Adds the memory rows. Returns Hivemind's private memory in MiB."""
    ours, peers = (worst_mib(side.pids()) for side in sides)
    for what, here, theirs in zip(("private memory", "PSS"), ours, peers):
        figures.add(f"{what} per node, {when}", here, "MiB", goal if what != "PSS" else None, "etcd",
                    theirs)
    return ours[0]


def gaps(sides, figures, rounds):
    found = ([], [])
    for number in range(rounds):
        for side, verb, took in zip(sides, GAP_VERBS, found):
            if verb:
                progress(f"leader crash {number + 1} of {rounds}, {side.name}")
                took.append(gap(side, verb, f"gap-{number}"))
    for what, percent in (("median", 50), ("max", 100)):
        values = [percentile(took, percent) if took else None for took in found]
        figures.add(f"write outage after a leader crash, {what}", values[0], "s",
                    GAP_GOAL_S if percent == 50 else None, "etcd", values[1])


# ---- main ----

def measure(sides, figures, options):
    progress("starting three Hivemind nodes and three etcd members")
    for side in sides:
        side.bring_up()
    memory(sides, figures, "fresh")
    busiest = throughput(sides, figures, options)
    gaps(sides, figures, options.rounds)
    return busiest


def explain(busy, disk, busiest):
    (used, still), (peer_used, peer_still) = busiest
    return f"""
{os.cpu_count()} CPUs, {busy:.0f}% busy before the run. All nodes and clients run on this machine and use loopback.
Values are {VALUE_BYTES} bytes. Each client has one request in flight; the clients share up to {CONNECTIONS} connections to the leader.
etcd is Debian's build with its default configuration. The cluster that is not being measured keeps running, idle.
etcd also updates an index on disk, whereas the log only appends. `bench store` compares the same work.
The load generator used at most {used:.0f}% of one CPU with Hivemind, and {peer_used:.0f}% with etcd.
VM pauses, in which the hypervisor did not run this machine, took at most {still:.0f}% of a round with Hivemind,
and {peer_still:.0f}% with etcd.
Disk baseline with one writer: {disk[0]:.0f} appends/s and {disk[1]:.0f} overwrites/s, each followed by fdatasync.
After a leader crash, the writer tries the next node after a 20 ms timeout, or immediately after an error.
In the name registration workload, each client registers all of its names with the same {VALUE_BYTES}-byte owner."""


def main():
    parser = argparse.ArgumentParser(prog="bench log", description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    parser.add_argument("--rounds", type=int, default=3, help="number of rounds")
    parser.add_argument("--seconds", type=float, default=2, help="measured duration of each workload")
    parser.add_argument("--build", default="build", help="build directory; the data directories are created in it")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    build = pathlib.Path(options.build).resolve()
    figures, busy = Figures(), busy_percent()
    directory = pathlib.Path(tempfile.mkdtemp(prefix="bench-log-", dir=build))
    sides = []
    try:
        disk = [probe(directory, is_append) for is_append in (True, False)]
        sides.append(Hivemind(directory, build))
        sides.append(Etcd(directory, build))
        busiest = measure(sides, figures, options)
    except (Failed, OSError, subprocess.SubprocessError) as failed:
        print(f"bench log: measurement failed: {failed}", file=sys.stderr)
        return 1
    finally:
        for side in sides:
            side.stop()
        shutil.rmtree(directory, ignore_errors=True)
    print(figures.table())
    print(explain(busy, disk, busiest))
    if options.json:
        figures.write(options.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
