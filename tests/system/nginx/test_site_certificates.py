"""How the generated server uses the certificates of the cluster."""

import pathlib
import socket
import ssl
import statistics
import subprocess

import pytest

from cluster import DEADLINE_S, hivemind, until
from nginx_https import Authority
from site_cluster import Application, Sites, start_application
from site_file import apply, route, site
from site_logins import list_users
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]


def add_certificate(proxy, path):
    until("nginx accepts the certificate", lambda: hivemind("https", "add", path, "--socket", proxy.dir / "socket").returncode == 0)


def shake_hands(proxy, context, name):
    """Returns the certificate in PEM format, after nginx has answered a request."""
    with context.wrap_socket(socket.create_connection(("127.0.0.1", proxy.values["tls"]), DEADLINE_S), server_hostname=name) as connection:
        certificate = ssl.DER_cert_to_PEM_cert(connection.getpeercert(True))
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        connection.recv(100)
        return certificate


def test_a_worker_parses_a_certificate_once_for_all_its_names():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with Sites() as sites:
        proxy, authority = sites.proxies[0], Authority(sites.cluster.dir / "authority")
        proxy.reload_with({"conf.d/tls.conf": "ssl_protocols TLSv1.2 TLSv1.3;"})

        def add_and_wait(path, name):
            add_certificate(proxy, path)
            until(f"{name} has {path.name}", lambda: shake_hands(proxy, context, name) in path.read_text())

        def measure_cpu_ns(names):
            children = pathlib.Path(f"/proc/{proxy.process.pid}/task/{proxy.process.pid}/children").read_text().split()
            [stats] = [pathlib.Path(f"/proc/{pid}/schedstat") for pid in children if "worker" in pathlib.Path(f"/proc/{pid}/cmdline").read_text()]
            before = int(stats.read_text().split()[0])
            assert all(shake_hands(proxy, context, name) in wildcard.read_text() for name in names)
            return int(stats.read_text().split()[0]) - before

        # The long chain makes parsing cost several handshakes, so that a loaded machine cannot blur the difference.
        wildcard = authority.make("wildcard", "*.corp.internal")
        wildcard.write_text(wildcard.read_text() + (authority.dir / "root.pem").read_text() * 12)
        add_and_wait(wildcard, "a.corp.internal")
        ratios = [measure_cpu_ns(f"site-{turn}-{number}.corp.internal" for number in range(10)) / measure_cpu_ns(["a.corp.internal"] * 10)
                  for turn in range(9)]
        assert statistics.median(ratios) < 1.7, ratios

        trace = subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{proxy.values['tls']}", "-servername", "a.corp.internal", "-tls1_3",
                                "-msg", "-ign_eof"], input="GET / HTTP/1.0\r\n\r\n", capture_output=True, text=True, check=False).stdout
        assert trace.count(", NewSessionTicket") == 1, trace

        own = authority.make("own", "a.corp.internal")
        add_and_wait(own, "a.corp.internal")
        add_and_wait(authority.make("renewed", "*.corp.internal"), "b.corp.internal")
        assert shake_hands(proxy, context, "A.corp.internal") in own.read_text()
        assert hivemind("https", "remove", "*.corp.internal", "--socket", proxy.dir / "socket").returncode == 0
        until("the name has the fallback", lambda: shake_hands(proxy, context, "b.corp.internal") == shake_hands(proxy, context, None))


class Download(Application):
    """Answers a POST request with X-Accel-Redirect to a page behind the login."""

    def do_POST(self):
        self.wfile.write(b"HTTP/1.1 200 OK\r\nX-Accel-Redirect: /file\r\nContent-Length: 0\r\n\r\n")


def test_only_a_browser_over_http_is_sent_to_https_before_its_login():
    wiki, blog, login = "wiki.corp.internal", "blog.corp.internal", {"service": "sso", "path": "/check"}
    browser = {"Accept": "text/html,*/*", "Cookie": "user=alice"}
    with Sites() as sites:
        proxy, authority = sites.proxies[0], Authority(sites.cluster.dir / "authority")
        for service in "wiki", "blog", "sso":
            announce(sites.hosts[0], service, start_application(service, handler=Download))
        routes = route("/hooks", login="none"), route("/sso", "sso", login="none"), route("/id", "sso", strip=True, login="none")
        apply(sites.control, site(wiki, "wiki", *routes, route("/admin", login=list_users("alice")), login=login), site(blog, "blog", login=login))
        add_certificate(proxy, authority.make("wiki", wiki))
        sites.expect(f"307 https://{wiki}/a%2Fb?c=d", wiki, "/a%2Fb?c=d", **browser)
        assert proxy.headers["Cache-Control"] == "no-store"
        assert [proxy.get(wiki, "/admin", **browser), proxy.get(wiki, "/admin")] == [f"307 https://{wiki}/admin", "401"]
        for path in "/sso/start?rd=/", "/id/start":  # a link can lead to the login service directly
            assert proxy.get(wiki, path, **browser) == f"307 https://{wiki}{path}"
            assert proxy.get(wiki, path).startswith("200 sso")

        for host, path, headers in ((blog, "/", {}), (wiki, "/hooks", {}), (f"{wiki}:8080", "/", {}), (wiki, "/", {"Accept": "*/*"}),
                                    (wiki, "/", {"Authorization": "Bearer a"}), (wiki, "/", {"Sec-Fetch-Mode": "navigate"}),
                                    (wiki, "/", {"X-Forwarded-Proto": "https"}), (wiki, "/", {"Forwarded": "proto=https"})):
            assert proxy.get(host, path, **browser | headers).startswith("200"), (host, path, headers)
        options = ["-H", f"Host: {wiki}", "-H", "Accept: text/html"]
        assert proxy.curl(*options, f"https://127.0.0.1:{proxy.values['tls']}/") == "401"
        for path in "/", "/hooks":  # after status 307, the client would repeat the POST request
            assert proxy.curl(*options, "-d", "", f"http://127.0.0.1:{proxy.values['http']}{path}") == "401", path

        config = (proxy.dir / "conf.d/hivemind.conf").read_text()
        proxy.reload_with({"hivemind.d/errors.conf": "error_page 307 = @backend; location @backend { proxy_pass http://hivemind_sites; }"})
        assert proxy.get(wiki, Accept="text/html") == f"307 https://{wiki}/"
        without_tls = "".join(line for line in config.splitlines(True) if " ssl" not in line)
        other_server = (f"server {{ listen 127.0.0.1:{proxy.values['tls']} ssl; server_name other.corp.internal; return 204;"
                        " ssl_certificate $hivemind_certificate; ssl_certificate_key $hivemind_certificate_key; }")
        proxy.reload_with({"conf.d/hivemind.conf": without_tls + other_server})
        assert proxy.get(wiki, **browser) == "200 wiki /"
