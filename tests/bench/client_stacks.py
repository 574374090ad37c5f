"""The systems of `bench clients`. The server and the proxy run in the benchmark's network namespace. Each of three further
namespaces is a machine with an agent and a backend."""

import contextlib
import http.client
import json
import subprocess
import time

import generated_config
import namespaces
from demo import until
from fleet_systems import NODE, Consul, System
from paths import BUILD, NGINX_MODULE

SERVER, SITE, BACKEND_PORT = "10.9.0.254", "web.corp.internal", 8080
MACHINES = range(3)
HIVEMIND = BUILD / "bin" / "hivemind"

BACKEND = """master_process off; daemon off; pid {directory}/backend{machine}.pid; error_log stderr;
events {{ worker_connections 8192; }}
http {{ access_log off; {server} }}
"""
FAST_SERVER = "server {{ listen {port}; return 200 {machine}; }}"
# Requests and health checks wait in one queue. As in a real application, an abandoned request still takes its turn.
LIMITED_SERVER = """limit_req_zone $server_port zone=queue:32k rate={capacity}r/s;
server {{
    listen {port};
    location / {{ limit_req zone=queue burst=100000; limit_req_log_level info; try_files /none @respond; }}
    location @respond {{ return 200 {machine}; }}
}}"""

PROXY = """load_module {module};
user root; daemon off; pid {directory}/nginx.pid; error_log stderr; worker_processes {workers};
events {{ worker_connections 4096; }}
hivemind {{
    name edge; key_file {directory}/cluster.key; token_file {directory}/nginx.token; join {server};
    listen {server}:9611; state {directory}/edge; socket {directory}/edge.sock;
}}
http {{ access_log off; include {directory}/{sites}; }}
"""


def run(*command):
    return subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, text=True, timeout=120, check=True).stdout


def fetch(address, port):
    with contextlib.closing(http.client.HTTPConnection(address, port, timeout=5)) as connection:
        connection.request("GET", "/", headers={"Host": SITE})
        return connection.getresponse().read().decode()


class Stack(System):
    """A subclass provides start_servers, drain, undrain, and start_agent, which also registers the backend."""

    def __init__(self, stack, is_sticky, is_tuned):
        self.net = stack.enter_context(contextlib.closing(namespaces.Net(len(MACHINES))))
        super().__init__(stack, None)
        self.is_sticky, self.is_tuned, self.backends = is_sticky, is_tuned, {}
        self.poll_s = 1  # the longest period of a check or a poll
        # Without a fixed address, the bridge would change its address when a machine is disconnected.
        run("ip", "link", "set", self.net.bridge, "address", "02:00:00:00:00:fe")
        self.net.add(f"{SERVER}/24")

    def address(self, machine):
        return self.net.namespaces[machine].address

    def spawn_on(self, machine, name, *command):
        return self.spawn(f"{name}{machine}", [*self.net.namespaces[machine].inside, *command])

    def set_connected(self, machine, is_connected):
        run("ip", "link", "set", self.net.namespaces[machine].link, *(["master", self.net.bridge] if is_connected else ["nomaster"]))

    def start_backend(self, machine, capacity=None):
        """`capacity` limits the requests per second."""
        server = (LIMITED_SERVER if capacity else FAST_SERVER).format(machine=machine, port=BACKEND_PORT, capacity=capacity)
        path = self.memory / f"backend{machine}.conf"
        path.write_text(BACKEND.format(directory=self.memory, machine=machine, server=server))
        self.backends[machine] = self.spawn_on(machine, "backend", "/usr/sbin/nginx", "-c", path)
        until("the backend responds", lambda: fetch(self.address(machine), BACKEND_PORT))

    def start(self, machines, capacity):
        self.start_servers()
        for machine in machines:
            self.start_backend(machine, capacity)
            self.start_agent(machine)
        self.await_rotation(machines)

    def await_rotation(self, machines):
        """Waits until new clients reach exactly these machines."""
        def list_responders():
            time.sleep(0.5)  # the polling must not become the load
            return {fetch("127.0.0.1", 80) for _ in range(40)}
        until(f"the proxy uses the machines {list(machines)}", lambda: list_responders() == set(map(str, machines)), 120)

    def proxy_pids(self):
        pid = self.servers["proxy"].pid
        return list(map(int, run("ps", "--format", "pid=", "--pid", pid, "--ppid", pid).split()))


# The timeouts of the tuned Traefik, which also omits a backend after one failed check.
TUNED_CHECK = "{http: /health, interval: 1s, timeout: 900ms, fall: 1}"
TUNED_DIRECTIVE = "proxy_connect_timeout 500ms;"


