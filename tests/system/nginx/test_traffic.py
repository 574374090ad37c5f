"""Traffic figures, the problem and the events `service_errors`, and $hivemind_reason."""

import concurrent.futures
import contextlib
import json
import re
import socket
import socketserver

import pytest

from cluster import free_ports, until
from nginx_program import nginx_version
from paths import ROOT
from site_cluster import start_application
from site_file import apply, route, site
from stalling_backend import StallingBackend
from traffic_cluster import TrafficCluster, follow_errors, send_request

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

SHOP = "shop.example"


def start_canary(cluster, proxies):
    """Sends 60 requests to each nginx while version v2 fails, and returns the number of errors."""
    cluster.run("announce", "Shop", proxies[0].good, "--vhost", SHOP, "--tag", "v1")
    cluster.run("announce", "Shop", proxies[0].bad, "--vhost", SHOP, "--tag", "v2")
    cluster.run("split", "shop", "v1=50", "v2=50")
    return [proxy.get(SHOP)[0] for proxy in proxies * 60].count(500)


def test_a_failing_canary_is_reported():
    with TrafficCluster() as cluster:
        cluster.run("announce", "idle", free_ports(1)[0])
        assert "the cluster has no nginx node" in cluster.run("traffic")
        assert cluster.get("/traffic/idle")["requests_per_second"] is None
        first, second = proxies = [cluster.add_proxy(name) for name in ("n1", "n2")]
        errors = start_canary(cluster, proxies)
        assert "v1=50 v2=50" in cluster.run("events", "--service", "Shop")
        assert "v1=50 v2=50" not in cluster.run("events", "--service", "idle")
        first.get(SHOP, "/absent")
        first.get(SHOP, "/named?service=invented")
        first.get(SHOP, "/?tag=invented")

        def list_counts():
            return [(one["service"], one["requests"], one["errors"], one["unserved"]) for one in cluster.get("/traffic")["services"]]

        until("all requests are counted", lambda: list_counts() == [("shop", 120, errors, 0), ("absent", 1, 1, 1)])
        assert cluster.get("/traffic/absent")["mean_response_ms"] is None
        assert cluster.get("/traffic?limit=1")["omitted"] == 1
        metrics = first.get(SHOP, "/status", {"Accept": "text/plain"})[1]
        assert 'service_requests_total{service="shop"} 60' in metrics and 'service_unserved_total{service="(other)"} 1' in metrics
        assert "service invented not found" in cluster.control.cli("traffic", "invented").stderr

        second.reload()
        second.wait_until_ready()
        report = cluster.control.json("traffic", "SHOP")
        assert report["requests"] == 120 and 0 < report["requests_per_second"] <= 12, report
        assert [(one["tag"], one["requests"], one["errors"]) for one in report["versions"]] == [("v1", 120 - errors, 0), ("v2", errors, errors)]
        assert re.search(rf"NOTE\nc1 +127.0.0.1:{first.bad} +v2 +\S+ +100% .* failing\n", cluster.run("traffic", "shop"))

        # A plain host learns of the problem, but only a node with the role http gets the figures.
        title, api = "service shop returns errors in version v2", free_ports(1)[0]
        host = cluster.add_node("h1", "host")
        cluster.add_node("h2", "host, http", f"http: {{listen: '127.0.0.1:{api}'}}\n")
        assert "role control, dns or http" in host.cli("traffic").stderr and send_request(api, "/traffic", {})[0] == 200
        assert [one["title"] for one in cluster.get("/problems") if one["kind"] == "service_errors"] == [title]
        assert title in host.cli("doctor").stdout
        event, = until("the alert begins", follow_errors(cluster, host)[1])
        assert (event["kind"], event["summary"], event["versions"]) == ("service_errors", title, ["v2"])

        with second.paused():
            until("the silent nginx is named", lambda: re.search(r"1 of 2 nginx.*incomplete: n2 (is unreachable|has failed)", cluster.run("traffic"), re.S))
            assert not cluster.get("/traffic")["complete"]


