"""`hivemind site` and its HTTP routes, in a cluster with two nginx instances."""

import concurrent.futures
import itertools
import json
import re
import textwrap
import threading
import urllib.error
import urllib.request

import pytest

from cluster import hivemind, until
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
    ("    allow: any\n", "", r":4:\d+: .*allow"),
    ("allow: [private]}", "alow: [private]}", r":11:\d+: unknown key 'alow'"),
    ("allow: [private]}", "allow: []}", r":11:\d+: .*allow"),
    ("203.0.113.7", "203.0.113.7/24", r":15:22: allow: '203.0.113.7/24' is not a network"),
    ("203.0.113.7", "any", r":15:22: allow: 'any' is not a network"),
    ("prefix: /admin", "prefix: /api", r":11:\d+: prefix: another route"),
    ("    exclusive: [wiki]\n", "", r":13:\d+: .* requires the key 'exclusive'"),
    (f"name: {WIKI}", f"name: {WWW.upper()}", r":13:\d+: .* already declared in line 8"),
    (EXAMPLE, "", "the key 'sites' is missing"),
], ids=itertools.count())
def test_invalid_file(tmp_path, old, new, error):
    """The command reports the line before it contacts a node."""
    (tmp_path / "sites.yaml").write_text(EXAMPLE.replace(old, new))
    done = hivemind("site", "apply", tmp_path / "sites.yaml", "--socket", tmp_path / "none")
    assert done.returncode != 0 and re.search(error, done.stderr) and "nothing was changed" in done.stderr, done


def test_schema():
    schema = json.loads(hivemind("site", "schema").stdout)
    assert schema["properties"]["sites"]["allOf"][0]["anyOf"][0]["items"]["required"] == ["name", "service", "allow"]


@pytest.mark.namespaces("net")
def test_apply_and_delete():
    page = (ROOT / "docs" / "how-to" / "declared-sites.md").read_text().replace("shop.example", SHOP)
    shop = textwrap.dedent(re.search(r"```yaml\n(.*?) *```", page, re.S)[1])
    printed = textwrap.dedent(re.search(r"\$ hivemind site apply sites.yaml\n(.*?\n)\n", page, re.S)[1])
    with Sites() as sites:
        assert f"{SHOP}/api returns status 502 until" in apply_text(sites, shop, "--dry-run")
        assert not list_sources(sites)
        for name in "shop", "api", "admin":
            announce(sites.hosts[0], name, start_application(name))
        assert apply_text(sites, shop) == printed
        for proxy in sites.proxies:
            assert [proxy.get(SHOP, path, **VISITOR) for path in ("/", "/api/x", "/admin")] == ["200 shop /", "200 api /x", "403"]
        assert apply_text(sites, shop).startswith("0 changed, 1 unchanged")

        opened = apply_text(sites, shop.replace("[private]", "any"), "--dry-run")
        assert f"{SHOP}/admin admits more clients" in opened and "all clients to the service admin" in opened, opened
        assert "warning" not in apply_text(sites, shop.replace("[private]", "[10.0.0.0/8]"), "--dry-run")

        assert "--take-over" in apply_text(sites, shop.replace(WWW, "api.corp.internal"), code=1)

        renamed = shop.replace(f"name: {SHOP}", "name: store.corp.internal").replace(WWW, SHOP)
        assert "with --prune" in apply_text(sites, renamed, code=1)
        apply_text(sites, renamed, "--prune", "--force", "--yes")
        sites.expect("308 http://store.corp.internal/", SHOP)
        apply_text(sites, shop, "--prune", "--force", "--yes")

        # A refused site keeps the whole file from being committed.
        announce(sites.hosts[1], "blog", start_application("blog"), "--vhost", WIKI)
        refused = apply_text(sites, EXAMPLE.replace("[private]}", "any}"), code=1)
        assert "sites.yaml:13: " in refused and "--take-over" in refused, refused
        assert "1 changed, 1 unchanged" in apply_text(sites, EXAMPLE, "--take-over")
        assert sites.hosts[1].cli("withdraw", "blog").returncode == 0
        assert sites.hosts[1].cli("site delete", WIKI, "--force").returncode != 0, "a host cannot change sites"

        assert "--force" in apply_text(sites, shop, "--prune", "--yes", code=1)
        assert "canceled" in apply_text(sites, shop, "--prune", "--force", code=1)
        assert list_sources(sites) == {SHOP: "declared", WWW: "declared", WIKI: "declared"}
        apply_text(sites, shop, "--prune", "--force", "--yes")
        assert re.search(rf"^{WIKI} .* stored allowlist +private,203.0.113.7", run_site(sites, "list"), re.M)
        sites.expect("403", WIKI, **VISITOR)
        assert "--force" in run_site(sites, "delete", WIKI, code=1)
        assert "loses its allowlist" in run_site(sites, "delete", WIKI, "--force")
        sites.expect("404", WIKI, **VISITOR)
        run_site(sites, "delete", WIKI, code=3)
        assert f"redirect of the site {SHOP}" in run_site(sites, "delete", WWW, code=1)


