"""The request log: its lines, the requests that it covers, its rotation and its limits."""

import collections
import concurrent.futures
import datetime
import itertools
import json
import os
import pathlib
import signal
import socket
import subprocess
import time

import namespaces
import pytest
from cluster import DEADLINE_S, free_ports, until
from nginx import files_of
from nginx_program import nginx_command
from site_cluster import Application, start_application
from site_file import apply, route, site
from site_logins import encode_credentials, list_users, make_password
from traffic_cluster import TrafficCluster, send_request

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module", "mounts"), pytest.mark.namespaces("net", "mount")]

SHOP = "shop.example"
SERVERS = """access_log /var/log/nginx/access.log; log_format anonymous $status;
    upstream streams {{ hivemind vhost=$host websocket_timeout=1h; }}
    server {{ listen 127.0.0.1:{own} reuseport;
        location / {{ proxy_pass http://sites; }}
        location /off {{ access_log off; proxy_pass http://sites; }}
        location /format {{ access_log /var/log/nginx/other.log anonymous; proxy_pass http://sites; }}
        location /condition {{ access_log /var/log/nginx/other.log combined if=$arg_log; proxy_pass http://sites; }}
        location /device {{ access_log /dev/null; proxy_pass http://sites; }}
        location /disabled {{ hivemind_request_log off; location /disabled/inner {{ proxy_pass http://sites; }} }}
        location /shared {{ access_log /var/log/nginx/shared.log combined buffer=4k; hivemind_request_log /var/log/nginx/shared.log;
                            proxy_pass http://sites; }}
        location /small {{ access_log off; hivemind_request_log /var/log/nginx/disk/small.log; proxy_pass http://sites; }}
        location /page {{ error_page 502 = /own; proxy_pass http://absent; }}
        location /own {{ return 200; }}
        location = /.hivemind/login {{ internal; proxy_pass http://sites; }}
        location ~ ^/(silent|events) {{ proxy_read_timeout 1500ms; proxy_pass http://streams; }} }}
    server {{ listen 127.0.0.1:{exempt}; hivemind_site_rules off; return 200; }}
    server {{ listen 127.0.0.1:{unrelated}; error_log /var/log/nginx/server-errors.log; return 200; }}"""


class Shop(Application):
    """Also acts as a login service, which admits every client as alice."""

    def send_response(self, code, message=None):
        super().send_response(code, message)
        self.send_header("Remote-User", "alice")


class LoggingProxy:
    """An nginx with two workers and an ordinary access log."""

    def __init__(self, cluster):
        self.ports, self.numbers = dict(zip(("own", "exempt", "unrelated"), free_ports(3))), itertools.count()
        self.control, self.nginx = cluster.control, cluster.add_proxy("n1")
        self.dir, self.log = self.nginx.dir, self.nginx.dir / "hivemind-requests.log"
        assert not self.log.exists(), "access_log is off"
        (self.dir / "disk").mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "none", self.dir / "disk"], check=True)
        cluster.callback(subprocess.run, ["umount", "--lazy", self.dir / "disk"], check=True)
        servers = SERVERS.format(**self.ports).replace("/var/log/nginx", str(self.dir))
        (self.dir / "conf").write_text((self.dir / "conf").read_text().replace("access_log off;", servers, 1) + "worker_processes 2;")
        self.nginx.reload()
        self.nginx.wait_until_ready()
        self.backend = start_application("shop", handler=Shop)
        cluster.run("announce", "shop", self.backend)
        apply(cluster.control, site(SHOP, "shop", route("/admin", login={"service": "shop", "path": "/admit"}), route("/staff", allow=["10.0.0.0/8"]),
                                    route("/team", login=list_users("bob"))), options=["--force"])

    def send(self, path="/", port="own", **headers):
        """Returns the ID of the request."""
        own_id = f"request-{next(self.numbers)}"
        send_request(self.ports.get(port, self.nginx.port), path, {"Host": SHOP, "X-Request-ID": own_id, **headers})
        return own_id

    def read(self, path=None):
        text = (path or self.log).read_text("ascii")
        return [json.loads(line) for line in text.split("\n")[:-1] if line.startswith("{") or path is None]

    def find(self, own_id, path=None):
        [line] = until(f"{own_id} is logged", lambda: [line for line in self.read(path) if line["id"] == own_id])
        return line

    def reopen(self):
        count = (self.dir / "log").read_text().count("reopening logs")
        self.nginx.process.send_signal(signal.SIGUSR1)
        until("all processes reopen their logs", lambda: (self.dir / "log").read_text().count("reopening logs") >= count + 3)

    def get_fault(self):
        return json.loads(self.nginx.cli("status", "--format", "json").stdout)["details"].get("nginx.request_log_stopped")


