"""Tests of the nginx module in a real nginx: nginx.py MODULE.so. The module is built with a test node
(the line feeder in this directory) that takes routing tables as lines of text.

Everything runs on loopback, on free ports, with files in a directory of its own. The tests do not sleep
for fixed times: they repeat a check until it passes or its deadline is over."""

import contextlib
import errno
import http.client
import http.server
import json
import os
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time

import metrics_table
import rights
from cluster import DEADLINE_S, free_ports, shared_keys, until
from paths import ROOT

MODULE = os.path.abspath(sys.argv[1])
STICKY = os.path.join(os.path.dirname(MODULE), "ngx_sticky.so")
NGINX = shutil.which("nginx", path=os.environ.get("PATH", "") + ":/usr/sbin")


def process_stat(pid):
    """The fields of /proc/PID/stat from the state on; the parent is the next one."""
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1].split()


def alive(pid):
    try:
        return process_stat(pid)[0] != "Z"
    except OSError:
        return False


class Backend(http.server.BaseHTTPRequestHandler):
    """HTTP server whose answer is its port. For the path /bad/HOW/PORT the server on PORT fails as HOW
    says: busy, missing, slow, silent or stale. For /named the answer is the name in the TLS handshake, for
    /cached/mark.. the header CDN-Loop."""
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    kept = False

    def do_GET(self):
        body = str(self.server.server_address[1]).encode()
        if self.path == "/named":
            body = self.connection.asked_name.encode()
        if self.path.startswith("/cached/mark"):
            body = self.headers["CDN-Loop"].encode()
        how = self.path.split("/")[2] if self.path.endswith(f"/{body.decode()}") else ""
        kept, self.kept = self.kept, True
        if how == "silent":
            self.rfile.read(1)  # until nginx hangs up
        if how == "silent" or how == "stale" and kept:
            self.close_connection = True
            return
        if how == "slow":
            time.sleep(0.3)
        self.send_response({"busy": 503, "missing": 404}.get(how, 200))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


class BackendServer(http.server.ThreadingHTTPServer):
    request_queue_size = 128
    daemon_threads = True

    def handle_error(self, *args):
        if not isinstance(sys.exc_info()[1], ConnectionError):  # nginx hangs up as it likes
            super().handle_error(*args)


# Certificate for TLS on loopback, valid for a hundred years.
CERTIFICATE = """\
-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgFO9cbdsyYK3P2msW
tCS5hmapTS92CRPPYEDSKZVxjdOhRANCAARqBw7yudOJceMvvCn8WSagieOcalZ9
rhwCs9U5QNkF47IwEgQ2u5Fvidrb4cKkFA7OKv8nZQkjm0oZZ5qsKUnm
-----END PRIVATE KEY-----
-----BEGIN CERTIFICATE-----
MIIBfzCCASWgAwIBAgIUGK7awYQ5qax/JKsBTsbaNeN8hMswCgYIKoZIzj0EAwIw
FDESMBAGA1UEAwwJbG9jYWxob3N0MCAXDTI2MTIyMTE3MDkzNloYDzIxMjYxMTI3
MTcwOTM2WjAUMRIwEAYDVQQDDAlsb2NhbGhvc3QwWTATBgcqhkjOPQIBBggqhkjO
PQMBBwNCAARqBw7yudOJceMvvCn8WSagieOcalZ9rhwCs9U5QNkF47IwEgQ2u5Fv
idrb4cKkFA7OKv8nZQkjm0oZZ5qsKUnmo1MwUTAdBgNVHQ4EFgQUiKugDVFLIj+Z
qmxqMUNCgz6Ag5wwHwYDVR0jBBgwFoAUiKugDVFLIj+ZqmxqMUNCgz6Ag5wwDwYD
VR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiB4XLEhZZQtamTBBwF4ov1d
CTiYjVEmZqfrtnkc0y4k8gIhALIPN6bAgykSweULJX8Y60G8sqdZUPsuQ9gUJbcM
KSHV
-----END CERTIFICATE-----
"""


class TlsServer(BackendServer):
    """Backend with TLS that counts the connections which resumed an earlier TLS session."""
    resumed = 0

    def __init__(self, directory):
        super().__init__(("127.0.0.1", 0), Backend)
        path = directory / "tls.pem"
        path.write_text(CERTIFICATE)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(path)
        context.sni_callback = lambda connection, name, _: setattr(connection, "asked_name", name)
        self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def get_request(self):
        connection, address = super().get_request()
        self.resumed += connection.session_reused
        return connection, address


def start_backend():
    server = BackendServer(("127.0.0.1", 0), Backend)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


