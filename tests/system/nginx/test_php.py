"""`announce --php`: which script runs for a path, what the script learns, and what never leaves the machine."""

import base64
import contextlib
import http.client
import json
import subprocess
from urllib.parse import unquote

import pytest

import previous_release
from block_machine import is_open, start_machine
from cluster import DEADLINE_S, until
from nginx_program import nginx_command
from php_pool import run_php
from site_file import apply, force, route, site

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module", "php-fpm"), pytest.mark.namespaces("net")]

# Settings of the operator that every block inherits.
INHERITED = """types { text/html html; text/css css; } autoindex on; open_file_cache max=100; disable_symlinks on; merge_slashes off;
    underscores_in_headers on; ignore_invalid_headers off; fastcgi_intercept_errors on; fastcgi_param INHERITED yes; client_max_body_size 1k;"""
PORT = 8081
SCRIPT = """<?php /* SECRET */ http_response_code((int) ($_GET["status"] ?? 200));
echo json_encode(["file" => __FILE__, "body" => strlen(file_get_contents("php://input"))] + $_SERVER);"""
SCRIPTS = ("index.php", "who.php", "admin/index.php", "admin/users.php", "admin/ajax.php", "a b?/index.php", ".well-known/probe.php", "uploads.php")
REFUSED_SCRIPTS = ("uploads/new.php", "uploads/index.php", "a/Storage/b/new.php", "x.PHP/uploads/new.php", ".git/hook.php", ".php", "vendor/tool.php",
                   "setup/index.php", "lib.php/run.php")
SECRETS = (".env", ".well-known/.key", "config.php.bak", "config.php~", "old.PHP", "old.php5", "view.phtml", "db.inc", "db.inc.orig", "vendor/list.txt",
           "lib.php/.env", "lib.php/db.inc", "config.php.save.1", "config.php.swp", "config.php_old", "config.php.2026-01-31", "config.php.dpkg-old",
           "config.php.orig~", "config.php.BACKUP2", "%23config.php%23")
FILES = {"site.css": "css", "docs/index.html": "manual", "private/index.html": "SECRET", "lib.php/style.css": "style", "uploads/photo.jpg": "<?php photo",
         "notes.md": "notes", ".well-known/security.txt": "contact"}


@pytest.fixture(scope="module")
def machine():
    with start_machine(INHERITED) as started:
        started.socket = started.www / "php; {é} #.sock"
        started.root = started.create('wi "ki; {é} #\\', dict.fromkeys(SCRIPTS + REFUSED_SCRIPTS, SCRIPT) | dict.fromkeys(map(unquote, SECRETS), "SECRET") | FILES)
        with run_php(started.socket, "-n", "-d", "zend_extension=opcache", "-d", "opcache.validate_timestamps=0", "-d", "opcache.file_update_protection=0"):
            started.run("announce", "wiki", PORT, "--files", started.root, "--php", started.socket, "--hide", "vendor", "--hide", "setup/index.php",
                        "--wait-healthy=20s")
            apply(started.node, site("www.corp.internal", "wiki", route("/admin", allow=["192.0.2.0/24"]), route("/admin/ajax.php", allow="any"),
                                     route("/private/index.html", allow="none")))
            until("the site is served", lambda: started.get("www", "/site.css") == "200 css")
            yield started


def describe(machine, path, method="GET"):
    """Returns the script and its PATH_INFO, the content of a file, or else the status and any target of a redirect."""
    status, headers, body = machine.request("www", path, method)
    assert b"SECRET" not in body and "Hivemind-Substitute" not in headers, path
    if status != 200:
        return f"{status} {headers.get('Location', '')}".strip()
    if not body.startswith(b"{"):
        return body.decode()
    seen = json.loads(body)
    assert seen["file"] == f"{machine.root}{seen['SCRIPT_NAME']}" and (seen["REQUEST_URI"], seen["REQUEST_METHOD"]) == (path, method)
    return f"{seen['SCRIPT_NAME']} {seen.get('PATH_INFO', '')}".strip()


def send_to_block(port, path, method="GET", body=None, **headers):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, DEADLINE_S)) as connection:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response.status, response.headers, response.read()


