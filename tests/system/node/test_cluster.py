"""Tests nodes on loopback: joins, changes, a killed leader, restarts and rejected operations."""

import json
import pathlib
import pwd
import re
import resource
import shutil
import signal
import socket
import subprocess
import time

import pytest

import dnsquery
from cluster import DEADLINE_S, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from commands import Control
from propagation import wait_until_applied
from secure import Secure

CONTROLS = ["c1", "c2", "c3"]


def start_cluster(cluster, hosts=()):
    """Three control nodes and these hosts, all of them members."""
    ports = free_ports(3 + len(hosts))
    join = ", ".join(f'"127.0.0.1:{port}"' for port in ports[:3])
    for name, port in zip(CONTROLS, ports):
        bootstrap = "control: {bootstrap: true}\n" if name == "c1" else ""
        others = "" if name == "c1" else f"join: [{join}]\n"
        cluster.add(name, port, "control", others + bootstrap).start()
        if name == "c1":
            until("c1 is ready", cluster.nodes["c1"].is_healthy)
    for name, port in zip(hosts, ports[3:]):
        cluster.add(name, port, "host", f"join: [{join}]\n").start()
    for node in cluster.nodes.values():
        until(f"{node.name} is ready", node.is_healthy)
    until("all three vote", lambda: cluster.nodes["c1"].facts().get("control.voters") == "3")
    wait_until_applied(*cluster.nodes.values())
    return cluster.nodes


def committed(done):
    assert done.returncode == 0, (done.returncode, done.stdout, done.stderr)
    return int(re.search(r"committed \(log index (\d+)", done.stdout)[1])


def services(node):
    return sorted({(i["service"], i["host"]) for i in node.json("services") or []})


def test_a_cluster_commits_changes_and_survives_a_leader_failure():
    with Cluster() as cluster:
        nodes = start_cluster(cluster, ["h1", "h2"])
        first = committed(nodes["h1"].cli("announce", "web", "8080"))
        second = committed(nodes["h2"].cli("announce", "web", "8081", "--vhost", "Web.Example."))
        assert second > first
        assert services(nodes["c2"]) == [("web", "h1"), ("web", "h2")]
        for arguments in ((), ("--all",)):  # "self" is the node that was asked, whoever answers
            report = nodes["h1"].json("members", *arguments)["members"]
            assert [m["name"] for m in report] == [*CONTROLS, "h1", "h2"], report
            assert [m["name"] for m in report if "self" in m["state"].split(",")] == ["h1"], report
        kinds = [line.split()[2] for line in nodes["h1"].cli("events").stdout.splitlines()]
        assert kinds[0] == "epoch_raised" and kinds.count("member_joined") == 5, kinds
        # Hosts have names there, and may be asked for; so may services, and a time.
        report = nodes["h1"].cli("events").stdout
        assert not re.search(r"[0-9a-f]{32}", report), report
        for filters, expected in ((("--host", "H1"), {"h1"}), (("--service", "web"), {"h1", "h2"}),
                                  (("--since", "1h"), {*CONTROLS, "h1", "h2"}),
                                  (("--since", "2100-01-01"), set())):
            report = nodes["h1"].cli("events", *filters, "--format", "json").stdout.splitlines()
            assert {json.loads(line)["host"] for line in report} == expected, (filters, report)

        # Its leader killed, a cluster loses nothing and commits what follows.
        old = nodes["c1"].leader()
        nodes[old].kill()
        rest = [nodes[name] for name in CONTROLS if name != old]
        until("another leads", lambda: rest[0].leader() not in (old, "none", None))
        committed(nodes["h1"].cli("announce", "api", "9090", "--timeout", "10s"))
        assert services(rest[1]) == [("api", "h1"), ("web", "h1"), ("web", "h2")]

        # Back with its data it is the same member.
        nodes[old].start()
        until("it is back", nodes[old].is_healthy)
        until("it caught up", lambda: ("api", "h1") in services(nodes[old]))

        # A host that is stopped comes back with what it announced; one that leaves is gone.
        assert nodes["h1"].stop() == 0
        nodes["h1"].start()
        until("h1 is back", nodes["h1"].is_healthy)
        assert services(nodes["c1"]) == [("api", "h1"), ("web", "h1"), ("web", "h2")]
        done = nodes["h2"].cli("leave")
        assert committed(done) > second, done.stdout
        assert nodes["h2"].wait() == 0
        until("h2 is gone", lambda: nodes["c1"].members() == ["c1", "c2", "c3", "h1"])
        assert ("web", "h2") not in services(nodes["c1"])


