"""Which failed requests start the event `service_errors`."""

import concurrent.futures
import http.server
import threading
import time

import pytest

from cluster import free_ports, until
from site_cluster import Application
from site_file import apply, site
from traffic_cluster import TrafficCluster, follow_errors, send_request

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

IGNORED_ADDRESS = "100.100.100.200"  # a metadata service, to which nginx never connects


def list_alerting_services(cluster, proxy):
    """Makes another service fail. Its alert shows that the figures of all earlier requests were evaluated."""
    cluster.run("announce", "last", proxy.bad)
    assert {proxy.get("any", "/named?service=last")[0] for _ in range(10)} == {500}
    list_events = follow_errors(cluster, cluster.control)[1]
    until("the alert for the last service is sent", lambda: "last" in [event["service"] for event in list_events()])
    # The events of one poll are in the order of the error ratios, so wait for the next poll, too.
    cluster.run("announce", "later", proxy.bad)
    assert {proxy.get("any", "/named?service=later")[0] for _ in range(10)} == {500}
    until("the next poll has ended", lambda: "later" in [event["service"] for event in list_events()])
    return {event["service"] for event in list_events()} - {"last", "later"}


def test_a_restart_alerts_only_while_two_versions_have_a_share():
    """The only instance restarts, and nginx holds the requests. Only the attempts of version v1 fail."""
    splits = {"leftover": ["v1=100"], "standby": ["v1=100", "v2=0"], "canary": ["v1=90", "v2=10"]}
    with TrafficCluster() as cluster, concurrent.futures.ThreadPoolExecutor(36) as pool:
        door, port, other_port = free_ports(3)
        proxy = cluster.add_proxy("n1", f"""access_log off;
            upstream waiting {{ hivemind service=$host wait=60s; }}
            server {{ listen 127.0.0.1:{door}; location / {{ proxy_pass http://waiting; }} }}""")
        for service, shares in splits.items():
            cluster.run("announce", service, port, "--tag", "v1", "--check", "none")
            cluster.run("announce", service, other_port, "--tag", "v2", "--check", "none")
            cluster.run("split", service, *shares)
            cluster.run("withdraw", service, other_port)
        responses = pool.map(lambda service: send_request(door, "/", {"Host": service})[0], list(splits) * 12)

        def list_failing_services():
            return {one["service"] for one in map(cluster.get, (f"/traffic/{service}" for service in splits))
                    if any(instance["failing"] for instance in one["instances"])}

        until("many attempts have failed", lambda: list_failing_services() == set(splits))
        application = http.server.ThreadingHTTPServer(("127.0.0.1", port), Application, bind_and_activate=False)
        application.name, application.request_queue_size = "restarted", 64
        application.server_bind()
        application.server_activate()
        threading.Thread(target=application.serve_forever, daemon=True).start()
        cluster.callback(application.shutdown)
        assert set(responses) == {200}
        assert list_alerting_services(cluster, proxy) == {"canary"}


def test_an_ignored_address_alerts_unless_its_instance_is_drained():
    with TrafficCluster() as cluster:
        proxy = cluster.add_proxy("n1")
        for service in ("ignored", "drained"):
            cluster.run("announce", service, 80, "--address", IGNORED_ADDRESS, "--check", "none", "--vhost", f"{service}.example")
        cluster.run("drain", "drained")
        assert {proxy.get(host)[0] for host in ["ignored.example", "drained.example"] * 10} == {502}
        assert list_alerting_services(cluster, proxy) == {"ignored"}


@pytest.mark.full
def test_sites_without_instances_send_no_alert():
    """One service was never deployed, and the other was dismissed. The requests outlast the 10 seconds for failed connections."""
    with TrafficCluster() as cluster:
        proxy = cluster.add_proxy("n1")
        cluster.run("announce", "shop", proxy.good)
        apply(cluster.control, site("shop.example", "shop"), site("blog.example", "blog"))
        cluster.run("withdraw", "shop")
        until("the service is dismissed", lambda: cluster.control.cli("forget", "shop").returncode == 0)
        end = time.monotonic() + 13

        def send_requests():
            assert {proxy.get(host)[0] for host in ("shop.example", "blog.example")} == {502}
            return time.monotonic() > end

        until("the requests have failed for long enough", send_requests)
        assert list_alerting_services(cluster, proxy) == set()
