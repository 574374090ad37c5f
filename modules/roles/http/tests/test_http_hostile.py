"""Tests the HTTP API with slow, numerous and invalid clients, and with a node that cannot respond. Other clients must
still get responses, and the node must be unaffected."""

import contextlib
import json
import os
import pathlib
import re
import resource
import select
import signal
import socket
import time

import pytest

from api_client import Api, allow_descriptors, connect
from api_node import ADMIN, TOKENS, start_with_tokens
from cluster import Cluster, free_ports, until

QUICK_S = 5  # where seconds are lost, the machine is busy; where a client is waited for, it is a minute


def start_two(cluster, http_text="", text="", inside=()):
    """A control node, and a host with the API: (control node, host, port)."""
    ports = free_ports(3)
    first = cluster.add("a", ports[0], "control", "control: {bootstrap: true, unresponsive_grace: 0s}\n").start()
    until("the first one is healthy", first.is_healthy)
    node = cluster.add("b", ports[1], "host, http", f"join: ['127.0.0.1:{ports[0]}']\n{text}"
                       f"http: {{listen: '127.0.0.1:{ports[2]}'{http_text}}}\n")
    node.inside = list(inside)
    node.start({"ASAN_OPTIONS": "quarantine_size_mb=1"})  # or what it has freed counts as its memory
    until("the other one is healthy", node.is_healthy)
    return first, node, ports[2]


def write_tokens(cluster):
    tokens = cluster.dir / "tokens"
    tokens.write_text(TOKENS)
    tokens.chmod(0o600)
    return f", tokens: {tokens}"


def talk(port, data):
    """What is said until the node closes the connection."""
    output = b""
    with connect(port) as client, contextlib.suppress(ConnectionError):
        client.sendall(data)
        while more := client.recv(65536):
            output += more
    return output


def request(line, *headers, body=b""):
    """One with all rights, after which the connection is closed."""
    return "\r\n".join([line, "Host: x", f"Authorization: Bearer {ADMIN}", "Connection: close", *headers, "", ""]).encode(
        "latin1") + body


WEB = b'{"name": "web", "port": 80}'
SIZE = f"Content-Length: {len(WEB)}"
CHUNKED = "Transfer-Encoding: chunked"
POST = "POST /services HTTP/1.1"
PIECES = b"".join(b"1\r\n%c\r\n" % byte for byte in WEB) + b"0\r\n\r\n"

