"""A compromised node (response_forger.c) sends forged responses and floods of requests. Role http and commands run by root must
stay correct, with bounded resource usage."""

import concurrent.futures
import contextlib
import threading
import time
import urllib.error
import urllib.request

import pytest

import commands
from cluster import free_ports, until
from plugin_builds import build_intruder
from secure import Secure, run_ok
from speed_goals import report_speed


def admit_forger(cluster, roles):
    return cluster.admit("forger", roles, f"modules: [{build_intruder(cluster, 'response_forger', name='forger')}]\nmiddlewares: [forger]\n")


def admit_api(cluster):
    """Returns a function that gives the status and the text of the answer to a GET."""
    port, = free_ports(1)
    tokens = cluster.dir / "api.tokens"
    tokens.touch(0o600)
    tokens.write_text("* read\n")
    cluster.admit("api", "host, http", f"http: {{listen: '127.0.0.1:{port}', consul: yes, tokens: {tokens}}}\n")

    def get(path, timeout=10, **headers):
        try:
            with urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{port}{path}", headers=headers), timeout=timeout) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
    return get


def test_a_host_lists_instances_when_queried_why_its_check_fails():
    with Secure() as cluster:
        run_ok(cluster.found("control, host"), "announce", "db", "5432")
        get = admit_api(cluster)
        admit_forger(cluster, "host").cli("announce", "db", "1", "--check", "tcp")
        until("its instance is known", lambda: "forger" in get("/v1/catalog/service/db")[1])
        status, text = get("/v1/health/service/db")
        assert status == 200 and "forger" in text and "203.0.113.66" not in text, text


@pytest.mark.large
def test_endless_pages_of_zones_are_cut_off():
    with Secure() as cluster:
        cluster.found()
        admit_forger(cluster, "dns")
        status, text = admit_api(cluster)("/zones", timeout=90)  # the node converts pages to JSON up to its size limit
        assert status == 502 and "exceeds the size limit" in text, (status, text[:200])


def test_forged_store_answers_are_bounded():
    with Secure() as cluster:
        control = cluster.found()
        admit_forger(cluster, "store")
        assert 50000 < len(run_ok(control, "store status")) < 1 << 20, "a wide cell is printed once, and pads no other row"
        assert admit_api(cluster)("/store/news", Accept="text/event-stream")[0] == 410, "a follower begins anew once"


def test_sites_of_an_nginx_are_printed_as_a_list():
    with Secure() as cluster:
        control = cluster.found()
        cluster.admit("forger", "nginx", f"modules: [{build_intruder(cluster, 'response_forger', '-DNGINX', name='nginx')}]\n")
        result = control.cli("https on")
        output = result.stdout + result.stderr
        assert "\n  a.example?[2J\n  hivemind: first" in output, output


@contextlib.contextmanager
def slow_selects(host, store):
    """The host asks that store 20 SELECTs a second, of which each takes a second."""
    store_read, read, store_id = 267, 2, store.facts()["id"]
    sql = b"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c"
    body = commands.varint(store_read) + commands.sized(commands.name("news") + bytes(10) + commands.sized(sql))
    ends = threading.Event()
    with contextlib.closing(commands.Control(host.socket)) as requester:
        def flood():
            while not ends.wait(0.05):
                requester.send_role_request("store", store_id, read, body)
        thread = threading.Thread(target=flood)
        thread.start()
        try:
            assert b"second" in requester.exactly(int.from_bytes(requester.exactly(4), "little")), "the first one has run"
            yield
        finally:
            ends.set()
            thread.join()


@pytest.mark.large
@pytest.mark.timed
def test_a_host_leaves_a_store_time_for_the_selects_of_others():
    """Also when it asks a store without a replica, which passes the questions on."""
    for target in "replica", "other":
        with Secure() as cluster:
            control = cluster.found()
            replica = cluster.admit("replica", "store")
            run_ok(control, "store create", "news", "--replicas", "1")
            cluster.admit("other", "store")
            with slow_selects(cluster.admit("h1", "host"), cluster.nodes[target]):
                began = time.monotonic()
                for _ in range(3):
                    run_ok(replica, "store query", "news", "SELECT 1")
                report_speed("store: three queries beside the slow queries of a host", time.monotonic() - began, 8)


@pytest.mark.large
def test_hosts_get_as_much_time_at_a_store_as_others():
    """Six clients on each side repeat a SELECT that takes longer than the shortest turn."""
    sql = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 300000) SELECT count(*) FROM c"
    with Secure() as cluster:
        store, host = cluster.found("control, store"), cluster.admit("h1", "host")
        run_ok(store, "store create", "news")
        answered = []

        def repeat(node):
            while len(answered) < 48:
                node.cli("store query", "news", sql)
                answered.append(node)
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            list(pool.map(repeat, [store, host] * 6))
        assert answered[:48].count(host) >= 15, answered[:48].count(host)
