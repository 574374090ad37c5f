"""Tests that commands, both APIs and the web UI list a catalog with more instances than one message can hold.

tests/unit/node/test_listings.c tests the pages themselves, and `./build.sh bench listings` measures the times.
"""

import concurrent.futures
import contextlib
import json
import re
import urllib.request

import pytest

from browser import Browser
from cluster import free_ports, until
from phantoms import PhantomCluster

pytestmark = [pytest.mark.plain, pytest.mark.no_coverage]

HOSTS = 70
SERVICES = 1000
INSTANCES = HOSTS * SERVICES
LAST_SERVICE = "s3-999"  # on the last ten hosts


@pytest.fixture(scope="module")
def cluster():
    with PhantomCluster() as cluster:
        port, = free_ports(1)
        cluster.url = f"http://127.0.0.1:{port}"
        cluster.found("control, http", text=f"http: {{listen: '127.0.0.1:{port}', consul: yes}}\n")
        cluster.load(HOSTS, SERVICES, failing=2)
        cluster.admit("h1", "host")
        yield cluster


@contextlib.contextmanager
def changing(cluster):
    cluster.set_change_rate(50)
    try:
        yield
    finally:
        cluster.set_change_rate(0)


def get(cluster, path):
    with urllib.request.urlopen(cluster.url + path, timeout=300) as response:
        return response.headers, response.read()


def get_json(cluster, path):
    return json.loads(get(cluster, path)[1])


def assert_all_instances(keys):
    assert len(keys) == INSTANCES and len(set(keys)) == INSTANCES, (len(keys), len(set(keys)))


@pytest.mark.exclusive  # the host waits only 2 s for each page
def test_commands_on_a_plain_host_list_every_instance(cluster):
    host = cluster.nodes["h1"]
    with changing(cluster):
        assert_all_instances([(one["service"], one["host"]) for one in host.json("services")])
    assert f"service web: 2 of {HOSTS} instances unhealthy" in host.cli("doctor").stdout
    assert re.search(rf"warning: node h1 knows only \d+ of the {HOSTS + 2} members", host.cli("members").stderr)
    assert not host.json("members")["complete"] and host.json("members", "--all")["complete"]


def test_http_and_consul_apis_list_every_instance(cluster):
    with changing(cluster):
        assert_all_instances([(one["service"], one["host"]) for one in get_json(cluster, "/services")])
        assert_all_instances([one["targets"][0] for one in get_json(cluster, "/sd/prometheus")])
    checks = get_json(cluster, "/v1/health/state/any")
    assert_all_instances([(one["ServiceName"], one["Node"]) for one in checks])
    assert [one["Node"] for one in checks if one["Status"] == "critical"] == ["phantom-0", "phantom-1"]
    assert len(get_json(cluster, "/v1/catalog/services")) == 1 + 4 * (SERVICES - 1)
    assert len(get_json(cluster, "/v1/catalog/node/phantom-69")["Services"]) == SERVICES
    assert len(get_json(cluster, "/v1/health/node/PHANTOM-69")) == SERVICES
    assert [one["title"] for one in get_json(cluster, "/problems")] == [f"service web: 2 of {HOSTS} instances unhealthy"]


def test_concurrent_requests_share_a_listing_during_changes(cluster):
    """Every change empties the cache, so without the queue each request would build a response of its own."""
    client_count = 24
    with changing(cluster), concurrent.futures.ThreadPoolExecutor(client_count) as pool:
        def request():
            headers, body = get(cluster, "/sd/prometheus")
            assert body.count(b'"targets"') == INSTANCES
            return headers["ETag"]

        responses, index = [], 0
        for _ in range(client_count):  # each request follows a change
            index = get(cluster, f"/v1/catalog/datacenters?index={index}")[0]["X-Consul-Index"]
            responses.append(pool.submit(request))
        tags = {response.result() for response in responses}
    assert len(tags) <= client_count // 2, tags


def test_consul_lists_the_members_that_the_node_does_not_know():
    """A node outside the control plane knows all hosts, but only some of the other members."""
    with PhantomCluster() as small:
        small.found()
        small.load(40, services=1)
        names = {"c1", "api", *(small.admit(f"other-{i}", "").name for i in range(8))}
        port, = free_ports(1)
        small.url = f"http://127.0.0.1:{port}"
        node = small.admit("api", "http", f"http: {{listen: '127.0.0.1:{port}', consul: yes}}\n")
        assert not node.json("members")["complete"]
        assert names <= {one["Node"] for one in get_json(small, "/v1/catalog/nodes")}
        assert all(get_json(small, f"/v1/catalog/node/{name}") for name in names)


@pytest.mark.exclusive  # the page's requests have a timeout
def test_the_web_ui_loads_only_what_has_changed(cluster):
    with contextlib.closing(Browser()) as browser:
        browser.open(f"{cluster.url}/#service={LAST_SERVICE}")
        browser.until("$('link').innerText == 'live' && document.querySelector('details[open]')?.innerText.includes('phantom-69')")
        assert browser.run("catalog.instanceCount") == INSTANCES
        assert browser.run("[...catalog.services.values()].flatMap(one => one.listed).length") < INSTANCES / 10
        browser.run("navigate({member: 'phantom-69'})")
        browser.until(f"$('member').innerText.includes('and {SERVICES - 200} more')")
        assert browser.run("document.querySelectorAll('details').length") == 101, "the first rows, and the linked service"

        assert len(get_json(cluster, f"/ui/services?since={browser.run('catalog.version')}")["services"]) < 100
        browser.requests.clear()
        first_event = browser.run("newestIndex")
        with changing(cluster):
            browser.until(f"newestIndex > {first_event + 100}")
        host = cluster.nodes["h1"]
        assert host.cli("announce", "new-service", "8080").returncode == 0
        browser.run("$('find').value = 'h1 new-'; $('find').dispatchEvent(new Event('input'))")
        browser.until("$('services-count').innerText.startsWith('1 of') && $('members-count').innerText.startsWith('1 of')")
        assert host.cli("withdraw", "new-service").returncode == 0
        browser.until("$('services-count').innerText.startsWith('0 of')")
        until("the other tests do not see the service", lambda: host.cli("services", "new-service").returncode == 3)
        assert browser.run("catalog.instanceCount") == INSTANCES
        assert not [url for url in browser.requests if url.endswith("/services")], browser.requests
        assert not browser.complaints, browser.complaints