def test_commands_report_a_lost_quorum():
    with Cluster() as cluster:
        nodes = start_cluster(cluster, ["h1"])
        committed(nodes["h1"].cli("announce", "web", "8080"))
        nodes["c2"].kill()
        nodes["c3"].kill()
        until("c1 is degraded", lambda: nodes["c1"].cli("status").returncode == 5)
        done = nodes["h1"].cli("announce", "api", "9090", "--timeout", "1s")
        assert done.returncode == 5 and "sent, but not committed" in done.stdout, (done.stdout,
                                                                                 done.stderr)
        assert nodes["c1"].members() == ["c1", "c2", "c3", "h1"]
        # Who comes now is told why it has to wait, and waits.
        late = cluster.add("late", free_ports(1)[0], "host",
                           f"join: [127.0.0.1:{nodes['c1'].port}]\n").start()
        why = "the control plane has no quorum, so no node can join"
        until("it is told why", lambda: late.logged(f'reason="{why}"'))
        result = late.cli("status")
        assert result.returncode == 1 and f"late: joining; not admitted yet: {why}\n" in result.stdout, result
        nodes["c2"].start()
        until("it heals", lambda: nodes["c1"].cli("status").returncode == 0)
        until("late is in", late.is_healthy)
        until("it is committed", lambda: ("api", "h1") in services(nodes["c2"]))


def test_a_failed_host_is_removed_with_its_services():
    with Cluster() as cluster:
        nodes = start_cluster(cluster, ["h1", "h2"])
        committed(nodes["h2"].cli("announce", "web", "8080"))
        nodes["h2"].kill()
        until("h2 is removed", lambda: nodes["c1"].members() == ["c1", "c2", "c3", "h1"])
        until("and its service", lambda: services(nodes["c1"]) == [])


def test_a_refused_virtual_host_does_not_affect_the_others():
    with Cluster() as cluster:
        nodes = start_cluster(cluster, ["h1", "h2"])
        ours, back = nodes["h1"], "vhosts_reserved ours.test deleted"
        committed(nodes["h2"].cli("announce", "shop", "81", "--vhost", "theirs.test"))
        committed(ours.cli("announce", "web", "80", "--vhost", "ours.test"))
        mixed = nodes["h2"].cli("announce", "web", "82", "--vhost", "more.test")
        assert "web on h1 has a different virtual host, ours.test" in mixed.stderr, mixed
        mixed = nodes["h2"].cli("announce", "web", "82", "--vhost", "more.test", "--vhost", "ours.test")
        assert "different virtual host" not in mixed.stderr, mixed
        committed(nodes["h2"].cli("withdraw", "web"))
        done = ours.cli("announce", "web", "80", "--vhost", "theirs.test")
        assert done.returncode == 1 and done.stderr.count("earlier virtual hosts are kept") == 1, done
        # The cluster rejects the name while the command still waits for a check that gets no response.
        with socket.create_server(("127.0.0.1", 0)) as silent:
            check = f"--check=:{silent.getsockname()[1]}/"
            done = ours.cli("announce", "web", "80", "--vhost", "theirs.test", check)
        assert done.returncode == 1 and done.stderr.count("earlier virtual hosts are kept") == 1, done
        until("it is kept", lambda: b"ours.test" in (ours.data / "host-announcements").read_bytes())
        ours.kill()
        until("h1 is removed", lambda: "h1" not in nodes["c1"].members())
        assert back not in nodes["c1"].cli("events").stdout
        ours.start()
        until("it has it again", lambda: back in nodes["c1"].cli("events").stdout)


