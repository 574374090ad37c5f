"""A compromised node with role http writes keys and sessions that the Consul API would reject."""

import contextlib
import http.client
import json

import pytest

from cluster import free_ports, until
from commands import name, sized, varint
from compromised_node import WRITE, Attacker, modules
from secure import Secure, run_ok


def start_api(cluster):
    """Returns a control node with the Consul API, a function that sends requests to it, and a compromised node with role http."""
    (port,), tokens, token = free_ports(1), cluster.dir / "tokens", "t" * 40
    tokens.touch(0o600)
    tokens.write_text(f"{token} admin\n")
    node = cluster.found("control, http", text=f"http: {{listen: '127.0.0.1:{port}', tokens: {tokens}, consul: yes}}\n")

    def request(method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=10)) as connection:
            connection.request(method, f"/v1/{path}", body and json.dumps(body), {"X-Consul-Token": token})
            reply = connection.getresponse()
            return json.load(reply) if reply.status == 200 else None
    text = f"http: {{listen: '127.0.0.1:{free_ports(1)[0]}', consul: yes}}\n" + modules(cluster, "attacker")
    return node, request, Attacker(cluster.admit("evil-http", "http, attacker", text), "attacker")


def write_session(attacker, number, keys, value="", ttl_ms=0):
    session = number.to_bytes(16, "big")
    for key in keys:
        attacker.do(WRITE, "http.keys", key, session + bytes(3) + sized(value.encode()))
    attacker.do(WRITE, "http.key_sessions", session.hex(), name("") + name("") + bytes(16) + varint(ttl_ms) + b"\1\0")
    return session.hex()


def test_a_session_with_a_huge_key_is_destroyed():
    """Regression: the key did not fit into any write, and the node read the last change of an empty write."""
    with Secure() as cluster:
        node, request, attacker = start_api(cluster)
        session = write_session(attacker, 1, ["huge"], "x" * 600000)
        run_ok(node, "revoke", "evil-http")
        assert len(request("GET", "session/list")) == 1
        assert request("PUT", f"session/destroy/{session}")
        assert request("GET", "session/list") == []


@pytest.mark.large
def test_sessions_with_long_keys_end():
    """Regression: the writes for these sessions were too large, and used up the leader's time for ending sessions."""
    with Secure() as cluster:
        node, request, attacker = start_api(cluster)
        for i in range(2500):
            attacker.do(WRITE, "http.keys", f"filler {i}", "x")
        for number in range(1, 25):
            write_session(attacker, number, [f"{number:02}{i:04094}" for i in range(65)], ttl_ms=1)
        for number in range(25, 50):
            write_session(attacker, number, [f"huge {number}"], "x" * 530000, ttl_ms=1)
        run_ok(node, "revoke", "evil-http")
        request("PUT", "session/create", {"TTL": "1s"})["ID"]
        until("all sessions end", lambda: request("GET", "session/list") == [])


def test_forged_lock_delays_end():
    """Regression: delays with long names were never deleted and blocked later delays. An endless delay blocked a lock."""
    with Secure() as cluster:
        node, request, attacker = start_api(cluster)
        for i in range(256):
            attacker.do(WRITE, "http.key_delays", f"{i:04096}", "x")
        attacker.do(WRITE, "http.key_delays", "leader", varint(1 << 62))
        run_ok(node, "revoke", "evil-http")
        session = request("PUT", "session/create")["ID"]
        until("the lock is free", lambda: request("PUT", f"kv/leader?acquire={session}"))
