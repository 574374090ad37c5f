"""Tests the web UI of role http in Debian's Chromium, against a mock node (mock_node.py).

test_the_page_passes_the_accessibility_audit fetches axe-core (MPL 2.0) from npm."""

import gzip
import json
import re
import shlex
import threading
import time
import urllib.request

import pytest

from cluster import Cluster, free_ports, until
from npm_packages import download_from_npm, find_node_modules
from mock_node import PAGE, Mock, documented_headers
from page_browser import GREEN_MARKS, HAS_GREEN_ICON, READY, click, read_table, search, the_browser, wait_for_text
from speed_goals import report_speed

pytestmark = pytest.mark.plain

AXE = "axe-core@4.14.2"
BYTES_MAX = 100_000


# ---- clusters ----

def company(node):
    """A cluster as a company may have one."""
    hour = 3600.0
    for i in (1, 2, 3):
        node.join(f"control-{i}", f"10.0.0.{i}", "control", "voter,leader,alive" if i == 2 else "voter,alive", 50 * hour)
    for i in (1, 2):
        node.join(f"dns-{i}", f"10.0.0.{10 + i}", "dns", ago_s=49 * hour)
    for i in (1, 2):
        node.join(f"edge-{i}", f"10.0.0.{20 + i}", "nginx", ago_s=48 * hour)
    plan = [("web", 4, 8080, 1), ("api", 3, 9000, 1), ("postgres", 2, 5432, 2), ("redis", 1, 6379, 2),
            ("smtp", 1, 25, 3), ("search", 3, 9200, 2), ("worker", 5, 7000, 3)]
    for number, (service, hosts, port, net) in enumerate(plan):
        for i in range(1, hosts + 1):
            addr, since = f"10.0.{net}.{10 * (number + 1) + i}", (40 - 4 * number - i / 2) * hour
            node.join(f"{service}-{i}", addr, "host", ago_s=since)
            node.serve(service, f"{service}-{i}", f"{addr}:{port}", ago_s=since - 1)
    for vhost, service in (("api.corp.internal", "api"), ("shop.corp.internal", "web")):
        node.change_record(f"{service}-1", "vhosts", vhost, 9 * hour, service=service)


def make_site(name, *paths, severity="ok", state="available", certificate=None):
    """A path is (prefix, service, clients)."""
    states = {"severity": severity, "state": state, "reason": ""}
    return {"name": name, "source": "declared", "private_name": False, "guard_warning": "", "certificate": certificate, **states, "rules": {"name": name}, "instances": {},
            "paths": [{"prefix": prefix, "service": service, "strip": False, "redirect": "", "clients": [clients], "denied": [], "login": "", "users": [], **states}
                      for prefix, service, clients in paths]}


def company_with_sites(node):
    company(node)
    for member in node.members:
        if member["name"].startswith("postgres"):
            member["roles"].append("vip")
    valid = {"severity": "ok", "state": "valid", "detail": "", "ends": 1803859200}
    node.sites = [make_site("api.corp.internal", ("/", "api", "10.0.0.0/8"), certificate=valid),
                  make_site("shop.corp.internal", ("/", "web", "any"), ("/api", "api", "any"), ("/search", "search", "private"), certificate=valid)]
    node.plugin_lists = {"/vip": [{"address": "10.0.2.100", "service": "postgres", "host": "postgres-1"}]}


def night(node):
    """What wakes an operator."""
    company_with_sites(node)
    node.happen("user_event", "api-1", "deploy: api v412", 1500, name="deploy", data="api v412")
    node.change("worker", "worker-2", False, "draining", "passing", 1200)
    node.change("web", "web-3", False, "failing its health check", "failing", 420)
    node.checks.append({"host": "web-3", "port": 8080, "why": "GET /health: 503 Service Unavailable"})
    node.report("service_down", "critical", "redis", "service redis is down", "its host redis-1 failed", "hivemind doctor")
    node.fail("redis-1", 250)
    node.report("service_degraded", "warning", "web", "service web: 1 of 4 instances unhealthy", "web-3: failing its health check",
                "hivemind services web")


def make_figures(requests, errors, mean_ms, **identity):
    return {**identity, "requests": requests, "errors": errors, "requests_per_second": requests / 60, "failing": errors > requests / 20,
            "high_error_ratio": errors > requests / 20,
            "error_ratio": errors / requests if requests else None, "mean_response_ms": mean_ms if requests else None}


def list_traffic():
    """The services of GET /traffic, while a canary with a share of 10% fails."""
    requests, canary, errors = 14400, 1440, 691
    old_ms, new_ms = 38, 112
    versions = [make_figures(requests - canary, 0, old_ms, tag="v1", share=90), make_figures(canary, errors, new_ms, tag="v2", share=10)]
    web = make_figures(requests, errors, old_ms + (new_ms - old_ms) * canary / requests, service="web", unserved=0, versions=versions)
    return [{**web, "failing": True, "rollback": ["v1=100"]},
            make_figures(31000, 12, 17, service="api", unserved=0, versions=[]),
            make_figures(2600, 0, 64, service="search", unserved=0, versions=[])]


def failing_canary(node):
    company_with_sites(node)
    node.traffic["services"] = list_traffic()
    node.plugin_lists["/traffic/web"] = {"omitted": 0, "instances": [
        make_figures(1440, 691, 112, host="web-4", addr="10.0.1.14:8080", versions=["v2"]),
        make_figures(12960, 0, 38, host="web-1", addr="10.0.1.11:8080", versions=["v1"]),
        make_figures(0, 0, 0, host="web-2", addr="10.0.1.12:8080", versions=[])]}
    node.report("service_errors", "warning", "web", "service web returns errors in version v2",
                "at least 5% of the version's requests failed in the last minute; see `hivemind traffic`", "hivemind traffic web")


