"""The guide for PHP with Debian's DokuWiki and WordPress. Each request uses HTTPS, and enters at another nginx than that of the application."""

import contextlib
import html
import json
import pathlib
import random
import re
import shlex
import shutil
import subprocess

import pytest

from block_machine import start_machine
from cluster import until
from guide_machine import ZONE, GuideMachine, read_guide, read_site_file
from php_pool import run_php
from real_servers import START_DEADLINE_S, run_server
from requirements import PATH, PHP_APPLICATIONS
from site_cluster import GeneratedProxy

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.sanitized_nginx,
              pytest.mark.needs("nginx_module", "php-fpm", "php_applications", "machines"), pytest.mark.namespaces("net", "mount")]

MARIADB = shutil.which("mariadbd", path=PATH)
OFFICE = "127.0.0.9"
USER, PASSWORD = "alice", "a-long-password-1"
UPLOAD = b"%PDF-1.4\n" + random.Random(1).randbytes(20_000_000)
PHP_OPTIONS = "-d", "upload_max_filesize=32M", "-d", "post_max_size=32M", "-d", "sendmail_path=/bin/true"
WORDPRESS_SETTINGS = """<?php
define('DB_HOST', 'localhost:%s'); define('DB_PASSWORD', ''); define('WP_CONTENT_DIR', '/usr/share/wordpress/wp-content');
define('WP_HTTP_BLOCK_EXTERNAL', true); define('DISABLE_WP_CRON', true);
"""


class PhpMachine(GuideMachine):
    """`origin` has PHP-FPM and the blocks. `proxy` is a second nginx."""

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.origin = stack.enter_context(start_machine("include /etc/nginx/mime.types;"))
            self.node, self.dir = self.origin.node, self.origin.www
            self.certificate, self.socket = self.dir / "wildcard.pem", self.dir / "fpm.sock"
            self.proxy = GeneratedProxy(self.origin.cluster, "second", self.node.port)
            self.proxy.values.update(http=80, tls=443)
            stack.enter_context(self.proxy)
            self.add_certificate()
            stack.enter_context(run_php(self.socket, *PHP_OPTIONS))
            (self.dir / "report.pdf").write_bytes(UPLOAD)
            self.push(stack.pop_all())
        return self

    def announce(self, directory, *options):
        """Runs the guide's command, which announces the service `blog`."""
        command, = (block for block in read_guide("php", "Publish an application") if block.startswith("hivemind"))
        command = command.replace("/srv/blog", directory).replace("/run/php/php-fpm.sock", str(self.socket))
        self.origin.run(*shlex.split(command)[1:], "--wait-healthy=20s", *options)

    def submit(self, url, fields, *options):
        return self.browse(url, *(word for name in fields for word in ("--data-urlencode", f"{name}={fields[name]}")), *options)

    def download(self, url):
        assert self.browse(url, "--output", self.dir / "download")[0] == 200
        return (self.dir / "download").read_bytes()


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """Shows the unpacked packages at the paths of an installation, in this mount namespace."""
    for path in "usr/share", "var/lib", "etc":
        layers = tmp_path_factory.mktemp("layers")
        subprocess.run(["mount", "-t", "tmpfs", "none", layers], check=True)
        for name in "upper", "work":
            (layers / name).mkdir()
        options = f"lowerdir=/{path}:{PHP_APPLICATIONS / path},upperdir={layers}/upper,workdir={layers}/work"
        subprocess.run(["mount", "-t", "overlay", "-o", options, "none", f"/{path}"], check=True)
        subprocess.run(["umount", "--lazy", layers], check=True)


@pytest.fixture
def machine(packages):
    with PhpMachine() as started:
        yield started


def give_to_php(*paths):
    subprocess.run(["chown", "-R", "nobody:nogroup", *paths], check=True)


def read_field(page, name):
    return html.unescape(re.search(rf'name="{name}" value="([^"]*)"', page)[1])


