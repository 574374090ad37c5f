"""Tests node keys from the operator's perspective: lost keys, revoked voters, restores and control certificates."""

import concurrent.futures
import contextlib
import os
import re
import shutil
import signal
import subprocess

import pytest

import commands
from cluster import BUILD, HIVEMIND, hivemind, until
from propagation import wait_until_applied
from secure import Secure, allow_pending_node, run_ok, is_served, run_refused, status_line, set_roles, voters
from site_file import force, site

pytestmark = pytest.mark.slow

WEB = "services: [{name: web, port: 8080}]\n"


@pytest.mark.large
def test_concurrent_writes_of_a_host_all_commit():
    """The log remembers 64 requests of a node. Those that the leader puts off must not fall behind by more."""
    with Secure() as cluster:
        c1 = cluster.found()
        host = cluster.admit("h1", "host")
        c1.process.send_signal(signal.SIGSTOP)
        commands = [subprocess.Popen([BUILD / "bin/hivemind", "emit", f"e{i}", "--timeout", "45s", "--socket", host.socket],
                                     stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) for i in range(300)]
        try:
            until("all have asked", lambda: len(os.listdir(f"/proc/{host.process.pid}/fd")) > 300)
        finally:
            c1.process.send_signal(signal.SIGCONT)
        assert {(command.communicate()[1], command.returncode) for command in commands} == {("", 0)}


def test_no_node_reads_the_session_of_another():
    """An entry in it would have the owner's next one taken for a retry."""
    with Secure() as cluster:
        control = cluster.found()
        host = cluster.admit("web", "host")
        run_ok(control, "log create", "audit")
        run_ok(control, "log append", "audit", "paid 1")
        session = re.search(r'"session": ?"(.*?)"', run_ok(host, "log read", "audit", "--format", "json"))[1]
        assert "shortened session ID" in host.cli("log append", "audit", "junk", "--session", session, "--seq", 2).stderr
        run_ok(control, "log append", "audit", "paid 2")
        assert "paid 2" in run_ok(control, "log read", "audit")


def test_revoked_host_reports_no_commit():
    """No command on a revoked host reports a commit, whether or not the command changes anything."""
    with Secure() as cluster:
        c1 = cluster.found()
        host = cluster.admit("h1", "host", WEB)
        force(c1, site("wiki.home.arpa", "wiki", allow=["private"]))
        wiki = ("announce", "wiki", "8082", "--vhost", "wiki.home.arpa", "--internal")
        until("the internal site is committed", lambda: host.cli(*wiki).returncode == 0)
        run_ok(c1, "revoke", "h1")
        until("the host reports its revocation", lambda: "has revoked" in status_line(host), 70)
        unchanged = (wiki, ("announce", "web", "8080"), ("undrain",))
        changing = (("announce", "api", "8081"), ("drain", "web"), ("withdraw", "api"), ("drain",))
        for command in unchanged + changing:
            result = host.cli(*command, "--timeout", "300ms")
            assert result.returncode == 5 and "committed (log index" not in result.stdout, result


def test_no_node_is_advised_to_start_a_revoked_voter():
    with Secure() as cluster:
        c1 = cluster.found()
        c2, c3 = cluster.admit("c2", "control"), cluster.admit("c3", "control")
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        c3.kill()
        until("it is gone", lambda: "c3" not in c1.members())
        run_ok(c1, "revoke", "c3")
        revoked = f"control node c3 (127.0.0.1:{c3.port}) was revoked"
        for expected in status_line(c1), run_ok(c2, "control status"), hivemind("doctor", "-c", c1.file).stdout:
            assert revoked in expected and "another machine" in expected and "start" not in expected, expected
        c2.kill()
        until("there is no quorum", lambda: "cannot reach a majority" in c1.cli("control status").stdout)
        expected = hivemind("doctor", "-c", c1.file).stdout
        assert revoked in expected and "on c2:" in expected and "on c3:" not in expected, expected


