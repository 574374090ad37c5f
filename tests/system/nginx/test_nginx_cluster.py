"""Tests nginx as a cluster member. The tests share no nginx and no cluster."""

import concurrent.futures
import contextlib
import ctypes
import fcntl
import grp
import json
import os
import pathlib
import pwd
import shutil
import signal
import socket
import stat
import struct
import subprocess
import sys

import pytest

from cluster import HIVEMIND
from nginx import CONFIG, Load, alive, expect, files_of, free_ports, node_pid, reload, until
from nginx_cluster import NODE_USER, isolated_nginx
from nginx_https import check_certificates
from nginx_program import nginx_version
from paths import CLOCK_LIBRARY

pytestmark = [
    pytest.mark.plain,
    pytest.mark.slow,
    pytest.mark.privileged,
    pytest.mark.namespaces("mount", optional=True),
    pytest.mark.needs("nginx_module"),
]

NAME = f"nginx-{os.getpid()}"
SYSTEM_SOCKET = pathlib.Path(f"/run/hivemind/{NAME}.sock")
PIDFD_GETFD = 438
# It answers no POST.
APPLICATION = """
import http.server, sys
class Application(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        self.wfile.write(b"HTTP/1.1 200 OK\\r\\nContent-Length: 3\\r\\n\\r\\nnew")
    def do_POST(self):
        with open(sys.argv[2], "ab", 0) as orders:
            orders.write(self.rfile.read(int(self.headers["Content-Length"])))
        self.rfile.read(1)  # until nginx hangs up
    def log_message(self, *args):
        pass
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Application).serve_forever()
"""


def follows(nginx, cluster, port):
    """A change of the host reaches the workers."""
    cluster.publish(f"web {port} shop.example")
    until(f"requests go to {port}", lambda: nginx.get("/", "shop.example") == (200, str(port)))


@pytest.fixture
def nginx(nginx_and_cluster):
    nginx, _ = nginx_and_cluster
    until("the node is ready", lambda: 'msg="ready"' in nginx.log())
    table = pathlib.Path(nginx.values["state"], "table")
    until("the site is in the saved table", lambda: table.exists() and b"shop.example" in table.read_bytes())
    return nginx


@pytest.fixture
def cluster(nginx_and_cluster):
    _, cluster = nginx_and_cluster
    return cluster


@pytest.fixture
def unstarted_nginx():
    """An nginx without a cluster. It saves the time of a join."""
    with isolated_nginx() as nginx:
        yield nginx


def test_nginx_joins_and_follows_service_changes(nginx, cluster, ports):
    expect(nginx.get("/", "Shop.example")[0], 200)
    expect(nginx.get("/", "other.example")[0], 404)
    with Load(nginx, "/", "shop.example"):
        for i in range(40):
            follows(nginx, cluster, ports[i % 3])
    expect(nginx.status()["services"][0]["endpoints"][0]["host"], "one")
    until("a control socket", (nginx.dir / "node.sock").is_socket)


def test_routing_uses_the_location_and_dataset_lag(nginx, cluster, ports):
    """nginx knows where it is itself, and how late the dataset is on a host."""
    def figures(query=""):
        instance = json.loads(nginx.get(f"/status{query}")[1])["upstreams"][0]["instances"][0]
        return instance["host"], instance["delay_ms"], round(instance["distance_km"], -2)

    until("the figures are there", lambda: figures("?client=52.5,13.4") == ("one", 1500, 800))
    expect(figures(), ("one", 1500, 0))
    expect(nginx.get("/routed"), (200, nginx.get("/app")[1]))


def test_a_killed_node_rejoins_without_failed_requests(nginx, cluster, ports):
    old = node_pid(nginx)
    with Load(nginx, "/", "shop.example") as load:
        os.kill(old, signal.SIGKILL)
        until("another node is ready", lambda: nginx.log().count('msg="ready"') == 2)
        assert node_pid(nginx) != old
        load.more()
        follows(nginx, cluster, ports[0])
        follows(nginx, cluster, ports[1])


