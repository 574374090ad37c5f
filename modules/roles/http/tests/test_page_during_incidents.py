"""Tests in Chromium what the web UI shows while an operator changes a real cluster, or while parts of the cluster fail.

All tests share the demo's cluster. Each test leaves the cluster healthy."""

import contextlib
import itertools
import json
import signal
import urllib.request

import pytest

import demo
from cluster import until
from page_browser import READY, click, read_table, search, the_browser, wait_for_text
from paths import BUILD

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx")]

CHECK = "check: {http: /health, interval: 500ms, timeout: 5s, fall: 1, rise: 1}"
SERVICES = {
    "web-1": [(8081, "name: cart"), (8084, f"name: ledger, {CHECK}")],
    "web-2": [(8082, "name: cart"), (8083, "name: cart, vhosts: [pr7.demo.test]"), (8084, f"name: ledger, {CHECK}")],
    "web-3": [(8085, "name: wiki")],
}
SITES = ["{name: cart.demo.test, service: cart, allow: any}", "{name: ledger.demo.test, service: ledger, allow: any}",
         "{name: wiki.demo.test, service: wiki, allow: any}", "{name: '*.example.org', service: ledger, allow: any}",
         *(f"{{name: team{number}.demo.test, service: ledger, allow: any}}" for number in range(1, 16))]


def get(cluster, path):
    with urllib.request.urlopen(cluster.url + path) as response:
        return json.load(response)


def apply_sites(cluster, *sites):
    (cluster.dir / "sites.yaml").write_text(f"sites: [{', '.join(sites)}]")
    cluster.cli("control-1", "site", "apply", "--force", cluster.dir / "sites.yaml")


def read_states(cluster, node="control-1"):
    return {member["name"]: member["state"].split(",") for member in cluster.members(node)}


def wait_until_healthy(cluster):
    until("all nodes are alive", lambda: sum("alive" in state for state in read_states(cluster).values()) == len(cluster.processes) + 1)
    until("the cluster is healthy", lambda: get(cluster, "ui/summary")["headline"] == "Healthy: 4 services")


@pytest.fixture(scope="module")
def running_cluster():
    cluster = demo.Cluster(BUILD)
    try:
        cluster.url = f"http://{cluster.net}1:8610/"
        plain_control = cluster.dir / "control-3.yaml"
        plain_control.write_text(plain_control.read_text().replace("[control, http, names]", "[control]").replace("\nhttp:", "\n# http:"))
        for node in demo.SERVERS:
            config = cluster.dir / f"{node}.yaml"
            config.write_text(config.read_text().replace("  zones:", "  vhosts_allow: [demo.test, '*.example.org']\n  zones:"))
        for host, services in SERVICES.items():
            with open(cluster.dir / f"{host}.yaml", "a", encoding="utf-8") as file:
                for port, keys in services:
                    file.write(f"  - {{port: {port}, {keys}}}\n")
                    cluster.start_backend(host, port)
                file.write("restart_grace: 10m\n")
        assert demo.bring_up(cluster, demo.Story())
        cluster.start_backend("web-3")
        cluster.start("web-3")
        wait_until_healthy(cluster)
        apply_sites(cluster, *SITES)
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture
def cluster(running_cluster):
    wait_until_healthy(running_cluster)
    return running_cluster


@pytest.fixture
def browser():
    browser = the_browser()
    browser.resize(1280, 900)
    yield browser
    assert not browser.complaints
    browser.open("about:blank")


@contextlib.contextmanager
def without(cluster, *nodes, number=signal.SIGKILL):
    for node in nodes:
        cluster.kill(node, number)
    try:
        yield
    finally:
        for node in nodes:
            cluster.start(node)


@contextlib.contextmanager
def responding(cluster, host, port, status):
    cluster.backends[host, port].statuses = itertools.repeat(status)
    try:
        yield
    finally:
        cluster.backends[host, port].statuses = itertools.repeat(200)


@contextlib.contextmanager
def without_nginx(cluster):
    cluster.nginx.send_signal(signal.SIGQUIT)
    cluster.nginx.wait(demo.DEADLINE_S)
    try:
        yield
    finally:
        cluster.start_nginx()
        until("nginx is a member", lambda: cluster.cli("proxy-1", "status", check=False).returncode == 0)


def open_page(browser, cluster, view=""):
    browser.open(cluster.url + view)
    browser.until(READY)


def read_site_states(cluster):
    return {site["name"]: (site["severity"], site["state"]) for site in get(cluster, "ui/sites")["sites"]}


def read_service_row(browser, service):
    return " ".join(browser.run(f"$('services-list').rowsByKey.get('{service}').innerText").split())


