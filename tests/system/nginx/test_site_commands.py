"""`hivemind site` and its HTTP routes, in a cluster with two nginx instances."""

import itertools
import json
import re
import subprocess
import textwrap
import urllib.error
import urllib.request

import pytest

from cluster import HIVEMIND, free_ports, hivemind
from paths import ROOT
from site_cluster import Sites, start_application
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

SHOP, WWW, WIKI = "shop.corp.internal", "www.shop.corp.internal", "wiki.corp.internal"
DB = "db.corp.internal"
EXAMPLE = (ROOT / "conf.examples" / "sites.yaml").read_text()
VISITOR = {"X_Forwarded_For": "203.0.113.9"}
ADMIN_TOKEN, TEAM_TOKEN, READ_TOKEN = "a" * 32, "b" * 32, "c" * 32


def run_site(sites, verb, *arguments, code=0):
    """Returns the output of the command, followed by its errors."""
    done = sites.control.cli(f"site {verb}", *arguments)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def apply_text(sites, text, *options, code=0):
    path = sites.cluster.dir / "sites.yaml"
    path.write_text(text)
    return run_site(sites, "apply", path, *options, code=code)


def list_sources(sites):
    return {site["name"]: site["source"] for site in json.loads(run_site(sites, "list", "--format", "json"))}


