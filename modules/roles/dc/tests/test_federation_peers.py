"""Tests with whom a data center exchanges requests: behind a wrong port forward, and with the previous release."""

import contextlib
import select
import socket
import socketserver
import threading

import pytest

import previous_release
from cluster import Cluster, free_ports, shared_keys, until
from federation_cluster import assert_output


def start_data_center(stack, name, program=None):
    port, dns_port, service_port = free_ports(3)
    stack.enter_context(socket.create_server(("127.0.0.1", service_port)))
    text = (f"control: {{bootstrap: true}}\ndc: {{key_file: {shared_keys() / 'key'}}}\n"
            f"dns: {{listen: ['127.0.0.1:{dns_port}'], zones: [{{name: example}}]}}\n")
    node = stack.enter_context(Cluster(program)).add(name, port, "control, dc, dns, host", text).start()
    until(f"{name} is healthy", node.is_healthy)
    assert_output(node.cli("announce", "web", service_port), "")
    return node


def invite(member, other):
    return member.cli("dc add", f"{other.name},127.0.0.1,{other.port}", "--as", member.name)


def add_gip(node):
    until("the GIP is added",
          lambda: node.cli("dc gip add", "shop.example", "--service", "web", "--address", "192.0.2.1").returncode == 0)


def read_column(node, key):
    return {row["name"]: row[key] for row in node.json("dc list")}


def forward_port(stack, port, target):
    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", target)) as upstream:
                opposite = {self.request: upstream, upstream: self.request}
                while True:
                    source = select.select(list(opposite), [], [])[0][0]
                    data = source.recv(65536)
                    if not data:
                        return
                    opposite[source].sendall(data)

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = True
        daemon_threads = True

    server = stack.enter_context(Server(("127.0.0.1", port), Relay))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stack.callback(server.shutdown)


def test_no_data_center_responds_for_another():
    with contextlib.ExitStack() as stack:
        ber, sto, par = (start_data_center(stack, name) for name in ("ber", "sto", "par"))
        for other in sto, par:
            until(f"{other.name} is added", lambda other=other: invite(ber, other).returncode == 0)
        until("par has the list", lambda: len(read_column(par, "state")) == 3)
        sto.kill()
        forward_port(stack, sto.port, par.port)
        until("sto is unreachable", lambda: read_column(ber, "state")["sto"] == "unreachable")
        assert f"another data center responds at 127.0.0.1:{sto.port}" in ber.facts()["failing dc sto"]
        add_gip(ber)
        until("par has the offers", lambda: read_column(par, "gips")["ber"] == 1)
        assert_output(ber.cli("dc remove", "par"), "sto is not the data center that responds", 1)
        assert read_column(ber, "state")["sto"] == "unreachable"


@pytest.mark.full
@pytest.mark.plain
def test_federation_works_with_the_previous_release():
    """Each release invites the other, approves a change by the other, and stores the other's offers."""
    old_program = previous_release.build() / "bin" / "hivemind"
    with contextlib.ExitStack() as stack:
        ber = start_data_center(stack, "ber", old_program)
        sto = start_data_center(stack, "sto")
        par = start_data_center(stack, "par", old_program)
        assert_output(invite(ber, sto), "ber, sto")
        until("sto has the list", lambda: len(read_column(sto, "state")) == 2)
        assert_output(invite(sto, par), "ber, sto, par")
        for node in ber, sto, par:
            add_gip(node)
        for node in ber, sto, par:
            until(f"{node.name} has all offers", lambda node=node: list(read_column(node, "gips").values()) == [1, 1, 1])
        assert_output(ber.cli("dc remove", "par"), "ber, sto")