def thousands(node, count=10_000):
    company(node)
    for i in range(count - len(node.members)):
        service, addr = f"service-{i % 97}", f"10.{1 + i // 50_000}.{i // 250 % 200}.{1 + i % 250}"
        node.join(f"{service}-{i}", addr, "host")
        node.serve(service, f"{service}-{i}", f"{addr}:80")
    for i in (1, 2, 3):
        node.change(f"service-{i}", f"service-{i}-{i}", False, "failing its health check", "failing", 60)
        node.report("service_degraded", "warning", f"service-{i}", f"service service-{i}: 1 of 103 instances unhealthy")


# ---- tests ----

@pytest.fixture
def node(request):
    """A mock node, configured by with_page()."""
    populate, options = request.param
    with Mock(**options) as mock:
        if populate:
            populate(mock)
        yield mock


@pytest.fixture
def browser(node):
    """A browser that shows the node's page. The page must cause no errors and no requests to other servers."""
    browser = the_browser()
    browser.resize(1280, 900)
    browser.open(node.url)
    yield browser
    assert not browser.complaints
    assert not [url for url in browser.requests if not url.startswith((node.url, "data:", "about:"))]


def with_page(populate=None, **options):
    """Configures the fixture `node`: populate(node) adds a cluster, and `options` are passed to Mock."""
    return pytest.mark.parametrize("node", [(populate, options)], indirect=True, ids=[populate.__name__ if populate else "empty"])


def test_the_page_stays_within_its_size_limit():
    size = len(gzip.compress(PAGE))
    assert size <= BYTES_MAX, f"{size} bytes compressed, {BYTES_MAX} at most"


@with_page(night)
def test_an_operator_can_diagnose_a_failure_by_keyboard(node, browser):
    browser.until(READY)
    problems = browser.text("#problems")
    assert browser.text("#verdict") == "service redis is down", browser.text("#verdict")
    assert problems.startswith("service redis is down\nits host redis-1 failed"), problems
    assert "hivemind token create" in problems, problems
    assert "web: 1 of 4 instances unhealthy" in problems and "failing its health check" in problems, problems
    assert browser.run("document.querySelector('#problems a').hash") == "#service=redis"
    assert "3 of 3 voters, tolerates 1 failure" in browser.text("#facts")

    browser.until("$('problems').innerText.includes('failing its health check (GET /health: 503 Service Unavailable)')")

    # The keyboard alone: / and a name, in all lists; then why a DNS name is answered so.
    browser.press("/", "/")
    browser.call("Input.insertText", text="worker-2")
    browser.until("$('members-count').innerText == '1 of 26'")
    assert browser.text("#services-list").startswith("worker"), browser.text("#services-list")
    assert "worker:7000 on worker-2: healthy -> draining" in browser.text("#timeline"), browser.text("#timeline")
    search(browser, "why web?")
    for part in "web.corp.internal → 10.0.1.11, 10.0.1.12, 10.0.1.14", "web-3 10.0.1.13:8080 is not returned: failing its health check":
        wait_for_text(browser, "why", part)
    search(browser, "redis.corp.internal")
    for part in "has no address", "redis-1 hosted an instance but failed":
        wait_for_text(browser, "why", part)

    # An address for a colleague.
    browser.run("location.hash = 'service=web'")
    browser.until("document.querySelector('details[open]')?.innerText.includes('10.0.1.13:8080')")
    browser.run("location.hash = 'member=redis-1'")
    browser.until("$('member').innerText.includes('Failed')")


@with_page(failing_canary)
def test_a_failing_canary_is_shown_with_a_rollback_command(node, browser):
    browser.until(f"{READY} && !$('traffic').hidden")
    assert browser.text("#verdict") == "service web returns errors in version v2"
    assert re.search(r"v2\s+share 10%.*24.0/s.*48.0%.*112 ms", browser.text(".versions .failing"), re.S)
    assert browser.text(".rollback code") == "hivemind split web v1=100"
    assert "`" not in browser.text("body") and browser.text("#problems .soft code") == "hivemind traffic"
    assert browser.run("formatRollback({service: 'web', rollback: ['-a=20', 'b c=80']})") == "hivemind split web -- -a=20 'b c=80'"
    assert "<0.1%" in browser.text("#traffic-list")
    browser.run("document.querySelector('#traffic-list button').click()")
    browser.until("/web-2[^]*0.s\\s+Errors\\s+–/.test($('traffic-list').innerText)")
    browser.resize(360, 800)
    assert browser.run("$('traffic').scrollWidth <= $('traffic').clientWidth")

    # A failed request shows no old figures, and leaves a gap in the charts.
    report, node.traffic = node.traffic, None
    browser.run("sources.traffic.read().then(redraw)")
    assert "Cannot load the traffic" in browser.text("#traffic") and "web" not in browser.text("#traffic")
    report["nginx"][1].update(state="unreachable", window_ms=None)
    node.traffic = {**report, "complete": False}
    browser.run("sources.traffic.read().then(redraw)")
    assert re.search(r"1 of 2 nginx nodes\s+Incomplete figures: edge-2 is unreachable", browser.text("#traffic"))
    assert browser.run("document.querySelector('.chart .line').getAttribute('d')").count("M") == 2


