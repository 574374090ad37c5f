"""`announce --files`: the responses of the generated block, and the life cycle of the block's file."""

import concurrent.futures
import contextlib
import gzip
import http.client
import os
import random
import subprocess

import pytest

import previous_release
from block_machine import is_open, start_machine
from cluster import DEADLINE_S, free_ports, until
from nginx_program import nginx_command
from site_file import apply, force, route, site
from site_logins import encode_credentials, list_users

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

# Settings of the operator that every block inherits.
INHERITED = """types { text/html html; text/css css; application/javascript js; } default_type text/html;
    autoindex on; open_file_cache max=100; expires 1d;"""
SCRIPT = "let text = 'compressible';\n" * 100


@pytest.fixture(scope="module")
def machine():
    with start_machine(INHERITED) as started:
        yield started


def test_a_directory_is_served_by_the_rules_of_the_manual(machine):
    download = random.Random(1).randbytes(3_000_001)
    root = machine.create('do "cs; {é} #\\', {
        "index.html": "home", "404.html": "lost", "guide/index.html": "guide", "a b?/index.html": "odd", "v1.js/index.html": "v1",
        "assets/app.mjs": SCRIPT, "site.webmanifest": "{}", "download": download, ".well-known/security.txt": "contact",
        ".well-known/.env": "secret", ".well-known-not/key": "secret", ".git/config": "secret", "admin/index.html": "secret"})
    (root / "alias").symlink_to("admin")
    assert f"{root}/alias is a symbolic link" in machine.run("announce", "docs", 8081, "--files", root).stderr
    (root / "page.html").symlink_to("admin/index.html")
    apply(machine.node, site("manual.corp.internal", "docs", route("/manual", "docs", strip=True), route("/admin", allow=["192.0.2.0/24"])))
    until("the site is served", lambda: machine.get("manual") == "200 home")

    for path, wanted in {"/guide/": "200 guide", "/a%20b%3f/": "200 odd", "/.well-known/security.txt": "200 contact", "/admin/": "403",
                         "/manual/guide?a=b": "302 ./guide/?a=b", "/a%20b%3f": "302 ./a%20b%3f/", "/v1.js": "302 ./v1.js/",
                         "/guide/index": "404", "/assets/": "404", "/.git/config": "404", "/%2egit/config": "404",
                         "/.well-known/.env": "404", "/.well-known-not/key": "404"}.items():
        assert machine.get("manual", path) == wanted, path
    assert {machine.get("manual", "/alias/"), machine.get("manual", "/page.html")} <= {"403", "404"}
    assert machine.request("manual", "/missing")[::2] == (404, b"lost")
    assert machine.request("manual", "/", Cookie="a=" + "b" * 20_000)[::2] == (200, b"home")

    _, headers, body = machine.request("manual", "/assets/app.mjs", Accept_Encoding="gzip")
    assert headers.get_content_type() == "text/javascript" and gzip.decompress(body).decode() == SCRIPT
    assert machine.request("manual", "/assets/app.mjs", If_None_Match=headers["ETag"])[0] == 304
    assert machine.request("manual", "/site.webmanifest")[1].get_content_type() == "application/manifest+json"
    _, headers, body = machine.request("manual", "/download")
    assert headers["Content-Type"] == "application/octet-stream" and body == download
    assert machine.request("manual", "/download", Range="bytes=7-999999")[::2] == (206, download[7:1_000_000])
    assert machine.request("manual", "/download", "HEAD")[1]["Content-Length"] == str(len(download))
    for path in "/", "/index.html", "/missing":
        headers = machine.request("manual", path)[1]
        assert not {"ETag", "Last-Modified"} & set(headers), path


