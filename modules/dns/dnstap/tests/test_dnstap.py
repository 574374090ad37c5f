"""Filter `dnstap`: Debian's receiver accepts its messages, and dnstap-ldns parses them. Receivers that crash,
send garbage or read nothing do not affect queries."""

import contextlib
import re
import shutil
import socket
import struct
import subprocess

import pytest

from cluster import DEADLINE_S, Cluster, free_ports, until
from dns_filter_cluster import WEB, Servers
from dnsquery import A, NOERROR, NXDOMAIN, lookup
from requirements import PATH

pytestmark = pytest.mark.needs("fstrm_capture", "dnstap-ldns")

CONTENT = b"protobuf:dnstap.Dnstap"
ACCEPT, READY = 1, 4


class Capture:
    """fstrm_capture, which writes what comes to a file."""

    def __init__(self, listen_options, file):
        self.file = file
        self.process = subprocess.Popen([shutil.which("fstrm_capture", path=PATH), "-t", CONTENT, *listen_options, "-w", file],
                                        stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self):
        self.process.terminate()
        self.process.wait(DEADLINE_S)

    def messages(self):
        """Type, protocol, identity, and the name of each message, in order."""
        done = subprocess.run(["dnstap-ldns", "-y", "-r", self.file], capture_output=True, text=True, check=False)
        found = []
        for text in done.stdout.split("\n---"):
            fields = dict(re.findall(r"^ *(\w+): \"?([^\"\n]*)", text, re.M))
            name = re.search(r"([\w.-]+)\.\s+IN\s+A$", text, re.M)
            if "type" in fields and name:
                found.append((re.search(r"type: (AUTH_\w+)", text).group(1), fields["socket_protocol"], fields["identity"],
                              name.group(1)))
        return found


def test_standard_receivers_get_every_message():
    """By a Unix socket and by TCP: what is asked while the receiver is away waits for the next one, and nothing is
    lost when the node ends."""
    with Cluster() as cluster:
        port = free_ports(1)[0]
        path = cluster.dir / "tap.sock"
        one = Servers(cluster, [f"dnstap: {{socket: {path}}}"], [f"dnstap: {{address: '127.0.0.1:{port}'}}"]).wait()
        for i, listen_options in enumerate([["-u", path], ["-a", "127.0.0.1", "-p", str(port)]]):
            node, server = one.nodes[i], one.servers[i]

            def reported(event, count, log=node.log):
                until(f"{event}, {count} times", lambda: log.read_text().count(f"dnstap receiver {event}") == count)
            reported("unreachable", 1)
            first = Capture(listen_options, cluster.dir / f"{node.name}-first")
            try:
                reported("connected", 1)
            finally:
                first.stop()
            reported("unreachable", 2)
            assert lookup(server, "between.corp.internal", A, tcp=True)[0] == NXDOMAIN
            second = Capture(listen_options, cluster.dir / f"{node.name}-second")
            try:
                reported("connected", 2)
                assert lookup(server, "last.corp.internal", A)[0] == NXDOMAIN
                assert node.stop() == 0
            finally:
                second.stop()
            assert sorted(second.messages()) == [
                (kind, over, node.name, f"{name}.corp.internal") for kind in ("AUTH_QUERY", "AUTH_RESPONSE")
                for over, name in (("TCP", "between"), ("UDP", "last"))], second.messages()


def control(kind, content=CONTENT):
    return struct.pack("!5I", 0, 12 + len(content), kind, 1, len(content)) + content


def test_faulty_receivers_do_not_block_queries():
    """One says nonsense, the next one reads nothing: all queries are answered, and the log tells."""
    with Cluster() as cluster, socket.socket(socket.AF_UNIX) as listener:
        path = str(cluster.dir / "tap.sock")
        listener.bind(path)
        listener.listen()
        listener.settimeout(DEADLINE_S)
        one = Servers(cluster, [f"dnstap: {{socket: {path}}}"]).wait()
        node, server = one.nodes[0], one.servers[0]
        for nonsense in (b"", b"HTTP/1.1 400 Bad Request\r\n\r\n", control(ACCEPT, b"protobuf:other"), control(READY),
                         struct.pack("!3I", 0, 0xffffffff, ACCEPT), struct.pack("!3I", 0, 0, ACCEPT)):
            with listener.accept()[0] as receiver:
                assert receiver.recv(4096) == control(READY)
                receiver.sendall(nonsense)
                receiver.shutdown(socket.SHUT_WR)
                with contextlib.suppress(ConnectionError):
                    assert receiver.recv(4096) == b""
        node.wait_for_log('reason="Protocol error"')
        with listener.accept()[0] as receiver:
            receiver.sendall(control(ACCEPT))
            until("it is connected", lambda: node.logged("dnstap receiver connected"))

            def lost():
                for _ in range(200):
                    assert lookup(server, WEB, A)[0] == NOERROR
                return node.logged("dnstap messages lost")
            until("messages are lost", lost, 60)
            assert node.stop() == 0
