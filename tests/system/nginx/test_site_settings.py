"""Site settings and local nginx files, in a cluster with two nginx instances that use the generated configuration."""

import contextlib
import functools
import http.client
import http.server
import json
import re
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path

import pytest

import cluster as system
from cluster import Cluster, free_ports, hivemind, until
from generated_config import SITES, generate_files
from nginx_program import nginx_version
from paths import ROOT
from site_cluster import Application, Sites, start_application
from site_file import apply, route, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

SHOP, WIKI = "shop.corp.internal", "wiki.corp.internal"
LOGIN_LOCATION = "location = /.hivemind/login"  # the last block of the generated server, with its own timeout and headers
# An operator's own login, as in the manual of release 1.1.
OWN_LOGIN = """
upstream login { hivemind service=login; }
server {
    server_name wiki.corp.internal;
    include /etc/nginx/snippets/hivemind-site.conf;
    auth_request /_login;
    location = /_login { internal; proxy_pass http://login/check; }
}
"""


@pytest.mark.namespaces("net")
def test_the_sticky_setting_enables_session_cookies():
    with Sites() as sites:
        first, second = sites.proxies
        ports = [start_application(name) for name in "ab"]

        def announce_shop(*options):
            for host, port in zip(sites.hosts, ports):
                announce(host, "shop", port, "--vhost", SHOP, *options)

        announce_shop()
        assert first.cookie(SHOP) is None
        announce_shop("--sticky")
        page, cookie = first.get(SHOP), first.headers["Set-Cookie"]
        assert re.fullmatch("hivemind_shop=[0-9a-f]{16}; Path=/; HttpOnly; SameSite=Lax", cookie), cookie
        for proxy in sites.proxies * 15:
            assert (proxy.get(SHOP, Cookie=cookie.split(";")[0]), proxy.headers["Set-Cookie"]) == (page, None)

        announce_shop("--sticky=srv,SameSite=None,domain=corp.internal,path=/app")
        cookie = second.cookie(SHOP, "/app/login?next=/", X_Forwarded_Proto="https")
        assert re.fullmatch("srv=[0-9a-f]{16}; Path=/app; Domain=corp.internal; HttpOnly; SameSite=None; Secure", cookie), cookie
        assert "SameSite" not in second.cookie(SHOP, "/app"), "browsers reject SameSite=None without Secure"
        assert second.cookie(SHOP, "/apple") is None, "a request outside the path must not replace the cookie"
        announce_shop("--sticky=domain=other.example")
        assert "Domain" not in second.cookie(SHOP), "browsers reject a foreign domain"
        announce_shop()
        assert first.cookie(SHOP) is None


class ConnectionEcho(Application):
    """Responds with the client's port, which identifies the connection."""

    def do_GET(self):
        self.path = f"/{self.client_address[1]}"
        super().do_GET()


@pytest.mark.namespaces("net")
def test_readiness_follows_a_drain():
    with Sites() as sites:
        own, other = sites.hosts
        announce(own, "nginx-sites", sites.proxies[0].values["http"])
        announce(other, "nginx-sites", start_application("other"), "--address", "192.0.2.1")
        announce(other, "shop", start_application("shop"), "--vhost", SHOP)
        sites.expect("200 ready", "hivemind.localhost", "/ready")
        assert own.cli("drain").returncode == 0
        sites.expect("503", "hivemind.localhost", "/ready")
        sites.expect("200 shop /", SHOP)
        assert own.cli("undrain").returncode == other.cli("drain").returncode == 0
        sites.expect("200 ready", "hivemind.localhost", "/ready")