@pytest.mark.namespaces("net")
def test_warning_of_a_bypassed_login():
    login = re.search(r"```nginx\n(.*?) *```", (ROOT / "docs/how-to/customize-nginx.md").read_text(), re.S)[1]
    with Sites() as sites:
        for proxy in sites.proxies:
            proxy.reload_with({"conf.d/wiki.conf": textwrap.dedent(login)})
        assert "bypasses" not in apply_text(sites, json.dumps({"sites": [{"name": WIKI, "service": "wiki", "allow": "any"}]}))
        shop = {"name": SHOP, "service": "shop", "allow": "any", "routes": [{"prefix": "/docs", "service": "wiki", "allow": "any"}]}
        assert f"{SHOP}/docs bypasses the login" in apply_text(sites, json.dumps({"sites": [shop]}))


def request_all(proxy):
    paths = "/", "/admin", "/ADMIN", "/admin/help", "/v1/x", "/v1/admin", "/v2/admin", "/files/admin", "/old"
    paths += "/v1/admin/help", "/v1/admin/docs", "/v1/admin/DOCS", "/v1/admin/docs/keys", "/v2/admin/docs"
    clients = "203.0.113.9", "203.0.113.7", "10.1.0.1", "10.2.0.1"
    requests = itertools.product([(SHOP, path) for path in paths] + [(WWW, "/"), (WIKI, "/")], clients)
    return {(*target, client): proxy.get(*target, X_Forwarded_For=client) for target, client in requests}


@pytest.mark.full
@pytest.mark.namespaces("net")
def test_list_shows_no_retained_rules_after_forget():
    with Sites() as sites:
        host = sites.hosts[0]
        announce(host, "wiki", start_application("wiki"), "--vhost", WIKI, "--internal")
        host.kill()
        until("the rules are retained", lambda: re.search(r" wiki +retained rules", run_site(sites, "list")))
        assert sites.control.cli("forget", host.name).returncode == 0
        until("the rules have ended", lambda: "reservation, stored allowlist" in run_site(sites, "list"))


