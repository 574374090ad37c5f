"""The keys `login`, `response_headers`, `max_body_size`, `timeout` and `redirect` of the site file, with a stand-in login service."""

import concurrent.futures
import http.client
import http.server
import json
import re
import threading
import urllib.parse

import pytest

from cluster import until
from generated_config import SITES
from site_cluster import Sites, start_application
from site_file import apply, route, site, try_apply
from site_logins import each_login
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

WIKI, BLOG = "wiki.corp.internal", "blog.corp.internal"
LOGIN = {"service": "sso", "path": "/check", "sign_in": "/sso/start"}
ALICE = {"Cookie": "session=alice"}
EACH_LOGIN = each_login(LOGIN, "session")


class Backend(http.server.BaseHTTPRequestHandler):
    """Records each request as (server, URI, headers). The query can have `hold`, to wait for `release`, and `accel` for X-Accel-Redirect."""
    protocol_version = "HTTP/1.1"
    requests, release = [], threading.Event()

    def do_GET(self):
        self.query = dict(urllib.parse.parse_qsl(self.path.partition("?")[2]))
        if self.headers["Transfer-Encoding"] or self.headers["Content-Length"]:
            self.rfile.read(int(self.headers["Content-Length"]))
        self.requests.append((self.server.name, self.path, self.headers))
        self.answer()

    do_POST = do_GET

    def answer(self):
        if "hold" in self.query:
            self.release.wait(60)
        self.reply(200, ("X-Powered-By", "app"), ("ETag", '"1"'), *[("X-Accel-Redirect", path) for path in [self.query.get("accel")] if path])

    def reply(self, status, *headers):
        self.send_response(status)
        for header in (*headers, ("Content-Length", len(self.server.name))):
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(self.server.name.encode())

    def log_message(self, *args):
        pass


class LoginService(Backend):
    """/check admits the user in the cookie `session`, or only the user in its query. Some user names select a failure.
    The user `held` gets status 401 after `release`. /sso/start signs in as alice."""
    FAILURES = {"garbage": b"welcome\n", "closed": b"", "truncated": b"HTTP/1.1 200 OK\r\nRemote-User: a\r\n",
                "malformed": b"HTTP/1.1 200 OK\r\n\0: x\r\n\r\n"}

    def answer(self):
        user = (self.headers["Cookie"] or "").removeprefix("session=")
        if self.path.startswith("/sso/start"):
            self.reply(302, ("Set-Cookie", "session=alice"), ("Location", self.query["rd"]))
        elif user in self.FAILURES:
            self.close_connection = True
            self.wfile.write(self.FAILURES[user])
        elif user.isdigit():
            self.reply(int(user), ("X-Accel-Redirect", "/hooks"))
        elif user == "held":
            self.release.wait(60)
            self.reply(401)
        elif not user:
            self.reply(401)
        elif self.query.get("user", user) != user:
            self.reply(403)
        else:
            self.reply(202, ("X-Auth-Request-User", user), ("Set-Cookie", "a=1"), ("Set-Cookie", "b=2"))


def start_services(sites):
    announce(sites.hosts[0], "wiki", start_application("wiki", handler=Backend))
    announce(sites.hosts[0], "blog", start_application("blog", handler=Backend), "--vhost", BLOG)
    announce(sites.hosts[0], "sso", start_application("sso", handler=LoginService))
    Backend.requests.clear()  # `announce` has sent a request to the virtual host
    return sites.proxies[0]


def take_requests(server):
    """Returns the requests that a server has received since the last call, as (URI, headers)."""
    found = [(path, headers) for name, path, headers in Backend.requests if name == server]
    Backend.requests[:] = [request for request in Backend.requests if request[0] != server]
    return found


def post(proxy, host, path, size, is_chunked=False):
    connection = http.client.HTTPConnection("127.0.0.1", proxy.values["http"], 30)
    connection.request("POST", path, iter([b"x" * size]) if is_chunked else b"x" * size, {"Host": host})
    return connection.getresponse().status


