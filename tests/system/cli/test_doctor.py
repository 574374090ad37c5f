"""Tests `hivemind doctor` on machines in network namespaces. A healthy machine has no findings. Each injected fault
must be reported by the expected check, and running the printed fix must clear the finding. Programs that would modify
this machine or connect to another machine are replaced by fakes."""

import contextlib
import fcntl
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys

import pytest

import namespaces
from cluster import BUILD, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, shared_keys, until, write_token
from paths import CLOCK_LIBRARY

pytestmark = [pytest.mark.plain, pytest.mark.namespaces("net", "pid"), pytest.mark.needs("nginx_module")]

USER, UID = "daemon", 1
STRANGER = 65534
ZONE = "home.arpa"
PORT = 9610
ROUNDS_MAX = 5  # of findings that follow from others
NGINX_MODULES = "/usr/lib/nginx/modules"

# A resolver that knows no name: NXDOMAIN.
NO_NAME = """import socket, sys
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
    server.bind((sys.argv[1], 53))
    while True:
        query, client = server.recvfrom(4096)
        server.sendto(query[:2] + b"\\x81\\x83" + query[4:6] + bytes(6) + query[12:query.index(b"\\0", 12) + 5], client)
"""

# A resolver that forwards all questions to the second address, and drops the answers of type A.
NO_ADDRESS = """import socket, sys
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as onward:
    server.bind((sys.argv[1], 53))
    print(flush=True)
    while True:
        query, client = server.recvfrom(4096)
        question = query[12:query.index(b"\\0", 12) + 5]
        onward.sendto(query, (sys.argv[2], 53))
        reply = onward.recv(4096)
        server.sendto(reply[:6] + bytes(6) + question if question[-4:-2] == b"\\0\\1" else reply, client)
"""

# Stand-ins, by name. $MACHINE is the directory of the machine on which they are run.
STAND_INS = {
    "hivemind": f'exec {BUILD}/bin/hivemind "$@"',
    # scp root@ADDRESS:/etc/hivemind/cluster.key FILE
    "scp": 'host=${1#root@}; exec cp "$MACHINE/../${host%%:*}/key" "$2"',
    "chronyc": 'echo 0 > "$MACHINE/clock"',
    "ufw": 'cat "$MACHINE/ufw" 2>/dev/null',
    "systemctl": """
case "$1 $2" in
"start hivemind") cd /; nohup hivemind run -c "$MACHINE/node.yaml" >> "$MACHINE/log" 2>&1 & ;;
*) echo "systemctl $*: not here" >&2; exit 1 ;;
esac""",
    "service": """
case "$1 $2" in
"dnsmasq.service restart")
    kill $(cat "$MACHINE/dnsmasq.pid"); tail --pid=$(cat "$MACHINE/dnsmasq.pid") -f /dev/null
    exec "$MACHINE/dnsmasq" ;;
"nginx start") exec nginx ;;
"nginx restart") kill "$(cat /run/nginx.pid)"; while [ -e /run/nginx.pid ]; do sleep 0.02; done; exec nginx ;;
*) echo "service $*: not here" >&2; exit 1 ;;
esac""",
    "dpkg-query": "printf installed",
    "apt-get": f"""
case "$*" in
*libnginx-mod-http-hivemind) cp --remove-destination {BUILD}/nginx/ngx_hivemind.so {NGINX_MODULES} ;;
*) exec /usr/bin/apt-get "$@" ;;
esac""",
}
# What the fixes may change is a copy of this test's own.
PRIVATE = ["/etc", "/run", "/var/cache/apt", "/var/log/nginx", "/var/lib/nginx", NGINX_MODULES]


