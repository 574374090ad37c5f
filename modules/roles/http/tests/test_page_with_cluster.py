"""Tests in Chromium that the web UI shows the true state of real clusters, most of which are the demo's cluster."""

import contextlib
import itertools
import json
import re
import signal
import socket
import subprocess
import urllib.request

import pytest

import demo
from cluster import Cluster, free_ports, until
from page_browser import GREEN_MARKS, HAS_GREEN_ICON, READY, click, read_table, search, the_browser, wait_for_text
from paths import BUILD
from tls_proxy import running_tls_proxy

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx")]

SITES = """sites:
  - name: cart.demo.test
    service: cart
    allow: any
    redirects: [basket.demo.test]
    response_headers: {X-Frame-Options: DENY}
    max_body_size: 2MiB
    routes:
      - {prefix: /v1, allow: [10.0.0.0/8]}
      - {prefix: /v1/help, allow: any}
      - {prefix: /api, service: api, strip: true, timeout: 90s}
      - {prefix: /old, redirect: /new}
  - {name: staff.demo.test, service: staff, allow: [10.0.0.0/8], routes: [{prefix: /app, service: absent}]}
"""
TLS_SERVER = """server { listen %s21:8443 ssl; ssl_certificate $hivemind_certificate; ssl_certificate_key $hivemind_certificate; return 204; }
    server {"""


@contextlib.contextmanager
def running_demo():
    cluster = demo.Cluster(BUILD)
    try:
        config = cluster.dir / "nginx.conf"
        config.write_text(config.read_text().replace("server {", TLS_SERVER % cluster.net, 1))
        with open(cluster.dir / "web-1.yaml", "a", encoding="utf-8") as file:
            file.write("  - {name: ledger, port: 8090, check: {http: /health, interval: 500ms, timeout: 400ms}}\n")
        cluster.start_backend("web-1", 8090)
        assert demo.bring_up(cluster, demo.Story())
        cluster.url = f"http://{cluster.net}1:8610/"
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture(scope="module")
def shop():
    """The demo's cluster with declared sites and two previews. A test may only add to it."""
    with running_demo() as cluster:
        for host, service, port, *options in (("web-1", "cart", 8081), ("web-2", "cart", 8082, "--vhost", "pr7.demo.test"), ("web-2", "api", 8083),
                                              ("web-1", "staff", 8084), ("web-2", "staff", 8085, "--vhost", "pr8.demo.test")):
            cluster.start_backend(host, port)
            cluster.cli(host, "announce", service, port, *options)
        (cluster.dir / "sites.yaml").write_text(SITES)
        cluster.cli("control-1", "site", "apply", "--force", cluster.dir / "sites.yaml")
        yield cluster


@pytest.fixture
def browser():
    browser = the_browser()
    browser.resize(1280, 900)
    yield browser
    assert not browser.complaints


def open_page(browser, url):
    browser.open(url)
    browser.until(READY)


def read_sites(browser):
    browser.until("!$('sites').hidden")
    return {row[0]: row[1:] for row in read_table(browser, "sites")}


def test_each_prefix_has_its_effective_clients(shop, browser):
    open_page(browser, shop.url)
    sites = read_sites(browser)
    assert "/v1 cart 10.0.0.0/8 /v1/help cart any client" in sites["cart.demo.test"][1], sites
    assert [demo.http_get(shop.net + "21", path, "cart.demo.test")[0] for path in ("/v1", "/v1/help")] == [403, 200]
    assert sites["cart.demo.test"][0] == "available" and sites["basket.demo.test"][0] == "redirects"
    assert sites["staff.demo.test"][0].startswith("degraded"), "a route leads to an absent service"


def test_a_guarded_name_is_not_shown_as_public(shop, browser):
    assert [demo.http_get(shop.net + "21", "/", name)[0] for name in ("pr7.demo.test", "pr8.demo.test")] == [200, 403]
    with urllib.request.urlopen(shop.url + "sites") as response:
        listed = json.load(response)
    assert listed == json.loads(shop.cli("control-1", "site", "list", "--format", "json").stdout)
    sites = {site["name"]: site for site in listed}
    assert sites["pr8.demo.test"]["allow"] == ["10.0.0.0/8"]
    assert sites["pr7.demo.test"]["allow"] == ["any"] and {"prefix": "/v1", "clients": ["10.0.0.0/8"]} in sites["pr7.demo.test"]["guards"]
    open_page(browser, shop.url)
    rows = read_sites(browser)
    assert rows["pr8.demo.test"][1].startswith("/ staff 10.0.0.0/8") and "/v1 cart 10.0.0.0/8" in rows["pr7.demo.test"][1], rows


