"""The private CA (docs/how-to/private-ca.md), and `https add --redirect`."""

import concurrent.futures
import contextlib
import hashlib
import http.client
import itertools
import json
import shutil
import signal
import socket
import ssl
import time

import pytest

import nginx_https
from cluster import free_ports, hivemind, until
from nginx import start_backend
from nginx_acme import DAY, add_nginx, https
from paths import CLOCK_LIBRARY
from secure import Secure, run_ok

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

ROOT_PATH = "/.well-known/hivemind/root.crt"


class Lab:
    """A control node with the zone home.arpa, and nginx nodes."""

    def __init__(self, cluster, stack):
        cluster.dir.chmod(0o755)  # for the users of nginx
        self.cluster, self.stack, self.port = cluster, stack, start_backend()
        self.numbers = itertools.count()

    def start(self, *names):
        self.control = self.cluster.found("control, host, dns")
        self.control.file.write_text(self.control.text.replace("zones:", "vhosts_allow: [home.arpa, '*.a.home.arpa', '*.apps.a.home.arpa', '*.dev.home.arpa'], zones:"))
        self.control.process.send_signal(signal.SIGHUP)
        return [self.add_nginx(name) for name in names]

    def add_nginx(self, name, more=""):
        nginx = add_nginx(self.cluster, self.stack, name, more)
        until(f"{name} has the records", lambda: run(nginx, "list").returncode == 0)
        return nginx

    def add_nginx_with_clock(self, name):
        """The clock of this nginx follows set_clock()."""
        nginx = self.add_nginx(name)
        nginx.stop()
        (nginx.dir / "conf").write_text("env HIVEMIND_CLOCK;\n" + (nginx.dir / "conf").read_text())
        nginx.inside = ["env", f"LD_PRELOAD={CLOCK_LIBRARY}", f"HIVEMIND_CLOCK={self.cluster.dir / 'clock'}"]
        nginx.start()
        until(f"{name} has the records again", lambda: run(nginx, "list").returncode == 0)
        return nginx

    def set_clock(self, days):
        (self.cluster.dir / "new-clock").write_text(str(days * DAY))
        (self.cluster.dir / "new-clock").replace(self.cluster.dir / "clock")
        self.add_site()

    def add_site(self):
        """Returns a new site in home.arpa, which also makes each nginx search for due certificates."""
        site = f"site-{next(self.numbers)}.home.arpa"
        self.announce("further", site)
        return site

    def announce(self, service, *sites):
        run_ok(self.control, "announce", service, str(self.port), *(word for site in sites for word in ("--vhost", site)))

    def diagnose(self, kind="findings"):
        report = json.loads(hivemind("doctor", "-c", self.control.file, "--format", "json").stdout)
        return " ".join(one["what"] for one in report[kind] if one["check"] == "private-ca")


@contextlib.contextmanager
def open_lab():
    with Secure() as cluster, contextlib.ExitStack() as stack:
        yield Lab(cluster, stack)


@pytest.fixture
def lab():
    with open_lab() as lab:
        yield lab


@pytest.fixture(scope="module")
def shared():
    """Each test that shares these two nginx nodes has a zone of its own."""
    with open_lab() as lab:
        yield lab, *lab.start("n1", "n2")


def run(nginx, *words):
    return hivemind("https", *words, "--socket", nginx.dir / "node.sock")


def run_json(nginx, *words):
    result = run(nginx, *words, "--format", "json")
    assert result.returncode == 0, result
    return json.loads(result.stdout)


def enable(nginx, zone, *options):
    return run_json(nginx, "on", "--zone", zone, "--private-ca", "--yes", *options)


def read_serial(nginx, site, root):
    """Returns the serial number of the site's certificate, or None if a strict client that trusts only `root` refuses it."""
    context = ssl.create_default_context(cadata=root["certificate"])
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    with contextlib.suppress(ssl.SSLCertVerificationError), socket.create_connection(("127.0.0.1", nginx.values["https"]), 9) as plain:
        with context.wrap_socket(plain, server_hostname=site) as connection:
            return connection.getpeercert()["serialNumber"]
    return None