def test_a_revoked_voter_registers_no_name():
    """It is the only voter of that log, but the cluster will go on without what it has."""
    with Secure() as cluster:
        c1 = cluster.found()
        c2, _ = cluster.admit("c2", "control, names"), cluster.admit("c3", "control")
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        until("names work", lambda: c2.cli("names register", "a", "--owner", "x").returncode == 0)
        assert "role.names" in run_refused(c1, "revoke", "c2", "--yes")
        run_ok(c1, "revoke", "c2", "--yes", "--force")
        until("it knows why", lambda: "has revoked" in status_line(c2))
        assert "has not admitted node c2" in run_refused(c2, "names register", "b", "--owner", "x")


def test_a_node_with_a_named_token_recovers_from_a_lost_key():
    """A node id is derived from the node key, so the node joins again under a new id."""
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None).start()
        host = cluster.node("h1", "host").start()
        until("the host is ready", host.is_healthy)
        before = host.facts()["id"]
        host.kill()
        (host.data / "node.key").unlink()
        until("the host is ready again", host.start().is_healthy, 60)
        facts = host.facts()
        assert facts["id"] != before and facts["id"][8:] == facts["node_key"][8:]
        assert c1.members() == ["c1", "h1"]


def refuses_to_start_without_key(node, reason):
    """Afterwards the node has its key back, and runs."""
    node.stop()
    saved = (node.data / "node.key").rename(node.data.parent / "saved")
    node.start()
    until("it says so", lambda: node.logged("node.key is missing"))
    assert node.wait() != 0 and node.logged(reason)
    saved.rename(node.data / "node.key")
    node.start()


def test_the_only_copy_of_the_names_outlasts_a_lost_key():
    with Secure() as cluster:
        c1, c2 = cluster.found(), cluster.admit("c2", "control, names")
        until("it is registered", lambda: c1.cli("names register", "printer", "--owner", "alice").returncode == 0)
        refuses_to_start_without_key(c2, "role names may have its only copy here")
        until("the name is there", lambda: "alice" in c1.cli("names check", "printer").stdout)
        cluster.admit("c3", "control")
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        c2.stop()
        assert c2.logged("move journal-* and snapshot-* out of the data directory")
        for path in (c2.data / "node.key", *c2.data.glob("journal-*"), *c2.data.glob("snapshot-*")):
            path.unlink()
        c2.start()
        until("it votes again", lambda: c2.is_healthy() and voters(c1) == ["c1", "c2", "c3"])


def test_a_voter_that_a_log_needs_keeps_its_data_without_its_key():
    with Secure() as cluster:
        c1, c2 = cluster.found(), cluster.admit("c2", "control")
        refuses_to_start_without_key(c1, "the control plane has no quorum without this node")
        until("it is back", c1.is_healthy)
        cluster.admit("c3", "control")
        until("all vote", lambda: len(voters(c1)) == 3)
        run_ok(c1, "log create", "a")
        until("all vote there", lambda: c1.cli("log members a").stdout.count("voter") == 3)
        run_ok(c1, "log remove a c1")
        until("two do", lambda: c2.cli("log members a").stdout.count("voter") == 2)
        run_ok(c2, "log append a first")
        refuses_to_start_without_key(c2, "a named log has no quorum without this node")
        until("the log goes on", lambda: c1.cli("log append a second").returncode == 0)


def test_lost_and_damaged_key_files_are_handled_safely():
    with Secure() as cluster:
        c1 = cluster.found()

        # The only control node keeps its data for the day when the key is back.
        refuses_to_start_without_key(c1, "restore the file if you have a copy")
        until("it is back", c1.is_healthy)

        c2, c3, host = (cluster.admit(*what) for what in (("c2", "control"), ("c3", "control"), ("h1", "host")))
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        assert (host.data / "node.key").stat().st_mode & 0o077 == 0

        host.stop()
        (host.data / "node.key").write_text("what\n")
        assert host.start().wait() != 0 and host.logged("node.key in the data directory is corrupt")
        for node in host, c3:
            before = node.alive() and node.facts()["id"]
            if before:
                node.kill()
            until("it is gone", lambda: node is host or node.name not in c1.members())
            (node.data / "node.key").unlink()
            node.start()
            until("it is in", node.is_healthy, 60)
        until("it votes again", lambda: voters(c1) == ["c1", "c2", "c3"] and c3.leader())