@pytest.mark.namespaces("net")
def test_the_backend_https_setting_connects_with_tls():
    with Sites() as sites:
        host, proxy, names = sites.hosts[0], sites.proxies[0], set()
        port = start_application("tls", proxy.dir / "tls.pem", names)
        announce(host, "wiki", start_application("plain"), "--vhost", WIKI)
        announce(host, "shop", port, "--vhost", SHOP)
        assert proxy.get(SHOP) == "502"
        announce(host, "shop", port, "--vhost", SHOP, "--backend-https")
        for _ in range(3):
            sites.expect("200 tls /", SHOP)
            sites.expect("200 plain /", WIKI)
        assert names == {SHOP}, names

        # The table has no settings for a service without instances, so a waiting request must read them later.
        assert host.cli("withdraw", "shop").returncode == 0
        until("nginx has removed the instance", lambda: f":{port}" not in proxy.get("hivemind.localhost"))
        assert proxy.get(WIKI) == "200 plain /", "other services keep plain HTTP when no service has settings any more"
        waits = proxy.count_waits()
        waiting = proxy.send(f"GET / HTTP/1.0\r\nHost: {SHOP}\r\n\r\n", source="127.0.0.1")
        until("the request waits", lambda: proxy.count_waits() > waits)
        announce(host, "shop", port, "--vhost", SHOP, "--backend-https")
        assert waiting.makefile().read().endswith("tls /")

        # Since 1.29.7, nginx keeps backend connections by default, but separately for each location.
        keepalive = "" if nginx_version() >= (1, 29, 7) else "keepalive 8;"
        proxy.reload_with({"conf.d/pooled.conf": f"""upstream pooled {{ hivemind service=echo; {keepalive} }}
            server {{ listen 127.0.0.1:{proxy.values["http"]}; server_name pooled.example;
                      location / {{ proxy_pass http://pooled; proxy_http_version 1.1; proxy_set_header Connection ""; }} }}"""})
        announce(host, "echo", start_application("echo", proxy.dir / "tls.pem", handler=ConnectionEcho), "--backend-https")
        until("nginx has the instance", lambda: proxy.get("pooled.example").startswith("200"))
        # An idle client holds memory, so that the next request has a different address in the worker.
        with contextlib.ExitStack() as idle_clients:
            connections = set()
            for _ in range(20):
                idle_clients.enter_context(proxy.send("GET / HTTP/1.1\r\n", source="127.0.0.1"))
                connections.add(proxy.get("pooled.example"))
        assert len(connections) == 1, connections


@pytest.mark.namespaces("net")
def test_path_routes_select_their_service():
    with Sites() as sites:
        (one, two), proxy = sites.hosts, sites.proxies[0]
        shop, api = start_application("shop"), start_application("api")
        routes = route("/api/v2", "v2"), route("/api/docs", "shop"), route("/lost", "lost")
        apply(sites.control, site(SHOP, "shop", route("/api", "api"), *routes))
        announce(two, "api", api, "--sticky=srv")
        announce(two, "V2", start_application("v2", proxy.dir / "tls.pem"), "--backend-https")
        announce(one, "shop", shop, "--vhost", SHOP, "--sticky=srv")
        for service, paths in {"api": ["/api", "/api/", "/api?a=b", "/api/v22", "//api/x", "/%61pi/x", "/api/a%2Fb;jsessionid=1"],
                               "v2": ["/api/v2", "/api/v2/x"],
                               "shop": ["/", "/apiary", "/API", "/x/api", "/x?/../y", "/api/docs/x"]}.items():
            for path in paths:  # Python's server reduces leading slashes to one
                sites.expect(f"200 {service} {path.replace('//', '/')}", SHOP, path)
        sites.expect("502", SHOP, "/lost/x")
        assert [(proxy.cookie(SHOP, path) or "=").split("=")[0] for path in ("/", "/api", "/api/v2")] == ["srv", "srv_api", ""]

        apply(sites.control, site(SHOP, "shop", route("/api", "api", allow=["127.0.0.2", "127.0.0.3"]), *routes, allow=["127.0.0.3", "127.0.0.4"]))
        for source, wanted in ("127.0.0.2", "403"), ("127.0.0.3", "200 api /api"), ("127.0.0.4", "403"):
            sites.expect(wanted, SHOP, "/api", source=source)