def test_a_reload_restarts_the_node_without_failed_requests(nginx, cluster, ports):
    with Load(nginx, "/", "shop.example") as load:
        for ready, state in (2, "state"), (3, "moved"):  # the same node, then one that is new
            old = node_pid(nginx)
            nginx.values["state"] = f"{nginx.dir}/{state}"
            nginx.write(CONFIG)
            os.kill(nginx.masters[-1], signal.SIGHUP)
            until("the next node is ready", lambda: nginx.log().count('msg="ready"') == ready)
            assert node_pid(nginx) != old
            load.more()
            follows(nginx, cluster, ports[2])
            follows(nginx, cluster, ports[0])


def test_the_port_is_not_shared(nginx, cluster, ports):
    """Who could bind it would get the node's datagrams."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as thief:
        thief.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            thief.bind(("127.0.0.1", nginx.node))
        except OSError:
            subprocess.run(nginx.command("-t"), check=True, stderr=subprocess.DEVNULL)
        else:
            raise AssertionError("another process has bound the port of the node")


def test_a_renamed_nginx_rejoins_and_keeps_serving(nginx, cluster, ports):
    """Its host may get another name: nginx joins with a new key, and keeps serving."""
    key = pathlib.Path(nginx.values["state"], "node", "node.key")
    with Load(nginx, "/", "shop.example") as load:
        for name in "other-nginx", "test-nginx":
            former_key = key.read_text()
            nginx.write(CONFIG.replace("test-nginx", name))
            os.kill(nginx.masters[-1], signal.SIGHUP)
            until(f"it is {name} now", lambda name=name: f"name={name}" in cluster.log())
            until("it has a new key", lambda former_key=former_key: key.read_text() != former_key)
            load.more()
            follows(nginx, cluster, ports[1])
            follows(nginx, cluster, ports[0])


def test_a_bare_port_advertises_the_address_that_peers_see(nginx, cluster, ports):
    """Its sockets are of both families then, and its address is what its peers have."""
    port, = free_ports(1)
    for config in CONFIG.replace("include more*.conf", f"listen {port}"), CONFIG:
        old = node_pid(nginx)
        nginx.write(config)
        os.kill(nginx.masters[-1], signal.SIGHUP)
        until("the next node", lambda old=old: node_pid(nginx) not in (None, old))
        follows(nginx, cluster, ports[1])
        follows(nginx, cluster, ports[0])


def sockets_of(pid):
    """The sockets that a process has, by their inodes."""
    return {link for link in files_of(pid) if link.startswith("socket:")}


@pytest.mark.needs("mounts")  # for a user of its own
def test_the_node_runs_as_a_dedicated_user(nginx, cluster, ports):
    """The node runs as a dedicated user, and takes over the data files that belong to nginx's worker user.
    The worker user may have moved a file of root there, which stays root's."""
    own = pwd.getpwnam(NODE_USER).pw_uid
    state = pathlib.Path(nginx.values["state"])
    shutil.chown(nginx.dir / "key", "daemon")
    nginx.write(f"user daemon;\n{CONFIG}")
    output = subprocess.run(nginx.command("-t"), check=True, stderr=subprocess.PIPE, text=True).stderr
    shutil.chown(nginx.dir / "key", "root")
    assert f"the key file \"{nginx.dir}/key\" is owned by the worker user" in output, output
    for user in "root", "daemon", "bin":
        nginx.write(f"user {user};\n{CONFIG}")
        old = node_pid(nginx)
        for path in (state, *state.rglob("*")):
            shutil.chown(path, user, user)
        moved = state / "moved"
        if user != "root":
            moved.write_text("of root")
        os.kill(nginx.masters[-1], signal.SIGHUP)
        until("the next node", lambda old=old: node_pid(nginx) not in (None, old))
        follows(nginx, cluster, ports[1])
        follows(nginx, cluster, ports[0])
        expect(os.stat(f"/proc/{node_pid(nginx)}/mem").st_uid, 0, "its memory is hidden")
        status = pathlib.Path(f"/proc/{node_pid(nginx)}/status").read_text()
        assert f"\nUid:\t{own}\t{own}\t{own}\t{own}\n" in status, status
        if user != "root":
            expect(moved.stat().st_uid, 0)
            moved.unlink()
        expect({path.stat().st_uid for path in (state, *state.rglob("*"))}, {own})