def test_retries_do_not_hide_a_broken_instance():
    with TrafficCluster() as cluster:
        proxy = cluster.add_proxy("n1", "access_log off; proxy_next_upstream error http_500;")
        for name, port in (("busy", proxy.good), ("mail", proxy.good), ("mail", proxy.bad)):
            cluster.run("announce", name, port)
        assert {proxy.get(SHOP, f"/named?service={name}")[0] for name in ["busy", "busy", "mail"] * 30} == {200}
        until("the service is first", lambda: re.search(r"NOTE\nmail +\S+ +0% .* errors on 1 instance\nbusy .* ms *\n", cluster.run("traffic")))
        assert cluster.get("/traffic/mail")["instances_with_errors"] == 1
        assert "service_errors" not in [one["kind"] for one in cluster.get("/problems")]


def test_errors_without_an_error_status_are_counted():
    with TrafficCluster() as cluster, concurrent.futures.ThreadPoolExecutor(24) as pool:
        grpc, = free_ports(1)
        proxy = cluster.add_proxy("n1", f"""access_log off;
            server {{ listen 127.0.0.1:{grpc} http2; default_type application/grpc;
                      add_header grpc-status $arg_header; add_trailer grpc-status $arg_trailer; return 200 x; }}""")
        backend = StallingBackend(cluster, "backend")

        def send(service, path, patience_s=30):
            with socket.create_connection(("127.0.0.1", proxy.port), patience_s) as client, contextlib.suppress(socket.timeout):
                client.sendall(f"GET /named{path}?service={service} HTTP/1.0\r\nHost: x\r\n\r\n".encode())
                while client.recv(4096):
                    pass

        backend.running.set()
        for service in ("cut", "events", "hung", "poll", "impatient"):
            cluster.run("announce", service, backend.port, "--tag", "v2")
            send(service, "/item/1")
        cluster.run("split", "hung", "v2=100")
        backend.running.clear()
        requests = [("cut", "/cut"), ("events", "/events"), ("poll", "/poll", 2), ("impatient", "/item/1", 0.3)]
        list(pool.map(lambda request: send(*request), requests + [("hung", f"/item/{i}", 2) for i in range(10)]))
        cluster.run("announce", "orders", grpc, "--vhost", SHOP)
        for status in ("header=13", "trailer=14", "trailer=0", "header=5"):
            assert proxy.get(SHOP, f"/grpc?{status}")[0] == 200

        until("the errors are counted", lambda: {one["service"]: one["errors"] for one in cluster.get("/traffic")["services"]}
              == {"cut": 1, "events": 0, "hung": 10, "poll": 0, "impatient": 0, "orders": 2})
        assert [one["title"] for one in cluster.get("/problems") if one["kind"] == "service_errors"] == ["service hung returns errors in version v2"]
        metrics = proxy.get(SHOP, "/status", {"Accept": "text/plain"})[1]
        assert set(re.findall(r"^hivemind_nginx\w+errors_total\S+ (\d+)", metrics, re.M)) == {"0"}


def test_a_timeout_in_the_body_is_an_error_only_if_the_length_is_known():
    """A response without a length may be a stream, which ends with an idle timeout."""
    with TrafficCluster() as cluster:
        port, = free_ports(1)
        cluster.add_proxy("n1", f"""access_log off;
            server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://named; proxy_read_timeout 2s; }} }}""")
        backend = StallingBackend(cluster, "backend")
        for service in "unframed", "begun":
            cluster.run("announce", service, backend.port, "--check", "none")
            with socket.create_connection(("127.0.0.1", port), 30) as client:
                client.sendall(f"GET /{service}?service={service} HTTP/1.0\r\n\r\n".encode())
                while client.recv(4096):
                    pass
        until("the requests are counted", lambda: {one["service"]: (one["requests"], one["errors"]) for one in cluster.get("/traffic")["services"]}
              == {"unframed": (1, 0), "begun": (1, 1)})


def test_requests_without_a_working_instance_send_no_error_alert():
    with TrafficCluster() as cluster:
        proxy = cluster.add_proxy("n1")
        for service, port in (("drained", proxy.good), ("dead", free_ports(1)[0]), ("broken", proxy.bad)):
            cluster.run("announce", service, port, "--vhost", f"{service}.{SHOP}")
        cluster.run("drain", "drained")
        for service, status in (("drained", 502), ("dead", 502), ("broken", 500)):
            assert {proxy.get(f"{service}.{SHOP}")[0] for _ in range(20)} == {status}
        until("all requests are counted", lambda: {one["service"]: (one["errors"], one["unserved"]) for one in cluster.get("/traffic")["services"]}
              == {"drained": (20, 20), "dead": (20, 20), "broken": (20, 0)})
        list_events = follow_errors(cluster, cluster.control)[1]
        until("the alert is sent", lambda: "broken" in [event["service"] for event in list_events()])
        assert len(list_events()) == 1