@pytest.mark.namespaces("net")
def test_allowlists_apply_to_every_spelling_of_a_route():
    """The unit test ngx_paths has more spellings."""
    with Sites() as sites:
        host, proxy, port = sites.hosts[0], sites.proxies[0], start_application("app")
        apply(sites.control, site(SHOP, "shop", route("/admin", "admin", allow=["127.0.0.2"]), route("/admin/help", "shop", allow="any")))
        for service in "admin", "shop":
            announce(host, service, port)
        announce(host, "wiki", port, "--vhost", WIKI)
        sites.expect("200 app /x/../y", WIKI, "/x/../y")
        for path in "/x/..;/admin/", "/admin/..%2fx", "/admin/../x", "/x/../admin", "/x#/../admin", f"http://{SHOP}/admin/%2e%2e":
            assert proxy.get(SHOP, path) == proxy.get(SHOP, path, source="127.0.0.2") == "400", path
        for path in "/admin;x/", "/ADMIN/?a", "/;a%2fb/admin", "/admin//help", "/admin/%68elp", "/index.phpadmin":
            assert (proxy.get(SHOP, path), proxy.get(SHOP, path, source="127.0.0.2")) == ("403", f"200 app {path}"), path
        for path in "/;jsessionid=1", "/admin/help/a%2Fb//c;jsessionid=1", "/admin/help?/..":
            assert proxy.get(SHOP, path) == f"200 app {path}"
        assert proxy.get(SHOP, f"http://{WIKI}/ADMIN") == "403", "a backend may receive the Host header"

        listen = f"listen 127.0.0.1:{proxy.values['http']};"
        proxy.reload_with({"conf.d/own.conf": f"""upstream fixed {{ hivemind vhost={SHOP}; }}
            server {{ {listen} server_name fixed.example; location / {{ proxy_pass http://fixed; }} }}
            server {{ {listen} server_name {SHOP} alias.example; error_page 403 502 /denied;
                location /admin/down {{ return 502; }}
                location = /denied {{ add_header X-Page $upstream_status always; proxy_pass http://fixed; }}
                location / {{ rewrite ^ /index.php break; proxy_pass http://127.0.0.1:{port}$request_uri; }} }}"""})
        assert [proxy.get("fixed.example", path) for path in ("/", "/ADMIN", "/admin/../x")] == ["200 app /", "502", "502"]
        for name in SHOP, "alias.example":
            assert [proxy.get(name, path) for path in ("/", "/admin/../x", "/ADMIN")] == ["200 app /", "400", "403"]
            assert proxy.headers["X-Page"] == "200", "error_page must keep working"

        assert host.cli("withdraw", "admin").returncode == 0
        sites.expect("403", SHOP, "/ADMIN")
        assert (proxy.get(SHOP, "/admin/down"), proxy.headers["X-Page"]) == ("502", "200")


@pytest.mark.namespaces("net")
def test_clients_cannot_forge_the_forwarded_host():
    """An application that serves several sites may select the site by a forwarding header."""
    with Sites() as sites:
        host, proxy, port = sites.hosts[0], sites.proxies[0], start_application("app")
        admin = "admin.corp.internal"
        apply(sites.control, site(admin, "admin", allow=["127.0.0.2"]), site(SHOP, "shop", route("/admin", allow=["127.0.0.2"])))
        announce(host, "wiki", port, "--vhost", WIKI)
        sites.expect("200 app /", WIKI)
        for header in ({"X-Forwarded-Host": admin}, {"X-Forwarded-Host": f"{WIKI}, {admin.upper()}.:443"},
                       {"Forwarded": f'proto=http;Host="{admin}:80"'}):
            assert proxy.get(WIKI, **header) == "403", header
            assert proxy.get(WIKI, source="127.0.0.2", **header) == "200 app /", header
        assert proxy.get(WIKI, "/admin", X_Forwarded_Host=SHOP) == "403"
        for names in WIKI, SHOP, "cdn.example, [::1]:80, :", "x" * 2000:
            assert proxy.get(WIKI, X_Forwarded_Host=names) == "200 app /", names
        assert proxy.get(WIKI, X_Forwarded_Host=",".join([SHOP] * 17)) == "400"


class ConnectionLogin(Application):
    """Authenticates the connection, like NTLM. The credentials `finish` must follow `begin` on the same connection. The
    header X-Earlier counts the connection's earlier requests, and X-Credentials the earlier requests with credentials."""
    earlier = ()

    def do_GET(self):
        credentials = (self.headers["Authorization"] or self.headers["Proxy-Authorization"] or "none").split()[-1]
        self.send_response(200 if {"begin", "finish"} <= {*self.earlier, credentials} else 401)
        self.send_header("X-Earlier", len(self.earlier))
        self.send_header("X-Credentials", len(self.earlier) - self.earlier.count("none"))
        self.send_header("Content-Length", 0)
        self.end_headers()
        self.earlier += (credentials,)


