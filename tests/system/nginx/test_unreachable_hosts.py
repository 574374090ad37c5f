"""A real cluster in which a host is paused, or is unreachable only for nginx. Each machine is a network namespace."""

import concurrent.futures
import contextlib
import http.client
import signal
import subprocess
import sys

import pytest

import namespaces
from blocking_backend import PORT
from cluster import Cluster, hivemind, until
from nginx_program import nginx_command
from paths import NGINX_MODULE
from site_file import apply, site
from traffic_cluster import follow_errors

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.namespaces("net", "pid"),
              pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

CONTROL, NODE_PORT = "10.9.0.254", 9610
CONFIG = """load_module %(module)s; user root; pid %(dir)s/pid; error_log %(dir)s/log notice; events { }
hivemind { name n1; key_file %(key)s; token_file %(token)s; join %(join)s; state %(dir)s/state; socket %(dir)s/socket; }
http {
    access_log off;
    client_body_temp_path %(dir)s/t; proxy_temp_path %(dir)s/t; fastcgi_temp_path %(dir)s/t; uwsgi_temp_path %(dir)s/t; scgi_temp_path %(dir)s/t;
    upstream sites { hivemind vhost=$host close=unresponsive; }
    server { listen 80; proxy_connect_timeout 1s; location / { proxy_pass http://sites; } }
}
"""


class Shop(contextlib.ExitStack):
    """A control node that tolerates pauses of `grace`, an nginx node, and two hosts. Only the first host has announced its web server."""

    def __init__(self, grace="2m"):
        super().__init__()
        self.grace = grace

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            net = stack.enter_context(contextlib.closing(namespaces.Net(3)))
            net.add(f"{CONTROL}/24")
            *self.machines, self.proxy = net.namespaces
            self.cluster = stack.enter_context(Cluster())
            self.control = self.cluster.add("c1", NODE_PORT, "control", f"control: {{bootstrap: true, unresponsive_grace: {self.grace}}}\n", host=CONTROL).start()
            until("the control node is ready", self.control.is_healthy)
            self.hosts = [self.start_host(f"h{number}", machine) for number, machine in enumerate(self.machines, 1)]
            self.start_nginx(stack)
            self.announce(self.hosts[0])
            apply(self.control, site("shop.example", "shop"))
            until("the site works", lambda: self.fetch("/") == (200, "h1"))
            self.push(stack.pop_all())
        return self

    def start_host(self, name, machine):
        """The web server ends with the PID namespace."""
        subprocess.Popen([*machine.inside, sys.executable, "-m", "blocking_backend", name])
        host = self.cluster.add(name, NODE_PORT, "host", f"join: [{CONTROL}]\n", host=machine.address)
        host.inside = machine.inside
        until(f"{name} is ready", host.start().is_healthy)
        return host

    def start_nginx(self, stack):
        directory = self.cluster.dir / "n1"
        (directory / "state").mkdir(parents=True)
        (directory / "conf").write_text(CONFIG % {"module": NGINX_MODULE, "dir": directory, "key": self.cluster.key,
                                                  "token": self.cluster.token("n1", "nginx"), "join": CONTROL})
        nginx = subprocess.Popen([*self.proxy.inside, *nginx_command(directory / "log", "-c", directory / "conf", "-g", "daemon off;")])
        stack.callback(nginx.wait)
        stack.callback(nginx.terminate)
        until("nginx is ready", lambda: hivemind("status", "--socket", directory / "socket").returncode == 0)

    def announce(self, host):
        done = host.cli("announce", "shop", PORT, "--check", "tcp", "--wait-healthy")
        assert done.returncode == 0, done

    def fetch(self, path, method="GET"):
        with contextlib.closing(http.client.HTTPConnection(self.proxy.address, timeout=60)) as connection:
            connection.request(method, path, headers={"Host": "shop.example"})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def query_first_server(self, path):
        with contextlib.closing(http.client.HTTPConnection(self.machines[0].address, PORT, timeout=20)) as connection:
            connection.request("GET", path)
            return connection.getresponse().read().decode()


def test_a_firewall_between_nginx_and_the_only_host_alerts():
    with Shop() as shop, concurrent.futures.ThreadPoolExecutor(4) as pool:
        list_events = follow_errors(shop, shop.control, "problem_started,service_errors")[1]
        shop.proxy.lose(shop.machines[0])
        shop.machines[0].lose(shop.proxy)

        def send_requests():
            assert {status for status, _ in pool.map(shop.fetch, ["/"] * 4)} <= {502, 504}
            return list_events()

        event, = until("the alert is sent", send_requests, 90)
        assert (event["kind"], event["service"]) == ("service_errors", "shop")


def test_a_put_moves_when_the_cluster_has_removed_its_silent_machine():
    with Shop(grace="8s") as shop, concurrent.futures.ThreadPoolExecutor() as pool:
        put = pool.submit(shop.fetch, "/wait", "PUT")
        until("the request has arrived", lambda: shop.query_first_server("/count") == "2")
        shop.announce(shop.hosts[1])
        with contextlib.closing(http.client.HTTPConnection(shop.machines[1].address, PORT, timeout=20)) as connection:
            connection.request("GET", "/go")
            connection.getresponse().read()
        subprocess.run(["ip", "link", "set", shop.machines[0].link, "nomaster"], check=True)
        assert put.result() == (200, "h2")


def test_requests_survive_a_pause_within_the_grace_period():
    with Shop() as shop, concurrent.futures.ThreadPoolExecutor(3) as pool:
        order, events = pool.submit(shop.fetch, "/wait", "POST"), pool.submit(shop.fetch, "/events")
        until("the requests have arrived", lambda: shop.query_first_server("/count") == "3")
        shop.announce(shop.hosts[1])
        host, link = shop.hosts[0], shop.machines[0].link
        host.signal(signal.SIGSTOP)
        subprocess.run(["ip", "link", "set", link, "nomaster"], check=True)
        until("the leader logs the mark", lambda: shop.control.logged('msg="marked as unresponsive" count=1 names=h1'))
        ended, _ = concurrent.futures.wait([order, events], 7, concurrent.futures.FIRST_COMPLETED)
        subprocess.run(["ip", "link", "set", link, "master", "bridge0"], check=True)
        host.signal(signal.SIGCONT)
        shop.query_first_server("/go")
        assert not ended
        assert (order.result(), events.result()) == ((200, "h1"), (200, "data: first\n\ndata: last\n\n"))
        until("the leader logs the end of the mark", lambda: shop.control.logged('msg="unresponsive mark ended" count=1 names=h1'))
