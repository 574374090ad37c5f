"""Tests of the nginx module in a real nginx. The module is built with a test node
(the line feeder in this directory) that takes routing tables as lines of text.

Everything runs on loopback, on free ports, with files in a directory of its own. The tests do not sleep
for fixed times: they repeat a check until it passes or its deadline is over."""

import concurrent.futures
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
import subprocess
import threading
import time

import pytest

from cluster import DEADLINE_S, free_ports, until
from nginx import (CONFIG, LINE_MODULE, Backend, Load, TlsServer, alive, endpoint, expect, node_pid, reload, start_backend,
                   temporary_nginx)
from nginx_program import NGINX, nginx_version
from paths import NGINX_BUILD, ROOT

pytestmark = [pytest.mark.plain, pytest.mark.privileged, pytest.mark.needs("nginx_module")]

STICKY = str(NGINX_BUILD / "tests/system/nginx/ngx_sticky.so")


def stop_and_check_log(nginx):
    nginx.stop()
    log = nginx.log()
    assert "the feeder says goodbye" in log
    for line in log.splitlines():
        if "exited on signal 9" in line or line in nginx.refused:
            continue  # caused by a test
        assert "[alert]" not in line and "[emerg]" not in line, line


@pytest.fixture(scope="module")
def ports():
    return [start_backend() for _ in range(4)]


@pytest.fixture
def stopped_nginx():
    with temporary_nginx(LINE_MODULE) as nginx:
        yield nginx


@pytest.fixture
def nginx(stopped_nginx, ports):
    """A running nginx that routes the service `web` and the site shop.example to the last backend."""
    stopped_nginx.start()
    expect(stopped_nginx.feed(endpoint(ports[3]), "vhost shop.example web"), "ok")
    until("the table is saved", (stopped_nginx.dir / "state" / "table").exists)
    yield stopped_nginx
    stop_and_check_log(stopped_nginx)


def test_invalid_directives_are_rejected(stopped_nginx):
    nginx = stopped_nginx
    block = "hivemind { key_file %(dir)s/key; listen 127.0.0.1:%(node)d; state %(dir)s/s; }\n"
    sticky = f"load_module {STICKY};" if nginx_version() < (1, 29, 6) else ""  # later versions have the real module
    head = "load_module %(module)s; " + sticky + "\npid %(dir)s/pid2;\nevents { }\n"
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
                       "sticky=", "sticky=a=b", "sticky=$name", "sticky=" + "x" * 64, "tag=", "tag=" + "x" * 64, "hash=", "hash=uri"]),
        *((block + http_head + f"upstream a {{ hivemind {first} sticky=srv; }}\nupstream b {{ hivemind service=y sticky=SRV; }}}}",
           'upstreams "a" and "b" would overwrite', 8) for first in ["service=x", "vhost=$host"]),
        (block + http_head + "upstream a {\nhivemind vhost=no_name..x;\n}}", "expected a domain name", 8),
        *[(block + http_head + "upstream a { keepalive 2;\nhivemind service=x;\n}}",
           'must come before "keepalive"', 8)] * (nginx_version() < (1, 29, 7)),  # later versions accept any order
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


def test_the_example_configuration_is_accepted(stopped_nginx):
    """nginx accepts conf.examples/nginx.conf, with the paths and ports replaced by those of this test."""
    nginx = stopped_nginx
    text = (ROOT / "conf.examples" / "nginx.conf").read_text()
    for original, here in [("modules/ngx_hivemind.so", LINE_MODULE), ("user www-data;", ""),
                           ("/etc/hivemind/cluster.key", f"{nginx.dir}/key"),
                           ("/etc/hivemind/nginx.token", f"{nginx.dir}/nginx.token"),
                           ("listen 9611", f"listen {nginx.node}"), ("listen 80", f"listen {nginx.http}"),
                           ("/var/lib/nginx/hivemind", f"{nginx.dir}/made/for/it"),
                           ("events {", f"pid {nginx.dir}/pid2; events {{")]:
        assert original in text, original
        text = text.replace(original, here)
    (nginx.dir / "key").chmod(0o440)  # as a secret in a container, where its group is root's
    (nginx.dir / "logs").mkdir(exist_ok=True)  # for the default log paths of an nginx that was built from source
    other = text.replace("vhost=$host", "service=other")
    for config, warned in (other, True), (other.replace("hivemind {", "hivemind { sites off;", 1), False), (text, False):
        (nginx.dir / "example.conf").write_text(config)
        run = subprocess.run([NGINX, "-t", "-p", nginx.dir, "-c", nginx.dir / "example.conf"],
                             stderr=subprocess.PIPE, text=True)
        expect(run.returncode, 0, run.stderr)
        expect("resolve to this nginx" in run.stderr, warned, run.stderr)
    expect("is group-readable" in run.stderr, (nginx.dir / "key").stat().st_gid != 0, run.stderr)