def test_options_apply_to_their_site_and_routes_only():
    wiki = site(WIKI, "wiki", route("/embed", response_headers={"x-frame-options": "SAMEORIGIN"}),
                route("/upload", max_body_size="8K"), route("/report", timeout="1m"), route("/old", redirect="/new"),
                route("/old/api", "wiki"), route("/home", redirect="/"), route("/help", redirect="https://docs.example/wiki"),
                response_headers={"X-Frame-Options": "DENY", "X-Powered-By": "", "ETag": ""}, max_body_size="1K", timeout="2s",
                redirects=[f"www.{WIKI}"])
    with Sites() as sites:
        proxy = start_services(sites)
        proxy.reload_with({"hivemind.d/limits.location": "client_max_body_size 4k;"})
        output = apply(sites.control, wiki)
        assert "+ header X-Frame-Options: DENY" in output and "+ route /old, redirect to /new" in output, output

        for host, path, expected in ((WIKI, "/", [["DENY"], None, None]), (WIKI, "/embed/a", [["SAMEORIGIN"], None, None]),
                                     (WIKI, "/..", [["DENY"], None, None]), (WIKI, "/a/%2e%2e/b", [["DENY"], None, None]),
                                     (f"www.{WIKI}", "/", [["DENY"], None, None]), (BLOG, "/", [None, ["app"], ['"1"']])):
            if proxy.get(host, path) != "400" or path != "/..":  # nginx rejects /.. before it reads the host
                assert [proxy.headers.get_all(name) for name in ("X-Frame-Options", "X-Powered-By", "ETag")] == expected, (host, path)

        for is_chunked in False, True:
            for host, path, limit in (WIKI, "/", 1024), (WIKI, "/upload/a", 8192), (BLOG, "/", 4096):
                assert [post(proxy, host, path, size, is_chunked) for size in (limit, limit + 1)] == [200, 413], (host, path, is_chunked)

        for path, expected in {"/old": f"308 http://{WIKI}/new", "/old/a%2Fb?c=%20": f"308 http://{WIKI}/new/a%2Fb?c=%20",
                               "/home//evil.example": f"308 http://{WIKI}/evil.example", "/help/": "308 https://docs.example/wiki/",
                               "/older": "200 wiki", "/old/api/a": "200 wiki"}.items():
            assert proxy.get(WIKI, path) == expected
        with concurrent.futures.ThreadPoolExecutor() as pool:
            patient = [pool.submit(proxy.get, host, "/report?hold=1") for host in (WIKI, BLOG)]
            until("the backends have both requests", lambda: sum("hold" in path for _, path, _ in Backend.requests) == 2)
            assert proxy.get(WIKI, "/?hold=1") == "504"
            Backend.release.set()
            assert [request.result() for request in patient] == ["200 wiki", "200 blog"]


def test_the_keys_survive_an_export_and_appear_in_listings():
    wiki = site(WIKI, "wiki", route("/old", redirect="/new"), route("/sso", "sso", login="none"), login=LOGIN, timeout="90s",
                response_headers={"Content-Security-Policy": "default-src 'self'; a: {b}, #c", "X-Off": "", "X-On": "yes"}, max_body_size="0")
    with Sites() as sites:
        start_services(sites)
        assert "upstream" not in apply(sites.control, wiki)
        (sites.control.dir / "export.yaml").write_text(sites.control.cli("site export").stdout)
        assert "0 changed, 1 unchanged" in sites.control.cli("site apply", sites.control.dir / "export.yaml").stdout
        [exported] = sites.control.json("site export")["sites"]
        assert all(exported[key] == wiki[key] for key in ("login", "timeout", "response_headers", "max_body_size")), exported
        listing = sites.control.cli("site list").stdout
        assert re.search(rf"^{WIKI} +wiki +declaration +any +sso +max_body_size 0, timeout 90s, 3 headers$", listing, re.M), listing
        assert re.search(rf"^{WIKI}/old +redirect to /new ", listing, re.M), listing
        assert all(key in sites.control.cli("site schema").stdout for key in ("sign_in", "response_headers", "redirect"))


