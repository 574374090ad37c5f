"""The machines of test_soak.py: each is a network namespace with a small disk, a clock and a node of its own."""

import contextlib
import json
import pathlib
import re
import shutil
import signal
import subprocess
import urllib.request

import namespaces
from cluster import Cluster, until
from nginx_program import NGINX, nginx_command
from paths import NGINX_MODULE
from paths import CLOCK_LIBRARY

PORT = 9610
DISK_MIB = 48
ZONE, SIGNED = "corp.internal", "safe.internal"
TTL = 5  # of services, at first
CONTROLS = ["c1", "c2", "c3"]
SERVERS = ["d1", "d2"]
HOSTS = [f"h{number}" for number in range(1, 8)]
API = "w1"
PROXY = "px"
NAMES = [*CONTROLS, *SERVERS, API, *HOSTS]
ROLES = {API: "http, host", **dict.fromkeys(CONTROLS, "control, names"), **dict.fromkeys(SERVERS, "dns"),
         **dict.fromkeys(HOSTS, "host")}


class Machine:
    """A node at its place, and what is wrong there until heal(): nothing arrives from the machines of `silent_from`, and
    of others `loss` percent of the packets do not."""

    def __init__(self, cluster, netns, disk, name, text):
        self.name, self.netns, self.disk = name, netns, disk
        self.home = netns.address
        self.away = f"10.9.0.{100 + int(netns.address.rsplit('.', 1)[1])}"  # its other address
        self.node = cluster.add(name, PORT, ROLES[name], text, data=disk.path / "data")
        self.node.file.write_text(re.sub("(?m)^advertise:.*\n", "", self.node.text))
        self.node.inside = netns.inside
        self.clock = cluster.dir / f"{name}.clock"
        self.copy = cluster.dir / f"{name}.copy"  # of the data directory, as it was some time ago
        self.silent_from, self.loss, self.is_slow, self.is_paused = set(), 0, False, False
        self.set_clock(0)

    def __str__(self):
        return self.name

    def run(self, *command, text=None):
        done = subprocess.run([*self.netns.inside, *command], input=text, capture_output=True, text=True, check=False)
        assert done.returncode == 0, (self.name, command, done.stderr)

    def start(self):
        self.node.start({"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(self.clock)})

    def set_clock(self, seconds):
        """Wrong by so much. The file is replaced, since the node may read it at any moment."""
        new = self.clock.with_suffix(".new")
        new.write_text(f"{seconds}\n")
        new.rename(self.clock)

    def pause(self):
        self.node.signal(signal.SIGSTOP)
        self.is_paused = True

    def resume(self):
        self.node.signal(signal.SIGCONT)
        self.is_paused = False

    def filter(self):
        """Makes the firewall what `silent_from` and `loss` say."""
        rules = [f"ip saddr {{ {machine.home}, {machine.away} }} drop" for machine in
                 sorted(self.silent_from, key=str)]
        rules += [f'iifname "eth0" numgen random mod 100 < {self.loss} drop'] if self.loss else []
        self.run("nft", "-f", "-", text="add table inet soak\ndelete table inet soak\n" + "\n".join(
            ["table inet soak {", "chain input {", "type filter hook input priority 0;", *rules, "}", "}", ""]))

    def slow(self, is_slow):
        """A bad radio link: all that is sent waits behind what was sent before."""
        self.run("tc", "qdisc", *(["replace", "dev", "eth0", "root", "tbf", "rate", "100kbit", "burst", "3kb",
                                   "latency", "800ms"] if is_slow else ["delete", "dev", "eth0", "root"]))
        self.is_slow = is_slow

    def keep_copy(self):
        """Of one moment, as an image of the machine is."""
        self.node.signal(signal.SIGSTOP)
        until(f"{self} stands still", lambda: ") T " in pathlib.Path(f"/proc/{self.node.process.pid}/stat").read_text())
        shutil.rmtree(self.copy, ignore_errors=True)
        shutil.copytree(self.node.data, self.copy)
        if not self.is_paused:
            self.node.signal(signal.SIGCONT)

    def lose_data(self, is_restored):
        """Must not run."""
        shutil.rmtree(self.node.data, ignore_errors=True)
        if is_restored and self.copy.exists():
            shutil.copytree(self.copy, self.node.data)
        else:
            # The node rejoins with a new key, which revokes the key in the copy (add-and-remove-nodes.md).
            shutil.rmtree(self.copy, ignore_errors=True)

    def heal(self):
        self.disk.free()
        self.set_clock(0)
        if self.silent_from or self.loss:
            self.silent_from, self.loss = set(), 0
            self.filter()
        if self.is_slow:
            self.slow(False)
        if self.is_paused:
            self.resume()
        if not self.node.alive():
            self.start()


class Proxy:
    """An nginx with the module, whose node is a member."""

    def __init__(self, stack, cluster, netns):
        self.dir, self.netns = cluster.dir, netns
        self.file = cluster.dir / "nginx.conf"
        self.file.write_text(f"""load_module {NGINX_MODULE}; user root; daemon off; worker_processes 1; events {{ }}
            pid {cluster.dir}/nginx.pid; error_log {cluster.dir}/{PROXY}.log info;
            hivemind {{ name {PROXY}; key_file {cluster.key}; token_file {cluster.nginx_token}; join 10.9.0.1 10.9.0.2 10.9.0.3;
                       state {cluster.dir}/{PROXY}; socket {cluster.dir}/{PROXY}.sock; }}
            http {{ access_log off; server {{ listen 8080; location / {{ hivemind_status; }} }} }}""")
        self.process = subprocess.Popen([*netns.inside, *nginx_command("stderr", "-c", self.file)])
        stack.callback(self.process.wait)
        stack.callback(self.process.terminate)

    def reload(self):
        self.process.send_signal(signal.SIGHUP)

    def table(self):
        """What it routes by; None while it does not know all."""
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{self.netns.address}:8080/",
                                                                  timeout=5) as answer:
            return json.load(answer)
        return None


class Site:
    """All machines, healthy at first."""

    def __init__(self, stack):
        self.cluster = cluster = stack.enter_context(Cluster())
        has_proxy = bool(NGINX) and NGINX_MODULE.exists()
        self.net = namespaces.Net(len(NAMES) + has_proxy)
        stack.callback(self.net.close)
        self.net.add("10.9.0.254/24")
        (cluster.dir / "tokens").write_text("admin-0123456789abcdef admin\n")
        (cluster.dir / "tokens").chmod(0o600)
        # Two hosts under `join` never move, so that the others find each other by them.
        at = {name: netns.address for name, netns in zip(NAMES, self.net.namespaces)}
        self.fixed = HOSTS[:2]
        join = "join: [" + ", ".join(at[name] for name in [*CONTROLS, *self.fixed]) + "]\n"
        self.machines = {}
        for name, netns in zip(NAMES, self.net.namespaces):
            netns.move(netns.address)
            disk = namespaces.Disk(cluster.dir / f"{name}.disk", DISK_MIB)
            stack.callback(disk.close)
            self.machines[name] = Machine(cluster, netns, disk, name, join + self.text(name))
        stack.callback(self.end)
        for machine in self.machines.values():
            machine.start()
        self.proxy = Proxy(stack, cluster, self.net.namespaces[-1]) if has_proxy else None

    def text(self, name):
        if name in CONTROLS:
            return "control: {bootstrap: true}\n"
        if name in SERVERS:
            return (f"dns: {{zones: [{{name: {ZONE}, ttl: {{service: {TTL}s}}}}, "
                    f"{{name: {SIGNED}, dnssec: {{}}}}]}}\n")
        http = f"http: {{listen: '0.0.0.0:8080', tokens: {self.cluster.dir}/tokens}}\n" if name == API else ""
        return http + "services: [{name: web, port: 80}]\n"

    def end(self):
        for machine in self.machines.values():
            if machine.node.alive():
                machine.node.kill()

    def all(self, names=NAMES):
        return [self.machines[name] for name in names]

    def keep_logs(self, directory):
        for path in [*self.cluster.dir.glob("*.log"), *self.cluster.dir.glob("*/node.yaml")]:
            target = pathlib.Path(directory) / path.relative_to(self.cluster.dir)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, target)


def command_output(node, command, *arguments, is_json=True):
    """What a command prints, as JSON or as a list of lines; None when it failed."""
    done = node.cli(command, *arguments, *(["--format", "json"] if is_json else []))
    if done.returncode:
        return None
    return json.loads(done.stdout) if is_json else done.stdout.splitlines()
