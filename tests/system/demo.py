"""Runs a complete cluster on loopback, from conf.examples/demo: three control nodes, two DNS servers, nginx with the
module, and hosts with real HTTP servers. Without --once, prints commands to try and runs until Ctrl-C. With --once,
injects the failures itself, prints the duration of each step, and fails if a step fails. Every wait polls for a
condition, with a deadline."""

import argparse
import http.client
import http.server
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time

from nginx_program import NGINX, find_crashes
from paths import ROOT

EXAMPLES = ROOT / "conf.examples" / "demo"
EXAMPLE_NET = "127.77.0."
EXAMPLE_DIR = "/tmp/hivemind-demo"
CONTROLS = ["control-1", "control-2", "control-3"]
SERVERS = ["dns-1", "dns-2"]
HOSTS = {"web-1": 31, "web-2": 32, "web-3": 33}
DEADLINE_S = 30
SANITIZERS = {"ASAN_OPTIONS": "detect_leaks=0"}


class Failed(Exception):
    """A step of the demo did not come true."""


def until(what, check, seconds=DEADLINE_S):
    """Asks until it is true; returns what it gave and the seconds that it took."""
    start = time.monotonic()
    while True:
        try:
            result = check()
        except (OSError, http.client.HTTPException) as error:
            result, why = None, error
        else:
            why = result
        took = time.monotonic() - start
        if result:
            return result, took
        if took > seconds:
            raise Failed(f"timed out after {seconds} s waiting for: {what} (last result: {why})")
        time.sleep(0.002)


# ---- what a user would ask with dig and curl ----

def dns_query(server, name, port=5353, qtype=1, timeout=1.0):
    """Addresses of an A answer; None when there is no answer or an error code."""
    number = random.randrange(65536)
    labels = b"".join(bytes([len(part)]) + part.encode() for part in name.split("."))
    query = struct.pack("!6H", number, 0, 1, 0, 0, 0) + labels + b"\0" + struct.pack("!2H", qtype, 1)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.settimeout(timeout)
        sock.connect((server, port))
        sock.send(query)
        reply = sock.recv(4096)
    if reply[:2] != query[:2] or reply[3] & 15:
        return None
    count, at = struct.unpack("!H", reply[6:8])[0], len(query)
    found = set()
    for _ in range(count):
        while reply[at] and reply[at] < 192:
            at += 1 + reply[at]
        at += 2 if reply[at] else 1
        kind, _, _, size = struct.unpack("!HHIH", reply[at:at + 10])
        if kind == 1:
            found.add(socket.inet_ntoa(reply[at + 10:at + 10 + size]))
        at += 10 + size
    return found


def http_get(address, path="/", host=None, timeout=2.0):
    """Status and body."""
    connection = http.client.HTTPConnection(address, 8080, timeout=timeout)
    try:
        connection.request("GET", path, headers={"Host": host} if host else {})
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


