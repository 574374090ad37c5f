"""What a cache in front of nginx may store ("Shared caches" in sites.md)."""

import urllib.parse

import pytest

from cluster import free_ports, until
from site_cluster import Application, Sites, start_application
from site_file import apply, route, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

WIKI, INTRA, BLOG = "wiki.corp.internal", "intra.corp.internal", "blog.corp.internal"
STICKY = "sticky.corp.internal"
LOGIN = {"service": "sso", "path": "/check"}
ALICE = {"Cookie": "user=alice"}
PROXIED = {"X_Forwarded_For": "10.0.0.7"}
SHARED, PRIVATE, STATED = "public, max-age=60", "private, max-age=60", "public, max-age=86400"
CDN_HEADERS = ("CDN-Cache-Control", "Cloudflare-CDN-Cache-Control", "Surrogate-Control")


class Cacheable(Application):
    """Lets every cache store every page. The parameters of the query replace the header Cache-Control."""

    def do_GET(self):
        self.send_response(200)
        headers = urllib.parse.parse_qsl(self.path.partition("?")[2]) or [("Cache-Control", SHARED)]
        for header in (*headers, *((name, "max-age=600") for name in CDN_HEADERS), ("Content-Length", 0)):
            self.send_header(*header)
        self.end_headers()


class StatedHeaders(Application):
    """Responds with the parameters of the query as its only headers."""

    def do_GET(self):
        self.send_response(200)
        for header in (*urllib.parse.parse_qsl(self.path.partition("?")[2]), ("Content-Length", 0)):
            self.send_header(*header)
        self.end_headers()


class RenewingLogin(Application):
    """Admits every client, and renews an old session."""

    def do_GET(self):
        self.send_response(200)
        if self.headers["Cookie"] == "session=old":
            self.send_header("Set-Cookie", "session=new")
        self.send_header("Content-Length", "0")
        self.end_headers()


def start_services(sites):
    for service in "wiki", "intra", "blog":
        announce(sites.hosts[0], service, start_application(service, handler=Cacheable))
    announce(sites.hosts[0], "sso", start_application("sso"))
    return sites.proxies[0]


def read_caching(proxy, *request, **headers):
    """Returns the only Cache-Control header of a successful response."""
    assert proxy.get(*request, **headers) == "200", (request, headers)
    [value] = proxy.headers.get_all("Cache-Control")
    assert [name in proxy.headers for name in CDN_HEADERS] == [not value.startswith("private")] * len(CDN_HEADERS), value
    return value


def test_a_cache_in_front_keeps_no_restricted_page():
    with Sites() as sites:
        proxy = start_services(sites)
        [port] = free_ports(1)
        proxy.reload_with({"conf.d/front.conf": f"""proxy_cache_path {proxy.dir}/cache keys_zone=front:1m;
            server {{ listen 127.0.0.1:{port}; hivemind_site_rules off; location / {{
                proxy_pass http://127.0.0.1:{sites.proxies[1].values['http']}; proxy_cache front; proxy_cache_key $host$uri;
                proxy_set_header Host $host; proxy_set_header X-Forwarded-For $http_client; }} }}"""})
        apply(sites.control, site(WIKI, "wiki", login=LOGIN), site(INTRA, "intra", allow=["private"]))
        for host, user, stranger, refusal in ((WIKI, "Cookie: user=alice", "Cookie: none", "401"),
                                              (INTRA, "Client: 10.0.0.7", "Client: 203.0.113.9", "403")):
            assert [proxy.curl("-H", f"Host: {host}", "-H", header, f"http://127.0.0.1:{port}/report") for header in (user, stranger)] == ["200", refusal]


def test_only_a_restricted_response_becomes_private():
    with Sites() as sites:
        proxy = start_services(sites)
        proxy.reload_with({"conf.d/own.conf": f"""upstream own {{ hivemind service=intra; }}
            server {{ listen 127.0.0.1:{proxy.values['http']}; server_name tools; location / {{ proxy_pass http://own; }}
                location /expires {{ expires -1; proxy_pass http://own; }} }}"""})
        apply(sites.control, site(WIKI, "wiki", route("/hooks", login="none"), login=LOGIN), site(INTRA, "intra", allow=["private"]),
              site(BLOG, "blog", route("/admin", allow=["private"])))
        for request in (INTRA, "/"), (BLOG, "/admin"), (BLOG, "/admin?X-Accel-Redirect=/file"), ("tools", "/"):
            assert read_caching(proxy, *request) == SHARED, request
            for headers in PROXIED, {"X_Real_IP": "10.0.0.7"}, {"Forwarded": "for=10.0.0.7"}:
                assert read_caching(proxy, *request, **headers) == PRIVATE, (request, headers)
        assert [read_caching(proxy, *request, **PROXIED) for request in ((BLOG, "/"), (WIKI, "/hooks"))] == [SHARED] * 2

        for values, expected in (([SHARED], PRIVATE), (["PUBLIC", "S-MaxAge=9,,immutable"], "private, immutable"),
                                 (['private="Set-Cookie, X", no-cache="A,\\"public"'], 'private, no-cache="A,\\"public"'),
                                 (["private, no-store"], "private, no-store"), (["publicity"], "private, publicity"), ([], "private")):
            query = urllib.parse.urlencode([("ETag", "1"), *(("cache-control", value) for value in values)])
            assert read_caching(proxy, WIKI, f"/?{query}", **ALICE) == expected
        assert proxy.get("tools", "/expires", **PROXIED) == "200" and proxy.headers.get_all("Cache-Control") == [PRIVATE, "no-cache"]


