"""A cluster in which each node runs either the previous release or this release. Every machine has its own loopback
address. The previous release creates all keys and tokens."""

import contextlib
import http.client
import http.server
import signal
import socket
import subprocess
import threading

import dnsquery
import previous_release
import requirements
from cluster import BUILD, DEADLINE_S, ENVIRONMENT, Cluster, Node, free_ports, until
from nginx_program import nginx_command
from secure import voters

ZONE = "home.arpa"
SITE = f"shop.{ZONE}"
OFFICE, OUTSIDE = "127.0.0.2", "127.0.0.3"  # the addresses of clients
SETTLE_S = 3 * DEADLINE_S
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
    upstream sites {{ hivemind vhost=$host wait=10s; }}
    server {{
        listen {address}:{http_port};
        location / {{ if ($hivemind_vhost = "") {{ return 404; }} proxy_pass http://sites; }}
    }}
}}
"""


class Backend(http.server.BaseHTTPRequestHandler):
    """Responds with the name of its application and the path."""

    def do_GET(self):
        body = f"{self.server.application} {self.path}".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


class Proxy(Node):
    """nginx on the machine of the node `host`. nginx loads the module of the build that `program` belongs to."""

    def __init__(self, cluster, host):
        super().__init__(cluster, f"{host.name}-nginx", free_ports(1)[0], "nginx", "", admitted=False)
        self.host = host
        self.program = host.program

    def write_config(self):
        """Returns nginx's arguments for the configuration."""
        config = self.dir / "nginx.conf"
        config.write_text(NGINX_CONFIG.format(
            module=self.program.parents[1] / "nginx" / "ngx_hivemind.so", dir=self.dir, log=self.log, name=self.name,
            key=self.cluster.key, token=self.cluster.nginx_token, join=" ".join(self.cluster.join), address=self.host.address,
            port=self.port, socket=self.socket, http_port=self.cluster.http_port))
        return "-p", self.dir, "-c", config

    def start(self, env=None):
        with self.log.open("a") as log:
            self.process = subprocess.Popen(nginx_command("stderr", *self.write_config()), stderr=log)
        return self

    def stop(self):
        self.signal(signal.SIGQUIT)
        return self.wait()

    def kill(self):
        """SIGKILL would leave the worker processes running."""
        self.signal(signal.SIGTERM)
        self.wait()


class Containers:
    """A container engine on the machine of `host`, and the reader of its labels."""

    def __init__(self, cluster, host):
        self.cluster, self.host = cluster, host
        self.path = cluster.dir / "engine.sock"
        fake_engine = requirements.import_module_helper("containers", "fake_engine")
        self.engine = cluster.cleanup.enter_context(contextlib.closing(fake_engine.Engine(self.path)))
        self.reader = None
        self.restart_reader(host)
        cluster.cleanup.callback(self.stop_reader)

    def stop_reader(self):
        if self.reader:
            self.reader.kill()
            self.reader.wait()

    def restart_reader(self, restarted_node):
        if restarted_node is self.host:
            self.stop_reader()
            self.reader = subprocess.Popen([self.host.program, "read-containers", "--engine", self.path, "--socket", self.host.socket],
                                           env=ENVIRONMENT)

    def deploy(self, service):
        self.engine.run(service, self.cluster.start_application(service, "0.0.0.0"), {"hivemind": service}, listens=False)