def call_api(sites, token, method, path, body=None):
    request = urllib.request.Request(f"http://127.0.0.1:{sites.api}{path}", body and json.dumps(body).encode(),
                                     {"Authorization": f"Bearer {token}"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=30) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


@pytest.mark.parametrize("old, new, error", [
    ("    allow: any\n", "", r":4:\d+: this entry of 'sites' needs the key 'allow'"),
    ("allow: [private]}", "alow: [private]}", r":10:\d+: unknown key 'alow'"),
    ("allow: [private]}", "allow: []}", r":10:\d+: allow is empty"),
    ("allow: [private]}", "allow: }", r":10:\d+: allow is empty"),
    (", service: admin, allow: [private]", "", r":10:\d+: .*a route needs `service` or `allow`"),
    ("service: admin, allow: [private]", "allow: any", r":10:\d+: .*also state its `service`"),
    ("service: admin,", "service: api, strip: true,", r":10:\d+: /api and /admin both have `strip`"),
    ("203.0.113.7", "203.0.113.7/24", r":14:22: allow: '203.0.113.7/24' is not a network"),
    ("203.0.113.7", "0.0.0.0/0", r":14:22: allow: '0.0.0.0/0' admits every IPv4 client; write `allow: any`"),
    ("203.0.113.7", "'::/0'", r":14:22: allow: '::/0' admits every IPv6 client; write `allow: any`"),
    ("203.0.113.7", "any", r":14:22: allow: 'any' is not a network"),
    ("prefix: /admin", "prefix: /api", r":10:\d+: prefix: another route"),
    (f"name: {WIKI}", f"name: {WWW.upper()}", r":12:\d+: .* already declared in .*sites.yaml:7"),
    (EXAMPLE, "", "the key 'sites' is missing"),
    (EXAMPLE, "sites:\n", "the key 'sites' has no value"),
], ids=itertools.count())
def test_an_invalid_file_is_reported_with_its_line(tmp_path, old, new, error):
    """The command reports the line before it contacts a node."""
    (tmp_path / "sites.yaml").write_text(EXAMPLE.replace(old, new))
    done = hivemind("site", "apply", tmp_path / "sites.yaml", "--socket", tmp_path / "none")
    assert done.returncode != 0 and re.search(error, done.stderr) and "nothing was changed" in done.stderr, done


def test_the_schema_lists_the_required_fields():
    schema = json.loads(hivemind("site", "schema").stdout)
    site = schema["properties"]["sites"]["allOf"][0]["anyOf"][0]["items"]
    assert site["required"] == ["name"]
    assert site["allOf"] == [{"oneOf": [{"required": ["service"]}, {"required": ["redirect"]}]}]
    assert schema["properties"]["sites"]["allOf"][1]["items"] == {"dependentRequired": {"service": ["allow"]}}
    assert '"required": ["prefix"]' in json.dumps(site["properties"]["routes"])


def test_file_from_standard_input_is_checked(tmp_path):
    done = subprocess.run([HIVEMIND, "site", "apply", "-", "--socket", tmp_path / "none"], input=EXAMPLE.replace("any", "every"),
                          capture_output=True, text=True, check=False)
    assert 0 < done.returncode < 126 and "<stdin>:6:" in done.stderr, done


@pytest.mark.namespaces("net")
def test_apply_and_delete_work_as_documented():
    page = (ROOT / "docs" / "how-to" / "declared-sites.md").read_text().replace("home.arpa", "corp.internal")
    shop = textwrap.dedent(re.search(r"```yaml\n(.*?) *```", page, re.S)[1])
    printed, listed = (textwrap.dedent(re.search(rf"\$ hivemind site {command}\n(.*?\n)\n", page, re.S)[1])
                       for command in ("apply sites.yaml", "list"))
    with Sites() as sites:
        assert f"warning: {SHOP}/api returns status 502: the service api has no" in apply_text(sites, shop, "--dry-run")
        assert not list_sources(sites)
        for name in "shop", "api", "admin":
            announce(sites.hosts[0], name, start_application(name))
        assert apply_text(sites, shop) == printed
        for proxy in sites.proxies:
            assert [proxy.get(SHOP, path, **VISITOR) for path in ("/", "/api/x", "/admin")] == ["200 shop /", "200 api /x", "403"]
        assert apply_text(sites, shop).startswith("0 changed, 1 unchanged")
        assert "unknown key 'exclusive'" in apply_text(sites, shop + "    exclusive: [shop]\n", code=2)

        announce(sites.hosts[1], "blog", start_application("blog"), "--vhost", "blog.corp.internal")
        assert run_site(sites, "list").split() == listed.split()
        exported = run_site(sites, "export")
        assert '{prefix: "/api", service: api, strip: true}' in exported and "blog" not in exported, exported
        for text in exported, run_site(sites, "export", "--format", "json"):
            assert apply_text(sites, text).startswith("0 changed")

        opened = apply_text(sites, shop.replace("[private]", "any"), "--dry-run")
        assert f"warning: {SHOP}/admin (allow any) admits more clients than before (allow private)" in opened, opened
        assert "warning" not in apply_text(sites, shop.replace("[private]", "[10.0.0.0/8]"), "--dry-run")
        hook = f"sites: [{{name: {WIKI}, service: api, allow: private, routes: [{{prefix: /hook, service: api, allow: any}}]}}]"
        assert f"warning: {WIKI}/hook admits only the clients of the site's allowlist" in apply_text(sites, hook, "--dry-run")
        assert "--take-over" in apply_text(sites, shop.replace(WWW, "api.corp.internal"), code=1)
        assert "under `dns:`" in apply_text(sites, shop.replace(WWW, "shop.example"), code=1)

        renamed = shop.replace(f"name: {SHOP}", "name: store.corp.internal").replace(WWW, SHOP)
        assert "with --prune" in apply_text(sites, renamed, code=1)
        apply_text(sites, renamed, "--prune", "--yes")
        sites.expect("308 http://store.corp.internal/", SHOP)
        apply_text(sites, shop, "--prune", "--force", "--yes")

        # A refused site keeps the whole file from being committed.
        announce(sites.hosts[1], "forum", start_application("forum"), "--vhost", WIKI)
        refused = apply_text(sites, EXAMPLE.replace("[private]}", "any}"), code=1)
        assert "sites.yaml:12: " in refused and "--take-over" in refused, refused
        announce(sites.hosts[1], "wiki", start_application("wiki"))
        assert "1 changed, 1 unchanged" in apply_text(sites, EXAMPLE, "--take-over")
        assert sites.hosts[1].cli("withdraw", "forum").returncode == 0
        assert sites.hosts[1].cli("site delete", WIKI, "--force").returncode != 0, "a host cannot change sites"

        assert f"error: the site {WIKI} is deleted" in apply_text(sites, shop, "--prune", "--yes", code=1)
        assert "--force" in run_site(sites, "delete", WIKI, code=1)
        assert "canceled" in apply_text(sites, shop, "--prune", "--force", code=1)
        assert list_sources(sites)[WIKI] == "declared"
        assert f"warning: the site {WIKI} is deleted" in apply_text(sites, shop, "--prune", "--force", "--yes")
        sites.expect("404", WIKI, **VISITOR)
        run_site(sites, "delete", WIKI, code=3)
        run_site(sites, "delete", "blog.corp.internal", code=3)
        assert f"redirect of the site {SHOP}" in run_site(sites, "delete", WWW, code=1)


@pytest.mark.namespaces("net")
def test_refusals_print_a_fix_that_works():
    store, api = "store.corp.internal", "api.corp.internal"
    guard = "{prefix: /admin, allow: [private]}"
    with Sites() as sites:
        host, shop_port, api_port = sites.hosts[0], start_application("shop"), start_application("api")

        def apply_sites(*declarations, options=(), code=0):
            return apply_text(sites, "sites:\n" + "".join(f"  - {{{one}}}\n" for one in declarations), *options, code=code)

        # An instance lists a restricted and an undeclared name.
        announce(host, "shop", shop_port, "--vhost", SHOP, "--vhost", WWW)
        shop = f"name: {SHOP}, service: shop, allow: any, routes: [{guard}]"
        assert "reaches the same pages" not in apply_sites(shop)

        renamed = f"name: {store}, service: shop, allow: any, redirects: [{SHOP}], routes: [{guard}]"
        for options in ["--dry-run"], ["--yes"]:
            assert f"error: {SHOP}/ redirects to {store}" in apply_sites(renamed, options=["--prune", *options], code=1)
        assert f"error: {SHOP}/ loses its last instance" in apply_sites(shop.replace("service: shop", "service: sohp"), code=1)
        sites.expect("200 shop /", SHOP)
        announce(host, "shop", shop_port)
        assert "redirects to" not in apply_sites(renamed, options=["--prune", "--dry-run"])

        second = f"name: {store}, service: shop, allow: any"
        line = re.search(rf"^error: {store}/admin .* this route: - (.*)$", apply_sites(second, code=1), re.M)[1]
        assert store not in list_sources(sites)
        assert "warning" not in apply_sites(f"{second}, routes: [{line}]")
        sites.expect("403", store, "/admin", **VISITOR)

        # An API with its own name is the target of a route.
        announce(host, "api", api_port, "--vhost", api)
        routed = shop.replace(guard, guard + ", {prefix: /api, service: api}")
        assert f"such as {api}, as a site with `service: api`" in apply_sites(routed)
        apply_sites(routed, f"name: {api}, service: api, allow: any")
        announce(host, "api", api_port)
        sites.expect("200 api /api", SHOP, "/api")

        assert "warning: " in apply_sites(routed.replace("service: api", "service: apx"), options=["--force"])
        events = sites.control.cli("events").stdout
        assert "for service shop, allow any; /admin allow private" in events and "- route /api -> api; + route /api -> apx" in events, events


@pytest.mark.namespaces("net")
def test_list_shows_the_clients_that_nginx_admits():
    routes = [{"prefix": "/v1", "service": "api", "allow": ["127.0.0.1", "10.1.0.1", "10.2.0.1"]},
              {"prefix": "/v1/admin", "allow": ["127.0.0.1", "10.1.0.1", "10.3.0.1"]},
              {"prefix": "/v1/admin/help", "allow": "any"}, {"prefix": "/v1/files", "service": "files"}]
    with Sites() as sites:
        for name in "api", "files":
            announce(sites.hosts[0], name, start_application(name))
        apply_text(sites, json.dumps({"sites": [{"name": SHOP, "service": "shop", "allow": "any", "routes": routes}]}))
        rows = {row.split()[0]: row.split()[-1] for row in run_site(sites, "list").splitlines()}
        listed = json.loads(run_site(sites, "list", "--format", "json"))[0]["routes"]
        assert [rows[SHOP + route["prefix"]] for route in listed] == [",".join(route["clients"]) for route in listed]
        for route, client in itertools.product(listed, ["10.1.0.1", "10.2.0.1", "10.3.0.1"]):
            is_listed = any(network.startswith(client) for network in route["clients"])
            is_denied = sites.proxies[0].get(SHOP, route["prefix"], X_Forwarded_For=client) == "403"
            assert is_listed != is_denied, (route, client)


@pytest.mark.namespaces("net")
def test_hidden_records_and_hidden_sites_cause_warnings():
    def declare(name):
        return apply_text(sites, json.dumps({"sites": [{"name": name, "service": "shop", "allow": "any"}]}))

    with Sites() as sites:
        announce(sites.hosts[0], "shop", start_application("shop"))
        assert sites.control.cli("dns add", "corp.internal", "files", "1h", "A", "192.0.2.7").returncode == 0
        assert "files.corp.internal has a static A record" in declare("files.corp.internal")
        for proxy in sites.proxies:
            listen = f"listen 127.0.0.1:{proxy.values['http']};"
            proxy.reload_with({"conf.d/old.conf": f"server {{ {listen} server_name {WIKI}; return 301 https://$host; }}\n"
                                                  f"server {{ {listen} server_name {WWW}; location / {{ proxy_pass http://hivemind_sites; }} }}\n"
                                                  f"server {{ listen 127.0.0.1:{free_ports(1)[0]}; server_name {DB}; root /srv; }}\n"
                                                  f"server {{ {listen} server_name {SHOP}; root /srv; }}\n"})
        for name in WIKI, WWW, DB:
            assert "warning" not in declare(name)
        assert f"old.conf:4 hides the declared site {SHOP}" in declare(SHOP)


@pytest.mark.namespaces("net")
def test_the_http_api_applies_sites_within_the_token_scope():
    shop = {"name": SHOP, "service": "shop", "allow": "any"}
    wiki = {"name": WIKI, "service": "wiki", "allow": ["private"], "routes": [{"prefix": "/x", "allow": "none"}]}
    with Sites(tokens={ADMIN_TOKEN: "write", TEAM_TOKEN: f"write shop {SHOP} {WIKI} {DB}", READ_TOKEN: "read"}) as sites:
        def post(token, *declared, **options):
            return call_api(sites, token, "POST", "/sites", {"sites": list(declared), **options})

        assert post(READ_TOKEN, shop)[0] == 403
        assert post(ADMIN_TOKEN, {**shop, "allow": "everyone"})[0] == 400
        assert call_api(sites, ADMIN_TOKEN, "POST", "/sites?prune=true")[0] == 400
        status, report = post(ADMIN_TOKEN, wiki)
        assert (status, report["applied"], report["changes"][0]["action"]) == (200, 2, "create"), report
        for foreign in ({"name": WWW}, {"service": "wiki"}, {"redirects": [WWW]}, {"name": WIKI},
                        {"routes": [{"prefix": "/wiki", "service": "wiki", "allow": "any"}]}):
            assert post(TEAM_TOKEN, {**shop, **foreign}, take_over=True)[0] == 403, foreign
        assert call_api(sites, TEAM_TOKEN, "DELETE", f"/sites/{WIKI}?force=true")[0] == 403
        announce(sites.hosts[0], "db", 5432)
        assert post(TEAM_TOKEN, {**shop, "name": DB}, take_over=True)[0] == 409
        assert post(ADMIN_TOKEN, {**shop, "name": DB}, take_over=True, dry_run=True)[0] == 200
        assert post(TEAM_TOKEN, shop, prune=True, force=True)[0] == 200
        assert [site["name"] for site in call_api(sites, READ_TOKEN, "GET", "/sites")[1]] == [SHOP, WIKI]
        assert post(ADMIN_TOKEN, *call_api(sites, READ_TOKEN, "GET", "/sites/export")[1]["sites"])[1]["unchanged"] == 2
        listed = call_api(sites, READ_TOKEN, "GET", "/nginx/sites")[1]["sites"][1]
        assert (listed["source"], listed["restrictions"]) == ("declared", [{"prefix": "/x", "allowlist": ""}]), listed

        status, report = call_api(sites, ADMIN_TOKEN, "DELETE", f"/sites/{WIKI}")
        assert status == 409 and "force" in report["error"], report
        assert [(effect["kind"], effect["severity"], effect["path"]) for effect in report["effects"]] == [
            ("deleted_allowlist", "requires_force", "/"), ("changed", "info", "/"), ("changed", "info", "/x")]
        for force, expected in (False, 409), (True, 200):
            status, report = post(ADMIN_TOKEN, {**wiki, "routes": []}, dry_run=True, force=force)
            assert (status, report["changes"][0]["opens"]) == (expected, ["/x"]), report
        assert call_api(sites, ADMIN_TOKEN, "DELETE", f"/sites/{WIKI}?force=true")[0] == 200
        assert list(list_sources(sites)) == [SHOP]


def write_site(path, name, allow="any"):
    path.write_text(f"sites:\n  - {{name: {name}, service: {name.split('.')[0]}, allow: {allow}}}\n")


def test_site_check_validates_files_without_a_cluster(tmp_path):
    def check(*paths):
        return subprocess.run([HIVEMIND, "site", "check", *paths], capture_output=True, text=True, check=False)

    assert "no file ends with" in check(tmp_path).stderr
    write_site(tmp_path / "a.yaml", SHOP)
    write_site(tmp_path / "b.yml", WIKI)
    for ignored in ".a.yaml", "a.yaml~", "README.md":
        (tmp_path / ignored).write_text("invalid")
    assert check(tmp_path).stdout == "2 valid sites\n"
    write_site(tmp_path / "c.yaml", SHOP)
    (tmp_path / "d.yaml").write_text("")
    done = check(tmp_path)
    assert done.returncode == 2 and f"{SHOP} is already declared in {tmp_path}/a.yaml:2" in done.stderr, done
    assert "d.yaml:1:1: the key 'sites' is missing" in done.stderr, done
    for example in "sites.yaml", "home-server/sites.yaml":
        assert check(ROOT / "conf.examples" / example).returncode == 0


@pytest.mark.namespaces("net")
def test_several_files_are_one_atomic_change():
    with Sites() as sites:
        directory, single = sites.cluster.dir / "sites.d", sites.cluster.dir / "db.yaml"
        directory.mkdir()
        write_site(directory / "shop.yaml", SHOP)
        write_site(directory / "wiki.yaml", WIKI)
        write_site(single, DB)
        announce(sites.hosts[0], "other", start_application("other"), "--vhost", WIKI)
        assert f"{directory}/wiki.yaml:2: {WIKI} belongs to service other" in run_site(sites, "apply", single, directory, code=1)
        assert list_sources(sites) == {WIKI: "announced"}
        assert "3 changed" in run_site(sites, "apply", single, directory, "--take-over", "--force")
