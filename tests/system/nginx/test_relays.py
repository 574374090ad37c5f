"""`announce --to`: an application on loopback, through its machine's own nginx and through the relay."""

import concurrent.futures
import contextlib
import http.client
import http.server
import json
import re
import signal
import socket
import threading

import pytest

from block_machine import is_open, start_machine
from cluster import DEADLINE_S, until
from site_file import force, route, site

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

# Settings of the operator that every block inherits.
INHERITED = """gzip on; gzip_min_length 1; gzip_proxied any; charset utf-8; expires 1d; add_header X-Inherited yes; proxy_set_header X-Inherited yes;
    proxy_intercept_errors on; client_max_body_size 1k;"""


class Application(http.server.BaseHTTPRequestHandler):
    """Responds with the request as JSON. The first segment of the path may be a status. After an upgrade, echoes a line."""
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.headers["Upgrade"]:
            self.wfile.write(b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n")
            self.wfile.write(self.rfile.readline())
            self.close_connection = True
            return
        size = len(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        body = json.dumps({"path": self.path, "headers": dict(self.headers), "size": size}).encode()
        segment = self.path.split("/")[1]
        self.send_response_only(int(segment) if segment.isdigit() else 200)
        for name, value in {**self.server.headers, "Content-Length": len(body), "Connection": "close"}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET


@contextlib.contextmanager
def run_application(port, headers=None, address="127.0.0.1"):
    class Server(http.server.ThreadingHTTPServer):
        address_family = socket.AF_INET6 if ":" in address else socket.AF_INET

    with Server((address, port), Application) as server:
        server.headers = headers or {}
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def send(port, path, headers, body=None):
    """Sends exactly these headers. Returns the status, the headers and the decoded body."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, DEADLINE_S)) as connection:
        connection.request("POST" if body else "GET", path, body, headers)
        response = connection.getresponse()
        return response.status, dict(response.headers), json.loads(response.read())


@pytest.fixture(scope="module")
def machine():
    with start_machine(INHERITED) as started:
        yield started


def test_the_relay_changes_nothing_and_its_own_nginx_skips_it(machine):
    stated = {"Server": "tool", "Date": "Thu, 01 Jan 1970 00:00:01 GMT", "Content-Type": "text/html", "Location": "http://127.0.0.1:3000/next",
              "X-Accel-Redirect": "/private", "X-Accel-Buffering": "no", "X-Accel-Expires": "5", "X-Accel-Limit-Rate": "1",
              "X-Accel-Charset": "koi8-r", "Set-Cookie": "a=" + "b" * 20_000}
    with run_application(3000, stated):
        machine.run("announce", "Tool", 3001, "--to", "127.0.0.1:3000", "--vhost", "tool.corp.internal", "--wait-healthy=20s")
        replaced_nodes = re.findall(r"hivemind node \d+ exited", (machine.proxy.dir / "log").read_text())
        assert len(replaced_nodes) == machine.count_reloads(), "the node that stays must confirm the announcement"
        sent = {"Host": "Tool.Example:8443", "Accept-Encoding": "gzip", "X-Forwarded-For": "203.0.113.9", "Remote-User": "alice",
                "api_key": "1", "dotted.name": "2", "Cookie": "c=" + "d" * 20_000, "Content-Length": "2000000"}
        for status in 200, 404, 502:
            path = f"/{status}/a//b/../%2f?c=%20"
            got_status, headers, request = send(3001, path, sent, bytes(2_000_000))
            assert got_status == status and request == {"path": path, "headers": sent, "size": 2_000_000}
            assert {name: headers[name] for name in headers.keys() - {"Connection", "Content-Length"}} == stated
        with socket.create_connection(("127.0.0.1", 3001), DEADLINE_S) as client, client.makefile("rb") as lines:
            client.sendall(b"GET / HTTP/1.1\r\nHost: tool\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n")
            assert b"Upgrade: websocket\r\n" in list(iter(lines.readline, b"\r\n"))
            client.sendall(b"ping\n")
            assert lines.readline() == b"ping\n"

    with pytest.raises(ConnectionError):
        send(3001, "/", {})
    with concurrent.futures.ThreadPoolExecutor() as pool:  # through the relay, nginx could not repeat this request
        posted = pool.submit(machine.request, "tool", "/", "POST")
        until("the request waits for the application", lambda: posted.done() or machine.proxy.count_waits())
        with run_application(3000):
            assert posted.result()[0] == 200
    machine.run("withdraw", "tool")
    assert not is_open(3001)


def test_a_drain_waits_for_the_connections_to_the_target(machine):
    with socket.create_server(("127.0.0.1", 3050)) as application, concurrent.futures.ThreadPoolExecutor() as pool:
        application.settimeout(DEADLINE_S)
        machine.run("announce", "slow", 3051, "--to", "127.0.0.1:3050", "--vhost", "slow.corp.internal", "--wait-healthy=20s")
        posted = pool.submit(machine.request, "slow", "/", "POST")
        while True:  # `announce` has made connections too
            with application.accept()[0] as connection:
                if connection.recv(4096).startswith(b"POST"):
                    assert "has 1 open connection" in machine.run("drain", "slow", "--wait=300ms", code=1).stderr
                    connection.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
                    break
        assert posted.result()[0] == 204
        machine.run("drain", "slow", "--wait=20s")
    machine.run("withdraw", "slow")


def test_the_checks_test_the_target(machine):
    def find_condition():
        return machine.node.json("services", "wiki")[0]["condition"]

    announce = "announce", "wiki", 3011, "--to", "[::1]:3010"
    done = machine.run(*announce, "--wait-healthy=1s", code=1)
    assert "nothing listens on port 3010" in done.stderr and "[::1]:3010" in done.stderr
    report = machine.run("doctor", code=None).stdout
    assert "start wiki so that it listens on '[::1]:3010'" in report, report
    with run_application(3010, address="::1"):
        assert "HTTP status 500" in machine.run(*announce, "--check", "/500").stderr
        machine.run(*announce, "--check", "/200", "--wait-healthy=20s")
    until("the closed target is detected", lambda: find_condition() == "closed")
    assert "relay to [::1]:3010, " in machine.call_api("GET", "/ui/services")[1]
    table = machine.run("services", "wiki").stdout
    assert "(relay to [::1]:3010)" in table and "hivemind.to=" not in table, table
    assert "hivemind.to=[::1]:3010" in machine.node.json("services", "wiki")[0]["tags"]


def test_an_instance_is_closed_while_either_port_is_closed(machine):
    def await_condition(condition):
        until(f"the instance is {condition}", lambda: [one["condition"] for one in machine.node.poll_json("services", "board") or []] == [condition])

    def assert_reason(present, absent):
        for arguments in ["services"], ["services", "board"]:
            row = next(line for line in machine.run(*arguments).stdout.splitlines() if line.startswith("board"))
            assert present in row and absent not in row, row

    lacks_nginx, lacks_application = "nginx does not serve the service on port 3071", "the application does not listen on 127.0.0.1:3070"
    with run_application(3070):
        machine.run("announce", "board", 3071, "--to", "127.0.0.1:3070", "--check", "/200", "--wait-healthy=20s")
        machine.proxy.stop()
        try:
            await_condition("closed")
            assert_reason(lacks_nginx, lacks_application)
            assert "start board" not in machine.run("doctor", code=None).stdout
            assert lacks_nginx in machine.run("undrain", "board", "--wait-healthy=2s", code=1).stderr
            machine.node.kill()  # as at a boot, the node starts before nginx
            machine.node.start()
            until("the node is ready", machine.node.is_healthy)
            await_condition("closed")
            assert_reason(lacks_nginx, lacks_application)
        finally:
            machine.proxy.__enter__()
        await_condition("healthy")
        machine.run("announce", "second", 3070)  # the application has not lost its port
        machine.run("withdraw", "second")
    await_condition("closed")
    assert_reason(lacks_application, lacks_nginx)
    machine.run("withdraw", "board")


def test_like_prints_the_options_of_blocks(machine):
    directory = machine.create("manual", {"index.html": "manual"})
    machine.publish("manual", 3081, directory, "--spa", "--tag", "blue")
    line = next(line for line in machine.run("token", "create", "--like", "c1").stderr.splitlines() if "announce manual" in line)
    command, _, comment = line.partition("#")
    assert command.split() == "hivemind announce manual 3081 --vhost=manual.corp.internal --tag=blue --files DIR".split() and "--spa" in comment
    machine.run("withdraw", "manual")
    assert "use --files" in machine.run("announce", "manual", 3081, "--tag", "hivemind.files", code=2).stderr
    machine.run(*command.split()[1:-1], directory, "--wait-healthy=20s")
    assert machine.request("manual", "/")[2] == b"manual"
    machine.run("withdraw", "manual")


def test_only_the_option_sets_the_target(machine):
    to = "--to", "127.0.0.1:3020"
    for arguments, advice in ((["--tag", "hivemind.to=127.0.0.1:3020"], "use --to"), ([*to, "--label"], "container label"),
                              (["--to", "127.0.0.1:3021"], "must differ"), ([*to, "--check", "none"], "Omit --check none"),
                              *((["--to", target], "such as 127.0.0.1:3000")
                                for target in ("", "3020", "localhost:3020", "127.0.0.1", "127.0.0.1:0", "0.0.0.0:3020", "10.0.0.1:3020", "127.0.0.1:1;")),
                              *(([*to, option], f"Omit {option.partition('=')[0]}")
                                for option in ("--files=/srv", "--spa", "--address=10.0.0.1", "--backend-https", "--ttl=1m", "--udp"))):
        assert advice in machine.run("announce", "bad", 3021, *arguments, code=2).stderr, arguments

    with run_application(3020, address="0.0.0.0"):
        assert "clients can bypass" in machine.run("announce", "notes", 3021, *to).stderr
    for port in machine.proxy.values["http"], 3021:
        assert "nginx itself listens" in machine.run("announce", "bad", 3022, "--to", f"127.0.0.1:{port}", code=1).stderr
    assert "belongs to service notes" in machine.run("announce", "bad", 3020, "--to", "127.0.0.1:3023", code=1).stderr
    assert "without --to" in machine.run("announce", "notes", 3021, code=1).stderr

    for service in {"name": "api", "port": 3024, "tags": ["hivemind.to=127.0.0.1:3020"]}, {"name": "notes", "port": 3021, "tags": ["blue"]}:
        status, error = machine.call_api("POST", "/services", json.dumps(service))
        assert status == 403 and "belongs to a relay" in error


def test_the_review_of_shared_ports_compares_the_targets(machine):
    force(machine.node, site("panel.corp.internal", "panel", route("/admin", allow="none")))
    shares = "the public service {} shares 127.0.0.1:3030 with the restricted service panel, so its clients reach /admin"
    with run_application(3030), run_application(3030, address="127.0.0.2"):
        machine.run("announce", "panel", 3031, "--to", "127.0.0.1:3030", "--wait-healthy=20s")
        warning = machine.run("announce", "twin", 3032, "--to", "127.0.0.1:3030", "--vhost", "twin.corp.internal").stderr
        assert shares.format("twin") in warning and "`hivemind withdraw twin 3032`" in warning
        assert shares.format("plain") in machine.run("announce", "plain", 3030, "--vhost", "plain.corp.internal").stderr
        report = machine.run("doctor", code=None).stdout
        assert shares.format("twin") in report and shares.format("plain") in report
        assert "service apart shares" not in machine.run("announce", "apart", 3033, "--to", "127.0.0.2:3030").stderr


def test_a_target_can_change_hands(machine):
    force(machine.node, site("store.corp.internal", "store"), site("vault.corp.internal", "vault", allow="none"))
    with run_application(3040):
        machine.run("announce", "store", 3041, "--to", "127.0.0.1:3040", "--wait-healthy=20s")
        machine.run("announce", "alias", 3040)  # waits until the node has listed the sockets
        machine.run("withdraw", "alias")
    with run_application(3040):
        for arguments in [3042, "--to", "127.0.0.1:3040"], [3040]:
            error = machine.run("announce", "vault", *arguments, code=1).stderr
            assert "port 3040 has changed hands: store is still" in error and "`hivemind withdraw store 3041`" in error
        machine.run("withdraw", "store")
        machine.run("announce", "vault", 3040)


def test_the_host_reserves_the_port_of_a_block(machine):
    machine.run("announce", "relayed", 3061, "--to", "127.0.0.1:3060")
    machine.publish("served", 3062, machine.create("served", {"index.html": "served"}))
    for service, reason in (({"name": "guest", "port": 3061}, "belongs to service relayed"), ({"name": "guest", "port": 3062}, "belongs to service served"),
                            ({"name": "served", "port": 3062, "tags": ["blue"]}, "Repeat --files"),
                            ({"name": "guest", "port": 3063, "tags": ["hivemind.files"]}, "belongs to a directory")):
        status, error = machine.call_api("POST", "/services", json.dumps(service))
        assert status == 403 and reason in error, service

    config = machine.node.file.read_text()
    machine.node.file.write_text(config + "services: [{name: guest, port: 3061}, {name: guest, port: 3064}]\n")
    machine.node.signal(signal.SIGHUP)
    conditions = until("the reload is published",
                       lambda: {one["addr"].rpartition(":")[2]: one["condition"] for one in machine.node.poll_json("services", "guest") or []})
    assert conditions["3061"] == "closed" != conditions["3064"] and machine.node.logged("port 3061 belongs to service relayed")
    assert "service guest on port 3061: port 3061 belongs to service relayed" in machine.run("reload", code=1).stderr
    machine.node.file.write_text(config)
    machine.run("reload")
