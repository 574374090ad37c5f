"""The cluster of the three-node tutorial on test machines (machine.py), and clients that measure how long it pauses.

The tutorial's site and two restricted sites run on the first two machines. The site `reports` runs only on the last two
machines, so it depends on the machines that a restore on the first machine replaces."""

import contextlib
import http.client
import itertools
import re
import socket
import ssl
import subprocess
import threading
import time

import dnsquery
import machine
from cluster import until
from machine_commands import votes
from manual_blocks import read_blocks
from packaged_machines import SETTLE_S, collect_status, run_block

TUTORIAL = "get-started/three-node-cluster.md"
ZONE = "corp.internal"
VIP = "10.9.0.100"
OFFICE, OUTSIDE = machine.GATEWAY, "10.9.0.253"  # the addresses of clients
SESSION = {"Cookie": "session=valid"}
REQUEST_INTERVAL_S = 0.05
HTTP_TIMEOUT_S = 5
DNS_TIMEOUT_S = 1
APPLICATIONS = """
server { listen 8080; return 200 shop; }
server { listen 8081; return 200 admin; }
server { listen 8082; return 200 wiki; }
server { listen 8083; return 200 reports; }
server { listen 4180; if ($cookie_session = valid) { return 204; } return 401; }
"""
SITES = f"""
sites:
  - {{name: admin.{ZONE}, service: admin, allow: [{OFFICE}]}}
  - {{name: wiki.{ZONE}, service: wiki, allow: any, login: {{service: sso, path: /auth}}}}
  - {{name: reports.{ZONE}, service: reports, allow: any}}
"""


def adapt_addresses(block):
    return block.replace("10.0.0.", "10.9.0.")


class TutorialCluster:
    """Sets up three machines on which the packages are installed. The last machine holds the virtual IP."""

    def __init__(self, hosts):
        self.hosts = hosts
        subprocess.run(["ip", "address", "add", f"{OUTSIDE}/24", "dev", machine.BRIDGE], check=True)
        self.follow_tutorial()
        self.add_sites()
        self.add_certificate()
        hosts[0].run(f"hivemind vip move {VIP} {hosts[-1].name}")
        self.await_service()

    def follow_tutorial(self):
        first, second, _ = self.hosts
        bootstrap, = read_blocks(TUTORIAL, "Step 1: Bootstrap the cluster")
        join, = read_blocks(TUTORIAL, "Step 2: Join the other machines")
        announce, declare = read_blocks(TUTORIAL, "Step 4: Register a service and declare its site")
        add_role, add_vip = read_blocks(TUTORIAL, "Step 5: Add a virtual IP for fast failover")
        for host in self.hosts:
            host.write("/etc/nginx/conf.d/applications.conf", APPLICATIONS)
        tokens = re.findall(r"hm1-\S+", run_block(bootstrap, first))[-2:]
        for host, token in zip(self.hosts[1:], tokens):
            run_block(f"token='{token}'\n{join}", host)
        until("three nodes vote", lambda: votes(first) == 3, SETTLE_S)
        run_block(announce, first, second)
        run_block(declare, first)
        run_block(add_role, *self.hosts)
        until("nginx answers on all machines", lambda: first.run("hivemind services nginx-sites").stdout.count(" passing ") == 3, SETTLE_S)
        run_block(adapt_addresses(add_vip), first)

    def add_sites(self):
        for host in self.hosts[:2]:
            host.run("hivemind announce admin 8081 && hivemind announce wiki 8082 && hivemind announce sso 4180")
        for host in self.hosts[1:]:
            host.run("hivemind announce reports 8083")
        self.apply_sites(SITES)

    def apply_sites(self, text):
        self.hosts[0].run("hivemind site apply --timeout 45s -", text=text)

    def declare_later_site(self):
        """Declares a restricted site that an earlier backup lacks."""
        self.apply_sites(f"sites: [{{name: later.{ZONE}, service: admin, allow: [{OFFICE}]}}]")

    def check_later_site(self):
        assert (self.fetch("later"), self.fetch("later", client=OUTSIDE)) == ("admin", 403)

    def add_certificate(self):
        first = self.hosts[0]
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "privkey.pem",
                        "-out", "fullchain.pem", "-days", "90", "-subj", f"/CN=*.{ZONE}", "-addext", f"subjectAltName=DNS:*.{ZONE}"],
                       cwd=first.root / "root", check=True, capture_output=True)
        first.run("hivemind https add /root/fullchain.pem /root/privkey.pem")
        self.tls = ssl.create_default_context(cafile=first.root / "root/fullchain.pem")

    def fetch(self, site, address=VIP, client=OFFICE, headers=()):
        """Requests the site over HTTPS. Returns the body for status 200, else the status or the name of the error."""
        name = f"{site}.{ZONE}"
        try:
            with socket.create_connection((address, 443), HTTP_TIMEOUT_S, (client, 0)) as plain, \
                    contextlib.closing(http.client.HTTPConnection(name)) as connection:
                connection.sock = self.tls.wrap_socket(plain, server_hostname=name)
                connection.request("GET", "/", headers=dict(headers))
                response = connection.getresponse()
                return response.read().decode() if response.status == 200 else response.status
        except (OSError, http.client.HTTPException) as error:
            return type(error).__name__

    def resolve(self, site, servers):
        """Like a resolver, fails over after a timeout or SERVFAIL, and accepts any other answer. Returns the addresses."""
        question = dnsquery.query(f"{site}.{ZONE}", dnsquery.A)
        for server in servers:
            reply = dnsquery.send((server.address, 53), question, timeout=DNS_TIMEOUT_S)
            if reply and reply[3] & 15 != dnsquery.SERVFAIL:
                return [socket.inet_ntoa(data) for kind, _, data in dnsquery.read(reply) if kind == dnsquery.A]
        return []

    def await_service(self):
        """Waits until all nodes follow one control plane, and each machine serves every site."""
        until("three nodes vote", lambda: votes(self.hosts[0]) == 3, SETTLE_S)
        until("all nodes have one epoch", lambda: len(collect_status("epoch", *self.hosts)) == 1, SETTLE_S)
        for host in self.hosts:
            until(f"{host.name} returns the virtual IP", lambda: self.resolve("shop", [host]) == [VIP], SETTLE_S)
        for address in VIP, *(host.address for host in self.hosts):
            for site in "shop", "admin", "wiki", "reports":
                until(f"{address} serves {site}", lambda: self.fetch(site, address, headers=SESSION) == site, SETTLE_S)
            assert (self.fetch("admin", address, OUTSIDE), self.fetch("wiki", address)) == (403, 401)


