"""The cluster of one compared situation: a control node, a DNS server that also sends the alerts, two hosts, and an nginx with the
generated configuration. nginx, the clients and the webhook use the network namespace of this process. Every other node has its own
namespace. This process must have its own PID and mount namespaces, whose end removes all processes and files."""

import collections
import concurrent.futures
import ctypes
import http.server
import json
import signal
import socket
import subprocess
import tempfile
import threading
import time
import uuid

import namespaces
import site_file
from cluster import ENVIRONMENT, HIVEMIND, Cluster, hivemind, until
from compare_application import Application
from compare_clients import CLOSE_FAILING_PORT, HTTP_PORT, SERVICE, SITE, TCP_PORT, Clients, fetch
from generated_config import install_files
from nginx_program import find_crashes, load_stream_directive, nginx_command
from paths import BUILD
from secure import run_ok
from web_servers import Webhook

NODE_PORT, NGINX_NODE_PORT, APPLICATION_PORT = 9610, 9611, 8080
CONTROL_ADDRESS, DNS_ADDRESS, NGINX_ADDRESS = "10.9.0.1", "10.9.0.2", "10.9.0.254"
ADDRESSES = CONTROL_ADDRESS, DNS_ADDRESS, "10.9.0.3", "10.9.0.4", NGINX_ADDRESS
SETUP_TIMEOUT_S = 60
DELAY_MAX_S = 0.8  # a longer delay on a busy machine is a fault of its own, to which the cluster reacts
ALERT_KINDS = "problem_started,problem_ended,service_errors,service_errors_cleared"

NGINX_CONFIG = """%(load_stream)s load_module %(modules)s/ngx_hivemind.so; load_module %(modules)s/ngx_stream_hivemind.so;
user root; daemon off; pid %(dir)s/pid; error_log %(log)s notice; events { }
hivemind {
    name nginx; key_file %(key)s; token_file %(token)s; join %(join)s; advertise %(address)s; state %(dir)s/state; socket %(dir)s/socket;
}
http {
    access_log off;
    client_body_temp_path %(dir)s/t; proxy_temp_path %(dir)s/t; fastcgi_temp_path %(dir)s/t; uwsgi_temp_path %(dir)s/t; scgi_temp_path %(dir)s/t;
    include %(dir)s/conf.d/*.conf;
}
stream {
    upstream plain { hivemind service=%(service)s; }
    upstream closing { hivemind service=%(service)s close=failing; }
    server { listen %(tcp_port)d; proxy_pass plain; }
    server { listen %(close_failing_port)d; proxy_pass closing; }
}
"""


class InvalidTrial(Exception):
    """The situation did not take place as described, so its result must be discarded."""


def check_delay(seconds, what):
    if seconds > DELAY_MAX_S:
        raise InvalidTrial(f"{what} was {seconds:.1f} s late, because this machine is busy")


def mac_of(address):
    return "02:00:" + socket.inet_aton(address).hex(":")