def test_the_only_host_of_a_service_is_stopping(cluster, browser):
    before = get(cluster, "services/wiki"), get(cluster, "problems")
    with without(cluster, "web-3", number=signal.SIGTERM):
        until("web-3 is stopping", lambda: "stopping" in read_states(cluster)["web-3"])
        summary = get(cluster, "ui/summary")
        assert (summary["severity"], summary["headline"], summary["services"]) == ("info", "web-3 is stopping", {"wiki": "info"})
        sites = read_site_states(cluster)
        assert (sites["wiki.demo.test"], sites["shop.demo.test"]) == (("info", "stopping"), ("ok", "available"))
        assert (get(cluster, "services/wiki"), get(cluster, "problems")) == before
        assert demo.http_get(cluster.net + "21", "/", "wiki.demo.test")[0] == 200
        open_page(browser, cluster, "#site=wiki.demo.test&service=wiki")
        wait_for_text(browser, "site-details", "web-3 is stopping")
        assert "the host is stopping" in browser.text("#site-paths")
        row = read_service_row(browser, "wiki")
        assert "web-3 is stopping" in row and "the host is stopping" in row, row
        assert browser.run("$('services-list').rowsByKey.get('wiki').querySelectorAll('.mark.ok').length") == 0


def test_only_the_last_dns_server_is_in_the_headline(cluster):
    def read_headline(stopping):
        until(f"{stopping} is stopping", lambda: "stopping" in read_states(cluster)[stopping])
        summary = get(cluster, "ui/summary")
        return summary["severity"], summary["headline"]

    with without(cluster, "dns-1", number=signal.SIGTERM):
        assert read_headline("dns-1") == ("ok", "Healthy: 4 services")
        with without(cluster, "dns-2", number=signal.SIGTERM):
            assert read_headline("dns-2") in {("info", "dns-1 and dns-2 are stopping"), ("info", "dns-2 and dns-1 are stopping")}


def wait_for_suspects(cluster, node, suspects):
    def has_suspects():
        states = read_states(cluster, node)
        return {name for name, state in states.items() if "alive" not in state} == suspects and all("suspect" in states[name] for name in suspects)

    until(f"{node} suspects only {suspects}", has_suspects)


def test_a_host_fails_without_a_quorum(cluster, browser):
    with without(cluster, "control-2", "control-3"), without(cluster, "web-3", "dns-2"):
        wait_for_suspects(cluster, "control-1", {"control-2", "control-3", "web-3", "dns-2"})
        browser.resize(1280, 400)
        open_page(browser, cluster, "#site=cart.demo.test")
        browser.until("findMachine('web-3').mark == 'doubt' && findMachine('web-1').mark == 'ok'")
        wait_for_text(browser, "state", "the control plane has no quorum")
        browser.run("scrollTo(0, document.body.scrollHeight)")
        assert browser.run("scrollY > 0 && $('state').getBoundingClientRect().top >= 0 && $('state').firstChild.matches('.bad')")
        search(browser, "ledger")
        assert "no quorum" in browser.text("#problems") and "control-2" not in browser.text("#problems")


def test_a_control_node_without_other_roles_lists_a_failed_host_as_suspect(cluster):
    with without(cluster, "control-1", "control-2"), without(cluster, "web-3", "dns-2"):
        wait_for_suspects(cluster, "control-3", {"control-1", "control-2", "web-3", "dns-2"})


def test_a_pause_is_shown_with_its_message_and_its_exceptions(cluster, browser):
    message = "Back `soon` <b>"
    cluster.cli("control-1", "pause", "wiki", "--for", "1h", "--message", message, "--except", "192.0.2.0/24")
    try:
        open_page(browser, cluster, "#site=wiki.demo.test")
        for element in "problems", "services-list", "sites-list", "site-details":
            wait_for_text(browser, element, message)
            wait_for_text(browser, element, "except for 192.0.2.0/24")
    finally:
        cluster.cli("control-1", "resume", "wiki")


@pytest.mark.parametrize("port, failing, working", [(8082, "cart.demo.test", "pr7.demo.test"), (8083, "pr7.demo.test", "cart.demo.test")])
def test_each_site_is_judged_by_its_own_instances(cluster, port, failing, working):
    def has_errors():
        for site in [failing, working] * 10:
            demo.http_get(cluster.net + "21", "/", site)
        return read_site_states(cluster)[failing] == ("warning", "errors")

    try:
        with responding(cluster, "web-2", port, 500):
            until(f"{failing} has errors", has_errors)
            assert read_site_states(cluster)[working] == ("ok", "available")
    finally:
        with without_nginx(cluster):  # discards the traffic figures
            pass