def test_a_browser_signs_in_and_no_client_forges_an_identity():
    forged = dict.fromkeys(["Remote-User", "remote_email", "Remote.Groups", "X-Auth-Request-User", "X-authentik-uid", "X-Forwarded-Uri",
                            "X-Original-URL", "X-Forwarded-Host", "X-WebAuth-User"], "forged")
    with Sites() as sites:
        proxy = start_services(sites)
        proxy.reload_with({"conf.d/parsing.conf": "underscores_in_headers on; ignore_invalid_headers off;"})
        apply(sites.control, site(WIKI, "wiki", route("/sso", "sso", login="none"), route("/hooks", login="none"), login=LOGIN))
        assert proxy.get(WIKI, "/page") == "401"
        status, url = proxy.get(WIKI, "/page?a=1&b=%26", Accept="text/html").split()
        assert status == "302" and proxy.get(WIKI, url.removeprefix(f"http://{WIKI}")) == "302 /page?a=1&b=%26", url
        session = proxy.headers["Set-Cookie"]
        assert not take_requests("wiki") and take_requests("sso")

        for path, user in ("/page", ["alice"]), ("/hooks/push", None):
            lines = "".join(f"{name}: {value}\r\n" for name, value in forged.items())
            with proxy.send(f"GET {path} HTTP/1.0\r\nHost: {WIKI}\r\nCookie: {session}\r\n{lines}\r\n", source="127.0.0.1") as connection:
                response = connection.makefile().read()
            [(_, headers)] = take_requests("wiki")
            assert "forged" not in str(headers) and headers.get_all("Remote-User") == user, str(headers)
            assert response.count("Set-Cookie") == (2 if user else 0), response
        [(path, headers)] = take_requests("sso")
        assert (path, headers["X-Forwarded-Uri"], headers["X-Forwarded-Host"]) == ("/check", "/page", WIKI) and "forged" not in str(headers)
        assert proxy.get(BLOG, Remote_User="own") == "200 blog" and take_requests("blog")[0][1]["Remote-User"] == "own"


@EACH_LOGIN
def test_no_spelling_of_a_path_avoids_its_login(login):
    with Sites() as sites:
        proxy = start_services(sites)
        apply(sites.control, site(WIKI, "wiki", route("/hooks", login="none"), route("/admin", login=login.only("ops")), route("/v1", "wiki", strip=True),
                                  route("/inner", allow=["127.0.0.1"]), login=login.everyone))
        for path in ("/HOOKS", "/%68ooks", "/hooks;a", "/hooksx", "//hooks", "/hooks/../a", "/hooks/%2e%2e/a", "/hooks/..;/a", "/hooks#/../a",
                     "/hooks\\..\\a", "/hooks%2F..%2Fa", "/v1/hooks", "/v1/", "/hooks?accel=/a", "/.hivemind/login", f"http://{WIKI}//hooks"):
            assert proxy.get(WIKI, path) in ("400", "401", "404"), path
        assert [path for path, _ in take_requests("wiki")] == ["/hooks?accel=/a"]
        for path in "/admin", "/ADMIN", "/%61dmin", "/admin;a/b", "/index.php/admin", "//host/admin", "/\\admin", "/v1/admin", "/v1/Admin":
            assert proxy.get(WIKI, path, **login.alice) in ("400", login.denied), path
        assert not take_requests("wiki")
        assert [proxy.get(WIKI, "/admin/a", **login.headers("ops")), proxy.get(WIKI, "/a//b%23?next=//c", **login.alice)] == ["200 wiki"] * 2
        # An allowlist still sees the forwarding headers after the login has removed them.
        assert [proxy.get(WIKI, "/?accel=/inner", X_Real_IP=client, **login.alice) for client in ("127.0.0.1", "192.0.2.1")] == ["200 wiki", "403"]