class Machine:
    """A node of its own user, with its files in one directory that is called as its address."""

    def __init__(self, world, netns, name, roles, text=""):
        self.world, self.netns, self.name = world, netns, name
        self.dir = world.dir / netns.address
        self.dir.mkdir()
        os.chown(self.dir, UID, UID)
        self.file, self.key, self.data = (self.dir / n for n in ("node.yaml", "key", "disk/its data"))
        for secret in world.key, world.dir / "root.key":
            os.chown(shutil.copy(secret, self.dir), UID, UID)
        token = write_token(self.dir / "token", self.dir / "root.key", "--name", name, "--roles", "host,dns")
        os.chown(token, UID, UID)
        self.file.with_suffix(".d").mkdir()
        (self.file.with_suffix(".d") / "credentials.yaml").write_text(
            f"control: {{root_key: {self.dir}/root.key}}\n" if "control" in roles else f"token_file: {token}\n")
        self.file.write_text(
            f"key_file: {self.key}\nname: {name}\nroles: [{roles}]\nuser: {USER}\n"
            f"join: [10.9.0.1, 10.9.0.2, 10.9.0.3]\ndata_dir: {self.data}\n"
            f"socket: {self.dir}/socket\n{text}")
        self.env = {"PATH": f"{world.dir}/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C",
                    "MACHINE": str(self.dir), "HIVEMIND_SOCKET": str(self.dir / "socket"),
                    "HIVEMIND_MODULES": str(BUILD / "modules")}

    def run(self, script, stdin=subprocess.DEVNULL, **how):
        """Begins a script there; it ends with the test."""
        with open(self.dir / "log", "ab") as log:
            process = subprocess.Popen(
                [*self.netns.inside, "sh", "-c", script], env=self.env, stdout=log, stderr=log,
                stdin=stdin, start_new_session=True, **how)
        self.world.started.append(process)
        return process

    def start(self, program="hivemind"):
        self.run(f"exec {program} run -c {self.file}")
        return self

    def cli(self, *arguments):
        for process in self.world.started:
            process.poll()  # who waits for its end must not find a zombie
        return subprocess.run([*self.netns.inside, "hivemind", *arguments], env=self.env,
                              capture_output=True, text=True, timeout=60, check=False)

    def is_healthy(self):
        return self.cli("status").returncode == 0

    def doctor(self):
        """What it finds, the first by each check; the code says whether that is anything."""
        done = self.cli("doctor", "-c", str(self.file), "--format", "json")
        assert done.returncode in (0, 1) and not done.stderr, done
        report = json.loads(done.stdout)
        assert done.returncode == bool(report["findings"]), report
        self.pid = report["pid"]
        return {finding["check"]: finding for finding in reversed(report["findings"])}

    def finds(self, check):
        return self.doctor().get(check)

    def finds_only(self, check, text):
        """That finding, with this text in it or in its fix, and no other."""
        def sample():
            found = self.doctor()
            return found.keys() == {check} and text in str(found) and found[check]
        try:
            return until(f"{self.name} finds only {check}: {text}", sample)
        except AssertionError:
            print(self.doctor())
            raise

    def write(self, text):
        """More lines of its configuration."""
        with self.file.open("a") as file:
            file.write(text)

    def stop(self, number=signal.SIGKILL):
        self.doctor()
        os.kill(self.pid, number)
        until("it has ended", lambda: (self.doctor(), not self.pid)[1])

    def nft(self, rule, hook="input"):
        for command in ("add table inet t", f"add chain inet t {hook} "
                        f"{{ type filter hook {hook} priority 0; }}", f"add rule inet t {hook} {rule}"):
            done = subprocess.run([*self.netns.inside, "nft", command], capture_output=True,
                                  text=True, check=False)
            assert done.returncode == 0, done.stderr


class World:
    """Three control nodes, and a machine with DNS and a service, which gets ill."""

    def __init__(self, stack):
        self.stack = stack
        cluster = stack.enter_context(Cluster())
        self.dir, self.key, self.started = cluster.dir, cluster.key, []
        self.dir.chmod(0o755)
        (self.dir / "bin").mkdir()
        for name, text in STAND_INS.items():
            file = self.dir / "bin" / name
            file.write_text(f"#!/bin/sh\n{text}\n")
            file.chmod(0o755)
        net = namespaces.Net(4)
        stack.callback(net.close)
        stack.callback(self.end)
        for path in PRIVATE:
            self.make_private(stack, path)
        pathlib.Path("/etc/resolv.conf").write_text("nameserver 10.9.0.4\noptions timeout:1\n")
        self.controls = [Machine(self, netns, f"control-{i}", "control", "control: {bootstrap: true, unresponsive_grace: 0s}\n")
                         for i, netns in enumerate(net.namespaces[:3], 1)]
        self.web = Machine(self, net.namespaces[3], "web", "host, dns",
                           f"services: [{{name: web, port: 8080}}]\n"
                           f"dns: {{zones: [{{name: {ZONE}}}]}}\n")
        self.disk = namespaces.Disk(self.web.dir / "disk", 64)
        stack.callback(self.disk.close)
        self.web.run(f"exec {sys.executable} -m http.server 8080")
        self.machines = [*self.controls, self.web]
        for machine in self.machines:
            machine.start()
        for machine in self.machines:
            until(f"{machine.name} is healthy", machine.is_healthy)
        # Until then two voters are one too few, and doctor says so.
        until("three vote", lambda: self.controls[0].cli("control", "status").stdout.count(" yes ") == 3)

    def make_private(self, stack, path):
        copy = self.dir / "system" / path[1:].replace("/", "-")
        copy.mkdir(parents=True)
        if path not in ("/run", "/var/cache/apt"):
            subprocess.run(["cp", "-a", f"{path}/.", copy], check=True)
        subprocess.run(["mount", "--bind", copy, path], check=True)
        stack.callback(subprocess.run, ["umount", "-l", path], check=False)

    def end(self):
        for process in self.started:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def mend(self, machine, finding):
        """Runs a fix as it stands, where it says."""
        on = [m for m in self.machines if finding["on"] in (m.name, m.netns.address)]
        if on and finding["fix"].startswith("hivemind doctor"):
            for other in until("the doctor there finds it, too", on[0].doctor).values():
                print(f"  on {on[0].name}, {other['check']}: {other['what']}\n    $ {other['fix']}")
                self.mend(on[0], other)
            return
        if request := re.search("paste a token.*`hivemind (token create [^`]*)`", finding["fix"]):
            with machine.run(finding["fix"], stdin=subprocess.PIPE).stdin as terminal:
                terminal.write(self.controls[0].cli(*request[1].split()).stdout.encode())
            return
        (on or [machine])[0].run(finding["fix"])

    def find_rest(self, machine):
        """What a node that starts again does not mend by itself."""
        with contextlib.suppress(AssertionError):
            until("nothing is wrong", lambda: not machine.doctor(), seconds=6)
        return machine.doctor()

    def treat(self, machine, check):
        """Until nothing is found any more; what is found first is to be `check`."""
        try:
            found = until(f"{check} is found", lambda: (found := machine.doctor()).get(check) and found)
        except AssertionError:
            print(machine.doctor())
            raise
        finding = found[check]
        assert check == "voters" or "voters" not in found, found
        print(f"  {check}: {finding['what']}\n    {finding['on'] or ''} $ {finding['fix']}", flush=True)
        self.mend(machine, finding)
        until(f"{check} is mended", lambda: machine.finds(check) != finding)
        for _ in range(ROUNDS_MAX):
            if not (rest := self.find_rest(machine)):
                break
            for finding in rest.values():
                print(f"  then {finding['check']}: {finding['what']}\n    $ {finding['fix']}")
                self.mend(machine, finding)
        until("it is healthy again", machine.is_healthy)


