"""Commands, problems and metrics follow docs/explanation/availability.md."""

import contextlib
import http.server
import json
import re
import threading
import urllib.request

import pytest
from cluster import BUILD, Cluster, free_ports, hivemind, until
from site_file import apply, route, site

SHOP, BETA = "shop.test", "beta.test"
TOKEN = "0123456789abcdef" * 2


def read_losses(report):
    return {loss["site"] + loss.get("path", ""): loss["cause"] for loss in json.loads(report)["losses"]}


class Backend(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(self.server.status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Shop:
    """A control node with the HTTP API, and two backends for the service `web`."""

    def __init__(self, stack):
        self.cluster = stack.enter_context(Cluster())
        port, self.api = free_ports(2)
        tokens = self.cluster.dir / "api.tokens"
        tokens.touch(0o600)
        tokens.write_text(f"{TOKEN} announce\n")
        self.node = self.cluster.add("c1", port, "control, http, host",
                                     f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{self.api}', tokens: {tokens}}}\n").start()
        until("the control node is healthy", self.node.is_healthy)
        self.backends = [stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Backend)) for _ in range(2)]
        self.ports = [backend.server_port for backend in self.backends]
        for backend in self.backends:
            backend.status = 200
            threading.Thread(target=backend.serve_forever, args=(0.02,), daemon=True).start()
            stack.callback(backend.shutdown)

    def add_host(self):
        """Adds a host with the first backend, which serves SHOP."""
        service = f"{{name: web, port: {self.ports[0]}, vhosts: [{SHOP}], check: {{http: /, interval: 200ms}}}}"
        host = self.cluster.add("h1", free_ports(1)[0], "host", f"join: [127.0.0.1:{self.node.port}]\nservices: [{service}]\n").start()
        until("its instance passes", lambda: any(one["host"] == "h1" and one["served"] for one in self.node.json("services")))
        return host

    def change(self, command, code=0):
        """Runs a command, and returns its losses as {site: cause}."""
        done = self.node.cli(*command.split(), "--format", "json")
        assert done.returncode == code, done
        self.warnings = done.stderr
        return read_losses(done.stdout)

    def open(self, method, path, body=None):
        request = urllib.request.Request(f"http://127.0.0.1:{self.api}{path}", json.dumps(body).encode() if body else None,
                                         {"Authorization": f"Bearer {TOKEN}"}, method=method)
        return urllib.request.urlopen(request, timeout=30)

    def request(self, method, path, **body):
        """Like change(), for the HTTP API."""
        with self.open(method, path, body) as reply:
            return read_losses(reply.read())

    def expect_problems(self, *wanted):
        def read_problems():
            with self.open("GET", "/problems") as reply:
                return [(one["kind"], one["severity"], one["subject"], one["cause"]) for one in json.load(reply)
                        if one["kind"] in ("service_down", "site_unavailable", "route_broken")]
        until(f"the problems are {wanted}", lambda: read_problems() == list(wanted), 60)

    def expect_alerts(self, *wanted):
        """Waits until the metrics report exactly these services and sites."""
        def read_alerts():
            return set(re.findall(r'^hivemind_(?:service_down|site_unavailable)\{.*"(.+)"\} 1', self.node.cli("metrics").stdout, re.M))
        until(f"the alerts are {wanted}", lambda: read_alerts() == set(wanted))


@pytest.fixture
def shop():
    with contextlib.ExitStack() as stack:
        yield Shop(stack)


def test_status_reports_a_claim_that_begins_to_wait(shop):
    apply(shop.node, site(SHOP, "web", allow="private"))
    assert shop.change(f"announce web {shop.ports[0]} --vhost {SHOP} --internal") == {}
    assert shop.node.cli("site delete", SHOP, "--force").returncode == 0
    until("status has the reason", lambda: f"{SHOP} has no IP allowlist" in shop.node.cli("status").stdout)


def test_commands_name_their_losses_under_a_split(shop):
    old, new = shop.ports
    assert shop.change(f"announce web {old} --vhost {SHOP} --tag v1") == {}
    assert shop.change("split web v1=100") == {}
    assert shop.change(f"announce web {new} --vhost {BETA} --tag v2") == {}
    shop.expect_problems(("site_unavailable", "warning", BETA, "site_unlisted"))
    assert shop.change("split web v2=100") == {SHOP: "site_unlisted"}
    assert shop.change(f"drain web {new}") == {"": "split_excludes", BETA: "drained"}
    assert BETA in shop.warnings and SHOP not in shop.warnings
    shop.expect_problems(("service_down", "critical", "web", "split_excludes"))
    shop.expect_alerts("web")
    metrics = shop.node.cli("metrics").stdout
    assert 'hivemind_service_down{service="web"} 1' in metrics and 'hivemind_services{state="up"} 1' in metrics
    assert shop.change("split web --clear") == {}
    shop.expect_alerts()
    assert shop.change(f"withdraw web {old}") == {"": "drained", SHOP: "no_instance"}


def test_a_preview_hides_no_outage_of_a_declared_site_or_route(shop):
    old, new = shop.ports
    preview = free_ports(1)[0]
    shop.change(f"announce web {old} --tag v1")
    shop.change(f"announce web {new} --tag v2")
    shop.change(f"announce web {preview} --tag v1 --vhost preview.test")
    apply(shop.node, site(SHOP, "web"), site(BETA, "front", route("/shop", "web")))
    assert shop.change("split web v1=100") == {}
    outages = {SHOP: "split_excludes", f"{BETA}/shop": "split_excludes"}
    assert shop.change(f"withdraw web {old}") == outages
    shop.expect_alerts(*outages)

    shop.change("split web --clear")
    shop.expect_alerts()
    assert shop.change("split web v1=100") == outages
    shop.change("split web --clear")
    assert f"{BETA}/shop" in shop.node.cli("split", "web", "v1=100").stdout

    shop.change("split web --clear")
    shop.change(f"withdraw web {new}")
    assert f"the route {BETA}/shop to service web is unavailable: no instance without --vhost is left" in shop.warnings
    shop.expect_alerts(*outages)
    report = " ".join(hivemind("doctor", "-c", shop.node.file).stdout.split())
    assert f"site {SHOP} is unavailable: no undrained instance of web serves it" in report, report


def test_wait_healthy_fails_only_for_its_own_outage(shop):
    old, new = shop.ports
    shop.change(f"announce web {old} --tag v1")
    shop.change("split web v1=100")
    assert shop.change(f"announce web {old} --tag v2 --wait-healthy=1s", 1) == {"": "split_excludes"}
    assert shop.change(f"announce web {new} --tag v3 --wait-healthy") == {}


def test_one_site_fails_while_another_works(shop):
    host = shop.add_host()
    shop.change(f"announce web {shop.ports[1]} --vhost {BETA}")
    shop.backends[0].status = 500
    shop.expect_problems(("site_unavailable", "critical", SHOP, "unhealthy"))
    shop.expect_alerts(SHOP)
    assert f'hivemind_site_unavailable{{service="web",site="{SHOP}"}} 1' in shop.node.cli("metrics").stdout
    failing = host.json("services", "web")[1]
    assert [failing[key] for key in ("served", "condition", "rank", "availability")] == [True, "failing", "last_resort", "available"]
    assert failing["sites"] == [{"site": SHOP, "availability": "unavailable", "cause": "unhealthy"}]
    assert shop.change("drain") == {"": "unhealthy", BETA: "drained"}
    shop.expect_alerts("web")
    shop.change("undrain")
    host.kill()
    shop.expect_problems(("site_unavailable", "critical", SHOP, "host_failed"))
    done = hivemind("forget", "h1", env={"HIVEMIND_SOCKET": str(shop.node.socket), "PATH": f"{BUILD}/bin:/usr/bin:/bin"})
    assert done.returncode == 0, done
    shop.expect_problems()
    shop.expect_alerts()


def test_doctor_names_the_check_that_delays_an_undrain(shop):
    host = shop.add_host()
    assert host.cli("drain").returncode == 0
    shop.backends[0].status = 503
    assert host.cli("undrain", "--timeout", "1s").returncode == 1
    report = hivemind("doctor", "-c", host.file).stdout
    assert "503" in report.partition("was undrained")[2] and "hivemind undrain" not in report, report


def test_a_route_to_a_drained_service_is_a_warning(shop):
    shop.change(f"announce front {shop.ports[0]}")
    shop.change(f"announce web {shop.ports[1]}")
    apply(shop.node, site(BETA, "front", route("/shop", "web")))
    assert shop.change("drain web") == {"": "drained", f"{BETA}/shop": "drained"}
    shop.expect_problems(("route_broken", "warning", "front", "drained"))


def test_a_new_check_does_not_release_an_undrained_instance(shop):
    announce = f"announce web {shop.ports[0]} --check"
    shop.change(f"{announce} /health --wait-healthy")
    shop.change("drain web")
    shop.backends[0].status = 503
    assert shop.node.cli("undrain", "web", "--timeout", "1s").returncode == 1
    shop.node.cli(*announce.split(), "/ready", "--timeout", "1s")
    until("the instance waits", lambda: shop.node.json("services")[0]["condition"] == "waiting")
    shop.backends[0].status = 200
    until("the new check releases the instance", lambda: shop.node.json("services")[0]["condition"] == "healthy")


def test_draining_the_last_resort_is_a_loss(shop):
    shop.change(f"announce web {shop.ports[0]} --vhost {SHOP} --check /health")
    shop.backends[0].status = 503
    shop.expect_problems(("service_down", "critical", "web", "unhealthy"))
    assert shop.change("drain web") == {"": "drained", SHOP: "drained"}
    assert shop.change("withdraw web") == {}


def test_the_http_api_reports_losses(shop):
    apply(shop.node, site(BETA, "web", route("/api", "api")))
    assert shop.request("POST", "/services", name="web", port=shop.ports[0], vhosts=[SHOP, BETA]) == {}
    assert shop.request("POST", "/services", name="api", port=shop.ports[1]) == {}
    assert shop.request("POST", "/services/api/drain") == {"": "drained", f"{BETA}/api": "drained"}
    assert shop.request("POST", "/services/api/undrain") == {}
    assert shop.request("POST", "/services", name="web", port=shop.ports[0]) == {SHOP: "no_instance"}
    assert shop.request("DELETE", "/services/web") == {"": "no_instance", BETA: "no_instance"}
