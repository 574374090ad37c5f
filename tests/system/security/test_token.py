"""Tests machines that join with a token instead of the cluster key: the member that they contact, lost and replayed
messages, and errors. Each machine has its own network namespace."""

import contextlib
import json
import os
import pty
import select
import shlex
import socket
import subprocess
import termios
import threading

import pytest

import namespaces
import previous_release
from cluster import BUILD, ENVIRONMENT, HIVEMIND, Cluster, free_ports, until
from secure import Secure

PORT = 9610
RELAY, SILENT = "10.9.0.100", "10.9.0.101"


@contextlib.contextmanager
def network(program=None):
    """c1 controls and answers DNS, h1 is a host; in the third place is no node yet."""
    namespaces.enter()
    with Cluster(program) as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(3)
        stack.callback(net.close)
        first, second, third = net.namespaces
        texts = {"c1": ("control, dns", "control: {bootstrap: true}\ndns: {listen: "
                        f"['{first.address}:5353'], zones: [{{name: home.arpa}}]}}\n"),
                 "h1": ("host", f"join: [{first.address}]\n")}
        for (name, (roles, text)), netns in zip(texts.items(), net.namespaces):
            node = cluster.add(name, PORT, roles, text, host=netns.address)
            node.inside = netns.inside
            node.start()
            until(f"{name} is ready", node.is_healthy)
        yield cluster, net, third


def create(node, *options):
    report = node.json("token create", *options)
    assert report, node.cli("token create", *options)
    return report["token"]


def join(netns, token, name, *options):
    return subprocess.run([*netns.inside, BUILD / "tests" / "system" / "enroll", name, *options],
                          env=ENVIRONMENT, input=token + "\n", capture_output=True, text=True,
                          timeout=60, check=False)


def joined(netns, token, name, *options):
    done = join(netns, token, name, *options)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def refused(netns, token, name, why):
    done = join(netns, token, name)
    assert done.returncode != 0 and why in done.stderr, done
    assert token.split("@")[0] not in done.stderr
    return done.returncode


@pytest.mark.namespaces("net")
def test_any_member_can_enroll_a_machine():
    with network() as environment:
        if not environment:
            return
        cluster, net, machine = environment
        host = cluster.nodes["h1"]
        control = cluster.nodes["c1"]
        done = control.cli("token create", "--roles", "control,dns,host,http,names,store,vip,dc,nginx")
        assert done.returncode == 2 and "at most 8 roles" in done.stderr, done
        assert "not a control node" in host.cli("token create").stderr
        assert joined(machine, create(control), "new-0")["becomes_control"]
        code, address = create(control, "--uses", "2").split("@")
        assert address == net.namespaces[0].address and len(code) == 58
        token = f"{code}@{net.namespaces[1].address}"
        report = joined(machine, token, "new-1")
        assert report["key_id"] == cluster.key_id, report
        assert report["controls"] == [f"{net.namespaces[0].address}:{PORT}"] and report["control_total"] == 1
        assert report["zones"] == ["home.arpa"] and not report["becomes_control"], report
        assert report["seen"].startswith(machine.address), report
        assert joined(machine, token, "new-1") == report, "the answer may have been lost"
        assert not joined(machine, token, "new-2", "--no-control")["becomes_control"]
        refused(machine, token, "new-3", "is used up")
        done = join(machine, token, "new-1", "--other")  # one who knows all of the machine but its secret
        assert done.returncode != 0 and "is used up" in done.stderr, done
        assert host.log.read_text().count("is used up") == 1, "whoever has the token can ask as often as he likes"
        listed = host.json("token list")
        assert [(t["state"], t["used"], sorted(t["joined"])) for t in listed if t["uses"] == 2] == \
            [("used up", 2, ["new-1", "new-2"])], listed

        assert "cannot combine" in control.cli("token create", "--roles", "host", "--like", "c1").stderr
        made = control.json("token create", "--roles", "host")
        token = made["token"]
        refused(machine, token, "c1", "Choose another name with --name")
        assert control.cli("token revoke", made["id"]).returncode == 0
        refused(machine, token, "new-3", "is revoked")
        log = "".join(node.log.read_text() for node in cluster.nodes.values())
        assert token.split("@")[0] not in log and "cluster key given" in log
        assert cluster.key.read_text()[:64] not in log


def enroll_with_program(program, machine, token, *options):
    """Runs `join --dry-run` on an empty machine, and returns the messages."""
    script = 'mount -t tmpfs none /etc && mount -t tmpfs none /run && exec "$@"'
    result = subprocess.run([*machine.inside, "unshare", "--mount", "sh", "-c", script, "sh",
                             program, "join", "--dry-run", "--name", "db", *options, "-"],
                            env=ENVIRONMENT, input=token + "\n", capture_output=True, text=True, timeout=60, check=False)
    assert "received the cluster key" in result.stderr, result
    return result.stderr