# ---- the faults: each makes a machine ill, and returns the check that is to find it ----

def fault_key_open(world):
    world.web.key.chmod(0o644)
    return "key-file"


def fault_key_of_root(world):
    os.chown(world.web.key, 0, 0)
    return "key-file"


def fault_data_of_root(world):
    (world.web.data / "left-by-root").touch()
    return "data-directory"


def fault_data_closed(world):
    world.web.data.chmod(0o500)
    return "data-directory"


def fault_slip(world):
    world.web.write("log_levle: debug\n")
    return "configuration"


def fault_not_reloaded(world):
    world.web.write("restart_grace: 20s\n")
    return "reload"


def fault_not_restarted(world):
    """A key that only a restart takes over; it was reloaded."""
    world.web.write("middlewares: [log]\n")
    world.web.doctor()
    os.kill(world.web.pid, signal.SIGHUP)
    return "reload"


def fault_socket_removed(world):
    (world.web.dir / "socket").unlink()
    return "process"


def fault_killed(world):
    world.web.stop()
    return "process"


def fault_old_program(world):
    program = world.dir / "old-hivemind"
    shutil.copy(BUILD / "bin" / "hivemind", program)
    world.web.stop()
    world.web.start(program)
    until("it runs", world.web.is_healthy)
    program.unlink()
    return "restart"


def fault_disk_full(world):
    """By packages that were fetched."""
    archives = world.disk.path / "apt"
    (archives / "archives" / "partial").mkdir(parents=True)
    subprocess.run(["mount", "--bind", archives, "/var/cache/apt"], check=True)
    world.stack.callback(subprocess.run, ["umount", "-l", "/var/cache/apt"], check=False)
    world.disk.fill()
    (world.disk.path / "filler").rename(archives / "archives" / "large_1_all.deb")
    return "disk-space"


def fault_disk_read_only(world):
    subprocess.run(["umount", "/var/cache/apt"], check=False)
    world.web.stop()
    subprocess.run(["mount", "-o", "remount,ro", world.disk.path], check=True)
    world.web.start()
    return "disk-access"


def fault_address(world):
    world.web.write("advertise: 10.9.0.99\n")
    world.web.stop()
    world.web.start()
    return "address"


def fault_port(world):
    world.web.stop()
    world.web.run(f"exec {sys.executable} -m http.server {PORT}")
    until("the port is taken", lambda: world.web.finds("port"))
    return "port"


def fault_dns_port(world):
    """A resolver was there first."""
    world.web.stop()
    pathlib.Path("/etc/dnsmasq.d").mkdir(exist_ok=True)
    script = world.web.dir / "dnsmasq"
    script.write_text("#!/bin/sh\nexec dnsmasq --keep-in-foreground --no-resolv --no-hosts --user=root "
                      f"--conf-file=/dev/null --conf-dir=/etc/dnsmasq.d --pid-file={script}.pid "
                      "--host-record=control.lan,10.9.0.1\n")
    script.chmod(0o755)
    world.web.run(f"exec {script}")
    until("dnsmasq runs", pathlib.Path(f"{script}.pid").exists)
    return "dns-port"


def fault_resolver(world):
    """Beside that resolver, which does not know the zone."""
    pathlib.Path("/etc/dnsmasq.d/hivemind.conf").unlink()
    world.web.run("service dnsmasq.service restart")
    return "resolver"


def fault_resolver_drops(world):
    """That resolver forwards the zone, and drops private addresses."""
    file = pathlib.Path("/etc/dnsmasq.d/hivemind.conf")
    file.write_text(re.sub(r"rebind-domain-ok=.*\n", "", file.read_text()))
    file.with_name("rebind.conf").write_text("stop-dns-rebind\n")
    world.web.run("service dnsmasq.service restart")
    return "resolver"