def test_healthy_instances_that_accept_no_connection_alert():
    """One instance refuses connections. The other instance hangs with a full backlog, and its clients give up first."""
    with TrafficCluster() as cluster, socket.create_server(("127.0.0.1", 0), backlog=0) as hung, \
            socket.create_connection(hung.getsockname()):
        proxy = cluster.add_proxy("n1")
        ports = {"refused": free_ports(1)[0], "hung": hung.getsockname()[1]}
        for service, port in ports.items():
            cluster.run("announce", service, port, "--check", "none")
        list_events = follow_errors(cluster, cluster.control)[1]

        def send_requests():
            with contextlib.ExitStack() as stack:
                for service in list(ports) * 5:
                    client = stack.enter_context(socket.create_connection(("127.0.0.1", proxy.port), 1.1))
                    client.sendall(f"GET /named?service={service} HTTP/1.0\r\nHost: x\r\n\r\n".encode())
                with contextlib.suppress(socket.timeout):
                    client.recv(1)

        until("both alerts are sent", lambda: send_requests() or {event["service"] for event in list_events()} == set(ports), 90)


def test_errors_that_precede_an_outage_send_no_second_alert():
    with TrafficCluster() as cluster:
        proxy = cluster.add_proxy("n1")
        with socket.create_server(("", 0)) as health:
            cluster.run("announce", "dying", proxy.bad, "--check", f"tcp:{health.getsockname()[1]}", "--wait-healthy")
            cluster.run("announce", "lasting", proxy.bad)
            assert {proxy.get(SHOP, f"/named?service={name}")[0] for name in ["dying", "lasting"] * 20} == {500}
        until("the check fails", lambda: cluster.control.json("services", "dying")[0]["condition"] == "failing")
        list_events = follow_errors(cluster, cluster.control, "problem_started,service_errors")[1]
        until("two alerts are sent", lambda: len(list_events()) >= 2, 60)
        assert [(event["kind"], event["service"]) for event in list_events()] == [("problem_started", "dying"), ("service_errors", "lasting")]


@pytest.mark.full
def test_the_loss_of_the_last_nginx_sends_one_alert():
    with TrafficCluster() as cluster:
        proxy = cluster.add_proxy("n1")
        cluster.add_node("h1", "host", f"services: [{{name: nginx-sites, port: {proxy.port}, check: {{tcp: true, interval: 200ms}}}}]\n")
        until("the check passes", lambda: [one["condition"] for one in cluster.control.json("services")] == ["healthy"])
        list_events = follow_errors(cluster, cluster.control, "problem_started")[1]
        proxy.stop()
        until("both symptoms are listed", lambda: {"role_down", "service_down"} <= {one["kind"] for one in cluster.get("/problems")}, 60)
        until("the alert is sent", list_events, 60)
        cluster.run("announce", "probe", "9", "--check", "tcp")
        until("a later alert is sent", lambda: list_events()[-1].get("service") == "probe", 60)
        assert [event["id"] for event in list_events()] == ["role_down:nginx", "service_down:probe"]


def test_readers_of_many_services_wait_for_their_turn():
    with TrafficCluster() as cluster, concurrent.futures.ThreadPoolExecutor(12) as pool:
        names = [f"s{i}" for i in range(12)]
        for name, port in zip(names, free_ports(len(names))):
            cluster.run("announce", name, port)
        assert list(pool.map(lambda name: cluster.get(f"/traffic/{name}")["service"], names)) == names


