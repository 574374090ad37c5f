"""Hosts with the vip role in network namespaces, and an observer that records which host answers for a virtual IP."""

import re
import socket
import subprocess
import sys
import threading
import time

import namespaces
from cluster import until
from propagation import wait_until_applied

VIP = "10.9.0.100"
PORT = 9610


class Observer:
    """Who answers for the address, and when: (time, MAC address)."""

    def __init__(self, bridge, address=VIP):
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0806))
        self.socket.bind((bridge, 0x0806))
        self.socket.settimeout(0.005)
        mac = self.socket.getsockname()[4]
        self.mac = mac.hex(":")
        self.target = socket.inet_aton(address)
        self.question = (b"\xff" * 6 + mac + b"\x08\x06\x00\x01\x08\x00\x06\x04\x00\x01" + mac + bytes(4) + bytes(6) +
                         self.target)
        self.answers = []
        self.claims = []  # gratuitous ones
        self.pauses = []  # (start, end) of each period in which this thread did not run, and so sent no request
        self.settled_at = 0  # when the last request was sent whose answers have all been read
        self.ends = False
        self.lets_go = False  # claims the address once, when a host asks who has it
        self.contests = False  # claims the address once, as soon as a host has claimed it
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        last_request = 0
        while not self.ends:
            now = time.monotonic()
            if now >= last_request + 0.01:
                if last_request and now > last_request + 0.05:
                    self.pauses.append((last_request + 0.01, now))
                last_request = now
                self.socket.send(self.question)
            try:
                packet = self.socket.recv(100)
            except TimeoutError:
                self.settled_at = last_request
                continue
            if packet[20:22] == b"\x00\x02" and packet[28:32] == self.target:
                self.answers.append((time.monotonic(), packet[22:28].hex(":")))
            elif packet[28:32] == packet[38:42] == self.target:
                self.claims.append((time.monotonic(), packet[22:28].hex(":")))
                if self.contests:
                    self.claim()
                    self.contests = False
            elif self.lets_go and packet[28:32] == bytes(4) and packet[38:42] == self.target and packet[22:28].hex(":") != self.mac:
                self.lets_go = False
                self.claim()

    def claim(self):
        """Says that this machine has the address."""
        self.socket.send(self.question[:28] + self.target + self.question[32:])

    def claim_ipv6(self, address, to, hops, mac):
        """The same of an IPv6 address; each router on the way takes one from 255 hops."""
        with socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6) as wire:
            wire.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_UNICAST_HOPS, hops)
            wire.sendto(b"\x88\0\0\0\x20\0\0\0" + socket.inet_pton(socket.AF_INET6, address) + b"\2\1" + mac, (to, 0))

    def close(self):
        self.ends = True
        self.thread.join()
        self.socket.close()

    def holders(self):
        """Who has answered in the last 0.1 s of the observation. A pause of the observer's own thread is no silence."""
        since = self.settled_at - 0.1
        return {mac for when, mac in self.answers[-50:] if when > since}

    def since(self, start):
        """The longest silence without the observer's own pauses, and how long two machines had the address."""
        end = time.monotonic()
        until("the observer has read all answers", lambda: self.settled_at > end)
        answers = [answer for answer in self.answers if start <= answer[0] <= end]
        times = [start, *(when for when, _ in answers), end]
        pauses = [pause for pause in self.pauses if pause[1] > start]
        spans = {}
        for when, mac in answers:
            spans[mac] = (spans.get(mac, (when,))[0], when)
        ordered = sorted(spans.values())
        both = max((min(a[1], b[1]) - b[0] for a, b in zip(ordered, ordered[1:])), default=0)
        silences = (b - a - sum(max(min(b, to) - max(a, since), 0) for since, to in pauses) for a, b in zip(times, times[1:]))
        return max(silences), max(both, 0)


def addresses(node):
    return subprocess.run([*node.inside, "ip", "address", "show", "eth0"], capture_output=True, text=True, check=True).stdout


def serve(node, cluster, stack):
    """A web server on port 80, if there is none."""
    if not node.web or node.web.poll() is not None:
        node.web = subprocess.Popen([*node.inside, sys.executable, "-m", "http.server", "80", "-b", "::", "-d", cluster.dir],
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        stack.callback(node.web.kill)


def begin(cluster, stack, count=3, unprivileged=(), more="", roles="host, http, vip"):
    """A control node, and hosts w1, w2 .. with the role, and `more` in their configurations."""
    net = namespaces.Net(count + 1)
    stack.callback(net.close)
    net.add("10.9.0.254/24")
    control = cluster.add("c1", PORT, "control", "control: {bootstrap: true}\n", host=net.namespaces[0].address)
    text = f"join: [{net.namespaces[0].address}]\nservices: [{{name: web, port: 80, check: {{http: /, interval: 500ms, fall: 1, rise: 1}}}}]\n{more}"
    hosts = [cluster.add(f"w{i}", PORT, roles, text, host=net.namespaces[i].address)
             for i in range(1, count + 1)]
    for node, netns in zip([control, *hosts], net.namespaces):
        node.inside = [*netns.inside, "env", f"RUNTIME_DIRECTORY={cluster.dir}"] + (["setpriv", "--bounding-set=-net_admin"] if node.name in unprivileged else [])
        node.number = net.namespaces.index(netns)
        node.web = None
        serve(node, cluster, stack)
        node.start()
    for node in [control, *hosts]:
        until(f"{node.name} is ready", node.is_healthy)
        node.mac = re.search(r"link/ether (\S+)", addresses(node)).group(1)
    until("all are in", lambda: len(control.members()) == count + 1)
    until("all serve", lambda: [instance["health"] for instance in hosts[0].json("services", "web") or []] ==
          ["passing"] * count)
    wait_until_applied(control, *hosts)
    return net, control, hosts


def listed(node):
    """{VIP: host}; empty also while the node that is asked restarts."""
    return {vip["address"]: vip["host"] for vip in node.json("vip list") or []}


def holder(node, hosts):
    """The host that the record names."""
    name = until("the VIP is listed", lambda: listed(node).get(VIP))
    return next(host for host in hosts if host.name == name)