def fault_service_gone(world):
    done = world.web.cli("announce", "wiki", "8081")
    assert "nothing listens on port 8081" in done.stderr, done
    until("doctor says where it is to listen", lambda: "# start wiki so that it listens on 10.9.0." in
          world.web.cli("doctor").stdout)
    # One that listens may be of no use, too.
    assert world.web.cli("announce", "shop", "8080", "--check", "/nowhere").returncode == 0
    until("the check fails", lambda: "service shop: waiting for its health check to pass" in world.web.cli("doctor").stdout)
    world.web.cli("withdraw", "shop", "8080")
    world.web.cli("drain", "web")
    until("it is noted", lambda: "web is drained" in world.web.cli("doctor").stdout)
    world.web.cli("undrain", "web")
    return "services"


def fault_site_leads_nowhere(world):
    """As to a VIP that nobody has."""
    before = world.web.file.read_text()
    world.web.write("addresses: [10.9.0.77]\n")
    world.web.run(f"kill -HUP {world.web.pid}")
    world.web.cli("announce", "shop", "8080", "--vhost", f"shop.{ZONE}")
    until("doctor asks as a client does", lambda: f"shop.{ZONE} resolves to 10.9.0.77" in
          world.web.cli("doctor").stdout)
    line = world.web.file.read_text().splitlines().index("addresses: [10.9.0.77]") + 1
    output = world.web.cli("doctor", "-c", str(world.web.file)).stdout
    assert "does not have that address" in output and f"Check {world.web.file}:{line}" in output, output
    world.web.file.write_text(before)
    world.web.cli("withdraw", "shop", "8080")
    world.web.run(f"kill -HUP {world.web.pid}")
    until("it is well again", lambda: not world.web.doctor())


def fault_name_is_loopback(world):
    """/etc/hosts came from the control node."""
    with open("/etc/hosts", "a", encoding="ascii") as hosts:
        hosts.write("127.0.1.1 control.lan control\n")
    text = world.web.file.read_text()
    world.web.file.write_text(text.replace("join: [10.9.0.1, 10.9.0.2, 10.9.0.3]", "join: [control.lan]"))
    return "join-names"


def fault_udp_in(world):
    world.web.nft(f"meta l4proto {{ udp, sctp }} th dport {{ 500, {PORT} }} drop")
    return "udp"


def fault_tcp_in(world):
    world.web.nft(f"tcp dport {PORT} drop")
    return "tcp"


def fault_udp_out(world):
    """To one node; without any it would be removed, and who is too often has to wait."""
    first = world.controls[0]
    first.nft("ct state invalid drop")
    world.web.nft(f"ip daddr 10.9.0.1 udp dport {PORT} drop", "output")
    # The firewall there is not to be blamed.
    assert first.finds_only("udp", "from web")["on"] == "web"
    (first.dir / "ufw").write_text(f"Status: active\n{PORT}                       ALLOW       Anywhere\n")
    assert first.finds_only("udp", "from web")["on"] == "web"
    (first.dir / "ufw").unlink()
    return "udp"


def fault_remote_firewall(world):
    world.controls[0].nft(f"ip saddr {world.web.netns.address} tcp dport {PORT} drop")
    return "tcp"


def fault_mtu(world):
    subprocess.run(["ip", "link", "set", "dev", world.web.netns.link, "mtu", "1000"], check=True)
    return "mtu"


def fault_other_key(world):
    world.web.key.unlink()
    shutil.copy(shared_keys() / "key", world.web.key)
    os.chown(world.web.key, UID, UID)
    world.web.stop()
    world.web.start()
    return "cluster-key"


def fault_clock(world):
    clock = world.web.dir / "clock"
    clock.write_text("-120")
    world.web.stop()
    world.web.run(f"HIVEMIND_CLOCK={clock} LD_PRELOAD={CLOCK_LIBRARY} "
                  f"exec {BUILD}/bin/hivemind run -c {world.web.file}")
    return "clock"


def fault_name_taken(world):
    """What the machine had announced stays when it gets a name of its own."""
    assert world.web.cli("announce", "kept", "8080").returncode == 0
    world.web.stop()
    subprocess.run(["find", world.web.data, "-mindepth", "1", "!", "-name", "host-announcements", "-delete"], check=True)
    text = world.web.file.read_text()
    world.web.file.write_text(text.replace("name: web\n", "name: control-1\n"))
    # Only a token without a name lets the node request the name of another machine.
    write_token(world.web.dir / "token", world.dir / "root.key", "--roles", "host,dns")
    world.web.start()
    world.treat(world.web, "membership")
    until("it is served again", lambda: "kept" in world.controls[0].cli("services").stdout)
    assert world.web.cli("withdraw", "kept").returncode == 0


def fault_token_for_other_name(world):
    """The node gets its first name back, but `token_file` has the token of another machine."""
    world.web.stop()
    subprocess.run(["find", world.web.data, "-mindepth", "1", "-delete"], check=True)
    world.web.file.write_text(re.sub("(?m)^name: .*", "name: web", world.web.file.read_text()))
    write_token(world.web.dir / "token", world.dir / "root.key", "--name", "other", "--roles", "host,dns")
    world.web.start()
    return "membership"


def fault_revoked(world):
    """A node with `token_file` needs a new token and a new key."""
    assert world.controls[0].cli("revoke", "web").returncode == 0
    until("the node reports its revocation", lambda: "joining.revoked" in world.web.cli("status").stdout)
    return "membership"


