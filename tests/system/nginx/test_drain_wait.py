"""Tests `drain --wait` with two nginx instances, whose idle connections do not expire."""

import contextlib
import ctypes
import http.client
import http.server
import json
import platform
import signal
import socket
import struct
import subprocess
import threading

import pytest

import namespaces
import previous_release
from cluster import DEADLINE_S, Cluster, free_ports, until
from generated_config import SITES
from nginx_program import nginx_command
from site_cluster import Sites
from site_proxy import Proxy, announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

TOKEN = "token-of-the-deployment-script"
PLAIN_PORT, STREAM_PORT, APP_PORT = 5080, 5081, 5000  # the tests have their own network
# A node counts the connections of its workers' user, and all programs of these tests share one network.
WORKER_USERS = "nobody", "daemon"
# nginx's own `keepalive` module stores the connections of this upstream.
PLAIN_SERVER = """
upstream plain { hivemind service=shop; keepalive 8; keepalive_timeout 1h; }
server { listen 127.0.0.1:%d; location / { proxy_pass http://plain; proxy_http_version 1.1; proxy_set_header Connection ""; } }
""" % PLAIN_PORT
STREAMS = """
stream { upstream raw { hivemind service=shop; } server { listen 127.0.0.1:%d; proxy_pass raw; } }
""" % STREAM_PORT


class Application(http.server.ThreadingHTTPServer):
    """Keeps connections alive. A request for /hold waits until `released` is set."""

    def __init__(self, port):
        super().__init__(("127.0.0.1", port), Handler)
        self.arrival, self.released = threading.Semaphore(0), threading.Event()
        self.connections = []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def process_request(self, request, client_address):
        self.connections.append(request)
        super().process_request(request, client_address)

    def __exit__(self, *exception):
        self.released.set()
        self.shutdown()
        for connection in self.connections:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.path == "/hold":
            self.server.arrival.release()
            self.server.released.wait()
        body = str(self.client_address[1]).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


@pytest.fixture(scope="module")
def sites():
    with Sites(tokens={TOKEN: "announce"}) as cluster:
        cluster.cluster.dir.chmod(0o755)
        for proxy, user, server, streams in zip(cluster.proxies, WORKER_USERS, (PLAIN_SERVER, ""), (STREAMS, "")):
            proxy.stop()
            conf, generated = proxy.dir / "conf", proxy.dir / SITES
            conf.write_text(conf.read_text().replace("user root;", f"user {user} nogroup;") + streams)
            generated.write_text(generated.read_text().replace("keepalive_timeout 1s", "keepalive_timeout 1h") + server)
            subprocess.run(["chown", "-R", user, proxy.dir / "state"], check=True)
            proxy.process = subprocess.Popen(nginx_command(proxy.dir / "log", "-c", conf, "-g", "daemon off;"))
        yield cluster


@pytest.fixture
def app(sites):
    """The service `shop` on the control node, which has the HTTP API."""
    with Application(APP_PORT) as application:
        announce(sites.control, "shop", str(APP_PORT), "--vhost", "shop.corp.internal", "--wait-healthy=10s")
        yield application
    sites.control.cli("withdraw", "shop")
    assert sites.control.cli("undrain", "--all").returncode == 0


def connect(port):
    return contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=DEADLINE_S))


@contextlib.contextmanager
def held_request(app, port):
    """A request that is in progress until the application releases it, and must then succeed."""
    with connect(port) as client:
        client.request("GET", "/hold", headers={"Host": "shop.corp.internal", "Connection": "close"})
        assert app.arrival.acquire(timeout=DEADLINE_S)
        yield
        app.released.set()
        assert client.getresponse().status == 200