@pytest.mark.namespaces("net")
def test_export_changes_no_response():
    """The tags have two allowlists for one site, an alias through a shared port with an exemption, and the route of a failed host."""
    with Sites() as sites:
        (first, second), proxy = sites.hosts, sites.proxies[0]
        shop, admin = start_application("shop"), start_application("admin")
        routes = "/admin=admin", "/admin/help=shop", "/v1=api,strip", "/v2=shop,strip", "/files=files,strip"
        routes += "/admin/docs=api", "/admin/docs/keys=admin"
        announce(first, "api", shop)
        announce(first, "files", start_application("files"))
        announce(first, "admin", admin, "--vhost", WIKI, "--internal", "--allow-from", "203.0.113.7")
        announce(first, "admin", start_application("admin"), "--vhost", WIKI, "--allow-from", "127.0.0.1,10.1.0.0/16,203.0.113.0/24")
        announce(second, "shop", start_application("shop"), "--vhost", SHOP, "--route", "/old=admin")
        announce(first, "shop", shop, "--vhost", SHOP, "--redirect", WWW, *(f"--route={route}" for route in routes))
        second.kill()
        sites.expect("200 shop /old", SHOP, "/old")
        before = request_all(proxy)
        assert {before[SHOP, path, "10.2.0.1"] for path in ("/admin", "/v1/admin", "/old")} == {"403"}, before
        assert before[SHOP, "/v1/admin/docs", "10.2.0.1"] == "200 shop /admin/docs"
        assert re.search(rf"^{SHOP} +shop +tags, retained rules", run_site(sites, "list"), re.M)

        exported = run_site(sites, "export")
        is_migrated = threading.Event()

        def compare_responses():
            while not is_migrated.is_set():
                assert request_all(sites.proxies[1]) == before

        with concurrent.futures.ThreadPoolExecutor() as pool:
            clients = pool.submit(compare_responses)
            try:
                assert not re.search("warning|^  [-+]", apply_text(sites, exported), re.M)
                assert "warning" not in announce(first, "shop", shop)
            finally:
                is_migrated.set()
            clients.result()
        assert request_all(proxy) == before
        assert set(list_sources(sites).values()) == {"declared"} and run_site(sites, "export") == exported
        assert apply_text(sites, run_site(sites, "export", "--format", "json")).startswith("0 changed")
        announce(first, "shop", shop, "--vhost", SHOP, "--redirect", "old.corp.internal")
        assert "add: --redirect old.corp.internal\n" in announce(first, "shop", shop, "--vhost", SHOP, "--internal", "--sticky")
        assert "add: --sticky\n" in announce(first, "shop", shop)
        assert "hivemind." not in first.cli("services", "shop", "--format", "json").stdout

        announce(first, "blog", start_application("blog"), "--vhost", "blog.corp.internal", "--route", "/secret=absent")
        assert "blog.corp.internal/secret is exported with 'allow: none'" in run_site(sites, "export")
        forum = start_application("forum")
        announce(first, "staff", forum, "--vhost", "staff.corp.internal", "--internal")
        announce(first, "forum", forum, "--vhost", "forum.corp.internal", "--route=/staff=staff,strip", "--route=/v1=forum,strip", "--route=/help=forum")
        assert "forum.corp.internal is not exported" in run_site(sites, "export")
        for client in "192.0.2.1", "192.0.2.2":
            announce(first, "crm", start_application("crm"), "--vhost", "crm.corp.internal", "--allow-from", client)
        assert "crm.corp.internal is exported with 'allow: none'" in run_site(sites, "export")


@pytest.mark.namespaces("net")
def test_http_api():
    shop = {"name": SHOP, "service": "shop", "allow": "any"}
    wiki = {"name": WIKI, "service": "wiki", "allow": ["private"], "exclusive": [], "routes": [{"prefix": "/x", "allow": "none"}]}
    with Sites(tokens={ADMIN_TOKEN: "write", TEAM_TOKEN: f"write shop {SHOP} {WIKI} {DB}", READ_TOKEN: "read"}) as sites:
        def post(token, *declared, **options):
            return call_api(sites, token, "POST", "/sites", {"sites": list(declared), **options})

        assert post(READ_TOKEN, shop)[0] == 403
        assert post(ADMIN_TOKEN, {**shop, "allow": "everyone"})[0] == 400
        assert call_api(sites, ADMIN_TOKEN, "POST", "/sites?prune=true")[0] == 400
        status, report = post(ADMIN_TOKEN, wiki)
        assert (status, report["applied"], report["changes"][0]["action"]) == (200, 2, "create"), report
        for foreign in ({"name": WWW}, {"service": "wiki"}, {"redirects": [WWW]}, {"exclusive": ["wiki"]}, {"name": WIKI},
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

        assert call_api(sites, ADMIN_TOKEN, "DELETE", f"/sites/{WIKI}")[0] == 409
        assert call_api(sites, ADMIN_TOKEN, "DELETE", f"/sites/{WIKI}?force=true")[1]["changes"][0]["opens"] == ["/x"]
        until("the web UI has the stored allowlist",
              lambda: [site["site"] for site in call_api(sites, READ_TOKEN, "GET", "/nginx/sites")[1]["unowned"]] == [WIKI])