@pytest.mark.full
@pytest.mark.plain
@pytest.mark.needs("root", "mounts")
@pytest.mark.namespaces("net")
def test_a_machine_of_the_previous_release_enrolls():
    """The host and the control node also accept each other's greetings."""
    old_program = previous_release.build() / "bin" / "hivemind"
    with network(old_program) as (cluster, _, machine):
        control = cluster.nodes["c1"]
        assert control.stop() == 0
        control.program = HIVEMIND
        until("the control node is upgraded", control.start().is_healthy)
        until("the host commits a service", lambda: cluster.nodes["h1"].cli("announce", "web", "80").returncode == 0)
        enroll_with_program(old_program, machine, create(control), "--roles", "host")
        assert [node.facts().get("net.forged", "0") for node in cluster.nodes.values()] == ["0", "0"]


@pytest.mark.needs("root", "mounts")
@pytest.mark.namespaces("net")
def test_join_reports_a_replaced_machine():
    """Also covers both spellings of --roles."""
    with network() as (cluster, _, machine):
        def enroll_new_machine(roles_option):
            return enroll_with_program(HIVEMIND, machine, create(cluster.nodes["c1"]), roles_option, "host")

        assert "replaced" not in enroll_new_machine("--role")
        warning = f"node db replaced an offline machine of the same name, last seen at {machine.address}"
        assert warning in enroll_new_machine("--roles")


