"""A backup of the control plane, and its restore after every control node has lost its data, while a DNS server
and a host keep running; with real processes."""

import gzip
import hashlib
import json
import os
import pathlib
import shutil
import signal
import socket
import stat
import subprocess
import time

import pytest

import dnsquery
from api_client import Api
from api_node import ADMIN, TOKENS
from cluster import ENVIRONMENT, HIVEMIND, Cluster, corrupt_byte, free_ports, hivemind, until
from control_cluster import control_plane, start, voters
from paths import ROOT
from propagation import wait_until_applied

pytestmark = pytest.mark.slow

EPOCH = 65536
NO_QUORUM = 5


def addresses(server, name):
    reply = dnsquery.lookup(server, f"{name}.corp.internal", dnsquery.A)
    return reply[1] if reply and reply[0] == dnsquery.NOERROR else []


def run_ok(node, command, *arguments):
    done = node.cli(command, *arguments)
    assert done.returncode == 0, (node.name, command, arguments, done)
    return done.stdout


def bad(done, code, *expected):
    assert done.returncode == code and all(text in done.stderr for text in expected), (done, expected)


def read(node, name):
    return [json.loads(line)["data"] for line in
            run_ok(node, "log read", name, "--format", "json").splitlines()]


def indexes(node):
    return [json.loads(line)["index"] for line in
            run_ok(node, "events", "--format", "json").splitlines()]


def describe_backup(file):
    done = hivemind("control", "backup", "--check", file, "--format", "json")
    assert done.returncode == 0, done
    report = json.loads(done.stdout)
    return report, {one["name"]: one for one in report["logs"]}


def restore(node, file, *arguments):
    return hivemind("control", "restore", file, "-c", node.file, *arguments)


def test_a_lost_control_plane_is_restored_from_a_backup():
    with Cluster() as cluster:
        nodes, join, dns, host, server = start(cluster, "control, names")
        file = cluster.dir / "backup"
        run_ok(host, "log create", "audit")
        for number in range(1, 6):
            assert run_ok(host, "log append", "audit", f"paid {number}").strip() == str(number)
        run_ok(host, "names register", "printer", "--owner", "alice")
        run_ok(host, "emit", "deploy", "v7")
        events = indexes(host)
        serial = dnsquery.serial(server, "corp.internal")
        run_ok(nodes[2], "control backup", file)
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        assert sorted(path.name for path in cluster.dir.glob("backup*")) == ["backup"]
        report, logs = describe_backup(file)
        assert list(logs) == ["events", "audit", "role.names"], logs
        assert report["epoch"] == 1 and report["members"] == 5 and report["hosts"] >= 1, report
        assert report["node"] == "c3" and not report["local"], report

        # Everything is lost that the control nodes had.
        nodes[1].kill()
        bad(restore(cluster.add("c9", free_ports(1)[0], "control, names"), file, "--yes"), 1,
            "control node c", "hivemind token create --like c9")
        for node in nodes:
            node.kill()
        bad(restore(nodes[1], file, "--yes"), 1, "identity already exists")
        for node in nodes:
            shutil.rmtree(node.data)
        attempt = restore(nodes[1], file)  # without a terminal: no
        bad(attempt, 1, "nothing was changed")
        assert "epoch 65537 replaces epoch 1" in attempt.stdout, attempt
        assert restore(nodes[1], file, "--check").returncode == 0
        assert not nodes[1].data.exists()
        if os.geteuid() == 0:  # the node's user has put a link in the place of its directory
            (cluster.dir / "of-root").mkdir()
            nodes[1].data.symlink_to(cluster.dir / "of-root")
            os.lchown(nodes[1].data, 65534, 65534)
            refused = restore(nodes[1], file, "--yes")
            assert not list((cluster.dir / "of-root").iterdir()), refused
            bad(refused, 1, "set `data_dir` to its target")
            nodes[1].data.unlink()
        done = restore(nodes[1], file, "--yes")
        assert done.returncode == 0 and "epoch 65537 begins" in done.stdout, done
        bad(restore(nodes[1], file, "--yes"), 1, "already exists")

        survivor = nodes[1].start()
        until("it has a quorum of one", lambda: voters(survivor) == 1)
        bad(restore(survivor, file, "--yes"), 1, f") is using {survivor.data}")
        for node in (dns, host):
            until(f"{node.name} follows", lambda node=node:
                  node.facts().get("epoch") == str(1 + EPOCH) and node.is_healthy())
        nodes[0].file.write_text(nodes[0].text.replace("control: {bootstrap: true}\n", join))
        for node in (nodes[0], nodes[2]):
            node.start()
            until(f"{node.name} joins", node.is_healthy)
        until("all three vote", lambda: voters(survivor) == 3)
        assert survivor.members() == ["c1", "c2", "c3", "d1", "h1"]

        # What was there is there, for all of them, and goes on.
        for node in (*nodes, host):
            assert read(node, "audit") == [f"paid {number}" for number in range(1, 6)]
            assert "alice" in run_ok(node, "names check", "printer")
        bad(host.cli("names register", "printer", "--owner", "bob"), 1, "alice")
        run_ok(host, "names register", "scanner", "--owner", "bob")
        assert run_ok(host, "log append", "audit", "paid 6").strip() == "6"
        assert addresses(server, "web")
        until("the serial is higher",
              lambda: dnsquery.serial(server, "corp.internal") >= serial + (1 << 20))
        run_ok(host, "announce", "api", "9090", "--timeout", "10s")
        until("the new service is served", lambda: addresses(server, "api"))
        later = indexes(host)
        assert later == list(range(later[0], later[-1] + 1)), later
        assert events[-1] < later[-1] and set(events) <= set(later), (events, later)

        # It needs none of what it was made from: the others carry on without it.
        for name in ("audit", "role.names"):
            until(f"three vote in {name}", lambda name=name: next(
                one["voters"] for one in json.loads(run_ok(host, "log list", "--format", "json"))
                if one["name"] == name) == 3)
        survivor.kill()
        run_ok(host, "announce", "late", "9091", "--timeout", "15s")
        until("the log has another leader",
              lambda: host.cli("log append", "audit", "paid 7").returncode == 0)
        until("the names have another leader",
              lambda: host.cli("names check", "scanner").returncode == 0)
        # A backup of the new cluster begins above it once more.
        run_ok(nodes[0], "control backup", file)
        assert describe_backup(file)[0]["next_epoch"] == 1 + 2 * EPOCH


