"""What the blocks of `announce` add to nginx's own behavior: validators, pages without an extension, hidden files and Unix sockets."""

import contextlib
import http.server
import os
import shutil
import socket
import socketserver
import subprocess
import threading
import time
import urllib.parse

import pytest

from block_machine import start_machine
from cluster import DEADLINE_S, until
from site_file import apply, route, site

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

# Settings of the operator that every block inherits.
INHERITED = "types { text/html html; application/javascript js; } etag off; directio 512; merge_slashes off;"
HASHED_BYTES_MAX = 2 << 20
SETTLING_S = 3  # nginx caches no hash of a newer file


@pytest.fixture(scope="module")
def machine():
    with start_machine(INHERITED) as started:
        yield started


def test_the_etag_of_a_small_file_depends_only_on_its_content(machine):
    for version in "one", "two":
        root = machine.create(version, {"sw.js": version, "same.js": "same", "empty": "", "largest": bytes(HASHED_BYTES_MAX - 3) + version.encode(),
                                        "large": bytes(HASHED_BYTES_MAX + 1)})
        for file in root.iterdir():
            os.utime(file, (1, 1))
    os.utime(root / "same.js", (2, 2))
    current = machine.www / "current"
    current.symlink_to("one")
    machine.publish("app", 8081, current)

    def read_etags():
        return {name: machine.request("app", f"/{name}", "HEAD")[1]["ETag"] for name in ("sw.js", "same.js", "empty", "largest")}

    until("nginx may cache the hashes", lambda: time.time() > (root / "same.js").stat().st_ctime + SETTLING_S + 1)
    old = read_etags()
    assert old == read_etags() and len(set(old.values())) == len(old)
    for name, etag in old.items():
        status, headers, _ = machine.request("app", f"/{name}", If_None_Match=etag)
        assert status == 304 and "Last-Modified" not in headers
    assert machine.request("app", "/empty")[::2] == (200, b"")
    assert machine.request("app", "/sw.js", Range="bytes=1-", If_Range=old["sw.js"])[::2] == (206, b"ne")
    headers = machine.request("app", "/large", "HEAD")[1]
    assert (headers["ETag"], headers["Last-Modified"]) == ('"1-200001"', "Thu, 01 Jan 1970 00:00:01 GMT")

    for content in "ONE", "One":  # the same inode, size and time
        (current / "sw.js").write_text(content)
        os.utime(current / "sw.js", (1, 1))
        assert read_etags()["sw.js"] not in old.values()
        old[content] = read_etags()["sw.js"]

    current.unlink()
    current.symlink_to("two")
    assert [name for name, etag in read_etags().items() if etag != old[name]] == ["sw.js", "largest"]
    assert machine.request("app", "/sw.js", If_Modified_Since="Thu, 01 Jan 1970 00:00:01 GMT")[::2] == (200, b"two")


def test_a_page_needs_no_extension_and_keeps_its_rules(machine):
    pages = "about", "blog", "blog/first", "docs", "docs/index", "secret", "a b?", "Array.map", "README.md", "404", "config.php", ".git/log", "draft"
    root = machine.create("export", {f"{page}.html": page for page in pages} | {"images/logo": "logo"})
    machine.run("announce", "export", 8082, "--files", root, "--hide", "draft.html", "--wait-healthy=20s")
    apply(machine.node, site("pages.corp.internal", "export", route("/secret.html", allow="none"), route("/m", "export", strip=True)))
    until("the site is served", lambda: machine.get("pages", "/about") == "200 about")
    for path, wanted in {"/about?a=b": "200 about", "/blog/first": "200 blog/first", "/m/blog": "200 blog", "/a%20b%3f": "200 a b?",
                         "/Array.map": "200 Array.map", "/README.md": "200 README.md", "/docs": "302 ./docs/", "/images": "302 ./images/"}.items():
        assert machine.get("pages", path) == wanted, path
    headers = machine.request("pages", "/blog")[1]
    assert headers.get_content_type() == "text/html" and not {"Location", "Hivemind-Substitute"} & set(headers)
    for path in "/nothing", "/about/", "/blog/", "/config.php", "/.git/log", "/draft":
        assert machine.request("pages", path)[::2] == (404, b"404"), path
    for path in "/secret", "/m/secret", "/secre%74", "//secret", "/secret?.css":
        status, _, body = machine.request("pages", path)
        assert status == 404 and b"Request ID" in body, path