@with_page(company)
def test_errors_below_the_alert_threshold_are_shown(node, browser):
    browser.until("!$('traffic').hidden")
    node.traffic["services"] = [{**make_figures(17, 7, 5, service="web", versions=[]), "failing": False},
                                make_figures(100, 0, 5, service="api", versions=[], instances_with_errors=1)]
    browser.run("sources.traffic.read().then(redraw)")
    browser.until("$('traffic-list').innerText.includes('errors on 1 instance')")
    assert browser.run("document.querySelectorAll('#traffic-list .doubt').length") == 2


@with_page(company)
def test_the_traffic_section_is_hidden_without_nginx(node, browser):
    browser.until("!$('traffic').hidden && $('traffic').innerText.includes('No HTTP requests')")
    node.members = [member for member in node.members if "nginx" not in member["roles"]]
    browser.run("sources.members.read()")
    browser.until("$('traffic').hidden")


def company_with_split(node):
    company(node)
    node.splits["cart"] = "v1=90 v2=10"
    node.serve("cart", "web-1", "10.0.1.11:81", "split: v1 gets 90%")
    node.serve("cart", "web-2", "10.0.1.12:81", "backup, split: v2 gets 10%")
    node.serve("cart", "web-3", "10.0.1.13:81", "split: not listed, so nginx sends no requests")
    node.change_record("control-1", "control.splits", "cart", description="is split v1=90 v2=10")
    node.change_record("control-1", "dns.zone_records", "corp.internal mail", description="has A 192.0.2.25")
    node.change_record("control-1", "vip.addresses", "10.0.0.9", description="of service cart is held by web-1")


@with_page(company_with_split)
def test_traffic_splits_are_shown(node, browser):
    browser.until(f"{READY} && $('services-list').innerText.includes('split v1=90 v2=10')")
    browser.until("document.body.innerText.includes('cart is split v1=90 v2=10')")
    for event in "mail in zone corp.internal has A 192.0.2.25", "virtual IP 10.0.0.9 of service cart is held by web-1":
        assert event in browser.text("#timeline")
    assert browser.text("#services-list").count("split") == 1 and browser.text("#verdict").startswith("Healthy")

    node.sites = [make_site("checkout.shop.corp.internal", ("/", "cart", "any"))]
    node.happen("user_event", "web-1", "deploy")
    browser.resize(390, 800)
    wait_for_text(browser, "services-list", "checkout.shop.corp.internal")
    assert browser.run("""[...document.querySelectorAll('#services-list summary .soft')].every(one =>
        one.scrollWidth <= one.clientWidth && one.getBoundingClientRect().right <= 390)"""), "no text is cut off"


@with_page(company_with_sites)
def test_sites_and_vips_are_listed(node, browser):
    browser.until(f"{READY} && !$('sites').hidden && !$('vips').hidden")
    until_march = "until 2027-03-01 00:00:00 UTC"
    assert read_table(browser, "sites") == [
        ["api.corp.internal", "available", "/ api 10.0.0.0/8", "site file", until_march],
        ["shop.corp.internal", "available", "/ web any client /api api any client /search search private", "site file", until_march]]
    assert read_table(browser, "vips") == [["10.0.2.100", "postgres", "postgres-1"]]

    markup = "<img src=x onerror=alert(1)>"
    node.sites += [make_site(markup, (markup, markup, markup), severity="moon", state="eclipsed"), make_site("a.b." + 60 * "c" + ".corp.internal", ("/", "web", "none"))]
    node.sites[1]["certificate"] = {"severity": "critical", "state": "expired", "detail": "", "ends": 1772323200}
    node.plugin_lists["/vip"][0]["host"] = ""
    node.happen("user_event", "web-1", "deploy")
    browser.until("$('vips').innerText.includes('no holder') && $('sites-count').innerText == '4'")
    rows = read_table(browser, "sites")
    assert rows[0][:3] == [markup, "eclipsed", " ".join(3 * [markup])] and browser.run("document.querySelectorAll('main img').length") == 0, rows
    assert browser.run("$('sites-list').rows[0].querySelectorAll('.ok').length") == 0, "an unknown severity is not green"
    assert (rows[1][0], rows[1][4]) == ("shop.corp.internal", "expired 2026-03-01 00:00:00 UTC"), "the problems are listed first"
    assert rows[2][4] == "none"
    for width in (360, 780, 1101, 1280):
        browser.resize(width, 800)
        browser.until(f"document.documentElement.scrollWidth <= {width}")
        assert browser.run("[...$('sites-list').querySelectorAll('th a')].find(a => a.innerText == 'shop.corp.internal').getClientRects().length") == 1
    search(browser, "/search")
    assert browser.text("#sites-count") == "1 of 4" and browser.run("$('vips').hidden")

    record = {"scope": "control.sites", "key": "shop.corp.internal", "description": "declared for service web, allow any"}
    told = browser.run(f"describeEvent({{details: {{records: [{json.dumps(record)}]}}}}, {{ports: new Map()}})[1]")
    assert told == "shop.corp.internal declared for service web, allow any"


@with_page(company_with_sites)
def test_a_new_key_of_sites_needs_no_change_of_the_page(node, browser):
    node.sites[0]["rules"]["compression"] = {"types": ["text/html", "text/css"], "level": 0}
    click(browser, "#sites a", "api.corp.internal")
    browser.until("/compression\\s+types\\s+text.html, text.css\\s+level\\s+0/.test($('site').innerText)")


