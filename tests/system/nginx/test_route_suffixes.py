"""The allowlist and the login of a route cover its prefix with a suffix ("Suffixes" in sites.md)."""

import pytest

from cluster import until
from site_cluster import Sites, start_application
from site_file import apply, route, site
from site_logins import each_login
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

SHOP, WIKI = "shop.corp.internal", "wiki.corp.internal"
LOGIN = {"service": "sso", "path": "/check"}
EACH_LOGIN = each_login(LOGIN, "user")
VISITOR = {"X_Forwarded_For": "203.0.113.9"}


def start_services(sites):
    for service in "shop", "wiki", "sso":
        announce(sites.hosts[0], service, start_application(service))
    proxy = sites.proxies[0]
    proxy.reload_with({"hivemind.d/reason.conf": "add_header X-Reason $hivemind_reason always;"})
    return proxy


def visit(proxy, *request, **headers):
    """Returns the status and the reason for a client on the Internet."""
    return proxy.get(*request, **VISITOR, **headers).split()[0], proxy.headers["X-Reason"]


@EACH_LOGIN
def test_a_suffix_avoids_no_allowlist_and_no_login(login):
    with Sites() as sites:
        proxy = start_services(sites)
        routes = route("/admin", allow=["private"]), route("/app", login=login.everyone), route("/v1", "shop", strip=True)
        apply(sites.control, site(SHOP, "shop", *routes))
        for prefix, status, reason in ("/admin", "403", "route_allowlist"), ("/app", "401", "login_required"):
            assert visit(proxy, SHOP, prefix) == (status, reason)
            for form in "{}.json", "{}.json/?a.b", "{}.php/users", "{}%2Ejson", "{}.a%2Eb", "{}.a%2Fb", "/v1{}.html":
                path = form.format(prefix)
                assert visit(proxy, SHOP, path) == (status, "route_suffix"), path
                assert proxy.get(SHOP, path, **login.alice).startswith("200 shop"), path
            for form in "{}.3f2a.js", "{}.v2/logo.png", "{}s.json", "/static{}.css", "/v1{}.min.js":
                assert visit(proxy, SHOP, form.format(prefix)) == ("200", None), form

        refusals = [line for line in (proxy.dir / "log").read_text().splitlines() if "denies access" in line]
        assert ["with a suffix" in line for line in refusals] == [False] + [True] * 7 and "change `allow`" not in refusals[1], refusals

        files = route("/admin.css", "shop", allow="any"), route("/app.js", login="none"), route("/app.css", "shop", allow="any")
        apply(sites.control, site(SHOP, "shop", *routes, *files))
        for path, status in {"/admin.css": "200", "/v1/admin.css": "200", "/app.js": "200", "/v1/app.js": "200",
                             "/admin.CSS": "403", "/admin.json": "403", "/app.css": "401"}.items():
            assert visit(proxy, SHOP, path)[0] == status, path


@EACH_LOGIN
def test_a_suffix_lifts_no_login_of_the_site(login):
    with Sites() as sites:
        proxy = start_services(sites)
        operators = login.only("alice")
        routes = route("/hooks", login="none"), route("/admin", login=operators), route("/same", login=login.everyone)
        apply(sites.control, site(WIKI, "wiki", *routes, login=login.everyone))
        assert [visit(proxy, WIKI, path) for path in ("/hooks.json", "/same.json")] == [("401", "login_required")] * 2
        assert visit(proxy, WIKI, "/admin.json", **login.alice) == ("400", "route_suffix")
        assert visit(proxy, WIKI, "//page", **login.alice) == ("400", "invalid_path")
        assert ["with a suffix" in line for line in (proxy.dir / "log").read_text().splitlines() if "invalid path" in line] == [True, False]
        apply(sites.control, site(WIKI, "wiki", *routes, route("/admin.json", login=operators), login=login.everyone))
        assert visit(proxy, WIKI, "/admin.json", **login.alice) == ("200", None)


def test_a_notice_names_only_a_file_that_the_site_loads():
    with Sites() as sites:
        proxy = start_services(sites)
        guards = {SHOP: "{prefix: /admin, allow: [private]}", WIKI: "{prefix: /admin, login: {service: sso, path: /check}}"}

        def declare(remedy):
            file = sites.control.dir / "sites.yaml"
            file.write_text("sites:\n" + "".join(
                f"- {{name: {name}, service: SERVICE, allow: any, routes: [{guard}, {remedy}]}}\n".replace("SERVICE", name.partition(".")[0])
                for name, guard in guards.items()))
            done = sites.control.cli("site apply", file)
            assert done.returncode == 0, done

        def list_notices():
            notices = sites.control.json("doctor")["notices"]
            return len(notices) == len(guards) and notices

        declare("")
        for name in guards:
            visit(proxy, name, "/admin.css", Referer=f"https://{name.upper()}:8443/page")
            for referer in "", f"https://{name}.example/", f"https://other.example/{name}":
                visit(proxy, name, "/admin.php", Referer=referer)
            visit(proxy, name, "/admin", Referer=f"https://{name}/")
        notices = until("doctor has a notice for each site", list_notices)
        assert {(one["rule"], one["site"], one["count"], one["unverified"]["path"]) for one in notices} == {
            ("route_suffix", name, 1, "/admin.css") for name in guards}

        declare(notices[0]["template"].replace("FILE", "/admin.css"))
        assert [visit(proxy, name, "/admin.css") for name in guards] == [("200", None)] * 2