def test_a_path_selects_a_script_a_file_or_the_front_controller(machine):
    wanted = {"/": "/index.php", "/a/b?c=d": "/index.php", "/gone.css": "/index.php", "/gone.html": "/index.php", "/gone.md": "/index.php",
              "/who.php": "/who.php", "/who.php/x/y.php": "/who.php /x/y.php", "/who.php/.git/uploads/a.php": "/who.php /.git/uploads/a.php",
              "/a%20b%3f/?c": "/a b?/index.php", "/.well-known/probe.php": "/.well-known/probe.php", "/uploads.php": "/uploads.php",
              "/a%20b%3f?c=d": "307 ./a%20b%3f/?c=d", "/docs": "307 ./docs/", "/a": "/index.php", "/a/": "/index.php",
              "/docs/": "manual", "/site.css": "css", "/notes.md": "notes", "/lib.php/style.css": "style", "/.well-known/security.txt": "contact",
              "/uploads/photo.jpg": "<?php photo"}
    assert {path: describe(machine, path) for path in wanted} == wanted
    for method in "POST", "PUT", "DELETE", "PROPFIND":
        assert [describe(machine, path, method) for path in ("/who.php", "/a/b", "/", "/.env")] == ["/who.php"] + ["/index.php"] * 3, method
    assert describe(machine, "/site.css", "POST") == "405"


def test_no_source_is_sent_and_no_uploaded_or_missing_script_runs(machine):
    paths = [*REFUSED_SCRIPTS, *SECRETS, "uploads/", "setup/", "uploads/new.php/a", "/vendor/tool.php", "%2eenv", "gone.php", "gone.php/a",
             "uploads/photo.jpg/a.php", "site.css/a.php", "who.php%0a", "who.php."]
    assert {path: describe(machine, f"/{path}") for path in paths} == dict.fromkeys(paths, "/index.php")


def test_no_other_spelling_avoids_an_allowlist(machine):
    assert describe(machine, "/admin/ajax.php") == "/admin/ajax.php"
    for path in ("/admin", "/admin/", "//admin/users.php", "/%61dmin/users.php", "/admin%2fusers.php", "/docs/../admin/", "/index.php/admin",
                 "/admin/ajax.php/../users.php", "/admin/ajax.php%2f..%2fusers.php", "/admin/ajax.php/%2e%2e/"):
        assert describe(machine, path) in ("400", "403"), path
    assert describe(machine, "/private/") == "404"


def test_a_public_route_to_files_does_not_open_the_front_controller(machine):
    script = '<?php file_put_contents(__DIR__ . "/runs", "x", FILE_APPEND); echo "page";'
    root = machine.create("notes", {"index.php": script, "runs": "", "assets/a.css": "css", "logo.png": "png", "team/a.css": "css"})
    (root / "runs").chmod(0o666)
    machine.run("announce", "notes", 8084, "--files", root, "--php", machine.socket, "--wait-healthy=20s")
    user = machine.node.json("password", "alice")
    login = {"users": {"alice": user["digest"]}}
    password = "Basic " + base64.b64encode(f"alice:{user['password']}".encode()).decode()
    routes = [route(prefix, login="none") for prefix in ("/assets", "/assets/thumbnails", "/logo.png", "/feed")]
    routes.append(route("/team", login={"users": {**login["users"], "bob": user["digest"]}}))
    force(machine.node, site("team.corp.internal", "notes", *routes, login=login), site("cdn.corp.internal", "other", route("/assets", "notes")))

    def assert_files_only(name, *paths):
        runs = (root / "runs").read_text()
        assert machine.get(name, "/assets/a.css") == "200 css"
        for path in "/assets/gone?p=7", "/assets", "/assets/", "/assets/gone.php/a", "/assets/.env", "/assets/a.css/a", *paths:
            assert [machine.request(name, path, method)[0] for method in ("GET", "POST")] == [404, 404], (name, path)
        assert (root / "runs").read_text() == runs

    assert_files_only("team", "/logo.png/a")
    assert_files_only("cdn", "/%61ssets/gone")
    assert "the route for /assets opens only existing files" in (machine.proxy.dir / "log").read_text()
    for path in "/feed", "/feed/atom?p=7", "/assets/thumbnails/a.png":
        assert machine.get("team", path) == "200 page", path
    for path in "/", "/a/b", "/team/members":
        assert machine.request("team", path)[0] == 401 and machine.request("team", path, Authorization=password)[::2] == (200, b"page"), path

    # The service's guards now admit everyone, but the first site keeps its login.
    force(machine.node, site("open.corp.internal", "notes"))
    assert machine.get("open", "/assets/gone") == "200 page"
    assert_files_only("team", "/logo.png/a")
    assert machine.get("team", "/feed") == "200 page"
    for name in "team", "cdn", "open":
        machine.run("site", "delete", f"{name}.corp.internal", "--force")
    machine.run("withdraw", "notes")