class HivemindStack(Stack):
    """nginx has the configuration that `hivemind init` generates."""

    def __init__(self, stack, is_sticky, is_tuned, workers):
        super().__init__(stack, is_sticky, is_tuned)
        self.workers = workers

    def node_command(self, name, address, roles, rest):
        path = self.memory / f"{name}.yaml"
        path.write_text(NODE.format(name=name, keys=self.memory, data=self.disk, sockets=self.memory, address=address,
                                    join=SERVER, roles=roles) + rest)
        return [HIVEMIND, "run", "-c", path]

    def start_servers(self):
        run(HIVEMIND, "keygen", "--cluster", self.memory)
        self.servers["server"] = self.spawn("control", self.node_command(
            "control", SERVER, "control", f"control: {{bootstrap: true, root_key: {self.memory}/root.key}}\n"))
        generated_config.install_files(self.memory, 80, 443)
        if self.is_tuned:
            (self.memory / "hivemind.d").mkdir(exist_ok=True)
            (self.memory / "hivemind.d" / "tuned.location").write_text(TUNED_DIRECTIVE)
        path = self.memory / "nginx.conf"
        path.write_text(PROXY.format(module=NGINX_MODULE, directory=self.memory, workers=self.workers, server=SERVER,
                                     sites=generated_config.SITES))
        self.servers["proxy"] = self.spawn("nginx", ["/usr/sbin/nginx", "-c", path])

    def command(self, machine, *arguments):
        return [HIVEMIND, *arguments, "--socket", self.memory / f"host{machine}.sock"]

    def start_agent(self, machine):
        """Only the configuration file can tune a check. The default setup has the defaults of `hivemind announce`."""
        service = f"{{name: web, port: {BACKEND_PORT}, vhosts: [{SITE}], sticky: {json.dumps(self.is_sticky)}, check: {TUNED_CHECK}}}"
        services = f"services: [{service}]\n" if self.is_tuned else ""
        self.hosts[machine] = self.spawn_on(machine, "host", *self.node_command(
            f"host{machine}", self.address(machine), "host", f"token_file: {self.memory}/host.token\n{services}"))
        until("the host is ready", lambda: subprocess.run(self.command(machine, "status"), capture_output=True, check=False).returncode == 0, 60)
        if not self.is_tuned:
            sticky = ["--sticky"] if self.is_sticky else []
            self.change(machine, "announce", "web", BACKEND_PORT, "--vhost", SITE, "--check", "/health", "--wait-healthy", *sticky)

    def change(self, machine, *arguments):
        run(*self.net.namespaces[machine].inside, *self.command(machine, *arguments))

    def drain(self, machine):
        self.change(machine, "drain", "web")

    def undrain(self, machine):
        self.change(machine, "undrain", "web", "--wait-healthy")


TUNED_OPTIONS = ["--providers.consulcatalog.watch=true", "--providers.consulcatalog.refreshInterval=1s",
                 "--providers.providersThrottleDuration=100ms", "--serversTransport.forwardingTimeouts.dialTimeout=500ms"]
TUNED_LABELS = ["middlewares.retry.retry.attempts=3", "routers.web.middlewares=retry",
                "services.web.loadbalancer.healthcheck.path=/health", "services.web.loadbalancer.healthcheck.interval=1s",
                "services.web.loadbalancer.healthcheck.timeout=900ms"]


class TraefikStack(Stack):
    """Traefik reads Consul's catalog."""

    def __init__(self, stack, is_sticky, is_tuned, consul, traefik):
        super().__init__(stack, is_sticky, is_tuned)
        self.consul, self.traefik = consul, traefik
        self.poll_s = 1 if is_tuned else 15

    def agent_command(self, name, address, **settings):
        path = self.memory / f"{name}.json"
        path.write_text(json.dumps({"node_name": name, "data_dir": str(self.disk / name), "bind_addr": address,
                                    "client_addr": address, "disable_update_check": True, **settings}))
        return [self.consul, "agent", f"-config-file={path}"]

    def start_servers(self):
        self.servers["server"] = self.spawn("server", self.agent_command("server", SERVER, server=True, bootstrap_expect=1))
        until("Consul has a leader", lambda: Consul.request(SERVER, "GET", "/v1/status/leader"), 60)
        self.servers["proxy"] = self.spawn("traefik", [
            "env", "--ignore-environment",  # Traefik would obey HTTP_PROXY
            self.traefik, "--entrypoints.http.address=127.0.0.1:80", f"--providers.consulcatalog.endpoint.address={SERVER}:8500",
            "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false", *(TUNED_OPTIONS if self.is_tuned else [])])

    def start_agent(self, machine):
        self.hosts[machine] = self.spawn_on(machine, "host", "env", "--ignore-environment", *self.agent_command(
            f"host{machine}", self.address(machine), retry_join=[SERVER], retry_interval="1s"))
        until("the agent has joined", lambda: Consul.request(self.address(machine), "GET", "/v1/status/leader"), 60)
        self.register(machine)

    def register(self, machine):
        labels = [f"routers.web.rule=Host(`{SITE}`)"]
        check = {"HTTP": f"http://{self.address(machine)}:{BACKEND_PORT}/health", "Interval": "10s"}
        if self.is_sticky:
            labels.append("services.web.loadbalancer.sticky.cookie=true")
        if self.is_tuned:
            labels += TUNED_LABELS
            check |= {"Interval": "1s", "Timeout": "1s"}
        Consul.request(self.address(machine), "PUT", "/v1/agent/service/register",
                       {"Name": "web", "Port": BACKEND_PORT, "Check": check, "Tags": [f"traefik.http.{label}" for label in labels]})

    def drain(self, machine):
        Consul.request(self.address(machine), "PUT", "/v1/agent/service/maintenance/web?enable=true")

    def undrain(self, machine):
        Consul.request(self.address(machine), "PUT", "/v1/agent/service/maintenance/web?enable=false")