def test_a_site_belongs_to_its_service_until_it_is_released():
    with Cluster() as cluster:
        nodes = start_cluster(cluster, ["h1", "h2"])
        other = nodes["h2"]
        announcement = ("announce", "staging", "81", "--vhost", "site.test")
        committed(nodes["h1"].cli("announce", "shop", "80", "--vhost", "site.test"))
        done = other.cli(*announcement, "--take-over")
        assert done.returncode == 1 and "service shop, which is still announced" in done.stderr, done
        nodes["h1"].kill()
        until("h1 is removed", lambda: "h1" not in nodes["c1"].members())
        done = other.cli(*announcement)
        assert done.returncode == 1 and "`hivemind announce --take-over`" in done.stderr, done
        waits = "site.test is not granted: it belongs to service shop (offline)"
        assert waits in other.cli("services").stdout
        assert "; hivemind announce staging 0 --vhost 'site.test' --take-over  #" in other.facts()["failing service staging"], other.facts()
        assert "site.test stays reserved" in other.cli("services", "shop").stderr
        # That host may be an intruder's: a control node lets go of the site.
        done = other.cli(*announcement, "--take-over")
        assert done.returncode == 1 and "affects other nodes" in done.stderr, done
        assert nodes["c1"].cli("announce", "staging", "0", "--vhost", "site.test", "--take-over").returncode == 0
        committed(other.cli(*announcement, "--take-over"))
        assert "waits" not in other.cli("services").stdout
        nodes["h1"].start()
        until("the owner waits", lambda: "site.test is not granted: it belongs to service staging" in
              other.cli("services").stdout)
        # Anybody's service may have it; who waits has it at once.
        assert other.cli("withdraw", "staging").returncode == 0
        done = nodes["c1"].cli("announce", "shop", "0", "--vhost", "site.test", "--take-over")
        assert done.returncode == 0, done
        assert "waits" not in other.cli("services").stdout


def test_refused_nodes_log_the_reason():
    with Cluster() as cluster, Cluster() as other:
        port, stranger, taken, late, same = free_ports(5)
        join = f'join: ["127.0.0.1:{port}"]\n'
        one = cluster.add("c1", port, "control", "control: {bootstrap: true}\n").start()
        until("c1 is ready", one.is_healthy)

        # Another key: silence, and his own log says why.
        lost = other.add("lost", stranger, "host", join).start()
        until("it says so", lambda: lost.logged("different cluster key (local key ID "))
        key_id = hivemind("keygen", "-o", other.dir / "another").stdout.split()[-1]
        assert re.search(r"local key ID [0-9a-f]{8}\b", lost.log.read_text()) and len(key_id) == 8
        assert lost.cli("status").returncode == 1
        assert lost.stop() == 0

        # A taken name.
        twin = other.add("C1", taken, "host", join)
        twin.file.write_text(twin.text.replace(str(other.key), str(cluster.key)))
        twin.start()
        until("it is told who has it", lambda: twin.logged(f"in use by the member at 127.0.0.1:{port}"))
        assert one.members() == ["c1"]
        assert "name C1 is in use by the member" in twin.cli("status").stdout
        twin.kill()

        # Another cluster with the same key.
        founder = cluster.add("f1", late, "control", "control: {bootstrap: true}\n").start()
        until("f1 is ready", founder.is_healthy)
        assert founder.stop() == 0
        founder.file.write_text(founder.text.replace("control: {bootstrap: true}\n", join)
                                .replace("[control]", "[host]"))
        for file in founder.data.glob("journal-*"):  # else it goes on as the one voter of its cluster
            file.unlink()
        founder.start()
        until("it is told of the cluster", lambda: founder.logged("WRONG_CLUSTER"))
        assert one.facts()["cluster"] in founder.log.read_text()
        assert "data directory belongs to another cluster" in founder.cli("status").stdout
        assert one.members() == ["c1"]
        founder.kill()

        # The data directory of a living node, and of another one.
        second = cluster.add("second", same, "host", join)
        second.file.write_text(second.text.replace(str(second.data), str(one.data)))
        done = hivemind("run", "-c", second.file)
        assert done.returncode == 1 and str(one.data) in done.stderr, done.stderr
        assert one.stop() == 0
        done = hivemind("run", "-c", second.file)
        assert done.returncode == 1 and "belongs to node c1" in done.stderr, done.stderr