@pytest.mark.namespaces("net")
def test_authenticated_backend_connections_are_not_shared():
    with Sites() as sites:
        host, proxy = sites.hosts[0], sites.proxies[0]
        announce(host, "shop", start_application("shop", handler=ConnectionLogin), "--vhost", SHOP)
        announce(host, "wiki", start_application("wiki", proxy.dir / "tls.pem", handler=ConnectionLogin), "--vhost", WIKI, "--backend-https")
        proxy.reload_with({SITES: (proxy.dir / SITES).read_text().replace("keepalive_timeout 1s", "keepalive_timeout 1h"),
                           "conf.d/own.conf": "upstream own { hivemind service=shop; keepalive 8; }",
                           "hivemind.d/own.conf": """location /own { proxy_pass http://own; proxy_set_header Connection "";
                                                                     proxy_set_header Authorization $http_x_token; }"""})

        def check(site, path, header, scheme):
            def send(client, credentials=None):
                client.request("GET", path, headers={"Host": site, **({header: f"{scheme} {credentials}"} if credentials else {})})
                response = client.getresponse()
                response.read()
                return response.status, int(response.headers["X-Credentials"])

            alice, mallory = (http.client.HTTPConnection("127.0.0.1", proxy.values["http"], system.DEADLINE_S) for _ in range(2))
            with contextlib.closing(alice), contextlib.closing(mallory):
                assert send(alice, "begin") == send(mallory) == send(mallory, "finish") == (401, 0), (site, header, scheme)
                assert send(alice, "finish") == (200, 1), "the handshake must stay on one connection"
                assert send(mallory) == send(alice) == send(alice, "other") == (401, 0), "the client may be a shared proxy"

        for scheme in "NTLM", "ntlm", "\tNEGOTIATE\t", "Nego2", "Kerberos", "Basic eA==, NTLM":
            check(SHOP, "/", "Authorization", scheme)
        check(SHOP, "/", "proxy-AUTHORIZATION", "NTLM")
        check(SHOP, "/own", "X-Token", "Negotiate")
        check(WIKI, "/", "Authorization", "NTLM")
        assert proxy.get(SHOP, Authorization="Bearer x") == "401" and int(proxy.headers["X-Earlier"]) > 0, "other schemes share connections"


@pytest.mark.namespaces("net")
def test_conflicting_settings_are_reported():
    with Sites() as sites:
        (one, two), proxy = sites.hosts, sites.proxies[0]
        ports = [start_application("shop") for _ in sites.hosts]

        def conflicts():
            return {row["host"]: match[1] for row in sites.control.json("services", "shop")
                    if (match := re.search("conflicting settings: '(.*)'", row["reason"]))}

        announce(one, "shop", ports[0], "--vhost", SHOP, "--sticky=z")
        announce(two, "shop", ports[1], "--vhost", SHOP)
        assert conflicts() == {"h1": "sticky=z"} and proxy.cookie(SHOP).startswith("z=")
        announce(two, "shop", ports[1], "--vhost", SHOP, "--sticky=y")
        assert conflicts() == {"h0": "sticky=y"} and proxy.cookie(SHOP).startswith("y=")
        announce(one, "shop", ports[0], "--vhost", SHOP, "--sticky=x")
        assert conflicts() == {"h1": "sticky=x"} and proxy.cookie(SHOP).startswith("x="), "the value decides, not the host"


def test_invalid_setting_values_are_rejected():
    """`announce --label` is also the parser of container labels."""
    for options, reason in [
            (["--sticky="], "cookie name"), (["--sticky=a;b"], "cookie name"), (["--sticky=a,secure"], "followed only by"),
            (["--sticky=samesite=no"], "lax, strict or none"), (["--sticky=domain=a b"], "domain name"),
            (["--sticky=path=app"], "begin with '/'"), (["--sticky=path=/a;b"], "begin with '/'"),
            (["--sticky", "--sticky=a"], "given twice"), (["--udp", "--backend-https"], "uses UDP")]:
        done = hivemind("announce", "--label", "shop", "80", *options)
        assert done.returncode == 2 and reason in " ".join(done.stderr.split()), (options, done)
    with Cluster() as cluster:
        for i, (keys, reason) in enumerate([("sticky_cookie: srv", "without `sticky: true`"), ("tags: ['sticky=a b']", "cookie name")]):
            node = cluster.add(f"n{i}", free_ports(1)[0], "control, host", f"control: {{bootstrap: true}}\nservices: [{{name: a, port: 80, {keys}}}]\n")
            done = hivemind("check-config", node.file)
            assert done.returncode != 0 and reason in done.stderr, (keys, done)