def fault_voter_hangs(world):
    third = world.controls[2]
    third.doctor()
    os.kill(third.pid, signal.SIGSTOP)
    world.web.finds_only("voters", "does not participate")
    assert "unresponsive" in third.cli("doctor", "-c", str(third.file), "--timeout", "500ms").stdout
    third.nft(f"udp dport {PORT} drop")
    os.kill(third.pid, signal.SIGCONT)
    world.web.finds_only("voters", "has not been admitted")
    return "udp", third


def fault_voter_away(world):
    world.controls[2].stop()
    return "voters"


def fault_fenced(world):
    """The control plane was recovered without this node."""
    first, second, third = world.controls
    for other in first, second:
        third.netns.lose(other.netns)
    # Who still hears it does not answer one that was removed: no packets are lost there.
    until("it is removed", lambda: "control-3 " not in world.web.cli("members", "--all").stdout)
    found = third.doctor()
    assert found.keys() == {"voters"}, found
    subprocess.run(["ip", "link", "set", third.netns.link, "down"], check=True)
    third.netns.heal()
    third.finds_only("voters", "this machine is isolated")
    subprocess.run(["ip", "link", "set", third.netns.link, "up"], check=True)
    second.stop()
    third.stop()
    assert "join-names" not in first.doctor(), first.doctor()
    saved = second.data.rename(second.data.with_name("kept"))
    second.start()
    until("doctor says what became of it", lambda: "control-2 (10.9.0.2:9610) is running, but does not participate" in
          first.cli("doctor").stdout)
    assert first.doctor().keys() == {"voters"}, first.doctor()  # and names no firewall
    second.stop()
    shutil.rmtree(second.data)
    saved.rename(second.data)
    until("it goes on alone", lambda: first.cli("control", "recover", "--yes").returncode == 0)
    second.start()
    third.start()
    world.treat(third, "fencing")
    return "fencing", second


def start_nginx(world):
    """As the package sets it up."""
    enabled = pathlib.Path("/etc/nginx/modules-enabled")
    shutil.copy(BUILD / "nginx" / "ngx_hivemind.so", NGINX_MODULES)
    (enabled / "50-mod-http-hivemind.conf").write_text(f"load_module {NGINX_MODULES}/ngx_hivemind.so;\n")
    (enabled / "80-hivemind.conf").write_text(
        f"hivemind {{ key_file {world.web.key}; token_file {world.dir}/nginx.token; join 10.9.0.1 10.9.0.2; state /var/lib/nginx/hivemind; }}\n")
    world.web.run("nginx")
    until("nginx runs", pathlib.Path("/run/nginx.pid").exists)
    until("nothing is wrong with it", lambda: not world.web.doctor())


def fault_nginx_runs_old_module(world):
    start_nginx(world)
    new = shutil.copy(BUILD / "nginx" / "ngx_hivemind.so", f"{NGINX_MODULES}/new")
    os.replace(new, f"{NGINX_MODULES}/ngx_hivemind.so")
    return "nginx-restart"


def fault_nginx_lacks_connections(world):
    if not pathlib.Path("/run/nginx.pid").exists():
        start_nginx(world)
    config, log = pathlib.Path("/etc/nginx/nginx.conf"), pathlib.Path("/var/log/nginx/error.log")
    original = config.read_text()
    client = "import signal, socket; held = [(s := socket.create_connection(('127.0.0.1', 81)), s.send(b'G')) for _ in range(99)]; signal.pause()"
    for files, connections, text in (64, 500, "of 64 open files"), (500, 64, "of 64 connections"):
        config.write_text(f"include /etc/nginx/modules-enabled/*hivemind*; user www-data; pid /run/nginx.pid; worker_rlimit_nofile {files};\n"
                          f"error_log {log}; # worker_connections 9999;\nevents {{ worker_connections {connections}; }} http {{ server {{ listen 81 deferred; }} }}")
        assert world.web.run("service nginx restart").wait() == 0
        clients = world.web.run(f'exec {sys.executable} -c "{client}"')
        until(text, lambda t=text: t in str(world.web.finds("nginx-connections")))
        until("nginx reaches the limit", lambda: re.search("Too many open" if files == 64 else "not enough", log.read_text()))
        clients.kill()
        until("the connections are closed", lambda: not world.web.finds("nginx-connections"))
    assert "its limit of 64 worker_connections" in world.web.cli("doctor").stdout
    config.write_text(original)
    assert world.web.run("service nginx restart").wait() == 0
    until("nginx is healthy", lambda: not world.web.doctor())