@EACH_LOGIN
def test_no_failure_directive_or_second_name_admits_a_client(login):
    with Sites() as sites:
        proxy = start_services(sites)
        apply(sites.control, site(WIKI, "wiki", route("/hooks", login="none"), login=login.everyone, redirects=[f"www.{WIKI}"]))
        port = proxy.values["http"]
        proxy.reload_with({
            "hivemind.d/errors.conf": """satisfy any; allow all; proxy_intercept_errors on; recursive_error_pages on;
                proxy_cache pages; proxy_cache_valid any 1h; error_page 401 403 = @backend; error_page 502 = /hooks/error;
                location @backend { proxy_pass http://hivemind_sites; }
                location = /hooks/error { proxy_pass http://hivemind_sites$request_uri; }""",
            "conf.d/own.conf": f"""proxy_cache_path {proxy.dir}/cache keys_zone=pages:1m;
                upstream by_service {{ hivemind service=wiki; }}
                upstream by_name {{ hivemind vhost={WIKI}; }}
                upstream by_redirect {{ hivemind vhost=www.{WIKI}; }}
                server {{ listen 127.0.0.1:{port}; server_name ~^(?<by>by_.*); location / {{ proxy_pass http://$by; }} }}""",
            "stream.conf": "stream { upstream wiki { hivemind service=wiki; } server { listen 127.0.0.1:5432; proxy_pass wiki; } }"})
        assert proxy.get(WIKI, **login.alice) == "200 wiki" and take_requests("wiki")
        for user in "", "101", "301", "302", "304", "403", "404", "500", *LoginService.FAILURES:
            assert not proxy.get(WIKI, Cookie=f"session={user}").startswith("200"), user
        for host in "by_service", "by_name", "by_redirect":
            assert [proxy.get(host, path, **login.alice) for path in ("/", "/hooks")] == ["502"] * 2, host
        assert not proxy.get(BLOG, X_Forwarded_Host=WIKI).startswith("200")
        assert proxy.curl("http://127.0.0.1:5432/") == "000"
        assert not take_requests("wiki") and not take_requests("blog")


@EACH_LOGIN
def test_a_rewritten_path_must_pass_both_logins(login):
    with Sites() as sites:
        proxy = start_services(sites)
        proxy.reload_with({"hivemind.d/rewrites.conf": """rewrite ^/admin/out /page; rewrite ^/in /admin; rewrite ^/bob/in /admin;
            location /admin/front { try_files /none /index.php; }
            error_page 403 = /denied; location = /denied { proxy_pass http://hivemind_sites$request_uri; }"""})
        apply(sites.control, site(WIKI, "wiki", route("/admin", login=login.only("ops")), route("/bob", login=login.only("bob")),
                                  login=login.everyone))
        for path in "/admin/out", "/in", "/admin/front":
            assert proxy.get(WIKI, path, **login.alice) == login.denied and not take_requests("wiki"), path
            assert proxy.get(WIKI, path, **login.headers("ops")) == "200 wiki", path
            assert [headers.get_all("Remote-User") for _, headers in take_requests("wiki")] == [["ops"]]
        assert [proxy.get(WIKI, "/bob/in", **login.headers(user)) for user in ("bob", "ops")] == [login.denied] * 2
        assert [proxy.get(WIKI, "/admin?accel=/file", **login.headers("ops")), proxy.get(WIKI, "/?accel=/admin", **login.alice)] == [
            "200 wiki", login.denied]


def test_nothing_keeps_a_browser_from_signing_in():
    caching = {"Cache-Control": "max-age=3600", "Expires": "Thu, 31 Dec 2037 23:55:55 GMT"}
    warning = "/sso/start is behind its own login"
    with Sites() as sites:
        proxy = start_services(sites)
        assert warning in apply(sites.control, site(WIKI, "wiki", route("/sso", "sso"), login=LOGIN))
        assert warning not in apply(sites.control, site(WIKI, "wiki", route("/sso", "sso", login="none"), login=LOGIN, response_headers=caching))
        for path, user, expected in ("/", "alice", "private, max-age=3600"), ("/", "", "no-store"), ("/", "500", None), ("/sso/start?rd=/", "", None):
            proxy.get(WIKI, path, Accept="text/html", Cookie=f"session={user}")
            assert (proxy.headers["Cache-Control"], "Expires" in proxy.headers) == (expected, user == "alice"), (path, user)
        _, url = proxy.get(WIKI, f"/page?{'a,' * 3000}", Accept="text/html").split()
        assert proxy.get(WIKI, url.removeprefix(f"http://{WIKI}")) == "302 /"


