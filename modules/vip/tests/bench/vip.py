"""Measures the failover of a virtual IP between three machines (network namespaces on a bridge), with the vip role and
with keepalived at its default intervals. An observer sends an ARP request every 10 ms. The worst round is reported."""

import argparse
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--json", metavar="FILE")
parser.add_argument("--rounds", type=int, default=3)
parser.add_argument("--build", default="build")
options = parser.parse_args()
os.environ["HIVEMIND_BUILD"] = options.build

import places
from cluster import Cluster, until
from figures import Figures
from test_vip import VIP, Observer, begin, holder

WATCH_S = 8  # after each accident


class Hivemind:
    def __init__(self, stack):
        self.net, _, self.hosts = begin(stack.enter_context(Cluster()), stack)
        assert self.hosts[0].ask("vip add", VIP, "--service", "web").returncode == 0

    def holder(self):
        return holder(self.hosts[0], self.hosts)

    def place(self, node):
        return self.net.places[node.number]

    def kill(self, node):
        node.kill()

    def stop(self, node):
        node.stop()

    def start(self, node):
        node.start()

    def heal(self, node):
        if not node.alive():
            node.start()
        until("all are well", lambda: all(host.is_healthy() for host in self.hosts))
        until("all are in", lambda: len(node.members()) == 4)


class Keepalived:
    def __init__(self, stack):
        self.net = places.Net(3)
        stack.callback(self.net.close)
        self.dir = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hm-keepalived-")))
        self.processes = {}
        for place in self.net.places:
            priority = 100 + self.net.places.index(place)
            (self.dir / place.link).write_text(
                f"vrrp_instance web {{\n interface eth0\n virtual_router_id 9\n priority {priority}\n"
                f" virtual_ipaddress {{\n {VIP}/24\n }}\n}}\n")
            self.start(place)
        stack.callback(lambda: [self.kill(place) for place in self.net.places])

    def holder(self):
        def has_it(place):
            return VIP in subprocess.run([*place.inside, "ip", "address", "show", "eth0"], capture_output=True, text=True,
                                         check=True).stdout
        return until("one has the address", lambda: next(filter(has_it, reversed(self.net.places)), None))

    def place(self, place):
        return place

    def start(self, place):
        own = self.dir / place.link
        self.processes[place] = subprocess.Popen(
            [*place.inside, "keepalived", "-n", "-P", "-f", own, "-p", f"{own}.pid", "-r", f"{own}.vrrp"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)

    def kill(self, place):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.processes[place].pid, signal.SIGKILL)
        self.processes[place].wait()

    def stop(self, place):
        self.processes[place].terminate()
        self.processes[place].wait()

    def heal(self, place):
        if self.processes[place].poll() is not None:
            self.start(place)
        time.sleep(WATCH_S)  # until the one with the highest priority has it again


def link(side, node, state):
    subprocess.run(["ip", "link", "set", side.place(node).link, state], check=True)


def watch(side, observer, node, accident):
    """Seconds of silence, seconds with two holders, and moves, after an accident of the holder."""
    start = time.monotonic()
    accident(node)
    until("it was watched", lambda: time.monotonic() > start + WATCH_S)
    silence, both = observer.since(start)
    answers = [mac for when, mac in observer.answers if when >= start]
    return silence, both, sum(a != b for a, b in zip(answers, answers[1:]))


def measure(kind):
    """{what: the worst of all rounds}"""
    worst = {}
    with contextlib.ExitStack() as stack:
        side = kind(stack)
        observer = Observer(side.net.bridge)
        stack.callback(observer.close)

        def restart(node):
            side.stop(node)
            side.start(node)
        for _ in range(options.rounds):
            for name, accident in (("killed", side.kill), ("silent", lambda node: link(side, node, "down")),
                                   ("restarted", restart)):
                node = side.holder()
                found = watch(side, observer, node, accident)
                link(side, node, "up")
                side.heal(node)
                worst[name] = [max(pair) for pair in zip(found, worst.get(name, found))]
                print(f"-- {kind.__name__}: {name} {found}", file=sys.stderr, flush=True)
    return worst


def main():
    barred = places.enter()
    if barred:
        sys.exit(f"vip.py: namespaces are not permitted here ({barred})")
    ours, theirs = measure(Hivemind), measure(Keepalived)
    figures = Figures()
    for name, what, i, unit, goal in (
            ("killed", "daemon killed: longest silence", 0, "s", 0.3),
            ("killed", f"daemon killed: two machines have it, of {WATCH_S} s", 1, "s", 4),
            ("silent", "machine silent: longest silence", 0, "s", 1.4),
            ("restarted", "daemon restarted: longest silence", 0, "s", 0.1),
            ("restarted", "daemon restarted: moves", 2, "", 0)):
        figures.add(f"VIP, {what}", ours[name][i], unit, goal, "keepalived", theirs[name][i])
    print(figures.table())
    if options.json:
        figures.write(options.json)


if __name__ == "__main__":
    main()
