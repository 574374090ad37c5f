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
ADD_RECORD = 2  # HM_DNS_REQUEST_EDIT of dns_processor/wire/messages.h
TIMEOUT_MS = 10000
CHANGES = 200
WARM_UP = 10
UPDATES = 50000  # at most, in
SECONDS = 2
NAMES = 4000     # that they change
AT_ONCE = 512
KEY = "bench"


def address(number):
    return bytes((10, 0, number >> 8, number & 255))


def update(label, data, secret=None, number=0):
    changes = [dnsupdate.record(f"{label}.{ZONE}", A, ttl=5, data=data)]
    message = struct.pack("!H", number) + dnsupdate.message(ZONE, changes=changes)[2:]
    return dnsupdate.sign(message, KEY, secret) if secret else message


def add_by_update(asked, label, data, secret=None):
    """Sends an UPDATE by the socket of questions; its answer, with number 0, is passed over there."""
    asked.socket.send(update(label, data, secret))


def add_by_node(control, label, data):
    """As `hivemind dns add` does, without the time that a command takes to start."""
    def text(value):
        return varint(len(value)) + value
    body = (text(ZONE.encode()) + text(label.encode()) + b"\0" + varint(A) + varint(5) + text(data) +
            varint(TIMEOUT_MS))
    control.send(ROLE_ASK, b"\3dns" + bytes(16) + varint(TIMEOUT_MS) + varint(ADD_RECORD) + text(body) + b"\0")


def measure(port, add, added=lambda: None):
    """Milliseconds from before a change until the server has answered with it."""
    took = []
    for number in range(CHANGES + WARM_UP):
        asked = Dns("127.0.0.1", port, f"change-{number}.{ZONE}", A)
        start = time.monotonic()
        add(asked, f"change-{number}", address(number))
        times, _ = race({"answered": lambda a=asked, n=number: address(n) in a.ask()}, start)
        took.append(1000 * times["answered"])
        added()
        asked.close()
    return took[WARM_UP:]


def of_peer(port):
    return measure(port, add_by_update)


def updates_a_second(port, secret=None):
    """Of single records, by a client that has many under way, and repeats those that get no answer."""
    updates = [update(f"many-{i % NAMES}", address(i), secret, i) for i in range(UPDATES)]
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        client.settimeout(2)
        client.connect(("127.0.0.1", port))
        start, sent, waiting = time.monotonic(), 0, set()
        while sent < UPDATES and time.monotonic() < start + SECONDS:
            while sent < UPDATES and len(waiting) < AT_ONCE:
                client.send(updates[sent])
                waiting.add(sent)
                sent += 1
            try:
                reply = client.recv(4096)
            except TimeoutError:
                for number in waiting:
                    client.send(updates[number])
                continue
            assert reply[3] & 15 == 0, f"an UPDATE is refused: {dnsupdate.CODES[reply[3] & 15]}"
            waiting.discard(struct.unpack("!H", reply[:2])[0])
        return (sent - len(waiting)) / (time.monotonic() - start)


@contextlib.contextmanager
def updated_nodes(count):
    """DNS servers of one cluster, the first of them its control node: their ports, and the secret of a key."""
    with Cluster() as cluster:
        node_ports, ports, nodes = free_ports(count), free_ports(count), []
        for i in range(count):
            roles, text = ("control, dns", "control: {bootstrap: true}\n") if i == 0 else \
                ("dns", f"join: ['127.0.0.1:{node_ports[0]}']\n")
            nodes.append(cluster.add(f"dns-{i}", node_ports[i], roles, text + (
                f"dns: {{listen: ['127.0.0.1:{ports[i]}'], threads: 1, zones: [{{name: {ZONE}, update: {{tsig: {KEY}}}}}]}}\n")).start())
            until("it is ready", nodes[-1].is_healthy)
        until("the zone takes keys", lambda: nodes[0].ask("dns key add", KEY).returncode == 0)
        secret = nodes[0].json("dns key export", KEY)["secret"]
        for port in ports:
            until("it takes updates", lambda p=port: dnsupdate.ask(
                ("127.0.0.1", p), dnsupdate.sign(dnsupdate.message(ZONE), KEY, secret)) == "NOERROR")
        yield ports, secret


def of_updated_node():
    """Milliseconds from an UPDATE to the answer, and updates a second."""
    with updated_nodes(1) as (ports, secret):
        return (measure(ports[0], lambda asked, label, data: add_by_update(asked, label, data, secret)),
                updates_a_second(ports[0], secret))


def of_updated_nodes(count):
    """Milliseconds from an UPDATE until the last of some servers answers so."""
    took = []
    with updated_nodes(count) as (ports, secret):
        for number in range(CHANGES + WARM_UP):
            asked = [Dns("127.0.0.1", port, f"change-{number}.{ZONE}", A) for port in ports]
            start = time.monotonic()
            add_by_update(asked[0], f"change-{number}", address(number), secret)
            times, _ = race({i: lambda a=one, n=number: address(n) in a.ask() for i, one in enumerate(asked)}, start)
            took.append(1000 * max(times.values()))
            for one in asked:
                one.close()
    return took[WARM_UP:]


def of_node():
    with Cluster() as cluster:
        node_port, port = free_ports(2)
        node = cluster.add("dns", node_port, "control, dns", "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{port}'], zones: [{{name: {ZONE}}}]}}\n").start()
        until("the zone takes records", lambda: node.ask("dns add", ZONE, "first", 5, "A", "10.0.0.1").returncode == 0)
        control = Control(node.socket)
        try:
            return measure(port, lambda _, label, data: add_by_node(control, label, data),
                           lambda: control.answered(ANSWER))
        finally:
            control.close()


def syncs(directory):
    """Milliseconds of writing 4 KiB over others and syncing them, as journals do."""
    took = []
    with open(directory / "synced", "wb", buffering=0) as file:
        for _ in range(CHANGES):
            start = time.monotonic()
            os.pwrite(file.fileno(), bytes(4096), 0)
            os.fdatasync(file.fileno())
            took.append(1000 * (time.monotonic() - start))
    return took