def test_an_application_gets_deep_links_and_is_deployed_by_a_link(machine):
    for version in "one", "two":
        os.utime(machine.create(version, {"index.html": version}) / "index.html", (1, 1))
    current = machine.www / "current"
    current.symlink_to("one")
    machine.publish("app", 8082, current, "--spa")
    for path in "/", "/users/john.doe", "/users/", "/old.html":
        assert machine.get("app", path) == "200 one" and "ETag" not in machine.proxy.headers, path
    for path in "/old.js", "/old.mjs", "/logo.PNG", "/data.json", "/.env":
        assert machine.request("app", path, Accept="text/html")[0] == 404, path
    assert machine.request("app", "/api/orders", "POST")[0] == 405
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 8082, DEADLINE_S)) as direct:
        direct.request("GET", "/users/")
        assert direct.getresponse().headers.get_all("Cache-Control") == ["no-cache"]

    current.unlink()
    current.symlink_to("two")
    assert machine.request("app", "/", If_Modified_Since="Thu, 01 Jan 1970 00:00:01 GMT")[::2] == (200, b"two")
    assert machine.proxy.curl("http://127.0.0.1:8082/.hivemind/ready") == "200"
    (current / "index.html").unlink()
    assert machine.proxy.curl("http://127.0.0.1:8082/.hivemind/ready") == "503"
    assert "check=/.hivemind/ready" in machine.node.json("services", "app")[0]["tags"]
    assert r"\nfiles" in machine.call_api("GET", "/ui/services")[1]
    table = machine.run("services", "app").stdout
    assert "(files)" in table and "hivemind.files" not in table and "check=" not in table, table


def get_page(machine, name, path, **headers):
    """Returns the status and the file, or "plain" for Hivemind's error page."""
    status, received, body = machine.request(name, path, **headers)
    assert "Hivemind-Substitute" not in received
    return status, "plain" if b"Request ID" in body else body.decode()


def test_the_page_of_an_application_keeps_its_login(machine):
    root = machine.create("portal", {"index.html": "portal", "assets/app.js": "app"})
    machine.run("announce", "portal", 8092, "--files", root, "--spa", "--wait-healthy=20s")
    alice, public = encode_credentials("alice"), [route("/assets", login="none"), route("/share", login="none")]

    def declare(*routes):
        apply(machine.node, site("members.corp.internal", "portal", *public, *routes, login=list_users("alice")),
              site("mounted.corp.internal", "other", route("/app", "portal", strip=True, login=list_users("alice")),
                   route("/app/share", login="none")), options=["--force"])

    declare()
    until("the site is served", lambda: get_page(machine, "members", "/assets/app.js") == (200, "app"))
    for name, path in (("members", "/assets/nothing"), ("members", "/assets/"), ("members", "/share/1.html"), ("mounted", "/app/share/1")):
        assert get_page(machine, name, path) == (404, "plain"), (name, path)
    assert machine.request("members", "/share/1", "HEAD")[0] == 404
    for name, path in ("members", "/"), ("members", "/users/1"), ("mounted", "/app"), ("mounted", "/app/users/1"):
        assert get_page(machine, name, path, **alice) == (200, "portal"), (name, path)
    log = (machine.proxy.dir / "log").read_text()
    assert "{prefix: /index.html, login: none}" in log and "{prefix: /app/index.html, login: none}" in log

    declare(route("/index.html", login="none"))
    assert get_page(machine, "members", "/share/1") == (200, "portal")
    assert get_page(machine, "members", "/")[0] == 401


def test_a_substituted_file_keeps_its_allowlist(machine):
    files = {"index.html": "home", "404.html": "lost", "docs/index.html": "secret", "docs/page.html": "page", "open/index.html": "open"}
    root = machine.create("library", files)
    machine.run("announce", "library", 8093, "--files", root, "--wait-healthy=20s")
    machine.publish("library", 8094, root)
    machine.run("announce", "board", 8095, "--files", machine.create("board", {"index.html": "board"}), "--spa", "--wait-healthy=20s")
    apply(machine.node,
          site("books.corp.internal", "library", route("/docs/index.html", allow="none"), route("/404.html", allow="none"),
               route("/m", "library", strip=True)),
          site("open.corp.internal", "board", route("/admin", allow="none")),
          site("mixed.corp.internal", "other", route("/index.html", allow="none"), route("/board", "board", strip=True, login="none"),
               login=list_users("alice")))
    until("the site is served", lambda: get_page(machine, "books", "/docs/page.html") == (200, "page"))
    for path in "/docs/", "/docs/?a=/b", "/docs/#a", "/%64ocs%2f", "/docs//", "/m/docs/", "/missing", "/m/missing", "/.env":
        assert get_page(machine, "books", path) == (404, "plain"), path
    assert get_page(machine, "library", "/docs/") == (404, "plain")  # by the guards
    for name, path, page in (("books", "/", "home"), ("books", "/m", "home"), ("books", "/m/open/", "open"), ("library", "/open/", "open"),
                             ("open", "/users/1", "board"), ("mixed", "/board/", "board"), ("mixed", "/board/users/1", "board")):
        assert get_page(machine, name, path) == (200, page), (name, path)


