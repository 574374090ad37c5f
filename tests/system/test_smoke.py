"""The smoke test: runs the three files of the manual setup with real processes, and queries them with dig and curl. The README
shows excerpts of these files.

Each machine of the manual becomes a loopback address. The test changes only what must differ when all machines share one
operating system: addresses, privileged ports, node names and paths."""

import contextlib
import http.server
import json
import random
import re
import subprocess
import threading

import pytest

from cluster import BUILD, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from nginx_program import nginx_command
from paths import ROOT

pytestmark = [pytest.mark.quick, pytest.mark.needs("nginx", "nginx_module", "dig", "curl")]

README = (ROOT / "README.md").read_text()
MANUAL = (ROOT / "docs/how-to/manual-setup.md").read_text()
SERVERS = (1, 2, 3)  # the last byte of each machine's address
HOSTS = (31, 32)
PROXY = 21


def read_block(language, marker, page=MANUAL):
    """Returns the page's only code block in `language` that contains `marker`."""
    block, = [text for text in re.findall(rf"^```{language}\n(.*?)^```", page, re.M | re.S) if marker in text]
    return block


def replace_once(text, old, new):
    assert text.count(old) == 1, f"the manual's block must contain '{old}' exactly once"
    return text.replace(old, new)


class Backend(http.server.BaseHTTPRequestHandler):
    """Responds with the address that the request arrived at."""

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.server.server_address[0].encode())

    def log_message(self, *_):
        pass


class ManualCluster(Cluster):
    def __init__(self):
        super().__init__()
        self.dir.chmod(0o755)  # for nginx's workers
        self.network = f"127.78.{random.randrange(256)}."
        self.dns_port, self.http_port = free_ports(2)
        self.cleanup = contextlib.ExitStack()
        self.keys = self.dir / "keys"
        assert "`hivemind keygen --cluster DIR`" in MANUAL
        assert hivemind("keygen", "--cluster", self.keys).returncode == 0

    def __exit__(self, *failure):
        self.cleanup.close()
        super().__exit__(*failure)

    def address(self, machine):
        return f"{self.network}{machine}"

    def localize(self, block):
        return block.replace("/etc/hivemind/", f"{self.keys}/").replace("10.0.0.", self.network)

    def start_node(self, machine, block):
        node = self.add(f"machine-{machine}", None, "", "", admitted=False)
        node.file.write_text(self.localize(block))
        checked = hivemind("check-config", node.file)
        assert checked.returncode == 0, checked
        if "dns:" in block:
            block = replace_once(block, "\ndns:\n", f"\ndns:\n  listen: ['{self.address(machine)}:{self.dns_port}']\n")
        node.file.write_text(self.localize(block) + f"name: {node.name}\nadvertise: {self.address(machine)}\n"
                                                    f"data_dir: {node.data}\nsocket: {node.socket}\n")
        return node.start()

    def start_backend(self, machine):
        server = http.server.ThreadingHTTPServer((self.address(machine), 8080), Backend)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.cleanup.callback(server.server_close)
        self.cleanup.callback(server.shutdown)

    def start_nginx(self, block):
        temporary_paths = "".join(f"{kind}_temp_path {self.dir}/{kind}; "
                                  for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        block = self.localize(block)
        for old, new in (("modules/ngx_hivemind.so", str(BUILD / "nginx" / "ngx_hivemind.so")),
                         ("listen 80;", f"listen {self.address(PROXY)}:{self.http_port};"),
                         ("listen 9611;", f"listen {self.address(PROXY)}:9611; socket {self.dir}/nginx.sock;"),
                         ("/var/lib/nginx/hivemind", f"{self.dir}/nginx"),
                         ("\nhttp {", f"\nhttp {{ access_log off; {temporary_paths}")):
            block = replace_once(block, old, new)
        (self.dir / "nginx.conf").write_text(block)
        nginx = subprocess.Popen(nginx_command("stderr", "-c", self.dir / "nginx.conf",
                                               "-g", f"daemon off; pid {self.dir}/nginx.pid;"), stdin=subprocess.DEVNULL)
        self.cleanup.callback(nginx.wait)
        self.cleanup.callback(nginx.terminate)

    def resolve(self, server, service):
        """Returns the addresses that dig gets for a service."""
        command = ["dig", "+short", "+time=1", "+tries=1", f"@{self.address(server)}", "-p", str(self.dns_port),
                   f"{service}.corp.internal"]
        return set(subprocess.run(command, capture_output=True, text=True, check=False).stdout.split())

    def request_backends(self):
        """Returns the addresses of the backends that answer 20 requests through nginx."""
        command = ["curl", "--silent", "--noproxy", "*", "--max-time", "2", "--write-out", "\n",
                   f"http://{self.address(PROXY)}:{self.http_port}/[1-20]"]
        return set(subprocess.run(command, capture_output=True, text=True, check=False).stdout.split())

    def wait_until_served(self, servers, hosts):
        addresses = {self.address(host) for host in hosts}
        for server in servers:
            until(f"server {server} resolves web to {addresses}", lambda: self.resolve(server, "web") == addresses)
        until(f"nginx proxies to {addresses}", lambda: self.request_backends() == addresses)


def count_voters(node):
    listing = node.json("members", "--all") or {"members": []}
    return sum("voter" in member["state"] for member in listing["members"])


def test_the_readme_shows_excerpts_of_the_manual_setup():
    for language, marker in ("nginx", "load_module"), ("yaml", "dns:"), ("yaml", "roles: [host]"):
        assert set(read_block(language, marker, README).splitlines()) <= set(read_block(language, marker).splitlines())


def test_the_site_file_of_the_readme_is_valid_as_written():
    """The block is not indented, because a shell would then miss the end of its here-document."""
    command = replace_once(read_block("sh", "site apply", README), "hivemind site apply", f"{HIVEMIND} site check")
    command = replace_once(command, "DIGEST", json.loads(hivemind("password", "alice", "--format", "json").stdout)["digest"])
    subprocess.run(["sh", "-ec", command], stdin=subprocess.DEVNULL, env=ENVIRONMENT, check=True)


def test_the_manual_setup_serves_through_failures():
    with ManualCluster() as cluster:
        servers = {machine: cluster.start_node(machine, read_block("yaml", "dns:")) for machine in SERVERS}
        until("the cluster is bootstrapped with three voters", lambda: count_voters(servers[1]) == 3)

        hosts = {}
        for machine in HOSTS:
            cluster.start_backend(machine)
            hosts[machine] = cluster.start_node(machine, read_block("yaml", "roles: [host]"))
        cluster.start_nginx(read_block("nginx", "load_module"))
        cluster.wait_until_served(SERVERS, HOSTS)

        survivor, victim = HOSTS
        hosts[victim].kill()
        cluster.wait_until_served(SERVERS, [survivor])

        leader = until("a leader is known", lambda: next(
            (machine for machine, node in servers.items() if node.name == servers[1].leader()), None))
        killed = servers.pop(leader)
        killed.kill()
        until("a new leader removes the killed leader", lambda: killed.name not in hosts[survivor].members())
        announced = hosts[survivor].cli("announce", "api", "8080")
        assert announced.returncode == 0, announced
        for server in servers:
            until(f"server {server} resolves api", lambda: cluster.resolve(server, "api") == {cluster.address(survivor)})
        cluster.wait_until_served(servers, [survivor])
