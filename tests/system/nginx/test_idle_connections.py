"""Tests the pool of idle backend connections, in an nginx with one worker."""

import contextlib
import pathlib
import re
import resource
import selectors
import socket
import ssl
import threading

import pytest

import grpc_peers
import namespaces
from cluster import DEADLINE_S, Cluster, free_ports, until
from generated_config import SITES
from site_cluster import GeneratedProxy
from site_file import apply, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

ZONE = "corp.internal"
PORTS = range(5000, 5600)  # the tests have their own network
NAMES = [f"app-{port}.{ZONE}" for port in PORTS]


class Backend(contextlib.AbstractContextManager):
    """Listens on several ports. A response has the backend's name, the number of the connection, and the SNI name. A request
    for /hold waits for release()."""

    def __init__(self, name, ports, certificate=None):
        self.name, self.accepted, self.open, self.held = name, 0, {}, []
        self.arrival = threading.Semaphore(0)
        self.selector, self.context, self.server_name = selectors.DefaultSelector(), None, None
        if certificate:
            self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self.context.load_cert_chain(certificate)
            self.context.sni_callback = lambda _, server_name, __: setattr(self, "server_name", server_name)
        self.listeners = [socket.create_server(("127.0.0.1", port), backlog=1024) for port in ports]
        for listener in self.listeners:
            self.selector.register(listener, selectors.EVENT_READ, self.accept)
        self.stop, self.thread = threading.Event(), threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def __exit__(self, *exception):
        self.stop.set()
        self.thread.join()
        for endpoint in *self.listeners, *self.open, self.selector:
            endpoint.close()

    def run(self):
        while not self.stop.is_set():
            for key, _ in self.selector.select(0.02):
                with contextlib.suppress(OSError):
                    key.data(key.fileobj)

    def accept(self, listener):
        connection, _ = listener.accept()
        if self.context:
            connection = self.context.wrap_socket(connection, server_side=True)
        self.accepted += 1
        self.open[connection] = f"{self.name} {self.accepted} {self.server_name}"
        self.selector.register(connection, selectors.EVENT_READ, self.read)

    def read(self, connection):
        request = b""
        with contextlib.suppress(OSError):
            request = connection.recv(65536)
        if not request:
            self.selector.unregister(connection)
            del self.open[connection]
            connection.close()
        elif request.startswith(b"GET /hold"):
            self.held.append(connection)
            self.arrival.release()
        else:
            self.respond(connection)
            if b"X-Forwarded-For" not in request:  # the probe of `announce`
                connection.shutdown(socket.SHUT_WR)

    def respond(self, connection):
        body = self.open[connection]
        connection.sendall(f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def release(self):
        while self.held:
            self.respond(self.held.pop())

    def stop_listening(self):
        for listener in self.listeners:
            self.selector.unregister(listener)
            listener.close()


class Lab:
    """A service for each of PORTS, behind the generated configuration."""

    def __init__(self, stack):
        cluster = stack.enter_context(Cluster())
        (control,) = free_ports(1)
        self.backend = stack.enter_context(Backend("app", PORTS))
        services = ", ".join(f"{{name: app-{port}, port: {port}, vhosts: [{name}], check: {{none: true}}}}" for port, name in zip(PORTS, NAMES))
        self.node = cluster.add("c1", control, "control, host", f"control: {{bootstrap: true}}\nservices: [{services}]\n").start()
        until("the node is ready", self.node.is_healthy)
        self.proxy = stack.enter_context(GeneratedProxy(cluster, "edge", control))
        self.files = {name: (self.proxy.dir / name).read_text() for name in ("conf", SITES)}
        until("nginx has the services", lambda: all(self.proxy.get(name).startswith("200") for name in NAMES))

    def configure(self, connections=768, files=1024, keepalive=64, timeout="1h"):
        """Starts a worker without connections. By default, they do not expire, so that no result depends on time."""
        limits = f"worker_rlimit_nofile {files}; " * bool(files) + f"events {{ worker_connections {connections}; }}"
        self.proxy.reload_with({"conf": self.files["conf"].replace("events { }", limits),
                                SITES: self.files[SITES].replace("keepalive 64; keepalive_timeout 1s",
                                                                 f"keepalive {keepalive}; keepalive_timeout {timeout}")})
        self.await_open(0)

    def await_open(self, count):
        until(f"the backend has {count} connections", lambda: len(self.backend.open) == count)

    def visit(self, count):
        pages = [self.proxy.get(name) for name in NAMES[:count]]
        assert {page[:3] for page in pages} == {"200"}
        return pages

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.proxy.values["http"]), DEADLINE_S)

    def hold(self, count):
        """Returns `count` clients whose requests wait at the backend."""
        clients = []
        for number in range(count):
            clients.append(send_request(self.connect(), "/hold"))
            assert self.backend.arrival.acquire(timeout=DEADLINE_S), f"request {number} has not reached the backend"
        return clients