@pytest.mark.needs("ptrace")
def test_workers_cannot_modify_the_table_or_control_the_node(nginx, cluster, ports):
    """Workers have nothing by which they could change the table, command the node, or be taken for it."""
    node, workers = node_pid(nginx), nginx.processes("worker process")
    shared = set.union(*map(sockets_of, workers)) & sockets_of(node)
    expect(shared, set(), "sockets of the node in workers")
    for pid in workers:
        expect([name for name in files_of(pid) if "hivemind-table" in name], [])
        maps = pathlib.Path(f"/proc/{pid}/smaps").read_text().split("hivemind-table")[1]
        flags = next(line for line in maps.splitlines() if line.startswith("VmFlags:")).split()
        assert "rd" in flags and "mw" not in flags, f"the worker may write: {flags}"
    # nginx's processes can write to each other, as if they were the master: the node does not believe it.
    libc, channels = ctypes.CDLL(None, use_errno=True), []
    for pid in workers:
        its = os.pidfd_open(pid)
        for entry in pathlib.Path(f"/proc/{pid}/fd").iterdir():
            if os.readlink(entry).startswith("socket:"):
                copy = socket.socket(fileno=libc.syscall(PIDFD_GETFD, its, int(entry.name), 0))
                channels += [copy] if copy.family == socket.AF_UNIX else []
        os.close(its)
    os.kill(node, signal.SIGSTOP)
    with socket.create_server(("127.0.0.1", 0)) as deaf:
        for channel in channels:  # whoever closes the last copy of such a socket waits for 10 minutes
            with socket.create_connection(deaf.getsockname()) as stuck:
                stuck.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 600))
                stuck.setblocking(False)
                with contextlib.suppress(BlockingIOError):
                    while stuck.send(bytes(1 << 20)):
                        pass
                socket.send_fds(channel, [struct.pack("@QiqiI", 0, 0, 0, -1, 0)], [stuck.fileno()])
        os.kill(node, signal.SIGCONT)
        follows(nginx, cluster, ports[2])
    sent = nginx.dir / "key"
    for channel in channels:
        with contextlib.suppress(OSError), sent.open() as file:
            socket.send_fds(channel, [struct.pack("@QiqiI", 3, 0, 0, -1, 0)], [file.fileno()] * 2)  # NGX_CMD_QUIT
            channel.shutdown(socket.SHUT_RDWR)
        channel.close()
    follows(nginx, cluster, ports[1])
    follows(nginx, cluster, ports[0])
    expect(node_pid(nginx), node)
    until("it has closed what they sent", lambda: str(sent) not in files_of(node))
    os.kill(nginx.masters[-1], signal.SIGHUP)
    until("nginx itself is obeyed", lambda: node_pid(nginx) not in (None, node))


@pytest.mark.needs("ptrace")  # to look for keys; without it the node's user has changed, too
def test_sites_are_served_with_cluster_certificates(nginx, cluster, ports):
    check_certificates(HIVEMIND, nginx, cluster, ports)
    command = [HIVEMIND, "leave", "--socket", nginx.dir / "node.sock"]
    remove = [HIVEMIND, "https", "remove", "*.wiki.example", *command[2:]]  # the last certificate, for which `leave` was refused
    until("there is none", lambda: subprocess.run(remove, check=False, capture_output=True).returncode == 3)
    until("it may leave now", lambda: subprocess.run(command, check=False, capture_output=True, timeout=15).returncode == 0)


@pytest.mark.needs("ptrace")
def test_logs_are_rotated(nginx, cluster, ports):
    """The node writes to the new file, which it may not open itself."""
    log, old = nginx.dir / "error.log", nginx.dir / "error.log.1"
    log.rename(old)
    subprocess.run(nginx.command("-s", "reopen"), check=True, stderr=subprocess.DEVNULL)
    node = node_pid(nginx)

    until("it has the new file", lambda: str(log) in files_of(node) and str(old) not in files_of(node))
    expect(node_pid(nginx), node)
    log.write_text(old.read_text() + log.read_text())


WITHOUT = ("pid %(dir)s/pid; error_log %(dir)s/error.log notice; events { }\n"
           "http { access_log off; server { listen 127.0.0.1:%(http)d; } }")


