"""Compares a Hivemind cluster with Serf: the time to form the cluster, its idle cost, and the time to detect failures
and deliver events. The nodes are real processes on loopback. `--count N` measures only Hivemind, with N nodes."""

import argparse
import base64
import heapq
import os
import random
import resource
import signal
import statistics
import subprocess
import sys
import time

from demo import Failed
from figures import Figures, percentile
from own_members import FIRST, Hivemind, name_of
from peer_serf import Serf
from processes import busy_percent, cpu_seconds, memory_kib
from traffic import Wire, capture, ports_of
from event_readers import MissingOutput

SIZES = "10,50,100"
COUNT_MAX = 2000
CALM_S, IDLE_S = 10, 15
WARM_UP = 20       # events; after these, redundant gossip links have been pruned
EVENT_S = 5        # an event that has not reached all nodes after this time counts as lost
DATA_BYTES = 400   # event payload; larger than any packet of an idle cluster
STALL_S = 0.6      # `bench stalls` has longer stalls
STALLING_S = 20
SETTINGS = (f"A stall lasts about {STALL_S} s.",
            "One of Hivemind's control nodes is also a DNS server.",
            "Hivemind's nodes have the additional role of tests/bench/reporter.c. Serf's events are sent with -coalesce=false.")

GOALS = {  # (unit, Hivemind's goal); a dictionary limits the goal to certain cluster sizes
    "joined": ("s", {100: 0.5}), "private": ("MiB", 0.7), "pss": ("MiB", 0.7), "idle": ("B/s", 200),
    "lost": ("events", 0), "unmeasured": ("failures", 0),
    "killed": ("s", 0.25), "left": ("s", 2), "false": ("nodes", 0), "event": ("ms", {100: 60}),
    "payloads": ("", {100: 1.1})}
NAMES = {
    "joined": "time until all nodes have joined", "private": "private memory per node", "pss": "PSS per node",
    "idle": "idle traffic per node",
    "idle_first": "idle traffic per initial node (control node)",
    "left": "Machine failure until clients leave an instance that has a healthy sibling, median",
    "left_worst": "Machine failure until clients leave an instance that has a healthy sibling, max",
    "silent": "Machine failure to removal on all nodes, median", "silent_worst": "Machine failure to removal on all nodes, max",
    "killed": "Daemon crash detected by all nodes, median", "killed_worst": "Daemon crash detected by all nodes, max",
    "false": "false removals while a third of the nodes stall",
    "event": "event delivered to all nodes, median", "event_worst": "event delivered to all nodes, max",
    "lost": "events not delivered to all nodes in 5 s",
    "unmeasured": "failure rounds that timed out (excluded above)",
    "payloads": "copies of an event per node"}
UNITS = {"lost": "events", "unmeasured": "failures", "idle_first": "B/s", "killed_worst": "s", "silent": "s", "silent_worst": "s",
         "left_worst": "s", "event_worst": "ms"}


def progress(text):
    print(f"-- {text}", file=sys.stderr, flush=True)


# ---- measurements; `side` is a Hivemind or Serf cluster ----

def join(side, count):
    """Starts the initial nodes and then the other nodes. Returns the seconds from starting the other nodes until every
    node has the full member list, and until the last process was started."""
    new = range(FIRST + 1, count + 1)
    side.start_first()
    start = time.monotonic()
    for number in new:
        side.start(number)
        side.monitor.listen(0)  # drain the pipes, so that no node blocks on its output
    started = time.monotonic() - start
    side.wait_for_members(count, new)
    return time.monotonic() - start, started


def memory(side):
    sizes = [memory_kib(side.monitor.pid(n)) for n in side.numbers() if n > FIRST]
    return [statistics.mean(one[i] for one in sizes) / 1024 for i in (0, 1)]


def idle(side):
    """Returns the bytes per second sent by an ordinary node and by an initial node. Hivemind's initial nodes are the
    control nodes, which also send Raft heartbeats. Requires that nothing else uses the network."""
    first = set().union(*(ports_of(side.monitor.pid(n)) for n in range(1, FIRST + 1)))
    sent, took = capture(IDLE_S)
    by_first = sum(count for port, count in sent.items() if port in first)
    return ((sum(sent.values()) - by_first) / took / (len(side.numbers()) - FIRST),
            by_first / took / FIRST)


def random_text(size):
    return base64.b64encode(random.randbytes(size))[:size].decode()


def events(side, rounds, own_network):
    """Returns the delivery times in milliseconds of the events that reached all nodes, the number of copies of an
    event per node, and the number of events that did not reach all nodes."""
    took, payloads, lost, data = [], [], 0, random_text(DATA_BYTES)
    for number in range(WARM_UP + 2 * rounds):
        timed = number < WARM_UP + rounds  # the remaining rounds count packets
        wire = None if timed or not own_network else Wire(256 << 20)
        side.monitor.forget()
        start = time.monotonic()
        side.emit(f"bench-{number}", data, random.choice(side.numbers()))
        try:
            side.wait_event(f"bench-{number}", EVENT_S)
            if timed and number >= WARM_UP:
                took.append((time.monotonic() - start) * 1000)
        except MissingOutput:
            lost += 1
        side.monitor.listen_for(0.3)  # wait for late copies, and keep consecutive events apart
        if wire:
            payloads.append(sum(size >= DATA_BYTES for _, size in wire.queued()))
            wire.close()
    return took, statistics.median(payloads) / len(side.numbers()) if payloads else None, lost


