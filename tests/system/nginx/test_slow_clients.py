"""Only the proxy times out a slow client. The blocks of `--files` and `--to` wait for that proxy."""

import contextlib
import http.client
import os
import pathlib
import socket

import pytest

from block_machine import start_machine
from cluster import DEADLINE_S, until
from site_cluster import start_application

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

# Every block inherits the short timeouts. The proxy keeps them only for /impatient.
INHERITED = "send_timeout 1s; keepalive_timeout 1s; lingering_time 1s; lingering_timeout 1s;"
PROXY = "send_timeout 10m; location /impatient { send_timeout 1s; proxy_pass http://hivemind_sites; }"
FILES_PORT, RELAY_PORT = 8081, 8082
LARGE_BYTES = 48 << 20  # more than the socket buffers of both hops
LARGE_FILES = "video", "page.html"  # the second file is served by a location


@pytest.fixture(name="machine", scope="module")
def start_blocks():
    with start_machine(INHERITED) as machine:
        machine.proxy.reload_with({"hivemind.d/timeouts.conf": PROXY})
        root = machine.create("media", dict.fromkeys((*LARGE_FILES, "impatient", "small"), ""))
        for name in *LARGE_FILES, "impatient":
            os.truncate(root / name, LARGE_BYTES)
        machine.publish("media", FILES_PORT, root)
        machine.run("announce", "tool", RELAY_PORT, "--to", f"127.0.0.1:{start_application('tool')}")
        yield machine


def list_peers(port):
    """Returns the remote ports of the connections that a process has accepted on `port`, and has not closed."""
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return {int(row[2][-4:], 16) for row in rows if int(row[1][-4:], 16) == port and row[9] != "0"} - {0}


@contextlib.contextmanager
def begin_download(port, path, connection_header="keep-alive"):
    """Yields the client's port, and the response with its body still unread."""
    with socket.create_connection(("127.0.0.1", port), DEADLINE_S) as client, http.client.HTTPResponse(client) as response:
        client.sendall(f"GET /{path} HTTP/1.1\r\nHost: media.corp.internal\r\nConnection: {connection_header}\r\n\r\n".encode())
        response.begin()
        assert response.status == 200
        yield client.getsockname()[1], response


def let_timeouts_expire(machine):
    """Waits until the proxy has ended two stalled clients in turn, and the block has released their connections."""
    port = machine.proxy.values["http"]
    for _ in range(2):
        earlier = list_peers(FILES_PORT)
        with begin_download(port, "impatient") as (client_port, response):
            until("the proxy ends the stalled client", lambda: client_port not in list_peers(port))
            until("the block ends that download", lambda: list_peers(FILES_PORT) <= earlier)
            with pytest.raises(http.client.IncompleteRead):
                response.read()


def test_a_download_lasts_as_long_as_the_proxy_waits(machine):
    with contextlib.ExitStack() as stack:
        downloads = [stack.enter_context(begin_download(machine.proxy.values["http"], name)) for name in LARGE_FILES]
        let_timeouts_expire(machine)
        assert [len(response.read()) for _, response in downloads] == [LARGE_BYTES] * len(LARGE_FILES)


def test_a_block_keeps_its_socket_until_the_proxy_has_closed(machine):
    """Linux would discard the end of a response that a closed socket cannot send in time."""
    with contextlib.ExitStack() as stack:
        clients = {(port, header): stack.enter_context(begin_download(port, "small", header))[0]
                   for port in (FILES_PORT, RELAY_PORT) for header in ("keep-alive", "close")}
        let_timeouts_expire(machine)
        assert [key for key, client_port in clients.items() if client_port not in list_peers(key[0])] == []
    until("the blocks close too", lambda: not any(client_port in list_peers(port) for (port, _), client_port in clients.items()))
