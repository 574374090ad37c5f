"""After an upgrade from the previous release, `doctor` names everything that a safe default has closed. Its remedies also work
in the previous release."""

import contextlib
import http.client
import http.server
import json
import subprocess
import threading
import urllib.request

import pytest

import dnsquery
import namespaces
from cluster import BUILD, DEADLINE_S, free_ports, until
from secure import run_ok
from upgrade_cluster import SETTLE_S, ZONE, Backend, UpgradeCluster

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.slow, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

OUTSIDER, VISITOR = "198.51.100.9", "203.0.113.5"
BLOG, SHOP, PHOTOS = f"blog.{ZONE}", "shop.example.com", f"photos.{ZONE}"
FORWARDED_REQUESTS = 20  # the notice begins after this many
SITES = f"""sites:
  - {{name: {BLOG}, service: blog, allow: any, routes: [{{prefix: /api, allow: [private]}}]}}
  - {{name: admin.{ZONE}, service: shop, allow: [private]}}
"""


class ClientEcho(Backend):
    def do_GET(self):
        self.path = self.headers.get("X-Forwarded-For", "")
        super().do_GET()


def fetch(cluster, name, path="/", **headers):
    """Returns the status and the body that a client on the Internet gets."""
    connection = http.client.HTTPConnection(cluster.controls[0].address, cluster.http_port, DEADLINE_S, (OUTSIDER, 0))
    with contextlib.closing(connection), contextlib.suppress(ConnectionError):
        connection.request("GET", path, headers={"Host": name, **headers})
        response = connection.getresponse()
        return response.status, response.read().decode()
    return None, ""


def list_closed(cluster):
    """Returns the rule and the site of the notice for each kind of request that no longer works."""
    reply = dnsquery.lookup((cluster.controls[0].address, cluster.dns_port), BLOG, dnsquery.A, source=OUTSIDER)
    works = {
        ("route_suffix", BLOG): fetch(cluster, BLOG, "/api.js", Referer=f"http://{BLOG}/")[0] == 200,
        ("guarded_name", SHOP): fetch(cluster, SHOP)[0] == 200,
        ("private_name", PHOTOS): fetch(cluster, PHOTOS)[0] == 200,
        ("private_zones", ZONE): reply and reply[1],
        ("forwarding_headers", BLOG): all([VISITOR in fetch(cluster, BLOG, **{"X-Forwarded-For": VISITOR})[1] for _ in range(FORWARDED_REQUESTS)]),
    }
    return {notice for notice, is_working in works.items() if not is_working}


def apply_sites(node, text):
    (node.dir / "sites.yaml").write_text(text)
    run_ok(node, "site apply", node.dir / "sites.yaml")


def list_notices(node):
    return {(notice["rule"], notice["site"]): notice for notice in node.json("doctor")["notices"]}


