"""A cluster in which each node runs either the previous release or this release. Every machine has its own loopback
address. The previous release creates all keys and tokens."""

import http.server
import re
import shutil
import signal
import subprocess
import threading

import previous_release
import requirements
from cluster import BUILD, DEADLINE_S, Cluster, Node, free_ports, until
from secure import run_ok, voters

ZONE = "home.arpa"
SITE = f"shop.{ZONE}"
API_TOKEN = "0123456789abcdef-upgrade"
NGINX_CONFIG = """
load_module {module};
daemon off; user root; pid {dir}/pid; error_log {log} notice;
events {{}}
hivemind {{
    name {name}; key_file {key}; token_file {token}; join {join};
    listen {address}:{port}; advertise {address}:{port}; state {dir}/state; socket {socket};
}}
http {{
    access_log off;
    client_body_temp_path {dir}/temp; proxy_temp_path {dir}/temp; fastcgi_temp_path {dir}/temp;
    uwsgi_temp_path {dir}/temp; scgi_temp_path {dir}/temp;
    upstream sites {{ hivemind vhost=$host; }}
    server {{ listen {address}:{http_port}; location / {{ proxy_pass http://sites; }} }}
}}
"""


class Backend(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *arguments):
        pass


class Proxy(Node):
    """nginx on the machine of the node `host`. nginx loads the module of the build that `program` belongs to."""

    def __init__(self, cluster, host):
        super().__init__(cluster, f"{host.name}-nginx", free_ports(1)[0], "nginx", "", admitted=False)
        self.host = host

    def start(self, env=None):
        config = self.dir / "nginx.conf"
        config.write_text(NGINX_CONFIG.format(
            module=self.program.parents[1] / "nginx" / "ngx_hivemind.so", dir=self.dir, log=self.log, name=self.name,
            key=self.cluster.key, token=self.cluster.nginx_token, join=" ".join(self.cluster.join), address=self.host.address,
            port=self.port, socket=self.socket, http_port=self.cluster.http_port))
        with self.log.open("a") as log:
            self.process = subprocess.Popen([shutil.which("nginx", path=requirements.PATH), "-p", self.dir, "-c", config], stderr=log)
        return self

    def stop(self):
        self.signal(signal.SIGQUIT)
        return self.wait()

    def kill(self):
        """SIGKILL would leave the worker processes running."""
        self.signal(signal.SIGTERM)
        self.wait()


class UpgradeCluster(Cluster):
    def __init__(self):
        self.old_build = previous_release.build()
        super().__init__(program=self.old_build / "bin" / "hivemind")
        self.node_port, self.dns_port, self.api_port, self.backend_port, self.http_port = free_ports(5)
        self.join = [f"127.0.0.{number}:{self.node_port}" for number in (11, 12, 13)]
        self.controls, self.dns_servers, self.hosts, self.replicas, self.proxies = [], [], [], [], []

    def add_machine(self, name, roles, text=""):
        """ADDRESS in `text` stands for the machine's address."""
        address = f"127.0.0.{11 + len(self.nodes)}"
        text = f"join: {self.join}\n{text.replace('ADDRESS', address)}\n"
        node = self.add(name, self.node_port, roles, text, host=address)
        node.address = address
        return node

    def write_secret(self, name, text):
        path = self.dir / name
        path.touch(mode=0o600)
        path.write_text(text)
        return path

    def create_join_token(self, name):
        """Returns the file of a single-use token that the running cluster has created."""
        output = run_ok(self.controls[0], "token create", "--roles", "host", "--name", name)
        return self.write_secret(f"{name}.token", re.search(r"hm1-[^\s@]+", output)[0])

    def start_previous_release(self):
        api_tokens = self.write_secret("api-tokens", f"{API_TOKEN} admin\n")
        dns = f"dns: {{listen: ['ADDRESS:{self.dns_port}'], zones: [{{name: {ZONE}}}]}}"
        api = f"http: {{listen: 'ADDRESS:{self.api_port}', tokens: {api_tokens}}}"
        sites = f"services: [{{name: nginx-sites, port: {self.http_port}}}]"
        self.controls = [self.add_machine(name, "control", "control: {bootstrap: true}") for name in ("c1", "c2", "c3")]
        self.dns_servers = [self.add_machine(name, "dns", dns) for name in ("d1", "d2")]
        self.hosts = [self.add_machine(name, "host", sites) for name in ("h1", "h2")]
        self.replicas = [self.add_machine(name, "store, http", api) for name in ("s1", "s2", "s3")]
        self.proxies = [Proxy(self, host) for host in self.hosts]
        self.nodes.update({proxy.name: proxy for proxy in self.proxies})
        for node in self.nodes.values():
            node.start()
        for node in self.nodes.values():
            until(f"{node.name} is healthy", node.is_healthy, 3 * DEADLINE_S)
        until("three control nodes vote", lambda: len(voters(self.controls[0])) == 3)
        for host in self.hosts:
            backend = http.server.ThreadingHTTPServer((host.address, self.backend_port), Backend)
            threading.Thread(target=backend.serve_forever, daemon=True).start()
            run_ok(host, "announce", "web", self.backend_port, "--vhost", SITE)

    def start_build(self, node, build):
        """Starts a stopped node with the programs of `build`, and waits until the node is healthy."""
        node.program = build / "bin" / "hivemind"
        until(f"{node.name} is healthy", node.start().is_healthy, 3 * DEADLINE_S)
        assert (node.facts()["release"] == previous_release.VERSION) == (build != BUILD), node.facts()

    def read_feature_levels(self):
        return {int(node.facts()["control.feature"]) for node in self.controls}
