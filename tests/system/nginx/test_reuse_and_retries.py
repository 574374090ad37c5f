"""No client gets the bytes of another client's response, and no request that changes data runs twice after a timeout."""

import concurrent.futures
import contextlib
import http.client
import http.server
import itertools
import pathlib
import re
import socket
import threading

import pytest

from cluster import DEADLINE_S, free_ports, until
from site_cluster import start_application
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

CONFIG = """
proxy_cache_path /etc/nginx/cache keys_zone=pages:1m;
upstream closing { hivemind vhost=$host close=failing; }
upstream untracked { hivemind vhost=$host max_fails=0; }
"""
LOCATIONS = """
add_header Reason $hivemind_reason always;
location /as-head { proxy_method HEAD; proxy_pass http://hivemind_sites; }
location /next { proxy_next_upstream http_404; proxy_pass http://hivemind_sites; }
location /cached { proxy_cache pages; proxy_cache_key $host$uri; proxy_cache_valid 1h; proxy_cache_revalidate on; proxy_pass http://hivemind_sites; }
location /quick { proxy_read_timeout 2s; proxy_send_timeout 2s; proxy_pass http://untracked; }
location /repeat { proxy_read_timeout 2s; proxy_next_upstream timeout non_idempotent; proxy_pass http://untracked; }
location /closing { proxy_pass http://closing; }
"""
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def machine(one_machine):
    one_machine[1].reload_with({"conf.d/test.conf": CONFIG, "hivemind.d/test.conf": LOCATIONS})
    return one_machine


class Service:
    """A new service. Its instances record each request, and pass the request handler to `respond`."""

    def __init__(self, machine, respond, count=1, has_tls=False):
        self.node, self.proxy = machine
        self.name, self.requests, self.errors = f"app{next(NUMBERS)}", [], []
        self.host = f"{self.name}.corp.internal"
        service = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                if self.headers["X-Forwarded-For"]:
                    service.requests.append(self)
                    respond(self)
                else:  # the probe of `announce`
                    reply(self)

            do_HEAD = do_PUT = do_DELETE = do_OPTIONS = do_PROPFIND = do_MOVE = do_GET

            def log_message(self, *args):
                pass

            def handle(self):
                try:
                    super().handle()
                except OSError as error:
                    service.errors.append(error)
                self.has_ended = True

        certificate = self.proxy.dir / "tls.pem" if has_tls else None
        self.ports = [start_application(self.name, certificate, handler=Handler) for _ in range(count)]
        for port in self.ports:
            announce(self.node, self.name, port, "--vhost", self.host, "--check=none", *["--backend-https"] * has_tls)

    def connect(self):
        return contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.proxy.values["http"], DEADLINE_S))

    def send(self, method, path="/", body=None):
        """Returns the status, the value of $hivemind_reason, and the body."""
        with self.connect() as connection:
            connection.request(method, path, body, {"Host": self.host})
            response = connection.getresponse()
            return response.status, response.getheader("Reason"), response.read()

    def count_connections(self):
        return len(set(self.requests))


def reply(handler, status=200, fields="Content-Length: 4", body="page"):
    handler.wfile.write(f"HTTP/1.1 {status} Status\r\n{fields}\r\n\r\n{body}".encode())


def send_late_body(status, fields):
    """Returns a responder that withholds the body of each path except `/` until the next request on the connection."""
    def respond(handler):
        handler.wfile.write(getattr(handler, "surplus", b""))
        handler.surplus = b""
        if handler.path == "/":
            reply(handler)
        else:
            reply(handler, status, fields, "")
            handler.surplus = b"secret"
    return respond


@pytest.mark.parametrize("method, path, status, fields, has_tls", [
    ("HEAD", "/export", 200, "Content-Length: 6", False),
    ("HEAD", "/export", 200, "Content-Length: 6", True),
    ("HEAD", "/export", 200, "Transfer-Encoding: chunked", False),
    ("HEAD", "/export", 200, "Server: app", False),
    ("GET", "/as-head", 200, "Server: app", False),
    ("DELETE", "/item", 204, "Content-Length: 6", False),
    ("DELETE", "/item", 204, "Content-Type: application/json", False),
    ("GET", "/item", 304, "Transfer-Encoding: chunked", False)])