def test_the_panel_of_a_site_has_its_rules_and_instances(shop, browser):
    open_page(browser, shop.url + "?utm_source=chat&x=100%")
    search(browser, "pr7")
    browser.until("$('sites-count').innerText.startsWith('1 of') && $('services-count').innerText.startsWith('1 of')")
    assert browser.text("#services-list").startswith("cart")

    def list_ports(site):
        search(browser, "")
        click(browser, "#sites a", site)
        wait_for_text(browser, "site-details", f"://{site}/")
        return browser.run("""Object.fromEntries([...$('site-paths').children].map(path =>
            [path.querySelector('code').innerText, [...path.querySelectorAll('.address')].map(one => +one.innerText.split(':')[1])]))""")

    assert list_ports("pr7.demo.test")["/"] == [8082]
    assert list_ports("cart.demo.test") == {"/": [8081], "/api": [8083], "/old": [], "/v1": [8081], "/v1/help": [8081]}
    rules = " ".join(browser.text("#site-rules").split())
    for rule in "redirects basket.demo.test", "X-Frame-Options DENY", "max_body_size 2M", "timeout 90s", "redirect /new":
        assert rule in rules, rules
    assert """grep -F '"site":"cart.demo.test"' /var/log/nginx/hivemind-requests.log""" in browser.text("#site-log")
    browser.resize(390, 800)
    assert browser.run("document.documentElement.scrollWidth") <= 390
    assert not [url for url in browser.requests if url.endswith(("/store", "/vip"))], "the cluster lacks these roles"


def test_the_certificate_column(shop, browser):
    for name, days in ("*.demo.test", 90), ("cart.demo.test", 30):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=site",
                        "-addext", f"subjectAltName=DNS:{name}", "-days", str(days), "-keyout", shop.dir / "site.pem", "-out", shop.dir / "site.pem"],
                       check=True, capture_output=True)
        shop.cli("control-1", "https", "add", shop.dir / "site.pem")
    ends = {one["site"]: one["until"] for one in json.loads(shop.cli("control-1", "https", "list", "--format", "json").stdout)}
    open_page(browser, shop.url)
    sites = read_sites(browser)
    for site, certificate in ("cart.demo.test", "cart.demo.test"), ("shop.demo.test", "*.demo.test"):
        assert re.fullmatch(rf"until {ends[certificate]} [\d:]+ UTC", sites[site][3]), sites


def test_the_panel_of_a_site_offers_the_root_of_its_private_ca(shop, browser):
    def list_roots():
        return [one for one in json.loads(shop.cli("control-1", "https", "list", "--format", "json").stdout) if "root" in one]

    zone = "--zone", "pr7.demo.test", "--yes"
    shop.cli("control-1", "https", "on", "--private-ca", *zone)
    entry, = until("the site has a certificate", list_roots)
    open_page(browser, shop.url)
    assert read_sites(browser)["pr7.demo.test"][3].endswith("private CA")
    click(browser, "#sites a", "pr7.demo.test")
    wait_for_text(browser, "site-details", entry["root"]["fingerprint"])
    assert browser.run("$('site-root').querySelector('a').href") == "http://pr7.demo.test/.well-known/hivemind/root.crt"
    shop.cli("control-1", "https", "root", "--delete", *zone)