def fetch(nginx, site, path="/"):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", nginx.values["proof"], timeout=9)) as connection:
        connection.request("GET", path, headers={"Host": site})
        response = connection.getresponse()
        return response.status, response.read().decode()


def list_sites(nginx, zone):
    return {one["site"]: one for one in run_json(nginx, "list") if one["site"].endswith(zone)}


def count_days_left(nginx, site):
    return round((list_sites(nginx, site).get(site, {}).get("ends", 0) - time.time()) / DAY)


def test_concurrent_commands_create_one_root_that_covers_every_site(shared):
    lab, *both = shared
    zone = "a.home.arpa"
    until("the wildcards are allowed", lambda: lab.control.cli("announce", "wild", lab.port, "--vhost", f"*.apps.{zone}", "--vhost", f"*.{zone}").returncode == 0)
    lab.announce("a", f"web.{zone}", "outside.home.arpa")
    until("both know the sites", lambda: all(nginx.get("/", f"web.{zone}")[0] == 200 for nginx in both))
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        root, *others = pool.map(lambda nginx: enable(nginx, zone.upper()), 2 * both)
    assert {one["certificate"] for one in others} == {root["certificate"]}
    assert root["fingerprint"] == hashlib.sha256(ssl.PEM_cert_to_DER_cert(root["certificate"])).digest().hex(":").upper()
    assert (root["url"], root["redirect"], root["in_backup"]) == (f"http://web.{zone}{ROOT_PATH}", False, True)

    for nginx in both:
        until("the sites have certificates", lambda: all(read_serial(nginx, f"{name}.{zone}", root) for name in ("web", "x.apps")))
        assert run(nginx, "root", "--zone", zone).stdout == fetch(nginx, f"web.{zone}", ROOT_PATH)[1] == root["certificate"]
        assert "CERTIFICATE" not in fetch(nginx, "outside.home.arpa", ROOT_PATH)[1]
    first = both[0]
    serial = read_serial(first, f"web.{zone}", root)
    listed = list_sites(first, zone)
    assert listed[f"web.{zone}"]["root"] == {"fingerprint": root["fingerprint"], "exposed": False}
    assert listed[f"*.{zone}"]["ends"] == 0 and listed[f"*.{zone}"]["details"]["private_ca"]

    assert run(first, "off", "--zone", zone).returncode == 0
    assert enable(first, zone, "--redirect")["certificate"] == root["certificate"]
    assert [enable(first, zone, *options)["redirect"] for options in ((), ("--no-redirect",), ())] == [True, False, False]
    lab.announce("a2", f"new.{zone}")
    until("a new site has a certificate", lambda: read_serial(first, f"new.{zone}", root))
    assert read_serial(first, f"web.{zone}", root) == serial, "a valid certificate is not replaced"
    assert run(first, "renew", f"web.{zone}").returncode == 0
    until("the certificate is renewed", lambda: read_serial(first, f"web.{zone}", root) not in (None, serial))


def test_certificates_of_other_cas_switch_at_once_but_later_uploads_stay(shared):
    lab, nginx, _ = shared
    zone = "b.home.arpa"
    other = nginx_https.Authority(lab.cluster.dir / "other")
    lab.announce("b", f"own.{zone}", f"covered.{zone}")
    until("nginx knows the sites", lambda: nginx.get("/", f"own.{zone}")[0] == 200)
    assert "HTTP is not redirected" in https(nginx, "add", other.make("old", f"own.{zone}", f"*.{zone}"))
    plan = run(nginx, "on", "--zone", zone, "--private-ca", "--yes").stdout
    assert f"will then refuse them:\n  covered.{zone}\n  own.{zone}\n" in plan, plan
    root = run_json(nginx, "root", "--zone", zone)
    until("both sites have switched", lambda: all(read_serial(nginx, f"{name}.{zone}", root) for name in ("own", "covered")))

    later = other.make("later", f"own.{zone}")
    notes = ["HTTP is not redirected" in https(nginx, "add", later, *options) for options in (["--redirect"], [], ["--no-redirect"], [])]
    assert notes == [False, False, False, True]
    enable(nginx, zone)
    serial = read_serial(nginx, f"covered.{zone}", root)
    assert run(nginx, "renew", f"covered.{zone}").returncode == 0
    until("nginx has searched for due sites", lambda: read_serial(nginx, f"covered.{zone}", root) != serial)
    assert run(nginx, "root", "--zone", zone, "--delete").returncode == 1, "the deletion needs a confirmation"
    run_json(nginx, "root", "--zone", zone, "--delete", "--yes")
    assert {site: one["issuer"] for site, one in list_sites(nginx, zone).items()} == dict.fromkeys((f"*.{zone}", f"own.{zone}"), "Test authority")


