"""Tests the list of DNS filters, and provides helpers for the tests of each filter in modules/dns/."""

import contextlib
import re
import signal
import socket

from cluster import Cluster, free_ports, hivemind, until
from dnsquery import A, NOERROR, lookup
from paths import ROOT

CHAOS, NSID, COOKIE = 3, 3, 10
WEB = "web.corp.internal"


def section(server, filters):
    return (f"dns:\n  listen: [\"{server[0]}:{server[1]}\"]\n  threads: 2\n  zones: [{{name: corp.internal}}]\n"
            "  filters:\n" + "".join(f"  - {one}\n" for one in filters))


class Servers:
    """A control node that is also a host with service web, and dns nodes with these filters."""

    def __init__(self, cluster, *filters):
        own, *spare = free_ports(1 + 2 * len(filters))
        self.control = cluster.add("c1", own, "control, host",
                                   "control: {bootstrap: true}\nservices: [{name: web, port: 80}]\n").start()
        until("the control node is ready", self.control.is_healthy)
        self.servers = [("127.0.0.1", spare.pop()) for _ in filters]
        self.nodes = [cluster.add(f"d{i + 1}", spare.pop(), "dns",
                                  f'join: ["127.0.0.1:{own}"]\n' + section(server, chain)).start()
                      for i, (server, chain) in enumerate(zip(self.servers, filters))]

    def wait(self, name=WEB, source=""):
        for server in self.servers:
            until("it answers", lambda s=server: (lookup(s, name, A, source=source) or [None])[0] == NOERROR)
        return self

    def rewrite(self, filters, i=0):
        """Another chain, by a reload."""
        node = self.nodes[i]
        node.text = node.text[:node.text.index("dns:\n")] + section(self.servers[i], filters)
        node.file.write_text(node.text)
        node.signal(signal.SIGHUP)


def test_findings():
    with Cluster() as cluster:
        location = len("  - ") + 1
        for text, column, finding in (
                ("acl: {zones: [corp.internal]}", 0, "acl is empty"),
                ("log: {sample: 1}", 6, "sample must be a percentage"),
                ("rrl: {slip: 2}", 0, "responses_per_second"),
                ("plugin: {file: /nowhere.so}", 9, "cannot load filter /nowhere.so"),
                ("rll: {slip: 2}", 0, "did you mean 'rrl'"),
                ("{nsid: {}, chaos: {}}", 11, "mutually exclusive"),
                ("{}", 0, "acl")):
            node = cluster.add(f"d{len(cluster.nodes)}", 9610, "dns", "join: [127.0.0.1]\n" + section(("127.0.0.1", 53), [text]))
            done = hivemind("check-config", "--modules", node.file)
            where = f"{node.file}:{node.text.count(chr(10))}:{location + column}: "
            assert done.returncode == 2 and where in done.stderr and finding in done.stderr, (done, where)


def flood(server, question, count, silence=0.5):
    """Sends it so often, no faster than the server takes it; (bytes sent, answers)."""
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
        sock.connect(server)
        sent, replies = 0, []
        for i in range(count):
            sent += sock.send(question)
            if i % 50 == 0:
                assert lookup(server, WEB, A, source="127.1.0.1")[0] == NOERROR
        sock.settimeout(silence)
        with contextlib.suppress(TimeoutError):
            while True:
                replies.append(sock.recv(4096))
    return sent, replies


def test_document():
    """docs/reference/dns.md has one section for each filter of the configuration schema."""
    manual = hivemind("schema", "--manual").stdout
    filters = re.findall(r"^\| `(\w+)` \|", manual.split("`dns.filters[]`\n")[1].split("####")[0], re.M)
    document = (ROOT / "docs/reference/dns.md").read_text()
    sections = re.findall(r"^### .*: `(\w+)`$", document, re.M)
    assert len(filters) == 9 and sections == filters, (sections, filters)