CONFIG = """
load_module %(module)s;
worker_processes 2;
pid %(dir)s/pid;
error_log %(dir)s/error.log notice;
events { worker_connections 512; }
hivemind {
    key_file %(dir)s/key;
    token_file %(dir)s/nginx.token;
    join %(join)s;
    include more*.conf;
    state %(state)s;
    socket %(dir)s/node.sock;
    name test-nginx;
}
http {
    access_log off;
    client_body_temp_path %(dir)s/t1; proxy_temp_path %(dir)s/t2; fastcgi_temp_path %(dir)s/t3;
    uwsgi_temp_path %(dir)s/t4; scgi_temp_path %(dir)s/t5;
    upstream app { hivemind service=web; keepalive 16; }
    upstream zoned { zone zoned 64k; hivemind service=web; }
    upstream patient { hivemind service=web max_fails=0 fail_timeout=1m; }
    upstream routed { hivemind service=web dataset=blog client=$http_place; }
    upstream sites { hivemind vhost=$host; keepalive 64; }
    server {
        listen 127.0.0.1:%(http)d;
        proxy_http_version 1.1;
        proxy_set_header Connection "";
        proxy_set_header Host $host;
        location / {
            if ($hivemind_vhost = "") { return 404; }
            proxy_pass http://sites;
        }
        location /app { proxy_pass http://app; }
        location /zoned { proxy_pass http://zoned; }
        location /tls { proxy_pass https://zoned; }
        location /named { proxy_pass https://app; proxy_ssl_server_name on; proxy_ssl_name $host; }
        location /grpc { grpc_pass grpc://app; }
        location /routed { proxy_pass http://routed; }
        location /patient { proxy_pass http://patient; }
        location /bad {
            proxy_pass http://app;
            proxy_read_timeout 1s;
            proxy_next_upstream error timeout http_503;
        }
        location /status { hivemind_status; }
    }
}
"""


class Nginx:
    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.http, self.node = free_ports(2)
        self.values = {"module": MODULE, "dir": directory, "http": self.http, "node": self.node,
                       "join": "127.0.0.1:1 127.0.0.2", "state": f"{directory}/state"}
        (self.dir / "more.conf").write_text(f"listen 127.0.0.1:{self.node};\n")
        self.write(CONFIG)
        self.use_keys(shared_keys())
        self.inside = []  # a command to run nginx with
        self.masters = []  # process ids of nginx's master processes; the last one is in charge
        self.refused = set()  # error lines in nginx's log that a test has caused on purpose

    def use_keys(self, directory):
        """Copies the key files of a cluster from `directory`."""
        for name in "key", "root.key", "nginx.token":
            shutil.copy(directory / name, self.dir)
        self.key = bytes.fromhex((self.dir / "key").read_text()[:64])

    def write(self, text, name="conf"):
        (self.dir / name).write_text(text % self.values)

    def command(self, *args):
        return [NGINX, "-p", str(self.dir), "-c", str(self.dir / "conf"), "-e",
                str(self.dir / "error.log"), *args]

    def start(self):
        subprocess.run([*self.inside, *self.command()], check=True, stderr=subprocess.DEVNULL)
        until("nginx listens", lambda: self.status() is not None)
        self.masters.append(until("its pid file", self.pid))

    def pid(self, name="pid"):
        try:
            return int((self.dir / name).read_text())
        except (OSError, ValueError):
            return None

    def get(self, path, host="localhost", **headers):
        connection = http.client.HTTPConnection("127.0.0.1", self.http, timeout=DEADLINE_S)
        with contextlib.closing(connection):
            connection.request("GET", path, headers={"Host": host, **headers})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def metrics(self):
        """{name with labels: value} of all metrics, requested with the headers of Prometheus 2.42."""
        code, text = self.get("/status", Accept="application/openmetrics-text;version=1.0.0,"
                              "application/openmetrics-text;version=0.0.1;q=0.75,"
                              "text/plain;version=0.0.4;q=0.5,*/*;q=0.1")
        expect(code, 200, text)
        metrics_table.check(text)
        lines = [line.rsplit(" ", 1) for line in text.splitlines() if line[0] != "#"]
        expect(len(dict(lines)), len(lines), "each value once")
        return {name: float(value) for name, value in lines}

    def status(self):
        try:
            code, body = self.get("/status")
        except OSError:
            return None
        status = json.loads(body)
        expect(code, 200 if status["complete"] else 503, "whoever asks whether it may get traffic")
        return status

    def feed(self, *lines):
        """Gives nginx a routing table. Returns the test node's answer, which comes when all workers use the
        table."""
        text = "".join(line + "\n" for line in (*lines, "commit")).encode()

        def attempt():
            try:
                with socket.create_connection(("127.0.0.1", self.node), DEADLINE_S) as s:
                    s.sendall(text)
                    return s.makefile().readline().strip()
            except OSError:  # reset: the node's process was replaced at this moment
                return ""

        return until("the node answers", attempt)

    def echo(self, address="127.0.0.1"):
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        with socket.socket(family, socket.SOCK_DGRAM) as s:
            s.settimeout(0.2)
            s.connect((address, self.node))
            try:
                s.send(b"datagram")
                return s.recv(100) == b"datagram"
            except OSError:
                return False

    def processes(self, title):
        found = []
        for entry in pathlib.Path("/proc").iterdir():
            if entry.name.isdigit():
                with contextlib.suppress(OSError):
                    line = (entry / "cmdline").read_bytes().decode(errors="replace")
                    if line.startswith("nginx: " + title) and self.owns(entry):
                        found.append(int(entry.name))
        return found

    def owns(self, entry):
        """Does this process descend from a master process of this test?"""
        pid = int(entry.name)
        while pid > 1:
            if pid in self.masters:
                return True
            pid = int(process_stat(pid)[1])
        return False

    def log(self):
        return (self.dir / "error.log").read_text()

    def stop(self):
        for pid in self.masters:
            if alive(pid):
                os.kill(pid, signal.SIGQUIT)
        until("nginx stops", lambda: not any(map(alive, self.masters)))