def describe_view(browser):
    return browser.run("""({find: $('find').value, services: $('services-count').innerText, lookup: !$('why').hidden,
        site: $('site').hidden ? '' : $('site-title').innerText, member: $('member').hidden ? '' : $('member-name').innerText,
        expanded: [...document.querySelectorAll('details[open] .name, [aria-expanded=true]')].map(one => one.innerText),
        group: document.querySelector('#groups :checked').value, internal: $('events-own').checked})""")


@with_page(failing_canary)
def test_back_and_shared_urls_restore_the_view(node, browser):
    browser.until(f"{READY} && !$('traffic').hidden")
    views = []

    def record_view():
        views.append((browser.run("location.href"), describe_view(browser)))

    record_view()
    browser.press("/", "/")
    for key in "web":
        browser.call("Input.insertText", text=key)
    record_view()
    for selector, text in (("summary", "web"), (".instances a", "web-2"), ("#sites a", "shop"), ("#traffic-list button", ""),
                           ("#groups [value=network]", ""), ("#events-own", ""), (".instances a", "Show how")):
        click(browser, selector, text)
        wait_for_text(browser, "services-count", "1 of 7")
        record_view()
    assert views[-2][1] == {"find": "web", "services": "1 of 7", "lookup": False, "site": "shop.corp.internal", "member": "web-2",
                            "expanded": ["Instances", "web"], "group": "network", "internal": True}
    assert views[-1][1]["lookup"] and len({url for url, _ in views}) == len(views)

    for url, shown in reversed(views[:-1]):
        browser.run("history.back()")
        until(f"Back leads to {url}", lambda: (browser.run("location.href"), describe_view(browser)) == (url, shown))
    for url, shown in views[-2:]:
        browser.open(url)
        until(f"{url} opens the same view", lambda: describe_view(browser) == shown)


@with_page(company_with_sites)
def test_unknown_names_in_the_url_are_reported(node, browser):
    browser.open(node.url + "#service=wbe&member=wbe-1&site=wbe.example&servce=web")
    for element, text in ("unknown", "Service “wbe” not found"), ("unknown", "unknown key “servce”"), ("member", "Machine not found"), ("site", "Site not found"):
        wait_for_text(browser, element, text)


@with_page(company_with_sites)
def test_the_focus_survives_a_refresh_and_a_panel(node, browser):
    focused = "document.activeElement.innerText"
    browser.open(node.url + "#service=web")
    browser.until(READY)
    wait_for_text(browser, "services-list", "web-2")
    browser.run("[...document.querySelectorAll('.instances a')].find(one => one.innerText == 'web-2').focus()")
    node.change("web", "web-3", False, "failing its health check", "failing", 0)
    wait_for_text(browser, "services-list", "3 of 4")
    assert browser.run(focused) == "web-2"

    click(browser, ".instances a", "web-2")
    assert browser.run("document.activeElement.id") == "member"
    node.change("web", "web-3", True, "", "passing", 0)
    wait_for_text(browser, "services-list", "4 of 4")
    click(browser, "#member button", "Close")
    assert browser.run(focused) == "web-2"

    click(browser, "#sites a", "shop.corp.internal")
    assert browser.run("document.activeElement.id") == "site"
    browser.press("Escape")
    assert browser.run(f"[$('site').hidden, {focused}]") == [True, "shop.corp.internal"]


def company_with_a_shared_host(node):
    company(node)
    node.serve("ledger", "api-1", "10.0.1.21:7001")
    node.serve("ledger", "web-4", "10.0.1.14:7002")


@with_page(company_with_a_shared_host)
def test_omitted_instances_are_loaded_and_searched_on_demand(node, browser):
    browser.until(READY)
    assert re.search(r"ledger\s*2 of 2", browser.text("#services-list")) and browser.run("findService('ledger').omitted") == 1
    assert not [url for url in browser.requests if re.search(r"ui/(search|hosts|services\?(service|host))", url)]

    click(browser, "summary", "ledger")
    wait_for_text(browser, "services-list", "10.0.1.14:7002")
    node.serve("ledger", "worker-5", "10.0.3.75:7003")
    wait_for_text(browser, "services-list", "10.0.3.75:7003")
    click(browser, ".instances a", "web-4")
    browser.until("/ledger\\s+10.0.1.14:7002\\s+web\\s+10.0.1.14:8080/.test($('member').innerText)")

    for text, counts in ("web-4 ledger", ["1 of 8", "1 of 26"]), ("14:7002", ["1 of 8", "0 of 26"]), ("ledger", ["1 of 8", "3 of 26"]):
        search(browser, text)
        browser.until(f"$('services-count').innerText == '{counts[0]}' && $('members-count').innerText == '{counts[1]}'")
    click(browser, "#groups [value=service]")
    browser.until("GROUPS.service(findMachine('web-4')) == 'ledger + web'")