@pytest.mark.namespaces("net")
def test_yaml_keys_configure_site_settings_and_udp():
    with Sites(f"""services:
  - {{name: shop, port: 1, vhosts: [{SHOP}], sticky: true, sticky_cookie: "srv,path=/a", backend_https: true}}
  - {{name: sip, port: 5060, udp: true, sticky: false}}
""") as sites:
        def ports(protocol):
            return re.findall(r"SRV \d+ \d+ (\d+)", sites.control.cli("dns query", f"_sip._{protocol}.corp.internal", "SRV").stdout)

        until("the SRV record exists", lambda: ports("udp") == ["5060"])
        assert ports("tcp") == []
        assert {row["service"]: row["tags"] for row in sites.control.json("services")} == {
            "shop": ["sticky=srv,path=/a", "backend-https"], "sip": ["udp"]}
        announce(sites.hosts[1], "sip", 5061)
        assert (ports("udp"), ports("tcp")) == (["5060"], ["5061"])
        announce(sites.hosts[1], "sip", 5061, "--udp")
        assert (sorted(ports("udp")), ports("tcp")) == (["5060", "5061"], [])
        announce(sites.hosts[1], "sip", 5061, "--udp", "--tag", "tcp")
        assert (sorted(ports("udp")), ports("tcp")) == (["5060", "5061"], ["5061"])


@pytest.mark.namespaces("net")
def test_http2_syntax_matches_the_nginx_version():
    with tempfile.TemporaryDirectory() as directory:
        def find_http2(*nginx, file=SITES):
            return set(re.findall(r"(?:\d+ ssl |\d+ |if \(\$)?http2[^;]*", generate_files(Path(directory), *nginx)[file]))

        assert find_http2("1.9.15") == find_http2("1.25.0") == {"443 ssl http2"}
        assert find_http2("1.25.1") == find_http2("1.26.3") == {"http2 on", "if ($http2 = h2c) { return 505"}
        assert find_http2("1.26.3", file="snippets/hivemind-site.conf") == find_http2("1.26.3")
        assert find_http2("1.22.1", "") == find_http2("1.26.3", "") == set()


@pytest.mark.namespaces("net")
def test_http2_requires_tls():
    """The default server of a port decides whether nginx accepts cleartext HTTP/2. That is first the generated server,
    and then a server that includes the snippet."""
    with Sites() as sites:
        proxy = sites.proxies[0]
        announce(sites.hosts[0], "shop", start_application("shop"), "--vhost", SHOP, "--vhost", WIKI)
        files = {path: re.sub(r"\$hivemind_certificate\w*", str(proxy.dir / "tls.pem"), (proxy.dir / path).read_text())
                 for path in (SITES, "snippets/hivemind-site.conf")}
        own_server = {"conf.d/a.conf": f"server {{ server_name {WIKI}; include /etc/nginx/snippets/hivemind-site.conf; }}"}
        plain, tls = f"http://127.0.0.1:{proxy.values['http']}/", f"https://127.0.0.1:{proxy.values['tls']}/"
        for changes in files, own_server:
            proxy.reload_with(changes)
            for name in SHOP, WIKI:
                host = "-H", f"Host: {name}", "-w", "%{http_code} %{http_version}"
                assert proxy.curl("--http2", *host, tls) == "200 2"
                assert proxy.curl(*host, plain) == "200 1.1"
                # Before 1.25.1, nginx does not recognize the HTTP/2 preface on this port.
                result = proxy.curl("--http2-prior-knowledge", *host, plain)
                assert result == ("505 2" if "http2 on" in files[SITES] else "000 0"), result


@pytest.mark.namespaces("net")
@pytest.mark.usefixtures("hops")
def test_http2_and_the_websocket_timeout_work_together():
    with Sites() as sites:
        proxy = sites.proxies[0]
        announce(sites.hosts[0], "shop", start_application("shop"), "--vhost", SHOP)
        generated = (proxy.dir / SITES).read_text()
        assert "websocket_timeout=1h" in generated and "proxy_read_timeout" not in generated.partition(LOGIN_LOCATION)[0]
        certificate = re.sub(r"\$hivemind_certificate\w*", str(proxy.dir / "tls.pem"), generated)
        proxy.reload_with({SITES: certificate.replace("websocket_timeout=1h", "websocket_timeout=6s"),
                           "hivemind.d/timeout.conf": "proxy_read_timeout 3s;"})
        host = "-H", f"Host: {SHOP}", "-w", "%{http_code} %{http_version}"
        assert proxy.curl("--http2", *host, f"https://127.0.0.1:{proxy.values['tls']}/") == "200 2"
        assert proxy.curl(*host, f"http://127.0.0.1:{proxy.values['http']}/") == "200 1.1"

        websocket = proxy.send(f"GET / HTTP/1.1\r\nHost: {SHOP}\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n", source="127.0.0.1")
        assert websocket.recv(1000).startswith(b"HTTP/1.1 101")
        for _ in range(2):  # the second request starts when the WebSocket certainly has its own timeout
            assert proxy.get(SHOP, "/silent") == "504"
            websocket.sendall(b"still open\n")
            start = time.monotonic()
            assert websocket.recv(1000) == b"still open\n", "other requests must time out before the WebSocket"
        assert websocket.recv(1000) == b"" and time.monotonic() - start > 5