class Load:
    """Sends requests from several threads during a `with` statement. The test fails if any request did."""

    def __init__(self, nginx, path, host="localhost"):
        self.nginx, self.path, self.host = nginx, path, host
        self.done, self.count, self.failed = False, 0, []
        self.threads = [threading.Thread(target=self.run) for _ in range(3)]

    def run(self):
        while not self.done:
            try:
                code, body = self.nginx.get(self.path, self.host)
                if code != 200:
                    self.failed.append((code, body))
            except (OSError, http.client.HTTPException) as error:
                self.failed.append(repr(error))
            self.count += 1

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def more(self, count=100):
        start = self.count
        until(f"{count} requests more", lambda: self.count >= start + count)

    def __exit__(self, *error):
        self.done = True
        for thread in self.threads:
            thread.join()
        if error[0] is None:
            assert not self.failed, f"{len(self.failed)} of {self.count} failed: {self.failed[:3]}"


def endpoint(port, service="web", weight=1, state="passing", host="h1"):
    return f"endpoint {service} 127.0.0.1:{port} {weight} {state} {host}"


def expect(got, wanted, what=""):
    assert got == wanted, f"{what}: got {got!r}, wanted {wanted!r}"


def test_bad_directives(nginx):
    block = "hivemind { key_file %(dir)s/key; listen 127.0.0.1:%(node)d; state %(dir)s/s; }\n"
    head = "load_module %(module)s; load_module " + STICKY + ";\npid %(dir)s/pid2;\nevents { }\n"
    http_head = "http {\naccess_log off; client_body_temp_path %(dir)s/t1;\n"
    cases = [
        ("hivemind { jion 1.2.3.4; }", 'unknown directive "jion" in "hivemind", did you mean "join"?', 4),
        ("hivemind { frobnicate; }", 'in "hivemind", expected key_file', 4),
        ("hivemind {\n}", '"hivemind" needs a "key_file", such as "key_file /etc/', 5),
        ("hivemind { key_file; }", 'invalid number of arguments in "key_file"', 4),
        ("hivemind { key_file /nonexistent; }", 'cannot open the key file "/nonexistent"; copy the key from a cluster member', 4),
        ("hivemind {\nkey_file %(dir)s/open; }", "is accessible to other users: run chmod 0600, or set "
         '"mode: 0440"', 5),
        ("hivemind {\nkey_file %(dir)s/nokey; }", "is not a cluster key", 5),
        ("hivemind { listen here; }", '"listen" expects PORT', 4),
        ("hivemind { listen 1; listen 2; }", '"listen" directive is duplicate', 4),
        ("hivemind { join 10.0.0.1, 10.0.0.2; }", '[IP6]:PORT, not "10.0.0.1,"', 4),
        ("hivemind { join a [::1]:9610 b:9\n[::1]:99999; }", 'not "[::1]:99999"', 5),
        ("hivemind { state %(dir)s/open; }", "cannot use the directory %(dir)s/open: Not a "
         "directory; use a different data directory (`data_dir`, or `state` in nginx)", 4),
        ("hivemind { state %(dir)s/open/state; }", "cannot create the directory %(dir)s/open/state: "
         "Not a directory; use a different", 4),
        ("hivemind { advertise moon; }", '"advertise" expects', 4),
        ("hivemind { advertise 0.0.0.0:9611; }", 'reach this node, not "0.0.0.0:9611"', 4),
        ("hivemind { sites maybe; }", 'invalid value "maybe" in "sites" directive', 4),
        ("hivemind { name -x; }", '"name" expects', 4),
        ("hivemind { name " + "0123456789abcdef" * 4 + "; }", ', not "(hidden)"', 4),  # perhaps the key
        ("hivemind { key_file " + "0123456789abcdef" * 3 + "; }", '(hidden)"; copy the key', 4),
        ("hivemind { key_file=" + "0123456789abcdef" * 4 + "; }", 'unknown directive "key_file=(hidden)"', 4),
        (block.replace("state", f"socket /{'x' * 120}; state"), 'control socket path is longer', 4),
        (block + block, '"hivemind" directive is duplicate', 5),
        (block + http_head + "upstream a {\nhivemind servce=x;\n}}", "expects service=NAME or vhost=", 8),
        (block + http_head + "upstream a {\nhivemind service=not_one!;\n}}", "a service name has", 8),
        *((block + http_head + f"upstream a {{\nhivemind service=x {rule};\n}}}}",
           f'NUMBER, not "{rule}"', 8)
          for rule in ["max_fails=x", "max_fails=", "fail_timeout=soon", "wait=long", "backup", "delay=", "errors=-1",
                       "distance=near", "dataset=a/b", "client=59.3", "client=north,east", "clients=$a",
                       "sticky=", "sticky=a=b", "sticky=$name", "sticky=" + "x" * 64]),
        *((block + http_head + f"upstream a {{ hivemind {first} sticky=srv; }}\nupstream b {{ hivemind service=y sticky=SRV; }}}}",
           'upstreams "a" and "b" would overwrite', 8) for first in ["service=x", "vhost=$host"]),
        (block + http_head + "upstream a {\nhivemind vhost=no_name..x;\n}}", "expected a domain name", 8),
        (block + http_head + "upstream a { keepalive 2;\nhivemind service=x;\n}}",
         'must come before "keepalive"', 8),
        (block + http_head + "upstream a { hivemind service=x;\nserver 127.0.0.1:1;\n}}",
         '"server" cannot be combined with "hivemind"', 7),
        *((block + http_head + f"upstream a {{ hivemind service=x;\n{method}; }}}}",
           'upstream "a" is load balanced by "hivemind"', 7)
          for method in ["least_conn", "ip_hash", "hash $uri", "random", "keepalive 2; least_conn",
                         "least_conn; keepalive 2", "sticky cookie id"]),
        (http_head + "upstream a {\nhivemind service=x;\n}}", '"hivemind { }" block is required', 7),
    ]
    (nginx.dir / "open").write_text("ab" * 32)
    (nginx.dir / "open").chmod(0o644)
    (nginx.dir / "nokey").write_text("secret")
    (nginx.dir / "nokey").chmod(0o600)
    for text, message, line in cases:
        nginx.write(head + text, "bad")
        run = subprocess.run([NGINX, "-t", "-p", nginx.dir, "-c", nginx.dir / "bad"],
                             stderr=subprocess.PIPE, text=True)
        assert run.returncode == 1, (text, run.stderr)
        assert message % nginx.values in run.stderr, (text, run.stderr)
        assert f"{nginx.dir}/bad:{line}" in run.stderr, (text, run.stderr)
    expect((nginx.dir / "open").stat().st_mode & 0o777, 0o644, "nothing was given away")