def test_more_sites_than_fit_into_one_write_are_issued_and_deleted(shared):
    lab, nginx, _ = shared
    zone = "c.home.arpa"
    for service in range(9):
        lab.announce(f"c{service}", *(f"s{service}-{n}.{zone}" for n in range(10)))
    old = enable(nginx, zone, "--redirect")
    until("all sites have certificates", lambda: len(list_sites(nginx, zone)) == 90)
    run_json(nginx, "root", "--zone", zone, "--delete", "--yes")
    assert not list_sites(nginx, zone) and run(nginx, "root", "--zone", zone).returncode == 3
    new = enable(nginx, zone)
    assert not new["redirect"], "no device has the new root"
    until("the new root is in use", lambda: read_serial(nginx, f"s0-0.{zone}", new))
    assert not read_serial(nginx, f"s0-0.{zone}", old)


def test_the_redirects_of_the_largest_certificate_are_stored(shared):
    lab, nginx, _ = shared
    other = nginx_https.Authority(lab.cluster.dir / "large")
    assert run(nginx, "add", other.make("all", *(f"{n}.f" for n in range(250))), "--redirect").returncode == 0
    assert "HTTP is not redirected" not in https(nginx, "add", other.make("some", "0.f", "249.f"))


def test_bad_arguments_are_refused(shared):
    _, nginx, _ = shared
    for zone in "d.home.arpa", "e.home.arpa":
        enable(nginx, zone)
    for words, advice in (
        ("on --private-ca", "requires a zone"),
        ("on --private-ca --zone bank.example", "neither within a zone"),
        ("on --private-ca --zone arpa", "neither within a zone"),
        ("on --private-ca --zone a,DNS:home.arpa", "must be a domain name"),
        ("on --private-ca --wildcard home.arpa", "excludes --wildcard"),
        ("on --private-ca --zone home.arpa --directory https://127.0.0.1/", "excludes --directory"),
        ("on --private-ca --zone home.arpa --eab file", "and --eab"),
        ("on --private-ca --zone home.arpa --redirect --no-redirect", "not both"),
        ("on --zone home.arpa --redirect", "require --private-ca"),
        ("add file --redirect --no-redirect", "not both"),
        ("root --keep --delete", "not both"),
        ("root", "d.home.arpa, e.home.arpa"),
    ):
        result = run(nginx, *words.split())
        assert result.returncode == 2 and advice in result.stderr, result


def test_a_wrong_clock_breaks_no_site_for_longer_than_it_is_wrong(lab):
    lab.start()
    nginx, site = lab.add_nginx_with_clock("n1"), "web.home.arpa"
    lab.announce("web", site)
    lab.set_clock(-300)
    root = enable(nginx, "home.arpa")
    until("the site has a certificate", lambda: count_days_left(nginx, site) == -210)
    lab.set_clock(0)
    serial = until("the certificate is renewed", lambda: read_serial(nginx, site, root))

    lab.set_clock(-400)
    waiting = lab.add_site()
    until("the root is reported", lambda: "root of the private CA is not valid yet" in list_sites(nginx, waiting).get(waiting, {}).get("state", ""))
    entry = list_sites(nginx, site)[site]
    assert "check the clock first" in entry["state"] and not entry["details"]["overdue"], entry
    assert read_serial(nginx, site, root) == serial, "nothing is signed before the root is valid"

    lab.set_clock(-200)
    until("clients accept the replacement", lambda: read_serial(nginx, site, root) not in (None, serial))
    assert count_days_left(nginx, site) == 90
    lab.set_clock(50)
    assert list_sites(nginx, site)[site]["state"] == "served", "a long lifetime causes no early report"

    lab.set_clock(400)
    until("the certificate lies in the future", lambda: count_days_left(nginx, site) == 490)
    enable(nginx, "future.home.arpa")
    lab.set_clock(0)
    until("the certificate is valid again", lambda: read_serial(nginx, site, root))
    assert count_days_left(nginx, site) == 490
    assert "the root of the private CA of future.home.arpa is not valid before" in lab.diagnose()


