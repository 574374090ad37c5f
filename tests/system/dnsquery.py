"""Sends single DNS queries; a server is an address and a port."""

import os
import socket
import struct

from cluster import until

A, NS, SOA, TXT, AAAA, SRV, OPT = 1, 2, 6, 16, 28, 33, 41
NOERROR, FORMERR, SERVFAIL, NXDOMAIN, REFUSED = 0, 1, 2, 3, 5


def query(name, kind, rr_class=1, options=None):
    """A question; with EDNS unless `options`, {code: data}, is None."""
    labels = b"".join(bytes([len(part)]) + part.encode() for part in name.split(".")) + b"\0"
    question = os.urandom(2) + struct.pack("!5H", 0x100, 1, 0, 0, options is not None) + labels
    question += struct.pack("!2H", kind, rr_class)
    if options is not None:
        data = b"".join(struct.pack("!2H", code, len(value)) + value for code, value in options.items())
        question += struct.pack("!BHHIH", 0, OPT, 1232, 0, len(data)) + data
    return question


def send(server, question, tcp=False, timeout=2, source=""):
    """The answer as it came; None: none did."""
    try:
        with socket.socket(type=socket.SOCK_STREAM if tcp else socket.SOCK_DGRAM) as sock:
            sock.settimeout(timeout)
            sock.bind((source, 0))
            sock.connect(server)
            sock.sendall(struct.pack("!H", len(question)) + question if tcp else question)
            reply = sock.recv(4096)
    except OSError:
        return None
    return reply[2:] if tcp else reply


def read(reply):
    """The (type, TTL, data) of all records."""
    at, records = 12, []

    def name(at):
        while reply[at] and reply[at] < 192:
            at += 1 + reply[at]
        return at + (2 if reply[at] else 1)
    counts = struct.unpack("!4H", reply[4:12])
    for _ in range(counts[0]):
        at = name(at) + 4
    for _ in range(sum(counts[1:])):
        at = name(at)
        found, _, ttl, size = struct.unpack("!HHIH", reply[at:at + 10])
        records.append((found, ttl, reply[at + 10:at + 10 + size]))
        at += 10 + size
    assert at == len(reply), "there is more"
    return records


def options(reply):
    """Those of EDNS, {code: data}."""
    found = {}
    for data in (data for kind, _, data in read(reply) if kind == OPT):
        while data:
            code, size = struct.unpack("!2H", data[:4])
            found[code], data = data[4:4 + size], data[4 + size:]
    return found


def lookup(server, name, kind, tcp=False, source=""):
    """The code and the (type, TTL, data) of an answer's records; None: no answer."""
    question = query(name, kind)
    reply = send(server, question, tcp, source=source)
    if not reply:
        return None
    assert reply[:2] == question[:2], "the answer to another question"
    return reply[3] & 15, read(reply)[:struct.unpack("!H", reply[6:8])[0]]


def serial(server, zone):
    """The serial of a zone; None: no answer, or none with an SOA."""
    reply = lookup(server, zone, SOA)
    found = [data for kind, _, data in reply[1] if kind == SOA] if reply else []
    return struct.unpack("!I", found[0][-20:-16])[0] if found else None


def serial_after_start(server, zone):
    """Waits until the serial of a zone with secondaries has been raised to Unix time, and returns it.

    That happens about a second after the zone is created, and discards the IXFR history: a request
    with an earlier serial gets the whole zone."""
    def raised_serial():
        found = serial(server, zone) or 0
        return found if found > 1_000_000_000 else None
    return until("the serial is Unix time", raised_serial)


def ttl(server, name, kind=A):
    """The TTL of a name's records; None: it has none."""
    reply = lookup(server, name, kind)
    found = {seconds for found, seconds, _ in reply[1] if found == kind} if reply else set()
    assert len(found) < 2, found
    return found.pop() if found else None