def backup_behind(node, file, write):
    """Asks the node for it while that stands still and others go on: it has all of that to catch up
    with when it answers. On a slow machine the writing takes so long that the node is removed; then
    it refuses until it is let in again, and is asked once more."""
    node.signal(signal.SIGSTOP)
    write()
    unix = pathlib.Path("/proc/net/unix")
    before = unix.read_text().count(str(node.socket))
    with subprocess.Popen([str(HIVEMIND), "control", "backup", str(file), "--socket",
                           str(node.socket), "--timeout", "20s"], env=ENVIRONMENT,
                          stdout=subprocess.DEVNULL) as attempt:
        until("it has asked", lambda: unix.read_text().count(str(node.socket)) > before)
        node.signal(signal.SIGCONT)
        code = attempt.wait(30)
    assert code in (0, NO_QUORUM), code
    if code == NO_QUORUM:
        until("the node is let in again and makes the backup",
              lambda: node.cli("control backup", file).returncode == 0, 60)


def test_a_backup_is_complete_and_validated():
    with Cluster() as cluster:
        nodes, _, _, host, _ = start(cluster, "control, names")
        file = cluster.dir / "backup"
        data = cluster.dir / "data"
        data.write_bytes(b"x" * 300000)
        run_ok(host, "log create", "audit")
        leader = {one["name"]: one["leader"] for one in
                  json.loads(run_ok(host, "log list", "--format", "json"))}["audit"]
        follower = next(node for node in nodes
                        if node.name not in (leader, nodes[0].leader()))
        last = 0

        def write():
            nonlocal last
            for _ in range(4):
                with data.open("rb") as content:
                    last = int(subprocess.run(
                        [str(HIVEMIND), "log", "append", "audit", "-", "--socket",
                         str(host.socket)], env=ENVIRONMENT, stdin=content, check=True,
                        capture_output=True, timeout=30).stdout)

        for count in (4, 8):
            backup_behind(follower, file, write)
            _, logs = describe_backup(file)
            assert logs["audit"]["index"] == last == count, (logs, last)
        # Over a pipe it is the same file; the event log may have gone on.
        piped = subprocess.run([str(HIVEMIND), "control", "backup", "-", "--socket",
                                str(nodes[0].socket)], env=ENVIRONMENT, capture_output=True,
                               timeout=30, check=True).stdout
        (cluster.dir / "piped").write_bytes(piped)
        assert describe_backup(cluster.dir / "piped")[1]["audit"] == logs["audit"]

        # What is not whole is not taken, and said where.
        data = file.read_bytes()
        wrong = cluster.dir / "wrong"
        for content, expected in ((data[:-1], "is truncated"), (data[:300], "is truncated"),
                                  (b"", "in its header"), (b"x" * 100, "not a Hivemind backup"),
                                  (corrupt_byte(data, -100), "do not match their checksum. Try an earlier daily backup"),
                                  (data[:8] + b"\3" + data[9:], "has format 3")):
            wrong.write_bytes(content)
            bad(hivemind("control", "backup", "--check", wrong), 1, str(wrong), expected)
            bad(restore(nodes[0], wrong, "--yes"), 1, str(wrong), expected)
        bad(hivemind("control", "backup", "--check", cluster.dir / "none"), 3, "No such file")
        bad(host.cli("control backup", file), 3, "not a control node")
        bad(nodes[0].cli("control backup", cluster.dir / "no" / "where"), 1, "No such file",
            "Create the directory first")
        bad(nodes[0].cli("control backup"), 2, "expected FILE")
        link = cluster.dir / "link"
        link.symlink_to("/dev/null")
        for taken in link, cluster.dir:
            bad(nodes[0].cli("control backup", taken), 1, f"{taken} exists and is not a regular file")
        assert link.is_symlink()

        # Another key, other roles, a name that is somebody else's.
        other = cluster.add("c9", free_ports(1)[0], "control")
        bad(restore(other, file, "--yes"), 1, "role names")
        other.file.write_text(other.text.replace("roles: [control]", "roles: [control, names]")
                              .replace("name: c9", "name: h1"))
        bad(restore(other, file, "--yes"), 1, "name h1 belongs to")
        key = cluster.dir / "other-keys" / "cluster.key"
        assert hivemind("keygen", "--cluster", key.parent).returncode == 0
        other.file.write_text(other.text.replace("roles: [control]", "roles: [control, names]")
                              .replace(str(cluster.key), str(key)))
        other.write_credentials()
        bad(restore(other, file, "--yes"), 1, "--other-key")
        with file.open("rb") as content:
            subprocess.run([str(HIVEMIND), "control", "restore", "-", "-c", str(other.file), "--yes",
                            "--other-key"], env=ENVIRONMENT, stdin=content, timeout=30, check=True)
        other.start()
        until("the copy is a cluster of its own", lambda: voters(other) == 1)
        assert run_ok(other, "log append", "audit", "y").strip() == "9"

        # Without a quorum there is what one node has, when it is asked for.
        for node in nodes[:2]:
            node.kill()
        until("degraded", lambda: nodes[2].cli("control status").returncode == 5)
        bad(nodes[2].cli("control backup", file, "--timeout", "10s"), 5, "--local")
        assert file.read_bytes() == data
        run_ok(nodes[2], "control backup", file, "--local")
        report, logs = describe_backup(file)
        assert report["local"] and logs["audit"]["index"] == 8, report