def send_request(client, path):
    client.sendall(f"GET {path} HTTP/1.1\r\nHost: {NAMES[0]}\r\nConnection: close\r\n\r\n".encode())
    return client


def has_status_200(client):
    with client, contextlib.suppress(ConnectionError):
        return client.recv(4096).startswith(b"HTTP/1.1 200")
    return False


@pytest.fixture(scope="module")
def shared_lab():
    namespaces.enter()
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    with contextlib.ExitStack() as stack:
        yield Lab(stack)


@pytest.fixture
def lab(shared_lab):
    log = shared_lab.proxy.dir / "log"
    start = len(log.read_text())
    yield shared_lab
    shared_lab.backend.release()
    assert "[alert]" not in log.read_text()[start:]


# ---- limits ----

def test_each_of_many_endpoints_keeps_its_connection_until_a_reload(lab):
    lab.configure()
    assert lab.visit(250) == lab.visit(250)
    lab.proxy.reload_with({})
    lab.await_open(0)


def test_idle_connections_expire(lab):
    lab.configure(timeout="100ms")
    lab.visit(100)
    lab.await_open(0)


def test_one_endpoint_keeps_no_more_connections_than_keepalive_allows(lab):
    lab.configure()
    clients = lab.hold(150)
    lab.backend.release()
    assert all(map(has_status_200, clients))
    lab.await_open(64)


@pytest.mark.parametrize("connections, keepalive, requests", [(768, 1024, 345), pytest.param(768, 64, 345, marks=pytest.mark.full),
                                                              pytest.param(4096, 64, 460, marks=pytest.mark.full)])
def test_idle_connections_yield_to_requests(lab, connections, keepalive, requests):
    lab.configure(connections, keepalive=keepalive)
    lab.visit(len(NAMES))
    clients = lab.hold(requests)
    lab.backend.release()
    assert sum(map(has_status_200, clients)) == requests


def test_a_worker_exceeds_the_limits_of_debian(lab):
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 16384:
        pytest.skip("the hard limit on open files is too low")
    lab.configure(files=None)
    clients = lab.hold(600)
    assert lab.visit(1)
    lab.backend.release()
    assert all(map(has_status_200, clients))
    master = lab.proxy.process.pid
    children = pathlib.Path(f"/proc/{master}/task/{master}/children").read_text().split()
    assert any(re.search(r"open files +16384", pathlib.Path(f"/proc/{pid}/limits").read_text()) for pid in children)


@pytest.mark.full
def test_idle_connections_yield_to_clients_that_have_yet_to_send(lab):
    lab.configure(keepalive=1024)
    lab.visit(400)
    clients = [lab.connect() for _ in range(640)]
    assert sum(has_status_200(send_request(client, "/")) for client in clients) == len(clients)


