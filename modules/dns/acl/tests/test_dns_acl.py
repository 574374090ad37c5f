"""Tests the filter `acl` with real packets."""

import socket
import time

from cluster import Cluster, until
from dns_filter_cluster import WEB, Servers
from dnsquery import A, NOERROR, REFUSED, lookup, query, send


def test_acl_refuses_clients_outside_the_allowlist():
    with Cluster() as cluster:
        one = Servers(cluster, ["acl: {allow: [127.0.0.0/30], zones: [corp.internal]}"]).wait()
        server = one.servers[0]
        assert lookup(server, WEB, A, source="127.0.0.3")[0] == NOERROR
        assert lookup(server, WEB, A, source="127.0.0.4") == (REFUSED, [])
        assert lookup(server, WEB, A, tcp=True, source="127.0.0.4") == (REFUSED, [])
        assert lookup(server, "other.example", A)[0] == REFUSED  # as ever

        # Another chain in the middle of many questions: all of them are answered.
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.settimeout(5)
            sock.connect(server)
            one.rewrite(["acl: {deny: [127.0.0.4/30], action: drop}"])
            attempt = 0
            deadline = time.monotonic() + 20
            while not one.nodes[0].logged('msg="configuration read"') or attempt < 2000:
                assert time.monotonic() < deadline
                sock.sendall(query(WEB, A))
                assert sock.recv(4096)[3] & 15 == NOERROR
                attempt += 1
        until("dropped now", lambda: send(server, query(WEB, A), timeout=0.2, source="127.0.0.5") is None)
        assert lookup(server, WEB, A, source="127.0.0.3")[0] == NOERROR
        assert int(one.nodes[0].facts()["dns.filter_dropped"]) > 0