def test_the_page_for_a_missing_file_is_not_cached_like_the_file(machine):
    root = machine.create("viewer", {"index.html": "viewer", "assets/index.html": "list", "assets/ship.glb": "ship"})
    machine.run("announce", "viewer", 8099, "--files", root, "--spa", "--wait-healthy=20s")
    apply(machine.node, site("viewer.corp.internal", "viewer", route("/assets", response_headers={"Cache-Control": "max-age=999"})))
    until("the site is served", lambda: machine.get("viewer") == "200 viewer")
    for path, page, exists in ("ship.glb", b"ship", True), ("", b"list", True), ("gone.glb", b"viewer", False):
        _, headers, body = machine.request("viewer", f"/assets/{path}")
        assert (body, "max-age=999" in headers.get_all("Cache-Control")) == (page, exists)


def test_doctor_names_nginx_as_the_listener_of_a_block():
    with start_machine("") as alone:
        alone.publish("docs", 8181, alone.create("docs", {"index.html": "docs"}))
        alone.run("announce", "tool", 8182, "--to", "127.0.0.1:8183")
        alone.proxy.stop()
        report = alone.run("doctor", code=1).stdout
        assert "start docs" not in report and "start tool" not in report and "nginx is not running" in report, report
        alone.proxy.start()


def test_bad_arguments_name_the_correction(machine):
    for arguments, advice in ((["--spa"], "needs --files"), (["--files", ""], "path of a directory"), (["--files", "//"], "whole file system"),
                              (["--files", "/srv/$host"], "symbolic link"), (["--files", "/srv/a\nb"], "symbolic link"),
                              (["--files", "/srv", "--label"], "container label"),
                              *((["--files", "/srv", option], f"Omit {option.partition('=')[0]}")
                                for option in ("--address=10.0.0.1", "--backend-https", "--check=none", "--ttl=1m", "--udp")),
                              (["--php", "/run/php.sock"], "needs --files"), (["--hide", "vendor"], "needs --files"),
                              (["--files", "/srv", "--php", "/run/php.sock", "--spa"], "Omit --spa"),
                              (["--files", "/srv", "--php", "127.0.0.1:9000"], "name a Unix socket"),
                              (["--files", "/srv", "--hide", "*.log"], "wildcards"),
                              *((["--files", "/srv", "--hide", path], "relative to the directory") for path in ("", "/", "..", "a/../b", "a//b", "./a"))):
        assert advice in machine.run("announce", "bad", 8083, *arguments, code=2).stderr


def test_a_failed_announcement_changes_nothing(machine):
    good = machine.create("good", {"notes.txt": "notes"})
    closed = machine.create("closed", {"index.html": "closed"})
    (closed / "index.html").chmod(0o600)
    machine.publish("notes", 8084, good)
    machine.run("announce", "plain", 8085)

    def read_files():
        return {path: path.read_text() for directory in (machine.proxy.dir / "conf.d", machine.drop_ins) for path in directory.iterdir()}

    before = read_files()

    def assert_refused(reason, *arguments, code=1):
        assert reason in machine.run("announce", *arguments, code=code).stderr
        assert read_files() == before and not is_open(8086)

    assert_refused("No such file", "new", 8086, "--files", good / "missing")
    assert_refused("Not a directory", "new", 8086, "--files", good / "notes.txt")
    assert_refused("index.html is missing", "new", 8086, "--files", good, "--spa")
    assert_refused("Give the user nobody access", "new", 8086, "--files", closed)
    assert_refused("Give the user nobody access", "notes", 8084, "--files", closed)
    assert_refused("outgoing connections", "new", 50_000, "--files", good)
    assert_refused("in use by", "new", machine.proxy.values["http"], "--files", good)
    assert_refused("belongs to service notes", "new", 8084, "--files", good)
    assert_refused("belongs to service notes", "new", 8084)
    assert_refused("belongs to service plain", "new", 8085, "--files", good)
    assert_refused("without --files", "notes", 8084)
    assert_refused("check=bogus", "new", 8086, "--files", good, "--tag", "check=bogus", code=2)
    broken = machine.proxy.dir / "stream-broken.conf"
    broken.write_text("nonsense;")
    try:
        assert_refused('unknown directive "nonsense"', "new", 8086, "--files", good)
    finally:
        broken.unlink()
    assert not machine.node.json("services", "new")
    until("the previous directory is served", lambda: machine.get("notes", "/notes.txt") == "200 notes")