def test_any_control_node_saves_every_log():
    with Cluster() as cluster:
        nodes, join = control_plane(cluster, roles="control, names")
        file = cluster.dir / "backup"
        # Each lacks a log, and the fourth has neither the role nor ever had the logs.
        for node in nodes:
            run_ok(nodes[0], "log create", f"not-{node.name}")
            run_ok(nodes[0], "log remove", f"not-{node.name}", node.name)
            for number in range(3):
                run_ok(nodes[0], "log append", f"not-{node.name}", f"{node.name} {number}")
        until("the names have a leader", lambda: nodes[0].cli(
            "names register", "printer", "--owner", "alice").returncode == 0)
        lacking = cluster.add("c4", free_ports(1)[0], "control", join).start()
        until("it is in", lacking.is_healthy)
        for node in (*nodes, lacking):
            run_ok(node, "control backup", file)
            _, logs = describe_backup(file)
            assert {name: one["index"] for name, one in logs.items() if name != "events"} == {
                "not-c1": 3, "not-c2": 3, "not-c3": 3, "role.names": 1}, (node.name, logs)

        # What is restored has what came from others, too.
        for node in (*nodes, lacking):
            node.kill()
        shutil.rmtree(nodes[0].data)
        assert restore(nodes[0], file, "--yes").returncode == 0
        nodes[0].start()
        until("it has a quorum of one", lambda: voters(nodes[0]) == 1)
        assert read(nodes[0], "not-c1") == [f"c1 {number}" for number in range(3)]
        assert "alice" in run_ok(nodes[0], "names check", "printer")


def test_a_replica_that_withholds_a_log_is_reported():
    with Cluster() as cluster:
        nodes, _ = control_plane(cluster)
        file = cluster.dir / "backup"
        run_ok(nodes[0], "log create", "audit")
        for node in nodes[:2]:
            run_ok(nodes[0], "log remove", "audit", node.name)
        until("it has one voter", lambda: next(
            one["voters"] for one in json.loads(run_ok(nodes[0], "log list", "--format", "json"))
            if one["name"] == "audit") == 1)
        nodes[2].signal(signal.SIGSTOP)  # a member until the others find out
        bad(nodes[0].cli("control backup", file), 4, "no replica of log audit", "c3",
            "do not respond")
        assert not file.exists()


def test_a_second_restore_is_distinguished_from_the_first():
    with Cluster() as cluster:
        nodes, _, dns, host, _ = start(cluster, "control, names")
        file = cluster.dir / "backup"
        run_ok(nodes[0], "control backup", file)
        for node in nodes:
            node.kill()
        for epoch in (1 + EPOCH, 1 + 2 * EPOCH):
            shutil.rmtree(nodes[1].data)
            owner = 65534 if os.geteuid() == 0 else os.geteuid()
            if epoch == 1 + EPOCH:
                nodes[1].data.mkdir(mode=0o700)
                os.chown(nodes[1].data, owner, -1)
            else:  # a new machine: only what it is made in is there
                os.chown(cluster.dir, owner, -1)
            done = restore(nodes[1], file, "--yes")
            assert done.returncode == 0, done
            made = [nodes[1].data, *nodes[1].data.iterdir()]
            assert {path.stat().st_uid for path in made} == {owner}, made
            nodes[1].start()
            if epoch > 1 + EPOCH:  # they know another one of this number
                until("it says so", lambda: "control recover` here" in nodes[1].cli("status").stdout)
                run_ok(nodes[1], "control recover", "--yes")
            for node in (dns, host):
                until(f"{node.name} follows", lambda node=node: node.facts().get("epoch") ==
                      str(epoch) and node.is_healthy())
            nodes[1].kill()


def doctor(node):
    return subprocess.run([HIVEMIND, "doctor", "--socket", node.socket], env=ENVIRONMENT, text=True, capture_output=True,
                          check=False).stdout


