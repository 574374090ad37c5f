"""The size limits of request bodies whose length is unknown."""

import contextlib
import http.client
import http.server
import subprocess
import threading

import pytest

from cluster import DEADLINE_S, until
from site_cluster import Sites, start_application
from site_file import apply, route, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

WIKI, BLOG = "wiki.corp.internal", "blog.corp.internal"


class Uploads(http.server.BaseHTTPRequestHandler):
    """Records the path of each complete request, and responds with the size of its body. /delayed waits for `release`."""
    protocol_version = "HTTP/1.1"
    paths, release = [], threading.Event()

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        while self.headers["Transfer-Encoding"] and (chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]):
            body += chunk
        self.paths.append(self.path)
        if self.path == "/delayed":
            self.release.wait(DEADLINE_S)
        self.send_response(200)
        self.send_header("Content-Length", len(str(len(body))))
        self.end_headers()
        self.wfile.write(str(len(body)).encode())

    do_GET = do_POST

    def log_message(self, *args):
        pass


def upload(proxy, version, host, path, size):
    """Sends a body without Content-Length. Returns the page and the status."""
    port = proxy.values["tls"]
    return subprocess.run(["curl", "-sk", version, "--noproxy", "*", "--resolve", f"{host}:{port}:127.0.0.1", "-X", "POST", "-T", "-", "-H", "Expect:",
                           "-w", " %{http_code}", f"https://{host}:{port}{path}"], input="x" * size, capture_output=True, text=True, check=False).stdout


@pytest.mark.usefixtures("hops")
def test_a_body_of_unknown_length_has_its_limit_and_leaves_the_connection_intact(monkeypatch):
    monkeypatch.setenv("MALLOC_PERTURB_", "165")  # the allocator overwrites freed memory
    monkeypatch.setenv("GLIBC_TUNABLES", "glibc.malloc.tcache_count=0")
    with Sites() as sites:
        proxy = sites.proxies[0]
        announce(sites.hosts[0], "wiki", start_application("wiki", handler=Uploads))
        announce(sites.hosts[0], "blog", start_application("blog", handler=Uploads), "--vhost", BLOG)
        (proxy.dir / "too-large").write_text("sorry")
        proxy.reload_with({
            "hivemind.d/limits.location": "client_max_body_size 4k;",
            "hivemind.d/errors.conf": f"""error_page 413 /too-large; location = /too-large {{ root {proxy.dir}; client_max_body_size 4k; }}
                location /stream {{ proxy_request_buffering off; proxy_pass http://hivemind_sites; }}
                location /large/proxied {{ error_page 413 /page; proxy_pass http://hivemind_sites; }}
                location /slow {{ client_body_buffer_size 1k; error_page 413 /delayed; proxy_pass http://hivemind_sites; }}
                location = /delayed {{ proxy_ignore_client_abort on; proxy_pass http://hivemind_sites; }}"""})

        def reuse_connection(host):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.values["http"], DEADLINE_S)) as connection:
                for _ in range(3):
                    connection.request("POST", "/", iter([b"hello"]), {"Host": host})
                    assert connection.getresponse().read() == b"5"

        until("nginx has the site", lambda: proxy.get(BLOG) == "200 0")
        reuse_connection(BLOG)
        apply(sites.control, site(WIKI, "wiki", route("/large", max_body_size="100K"), route("/any", max_body_size="0"), max_body_size="1K"))
        reuse_connection(WIKI)
        for version in "--http1.1", "--http2":
            for host, path, limit in (WIKI, "/", 1024), (WIKI, "/stream", 1024), (WIKI, "/large", 102400), (BLOG, "/", 4096):
                assert upload(proxy, version, host, path, limit) == f"{limit} 200", (version, host, path)
                assert upload(proxy, version, host, path, limit + 1) == "sorry 413", (version, host, path)
            assert upload(proxy, version, WIKI, "/any", 200000) == "200000 200"
            assert upload(proxy, version, WIKI, "/large/proxied", 102401) == "0 413"

        # The client completes a refused body while nginx waits for the error page. nginx 1.18 filters only full buffers.
        Uploads.paths.clear()
        with proxy.send(f"POST /slow HTTP/1.1\r\nHost: {WIKI}\r\nTransfer-Encoding: chunked\r\n\r\n800\r\n{'x' * 2048}\r\n", source="127.0.0.1") as connection:
            until("the backend has the request for the error page", lambda: Uploads.paths)
            connection.sendall(b"1\r\ny\r\n0\r\n\r\n")
            assert proxy.get(WIKI, "/later") == "200 0"
            Uploads.release.set()
            response = connection.makefile().read()
        assert response.startswith("HTTP/1.1 413") and response.endswith("\n0"), response
        assert Uploads.paths == ["/delayed", "/later"]
        assert "exited on signal" not in (proxy.dir / "log").read_text()