@pytest.mark.needs("root")
def test_a_state_directory_that_workers_cannot_enter_works(stopped_nginx):
    """The master process makes the state directory below a directory that the workers' user may not enter."""
    nginx = stopped_nginx
    (nginx.dir / "closed").mkdir(mode=0o700)
    nginx.write(CONFIG.replace("state %(state)s;", "state %(dir)s/closed/state;"))
    nginx.start()
    until("it is said", lambda: "cannot start the node" in nginx.log())
    nginx.stop()


def test_requests_are_routed_by_service_and_virtual_host(stopped_nginx, ports):
    nginx = stopped_nginx
    nginx.start()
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
    stop_and_check_log(nginx)


def tried(nginx, path):
    """Sends a request; returns its status, its body and how many endpoints refused the connection."""
    before = nginx.log().count("connect() failed")
    code, body = nginx.get(path)
    return code, body, nginx.log().count("connect() failed") - before


def test_a_proxy_loop_is_detected(nginx, ports):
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


def test_dead_endpoints_are_skipped(nginx, ports):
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


def test_requests_prefer_a_near_instance_unless_it_is_slow(nginx):
    """The 810 km between the instances weigh as much as 16 ms, which a busy machine can add to any response.
    An instance without a response yet has the response time of the other instance, so only the distance counts."""
    locations = "59.33,18.06", "52.52,13.4"

    def start_instances():
        ports = [start_backend() for _ in locations]
        expect(nginx.feed(*(f"{endpoint(port)} {location}" for port, location in zip(ports, locations))), "ok")
        return ports

    ports = start_instances()
    code, body = nginx.get("/status?client=52.5%2C13.4")
    (upstream,) = json.loads(body)["upstreams"]
    near, far = sorted(upstream["instances"], key=lambda one: -one["score"])
    expect((code, upstream["name"], near["address"]), (200, "routed", f"127.0.0.1:{ports[1]}"))
    assert near["distance_km"] < 5 and 800 < far["distance_km"] < 820, body
    expect(nginx.get("/status?client=moon")[0], 400)

    for _ in range(5):
        ports = start_instances()
        slowest_s = dict.fromkeys(ports, 0)  # as the client sees it, which is an upper bound for nginx's figure
        for port, location in [*zip(ports, locations)] * 3:
            start = time.monotonic()
            code, body = nginx.get("/routed", place=location)
            assert code == 200 and (body == str(port) or slowest_s[port] > 0.01), f"{body} is far, and {port} is fast: {slowest_s}"
            slowest_s[int(body)] = max(slowest_s[int(body)], time.monotonic() - start)

    ports = start_instances()
    expect(nginx.get("/routed", place=locations[1]), (200, str(ports[1])))
    slow = f"/routed/slow/{ports[0]}"
    expect(nginx.get(slow, place=locations[0]), (200, str(ports[0])))
    until("it is avoided", lambda: nginx.get(slow, place=locations[0]) == (200, str(ports[1])))


def test_failures_on_keepalive_connections_are_retried(nginx, ports):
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


def test_a_request_is_sent_at_most_three_times(nginx):
    port = start_backend()
    expect(nginx.feed(endpoint(port)), "ok")

    def fill_keepalive_cache():
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            expect(set(pool.map(nginx.get, [f"/bad/slow/{port}"] * 16)), {(200, str(port))})

    fill_keepalive_cache()
    expect(nginx.get(f"/bad/stale/{port}"), (200, str(port)), "stale connections cost no request")
    fill_keepalive_cache()
    expect(nginx.get(f"/bad/drop/{port}")[0], 502)
    assert 1 <= Backend.drops.count(f"/bad/drop/{port}") <= 3


def test_the_last_backend_error_is_passed_to_the_client(nginx):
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


def test_few_requests_wait_for_unresponsive_endpoints(nginx, ports):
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


def test_backend_tls_sessions_are_reused(nginx, ports):
    server = TlsServer(nginx.dir)
    port = server.server_address[1]
    expect(nginx.feed(endpoint(port)), "ok")
    for _ in range(10):
        expect(nginx.get("/tls"), (200, str(port)))
    assert server.resumed >= 8, f"{server.resumed} of 10 sessions were used again, by two workers"
    for name in ["one.example", "two.example"] * 8:
        expect(nginx.get("/named", name), (200, name), "no kept connection of another site")
    server.shutdown()


def test_table_changes_under_load_fail_no_request(nginx, ports):
    nginx.feed(*map(endpoint, ports), "vhost shop.example web")
    with Load(nginx, "/", "shop.example") as load:
        for i in range(200):
            some = [port for j, port in enumerate(ports) if (i >> j) & 1] or ports
            expect(nginx.feed(*map(endpoint, some), "vhost shop.example web"), "ok")
        load.more()
    nginx.feed(endpoint(ports[3]), "vhost shop.example web")
    for _ in range(20):
        expect(nginx.get("/app"), (200, str(ports[3])), "at once after the change")


def test_a_configuration_test_leaves_the_table_unchanged(nginx):
    table = nginx.dir / "state" / "table"
    before = table.stat().st_ino, table.read_bytes()
    expect(subprocess.run(nginx.command("-t"), stderr=subprocess.DEVNULL).returncode, 0)
    assert (table.stat().st_ino, table.read_bytes()) == before


