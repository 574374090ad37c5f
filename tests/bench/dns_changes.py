"""Measures the time from a record change until a single server has persisted the change and serves it. Compares a
node that is both control node and DNS server with other servers that use DNS UPDATE (RFC 2136)."""

import contextlib
import os
import socket
import struct
import time

import dnsupdate
from polling_clients import A, Dns, race
from cluster import Cluster, free_ports, until
from commands import ANSWER, Control, varint
from dns_peers import ZONE

ROLE_ASK = 219  # core/wire/messages.def
ADD_RECORD = 2  # HM_DNS_REQUEST_EDIT of dns_processor/protocol/messages.h
TIMEOUT_MS = 10000
CHANGES = 200
WARM_UP = 10
UPDATES = 50000  # a round ends after this many updates, or after SECONDS
SECONDS = 2
NAMES = 4000     # the number of names that the updates change
IN_FLIGHT = 512
KEY = "bench"


def address(number):
    return bytes((10, 0, number >> 8, number & 255))


def update(label, data, secret=None, number=0):
    changes = [dnsupdate.record(f"{label}.{ZONE}", A, ttl=5, data=data)]
    message = struct.pack("!H", number) + dnsupdate.message(ZONE, changes=changes)[2:]
    return dnsupdate.sign(message, KEY, secret) if secret else message


def add_by_update(client, label, data, secret=None):
    """Sends an UPDATE through the socket of the queries, which ignores the response because its ID is 0."""
    client.socket.send(update(label, data, secret))


def add_by_node(control, label, data):
    """Sends the request of `hivemind dns add`, without the cost of starting the command."""
    def text(value):
        return varint(len(value)) + value
    body = (text(ZONE.encode()) + text(label.encode()) + b"\0" + varint(A) + varint(5) + text(data) +
            varint(TIMEOUT_MS))
    control.send(ROLE_ASK, b"\3dns" + bytes(16) + varint(TIMEOUT_MS) + varint(ADD_RECORD) + text(body) + b"\0")


def measure(port, add, added=lambda: None):
    """Returns the milliseconds from sending each change until the server returns the new record."""
    took = []
    for number in range(CHANGES + WARM_UP):
        client = Dns("127.0.0.1", port, f"change-{number}.{ZONE}", A)
        start = time.monotonic()
        add(client, f"change-{number}", address(number))
        times, _ = race({"answered": lambda a=client, n=number: address(n) in a.query()}, start)
        took.append(1000 * times["answered"])
        added()
        client.close()
    return took[WARM_UP:]


def of_peer(port):
    return measure(port, add_by_update)


def measure_update_rate(port, secret=None):
    """Returns the single-record updates per second of a client that keeps many in flight. The window begins after the
    latest acknowledged update. Otherwise, each datagram that a server drops would shrink the window permanently."""
    updates = [update(f"many-{i % NAMES}", address(i), secret, i) for i in range(UPDATES)]
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        client.settimeout(2)
        client.connect(("127.0.0.1", port))
        start, sent, acknowledged, window_start = time.monotonic(), 0, 0, 0
        while sent < UPDATES and time.monotonic() < start + SECONDS:
            while sent < min(UPDATES, window_start + IN_FLIGHT):
                client.send(updates[sent])
                sent += 1
            try:
                reply = client.recv(4096)
            except TimeoutError:
                break
            assert reply[3] & 15 == 0, f"an UPDATE was refused: {dnsupdate.CODES[reply[3] & 15]}"
            acknowledged += 1
            window_start = max(window_start, struct.unpack("!H", reply[:2])[0] + 1)
        return acknowledged / (time.monotonic() - start)


@contextlib.contextmanager
def updated_nodes(count):
    """Starts `count` DNS servers; the first is also the control node. Yields their ports and a TSIG secret."""
    with Cluster() as cluster:
        node_ports, ports, nodes = free_ports(count), free_ports(count), []
        for i in range(count):
            roles, text = ("control, dns", "control: {bootstrap: true}\n") if i == 0 else \
                ("dns", f"join: ['127.0.0.1:{node_ports[0]}']\n")
            nodes.append(cluster.add(f"dns-{i}", node_ports[i], roles, text + (
                f"dns: {{listen: ['127.0.0.1:{ports[i]}'], threads: 1, zones: [{{name: {ZONE}, update: {{tsig: {KEY}}}}}]}}\n")).start())
            until("the node is ready", nodes[-1].is_healthy)
        until("the node accepts a key", lambda: nodes[0].cli("dns key add", KEY).returncode == 0)
        secret = nodes[0].json("dns key export", KEY)["secret"]
        for port in ports:
            until("the server accepts updates", lambda p=port: dnsupdate.send_update(
                ("127.0.0.1", p), dnsupdate.sign(dnsupdate.message(ZONE), KEY, secret)) == "NOERROR")
        yield ports, secret


def of_updated_node():
    """Returns the latencies of UPDATEs in milliseconds, and the updates per second."""
    with updated_nodes(1) as (ports, secret):
        return (measure(ports[0], lambda client, label, data: add_by_update(client, label, data, secret)),
                measure_update_rate(ports[0], secret))


def of_updated_nodes(count):
    """Returns the milliseconds from each UPDATE until all `count` servers return the new record."""
    took = []
    with updated_nodes(count) as (ports, secret):
        for number in range(CHANGES + WARM_UP):
            client = [Dns("127.0.0.1", port, f"change-{number}.{ZONE}", A) for port in ports]
            start = time.monotonic()
            add_by_update(client[0], f"change-{number}", address(number), secret)
            times, _ = race({i: lambda a=one, n=number: address(n) in a.query() for i, one in enumerate(client)}, start)
            took.append(1000 * max(times.values()))
            for one in client:
                one.close()
    return took[WARM_UP:]


def of_node():
    with Cluster() as cluster:
        node_port, port = free_ports(2)
        node = cluster.add("dns", node_port, "control, dns", "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{port}'], zones: [{{name: {ZONE}}}]}}\n").start()
        until("the zone accepts records", lambda: node.cli("dns add", ZONE, "first", 5, "A", "10.0.0.1").returncode == 0)
        control = Control(node.socket)
        try:
            return measure(port, lambda _, label, data: add_by_node(control, label, data),
                           lambda: control.answered(ANSWER))
        finally:
            control.close()


def syncs(directory):
    """Returns the milliseconds for overwriting and syncing 4 KiB, as a journal does."""
    took = []
    with open(directory / "synced", "wb", buffering=0) as file:
        for _ in range(CHANGES):
            start = time.monotonic()
            os.pwrite(file.fileno(), bytes(4096), 0)
            os.fdatasync(file.fileno())
            took.append(1000 * (time.monotonic() - start))
    return took