def start_drain(node, *arguments):
    """Returns the running command after it has printed the drain."""
    command = subprocess.Popen([node.program, "drain", "--socket", node.socket, *arguments], text=True,
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert "drained" in command.stdout.readline()
    return command


def states(report):
    return {node["node"]: (node["state"], node["open"]) for node in report["connections"]["nodes"]}


@pytest.mark.parametrize("selection", [["shop"], []], ids=["service", "machine"])
def test_the_command_ends_after_the_last_request(sites, app, selection):
    with socket.create_connection(("127.0.0.1", APP_PORT)):  # a monitor
        with held_request(app, sites.proxies[1].values["http"]):
            early = sites.control.cli("drain", *selection, "--wait=300ms")
            assert early.returncode == 1 and "h1-nginx has 1 open connection." in early.stderr, early
            assert "h0-nginx" not in early.stderr
            assert [one["condition"] for one in sites.control.json("services", "shop")] == ["draining"]
            command = start_drain(sites.control, *selection, "--wait")
        output, errors = command.communicate(timeout=DEADLINE_S)
        assert command.returncode == 0 and "no connections from nginx" in output, errors


def test_streams_and_old_workers_count(sites, app):
    proxy = sites.proxies[0]
    with held_request(app, STREAM_PORT), held_request(app, proxy.values["http"]):
        started = (proxy.dir / "log").read_text().count("node h0-nginx started")
        proxy.process.send_signal(signal.SIGHUP)
        until("the new node runs", lambda: (proxy.dir / "log").read_text().count("node h0-nginx started") > started)
        until("the new node counts", lambda: states(sites.control.json("drain", "shop", "--wait=1ms")) == {
            "h0-nginx": ("open", 2), "h1-nginx": ("closed", 0)})
    assert sites.control.json("drain", "shop", "--wait")["connections"]["closed"] is True


def test_only_the_idle_connections_to_drained_instances_are_closed(sites, app):
    proxy = sites.proxies[0]
    with Application(APP_PORT + 1), connect(PLAIN_PORT) as client:
        announce(sites.hosts[0], "blog", str(APP_PORT + 1), "--vhost", "blog.corp.internal")
        connection_to_blog = proxy.get("blog.corp.internal")
        assert proxy.get("shop.corp.internal").startswith("200")
        client.request("GET", "/")
        assert client.getresponse().read().isdigit()
        done = sites.control.cli("drain", "shop", "--wait=20s")
        assert done.returncode == 0, done
        assert connection_to_blog.startswith("200") and proxy.get("blog.corp.internal") == connection_to_blog
        client.request("GET", "/")
        assert client.getresponse().status == 502, "the client's connection stays open"
    sites.hosts[0].cli("withdraw", "blog")


def test_a_host_without_the_control_role_waits_for_its_own_instance(sites, app):
    with Application(APP_PORT + 1) as own, held_request(app, PLAIN_PORT):
        announce(sites.hosts[0], "shop", str(APP_PORT + 1), "--vhost", "shop.corp.internal", "--sticky")
        assert sites.control.cli("drain", "shop").returncode == 0
        with held_request(own, PLAIN_PORT):
            assert states(sites.hosts[0].json("drain", "shop", "--wait=1ms"))["h0-nginx"] == ("open", 1)
        done = sites.hosts[0].cli("drain", "shop", "--wait=20s")
        assert done.returncode == 0 and "Stopping the instance ends its sessions" in done.stderr, done
    sites.hosts[0].cli("withdraw", "shop")


def test_a_withdrawal_during_the_wait_hides_no_request(sites, app):
    with held_request(app, PLAIN_PORT):
        command = start_drain(sites.control, "shop", "--wait=2s")
        assert sites.control.cli("drain", "shop", "--wait=300ms").returncode == 1  # meanwhile, the first command counts too
        assert sites.control.cli("withdraw", "shop").returncode == 0
        _, errors = command.communicate(timeout=DEADLINE_S)
    assert command.returncode == 1 and "h0-nginx has 1 open connection" in errors, errors


def test_an_undrain_during_the_wait_is_a_failure(sites, app):
    with held_request(app, PLAIN_PORT):
        command = start_drain(sites.control, "shop", "--wait=2s")
        assert sites.control.cli("undrain", "shop").returncode == 0
    _, errors = command.communicate(timeout=DEADLINE_S)
    assert command.returncode == 1 and "h0-nginx does not apply the drain" in errors, errors
    assert [one["condition"] for one in sites.control.json("services", "shop")] == ["healthy"]


def test_the_http_api_waits(sites, app):
    def drain(time):
        with connect(sites.api) as client:
            client.request("POST", f"/services/shop/drain?wait_connections={time}", headers={"Authorization": f"Bearer {TOKEN}"})
            response = client.getresponse()
            return response.status, json.load(response)

    with held_request(app, PLAIN_PORT):
        status, report = drain("300ms")
        assert status == 504 and "h0-nginx has 1 open connection" in report["error"], report
        assert states(report) == {"h0-nginx": ("open", 1), "h1-nginx": ("closed", 0)}
    status, report = drain("20s")
    assert status == 200 and report["connections"]["closed"] is True, report


@pytest.mark.parametrize("arguments, advice", [(["shop", "--wait=soon"], "must be a duration"), (["shop", "--wait", "30s"], "--wait=30s"),
                                               (["--wait", "2m"], "--wait=2m")])
def test_an_invalid_time_is_a_usage_error(sites, arguments, advice):
    done = sites.control.cli("drain", *arguments)
    assert done.returncode == 2 and advice in done.stderr, done


@pytest.mark.full
def test_a_failed_nginx_only_causes_a_warning():
    with Sites() as cluster, Application(APP_PORT + 2):
        announce(cluster.hosts[0], "shop", str(APP_PORT + 2))
        cluster.proxies[1].stop()
        for _ in "while the node is a member", "after its removal":
            done = cluster.hosts[0].cli("drain", "shop", "--wait=25s")
            assert done.returncode == 0 and "warning: cannot count the connections of h1-nginx" in done.stderr, done


def deny_socket_queries():
    """Installs a seccomp filter that makes socket(AF_NETLINK, .., NETLINK_SOCK_DIAG) fail with EPERM."""
    load, jump_if_equal, end = 0x20, 0x15, 0x06
    socket_call = {"x86_64": 41, "aarch64": 198}[platform.machine()]
    rows = [(load, 0, 0, 0), (jump_if_equal, 0, 5, socket_call), (load, 0, 0, 16), (jump_if_equal, 0, 3, socket.AF_NETLINK),
            (load, 0, 0, 32), (jump_if_equal, 0, 1, 4), (end, 0, 0, 0x50001), (end, 0, 0, 0x7fff0000)]
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *row) for row in rows))
    no_new_privileges, set_seccomp, filter_mode = 38, 22, 2
    libc = ctypes.CDLL(None)
    assert libc.prctl(no_new_privileges, 1, 0, 0, 0) == 0
    assert libc.prctl(set_seccomp, filter_mode, struct.pack("HP", len(rows), ctypes.addressof(program))) == 0