class Backend(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True  # else head and body wait 40 ms for each other

    def do_GET(self):
        body = f"{self.server.name}\n".encode()
        self.send_response(next(self.server.statuses))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


class BackendServer(http.server.ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = 64

    def handle_error(self, request, client_address):
        """A health check closes its connection after the status line, which is no error."""
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)


# ---- the cluster ----

class Cluster:
    """The processes of the demo. Addresses and paths of the examples are moved to free ones."""

    def __init__(self, build):
        self.build = pathlib.Path(build).resolve()
        self.binary = self.build / "bin" / "hivemind"
        self.module = self.build / "nginx" / "ngx_hivemind.so"
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="hivemind-demo-"))
        self.dir.chmod(0o755)
        self.net = self.free_net()
        self.processes = {}
        self.backends = {}
        self.nginx = None
        for example in EXAMPLES.iterdir():
            text = example.read_text().replace(EXAMPLE_NET, self.net)
            text = text.replace(EXAMPLE_DIR, str(self.dir))
            text = text.replace("modules/ngx_hivemind.so", str(self.module))
            (self.dir / example.name).write_text(text)
        self.hivemind("keygen", "--cluster", self.dir)

    @staticmethod
    def free_net():
        """A loopback network that no other demo uses now: its first address can be bound."""
        for third in random.sample(range(1, 255), 100):
            net = f"127.77.{third}."
            try:
                with socket.socket() as probe:
                    probe.bind((net + "1", 9610))
                return net
            except OSError:
                continue
        raise Failed("no free loopback network under 127.77.0.0/16")

    def hivemind(self, *arguments, check=True, timeout=20):
        done = subprocess.run([self.binary, *map(str, arguments)], capture_output=True, text=True,
                              timeout=timeout, env={**os.environ, **SANITIZERS})
        if check and done.returncode:
            raise Failed(f"hivemind {' '.join(map(str, arguments))}: exit {done.returncode}: "
                         f"{done.stderr.strip()}")
        return done

    def cli(self, node, *arguments, check=True):
        return self.hivemind(*arguments, "--socket", self.dir / f"{node}.sock", check=check)

    def start(self, node):
        with open(self.dir / f"{node}.log", "a", encoding="utf-8") as log:
            self.processes[node] = subprocess.Popen(
                [self.binary, "run", "-c", self.dir / f"{node}.yaml"], stdout=log, stderr=log,
                stdin=subprocess.DEVNULL,
                env={**os.environ, **SANITIZERS, "HIVEMIND_MODULES": str(self.build / "modules")})

    def start_backend(self, host, port=8080, statuses=(200,)):
        server = BackendServer((self.net + str(HOSTS[host]), port), Backend)
        server.name, server.statuses = host, itertools.cycle(statuses)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.backends[host, port] = server

    def kill(self, node, number=signal.SIGKILL):
        process = self.processes.pop(node)
        process.send_signal(number)
        return process.wait(timeout=DEADLINE_S)

    def start_nginx(self):
        if not NGINX or not self.module.exists():
            return
        log = open(self.dir / "nginx.out", "a", encoding="utf-8")
        command = [NGINX, "-c", str(self.dir / "nginx.conf"), "-p", str(self.dir),
                   "-g", "daemon off;"]
        self.nginx = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def check_nginx_log(self):
        if self.nginx and (crashes := find_crashes((self.dir / "nginx.log").read_text(encoding="utf-8", errors="replace"))):
            raise Failed(f"an nginx process has crashed: {crashes[0]}")

    def stop(self):
        if self.nginx:
            self.nginx.send_signal(signal.SIGQUIT)
        for process in self.processes.values():
            process.terminate()
        for process in [*self.processes.values(), *([self.nginx] if self.nginx else [])]:
            try:
                process.wait(timeout=10)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        for server in self.backends.values():
            server.shutdown()
            server.server_close()
        shutil.rmtree(self.dir, ignore_errors=True)

    # What is served, as a client sees it.

    def dns(self, server, name="web.demo.test"):
        return dns_query(self.net + ("11" if server == "dns-1" else "12"), name)

    def routed(self, path="/app/", host=None, requests=8):
        """The names of the backends that nginx chose for some requests."""
        found = set()
        for _ in range(requests):
            status, body = http_get(self.net + "21", path, host)
            if status != 200:
                return set()
            found.add(body.strip())
        return found

    def can_nginx_serve(self):
        """Reads nginx's routing table, without a request to a backend."""
        status, body = http_get(self.net + "21", "/hivemind")
        return status == 200 and any(route["name"] == "web" and route["passing"] for route in json.loads(body)["services"])

    def addresses(self, *hosts):
        return {self.net + str(HOSTS[host]) for host in hosts}

    def members(self, node="control-1"):
        reply = self.cli(node, "members", "--all", "--format", "json", check=False)
        return json.loads(reply.stdout)["members"] if reply.returncode == 0 else []

    def names(self, node="control-1"):
        return {member["name"] for member in self.members(node)}

    def leader(self):
        for node in CONTROLS:
            if node not in self.processes:
                continue
            for member in self.members(node):
                if "leader" in member["state"]:
                    return member["name"]
        return None

    def voters(self):
        return sum("voter" in member["state"] for member in self.members())


class Story:
    """Prints the steps as they go, and the table of times at the end."""

    def __init__(self):
        self.rows = []

    def step(self, text):
        print(f"-- {text}", flush=True)

    def took(self, what, seconds):
        self.rows.append((what, seconds))
        print(f"   {what}: {seconds * 1000:.0f} ms", flush=True)

    def fact(self, what):
        print(f"   {what}", flush=True)

    def table(self):
        width = max(len(what) for what, _ in self.rows)
        print(f"\n{'step':<{width}}  seconds")
        for what, seconds in self.rows:
            print(f"{what:<{width}}  {seconds:7.3f}")


