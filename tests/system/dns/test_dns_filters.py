"""Tests the filters of the DNS server with real packets, including a third-party filter."""

import contextlib
import re
import signal
import socket
import time

from cluster import Cluster, free_ports, hivemind, main, until
from dnsquery import (A, FORMERR, NOERROR, NXDOMAIN, REFUSED, TXT, ask, options, query, read, send)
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
            until("it answers", lambda s=server: (ask(s, name, A, source=source) or [None])[0] == NOERROR)
        return self

    def rewrite(self, filters, i=0):
        """Another chain, by a reload."""
        node = self.nodes[i]
        node.text = node.text[:node.text.index("dns:\n")] + section(self.servers[i], filters)
        node.file.write_text(node.text)
        node.signal(signal.SIGHUP)


def test_acl():
    with Cluster() as cluster:
        one = Servers(cluster, ["acl: {allow: [127.0.0.0/30], zones: [corp.internal]}"]).wait()
        server = one.servers[0]
        assert ask(server, WEB, A, source="127.0.0.3")[0] == NOERROR
        assert ask(server, WEB, A, source="127.0.0.4") == (REFUSED, [])
        assert ask(server, WEB, A, tcp=True, source="127.0.0.4") == (REFUSED, [])
        assert ask(server, "other.example", A)[0] == REFUSED  # as ever

        # Another chain in the middle of many questions: all of them are answered.
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.settimeout(5)
            sock.connect(server)
            one.rewrite(["acl: {deny: [127.0.0.4/30], action: drop}"])
            asked = 0
            deadline = time.monotonic() + 20
            while not one.nodes[0].logged('msg="configuration read"') or asked < 2000:
                assert time.monotonic() < deadline
                sock.sendall(query(WEB, A))
                assert sock.recv(4096)[3] & 15 == NOERROR
                asked += 1
        until("dropped now", lambda: send(server, query(WEB, A), timeout=0.2, source="127.0.0.5") is None)
        assert ask(server, WEB, A, source="127.0.0.3")[0] == NOERROR
        assert int(one.nodes[0].facts()["dns.filter_dropped"]) > 0


def test_findings():
    with Cluster() as cluster:
        place = len("  - ") + 1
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
            where = f"{node.file}:{node.text.count(chr(10))}:{place + column}: "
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
                assert ask(server, WEB, A, source="127.1.0.1")[0] == NOERROR
        sock.settimeout(silence)
        with contextlib.suppress(TimeoutError):
            while True:
                replies.append(sock.recv(4096))
    return sent, replies


def test_rrl_and_cookies():
    """A flood whose addresses are forged gets no more bytes than it sends, and none of its answers
    beyond the limit is longer than the question. Who has a cookie has no limit, at any server."""
    with Cluster() as cluster:
        chain = ["cookies: {}", "nsid: {}", "rrl: {responses_per_second: 20, exempt: [127.1.0.0/16]}"]
        one = Servers(cluster, chain, chain).wait(source="127.1.0.1")
        server = one.servers[0]
        for question in (query(WEB, A, options={NSID: b"", COOKIE: b"8 bytes."}), query(WEB, A)):
            sent, replies = flood(server, question, 3000)
            cut = [reply for reply in replies if reply[2] & 2]
            assert len(cut) > 100 and max(map(len, cut)) <= len(question), len(cut)
            assert len(replies) - len(cut) <= 20 * 5 and sum(map(len, replies)) <= sent
        assert ask(server, WEB, A, tcp=True)[0] == NOERROR
        assert int(one.nodes[0].facts()["dns.filter_dropped"]) > 100

        first = send(server, query(WEB, A, options={COOKIE: b"8 bytes."}), source="127.1.0.1")
        cookie = options(first)[COOKIE]
        assert len(cookie) == 24 and cookie[:9] == b"8 bytes.\1"
        assert options(send(one.servers[1], query(WEB, A, options={COOKIE: cookie}), source="127.1.0.1")) == {
            COOKIE: cookie}, "the other server knows it"
        other = options(send(server, query(WEB, A, options={COOKIE: cookie}), source="127.1.0.2"))[COOKIE]
        assert other != cookie, "an address has its own"
        assert send(server, query(WEB, A, options={COOKIE: b"short"}))[3] & 15 == FORMERR

        def own_cookie():
            reply = send(server, query(WEB, A, options={COOKIE: b"8 bytes."}), timeout=0.2)
            return reply and options(reply).get(COOKIE)
        _, replies = flood(server, query(WEB, A, options={COOKIE: until("a cookie", own_cookie)}), 200)
        assert len(replies) == 200 and not any(reply[2] & 2 for reply in replies)


