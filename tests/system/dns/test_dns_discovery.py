"""HAProxy, Caddy and Prometheus discover the instances of a service by SRV records, configured as in
docs/how-to/srv-discovery.md, while instances are added and removed. The tests use 300 instances, or a few real
backends for Caddy."""

import contextlib
import http.server
import json
import os
import shutil
import socket
import subprocess
import sys
import threading
import urllib.request

import pytest

from cluster import Cluster, free_ports, until
from dns_forwarders import stanza
from lite_client import Lite
from requirements import PATH

ZONE = "corp.internal"
PAGE = "srv-discovery.md"


class Service:
    """Service web of a node with role dns, with as many instances as are wanted. `ports`: theirs, in order; by
    default those that no other test has, as Prometheus connects to them."""

    def __init__(self, cluster, stack, server, ports=range(7000, 7300)):
        self.cluster, self.stack, self.ports, self.instances = cluster, stack, ports, []
        port = free_ports(1)[0]
        self.join = f"127.0.0.1:{port}"
        self.node = cluster.add("n1", port, "control, dns", f"""
control: {{bootstrap: true}}
dns: {{listen: ['{server}'], zones: [{{name: {ZONE}, max_answers: 1000, ttl: {{service: 1s}}}}]}}
""").start()
        until("it is ready", self.node.is_healthy)
        assert self.node.cli("allow", "--all", "lite").returncode == 0

    def resize(self, count):
        """The ports of its instances from now on."""
        while len(self.instances) < count:
            number = len(self.instances)
            self.instances.append(self.stack.enter_context(
                Lite(self.cluster, f"c{number}", "--join", self.join, "--service", f"web:{self.ports[number]}",
                     "--address", "127.0.0.1", interval="10")))
        for lite in self.instances[count:]:
            lite.process.terminate()
        del self.instances[count:]
        return set(self.ports[:count])


@contextlib.contextmanager
def running(command, log):
    with log.open("w") as out:
        process = subprocess.Popen(command, stdout=out, stderr=out, stdin=subprocess.DEVNULL)
    try:
        yield process
    except BaseException:
        print(f"---- {log.name}\n{log.read_text()[-3000:]}", file=sys.stderr)
        raise
    finally:
        process.terminate()
        process.wait()


@pytest.mark.needs("haproxy")
@pytest.mark.large
def test_haproxy_discovers_instances_by_dns():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        port, front = free_ports(2)
        service = Service(cluster, stack, f"127.0.0.1:{port}")
        control = str(cluster.dir / "haproxy.sock")
        (cluster.dir / "haproxy.cfg").write_text(f"""
global
    stats socket {control}
defaults
    mode http
    timeout connect 1s
    timeout client 1s
    timeout server 1s
frontend web
    bind 127.0.0.1:{front}
    default_backend web
{stanza("haproxy", "127.0.0.1", ZONE, PAGE).replace(":53", f":{port}").replace("hold obsolete 10s", "hold obsolete 1s")}""")

        def ports():
            """Of the servers that HAProxy knows."""
            with socket.socket(socket.AF_UNIX) as sock:
                sock.connect(control)
                sock.sendall(b"show servers state web\n")
                text = b"".join(iter(lambda: sock.recv(65536), b"")).decode()
            rows = [line.split() for line in text.splitlines() if line[:1].isdigit() and " " in line]
            return {int(row[18]) for row in rows if row[4] != "-"}
        with running([shutil.which("haproxy", path=PATH), "-db", "-f", cluster.dir / "haproxy.cfg"], cluster.dir / "haproxy.log"):
            until("it runs", lambda: os.path.exists(control))
            for count in (20, 300, 100):
                wanted = service.resize(count)
                until(f"it knows {count}", lambda w=wanted: ports() == w, 60)


class PortHandler(http.server.BaseHTTPRequestHandler):
    """An instance of the service: answers with its port."""

    def do_GET(self):
        body = str(self.server.server_port).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.mark.needs("caddy")
def test_caddy_discovers_instances_by_dns():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        port, front = free_ports(2)
        servers = [http.server.ThreadingHTTPServer(("127.0.0.1", 0), PortHandler) for _ in range(5)]
        for server in servers:
            stack.callback(server.server_close)
            stack.callback(server.shutdown)
            threading.Thread(target=server.serve_forever, daemon=True).start()
        service = Service(cluster, stack, f"127.0.0.1:{port}", [server.server_port for server in servers])
        (cluster.dir / "Caddyfile").write_text("{\n    admin off\n}\n" + stanza("caddy", "127.0.0.1", ZONE, PAGE)
                                               .replace(":53", f":{port}").replace("www.example.org", f"127.0.0.1:{front}"))

        def answers():
            """Who answers thirty requests; by chance one of five is left out once in 800 times."""
            try:
                return {int(urllib.request.urlopen(f"http://127.0.0.1:{front}/", timeout=5).read()) for _ in range(30)}
            except OSError:
                return None
        command = ["env", f"HOME={cluster.dir}", shutil.which("caddy", path=PATH), "run", "--config", cluster.dir / "Caddyfile",
                   "--adapter", "caddyfile"]
        with running(command, cluster.dir / "caddy.log"):
            for count in (2, 5, 1):
                wanted = service.resize(count)
                until(f"it asks {count}", lambda w=wanted: answers() == w, 30)


@pytest.mark.needs("prometheus", "mounts")
@pytest.mark.large(tier="long")  # with sanitizers, 300 clients on a busy machine lose their leases
def test_prometheus_discovers_instances_by_dns():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        server = f"127.53.{os.getpid() >> 8 & 255}.{os.getpid() & 255}"  # resolv.conf has no ports: an address of this run
        service = Service(cluster, stack, f"{server}:53")
        port = free_ports(1)[0]
        (cluster.dir / "resolv.conf").write_text(f"nameserver {server}\n")
        (cluster.dir / "prometheus.yml").write_text(
            stanza("prometheus", "", ZONE, PAGE).replace("dns_sd_configs:\n      - ", "dns_sd_configs:\n      - refresh_interval: 1s\n        "))

        def ports():
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/targets?state=active", timeout=20) as answer:
                    targets = json.load(answer)["data"]["activeTargets"]
            except OSError:
                return set()
            return {int(target["labels"]["instance"].rsplit(":")[-1]) for target in targets}
        command = (f"mount --bind {cluster.dir}/resolv.conf /etc/resolv.conf && exec prometheus --config.file={cluster.dir}/prometheus.yml "
                   f"--storage.tsdb.path={cluster.dir}/tsdb --web.listen-address=127.0.0.1:{port}")
        with running(["unshare", "--mount", "sh", "-c", command], cluster.dir / "prometheus.log"):
            for count in (20, 300, 100):
                wanted = service.resize(count)
                until(f"it knows {count}", lambda w=wanted: ports() == w, 60)