def test_a_forbidden_body_does_not_reach_the_next_client(machine, method, path, status, fields, has_tls):
    service = Service(machine, send_late_body(status, fields), has_tls=has_tls)
    assert service.send(method, path) == (status, None, b"")
    assert service.send("GET") == (200, None, b"page")


def test_a_response_that_nginx_discards_leaves_no_body_behind(machine):
    service = Service(machine, send_late_body(404, "Content-Length: 6"), count=2)
    assert service.send("HEAD", "/next")[0] == 404
    assert len(service.requests) == 2
    assert {service.send("GET") for _ in range(10)} == {(200, None, b"page")}


def test_a_revalidation_leaves_no_body_behind(machine):
    revalidate = send_late_body(304, "Content-Length: 6")

    def respond(handler):
        if handler.path == "/cached" and not handler.headers["If-None-Match"]:
            reply(handler, 200, 'Content-Length: 0\r\nETag: "1"\r\nX-Accel-Expires: @1', "")
        else:
            revalidate(handler)

    service = Service(machine, respond)
    assert [service.send("GET", "/cached")[0] for _ in range(2)] == [200, 200]
    assert service.requests[-1].headers["If-None-Match"]
    assert service.send("GET") == (200, None, b"page")


@pytest.mark.first_hop
@pytest.mark.parametrize("method, status, fields", [("HEAD", 200, "Content-Length: 0"), ("PUT", 204, "Server: app"), ("GET", 304, "Server: app"),
                                                    ("PUT", 204, "Content-Type: text/html\r\nContent-Length: 0")])
def test_a_response_that_announces_no_body_keeps_its_connection(machine, method, status, fields):
    service = Service(machine, lambda handler: reply(handler, status, fields, ""))
    until("two requests share a connection", lambda: service.send(method)[0] == status and service.count_connections() < len(service.requests))


@pytest.mark.first_hop
def test_head_requests_cause_no_error_in_the_application_and_use_up_no_ports(machine):
    service = Service(machine, lambda handler: reply(handler, body=""))
    service.errors.clear()
    assert {service.send("HEAD")[0] for _ in range(20)} == {200}
    until("the connections have ended", lambda: all(hasattr(handler, "has_ended") for handler in service.requests))
    assert not service.errors
    # The application closes second, so its own FIN must not have overtaken nginx's reset every time.
    sockets = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    assert sum(row[2].endswith(f":{service.ports[0]:04X}") for row in sockets) < 20


@pytest.mark.first_hop
def test_an_ntlm_handshake_with_head_stays_on_one_connection(machine):
    def respond(handler):
        is_known = getattr(handler, "was_challenged", False) and handler.headers["Authorization"] == "NTLM answer"
        handler.was_challenged = True
        reply(handler, 200 if is_known else 401, "WWW-Authenticate: NTLM challenge\r\nContent-Length: 4", "")

    service = Service(machine, respond)
    with service.connect() as connection:
        for step, status in ("hello", 401), ("answer", 200):
            connection.request("HEAD", "/", headers={"Host": service.host, "Authorization": f"NTLM {step}"})
            response = connection.getresponse()
            assert (response.status, response.read()) == (status, b"")


@pytest.mark.transport_rule
@pytest.mark.parametrize("chunk_size", [1, 4096])
def test_interim_responses_do_not_replace_the_final_response(machine, chunk_size):
    interim = b"HTTP/1.1 100 Continue\n\nHTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n" * 2
    interim += b"HTTP/1.1 102 Processing\r\n\r\n"

    def respond(handler):
        handler.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for start in range(0, len(interim), chunk_size):
            handler.wfile.write(interim[start:start + chunk_size])
        reply(handler, 404 if handler.path == "/next" and len(service.requests) == 1 else 200)

    service = Service(machine, respond, count=2)
    for path in "/next", "/", "/cached", "/cached":
        assert service.send("GET", path) == (200, None, b"page")
    assert len(service.requests) == 4, "nginx retries /next, and caches the final response"


