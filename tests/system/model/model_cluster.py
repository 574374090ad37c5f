"""The real processes of the model-based test: one or three control nodes with the HTTP API, a DNS server, hosts, three alert
commands, and two nginx instances with the generated configuration. This file knows nothing about the model."""

import collections
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import subprocess

import namespaces
import requirements
from cluster import DEADLINE_S, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until, write_token
from control_cluster import voters
from generated_config import SITES, install_files
from model_host import Host
from model_http import Application, Clients
from model_names import (BROKEN_PAGE, CONTROL_NODES, DNS_SERVER, FIRST_HOSTS, HOSTS, LOGIN_SERVICE, NGINX_ADDRESSES, PLAIN_HOST,
                         WATCHED_NODES, WILDCARD, ZONE)
from model_site_file import format_site_file, parse_site_file
from nginx import Nginx, alive, reload

DNS_ADDRESS, PLAIN_HOST_ADDRESS = "127.0.0.61", "127.0.0.62"
# Short times let failure marks expire quickly. The tag enables previews, as in canary-and-blue-green.md.
UPSTREAM_PARAMETERS = "wait=50ms fail_timeout=500ms tag=$http_x_preview"
NGINX_CONFIG = """
load_module %(module)s;
worker_processes %(workers)d;
pid %(dir)s/pid;
error_log %(dir)s/error.log crit;
events { }
hivemind {
    key_file %(dir)s/key;
    token_file %(dir)s/nginx.token;
    join %(join)s;
    listen %(address)s:%(node)d;
    state %(state)s;
    socket %(dir)s/node.sock;
    name %(name)s;
}
http {
    access_log off;
    client_body_temp_path %(dir)s/t1; proxy_temp_path %(dir)s/t2; fastcgi_temp_path %(dir)s/t3;
    uwsgi_temp_path %(dir)s/t4; scgi_temp_path %(dir)s/t5;
    keepalive_timeout 1h;
    proxy_cache_path %(dir)s/cache keys_zone=pages:1m;
    proxy_cache pages;
    add_header X-Cache $upstream_cache_status always;
    add_header X-Attempts $upstream_addr always;
    add_header X-Reason $hivemind_reason always;
    add_header X-Service $hivemind_service always;
    server { listen 127.0.0.1:%(http)d default_server; location /status { hivemind_status; } location / { return 404; } }
    include %(dir)s/conf.d/*.conf;
}
"""


def has_firewall():
    return namespaces.is_inside("net") and not requirements.unavailable_reason("nft")


def drop_packets(address=None):
    """Drops all packets between an address and the nodes that have the committed state. None ends the partition."""
    assert has_firewall(), "the rules must not reach the firewall of the machine"
    rules = "add table ip model; delete table ip model\n"
    if address:
        rules += "add table ip model; add chain ip model input { type filter hook input priority 0; }\n"
        for other in *CONTROL_NODES.values(), DNS_ADDRESS, NGINX_ADDRESSES["steady"]:
            rules += f"add rule ip model input ip saddr {address} ip daddr {other} drop\n"
            rules += f"add rule ip model input ip saddr {other} ip daddr {address} drop\n"
    subprocess.run(["nft", "-f", "-"], input=rules, text=True, check=True, env={"PATH": requirements.PATH})


def dns_settings(address, port):
    return f"dns: {{listen: ['{address}:{port}'], zones: [{{name: {ZONE}}}], vhosts_allow: [{ZONE}, '{WILDCARD}']}}\n"


