"""Sites that only redirect: the key `redirect` of a site."""

import json
import signal
import subprocess

import pytest

import namespaces
import previous_release
from cluster import Cluster, free_ports, until
from secure import run_ok
from site_cluster import Sites, start_application
from site_file import apply, force, route, site, try_apply
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

OLD, WWW, CHAT, SHOP = (f"{label}.corp.internal" for label in ("old", "www.old", "chat", "shop"))
NEW, INVITATION = "https://new.example", "https://chat.example/join.html"
ADMIN, TEAM = "a" * 32, "b" * 32


def redirect(name, target, **keys):
    return {"name": name, "redirect": target, **keys}


def test_a_site_redirects_every_path_without_a_service():
    with Sites(tokens={ADMIN: "write", TEAM: f"write {CHAT}"}) as sites:
        control = sites.control
        done = try_apply(control, redirect(OLD, NEW, redirects=[WWW], response_headers={"X-Moved": "yes"}))
        assert done.returncode == 0 and "warning" not in done.stdout, done
        assert f"+ redirect to {NEW}\n" in done.stdout and "service" not in done.stdout, done
        assert sites.request_api("POST", "/sites", TEAM, {"sites": [redirect(CHAT, INVITATION)]})[0] == 200
        assert sites.request_api("POST", "/sites", TEAM, {"sites": [redirect(OLD, INVITATION)]})[0] == 403

        for proxy in sites.proxies:
            for path in "/", "/a%20b/?c=%2F", "/@evil.example":
                assert proxy.get(OLD, path) == f"308 {NEW}{path}"
            assert (proxy.headers["X-Moved"], proxy.headers["Cache-Control"]) == ("yes", "max-age=3600")
            assert proxy.get(OLD, "//evil.example/") == f"308 {NEW}/evil.example/"
            assert proxy.get(WWW, "/a") == f"308 http://{OLD}/a"
            assert [proxy.get(CHAT, path) for path in ("/", "/?a", "/b")] == [f"308 {INVITATION}{rest}" for rest in ("", "?a", "/b")]

        until("the name resolves", lambda: control.json("dns query", OLD)["records"])
        assert "source: virtual host that only redirects" in run_ok(control, "dns query", OLD, "--trace")
        assert f"redirect to {NEW} " in run_ok(control, "site list")
        listed = {entry["name"]: entry for entry in control.json("site list")}
        assert (listed[OLD]["service"], listed[OLD]["redirect"], listed[OLD]["allow"]) == ("", NEW, ["any"])
        (control.dir / "export.yaml").write_text(run_ok(control, "site export"))
        assert control.json("site apply", control.dir / "export.yaml")["unchanged"] == 2
        assert sites.request_api("POST", "/sites", ADMIN, sites.request_api("GET", "/sites/export", ADMIN)[1])[1]["unchanged"] == 2
        shown, = sites.request_api("GET", f"/ui/sites?site={OLD}", ADMIN)[1]["sites"]
        assert (shown["paths"][0]["redirect"], shown["paths"][0]["service"], shown["instances"]) == (NEW, "", {}), shown

        run_ok(control, "https on --zone corp.internal --private-ca --yes")
        (control.dir / "root.crt").write_text(until("the CA has a root", lambda: control.cli("https root").stdout))
        curl = ["curl", "-s", "--noproxy", "*", "--cacert", control.dir / "root.crt", "-o", "/dev/null", "-w", "%{redirect_url}",
                "--connect-to", f"::127.0.0.1:{sites.proxies[0].values['tls']}", f"https://{OLD}/a"]
        until("the site has a certificate", lambda: subprocess.run(curl, text=True, capture_output=True, check=False).stdout == f"{NEW}/a", 60)

        refusal = announce(sites.hosts[0], "shop", start_application("shop"), "--vhost", OLD, code=1)
        assert "is declared as a redirect" in refusal, refusal
        reports = [control.cli(command).stdout for command in ("events", "services", "doctor", "dns list")]
        assert not any("service -" in report for report in reports), reports
        assert OLD not in json.dumps(sites.request_api("GET", "/problems", ADMIN)[1])

        refused = try_apply(control, redirect(OLD, f"https://{CHAT}"), redirect(CHAT, f"https://{OLD}"))
        assert refused.returncode == 2 and "forever" in refused.stderr, refused
        refused = try_apply(control, site(OLD, "absent"))
        assert refused.returncode == 1 and "begins to return status 502" in refused.stderr, refused
        run_ok(control, "site delete", CHAT)
        sites.expect("404", CHAT)


def test_a_redirect_neither_lifts_restrictions_nor_takes_a_name_unasked():
    wildcard, preview = "*.apps.corp.internal", "pr1.apps.corp.internal"
    with Sites() as sites:
        control, host = sites.control, sites.hosts[0]
        control.file.write_text(control.text.replace("dns: {", f"dns: {{vhosts_allow: [corp.internal, '{wildcard}'], "))
        control.signal(signal.SIGHUP)
        until("the wildcard is allowed", lambda: try_apply(control, redirect(wildcard, NEW)).returncode == 0)
        announce(host, "shop", start_application("shop"))
        announce(host, "shop", start_application("preview"), "--vhost", preview, "--vhost", OLD)
        apply(control, site(SHOP, "shop", route("/admin", allow=["192.0.2.1"])))
        sites.expect(f"308 {NEW}/a", "other.apps.corp.internal", "/a")
        sites.expect("200 preview /", preview)
        sites.expect("403", preview, "/admin")

        refused = try_apply(control, redirect(OLD, NEW))
        assert refused.returncode == 1 and "to redirect the name instead, use --take-over" in refused.stderr, refused
        apply(control, redirect(OLD, NEW), options=["--take-over"])
        sites.expect(f"308 {NEW}/", OLD)

        refused = try_apply(control, redirect(SHOP, NEW))
        assert refused.returncode == 1 and "becomes a public redirect, and its allowlists end" in refused.stderr, refused
        force(control, redirect(SHOP, NEW))
        sites.expect(f"308 {NEW}/admin", SHOP, "/admin")


def test_a_zone_that_publishes_only_some_tags_has_the_redirect():
    with Sites() as sites:
        control = sites.control
        control.file.write_text(control.text.replace("{name: corp.internal}", "{name: corp.internal, show: {tags: [public]}}"))
        control.signal(signal.SIGHUP)
        until("the zone has the setting", lambda: control.json("dns query", OLD, "--trace").get("shown_tags"))
        apply(control, redirect(OLD, NEW), site(SHOP, "shop"))
        until("the name resolves", lambda: control.json("dns query", OLD)["records"])
        assert not control.json("dns query", SHOP)["records"]


@pytest.mark.full
@pytest.mark.parametrize("has_previous_control", [True, False])
def test_a_cluster_with_the_previous_release_refuses_the_key(has_previous_control):
    namespaces.enter()
    with Cluster() as cluster:
        first, second = free_ports(2)
        control = cluster.add("c1", first, "control", "control: {bootstrap: true}\n")
        host = cluster.add("h1", second, "host", f"join: ['127.0.0.1:{first}']\n")
        current = control.program
        control.program = host.program = previous_release.build() / "bin/hivemind"
        for node in control, host:
            until(f"{node.name} is ready", node.start().is_healthy)
        control.program = current
        if not has_previous_control:
            assert control.stop() == 0
            until("the upgraded node is ready", control.start().is_healthy, 60)
        refused = try_apply(control, redirect(OLD, NEW))
        assert refused.returncode == 1 and "upgrade" in refused.stderr, refused
        print(refused.stderr)
