"""Clusters of real processes on loopback for `bench fleet`: Hivemind and Consul, with the same interface and catalog.

Hosts have a low priority, because real hosts do not take CPU time from the servers. Hosts store their files on tmpfs,
because they do not share a disk. The servers store their files on the disk of the build directory."""

import collections
import contextlib
import functools
import http.client
import json
import os
import pathlib
import random
import re
import signal
import subprocess
import tempfile

from demo import Failed, until
from paths import BUILD, NGINX_MODULE
from processes import shift_monotonic_clock

SERVICES = 17  # per host; the first is `web`
SMALL_INSTANCES = 20
SPARE_HOSTS = 10  # started one at a time, to measure a join
PROBES = 20  # the first hosts also have one service each whose changes are timed
SERVERS = ["127.79.0.1", "127.79.0.2", "127.79.0.3"]
FIRST_PORT, VERSIONS = 10000, 200
SPARE_PORTS = 100  # for the changes of a probe, and for hosts that get more than the average number of changes
NGINX_ADDRESS = "127.78.0.1"
CLOCK_SHIFT_S_MAX = 60
LOW_PRIORITY = ["nice", "-n", "10"]
# A thousand runnable hosts with `nice` outweigh a server 100 to 1. Hosts with this priority starve beside any busy program.
IDLE_PRIORITY = ["chrt", "--idle", "0"]