def test_a_reload_without_the_module_leaves_the_cluster(nginx, cluster, ports):
    """A reload that finds no `hivemind { }` and not even the module: nginx leaves the cluster, also if its node is
    still joining."""
    old = node_pid(nginx)
    cluster.process.send_signal(signal.SIGSTOP)
    os.kill(nginx.masters[-1], signal.SIGHUP)
    until("the next node", lambda: node_pid(nginx) != old)
    before = len(cluster.log())
    nginx.write(WITHOUT)
    os.kill(nginx.masters[-1], signal.SIGHUP)
    until("nginx goes on", lambda: nginx.get("/")[0] == 404 and not nginx.processes("shutting down"))
    cluster.process.send_signal(signal.SIGCONT)
    until("it has left", lambda: "member left" in cluster.log()[before:])
    until("its node ends", lambda: not nginx.processes("hivemind node"))
    old = until("its workers", lambda: nginx.get("/")[0] == 404 and nginx.processes("worker process"))
    for worker in old:
        with contextlib.suppress(ProcessLookupError):  # one of before the reload
            os.kill(worker, signal.SIGKILL)
    until("nginx starts others", lambda: not set(old) & set(nginx.processes("worker process") or old))
    nginx.write(CONFIG)
    os.kill(nginx.masters[-1], signal.SIGHUP)
    follows(nginx, cluster, ports[1])
    follows(nginx, cluster, ports[0])


def test_leave_keeps_the_table_and_a_reload_rejoins(nginx, cluster, ports):
    """Whoever has it leave is told that its table stays; a reload has it join again."""
    command = [HIVEMIND, "leave", "--socket", nginx.dir / "node.sock"]
    until("it is a member, and leaves", lambda: subprocess.run(command, check=False, capture_output=True, timeout=15).returncode == 0)
    until("it is told", lambda: "the node has left the cluster" in nginx.log())
    status = subprocess.run([HIVEMIND, "status", *command[2:]], check=False, capture_output=True, text=True, timeout=15)
    assert "left the cluster" in status.stdout, status
    expect(nginx.get("/", "shop.example"), (200, str(ports[0])))
    os.kill(nginx.masters[-1], signal.SIGHUP)
    follows(nginx, cluster, ports[1])
    follows(nginx, cluster, ports[0])


@pytest.mark.needs("mounts")  # for a user of its own
def test_links_in_the_state_directory_are_not_followed(nginx, cluster, ports):
    """Until an upgrade the state is that of nginx's user, who may have put links to other files there. The
    node begins as root, and changes none of these."""
    nginx.stop()
    before, other = nginx.values["state"], nginx.dir / "other"
    other.mkdir()
    (other / "lock").write_text("of somebody else")
    (other / "node").mkdir()

    def linked(name, make, output, owner="daemon"):
        state = nginx.dir / name
        state.mkdir()
        make(state)
        for path in (state, *state.iterdir()):
            if path.is_symlink() or path.is_dir():
                user = owner if path.is_symlink() else "daemon"
                os.chown(path, pwd.getpwnam(user).pw_uid, 0, follow_symlinks=False)
        nginx.values["state"] = str(state)
        nginx.write(f"user daemon;\n{CONFIG}")
        nginx.start()
        until("it is refused", lambda: output % state in nginx.log())
        nginx.stop()
        expect((other / "lock").read_text(), "of somebody else")
        expect({path.stat().st_uid for path in (other, *other.iterdir())}, {0})

    linked("soft", lambda state: (state / "node").symlink_to(other), "cannot open the directory %s/node")
    linked("of-root", lambda state: (state / "node").symlink_to(other), "cannot open the directory %s/node",
           "root")  # nginx's user may have moved it there
    linked("hard", lambda state: ((state / "node").mkdir(), (state / "node" / "lock").hardlink_to(other / "lock")),
           "%s/node is not writable")
    nginx.values["state"] = state = str(other / "node")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "ro", "none", state], check=True)
    nginx.write(CONFIG)
    nginx.start()
    until("the reason", lambda: f"cannot change the owner of the directory {state} to {NODE_USER}: Read-only" in nginx.log())
    nginx.stop()
    subprocess.run(["umount", state], check=True)
    nginx.values["state"] = before
    nginx.write(CONFIG)
    nginx.start()
    follows(nginx, cluster, ports[1])
    follows(nginx, cluster, ports[0])