@pytest.mark.full
@pytest.mark.plain_nginx  # nginx loads the module of the previous release
def test_an_nginx_that_cannot_count_is_a_failure():
    previous = previous_release.build()
    namespaces.enter()
    with Cluster() as cluster:
        first, second = free_ports(2)
        control = cluster.add("c1", first, "control", "control: {bootstrap: true}\n")
        control.program = previous / "bin/hivemind"
        host = cluster.add("h1", second, "host", f"join: ['127.0.0.1:{first}']\n")
        for node in control, host:
            until(f"{node.name} is ready", node.start().is_healthy)
        with Proxy(cluster, "old", first, previous / "nginx/ngx_hivemind.so"), Proxy(cluster, "new", first), \
                Proxy(cluster, "sandboxed", first) as sandboxed:
            sandboxed.stop()
            sandboxed.process = subprocess.Popen(sandboxed.process.args, preexec_fn=deny_socket_queries)
            until("the sandboxed nginx responds", lambda: sandboxed.get("any", "/status").startswith("200"))
            announce(host, "shop", str(APP_PORT + 3))
            done = host.cli("drain", "shop", "--wait=20s", "--format", "json")
            assert done.returncode == 1 and "AF_NETLINK" in done.stderr, done
            assert states(json.loads(done.stdout)) == {"old": ("closed", 0), "new": ("closed", 0), "sandboxed": ("query_failed", None)}
