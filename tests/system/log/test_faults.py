"""A cluster of real processes with kill -9, pauses, partitions, power cuts and full disks, while clients write,
read and register names: acknowledged entries must exist once, in the same order on every node, and the whole
history must be linearizable. Also checks the test itself: a build without fsync must fail."""

import contextlib
import http.client
import json
import os
import random
import re
import signal
import time

import pytest

import namespaces
import power
from cluster import BUILD, Cluster, free_ports, until
from dnsquery import A, NOERROR, NXDOMAIN, lookup
from history import Append, check
from requirements import unavailable_reason
from writers import Claimants, Workload, entries_of, log

SECONDS = float(os.environ.get("HIVEMIND_FAULTS_SECONDS", "20"))
SEED = int(os.environ.get("HIVEMIND_FAULTS_SEED", "0")) or random.SystemRandom().randrange(1, 10**6)
LIBRARY = str(BUILD / "tests/system/log/power.so")
NAME = "audit"
NODES = 3
# A disk must be full only during a fault. A long run needs 80 MiB for the journal before compaction, 16 MiB for the
# reserve file, and space for two snapshots and for the undo records of power.c.
DISK_MIB = 160


def short(wrong):
    """Values may be long."""
    return [re.sub(r"\.{10,}", "..", sentence)[:4000] for sentence in wrong[:10]]


class Field:
    """Three control nodes with one log, each at its place and on its disk."""

    def __init__(self, stack, namespace_error, roles="control"):
        self.cluster = stack.enter_context(Cluster())
        self.net = None
        self.disks = []
        if not namespace_error:
            self.net = namespaces.Net(NODES)
            stack.callback(self.net.close)
        ports = free_ports(NODES) if namespace_error else [9610] * NODES
        hosts = [netns.address for netns in self.net.namespaces] if self.net else ["127.0.0.1"] * NODES
        joins = ", ".join(f"{host}:{port}" for host, port in zip(hosts, ports))
        self.nodes = []
        for i in range(NODES):
            root = self.cluster.dir / f"disk{i}"
            if self.net:
                self.disks.append(namespaces.Disk(root, DISK_MIB))
                stack.callback(self.disks[i].close)
            else:
                root.mkdir()
            text = f"join: [{joins}]\n" + ("control: {bootstrap: true}\n" if i == 0 else "")
            node = self.cluster.add(f"c{i}", ports[i], roles, text, host=hosts[i],
                                    data=root / "data")
            node.inside = self.net.namespaces[i].inside if self.net else []
            self.nodes.append(node)
        self.env = {node: power.environment(LIBRARY, node.data) for node in self.nodes}
        self.stopped = []
        # Last in, first out: they end before the disks go.
        stack.callback(lambda: [node.kill() for node in self.nodes if node.alive()])

    def start(self, node):
        node.start(self.env[node])

    def begin(self, *options):
        for node in self.nodes:
            self.start(node)
        for node in self.nodes:
            until(f"{node.name} is healthy", node.is_healthy, 40)
        until("three vote", lambda: self.nodes[0].facts().get("control.voters") == "3")

        def created():
            done = log(self.nodes[0], "create", NAME, *options)
            return done and done.returncode in (0, 1)  # 1: an earlier attempt did it
        until("there is a log", created, 40)

    def kill(self, nodes, rng=None, retained=None):
        for node in nodes:
            node.kill()
        if rng:
            for node in nodes:
                print(f"     {node.name}: {power.cut(node.data, rng, retained)}", flush=True)

    def leader(self):
        """Of the event log, if anybody knows it; else anybody."""
        named = {node.name: node for node in self.nodes}
        expected = [node.leader() for node in self.nodes if node.alive()]
        return next((named[name] for name in expected if name in named), self.nodes[0])

    def heal(self):
        if self.net:
            self.net.heal()
        for disk in self.disks:
            disk.free()
        for node in self.stopped:
            node.signal(signal.SIGCONT)
        self.stopped.clear()
        for node in self.nodes:
            if node.process.poll() is None:
                continue
            assert node.process.returncode == -signal.SIGKILL, \
                f"{node.name} ended by itself with {node.process.returncode}"
            self.start(node)

    def copies(self, history, seconds=40):
        """What each node has, when all have the same; the log must take entries for that."""
        value, start = f"end-{time.monotonic_ns()}", time.monotonic()
        session = log(self.nodes[0], "session", timeout=10).stdout.strip()
        node = iter(range(10 ** 6))

        def append():
            done = log(self.nodes[next(node) % NODES], "append", NAME, value, "--session", session,
                       "--seq", 1)
            return done and done.returncode == 0 and done.stdout.strip()
        index = int(until("the log takes entries again", append, seconds))
        history.append(Append(value, start, time.monotonic(), index or None))
        copies = {}
        for one in self.nodes:
            def read(one=one):
                done = log(one, "read", NAME, "--local", "--format", "json", timeout=20)
                found = entries_of(done) if done and done.returncode == 0 else []
                return found if any(entry[1] == value for entry in found) else None
            copies[one.name] = until(f"{one.name} has caught up", read, 40)
        return copies