@pytest.fixture(name="proxy", scope="module")
def start_proxy():
    namespaces.enter()
    with pytest.MonkeyPatch.context() as patch, TrafficCluster() as cluster:
        patch.setenv("PATH", os.environ["PATH"] + ":/usr/sbin")
        yield LoggingProxy(cluster)


def test_a_line_describes_the_request_and_has_no_secret(proxy):
    ids = [proxy.send("/cart?token=hush", Cookie="hush", Authorization="hush", Referer="hush", **{"Remote-User": "root"}), proxy.send("/admin"),
           proxy.send("/staff", **{"Remote-User": "root"}), proxy.send("/page"), proxy.send("/own#hush"), proxy.send("/" + '"' * 2000)]
    with socket.create_connection(("127.0.0.1", proxy.ports["own"]), DEADLINE_S) as connection:
        connection.sendall(b'PUT /own/"\\\xff HTTP/1.0\r\nHost: %s\r\nX-Request-ID: "%s\r\n\r\n' % (SHOP.encode(), b"\xfe" * 100))
        connection.recv(1)
    served, admitted, refused, replaced, fragment, long = map(proxy.find, ids)
    assert abs(datetime.datetime.fromisoformat(served.pop("time")).timestamp() - time.time()) < DEADLINE_S
    assert 0 <= served.pop("first_byte_ms") <= served.pop("duration_ms")
    assert served == {"id": ids[0], "client": "127.0.0.1", "site": SHOP, "method": "GET", "path": "/cart", "status": 200, "bytes": 21,
                      "service": "shop", "instance": f"127.0.0.1:{proxy.backend}", "attempts": 1, "reason": None, "user": None}
    assert (admitted["user"], admitted["path"], admitted["attempts"]) == ("alice", "/admin", 1)
    assert [refused[key] for key in ("status", "reason", "instance", "attempts", "first_byte_ms", "user")] == [403, "route_allowlist", None, 0, None, None]
    assert [replaced[key] for key in ("path", "service", "reason")] == ["/page", "absent", "no_instance"] and fragment["path"] == "/own"
    assert long["path"] == "/" + '"' * 511
    [odd] = until("the invalid ID is logged", lambda: [line for line in proxy.read() if "other_id" in line])
    assert (odd["method"], odd["path"], odd["other_id"], len(odd["id"])) == ("PUT", '/own/"\\%FF', '"' + "%FE" * 20, 32)
    assert "hush" not in proxy.log.read_text()


def test_a_line_has_the_user_of_a_right_password_and_no_password(proxy):
    password = make_password("bob")
    attempts = encode_credentials("bob"), encode_credentials("bob", "wrong"), encode_credentials(password, "bob")
    lines = [proxy.find(proxy.send("/team", **headers)) for headers in attempts]
    assert [(line["status"], line["user"], line["reason"]) for line in lines] == [(200, "bob", None)] + [(401, None, "login_required")] * 2
    text = proxy.log.read_text() + (proxy.dir / "log").read_text()
    assert password not in text and not any(headers["Authorization"].split()[1] in text for headers in attempts)


def test_only_an_ordinary_access_log_enables_the_default(proxy):
    skipped = [proxy.send(path) for path in ("/off", "/format", "/condition?log=1", "/device", "/disabled/inner")]
    skipped += [proxy.send(port=port) for port in ("exempt", "unrelated")] + [shared := proxy.send("/shared")]
    last = proxy.send()
    proxy.reopen()
    assert proxy.find(last) and proxy.find(shared, proxy.dir / "shared.log")
    until("the access log of the same name is written", lambda: '"GET /shared' in (proxy.dir / "shared.log").read_text())
    assert not set(skipped) & {line["id"] for line in proxy.read()}