def test_example(nginx):
    """nginx accepts conf.examples/nginx.conf, with the paths and ports replaced by those of this test."""
    text = (ROOT / "conf.examples" / "nginx.conf").read_text()
    for there, here in [("modules/ngx_hivemind.so", MODULE), ("user www-data;", ""),
                        ("/etc/hivemind/cluster.key", f"{nginx.dir}/key"),
                        ("/etc/hivemind/nginx.token", f"{nginx.dir}/nginx.token"),
                        ("listen 9611", f"listen {nginx.node}"), ("listen 80", f"listen {nginx.http}"),
                        ("/var/lib/nginx/hivemind", f"{nginx.dir}/made/for/it"),
                        ("events {", f"pid {nginx.dir}/pid2; events {{")]:
        assert there in text, there
        text = text.replace(there, here)
    (nginx.dir / "key").chmod(0o440)  # as a secret in a container, where its group is root's
    other = text.replace("vhost=$host", "service=other")
    for config, warned in (other, True), (other.replace("hivemind {", "hivemind { sites off;", 1), False), (text, False):
        (nginx.dir / "example.conf").write_text(config)
        run = subprocess.run([NGINX, "-t", "-p", nginx.dir, "-c", nginx.dir / "example.conf"],
                             stderr=subprocess.PIPE, text=True)
        expect(run.returncode, 0, run.stderr)
        expect("resolve to this nginx" in run.stderr, warned, run.stderr)
    expect("is group-readable" in run.stderr, (nginx.dir / "key").stat().st_gid != 0, run.stderr)


def test_unreachable_state(nginx):
    """The master process makes the state directory below a directory that the workers' user may not enter."""
    if os.geteuid() != 0:
        return
    (nginx.dir / "closed").mkdir(mode=0o700)
    nginx.write(CONFIG.replace("state %(state)s;", "state %(dir)s/closed/state;"))
    nginx.start()
    until("it is said", lambda: "cannot start the node" in nginx.log())
    nginx.stop()
    (nginx.dir / "error.log").unlink()
    nginx.write(CONFIG)


def test_routes(nginx, ports):
    status = nginx.status()
    expect((status["services"], status["complete"]), ([], False), "an empty table")
    expect(nginx.get("/", "shop.example")[0], 502, "a virtual host that may exist")
    expect(nginx.get("/app")[0], 502, "an unknown service")
    assert 'has no available instance (service "web"), according to the last known' in nginx.log()
    assert 'upstream: "http://app/app"' in nginx.log(), "the group stands for the endpoint"
    expect(nginx.feed(endpoint(ports[0], state="draining")), "ok")
    expect(nginx.get("/app")[0], 502, "nothing but draining endpoints")
    assert 'hivemind: service "web" has no available instance (service "web") while' in nginx.log()
    expect(nginx.get("/", "shop.example")[0], 404, "an unknown virtual host")
    expect(nginx.feed(endpoint(ports[0]), endpoint(ports[1], service="api"),
                      endpoint(ports[2], state="suspect"), "vhost Shop.Example web",
                      "vhost api.example api"), "ok")
    for path, host, port in [("/app", "x", 0), ("/zoned", "x", 0), ("/", "shop.EXAMPLE", 0),
                             ("/", "shop.example.:80", 0), ("/", "api.example", 1)]:
        for _ in range(5):
            expect(nginx.get(path, host), (200, str(ports[port])), (path, host))
    expect(nginx.get("/", "other.example")[0], 404, "another virtual host")
    status = nginx.status()
    services = {s["name"]: s for s in status["services"]}
    expect((sorted(services), status["complete"]), (["api", "web"], True))
    expect(services["web"]["endpoints"][1],
           {"address": f"127.0.0.1:{ports[2]}", "host": "h1", "weight": 1, "state": "suspect"})
    assert {"name": "shop.example", "service": "web"} in status["vhosts"]