def test_a_restore_that_failed_is_repeated():
    """It still takes an epoch that no restore had before."""
    with Secure() as cluster:
        c1, backup = cluster.found(), cluster.dir / "backup"
        host = cluster.admit("h1", "host")
        run_ok(c1, "control backup", str(backup))
        c2 = cluster.admit("c2", "control")
        wait_until_applied(c1, host)

        def restore(node, *limit):
            node.stop()
            return subprocess.run([*limit, HIVEMIND, "control", "restore", backup, "-c", node.file, "--yes", "--replace"],
                                  capture_output=True, check=False).returncode == 0

        def is_followed():
            c1.start()
            return until("the host writes", lambda: host.cli("emit", "on", "--timeout", "1s").returncode == 0, 40)

        c1.stop()
        assert not restore(c2, "prlimit", "--fsize=1000") and restore(c2)
        assert restore(c1) and is_followed()
        assert not restore(c1, "prlimit", "--fsize=1000") and restore(c1) and is_followed()


def test_a_consumer_readmits_nodes_without_control_nodes():
    """A consumer that came later lets the others in again, also in a cluster that was once restored."""
    with Secure() as cluster:
        c1 = cluster.found()
        backup = c1.data.parent / "backup"
        run_ok(c1, "control backup", str(backup))
        c1.stop()
        shutil.rmtree(c1.data)
        restored = hivemind("control", "restore", backup, "-c", c1.file, "--yes")
        assert restored.returncode == 0, restored
        until("it is restored", c1.start().is_healthy)
        host, d1, d2 = cluster.admit("h1", "host", WEB), cluster.admit("d1", "dns"), cluster.admit("d2", "dns")
        later = bytes.fromhex(d2.facts()["id"])
        until("they trust it", lambda: all(later in (node.data / "trusted").read_bytes() for node in (host, d1)))
        for node in c1, d1, host:
            node.kill()
        host.start()
        until("it is a member", lambda: host.facts().get("phase") in ("ready", "member, not ready"))
        host.cli("announce", "shop", "8081", "--timeout", "1s")
        d1.start()
        until("both serve it", lambda: is_served(d1, "shop") and is_served(d2, "shop"))


def test_a_restore_spares_no_revoked_host():
    """A DNS server serves the hosts that a backup lacks for 15 s, so that they can join again."""
    for is_revoked_in_backup in True, False:
        with Secure() as cluster:
            c1, backup = cluster.found(), cluster.dir / "backup"
            server, evil = cluster.admit("ns", "dns"), cluster.admit("evil", "host", WEB)
            evil.kill()
            until("it has failed", lambda: "evil" not in c1.members())
            run_ok(c1, "control backup", str(backup))
            evil.start()
            until("it is served", lambda: is_served(server, "web") and evil.is_healthy())
            run_ok(evil, "announce", "more", "81")  # only what was committed is spared
            wait_until_applied(c1, server)
            if is_revoked_in_backup:
                server.signal(signal.SIGSTOP)
                run_ok(c1, "revoke", "evil")
                backup.unlink()
                run_ok(c1, "control backup", str(backup))
            c1.kill()
            evil.kill()
            assert hivemind("control", "restore", backup, "-c", c1.file, "--yes", "--replace").returncode == 0
            until("it is restored", c1.start().is_healthy)
            server.signal(signal.SIGCONT)
            until("the server follows", lambda: server.logged("control plane recovered") and server.is_healthy())
            if not is_revoked_in_backup:
                assert is_served(server, "web")
                run_ok(c1, "revoke", "evil")
            until("it is not served", lambda: not is_served(server, "web"), 5)


def test_nodes_that_follow_an_earlier_restore_are_reported():
    with Secure() as cluster:
        c1 = cluster.found()
        early = cluster.admit("h1", "host")
        backup = c1.data.parent / "backup"
        run_ok(c1, "control backup", str(backup))
        late = cluster.admit("h2", "host")

        def restore():
            c1.kill()
            shutil.rmtree(c1.data)
            restored = hivemind("control", "restore", backup, "-c", c1.file, "--yes")
            assert restored.returncode == 0, restored
            until("it is restored", c1.start().is_healthy)

        restore()
        until("it follows", lambda: early.logged("control plane recovered") and early.is_healthy())
        late.kill()
        late.start()  # its offline token is still valid
        until("it is in", lambda: "h2" in c1.members() and late.is_healthy())

        # They stay with the first restore, which has the same epoch, until they are called over.
        for _ in "second", "third":
            restore()
            until("it names the way out", lambda: re.search("h1 .*follows a different.*`hivemind control recover`", status_line(c1)))
            run_ok(c1, "control recover", "--yes")
            assert "follows a different" not in status_line(c1)
            until("it has come", lambda: early.cli("emit", "on", "--timeout", "1s").returncode == 0, 40)


