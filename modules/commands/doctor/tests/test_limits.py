"""Tests that `doctor` warns before a node runs out of file descriptors or streams."""

import contextlib
import json
import re
import resource
import select
import socket
import socketserver
import threading

import pytest

from cluster import Cluster, free_ports, until

pytestmark = pytest.mark.plain

DESCRIPTORS = 4096  # the lowest limit that `doctor` accepts


def find(node, check):
    findings = json.loads(node.cli("doctor", "--format", "json").stdout)["findings"]
    return next((finding for finding in findings if finding["check"] == check), None)


def test_doctor_warns_of_descriptors_near_the_limit():
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if hard_limit < 4 * DESCRIPTORS:
        pytest.skip("the limit on open files is too low")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    node_port, port = free_ports(2)
    with Cluster() as cluster, contextlib.ExitStack() as clients:
        node = cluster.add("c1", node_port, "control, http",
                           f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{port}'}}\n").start()
        until("the node is healthy", node.is_healthy)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (DESCRIPTORS, hard_limit))
        assert not find(node, "descriptors")
        for _ in range(DESCRIPTORS * 3 // 4):
            clients.enter_context(socket.create_connection(("127.0.0.1", port)))
        finding = until("the descriptors are reported", lambda: find(node, "descriptors"))
        assert f"of its {DESCRIPTORS} file descriptors" in finding["what"]
        assert f"prlimit --pid {node.process.pid} --nofile=65536:65536" in finding["fix"]


class LimitRewriter(socketserver.BaseRequestHandler):
    """Relays the control socket, and reports a limit of one stream. Reaching a real limit takes too many nodes."""

    def handle(self):
        with socket.socket(socket.AF_UNIX) as node:
            node.connect(self.server.node_socket)
            while True:
                source = select.select([self.request, node], [], [])[0][0]
                if not (data := source.recv(1 << 20)):
                    return
                data = re.sub(rb"(?s)(net\.streams_in_max.{1,4}?)(\d+)", lambda found: found[1] + b"1".zfill(len(found[2])), data)
                (node if source is self.request else self.request).sendall(data)


def test_doctor_warns_of_streams_near_the_limit():
    ports = free_ports(2)
    with Cluster() as cluster, socketserver.ThreadingUnixStreamServer(str(cluster.dir / "relay"), LimitRewriter) as relay:
        node = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n").start()
        host = cluster.add("h1", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\n").start()
        until("the host has a stream", lambda: host.is_healthy() and int(node.facts()["net.streams_in"]) == 1)
        assert not find(node, "streams")
        relay.node_socket, node.socket = str(node.socket), relay.server_address
        threading.Thread(target=relay.serve_forever).start()
        try:
            finding = find(node, "streams")
        finally:
            relay.shutdown()
        assert "1 incoming streams, and accepts at most 1;" in finding["what"] and "ulimit -n 65536" in finding["fix"]