@pytest.mark.full
def test_traffic_is_reported_at_the_limit_of_splits():
    with TrafficCluster() as cluster, concurrent.futures.ThreadPoolExecutor(4) as pool:
        names, port = [f"s{i}" for i in range(1024)], free_ports(1)[0]
        cluster.add_node("h1", "host", "services:\n" + "".join(f"  - {{name: {name}, port: {port}, tags: [v1, v2], check: {{none: true}}}}\n" for name in names))
        cluster.run("announce", "extra", cluster.api, "--tag", "v1")
        until("the services are committed", lambda: cluster.control.cli("split", names[-1], "v1=100").returncode == 0)
        list(pool.map(lambda name: cluster.run("split", name, "v1=100"), names))
        refusal = cluster.control.cli("split", "extra", "v1=100").stderr
        assert "at most 1024" in refusal and "--clear" in refusal and "quorum" not in refusal, refusal
        assert len(cluster.get("/splits")) == 1024
        cluster.run("split", "s0", "v2=100")
        cluster.run("split", "s0", "--clear")
        cluster.run("split", "extra", "v1=100")


@pytest.mark.full
@pytest.mark.slow
def test_alert_survives_restarts_and_ends():
    with TrafficCluster() as cluster:
        proxy = cluster.add_proxy("n1")
        start_canary(cluster, [proxy])
        process, list_events = follow_errors(cluster, cluster.control)
        state = cluster.control.dir / "state"
        until("the alert is saved", lambda: list_events() and "shop" in json.loads(state.read_text()).get("failing", {}))
        process.kill()
        proxy.stop()
        proxy.start()
        until("nginx is starting", lambda: cluster.get("/traffic")["nginx"][0]["state"] == "starting")
        follow_errors(cluster, cluster.control)
        until("the alert ends", lambda: len(list_events()) == 2, 30)
        assert cluster.get("/traffic")["complete"], "missing figures must not end an alert"

        start_canary(cluster, [proxy])
        until("the errors leave the window", lambda: len(list_events()) == 4, 100)
        assert [event["kind"] for event in list_events()] == ["service_errors", "service_errors_cleared"] * 2