def registrars(node):
    """How many vote in the log of role names."""
    done = log(node, "members", "role.names", "--format", "json")
    report = json.loads(done.stdout) if done and done.returncode == 0 else []
    return sum("voter" in one["state"] or one["state"] == "leader" for one in report)


# ---- faults; each happens while the writers write, and is healed afterwards ----

def kill_one(field, rng):
    field.kill([rng.choice(field.nodes)])


def kill_leader(field, _):
    field.kill([field.leader()])


def kill_all(field, _):
    field.kill(field.nodes)


def power_one(field, rng):
    field.kill([rng.choice(field.nodes)], rng)


def power_all(field, rng):
    field.kill(field.nodes, rng)


def pause(field, rng):
    node = rng.choice([rng.choice(field.nodes), field.leader()])
    node.signal(signal.SIGSTOP)
    field.stopped.append(node)


def isolate(field, rng):
    one = rng.randrange(NODES)
    others = [other for other in range(NODES) if other != one]
    field.net.cut([(one, other) for other in others] + [(other, one) for other in others])


def one_way(field, rng):
    one, other = rng.sample(range(NODES), 2)
    field.net.cut([(one, other)])


def deaf(field, rng):
    one = rng.randrange(NODES)
    field.net.cut([(other, one) for other in range(NODES) if other != one])


def full_leader(field, _):
    field.disks[field.nodes.index(field.leader())].fill()


def full_follower(field, rng):
    leader = field.nodes.index(field.leader())
    field.disks[(leader + rng.randrange(1, NODES)) % NODES].fill()


def full_all(field, _):
    for disk in field.disks:
        disk.fill()


ANYWHERE = [kill_one, kill_leader, kill_all, power_one, power_all, power_all, pause]
NAMESPACE_FAULTS = [isolate, one_way, deaf, full_leader, full_follower, full_all]


def rounds(field, work, rng, faults, seconds):
    end = time.monotonic() + seconds
    number = 0
    work.go()
    bag = []
    while time.monotonic() < end:
        number += 1
        bag = bag or rng.sample(faults, len(faults))
        fault = bag.pop()
        work.until_done(rng.randrange(1, 12))  # the fault comes at any moment of the work
        print(f"round {number}: {fault.__name__}", flush=True)
        fault(field, rng)
        work.ended.wait(rng.uniform(0.0, 1.5))  # as long as this fault lasts
        field.heal()
        if rng.random() < 0.3:
            continue  # the next one comes before all is well
        work.rest()
        wrong = work.verdict(field)
        assert not wrong, f"seed {SEED}, round {number}, {fault.__name__}: {short(wrong)}"
        work.go()
    work.rest()
    wrong = work.verdict(field)
    assert not wrong, f"seed {SEED}: {short(wrong)}"
    return number


@pytest.mark.namespaces("net", optional=True)
@pytest.mark.parametrize("seconds", [SECONDS, pytest.param(1200, marks=pytest.mark.long)], ids=["short", "long"])
def test_log_history_is_linearizable_under_random_faults(seconds):
    namespace_error = unavailable_reason("networks")
    rng = random.Random(SEED)
    if namespace_error:
        print(f"no partitions and no full disks: namespaces are not permitted here ({namespace_error})")
    with contextlib.ExitStack() as stack:
        field = Field(stack, namespace_error)
        field.begin()
        work = Workload(NAME, field.nodes, SEED)
        stack.callback(work.close)
        number = rounds(field, work, rng, ANYWHERE + ([] if namespace_error else NAMESPACE_FAULTS), seconds)
        done = sum(isinstance(op, Append) and op.end is not None for op in work.history)
        print(f"seed {SEED}: {number} rounds, {done} appends acknowledged, "
              f"{len(work.history) - done} other operations")
        assert done > number, "hardly anything was appended"


