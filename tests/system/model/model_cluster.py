"""The real processes of the model-based test: a control node with DNS and the HTTP API, two hosts, an alert command, and
two nginx instances with the generated configuration. This file knows nothing about the model."""

import collections
import contextlib
import functools
import http.client
import json
import os
import re
import shutil
import signal
import ssl
import subprocess

from cluster import DEADLINE_S, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until, write_token
from generated_config import SITES, install_files
from model_http import Application, Clients
from model_names import HOSTS, NGINX_ADDRESSES, PORTS, WILDCARD, ZONE, address_of
from nginx import CERTIFICATE, Nginx, alive, reload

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
    add_header X-Service %(service)s always;
    server { listen 127.0.0.1:%(http)d default_server; location /status { hivemind_status; } location / { return 404; } }
    include %(dir)s/conf.d/*.conf;
}
"""


@functools.cache
def is_release_1_1():
    """The cluster also starts with that release, so that a search can show that it finds the known bugs."""
    return hivemind("version").stdout.startswith("hivemind 1.1.")


class Proxy(Nginx):
    def __init__(self, nodes, name, workers):
        (nodes.dir / name).mkdir()
        super().__init__(nodes.dir / name)
        self.name = name
        self.clients = Clients(self.http)
        self.counts = collections.Counter()  # the requests since the last start, by (counter, service)
        self.use_keys(nodes.dir)
        write_token(self.dir / "nginx.token", nodes.root, "--roles", "nginx", "--ephemeral")
        self.values.update(name=name, workers=workers, address=NGINX_ADDRESSES[name], join=f"127.0.0.1:{nodes.nodes['c1'].port}")
        self.values["service"] = "''" if is_release_1_1() else "$hivemind_service"
        self.write(NGINX_CONFIG)
        install_files(self.dir, self.http, *free_ports(1))
        text, count = re.subn("wait=10s", UPSTREAM_PARAMETERS, (self.dir / SITES).read_text())
        assert count == 1, text
        (self.dir / SITES).write_text(text)

    def send(self, request, cookie=""):
        response = self.clients.send(request, cookie)
        service = response.headers.get("x-service", "(other)")
        is_proxied = ":" in response.headers.get("x-attempts", "")
        is_error = response.status >= 500 and not request.preview
        self.counts["requests", service] += is_proxied or is_error
        self.counts["errors", service] += is_error
        self.counts["unserved", service] += is_error and not is_proxied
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


class LiveCluster:
    """Starts all processes, and registers their cleanup with the ExitStack `stack`."""

    def __init__(self, stack):
        self.nodes = stack.enter_context(Cluster())
        self.dir = self.nodes.dir
        os.chmod(self.dir, 0o755)
        port, dns_port, self.api_port = free_ports(3)
        self.dns = "127.0.0.1", dns_port
        # The grace period makes a paused host a suspect, and keeps a busy test machine from causing removals.
        self.control = self.nodes.add("c1", port, "control, dns, http", (
            f"control: {{bootstrap: true, unresponsive_grace: 60s}}\nhttp: {{listen: '127.0.0.1:{self.api_port}'}}\n"
            f"dns: {{listen: ['127.0.0.1:{dns_port}'], zones: [{{name: {ZONE}}}], vhosts_allow: [{ZONE}, '{WILDCARD}']}}\n")).start()
        self.proxies = [Proxy(self.nodes, "steady", workers=2), Proxy(self.nodes, "spare", workers=1)]
        self.steady, self.spare = self.proxies
        self.start_applications(stack)
        until("c1 is healthy", self.control.is_healthy)
        self.control.file.write_text(self.control.text.replace("bootstrap: true, ", ""))
        for host, address in HOSTS.items():
            self.nodes.add(host, *free_ports(1), "host", f"join: ['127.0.0.1:{port}']\n", host=address).start()
        for proxy in self.proxies:
            stack.callback(proxy.close)
            proxy.start()
        self.follow_alerts(stack)
        self.wait_until_joined()

    def start_applications(self, stack):
        (self.dir / "tls.pem").write_text(CERTIFICATE)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.dir / "tls.pem")
        self.ports = {(host, port): free_ports(1)[0] for host in HOSTS for port in PORTS}
        self.endpoints = {port: endpoint for endpoint, port in self.ports.items()}
        self.applications = {}
        for endpoint, port in self.ports.items():
            self.applications[endpoint] = Application(endpoint, (address_of(*endpoint), port), context)
            stack.callback(self.applications[endpoint].set_mode, "stopped")

    def follow_alerts(self, stack):
        kinds = "service_down,service_up" + ("" if is_release_1_1() else ",site_unavailable,site_available")
        with (self.dir / "alerts").open("w") as output:
            process = subprocess.Popen([HIVEMIND, "events", "--follow", "--kind", kinds, "--format=json", "--socket", self.control.socket],
                                       stdout=output, stderr=subprocess.DEVNULL, env=ENVIRONMENT)
        stack.callback(process.wait)
        stack.callback(process.kill)

    def wait_until_joined(self):
        for node in self.nodes.nodes.values():
            if node.alive():
                until(f"{node.name} is healthy", node.is_healthy, 60)
        for proxy in self.proxies:
            proxy.wait_until_synchronized()

    # ---- observations ----

    def read(self, path):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.api_port, timeout=DEADLINE_S)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            text = response.read().decode()
        assert response.status == 200, f"GET {path}: {response.status} {text}"
        return text if path == "/metrics" else json.loads(text)

    def instances(self):
        """Returns the entries of GET /services by (host, service, the port in the scenario)."""
        return {(entry["host"], entry["service"], self.endpoints[int(entry["addr"].split(":")[1])][1]): entry
                for entry in self.read("/services")}

    def events(self):
        return [json.loads(line) for line in (self.dir / "alerts").read_text().split("\n")[:-1]]

    # ---- steps ----

    def run_command(self, step, wait):
        """Returns the finished process. `wait` is how long the command may wait for an instance to become healthy."""
        replacements = {str(port): real for (host, port), real in self.ports.items() if host == step.actor}
        replacements["--wait-healthy"] = f"--wait-healthy={wait}"
        arguments = [replacements.get(word, word) for word in step.arguments]
        if step.verb != "forget":
            arguments.append(f"--timeout={wait if step.verb == 'undrain' else '20s'}")
        return hivemind(step.verb, *arguments, timeout=90, env={"HIVEMIND_SOCKET": str(self.nodes.nodes[step.actor].socket),
                                                                "PATH": f"{HIVEMIND.parent}:{ENVIRONMENT['PATH']}"})

    def run_event(self, step):
        node = self.nodes.nodes.get(step.actor)
        if step.actor == "nginx":
            self.spare.restart(step.verb)
        elif step.verb == "application":
            self.applications[step.actor, step.words[0]].set_mode(step.words[1])
        elif step.verb in ("pause", "resume"):
            node.signal(signal.SIGSTOP if step.verb == "pause" else signal.SIGCONT)
        elif step.verb == "crash":
            node.kill()
            until(f"{node.name} is removed", lambda: all(
                member["name"] != node.name for member in self.read("/members")["members"]), 90)
        elif step.verb == "backup":
            done = node.cli("control backup", self.dir / "control.backup")
            assert done.returncode == 0, done.stderr
        elif step.verb == "restore":
            self.restore()
        else:
            if step.verb == "restart":
                assert node.stop() == 0
            until(f"{node.name} is healthy", node.start().is_healthy, 60)

    def restore(self):
        self.control.kill()
        done = hivemind("control", "restore", self.dir / "control.backup", "-c", self.control.file, "--replace", "--yes")
        assert done.returncode == 0, done.stderr
        until("c1 is healthy", self.control.start().is_healthy, 60)
        epoch = self.read("/members")["epoch"]
        for socket in *(node.socket for node in self.nodes.nodes.values()), *(proxy.dir / "node.sock" for proxy in self.proxies):
            until(f"{socket} follows the restored node",
                  lambda: f"\nhivemind_epoch {epoch}\n" in hivemind("metrics", "--socket", socket).stdout, 60)
        self.wait_until_joined()
