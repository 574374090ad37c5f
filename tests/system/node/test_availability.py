"""Commands, problems and metrics follow docs/explanation/availability.md."""

import contextlib
import http.server
import concurrent.futures
import json
import re
import threading
import urllib.error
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

    def refuse(self, command):
        """Runs a command that must fail and change nothing, and returns its error."""
        instances = self.node.json("services")
        done = self.node.cli(*command.split())
        assert done.returncode == 1 and self.node.json("services") == instances, done
        return done.stderr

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
    assert shop.change("split web v2=100 --force") == {SHOP: "site_unlisted"}
    assert shop.change(f"drain web {new} --force") == {"": "split_excludes", BETA: "drained"}
    assert BETA in shop.warnings and SHOP not in shop.warnings
    shop.expect_problems(("service_down", "critical", "web", "split_excludes"))
    shop.expect_alerts("web")
    metrics = shop.node.cli("metrics").stdout
    assert 'hivemind_service_down{service="web"} 1' in metrics and 'hivemind_services{state="up"} 1' in metrics
    assert shop.change("split web --clear") == {}
    shop.expect_alerts()
    assert shop.change(f"withdraw web {old}") == {"": "drained", SHOP: "no_instance"}


def test_a_split_takes_no_site_down_and_its_undo_command_works(shop):
    old, new = shop.ports
    shop.change(f"announce web {old} --vhost {SHOP} --tag v1")
    shop.change("split web v1=100")
    shop.change(f"announce web {new} --vhost {BETA} --tag v2")
    assert re.search(f"{SHOP} would become unavailable.*TAG=0.*--force", shop.refuse("split web v2=100"))
    assert shop.node.json("split")[0]["shares"] == {"v1": 100}

    undo = shop.node.json("split", "web", "v1=0", "v2=100")["undo"]
    assert shop.change(undo.removeprefix("hivemind ")) == {BETA: "site_unlisted"}


def test_a_preview_hides_no_outage_of_a_declared_site_or_route(shop):
    old, new = shop.ports
    preview = free_ports(1)[0]
    shop.change(f"announce web {old} --tag v1")
    shop.change(f"announce web {new} --tag v2")
    shop.change(f"announce web {preview} --tag v1 --vhost preview.test")
    apply(shop.node, site(SHOP, "web"), site(BETA, "front", route("/shop", "web")))
    assert shop.change("split web v1=100") == {}
    assert f"{SHOP} would become unavailable" in shop.refuse(f"withdraw web {old}")
    outages = {SHOP: "split_excludes", f"{BETA}/shop": "split_excludes"}
    assert shop.change(f"withdraw web {old} --force") == outages
    shop.expect_alerts(*outages)

    shop.change("split web --clear")
    shop.expect_alerts()
    assert f"{SHOP} and other sites or routes would become unavailable" in shop.refuse("split web v1=100")
    assert shop.change("split web v1=100 --force") == outages
    shop.change("split web --clear")
    assert f"{BETA}/shop" in shop.node.cli("split", "web", "v1=100", "--force").stdout

    shop.change("split web --clear")
    shop.change(f"withdraw web {new}")
    assert f"the route {BETA}/shop to service web is unavailable: no instance without --vhost is left" in shop.warnings
    shop.expect_alerts(*outages)
    report = " ".join(hivemind("doctor", "-c", shop.node.file).stdout.split())
    assert f"site {SHOP} is unavailable: no undrained instance of web serves it" in report, report


def test_commands_and_routes_refuse_an_outage_that_a_split_would_cause(shop):
    old, new = shop.ports
    shop.change(f"announce web {old} --tag v1")
    shop.change("split web v1=100")
    assert shop.change(f"announce web {new} --tag v3 --wait-healthy") == {}
    for command in f"drain web {old}", f"withdraw web {old}", f"announce web {old} --tag v2":
        assert re.search("the split v1=100 .*`hivemind split web --clear`.* --force", shop.refuse(command))
    retagged = {"name": "web", "port": old, "tags": ["v2"]}
    for request in ("POST", f"/services/web/drain?port={old}"), ("DELETE", f"/services/web/{old}"), ("POST", "/services", retagged):
        with pytest.raises(urllib.error.HTTPError) as refusal:
            shop.open(*request)
        assert refusal.value.code == 409 and "`force`" in json.load(refusal.value)["error"]
    assert shop.request("POST", f"/services/web/drain?port={old}&force=true") == {"": "split_excludes"}
    assert shop.change(f"drain web {old}") == shop.change("undrain web") == {}

    # Without the split, these outages would happen too.
    assert shop.change("drain web") == {"": "drained"} and "run `hivemind undrain web`" in shop.warnings
    shop.change("undrain web")
    assert shop.change(f"announce web {old} --tag v1 --tag more") == {}
    assert shop.request("POST", "/services", **retagged, force=True) == {"": "split_excludes"}
    assert shop.change(f"withdraw web {old}") == {}


def test_waiting_fails_while_the_split_excludes_all_healthy_instances(shop):
    port = shop.ports[0]
    shop.change(f"announce web {port} --tag v1 --wait-healthy")
    shop.change("split web v1=100")
    assert "`hivemind split web v1=100 TAG=0`" in shop.refuse(f"announce web {port} --tag v2")
    shop.change("withdraw web")
    for command in f"announce web {port} --tag v2", "undrain web", "undrain":
        done = shop.node.cli(*command.split(), "--wait-healthy")
        assert done.returncode == 1 and "web is unavailable, because the split v1=100" in done.stderr, done
    shop.change(f"announce web {port} --tag v2 --wait-healthy --force")
    shop.change("split web v2=100")
    shop.change("undrain web --wait-healthy")