def test_a_script_sees_its_client_and_no_forged_identity(machine):
    forged = {"Proxy": "http://other", "Remote_User": "root", "Remote.User": "root", "Authorization": "Basic cm9vdDp4"}
    status, headers, body = send_to_block(PORT, "/who.php?status=502", "PUT", iter([bytes(2 << 20)]), Host="www.corp.internal", Cookie="a=" + "b" * 20_000,
                                          **forged, **{"X-Forwarded-For": "192.0.2.7, 2001:db8::9", "X-Forwarded-Proto": "https"})
    seen = json.loads(body)
    wanted = {"REMOTE_ADDR": "2001:db8::9", "HTTPS": "on", "REQUEST_SCHEME": "https", "SERVER_PORT": "443", "SERVER_NAME": "www.corp.internal",
              "QUERY_STRING": "status=502", "CONTENT_LENGTH": str(2 << 20), "body": 2 << 20, "HTTP_AUTHORIZATION": forged["Authorization"]}
    assert status == 502 and {name: seen[name] for name in wanted} == wanted
    assert not {"HTTP_PROXY", "HTTP_REMOTE_USER", "REMOTE_USER", "INHERITED"} & set(seen)
    assert not {"Cache-Control", "X-Content-Type-Options", "X-Accel-Buffering"} & set(headers)

    seen = json.loads(machine.request("www", "/who.php", X_Forwarded_For="192.0.2.7")[2])
    assert (seen["REMOTE_ADDR"], seen["SERVER_PORT"], seen.get("HTTPS")) == ("127.0.0.1", "80", None)
    headers = machine.request("www", "/site.css")[1]
    assert headers["Cache-Control"] == "no-cache" and machine.request("www", "/site.css", If_None_Match=headers["ETag"])[0] == 304


def test_a_directory_that_denies_everyone_is_missing(machine):
    denying = ("Require all denied", "\ufeffdeny FROM all\r\n", "# data\n\nOrder Allow,Deny\n\tDeny from All\nAllow from none\n",
               "<IfModule mod_authz_core.c>\nRequire all denied\n</IfModule>\n<IfModule !mod_authz_core.c>\nDeny from all\n</IfModule>",
               '<Files "*">\r\n<IfVersion >= 2.4>\r\nRequire all denied\r\n</IfVersion>\r\n</Files>', '<FilesMatch ".*">\nDeny from all\n</FilesMatch>',
               "<Files a>\n<IfModule b>\n</IfModule>\n</Files>\nRequire all denied\n# Require all granted")
    other = ("", "# Deny from all", "Deny from 192.0.2.1", "<Files *.php>\nDeny from all\n</Files>", "\0<\n</\n'\nRequire",
             "<Files a>\n<IfModule b>\n</IfModule>\nDeny from all\n</Files>", "<LimitExcept GET>\nDeny from all\n</LimitExcept>",
             'Require all denied\n<FilesMatch "\\.css$">\nRequire all granted\n</FilesMatch>', "Deny from all\nAllow from 127.0.0.1")
    deep = "data/" + "d/" * 10
    for name, content in {"data/page.txt": "page", "data/run.php": SCRIPT, f"{deep}page.txt": "page"}.items():
        (machine.root / name).parent.mkdir(parents=True, exist_ok=True)
        (machine.root / name).write_text(content)
    rules = machine.root / "data/.htaccess"
    for text in denying + other:
        rules.write_bytes(text.encode())
        wanted = ["404"] * 4 if text in denying else ["page", "page", "/data/run.php", "/index.php"]
        assert [describe(machine, path) for path in ("/data/page.txt", f"//{deep}page.txt", "/%64ata/run.php", "/data/")] == wanted, text

    (machine.root / deep / ".htaccess").write_text(denying[0])
    assert [describe(machine, f"/{path}") for path in ("data/page.txt", f"{deep}page.txt", "e/" * 3000)] == ["page", "404", "/index.php"]
    rules.chmod(0o600)
    assert describe(machine, "/data/page.txt") == "404"