def tried(nginx, path):
    """Sends a request; returns its status, its body and how many endpoints refused the connection."""
    before = nginx.log().count("connect() failed")
    code, body = nginx.get(path)
    return code, body, nginx.log().count("connect() failed") - before


def test_loop(nginx, ports):
    """Somebody announces the port of nginx itself, which has no `server` for the site."""
    expect(nginx.feed(endpoint(nginx.http, "own"), "vhost own.example own", endpoint(ports[0])), "ok")
    before = nginx.log().count("is nginx itself")
    expect(nginx.get("/", "own.example")[0], 502)
    expect(nginx.log().count("is nginx itself") - before, 1, "it ends after some rounds")
    expect(nginx.get("/app", "own.example"), (200, str(ports[0])), "another service")
    expect(nginx.feed(endpoint(ports[0]), endpoint(ports[0], "api"), "vhost a.example web", "vhost b.example api"), "ok")
    marks = [{nginx.get("/cached/mark", host)[1] for _ in range(8)} for host in ("a.example", "b.example")]
    assert len(marks[0]) == len(marks[1]) == 1 and marks[0] != marks[1], marks
    port, = free_ports(1)  # gRPC gets its mark in another way
    reload(nginx, CONFIG.replace("server {", f"server {{ listen 127.0.0.1:{port} http2; location / {{ grpc_pass grpc://app; }} }} server {{"))
    expect(nginx.feed(endpoint(port)), "ok")
    expect((nginx.get("/grpc")[0], nginx.log().count("is nginx itself") - before), (502, 2))
    reload(nginx)


def test_dead_endpoints(nginx, ports):
    dead = free_ports(40)
    expect(nginx.feed(*map(endpoint, dead[:2]), endpoint(ports[0], state="suspect")), "ok")
    for _ in range(20):
        expect(nginx.get("/zoned"), (200, str(ports[0])), "the one that lives")
    expect(nginx.feed(*map(endpoint, dead)), "ok")
    for _ in range(100):  # also when the workers know them all
        expect(tried(nginx, "/zoned")[::2], (502, 3), "not all of them")
    expect({tried(nginx, "/patient")[2] for _ in range(10)}, {3}, "max_fails=0 believes nothing")
    expect(nginx.feed(*map(endpoint, dead), endpoint(ports[1])), "ok")
    for _ in range(20):
        expect(tried(nginx, "/zoned"), (200, str(ports[1]), 0), "the one that is new")


def test_requests_are_counted(nginx, ports):
    """The counters of an endpoint are those of both workers together."""
    expect(nginx.metrics()["hivemind_nginx_table_complete"], 1)

    def of(port, what, service="counted"):
        name = f'hivemind_nginx_{what}_total{{service="{service}",endpoint="127.0.0.1:{port}"}}'
        return nginx.metrics().get(name)

    dead = free_ports(1)[0]
    expect(nginx.feed(endpoint(ports[0], "counted"), "vhost counted.example counted"), "ok")
    expect(of(ports[0], "requests"), None, "nobody asked")
    times = nginx.metrics()["hivemind_nginx_response_seconds_count"]
    for _ in range(40):
        expect(nginx.get("/", "counted.example")[0], 200)
    expect((of(ports[0], "requests"), of(ports[0], "errors")), (40, 0))
    expect(nginx.metrics()["hivemind_nginx_response_seconds_count"] - times, 40)
    expect(nginx.get(f"/busy/busy/{ports[0]}", "counted.example")[0], 503)
    expect((of(ports[0], "requests"), of(ports[0], "errors")), (41, 1), "an error is a request, too")
    expect(nginx.feed(endpoint(dead, "counted"), "vhost counted.example counted"), "ok")
    expect(nginx.get("/", "counted.example")[0], 502)
    expect((of(dead, "requests"), of(dead, "errors")), (1, 1), "who does not answer")
    expect(of(dead, "endpoint_seconds") >= 0, True)