def test_machines_with_different_clocks_do_not_sign_in_turn(lab):
    """Two nodes have each clock, so that neither clock has a majority."""
    correct, = lab.start("correct")
    ahead = [lab.add_nginx_with_clock(name) for name in ("ahead-1", "ahead-2")]
    site = "web.home.arpa"
    lab.announce("web", site)
    root = enable(correct, "home.arpa")
    until("the site has a certificate", lambda: read_serial(correct, site, root))

    def assert_settled(days):
        """Each new site needs the signature of the clock that is ahead, and takes a search of every nginx."""
        before = https(correct, "export", site)
        for _ in range(2):
            new = lab.add_site()
            until("the new site has its last certificate", lambda: count_days_left(correct, new) == days)
            assert https(correct, "export", site) == before and "BEGIN CERTIFICATE" in before

    lab.set_clock(400)
    until("the certificate suits both clocks", lambda: count_days_left(correct, site) == 490 and read_serial(correct, site, root))
    assert_settled(490)
    lab.set_clock(1000)
    until("no certificate suits both clocks", lambda: count_days_left(correct, site) == 1090)
    assert_settled(1090)
    lab.set_clock(0)
    until("the certificate is valid again", lambda: all(read_serial(nginx, site, root) for nginx in ahead))
    assert count_days_left(correct, site) == 800


def test_previews_share_a_wildcard_and_unused_certificates_make_room(lab):
    nginx, = lab.start("n1")
    root = enable(nginx, "home.arpa")
    until("the wildcard is allowed", lambda: lab.control.cli("announce", "wild", lab.port, "--vhost", "*.dev.home.arpa").returncode == 0)
    lab.announce("preview", "one.dev.home.arpa", "deep.er.dev.home.arpa")
    until("the previews have certificates", lambda: all(read_serial(nginx, f"{name}.dev.home.arpa", root) for name in ("one", "deep.er")))
    assert set(list_sites(nginx, "home.arpa")) == {"*.dev.home.arpa", "deep.er.dev.home.arpa"}

    other = nginx_https.Authority(lab.cluster.dir / "other")
    uploads = ["upload.home.arpa", *(f"{n}.f" for n in range(995))]
    for first in range(0, len(uploads), 200):
        assert run(nginx, "add", other.make(f"from-{first}", *uploads[first:first + 200])).returncode == 0
    lab.announce("ended", "a.home.arpa", "b.home.arpa")
    until("the limit is reached", lambda: len(run_json(nginx, "list")) == 1000 and read_serial(nginx, "b.home.arpa", root))
    run_ok(lab.control, "withdraw", "wild")
    until("the wildcard site has ended", lambda: list_sites(nginx, "home.arpa")["*.dev.home.arpa"]["state"].startswith("unused"))
    assert read_serial(nginx, "one.dev.home.arpa", root), "the wildcard certificate stays while a site needs it"

    lab.announce("ended", "new.home.arpa")
    wanted = {"one.dev.home.arpa", "new.home.arpa", "deep.er.dev.home.arpa", *uploads}
    until("only the used certificates and the uploads remain", lambda: {one["site"] for one in run_json(nginx, "list") if one["ends"]} == wanted)
    assert all(read_serial(nginx, f"{name}.home.arpa", root) for name in ("one.dev", "new"))


def test_doctor_asks_for_a_copy_if_no_control_node_runs_nginx(lab):
    lab.control = lab.cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n", host="127.0.0.2")
    until("the node is healthy", lab.control.start().is_healthy)
    nginx = lab.add_nginx("n1", more=f"join 127.0.0.2:{lab.control.port};")
    assert run(nginx, "on", "--zone", "bank.example", "--private-ca", "--yes").returncode == 2
    assert not enable(nginx, "home.arpa")["in_backup"]
    assert "back up one nginx machine" in lab.diagnose("notes")