def test_a_restore_on_another_machine_fences_old_control_nodes():
    """A control node that comes back later knows nobody there, and hears that it was left behind. A host that kept
    running follows the restored node by its control certificate."""
    with Cluster() as cluster:
        nodes, _, dns, host, _ = start(cluster, "control")
        file = cluster.dir / "backup"
        run_ok(nodes[0], "control backup", file)
        for node in (*nodes, dns):
            node.kill()
        other = cluster.add("c9", free_ports(1)[0], "control")
        assert restore(other, file, "--yes").returncode == 0
        until("it leads", other.start().is_healthy)
        until("the host follows", lambda: host.facts().get("epoch") == str(1 + EPOCH) and host.is_healthy())
        assert "do not arrive" not in doctor(other), "no firewall is in the way"
        nodes[0].start()
        until("the old one is fenced", lambda: nodes[0].facts().get("phase") == "fenced", 60)
        assert nodes[0].stop() == 0  # it forgets who said so
        nodes[0].start()
        until("it is fenced again", lambda: nodes[0].facts().get("phase") == "fenced", 60)
        run_ok(nodes[0], "control rejoin", "--yes")
        until("it has joined", lambda: nodes[0].is_healthy() and nodes[0].facts()["epoch"] == str(1 + EPOCH), 30)


def test_doctor_names_the_hosts_that_the_backup_lacks():
    """Neither a revoked host nor a machine that was never a member is reported."""
    def list_unadmitted(node):
        findings = json.loads(hivemind("doctor", "-c", node.file, "--format", "json").stdout)["findings"]
        return [one["what"].split()[0] for one in findings if one["check"] == "unadmitted-nodes"]

    def create_token(name):
        token = cluster.dir / f"online-token-of-{name}"
        token.touch(0o600)
        token.write_text(run_ok(control, "token create", "--roles", "host"))
        return token

    def add_host(name):
        token = create_token(name)
        return cluster.add(name, free_ports(1)[0], "host", f"{join}token_file: {token}\n")

    with Cluster() as cluster:
        (control,), join = control_plane(cluster, 1)
        file = cluster.dir / "backup"
        revoked = add_host("revoked").start()
        until("the first host has joined", revoked.is_healthy)
        run_ok(control, "control backup", file)
        late, stranger = add_host("late").start(), add_host("stranger")
        until("the second host has joined", late.is_healthy)

        control.kill()
        revoked.kill()
        shutil.rmtree(control.data)
        assert restore(control, file, "--yes").returncode == 0
        until("the restored node leads", control.start().is_healthy)
        until("doctor names the second host", lambda: list_unadmitted(control) == ["late"], 90)
        run_ok(control, "revoke", "revoked", "--yes")
        for node, field in (revoked, "joining.revoked"), (stranger, "joining.obstacle"):
            node.start()
            until(f"{node.name} is refused", lambda node=node, field=field: field in node.facts())
        assert list_unadmitted(control) == ["late"]
        assert "late" not in control.members()

        late.stop()
        create_token("late")
        until("the second host has joined with a new token", late.start().is_healthy)
        assert not list_unadmitted(control)


def test_a_node_with_all_roles_regains_its_services():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, host",
                           "control: {bootstrap: true}\nservices: [{name: db, port: 5432}]\n").start()
        until("it is ready", node.is_healthy)
        run_ok(node, "announce", "web", "8080", "--vhost", "shop.test")
        file = cluster.dir / "backup"
        run_ok(node, "control backup", file)
        node.kill()
        shutil.rmtree(node.data)
        done = restore(node, file, "--yes")
        assert done.returncode == 0, done
        # What the configuration has is its matter from then on.
        for text, served in ((node.text, ["db", "web"]), (node.text.replace("db", "sql"), ["sql", "web"])):
            node.file.write_text(text)
            node.start()
            until(f"it serves {served}", lambda served=served: served == sorted(
                one["service"] for one in node.json("services") or []))
            node.kill()


def test_an_instance_whose_check_is_lost_is_not_served():
    with Cluster() as cluster, socket.create_server(("127.0.0.1", 0), backlog=4096) as listener:
        port = listener.getsockname()[1]
        services = f"""services:
          - {{name: db, port: {port}, tags: [replica], check: {{command: "test -n secret-argument"}}}}
          - {{name: both, port: {port}, tags: [check=tcp], check: {{command: "true"}}}}
          - {{name: cache, port: {port}, check: {{command: "false"}}}}
          - {{name: plain, port: {port}}}
"""
        node = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n" + services).start()
        file = cluster.dir / "backup"

        def await_served(*names):
            expected = {name: name in names for name in ("db", "both", "cache", "plain", "web")}
            until(f"only {names} are served", lambda: {one["service"]: one["served"] for one in node.json("services") or []} == expected)

        until("the node is ready", node.is_healthy)
        run_ok(node, "announce", "web", port, "--check", "tcp")
        await_served("db", "both", "plain", "web")
        command = f"hivemind announce db {port} --check CHECK --tag=replica\n"
        for _ in range(2):  # the second backup contains the instances without their checks
            run_ok(node, "control backup", file)
            assert b"secret-argument" not in file.read_bytes()
            node.kill()
            shutil.rmtree(node.data)
            node.file.write_text(node.text.replace(services, ""))
            done = restore(node, file, "--yes")
            assert command in done.stdout and done.stdout.count("--check CHECK") == 3, done
            until("the node is ready", node.start().is_healthy)
            await_served("plain", "web")
            run_ok(node, "announce", "web", port, "--check", "tcp")  # rewrites the saved announcements

        assert node.stop() == 0
        until("the node is ready", node.start().is_healthy)
        await_served("plain", "web")
        report = hivemind("doctor", "-c", node.file)
        assert report.returncode == 1 and command in report.stdout, report
        done = node.cli("announce", "both", port, "--check", "tcp", "--wait-healthy")
        assert done.returncode == 0 and "drops settings" not in done.stderr and "restore" not in done.stderr, done
        await_served("both", "plain", "web")
        assert "without the health check" in node.cli("announce", "cache", port).stderr
        run_ok(node, "drain", "cache")
        node.file.write_text(node.text)
        node.signal(signal.SIGHUP)
        await_served("db", "both", "plain", "web")