@pytest.mark.needs("mounts")  # for a user of its own
def test_a_locked_state_directory_does_not_block_the_start(nginx, cluster, ports):
    """Whoever has locked the state keeps no nginx from starting. Its node waits, and then takes what belongs
    to nginx's user, and nobody else's."""
    nginx.write(f"user daemon;\n{CONFIG}")
    state = pathlib.Path(nginx.values["state"])
    for user in "bin", "daemon":
        nginx.stop()
        for path in (state, *state.rglob("*")):
            shutil.chown(path, user, user)
        with (state / "node" / "lock").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            nginx.start()
        if user == "bin":
            command = f"`chown -R --from={pwd.getpwnam(user).pw_uid} {NODE_USER} {state}`"
            until("the log has the way out", lambda command=command: command in nginx.log())
            expect({path.stat().st_uid for path in (state, *state.rglob("*"))}, {pwd.getpwnam(user).pw_uid})
    follows(nginx, cluster, ports[1])
    follows(nginx, cluster, ports[0])


def test_a_restart_is_not_reported_as_a_failure(nginx, cluster, ports):
    """It says that it stops and means to come back, so nobody takes it for dead. DNS leads visitors to each nginx that is a
    member, so one that stays away is soon none."""
    before = len(cluster.log())

    def reported(text):
        return text in cluster.log()[before:]

    def is_removed():
        return reported('member failed" name=test-nginx') or reported('member stopped" name=test-nginx')

    nginx.stop()
    until("its end is noticed", lambda: reported("member stopping") or is_removed())
    nginx.start()
    follows(nginx, cluster, ports[1])
    follows(nginx, cluster, ports[0])
    assert reported("member stopping") and not is_removed(), cluster.log()[before:]
    nginx.stop()
    until("it is no member any more", lambda: reported('member stopped" name=test-nginx'), 12)
    nginx.start()
    follows(nginx, cluster, ports[1])
    follows(nginx, cluster, ports[0])


def test_a_slow_disk_does_not_make_the_node_unresponsive(nginx, cluster, ports):
    """The cluster hears the node while its files are written."""
    nginx.stop()
    (nginx.dir / "seconds").write_text("5")
    table = pathlib.Path(nginx.values["state"], "table")
    table.unlink()
    before = len(cluster.log())
    nginx.inside = ["env", f"LD_PRELOAD={CLOCK_LIBRARY}", f"HIVEMIND_SYNC={nginx.dir}/seconds"]
    nginx.start()
    until("the file is written", table.exists)
    for removal in "failed", "stopped":
        assert f'member {removal}" name=test-nginx' not in cluster.log()[before:], cluster.log()[before:]
    nginx.stop()
    nginx.inside = []
    nginx.start()
    follows(nginx, cluster, ports[1])
    follows(nginx, cluster, ports[0])


@pytest.mark.needs("root")
def test_nginx_runs_with_minimal_capabilities(nginx, cluster, ports):
    """In a container of nginx's image root often has these alone."""
    nginx.stop()
    shutil.chown(nginx.dir / "error.log", "root")
    nginx.values["state"] = f"{nginx.dir}/few"
    nginx.write(CONFIG)
    for nginx.inside in [["setpriv", "--bounding-set=-all,+chown,+setgid,+setuid,+net_bind_service"]] * 2 + [[]]:
        before = len(nginx.log())
        nginx.start()
        follows(nginx, cluster, ports[1])
        old = node_pid(nginx)
        os.kill(nginx.masters[-1], signal.SIGHUP)
        until("the next node", lambda old=old: node_pid(nginx) not in (None, old))
        follows(nginx, cluster, ports[0])
        nginx.stop()
        assert "cannot load the saved table" not in nginx.log()[before:], "the last table"
    nginx.start()


def test_a_large_table_follows_additions_and_removals(nginx, cluster, ports):
    """It grows with the cluster, and a removal is a change like any other."""
    many = " ".join(f"s{i} {ports[1]} {'.'.join([f'n{i:059}'] * 4)}" for i in range(120))
    cluster.publish(f"web {ports[0]} shop.example {many}")
    until("all are there", lambda: len(nginx.status()["services"]) == 121)
    follows(nginx, cluster, ports[1])
    until("they are gone", lambda: len(nginx.status()["services"]) == 1)
    follows(nginx, cluster, ports[0])