def dies(side, number, how):
    """Sends the signal `how` to a node, and then restarts the node. Returns the seconds until clients leave a stopped node, and
    until all other nodes have removed the node, or None if the removal or the rejoin timed out. A stopped process does not reject
    packets, like a machine that has lost power."""
    others = [other for other in side.numbers() if other != number]
    is_silent = how == signal.SIGSTOP  # crashes follow each other so quickly that the removal brake would retain their instances
    if is_silent:
        side.announce_with_sibling(number)
    side.monitor.listen_for(random.uniform(1, 2))
    side.monitor.forget()
    start = time.monotonic()
    side.monitor.send(number, how)
    took = None
    try:
        left = None
        if is_silent:
            side.wait_omitted(number, others)
            left = time.monotonic() - start
        side.wait_failed(number, others)
        took = left, time.monotonic() - start
    except MissingOutput as missing_output:
        progress(f"{side.name}: {missing_output}")
    side.monitor.end(number)
    side.monitor.forget()
    side.start(number)
    try:
        side.wait_joined(number, others)
    except MissingOutput as missing_output:
        progress(f"{side.name}: {missing_output}")
        took = None
    return took


def deaths(side, count, rounds, how):
    """Returns a list of each time of `dies`, and the number of rounds that timed out."""
    victims = [FIRST + 1 + i % (count - FIRST) for i in range(rounds)]
    seen = [times for number in victims if (times := dies(side, number, how))]
    return [left for left, _ in seen], [removed for _, removed in seen], rounds - len(seen)


def middle_and_worst(values):
    """Returns the median and the maximum, or (None, None) if there are no values."""
    return (percentile(values, 50), max(values)) if values else (None, None)


def stalls(side):
    """Repeatedly pauses every third node, including one control node. Returns the number of removed nodes."""
    side.monitor.forget()
    end = time.monotonic() + STALLING_S
    turns = [(time.monotonic() + random.uniform(0, 2 * STALL_S), number, False)
             for number in side.numbers() if number % 3 == 0]
    heapq.heapify(turns)
    while turns:
        at, number, stopped = heapq.heappop(turns)
        side.monitor.listen_for(at - time.monotonic())
        side.monitor.send(number, signal.SIGCONT if stopped else signal.SIGSTOP)
        pause = random.uniform(0.7, 1.3) * STALL_S if stopped else STALL_S
        if not stopped or at + pause < end:
            heapq.heappush(turns, (at + pause, number, not stopped))
    side.monitor.listen_for(5)
    return len(side.failed())


# ---- comparison at one cluster size ----

def measure_side(side, count, options, found):
    progress(f"{side.name}, {count} nodes: join")
    found["joined"], _ = join(side, count)
    progress(f"{side.name}, {count} nodes: events")
    took, found["payloads"], found["lost"] = events(side, options.rounds, options.own_network)
    found["event"], found["event_worst"] = middle_and_worst(took)
    progress(f"{side.name}, {count} nodes: idle")
    side.monitor.listen_for(CALM_S)
    found["idle"], found["idle_first"] = idle(side) if options.own_network else (None, None)
    found["private"], found["pss"] = memory(side)
    found["unmeasured"] = 0
    for what, how in (("silent", signal.SIGSTOP), ("killed", signal.SIGKILL)):
        progress(f"{side.name}, {count} nodes: {options.rounds} failures by {how.name}")
        left, took, others = deaths(side, count, options.rounds, how)
        if how == signal.SIGSTOP:
            found["left"], found["left_worst"] = middle_and_worst(left)
        found[what], found[f"{what}_worst"] = middle_and_worst(took)
        found["unmeasured"] += others
    progress(f"{side.name}, {count} nodes: a third of the nodes stall")
    found["false"] = stalls(side)


def measured(side, count, options):
    """Returns the results for one cluster. If Serf times out, returns its partial results instead of failing."""
    found = {}
    try:
        measure_side(side, count, options, found)
    except MissingOutput as missing_output:
        if isinstance(side, Hivemind):
            raise
        progress(f"{side.name}, {count} nodes: {missing_output}")
    finally:
        side.stop()
    return found


def compare(figures, sizes, options):
    found = {}
    for count in sizes:
        own = found[count] = measured(Hivemind(options.build, count), count, options)
        peer = {} if options.alone else measured(Serf(), count, options)
        for key, name in NAMES.items():
            unit, goal = GOALS.get(key, (UNITS.get(key), None))
            goal = goal.get(count) if isinstance(goal, dict) else goal
            if own.get(key) is not None:
                figures.add(f"{count} nodes: {name}", own[key], unit, goal, None if options.alone else "serf",
                            peer.get(key))
    first, last = sizes[0], sizes[-1]
    if first != last and options.own_network:
        figures.add(f"idle traffic per node, {last} nodes relative to {first}",
                    found[last]["idle"] / found[first]["idle"], "times", 1.05)