def test_a_failing_check_is_shown_with_its_result(shop, browser):
    open_page(browser, shop.url + "#service=ledger")
    browser.until("/ledger\\s+1 of 1/.test($('services-list').innerText)")
    shop.backends["web-1", 8090].statuses = itertools.repeat(500)
    browser.until("/ledger\\s+0 of 1/.test($('services-list').innerText)")
    for element in "services-list", "problems":
        wait_for_text(browser, element, "HTTP status 500", 8)
    assert "HTTP status 500" in shop.cli("web-1", "services", "ledger", check=False).stdout
    assert "ledger" in browser.text("#verdict")
    shop.backends["web-1", 8090].statuses = itertools.repeat(200)

    # The log keeps the cause after the recovery, also for a page that is opened later.
    until("the log has the recovery", lambda: "on web-1: failing -> healthy" in shop.cli("control-1", "events", "--service", "ledger").stdout)
    change = "ledger:8090 on web-1: healthy -> failing (HTTP status 500)"
    printed = shop.cli("control-1", "events", "--service", "ledger").stdout
    assert f"host_changed    {change}\n" in printed and "web:8080" not in printed, printed
    open_page(browser, shop.url)
    wait_for_text(browser, "timeline", change)


def test_a_site_shows_the_users_of_its_login_and_no_digest(browser):
    with running_demo() as cluster:
        cluster.start_backend("web-1", 8081, [200])
        cluster.cli("web-1", "announce", "wiki", 8081)
        digest = cluster.cli("web-1", "password", "alice").stdout.split()[-1]
        (cluster.dir / "sites.yaml").write_text(
            f"sites: [{{name: wiki.demo.test, service: wiki, allow: any, login: {{users: {{bob: {digest}, alice: {digest}}}}}}}]")
        cluster.cli("control-1", "site", "apply", cluster.dir / "sites.yaml")
        until("a client without a password is refused", lambda: demo.http_get(cluster.net + "21", "/", "wiki.demo.test")[0] == 401)
        open_page(browser, cluster.url)
        wait_for_text(browser, "sites", "with the password of alice, bob")
        assert digest not in browser.text("#sites") and "login unavailable" not in browser.text("#sites")


def test_a_login_works_and_its_missing_location_is_an_error(browser):
    with running_demo() as cluster:
        for service, port, statuses in ("wiki", 8081, [200]), ("sso", 8082, [401]):
            cluster.start_backend("web-1", port, statuses)
            cluster.cli("web-1", "announce", service, port)
        (cluster.dir / "sites.yaml").write_text("sites: [{name: wiki.demo.test, service: wiki, allow: any, login: {service: sso, path: /}}]")
        cluster.cli("control-1", "site", "apply", cluster.dir / "sites.yaml")

        def request_page():
            return demo.http_get(cluster.net + "21", "/", "wiki.demo.test")[0]

        until("a stranger is refused", lambda: request_page() == 401)
        cluster.backends["web-1", 8082].statuses = itertools.repeat(200)
        assert request_page() == 200

        config = cluster.dir / "nginx.conf"
        config.write_text(config.read_text().replace("location = /.hivemind/login", "location = /unused"))
        cluster.nginx.send_signal(signal.SIGHUP)
        until("nginx has reloaded", lambda: request_page() == 502)
        until("doctor names the location", lambda: "has no `location = /.hivemind/login`" in cluster.cli("control-1", "doctor", check=False).stdout)
        open_page(browser, cluster.url)
        until("the page reports the errors", lambda: [request_page() for _ in range(10)] and "wiki" in browser.text("#problems"))
        assert not browser.run(HAS_GREEN_ICON)


def test_a_lookup_shows_the_answer_of_the_dns_servers(shop, browser):
    reverse = ".".join(reversed(f"{shop.net}31".split("."))) + ".in-addr.arpa"
    open_page(browser, shop.url)
    for name, texts in {reverse: ["→ web-1.host.demo.test.", "belongs to host web-1"], "shop.demo.test": [f"→ {shop.net}21", "resolves to nginx"],
                        "_api._tcp.demo.test": ["8083 web-2.host.demo.test."], "nothing.demo.test": ["NXDOMAIN"], "www.example.org": ["REFUSED"]}.items():
        search(browser, name)
        for text in texts:
            wait_for_text(browser, "why", text)


