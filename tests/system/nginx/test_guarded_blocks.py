"""The `server` blocks of `announce`, which admit only their machine and the nginx members."""

import contextlib
import http.client
import socket
import subprocess

import pytest

import namespaces
from cluster import DEADLINE_S, Cluster, free_ports, until
from site_cluster import CONFIG, GeneratedProxy

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

CONTROL, OWN, MEMBER, STRANGER = "10.9.0.1", "10.9.0.2", "10.9.0.3", "10.9.0.66"


class PlacedProxy(GeneratedProxy):
    """An nginx whose node has the address `address`."""

    def __init__(self, cluster, name, join, address):
        super().__init__(cluster, name, join)
        self.config = CONFIG.replace("join 127.0.0.1", f"join {CONTROL}").replace("listen 127.0.0.1", f"listen {address}")


def get(source, port, **headers):
    """Returns the status of a request from the address `source`, or "closed"."""
    connection = http.client.HTTPConnection(OWN, port, DEADLINE_S, (source, 0))
    with contextlib.closing(connection), contextlib.suppress(ConnectionError):
        connection.request("GET", "/", headers=headers)
        return connection.getresponse().status
    return "closed"


def send_malformed(source, port, request):
    """Returns the status line of the response to a request from the address `source`, or b"" if nginx closes the connection."""
    with socket.create_connection((OWN, port), DEADLINE_S, (source, 0)) as client, contextlib.suppress(ConnectionError):
        client.sendall(request)
        with client.makefile("rb") as response:
            return response.readline().strip()
    return b""


def test_a_guarded_block_admits_its_machine_and_the_nginx_members():
    namespaces.enter()
    # A route makes the addresses usable without making them addresses of an interface.
    subprocess.run(["ip", "route", "replace", "local", "10.9.0.0/24", "dev", "lo"], check=True)
    join, guarded, unguarded = free_ports(3)
    with Cluster() as cluster:
        control = cluster.add("c1", join, "control", "control: {bootstrap: true}\n", host=CONTROL).start()
        until("the control node is ready", control.is_healthy)
        with PlacedProxy(cluster, "own", join, OWN) as own:
            own.reload_with({"conf.d/own.conf": f"""set_real_ip_from 0.0.0.0/0; real_ip_header Client;
                server {{ listen {guarded}; server_name hivemind.files; hivemind_site_rules off; satisfy any; deny all; location / {{ empty_gif; }}
                          error_page 405 = /page; }}
                server {{ listen {unguarded}; satisfy any; deny all; location / {{ empty_gif; }} }}"""})
            assert get(OWN, guarded, Client=STRANGER) == get("127.0.0.1", guarded) == 200
            assert get(OWN, unguarded) == 403
            assert get(STRANGER, guarded, Client=OWN) == get(CONTROL, guarded) == get(MEMBER, guarded) == "closed"
            assert f"closing the connection from {STRANGER}" in (own.dir / "log").read_text()

            # nginx rejects these requests before its first phase. After a response, the connection would linger for an hour.
            for request, status in ((b"GET / HTTP/1.1\r\n\r\n", b"400 Bad Request"),
                                    (f"TRACE / HTTP/1.1\r\nHost: a\r\nClient: {OWN}\r\n\r\n".encode(), b"200 OK")):
                assert send_malformed(OWN, guarded, request.replace(OWN.encode(), STRANGER.encode())) == b"HTTP/1.1 " + status
                assert send_malformed(STRANGER, guarded, request) == b""

            with PlacedProxy(cluster, "member", join, MEMBER):
                until("the new member is admitted", lambda: get(MEMBER, guarded, Client=STRANGER) == 200)
                until("the table is saved", lambda: bytes([4, 10, 9, 0, 3]) in (own.dir / "state/table").read_bytes())
                control.stop()
                own.stop()
                own.start()
                until("nginx listens", lambda: get(OWN, guarded) == 200)
                assert (get(MEMBER, guarded), get(STRANGER, guarded)) == (200, "closed")

                control.start()
                until("the member is revoked", lambda: control.cli("revoke", "member").returncode == 0)
                until("the revoked member is refused", lambda: get(MEMBER, guarded) == "closed")


def test_a_loopback_listener_is_advised_to_use_a_relay():
    namespaces.enter()
    subprocess.run(["ip", "route", "replace", "local", "10.9.0.0/24", "dev", "lo"], check=True)
    with Cluster() as cluster, socket.create_server(("127.0.0.1", 3000)):
        node = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n", host=CONTROL).start()
        until("the node is ready", node.is_healthy)
        for advice in node.cli("announce", "tool", 3000).stderr, node.cli("doctor").stdout:
            assert "`hivemind announce tool PORT --to 127.0.0.1:3000`" in advice and "firewall" in advice