def pin_neighbors(inside, device, address):
    """Gives a device its MAC address, and permanent ARP entries. An entry would otherwise expire at a random time, after which a
    connection to a silent machine fails differently."""
    commands = [f"link set {device} address {mac_of(address)}",
                *(f"neighbor replace {other} lladdr {mac_of(other)} dev {device} nud permanent" for other in ADDRESSES if other != address)]
    subprocess.run([*inside, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class Machine:
    """A machine with a daemon and applications. It is switched off until boot()."""

    def __init__(self, deployment, name, number, roles, settings):
        self.deployment, self.name, self.number = deployment, name, number
        self.address = ADDRESSES[number - 1]
        self.node = deployment.cluster.add(name, NODE_PORT, roles, settings, host=self.address)
        self.runtime_directory = None
        self.netns = None
        self.applications = {}  # by port

    def run(self, command, *arguments):
        """Runs a command of hivemind, which must succeed."""
        run_ok(self.node, command, *arguments)

    # ---- the machine ----

    def boot(self):
        """Starts the daemon with a new boot ID, on a machine that knows no connection. The network is down until connect()."""
        if self.netns:
            self.netns.delete()
        self.netns = namespaces.Namespace(self.deployment.net, self.number, is_plugged=False)
        pin_neighbors(self.netns.inside, "eth0", self.address)
        boot_id = uuid.uuid4()
        self.runtime_directory = self.node.dir / str(boot_id)
        self.runtime_directory.mkdir()
        (self.runtime_directory / "boot_id").write_text(f"{boot_id}\n")
        self.node.inside = [*self.netns.inside, "unshare", "--mount", "sh", "-c",
                            f'mount --bind {self.runtime_directory}/boot_id /proc/sys/kernel/random/boot_id && exec "$@"', "sh"]
        self.start_daemon()
        until(f"the daemon of {self.name} responds", lambda: self.node.poll("status").stdout, SETUP_TIMEOUT_S)

    def connect(self):
        self.netns.plug()

    def pause(self):
        with self.deployment.clients.between_requests():
            self.netns.unplug()
            self.node.signal(signal.SIGSTOP)

    def resume(self):
        self.netns.plug()
        self.node.signal(signal.SIGCONT)

    def power_off(self):
        self.pause()
        self.node.kill()
        for port in list(self.applications):
            self.applications.pop(port).stop()

    def shut_down(self):
        """Does what the systemd unit does when the machine shuts down."""
        (self.runtime_directory / "machine-ends").mkdir()
        self.run("drain", "--timeout", "2s")
        self.stop_application()
        assert self.node.stop() == 0
        self.netns.unplug()

    def drop_packets(self, incoming, outgoing):
        """Adds a firewall. The arguments are matches of nftables."""
        rules = (f"table inet firewall {{ chain incoming {{ type filter hook input priority 0; {incoming} drop; }}; "
                 f"chain outgoing {{ type filter hook output priority 0; {outgoing} drop; }}; }}")
        with self.deployment.clients.between_requests():
            subprocess.run([*self.netns.inside, "nft", rules], check=True)

    # ---- the daemon ----

    def start_daemon(self):
        return self.node.start({"RUNTIME_DIRECTORY": str(self.runtime_directory)})

    def upgrade_daemon(self):
        """Restarts the daemon with the build under test."""
        assert self.node.stop() == 0
        self.node.program = HIVEMIND
        until(f"{self.name} is healthy", self.start_daemon().is_healthy)

    # ---- the applications ----

    def listen(self, port):
        """Returns a socket in the machine's namespace. Only a temporary thread enters that namespace."""
        def create_socket():
            with open(f"/proc/{self.netns.holder.pid}/ns/net", "rb") as namespace:
                assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0
            return socket.create_server(("", port))

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            return pool.submit(create_socket).result()

    def start_application(self, port=APPLICATION_PORT, is_slow=False):
        self.applications[port] = Application(self.name, self.listen(port), is_slow)
        return self.applications[port]

    def stop_application(self, port=APPLICATION_PORT):
        with self.deployment.clients.between_requests():
            self.applications.pop(port).stop()

    def set_mode(self, mode):
        self.applications[APPLICATION_PORT].mode = mode

    def announce(self, port=APPLICATION_PORT):
        """The tag is v1 on the first host, and v2 on the second host."""
        version = self.deployment.hosts.index(self) + 1
        self.run("announce", SERVICE, port, "--check", "/health", "--sticky", "--tag", f"v{version}", "--wait-healthy")


class Deployment:
    """The machines, the clients and the webhook. `control_settings` has further keys of the section `control`. The daemons start as
    `program`. nginx and the alert command are always from the build under test."""

    def __init__(self, control_settings, program):
        subprocess.run(["mount", "-t", "tmpfs", "none", "/run"], check=True)
        tempfile.tempdir = "/run"  # a busy disk must not delay the Raft log
        self.cluster = Cluster(program)
        self.net = namespaces.Net(0)
        self.net.add(f"{NGINX_ADDRESS}/24")
        pin_neighbors([], self.net.bridge, NGINX_ADDRESS)
        join = f"join: ['{CONTROL_ADDRESS}:{NODE_PORT}']\n"
        self.control = Machine(self, "c1", 1, "control", f"control: {{bootstrap: true, {control_settings}}}\n")
        self.dns = Machine(self, "d1", 2, "dns", f"{join}dns: {{listen: ['{DNS_ADDRESS}:53'], zones: [{{name: corp.internal}}]}}\n")
        self.hosts = self.h1, self.h2 = Machine(self, "h1", 3, "host", join), Machine(self, "h2", 4, "host", join)
        self.machines = self.control, self.dns, *self.hosts
        self.clients = Clients((DNS_ADDRESS, 53), {host.address: host.name for host in self.hosts})
        self.nginx = self.alert_command = self.first_application = self.started_at = None
        self.alerts = []

    # ---- the setup ----

    def start_nodes(self):
        for machine in self.machines:
            machine.boot()
            machine.connect()
        self.start_nginx()
        for machine in self.machines:
            until(f"{machine.name} is healthy", machine.node.is_healthy, SETUP_TIMEOUT_S)
        until("nginx has joined", lambda: "nginx" in self.control.node.members(), SETUP_TIMEOUT_S)

    def start_nginx(self):
        directory, log = self.cluster.dir / "nginx", self.cluster.dir / "nginx.log"
        (directory / "state").mkdir(parents=True)
        install_files(directory, HTTP_PORT, 443)
        # The default timeout would end the slow requests at a time that depends on the duration of the setup.
        (directory / "hivemind.d").mkdir(exist_ok=True)
        (directory / "hivemind.d" / "timeout.conf").write_text("proxy_read_timeout 1h;\n")
        (directory / "conf").write_text(NGINX_CONFIG % {
            "load_stream": load_stream_directive(), "modules": BUILD / "nginx", "dir": directory, "log": log, "key": self.cluster.key,
            "token": self.cluster.nginx_token, "join": CONTROL_ADDRESS, "address": NGINX_ADDRESS, "service": SERVICE,
            "tcp_port": TCP_PORT, "close_failing_port": CLOSE_FAILING_PORT})
        self.nginx = subprocess.Popen(nginx_command(log, "-c", directory / "conf"))

    def deploy(self, instances):
        """Declares the site, and starts 0, 1 or 2 instances. The long connections and the sticky session lead to h1."""
        until("the site is declared", lambda: site_file.try_apply(self.control.node, site_file.site(SITE, SERVICE)).returncode == 0,
              SETUP_TIMEOUT_S)
        if instances >= 1:
            self.first_application = self.h1.start_application(is_slow=True)
            self.h1.announce()
            until("the site works", lambda: fetch("GET", "/").is_success(), SETUP_TIMEOUT_S)
            self.clients.open_connections(self.first_application)
        if instances == 2:
            self.h2.start_application()
            self.h2.announce()

    def start_alerts(self):
        """Runs the command of docs/how-to/alerts.md."""
        webhook = http.server.HTTPServer((NGINX_ADDRESS, 0), Webhook)
        webhook.received = self.alerts
        threading.Thread(target=webhook.serve_forever, args=[None], daemon=True).start()
        script = ("curl --silent --show-error --fail --max-time 5 --header 'Content-Type: application/json' --data-binary @- "
                  f"http://{NGINX_ADDRESS}:{webhook.server_port}/")
        with (self.cluster.dir / "alerts.log").open("w") as log:
            self.alert_command = subprocess.Popen(
                [*self.dns.netns.inside, HIVEMIND, "events", "--follow", "--state", self.dns.node.dir / "alerts", "--kind", ALERT_KINDS,
                 "--retry", "1h", "--exec", script, "--socket", self.dns.node.socket], env=ENVIRONMENT, stdout=log, stderr=log)

    # ---- the situation ----

    def start_clock(self):
        self.clients.longest_stall_s = 0
        self.started_at = time.monotonic()

    def wait_until(self, second):
        """Lets the clients run until this second of the situation."""
        time.sleep(max(0, self.started_at + second - time.monotonic()))
        check_delay(time.monotonic() - self.started_at - second, f"the step at {second} s")

    def finish_slow_requests(self):
        if self.first_application:
            self.first_application.finish_slow_requests()

    def reload_nginx(self):
        self.nginx.send_signal(signal.SIGHUP)

    def require_broken_link(self, host):
        """nginx notices a broken link only to a member that it observes. The random node IDs decide this, nine times in ten."""
        status = hivemind("status", "--format", "json", "--socket", self.cluster.dir / "nginx" / "socket")
        if host.address not in json.loads(status.stdout)["details"].get("members.unreachable", ""):
            raise InvalidTrial(f"nginx is not an observer of {host.name}")

    # ---- the result ----

    def describe_alerts(self):
        assert self.alert_command.poll() is None, "the alert command has exited"
        kinds = collections.Counter(alert["problem"]["kind"] if alert["kind"] == "problem_started" else alert["kind"]
                                    for alert in self.alerts if alert["kind"] in ("problem_started", "service_errors"))
        return ", ".join(f"{count} {kind}" for kind, count in sorted(kinds.items())) or "0"

    def finish(self, with_times):
        """Returns {column: cell}."""
        for alert in self.alerts:
            print(f"alert at {alert['time']}: {alert['summary']}")
        crashes = find_crashes((self.cluster.dir / "nginx.log").read_text())
        assert not crashes, crashes
        check_delay(self.clients.longest_stall_s, "a request")
        return {"Alerts": self.describe_alerts(), **self.clients.finish(self.started_at, with_times)}

    def print_logs(self):
        for log in sorted(self.cluster.dir.glob("*.log")):
            print(f"---- {log.stem}\n{log.read_text()}")