def test_a_block_lives_as_long_as_its_instance(machine):
    root = machine.create("wiki", {"index.html": "wiki"})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda port: machine.publish("wiki", port, root), (8087, 8088)))
    reloads = machine.count_reloads()
    machine.block(8087).write_text(machine.block(8087).read_text() + "# edited\n")
    for port in 8087, 8088:
        machine.publish("wiki", port, f"{root}/")
    assert machine.count_reloads() == reloads > 0 and machine.diagnose() == []
    assert "was edited" in machine.run("announce", "wiki", 8087, "--files", root, "--spa", code=1).stderr

    machine.run("withdraw", "wiki", 8087)
    assert not is_open(8087) and not machine.block(8087).exists() and machine.get("wiki") == "200 wiki"
    assert machine.block(8087).with_suffix(".conf.old").read_text().endswith("# edited\n")

    text = machine.block(8088).read_text()
    machine.block(8088).unlink()
    assert "no `server` block" in "".join(machine.diagnose())
    machine.run("withdraw", "wiki")
    machine.block(8088).write_text(text)
    assert "no longer defines service wiki" in "".join(machine.diagnose())
    machine.run("withdraw", "wiki")
    assert not is_open(8088) and machine.diagnose() == []
    machine.run("withdraw", "wiki", code=3)


def test_another_node_of_the_machine_leaves_a_block_alone(machine):
    root = machine.create("shop", {"index.html": "shop"})
    machine.publish("shop", 8091, root)
    other = machine.cluster.add("other", free_ports(1)[0], "host", f"join: ['127.0.0.1:{machine.proxy.values['join']}']\n").start()
    until("the other node is ready", other.is_healthy)
    assert machine.diagnose(other) == []
    assert "of the node at" in machine.run("announce", "shop", 8091, "--files", root, code=1, node=other).stderr
    machine.run("withdraw", "shop", code=3, node=other)
    assert machine.block(8091).exists() and machine.get("shop") == "200 shop"


def test_overlapping_directories_are_reviewed(machine):
    root = machine.create("portal", {"index.html": "home", "admin/index.html": "secret", "administration/index.html": "open"})
    (machine.www / "portal-link").symlink_to(root)
    force(machine.node, site("portal.corp.internal", "portal", route("/admin", allow="none")), site("inner.corp.internal", "inner", allow="none"))
    machine.run("announce", "portal", 8101, "--files", root)
    shares = "the public service {} shares files with the restricted service {}, so its clients read them at {} without"
    assert shares.format("part", "portal", "/") in machine.publish("part", 8102, root / "admin").stderr
    assert shares.format("part", "portal", "/") in machine.run("doctor", code=None).stdout
    assert shares.format("part", "portal", "/admin") in machine.publish("part", 8102, machine.www / "portal-link").stderr
    assert "shares" not in machine.publish("part", 8102, root / "administration").stderr
    machine.run("withdraw", "part")
    assert shares.format("portal", "inner", "/administration") in machine.run("announce", "inner", 8103, "--files", root / "administration").stderr
    for path, is_served in (".well-known/keys", True), (".well-known/.keys", False), (".well-known-old", False), (".git/.well-known", False):
        (root / path).mkdir(parents=True)
        (root / path / "key.txt").write_text("key")
        assert (machine.get("portal", f"/{path}/key.txt") == "200 key") == is_served, path
        assert ("shares" in machine.run("announce", "inner", 8103, "--files", root / path).stderr) == is_served, path
    machine.run("withdraw", "inner")


@pytest.mark.full
@pytest.mark.plain_nginx  # nginx loads the module of the previous release
def test_the_previous_release_serves_a_block_of_this_release(machine):
    machine.publish("old", 8089, machine.create("old", {"index.html": "old"}), "--spa")
    block = machine.block(8089).read_text().replace("8089", "8090")
    directory = machine.proxy.dir / "previous"
    directory.mkdir()
    paths = " ".join(f"{kind}_temp_path {directory}/t;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (directory / "conf").write_text(f"load_module {previous_release.build() / 'nginx/ngx_hivemind.so'}; pid {directory}/pid;"
                                    f"error_log {directory}/log; events {{ }} http {{ {paths}\n{block} }}")
    with subprocess.Popen(nginx_command(directory / "log", "-c", directory / "conf", "-g", "daemon off;")) as nginx:
        try:
            until("nginx listens", lambda: is_open(8090))
            assert {machine.proxy.curl(f"http://127.0.0.1:8090{path}") for path in ("/", "/users/1", "/.hivemind/ready")} == {"200"}
        finally:
            nginx.terminate()