def test_dokuwiki(machine):
    root, settings, url = pathlib.Path("/usr/share/dokuwiki"), pathlib.Path("/etc/dokuwiki"), f"https://wiki.{ZONE}"
    # DokuWiki's own installer expects these directories, and creates the two files. Debian's package would use debconf instead.
    (root / "conf").symlink_to(settings)
    (root / "data").symlink_to("/var/lib/dokuwiki/data")
    for name in "acl.auth.php", "users.auth.php":
        (settings / name).unlink()
    give_to_php(settings, "/var/lib/dokuwiki/data")
    machine.announce(str(root), "--hide", "conf")
    machine.apply(f"sites: [{{name: wiki.{ZONE}, service: blog, allow: any}}]")
    until("the site is served", lambda: machine.browse(f"{url}/install.php")[0] == 200)

    answers = {"title": "Handbook", "acl": "on", "superuser": USER, "fullname": "Alice", "email": "alice@example.com", "password": PASSWORD,
               "confirm": PASSWORD, "policy": 1, "license": 0}
    page = machine.submit(f"{url}/install.php", {"submit": "", **{f"d[{name}]": answers[name] for name in answers}})[2]
    assert "finished successfully" in page, page
    with (settings / "local.php").open("a") as file:
        file.write("$conf['userewrite'] = 2; $conf['useslash'] = 1;\n")

    def is_logged_in():
        return "Logged in as" in machine.browse(f"{url}/")[2]

    until("DokuWiki has read its settings", lambda: "/doku.php/start" in machine.browse(f"{url}/")[2])
    assert not is_logged_in()
    machine.submit(f"{url}/doku.php/start", {"do": "login", "u": USER, "p": PASSWORD})
    assert is_logged_in()

    token = read_field(machine.browse(f"{url}/doku.php/team/notes?do=edit")[2], "sectok")
    status, last_url, page = machine.submit(f"{url}/doku.php/team/notes", {"do[save]": "1", "sectok": token, "wikitext": "The first note"})
    assert (status, last_url.partition("#")[0]) == (200, f"{url}/doku.php/team/notes") and "The first note" in page

    answer = machine.browse(f"{url}/lib/exe/ajax.php?call=mediaupload&ns=team&sectok={token}", "--form", f"qqfile=@{machine.dir}/report.pdf")[2]
    assert json.loads(answer).get("success"), answer
    assert machine.download(f"{url}/lib/exe/fetch.php/team/report.pdf") == UPLOAD

    assert machine.download(f"{url}/lib/tpl/dokuwiki/images/logo.png").startswith(b"\x89PNG")
    assert (root / "data/pages/team/notes.txt").exists()
    for path in "data/pages/team/notes.txt", "inc/lang/en/login.txt", "vendor/autoload.php":
        assert machine.browse(f"{url}/{path}")[0] == 404, path
    assert "image/jpeg" not in machine.browse(f"{url}/conf/mime.conf")[2]


@contextlib.contextmanager
def run_mariadb(directory):
    """Yields the socket of a server that admits everyone to the database `wordpress`."""
    (directory / "data/wordpress").mkdir(parents=True)
    give_to_php(directory)
    socket = directory / "socket"
    with run_server([MARIADB, "--no-defaults", "--user=nobody", f"--datadir={directory}/data", f"--socket={socket}", "--skip-networking",
                     "--skip-grant-tables", "--innodb-use-native-aio=0", "--innodb-log-file-size=8M", "--innodb-flush-log-at-trx-commit=0"]):
        until("MariaDB listens", socket.exists, START_DEADLINE_S)
        yield socket


@pytest.mark.needs("mariadbd")
def test_wordpress(machine):
    root, url, office = pathlib.Path("/usr/share/wordpress"), f"https://blog.{ZONE}", ("--interface", OFFICE)
    give_to_php(root / "wp-content")
    with run_mariadb(machine.dir / "mariadb") as database:
        pathlib.Path("/etc/wordpress/config-default.php").write_text(WORDPRESS_SETTINGS % database)
        machine.announce(str(root))
        machine.apply(read_site_file("php").replace("example.com", ZONE).replace("192.0.2.0/24", OFFICE))
        until("the site is served", lambda: machine.browse(f"{url}/", *office)[:2] == (200, f"{url}/wp-admin/install.php"), START_DEADLINE_S)

        page = machine.submit(f"{url}/wp-admin/install.php?step=2", {"weblog_title": "News", "user_name": USER, "admin_password": PASSWORD,
                                                                      "admin_password2": PASSWORD, "admin_email": "alice@example.com"}, *office)[2]
        assert "Success!" in page, page
        assert machine.browse(f"{url}/wp-admin", *office)[1].startswith(f"{url}/wp-login.php")
        assert machine.submit(f"{url}/wp-login.php", {"log": USER, "pwd": PASSWORD}, *office)[:2] == (200, f"{url}/wp-admin/")

        form = f"{url}/wp-admin/options-permalink.php"
        page = machine.browse(form, *office)[2]
        assert "/index.php/" not in page, "WordPress must offer permalinks without the script's name"
        machine.submit(form, {"_wpnonce": read_field(page, "_wpnonce"), "selection": "/%postname%/", "permalink_structure": "/%postname%/"}, *office)
        status, last_url, page = machine.browse(f"{url}/?p=1")
        assert (status, last_url) == (200, f"{url}/hello-world/") and "Welcome to WordPress" in page
        assert machine.browse(f"{url}/no-such-post/")[0] == 404

        token = read_field(machine.browse(f"{url}/wp-admin/media-new.php", *office)[2], "_wpnonce")
        answer = machine.browse(f"{url}/wp-admin/async-upload.php", "--form", f"_wpnonce={token}", "--form", "action=upload-attachment",
                                "--form", f"async-upload=@{machine.dir}/report.pdf", *office)[2]
        address = json.loads(answer)["data"]["url"]
        assert address.startswith(f"{url}/wp-content/uploads/") and machine.download(address) == UPLOAD
        (root / "wp-content/uploads/new.php").write_text("<?php echo 'uploaded script';")
        assert "uploaded script" not in machine.browse(f"{url}/wp-content/uploads/new.php")[2]

        # This client has the session of the administrator, but another address.
        for path in ("wp-admin", "wp-admin/", "wp-admin/users.php", "/wp-admin/", "wp-%61dmin/", "index.php/wp-admin/", "wp-login.php", "wp-login.php/a",
                     "wp-admin/admin-ajax.php/../users.php", "login", "admin"):
            assert machine.browse(f"{url}/{path}", "--path-as-is")[0] in (400, 403), path
        assert machine.browse(f"{url}/wp-admin/admin-ajax.php?action=rest-nonce")[0] == 200