@pytest.mark.transport_rule
def test_an_error_after_early_hints_is_counted(machine):
    def respond(handler):
        handler.wfile.write(b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n")
        reply(handler, 500)

    service = Service(machine, respond)
    assert service.send("GET")[0] == 500
    metric = f'hivemind_nginx_service_errors_total{{service="{service.name}"}} 1\n'
    until("the error is counted", lambda: metric in service.proxy.get("hivemind.localhost", Accept="text/plain"))


def test_a_response_without_a_status_line_is_an_error_of_the_service(machine):
    service = Service(machine, lambda handler: reply(handler) if handler.path == "/" else handler.wfile.write(b"secret\n"), count=2)
    for path in "/bare", "/cached":
        assert service.send("GET", path)[:2] == (502, "no_status_line")
    metric = f'hivemind_nginx_service_errors_total{{service="{service.name}"}} 2\n'
    until("both errors are counted", lambda: metric in service.proxy.get("hivemind.localhost", Accept="text/plain"))

    service.send("GET", "/bare")
    faulty = service.requests[-1].server
    assert any(service.send("GET")[0] == 200 and service.requests[-1].server is faulty for _ in range(40)), "the instance is marked down"


def hang_once():
    """Returns a responder that reads nothing of its first request, and never answers that request."""
    calls = itertools.count()

    def respond(handler):
        if next(calls) == 0:
            threading.Event().wait(DEADLINE_S)
            handler.close_connection = True
        else:
            handler.rfile.read(int(handler.headers["Content-Length"] or 0))
            reply(handler)
    return respond


@pytest.mark.transport_rule
def test_a_busy_instance_cannot_take_a_moved_upload_for_complete(machine):
    calls, has_moved, stored = itertools.count(), threading.Event(), []

    def store_what_arrives(handler):
        if next(calls) == 0:
            has_moved.wait(DEADLINE_S)
        stored.append(len(handler.rfile.read(int(handler.headers["Content-Length"]))))
        reply(handler)

    service = Service(machine, store_what_arrives, count=2)
    assert service.send("PUT", "/quick", bytes(30 << 20))[0] == 200
    has_moved.set()
    until("the busy instance has ended", lambda: hasattr(service.requests[0], "has_ended"))
    assert stored == [30 << 20]


def test_a_timeout_repeats_only_a_request_that_cannot_change_data_later(machine):
    refused, repeated = (504, 1), (200, 2)
    expected = {("PUT", "/quick", 5): refused, ("DELETE", "/quick", 0): refused, ("MOVE", "/quick", 0): refused,
                ("GET", "/quick", 0): repeated, ("OPTIONS", "/quick", 0): repeated, ("PROPFIND", "/quick", 5): repeated,
                ("PUT", "/repeat", 5): repeated,
                ("PUT", "/quick", 30 << 20): repeated}  # the first instance never gets the whole body

    def count_attempts(request, service):
        method, path, size = request
        return request, (service.send(method, path, bytes(size))[0], len(service.requests))

    services = [Service(machine, hang_once(), count=2) for _ in expected]
    with concurrent.futures.ThreadPoolExecutor(len(expected)) as pool:
        assert dict(pool.map(count_attempts, expected, services)) == expected


def test_a_put_moves_after_a_closed_connection(machine):
    calls = itertools.count()
    service = Service(machine, lambda handler: reply(handler) if next(calls) else handler.connection.shutdown(socket.SHUT_RDWR), count=2)
    assert service.send("PUT")[0] == 200


@pytest.mark.parametrize("method, status", [("PUT", 504), ("GET", 200)])
def test_close_failing_repeats_no_write(machine, method, status):
    service = Service(machine, hang_once(), count=2)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        response = pool.submit(service.send, method, "/closing")
        handler, = until("an instance has the request", lambda: service.requests)
        assert service.node.cli("withdraw", service.name, handler.server.server_port).returncode == 0
        assert response.result()[0] == status


def test_a_request_waits_after_five_instances_have_refused_it(machine):
    service = Service(machine, reply, count=0)
    ports = free_ports(6)
    for port in ports:
        announce(service.node, service.name, port, "--vhost", service.host, "--check=none")

    def count_attempts():
        metrics = service.proxy.get("hivemind.localhost", Accept="text/plain")
        return sum(map(int, re.findall(rf'^hivemind_nginx_requests_total{{service="{service.name}",.*}} (\d+)', metrics, re.M)))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        response = pool.submit(service.send, "GET")
        until("the request has tried each instance, or has ended", lambda: response.done() or count_attempts() >= len(ports))
        announce(service.node, service.name, start_application("late"), "--vhost", service.host, "--check=none")
        assert response.result() == (200, None, b"late /")