@pytest.mark.full
def test_the_sites_are_down_without_nginx(browser):
    with running_demo() as cluster:
        open_page(browser, cluster.url)
        assert read_sites(browser)["shop.demo.test"][0] == "available"
        cluster.nginx.send_signal(signal.SIGQUIT)
        wait_for_text(browser, "sites", "no nginx is running: start nginx")
        wait_for_text(browser, "problems", "Start nginx")
        assert read_sites(browser)["shop.demo.test"][0].startswith("down") and browser.run("document.querySelectorAll('#sites .ok').length") == 0
        assert browser.text("#verdict") == "no node with role nginx is running" and "install" not in browser.text()


@pytest.mark.full
def test_the_loss_of_the_quorum_and_of_the_node(browser):
    with running_demo() as cluster:
        open_page(browser, cluster.url)
        wait_for_text(browser, "facts", "3 of 3 voters, tolerates 1 failure")
        cluster.kill("control-2")
        cluster.kill("control-3")
        wait_for_text(browser, "facts", "1 of 3 voters, lost")
        browser.open(cluster.url)
        for element, text in ("verdict", "no quorum"), ("facts", "1 of 3 voters, lost"), ("services-list", "web"):
            wait_for_text(browser, element, text, 8)
        browser.until("['control-2', 'control-3'].every(name => findMachine(name).mark != 'ok' && $('problems').innerText.includes(`node ${name}`))")
        cluster.kill("control-1")
        wait_for_text(browser, "verdict", "The data has been outdated since")
        assert browser.run(GREEN_MARKS) == 0


def test_declared_sites_without_any_nginx_are_not_healthy():
    with Cluster() as cluster:
        port, api = free_ports(2)
        node = cluster.add("a", port, "control, host, http", f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{api}'}}\n").start()
        until("the node is a member", node.is_healthy)

        def read_headline():
            with urllib.request.urlopen(f"http://127.0.0.1:{api}/ui/summary") as response:
                summary = json.load(response)
            return summary["severity"], summary["headline"]

        assert node.cli("announce", "web", "8081").returncode == 0
        assert node.cli("announce", "web", "8080", "--vhost", "preview.example").returncode == 0
        until("an undeclared name needs no nginx", lambda: read_headline() == ("ok", "Healthy: 1 service"))
        (cluster.dir / "sites.yaml").write_text("sites: [{name: shop.example, service: web, allow: any}]")
        assert node.cli("site apply", "--force", cluster.dir / "sites.yaml").returncode == 0
        assert read_headline() == ("warning", "no nginx node serves the declared sites")


def test_the_page_behind_a_tls_proxy(browser):
    """The page gets events through the proxy, and reports a revoked token and the end of its node."""
    with Cluster() as cluster:
        port, api = free_ports(2)
        tokens, token = cluster.dir / "tokens", "a" * 32
        tokens.touch(0o600)
        tokens.write_text(f"{token} read\n")
        node = cluster.add("a", port, "control, host, http", f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{api}', tokens: {tokens}}}\n").start()
        until("the node is a member", node.is_healthy)

        def sign_in():
            browser.until("!$('token').hidden")
            browser.run(f"$('secret').value = '{token}'; $('token').requestSubmit()")
            browser.until(f"$('link').innerText == 'live' && $('verdict').innerText.startsWith('Healthy') && {HAS_GREEN_ICON}")

        def expect_outdated(problem):
            wait_for_text(browser, "problems", problem)
            assert re.fullmatch(r"The data has been outdated since [\d: -]+ UTC", browser.text("#verdict"))
            assert browser.run(GREEN_MARKS) == 0 and not browser.run(HAS_GREEN_ICON) and browser.run("document.title").startswith("(outdated)")

        with running_tls_proxy(cluster.dir, f"127.0.0.1:{api}") as tls, socket.socket() as probe:
            until("nginx listens", lambda: probe.connect_ex(("127.0.0.1", tls)) == 0)
            browser.call("Security.setIgnoreCertificateErrors", ignore=True)  # the certificate is self-signed
            browser.open(f"https://127.0.0.1:{tls}/")
            sign_in()
            assert node.cli("announce", "web", "8080").returncode == 0
            wait_for_text(browser, "timeline", "web:8080")

            token = "b" * 32
            tokens.write_text(f"{token} read\n")
            node.signal(signal.SIGHUP)
            expect_outdated("The token is no longer valid")
            sign_in()
            node.kill()
            expect_outdated("The node is unreachable")
            browser.open("about:blank")