class UpgradeCluster(Cluster):
    def __init__(self, old_build=None):
        """`old_build` replaces the previous release as the build with which the nodes begin."""
        self.old_build = old_build or previous_release.build()
        super().__init__(program=self.old_build / "bin" / "hivemind")
        self.node_port, self.dns_port, self.http_port = free_ports(3)
        self.join = [f"127.0.0.{number}:{self.node_port}" for number in (11, 12, 13)]
        self.controls, self.dns_servers = [], []
        self.proxies = {}  # by the daemon of their machine
        self.cleanup = contextlib.ExitStack()

    def __exit__(self, *exception):
        self.cleanup.close()
        super().__exit__(*exception)

    def add_machine(self, name, roles, text=""):
        """Returns the machine's daemon, which is not started. The role nginx stands for a host with nginx. ADDRESS in `text`
        stands for the machine's address."""
        address = f"127.0.0.{11 + len(self.nodes) - len(self.proxies)}"
        lines = [f"join: {self.join}", text]
        if "control" in roles:
            lines.append("control: {bootstrap: true}")
        if "dns" in roles:
            lines.append(f"dns: {{listen: ['ADDRESS:{self.dns_port}'], zones: [{{name: {ZONE}}}],\n"
                         f"  vhosts_allow: [{ZONE}, '*.test.{ZONE}', '*.preview.{ZONE}']}}")
        if "nginx" in roles:
            lines.append(f"services: [{{name: nginx-sites, port: {self.http_port}}}]")
        node = self.add(name, self.node_port, roles.replace("nginx", "host"), "\n".join([*lines, ""]).replace("ADDRESS", address),
                        host=address)
        node.address = address
        if "dns" in roles:
            self.dns_servers.append(node)
        if "nginx" in roles:
            self.proxies[node] = self.nodes[f"{name}-nginx"] = Proxy(self, node)
        return node

    def add_controls(self, count, roles="control"):
        self.join = self.join[:count]
        self.controls = [self.add_machine(f"c{number + 1}", roles) for number in range(count)]
        return self.controls

    def start_all(self):
        for node in self.nodes.values():
            node.start()
        self.await_health()

    def await_health(self):
        """Waits until all running nodes are healthy and follow one control plane, in which all control nodes vote."""
        running = [node for node in self.nodes.values() if node.alive()]
        for node in running:
            until(f"{node.name} is healthy", node.is_healthy, SETTLE_S)
        until("all nodes have one epoch", lambda: len({node.facts().get("epoch") for node in running}) == 1, SETTLE_S)
        until("all control nodes vote", lambda: len(voters(self.controls[0])) == len(self.controls), SETTLE_S)

    def find_leader(self):
        return self.nodes[until("there is a leader", self.controls[0].leader)]

    def start_build(self, node, build):
        """Starts a stopped node with the programs of `build`, and waits until the node is healthy."""
        node.program = build / "bin" / "hivemind"
        until(f"{node.name} is healthy", node.start().is_healthy, SETTLE_S)
        assert (node.facts()["release"] == previous_release.VERSION) == (build != BUILD), node.facts()

    def read_feature_levels(self):
        return {int(node.facts()["control.feature"]) for node in self.controls}

    def start_application(self, name, *addresses, port=None, handler=Backend):
        """Starts a backend at each address, and returns their port. The default is a free port."""
        port = port or free_ports(1)[0]
        for address in addresses:
            server = self.cleanup.enter_context(http.server.ThreadingHTTPServer((address, port), handler))
            server.application = name
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            self.cleanup.callback(server.shutdown)
        return port

    def resolve(self, servers, name):
        """Like a resolver, fails over after a timeout or SERVFAIL, and accepts any other answer."""
        for server in servers:
            reply = dnsquery.lookup((server.address, self.dns_port), name, dnsquery.A)
            if reply and reply[0] != dnsquery.SERVFAIL:
                return sorted(socket.inet_ntoa(data) for kind, _, data in reply[1] if kind == dnsquery.A)
        return None

    def fetch(self, address, url, client=OFFICE):
        """Requests NAME/PATH from the nginx at `address`. Returns the backend's response, or nginx's status."""
        name, _, path = url.partition("/")
        connection = http.client.HTTPConnection(address, self.http_port, timeout=DEADLINE_S, source_address=(client, 0))
        with contextlib.closing(connection):
            connection.request("GET", f"/{path}", headers={"Host": f"{name}.{ZONE}"})
            response = connection.getresponse()
            return response.read().decode() if response.status == 200 else response.status
