"""Queries that have harmed other DNS servers, sent to a node, and to NSD and Knot with the same zone for
comparison."""

import os
import pathlib
import socket
import struct
import tempfile

import pytest

from cluster import Cluster, free_ports, until
from dns_comparison import Knot, Nsd, dig
from dns_filter_cluster import flood
from dns_zone import ZONE, add, start
from dnsquery import A, NOERROR, OPT, SOA, lookup, query, send
from propagation import wait_until_applied

TSIG, SIG, IXFR, AXFR, ANY = 250, 24, 251, 252, 255
NAME = b"\4mail\4corp\10internal\0"
APEX = NAME[5:]


def question(name=NAME, kind=A, rr_class=1):
    return name + struct.pack("!2H", kind, rr_class)


def record(kind, owner=b"\0", data=b"", rr_class=1, ttl=0):
    return owner + struct.pack("!HHIH", kind, rr_class, ttl, len(data)) + data


def message(body, counts=(1, 0, 0, 0), flags=0):
    return os.urandom(2) + struct.pack("!5H", flags, *counts) + body


def tsig(owner, algorithm):
    return record(TSIG, owner, algorithm + bytes(6) + struct.pack("!5H", 300, 0, 0, 0, 0), rr_class=ANY)


MAC = b"\x0bhmac-sha256\0"
LONG = b"".join(b"\x3f" + b"x" * 63 for _ in range(3))
MESSAGES = {
    **{f"type {kind}": message(question(kind=kind)) for kind in (0, OPT, 128, 249, TSIG, IXFR, AXFR, 253, 254, 65280, 65535)},
    **{f"opcode {code}": message(question(), flags=code << 11) for code in range(1, 16)},
    **{f"class {number}": message(question(rr_class=number)) for number in (0, 3, 4, 254, 255, 65535)},
    "AXFR of a stranger": message(question(APEX, AXFR)),
    "header alone": message(b"", (0, 0, 0, 0)),
    "half a header": message(b"")[:7],
    "an answer": message(question(), flags=0x8000),
    "no question, but it is there": message(question(), (0, 0, 0, 0)),
    "two questions": message(question() + question(), (2, 0, 0, 0)),
    "65535 questions": message(question(), (65535, 0, 0, 0)),
    "question cut": message(question()[:-3]),
    "bytes behind it": message(question() + b"more"),
    "answer in the question": message(question() + record(A, NAME, b"\1\2\3\4"), (1, 1, 0, 0)),
    "authority in the question": message(question() + record(A, NAME, b"\1\2\3\4"), (1, 0, 1, 0)),
    "name that points to itself": message(question(b"\xc0\x0c")),
    "label, then to itself": message(question(b"\1x\xc0\x0c")),
    "name that points to the header": message(question(b"\xc0\0")),
    "name that points behind itself": message(question(b"\xc0\x12") + NAME),
    "label of kind 0x40": message(question(b"\x41x" + APEX)),
    "label of kind 0x80": message(question(b"\x81x" + APEX)),
    "name of 255 bytes": message(question(LONG + b"\x2f" + b"y" * 47 + APEX)),
    "name of 256 bytes": message(question(LONG + b"\x30" + b"y" * 48 + APEX)),
    "the root": message(question(b"\0")),
    "label with a dot": message(question(b"\7mail.co" + APEX)),
    "label with zero bytes": message(question(b"\3\0\0\0" + APEX)),
    "EDNS version 1": message(question() + record(OPT, rr_class=1232, ttl=1 << 16), (1, 0, 0, 1)),
    "EDNS twice": message(question() + record(OPT, rr_class=1232) * 2, (1, 0, 0, 2)),
    "EDNS of no bytes": message(question() + record(OPT, rr_class=0), (1, 0, 0, 1)),
    "EDNS with a name": message(question() + record(OPT, NAME, rr_class=1232), (1, 0, 0, 1)),
    "EDNS with half an option": message(question() + record(OPT, rr_class=1232, data=b"\0\3\0\4x"), (1, 0, 0, 1)),
    "EDNS with unknown flags": message(question() + record(OPT, rr_class=1232, ttl=0x7fff), (1, 0, 0, 1)),
    "additional loop": message(question() + record(A, b"\xc0\x1f", b"\1\2\3\4"), (1, 0, 0, 1)),
    "additional record": message(question() + record(A, NAME, b"\1\2\3\4"), (1, 0, 0, 1)),
    "unknown key": message(question() + tsig(b"\1k\0", MAC), (1, 0, 0, 1)),
    "TSIG whose name loops": message(question() + tsig(b"\xc0\x1f", MAC), (1, 0, 0, 1)),
    "TSIG whose algorithm loops": message(question() + tsig(b"\1k\0", b"\xc0\x2c"), (1, 0, 0, 1)),
    "TSIG without data": message(question() + record(TSIG, b"\1k\0", rr_class=ANY), (1, 0, 0, 1)),
    "TSIG before EDNS": message(question() + tsig(b"\1k\0", MAC) + record(OPT, rr_class=1232), (1, 0, 0, 2)),
    "SIG(0)": message(question() + record(SIG, data=struct.pack("!HBBIIIH", 0, 8, 0, 0, 1 << 31, 0, 1) + NAME + bytes(256), rr_class=ANY),
                      (1, 0, 0, 1)),
}