def test_each_reason_stands_beside_its_instance(cluster, browser):
    with responding(cluster, "web-1", 8084, 500), responding(cluster, "web-2", 8084, 404):
        open_page(browser, cluster, "#site=ledger.demo.test")
        for lines in "#problems .soft", "#site-paths .instances li":
            browser.until(f"""[['web-1', '500', '404'], ['web-2', '404', '500']].every(([host, own, other]) =>
                [...document.querySelectorAll('{lines}')].map(line => line.innerText).some(text =>
                    text.startsWith(host) && text.includes(`status ${{own}}`) && !text.includes(`status ${{other}}`)))""")


def test_the_rules_of_a_site_are_shown_as_declared(cluster, browser):
    digest = cluster.cli("web-1", "password", "alice").stdout.split()[-1]
    apply_sites(cluster, f"""{{name: rules.demo.test, service: ledger, allow: any, deny: [203.0.113.0/24], response_headers: {{X-Powered-By: ""}},
        login: {{users: {{alice: {digest}}}}}, routes: [{{prefix: /admin, response_headers: {{X-Debug: ""}}, login: {{users: {{bob: {digest}}}}}}}]}}""")
    open_page(browser, cluster, "#site=rules.demo.test&find=rules")
    for element in "sites-list", "site-details":
        wait_for_text(browser, element, "any client except 203.0.113.0/24")
    rules = " ".join(browser.text("#site-rules").split())
    for shown in "X-Powered-By (removed)", "X-Debug (removed)", "users alice", "users bob":
        assert shown in rules, rules
    for hidden in digest, "rules_from", "clients":
        assert hidden not in rules, rules
    assert digest in json.dumps(get(cluster, "sites"))


def test_the_event_of_a_site_has_the_difference(cluster, browser):
    def declare(frames, digest):
        apply_sites(cluster, f"{{name: log.demo.test, service: ledger, allow: any, timeout: 90s, response_headers: {{X-Frame-Options: {frames}}}, "
                             f"login: {{users: {{alice: {digest}}}}}}}")

    old, new = (cluster.cli("web-1", "password", "alice").stdout.split()[-1] for _ in range(2))
    header = "log.demo.test changed: - header X-Frame-Options: DENY; + header X-Frame-Options: SAMEORIGIN"
    password = "log.demo.test changed: ~ user alice of /: new password"
    declare("DENY", old)
    declare("SAMEORIGIN", old)
    open_page(browser, cluster, "#find=log.demo.test")
    wait_for_text(browser, "timeline", header)
    declare("SAMEORIGIN", new)
    wait_for_text(browser, "timeline", password)
    for events in browser.text("#timeline"), cluster.cli("control-1", "events").stdout:
        assert header in events and password in events and events.count("timeout") == 1 and new not in events, events


def test_a_search_for_a_site_lists_that_site_first(cluster, browser):
    open_page(browser, cluster)
    for text, site in {"team15.demo.test": "team15.demo.test", "https://Team14.demo.test:8443/a?b=c": "team14.demo.test",
                       "team13.demo.test/login": "team13.demo.test", "http://x.example.org/": "*.example.org"}.items():
        search(browser, text)
        browser.until("currentLookup().answer")
        browser.run("redraw()")
        assert read_table(browser, "sites")[0][0] == site, text
    search(browser, f"{cluster.net}31:8081")
    browser.until("$('services-list').innerText.startsWith('cart')")


def test_the_focus_moves_to_the_first_row_that_a_button_reveals(cluster, browser):
    open_page(browser, cluster)
    click(browser, "#sites-more")
    assert browser.run("$('sites-more').hidden && $('sites-list').rows[TABLE_ROWS].contains(document.activeElement)")


def test_the_whole_name_of_a_machine_is_clickable(cluster, browser):
    open_page(browser, cluster)
    browser.until("cluster.members.some(one => one.words.includes('leader')) && drawn.members == cluster.members")
    x, y, leader = browser.run("""(() => {
        $('map').scrollIntoView({block: 'center'});
        const {member, x, y} = cells.find(cell => cell.member.words.includes('leader'));
        const width = $('map').firstElementChild.getContext('2d').measureText(`${member.name} · leader`).width;
        const box = $('map').getBoundingClientRect();
        return [box.left + x + 13 + width - 1, box.top + y, member.name];
    })()""")
    for kind in "mousePressed", "mouseReleased":
        browser.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)
    assert browser.run("view.member") == leader


def test_nobody_is_advised_to_install_an_nginx_that_stops(cluster):
    def is_nginx_down():
        summary = get(cluster, "ui/summary")
        assert "install" not in json.dumps(summary), summary
        return summary["headline"] == "no node with role nginx is running"

    with without_nginx(cluster):
        until("nginx is down", is_nginx_down, 60)
        refusal = cluster.cli("control-1", "https", "list", check=False).stderr
        assert "start nginx" in refusal and "install" not in refusal, refusal