@pytest.mark.full
def test_only_a_requested_redirect_starts(lab):
    nginx, = lab.start("n1")
    other = nginx_https.Authority(lab.cluster.dir / "other")
    lab.announce("web", "web.plain.home.arpa", "web.strict.home.arpa", "plain.home.arpa", "strict.home.arpa")
    root = enable(nginx, "web.plain.home.arpa")
    until("the site has a certificate", lambda: read_serial(nginx, "web.plain.home.arpa", root))
    for site, options in ("plain", []), ("strict", ["--redirect"]), ("strict", []):
        assert run(nginx, "add", other.make(site, f"{site}.home.arpa"), *options).returncode == 0
    enable(nginx, "web.strict.home.arpa", "--redirect")

    def list_statuses():
        return [fetch(nginx, f"{name}.home.arpa")[0] for name in ("web.plain", "plain", "web.strict", "strict")]
    until("the redirects have started", lambda: list_statuses() == [200, 200, 307, 307], 90)
    assert "CERTIFICATE" in fetch(nginx, "web.strict.home.arpa", ROOT_PATH)[1]
    enable(nginx, "web.strict.home.arpa", "--no-redirect")
    assert run(nginx, "remove", "strict.home.arpa").returncode == 0
    assert "HTTP is not redirected" in https(nginx, "add", other.dir / "strict.pem")
    until("the redirects have ended", lambda: list_statuses() == 4 * [200])


@pytest.mark.full
def test_a_revocation_keeps_the_root_and_is_reported(lab):
    first, _ = lab.start("first", "second")
    lab.announce("web", "web.home.arpa")
    root = enable(first, "home.arpa")
    serial = until("the site has a certificate", lambda: read_serial(first, "web.home.arpa", root))
    assert not lab.diagnose() + lab.diagnose("notes")
    assert "can impersonate" in run_ok(lab.control, "revoke", "second")
    until("the site has a new key", lambda: read_serial(first, "web.home.arpa", root) not in (None, serial), 60)
    assert enable(first, "home.arpa")["exposed"] and list_sites(first, "home.arpa")["web.home.arpa"]["root"]["exposed"]
    assert "Warning: a revoked machine" in https(first, "on", "--zone", "home.arpa", "--private-ca", "--yes")
    assert "can impersonate every name in home.arpa" in lab.diagnose()
    run_json(first, "root", "--keep")
    assert not lab.diagnose() and run(first, "root").stdout == root["certificate"]


@pytest.mark.full
def test_a_restore_without_the_secrets_waits_for_the_operator(lab):
    old, = lab.start("old")
    lab.announce("web", "web.home.arpa")
    root = enable(old, "home.arpa")
    until("the site has a certificate", lambda: read_serial(old, "web.home.arpa", root))
    assert hivemind("leave", "--socket", old.dir / "node.sock").returncode == 1, "the last holder of the secret cannot leave"
    backup = lab.cluster.dir / "control.backup"
    assert hivemind("control", "backup", backup, "--socket", lab.control.socket).returncode == 0
    old.stop()
    lab.control.stop()
    shutil.rmtree(lab.control.data)
    assert hivemind("control", "restore", backup, "--yes", "-c", lab.control.file).returncode == 0
    until("the cluster is restored", lab.control.start().is_healthy)

    new = lab.add_nginx("new")
    assert "cannot decrypt the key of the private CA" in lab.diagnose()
    assert "restore the file nginx-keys" in https(new, "on", "--zone", "home.arpa", "--private-ca", "--yes")
    assert run(new, "root").stdout == root["certificate"]
    run_json(new, "root", "--delete", "--yes")
    assert not list_sites(new, "home.arpa")
    until("a new CA is created", lambda: run(new, "on", "--zone", "home.arpa", "--private-ca", "--yes").returncode == 0, 90)
    new_root = run_json(new, "root")
    until("the site has a new certificate", lambda: read_serial(new, "web.home.arpa", new_root))
    assert new_root["fingerprint"] != root["fingerprint"] and not lab.diagnose()