def test_router(nginx, ports):
    """A request goes to the instance near the client, unless that is slow."""
    places = "59.33,18.06", "52.52,13.4"
    expect(nginx.feed(*(f"{endpoint(port)} {place}" for port, place in zip(ports, places))), "ok")
    for _ in range(5):
        for port, place in zip(ports, places):
            expect(nginx.get("/routed", place=place), (200, str(port)), "the near one")
    code, body = nginx.get("/status?client=52.5%2C13.4")
    (upstream,) = json.loads(body)["upstreams"]
    near, far = sorted(upstream["instances"], key=lambda one: -one["score"])
    expect((code, upstream["name"], near["address"]), (200, "routed", f"127.0.0.1:{ports[1]}"))
    assert near["distance_km"] < 5 and 800 < far["distance_km"] < 820, body
    expect(nginx.get("/status?client=moon")[0], 400)
    slow = f"/routed/slow/{ports[0]}"
    expect(nginx.get(slow, place=places[0]), (200, str(ports[0])))
    until("it is avoided", lambda: nginx.get(slow, place=places[0]) == (200, str(ports[1])))


def test_failures_on_kept_connections(nginx, ports):
    for how, bad in zip(["busy", "silent"], ports):
        expect(nginx.feed(endpoint(bad)), "ok")
        for _ in range(10):
            expect(nginx.get("/app"), (200, str(bad)), "a connection is kept")
        expect(nginx.feed(endpoint(bad, weight=65535), endpoint(ports[2])), "ok")
        expect(nginx.get(f"/bad/{how}/{bad}"), (200, str(ports[2])), "the other one is asked")
    expect(nginx.feed(endpoint(ports[3])), "ok")
    for _ in range(10):
        expect(nginx.get(f"/bad/stale/{ports[3]}"), (200, str(ports[3])), "the same, connected anew")
    port = start_backend()  # does not speak HTTP/2
    expect(nginx.feed(endpoint(port)), "ok")
    for path in ["/app"] * 10 + ["/grpc"] * 4:
        nginx.get(path)
    assert "no connection data found" not in nginx.log(), "gRPC got a connection of HTTP/1"


def test_last_answer(nginx):
    """The only instance says itself that it is busy, or does not answer: nginx makes up no 502."""
    port, dead = start_backend(), free_ports(1)[0]
    expect(nginx.feed(endpoint(dead)), "ok")
    until("both workers know it", lambda: {tried(nginx, "/app")[2] for _ in range(20)} == {1})
    for others in [], [endpoint(dead)]:
        expect(nginx.feed(endpoint(port), *others), "ok")
        for _ in range(10):
            expect(nginx.get(f"/bad/busy/{port}"), (503, str(port)))
    expect(nginx.feed(endpoint(port)), "ok")
    expect(nginx.get(f"/bad/silent/{port}")[0], 504)


def test_unresponsive_endpoints(nginx, ports):
    """Endpoints that do not even refuse connections. Few requests wait for them; the others fail at once."""
    silent, clients = [], []
    for _ in range(3):
        server = socket.socket()
        server.bind(("127.0.0.1", 0))
        server.listen(0)
        silent.append(server)
        for _ in range(3):  # these fill the queue of the socket, so the kernel drops further connections
            client = socket.socket()
            client.setblocking(False)
            client.connect_ex(server.getsockname())
            clients.append(client)
    expect(nginx.feed(*(endpoint(s.getsockname()[1]) for s in silent)), "ok")

    def quick(timeout=0.1):
        connection = http.client.HTTPConnection("127.0.0.1", nginx.http, timeout=timeout)
        with contextlib.closing(connection):
            try:
                connection.request("GET", "/zoned", headers={"Host": "x"})
                return connection.getresponse().status
            except TimeoutError:
                return None

    def patient():
        with contextlib.suppress(OSError, http.client.HTTPException):
            nginx.get("/zoned")

    for _ in range(40):
        threading.Thread(target=patient, daemon=True).start()
    until("others are answered", lambda: [quick() for _ in range(8)].count(502) >= 5)
    expect(nginx.feed(endpoint(ports[0])), "ok")
    expect([quick(DEADLINE_S) for _ in range(8)], [200] * 8, "who is new")
    for one in silent + clients:
        one.close()


def test_tls_sessions(nginx, ports):
    server = TlsServer(nginx.dir)
    port = server.server_address[1]
    expect(nginx.feed(endpoint(port)), "ok")
    for _ in range(10):
        expect(nginx.get("/tls"), (200, str(port)))
    assert server.resumed >= 8, f"{server.resumed} of 10 sessions were used again, by two workers"
    for name in ["one.example", "two.example"] * 8:
        expect(nginx.get("/named", name), (200, name), "no kept connection of another site")
    server.shutdown()


def test_changes_under_load(nginx, ports):
    nginx.feed(*map(endpoint, ports), "vhost shop.example web")
    with Load(nginx, "/", "shop.example") as load:
        for i in range(200):
            some = [port for j, port in enumerate(ports) if (i >> j) & 1] or ports
            expect(nginx.feed(*map(endpoint, some), "vhost shop.example web"), "ok")
        load.more()
    nginx.feed(endpoint(ports[3]), "vhost shop.example web")
    for _ in range(20):
        expect(nginx.get("/app"), (200, str(ports[3])), "at once after the change")


def test_test_touches_nothing(nginx):
    table = nginx.dir / "state" / "table"
    before = table.stat().st_ino, table.read_bytes()
    expect(subprocess.run(nginx.command("-t"), stderr=subprocess.DEVNULL).returncode, 0)
    assert (table.stat().st_ino, table.read_bytes()) == before