def test_drains_ttls_and_pauses_are_restored():
    with Cluster() as cluster:
        text = "control: {bootstrap: true}\nservices: [{name: declared, port: 81}]\n"
        node = cluster.add("c1", free_ports(1)[0], "control, host", text).start()
        file = cluster.dir / "backup"

        def read_served():
            return {one["service"]: one["served"] for one in node.json("services") or []}

        until("the node is ready", node.is_healthy)
        for name, *options in ("old",), ("new",), ("remote", "--address", "192.0.2.7"), ("long", "--ttl", "1h"):
            run_ok(node, "announce", name, 80, "--check", "none", *options)
        for name in "old", "remote", "declared":
            run_ok(node, "drain", name)
        assert node.json("services", "long")[0]["tags"] == node.json("services", "new")[0]["tags"]
        run_ok(node, "announce", "short", 80, "--check", "none", "--ttl", "3s")
        run_ok(node, "pause", "new")
        run_ok(node, "control backup", file)
        node.kill()
        shutil.rmtree(node.data)
        done = restore(node, file, "--yes")
        expected = {"old": False, "remote": False, "declared": False, "new": True, "long": True}
        for _ in range(2):
            until("the node is ready", node.start().is_healthy)
            until("the drains remain, and the short TTL has expired", lambda: read_served() == expected)
            until("the pause remains", lambda: [pause["service"] for pause in node.json("pause") or []] == ["new"])
            assert node.stop() == 0
        assert "old:80" in done.stdout and "new:80" not in done.stdout, done
        assert "`hivemind resume NAME`: new\n" in done.stdout, done


