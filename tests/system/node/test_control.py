"""The status of the control plane, as operators see it, with real processes."""

import json
import re
import signal
import socket
import time

from cluster import DEADLINE_S, Cluster, free_ports, hivemind, until
from control_cluster import by_name, control_plane, voters
from propagation import wait_until_applied


def restart_in_turn(nodes):
    for node in nodes:
        assert node.stop() == 0
        node.start()
        until(f"{node.name} is healthy again", node.is_healthy)


def restart_together(nodes):
    for node in nodes:
        node.signal(signal.SIGTERM)
    for node in nodes:
        assert node.wait() == 0
        node.start()
    for node in nodes:
        until(f"{node.name} is healthy again", node.is_healthy)


def test_a_planned_stop_survives_a_restart_of_the_control_plane():
    """Whoever was started since has not heard that the host means to come back. Others have, or nobody."""
    with Cluster() as cluster:
        nodes, join = control_plane(cluster)
        hosts = [cluster.add(f"h{i}", port, "host", join).start()
                 for i, port in enumerate(free_ports(3))]
        everyone = sorted(cluster.nodes)
        for host in hosts:
            until(f"{host.name} is healthy", host.is_healthy)
        wait_until_applied(*nodes)
        for restart in restart_in_turn, restart_together:
            for host in hosts[:2]:
                assert host.stop() == 0
            restart(nodes)
            end = time.monotonic() + 4  # it took three seconds
            while time.monotonic() < end:
                assert nodes[0].members() in (everyone, []), nodes[0].members()
                time.sleep(0.2)
            for host in hosts[:2]:
                host.start()
                until("it is back", host.is_healthy)
        assert not re.search("member_(failed|stopped)", nodes[0].cli("events").stdout)
        hosts[2].kill()  # this one announces nothing, and has been heard since the restart
        until("it is removed long before 30 s", lambda: "h2" not in nodes[0].members(), 10)


def test_control_status_reports_voters_lag_and_disk():
    with Cluster() as cluster:
        nodes, _ = control_plane(cluster)
        report = until("nobody lacks anything", lambda: (lambda t: t if t and all(
            one["lag"] == 0 for one in t["nodes"]) else None)(nodes[1].json("control status")))
        assert report["status"] == "OK" and report["disk"] == "ok", report
        assert report["journal_bytes"] > 0 and report["sync_p99_us"] >= report["sync_p50_us"] > 0, report
        leader = [one["name"] for one in report["nodes"] if one["state"] == "leader"]
        assert leader == [report["reported_by"]], report
        assert report["applied"] == report["commit"] <= report["last"] and report["epoch"] == 1, report
        table = nodes[2].cli("control status")
        assert table.returncode == 0 and "LAG" in table.stdout and leader[0] in table.stdout, table

        # A follower knows itself only; what it says of others is that it does not know.
        follower = next(node for node in nodes if node.name != leader[0])
        local = follower.json("control status", "--local")
        assert local["reported_by"] == follower.name, local
        assert {one["lag"] for one in local["nodes"]} == {None}, local

        follower.kill()
        first = next(node for node in nodes if node.name == leader[0])
        until("the killed voter is silent",
              lambda: by_name(first).get(follower.name, {}).get("state") in ("unreachable", None))
        second = next(node for node in nodes if node not in (first, follower))
        second.kill()
        until("degraded", lambda: first.cli("control status").returncode == 5)
        assert "no quorum" in first.cli("control status").stdout
        wrong = first.cli("control statsu")
        assert wrong.returncode == 2 and "did you mean 'status'" in wrong.stderr, wrong


def test_doctor_counts_voters():
    """How many there are, and which of them are lost. The nodes have one port, each on another address
    of this machine."""
    with Cluster() as cluster:
        port, = free_ports(1)

        def start(number):
            text = f"join: [127.0.0.1:{port}]\n" if number > 1 else "control: {bootstrap: true}\n"
            node = cluster.add(f"c{number}", port, "control", text, host=f"127.0.0.{number}").start()
            until(f"{node.name} is healthy", node.is_healthy)
            return node

        def reported(kind="findings"):
            """What the doctor of the first node says of the voters."""
            done = hivemind("doctor", "-c", first.file, "--format", "json")
            report = json.loads(done.stdout)
            assert done.returncode == bool(report["findings"]), done
            return " ".join(one["what"] for one in report[kind] if one["check"] == "voters")

        first = start(1)
        until("one may be wanted", lambda: "c1 is the only control node" in reported("notes"))
        assert not reported() and "note: voters: c1 " in hivemind("doctor", "-c", first.file).stdout
        assert "control plane: removing it" in first.cli("leave").stderr, "the package of a machine that is alone can be removed"
        host = cluster.add("h1", port, "host", f"join: [127.0.0.1:{port}]\n", host="127.0.0.9").start()
        until("the host is in it", host.is_healthy)
        refusal = first.cli("leave").stderr
        assert "on no other machine" in refusal, "debian/hivemind.prerm refuses by that to end a cluster of others"
        assert "h1 (127.0.0.9)" in refusal, f"the refusal must name the remaining node: {refusal}"
        second = start(2)
        until("two are no better", lambda: "only 1 of the 2 control nodes is a voter" in reported("notes"))
        assert not reported()
        third = start(3)
        until("all vote", lambda: voters(first) == 3)
        until("three are enough", lambda: not reported() + reported("notes"))

        for node in second, third:
            node.signal(signal.SIGSTOP)
        until("they hang", lambda: reported().count("accepts connections, but does not participate") == 2)
        for node in second, third:
            node.signal(signal.SIGCONT)
        until("they go on", lambda: not reported())

        third.kill()
        until("a lost voter is named", lambda: "control node c3 (127.0.0.3:" in reported())
        assert "no quorum" not in reported()
        second.kill()
        lost = until("the quorum is lost", lambda: (lambda t: t if "has no quorum" in t else "")(reported()))
        assert all(part in lost for part in ("c2 (127.0.0.2:", "c3 (127.0.0.3:", "control recover")), lost