def test_the_table_grows_to_20000_endpoints(nginx, ports):
    many = [f"endpoint many 10.0.{i >> 8}.{i & 255}:80 1 passing h" for i in range(20000)]
    expect(nginx.feed(*many, endpoint(ports[0])), "ok")
    expect(nginx.get("/app"), (200, str(ports[0])))
    expect(max(len(s["endpoints"]) for s in nginx.status()["services"]), 20000)


def test_a_killed_node_is_restarted_without_failed_requests(nginx, ports):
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


def test_reloads_keep_serving_with_the_same_or_a_new_state_directory(nginx, ports):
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


def test_a_bare_port_listens_on_ipv4_and_ipv6(nginx):
    """`listen PORT` without an address listens on IPv4 and IPv6."""
    before = nginx.node
    nginx.node, = free_ports(1)
    reload(nginx, CONFIG.replace("include more*.conf", f"listen {nginx.node}"))
    until("IPv4", nginx.echo)
    until("IPv6", lambda: nginx.echo("::1"))
    nginx.node = before
    reload(nginx)


def test_routing_survives_damage_to_the_state_files(nginx, ports):
    """Routing goes on whatever happens to the files in the state directory, before and after a reload."""
    state, table = nginx.dir / "state", nginx.dir / "state" / "table"

    def replaced(make):
        def fault():
            if table.is_dir():
                table.rmdir()
            table.unlink(missing_ok=True)
            make()
        return fault

    def happens(fault):
        try:
            fault()
        except OSError as error:  # the node writes just then
            assert error.errno in (errno.EEXIST, errno.ENOENT, errno.ENOTEMPTY), error
            return False
        return True

    nginx.feed(endpoint(ports[0]), "vhost shop.example web")
    with Load(nginx, "/", "shop.example") as load:
        for fault in [lambda: os.truncate(table, 0), lambda: table.write_bytes(b"x" * 10000),
                         replaced(table.mkdir), replaced(lambda: os.mkfifo(table)),
                         replaced(lambda: table.symlink_to("/etc/passwd")),
                         lambda: shutil.rmtree(state)]:
            until("it happens", lambda fault=fault: happens(fault))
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


def check_refused_reloads(nginx):
    """A reload with a wrong configuration logs the error, and nginx goes on with the old configuration."""
    (nginx.dir / "key").rename(nginx.dir / "gone")
    taken = socket.create_server(("127.0.0.1", 0))
    cases = [CONFIG, CONFIG.replace("%(state)s", "%(dir)s/key/state"),
             CONFIG.replace("node.sock", "x" * 120),
             CONFIG.replace("include more*.conf", f"listen 127.0.0.1:{taken.getsockname()[1]}")]
    with Load(nginx, "/", "shop.example") as load:
        for config in cases:
            old, message_count = node_pid(nginx), nginx.log().count("[emerg]")
            nginx.write(config)
            os.kill(nginx.masters[-1], signal.SIGHUP)
            until("it is refused", lambda message_count=message_count: nginx.log().count("[emerg]") > message_count)
            load.more()
            expect(node_pid(nginx), old)
            if not (nginx.dir / "key").exists():
                (nginx.dir / "gone").rename(nginx.dir / "key")
    taken.close()
    reload(nginx)
    expected = [line for line in nginx.log().splitlines() if "[emerg]" in line]
    nginx.refused.update(expected)


def test_refused_reloads_keep_the_old_configuration_serving(nginx):
    check_refused_reloads(nginx)


def memory_holds(pid, secret):
    """Whether readable memory of a process holds these bytes."""
    with open(f"/proc/{pid}/mem", "rb") as memory:
        for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
            location, permissions = line.split()[:2]
            start, end = (int(x, 16) for x in location.split("-"))
            with contextlib.suppress(OSError, ValueError):  # not every mapping can be read
                for at in range(start, end if permissions.startswith("r") else start, 1 << 20):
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


def check_key_is_wiped(nginx):
    until("the node holds the key, which needs it", lambda: node_holds_key(nginx))
    (found,) = until("the workers stay while they are looked at", lambda: holders(nginx))
    assert not found, f"workers {found} hold the key"


@pytest.mark.needs("ptrace")
@pytest.mark.plain_nginx  # the test would read the sanitizer's shadow memory of 16 TiB
def test_key_is_wiped(nginx):
    """The workers have no copy of the key, neither after the first start nor after successful and refused reloads."""
    check_key_is_wiped(nginx)
    reload(nginx)
    check_refused_reloads(nginx)
    check_key_is_wiped(nginx)


def test_a_binary_upgrade_fails_no_request(nginx, ports):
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
    nginx.stop()
    nginx.start()
    expect(nginx.get("/app"), (200, str(ports[3])), "before anyone feeds")
    expect(nginx.get("/", "new.example")[0], 502, "a virtual host may have come meanwhile")


def test_nginx_stops_cleanly(nginx):
    stop_and_check_log(nginx)