# ---- one large Hivemind cluster ----

def start_alone_ms(side):
    """Returns the startup time of a process before it contacts the cluster, measured with check-config, which loads
    the configuration and the modules."""
    rounds = 50
    start = time.monotonic()
    for _ in range(rounds):
        side.run("check-config", side.file(FIRST + 1))
    return (time.monotonic() - start) / rounds * 1000


def crowd(figures, side, count, options):
    progress(f"{count} nodes: join")
    alone_ms = start_alone_ms(side)
    join_time, started = join(side, count)
    cpu = cpu_seconds(side.monitor.pids())
    figures.add(f"time until {count} nodes have joined (control nodes already running)", join_time, "s",
                10 if count >= 1000 else None)
    figures.add("time until the last process was started", started, "s")
    figures.add("startup time of a single process, before joining", alone_ms, "ms")
    figures.add(f"total CPU time of all nodes, divided by {os.cpu_count()} CPUs",
                cpu / os.cpu_count(), "s")
    progress("idle")
    side.monitor.listen_for(CALM_S)
    before, start = cpu_seconds(side.monitor.pids()), time.monotonic()
    if options.own_network:
        host, control = idle(side)
        figures.add("idle traffic per node", host, "B/s", 200)
        figures.add("idle traffic per control node", control, "B/s")
    else:
        side.monitor.listen_for(IDLE_S)
    used = (cpu_seconds(side.monitor.pids()) - before) / (time.monotonic() - start)
    figures.add("idle CPU usage per node", used / count * 100, "%")
    private, pss = memory(side)
    figures.add("private memory per node", private, "MiB", 0.7)
    figures.add("PSS per node", pss, "MiB", 0.7)
    private, pss = memory_kib(side.monitor.pid(1))
    figures.add(f"private memory, {name_of(1)}", private / 1024, "MiB")
    figures.add(f"PSS, {name_of(1)}", pss / 1024, "MiB")
    _, took, others = deaths(side, count, options.rounds, signal.SIGKILL)
    middle, worst = middle_and_worst(took)
    figures.add("crash detected by all nodes, median", middle, "s", 0.25)
    figures.add("crash detected by all nodes, max", worst, "s")
    figures.add("failure rounds that timed out (excluded above)", others, "failures", 0)


# ---- main ----

def too_late(*_):
    raise Failed("time limit reached; raise it with --minutes")


def size(text):
    number = int(text)
    if not 2 * FIRST < number <= COUNT_MAX:
        raise argparse.ArgumentTypeError(f"invalid cluster size {number}: must be from {2 * FIRST + 1} to {COUNT_MAX}")
    return number


def sizes(text):
    return [size(word) for word in text.split(",")]


def parse():
    parser = argparse.ArgumentParser(prog="bench members", description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    parser.add_argument("--sizes", type=sizes, default=SIZES, help="comma-separated cluster sizes (default: %(default)s)")
    parser.add_argument("--count", type=size, help="measure only Hivemind, with this number of nodes")
    parser.add_argument("--rounds", type=int, default=5, help="number of events, crashes and hangs to measure")
    parser.add_argument("--alone", action="store_true", help="do not measure Serf")
    parser.add_argument("--minutes", type=int, default=40, help="time limit for the whole benchmark")
    parser.add_argument("--build", default="build", help="build directory")
    parser.add_argument("--own-network", action="store_true",
                        help="also measure traffic; requires root and a dedicated network namespace")
    return parser.parse_args()


FOOTER = """
{processors} CPUs, {busy:.0f}% busy before the run. The benchmark and all nodes run on this machine, one cluster at a time.
Three initial nodes (in Hivemind, the control nodes) start first. The other nodes then start concurrently.
Each node reports its own view: Hivemind through the role in tests/bench/reporter.c, and Serf through its log.
A machine failure is SIGSTOP, after which packets get no response. A crash is SIGKILL, after which the kernel rejects packets.
Event times include starting `hivemind emit` or `serf event`. Traffic includes the IP, UDP and TCP headers.
Memory is the mean of all nodes except the initial nodes. Control nodes store their data on disk, and hosts on tmpfs.
Stalling nodes are paused repeatedly for {stall} s, for {stalling} s in total. Serf uses its default configuration."""


def main():
    options = parse()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    signal.signal(signal.SIGALRM, too_late)
    signal.alarm(60 * options.minutes)
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    figures, busy = Figures(*SETTINGS), busy_percent()
    try:
        if options.count:
            side = Hivemind(options.build, options.count)
            try:
                crowd(figures, side, options.count, options)
            finally:
                side.stop()
        else:
            compare(figures, options.sizes, options)
    except (Failed, OSError, subprocess.SubprocessError) as failed:
        print(f"bench members: measurement failed: {failed}", file=sys.stderr)
        return 1
    print(figures.table())
    print(FOOTER.format(processors=os.cpu_count(), busy=busy, stall=STALL_S, stalling=STALLING_S))
    if options.json:
        figures.write(options.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