def test_rotations_and_reloads_lose_no_line(proxy):
    rotated = proxy.dir / "rotated.log"
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        ids = list(pool.map(proxy.send, ["/own/" + "a" * 1000] * 300))
    proxy.log.rename(rotated)
    proxy.reopen()
    assert [path.stat().st_mode & 0o777 for path in (rotated, proxy.log)] == [0o640] * 2
    ids.append(proxy.send())
    proxy.nginx.reload()
    proxy.nginx.wait_until_ready()
    assert proxy.find(ids[-1])
    counts = collections.Counter(line["id"] for line in proxy.read(rotated) + proxy.read())
    assert {counts[one] for one in ids} == {1}


def test_a_paused_request_names_the_paused_service(proxy):
    assert proxy.control.cli("pause", "shop").returncode == 0
    try:
        line = proxy.find(proxy.send())
    finally:
        assert proxy.control.cli("resume", "shop").returncode == 0
    assert [line[key] for key in ("status", "reason", "service", "instance", "attempts")] == [503, "paused", "shop", None, 0]


@pytest.mark.needs("ptrace")
def test_no_process_keeps_a_rotated_log_open(proxy):
    logs = [proxy.log, *(proxy.dir / name for name in ("access.log", "shared.log", "server-errors.log"))]
    for log in logs:
        log.rename(f"{log}.old")
    proxy.reopen()
    master = proxy.nginx.process.pid
    children = pathlib.Path(f"/proc/{master}/task/{master}/children").read_text().split()
    assert len(children) == 3, "two workers and the node"
    until("the rotated logs are closed", lambda: not any(name.endswith(".old") for pid in children for name in files_of(pid)))


def test_the_default_file_stops_at_its_limit_until_it_is_rotated(proxy):
    assert proxy.find(proxy.send())
    os.truncate(proxy.log, 1 << 30)
    proxy.send()
    until("a file of today passes the limit", lambda: proxy.log.stat().st_size > 1 << 30)
    proxy.log.write_text('{"time":"2020-01-01T12:00:00.000+00:00"}\n')
    os.truncate(proxy.log, 1 << 30)
    proxy.send()
    until("the node reports the limit", lambda: proxy.get_fault() == "size_limit")
    assert proxy.log.stat().st_size == 1 << 30 and "has reached 1 GiB" in (proxy.dir / "log").read_text()
    [finding] = [one for one in json.loads(proxy.nginx.cli("doctor", "--format", "json").stdout)["findings"] if one["check"] == "nginx-request-log"]
    assert "has reached 1 GiB" in finding["what"] and "logrotate" in str(finding)
    proxy.log.unlink()
    proxy.reopen()
    assert proxy.find(proxy.send()) and not proxy.get_fault()


def test_the_log_leaves_the_reserve_of_its_disk(proxy):
    filler, log = proxy.dir / "disk/filler", proxy.dir / "disk/small.log"
    filler.write_bytes(bytes(800 << 10))
    proxy.send("/small")
    until("the node reports the disk", lambda: proxy.get_fault() == "disk_full")
    assert log.stat().st_size == 0
    filler.unlink()
    assert proxy.find(proxy.send("/small"), log)
    until("the fault has ended", lambda: not proxy.get_fault())


def test_a_timeout_has_its_own_reason_and_spares_an_event_stream(proxy):
    with socket.create_connection(("127.0.0.1", proxy.ports["own"]), DEADLINE_S) as stream:
        stream.sendall(f"GET /events HTTP/1.0\r\nHost: {SHOP}\r\n\r\n".encode())
        received = b""
        while b"data: first" not in received:
            received += stream.recv(1000) or pytest.fail("the stream has ended")
        line = proxy.find(proxy.send("/silent"))
        assert (line["status"], line["reason"], line["first_byte_ms"]) == (504, "timeout", None) and line["duration_ms"] > 1000
        assert "raise `timeout` in the site file" in (proxy.dir / "log").read_text()
        stream.setblocking(False)
        with pytest.raises(BlockingIOError):
            stream.recv(1)


@pytest.mark.parametrize("value", ["on", "stderr", "syslog:server=127.0.0.1", "/tmp/$host.log", "''"])
def test_a_value_that_is_not_a_path_is_refused(proxy, value):
    (proxy.dir / "invalid").write_text((proxy.dir / "conf").read_text().replace("hivemind_request_log off", f"hivemind_request_log {value}"))
    done = subprocess.run(nginx_command(proxy.dir / "invalid.log", "-t", "-c", proxy.dir / "invalid"), capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "or the path of a file without variables" in done.stderr