def test_only_the_longest_literal_route_keeps_a_public_header():
    public = {"cache-control": STATED}
    with Sites() as sites:
        proxy = start_services(sites)
        routes = route("/assets", response_headers=public), route("/assets/staff", login=LOGIN), route("/slow", timeout="1m")
        apply(sites.control, site(INTRA, "intra", *routes, allow=["private"], response_headers=public))
        assert [read_caching(proxy, INTRA, path, **PROXIED) for path in ("/assets", "/assets/a%20b.png?v=1")] == [STATED] * 2
        for path in "/", "/slow", "/%61ssets/a", "/assets/staff/a", "/assets/STAFF", "/report?X-Accel-Redirect=/assets/a", "/assets?X-Accel-Redirect=/a":
            assert read_caching(proxy, INTRA, path, **PROXIED, **ALICE) == "private, max-age=86400", path


def test_a_response_with_a_cookie_behind_a_login_is_private_despite_its_route():
    with Sites() as sites:
        proxy = start_services(sites)
        announce(sites.hosts[0], "renewer", start_application("renewer", handler=RenewingLogin))
        announce(sites.hosts[0], "sticky", start_application("sticky", handler=Cacheable), "--sticky")
        assets, login = route("/assets", response_headers={"Cache-Control": STATED}), {**LOGIN, "service": "renewer"}
        apply(sites.control, site(WIKI, "wiki", assets, login=login), site(STICKY, "sticky", assets, login=login),
              site(INTRA, "intra", assets, allow=["private"]), site(BLOG, "blog", assets))
        for host, path, headers, name in ((WIKI, "/assets/a", {"Cookie": "session=old"}, "session"), (WIKI, "/assets/a?set-cookie=own%3D1", {}, "own"),
                                          (WIKI, "/assets/a?X-Accel-Redirect=/assets/b", {"Cookie": "session=old"}, "session"),
                                          (STICKY, "/assets/a", {}, "hivemind_sticky")):
            assert read_caching(proxy, host, path, **headers, **PROXIED) == "private, max-age=86400", (host, path)
            cookie = proxy.headers["Set-Cookie"].split(";")[0]
            assert cookie.startswith(f"{name}=")
            assert read_caching(proxy, host, "/assets/a", Cookie=cookie, **PROXIED) == STATED, (host, path)
        assert [read_caching(proxy, host, "/assets/a?Set-Cookie=own%3D1", **PROXIED) for host in (INTRA, BLOG)] == [STATED] * 2
        assert "shared_caches" not in (proxy.dir / "log").read_text()  # the site has the notice's route already


def test_a_notice_names_the_site_whose_assets_a_proxy_no_longer_caches():
    with Sites() as sites:
        proxy = start_services(sites)
        apply(sites.control, site(WIKI, "wiki", login=LOGIN), site(INTRA, "intra", allow=["private"]))
        read_caching(proxy, WIKI, **ALICE)  # no proxy is in front

        def list_notices():
            read_caching(proxy, INTRA, "/logo.png", **PROXIED)
            return sites.control.json("doctor")["notices"]

        [notice] = until("doctor has the notice", list_notices)
        assert (notice["rule"], notice["site"], notice["unverified"]["path"]) == ("shared_caches", INTRA, "/logo.png")
        assert "shared_caches" in (proxy.dir / "log").read_text()

        file = sites.control.dir / "remedy.yaml"
        remedy = notice["template"].replace("PREFIX", "/assets")
        file.write_text(f"sites: [{{name: '{notice['site']}', service: intra, allow: [private], routes: [{remedy}]}}]")
        assert sites.control.cli("site apply", file).returncode == 0
        assert read_caching(proxy, INTRA, "/assets/logo.png", **PROXIED) == "public, max-age=3600"


def test_a_notice_counts_each_response_that_a_shared_cache_could_store():
    own = "Cache-Control"
    storable = [[(own, value)] for value in ("public", "s-maxage=9", "max-age=86400", 'MAX-AGE="010"', 'private="A", no-cache="B", max-age=1')]
    storable += [[(name, "max-age=60"), (own, "no-store")] for name in CDN_HEADERS]
    others = [[(own, value)] for value in ("max-age=0", "max-age=-1", "max-age=", "max-age", "max-age=00, stale-if-error=9", "private, max-age=9",
                                           "max-age=9, no-store", "no-cache , max-age=9")]
    others += [[], [(own, "max-age=9"), (own, "private")], [("Surrogate-Control", "no-store")]]
    with Sites() as sites:
        proxy = sites.proxies[0]
        announce(sites.hosts[0], "intra", start_application("intra", handler=StatedHeaders))
        apply(sites.control, site(INTRA, "intra", allow=["private"]))

        def count_notices(responses):
            for headers in responses:
                read_caching(proxy, INTRA, f"/?{urllib.parse.urlencode(headers)}", **PROXIED)
            return [(one["rule"], one["count"]) for one in sites.control.json("doctor")["notices"]]

        assert count_notices(others) == []
        count_notices(storable)
        until("each response is counted", lambda: count_notices([]) == [("shared_caches", len(storable))])