@contextlib.contextmanager
def serve_shop_over_tls():
    """Yields an nginx that serves SHOP on both ports, and the curl arguments for a request to the TLS port."""
    with Sites() as sites:
        proxy = sites.proxies[0]
        announce(sites.hosts[0], "shop", start_application("shop"), "--vhost", SHOP)
        proxy.reload_with({SITES: re.sub(r"\$hivemind_certificate\w*", str(proxy.dir / "tls.pem"), (proxy.dir / SITES).read_text())})
        yield proxy, lambda path: ("-H", f"Host: {SHOP}", f"https://127.0.0.1:{proxy.values['tls']}{path}")


@pytest.mark.namespaces("net")
@pytest.mark.usefixtures("hops")
def test_upgrade_headers_are_forwarded_except_h2c():
    with serve_shop_over_tls() as (proxy, request):
        response = proxy.curl("--http2", "-D", "-", *request("/apache")).lower()
        assert response.startswith("http/2 200") and "upgrade" not in response, response
        for protocol, status in ("WebSocket", 101), ("tailscale-control-protocol", 101), ("h2c", 200), ("x, H2C", 200):
            with proxy.send(f"GET / HTTP/1.1\r\nHost: {SHOP}\r\nUpgrade: {protocol}\r\nConnection: keep-alive, Upgrade\r\n\r\n",
                            source="127.0.0.1") as connection:
                response = connection.recv(1000).decode()
            assert response.startswith(f"HTTP/1.1 {status}") and ("Upgrade: " in response) == (status == 101), (protocol, response)


@pytest.mark.namespaces("net")
@pytest.mark.usefixtures("hops")
def test_a_proxy_header_can_be_replaced():
    """Follows docs/how-to/customize-nginx.md."""
    headers = re.search(r"proxy_set_header Host \$http_host;\n(.+\n)+", (ROOT / "docs/how-to/customize-nginx.md").read_text())[0]
    with serve_shop_over_tls() as (proxy, _):
        assert re.findall(r"proxy_set_header (\S+)", headers) == re.findall(r"proxy_set_header (\S+)", (proxy.dir / SITES).read_text().partition(LOGIN_LOCATION)[0])
        proxy.reload_with({"hivemind.d/headers.location": headers})
        assert proxy.get(f"{SHOP}:8443", "/host") == f"200 shop {SHOP}:8443"


@pytest.mark.namespaces("net")
def test_allowlists_apply_after_prefix_removal():
    class RawPath(Application):
        def do_GET(self):
            self.path = self.requestline.split()[1]  # Python merges the leading slashes
            super().do_GET()

    with Sites() as sites:
        host, proxy = sites.hosts[0], sites.proxies[0]
        for name in "shop", "api", "files", "admin":
            announce(host, name, start_application(name, handler=RawPath))
        restricted = ("/admin", "admin"), ("/api/users", "admin"), ("/keys", "api")
        aliases = ("/v1", "shop"), ("/api", "api"), ("/api2", "api"), ("/files", "files")
        apply(sites.control, site(SHOP, "shop", route("/admin/help", "shop", allow="any"), route("/raw", "api"),
                                  *(route(*one, allow=["192.0.2.1"]) for one in restricted), *(route(*one, strip=True) for one in aliases)))
        for path in "/v1/admin /v1//ADMIN/x /v1/;a%2Fb/admin /api/keys /api2/users".split():
            assert proxy.get(SHOP, path) == "403", path
        for path, expected in (("/v1", "shop /"), ("/v1/admin/help", "shop /admin/help"), ("/api/admin", "api /admin"),
                               ("/files/admin", "files /admin"), ("/files/keys", "files /keys"), ("/v1/users", "shop /users"),
                               ("//raw//x", "api /raw//x"), ("/%2f/raw/x?a", "api /raw/x?a")):
            assert proxy.get(SHOP, path) == f"200 {expected}", path