@pytest.mark.namespaces("net", optional=True)
def test_name_registrations_are_linearizable_under_random_faults():
    namespace_error = unavailable_reason("networks")
    rng = random.Random(SEED)
    with contextlib.ExitStack() as stack:
        field = Field(stack, namespace_error, "control, names")
        field.begin()
        until("names are kept by three", lambda: registrars(field.nodes[0]) == 3)
        work = Claimants(field.nodes, SEED)
        stack.callback(work.close)
        number = rounds(field, work, rng, ANYWHERE + ([] if namespace_error else NAMESPACE_FAULTS), SECONDS / 2)
        print(f"seed {SEED}: {number} rounds, {work.acknowledged} claims answered, "
              f"{len(work.history) - work.acknowledged} not")
        assert work.acknowledged > number, "hardly anything was answered"


def fill_up(field, victims, work):
    """Large appends until the disks of these nodes are full and say so; some are acknowledged."""
    for disk in victims:
        for reserve in field.disks[disk].path.rglob("reserve.new"):  # which would last for hours
            reserve.unlink()
        field.disks[disk].fill()
    full = [field.nodes[disk] for disk in victims]

    def reported():
        for number in range(4):
            op = Append(f"{time.monotonic_ns()}-{number}-" + "x" * 300000, time.monotonic())
            work.append(op)
            done = log(field.nodes[number % NODES], "append", NAME, "-", data=op.value, timeout=10)
            if done and done.returncode == 0:
                op.end, op.index = time.monotonic(), int(done.stdout) or None
        texts = [node.cli("status") for node in full]
        assert all(node.alive() for node in field.nodes), "a full disk has ended a node"
        return all(text.returncode == 1 and "no space left" in text.stdout for text in texts)
    until("the full disks are told", reported, 60)
    for node in full:  # others may have a quorum without it, so it does not say that there is none
        assert "cannot reach a majority" not in node.cli("control status").stdout


@pytest.mark.namespaces("net")
def test_a_change_that_a_full_disk_cannot_store_does_not_succeed():
    """What a restart would undo is no success, by any way to ask."""
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster())
        disk = namespaces.Disk(cluster.dir / "disk", 10)
        stack.callback(disk.close)
        port, api = free_ports(2)
        tokens = cluster.dir / "tokens"
        tokens.write_text("admin-0123456789abcdef admin\n")
        tokens.chmod(0o600)
        node = cluster.add("a", port, "control, host, http", f"control: {{bootstrap: true}}\n"
                           f"http: {{listen: '127.0.0.1:{api}', tokens: {tokens}}}\n", data=disk.path / "data").start()
        until("it is healthy", node.is_healthy)
        assert node.cli("announce", "old", 4000).returncode == 0
        disk.fill()
        for command in (("withdraw", "old"), ("announce", "new", 4001)):
            done = node.cli(*command)
            assert done.returncode == 1 and "committed (log index" in done.stdout, done
            assert "no space left on disk) and would be lost in a restart" in done.stderr, done
        assert node.json("announce", "new", 4001)["status"] == "NO_SPACE"
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", api, timeout=20)) as connection:
            connection.request("POST", "/services", json.dumps({"name": "new", "port": 4001}),
                               {"Authorization": "Bearer admin-0123456789abcdef"})
            answer = connection.getresponse()
            report = json.load(answer)
            assert answer.status == 507 and "would be lost in a restart" in report["error"], report
        disk.free()
        done = node.cli("announce", "new", 4001)  # at once, though the last attempt has just failed
        assert done.returncode == 0, done
        node.kill()
        node.start()
        until("it is healthy again", node.is_healthy)
        until("it has what was acknowledged", lambda: "new" in node.cli("services").stdout)
        assert "old" not in node.cli("services").stdout