def test_a_node_that_hangs_is_not_accused_of_another_key():
    """From outside both look the same."""
    with Cluster() as cluster:
        ports = free_ports(2)
        first = cluster.add("a", ports[0], "control", "control: {bootstrap: true}\n").start()
        until("it is healthy", first.is_healthy)
        first.signal(signal.SIGSTOP)
        late = cluster.add("b", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\n").start()
        output = until("it says why it waits", lambda: (lambda text: text if "but does not respond" in text else None)(
            late.cli("status").stdout))
        assert "another key" in output and "is hung" in output, output
        first.signal(signal.SIGCONT)
        until("it is let in", late.is_healthy)


def test_descriptor_exhaustion_is_reported():
    """Then it makes no stream, which otherwise looks like a control plane without a quorum."""
    with Cluster() as cluster:
        ports = free_ports(2)
        first = cluster.add("a", ports[0], "control", "control: {bootstrap: true}\n").start()
        host = cluster.add("b", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\n").start()
        until("it is let in", host.is_healthy)
        resource.prlimit(host.process.pid, resource.RLIMIT_NOFILE, (8, 8))
        first.stop()
        first.start()
        until("its log says so", lambda: host.logged("not enough file descriptors"))


@pytest.mark.needs("root")
def test_a_node_started_as_root_drops_its_privileges():
    """It becomes `user:`, and of root's rights keeps that to listen at low ports. It needs few others, as
    containers take them away."""
    with Cluster() as cluster:
        cluster.dir.chmod(0o755)
        port, = free_ports(1)
        node = cluster.add("c1", port, "control, dns", "user: nobody\ncontrol: {bootstrap: true}\n"
                           "dns: {listen: [127.53.0.9], zones: [{name: corp.internal}]}\n")
        node.text = node.text.replace(f"socket: {node.socket}", f"socket: {node.data}/sock")
        node.socket = node.data / "sock"
        node.file.write_text(node.text)
        node.inside = ["setpriv", "--bounding-set=-all,+chown,+setgid,+setuid,+net_bind_service"]
        node.start()
        assert node.wait() == 1 and node.logged("chown"), "the key is root's"
        shutil.chown(cluster.key, "nobody")
        shutil.chown(cluster.root, "nobody")
        node.start()
        until("it is ready", node.is_healthy)
        output = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        user = str(pwd.getpwnam("nobody").pw_uid)
        assert re.search(r"^Uid:(.*)", output, re.M)[1].split() == [user] * 4, output
        assert int(re.search(r"^CapEff:(.*)", output, re.M)[1], 16) & ~(1 << 10) == 0, output
        assert dnsquery.lookup(("127.53.0.9", 53), "corp.internal", 6), "no answer at port 53"
        assert node.data.stat().st_uid == int(user)
        assert node.stop() == 0
        node.file.write_text(node.text.replace("user: nobody", "user: no-such-user"))
        node.start()
        assert node.wait() == 1 and node.logged("user no-such-user does not exist")


def test_sighup_applies_live_settings_and_reports_the_others():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, host",
                           "control: {bootstrap: true}\nservices: [{name: web, port: 80}]\n")
        node.start()
        until("it is ready", node.is_healthy)
        node.file.write_text(node.text.replace("port: 80", "port: 81"))
        node.signal(signal.SIGHUP)
        until("the port changes", lambda: any(i["addr"].endswith(":81")
                                              for i in node.json("services") or []))
        node.file.write_text(node.text.replace("port: 80", "prot: 81"))
        node.signal(signal.SIGHUP)
        until("the error is told", lambda: node.logged("did you mean 'port'?"))
        assert [i["addr"][-3:] for i in node.json("services")] == [":81"]
        # What only the module finds is told the same way, and nothing else of the file is taken.
        twice = node.text.replace("port: 80}", "port: 82}, {name: web, port: 82}")
        node.file.write_text(twice.replace("advertise", "log_level: error\nadvertise"))
        node.signal(signal.SIGHUP)
        until("the finding is told", lambda: re.search(
            r"node.yaml:\d+:\d+: service 'web' on port 82 is already declared in ", node.log.read_text()))
        assert [i["addr"][-3:] for i in node.json("services")] == [":81"]
        assert not node.logged("key=log_level")
        # What can change does, the rest is named.
        changed = node.text.replace("port: 80", "port: 82").replace("advertise", "log_level: debug\n"
                                                                    "advertise")
        node.file.write_text(changed.replace(f":{node.port}", f":{node.port - 1}"))
        node.signal(signal.SIGHUP)
        until("a restart is asked for", lambda: re.search(
            r'msg="change needs a restart" key=advertise', node.log.read_text()))
        until("the port changes", lambda: any(i["addr"].endswith(":82")
                                              for i in node.json("services") or []))
        # The last control node votes on without the role in its file.
        node.file.write_text(node.text.replace("control, host", "host").replace("control: {bootstrap: true}\n", ""))
        node.write_credentials()  # a token instead of `control: {root_key}`
        assert hivemind("check-config", node.file).returncode == 0
        assert node.stop() == 0
        node.start()
        until("it commits changes", lambda: node.cli("emit", "app.test").returncode == 0)
        until("the new roles are committed", lambda: "runs without the control role" in node.cli("status").stdout)


def test_a_stale_log_does_not_prevent_a_host_from_joining():
    """A machine without role control has an old log, and all control nodes have been replaced since."""
    with Cluster() as cluster:
        ports = free_ports(3)
        join = f"join: [127.0.0.1:{ports[0]}]\n"
        first = cluster.add("a", ports[0], "control", "control: {bootstrap: true}\n").start()
        until("a is ready", first.is_healthy)
        host = cluster.add("b", ports[1], "control, host", join.replace("]", f", 127.0.0.1:{ports[2]}]")).start()
        until("b is ready", host.is_healthy)
        assert host.stop() == 0
        host.file.write_text(host.text.replace("control, host", "host"))
        host.start()
        until("b is a host", lambda: host.is_healthy() and host.logged("control role removed"))
        last = cluster.add("c", ports[2], "control", join).start()
        until("c learns", lambda: "learner" in last.cli("members", "--all").stdout)
        assert first.cli("leave").returncode == 0
        assert not first.facts(), "the node still runs, so `hivemind join` could not start it again"
        first.wait()
        until("c is the control plane", lambda: last.is_healthy() and last.members() == ["b", "c"])
        assert host.stop() == 0
        quarantine = host.data / "quarantine-1"
        for file in quarantine / "format", *quarantine.glob("journal-*"):
            file.rename(host.data / file.name)
        host.start()
        until("b is a host again", lambda: host.log.read_text().count("control role removed") == 2 and host.is_healthy())


def test_a_single_node_keeps_its_commits_after_a_crash():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n")
        node.start()
        until("it is ready", node.is_healthy)
        last = 0
        for port in range(8001, 8006):
            last = committed(node.cli("announce", "web", port))
            node.kill()
            node.start()
            until("it is back", node.is_healthy, DEADLINE_S)
        assert len(node.json("services")) == 5
        assert int(node.facts()["index"]) >= last


def test_unreachable_peers_are_reported():
    with Cluster() as cluster:
        port, own, other, alone, closed, last, unused_port = free_ports(7)
        began = time.monotonic()
        lost = cluster.add("lost", own, "host", f'join: ["127.0.0.1:{port}", "127.0.0.1:{unused_port}"]\n').start()
        until("it says whom it misses", lambda: lost.logged(f'"peer unreachable" addr=127.0.0.1:{port}'))
        with socket.create_server(("127.0.0.1", unused_port)) as server:
            server.settimeout(DEADLINE_S)
            server.accept()[0].close()  # it asks both again
        nameless = cluster.add("nameless", other, "host", "join: [no-such-host.invalid]\n").start()
        until("it says what does not resolve", lambda: nameless.logged(
            '"cannot resolve join address" name=no-such-host.invalid why='))
        until("and that nothing is left", lambda: nameless.logged("cannot resolve any join address"))
        one = cluster.add("c1", port, "control", "control: {bootstrap: true}\n").start()
        until("it is let in", lambda: one.is_healthy() and one.members() == ["c1", "lost"])
        assert lost.stop() == 0 and nameless.stop() == 0
        message_count = lost.log.read_text().count(f'"peer unreachable" addr=127.0.0.1:{port}')
        assert message_count <= 1 + (time.monotonic() - began) / 10, "more than every ten seconds"

        # Nobody is named, or one who lets nobody in.
        lonely = cluster.add("lonely", alone, "host").start()
        until("it says what is missing", lambda: "lonely: joining; not admitted yet: list a member "
              "under `join`" in lonely.cli("status").stdout)
        quiet = cluster.add("quiet", closed, "host",
                            f'join: ["127.0.0.1:{port}"]\nserve_joins: false\n').start()
        until("quiet is a member", quiet.is_healthy)
        guest = cluster.add("guest", last, "host", f'join: ["127.0.0.1:{closed}"]\n').start()
        until("it is told who does not", lambda: f"quiet at 127.0.0.1:{closed} "
              "does not serve joins" in guest.cli("status").stdout)


def test_nodes_join_by_ipv6_address_and_by_name():
    with Cluster() as cluster:
        one, two, three = free_ports(3)
        first = cluster.add("c1", one, "control", "control: {bootstrap: true}\n")
        first.file.write_text(first.text.replace(f"127.0.0.1:{one}", f'"[::1]:{one}"'))
        first.start()
        until("c1 is ready", first.is_healthy)
        host = cluster.add("h1", two, "host", f'join: ["[::1]:{one}"]\n')
        host.file.write_text(host.text.replace(f"127.0.0.1:{two}", f'"[::1]:{two}"'))
        host.start()
        until("h1 is ready", host.is_healthy)
        done = host.cli("announce", "web", "80")
        assert committed(done) and "web [::1]:80 " in done.stdout, done.stdout

    with Cluster() as cluster:
        first = cluster.add("c1", one, "control", "control: {bootstrap: true}\n").start()
        until("c1 is ready", first.is_healthy)
        named = cluster.add("h1", three, "host", f"join: [\"localhost:{one}\"]\n").start()
        until("a name will do", named.is_healthy)


def test_a_restart_withdraws_nothing():
    """Services that were announced for a time stay, too: their programs run on, and announce them again in time."""
    with Cluster() as cluster:
        nodes = start_cluster(cluster, ["h1"])
        host, control = nodes["h1"], nodes["c1"]
        assert host.cli("announce", "web", "80").returncode == 0
        assert host.cli("announce", "api", "81", "--ttl", "1h").returncode == 0
        wait_until_applied(control)
        for _ in range(2):
            assert host.stop() == 0
            host.start()
            until("it is back", lambda: host.is_healthy() and host.facts().get("services", "").startswith("2 ("))
            assert [one["service"] for one in control.json("services")] == ["api", "web"]
        assert host.cli("withdraw", "api").returncode == 0
        assert host.stop() == 0
        host.start()
        until("it is back once more", host.is_healthy)
        assert [one["service"] for one in control.json("services")] == ["web"]


def test_a_host_sets_its_own_restart_grace():
    """A host that is stopped for good is missed after the time that it said itself."""
    with Cluster() as cluster:
        nodes = start_cluster(cluster, ["h1"])
        host = nodes["h1"]
        assert host.stop() == 0
        host.file.write_text("restart_grace: 1s\n" + host.text)
        host.start()
        until("it is back", host.is_healthy)
        assert not re.search("member_(failed|stopped)", nodes["c1"].cli("events").stdout)
        start = time.monotonic()
        assert host.stop() == 0
        until("it is removed", lambda: nodes["c1"].members() == CONTROLS)
        assert time.monotonic() - start > 1


def test_a_host_keeps_its_identity_at_a_new_address():
    with Cluster() as cluster:
        nodes = start_cluster(cluster, ["h1"])
        before = nodes["c1"].json("members", "--all")["members"]
        host, port = nodes["h1"], free_ports(1)[0]
        assert host.stop() == 0
        host.file.write_text(host.text.replace(f":{host.port}\n", f":{port}\n"))
        host.start()
        until("it is back", host.is_healthy)

        def moved():
            now = nodes["c1"].json("members", "--all")["members"]
            return [m["id"] for m in now if m["addr"] == f"127.0.0.1:{port}"]
        until("its new address is known", moved)
        assert moved() == [m["id"] for m in before if m["name"] == "h1"]
        # A voter: the others look for it where it was, so it has to say where it is.
        voter, port = nodes["c3"], free_ports(1)[0]
        assert voter.stop() == 0
        voter.file.write_text(voter.text.replace(f":{voter.port}\n", f":{port}\n"))
        voter.start()
        until("the voter's new address is known", moved)
        until("it votes there", lambda: [v["match"] for v in nodes["c1"].json("control status")["nodes"]
                                         if v["addr"] == f"127.0.0.1:{port}"] > [0])
        until("and is well", voter.is_healthy)
        kinds = [line.split()[2] for line in nodes["c1"].cli("events").stdout.splitlines()]
        assert kinds.count("member_joined") == 4 and kinds.count("member_changed") == 2, kinds
        assert "member_failed" not in kinds and "member_stopped" not in kinds, kinds


def test_a_cloned_control_node_is_refused():
    """A machine was cloned with its disk, and the original runs on: the copy is refused and says why, also that of
    the leader, to which nobody else can refuse it."""
    with Cluster() as cluster:
        nodes = start_cluster(cluster)
        leader = nodes["c1"].leader()
        follower = next(name for name in CONTROLS if name != leader)
        for name in leader, follower:
            copy = cluster.add(f"copy-of-{name}", free_ports(1)[0], "control")
            # Files *.new are renamed when they are complete, also while this copies.
            shutil.copytree(nodes[name].data, copy.data, ignore=shutil.ignore_patterns("*.new"))
            copy.file.write_text(copy.text.replace(f"name: {copy.name}", f"name: {name}"))
            copy.start()
            until("it says that it is a copy", lambda copy=copy, name=name:
                  f"already running at 127.0.0.1:{nodes[name].port}" in copy.cli("status").stdout)
            assert copy.facts()["joining.obstacle"] == "copy"
            copy.kill()
        assert nodes["c1"].leader() == leader
        assert all(node.is_healthy() for node in (nodes[name] for name in CONTROLS))


def test_a_clone_of_the_only_control_node_is_detected():
    """Nobody else can tell which of the two is the copy. It asks at its old address, and stays out while the original
    runs; without that one its machine has got another address, and it goes on."""
    with Cluster() as cluster:
        port, host_port, new_port = free_ports(3)
        node = cluster.add("c1", port, "control", "control: {bootstrap: true}\n").start()
        until("c1 is ready", node.is_healthy)
        host = cluster.add("h1", host_port, "host", f'join: ["127.0.0.1:{port}"]\n').start()
        until("h1 is ready", host.is_healthy)
        wait_until_applied(node, host)
        copy = cluster.add("copy", new_port, "control", "control: {bootstrap: true}\n")
        shutil.copytree(node.data, copy.data, ignore=shutil.ignore_patterns("*.new"))
        copy.file.write_text(copy.text.replace("name: copy", "name: c1"))
        copy.start()
        until("it says that it is a copy", lambda:
              f"already running at 127.0.0.1:{port}" in copy.cli("status").stdout)
        assert copy.facts()["joining.obstacle"] == "copy"
        assert host.cli("announce", "web", 80, "--timeout", "10s").returncode == 0
        assert "web" in node.cli("services").stdout and "web" not in copy.cli("services").stdout
        copy.kill()
        node.kill()
        copy.start()
        until("it has moved", copy.is_healthy)
        until("the host finds it", lambda: copy.members() == ["c1", "h1"] and host.is_healthy())


def test_the_cluster_recovers_after_all_addresses_change():
    """Another router, other addresses: no control node is where its log has it."""
    with Cluster() as cluster:
        nodes = start_cluster(cluster, ["h1"])
        created = nodes["c1"].cli("log create", "orders")
        assert created.returncode == 0, created
        ports = free_ports(3)
        join = ", ".join(f'"127.0.0.1:{port}"' for port in ports)
        for name in CONTROLS:
            assert nodes[name].stop() == 0
        for name, port in zip(CONTROLS, ports):
            node = nodes[name]
            text = re.sub("(?m)^join:.*\n", "", node.text)
            node.file.write_text(f"join: [{join}]\n" + text.replace(f":{node.port}\n", f":{port}\n"))
            node.start()
        for name in CONTROLS:
            until(f"{name} is well", nodes[name].is_healthy)
        until("all have their new address", lambda: [
            m["addr"] for m in nodes["c1"].json("members", "--all")["members"]][:3] ==
            [f"127.0.0.1:{port}" for port in ports])
        committed(nodes["h1"].cli("announce", "web", "8080", "--timeout", "10s"))
        appended = nodes["h1"].cli("log append", "orders", "one", "--timeout", "10s")
        assert appended.returncode == 0, appended


def test_the_service_manager_is_notified_of_the_node_state():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(str(cluster.dir / "notify"))
            manager.settimeout(DEADLINE_S)
            node.start({"NOTIFY_SOCKET": str(cluster.dir / "notify")})
            assert manager.recv(100) == b"READY=1\nSTATUS="
            assert node.is_healthy()
            node.signal(signal.SIGTERM)
            assert manager.recv(100) == b"STOPPING=1"
            assert node.wait() == 0


def test_the_node_accepts_the_messages_of_the_benchmarks():
    """They write their messages themselves, as a client that is not ours would."""
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n")
        node.start()
        until("c1 is ready", node.is_healthy)
        client = Control(node.socket)
        client.announce("web", 8080, "web.example")
        assert client.reported() > 0 and services(node) == [("web", "c1")]
        client.withdraw("web")
        assert client.reported() > 0 and services(node) == []
        client.close()


def test_events_follow_streams_new_events():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n")
        node.start()
        until("it is ready", node.is_healthy)
        newest = int(node.facts()["index"])
        follower = subprocess.Popen([str(HIVEMIND), "events", "--socket", str(node.socket), "--follow",
                                     "--from", str(newest + 1), "--format", "json"],
                                    stdout=subprocess.PIPE, text=True, env=ENVIRONMENT)
        try:
            index = committed(node.cli("announce", "web", "8080"))
            event = json.loads(follower.stdout.readline())
            assert event["index"] == index and event["kind"] == "host_changed", event
            drained = node.cli("drain")
            committed(drained)
            assert drained.stdout.startswith("all services drained, committed (log index "), drained.stdout
            assert "draining" in node.cli("services", "web").stdout
            committed(node.cli("undrain", "web"))
            withdrawn = node.cli("withdraw", "web", "8080")
            committed(withdrawn)
            assert " withdrawn, committed (log index " in withdrawn.stdout, withdrawn.stdout
            assert node.cli("withdraw", "web").returncode == 3
            assert [json.loads(follower.stdout.readline())["index"] for _ in range(3)] == \
                [index + 1, index + 2, index + 3]
        finally:
            follower.kill()
            follower.wait()
            follower.stdout.close()


def test_junk_on_the_control_socket_is_harmless():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        until("it is ready", node.is_healthy)
        for junk in (b"GET / HTTP/1.0\r\n\r\n", b"\x05\0\0\0hello", b"\0\0\0\0", b"\xff" * 4,
                     b"\1\0\0\0"):
            with socket.socket(socket.AF_UNIX) as sock:
                sock.connect(str(node.socket))
                sock.sendall(junk)
                sock.shutdown(socket.SHUT_WR)
                sock.settimeout(DEADLINE_S)
                while sock.recv(4096):
                    pass
        assert node.is_healthy()
        assert node.stop() == 0


def test_a_corrupt_journal_is_reported_at_startup():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n")
        node.start()
        until("it is ready", node.is_healthy)
        for port in range(1, 6):
            committed(node.cli("announce", "web", port))
        assert node.stop() == 0
        journal = sorted(node.data.glob("journal-*"))[0]
        original = journal.read_bytes()
        at = original.index(b"web")
        journal.write_bytes(original[:at] + b"bew" + original[at + 3:])
        damaged = journal.read_bytes()
        done = hivemind("run", "-c", node.file)
        assert done.returncode == 1, done
        assert journal.name in done.stderr and re.search(r"\d{2,}", done.stderr), done.stderr
        assert journal.read_bytes() == damaged
        journal.write_bytes(original)
        node.start()
        until("it is back", node.is_healthy)
        assert len(node.json("services")) == 5


def test_a_change_report_includes_a_restarted_consumer():
    """A consumer that starts again, as nginx's node does at a reload, is asked once more whether it serves a change."""
    with Secure() as cluster:
        cluster.found()
        dns, host = cluster.admit("d1", "dns"), cluster.admit("h1", "host")
        dns.stop()
        with subprocess.Popen([HIVEMIND, "announce", "web", "80", "--socket", host.socket, "--timeout", "10s"],
                              env=ENVIRONMENT, stdout=subprocess.DEVNULL) as announce:
            until("it is committed", lambda: "web" in cluster.nodes["c1"].cli("services").stdout)
            dns.start()
            assert announce.wait() == 0