# What is sent; the status of the last answer; what it says.
VALID_REQUESTS = [
    (request(POST, CHUNKED, body=PIECES), 200, "OK"),
    (request(POST, SIZE, "Expect: 100-continue", body=WEB), 200, "OK"),
    (b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n" * 100 + request("GET /services HTTP/1.1"), 200, "web"),
    (request("GET /services HTTP/1.0"), 200, "web"),
    (request("GET /services HTTP/1.1", *[f"X-{i}: a" for i in range(40)]), 200, "web"),
    (request("GET /services HTTP/1.1", "Content-Length: 3", body=b"abc"), 200, "web"),
    (request("HEAD /events HTTP/1.1", "Accept: text/event-stream"), 200, ""),
    (request(f"GET /livez?{'&' * 4000} HTTP/1.1"), 200, "ok"),
]
BAD = [
    (request(POST, "Content-Length: 1", SIZE, body=WEB), 400, "one Content-Length"),
    (request(POST, "Content-Length: 1", CHUNKED, body=PIECES), 400, "one Content-Length"),
    (request(POST, "Transfer-Encoding: gzip", body=WEB), 400, "one Content-Length"),
    (request(POST, "Content-Length: 99999999999", "Expect: 100-continue"), 413, "limit of 1 MiB"),
    (request(POST, "Content-Length: 99999999999999999999999"), 413, ""),
    (request(POST, "Content-Length: -1"), 400, ""),
    (request(POST, CHUNKED, body=b"ffffffffffffffffff\r\nabc"), 413, ""),
    (request(POST, CHUNKED, body=b"zz\r\nabc"), 400, ""),
    (request(POST, "Content-Length: 500000", body=b"[" * 500000), 400, "depth"),
    (request(POST, "Content-Length: 3", body=b"{\0}"), 400, "invalid JSON"),
    (request(POST, f"Content-Length: {2 * len(WEB)}", body=WEB.decode().encode("utf-16-le")), 400, "invalid JSON"),
    (request(POST, SIZE, body=WEB.replace(b"e", b"\xe9")), 400, "line 1, column"),
    (request(POST, SIZE, "Content-Encoding: gzip", body=b"\x1f\x8b" + bytes(len(WEB) - 2)), 400, "invalid JSON"),
    (request(POST, "Content-Length: 44", body=b'{"name": "web", "port": 99999999999999999999'), 400, "too big integer"),
    (request("GET /events?from=99999999999999999999999 HTTP/1.1"), 400, "not an integer"),
    (request(f"GET /livez?{'a=b&' * 1000} HTTP/1.1"), 400, "parameters"),
    (request("GET /services/a%00b HTTP/1.1"), 400, "control characters"),
    (request("GET /services%0d%0aX:%20y HTTP/1.1"), 400, "control characters"),
    (request("GET /services/\xe4 HTTP/1.1"), 400, "invalid UTF-8"),
    (request("GET /services HTTP/1.1", *[f"X-{i}: aaaaaaaaaaaaaaaaaaaaaaaa" for i in range(5000)]), 431, ""),
    (request(f"GET /services/{'a' * 9000} HTTP/1.1"), 414, ""),
    (request("GET /services HTTP/2.0"), 505, ""),
    (b"GET /services\r\n\r\n", 400, ""),
    (b"G" * 200000, 414, ""),
]


def test_valid_requests_are_accepted_and_malformed_requests_rejected():
    """What a good client may send is understood; what a bad one sends is refused, and changes nothing."""
    with Cluster() as cluster:
        node, port, _ = start_with_tokens(cluster)
        for sent, status, part in VALID_REQUESTS + BAD:
            if (sent, status, part) == BAD[0]:
                assert Api(port, ADMIN).send("DELETE", "/services/web")[0] == 200
            output = talk(port, sent).decode()
            answers = re.findall(r"^HTTP/1\.1 (\d+)", output, re.M)
            assert answers and answers[-1] == str(status) and part in output, (sent[:200], status, part, output[-500:])
            if status >= 400 and part:
                assert part in json.loads(output.rpartition("\r\n\r\n")[2])["error"], output
        assert Api(port, ADMIN).get("/services") == []
        assert node.is_healthy()


def timed(what, done):
    start = time.monotonic()
    assert done()
    took = time.monotonic() - start
    print(f"{what}: {took * 1000:.0f} ms", flush=True)
    assert took < QUICK_S, f"{what} took {took} s"


@pytest.mark.parametrize("stream_count", [1000, pytest.param(10000, marks=[pytest.mark.full, pytest.mark.exclusive])])
def test_slow_clients_and_idle_streams_do_not_affect_the_node(stream_count):
    """Slow clients and idle event streams, and the node works as if they were not there."""
    allow_descriptors()
    needed = 3 * stream_count  # connections may use half of the descriptors, and streams three quarters of the connections
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < needed:
        pytest.skip(f"needs a hard limit of {needed} open files")
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        first, node, port = start_two(cluster)
        slow = b"POST /services HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{"
        stream = b"GET /events HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"
        for i in range(stream_count):
            stack.enter_context(connect(port, stream))
            if i % 500 == 499:  # more at once than the kernel keeps would be dropped
                until("they are there", lambda n=i: int(node.facts()["http.streams"]) == n + 1)
        for i in range(stream_count // 10):  # last, because they are closed after 10 s
            stack.enter_context(connect(port, slow[:10 + i % 60]))
        until("all are there", lambda: int(node.facts()["http.streams"]) == stream_count and
              int(node.facts()["http.connections"]) >= stream_count * 11 // 10, 60)
        for i in range(5):
            timed("announce", lambda i=i: node.cli("announce", "web", 8000 + i).returncode == 0)
            timed("GET /services", lambda: Api(port).get("/services"))
            timed("GET /metrics", lambda: Api(port).get("/metrics"))
        assert first.members() == node.members() == ["a", "b"]
        for one in (first, node):
            assert not one.logged("failed"), "a member was taken for dead"
        assert int(node.facts()["http.streams"]) == stream_count


def test_clients_cannot_take_all_connections():
    """Clients take what there is for them: the node keeps its own descriptors, and others their part."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        first, node, port = start_two(cluster, inside=["prlimit", "--nofile=512"])
        crowd = [stack.enter_context(connect(port)) for _ in range(300)]
        until("one address has all that it gets", lambda: node.facts()["http.connections"] == str(256 // 8 * 7))
        assert node.cli("announce", "web", 80).returncode == 0
        assert first.members() == ["a", "b"]
        with connect(port, b"GET /services/web HTTP/1.0\r\n\r\n", "127.0.0.2") as other:
            assert b'"service":"web"' in other.makefile("rb").read()
        late = crowd[-1]  # it is told at once, and does not wait for an answer that never comes
        with contextlib.suppress(ConnectionError):
            assert late.recv(1) == b""
        for client in crowd:
            client.close()
        until("there is room again", lambda: b" 200 OK" in talk(port, b"GET /services HTTP/1.0\r\n\r\n"))


def test_streams_leave_capacity_for_other_requests():
    """Event streams, and those who wait for a change, leave room for those who only ask something."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, node, port = start_two(cluster, ", consul: yes", inside=["prlimit", "--nofile=256"])
        stream = b"GET /events HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"
        index = re.search(rb"X-Consul-Index: (\d+)", talk(port, b"GET /v1/agent/services HTTP/1.0\r\n\r\n"))[1]
        wait = b"GET /v1/agent/services?wait=9m&index=%s HTTP/1.1\r\nHost: localhost\r\n\r\n" % index
        for _ in range(48):
            assert b" 200 OK" in stack.enter_context(connect(port, stream)).recv(100)
            stack.enter_context(connect(port, wait, "127.0.0.2"))
        until("all are there", lambda: node.facts()["http.connections"] == "96")
        assert Api(port).refusal("GET", "/events", Accept="text/event-stream")[0] == 429
        with connect(port, wait) as late:  # Consul's clients ask again after a 500
            assert b" 500 " in late.recv(100)
        assert Api(port).get("/services") == []
        assert node.facts()["http.streams"] == "48"


def test_an_unknown_last_event_id_restarts_the_stream():
    """An id that no node has given out is told to begin again."""
    with Cluster() as cluster:
        _, _, port = start_two(cluster)
        with connect(port, b"GET /events HTTP/1.0\r\nAccept: text/event-stream\r\n"
                     b"Last-Event-ID: 18446744073709551615-18446744073709551615\r\n\r\n") as client:
            output = (line for line in client.makefile("rb") if line.startswith((b"event:", b"data:")))
            assert next(output) == b"event: reset\n"


def test_stop_and_reload_handle_open_requests():
    """Who waits is answered, or the connection ends; a reload disturbs nobody who only asks."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        http_text = write_tokens(cluster)
        first, node, port = start_two(cluster, http_text)
        api = Api(port, ADMIN)
        newest = api.get("/events")["next"]
        waiting = [stack.enter_context(connect(port, request(f"GET /events?from={newest}&wait=20s HTTP/1.1"))) for _ in range(20)]
        until("they wait", lambda: int(node.facts()["http.connections"]) == 20)
        node.signal(signal.SIGHUP)
        until("it has reloaded", lambda: node.logged('msg="configuration read"'))
        stream = stack.enter_context(connect(port, request("GET /events HTTP/1.1", "Accept: text/event-stream")))
        lines = stream.makefile("rb")
        assert b" 200 OK" in next(lines)
        assert node.cli("emit", "now").returncode == 0
        assert any(b'"name":"now"' in line for line in lines), "a stream that began after the reload has ended"
        lines.close()
        stream.close()
        for client in waiting:
            assert b'"name":"now"' in client.makefile("rb").read()
        # The node notices the closed stream at its next heartbeat, which can take as long as the posts wait.
        until("the earlier connections are closed", lambda: node.facts()["http.connections"] == "0")
        first.signal(signal.SIGSTOP)
        posts = [stack.enter_context(connect(port, request(POST, SIZE, body=WEB))) for _ in range(20)]
        until("they wait", lambda: int(node.facts()["http.connections"]) == 20)
        assert node.stop() == 0
        for client in posts:
            with contextlib.suppress(ConnectionError):
                output = client.makefile("rb").read()
                assert not output or b" 503 " in output, output
        first.signal(signal.SIGCONT)


def memory_mib(node):
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+)", status)[1]) // 1024


def held_descriptors(node):
    return len(os.listdir(f"/proc/{node.process.pid}/fd"))


def test_request_bodies_are_limited_and_need_authorization():
    """Who may change nothing is refused before the node reads a large body; those of others have a limit together."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, node, port = start_two(cluster, write_tokens(cluster))
        before = memory_mib(node)
        for line in (POST, "PUT /v1/agent/service/register HTTP/1.1", "POST /livez HTTP/1.1", "POST /nothing HTTP/1.1"):
            output = talk(port, f"{line}\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n".encode())
            status = b"HTTP/1.1 403 " if "/v1/" in line else b"HTTP/1.1 401 "  # as Consul's clients know it
            assert output.startswith(status), output
            output = talk(port, f"{line}\r\nHost: x\r\n{CHUNKED}\r\n\r\n".encode())
            assert output.startswith(status), output
        refused = 0
        for i in range(100):
            sent = request(POST, "Content-Length: 1000000", body=b"x" * 999990)
            client = stack.enter_context(connect(port))
            client.sendall(sent)
            stack.enter_context(connect(port, b"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n" + b"x" * 99999))
            if i > 80:
                client.sendall(b"x" * 10)
                refused += b" 429 " in client.recv(100)
        assert refused == 19
        assert memory_mib(node) < before + 100
        stack.pop_all().close()
        until("there is room again", lambda: Api(port, ADMIN).send("POST", "/services", {
            "name": "web", "port": 80, "tags": ["x" * 60 for _ in range(32)] + [""] * 2000})[0] == 400)


def test_unread_page_responses_share_one_copy():
    """Strangers ask for the page and do not read it: they share one copy."""
    allow_descriptors()
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, node, port = start_two(cluster, write_tokens(cluster))
        before = memory_mib(node)
        for _ in range(2000):
            client = stack.enter_context(socket.socket())
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)  # both: so that the kernel takes little of it
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
            client.connect(("127.0.0.1", port))
            client.sendall(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
        for client in (client, connect(port, b"GET / HTTP/1.0\r\n\r\n")):
            assert b"text/html" in client.recv(1000)
        assert memory_mib(node) < before + 40


def test_simultaneous_requests_are_all_answered():
    """All requests are answered at once, however many are there when the node looks."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, node, port = start_two(cluster)
        for count in (128, 256):
            crowd = [stack.enter_context(connect(port, b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")) for _ in range(count)]
            for client in crowd:
                assert client.recv(1000)
            node.signal(signal.SIGSTOP)
            for client in crowd:
                client.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
            node.signal(signal.SIGCONT)
            timed(f"{count} requests", lambda: all(client.recv(1000) for client in crowd))


def test_incomplete_requests_do_not_lock_out_other_clients():
    """Clients of two addresses who never finish their requests hold all connections, and keep nobody out."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, node, port = start_two(cluster, inside=["prlimit", "--nofile=512"])
        crowd = [stack.enter_context(connect(port, b"GET / HTTP/1.1\r\nX: ", f"127.0.0.{2 + i % 2}")) for i in range(300)]
        until("all connections are taken", lambda: int(node.facts()["http.connections"]) >= 256)
        for i in range(20):
            with connect(port, b"GET /livez HTTP/1.0\r\n\r\n") as other:
                assert other.recv(100).startswith(b"HTTP/1.1 200 "), i
        with contextlib.suppress(ConnectionError):  # a byte now and then gains no time
            while not select.select(crowd[-1:], [], [], 0.5)[0]:
                crowd[-1].sendall(b"a")
        until("they are closed", lambda: int(node.facts()["http.connections"]) < 5)


def test_long_polls_and_streams_end_with_their_client():
    """A long poll or a stream ends soon after its client."""
    with Cluster() as cluster:
        first, node, port = start_two(cluster, ", consul: yes")
        index = Api(port).send("GET", "/v1/catalog/services")[1]["X-Consul-Index"]
        newest = Api(port).get("/events")["next"]
        before = held_descriptors(node)
        for path in (f"/v1/catalog/services?wait=5m&index={index}", f"/events?from={newest}&wait=30s", "/events"):
            crowd = [connect(port, f"GET {path} HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\nG".encode())
                     if path == "/events" else connect(port, f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\nG".encode())
                     for _ in range(50)]
            until("they wait", lambda: held_descriptors(node) >= before + 40)  # some of `before` may have gone
            for client in crowd:
                client.close()
            until(f"{path} has ended", lambda: held_descriptors(node) < before + 5, 12)


def refuses_at_once(port, path):
    """Says why, and when to ask again. Consul's clients do that after a 500 alone."""
    start = time.monotonic()
    status, headers, output = Api(port, ADMIN).send("GET", path)
    assert (status, headers["Retry-After"]) == (500 if "/v1/" in path else 503, "1") and output, (path, status, output)
    assert time.monotonic() - start < 4, f"{path} waits for others, who take 5 s"


def test_a_node_that_is_not_yet_a_member_reports_that_it_waits():
    """Whoever watches over a node can tell one that waits for its cluster from one that hangs."""
    with Cluster() as cluster:
        own, port, unused_port = free_ports(3)
        node = cluster.add("b", own, "host, http", f"join: ['127.0.0.1:{unused_port}']\nhttp: {{listen: '127.0.0.1:{port}'}}\n").start()
        until("it asks to be let in", lambda: node.facts().get("phase", "").startswith("joining"))
        assert Api(port).get("/livez") == "ok\n"
        assert Api(port).get("/status")["details"]["phase"].startswith("joining")
        for path in ("/readyz", "/services", "/members", "/events", "/names"):
            refuses_at_once(port, path)


def test_a_node_restarted_without_the_control_plane_reports_that_it_waits():
    """A member that comes back while nobody is there to let it in lives, and says what it waits for."""
    with Cluster() as cluster:
        first, node, port = start_two(cluster, ", consul: yes")
        assert first.cli("emit", "before").returncode == 0
        assert node.cli("announce", "web", "80").returncode == 0
        assert node.stop() == 0
        first.kill()
        node.start()
        until("it answers", lambda: node.cli("status").stdout)
        assert Api(port).get("/livez") == "ok\n"
        # It does not know the services, so it must not say that there are none.
        for path in ("/readyz", "/sd/prometheus", "/v1/health/service/web?passing", "/v1/catalog/services", "/v1/agent/services"):
            refuses_at_once(port, path)
        for path in ("/services", "/services/web", "/members", "/members?role=control", "/v1/catalog/nodes", "/v1/status/leader"):
            assert Api(port).refusal("GET", path)[0] in ((500,) if "/v1/" in path else (503, 504)), path
        assert "hivemind_services{" not in Api(port).get("/metrics")
        for command in ("services", "members"):
            done = node.cli(command)
            assert done.returncode and done.stderr and not done.stdout, (command, done)
        first.start()
        until("it is told again", lambda: Api(port).send("GET", "/sd/prometheus")[0] == 200)
        until("with the service", lambda: len(Api(port).get("/services")) == 1)


def test_a_removed_node_reports_that_it_is_not_ready():
    """A node that the cluster has removed says so to whoever asks, and is none that is ready."""
    with Cluster() as cluster:
        first, node, port = start_two(cluster, write_tokens(cluster))
        api = Api(port, ADMIN)
        node.signal(signal.SIGSTOP)
        until("it is removed", lambda: first.members() == ["a"])
        first.signal(signal.SIGSTOP)  # so that it does not come back at once
        node.signal(signal.SIGCONT)
        status, headers, report = api.send("POST", "/services", {"name": "web", "port": 80, "wait": "100ms"})
        assert (status, headers["Retry-After"]) == (503, "1") and report["error"], (status, report)
        assert api.send("GET", "/livez")[0] == 200
        first.signal(signal.SIGCONT)
        until("it is back", lambda: api.send("POST", "/services", {"name": "web", "port": 80})[0] == 200)
        assert pathlib.Path(f"/proc/{node.process.pid}").exists()