@pytest.mark.namespaces("net")
def test_a_file_server_works_below_a_prefix(tmp_path):
    """Follows docs/how-to/declared-sites.md."""
    server = re.search(r"```nginx\n(.*?) *```", (ROOT / "docs/how-to/declared-sites.md").read_text(), re.S)[1]
    (tmp_path / "docs").mkdir()
    with Sites() as sites:
        host, proxy = sites.hosts[0], sites.proxies[0]
        announce(host, "files", start_application("files", handler=functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)))
        announce(host, "shop", start_application("shop"), "--vhost", SHOP)
        apply(sites.control, site(SHOP, "shop", route("/files", "files", strip=True)))
        assert proxy.get(SHOP, "/files/docs") == "301 /docs/"
        proxy.reload_with({"conf.d/shop.conf": server.replace("shop.home.arpa", SHOP)})
        for path, location in ("/files?a", "/files/?a"), ("/files/docs", "/files/docs/"):
            assert proxy.get(SHOP, path).startswith("30") and proxy.headers["Location"] == location
            assert proxy.get(SHOP, location).startswith("200")
        assert proxy.get(SHOP, "/cart") == "200 shop /cart"


@pytest.mark.namespaces("net")
def test_a_regex_server_name_in_a_later_file_takes_effect():
    with Sites() as sites:
        proxy = sites.proxies[0]
        announce(sites.hosts[0], "shop", start_application("shop"), "--vhost", SHOP, "--vhost", WIKI)
        proxy.reload_with({"conf.d/wiki.conf": "server { server_name ~^wiki; include /etc/nginx/snippets/hivemind-site.conf; deny all; }"})
        assert [proxy.get(WIKI), proxy.get(SHOP)] == ["403", "200 shop /"]


@pytest.mark.namespaces("net")
@pytest.mark.usefixtures("hops")
def test_server_sent_events_are_not_buffered():
    with serve_shop_over_tls() as (_, request):
        for version in "--http1.1", "--http2":
            command = ["curl", "-skN", "--noproxy", "*", "--max-time", str(system.DEADLINE_S), version, *request("/events")]
            with subprocess.Popen(command, stdout=subprocess.PIPE) as client:
                line = client.stdout.readline()
                client.kill()
            assert line == b"data: first\n", version


@pytest.mark.namespaces("net")
def test_local_files_work_as_documented():
    """Follows docs/how-to/customize-nginx.md."""
    manual = (ROOT / "docs/how-to/customize-nginx.md").read_text()
    files = {"conf.d/wiki.conf": OWN_LOGIN,
             "hivemind.d/headers.conf": re.search(r"add_header .*\n.*", manual)[0],
             "hivemind.d/limits.location": "client_max_body_size 1k;"}
    stream = "stream { upstream db { hivemind service=db; } server { listen 127.0.0.%d:5432; proxy_pass db; } }"
    items = ["the stream server on TCP port 5432 for service=db", f"the server block for {WIKI}",
             "the file hivemind.d/headers.conf", "the file hivemind.d/limits.location"]
    with Sites() as sites:
        (host, _), (first, second) = sites.hosts, sites.proxies

        def diagnose():
            """Returns the problems and the notes of the check."""
            report = host.json("doctor")
            return [[one["what"] for one in report[kind] if one["check"] == "nginx-files"] for kind in ("findings", "notes")]

        announce(host, "login", start_application("login"))
        announce(host, "wiki", start_application("wiki"), "--vhost", WIKI)
        announce(host, "shop", start_application("shop"), "--vhost", SHOP)
        first.reload_with({**files, "stream.conf": stream % 1})
        assert [first.get(WIKI), first.get(WIKI, Cookie="user=alice"), first.get(SHOP)] == ["401", "200 wiki /", "200 shop /"]
        assert first.headers["X-Content-Type-Options"] == "nosniff"
        assert first.get(SHOP, Content_Length="2000") == "413"
        problems = until("doctor reports the differences", lambda: diagnose()[0])
        assert sorted(re.match("h1-nginx lacks (.*), which h0-nginx has", problem)[1] for problem in problems) == sorted(items), problems

        second.reload_with({**files, "stream.conf": stream % 2, "hivemind.d/limits.location": "client_max_body_size 2k;"})
        until("doctor reports no problem", lambda: not diagnose()[0])
        assert [note.split(" differs")[0] for note in diagnose()[1]] == [items[-1]]
        assert host.cli("withdraw", "login").returncode == 0
        sites.expect("500", WIKI, Cookie="user=alice")

        for proxy in sites.proxies:
            proxy.stop()
        done = sites.control.cli("token create", "--like", "h0")
        assert done.returncode == 0 and all(item in done.stderr for item in items) and f"{first.dir}/stream.conf" in done.stderr, done