def test_doctor_names_what_an_upgrade_closes():
    namespaces.enter()
    subprocess.run(["ip", "addr", "replace", OUTSIDER, "dev", "lo"], check=True)
    with UpgradeCluster() as cluster:
        (node,), (port,) = cluster.add_controls(1, "control, dns, nginx"), free_ports(1)
        proxy = cluster.proxies[node]
        node.file.write_text(node.text.replace("vhosts_allow: [", "vhosts_allow: [example.com, "))
        cluster.start_all()
        run_ok(node, "upgrade hold")
        blog = cluster.cleanup.enter_context(http.server.ThreadingHTTPServer((node.address, port), ClientEcho))
        blog.application = "blog"
        threading.Thread(target=blog.serve_forever, daemon=True).start()
        cluster.cleanup.callback(blog.shutdown)
        run_ok(node, "announce", "blog", port)
        run_ok(node, "announce", "shop", cluster.start_application("shop", node.address), "--vhost", SHOP, "--vhost", f"admin.{ZONE}")
        run_ok(node, "announce", "photos", cluster.start_application("photos", node.address), "--vhost", PHOTOS)
        apply_sites(node, SITES)
        until("everything works", lambda: not list_closed(cluster), SETTLE_S)

        for daemon in node, proxy:
            daemon.stop()
            cluster.start_build(daemon, BUILD)
        until("a closed name needs no request", lambda: ("guarded_name", SHOP) in list_notices(node), SETTLE_S)
        closed = list_closed(cluster)
        assert len(closed) == 5, closed
        until(f"doctor names {closed}", lambda: list_closed(cluster) == list_notices(node).keys() == closed, SETTLE_S)
        notices = list_notices(node)

        # Without a control node, the previous release has only the table that this release has saved.
        for daemon in proxy, node:
            daemon.stop()
        proxy.program = cluster.old_build / "bin" / "hivemind"
        proxy.start()
        until("the previous release serves the saved table", lambda: fetch(cluster, SHOP) == (200, "shop /"), SETTLE_S)
        assert [fetch(cluster, *request)[0] for request in ((BLOG, "/api"), (f"admin.{ZONE}", "/"), (PHOTOS, "/"))] == [403, 403, 200]

        cluster.start_build(node, cluster.old_build)
        remedies = [notices[rule, name]["template"].replace("NAME", name).replace("SERVICE", service)
                    for rule, name, service in (("guarded_name", SHOP, "shop"), ("private_name", PHOTOS, "photos"))]
        apply_sites(node, SITES + "".join(f"  - {remedy}\n" for remedy in remedies))
        for daemon in node, proxy:
            daemon.stop()
            cluster.start_build(daemon, BUILD)
        assert fetch(cluster, SHOP)[0] == fetch(cluster, PHOTOS)[0] == 200


def test_the_commands_that_state_guards_name_an_nginx_that_does_not_enforce_them():
    namespaces.enter()
    with UpgradeCluster() as cluster:
        (node,) = cluster.add_controls(1, "control, dns, nginx")
        proxy = cluster.proxies[node]
        api = f"127.0.0.1:{free_ports(1)[0]}"
        web_ui = cluster.add_machine("ui", "host, http", f"http: {{listen: '{api}'}}")
        cluster.start_all()
        run_ok(node, "upgrade hold")
        for daemon in node, web_ui:
            daemon.stop()
            cluster.start_build(daemon, BUILD)
        port, file = cluster.start_application("blog", node.address), node.dir / "sites.yaml"
        warning = f"nginx nodes that run an older release do not enforce guards: {proxy.name}."

        def list_warnings(routes):
            file.write_text(f"sites: [{{name: {BLOG}, service: blog, allow: any, routes: [{routes}]}}]")
            results = [node.cli(*command) for command in (("site apply", file), ("announce", "blog", port, "--vhost", f"pr1.{ZONE}"), ("site list",))]
            assert all(done.returncode == 0 for done in results), results
            return [(done.stdout + done.stderr).count(warning) for done in results]

        def get_json(path):
            with urllib.request.urlopen(f"http://{api}/{path}") as response:
                return json.load(response)

        def list_warned_names():
            lists = json.loads(node.cli("site list --format json").stdout), get_json("sites"), get_json("ui/sites")["sites"]
            return [[site["name"] for site in sites if site["guard_warning"].startswith(warning)] for sites in lists]

        assert list_warnings("") == [0, 0, 1], "the list also says that the private name refuses public peers"
        assert list_warnings("{prefix: /admin, allow: [private]}") == [1, 1, 1]
        assert list_warned_names() == [[f"pr1.{ZONE}"]] * 3
        assert [one["detail"] for one in get_json("problems") if one["kind"] == "older_release"] == [proxy.name]
        proxy.stop()
        cluster.start_build(proxy, BUILD)
        until("the cluster knows the new release", lambda: warning not in node.cli("site list").stderr, SETTLE_S)
        assert list_warnings("{prefix: /admin, allow: [10.0.0.1]}") == [0, 0, 0]
        assert list_warned_names() == [[]] * 3