class Catalog:
    """The services of each host, as in the simulation. The port of an instance encodes its version: a change moves the
    instance to the next port that its host has never used. All hosts use the same few ports, because they share a kernel,
    which visits the listeners of all network namespaces when a host lists the sockets of a new instance."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.services = [["web"] for _ in range(hosts + SPARE_HOSTS)]
        for position in range(1, SERVICES):
            order = random.Random(position).sample(range(hosts), hosts)
            for host, services in enumerate(self.services):
                services.append(f"service-{position}-{order[host % hosts] // SMALL_INSTANCES}")
        for host in range(PROBES):
            self.services[host].append(f"probe-{host}")
        self.ports = [list(range(FIRST_PORT, FIRST_PORT + len(services))) for services in self.services]

    def port(self, host, position):
        return self.ports[host][position]

    def change(self, host: int, position: int) -> None:
        self.ports[host][position] = max(self.ports[host]) + 1

    def instances(self, host):
        return [(service, self.port(host, position)) for position, service in enumerate(self.services[host])]


def host_address(host):
    return f"127.80.{host // 250}.{host % 250 + 1}"


class System:
    """The processes and directories of a cluster, which end when `stack` closes."""

    def __init__(self, stack, catalog):
        self.stack, self.catalog = stack, catalog
        self.disk = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-fleet-", dir=BUILD)))
        self.memory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="fleet-", dir="/dev/shm")))
        self.servers, self.hosts, self.processes = {}, {}, []
        self.nginx_pid = None
        self.host_priority = LOW_PRIORITY
        stack.callback(self.kill_all)

    def spawn(self, name, command, prepare=None):
        with open(self.memory / f"{name}.log", "a", encoding="utf-8") as log:
            process = subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                       start_new_session=name.startswith("nginx"), preexec_fn=prepare)
        self.processes.append((name, process))
        return process

    def kill_all(self):
        for name, process in self.processes:
            if process.poll() is None:
                (os.killpg if name.startswith("nginx") else os.kill)(process.pid, signal.SIGKILL)
        for _, process in self.processes:
            process.wait()

    def read_log(self, name):
        return (self.memory / f"{name}.log").read_text(errors="replace")


NODE = """name: {name}
key_file: {keys}/cluster.key
data_dir: {data}/{name}
socket: {sockets}/{name}.sock
advertise: {address}
join: [{join}]
roles: [{roles}]
"""

NGINX = """load_module {module};
user root; daemon off; pid {directory}/nginx.pid; error_log stderr; worker_rlimit_nofile 16384;
events {{ worker_connections 4096; }}
hivemind {{
    name edge; key_file {keys}/cluster.key; token_file {directory}/nginx.token; join {join};
    listen {address}:9611; state {directory}/edge; socket {directory}/edge.sock; sites off;
}}
http {{
    access_log off;
    server {{ listen {address}:80 default_server; location / {{ hivemind_status; }} }}
{sites}}}
"""

NGINX_SITE = """    upstream {0} {{ hivemind service={0}; }}
    server {{ listen {1}:80; server_name {0}; location / {{ proxy_pass http://{0}; }} }}
"""

BACKEND = """user root; daemon off; pid {directory}/backend.pid; error_log stderr;
events {{ worker_connections 8192; }}
http {{ access_log off; server {{ listen {first}-{last}; return 200 $server_port; }} }}
"""


class Hivemind(System):
    """Three control nodes with DNS, one nginx node, and hosts. A change is a reload of the host's configuration."""

    name, zone, dns_port = "hivemind", "corp.internal", 53
    SERVER_NAMES = ["control0", "control1", "control2"]
    check, backend_ports = ", check: {none: true}", VERSIONS

    def __init__(self, stack, catalog, addresses=SERVERS):
        super().__init__(stack, catalog)
        self.addresses = addresses

    def run(self, *arguments):
        return subprocess.run([BUILD / "bin" / "hivemind", *map(str, arguments)], capture_output=True, text=True,
                              timeout=60, check=False).stdout

    def create_token(self, name, roles):
        path = self.memory / f"{name}.token"
        path.touch(mode=0o600)
        path.write_text(self.run("token", "create", "--root", self.disk / "root.key", "--roles", roles))

    def write_config(self, name, address, roles, rest):
        text = NODE.format(name=name, keys=self.disk, data=self.memory if roles == "host" else self.disk,
                           sockets=self.memory, address=address, join=", ".join(self.addresses), roles=roles)
        if "dns" in roles:
            text += f"dns: {{listen: ['{address}:53'], zones: [{{name: {self.zone}}}]}}\n"
        (self.memory / f"{name}.new").write_text(text + rest)
        (self.memory / f"{name}.new").replace(self.memory / f"{name}.yaml")

    def start_node(self, name, prefix=(), prepare=None):
        return self.spawn(name, [*prefix, BUILD / "bin" / "hivemind", "run", "-c", self.memory / f"{name}.yaml"], prepare)

    def start_server(self, number, roles="control, dns", settings=""):
        name = self.SERVER_NAMES[number]
        self.write_config(name, self.addresses[number], roles,
                          f"control: {{bootstrap: true, root_key: {self.disk}/root.key{settings}}}\n")
        self.servers[number] = self.start_node(name)

    def start_servers(self):
        self.run("keygen", "--cluster", self.disk)
        self.create_token("host", "host")
        for number in range(len(SERVERS)):
            self.start_server(number)
        until("three voters", lambda: self.status("control0").get("control.voters") == "3")
        self.start_nginx(NGINX_ADDRESS)
        (self.memory / "backend.conf").write_text(
            BACKEND.format(directory=self.memory, first=FIRST_PORT, last=FIRST_PORT + self.backend_ports - 1))
        self.spawn("nginx-backend", ["/usr/sbin/nginx", "-c", self.memory / "backend.conf"])

    def start_nginx(self, address):
        self.create_token("nginx", "nginx")
        sites = "".join(NGINX_SITE.format(service, address) for service in ["web", *(f"probe-{i}" for i in range(PROBES))])
        (self.memory / "nginx.conf").write_text(NGINX.format(
            module=NGINX_MODULE, directory=self.memory, keys=self.disk, join=" ".join(self.addresses), address=address,
            sites=sites))
        master = self.spawn("nginx", ["/usr/sbin/nginx", "-c", self.memory / "nginx.conf"])
        self.nginx_pid = int(until("the node process of nginx", lambda: subprocess.run(
            ["pgrep", "-P", str(master.pid), "-f", "hivemind node"], capture_output=True, check=False).stdout)[0])

    def write_host_config(self, host):
        services = "".join(f"  - {{name: {service}, port: {port}{self.check}}}\n"
                           for service, port in self.catalog.instances(host))
        self.write_config(f"host{host}", host_address(host), "host",
                          f"token_file: {self.memory}/host.token\nservices:\n{services}")

    def start_host(self, host):
        self.write_host_config(host)
        self.hosts[host] = self.start_node(f"host{host}", self.host_priority)

    def publish(self, host, _position):
        self.write_host_config(host)
        self.hosts[host].send_signal(signal.SIGHUP)

    def status(self, name):
        """Returns the fields of `hivemind status`, which are missing while the node does not respond."""
        text = self.run("status", "--all", "--socket", self.memory / f"{name}.sock")
        return dict(re.findall(r"^\s*(\S+?):?\s+(\S.*)$", text, re.M))

    def read_counter(self, name: str, field: str) -> int:
        """Repeats the request, which can time out on a busy machine."""
        return int(until(f"{field} in the status of {name}", lambda: self.status(name).get(field))[0])

    def leader(self):
        name = until("a leader", lambda: self.status("control0").get("control.leader", "none").replace("none", ""))[0]
        return self.SERVER_NAMES.index(name)

    def term(self):
        return max(self.read_counter(self.SERVER_NAMES[number], "control.term") for number in self.servers)

    def removed_at(self, server):
        """Counts the removals that one server has logged, by the name of the node."""
        return collections.Counter(re.findall(r'msg="member failed" name=(\S+)', self.read_log(self.SERVER_NAMES[server])))

    def removed(self):
        """Counts the log entries of all servers about removals, by the name of the node."""
        return sum(map(self.removed_at, range(len(self.SERVER_NAMES))), collections.Counter())

    def longest_turn_ms(self):
        names = [*(self.SERVER_NAMES[number] for number in self.servers), "edge"]
        return max(self.read_counter(name, "longest_busy_us") for name in names) / 1000

    def routing_table(self, address=NGINX_ADDRESS, state=None):
        """Returns {service: {host: port}}; nothing until the table is complete. `state` selects some endpoints."""
        with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
            connection.request("GET", "/")
            response = connection.getresponse()
            services = json.load(response)["services"] if response.status == 200 else []
        return {service["name"]: {endpoint["host"]: int(endpoint["address"].rpartition(":")[2])
                                  for endpoint in service["endpoints"] if state in (None, endpoint["state"])} for service in services}


class CheckedHivemind(Hivemind):
    """The same with the default port check, so the backend listens on the ports of all instances."""

    check = ""

    def __init__(self, stack: contextlib.ExitStack, catalog: Catalog, changes_max: int) -> None:
        """`changes_max` is the number of changes that the hosts without a probe may make in total."""
        super().__init__(stack, catalog)
        self.backend_ports = SERVICES + SPARE_PORTS + changes_max // (catalog.hosts - PROBES)

    def start_host(self, host: int) -> None:
        """Port checks run at multiples of their interval on the monotonic clock. With one clock, all hosts would run
        their checks in the same millisecond, and a changed host would wait for all others."""
        self.write_host_config(host)
        shift = functools.partial(shift_monotonic_clock, random.Random(host).uniform(0, CLOCK_SHIFT_S_MAX))
        self.hosts[host] = self.start_node(f"host{host}", self.host_priority, shift)

    def publish(self, host: int, position: int) -> None:
        if self.catalog.port(host, position) >= FIRST_PORT + self.backend_ports:
            raise Failed(f"host{host} has used all {self.backend_ports} ports of the backend; use a lower --rate")
        super().publish(host, position)


class Consul(System):
    """Three servers and client agents with default settings. A change is a registration at the agent."""

    name, zone, dns_port, addresses = "consul", "service.consul", 8600, SERVERS

    def __init__(self, stack, catalog, program):
        super().__init__(stack, catalog)
        self.program = program

    def start_agent(self, name, address, data, settings, prefix=()):
        settings |= {"node_name": name, "data_dir": str(data / name), "bind_addr": address, "client_addr": address,
                     "retry_join": SERVERS, "retry_interval": "1s", "disable_update_check": True}
        (self.memory / f"{name}.json").write_text(json.dumps(settings))
        return self.spawn(name, [*prefix, self.program, "agent", f"-config-file={self.memory / name}.json"])

    def start_servers(self):
        for number, address in enumerate(SERVERS):
            self.servers[number] = self.start_agent(f"server{number}", address, self.disk,
                                                    {"server": True, "bootstrap_expect": len(SERVERS)})
        until("Consul has a leader", lambda: self.request(SERVERS[0], "GET", "/v1/status/leader"), 60)

    def start_host(self, host):
        services = [{"name": service, "port": port} for service, port in self.catalog.instances(host)]
        self.hosts[host] = self.start_agent(f"host{host}", host_address(host), self.memory, {"services": services},
                                            self.host_priority)

    @staticmethod
    def request(address, method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection(address, 8500, timeout=30)) as connection:
            connection.request(method, path, body and json.dumps(body))
            response = connection.getresponse()
            text = response.read()
        if response.status != 200:
            raise http.client.HTTPException(f"{path}: {response.status} {text}")
        return text and json.loads(text)

    def publish(self, host, position):
        service, port = self.catalog.instances(host)[position]
        self.request(host_address(host), "PUT", "/v1/agent/service/register", {"Name": service, "Port": port})

    def leader(self):
        return SERVERS.index(self.request(SERVERS[0], "GET", "/v1/status/leader").partition(":")[0])

    def term(self):
        return int(self.request(SERVERS[0], "GET", "/v1/agent/self")["Stats"]["raft"]["term"])

    def removed_at(self, server):
        """Omits the WAN pool, which lists each server again as NAME.DATACENTER."""
        return collections.Counter(re.findall(r"EventMemberFailed: ([\w-]+) ", self.read_log(f"server{server}")))

    def removed(self):
        return sum(map(self.removed_at, self.servers), collections.Counter())
