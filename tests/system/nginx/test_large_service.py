"""A real nginx splices the changes of a large service into its route, while it serves requests with sticky sessions."""

import concurrent.futures
import contextlib
import http.client
import json
import threading

import pytest

from cluster import DEADLINE_S, Cluster, free_ports, until
from secure import run_ok
from site_cluster import CONFIG, GeneratedProxy

pytestmark = [pytest.mark.plain, pytest.mark.sanitized_nginx, pytest.mark.needs("nginx_module")]

SITE = "shop.example"
HOSTS, INSTANCES_PER_HOST = 4, 66  # more than the 256 instances of a large service


class ProxyWithBackends(GeneratedProxy):
    """The same nginx also is every backend, and each listening socket takes a connection."""
    config = CONFIG.replace("events { }", "events { worker_connections 1024; }")


def request(proxy, cookie=""):
    """Returns the port of the instance that has responded, and the new cookie or None."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.values["http"], timeout=DEADLINE_S)) as connection:
        connection.request("GET", "/", headers={"Host": SITE, "Cookie": cookie})
        response = connection.getresponse()
        body, header = response.read(), response.getheader("Set-Cookie")
        assert response.status == 200, body
        return int(body), header and header.split(";")[0]


def read_route(proxy):
    """Returns {port: (host, state)} for the endpoints of the service."""
    code, _, body = proxy.get("hivemind.localhost").partition(" ")
    services = json.loads(body)["services"] if code == "200" else []
    endpoints = [endpoint for service in services if service["name"] == "shop" for endpoint in service["endpoints"]]
    route = {int(endpoint["address"].split(":")[1]): (endpoint["host"], endpoint["state"]) for endpoint in endpoints}
    assert len(route) == len(endpoints)
    return route


@contextlib.contextmanager
def keep_requesting(proxy, sessions):
    """Repeats the requests of {port: cookie} in the background. No session may move."""
    stop = threading.Event()

    def repeat():
        while not stop.is_set():
            for port, cookie in sessions.items():
                assert request(proxy, cookie) == (port, None)
                stop.wait(0.002)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        requests = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        requests.result()


def test_requests_and_sessions_follow_the_changes_of_a_large_service(sbin_in_path):
    def change(port, host, state, command, *options):
        """Also checks the route, and all sessions whose instances remain. `state` is None if the instance is gone."""
        run_ok(hosts[host], command, "shop", port, *options, "--timeout", f"{DEADLINE_S}s")
        expected.pop(port, None)
        expected.update({port: (host, state)} if state else {})
        until(f"nginx has applied {command} on {host}", lambda: read_route(proxy) == expected)
        for home in sessions.keys() & expected.keys():
            assert request(proxy, sessions[home]) == (home, None)

    def start_sessions(count):
        started = dict(request(proxy) for _ in range(count))
        assert {expected[port][1] for port in started} == {"passing"}
        return started

    # Endpoints are sorted by address, so the hosts alternate in the route, and an instance on `extra` renumbers all others.
    extra, *ports = sorted(free_ports(1 + HOSTS * INSTANCES_PER_HOST))
    expected = {port: (f"h{number % HOSTS}", "passing") for number, port in enumerate(ports)}
    control_port, *host_ports = free_ports(1 + HOSTS)
    with Cluster() as cluster:
        until("the control node is ready", cluster.add("c1", control_port, "control", "control: {bootstrap: true}\n").start().is_healthy)
        hosts = {}
        for number, host_port in enumerate(host_ports):
            services = "".join(f"- {{name: shop, port: {port}, vhosts: [{SITE}], sticky: true, check: {{none: true}}}}\n" for port in ports[number::HOSTS])
            hosts[f"h{number}"] = cluster.add(f"h{number}", host_port, "host", f"join: ['127.0.0.1:{control_port}']\nservices:\n{services}").start()
        with ProxyWithBackends(cluster, "proxy", control_port) as proxy:
            listeners = "".join(f"listen 127.0.0.1:{port};\n" for port in (extra, *ports))
            proxy.reload_with({"conf.d/backends.conf": f"server {{ {listeners} return 200 $server_port; }}\n"})
            until("nginx has all instances", lambda: read_route(proxy) == expected and proxy.get(SITE).startswith("200"))
            until("the hosts are ready", lambda: all(host.is_healthy() for host in hosts.values()))
            sessions = start_sessions(40)

            # The first host determines the rules of the route, so a change of that host causes a rebuild.
            drained = next(port for port in sessions if expected[port][0] != "h0")
            settings = "--vhost", SITE, "--sticky", "--check", "none"
            with keep_requesting(proxy, dict(sessions)):
                change(drained, expected[drained][0], "draining", "drain")
                change(extra, "h2", "passing", "announce", *settings, "--weight", 600)
                sessions |= start_sessions(30)
                assert extra in sessions, "this instance has two thirds of the total weight"
                change(extra, "h2", "draining", "drain")
                sessions |= start_sessions(30)
                change(ports[0], "h0", "draining", "drain")
                change(drained, expected[drained][0], "passing", "undrain")
                change(extra, "h2", None, "withdraw")
                port, cookie = request(proxy, sessions[extra])
                assert expected[port][1] == "passing" and cookie