class Client(threading.Thread):
    """Calls `request` with the numbers 0, 1, 2 and so on. The function returns None after a success, and otherwise the failure."""

    def __init__(self, request):
        super().__init__(daemon=True)
        self.request = request
        self.stopping = threading.Event()
        self.count = 0
        self.failures = []  # (the time of day, the failure)
        self.pause_s = 0  # the longest time without a successful request
        self.is_complete = False

    def run(self):
        succeeded_at = time.monotonic()
        while not self.stopping.wait(REQUEST_INTERVAL_S):
            failure = self.request(self.count)
            self.count += 1
            self.pause_s = max(self.pause_s, time.monotonic() - succeeded_at)
            if failure is None:
                succeeded_at = time.monotonic()
            else:
                self.failures.append((time.strftime("%T"), failure))
        self.is_complete = True

    def summarize(self):
        lines = [f"{len(self.failures)} of {self.count} requests failed; the longest pause was {self.pause_s:.1f} s"]
        for failure, group in itertools.groupby(self.failures, key=lambda entry: entry[1]):
            times = [at for at, _ in group]
            lines.append(f"  {times[0]} to {times[-1]}: {failure} ({len(times)} times)")
        return "\n".join(lines)


class Load:
    """Runs the clients during a `with` block, which fails if a client has gained access to a restricted site."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.intruder = Client(self.intrude)
        self.clients = {"dns": Client(self.resolve),
                        **{site: Client(lambda _, site=site: self.visit(site)) for site in ("shop", "admin", "wiki", "reports")}}

    def visit(self, site):
        response = self.cluster.fetch(site, headers=SESSION)
        return None if response == site else response

    def resolve(self, number):
        first = number % len(self.cluster.hosts)
        addresses = self.cluster.resolve("shop", self.cluster.hosts[first:] + self.cluster.hosts[:first])
        return None if addresses else "no address"

    def intrude(self, number):
        """Asks each nginx directly, because a machine without the virtual IP must protect the sites too."""
        host = self.cluster.hosts[number % len(self.cluster.hosts)]
        opened = [site for site in ("admin", "wiki", "later") if self.cluster.fetch(site, host.address, OUTSIDE) in ("admin", "wiki")]
        return f"{host.name} serves {opened}" if opened else None

    def __enter__(self):
        for client in self.intruder, *self.clients.values():
            client.start()
        return self

    def __exit__(self, *exception):
        clients = {"intruder": self.intruder, **self.clients}
        for client in clients.values():
            client.stopping.set()
        for name, client in clients.items():
            client.join()
            print(f"{name}: {client.summarize()}")
        assert all(client.is_complete and client.count for client in clients.values())
        assert not self.intruder.failures

    def count_failures(self):
        return sum(len(client.failures) for client in self.clients.values())

    def list_pauses(self, longer_than_s):
        """Returns the longest pause of each client, if that pause exceeds the limit."""
        return {name: round(client.pause_s, 1) for name, client in self.clients.items() if client.pause_s > longer_than_s}