def test_php_source_and_hidden_paths_are_missing_and_types_are_known(machine):
    odd = 'a "b"; {é} #(c|.+)\\'
    secrets = "index.php", "a.PHP", "a.php7", "a.phtml", "a.php~", "a.php.bak", "a.Php.DIST", "a.php.save.1", "vendor/lib.js", "notes.txt", f"{odd}/key"
    served = "a.inc", "a.php.txt", "a.php.1.js", "vendors/lib.js", "sub/vendor/lib.js", "notes-txt"
    types = {"cjs": "text/javascript", "vtt": "text/vtt", "xsl": "application/xslt+xml", "ics": "text/calendar", "csv": "text/csv",
             "md": "text/markdown", "ttf": "font/ttf"}
    root = machine.create("tree", dict.fromkeys([*secrets, *served, "index.html", *(f"a.{extension}" for extension in types)], "file"))
    assert "without --php" in machine.publish("tree", 8083, root, "--spa", "--hide", "vendor", "--hide", "notes.txt", "--hide", odd).stderr
    for path in *secrets, "/vendor/lib.js", "%76endor/lib.js", "vendor/":
        assert machine.get("tree", "/" + urllib.parse.quote(path, "/%")) == "404", path
    for path in *served, "missing.md":
        assert machine.get("tree", f"/{path}") == "200 file", path
    assert {extension: machine.request("tree", f"/a.{extension}")[1].get_content_type() for extension in types} == types


def test_a_block_has_only_the_member_address(machine):
    subprocess.run(["ip", "route", "replace", "local", "10.9.0.0/24", "dev", "lo"], check=True)
    machine.publish("docs", 8084, machine.create("docs", {"index.html": "docs"}))
    machine.run("announce", "tool", 8085, "--to", "127.0.0.1:3000")
    machine.run("announce", "plain", 8086)

    def list_addresses(service):
        return [one["addr"] for one in machine.node.poll_json("services", service) or []]

    config = machine.node.file.read_text()
    machine.node.file.write_text(config + "addresses: [10.9.0.5, 10.9.0.6]\n")
    try:
        machine.run("reload")
        until("the addresses are published", lambda: "10.9.0.5:8086" in list_addresses("plain"))
        assert list_addresses("docs") + list_addresses("tool") == ["127.0.0.1:8084", "127.0.0.1:8085"]
        machine.run("drain", "docs", "--address", "127.0.0.1", "--force")
    finally:
        machine.node.file.write_text(config)
        machine.run("reload")


class Application(http.server.BaseHTTPRequestHandler):
    """Records each request, and the size of the body that arrives. /busy reads its body only after `release`."""
    protocol_version = "HTTP/1.1"

    def do_PUT(self):
        self.server.paths.append(self.path)
        if self.path == "/busy":
            self.server.release.wait(DEADLINE_S)
        self.server.sizes.append(len(self.rfile.read(int(self.headers.get("Content-Length", 0)))))
        with contextlib.suppress(BrokenPipeError):
            self.wfile.write(b"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 3\r\nConnection: close\r\n\r\napi")
        self.close_connection = True

    do_GET = do_PUT


@contextlib.contextmanager
def run_application(path):
    with socketserver.ThreadingUnixStreamServer(str(path), Application) as server:
        shutil.chown(path, "nobody")
        server.paths, server.sizes, server.release = [], [], threading.Event()
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server
        finally:
            server.release.set()
            server.shutdown()


def test_a_relay_reaches_a_unix_socket(machine):
    path = machine.www / 'a "b"; {é} #\\.sock'

    def await_health(is_healthy):
        until(f"the instance's health is {is_healthy}", lambda: (machine.node.poll_json("services", "api")[0]["condition"] == "healthy") == is_healthy)

    with run_application(path) as server:
        machine.run("announce", "api", 8087, "--to", f"unix:{path}", "--vhost", "api.corp.internal", "--wait-healthy=20s")
        server.paths.clear()  # `announce` has tested the protocol
        server.sizes.clear()
        assert machine.proxy.curl("http://127.0.0.1:8087/.hivemind/ready") == "200"
        assert machine.get("api", "/a//b?c") == "200 api"
        assert server.paths == ["/a//b?c"], "the health check calls no application"
        assert "hivemind.to=unix" in machine.node.json("services", "api")[0]["tags"]
        assert "(relay to a Unix socket)" in machine.run("services", "api").stdout
        line = next(line for line in machine.run("token", "create", "--like", "c1").stderr.splitlines() if "announce api" in line)
        assert line.partition("#")[0].split() == "hivemind announce api 8087 --vhost=api.corp.internal --to unix:PATH".split()

        # The application gets a whole upload or none, even if the proxy gives up.
        size = 8 << 20
        for request_path, sent_bytes in ("/broken", size // 2), ("/busy", size):
            with socket.create_connection(("127.0.0.1", 8087), DEADLINE_S) as proxy:
                proxy.sendall(f"PUT {request_path} HTTP/1.1\r\nHost: api\r\nContent-Length: {size}\r\n\r\n".encode() + bytes(sent_bytes))
                until("the application has the complete request", lambda: sent_bytes < size or "/busy" in server.paths)
        assert machine.get("api", "/later") == "200 api"
        server.release.set()
        until("the application has read the upload", lambda: len(server.sizes) == 3)
        assert (server.paths[1:], server.sizes) == (["/busy", "/later"], [0, 0, size])
    await_health(False)
    path.unlink()
    with run_application(path):
        await_health(True)