@pytest.mark.namespaces("net")
def test_a_cached_login_does_not_admit_other_clients():
    """The login in the manual of release 1.1 did not disable the cache for its subrequest."""
    with Sites() as sites:
        host, proxy = sites.hosts[0], sites.proxies[0]
        announce(host, "login", start_application("login"))
        announce(host, "wiki", start_application("wiki"), "--vhost", WIKI)
        proxy.reload_with({"conf.d/wiki.conf": OWN_LOGIN,
                           "conf.d/cache.conf": f"proxy_cache_path {proxy.dir}/cache keys_zone=pages:1m;",
                           "hivemind.d/cache.conf": "proxy_cache pages; proxy_cache_valid any 1h; "
                                                    "add_header X-Cache $upstream_cache_status;"})
        for cache_status in "MISS", "HIT":
            page = proxy.get(WIKI, Cookie="user=alice"), proxy.headers["X-Cache"]
            assert proxy.get(WIKI) == "401"
            assert page == ("200 wiki /", cache_status)


@pytest.mark.namespaces("net")
def test_an_error_page_does_not_turn_a_failed_auth_request_into_success():
    with Sites() as sites:
        host, proxy = sites.hosts[0], sites.proxies[0]
        announce(host, "wiki", start_application("wiki"), "--vhost", WIKI)
        proxy.reload_with({"conf.d/wiki.conf": OWN_LOGIN,
                           "hivemind.d/errors.conf": "error_page 502 = /sorry; location = /sorry { return 200 sorry; }"})
        assert proxy.get(WIKI) == "500"


@pytest.mark.namespaces("net")
def test_site_list_matches_the_reference():
    """GET /nginx/sites and /nginx/certificates return what the API reference shows."""
    with Sites() as sites:
        cluster = sites.control.cluster
        port, api = free_ports(2)
        node = cluster.add("ui", port, "http", f"join: ['127.0.0.1:{sites.control.port}']\nhttp: {{listen: '127.0.0.1:{api}'}}\n").start()
        until("the API is ready", node.is_healthy)
        reference = hivemind("http", "document").stdout
        examples = {name: json.loads(text) for name, text in re.findall(r"\$URL/nginx/(\w+)\n    (.*)", reference)}

        def get(name):
            with urllib.request.urlopen(f"http://127.0.0.1:{api}/nginx/{name}", timeout=30) as reply:
                return json.load(reply)

        assert get("sites") == {"sites": [], "omitted": 0} and get("certificates") == []
        apply(sites.control, site(SHOP, "shop", route("/api", "api", strip=True), allow=["10.0.0.0/8"]))
        assert get("sites") == examples["sites"], get("sites")
        apply(sites.control, site(SHOP, "shop", route("/a", allow=["10.0.0.1"]), route("/a/b", "api"), allow=["10.0.0.0/8"], redirects=[WIKI]))
        shop, wiki = get("sites")["sites"]
        assert shop["restrictions"] == [{"prefix": prefix, "allowlist": "10.0.0.1"} for prefix in ("/a", "/a/b")]
        assert (wiki["site"], wiki["service"], wiki["redirect"]) == (WIKI, "shop", SHOP), wiki

        pem = cluster.dir / "shop.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "30",
                        "-subj", f"/CN={SHOP}", "-addext", f"subjectAltName=DNS:{SHOP}", "-keyout", pem, "-out", pem],
                       check=True, stderr=subprocess.DEVNULL)
        until("the certificate is added", lambda: sites.control.cli("https add", pem).returncode == 0)
        until("the certificate is listed", lambda: get("certificates"))
        [certificate] = get("certificates")
        assert certificate.keys() == examples["certificates"][0].keys() - {"root"} and certificate["site"] == SHOP, certificate
        assert round((certificate["ends"] - time.time()) / 86400) == 30, certificate