# Where the answer is neither NSD's nor Knot's: docs/reference/dns.md lists these cases.
EXPLAINED = ("type 249", "type 250", "type 251", "type 252", "class 255", "opcode 4", "opcode 5",
             "AXFR of a stranger by UDP")


def outline(reply):
    """The code, whether it is authoritative or cut, and whether there is an answer."""
    if not reply:
        return "nothing"
    flags, _, answers = struct.unpack("!3H", reply[2:8])
    return flags & 15, "aa" * (flags >> 10 & 1) + "tc" * (flags >> 9 & 1), answers > 0


@pytest.mark.needs("nsd", "knotd")
def test_responses_to_hostile_messages_match_nsd_or_knot():
    """Each message has the answer that NSD gives, or Knot."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-peers-") as directory:
        nodes, servers = start(cluster)
        add(nodes[0], "mail 300 A 10.0.0.25")
        wait_until_applied(*nodes)
        zone = "\n".join([f"$ORIGIN {ZONE}.", dig(servers[0][1], "@", "SOA")[2][0][0], "@ 3600 NS ns1", "ns1 3600 A 127.0.0.1",
                          "mail 300 A 10.0.0.25", ""])
        peers = []
        try:
            for kind, port in zip((Nsd, Knot), free_ports(2)):
                (pathlib.Path(directory) / kind.__name__).mkdir()
                peers.append(kind(pathlib.Path(directory) / kind.__name__, port, zone))
                servers.append(("127.0.0.1", port))
            wrong = []
            for name, text in MESSAGES.items():
                for tcp in (False, True):
                    ours, *theirs = (outline(send(server, text, tcp, timeout=1)) for server in servers)
                    form = f"{name} by {'TCP' if tcp else 'UDP'}"
                    if ours not in theirs and not {name, form} & set(EXPLAINED):
                        wrong.append(f"{form}: {ours}, NSD and Knot {theirs}")
            assert not wrong, "\n".join(wrong)
        finally:
            for peer in peers:
                peer.stop()


def one_server(cluster, more):
    """A node that answers for the zone, and what else its section dns has."""
    port, dns = free_ports(2)
    node = cluster.add("n1", port, "control, host, dns", f"""
control: {{bootstrap: true}}
services: [{{name: web, port: 80}}]
dns:
  listen: ['127.0.0.1:{dns}']
  threads: 1
  zones: [{{name: {ZONE}, transfer: {{to: [127.0.0.1]}}}}]
{more}""").start()
    server = ("127.0.0.1", dns)
    until("it answers", lambda: (lookup(server, f"web.{ZONE}", A, source="127.1.0.1") or [None])[0] == NOERROR)
    return node, server


def test_rrl_prevents_amplification_of_spoofed_floods():
    """Whatever the message is: with `rrl` at most one byte comes out for each byte that goes in."""
    old = record(SOA, APEX, b"\0\0" + struct.pack("!5I", 1, 0, 0, 0, 0))
    floods = {**MESSAGES, "IXFR": message(question(APEX, IXFR) + old, (1, 0, 1, 0)),
              "many bytes": message(question(APEX, ANY) + record(OPT, rr_class=4096, ttl=0x8000), (1, 0, 0, 1))}
    with Cluster() as cluster:
        _, server = one_server(cluster, "  filters:\n  - rrl: {responses_per_second: 1, exempt: [127.1.0.0/16]}\n")
        for name, text in floods.items():
            sent, replies = flood(server, text, 100, 0.05)
            assert sum(map(len, replies)) <= sent, (name, sent, len(replies), sum(map(len, replies)))


def test_tcp_floods_do_not_block_other_clients():
    """Connections that say nothing, half a query, or many queries whose answers nobody reads: others are answered."""
    with Cluster() as cluster:
        node, server = one_server(cluster, "  tcp_connections: 100\n")
        one = query(f"web.{ZONE}", A)
        framed = struct.pack("!H", len(one)) + one
        sockets = []
        try:
            for i in range(600):
                sock = socket.create_connection(server)
                sockets.append(sock)
                sock.setblocking(False)
                try:
                    sock.sendall([b"", framed[:7], framed * 2000][i % 3])
                except BlockingIOError:
                    pass  # it has stopped reading
                if i % 20 == 0:
                    for tcp in (False, True):
                        assert lookup(server, f"web.{ZONE}", A, tcp)[0] == NOERROR, (i, tcp)
            assert int(node.facts().get("dns.dropped", 0)) == 0
        finally:
            for sock in sockets:
                sock.close()


def test_records_at_one_name_are_served_up_to_the_limit():
    """100,000 of them are refused with the place and the limit; 4,000, whose answer fills a message, are answered."""
    with Cluster() as cluster:
        node, server = one_server(cluster, "")
        file = cluster.dir / "many.zone"

        def load(count):
            file.write_text("$TTL 300\n" + "".join(f"many A 10.{i >> 16}.{i >> 8 & 255}.{i & 255}\n" for i in range(count)))
            return node.cli("dns import", file, ZONE)
        done = load(100000)
        assert done.returncode == 2 and f"{file}:" in done.stderr and "32 KiB of records" in done.stderr, done
        for count in (1000, 4000):  # the second time they are added to those that are there
            done = load(count)
            assert done.returncode == 0, done
        until("all are answered", lambda: len(dig(server[1], "many", "A", "+tcp")[2][0]) == 4000)
        assert dig(server[1], "many", "A")[1] == {"aa", "tc"}
