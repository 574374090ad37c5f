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


parser = argparse.ArgumentParser(prog="bench vip", description=__doc__)
parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
parser.add_argument("--rounds", type=int, default=3, help="number of rounds")
parser.add_argument("--build", default="build", help="build directory")
options = parser.parse_args()
os.environ["HIVEMIND_BUILD"] = options.build

import namespaces
from cluster import Cluster, until
from figures import Figures
from vip_cluster import VIP, Observer, begin, holder

WATCH_S = 8  # observation time after each failure


class Hivemind:
    def __init__(self, stack):
        self.net, _, self.hosts = begin(stack.enter_context(Cluster()), stack)
        assert self.hosts[0].cli("vip add", VIP, "--service", "web").returncode == 0

    def holder(self):
        return holder(self.hosts[0], self.hosts)

    def netns(self, node):
        return self.net.namespaces[node.number]

    def kill(self, node):
        node.kill()

    def stop(self, node):
        node.stop()

    def start(self, node):
        node.start()

    def heal(self, node):
        if not node.alive():
            node.start()
        until("all hosts are healthy", lambda: all(host.is_healthy() for host in self.hosts))
        until("all hosts have joined", lambda: len(node.members()) == 4)


class Keepalived:
    def __init__(self, stack):
        self.net = namespaces.Net(3)
        stack.callback(self.net.close)
        self.dir = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hm-keepalived-")))
        self.processes = {}
        for netns in self.net.namespaces:
            priority = 100 + self.net.namespaces.index(netns)
            (self.dir / netns.link).write_text(
                f"vrrp_instance web {{\n interface eth0\n virtual_router_id 9\n priority {priority}\n"
                f" virtual_ipaddress {{\n {VIP}/24\n }}\n}}\n")
            self.start(netns)
        stack.callback(lambda: [self.kill(netns) for netns in self.net.namespaces])

    def holder(self):
        def has_it(netns):
            return VIP in subprocess.run([*netns.inside, "ip", "address", "show", "eth0"], capture_output=True, text=True,
                                         check=True).stdout
        return until("a host holds the address", lambda: next(filter(has_it, reversed(self.net.namespaces)), None))

    def netns(self, netns):
        return netns

    def start(self, netns):
        own = self.dir / netns.link
        self.processes[netns] = subprocess.Popen(
            [*netns.inside, "keepalived", "-n", "-P", "-f", own, "-p", f"{own}.pid", "-r", f"{own}.vrrp"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)

    def kill(self, netns):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.processes[netns].pid, signal.SIGKILL)
        self.processes[netns].wait()

    def stop(self, netns):
        self.processes[netns].terminate()
        self.processes[netns].wait()

    def heal(self, netns):
        if self.processes[netns].poll() is not None:
            self.start(netns)
        time.sleep(WATCH_S)  # until the host with the highest priority holds the address again


def link(side, node, state):
    subprocess.run(["ip", "link", "set", side.netns(node).link, state], check=True)


def watch(side, observer, node, inject_failure):
    """Injects a failure at the holder. Returns the longest outage and the time with two holders, in seconds, and the
    number of times that the responding host changed."""
    start = time.monotonic()
    inject_failure(node)
    until("the observation time has passed", lambda: time.monotonic() > start + WATCH_S)
    silence, both = observer.since(start)
    answers = [mac for when, mac in observer.answers if when >= start]
    return silence, both, sum(a != b for a, b in zip(answers, answers[1:]))


def measure(kind):
    """Returns, for each kind of failure, the maximum of each result of `watch` over all rounds."""
    worst = {}
    with contextlib.ExitStack() as stack:
        side = kind(stack)
        observer = Observer(side.net.bridge)
        stack.callback(observer.close)

        def restart(node):
            side.stop(node)
            side.start(node)
        for _ in range(options.rounds):
            for name, inject_failure in (("crash", side.kill), ("link down", lambda node: link(side, node, "down")),
                                         ("restart", restart)):
                node = side.holder()
                found = watch(side, observer, node, inject_failure)
                link(side, node, "up")
                side.heal(node)
                worst[name] = [max(pair) for pair in zip(found, worst.get(name, found))]
                print(f"-- {kind.__name__}, {name}: outage {found[0]:.2f} s, two holders {found[1]:.2f} s, "
                      f"responder changes {found[2]}", file=sys.stderr, flush=True)
    return worst


def main():
    unprivileged = namespaces.enter()
    if unprivileged:
        sys.exit(f"bench vip: cannot create network namespaces ({unprivileged}); run the benchmark as root")
    ours, theirs = measure(Hivemind), measure(Keepalived)
    figures = Figures("Hivemind checks the service every 500 ms, with `fall: 1` and `rise: 1`. keepalived does not check it.")
    for name, what, i, unit, goal in (
            ("crash", "daemon crash: longest outage", 0, "s", 0.3),
            ("crash", f"daemon crash: time with two holders ({WATCH_S} s observed)", 1, "s", 4),
            ("link down", "host unreachable: longest outage", 0, "s", 1.4),
            ("restart", "daemon restart: longest outage", 0, "s", 0.1),
            ("restart", "daemon restart: failovers", 2, "", 0)):
        figures.add(f"VIP, {what}", ours[name][i], unit, goal, "keepalived", theirs[name][i])
    print(figures.table())
    if options.json:
        figures.write(options.json)


if __name__ == "__main__":
    main()
