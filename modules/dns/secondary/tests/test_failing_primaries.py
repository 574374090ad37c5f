"""Tests that a failing primary delays neither the zones of other primaries nor the next attempt."""

import contextlib
import socket
import socketserver
import struct
import threading

import pytest

from cluster import Cluster, free_ports, until
from dnsquery import SOA, query, send, serial

NS = 2
HOUR_S = 3600


class Primary(socketserver.ThreadingTCPServer):
    """Serves every zone with the serial `serial`, and counts its connections."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), PrimaryHandler)
        self.serial = 1
        self.failure = None  # "transfer" or "query": closes the connection instead of answering
        self.failure_count = 0
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class PrimaryHandler(socketserver.StreamRequestHandler):
    def handle(self):
        request = self.rfile.read(*struct.unpack("!H", self.rfile.read(2)))
        name_end = request.index(0, 12) + 1
        zone, is_transfer = request[12:name_end], request[name_end + 1] != SOA
        if self.server.failure == "query" or (self.server.failure == "transfer" and is_transfer):
            self.server.failure_count += 1
            return

        def record(kind, data):
            return zone + struct.pack("!HHIH", kind, 1, 60, len(data)) + data

        soa = record(SOA, b"\2ns" + zone + b"\4root" + zone + struct.pack("!5I", self.server.serial, HOUR_S, 1, 24 * HOUR_S, 60))
        records = [soa, record(NS, b"\2ns" + zone), soa] if is_transfer else [soa]
        response = request[:2] + struct.pack("!5H", 0x8400, 1, len(records), 0, 0) + request[12:name_end + 4] + b"".join(records)
        self.wfile.write(struct.pack("!H", len(response)) + response)


def start_secondary(cluster, primaries_by_zone):
    """Returns the address of the DNS server."""
    port, dns_port = free_ports(2)
    zones = "".join(f"    - {{name: {zone}, sources: [{{secondary: {{from: {primaries}}}}}]}}\n" for zone, primaries in primaries_by_zone.items())
    cluster.add("n1", port, "control, dns", f"control: {{bootstrap: true}}\ndns:\n  listen: ['127.0.0.1:{dns_port}']\n  zones:\n{zones}").start()
    return "127.0.0.1", dns_port


def test_unresponsive_primaries_do_not_delay_the_zones_of_another_primary():
    with Cluster() as cluster, Primary() as healthy, contextlib.ExitStack() as stack:
        silent = [stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=128)) for _ in range(3)]
        zones = {f"branch{number}.example": [f"127.0.0.1:{silent[number % 3].getsockname()[1]}"] for number in range(60)}
        server = start_secondary(cluster, {**zones, "shop.example": [healthy.address]})
        # Each of the 60 zones blocks a thread for 10 s.
        until("the zone of the healthy primary is served", lambda: serial(server, "shop.example") == 1)


@pytest.mark.parametrize("failure", ["transfer", "query"])
def test_a_notified_version_is_requested_again_at_the_retry_interval(failure):
    with Cluster() as cluster, Primary() as first, Primary() as outdated:
        server = start_secondary(cluster, {"shop.example": [first.address, outdated.address]})
        until("the zone is served", lambda: serial(server, "shop.example") == 1)
        first.failure, first.serial = failure, 2
        notification = query("shop.example", SOA)
        assert send(server, notification[:2] + struct.pack("!H", 0x2400) + notification[4:])
        until("several attempts have failed", lambda: first.failure_count > 4)
        first.failure = None
        until("the new version is served", lambda: serial(server, "shop.example") == 2)
