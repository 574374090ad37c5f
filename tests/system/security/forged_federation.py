"""An honest data center, and encoders of the federation records that an attacker forges."""

from cluster import hivemind
from commands import name, varint
from secure import run_ok

MEMBER = 2


def found_dc(cluster):
    """An honest DC of one node, whose service `web` is healthy."""
    assert hivemind("keygen", "-o", cluster.dir / "federation.key").returncode == 0
    node = cluster.found("control, host, dc, dns", text=f"dc: {{key_file: {cluster.dir}/federation.key}}\n")
    run_ok(node, "announce", "web", "80")
    return node


def site(dc, *ports):
    return name(dc) + varint(len(ports)) + b"".join(b"\4\x7f\0\0\1" + varint(port) for port in ports)


def dc_list(number, *sites):
    return varint(7) + varint(number) + name("x") + varint(len(sites)) + b"".join(sites)


def dc_record(state, sites, requester="", change=0, plan=bytes(4), deadline_ms=0):
    return name("own") + bytes([state]) + sites + name(requester) + varint(change) + plan + varint(0) + varint(deadline_ms)


def answer(node, domain):
    return node.cli("dns query", domain, "A").stdout
