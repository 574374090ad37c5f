"""A request that names a redirected name without getting the redirect ("Redirects" in sites.md)."""

import pytest

from site_cluster import Sites, start_application
from site_file import apply, force, route, site
from site_logins import each_login
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

OLD, NEW, BLOG = "shop.corp.internal", "store.corp.internal", "blog.corp.internal"
LOGIN = {"service": "sso", "path": "/check"}
EACH_LOGIN = each_login(LOGIN, "user")
VISITOR = {"X_Forwarded_For": "203.0.113.9"}


def start_services(sites):
    """Returns an nginx with two servers that name OLD: `legacy` in its upstream, and `alias` as its first name."""
    for service in "shop", "blog", "sso":
        announce(sites.hosts[0], service, start_application(service))
    proxy = sites.proxies[0]
    listen = f"listen 127.0.0.1:{proxy.values['http']};"
    proxy.reload_with({"conf.d/own.conf": f"""
        upstream by_name {{ hivemind vhost={OLD}; }}
        upstream by_service {{ hivemind service=shop; }}
        server {{ {listen} server_name legacy; location / {{ proxy_pass http://by_name; }} }}
        server {{ {listen} server_name {OLD} alias; location / {{ proxy_pass http://by_service; }} }}"""})
    return proxy


def test_a_rename_opens_no_route():
    with Sites() as sites:
        proxy = start_services(sites)
        routes = route("/admin", allow=["private"]), route("/v1", "shop", strip=True)
        for declaration in site(OLD, "shop", *routes), site(NEW, "shop", *routes, redirects=[OLD]):
            apply(sites.control, declaration, site(BLOG, "blog"), options=["--prune", "--yes"])
            for host, headers, refusal in (("legacy", {}, "502"), ("alias", {}, "403"), (BLOG, {"X_Forwarded_Host": OLD}, "403"),
                                           (BLOG, {"Forwarded": f"host={OLD.upper()}"}, "403")):
                assert proxy.get(host, "/page", **headers, **VISITOR).startswith("200"), (host, headers)
                assert proxy.get(host, "/admin", **headers).startswith("200"), (host, headers)
                for path in "/admin/users", "/ADMIN", "/v1/admin":
                    assert proxy.get(host, path, **headers, **VISITOR) == refusal, (declaration["name"], host, headers, path)
        assert proxy.get(OLD, "/admin", **VISITOR) == f"308 http://{NEW}/admin"

        assert sites.hosts[0].cli("withdraw", "shop").returncode == 0
        sites.expect("502", NEW)
        assert proxy.get(BLOG, X_Forwarded_Host=OLD) == "200 blog /", "a target without instances still has its rules"


@EACH_LOGIN
def test_a_redirected_name_avoids_no_login_and_hinders_no_user(login):
    with Sites() as sites:
        proxy = start_services(sites)
        apply(sites.control, site(NEW, "shop", route("/admin", login=login.everyone), redirects=[OLD]), site(BLOG, "blog"))
        assert [proxy.get(host, "/admin", **login.alice) for host in ("legacy", "alias")] == ["502", "403"]
        assert [proxy.get(BLOG, path, X_Forwarded_Host=OLD) for path in ("/admin", "/")] == ["403", "200 blog /"]

        proxy.reload_with({"conf.d/own.conf": f"server {{ server_name {OLD} {NEW}; include /etc/nginx/snippets/hivemind-site.conf; }}"})
        for headers in {}, {"X_Forwarded_Host": OLD}:
            assert [proxy.get(OLD, path, **headers) for path in ("/", "/admin")] == [f"308 http://{NEW}/", f"308 http://{NEW}/admin"]
            assert [proxy.get(NEW, "/admin", **headers), proxy.get(NEW, "/admin", **headers, **login.alice)] == ["401", "200 shop /admin"]

        # The redirected name has the login of the whole site, and the target adds the login of a route.
        routes = route("/admin", login=login.only("alice")), route("/hooks", login="none")
        force(sites.control, site(NEW, "shop", *routes, login=login.everyone, redirects=[OLD]), site(BLOG, "blog", route("/hooks", login="none"), login=login.everyone))
        assert [proxy.get(BLOG, path, X_Forwarded_Host=OLD, **login.alice) for path in ("/", "/admin", "/hooks")] == ["200 blog /", "403", "403"]