def test_grows(nginx, ports):
    many = [f"endpoint many 10.0.{i >> 8}.{i & 255}:80 1 passing h" for i in range(20000)]
    expect(nginx.feed(*many, endpoint(ports[0])), "ok")
    expect(nginx.get("/app"), (200, str(ports[0])))
    expect(max(len(s["endpoints"]) for s in nginx.status()["services"]), 20000)


def node_pid(nginx):
    return until("one node", lambda: len(p := nginx.processes("hivemind node")) == 1 and p[0])


def test_node_killed(nginx, ports):
    nginx.feed(endpoint(ports[0]), "vhost shop.example web")
    old = node_pid(nginx)
    with Load(nginx, "/", "shop.example") as load:
        load.more()
        os.kill(old, signal.SIGKILL)
        new = until("another node", lambda: next(
            (p for p in nginx.processes("hivemind node") if p != old), None))
        assert new != old
        expect(nginx.feed(endpoint(ports[1]), "vhost shop.example web"), "ok")
        load.more()
    expect(nginx.get("/app"), (200, str(ports[1])))
    until("datagrams", nginx.echo)


def reload(nginx, config=CONFIG):
    """Reloads nginx; returns the process id of the new node when the old one has ended."""
    old = node_pid(nginx)
    nginx.write(config)
    os.kill(nginx.masters[-1], signal.SIGHUP)
    until("the next node", lambda: nginx.processes("hivemind node") not in ([], [old]))
    until("the last node is gone, and has closed its sockets", lambda: not alive(old))
    return node_pid(nginx)


def test_reload(nginx, ports):
    """Reloads with the same state directory, with an obsolete directive, and with another state directory."""
    nginx.feed(endpoint(ports[0]), "vhost shop.example web")
    with Load(nginx, "/", "shop.example") as load:
        for config, state in [(CONFIG, "state"), (CONFIG, "moved"), (CONFIG, "state")]:
            nginx.values["state"] = f"{nginx.dir}/{state}"
            reload(nginx, config)
            load.more()
            expect(nginx.feed(endpoint(ports[2]), "vhost shop.example web"), "ok")
        load.more()
    expect(nginx.get("/app"), (200, str(ports[2])))
    until("datagrams", nginx.echo)


def test_both_families(nginx):
    """`listen PORT` without an address listens on IPv4 and IPv6."""
    before = nginx.node
    nginx.node, = free_ports(1)
    reload(nginx, CONFIG.replace("include more*.conf", f"listen {nginx.node}"))
    until("IPv4", nginx.echo)
    until("IPv6", lambda: nginx.echo("::1"))
    nginx.node = before
    reload(nginx)


def test_fault_scenarios_with_files(nginx, ports):
    """Routing goes on whatever happens to the files in the state directory, before and after a reload."""
    state, table = nginx.dir / "state", nginx.dir / "state" / "table"

    def replaced(make):
        def accident():
            if table.is_dir():
                table.rmdir()
            table.unlink(missing_ok=True)
            make()
        return accident

    def happens(accident):
        try:
            accident()
        except OSError as error:  # the node writes just then
            assert error.errno in (errno.EEXIST, errno.ENOENT, errno.ENOTEMPTY), error
            return False
        return True

    nginx.feed(endpoint(ports[0]), "vhost shop.example web")
    with Load(nginx, "/", "shop.example") as load:
        for accident in [lambda: os.truncate(table, 0), lambda: table.write_bytes(b"x" * 10000),
                         replaced(table.mkdir), replaced(lambda: os.mkfifo(table)),
                         replaced(lambda: table.symlink_to("/etc/passwd")),
                         lambda: shutil.rmtree(state)]:
            until("it happens", lambda accident=accident: happens(accident))
            load.more()
            nginx.feed(endpoint(ports[1]), "vhost shop.example web")
            reload(nginx)
            load.more()
            expect(nginx.feed(endpoint(ports[0]), "vhost shop.example web"), "ok")
            until("the write has ended", lambda: not table.is_dir() or "cannot save the routing table" in nginx.log())
    assert "cannot save the routing table" in nginx.log(), "what a directory in its place does"
    reload(nginx)
    expect(nginx.feed(endpoint(ports[3]), "vhost shop.example web"), "ok")
    assert table.is_file()


def test_refused_reloads(nginx, ports):
    """A reload with a wrong configuration logs the error, and nginx goes on with the old configuration."""
    (nginx.dir / "key").rename(nginx.dir / "gone")
    taken = socket.create_server(("127.0.0.1", 0))
    cases = [CONFIG, CONFIG.replace("%(state)s", "%(dir)s/key/state"),
             CONFIG.replace("node.sock", "x" * 120),
             CONFIG.replace("include more*.conf", f"listen 127.0.0.1:{taken.getsockname()[1]}")]
    with Load(nginx, "/", "shop.example") as load:
        for config in cases:
            old, said = node_pid(nginx), nginx.log().count("[emerg]")
            nginx.write(config)
            os.kill(nginx.masters[-1], signal.SIGHUP)
            until("it is refused", lambda said=said: nginx.log().count("[emerg]") > said)
            load.more()
            expect(node_pid(nginx), old)
            if not (nginx.dir / "key").exists():
                (nginx.dir / "gone").rename(nginx.dir / "key")
    taken.close()
    reload(nginx)
    expected = [line for line in nginx.log().splitlines() if "[emerg]" in line]
    nginx.refused.update(expected)