@pytest.mark.namespaces("net")
def test_dns_follows_without_a_disk():
    """A control node whose cannot write journal answers with what the others commit, and counts for no quorum."""
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster())
        disk = namespaces.Disk(cluster.dir / "disk", DISK_MIB)
        stack.callback(disk.close)
        *ports, port, other = free_ports(7)
        join = f"join: ['127.0.0.1:{ports[0]}']\n"
        full = cluster.add("full", ports[0], "control, dns", "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{port}'], zones: [{{name: test}}]}}\n", data=disk.path / "data").start()
        others = [cluster.add(f"c{i}", ports[i], "control", join).start() for i in (1, 2)]
        host = cluster.add("host", ports[3], "host", join + "services: [{name: web, port: 80}]\n").start()
        dns = cluster.add("dns", ports[4], "dns", join + f"dns: {{listen: ['127.0.0.1:{other}'], zones: [{{name: test}}]}}\n").start()

        def code(name):
            return (lookup(("127.0.0.1", port), f"{name}.test", A) or [None])[0]

        def has_failed():
            log(others[0], "append", NAME, "-", data="x" * 300000, timeout=10)
            return full.logged("cannot write journal")

        until("three vote", lambda: full.facts().get("control.voters") == "3")
        until("the service is answered", lambda: code("web") == NOERROR)
        assert log(full, "create", NAME).returncode == 0
        for reserve in disk.path.rglob("reserve.new"):
            reserve.unlink()
        disk.fill()
        until("the journal of the leader fails", has_failed, 60)
        host.kill()
        until("a host that has failed is not answered", lambda: code("web") == NXDOMAIN)
        for command in (("create", "fresh"), ("delete", NAME)):
            done = log(others[0], *command)
            assert done.returncode == 0, done
        assert dns.cli("dns add", "test", "new", 60, "A", "10.0.0.1").returncode == 0
        until("a new record is answered", lambda: code("new") == NOERROR)

        next(node for node in others if node.name != node.leader()).kill()
        left = next(node for node in others if node.alive())
        until("the leader has no quorum", lambda: left.cli("control status").returncode == 5)
        disk.free()
        until("it has written all, and votes", lambda: full.is_healthy() and left.is_healthy(), 40)
        assert dns.cli("dns add", "test", "last", 60, "A", "10.0.0.1").returncode == 0
        until("it votes in the new log, too", lambda: log(full, "append", "fresh", "x").returncode == 0)
        full.kill()
        full.start()
        until("all is there after a restart", lambda: code("new") == code("last") == NOERROR)


@pytest.mark.namespaces("net")
@pytest.mark.large
def test_logs_recover_from_full_disks():
    with contextlib.ExitStack() as stack:
        field = Field(stack, None)
        field.env = {node: {} for node in field.nodes}  # the disks fill up, not power.c's
        field.begin("--keep-bytes", 8 << 20)
        history = []
        for case in ("a follower", "the leader", "all"):
            leader = field.nodes.index(field.leader())
            victims = {"a follower": [(leader + 1) % NODES], "the leader": [leader],
                       "all": list(range(NODES))}[case]
            print(f"full: {case}", flush=True)
            before = len(history)
            fill_up(field, victims, history)
            acknowledged = sum(op.end is not None for op in history[before:])
            if case != "all":
                assert acknowledged, f"with {case} full nothing is committed"
            field.heal()
            for node in field.nodes:
                until(f"{node.name} is healthy again", node.is_healthy, 40)
            wrong = check(history, field.copies(history))
            assert not wrong, f"{case}: {short(wrong)}"
            print(f"     {acknowledged} large appends acknowledged, all are there")
        for node in field.nodes:  # each second would be too often: the log may be on the same disk
            output = node.log.read_text()
            assert 0 < output.count("cannot write journal") <= output.count("journal writable again"), node.name


@pytest.mark.namespaces("net", optional=True)
@pytest.mark.slow
def test_a_build_without_fsync_is_caught():
    namespace_error = unavailable_reason("networks")
    with contextlib.ExitStack() as stack:
        field = Field(stack, namespace_error)
        field.begin()
        work = Workload(NAME, field.nodes, SEED)
        stack.callback(work.close)
        work.go()
        until("something is acknowledged", lambda: work.acknowledged > 3)
        work.rest()
        assert not check(work.history, field.copies(work.history))
        for node in field.nodes:
            power.lie(node.data)
        safe = work.acknowledged
        work.go()
        until("more is acknowledged", lambda: work.acknowledged > safe + 5)
        field.kill(field.nodes, random.Random(SEED), 0.0)
        work.rest()
        field.heal()
        wrong = check(work.history, field.copies(work.history))
        print(f"caught: {short(wrong)}")
        assert any("was acknowledged at" in sentence for sentence in wrong)