def wait_served(cluster, story, what, hosts, has_nginx):
    """All DNS servers answer with exactly these hosts, nginx routes to exactly them."""
    wanted = cluster.addresses(*hosts)
    start = time.monotonic()
    for server in SERVERS:
        if server in cluster.processes:
            until(f"{server} answers {wanted}", lambda s=server: cluster.dns(s) == wanted)
            story.took(f"{what}: {server}", time.monotonic() - start)
    if has_nginx:
        until(f"nginx routes to {set(hosts)}", lambda: cluster.routed() == set(hosts))
        story.took(f"{what}: nginx", time.monotonic() - start)


def bring_up(cluster, story):
    story.step("starting three control nodes, two DNS servers, nginx, two hosts")
    start = time.monotonic()
    for node in CONTROLS + SERVERS:
        cluster.start(node)
    for host in ("web-1", "web-2"):
        cluster.start_backend(host)
        cluster.start(host)
    cluster.start_nginx()
    has_nginx = cluster.nginx is not None
    if not has_nginx:
        story.fact("skipping nginx: the module is not built, or nginx is not installed")
    until("three voters", lambda: cluster.voters() == 3)
    story.took("three voters ready", time.monotonic() - start)
    if has_nginx:
        until("the node in nginx is ready", lambda: cluster.cli("proxy-1", "status", check=False).returncode == 0)
        # A request that arrives earlier would fail, and count as an error of the service.
        until("nginx knows a healthy instance", cluster.can_nginx_serve)
    wait_served(cluster, story, "first response", ["web-1", "web-2"], has_nginx)
    if has_nginx:
        until("the virtual host is routed",
              lambda: cluster.routed("/", "shop.demo.test") == {"web-1", "web-2"})
        until("the virtual host resolves to nginx",
              lambda: cluster.dns("dns-1", "shop.demo.test") == {cluster.net + "21"})
    return has_nginx


def a_host_comes_and_dies(cluster, story, has_nginx):
    story.step("adding host web-3")
    cluster.start_backend("web-3")
    cluster.start("web-3")
    wait_served(cluster, story, "new host in service", ["web-1", "web-2", "web-3"], has_nginx)
    story.step("killing host web-3 (SIGKILL)")
    cluster.kill("web-3")
    wait_served(cluster, story, "failed host removed", ["web-1", "web-2"], has_nginx)
    until("web-3 is removed", lambda: "web-3" not in cluster.names())


def announce(cluster, service, port, *options, check=True):
    return cluster.cli("web-1", "announce", service, port, *options, check=check)


def show_command(cluster, story, *arguments):
    """Runs a command on a control node, prints the command and its output, and returns the output."""
    output = cluster.cli("control-1", *arguments).stdout
    for line in [f"$ hivemind {' '.join(arguments)}", *output.splitlines()]:
        story.fact(line)
    return output


def count_cart_errors(cluster, story, requests):
    errors = sum(http_get(cluster.net + "21", "/", "cart.demo.test")[0] != 200 for _ in range(requests))
    story.fact(f"{errors} of {requests} requests failed")
    return errors


def roll_back_a_canary(cluster, story):
    story.step("deploying a canary of the service cart that fails every second request")
    start = time.monotonic()
    cluster.start_backend("web-1", 8082, (200, 500))
    for tag, port in ("v1", 8080), ("v2", 8082):
        announce(cluster, "cart", port, "--vhost", "cart.demo.test", "--tag", tag)
    until("the control node has both versions", lambda: ":8082" in cluster.cli("control-1", "services").stdout)
    show_command(cluster, story, "split", "cart", "v1=75", "v2=25")
    count_cart_errors(cluster, story, 240)
    if "failing: v2" not in show_command(cluster, story, "traffic", "cart"):
        raise Failed("the figures do not show that v2 fails")
    story.step("rolling back")
    show_command(cluster, story, "split", "cart", "v1=100", "v2=0")
    if count_cart_errors(cluster, story, 100):
        raise Failed("requests failed after the rollback")
    story.took("canary deployed, found failing and rolled back", time.monotonic() - start)


def pause_a_service(cluster, story):
    story.step("pausing the service cart for maintenance")
    show_command(cluster, story, "pause", "cart", "--message", "Restocking")
    status, page = http_get(cluster.net + "21", "/", "cart.demo.test")
    if status != 503 or "Restocking" not in page:
        raise Failed("the paused service does not show the maintenance page")
    story.fact("clients get status 503 with the message")
    show_command(cluster, story, "resume", "cart")
    if count_cart_errors(cluster, story, 10):
        raise Failed("requests failed after the pause")