def test_the_answering_server():
    with Cluster() as cluster:
        one = Servers(cluster, ["chaos: {version: none of yours}", "nsid: {}"], ["nsid: {name: other}"]).wait()
        first, second = one.servers

        def chaos(name, server=first):
            reply = send(server, query(name, TXT, CHAOS))
            return reply[3] & 15, [data[1:] for _, _, data in read(reply)]
        assert chaos("version.bind") == chaos("version.server") == (NOERROR, [b"none of yours"])
        assert chaos("HOSTNAME.bind") == chaos("id.server") == (NOERROR, [b"d1"])
        assert chaos("authors.bind") == chaos("version.bind", second) == (REFUSED, [])
        assert [options(send(server, query(WEB, A, options={NSID: b""}))) for server in one.servers] == [
            {NSID: b"d1"}, {NSID: b"other"}]
        assert options(send(first, query(WEB, A, options={}))) == {}


def test_log():
    with Cluster() as cluster:
        one = Servers(cluster, ["acl: {deny: [127.0.0.9/32], action: drop}", "log: {}"]).wait()
        node, server = one.nodes[0], one.servers[0]
        ask(server, "No-Such.corp.internal", TXT, tcp=True)
        assert send(server, query(WEB, 65), source="127.0.0.9", timeout=0.2) is None
        for line in ("over=udp name=\"web.corp.internal\" type=A answer=NOERROR records=1 bytes=51",
                     "over=tcp name=\"no-such.corp.internal\" type=TXT answer=NXDOMAIN records=0 bytes=",
                     "over=udp name=\"web.corp.internal\" type=HTTPS answer=none records=0 bytes=0"):
            until(line, lambda text=line: node.logged(text))
        assert node.logged('msg="dns query" module=dns client=127.0.0.9:')
        one.rewrite(["log: {sample: 10%}"])
        until("it is read", lambda: node.logged('msg="configuration read"'))
        for i in range(600):
            assert ask(server, f"sampled{i}.corp.internal", A)[0] == NXDOMAIN
        until("some are logged", lambda: 20 < node.log.read_text().count('name="sampled') < 150)


def test_log_reports_what_was_sent():
    """Answers that `rrl` cuts or drops, whichever of the two stands first."""
    limit = "rrl: {responses_per_second: 10}"
    with Cluster() as cluster:
        one = Servers(cluster, [limit, "log: {}"], ["log: {}", limit]).wait(source="127.1.0.1")
        for node, server in zip(one.nodes, one.servers):
            with socket.socket(type=socket.SOCK_DGRAM) as sock:
                sock.connect(server)
                for i in range(100):
                    sock.send(query(f"n{i}.corp.internal", A))
                sock.settimeout(0.5)
                replies = []
                with contextlib.suppress(TimeoutError):
                    while True:
                        replies.append(sock.recv(4096))
            cut = sum(1 for reply in replies if reply[2] & 2)
            sent = {"NXDOMAIN": len(replies) - cut, "truncated": cut, "none": 100 - len(replies)}
            assert all(sent.values()), sent

            def logged(log=node.log):
                answers = re.findall(r'name="n\d+\.corp.* answer=(\S+) records=0 ', log.read_text())
                return len(answers) == 100 and {answer: answers.count(answer) for answer in set(answers)}
            assert until("all are logged", logged) == sent


def test_document():
    """docs/reference/dns.md has one section for each filter of the configuration schema."""
    manual = hivemind("schema", "--manual").stdout
    filters = re.findall(r"^\| `(\w+)` \|", manual.split("`dns.filters[]`\n")[1].split("####")[0], re.M)
    document = (ROOT / "docs/reference/dns.md").read_text()
    sections = re.findall(r"^### .*: `(\w+)`$", document, re.M)
    assert len(filters) == 9 and sections == filters, (sections, filters)


if __name__ == "__main__":
    main()