def test_redeploying_the_only_instance_fails_no_request(nginx, cluster, ports):
    """Nobody sees that the only instance is restarted, or withdrawn and announced again, also as another service.
    What it had of a POST is not sent twice."""
    port, = free_ports(1)
    orders = nginx.dir / "orders"

    def start():
        return subprocess.Popen([sys.executable, "-c", APPLICATION, str(port), orders])

    application = start()
    reload(nginx, CONFIG.replace("vhost=$host;", "vhost=$host wait=1m;"))  # a busy test machine can exceed the usual 10 s
    cluster.publish(f"web {port} shop.example")
    until("the application answers", lambda: nginx.get("/", "shop.example") == (200, "new"))
    with contextlib.ExitStack() as end, Load(nginx, "/", "shop.example") as load, \
            concurrent.futures.ThreadPoolExecutor() as person:
        end.callback(lambda: application.kill())
        load.more()
        order = person.submit(subprocess.run, ["curl", "-sd", "order", "-w", "%{http_code}", "-o", "/dev/null", "-H",
                                               "Host: shop.example", f"http://127.0.0.1:{nginx.http}/"],
                              stdout=subprocess.PIPE, text=True)
        until("the application has the order", lambda: orders.exists() and orders.read_text())
        application.kill()
        application.wait()
        expect(order.result().stdout, "502")
        until("all others wait", lambda: nginx.metrics()["hivemind_nginx_waits_total"] >= 3)
        application = start()
        load.more()
        cluster.publish("")
        until("it is withdrawn", lambda: nginx.status()["services"] == [])
        cluster.publish(f"green {port} shop.example")
        load.more()
    expect(orders.read_text(), "order")
    follows(nginx, cluster, ports[0])


def test_nginx_serves_its_saved_table_without_the_cluster(nginx, cluster, ports):
    cluster.kill()
    for _ in range(2):  # then again from the table alone
        with Load(nginx, "/", "shop.example") as load:
            load.more()
        expect(nginx.get("/app"), (200, str(ports[0])))
        nginx.stop()
        nginx.start()
    nginx.stop()


def test_a_node_that_was_never_admitted_exits_immediately(unstarted_nginx):
    """A node that was never let in ends at once, so that the next one gets its port."""
    nginx = unstarted_nginx
    nginx.write(CONFIG.replace("%(state)s", "%(dir)s/state-alone").replace("%(join)s", "127.0.0.1:1"))
    nginx.start()
    until("its node runs", lambda: answers(nginx, "--socket", nginx.dir / "node.sock", name="test-nginx"))
    nginx.write(WITHOUT)
    os.kill(nginx.masters[-1], signal.SIGHUP)
    until("its node ends", lambda: not nginx.processes("hivemind node"), 8)
    nginx.stop()


# ---- its control socket, where nobody names a place ----


def run_status(directory, *arguments):
    """`hivemind status` as somebody who has no other runtime directory than this."""
    env = {"PATH": os.environ["PATH"], "XDG_RUNTIME_DIR": str(directory)}
    return subprocess.run([HIVEMIND, "status", *arguments], env=env, capture_output=True, text=True,
                          timeout=60, stdin=subprocess.DEVNULL, check=False)


def answers(nginx, *arguments, name=NAME):
    """The node itself says how it is: without its cluster, not well."""
    return f"{name}: " in run_status(nginx.dir, *arguments).stdout


def stop_and_remove_sockets(nginx):
    """Before 1.19.1, nginx removes its Unix sockets only in a fast shutdown."""
    nginx.stop(signal.SIGQUIT if nginx_version() >= (1, 19, 1) else signal.SIGTERM)


def config_without_socket(nginx, user=None):
    text = CONFIG.replace("socket %(dir)s/node.sock;", "").replace("test-nginx", NAME)
    text = text.replace("%(state)s", f"%(dir)s/state-{user}")
    return (f"user {user};\n" if user else "") + text