def test_a_check_keeps_its_sign_in_page_while_the_site_changes(monkeypatch):
    old_page, new_page = "https://id.example/start", "https://accounts.example/sign-in"
    monkeypatch.setattr(LoginService, "release", threading.Event())
    with Sites() as sites, concurrent.futures.ThreadPoolExecutor(1) as pool:
        proxy = start_services(sites)
        config = (proxy.dir / SITES).read_text()
        assert "proxy_read_timeout 5s" in config
        proxy.reload_with({SITES: config.replace("proxy_read_timeout 5s", "proxy_read_timeout 1m")})  # `apply` can take longer
        apply(sites.control, site(WIKI, "wiki", login={**LOGIN, "sign_in": old_page}))
        held = pool.submit(proxy.get, WIKI, Accept="text/html", Cookie="session=held")
        until("the login service has the check", lambda: take_requests("sso"))
        apply(sites.control, site(WIKI, "wiki", login={**LOGIN, "sign_in": new_page}))
        assert proxy.get(WIKI, Accept="text/html").startswith(f"302 {new_page}?rd=")
        LoginService.release.set()
        assert held.result().startswith(f"302 {old_page}?rd=")


@EACH_LOGIN
def test_no_alias_avoids_a_login_that_a_route_inherits(login):
    with Sites() as sites:
        proxy = start_services(sites)
        announce(sites.hosts[0], "api", start_application("api", handler=Backend))
        alias = route("/public", "api", strip=True, login="none")
        apply(sites.control, site(WIKI, "wiki", route("/api", "api"), route("/api/health", "api", login="none"), alias, login=login.everyone))
        assert [proxy.get(WIKI, f"/public{path}") for path in ("/api/a", "/API", "/api/health", "/a")] == ["401", "401", "200 api", "200 api"]
        assert proxy.get(WIKI, "/public/api/a", **login.alice) == "200 api"
        apply(sites.control, site(WIKI, "wiki", route("/api", "api", strip=True), alias, login=login.everyone), options=["--force"])
        assert proxy.get(WIKI, "/public/a") == "401"


@EACH_LOGIN
def test_the_login_of_one_site_admits_no_request_for_another_site(login):
    with Sites() as sites:
        proxy = start_services(sites)
        proxy.reload_with({"hivemind.d/host.location": "proxy_set_header Host $http_host;"})
        other = "staff.corp.internal"
        apply(sites.control, site(WIKI, "wiki", login=login.everyone), site(other, "wiki", login=login.everyone))
        assert proxy.get(other, f"http://{WIKI}/", **login.alice) == "403"
        assert proxy.get(f"{WIKI.upper()}.:80", **login.alice) == proxy.get(WIKI, X_Forwarded_Host=other, **login.alice) == "200 wiki"


@EACH_LOGIN
def test_a_decoded_path_injects_no_identity(login):
    with Sites() as sites:
        proxy = start_services(sites)
        proxy.reload_with({"hivemind.d/hooks.conf": "location /hooks { proxy_pass http://hivemind_sites$uri; }"})
        apply(sites.control, site(WIKI, "wiki", route("/hooks", login="none"), login=login.everyone))
        for line_end in "%0D%0A", "%0A":
            assert proxy.get(WIKI, f"/hooks/a%20HTTP/1.0{line_end}Remote-User:%20forged{line_end}X:") == "400"
        assert proxy.get(WIKI, "/hooks/a?text=%0D%0A") == "200 wiki"