def fault_site_closed(world):
    """The firewall of a machine keeps nginx of another one out: only that sees it."""
    if not pathlib.Path("/run/nginx.pid").exists():
        start_nginx(world)
    third = world.controls[2]
    before = third.file.read_text()
    third.file.write_text(before.replace("roles: [control]", "roles: [control, host]"))
    third.stop()
    third.start()
    third.run(f"exec {sys.executable} -m http.server 8081")
    until("it announces", lambda: third.cli("announce", "wiki", "8081", "--vhost", f"wiki.{ZONE}").returncode == 0)
    until("nothing is wrong", lambda: not world.web.doctor())
    third.nft("tcp dport 8081 ip saddr 10.9.0.4 drop")
    assert world.web.finds_only("services", "cannot connect to control-3 on port 8081")["on"] == "control-3"
    third.cli("withdraw", "wiki")
    assert third.cli("announce", "inner", "8082", "--address", "10.9.0.4").returncode == 0  # that of nginx's machine
    refused = "note: nginx-process: nginx is ignoring addresses of control-3"
    until("the address is noted", lambda: refused in world.web.cli("doctor").stdout)
    third.cli("withdraw", "inner")
    until("it is noted no more", lambda: refused not in world.web.cli("doctor").stdout)
    third.cli("announce", "nginx-sites", "8081")  # as nginx there, to which DNS leads visitors
    assert world.web.finds_only("services", "control-3 on port 8081, which serves nginx-sites")["on"] == "control-3"
    third.cli("withdraw", "nginx-sites")
    # The node of nginx is asked by its socket: the other one of that machine may be well, or not run.
    world.web.stop()
    until("only nginx is left there", lambda: "web " not in third.cli("members", "--all").stdout)
    world.web.nft("meta l4proto { tcp, udp } th dport 9611 drop")
    until("the command finds it", lambda: re.search(r"^ +hivemind doctor --socket /run/hivemind/\S+-nginx.sock  #",
                                                    third.cli("doctor").stdout, re.M))
    world.web.start()
    world.web.finds_only("nginx-process", "udp dport 9611 accept")
    subprocess.run([*world.web.netns.inside, "nft", "flush", "ruleset"], check=True)
    until("web is back", world.web.is_healthy)
    third.file.write_text(before)
    third.stop()
    third.start()
    until("it is back", third.is_healthy)


def fault_dns_closed(world):
    """Others see that clients do not reach a DNS server."""
    for protocol in "udp", "tcp":
        world.web.nft(f"{protocol} dport 53 ip saddr 10.9.0.1 drop")
        world.controls[0].finds_only("dns-zones", f"does not respond on {protocol.upper()} port 53")
        subprocess.run([*world.web.netns.inside, "nft", "flush", "ruleset"], check=True)


def fault_nginx_port_closed(world):
    """nginx starts behind a firewall that admits only the port of the daemon."""
    if not pathlib.Path("/run/nginx.pid").exists():
        start_nginx(world)
    world.web.run("nginx -s stop")
    until("nginx has stopped", lambda: not pathlib.Path("/run/nginx.pid").exists())
    world.web.nft("meta l4proto { tcp, udp } th dport 9611 drop")
    world.web.run("nginx")
    assert "udp dport 9611 accept" in world.web.finds_only("nginx-process", "tcp dport 9611 accept")["fix"]
    world.treat(world.web, "nginx-process")
    subprocess.run([*world.web.netns.inside, "nft", "flush", "ruleset"], check=True)


def fault_nginx_down(world):
    file = pathlib.Path("/etc/nginx/modules-enabled/80-hivemind.conf")
    text = file.read_text()
    other = world.web.dir / "other-key"
    shutil.copy(shared_keys() / "key", other)
    file.write_text(text.replace(str(world.web.key), str(other)))
    world.web.run("service nginx restart")
    world.web.finds_only("nginx-process", "another key than this node")
    file.write_text(text)
    with open("/var/lib/nginx/hivemind/node/lock", "rb") as lock:
        world.web.run("nginx -s stop")
        fcntl.flock(lock, fcntl.LOCK_EX)  # as that of another nginx
        until("it has ended", lambda: not pathlib.Path("/run/nginx.pid").exists())
        world.web.run("nginx")
        world.web.finds_only("nginx-process", "grep hivemind: /var/log/nginx/error.log")
    until("nothing is wrong", lambda: not world.web.doctor())
    world.web.run("nginx -s stop")
    until("it has ended", lambda: "nginx is not running" in str(world.web.doctor()))
    return "nginx-process"


def check_old_join(world):
    """A note, as the node knows others."""
    text = world.web.file.read_text()
    world.web.file.write_text(re.sub("join: .*", "join: [10.9.0.78]", text))
    until("it is noted", lambda: re.search("\nnote: join-names: .* none of the addresses in `join`", world.web.cli("doctor").stdout))
    world.web.file.write_text(text)


def fault_nginx_without_module(world):
    """The file that loads it was removed, that with its settings was not."""
    check_old_join(world)
    loads, wrong = map(pathlib.Path, ("/etc/nginx/modules-enabled/50-mod-http-hivemind.conf", "/etc/nginx/conf.d/wrong.conf"))
    loads.unlink()
    wrong.write_text("wrong;\n")
    master = pathlib.Path("/run/nginx.pid").read_text()
    world.web.run(world.web.finds("nginx-configuration")["fix"]).wait()
    assert loads.exists() and pathlib.Path("/run/nginx.pid").read_text() == master, "nginx runs on beside a second error"
    loads.unlink()
    wrong.unlink()
    return "nginx-configuration"


