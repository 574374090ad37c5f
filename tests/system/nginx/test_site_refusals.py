"""What `site apply` refuses in the commits of a pipeline, and what clients get afterward ("What commands refuse" in sites.md)."""

import json
import re

import pytest

from cluster import free_ports, until
from site_cluster import Sites, start_application
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

SHOP, STORE, WIKI = "shop.corp.internal", "store.corp.internal", "wiki.corp.internal"
VISITOR = {"X_Forwarded_For": "203.0.113.9"}
GUARD = "{prefix: /admin, allow: [private]}"


def site(name, service, *routes, allow="any", keys=""):
    return f"{{name: {name}, service: {service}, allow: {allow}, routes: [{', '.join(routes)}], {keys}}}"


class Pipeline(Sites):
    def offer(self, *services):
        for service in services:
            announce(self.hosts[0], service, start_application(service))

    def apply(self, *declarations, code=0):
        """Makes these sites the only sites, without --force. Returns the output of the command, followed by its errors."""
        path = self.cluster.dir / "sites.yaml"
        path.write_text(f"sites: [{', '.join(declarations)}]")
        done = self.control.cli("site apply", path, "--prune", "--yes")
        assert done.returncode == code, done
        return done.stdout + done.stderr

    def refuse(self, *declarations):
        """Returns the errors of a change that must be refused, and must change nothing."""
        before = self.control.cli("site export").stdout
        output = self.apply(*declarations, code=1)
        assert "--force" in output and self.control.cli("site export").stdout == before, output
        return "\n".join(re.findall("^error: .*", output, re.M))

    def await_instance(self, service, text):
        """Waits until the control node lists the service with this text."""
        until(f"{service} is {text}", lambda: text in self.control.cli("services", service).stdout)


def test_a_site_does_not_switch_to_a_service_that_takes_no_clients():
    with Pipeline() as pipeline:
        host = pipeline.hosts[0]
        pipeline.offer("blue", "green")
        pipeline.apply(site(SHOP, "green"), site(WIKI, "blue"))
        assert host.cli("drain", "blue").returncode == 0
        pipeline.await_instance("blue", "drain")

        assert "the instances of blue are drained or stopped" in pipeline.refuse(site(SHOP, "blue"), site(WIKI, "blue"))
        pipeline.expect("200 green /", SHOP)
        assert "the service bleu has no instance" in pipeline.refuse(site(SHOP, "green"), site(WIKI, "bleu"))
        assert "warning" not in pipeline.apply(site(SHOP, "green"), site(WIKI, "blue", keys="timeout: 9s"))
        assert host.cli("undrain", "blue").returncode == 0
        pipeline.expect("200 blue /", WIKI)

        host.cli("announce", "next", free_ports(1)[0], "--check", "/health")
        pipeline.await_instance("next", "unknown")
        switched = pipeline.apply(site(SHOP, "next"), site(WIKI, "blue"))
        assert f"warning: {SHOP}/ returns status 502: no instance of next has passed its health check yet" in switched, switched
        announce(pipeline.hosts[1], "next", start_application("next"))
        pipeline.expect("200 next /", SHOP)


def test_only_a_stated_key_opens_a_restricted_path():
    with Pipeline() as pipeline:
        pipeline.offer("shop", "api")
        pipeline.apply(site(SHOP, "shop", GUARD))
        pipeline.refuse(site(SHOP, "shop", GUARD.replace("admin", "admn")))
        opening, keeping = re.findall(r"this route: - (\{.*?\})", pipeline.refuse(site(SHOP, "shop")))
        assert pipeline.apply(site(SHOP, "shop", keeping)).startswith("0 changed")
        pipeline.expect("403", SHOP, "/admin", **VISITOR)
        assert f"warning: {SHOP}/admin (allow any) admits more clients" in pipeline.apply(site(SHOP, "shop", opening))
        pipeline.expect("200 shop /admin", SHOP, "/admin", **VISITOR)

        api, metrics = "{prefix: /api, service: api, strip: true}", "{prefix: /api/metrics, allow: [private]}"
        pipeline.apply(site(SHOP, "shop", api, metrics))
        assert f"{SHOP}/v2/metrics" in pipeline.refuse(site(SHOP, "shop", api.replace("/api", "/v2"), metrics))
        assert f"warning: {SHOP}/api/metrics" in pipeline.apply(site(SHOP, "shop"))
        pipeline.expect("200 shop /api", SHOP, "/api", **VISITOR)


def test_a_second_site_only_warns_of_covered_pages_and_sign_in_routes():
    with Pipeline() as pipeline:
        pipeline.offer("shop", "backoffice", "wiki", "sso")
        shop = site(SHOP, "shop", "{prefix: /admin, service: backoffice, allow: [private]}")
        pipeline.apply(shop)
        warning = re.search(rf"^warning: {STORE}/admin .* {SHOP}/admin .* this route: - (.*)$", pipeline.apply(shop, site(STORE, "shop")), re.M)
        assert "warning" not in pipeline.apply(shop, store := site(STORE, "shop", warning[1]))
        pipeline.expect("403", STORE, "/admin", **VISITOR)

        login = {"keys": "login: " + json.dumps({"service": "sso", "path": "/check", "sign_in": "/oauth2/start"})}
        sign_in, files = "{prefix: /oauth2, service: sso, login: none}", "files.corp.internal"
        others = shop, store, site(files, "files", sign_in, allow="[private]", **login)
        pipeline.apply(*others, site(WIKI, "wiki"))
        output = pipeline.apply(*others, site(WIKI, "wiki", sign_in, **login))
        assert f"warning: {WIKI}/oauth2" in output and "Restrict both" not in output, output
        pipeline.expect("401", WIKI, **VISITOR)
        pipeline.expect("200 sso /oauth2/start", WIKI, "/oauth2/start", **VISITOR)
        pipeline.expect("403", files, "/oauth2/start", **VISITOR)


def test_a_restricted_site_is_renamed_only_with_its_restrictions():
    with Pipeline() as pipeline:
        pipeline.offer("blue", "green", "wiki")
        docs = "docs.corp.internal"
        pipeline.apply(site(SHOP, "blue", GUARD), site(WIKI, "wiki", allow="[private]"))
        renamed_wiki = site(docs, "wiki", allow="[private]", keys=f"redirects: [{WIKI}]")
        errors = pipeline.refuse(site(STORE, "green", keys=f"redirects: [{SHOP}]"), renamed_wiki)
        [line] = re.findall(rf"give {STORE} this route: - (.*)", errors)
        assert WIKI not in errors, errors
        assert "warning" not in pipeline.apply(site(STORE, "green", line, keys=f"redirects: [{SHOP}]"), renamed_wiki)
        pipeline.expect(f"308 http://{docs}/", WIKI)
        pipeline.expect("200 wiki /", docs)
        for name, path in (WIKI, "/"), (docs, "/"), (STORE, "/admin"):
            pipeline.expect("403", name, path, **VISITOR)