class Radio(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.recv(4096)
        self.request.sendall(b"ICY 200 OK\r\n\r\n")


class Substitute(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.recv(4096)
        self.request.sendall(b"HTTP/1.0 200 OK\r\nHivemind-Substitute: /index.html\r\n\r\nsecret")


LOGS = """log_format reasons ' $status service=$hivemind_service backend=$upstream_addr reason=$hivemind_reason';
    access_log /var/log/nginx/hivemind.log reasons; hivemind_request_log /var/log/nginx/requests.log;"""


def test_error_reasons_appear_in_the_documented_log_format():
    manual = (ROOT / "docs/how-to/troubleshooting.md").read_text()
    with TrafficCluster() as cluster:
        proxy = cluster.add_proxy("n1", LOGS)
        log, seen = proxy.dir / "hivemind.log", set()

        def expect(status, reason, service, host, path="/", headers=None, client=None, body=None):
            start = log.stat().st_size
            assert (proxy.get_for(client, host) if client else proxy.get(host, path, headers, body)[0]) == status, reason
            line = until("the request is logged", lambda: log.read_text()[start:]).splitlines()[0]
            assert re.search(rf" {status} service={service} backend=.* reason={reason}$", line), line
            seen.add(reason)
            return line

        apply(cluster.control, site("admin.example", "admin", allow=["10.0.0.0/8"]),
              site(SHOP, "shop", route("/admin", "admin", allow=["10.0.0.0/8"]), route("/grpc", "dead", strip=True),
                   route("/named/admin", allow=["10.0.0.0/8"])))
        cluster.run("announce", "admin", proxy.good)
        cluster.run("announce", "dead", free_ports(1)[0])
        cluster.run("announce", "loop", proxy.port)
        cluster.run("announce", "shop", proxy.good, "--vhost", SHOP, "--tag", "v1")
        cluster.run("split", "shop", "v1=100")
        cluster.run("announce", "shop", proxy.bad, "--vhost", "new.example", "--tag", "v2")
        assert f"backend=127.0.0.1:{proxy.good} " in expect(200, "-", "shop", SHOP)
        expect(500, "-", "shop", "new.example", "/?tag=v2")
        expect(404, "-", "-", "other.example", "/gone")
        expect(400, "invalid_path", "-", SHOP, "/a/../b")
        if nginx_version() < (1, 29, 4):
            expect(400, "invalid_host", "-", f"{SHOP}:@admin.example")
        else:  # nginx rejects such a port itself
            expect(400, "-", "-", f"{SHOP}:@admin.example")
            seen.add("invalid_host")
        expect(400, "too_many_hosts", "-", SHOP, "/", {"X-Forwarded-Host": ",".join(["other.example"] * 17)})
        expect(403, "site_allowlist", "-", "admin.example")
        apply(cluster.control, site("denied.example", "denied", deny=["127.0.0.0/8"]))
        expect(403, "site_denylist", "-", "denied.example")
        expect(403, "route_allowlist", "-", SHOP, "/admin")
        expect(403, "route_suffix", "-", SHOP, "/admin.json")
        cluster.run("announce", "photos", proxy.good, "--vhost", "photos.home.arpa")
        expect(403, "private_name", "-", "photos.home.arpa", client="203.0.113.9")
        expect(404, "unknown_site", "-", "other.example")
        expect(200, "no_instance", "absent", SHOP, "/absent")
        expect(502, "split_excludes", "shop", "new.example")
        expect(502, "unknown_tag", "shop", SHOP, "/?tag=v3")
        expect(502, "instances_failed", "dead", SHOP, "/named?service=dead")
        expect(502, "service_allowlist", "admin", SHOP, "/named?service=admin")
        expect(403, "guarded_name", "-", "new.example", "/admin")
        expect(502, "guarded_upstream", "shop", "other.example", "/named/admin?service=shop")
        expect(502, "strip_unsupported", "-", SHOP, "/grpc")
        expect(502, "request_loop", "loop", SHOP, "/named?service=loop")
        until("denials and previews are not errors", lambda: {one["service"]: one["errors"] for one in cluster.get("/traffic")["services"]}
              == {"shop": 1, "absent": 1, "dead": 1, "loop": 5})

        logins = [route(f"/{status}", login={"service": "sso", "path": f"/{status}"}) for status in (403, 500)]
        cluster.run("announce", "sso", proxy.bad)
        cluster.run("announce", "wiki", proxy.good)
        apply(cluster.control, site("wiki.example", "wiki", *logins, route("/small", max_body_size="1K", login="none"),
                                    route("/large", max_body_size=0, login="none"),
                                    login={"service": "sso", "path": "/401"}), options=["--force"])
        expect(401, "login_required", "-", "wiki.example")
        expect(403, "login_denied", "-", "wiki.example", "/403")
        expect(502, "login_failed", "-", "wiki.example", "/500")
        expect(502, "login_skipped", "wiki", SHOP, "/by-name?vhost=wiki.example")
        expect(413, "body_too_large", "-", "wiki.example", "/small", {"Content-Length": "2000"})
        expect(413, "disk_full", "-", "wiki.example", "/large", {"Content-Length": str(1 << 60)}, body=bytes(1 << 16))  # nginx 1.18 decides at the first full buffer
        cluster.run("announce", "radio", start_application("radio", handler=Radio))
        expect(502, "no_status_line", "radio", SHOP, "/named?service=radio")
        cluster.run("announce", "pages", start_application("pages", handler=Substitute))
        apply(cluster.control, site("pages.example", "pages", route("/index.html", allow="none")))
        expect(404, "restricted_file", "pages", "pages.example")
        with socket.create_server(("127.0.0.1", 0)) as silent:
            cluster.run("announce", "slow", silent.getsockname()[1])
            expect(504, "timeout", "slow", SHOP, "/impatient?service=slow")
        cluster.run("pause", "wiki")
        expect(503, "paused", "wiki", "wiki.example")
        expect(502, "paused", "wiki", SHOP, "/named?service=wiki")
        cluster.control.kill()
        proxy.stop()
        proxy.start()
        until("nginx has started", lambda: proxy.cli("status").stdout)
        expect(502, "not_ready", "-", "other.example")
        proxy.stop()
        logged = {json.loads(line)["reason"] for line in (proxy.dir / "requests.log").read_text().splitlines()}
        assert logged - {None} | {"-", "invalid_host"} == seen

    codes = set(re.findall(r'\{"(\w+)", NGX_HTTP', (ROOT / "ngx_hivemind/http/request/reasons.c").read_text()))
    assert seen - {"-"} == codes == set(re.findall(r"^\| `(\w+)` \| \d{3}", manual, re.M))