class Proxy(Nginx):
    def __init__(self, nodes, name, workers, join):
        (nodes.dir / name).mkdir()
        super().__init__(nodes.dir / name)
        self.name = name
        self.clients = Clients(self.http)
        self.counts = collections.Counter()  # the requests since the last start, by (counter, service)
        self.unreachable_services = set()  # those with an instance that counts as healthy, but refuses connections
        self.use_keys(nodes.dir)
        write_token(self.dir / "nginx.token", nodes.root, "--roles", "nginx", "--ephemeral")
        self.values.update(name=name, workers=workers, address=NGINX_ADDRESSES[name], join=" ".join(join))
        self.write(NGINX_CONFIG)
        install_files(self.dir, self.http, *free_ports(1))
        text, count = re.subn("wait=10s", UPSTREAM_PARAMETERS, (self.dir / SITES).read_text())
        assert count == 1, text
        (self.dir / SITES).write_text(text)

    def send(self, request, cookie=""):
        earlier_checks = Application.login_checks
        response = self.clients.send(request, cookie)
        checks = Application.login_checks - earlier_checks
        lacks_verdict = response.has_failed_login and checks > 0
        self.counts["requests", LOGIN_SERVICE] += checks - lacks_verdict  # a failed check is counted below
        service = LOGIN_SERVICE if response.has_failed_login else response.headers.get("x-service", "(other)")
        is_proxied = ":" in response.headers.get("x-attempts", "")
        is_error = response.has_failed_login or response.status >= 500 and not request.preview
        self.counts["requests", service] += is_proxied or is_error
        self.counts["errors", service] += is_error
        # A broken page that nginx has tried is unserved only if the last attempt found no working instance. A healthy instance
        # that refuses connections causes unserved requests only at first (alerts.md). An answer without a verdict is unserved
        # only if the login service has no healthy instance.
        is_undecided = is_proxied and request.path == BROKEN_PAGE or lacks_verdict or service in self.unreachable_services
        self.counts["undecided" if is_undecided else "unserved", service] += is_error
        return response

    def wait_until_synchronized(self):
        until(f"nginx {self.name} has joined", lambda: self.status()["complete"] and
              hivemind("status", "--socket", self.dir / "node.sock").returncode == 0, 60)

    def restart(self, verb):
        self.clients.disconnect()
        if verb == "reload":
            workers = self.processes("worker")
            reload(self, NGINX_CONFIG)
            until("the old workers have ended", lambda: not any(map(alive, workers)))
            return
        self.stop(signal.SIGTERM)
        self.masters.clear()
        self.counts.clear()
        if verb == "replace":
            shutil.rmtree(self.dir / "state")
            shutil.rmtree(self.dir / "cache")
        self.start()

    def close(self):
        self.clients.disconnect()
        self.stop(signal.SIGTERM)
        assert "exited on signal" not in self.log(), self.log()


class AlertCommand:
    """Follows the alerts on one node, with a state file as in the unit of alerts.md."""

    def __init__(self, node):
        self.node = node
        self.process = None

    def start(self):
        kinds = "problem_started,problem_ended"
        with (self.node.dir / "alerts").open("a") as output:
            self.process = subprocess.Popen([HIVEMIND, "events", "--follow", "--kind", kinds, "--state", self.node.dir / "alerts.state",
                                             "--format=json", "--socket", self.node.socket],
                                            stdout=output, stderr=subprocess.DEVNULL, env=ENVIRONMENT)

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def events(self):
        """Also starts the command again if it has exited, as systemd would."""
        if self.process.poll() is not None:
            self.start()
        return [json.loads(line) for line in (self.node.dir / "alerts").read_text().split("\n")[:-1]]