def the_leader_dies(cluster, story):
    story.step("killing the leader (SIGKILL)")
    done = announce(cluster, "before", 7001)
    story.fact(done.stdout.strip())
    leader = cluster.leader()
    cluster.kill(leader)
    start = time.monotonic()
    announce(cluster, "after", 7002)
    story.took("leader failover, until the next commit", time.monotonic() - start)
    alive = next(node for node in CONTROLS if node in cluster.processes)
    events = cluster.cli(alive, "events", "--format", "json").stdout
    for service in ("before", "after"):
        until(f"{service} is served", lambda s=service: cluster.dns("dns-1", f"{s}.demo.test"))
    if "web-3" not in events:
        raise Failed("the log lost the events of web-3")
    cluster.start(leader)
    until("the former leader rejoins", lambda: len(cluster.names(leader) & set(CONTROLS)) == 3)


def without_quorum(cluster, story, has_nginx):
    story.step("killing two of three control nodes: quorum is lost")
    leader = cluster.leader()
    stopped = [leader, next(node for node in CONTROLS if node != leader)]
    for node in stopped:
        cluster.kill(node)
    alive = next(node for node in CONTROLS if node in cluster.processes)
    until("the remaining control node reports no quorum", lambda: cluster.cli(alive, "status", check=False).returncode == 5)
    story.fact(cluster.cli(alive, "status", check=False).stdout.splitlines()[0])
    before = cluster.names(alive)
    cluster.start("web-3")
    cluster.kill("web-2")
    start = time.monotonic()
    done = announce(cluster, "frozen", 7003, "--timeout", "1s", check=False)
    story.fact((done.stdout + done.stderr).strip())
    if done.returncode != 5:
        raise Failed(f"announce without quorum exits {done.returncode}, not 5")
    for server in SERVERS:
        until(f"{server} serves the change",
              lambda s=server: cluster.dns(s, "frozen.demo.test") == cluster.addresses("web-1"))
    story.took("service change reaches DNS without quorum", time.monotonic() - start)
    if cluster.dns("dns-1") != cluster.addresses("web-1", "web-2"):
        raise Failed(f"without quorum an answer changed: {cluster.dns('dns-1')}")
    if has_nginx and not cluster.routed():
        raise Failed("nginx stopped routing without quorum")
    if cluster.names(alive) != before:
        raise Failed("without quorum the members changed")
    story.step("restarting the control nodes: the cluster recovers")
    start = time.monotonic()
    for node in stopped:
        cluster.start(node)
    until("web-3 has joined", lambda: "web-3" in cluster.names())
    until("web-2 is removed", lambda: "web-2" not in cluster.names())
    cluster.start("web-2")
    wait_served(cluster, story, "recovered", ["web-1", "web-2", "web-3"], has_nginx)
    story.took("recovered with all hosts", time.monotonic() - start)


class Watcher(threading.Thread):
    """Asks all the time, and remembers an empty or wrong answer. A server that is restarting may be
    silent; it may not lie."""

    def __init__(self, cluster, has_nginx):
        super().__init__(daemon=True)
        self.cluster, self.has_nginx = cluster, has_nginx
        self.finished = threading.Event()
        self.requests = 0
        self.bad = []

    def poll_servers(self):
        for server in SERVERS:
            try:
                found = self.cluster.dns(server)
            except OSError:
                continue
            self.requests += 1
            if found is not None and not found:
                self.bad.append(f"{server} answered without an address")
        if self.has_nginx:
            status, _ = http_get(self.cluster.net + "21", "/app/")
            self.requests += 1
            if status != 200:
                self.bad.append(f"nginx answered {status}")

    def run(self):
        while not self.finished.wait(0.005):
            try:
                self.poll_servers()
            except (OSError, http.client.HTTPException) as error:
                self.bad.append(f"nginx: {error}")