@EACH_LOGIN
def test_no_second_site_passes_a_forged_identity_to_a_service_with_a_login(login):
    with Sites() as sites:
        proxy = start_services(sites)
        announce(sites.hosts[0], "api", start_application("api", handler=Backend))

        def is_forged(service, path):
            assert proxy.get(BLOG, path, Remote_User="forged") == f"200 {service}"
            return take_requests(service)[-1][1]["Remote-User"] is not None

        hooks = route("/hooks", login="none")
        apply(sites.control, site(BLOG, "blog", route("/hooks", "wiki")), site(WIKI, "wiki", hooks, login=login.everyone))
        assert not is_forged("wiki", "/hooks")
        apply(sites.control, site(BLOG, "blog", route("/status", "api")), site(WIKI, "wiki", hooks, route("/api", "api", login="none"), login=login.everyone))
        assert is_forged("api", "/status")  # no login applies to that service
        apply(sites.control, site(WIKI, "wiki", hooks, route("/api", "api"), login=login.everyone))
        assert not is_forged("api", "/status")
        apply(sites.control, site(WIKI, "wiki", route("/api", "api"), login="none"), options=["--force"])
        assert is_forged("api", "/status")


def test_an_outage_of_the_login_service_is_reported():
    with Sites() as sites:
        proxy = start_services(sites)

        def list_problems():
            return json.dumps(sites.control.json("doctor")["findings"])

        apply(sites.control, site(WIKI, "wiki", login=LOGIN), site(BLOG, "blog"))
        refusal = try_apply(sites.control, site(BLOG, "blog", login={**LOGIN, "service": "typo"}))
        assert refusal.returncode == 1 and "its login needs an instance of typo" in refusal.stderr, refusal
        apply(sites.control, site(BLOG, "blog", login={**LOGIN, "service": "typo"}), options=["--force"])
        assert proxy.get(BLOG, **ALICE) == "502"
        until("the unknown service is reported", lambda: f"a login of {BLOG} points to the unknown service typo" in list_problems())
        announce(sites.hosts[0], "typo", start_application("typo", handler=LoginService), "--vhost", "portal.corp.internal")
        until("rule 1 is reported", lambda: f"site {BLOG} is unavailable" in list_problems())
        assert sites.hosts[0].cli("withdraw", "sso").returncode == 0
        until("the withdrawal is reported", lambda: "service sso is down" in list_problems())


def test_a_server_without_the_login_location_returns_502():
    with Sites() as sites:
        def list_unprepared():
            return [one["what"].split()[0] for one in sites.control.json("doctor")["findings"] if one["check"] == "nginx-logins"]

        def count_requests():
            figures = sites.control.json("traffic", "wiki")
            return figures["requests"], figures["errors"]

        proxy = start_services(sites)
        generated = (proxy.dir / SITES).read_text()
        proxy.reload_with({SITES: re.sub(r"location = /\.hivemind/login \{.*?\}", "", generated, flags=re.S)})
        wiki = site(WIKI, "wiki", login=LOGIN)
        until("the login needs --force", lambda: "502 on h0-nginx" in try_apply(sites.control, wiki, options=["--dry-run"]).stderr)
        apply(sites.control, wiki, options=["--force"])
        assert [one.get(WIKI, **ALICE) for one in sites.proxies] == ["502", "200 wiki"] and len(take_requests("wiki")) == 1
        assert list_unprepared() == ["h0-nginx"]
        assert sites.proxies[1].get(WIKI) == "401"
        until("only status 502 is an error", lambda: count_requests() == (2, 1))

        # A server that was written by hand is only named if it can receive any site.
        server = "server {{ listen unix:{}; server_name {}; location / {{ proxy_pass http://hivemind_sites; }} }}"
        for name, expected in ("blog.corp.internal", []), ("*.corp.internal", ["h0-nginx"]):
            proxy.reload_with({SITES: generated + server.format(proxy.dir / "own.sock", name)})
            until(f"doctor names {expected}", lambda expected=expected: list_unprepared() == expected)