@pytest.mark.full
def test_idle_connections_free_their_descriptors_without_a_request(lab):
    lab.configure(connections=4096)
    lab.visit(400)
    with contextlib.ExitStack() as stack:
        for _ in range(500):
            stack.enter_context(lab.connect())
        lab.await_open(64)


def test_data_on_an_idle_connection_closes_it(lab):
    lab.configure()
    lab.visit(100)
    for connection in list(lab.backend.open):
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nsecret")
    lab.await_open(0)
    assert not any("secret" in page for page in lab.visit(100))


# ---- which requests share a connection ----

def test_a_tls_connection_serves_only_its_name(lab):
    lab.configure(keepalive=8)
    (port,) = free_ports(1)
    names = [f"site-{number}.{ZONE}" for number in range(12)]
    with Backend("tls", [port], lab.proxy.dir / "tls.pem") as backend:
        announce(lab.node, "secure", port, "--backend-https", "--check=none")
        apply(lab.node, *(site(name, "secure") for name in names))
        assert [lab.proxy.get(name) for name in names[:8]] == [lab.proxy.get(name) for name in names[:8]]
        assert [lab.proxy.get(name).split()[-1] for name in names * 2] == names * 2
        until("8 connections remain", lambda: len(backend.open) == 8)


@pytest.mark.full
def test_grpc_calls_use_the_pool_beside_http_1(lab):
    (port,), name = free_ports(1), f"orders.{ZONE}"
    (lab.proxy.dir / "conf.d/orders.conf").write_text(f"""server {{ listen 127.0.0.1:{port} http2; server_name {name};
                                                                    location / {{ grpc_pass grpc://hivemind_sites; }} }}""")
    lab.configure()
    with grpc_peers.Server("orders") as server:
        announce(lab.node, "orders", server.port, "--vhost", name, "--check=none")
        for _ in range(2):
            lab.visit(70)
            assert set(grpc_peers.call(f"127.0.0.1:{port}", name, "/shop.Orders/Get", 10)) == {"orders None"}
    assert "no connection data" not in (lab.proxy.dir / "log").read_text()


@pytest.mark.full
@pytest.mark.parametrize("command", ["drain", "withdraw"])
def test_an_idle_connection_attracts_no_request(lab, command):
    lab.configure()
    ports, name = free_ports(2), f"{command}.{ZONE}"
    with Backend("a", ports[:1]), Backend("b", ports[1:]):
        for port in ports:
            announce(lab.node, command, port, "--vhost", name, "--check=none")
        assert {lab.proxy.get(name).split()[1] for _ in range(40)} == {"a", "b"}
        assert lab.node.cli(command, command, ports[0]).returncode == 0
        assert {lab.proxy.get(name).split()[1] for _ in range(40)} == {"b"}


@pytest.mark.full
def test_services_on_one_port_share_its_connections(lab):
    lab.configure()
    (port,) = free_ports(1)
    with Backend("apache", [port]):
        for name in "blog", "forum":
            announce(lab.node, name, port, "--vhost", f"{name}.{ZONE}", "--check=none")
        until("the services share a connection", lambda: lab.proxy.get(f"blog.{ZONE}") == lab.proxy.get(f"forum.{ZONE}"))


def test_a_service_does_not_inherit_the_connections_of_its_port(lab):
    lab.configure()
    (port,) = free_ports(1)
    with Backend("wiki", [port]) as wiki:
        announce(lab.node, "wiki", port, "--vhost", f"wiki.{ZONE}", "--check=none")
        assert lab.proxy.get(f"wiki.{ZONE}").startswith("200 wiki")
        assert lab.node.cli("withdraw", "wiki").returncode == 0
        wiki.stop_listening()  # as in a graceful shutdown
        with Backend("shop", [port]):
            announce(lab.node, "shop", port, "--vhost", f"shop.{ZONE}", "--check=none")
            assert lab.proxy.get(f"shop.{ZONE}").startswith("200 shop")