def fault_nginx_other_abi(world):
    module = pathlib.Path(NGINX_MODULES) / "ngx_hivemind.so"
    flags = re.search(rb"\d,\d,\d,[01]{30,}", module.read_bytes())[0]
    new = module.with_suffix(".new")  # the running nginx keeps the old one, as after an upgrade
    new.write_bytes(module.read_bytes().replace(flags, flags[:-1] + (b"1" if flags.endswith(b"0") else b"0")))
    new.replace(module)
    return "nginx-module"


FAULTS = {name[6:]: value for name, value in globals().items() if name.startswith("fault_")}


@pytest.mark.full
@pytest.mark.slow
def test_doctor_diagnoses_each_injected_fault():
    with contextlib.ExitStack() as stack:
        world = World(stack)
        for machine in world.machines:
            assert not machine.doctor(), machine.doctor()
        for machine in world.machines:  # who closes on a test of packets may seem not to get them
            assert 'frames_total{reason="malformed"} 0' in machine.cli("metrics").stdout
        for name in os.environ.get("FAULTS", " ".join(FAULTS)).split():
            print(name, flush=True)
            try:
                check = FAULTS[name](world)
                if check is None:
                    continue  # it was treated there
                machine = world.web if isinstance(check, str) else check[1]
                world.treat(machine, check if isinstance(check, str) else check[0])
            except AssertionError:
                print((world.web.dir / "log").read_text()[-3000:])
                raise


def test_doctor_reports_the_checks_that_need_root():
    """Who is not root is told what was not looked at, and of what the node itself knows."""
    with contextlib.ExitStack() as stack:
        web = World(stack).web
        program = shutil.copy(BUILD / "bin" / "hivemind", web.world.dir / "hivemind")
        group = os.stat(web.dir / "socket").st_gid

        def run_cli(*groups):
            member = f"--groups={groups[0]}" if groups else "--clear-groups"
            done = subprocess.run([*web.netns.inside, "setpriv", f"--reuid={STRANGER}", f"--regid={STRANGER}",
                                   member, program, "doctor", "-c", web.file, "--format", "json"],
                                  env=web.env, capture_output=True, text=True, timeout=50, check=False)
            report = json.loads(done.stdout)
            assert not done.stderr and done.returncode == bool(report["findings"]), done
            return [f["check"] for f in report["findings"]], [u["check"] for u in report["skipped"]]

        found, unseen = run_cli(group)
        assert not found and "key-file" in unseen and "process" not in unseen, (found, unseen)
        found, unseen = run_cli()
        assert not found and "process" in unseen, (found, unseen)
        web.nft(f"udp dport {PORT} drop")
        until("a member of the group is told, too", lambda: "udp" in run_cli(group)[0])
        web.stop()
        assert "process" in run_cli()[0]
        # Any user can start a process with the node's arguments. He is not to be given the key.
        (web.world.dir / "run").write_text("echo; read line")
        with subprocess.Popen(["setpriv", f"--reuid={STRANGER}", "sh", "run", "-c", web.file], cwd=web.world.dir,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as impostor:
            impostor.stdout.readline()
            found = run_cli()[0]
            assert "process" in found and "key-file" not in found, found


def test_doctor_reports_tunnels_and_resolvers_as_notes():
    """No faults, perhaps: a default route that leads into a tunnel, and a resolver that does not know the zone."""
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster())
        net = namespaces.Net(2)
        stack.callback(net.close)
        here, remote = net.namespaces
        tunnel = "ip link add wg0 type veth peer name end; ip link set end up; ip link set wg0 up; " \
            "ip address add 10.66.0.2/32 dev wg0; ip route add default dev wg0"
        subprocess.run([*here.inside, "sh", "-ec", tunnel], check=True)
        namespaces.override_file(stack, cluster.dir, "/etc/resolv.conf", f"nameserver {remote.address}\n")
        resolver = subprocess.Popen([*remote.inside, sys.executable, "-c", NO_NAME, remote.address])
        stack.callback(resolver.kill)
        check = f"[ $(wc -l <{cluster.dir}/checks) -gt 4 ] || {{ echo >>{cluster.dir}/checks; exit 1; }}"
        (cluster.dir / "checks").touch(0o666)
        (cluster.dir / "checks").chmod(0o666)
        node = cluster.add("srv", PORT, "control, dns, host", f"control: {{bootstrap: true}}\ndns: {{zones: [{{name: {ZONE}}}]}}\n"
                           f"services: [{{name: new, port: 53, check: {{command: {json.dumps(check)}, interval: 500ms}}}}]\n")
        node.file.write_text(re.sub("advertise: .*\n", "", node.text))
        node.inside = here.inside
        node.start()
        until("it is healthy", node.is_healthy)

        def doctor(kind):
            done = subprocess.run([*here.inside, HIVEMIND, "doctor", "-c", node.file, "--format", "json"],
                                  env=ENVIRONMENT, capture_output=True, text=True, timeout=60, check=False)
            return {one["check"]: one["what"] for one in json.loads(done.stdout)[kind]}

        def notes():
            return doctor("notes")

        assert "services" not in doctor("findings"), "a service that has just been announced"

        report = until("both are noted", lambda: (found := notes()).keys() >= {"address", "resolver"} and found)
        assert f"set `advertise: {here.address}`" in report["address"], report
        assert f"resolver ({remote.address})" in report["resolver"], report
        assert f"server=/{ZONE}/10.66.0.2 and rebind-domain-ok=/{ZONE}/" in report["resolver"], report

        resolver.kill()
        resolver.wait()
        resolver = subprocess.Popen([*remote.inside, sys.executable, "-c", NO_ADDRESS, remote.address, here.address],
                                    stdout=subprocess.PIPE)
        stack.callback(resolver.kill)
        resolver.stdout.readline()
        assert "rebind-domain-ok" in notes().get("resolver", ""), "a router that drops private addresses"