class LiveCluster:
    """Starts all processes, and registers their cleanup with the ExitStack `stack`."""

    def __init__(self, stack, control_count):
        self.stack = stack
        self.nodes = stack.enter_context(Cluster())
        self.dir = self.nodes.dir
        os.chmod(self.dir, 0o755)
        ports = dict(zip(CONTROL_NODES, free_ports(control_count)))
        join = [f"{CONTROL_NODES[name]}:{port}" for name, port in ports.items()]
        self.join_setting = f"join: {join}\n"
        self.api_ports = dict(zip(CONTROL_NODES, free_ports(control_count)))
        self.controls = [self.add_control_node(name, port).start() for name, port in ports.items()]
        self.proxies = [Proxy(self.nodes, "steady", 2, join), Proxy(self.nodes, "spare", 1, join)]
        self.steady, self.spare = self.proxies
        self.wait_for_voters()
        for node in self.controls:
            node.file.write_text(node.text.replace("bootstrap: true, ", ""))
        self.dns = "127.0.0.1", *free_ports(1)
        self.nodes.add(DNS_SERVER, *free_ports(1), "dns", self.join_setting + dns_settings(*self.dns), host=DNS_ADDRESS).start()
        self.nodes.add(PLAIN_HOST, *free_ports(1), "host", self.join_setting, host=PLAIN_HOST_ADDRESS).start()
        self.hosts = {}
        self.applications = {}  # by endpoint
        self.endpoints = {}  # by real port
        for name in FIRST_HOSTS:
            self.add_host(name).start()
        for proxy in self.proxies:
            stack.callback(proxy.close)
            proxy.start()
        self.wait_until_joined()
        self.alert_commands = {name: AlertCommand(self.nodes.nodes[name]) for name in WATCHED_NODES}
        for command in self.alert_commands.values():
            command.start()
            stack.callback(command.stop)

    def add_control_node(self, name, port):
        """The grace period makes a paused host a suspect, and keeps a busy test machine from causing removals."""
        return self.nodes.add(name, port, "control, http", host=CONTROL_NODES[name], text=(
            f"{self.join_setting}control: {{bootstrap: true, unresponsive_grace: 10m, removal_brake: 1s}}\n"
            f"http: {{listen: '127.0.0.1:{self.api_ports[name]}'}}\n"))

    def add_host(self, name):
        host = self.hosts[name] = Host(self.stack, self.nodes, name, self.join_setting, self.read)
        for application in host.applications.values():
            self.applications[application.endpoint] = application
            self.endpoints[application.address[1]] = application.endpoint
        return host

    @property
    def control(self):
        """The control node that answers queries, and runs the commands of the actor c1."""
        return next(node for node in self.controls if node.alive())

    def running_nodes(self):
        return [node for node in self.nodes.nodes.values() if node.alive()]

    def wait_for_voters(self):
        for node in self.controls:
            until(f"{node.name} is healthy", node.is_healthy, 60)
        until("all control nodes vote", lambda: voters(self.control) == len(self.controls), 60)

    def wait_until_joined(self):
        for node in self.running_nodes():
            until(f"{node.name} is healthy", node.is_healthy, 60)
        for proxy in self.proxies:
            proxy.wait_until_synchronized()

    def wait_for_removals(self):
        stopped = {name for name, node in self.nodes.nodes.items() if not node.alive() and node not in self.controls}
        until(f"{stopped} are removed", lambda: not stopped & {member["name"] for member in self.read("/members")["members"]}, 90)

    def wait_until_seen(self, name):
        """The control nodes learn of a restart from their next probe. Until then, a pause would look like the shutdown of the machine."""
        for node in (node for node in self.controls if node.alive()):
            until(f"{node.name} knows that {name} has restarted", lambda: not any(
                member["name"] == name and "stopping" in member["state"] for member in self.read("/members", node)["members"]))

    # ---- observations ----

    def read(self, path, node=None):
        port = self.api_ports[(node or self.control).name]
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=DEADLINE_S)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            text = response.read().decode()
        assert response.status == 200, f"GET {path}: {response.status} {text}"
        return text if path == "/metrics" else json.loads(text)

    def instances(self):
        """Returns the entries of GET /services by (host, service, the port in the scenario)."""
        return {(entry["host"], entry["service"], self.endpoints[int(entry["addr"].split(":")[1])][1]): entry
                for entry in self.read("/services")}

    def alerts(self):
        """Returns {node: all its events so far} for the watched nodes that are running."""
        return {name: command.events() for name, command in self.alert_commands.items() if command.node.alive()}

    def export_sites(self):
        done = self.control.cli("site export", "--format=json")
        assert done.returncode == 0, done.stderr
        return parse_site_file(done.stdout)

    # ---- steps ----

    def run_command(self, step, wait):
        """Returns the finished process. `wait` is how long the command may wait for an instance to become healthy."""
        node, arguments = self.control, step.arguments
        if host := self.hosts.get(step.actor):
            node, arguments = host.node, host.real_arguments(step)
            if step.verb == "announce" and not step.is_refused:
                host.announcements[tuple(step.words)] = arguments
        arguments = [f"{word}={wait}" if word == "--wait-healthy" else word for word in arguments]
        if step.verb != "forget":
            arguments.append(f"--timeout={wait if step.verb == 'undrain' else '20s'}")
        return hivemind(step.verb, *arguments, timeout=90, env={"HIVEMIND_SOCKET": str(node.socket),
                                                                "PATH": f"{HIVEMIND.parent}:{ENVIRONMENT['PATH']}"})

    def run_site_command(self, step, *options):
        """Returns the finished process."""
        if step.verb == "site-delete":
            return self.control.cli("site delete", *step.words, *options, "--timeout=20s")
        declarations = [step.declaration()] if step.verb == "site-apply" else []
        if step.options.prune:
            declarations += [site for site in self.export_sites() if site.name not in (step.words[0], step.options.prune)]
            options += ("--prune", "--yes")
        text = format_site_file(declarations) if declarations else self.control.cli("site export").stdout
        (self.dir / "sites.yaml").write_text(text)
        return self.control.cli("site apply", self.dir / "sites.yaml", "--take-over", *options, "--timeout=20s")

    def run_event(self, step):
        if step.actor in HOSTS:
            host = self.hosts.get(step.actor) or self.add_host(step.actor)
            host.run_event(step)
            if not host.node.alive():
                self.wait_for_removals()
            elif step.verb == "restart":
                self.wait_until_seen(host.name)
        elif step.actor == "nginx":
            self.run_nginx_event(step.verb)
        else:
            {"restart": lambda: self.restart_node(step.actor),
             "reboot": lambda: self.reboot_node(step.actor),
             "await-alerts": lambda: None,
             "backup": self.save_backup,
             "restore": self.restore,
             "lose-leader": self.lose_leader,
             "lose-quorum": self.lose_quorum,
             "repair": self.repair_control_plane}[step.verb]()

    def run_nginx_event(self, verb):
        if verb not in ("disconnect", "reconnect"):
            self.spare.restart(verb)
        elif has_firewall():
            drop_packets(NGINX_ADDRESSES["spare"] if verb == "disconnect" else None)
            self.stack.callback(drop_packets)

    def has_quorum(self):
        return 2 * sum(node.alive() for node in self.controls) > len(self.controls)

    def start_node(self, node):
        node.start()
        until(f"{node.name} has started", node.is_healthy if self.has_quorum() else node.facts, 60)

    def restart_node(self, name):
        assert self.nodes.nodes[name].stop() == 0
        self.start_node(self.nodes.nodes[name])

    def reboot_node(self, name):
        """The alert command starts together with the node, and so before the node has loaded anything."""
        node, command = self.nodes.nodes[name], self.alert_commands[name]
        command.stop()
        node.kill()
        until(f"{name} responds", node.start().facts, 60)
        command.start()
        if self.has_quorum():
            until(f"{name} is healthy", node.is_healthy, 60)

    def lose_leader(self):
        self.nodes.nodes[until("there is a leader", self.control.leader)].kill()
        until("there is a new leader", lambda: self.control.leader() in (node.name for node in self.controls if node.alive()), 60)
        self.wait_until_joined()

    def lose_quorum(self):
        for node in self.controls:
            if node is not self.control:
                node.kill()

    def repair_control_plane(self):
        for node in self.controls:
            if not node.alive():
                node.start()
        self.wait_for_voters()
        self.wait_until_joined()

    def save_backup(self):
        done = self.control.cli("control backup", self.dir / "control.backup")
        assert done.returncode == 0, done.stderr

    def restore(self):
        node, = self.controls
        splits = self.read_splits()
        node.kill()
        done = hivemind("control", "restore", self.dir / "control.backup", "-c", node.file, "--replace", "--yes")
        assert done.returncode == 0, done.stderr
        self.start_node(node)
        epoch = self.read("/members")["epoch"]
        for socket in *(node.socket for node in self.running_nodes()), *(proxy.dir / "node.sock" for proxy in self.proxies):
            until(f"{socket} follows the restored node",
                  lambda: f"\nhivemind_epoch {epoch}\n" in hivemind("metrics", "--socket", socket).stdout, 60)
        self.wait_until_joined()
        self.decide_kept_rules(splits)
        self.wait_for_removals()

    def read_splits(self):
        return {split["service"]: split["shares"] for split in self.control.json("split")}

    def decide_kept_rules(self, kept_splits):
        """nginx keeps its rules after a restore. The operator chooses the restored sites, and ends each split that differs."""
        file, splits = self.dir / "restored.yaml", self.read_splits()
        file.write_text(self.control.cli("site export").stdout)
        commands = [("site apply", file, "--prune", "--yes", "--force")]
        commands += [("split", service, "--clear") for service in sorted(splits | kept_splits) if splits.get(service) != kept_splits.get(service)]
        for command in commands:
            done = self.control.cli(*command)
            assert done.returncode == 0, done