def test_simultaneous_drains_do_not_all_succeed_in_an_outage_of_the_split(shop):
    ports = [*shop.ports, *free_ports(2)]
    shop.change(f"announce web {ports.pop()} --tag v2 --check none")
    for port in ports:
        shop.change(f"announce web {port} --tag v1 --check none")
    shop.change("split web v1=100")

    def drain_by_command(port):
        return shop.node.cli("drain", "web", str(port)).returncode == 0

    def drain_by_route(port):
        try:
            shop.open("POST", f"/services/web/drain?port={port}")
        except urllib.error.HTTPError as error:
            assert error.code == 409 and "the split v1=100" in json.load(error)["error"]
            return False
        return True

    for drain in [drain_by_command, drain_by_route] * 3:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            assert not all(list(pool.map(drain, ports)))
        shop.change("undrain web")


def test_the_drain_of_an_absent_instance_is_listed_and_can_end(shop):
    port = shop.ports[0]
    for name in "web", "api":
        shop.change(f"announce {name} {port} --ttl 1h")
        shop.change(f"drain {name}")
        shop.node.cli("announce", name, port, "--ttl", "1s")  # the instance can expire before the command has ended
    until("both have expired", lambda: not shop.node.json("services"))
    assert f"`hivemind undrain web {port}`" in shop.refuse("undrain")
    assert shop.node.cli("undrain", "web", str(shop.ports[1])).returncode == 3
    for command in "undrain web", "withdraw api", "undrain", f"announce web {port}", f"announce api {port}":
        shop.change(command)
    assert [one["condition"] for one in shop.node.json("services")] == ["healthy"] * 2


def test_a_split_protects_a_route_and_an_undeclared_site(shop):
    old, new = shop.ports
    shop.change(f"announce web {free_ports(1)[0]} --tag v1 --vhost preview.test")
    shop.change(f"announce web {old} --tag v1 --vhost {SHOP}")
    shop.change("split web v1=100")
    assert f"{SHOP} would become unavailable" in shop.refuse(f"announce web {old} --tag v2 --vhost {SHOP}")
    shop.change(f"announce web {old} --tag v1")
    shop.change(f"announce web {new} --tag v2")
    apply(shop.node, site(BETA, "front", route("/shop", "web")))
    assert f"{BETA}/shop would become unavailable" in shop.refuse(f"drain web {old}")


def test_a_split_refuses_no_drain_of_a_machine_and_no_change_without_a_quorum(shop):
    old, new = shop.ports
    service = f"{{name: web, port: {old}, tags: [v1]}}"
    host = shop.cluster.add("h1", free_ports(1)[0], "host, dns", f"join: [127.0.0.1:{shop.node.port}]\nservices: [{service}]\n"
                            f"dns: {{listen: '127.0.0.1:{free_ports(1)[0]}', zones: [{{name: corp.test}}]}}\n").start()
    until("the split is committed", lambda: shop.node.cli("split", "web", "v1=100").returncode == 0)
    shop.change(f"announce web {new} --tag v2")
    until("h1 lists the preview", lambda: len(host.json("services", "web") or ()) == 2)
    assert host.json("announce", "web", str(old))["losses"] == [], "the configuration keeps the tag"
    assert read_losses(host.cli("drain", "--format=json").stdout) == {"": "split_excludes"}
    assert host.cli("undrain").returncode == 0
    assert "--force" in host.cli("drain", "web").stderr
    shop.node.kill()
    assert "--force" not in host.cli("drain", "web", "--timeout=500ms").stderr
    assert f"web:{old}" in host.cli("status").stdout.partition("draining services")[2]


def test_a_failed_host_alerts_although_an_unlisted_instance_remains(shop):
    host = shop.cluster.add("h1", free_ports(1)[0], "host", f"join: [127.0.0.1:{shop.node.port}]\n").start()
    until("h1 is healthy", host.is_healthy)
    assert host.cli("announce", "web", str(shop.ports[0]), "--tag", "v1").returncode == 0
    shop.change(f"announce web {free_ports(1)[0]} --tag v1 --vhost preview.test")
    shop.change(f"announce web {shop.ports[1]} --tag v2 --vhost {SHOP}")
    shop.change("split web v1=100")
    host.kill()
    shop.expect_problems(("site_unavailable", "critical", SHOP, "host_failed"))
    shop.expect_alerts(SHOP)
    shop.change(f"announce web {shop.ports[1]} --tag v2 --vhost {SHOP} --vhost {BETA}")
    shop.expect_alerts(SHOP)  # the canary's new site has lost nothing
    done = hivemind("forget", "h1", env={"HIVEMIND_SOCKET": str(shop.node.socket), "PATH": f"{BUILD}/bin:/usr/bin:/bin"})
    assert done.returncode == 0, done
    shop.expect_alerts()


def test_undrain_keeps_the_drains_by_name(shop):
    good, broken = shop.ports
    advice = f"`hivemind undrain web {broken}`"
    for port in shop.ports:
        shop.change(f"announce web {port} --check /health")
    shop.change(f"drain web {broken}")
    assert advice in shop.refuse("undrain")
    shop.change("drain")
    shop.change(f"announce web {good} --check /health")
    assert "`hivemind undrain`" in shop.warnings
    assert shop.node.json("undrain", "--wait-healthy=20s")["status"] == "OK"
    assert {one["addr"].split(":")[1]: one["condition"] for one in shop.node.json("services")} == {str(good): "healthy", str(broken): "draining"}
    shop.change("drain")
    shop.change("undrain")
    assert advice in shop.warnings
    assert shop.node.cli("undrain", "web", "--all").returncode == 2
    shop.change("undrain --all --wait-healthy")
    assert {one["condition"] for one in shop.node.json("services")} == {"healthy"}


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