def test_nodes_that_a_recovered_voter_never_knew_return_by_their_tokens():
    with Secure() as cluster:
        c1, c2, c3 = cluster.found(), cluster.admit("c2", "control"), cluster.admit("c3", "control")
        known = cluster.admit("h0", "host")
        until("it has all", lambda: len(voters(c3)) == 3 and "h0" in c3.members())
        c3.kill()
        until("it is gone", lambda: "c3" not in c1.members())
        set_roles(known, "host, store")
        allow_pending_node(c1, known)
        until("it has the role", known.is_healthy)
        late = [cluster.admit(name, "host") for name in ("h1", "h2")]  # neither is alone
        c1.kill()
        c2.kill()
        c3.start()
        until("it recovers", lambda: c3.cli("control recover", "--yes").returncode == 0)
        allow_pending_node(c3, known)
        until("they are in", lambda: {"h1", "h2"} <= set(c3.members()) and all(host.is_healthy() for host in late), 60)


def test_a_restore_replaces_a_running_cluster():
    """The steps of the recipe after a break-in, twice. The backup is of another control node than the restored one."""
    with Secure() as cluster:
        c1 = cluster.found()
        others = [cluster.admit(name, "control") for name in ("c2", "c3")]
        host, backup = cluster.admit("h1", "host"), cluster.dir / "backup"
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        run_ok(others[0], "control backup", str(backup))
        epochs = set()
        for _ in "first", "second":
            command = "control", "restore", backup, "-c", c1.file, "--yes"
            for node in c1, *others:
                assert ("this node is running" if node is c1 else "a control node is running") in hivemind(*command, "--replace").stderr
                node.stop()
            assert "--replace" in hivemind(*command).stderr
            restored = hivemind(*command, "--replace")
            assert restored.returncode == 0 and "quarantine-" in restored.stdout, restored
            until("it is restored", lambda started=c1.start(): started.is_healthy() and started.facts().get("control.voters") == "1")
            epochs.add(c1.facts()["epoch"])
            for node in others:
                until("it is fenced", lambda started=node.start(): "fenced" in status_line(started))
                run_ok(node, "control rejoin", "--yes")
            until("all vote again", lambda: voters(c1) == ["c1", "c2", "c3"], 40)
            until("the host has come", lambda: host.cli("emit", "on", "--timeout", "1s").returncode == 0, 40)
        assert len(epochs) == 2, epochs


def test_control_nodes_that_return_together_are_fenced():
    """One is newer than the backup, and a recovery follows the restore. The restored node has no `join`."""
    with Secure() as cluster:
        c1, backup = cluster.found(), cluster.dir / "backup"
        others = [cluster.admit("c2", "control")]
        run_ok(c1, "control backup", str(backup))
        others.append(cluster.admit("c3", "control"))
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        for node in c1, *others:
            node.stop()
        assert hivemind("control", "restore", backup, "-c", c1.file, "--yes", "--replace").returncode == 0
        until("it is restored", lambda started=c1.start(): started.facts().get("control.voters") == "1")
        until("the restored node has started", c1.is_healthy)
        run_ok(c1, "control recover", "--yes")
        fenced = c1.facts().get("control.fenced", "")
        assert "c2" in fenced and "c1" not in fenced, fenced
        for node in others:
            node.start()
        until("both are fenced", lambda: all("fenced" in status_line(node) for node in others))


def test_a_voter_gives_up_its_role_while_a_log_has_no_other_candidate():
    with Secure() as cluster:
        c1, _, c3 = cluster.found(), cluster.admit("c2", "control"), cluster.admit("c3", "control")
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        run_ok(c1, "log create", "a")
        until("all carry the log", lambda: run_ok(c1, "log members", "a").count("voter") == 3)
        run_ok(c1, "log remove", "a", "c2")
        cluster.admit("c4", "control")
        set_roles(c3, "host")
        until("it is a host", lambda: c3.is_healthy() and "\nc3 " not in run_ok(c1, "log members", "a"))