@with_page(night)
def test_all_times_have_one_format(node, browser):
    node.report("node_stopped", "info", "web-9", "node web-9 was shut down", "it stopped gracefully at 2027-01-08T15:31:51.073Z")
    browser.open(node.url + "#member=redis-1")
    for element, text in ("problems", "at 2027-01-08 15:31:51 UTC"), ("member", "Failed"), ("timeline", "redis-1 failed"), ("sites", "until"):
        wait_for_text(browser, element, text)
    rest = re.sub(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC", "", browser.text())
    assert not re.search(r"\d\d:\d\d:\d\d|\d{4}-\d\d", rest), rest


def company_with_slow_store(node):
    company_with_sites(node)
    node.members[0]["roles"].append("store")
    node.stalled["/store"] = threading.Event()


@with_page(company_with_slow_store)
def test_a_slow_request_delays_only_its_own_panel(node, browser):
    browser.until(f"{READY} && !$('sites').hidden && !$('vips').hidden && sources.datasets.requestedAt")
    assert browser.text("#verdict") == "Healthy" and "blog" not in browser.text("#facts")
    node.stalled["/store"].set()
    wait_for_text(browser, "facts", "blog")


def company_with_slow_members(node):
    company(node)
    node.stalled["/members"] = threading.Event()


@with_page(company_with_slow_members)
def test_the_first_picture_comes_before_the_events_and_is_drawn_once(node, browser):
    browser.until("$('services-list').children.length && $('timeline').children.length && sources.events.updatedAt")
    starts = browser.run("performance.getEntriesByType('resource').map(one => [new URL(one.name).pathname, one.startTime])")
    assert dict(reversed(starts))["/events"] >= 1000, "the first picture waits a second for the members"

    browser.run("""{
        const original = showMap;
        window.resizeCount = 0;
        showMap = () => {
            resizeCount += !new Error().stack.includes("updateMap");
            original();
        };
    }""")
    node.stalled["/members"].set()
    browser.until(READY)
    browser.run("new Promise(resume => requestAnimationFrame(() => requestAnimationFrame(resume)))")
    assert browser.run("resizeCount") == 0
    browser.resize(800, 900)
    browser.until("resizeCount > 0 && $('map').firstElementChild.width == $('map').clientWidth")


@with_page(company_with_sites)
def test_a_list_that_hangs_is_not_green(node, browser):
    browser.until(f"{READY} && !$('sites').hidden && {HAS_GREEN_ICON}")
    node.stalled = {"/ui/summary": threading.Event(), "/ui/sites": threading.Event()}
    node.happen("user_event", "web-1", "deploy")
    browser.until("sources.summary.requestedAt && sources.sites.requestedAt")
    browser.run("sources.summary.requestedAt -= SLOW_MS; sources.sites.requestedAt -= SLOW_MS")
    wait_for_text(browser, "verdict", "The data has been outdated since")
    wait_for_text(browser, "sites", "Outdated since")
    assert not browser.run(HAS_GREEN_ICON) and "Outdated" not in browser.text("#services")
    assert browser.run(GREEN_MARKS.replace("'.mark'", "'#sites .mark'")) == 0 < browser.run(GREEN_MARKS)


@with_page(company_with_sites)
def test_nothing_is_green_while_the_status_is_late(node, browser):
    browser.until(f"{READY} && !$('sites').hidden && {HAS_GREEN_ICON}")
    node.stalled["/status"] = threading.Event()
    wait_for_text(browser, "verdict", "The data has been outdated since")
    assert browser.run(GREEN_MARKS) == 0
    node.stalled.pop("/status").set()
    browser.until(f"{READY} && {HAS_GREEN_ICON}")


def company_in_maintenance(node):
    company_with_sites(node)
    node.problems.append({"kind": "service_paused", "severity": "warning", "title": "service archive is paused", "detail": "clients get status 503",
                          "command": "hivemind resume archive", "node": "", "subject": "archive"})


@with_page(company_in_maintenance)
def test_a_paused_service_is_listed_without_instances(node, browser):
    wait_for_text(browser, "services-list", "paused")
    assert browser.run("cluster.services.filter(one => one.isPaused).map(one => [one.name, one.state, one.total])") == [["archive", "doubt", 0]]


def company_during_an_upgrade(node):
    company_with_sites(node)
    next(member for member in node.members if member["name"] == "control-3")["state"] = "voter,unconfirmed"
    node.problems.append({"kind": "older_release", "severity": "info", "title": "some members run an older release", "detail": "edge-1",
                          "command": "", "node": "", "subject": ""})


@with_page(company_during_an_upgrade)
def test_the_page_shows_older_nodes_and_unconfirmed_voters(node, browser):
    wait_for_text(browser, "facts", "older release")
    wait_for_text(browser, "legend", "1 degraded")
    assert browser.run("findMachine('control-3').words") == ["voter", "unconfirmed"]


@with_page(company_with_sites)
def test_the_page_works_without_an_optional_plugin(node, browser):
    """Other members have the role vip, but the node that serves the page lacks the module."""
    browser.until(f"{READY} && !$('vips').hidden")
    del node.plugin_lists["/vip"]
    node.happen("user_event", "web-1", "deploy")
    browser.until("$('vips').hidden")
    assert browser.text("#verdict").startswith("Healthy") and not browser.run("$('sites').hidden"), browser.text("main")


@with_page(company)
def test_the_timeline_shows_the_last_15_events(node, browser):
    browser.until(READY)
    rows = "document.querySelectorAll('#timeline time').length"
    assert browser.run(rows) == 15, browser.run(rows)
    assert "shop.corp.internal" in browser.text("#timeline li"), "the newest event is first"
    browser.run("$('events-more').click()")
    assert browser.run(rows) == len(node.events) and browser.run("$('events-more').hidden")


@with_page(company)
def test_the_timeline_counts_omitted_records(node, browser):
    browser.until("$('link').innerText == 'live'")
    records = [{"scope": "control.sites", "key": f"s{number}.example"} for number in range(8)]
    node.happen("records_changed", "web-1", "a large change", 0, details={"records": records, "omitted_records": 32})
    browser.until("$('timeline').innerText.includes('s7.example changed; 32 more records not shown')")


@with_page(company)
def test_reboot_is_not_a_failure(node, browser):
    browser.until(f"{READY} && $('link').innerText == 'live'")
    node.shut_down("web-2")
    # After a slow response, the page waits for up to 30 seconds before it reads the members again.
    browser.until("$('timeline').innerText.includes('web-2 was shut down') && $('legend').innerText.includes('1 stopped')", 40)
    browser.run("location.hash = 'service=web&member=web-2'")
    browser.until("$('member').innerText.includes('Shut down') && document.querySelector('details[open]')?.innerText.includes('stopped')")
    assert browser.run("document.querySelectorAll('main .bad, main .doubt').length") == 0
    assert browser.text("#verdict").startswith("Healthy") and "failed" not in browser.text("main").lower(), browser.text("main")


@with_page(company)
def test_event_that_arrives_twice_stays_in_the_timeline(node, browser):
    """The page can receive an event both from the stream and from a request that was in progress."""
    browser.until("$('link').innerText == 'live'")
    known = browser.run("newestIndex")
    node.shut_down("web-2")
    browser.until("$('timeline').innerText.includes('web-2 was shut down')")
    browser.run(f"readEvents({known + 1}).then(show)")
    assert "web-2 was shut down" in browser.text("#timeline"), browser.text("#timeline")


def three(node):
    """Machines as `hivemind init` and `join` make them, each with an nginx, of which one has died."""
    for i in (1, 2, 3):
        node.join(f"a{i}", f"10.0.0.{i}", "control+dns+host+http", "voter,leader,alive" if i == 1 else "voter,alive")
        node.join(f"a{i}-nginx", f"10.0.0.{i}", "nginx")
        node.serve("web", f"a{i}", f"10.0.0.{i}:8080")
    node.change_record("a1", "vhosts", "shop.example.org", service="web")
    node.change_record("a1", "host_places", "a1", description="is at 10.0.0.1:9610")
    node.sites = [make_site("shop.example.org", ("/", "web", "any"))]
    node.fail("a3")
    node.fail("a3-nginx")
    node.headline = ("warning", "All services are available; a3 is down")


@with_page(three)
def test_a_failed_machine_is_shown_as_a_problem(node, browser):
    browser.until(READY)
    assert browser.text("#verdict") == "All services are available; a3 is down", browser.text("#verdict")
    problems = browser.text("#problems")
    assert browser.run("$('problems').children.length") == 1 and "node a3 is down" in problems, problems
    assert browser.text("#members-count") == "3"
    assert re.match("web\\s*shop.example.org\\s*2 of 3", browser.text("#services-list")), browser.text("#services-list")
    browser.until("sources.zones.value.length && $('find').placeholder != 'Search'")
    assert browser.run("$('find').placeholder") == "Search, or look up a DNS name such as web.corp.internal"
    output = browser.text("#timeline")
    assert "a3 failed; it served web:8080" in output and "nginx" not in output and "host_places" not in output, output
    browser.run("$('events-own').click()")
    assert "host_places" in browser.text("#timeline"), "the cluster's bookkeeping, when asked for"


@with_page(three)
def test_every_kind_of_dns_answer_is_explained(node, browser):
    """Also one that only a later release knows."""
    browser.until(READY)
    for kind, expected in ("federation", "nearest data center"), ("secondary", "from its primary"), ("moon", "does not recognize: moon"):
        domain = f"{kind}.corp.internal"
        node.holders[domain] = kind
        browser.run(f"$('find').value = 'why {domain}'; $('find').dispatchEvent(new Event('input'))")
        browser.until(f"$('why').innerText.includes({json.dumps(expected)})")
    assert not browser.complaints, browser.complaints


@with_page()
def test_an_empty_cluster_shows_a_first_command(node, browser):
    """The sentence stands above the command that it announces."""
    browser.until(READY)
    assert browser.run("""(() => {
        const row = document.querySelector('#services-list .empty'), sentence = document.createRange();
        sentence.selectNode(row.firstChild);
        return sentence.getBoundingClientRect().bottom <= row.querySelector('.command').getBoundingClientRect().top;
    })()""")


@with_page()
def test_hostile_names_are_shown_as_text(node, browser):
    """Names from other nodes are displayed as text, and commands are displayed exactly as the node quoted them."""
    evil = ["<img src=x onerror=alert(1)>", "$(reboot)", "a'; reboot; '", "-rf", "</script><script>alert(1)</script>"]
    for i, name in enumerate(evil):
        node.join(name, f"10.0.0.{i + 1}", "host")
        node.serve(name, name, f"10.0.0.{i + 1}:80", reason=f"failing {name}", served=False, health="failing")
        node.report("service_down", "critical", name, f"service {name} is down", name, f"hivemind services {shlex.quote(name)}")
        node.happen("user_event", name, f"{name}: {name}")
    browser.until(READY)
    browser.until(f"document.querySelectorAll('#problems code').length >= {len(evil)}")
    # The events come from another request than the problems, and can arrive later.
    browser.until(f"{json.dumps(evil)}.every(name => $('timeline').innerText.includes(`${{name}}: ${{name}}`))")
    browser.run("document.querySelectorAll('summary').forEach(one => one.click())")
    assert browser.run("document.querySelectorAll('main img, main script').length") == 0
    commands = browser.run("[...document.querySelectorAll('#problems code')].map(one => one.textContent)")
    for name in evil:
        assert f"hivemind services {shlex.quote(name)}" in commands, commands
    # The policy stops markup that came in some other way.
    browser.run("document.body.append(Object.assign(document.createElement('script'), {text: 'window.ran = 1'}))")
    browser.until("true")
    assert browser.run("window.ran === undefined")
    until("the browser told of it", lambda: browser.read(0.1) or browser.complaints)
    assert all("Content Security Policy" in text for text in browser.complaints), browser.complaints
    browser.complaints.clear()


@with_page(company)
def test_events_appear_without_a_reload(node, browser):
    browser.until("$('link').innerText == 'live'")
    browser.run("""window.seen = {}; new MutationObserver(() => {
        for (const name of $('timeline').innerText.match(/new-\\d+/g) || []) seen[name] ||= Date.now();
    }).observe($('timeline'), {childList: true, subtree: true})""")
    delays = []
    for i in range(20):
        start = time.time() * 1000
        node.join(f"new-{i}", "10.0.9.9", "host", ago_s=0)
        delays.append(browser.until(f"seen['new-{i}']") - start)
    print(f"event to page: median {sorted(delays)[10]:.0f} ms, slowest {max(delays):.0f} ms")
    browser.until("$('members-count').innerText == '46'")

    node.silent = True
    browser.until("$('link').innerText.startsWith('disconnected')")
    browser.until("$('problems').innerText.startsWith('The node is unreachable')")
    node.fail("web-1")
    node.silent = False
    browser.until("$('timeline').innerText.includes('web-1 failed; it served web:8080')")
    browser.until("$('link').innerText == 'live' && !$('problems').innerText.includes('node is unreachable')")


@with_page(company)
def test_hidden_tabs_release_their_connections(node, browser):
    """A browser has six connections to a node: the seventh tab loads because hidden ones keep none."""
    first, tabs = browser.session, []
    try:
        for _ in range(7):
            tabs.append(browser.call("Target.createTarget", url=node.url)["targetId"])
            browser.session = browser.call("Target.attachToTarget", targetId=tabs[-1], flatten=True)["sessionId"]
            browser.until("document.readyState == 'complete' && $('link').innerText == 'live'")
        until("the visible tab alone has a stream", lambda: len(node.readers) == 1)
    finally:
        browser.session = first
        for tab in tabs:
            browser.call("Target.closeTarget", targetId=tab)


@with_page(company, streams=False, token="secret-of-sixteen")
def test_the_page_asks_for_a_token_without_a_stream(node, browser):
    browser.until("$('verdict').innerText == 'Authentication required'")
    assert browser.text("#link") == "waiting for a token", browser.text("#link")
    assert "alive" not in browser.text("main"), browser.text("main")
    for text, then in (("wrong", "$('token').innerText.includes('Invalid token')"), (node.token, "$('token').hidden")):
        browser.run(f"$('secret').value = '{text}'; $('token').requestSubmit()")
        browser.until(then)
    browser.until("$('link').innerText == 'refreshing every 2 s'")
    assert browser.run("document.cookie") == "", "browsers send it to every port of the host"
    browser.run("sessionStorage.setItem('hivemind', 'old')")
    browser.until("$('problems').innerText.includes('The token is no longer valid')")
    assert browser.text("#verdict").startswith("The data has been outdated since 20") and browser.run("document.title").startswith("(outdated)")
    assert browser.run(GREEN_MARKS) == 0 and not browser.run(HAS_GREEN_ICON)
    browser.run(f"$('secret').value = '{node.token}'; $('token').requestSubmit()")
    browser.until("$('link').innerText == 'refreshing every 2 s'")
    node.fail("api-1")
    browser.until("$('problems').innerText.startsWith('node api-1 is down')")


@with_page(company, token="secret-of-sixteen")
def test_the_page_streams_events_after_authentication(node, browser):
    browser.until("!$('token').hidden")
    browser.run(f"$('secret').value = '{node.token}'; $('token').requestSubmit()")
    browser.until("$('link').innerText == 'live'")
    node.fail("api-1")
    browser.until("$('problems').innerText.startsWith('node api-1 is down')")


@with_page(thousands)
@pytest.mark.timed
def test_the_page_handles_ten_thousand_members(node, browser):
    browser.until("$('members-count').innerText == '10,000'")
    browser.until("Number($('events-count').innerText.replace(',', '')) >= 5000")
    wait_for_text(browser, "problems", "service-1: 1 of 103 instances unhealthy")
    browser.call("Performance.enable", timeDomain="threadTicks")  # others may use the processor, too

    def used_ms():
        metrics = browser.call("Performance.getMetrics")["metrics"]
        return 1000 * next(one["value"] for one in metrics if one["name"] == "TaskDuration")

    def measure_key_ms():
        start = used_ms()
        for text in ("s", "se", "service-9", "service-96", ""):
            browser.run(f"$('find').value = '{text}'; $('find').dispatchEvent(new Event('input'))")
        return (used_ms() - start) / 5

    # The metric includes the page's periodic tasks, of which more fall into a measurement on a busy machine.
    _, typed, _ = sorted(measure_key_ms() for _ in range(3))
    report_speed("web UI: CPU time for a key in the search field, 10,000 members", typed / 1000, 0.2)
    browser.run("$('map').focus()")
    for key in ("End", "ArrowUp", "ArrowLeft", "Enter"):
        browser.press(key)
    browser.until("location.hash.startsWith('#member=service-')")
    for width in (360, 1280):
        browser.resize(width, 800)
        wide = browser.run("document.documentElement.scrollWidth")
        assert wide <= width, f"{wide} px wide on a screen of {width}"


def hundreds(node):
    """Too many machines for names on the map, and few enough that no two marks overlap."""
    thousands(node, count=600)


@with_page(hundreds)
@pytest.mark.parametrize("scale", [1, 1.5])
def test_the_map_highlights_the_machines_that_match(node, browser, scale):
    browser.call("Emulation.setDeviceMetricsOverride", width=1270, height=900, deviceScaleFactor=scale, mobile=False)
    browser.until("$('members-count').innerText == '600'")
    read_opacities = """(() => {
        const canvas = $('map').firstElementChild;
        const {data, width} = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
        const opacityAt = (x, y) => data[4 * (Math.floor(y * devicePixelRatio) * width + Math.floor(x * devicePixelRatio)) + 3] / 255;
        return cells.map(({member, x, y}) => [member.name, opacityAt(x, y)]);
    })()"""
    for text in ("service-", "service-9", "3-"):
        browser.run(f"$('find').value = '{text}'; $('find').dispatchEvent(new Event('input'))")
        opacities = browser.run(read_opacities)
        assert len(opacities) == 600
        for name, opacity in opacities:
            assert opacity == pytest.approx(1 if text in name else 0.15, abs=0.01), (text, name)


@with_page(company)
def test_a_burst_of_events_reloads_only_the_affected_lists(node, browser):
    browser.until("$('link').innerText == 'live'")
    browser.until("traffic.report")
    browser.run("checkedAt = Infinity")  # no periodic reload
    browser.run("Promise.all(Object.values(sources).map(source => source.read()))")  # and no reload that is scheduled
    browser.requests.clear()
    for i in range(300):
        node.change("web", "web-1", i % 2 == 0, "" if i % 2 == 0 else "draining", "passing", 0)
    browser.until(f"newestIndex == {len(node.events)} && /web\\s*3 of 4/.test($('services-list').innerText)")
    paths = {re.sub(r"\d+$", "", url.removeprefix(node.url)) for url in browser.requests if url.startswith(node.url)}
    assert paths <= {"ui/services?since=", "ui/summary", "ui/sites", "status"}, paths


def test_the_page_works_with_a_real_node():
    """Role http of this build sends the page, and the page shows what happens there."""
    browser = the_browser()
    browser.resize(1280, 900)
    with Cluster() as cluster:
        port, api, dns, closed = free_ports(4)
        node = cluster.add("node-1", port, "control, host, dns, http",
                           f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{api}'}}\n"
                           f"dns: {{listen: ['127.0.0.1:{dns}'], zones: [{{name: corp.internal}}, "
                           "{name: example.org, show: {tags: [public]}}]}\n"
                           f"services: [{{name: sick, port: {closed}, check: {{http: /health, interval: 500ms}}}}]\n").start()
        until("the node is a member", node.is_healthy)
        url = f"http://127.0.0.1:{api}/"
        with urllib.request.urlopen(url) as answer:
            assert answer.read() == PAGE
            for name, value in documented_headers():
                assert answer.headers[name] == value, (name, answer.headers[name])
        browser.open(url)
        browser.until("$('link').innerText == 'live'")
        assert node.cli("announce", "web", "8080", "--vhost", "shop.corp.internal").returncode == 0
        browser.until("$('services-list').innerText.includes('web')")
        browser.until("/sick is down[^]*waiting for its health check to pass .*refused/.test($('problems').innerText)")
        browser.until("$('timeline').innerText.includes('web:8080')")
        assert node.cli("dns add", "corp.internal", "*.dev", "1m", "CNAME", "web").returncode == 0
        for sentence in ("The cluster was bootstrapped", "node-1 joined (address 127.0.0.1; roles: ", "web:8080 on node-1: new -> healthy",
                         "virtual host shop.corp.internal assigned to service web", "in zone corp.internal has CNAME"):
            browser.until(f"$('timeline').innerText.includes({json.dumps(sentence)})")
        for name, why in {"web.corp.internal": "The name belongs to service web", "x.dev.corp.internal": "static records of *.dev.corp.internal",
                          "_web._tcp.corp.internal": "The name belongs to service web", "corp.internal": "The name is the zone apex", "shop.corp.internal": "The name is a virtual host of service web",
                          "node-1.host.corp.internal": "The name belongs to host node-1", "other.corp.internal": "No host, service or virtual host",
                          "web.example.org": "one of the zone's published tags: public"}.items():
            browser.run(f"$('find').value = '{name}'; $('find').dispatchEvent(new Event('input'))")
            browser.until(f"$('why').innerText.includes({json.dumps(why)})")
        browser.run("$('find').value = ''; $('find').dispatchEvent(new Event('input'))")
        assert node.cli("withdraw", "web").returncode == 0
        browser.until("!$('services-list').innerText.includes('web')")
        assert browser.text("#verdict") == "sick is down", browser.text("#verdict")
        assert node.cli("announce", "web", "8080").returncode == 0 and node.cli("drain").returncode == 0
        browser.until("!$('problems').innerText.includes('is down')")  # somebody wants that
        assert not browser.complaints, browser.complaints


@pytest.mark.full
@pytest.mark.needs("npm")
@download_from_npm("axe", AXE)
@with_page(night)
def test_the_page_passes_the_accessibility_audit(node, browser):
    axe = (find_node_modules("axe") / "axe-core/axe.min.js").read_text()
    node.traffic["services"] = list_traffic()
    for width, dark, location in ((1280, False, ""), (1280, True, "#member=web-3"), (360, False, "#find=api.corp.internal"),
                                  (360, True, "#service=web&site=shop.corp.internal")):
        browser.resize(width, 900, dark)
        browser.open(node.url + location)
        browser.until("traffic.report")
        browser.run(axe + ";0")
        found = browser.run("axe.run().then(done => done.violations)")
        assert not found, json.dumps(found, indent=1)
