"""Runs a real nginx with the module, HTTP backends and load, on loopback and on free ports."""

import contextlib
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
from cluster import DEADLINE_S, free_ports, shared_keys, until
from nginx_program import nginx_command, nginx_version
from paths import NGINX_BUILD, NGINX_MODULE

LINE_MODULE = str(NGINX_BUILD / "tests/system/nginx/ngx_hivemind_line.so")  # takes routing tables from Nginx.feed()


def process_stat(pid):
    """The fields of /proc/PID/stat from the state on; the parent is the next one."""
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1].split()


def alive(pid):
    try:
        return process_stat(pid)[0] != "Z"
    except OSError:
        return False


def files_of(pid):
    links = []
    for entry in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            links.append(os.readlink(entry))
    return links


class Backend(http.server.BaseHTTPRequestHandler):
    """HTTP server whose answer is its port. For the path /bad/HOW/PORT the server on PORT fails as HOW
    says: busy, missing, slow, silent, stale or drop. For /named the answer is the name in the TLS handshake, for
    /cached/mark.. the header CDN-Loop."""
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    reused = False
    drops = []  # the path of each request that was dropped

    def do_GET(self):
        body = str(self.server.server_address[1]).encode()
        if self.path == "/named":
            body = self.connection.requested_name.encode()
        if self.path.startswith("/cached/mark"):
            body = self.headers["CDN-Loop"].encode()
        how = self.path.split("/")[2] if self.path.endswith(f"/{body.decode()}") else ""
        reused, self.reused = self.reused, True
        if how == "silent":
            self.rfile.read(1)  # until nginx hangs up
        if how == "drop":
            self.drops.append(self.path)
        if how in ("silent", "drop") or how == "stale" and reused:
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
        context.sni_callback = lambda connection, name, _: setattr(connection, "requested_name", name)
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
    upstream zoned { zone zoned 64k; %(no_keepalive)s hivemind service=web; }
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
    def __init__(self, directory, module=NGINX_MODULE):
        self.dir = pathlib.Path(directory)
        self.http, self.node = free_ports(2)
        self.values = {"module": str(module), "dir": directory, "http": self.http, "node": self.node,
                       "join": "127.0.0.1:1 127.0.0.2", "state": f"{directory}/state",
                       "no_keepalive": "keepalive 0;" if nginx_version() >= (1, 29, 7) else ""}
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
        (self.dir / "logs").mkdir(exist_ok=True)  # before 1.19.5, nginx always opens its default log, which can be in the prefix
        return nginx_command(self.dir / "error.log", "-p", self.dir, "-c", self.dir / "conf", *args)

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

    def stop(self, signal_number=signal.SIGQUIT):
        for pid in self.masters:
            if alive(pid):
                os.kill(pid, signal_number)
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


def node_pid(nginx):
    return until("one node", lambda: len(p := nginx.processes("hivemind node")) == 1 and p[0])


def reload(nginx, config=CONFIG):
    """Reloads nginx. Returns the process ID of the new node when the old node has ended, and no old worker accepts connections."""
    def accepting_workers():
        return set(nginx.processes("worker process")) - set(nginx.processes("worker process is shutting down"))

    old, old_workers = node_pid(nginx), accepting_workers()
    nginx.write(config)
    os.kill(nginx.masters[-1], signal.SIGHUP)
    until("the next node", lambda: nginx.processes("hivemind node") not in ([], [old]))
    until("the last node is gone, and has closed its sockets", lambda: not alive(old))
    until("the old workers accept no connections", lambda: not old_workers & accepting_workers())
    return node_pid(nginx)


@contextlib.contextmanager
def temporary_nginx(module):
    """Yields an nginx that is not started yet. Afterwards prints the end of its log, stops it and removes its files."""
    with tempfile.TemporaryDirectory(prefix="hm-nginx-") as directory:
        os.chmod(directory, 0o755)
        nginx = Nginx(directory, module)
        try:
            yield nginx
        finally:
            with contextlib.suppress(FileNotFoundError):
                print(nginx.log()[-6000:], file=sys.stderr)
            nginx.stop(signal.SIGTERM)  # open connections would delay a graceful shutdown
