"""The first second after a start or a reload of nginx. A busy machine can miss any limit of time, so a test repeats its attempt
until one attempt is fast enough."""

import concurrent.futures
import itertools
import time

import pytest

from cluster import Cluster, free_ports, until
from site_cluster import GeneratedProxy, start_application
from site_file import apply, route, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

SHOP, LATE = "shop.corp.internal", "late.corp.internal"
FIRST_SYNC_S = 0.99  # nginx counts whole milliseconds
ATTEMPTS_S = 120
measures_time = pytest.mark.plain_nginx  # with sanitizers, a start takes most of the second


@pytest.fixture(name="machine")
def start_machine():
    """A node, and an nginx that has saved a table in which SHOP is public."""
    with Cluster() as cluster:
        port, = free_ports(1)
        node = cluster.add("c1", port, "control, host", "control: {bootstrap: true}\n").start()
        until("the node is ready", node.is_healthy)
        announce(node, "shop", start_application("shop"))
        apply(node, site(SHOP, "shop"))
        with GeneratedProxy(cluster, "c1-nginx", port) as proxy:
            until("the site is served", lambda: proxy.get(SHOP, "/admin") == "200 shop /admin")
            until("the table is saved", lambda: (proxy.dir / "state/table").exists() and SHOP.encode() in (proxy.dir / "state/table").read_bytes())
            yield node, proxy


def restart(proxy, table):
    """Restarts nginx with this saved table. Returns the first response for /admin, and the seconds from the start."""
    proxy.stop()
    (proxy.dir / "state/table").write_bytes(table)
    started_at = time.monotonic()
    proxy.start()
    response = until("nginx listens", lambda: proxy.get(SHOP, "/admin").replace("closed", ""))
    return response, time.monotonic() - started_at


@measures_time
def test_the_first_request_gets_the_rules_that_the_saved_table_lacks(machine):
    node, proxy = machine
    outdated = (proxy.dir / "state/table").read_bytes()
    apply(node, site(SHOP, "shop", route("/admin", allow=["192.0.2.0/24"])))

    def is_synchronized_early():
        response, seconds = restart(proxy, outdated)
        assert response == "403" or seconds >= FIRST_SYNC_S, "nginx used its saved table in the first second"
        return seconds < FIRST_SYNC_S

    until("nginx responds within a second", is_synchronized_early, ATTEMPTS_S)


@measures_time
def test_without_its_cluster_nginx_waits_at_a_start_but_not_at_a_reload(machine):
    node, proxy = machine
    node.kill()
    response, seconds = restart(proxy, (proxy.dir / "state/table").read_bytes())
    assert response == "200 shop /admin" and seconds >= FIRST_SYNC_S

    def time_request():
        started_at = time.monotonic()
        assert proxy.get(SHOP) in ("200 shop /", "closed")  # an exiting worker may close a connection before its request
        return time.monotonic() - started_at

    def delays_no_request():
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reload, durations = pool.submit(proxy.reload_with, {}), []
            until("the reload ends", lambda: durations.append(time_request()) or reload.done())
            reload.result()
        return max(*durations, time_request()) < FIRST_SYNC_S / 2

    until("a reload delays no request", delays_no_request, ATTEMPTS_S)


def test_without_a_quorum_nginx_leaves_the_hosts_a_second_to_send_their_states(machine):
    node, proxy = machine
    others = [node.cluster.add(f"c{number}", port, "control", f"join: ['127.0.0.1:{node.port}']\n").start()
              for number, port in enumerate(free_ports(2), 2)]
    until("there are three voters", lambda: node.cli("members", "--all").stdout.count("voter") == 3)
    apply(node, site(LATE, "late"))  # a new name requires a quorum
    table = (proxy.dir / "state/table").read_bytes()
    for other in others:
        other.kill()
    until("the quorum is lost", lambda: "no quorum" in node.cli("control status").stdout)
    node.cli("announce", "late", start_application("late"), "--timeout", "100ms")
    until("nginx serves the uncommitted service", lambda: proxy.get(LATE) == "200 late /")

    response, seconds = restart(proxy, table)
    assert response == "200 shop /admin" and seconds >= FIRST_SYNC_S
    until("nginx has the uncommitted service again", lambda: proxy.get(LATE) == "200 late /")


@measures_time
def test_a_change_is_served_directly_after_a_reload(machine):
    node, proxy = machine
    port, numbers = start_application("new"), itertools.count()

    def is_served_early():
        name = f"new{next(numbers)}.corp.internal"
        started_at = time.monotonic()
        proxy.reload_with({})
        announce(node, "new", port, "--vhost", name, "--force")
        assert proxy.get(name) == "200 new /", "announce has confirmed a name that nginx does not serve"
        return time.monotonic() - started_at < FIRST_SYNC_S

    until("nginx serves a new name within a second of a reload", is_served_early, ATTEMPTS_S)