def test_a_moved_voter_learns_why_it_is_refused():
    """A token for the name of a removed voter replaces the voter's key. When the voter returns at a new address, it
    reaches no other voter, but its status must report the refusal and not the missing quorum."""
    with Cluster() as cluster:
        nodes, join = control_plane(cluster)
        lost = nodes[2]
        lost.kill()
        until("it is removed", lambda: nodes[0].members() == ["c1", "c2"])
        port, new_port = free_ports(2)
        taker = cluster.add("C3", port, "host", join).start()
        until("another node has its name", taker.is_healthy)
        lost.file.write_text(lost.text.replace(f":{lost.port}", f":{new_port}"))
        lost.start()
        until("status says so", lambda: "has revoked the key of this node" in lost.cli("status").stdout)
        until("a control node confirms the revocation", lambda: "joining.revoked" in lost.facts())


def test_a_learner_alone_serves_its_changes():
    """Of two control nodes one votes. When it is dead the other one remains a member, and serves, though a
    host answers it that it lets nobody in."""
    with Cluster() as cluster:
        ports = free_ports(4)
        first = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n").start()
        until("it has founded", first.is_healthy)
        second = cluster.add("c2", ports[1], "control, host, dns", f"join: [127.0.0.1:{ports[0]}]\ndns: "
                             f"{{listen: ['127.0.0.1:{ports[2]}'], zones: [{{name: home.arpa}}]}}\n").start()
        until("it is in", second.is_healthy)
        host = cluster.add("h1", ports[3], "host", f"join: [127.0.0.1:{ports[0]}]\nserve_joins: false\n").start()
        until("the host is in", host.is_healthy)
        first.kill()
        until("no quorum", lambda: second.cli("status").returncode == 5)
        end = time.monotonic() + 8  # it began to join again after three seconds
        while time.monotonic() < end:
            assert second.cli("status").returncode == 5, second.cli("status").stdout
            time.sleep(0.2)
        done = second.cli("announce", "web", "80", "--timeout", "1s")
        assert done.returncode == 5 and "dns 1/1" in done.stdout, done
        assert second.json("services", "web")
        second.cli("withdraw", "web", "--timeout", "1s")
        until("it is withdrawn", lambda: not second.json("services", "web"))


def test_exit_codes_reflect_a_dns_server_that_is_down():
    """A stopped DNS server remains a member during its restart grace period, and confirms no change."""
    with Cluster() as cluster:
        ports = free_ports(3)
        host = cluster.add("c1", ports[0], "control, host", "control: {bootstrap: true}\n").start()
        until("the host is ready", host.is_healthy)
        server = cluster.add("d1", ports[1], "dns", f"join: [127.0.0.1:{ports[0]}]\ndns: "
                             f"{{listen: ['127.0.0.1:{ports[2]}'], zones: [{{name: home.arpa}}]}}\n").start()
        until("the DNS server is ready", server.is_healthy)
        assert host.json("announce", "shop", "81", "--vhost", "shop.home.arpa")["status"] == "OK"
        assert server.stop() == 0
        for command, code in ("announce web 80", 0), ("drain web", 1), ("undrain web", 0), ("withdraw web", 1):
            done = host.cli(command, "--timeout", "1s")
            assert done.returncode == code and "dns 0/1" in done.stdout and "d1" in done.stderr, (command, done)
        assert host.json("announce", "web", "80", "--timeout", "1s")["status"] == "TIMEOUT"
        done = host.cli("announce", "thief", "82", "--vhost", "shop.home.arpa", "--timeout", "1s")
        assert done.returncode == 1 and "shop.home.arpa" in done.stderr, done