def test_voters_leave_one_at_a_time():
    with Secure() as cluster:
        nodes = [cluster.found()] + [cluster.admit(name, "control") for name in ("c2", "c3")]
        until("all vote", lambda: voters(nodes[0]) == ["c1", "c2", "c3"])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            leave = pool.submit(nodes[1].cli, "leave")
            until("it has left", lambda: "member left" in nodes[0].log.read_text())
            run_ok(nodes[0], "revoke", "c3", "--yes")
            assert leave.result().returncode == 0
        until("one is left", lambda: voters(nodes[0]) == ["c1"])
        run_ok(nodes[0], "emit", "on")


def test_a_voter_that_revokes_itself_gets_the_answer():
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None).start()
        nodes = [c1] + [cluster.node(name, "control").start() for name in ("c2", "c3")]
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        follower = next(node for node in nodes if node.name != c1.facts()["control.leader"])
        assert f"Revoked {follower.name}" in run_ok(follower, "revoke", follower.name, "--yes")
        until("it knows", lambda: "has revoked" in status_line(follower))
        assert [node.facts().get("net.forged", "0") for node in nodes if node is not follower] == ["0", "0"]


def move(node, last, join):
    """Gives a node that is stopped the address 127.0.0.LAST, and this node under `join`."""
    text = re.sub(r"advertise: [\d.]+", f"advertise: 127.0.0.{last}", node.file.read_text())
    node.file.write_text(re.sub(r"join: .*\n", "", text) + f"join: ['127.0.0.1:{join.port}']\n")
    return node


def test_hosts_follow_control_nodes_that_have_moved():
    for count in 1, 3:
        with Secure() as cluster:
            controls = [cluster.found(), *(cluster.admit(f"c{i}", "control") for i in range(2, count + 1))]
            hosts = [cluster.admit(f"h{i}", "host") for i in range(3)]
            until("all vote", lambda: len(voters(controls[0])) == count)
            for node in controls:
                node.kill()
            for last, node in enumerate(controls, 2):
                move(node, last, hosts[0]).start()
            for host in hosts:
                until(f"{host.name} commits", lambda: host.cli("emit", "on", "--timeout", "1s").returncode == 0, 60)


def test_a_host_queries_the_first_node_of_a_role_without_a_control_node():
    with Secure() as cluster:
        c1 = cluster.found()
        for i in range(3):
            cluster.admit(f"d{i}", "dns")
        host, store = cluster.admit("h1", "host"), cluster.admit("s1", "store")
        run_ok(store, "store create", "blog")
        until("it is listed", lambda: bytes.fromhex(store.facts()["id"]) in (host.data / "trusted").read_bytes())
        c1.kill()
        run_ok(host, "store set", "blog", "one", "a=1")


def test_a_returning_host_trusts_only_certified_control_nodes():
    """A host is off while all control nodes are replaced; then a stranger has the address under `join`."""
    with Secure() as cluster:
        c1 = cluster.found()
        member = cluster.admit("h0", "host")
        host = cluster.admit("h1", "host", join="h0")
        host.kill()
        last = c1
        for name in "c2", "c3":
            new = cluster.admit(name, "control", join=last.name)
            until("it leaves", lambda: last.cli("leave").returncode == 0)
            last.wait()
            until("it leads", lambda: new.leader() == name and new.is_healthy())
            last = new
        until("it is in", host.start().is_healthy)
        assert host.logged("control certificate accepted") and "h1" in last.members()
        assert member.is_healthy()


def test_a_host_leaves_space_for_commands_at_a_dns_server():
    """It asks whether an index of the future is served. Each such question waits for a second, in one of 128 places."""
    served = 36
    with Secure() as cluster:
        cluster.found()
        server, host = cluster.admit("ns", "dns"), cluster.admit("h1", "host")
        with contextlib.closing(commands.Control(host.socket)) as requester:
            server_id = server.facts()["id"]
            for _ in range(60):
                requester.send_role_request("dns", server_id, served, b"9" * 15, 5000)
            assert b"too many commands" in requester.exactly(int.from_bytes(requester.exactly(4), "little"))