@pytest.mark.needs("mounts")  # for a /run of its own
def test_root_creates_the_control_socket_for_unprivileged_processes(unstarted_nginx):
    """Its workers and its node have users that may write nothing in /run/hivemind."""
    nginx = unstarted_nginx
    nginx.write(config_without_socket(nginx, "www-data"))
    # A test of the configuration and a signal make nothing; what a dead process left is replaced.
    subprocess.run(nginx.command("-t"), check=True, stderr=subprocess.DEVNULL)
    assert not SYSTEM_SOCKET.parent.exists()
    nginx.start()
    until("it is found and answers", lambda: answers(nginx))
    about = SYSTEM_SOCKET.stat()
    expect(stat.S_IMODE(about.st_mode), 0o660)
    with contextlib.suppress(KeyError):
        expect(about.st_gid, grp.getgrnam("hivemind").gr_gid)
    expect(os.stat(f"/proc/{node_pid(nginx)}").st_uid, pwd.getpwnam(NODE_USER).pw_uid)
    old = node_pid(nginx)
    os.kill(old, signal.SIGKILL)
    assert answers(nginx), "a command waits for the node that comes"
    assert node_pid(nginx) != old
    for _ in range(2):
        old = node_pid(nginx)
        os.kill(nginx.masters[-1], signal.SIGHUP)
        until("the next node", lambda: node_pid(nginx) not in (None, old))
        assert answers(nginx)
    subprocess.run(nginx.command("-t"), check=True, stderr=subprocess.DEVNULL)
    subprocess.run(nginx.command("-s", "reopen"), check=True, stderr=subprocess.DEVNULL)
    assert answers(nginx)
    upgrade(nginx)
    assert answers(nginx)
    expect(stat.S_IMODE(SYSTEM_SOCKET.stat().st_mode), 0o660)
    other = SYSTEM_SOCKET.with_name("other.sock")
    nginx.write(config_without_socket(nginx, "www-data").replace("name ", f"socket {other}; name ", 1))
    os.kill(nginx.masters[-1], signal.SIGHUP)
    until("it moves", lambda: not SYSTEM_SOCKET.exists() and answers(nginx, "--socket", other))
    stop_and_remove_sockets(nginx)
    SYSTEM_SOCKET.parent.rmdir()  # with nothing left in it


def upgrade(nginx):
    """Another binary takes over (SIGUSR2), the old master leaves."""
    old = nginx.masters[-1]
    os.kill(old, signal.SIGUSR2)
    new = until("a new master", lambda: nginx.pid() not in (None, old) and nginx.pid())
    nginx.masters.append(new)
    os.kill(old, signal.SIGQUIT)
    until("the old one leaves", lambda: not alive(old))
    until("its node", lambda: node_pid(nginx))


def test_only_a_stale_control_socket_is_replaced(nginx, cluster, ports):
    """What a killed nginx left is replaced; what another one answers on stays its own."""
    nginx.stop()
    cluster.kill()
    nginx.write(CONFIG)
    path = nginx.dir / "node.sock"
    nginx.start()
    until("it answers", lambda: answers(nginx, "--socket", path, name="test-nginx"))
    done = subprocess.run(nginx.command(), stderr=subprocess.PIPE, text=True, check=False)
    assert done.returncode != 0 and "is in use by another node" in done.stderr + nginx.log()
    until("it still answers", lambda: answers(nginx, "--socket", path, name="test-nginx"))
    processes = [nginx.masters[-1], *nginx.processes("")]
    for pid in processes:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    until("it is gone", lambda: not any(alive(pid) for pid in processes))
    assert path.is_socket()
    nginx.start()
    until("it answers", lambda: answers(nginx, "--socket", path, name="test-nginx"))
    stop_and_remove_sockets(nginx)
    assert not path.exists()


def test_an_unprivileged_nginx_uses_the_runtime_directory(unstarted_nginx):
    """Where /run/hivemind is not for it, it is found in $XDG_RUNTIME_DIR."""
    nginx = unstarted_nginx
    user = pwd.getpwnam("nobody") if os.geteuid() == 0 else None
    if os.access("/run/hivemind", os.W_OK) and not user:
        pytest.skip("this user may write in /run/hivemind")
    nginx.write(config_without_socket(nginx))
    target_path = nginx.dir / "hivemind" / f"{NAME}.sock"
    env = {**os.environ, "XDG_RUNTIME_DIR": str(nginx.dir)}
    as_user = {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []} if user else {}
    if user:
        for path in (nginx.dir, *nginx.dir.rglob("*")):
            shutil.chown(path, user.pw_uid, user.pw_gid)
    subprocess.run(nginx.command(), check=True, stderr=subprocess.DEVNULL, env=env, **as_user)
    nginx.masters.append(until("its pid file", nginx.pid))
    until("it is found and answers", lambda: answers(nginx, "--socket", target_path))
    assert f'control socket "{target_path}"' in nginx.log()
    stop_and_remove_sockets(nginx)
    assert not target_path.exists()