def rolling_restart(cluster, story, has_nginx):
    story.step("rolling restart of all nodes under continuous requests")
    watcher = Watcher(cluster, has_nginx)
    watcher.start()
    start = time.monotonic()
    for node in CONTROLS + SERVERS + list(HOSTS):
        status = cluster.kill(node, signal.SIGTERM)
        if status:
            raise Failed(f"{node} ended with {status} on SIGTERM")
        cluster.start(node)
        until(f"{node} is ready", lambda n=node: cluster.cli(n, "status", check=False).returncode
              == 0)
    if has_nginx:
        cluster.nginx.send_signal(signal.SIGHUP)
    wait_served(cluster, story, "after the restarts", list(HOSTS), has_nginx)
    watcher.finished.set()
    watcher.join()
    story.took("rolling restart of all nodes", time.monotonic() - start)
    story.fact(f"{watcher.requests} responses checked, {len(watcher.bad)} incorrect")
    if watcher.bad:
        raise Failed(f"during the restart: {watcher.bad[:5]}")


def say_what_to_try(cluster, has_nginx):
    net, binary = cluster.net, os.path.relpath(cluster.binary)

    def query(server, name, kind=""):
        """The command that asks a DNS server: dig, where it is installed."""
        if shutil.which("dig"):
            return f"dig +short @{net}{server} -p 5353 {name} {kind}".rstrip()
        return f"{binary} dns query --socket {cluster.dir}/dns-{server - 10}.sock {name} {kind}".rstrip()

    print(f"""
The cluster is up. Try these commands in another terminal:

  {query(11, "web.demo.test")}
  {query(12, "_web._tcp.demo.test", "SRV")}
  export HIVEMIND_SOCKET={cluster.dir}/web-1.sock
  {binary} members --all
  {binary} services
  {binary} announce api 8080 --vhost api.demo.test
  {query(11, "api.demo.test")}""")
    if has_nginx:
        print(f"  curl -H 'Host: api.demo.test' http://{net}21:8080/")
    print(f"  {binary} withdraw api\n")
    if has_nginx:
        control = f"--socket {cluster.dir}/control-1.sock"
        print(f"""  {binary} split cart v1=75 v2=25 {control}    # the failing canary again
  curl -s -H 'Host: cart.demo.test' 'http://{net}21:8080/[1-300]' >/dev/null
  {binary} traffic cart {control}

  {binary} password alice    # put its digest into the next command
  echo 'sites: [{{name: cart.demo.test, service: cart, allow: any, login: {{users: {{alice: DIGEST}}}}}}]' | {binary} site apply - {control}
  curl -u alice -H 'Host: cart.demo.test' http://{net}21:8080/
""")
    for node, process in sorted(cluster.processes.items(), reverse=True):
        if node.startswith("web") or node.startswith("control"):
            print(f"  kill -9 {process.pid}    # {node}{', which serves the web UI' if node == 'control-1' else ''}")
    print(f"""
Web UI: http://{net}1:8610/
From another machine, run `ssh -L 8610:{net}1:8610 {socket.gethostname()}` and open http://127.0.0.1:8610/

Logs are in {cluster.dir}. Press Ctrl-C to stop the demo.""", flush=True)


def play(cluster, story):
    has_nginx = bring_up(cluster, story)
    a_host_comes_and_dies(cluster, story, has_nginx)
    if has_nginx:
        roll_back_a_canary(cluster, story)
        pause_a_service(cluster, story)
    the_leader_dies(cluster, story)
    without_quorum(cluster, story, has_nginx)
    rolling_restart(cluster, story, has_nginx)
    story.table()


def show_logs(cluster):
    for log in sorted(cluster.dir.glob("*.log")):
        lines = log.read_text(errors="replace").splitlines()[-12:]
        print(f"\n{log.name}:\n  " + "\n  ".join(lines), file=sys.stderr)


def main():
    parser = argparse.ArgumentParser(prog="demo", description="Runs a complete cluster on loopback addresses until you press Ctrl-C.")
    parser.add_argument("build", help="build directory that contains bin, modules and nginx")
    parser.add_argument("--once", action="store_true", help="run the failure scenarios, then exit")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    story = Story()
    cluster = Cluster(options.build)
    try:
        if options.once:
            play(cluster, story)
            cluster.check_nginx_log()
            print("\ndemo: all steps passed")
            return 0
        has_nginx = bring_up(cluster, story)
        if has_nginx:
            roll_back_a_canary(cluster, story)
        say_what_to_try(cluster, has_nginx)
        signal.pause()
    except KeyboardInterrupt:
        print("\nstopping")
        return 0
    except Failed as failed:
        show_logs(cluster)
        print(f"\ndemo: FAILED: {failed}", file=sys.stderr)
        return 1
    finally:
        cluster.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