def test_a_project_is_published_only_from_its_public_directory(machine):
    project = machine.create("project", {"public/index.php": SCRIPT, "storage/files/a.txt": "a", "database.sqlite": "SECRET"})
    announce = "announce", "shop", 8082, "--php", machine.socket, "--vhost", "shop.corp.internal", "--files"
    assert f"probably {project}/public" in machine.run(*announce, project, code=1).stderr
    (project / "index.html").touch()
    (project / ".htaccess").write_text("Require all denied")
    assert ".htaccess denies everyone" in machine.run(*announce, project, code=1).stderr and not is_open(8082)

    (project / "public/storage").symlink_to("../storage/files")
    current = machine.www / "current"
    current.symlink_to(project / "public")
    assert "symbolic link" not in machine.run(*announce, current, "--wait-healthy=20s").stderr
    assert machine.get("shop", "/storage/a.txt") == "200 a" and "project" in machine.get("shop")
    assert machine.diagnose() == []

    second = machine.create("second", {"index.php": "<?php echo 'second';"})
    (second / "alias.php").symlink_to("index.php")
    current.unlink()
    current.symlink_to(second)
    assert machine.get("shop") == "200 second", "the opcode cache has the first version"
    assert "alias.php is a symbolic link" in machine.run("doctor", code=None).stdout
    (second / "index.php").unlink()
    assert send_to_block(8082, "/.hivemind/ready")[0] == send_to_block(8082, "/.hivemind/service/shop")[0] == 503
    assert "neither index.php nor index.html" in "".join(machine.diagnose())
    machine.run("withdraw", "shop")


def test_the_instance_follows_php_fpm(machine):
    socket = machine.create("pool", {"index.php": "<?php echo 'blog';"}) / ".fpm.sock"

    def await_health(is_healthy):
        until(f"the instance's health is {is_healthy}", lambda: (machine.node.poll_json("services", "blog")[0]["condition"] == "healthy") == is_healthy)

    with run_php(socket, "-n"):
        machine.publish("blog", 8083, socket.parent, "--php", str(socket))
        assert machine.get("blog") == "200 blog" and "hivemind.files" in machine.node.json("services", "blog")[0]["tags"]
        assert str(socket.parent) not in machine.run("services", "blog", "--format", "json").stdout
    with pytest.raises(ConnectionError):
        send_to_block(8083, "/")
    await_health(False)
    assert str(socket) in "".join(machine.diagnose())
    with run_php(socket, "-n"):
        await_health(True)
    machine.run("withdraw", "blog")


@pytest.mark.full
@pytest.mark.plain_nginx  # nginx loads the module of the previous release
def test_the_previous_release_loads_the_block_and_serves_nothing(machine):
    block = machine.block(PORT).read_text().replace(f"listen {PORT}", "listen 8090").replace(f"]:{PORT}", "]:8090")
    directory = machine.proxy.dir / "previous"
    directory.mkdir()
    paths = " ".join(f"{kind}_temp_path {directory}/t;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (directory / "conf").write_text(f"load_module {previous_release.build() / 'nginx/ngx_hivemind.so'}; pid {directory}/pid;"
                                    f"error_log {directory}/log; events {{ }} http {{ {paths}\n{block} }}")
    with subprocess.Popen(nginx_command(directory / "log", "-c", directory / "conf", "-g", "daemon off;")) as nginx:
        try:
            until("nginx listens", lambda: is_open(8090))
            for path in "/", "/site.css", "/who.php", "/.env", "/docs", "/.hivemind/ready", "/.hivemind/service/wiki":
                assert send_to_block(8090, path)[0] == 403, path
        finally:
            nginx.terminate()