@pytest.mark.full
def test_doctor_diagnoses_two_nodes_and_a_refused_third():
    """A cluster of two, and what keeps a third node out."""
    with Cluster() as cluster, socket.create_server(("127.0.0.1", 0)) as silent:
        ports = free_ports(4)
        clock = cluster.dir / "clock"
        clock.write_text("-120")
        first = cluster.add("n1", ports[0], "control", "control: {bootstrap: true}\n").start()
        second = cluster.add("a", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\n").start(
            env={"LD_PRELOAD": CLOCK_LIBRARY, "HIVEMIND_CLOCK": str(clock), "ASAN_OPTIONS": "verify_asan_link_order=0"})
        alone = cluster.add("n3", ports[2], "host", f"join: [127.0.0.1:{ports[2]}]\n").start()
        wrong = cluster.add("n4", ports[3], "host", f"join: [127.0.0.1:{silent.getsockname()[1]}]\n").start()

        def finds(node, check, fix):
            found = json.loads(hivemind("doctor", "-c", node.file, "--format", "json").stdout)["findings"]
            return [one["check"] for one in found] == [check] and fix in found[0]["fix"]

        # Nobody can say whose clock is wrong.
        until("the first names both clocks", lambda: finds(first, "clock", "# also run this on a"))
        until("the second does, too", lambda: finds(second, "clock", "# also run this on n1"))
        until("a node asks itself", lambda: finds(alone, "membership", "add the address of a cluster member"))
        alone.file.write_text(alone.text.replace(f"join: [127.0.0.1:{ports[2]}]", f"join: [127.0.0.1:{ports[0]}]"))
        alone.stop()
        alone.start()
        until("that fix works", alone.is_healthy)
        until("another program has no other key", lambda: finds(wrong, "membership", "correct `join`"))

        # One whose name is taken gets another, though the key before it has the same letter.
        wrong.stop()
        shutil.rmtree(wrong.data)
        wrong.file.write_text(re.sub("name: .*", "name: a", wrong.text).replace(str(silent.getsockname()[1]), str(ports[0])))
        wrong.start()
        until("the name is taken", lambda: finds(wrong, "membership", "sed -i "))
        fix = re.search("^ +(sed -i .*)", hivemind("doctor", "-c", wrong.file).stdout, re.M)[1]
        subprocess.run(["sh", "-c", fix], check=True)
        assert "\nname: a-2\n" in wrong.file.read_text(), fix


@pytest.mark.full
def test_doctor_reports_an_unreachable_control_plane():
    with Cluster() as cluster:
        ports = free_ports(2)
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n").start()
        host = cluster.add("h1", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\n").start()
        until("the host is a member", host.is_healthy)
        control.kill()
        output = hivemind("doctor", "-c", host.file, timeout=20).stdout  # each of five questions took 5 s
        assert "control node c1" in output, output


def test_doctor_examines_a_dev_node_without_a_file():
    """The only node that runs, which has no file."""
    subprocess.run(["mount", "-t", "tmpfs", "none", "/run"], check=True)
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.run, ["umount", "-l", "/run"], check=True)
        dev = stack.enter_context(subprocess.Popen([HIVEMIND, "dev"], env=ENVIRONMENT, text=True,
                                                   stdout=subprocess.PIPE))
        stack.callback(dev.kill)
        while "Ctrl-C" not in dev.stdout.readline():
            assert dev.poll() is None
        done = hivemind("doctor")
        assert done.returncode == 0 and "running" in done.stdout, done


def test_doctor_suggests_no_setup_while_the_node_in_nginx_is_down(tmp_path):
    (tmp_path / "nginx.conf").write_text("hivemind { }\nevents { }\n")
    with contextlib.ExitStack() as stack:
        subprocess.run(["mount", "--bind", tmp_path, "/etc/nginx"], check=True)
        stack.callback(subprocess.run, ["umount", "-l", "/etc/nginx"], check=True)
        done = hivemind("doctor")
    assert done.returncode == 1 and "the node in nginx is not running" in done.stdout and "hivemind init" not in done.stdout, done


def test_doctor_suggests_setup_when_no_node_exists():
    """Where no node is set up; and with a file that is not there."""
    done = hivemind("doctor")
    assert done.returncode == 1 and "hivemind init" in done.stdout and "hivemind join" in done.stdout, done
    done = hivemind("doctor", "-c", "/nowhere.yaml")
    assert done.returncode == 1 and "/nowhere.yaml" in done.stdout, done
    assert "hivemind run" not in done.stdout, "a node cannot start without its configuration"