@pytest.mark.needs("root", "mounts")
@pytest.mark.namespaces("net")
def test_a_stopped_control_node_moves_only_with_force():
    with network() as (cluster, _, machine), Cluster() as old_cluster:
        old = old_cluster.add("old", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        until("the old cluster runs", old.is_healthy)
        old.stop()
        token = create(cluster.nodes["c1"])
        script = ("for directory in /etc /run /var/lib; do mount -t tmpfs none $directory || exit; done; mkdir /etc/hivemind; "
                  f'cp {old.file} /etc/hivemind/hivemind.yaml; cp {old_cluster.key} /etc/hivemind/cluster.key; "$@"; ls /etc')

        def move(*options):
            return subprocess.run([*machine.inside, "unshare", "--mount", "sh", "-c", script, "sh", HIVEMIND, "join", "--move", *options, token],
                                  env=ENVIRONMENT, capture_output=True, text=True, timeout=60, check=False)

        refusal = move()
        assert "the node is stopped" in refusal.stderr and "hivemind.old" not in refusal.stdout, refusal
        forced = move("--force", "--name", "db", "--roles", "host")  # the refusal has not consumed the token
        assert "hivemind.old" in forced.stdout.split(), forced


@pytest.mark.needs("root")
def test_a_typed_token_is_not_echoed():
    """`join -` asks for the token on a terminal, and shows nothing of it, but what comes after an interruption."""
    ours, theirs = pty.openpty()
    with subprocess.Popen([HIVEMIND, "join", "-"], env=ENVIRONMENT, stdin=theirs, stderr=theirs) as joins:
        until("it is hidden", lambda: not termios.tcgetattr(ours)[3] & termios.ECHO)
        joins.terminate()
    assert termios.tcgetattr(ours)[3] & termios.ECHO
    os.read(ours, 1000)
    with subprocess.Popen([HIVEMIND, "join", "-", "--dry-run"], env=ENVIRONMENT, stdin=theirs, stdout=theirs, stderr=theirs) as joins:
        os.close(theirs)
        output = b""
        with contextlib.suppress(OSError):  # the end
            while select.select([ours], [], [], 20)[0] and (more := os.read(ours, 1000)):
                if b"input is hidden" in more:
                    until("it is hidden", lambda: not termios.tcgetattr(ours)[3] & termios.ECHO)
                    os.write(ours, b"hm1-secret\n")
                output += more
        joins.terminate()
    os.close(ours)
    assert joins.returncode > 0 and b"join token" in output and b"secret" not in output, output


@pytest.mark.namespaces("net")
def test_only_the_node_owner_can_create_a_token():
    with network() as environment:
        if not environment:
            return
        cluster = environment[0]
        node = cluster.nodes["c1"]
        cluster.dir.chmod(0o755)
        node.socket.chmod(0o666)  # as a member of the group sees it

        def by_another(*command):
            return subprocess.run(["setpriv", "--reuid", "65534", "--clear-groups", HIVEMIND, *command,
                                   "--socket", node.socket], env=ENVIRONMENT, capture_output=True,
                                  text=True, timeout=30, check=False)
        assert by_another("status").returncode == 0
        assert by_another("token", "list").returncode == 0
        done = by_another("token", "create")
        assert done.returncode == 1 and "same access as the cluster key" in done.stderr and not done.stdout
        assert all(token["offline"] for token in node.json("token list"))


class Relay(threading.Thread):
    """Passes datagrams on to a member and back, records them, and loses the first answers."""

    def __init__(self, member, losses):
        super().__init__(daemon=True)
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((RELAY, PORT))
        self.member, self.losses = (member, PORT), losses
        self.questions, self.answers = [], []
        self.stale = None  # sent before each right answer
        self.start()

    def run(self):
        requester = None
        with contextlib.suppress(OSError):
            while True:
                data, source = self.socket.recvfrom(2048)
                if source != self.member:
                    requester = source
                    self.questions.append(data)
                    self.socket.sendto(data, self.member)
                elif len(self.answers) < self.losses:
                    self.answers.append(data)
                else:
                    self.answers.append(data)
                    if self.stale:
                        self.socket.sendto(self.stale, requester)
                    self.socket.sendto(data, requester)


@pytest.mark.namespaces("net")
def test_a_man_in_the_middle_cannot_replay_an_enrollment():
    with network() as environment:
        if not environment:
            return
        cluster, net, machine = environment
        host = cluster.nodes["h1"]
        net.add(f"{RELAY}/24")
        relay = Relay(net.namespaces[1].address, 2)
        token = create(cluster.nodes["c1"]).split("@")[0] + f"@{RELAY}"
        report = joined(machine, token, "new-1")
        assert len(set(relay.answers[:3])) == 1, "the challenge, three times"
        assert len(set(relay.answers)) == len(set(relay.questions)) == 2
        key = bytes.fromhex(cluster.key.read_text()[:64])
        assert not any(key in frame for frame in relay.questions + relay.answers)
        assert all(len(answer) <= len(relay.questions[0]) for answer in relay.answers)

        # What was recorded is no use to him: the same question has the same answer, and takes no use;
        # a recorded answer is none to another question.
        index = host.json("status")["details"]["index"]
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as attacker:
            attacker.settimeout(5)
            attacker.sendto(relay.questions[-1], (net.namespaces[1].address, PORT))
            assert attacker.recv(2048) == relay.answers[-1]
            # Another member has no cached answer, and forwards the request to the leader.
            attacker.sendto(relay.questions[-1], (net.namespaces[0].address, PORT))
            assert attacker.recv(2048)
        assert not cluster.nodes["c1"].logged("cluster key given")
        assert host.json("status")["details"]["index"] == index
        relay.stale = relay.answers[-1]
        token = create(cluster.nodes["c1"]).split("@")[0] + f"@{RELAY}"
        assert joined(machine, token, "new-2")["key_id"] == report["key_id"]
        relay.socket.close()


@pytest.mark.namespaces("net")
def test_join_reports_why_no_member_replied():
    with network() as environment:
        if not environment:
            return
        cluster, net, machine = environment
        code = create(cluster.nodes["c1"]).split("@")[0]
        assert refused(machine, f"{code}@{machine.address}", "new-1", "no node is listening at") == 4
        assert refused(machine, code, "new-1", "append a member's address") == 2
        net.add(f"{SILENT}/24")
        with contextlib.ExitStack() as stack:
            namespaces.override_file(stack, cluster.dir, "/etc/resolv.conf", "nameserver 127.0.0.1\n")
            assert refused(machine, f"{code}@nowhere.invalid", "new-1", "cannot resolve") == 2
            for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM):
                quiet = stack.enter_context(socket.socket(socket.AF_INET, kind))
                quiet.bind((SILENT, PORT))
            quiet.listen()
            assert refused(machine, f"{code}@{SILENT}", "new-1", f"port {PORT}/udp") == 4
        # Lose the quorum before any enrollment. After an enrollment, h1 fetches the trusted list from c1. If c1 dies
        # during that exchange, h1 rejoins, and replies that it is not a member.
        control = cluster.nodes["c1"]
        control.kill()
        assert refused(machine, f"{code}@{net.namespaces[1].address}", "new-1",
                       "the control plane has no quorum") == 5
        control.start()
        until("c1 is ready", control.is_healthy)
        # One address that responds is enough. h1 may still forward the previous request, so use a new token.
        code = create(control).split("@")[0]
        assert joined(machine, f"{code}@{SILENT},{net.namespaces[0].address}", "new-2")