def test_an_offline_machine_regains_its_services():
    """The log forgets a host that fails, and the backup has what it announced."""
    with Cluster() as cluster:
        ports = free_ports(2)
        first = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n").start()
        host = cluster.add("w1", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\n").start()
        until("the host is in it", host.is_healthy)
        run_ok(host, "announce", "web", "8080")
        host.kill()
        until("it is removed", lambda: first.members() == ["c1"])
        run_ok(first, "control backup", cluster.dir / "backup")
        first.kill()
        shutil.rmtree(host.data)
        host.file.write_text(host.text.replace("[host]", "[control, host]"))
        assert restore(host, cluster.dir / "backup", "--yes").returncode == 0
        host.start()
        until("its service is back", lambda: host.json("services"))


def test_a_host_can_restore_the_cluster():
    """It has its data still, and what it announced."""
    with Cluster() as cluster:
        control, own = free_ports(2)
        first = cluster.add("c1", control, "control", "control: {bootstrap: true}\n").start()
        until("there is a cluster", first.is_healthy)
        host = cluster.add("w1", own, "host", f"join: [127.0.0.1:{control}]\n").start()
        until("the host is in it", host.is_healthy)
        run_ok(host, "announce", "web", "8080")
        file = cluster.dir / "backup"
        run_ok(first, "control backup", file)
        # Another machine has its name.
        other = cluster.add("w2", free_ports(1)[0], "control")
        other.file.write_text(other.text.replace("name: w2", "name: w1"))
        bad(restore(other, file, "--yes"), 1, "name w1 belongs to", f"running at 127.0.0.1:{own}")
        first.kill()
        late = cluster.add("w3", free_ports(1)[0], "host", f"join: [127.0.0.1:{own}]\n").start()
        until("a newcomer hears why nobody lets it in",
              lambda: f"w1 at 127.0.0.1:{own} cannot reach a control node" in late.cli("status").stdout)
        for node in late, host:
            node.kill()
        bad(restore(host, file, "--yes"), 1, "add it to `roles`")
        host.file.write_text(host.text.replace("[host]", "[control, host]"))
        assert restore(host, file, "--yes").returncode == 0
        host.start()
        until("it is back", host.is_healthy)
        until("so is its service", lambda: host.json("services"))
        assert host.members() == ["w1"] and host.leader() == "w1"


# Replaces the requests to a node. The state is the file $STATE.
NODE = f"""#!/bin/sh
case "$*" in
"backup "*) exec {HIVEMIND} "$@" ;;
"control backup "*) cp "$STATE" "$3" ;;
"store backup "*) echo "${{ROWS-rows}}" | gzip >"$3/store/blog.gz"; echo "hivemind: cannot back up these datasets: lost." >&2; exit 1 ;;
esac
"""

TIMEOUT = """#!/bin/sh
case "$*" in "-k 10 6h ssh"*) shift 3; exec /usr/bin/timeout 3 "$@" ;; *) exec /usr/bin/timeout "$@" ;; esac
"""


def rename_source(backup, name):
    """Returns the content of a backup of node c1 with another name of two bytes, and with valid checksums."""
    rest, result = backup[16:].replace(b"\x02c1", b"\x02" + name, 1), backup[:16]
    checksum = hashlib.blake2b(result, digest_size=32).digest()
    while rest:
        size = 4 + int.from_bytes(rest[:4], "little")
        checksum = hashlib.blake2b(checksum + rest[:size], digest_size=32).digest()
        result, rest = result + rest[:size] + checksum, rest[size + 32:]
    return result


def save_states(cluster):
    """Returns two backups of one cluster: without and with unique names."""
    plain, with_names = cluster.dir / "plain.backup", cluster.dir / "names.backup"
    node = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
    until("the node is ready", node.is_healthy)
    run_ok(node, "control backup", plain)
    node.stop()
    node.file.write_text(node.text.replace("[control]", "[control, names]"))
    node.start()
    until("a name is registered", lambda: node.cli("names register", "printer", "--owner", "alice").returncode == 0)
    run_ok(node, "control backup", with_names)
    node.kill()
    return plain, with_names


@pytest.mark.needs("mounts")
def test_the_daily_backup_handles_foreign_clusters_and_disk_faults():
    """Other clusters, places without their disk, and full disks."""
    with Cluster() as cluster:
        here = cluster.dir
        for path in "bin", "var", "srv", "nas":
            (here / path).mkdir()
        for name, text in {"hivemind": NODE, "timeout": TIMEOUT, "apt-get": "#!/bin/sh\nexit 1\n",
                           "flock": '#!/bin/sh\nshift 2; exec /usr/bin/flock --nonblock "$@"\n',
                           "ssh": '#!/bin/sh\n[ ! "$WHY" ] || { echo "$WHY" >&2; exit 255; }\nshift $(($# - 1)); [ ! "$SILENT" ] || sleep 100; ulimit -f ${ROOM:-unlimited}; exec sh -c "$1"\n'}.items():
            (here / "bin" / name).write_text(text)
            (here / "bin" / name).chmod(0o755)

        plain, with_names = save_states(cluster)
        states = {"first": plain, "names": with_names, "second": pathlib.Path(__file__).with_name("held_at_level_10.backup"), "forged": here / "forged"}
        first_id, second_id = (json.loads(hivemind("control", "backup", "--check", states[name], "--format", "json").stdout)["cluster"]
                               for name in ("first", "second"))
        first, second = f"hivemind-c1-{first_id}", f"hivemind-c1-{second_id}"

        def save(directory, state, **more):
            env = {"PATH": f"{here}/bin:{os.environ['PATH']}", "COPY_TO": directory, "STATE": states[state], **more}
            script = f"mount --bind {here}/var /var; mount --bind {here}/srv /srv; exec sh {ROOT}/modules/commands/setup/backup.sh save"
            return subprocess.run(["unshare", "--mount", "sh", "-ec", script], env=env, text=True, capture_output=True, check=False).stderr

        def files(path):
            return sorted(one.name for one in (here / path).iterdir())

        far = f"nas:{here}/nas"
        assert "cannot back up these datasets: lost." in save(far, "first")
        assert files(f"nas/{first}/store") == ["blog.gz"]
        os.chown(here / "var/backups/hivemind/id", 1, 1)
        save(far, "first")
        assert (here / f"nas/{first}/id").stat().st_uid == 0, "NFS does not let root give files an owner"
        assert (here / f"nas/{first}/control.backup").stat().st_nlink == 1, "exFAT and many shares have no hard links"
        for state in "names", "first", "first":
            save(far, state)
        saved = (here / "nas" / first / "control-names.backup").read_bytes()
        assert saved == with_names.read_bytes(), "when the machines with role names are gone, the last backup with the names goes, too"
        states["forged"].write_bytes(rename_source(plain.read_bytes(), b";:"))
        assert "invalid name" in save(far, "forged"), "an attacker who controls the node would become root through its name"
        save(far, "second")
        assert files("nas") == sorted([first, second]), "the backup of the cluster before is still there"
        assert files("var/backups") == ["hivemind", f"hivemind-{first_id}", "hivemind.lock"]
        assert f"cannot copy the backup to {far}: " in save(far, "second", ROOM="0")
        assert (here / "nas" / second / "control.backup").read_bytes() == states["second"].read_bytes() and len(files("nas")) == 2
        for missing in f"{far}/missing", f"{here}/missing":
            assert "Create or mount the directory" in save(missing, "second")
        assert "`ssh nas` must work as root" in save(far, "second", WHY="Host key verification failed."), "as with each new place"
        assert f"cannot copy the backup to {far}: timed out" in save(far, "second", SILENT="yes")
        for lock, is_own in ("var/backups", False), ("var/backups/hivemind.lock", True):
            with subprocess.Popen(["flock", here / lock, "sh", "-c", "echo; read end"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
                other.stdout.readline()
                assert ("another backup or restore" in save(far, "second")) == is_own, "any user may lock the directory"
                other.communicate()
        assert (here / "var/backups/hivemind.lock").stat().st_mode & 0o777 == 0o600
        shutil.rmtree(here / "var/backups/hivemind")
        for _ in range(2):
            save(far, "second", ROWS="of a new machine")
        saved, *others = files("nas")
        assert others == sorted([first, second]) and gzip.open(here / "nas" / saved / "store/blog.gz").read() == b"rows\n", \
            "the new machine may have been restored from the copy of the one before"
        shutil.rmtree(here / "nas" / saved)
        shutil.copytree(here / "var", here / "image")
        save(far, "second", ROWS="of yesterday")
        shutil.rmtree(here / "var")
        (here / "image").rename(here / "var")
        for _ in range(2):
            save(far, "second", ROWS="of months ago")
        saved, *others = files("nas")
        assert len(others) == 2 and gzip.open(here / "nas" / saved / "store/blog.gz").read() == b"of yesterday\n", \
            "a machine that was set back to an image replaces the newer copy"
        (here / "shared/elsewhere").mkdir(parents=True)
        (here / "shared" / second).mkdir()
        for now in range(int(time.time()), int(time.time()) + 60):
            (here / f"shared/before-{now}-{second}").symlink_to("elsewhere")
        assert "cannot copy" in save(f"{here}/shared", "second") and not files("shared/elsewhere"), "root has followed a link"
        (here / "nas").rename(here / "disk")
        assert "cannot copy" in save(far, "second") and not (here / "nas").exists()
        (here / "nas").mkdir()
        assert "previous copy is missing" in save(far, "second") and not files("nas")


def set_key(api, key, value=b""):
    assert api.send("PUT", f"/v1/kv/{key}", value)[0] == 200


def test_a_restore_handles_replicas_and_datasets_newer_than_the_backup():
    """A host outlives the control node. It got a replica and a dataset after the backup, and a client there waits for a key."""
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, store", "control: {bootstrap: true}\n").start()
        until("it is ready", node.is_healthy)
        run_ok(node, "store create", "blog")
        port, tokens = free_ports(1)[0], cluster.dir / "tokens"
        tokens.write_text(TOKENS)
        tokens.chmod(0o600)
        host = cluster.add("h1", free_ports(1)[0], "host, http, store",
                           f"join: [127.0.0.1:{node.port}]\nhttp: {{listen: '127.0.0.1:{port}', consul: yes, tokens: {tokens}}}\n").start()
        until("the host is ready", host.is_healthy)
        api = Api(port, ADMIN)
        set_key(api, "mode", b"old")
        file = cluster.dir / "backup"
        run_ok(node, "control backup", file)
        set_key(api, "mode", b"new")
        index = api.get("/v1/kv/mode")[0]["ModifyIndex"]
        run_ok(node, "store add", "blog", "h1")
        until("both have a row", lambda: "on 2 of 2" in host.cli("store set", "blog", "ann", "age=33").stdout)
        run_ok(node, "store create", "shop")
        until("both have a row there", lambda: "on 2 of 2" in host.cli("store set", "shop", "tea", "price=3").stdout)
        node.kill()
        shutil.rmtree(node.data)
        node.file.write_text(node.text.replace("control: {bootstrap: true}\n", ""))
        assert restore(node, file, "--yes").returncode == 0
        node.start()
        until("the host follows", lambda: host.facts().get("epoch") == str(1 + EPOCH) and "store.blog" not in host.facts())
        assert list((host.data / "store").glob("blog-*.db")), "the only copy of the row is deleted"
        until("the later dataset is known again", lambda: node.cli("store get", "shop", "tea", "price").stdout.strip() == "3")
        for _ in range(3):  # indexes are given again
            set_key(api, "other")
        found = api.get(f"/v1/kv/mode?index={index}&wait=5m")
        assert found[0]["ModifyIndex"] < index, found
        # As the operator does for a lost dataset.
        until("nobody has the dataset", lambda: "replicas are offline" in node.cli("store create", "blog").stderr)
        run_ok(node, "store drop", "blog", "--yes")
        run_ok(node, "store create", "blog")
        until("the host has the new one", lambda: "store.blog" in host.facts())
        assert "dataset blog: a leftover file" in doctor(host)


def test_a_replica_started_after_a_restore_does_not_wait_for_a_dead_peer():
    """It is newer than the backup, whose only replica is dead, but still a member. It would wait for a copy for ever."""
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        dead, late = (cluster.add(name, free_ports(1)[0], "store", f"join: [127.0.0.1:{node.port}]\n") for name in ("s1", "s2"))
        dead.start()
        until("a dataset is made", lambda: node.cli("store create", "blog").returncode == 0)
        until("both are members", late.start().is_healthy)
        wait_until_applied(node, dead, late)
        file = cluster.dir / "backup"
        run_ok(node, "control backup", file)
        run_ok(node, "store add", "blog", "s2")
        until("both have a row", lambda: "on 2 of 2" in late.cli("store set", "blog", "ann", "age=33").stdout)
        for one in node, dead, late:
            one.kill()
        shutil.rmtree(node.data)
        node.file.write_text(node.text.replace("control: {bootstrap: true}\n", ""))
        assert restore(node, file, "--yes").returncode == 0
        node.start()
        late.start()
        until("it follows", lambda: late.facts().get("epoch") == str(1 + EPOCH))
        until("nobody has the dataset", lambda: "replicas are offline" in node.cli("store create", "blog").stderr, 60)


def test_a_replica_can_be_added_beside_a_corrupt_replica():
    with Cluster() as cluster:
        ports = free_ports(2)
        a = cluster.add("s1", ports[0], "control, store", "control: {bootstrap: true}\n").start()
        until("it has a dataset", lambda: a.cli("store create", "blog").returncode == 0)
        until("it has a row", lambda: a.cli("store set", "blog", "k", "x:=1").returncode == 0)
        a.kill()
        file, = (a.data / "store").glob("blog-*.db")
        file.with_name(f"{file.name}-wal").unlink(missing_ok=True)
        file.write_bytes(b"no database" * 1000)
        a.start()
        until("it is closed", lambda: "file is corrupt" in a.facts().get("failing dataset blog", ""))
        b = cluster.add("s2", ports[1], "store", f"join: [127.0.0.1:{ports[0]}]\n").start()
        until("there is another replica", lambda: b.cli("store add", "blog", "s2").returncode == 0)
        until("it has a new file", file.exists)
        assert "no replica" in a.cli("store get", "blog", "k").stderr, "both files are empty, and must not answer"
        assert "import the backup" in a.facts()["failing dataset blog"]


def test_rows_of_a_replica_removed_while_offline_are_not_imported():
    """For a minute after its start it waits to return. Its rows are older than the others', and not to be imported."""
    with Cluster() as cluster:
        ports = free_ports(2)
        a = cluster.add("s1", ports[0], "control, store", "control: {bootstrap: true}\n").start()
        b = cluster.add("s2", ports[1], "store", f"join: [127.0.0.1:{ports[0]}]\n").start()
        until("both are there", lambda: a.cli("members").stdout.count("alive") == 2)
        until("they have a dataset", lambda: a.cli("store create", "blog").returncode == 0)
        until("both have the row", lambda: "2 of 2" in a.cli("store set", "blog", "k", "x:=1").stdout)
        b.kill()
        until("it is removed", lambda: a.cli("store remove", "blog", "s2").returncode == 0)
        b.start()
        until("it knows the dataset", lambda: b.cli("store get", "blog", "k").returncode == 0)
        assert "failing dataset blog" not in b.facts()


@pytest.mark.needs("mounts")
def test_doctor_reports_a_dataset_that_lost_its_disk():
    """The only replica begins anew, and doctor knows that there were rows."""
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, store", "control: {bootstrap: true}\n").start()
        until("it is ready", node.is_healthy)
        run_ok(node, "store create", "blog")
        run_ok(node, "store set", "blog", "ann", "age=33")
        dumps = cluster.dir / "backups/hivemind/store"
        dumps.mkdir(parents=True)
        (dumps / "blog.gz").write_bytes(gzip.compress(node.cli("store export", "blog").stdout.encode()))

        def doctor(at=node):
            script = f"mount -t tmpfs none /var; mkdir /var/backups; mount --bind {cluster.dir}/backups /var/backups; "
            return subprocess.run(["unshare", "--mount", "sh", "-ec", f"{script} exec {HIVEMIND} doctor --socket {at.socket}"],
                                  env=ENVIRONMENT, text=True, capture_output=True, check=False).stdout
        assert "dataset blog" not in doctor()
        node.stop()
        shutil.rmtree(node.data / "store")
        node.start()
        until("it is back", node.is_healthy)
        until("doctor says so", lambda: "dataset blog is empty" in doctor())
        assert "hivemind store restore /var/backups/hivemind/store/blog.gz blog" in doctor()
        run_ok(node, "store set", "blog", "ann", "age=34")
        node.stop()
        file, = (node.data / "store").glob("blog-*.db")
        file.write_bytes(b"no database" * 1000)
        for _ in range(2):
            node.start()
            until("doctor names the file", lambda: f"blog.gz && mv {file}.damaged* /root && hivemind" in doctor())
            assert "no replica of dataset blog responds" in node.cli("store get", "blog", "ann").stderr, "it would seem to be empty"
            node.stop()
        node.start()
        pathlib.Path(f"{file}.damaged").unlink()
        until("it takes rows again", lambda: node.cli("store set", "blog", "ann", "age=35").returncode == 0)

        # A dataset is not empty because its present replicas have written none of its rows.
        other = cluster.add("s2", free_ports(1)[0], "store", f"join: [127.0.0.1:{node.port}]\n").start()
        until("it gets a replica", lambda: node.cli("store add", "blog", "s2").returncode == 0)
        until("it has the rows", lambda: other.facts().get("store.blog") == "ready")
        until("the first one is removed", lambda: node.cli("store remove", "blog", "c1").returncode == 0)
        until("it is the only one", lambda: "c1" not in other.cli("store status").stdout)
        assert "dataset blog" not in doctor(other), doctor(other)

        # Nor because the replica that answers waits for its first copy.
        other.stop()
        run_ok(node, "store add", "blog", "c1")
        until("it waits", lambda: node.facts().get("store.blog"))
        assert "is empty" not in doctor(), doctor()