def memory_holds(pid, secret):
    """Whether readable memory of a process holds these bytes."""
    with open(f"/proc/{pid}/mem", "rb") as memory:
        for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
            place, rights = line.split()[:2]
            start, end = (int(x, 16) for x in place.split("-"))
            with contextlib.suppress(OSError, ValueError):  # not every mapping can be read
                for at in range(start, end if rights.startswith("r") else start, 1 << 20):
                    memory.seek(at)
                    if secret in memory.read(min((1 << 20) + len(secret), end - at)):
                        return True
    return False


def holders(nginx):
    """A tuple with the list of those workers that have the key in memory; None if a reload replaced the
    workers meanwhile."""
    workers = nginx.processes("worker process")
    if len(workers) != 2 or nginx.processes("worker process is shutting down"):
        return None
    try:
        found = [pid for pid in workers
                 if any(memory_holds(pid, secret) for secret in (nginx.key, nginx.key.hex().encode()))]
    except (FileNotFoundError, ProcessLookupError):
        return None
    return (found,) if nginx.processes("worker process") == workers else None


def node_holds_key(nginx):
    try:
        return memory_holds(node_pid(nginx), nginx.key)
    except (FileNotFoundError, ProcessLookupError):
        return False  # a reload has just replaced it


def test_key_is_wiped(nginx):
    """The workers have no copy of the key, neither after the first start nor after reloads."""
    rights.needs("ptrace")
    until("the node holds the key, which needs it", lambda: node_holds_key(nginx))
    (found,) = until("the workers stay while they are looked at", lambda: holders(nginx))
    assert not found, f"workers {found} hold the key"


def test_upgrade(nginx, ports):
    old = nginx.masters[-1]
    with Load(nginx, "/", "shop.example") as load:
        os.kill(old, signal.SIGUSR2)
        new = until("the new master", lambda: nginx.pid("pid.oldbin") == old and nginx.pid())
        nginx.masters.append(new)
        until("its workers", lambda: len(nginx.processes("worker process")) >= 4)
        load.more()
        expect(nginx.feed(endpoint(ports[1]), "vhost shop.example web"), "ok")
        os.kill(old, signal.SIGQUIT)
        until("the old master is gone", lambda: not alive(old))
        expect(nginx.feed(endpoint(ports[3]), "vhost shop.example web"), "ok")
        load.more()
    expect(nginx.get("/app"), (200, str(ports[3])))
    until("datagrams", nginx.echo)


def test_restart_serves_the_last_table(nginx, ports):
    expect(nginx.get("/app"), (200, str(ports[3])), "before anyone feeds")
    expect(nginx.get("/", "new.example")[0], 502, "a virtual host may have come meanwhile")


def test_stop(nginx):
    nginx.stop()
    log = nginx.log()
    assert "the feeder says goodbye" in log
    for line in log.splitlines():
        if "exited on signal 9" in line or line in nginx.refused:
            continue  # caused by a test
        assert "[alert]" not in line and "[emerg]" not in line and "signal 11" not in line, line


def main():
    directory = tempfile.mkdtemp(prefix="hm-nginx-")
    os.chmod(directory, 0o755)
    nginx = Nginx(directory)
    ports = [start_backend() for _ in range(4)]

    def step(test, *args):
        start = time.monotonic()
        with contextlib.suppress(rights.Skipped):
            test(nginx, *args)
            print(f"ok {test.__name__[5:]} ({time.monotonic() - start:.1f} s)", flush=True)

    try:
        step(test_bad_directives)
        step(test_example)
        step(test_unreachable_state)
        nginx.start()
        step(test_key_is_wiped)
        step(test_routes, ports)
        step(test_tls_sessions, ports)  # before ports are free again at which nginx found nobody
        step(test_requests_are_counted, ports)
        step(test_router, ports)
        step(test_loop, ports)
        step(test_dead_endpoints, ports)
        step(test_failures_on_kept_connections, ports)
        step(test_last_answer)
        step(test_unresponsive_endpoints, ports)
        step(test_changes_under_load, ports)
        step(test_test_touches_nothing)
        step(test_grows, ports)
        step(test_node_killed, ports)
        step(test_reload, ports)
        step(test_both_families)
        step(test_fault_scenarios_with_files, ports)
        step(test_refused_reloads, ports)
        step(test_key_is_wiped)
        step(test_upgrade, ports)
        step(test_stop)
        nginx.start()
        step(test_restart_serves_the_last_table, ports)
        step(test_stop)
    except BaseException:
        print((nginx.log() if (nginx.dir / "error.log").exists() else "")[-6000:], file=sys.stderr)
        raise
    finally:
        with contextlib.suppress(AssertionError):
            nginx.stop()
        shutil.rmtree(directory)


if __name__ == "__main__":
    main()