def test_role_host_is_recommended_from_the_sixth_dns_server():
    with Secure() as cluster:
        control = cluster.found("control, dns")

        def recommends(*options):
            return "--roles host" in control.cli("token create", *options).stderr

        for number in range(2, 5):
            cluster.admit(f"d{number}", "dns")
        assert not recommends()
        cluster.admit("d5", "dns")
        assert recommends() and recommends("--roles", "dns,host") and not recommends("--roles", "host")


def test_like_copies_the_services():
    """The lines for the successor of a dead machine announce the same, whatever that one wrote into its tags."""
    with Cluster() as cluster:
        ports = free_ports(3)
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n")
        join_line = f"join: ['127.0.0.1:{ports[0]}']\n"
        dead = cluster.add("h1", ports[1], "host", join_line + "services: [{name: nginx-sites, port: 80}, {name: db, port: 5432, check: {tcp: true}}]\n")
        successor = cluster.add("h2", ports[2], "host", join_line)
        for node in control, dead, successor:
            node.start()
            until(f"{node.name} is ready", node.is_healthy)
        tags = ["a'; echo $(id) `id` #", "--help", "check=/bin/sh", "long " * 30 + "tag", "turned \u202e round"]
        dead.cli("announce", "shop", 8080, "--weight", 3, "--vhost", "*.shop.example", *(f"--tag={tag}" for tag in tags))
        dead.cli("announce", "told", 8081, "--tag", "check=told every=60000")
        dead.kill()
        until("it is removed", lambda: "h1" not in control.cli("members", "--all").stdout)
        done = control.cli("token create", "--like", "h1")
        assert done.returncode == 0 and done.stdout.count("\n") == 1, done
        lines = [line.strip() for line in done.stderr.splitlines() if line.startswith("  hivemind ")]
        assert len(lines) == 2 and lines[0].startswith("hivemind announce db 5432 --check CHECK  # replace CHECK"), done.stderr
        words = subprocess.run(["sh", "-c", "printf '%s\\n' " + lines[1]], capture_output=True, text=True, check=True).stdout.splitlines()
        tags[-1] = "turned ??? round"
        assert words == ["hivemind", "announce", "shop", "8080", "--weight=3", "--vhost=*.shop.example", *(f"--tag={tag}" for tag in tags)], words
        assert "announce" not in control.cli("token create", "--like", "h2").stderr, "it is known to have nothing"
        successor.cli(*shlex.split(lines[1])[1:])
        until("the successor has the same", lambda: lines[1] in control.cli("token create", "--like", "h2").stderr)
        assert "--like h2 means --roles host" in control.cli("token create", "--like", "h2").stderr
        assert "announce" not in control.cli("token create", "--like", "c1").stderr, "it has no role host"
        assert "different cluster key" not in done.stderr


def test_like_copies_services_whose_events_have_expired():
    """The events of a machine are gone when others have changed enough. A member's services are in the state."""
    with Cluster() as cluster:
        ports = free_ports(3)
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n")
        join_line = f"join: ['127.0.0.1:{ports[0]}']\n"
        quiet = cluster.add("h1", ports[1], "host", join_line + """addresses: [127.0.0.1, 127.0.0.2]
services: [{name: mail, port: 25, tags: [own-address=127.0.0.9]}, {name: shop, port: 80, weight: 3, vhosts: [shop.example]}]\n""")
        large = [{"name": f"s{i}", "port": 1, "tags": [letter * 250 for letter in "abc"]} for i in range(60)]
        busy = cluster.add("h2", ports[2], "host", join_line + f"services: {json.dumps(large)}\n")
        for node in control, quiet, busy:
            node.start()
            until(f"{node.name} is ready", node.is_healthy)
        assert quiet.cli("drain", "shop").returncode == 0

        def like():
            return control.cli("token create", "--like", "h1").stderr

        def lines():
            return sorted(line for line in like().splitlines() if line.startswith("  hivemind "))

        wanted = ["  hivemind announce mail 25 --tag=own-address=127.0.0.9  # is own-address still right?",
                  "  hivemind announce shop 80 --weight=3 --vhost=shop.example  # it was drained, or not ready"]
        assert lines() == wanted, like()
        for change in range(120):  # more than HM_STATE_EVENTS_BYTES_MAX
            assert busy.cli("announce", "shop", 80, "--tag", f"t{change}").returncode == 0
        assert lines() == wanted, like()
        quiet.kill()
        busy.kill()
        until("both hosts are removed", lambda: len(control.members()) == 1)
        assert lines() == wanted, like()
        assert "more services than" in control.cli("token create", "--like", "h2").stderr