def test_status_explains_the_wait_for_bootstrap():
    """Who looks at the first node in its first seconds is told what it waits for."""
    with Cluster() as cluster:
        ports = free_ports(3)
        join = f"join: [127.0.0.1:{ports[2]}]\n"
        first = cluster.add("c1", ports[0], "control", f"{join}control: {{bootstrap: true}}\n").start()
        second = cluster.add("c2", ports[1], "control", join).start()
        expected = (f"no cluster yet: bootstrapping requires 2 of the 2 control nodes listed under `join`, "
                    f"and 1 is reachable; missing: 127.0.0.1:{ports[2]}")
        closed = f"no cluster yet: no other control node responds. Check that the other nodes are running and that no firewall blocks UDP or TCP port {ports[1]}"
        for node, expected in (first, expected), (second, closed):
            until(expected, lambda n=node, expected=expected: f"{n.name}: {expected}" in n.cli("status").stdout)
            result = node.cli("members")
            assert result.returncode == 1 and f"{node.name} is not a cluster member yet" in result.stderr, result
            result = node.cli("control status")
            assert result.returncode == 5, result
            assert expected in result.stdout, result


def test_nodes_with_one_configuration_file_form_one_cluster():
    """Machines are set up one after the other from one file: the first start does not wait for the
    others, no cluster begins without a majority, and all are in one."""
    with Cluster() as cluster:
        ports = free_ports(3)
        text = f"join: [{', '.join(f'127.0.0.1:{port}' for port in ports)}]\ncontrol: {{bootstrap: true}}\n"
        nodes = [cluster.add(f"c{number}", port, "control", text) for number, port in enumerate(ports, 1)]
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(str(cluster.dir / "notify"))
            systemd.settimeout(DEADLINE_S)
            nodes[0].start({"NOTIFY_SOCKET": str(cluster.dir / "notify")})
            assert b"READY=1\nSTATUS=no cluster yet" in systemd.recv(1000)
        assert nodes[0].cli("status").returncode == 1
        attempt = nodes[0].cli("control bootstrap")  # without a terminal: no
        assert attempt.returncode == 1 and "nothing was changed" in attempt.stderr, attempt
        for node in nodes[1:]:
            node.start()
        for node in nodes:
            until("all are in one cluster", lambda n=node: n.members() == ["c1", "c2", "c3"])
        attempt = nodes[2].cli("control bootstrap", "--yes")
        assert attempt.returncode == 1 and "is or was a member" in attempt.stderr, attempt


def test_a_cluster_can_be_bootstrapped_manually():
    with Cluster() as cluster:
        ports = free_ports(3)
        join = f"join: [{', '.join(f'127.0.0.1:{port}' for port in ports)}]\n"
        first = cluster.add("c1", ports[0], "control", join).start()
        until("it waits", lambda: "no cluster yet" in first.cli("status").stdout)
        done = first.cli("control bootstrap", "--yes")
        assert done.returncode == 0 and done.stdout.startswith("the node is bootstrapping"), done
        until("it is healthy", first.is_healthy)
        second = cluster.add("c2", ports[1], "control", join + "control: {bootstrap: true}\n").start()
        until("the next one joins", lambda: second.members() == ["c1", "c2"])


def test_two_empty_clusters_merge_through_join():
    """Each founded one alone. As soon as one names the other under join:, there is one, whichever of
    the two has the higher id."""
    with Cluster() as cluster:
        ports = free_ports(2)
        bootstrap = "control: {bootstrap: true}\n"
        nodes = [cluster.add(f"c{number}", port, "control", bootstrap).start()
                 for number, port in enumerate(ports, 1)]
        for node in nodes:
            until("it is alone", lambda n=node: n.members() == [n.name])
        assert nodes[1].stop() == 0
        nodes[1].file.write_text(f"join: [127.0.0.1:{ports[0]}]\n{nodes[1].text}")
        nodes[1].start()
        for node in nodes:
            until("they are together", lambda n=node: n.members() == ["c1", "c2"], 2 * DEADLINE_S)
        assert [(node.data / "quarantine-1").exists() for node in nodes].count(True) == 1


def test_a_traffic_split_needs_a_quorum():
    with Cluster() as cluster:
        first, *ports = free_ports(3)
        node = cluster.add("c1", first, "control", "control: {bootstrap: true}\n").start()
        others = [cluster.add(f"c{i}", port, "control", f"join: [127.0.0.1:{first}]\n").start() for i, port in enumerate(ports, 2)]
        until("there are three voters", lambda: node.facts().get("control.voters") == "3", 60)
        until("a change is committed", lambda: node.cli("split", "web", "--clear").returncode == 0)
        for other in others:
            other.kill()
        done = node.cli("split", "web", "--clear", "--timeout", "4s")
        assert done.returncode == 5 and "cannot commit the split of web: " in done.stderr, done
        assert "may still be applied. Run `hivemind split web`" in done.stderr and done.stderr.count("may still") == 1, done
        assert "without a quorum, run `hivemind drain" in done.stderr, done
