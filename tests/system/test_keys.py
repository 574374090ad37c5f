#!/usr/bin/env python3
"""A key for each node, as operators meet it: allow, revoke, control secure, lost keys, images, letters."""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys

from cluster import BUILD, HIVEMIND, free_ports, hivemind, main, until
from secure import (Secure, allow_what_it_says, done, is_served, refused, roles_of, said, set_roles,
                    voters)

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "bench"))
import commands

WEB = "services: [{name: web, port: 8080}]\n"


def test_roles_wait():
    with Secure() as cluster:
        c1 = cluster.found()
        dns = cluster.admit("d1", "dns")
        host = cluster.node("h1", "host", WEB, join="d1").start()
        until("it is listed", lambda: "hivemind allow h1 host " in done(c1, "allow"))
        assert c1.members() == ["c1", "d1"]
        assert "such as c1" in refused(dns, "allow", "h1", "host")
        assert "no node h2" in refused(c1, "allow", "h2", "host")
        assert "h1 at 127.0.0.1 may have: host" in done(c1, "allow", host.facts()["id"][:8], "host")
        until("it serves", lambda: is_served(dns, "web"))

        # A file that was edited stops nothing, also with role control.
        set_roles(host, "host, store, control")
        until("it says so", lambda: "hivemind allow h1 store control" in said(host))
        until("it is listed", lambda: "hivemind allow h1 store control " in done(c1, "allow"))
        done(host, "announce", "shop", "8081")
        assert roles_of(c1, "h1") == ["host"] and is_served(dns, "shop")
        assert "by its name" in refused(c1, "allow", "--all", "control")
        done(c1, "allow", "--all", "store")
        until("it has one", lambda: roles_of(c1, "h1") == ["host", "store"])
        done(c1, "allow", "--all", "--undo", "store")
        before = host.facts()["id"]
        allow_what_it_says(c1, host)
        until("it has the log", lambda: host.leader() == "c1" and host.is_healthy())
        assert host.facts()["id"] == before and is_served(dns, "shop")

        # A control node takes any role; another one that gives a role up has to be allowed it again.
        set_roles(c1, "control, host")
        until("it has it", lambda: roles_of(c1, "c1") == ["control", "host"])
        other = cluster.admit("h2", "host, store")
        set_roles(other, "host")
        until("it is given up", lambda: roles_of(c1, "h2") == ["host"])
        set_roles(other, "host, store")
        until("it waits again", lambda: "hivemind allow h2 store" in said(other))


def test_doctor_names_who_waits():
    with Secure() as cluster:
        c1 = cluster.found()
        c2 = cluster.admit("c2", "control")

        def told(node):
            return " ".join(hivemind("doctor", "-c", node.file).stdout.split())

        assert "hivemind allow" not in told(c1)
        cluster.node("control", "host").start()
        until("it is named", lambda: "wait for `hivemind allow`: control;" in told(c2))
        assert "another machine" in told(c2)
        c3 = cluster.node("c3", "control").start()
        until("it is named", lambda: "c3" in told(c1))
        assert "another machine" not in told(c1), told(c1)

        allow_what_it_says(c1, c3)
        until("all vote", lambda: len(voters(c1)) == 3)
        done(c3, "leave")
        until("two vote", lambda: "only 2 voters" in told(c1))
        cluster.node("c4", "control").start()
        until("it is named", lambda: "Allow the waiting node c4" in told(c1))
        assert "token create" not in told(c1), told(c1)
        host = cluster.admit("h1", "host")
        set_roles(host, "host, control")
        until("it waits", lambda: "hivemind allow h1 control" in said(host))
        assert "hivemind allow h1 control" in told(host) and "another machine" not in told(host), told(host)


def test_revoke_names_control_nodes_that_miss_it():
    with Secure() as cluster:
        c1 = cluster.found()
        cluster.admit("c2", "control").kill()
        until("it is gone", lambda: "c2" not in c1.members())
        cluster.admit("c3", "control")
        assert "c2 at 127.0.0.1 may be a control node, is away" in done(c1, "revoke c3")


def test_misspelt_roles():
    with Secure() as cluster:
        c1 = cluster.found()
        cluster.admit("h1", "host")
        for words in ("h1", "host"), ("--all",), ("--all", "--undo"):
            assert "did you mean 'store'?" in refused(c1, "allow", *words, "stroe")
        assert "--force" in refused(c1, "allow", "h1", "billing")
        done(c1, "allow", "--all", "autoscaler", "dns", "lite", "nginx", "state")
        done(c1, "allow", "--all", "--force", "billing")
        made = c1.ask("token create", "--roles", "host,stroe")  # the new machine may have more modules
        assert made.returncode == 0 and "did you mean 'store'?" in made.stderr, made
        assert "no module" not in c1.ask("token create", "--roles", "control,dns,host,nginx").stderr

        # A copy of the program finds no modules, and takes the role that a node waits for.
        bare = [shutil.copy(BUILD / "bin/hivemind", cluster.dir), "allow", "--socket", c1.socket, "h2", "store"]
        assert "no module here has role store" in subprocess.run(bare, capture_output=True, text=True, check=False).stderr
        cluster.node("h2", "store").start()
        until("it is allowed", lambda: subprocess.run(bare, capture_output=True, check=False).returncode == 0)


def test_role_that_waits_beside_its_former_state():
    with Secure() as cluster:
        c1 = cluster.found()
        host = cluster.admit("h1", "host, store")
        set_roles(host, "host")
        until("it is given up", lambda: roles_of(c1, "h1") == ["host"])
        set_roles(host, "host, store")
        allow_what_it_says(c1, host)
        until("it has it", host.is_healthy)


def test_token_in_the_configuration():
    """A container without a lasting disk has a new key at each start."""
    with Secure() as cluster:
        c1 = cluster.found()
        token = c1.data.parent / "token"
        box = cluster.node("box", "host", f"token_file: {token}\n")
        assert "`token_file`: No such file" in hivemind("run", "-c", box.file).stderr
        for uses in ("1", "2"):
            token.write_text(done(c1, "token create", "--uses", uses, "--roles", "host"))
            until("it is let in", box.start().is_healthy)
            box.stop()
            kept = token.rename(cluster.dir / "kept")
            until("a member needs no token", box.start().is_healthy)
            box.stop()
            token.touch(0o600)
            until("nor does it mind an empty file", box.start().is_healthy)
            box.stop()
            kept.rename(token)
            assert ("by which it came, has ended" in done(c1, "revoke", "box")) == (uses == "2")
            shutil.rmtree(box.data)
        box.start()  # with the token that it has kept, and a new key
        until("doctor says why not", lambda: "`hivemind allow` prints" in hivemind("doctor", "-c", box.file).stdout)
        assert "was revoked" in said(box)

        twin = cluster.node("twin", "host")
        twin.data.mkdir(mode=0o700)
        shutil.copy(box.data / "node.key", twin.data)
        allow_what_it_says(c1, box)
        until("it is in", box.is_healthy)
        until("both are in", twin.start().is_healthy)
        told = hivemind("doctor", "-c", c1.file).stdout
        assert "box, twin have one key" in told or "twin, box have one key" in told, told


def test_many_writes_of_a_host_at_once():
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


def test_nobody_reads_the_session_of_another():
    """An entry in it would have the owner's next one taken for a retry."""
    with Secure() as cluster:
        control = cluster.found()
        host = cluster.admit("web", "host")
        done(control, "log create", "audit")
        done(control, "log append", "audit", "paid 1")
        session = re.search(r'"session": ?"(.*?)"', done(host, "log read", "audit", "--format", "json"))[1]
        assert "shortened session ID" in host.ask("log append", "audit", "junk", "--session", session, "--seq", 2).stderr
        done(control, "log append", "audit", "paid 2")
        assert "paid 2" in done(control, "log read", "audit")


def test_revoke():
    with Secure() as cluster:
        c1 = cluster.found()
        c2, dns = cluster.admit("c2", "control"), cluster.admit("d1", "dns")
        host = cluster.admit("h1", "host", WEB)
        assert "lacks role dns" in refused(host, "token create", "--roles", "dns")
        done(host, "token create")
        until("it serves", lambda: is_served(dns, "web"))
        assert "switch that machine off" in refused(c2, "revoke", "c1")
        assert "no node h9" in refused(c2, "revoke", "h9")
        told = done(c2, "revoke", "h1")
        assert "h1 at 127.0.0.1 is out" in told and "tokens that it made have ended" in told, told
        assert "revoked" in done(c1, "token list")
        until("it is not served", lambda: not is_served(dns, "web"))
        until("it knows why", lambda: "hivemind revoke --undo h1" in said(host))

        told = refused(host, "announce", "shop", "8081", "--timeout", "1s")
        assert "hivemind revoke --undo h1" in told and "quorum" not in told and "not served yet" not in told, told
        told = hivemind("doctor", "-c", host.file).stdout
        assert "has revoked" in told and "\n    hivemind join --move -" in told, told

        # Neither a new id nor a new name helps its key.
        host.stop()
        saved = host.data.with_name("saved")
        shutil.copytree(host.data, saved)
        (host.data / "identity").unlink()
        host.file.write_text(host.text.replace("name: h1", "name: h7"))
        host.start()
        until("it knows why", lambda: "hivemind revoke --undo 0" in said(host))
        assert f"--undo {host.facts()['node_key']}`" in said(host)
        assert "no node h7" in refused(c1, "allow", "h7", "host")
        host.stop()
        shutil.rmtree(host.data)
        saved.rename(host.data)
        host.file.write_text(host.text)
        host.start()
        assert "h1 at 127.0.0.1 may join again" in done(c1, "revoke", "--undo", "h1")
        until("it serves", lambda: is_served(dns, "web"))


def test_revoked_host_reports_no_commit():
    """No command on a revoked host reports a commit, whether or not the command changes anything."""
    with Secure() as cluster:
        c1 = cluster.found()
        host = cluster.admit("h1", "host", WEB)
        wiki = ("announce", "wiki", "8082", "--vhost", "wiki.home.arpa", "--internal")
        until("the internal site is committed", lambda: host.ask(*wiki).returncode == 0)
        done(c1, "revoke", "h1")
        until("the host reports its revocation", lambda: "hivemind revoke --undo h1" in said(host), 70)
        unchanged = (wiki, ("announce", "web", "8080"), ("undrain",))
        changing = (("announce", "api", "8081"), ("drain", "web"), ("withdraw", "api"), ("drain",))
        for command in unchanged + changing:
            result = host.ask(*command, "--timeout", "300ms")
            assert result.returncode == 5 and "committed (log index" not in result.stdout, result

        done(c1, "revoke", "--undo", "h1")
        until("the host commits again", lambda: "committed (log index" in host.ask("announce", "shop", "8083").stdout, 70)
        assert "shop:8083" in done(c1, "events")


def test_nobody_is_told_to_start_a_revoked_voter():
    with Secure() as cluster:
        c1 = cluster.found()
        c2, c3 = cluster.admit("c2", "control"), cluster.admit("c3", "control")
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        c3.kill()
        until("it is gone", lambda: "c3" not in c1.members())
        done(c1, "revoke", "c3")
        revoked = f"control node c3 (127.0.0.1:{c3.port}) was revoked"
        for told in said(c1), done(c2, "control status"), hivemind("doctor", "-c", c1.file).stdout:
            assert revoked in told and "another machine" in told and "start" not in told, told
        c2.kill()
        until("there is no quorum", lambda: "cannot reach a majority" in c1.ask("control status").stdout)
        told = hivemind("doctor", "-c", c1.file).stdout
        assert revoked in told and "on c2:" in told and "on c3:" not in told, told


def test_a_revoked_voter_registers_no_name():
    """It is the only voter of that log, but the cluster will go on without what it has."""
    with Secure() as cluster:
        c1 = cluster.found()
        c2, _ = cluster.admit("c2", "control, names"), cluster.admit("c3", "control")
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        until("names work", lambda: c2.ask("names register", "a", "--owner", "x").returncode == 0)
        done(c1, "revoke", "c2")
        until("it knows why", lambda: "hivemind revoke --undo" in said(c2))
        assert "has not admitted node c2" in refused(c2, "names register", "b", "--owner", "x")
        done(c1, "revoke", "--undo", "c2")
        until("names work again", lambda: c2.ask("names register", "b", "--owner", "y").returncode == 0, 40)


def test_secure():
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None).start()
        others = [cluster.node(*what).start() for what in (("d1", "dns"), ("h1", "host", WEB), ("h2", "host"))]
        dns, host, silent = others
        until("all are in", lambda: all(node.is_healthy() for node in (c1, *others)))
        assert "hivemind control secure" in refused(c1, "revoke", "h1")
        before = host.facts()["id"]
        silent.stop()
        assert "1 of 4 members would be put out: h2 does not answer" in done(c1, "control secure")
        assert c1.facts()["secure"] == "no"
        assert "h2 is put out" in done(c1, "control secure", "--now")
        until("all know", lambda: all(node.facts()["secure"] == "yes" for node in (c1, dns, host)))
        assert "already" in done(c1, "control secure", "--now")
        for node in dns, host, c1:
            node.stop()
            until("it is back", node.start().is_healthy)
        done(host, "announce", "shop", "8081")
        assert is_served(dns, "shop") and host.facts()["id"] == before
        allow_what_it_says(c1, silent.start())
        until("it is in", silent.is_healthy)


def test_a_host_has_missed_secure_and_the_new_control_node():
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None).start()
        c2 = cluster.node("c2", "control")
        host = cluster.node("h1", "host")
        until("it is in", host.start().is_healthy)
        host.stop()
        host.file.write_text(host.text.replace(f":{c1.port}'", f":{c2.port}'"))
        until("it has found the node that it knew", host.start().is_healthy)
        host.signal(signal.SIGSTOP)
        until("it has failed", lambda: c1.members() == ["c1"], 60)
        until("the next one is in", c2.start().is_healthy)
        until("the first one has left", lambda: c1.ask("leave").returncode == 0)
        until("it is secure", lambda: c2.ask("control secure", "--now").returncode == 0)
        host.signal(signal.SIGCONT)
        until("it says that it waits", lambda: "hivemind allow h1 host" in said(host), 120)
        allow_what_it_says(c2, host)
        until("it is back", host.is_healthy)


def test_a_node_of_an_open_cluster_loses_its_key():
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


def test_secure_after_one_that_was_interrupted():
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None).start()
        host = cluster.node("h1", "host").start()
        until("it is in", host.is_healthy)
        host.stop()
        with contextlib.suppress(subprocess.TimeoutExpired):  # the leader waits 3 s for the host
            subprocess.run([c1.program, "control", "secure", "--socket", c1.socket], timeout=2, check=False)
        until("it is back", host.start().is_healthy)
        assert "with 2 of its 2 members" in done(c1, "control secure", "--now")


def refuses_to_start_without_key(node, reason):
    """Afterwards the node has its key back, and runs."""
    node.stop()
    saved = (node.data / "node.key").rename(node.data.parent / "saved")
    node.start()
    until("it says so", lambda: node.logged("node.key is missing"))
    assert node.logged(reason) and node.wait() != 0
    saved.rename(node.data / "node.key")
    node.start()


def test_the_only_copy_of_the_names_outlasts_a_lost_key():
    with Secure() as cluster:
        c1, c2 = cluster.found(), cluster.admit("c2", "control, names")
        until("it is registered", lambda: c1.ask("names register", "printer", "--owner", "alice").returncode == 0)
        refuses_to_start_without_key(c2, "role names may have its only copy here")
        until("the name is there", lambda: "alice" in c1.ask("names check", "printer").stdout)
        cluster.admit("c3", "control")
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        c2.stop()
        assert c2.logged("move journal-* and snapshot-* out of the data directory")
        for path in (c2.data / "node.key", *c2.data.glob("journal-*"), *c2.data.glob("snapshot-*")):
            path.unlink()
        allow_what_it_says(c1, c2.start())
        until("it votes again", lambda: c2.is_healthy() and voters(c1) == ["c1", "c2", "c3"])


def test_a_voter_that_a_log_needs_keeps_its_data_without_its_key():
    with Secure() as cluster:
        c1, c2 = cluster.found(), cluster.admit("c2", "control")
        refuses_to_start_without_key(c1, "the control plane has no quorum without this node")
        until("it is back", c1.is_healthy)
        cluster.admit("c3", "control")
        until("all vote", lambda: len(voters(c1)) == 3)
        done(c1, "log create", "a")
        until("all vote there", lambda: c1.ask("log members a").stdout.count("voter") == 3)
        done(c1, "log remove a c1")
        until("two do", lambda: c2.ask("log members a").stdout.count("voter") == 2)
        done(c2, "log append a first")
        refuses_to_start_without_key(c2, "a named log has no quorum without this node")
        until("the log goes on", lambda: c1.ask("log append a second").returncode == 0)


def test_a_copy_of_a_key_hides_no_nginx():
    with Secure() as cluster:
        c1 = cluster.found()

        def start_copy(original, name, host):
            copy = cluster.add(name, free_ports(1)[0], "host", f"join: ['127.0.0.1:{c1.port}']\n", host=host)
            copy.data.mkdir(mode=0o700)
            shutil.copy(original.data / "node.key", copy.data)
            until(f"{name} is in", copy.start().is_healthy)

        _, host, _, old = [cluster.admit(name, "host") for name in ("h1-nginx", "h1", "h2", "old")]
        start_copy(host, "z", "127.0.0.3")
        assert "h1-nginx at 127.0.0.1 is out" in done(c1, "revoke h1")
        start_copy(old, "h2-nginx", "127.0.0.4")
        assert f"its nginx: `hivemind revoke {old.facts()['node_key']}`" in done(c1, "revoke h2")
        nginx = cluster.admit("h3-nginx", "host")
        for node in old, cluster.nodes["h2-nginx"]:
            done(node, "leave")
        start_copy(old, "h3", "127.0.0.5")
        assert nginx.facts()["node_key"] in done(c1, "revoke", cluster.nodes["h3"].facts()["node_key"])


def test_revoke_says_what_it_leaves_as_it_is():
    with Secure() as cluster:
        c1, backup = cluster.found(), cluster.dir / "backup"
        nginx, host, _ = [cluster.admit(name, "host") for name in ("h1-nginx", "h1", "c1-nginx")]
        assert "such as c1" not in refused(host, "revoke c1")
        assert "h1-nginx at 127.0.0.1 is out" in done(c1, "revoke h1")
        assert f"--undo {nginx.facts()['node_key']}" in done(c1, "revoke --undo", host.facts()["node_key"])
        done(c1, "control backup", str(backup))
        shutil.copy(c1.data / "node.key", cluster.dir)
        c1.stop()
        other = cluster.node("c4", "control", join=None)
        subprocess.run([HIVEMIND, "control", "restore", backup, "-c", other.file, "--yes"], capture_output=True, check=True)
        until("it is restored", other.start().is_healthy)
        result = other.ask("revoke c1")
        assert "the restored node has its key" in result.stdout, result


def test_key_files():
    with Secure() as cluster:
        c1 = cluster.found()

        # The only control node keeps its data for the day when the key is back.
        refuses_to_start_without_key(c1, "restore the file if you have a copy")
        until("it is back", c1.is_healthy)

        c2, c3, host = (cluster.admit(*what) for what in (("c2", "control"), ("c3", "control"), ("h1", "host")))
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        assert (host.data / "node.key").stat().st_mode & 0o077 == 0

        # An image: the copy is let in, and one revocation ends both.
        copy = cluster.node("h2", "host")
        copy.data.mkdir()
        shutil.copy(host.data / "node.key", copy.data)
        until("it is in", copy.start().is_healthy)
        told = done(c1, "revoke", "h2")
        assert "h1 at" in told and "h2 at" in told, told
        done(c1, "revoke", "--undo", "h2")
        until("both are back", lambda: {"h1", "h2"} <= set(c1.members()))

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
            listed = until("it waits", lambda: [line for line in done(c2, "allow").splitlines()
                                                if f" {node.name} " in line])[0]
            words = listed.split("#")[0].split()[2:]
            if node is host:  # its former self has stopped, and is still a member
                assert "2 nodes say that they are h1" in refused(c2, "allow", *words)
                words[0] = node.facts()["node_key"]
            done(c2, "allow", *words)
            until("it is in", node.is_healthy)
        until("it votes again", lambda: voters(c1) == ["c1", "c2", "c3"] and c3.leader())


def test_a_restore_that_failed_is_repeated():
    """It still takes an epoch that no restore had before."""
    with Secure() as cluster:
        c1, backup = cluster.found(), cluster.dir / "backup"
        host = cluster.admit("h1", "host")
        done(c1, "control backup", str(backup))
        c2 = cluster.admit("c2", "control")
        until("the host knows it", lambda: "c2" in host.members())

        def restore(node, *limit):
            node.stop()
            return subprocess.run([*limit, HIVEMIND, "control", "restore", backup, "-c", node.file, "--yes", "--replace"],
                                  capture_output=True, check=False).returncode == 0

        def is_followed():
            c1.start()
            return until("the host writes", lambda: host.ask("emit", "on", "--timeout", "1s").returncode == 0, 40)

        c1.stop()
        assert not restore(c2, "prlimit", "--fsize=1000") and restore(c2)
        assert restore(c1) and is_followed()
        assert not restore(c1, "prlimit", "--fsize=1000") and restore(c1) and is_followed()


def test_without_control_nodes():
    """A consumer that came later lets the others in again, also in a cluster that was once restored."""
    with Secure() as cluster:
        c1 = cluster.found()
        backup = c1.data.parent / "backup"
        done(c1, "control backup", str(backup))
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
        host.ask("announce", "shop", "8081", "--timeout", "1s")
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
            done(c1, "control backup", str(backup))
            evil.start()
            until("it is served", lambda: is_served(server, "web") and evil.is_healthy())
            done(evil, "announce", "more", "81")  # only what was committed is spared
            until("the server has the record", lambda: server.facts()["index"] == c1.facts()["index"])
            if is_revoked_in_backup:
                server.signal(signal.SIGSTOP)
                done(c1, "revoke", "evil")
                backup.unlink()
                done(c1, "control backup", str(backup))
            c1.kill()
            evil.kill()
            assert hivemind("control", "restore", backup, "-c", c1.file, "--yes", "--replace").returncode == 0
            until("it is restored", c1.start().is_healthy)
            server.signal(signal.SIGCONT)
            until("the server follows", lambda: server.logged("control plane recovered") and server.is_healthy())
            if not is_revoked_in_backup:
                assert is_served(server, "web")
                done(c1, "revoke", "evil")
            until("it is not served", lambda: not is_served(server, "web"), 5)


def test_nodes_that_do_not_follow_a_restore_say_so():
    with Secure() as cluster:
        c1 = cluster.found()
        early = cluster.admit("h1", "host")
        backup = c1.data.parent / "backup"
        done(c1, "control backup", str(backup))
        late = cluster.admit("h2", "host")

        def restore():
            c1.kill()
            shutil.rmtree(c1.data)
            restored = hivemind("control", "restore", backup, "-c", c1.file, "--yes")
            assert restored.returncode == 0, restored
            until("it is restored", c1.start().is_healthy)

        restore()
        until("it follows", lambda: early.logged("control plane recovered") and early.is_healthy())
        until("the other one says what to do", lambda: "hivemind join TOKEN" in said(late))
        until("it is allowed", lambda: c1.ask("allow", "h2", "host").returncode == 0)
        until("it is in", lambda: "h2" in c1.members() and late.is_healthy())

        # They stay with the first restore, which has the same epoch, until they are called over.
        for _ in "second", "third":
            restore()
            until("it names the way out", lambda: re.search("h1 .*follows a different.*`hivemind control recover`", said(c1)))
            done(c1, "control recover", "--yes")
            assert "follows a different" not in said(c1)
            until("it has come", lambda: early.ask("emit", "on", "--timeout", "1s").returncode == 0, 40)


def test_a_restored_backup_has_a_member_as_revoked():
    with Secure() as cluster:
        c1, backup = cluster.found(), cluster.dir / "backup"
        host = cluster.admit("h1", "host")
        done(c1, "revoke", "h1")
        done(c1, "control backup", str(backup))
        done(c1, "revoke", "--undo", "h1")
        until("it is back", lambda: "h1" in c1.members() and host.is_healthy())
        c1.kill()
        assert hivemind("control", "restore", backup, "-c", c1.file, "--yes", "--replace").returncode == 0
        until("it is restored", c1.start().is_healthy)
        word = until("it names the way back", lambda: re.search(r"hivemind revoke --undo (\w+)", said(host)))[1]
        done(c1, "revoke", "--undo", word)
        until("it is in", lambda: "h1" in c1.members() and host.is_healthy())


def test_nodes_that_a_recovered_voter_never_knew_wait_there():
    with Secure() as cluster:
        c1, c2, c3 = cluster.found(), cluster.admit("c2", "control"), cluster.admit("c3", "control")
        known = cluster.admit("h0", "host")
        until("it has all", lambda: len(voters(c3)) == 3 and "h0" in c3.members())
        c3.kill()
        until("it is gone", lambda: "c3" not in c1.members())
        set_roles(known, "host, store")
        allow_what_it_says(c1, known)
        until("it has the role", known.is_healthy)
        late = [cluster.admit(name, "host") for name in ("h1", "h2")]  # neither is alone
        c1.kill()
        c2.kill()
        c3.start()
        until("it recovers", lambda: c3.ask("control recover", "--yes").returncode == 0)
        for host in late:
            until("it waits", lambda: f"allow {host.name} " in c3.ask("allow").stdout, 40)
            until("it says so", lambda: "hivemind allow" in said(host))
        allow_what_it_says(c3, known)
        for host in late:
            done(c3, "allow", host.name, "host")
        until("they are in", lambda: {"h1", "h2"} <= set(c3.members()) and all(host.is_healthy() for host in late))


def test_restores_over_a_cluster_that_runs():
    """The steps of the recipe after a break-in, twice. The backup is of another control node than the restored one."""
    with Secure() as cluster:
        c1 = cluster.found()
        others = [cluster.admit(name, "control") for name in ("c2", "c3")]
        host, backup = cluster.admit("h1", "host"), cluster.dir / "backup"
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        done(others[0], "control backup", str(backup))
        epochs = set()
        for _ in "first", "second":
            command = "control", "restore", backup, "-c", c1.file, "--yes"
            for node in c1, *others:
                assert ("this node is running" if node is c1 else "a control node is running") in hivemind(*command, "--replace").stderr
                node.stop()
            assert "--replace" in hivemind(*command).stderr
            restored = hivemind(*command, "--replace")
            assert restored.returncode == 0 and "quarantine-" in restored.stdout, restored
            until("it is restored", lambda started=c1.start(): started.facts().get("control.voters") == "1")
            epochs.add(c1.facts()["epoch"])
            for node in others:
                until("it is fenced", lambda started=node.start(): "fenced" in said(started))
                done(node, "control rejoin", "--yes")
            until("all vote again", lambda: voters(c1) == ["c1", "c2", "c3"], 40)
            until("the host has come", lambda: host.ask("emit", "on", "--timeout", "1s").returncode == 0, 40)
        assert len(epochs) == 2, epochs


def test_control_nodes_that_come_back_together_are_fenced():
    """One is newer than the backup, and a recovery follows the restore. The restored node has no `join`."""
    with Secure() as cluster:
        c1, backup = cluster.found(), cluster.dir / "backup"
        others = [cluster.admit("c2", "control")]
        done(c1, "control backup", str(backup))
        others.append(cluster.admit("c3", "control"))
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        for node in c1, *others:
            node.stop()
        assert hivemind("control", "restore", backup, "-c", c1.file, "--yes", "--replace").returncode == 0
        until("it is restored", lambda started=c1.start(): started.facts().get("control.voters") == "1")
        done(c1, "control recover", "--yes")
        fenced = c1.facts().get("control.fenced", "")
        assert "c2" in fenced and "c1" not in fenced, fenced
        for node in others:
            node.start()
        until("both are fenced", lambda: all("fenced" in said(node) for node in others))


def test_a_voter_gives_up_its_role_while_a_log_has_no_other_candidate():
    with Secure() as cluster:
        c1, _, c3 = cluster.found(), cluster.admit("c2", "control"), cluster.admit("c3", "control")
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        done(c1, "log create", "a")
        until("all carry the log", lambda: done(c1, "log members", "a").count("voter") == 3)
        done(c1, "log remove", "a", "c2")
        cluster.admit("c4", "control")
        set_roles(c3, "host")
        until("it is a host", lambda: c3.is_healthy() and "\nc3 " not in done(c1, "log members", "a"))


def test_voters_go_one_after_the_other():
    with Secure() as cluster:
        nodes = [cluster.found()] + [cluster.admit(name, "control") for name in ("c2", "c3")]
        until("all vote", lambda: voters(nodes[0]) == ["c1", "c2", "c3"])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            leave = pool.submit(nodes[1].ask, "leave")
            until("it has left", lambda: "member left" in nodes[0].log.read_text())
            done(nodes[0], "revoke", "c3")
            assert leave.result().returncode == 0
        until("one is left", lambda: voters(nodes[0]) == ["c1"])
        done(nodes[0], "emit", "on")


def test_a_voter_that_revokes_itself_gets_the_answer():
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None).start()
        nodes = [c1] + [cluster.node(name, "control").start() for name in ("c2", "c3")]
        until("all vote", lambda: voters(c1) == ["c1", "c2", "c3"])
        done(c1, "control secure", "--now")
        until("all know", lambda: all(node.facts()["secure"] == "yes" for node in nodes))
        follower = next(node for node in nodes if node.name != c1.facts()["control.leader"])
        assert f"{follower.name} at 127.0.0.1 is out" in done(follower, "revoke", follower.name)
        until("it knows", lambda: "has revoked" in said(follower))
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
                until(f"{host.name} commits", lambda: host.ask("emit", "on", "--timeout", "1s").returncode == 0, 60)


def test_a_host_asks_the_first_node_of_a_role_without_a_control_node():
    with Secure() as cluster:
        c1 = cluster.found()
        for i in range(3):
            cluster.admit(f"d{i}", "dns")
        host, store = cluster.admit("h1", "host"), cluster.admit("s1", "store")
        done(store, "store create", "blog")
        until("it is listed", lambda: bytes.fromhex(store.facts()["id"]) in (host.data / "trusted").read_bytes())
        c1.kill()
        done(host, "store set", "blog", "one", "a=1")


def test_control_certificates():
    """A host is off while all control nodes are replaced; then a stranger has the address under `join`."""
    with Secure() as cluster:
        c1 = cluster.found()
        member = cluster.admit("h0", "host")
        host = cluster.admit("h1", "host", join="h0")
        host.kill()
        last = c1
        for name in "c2", "c3":
            new = cluster.admit(name, "control", join=last.name, by=last.name)
            until("it leaves", lambda: last.ask("leave").returncode == 0)
            last.wait()
            until("it leads", lambda: new.leader() == name and new.is_healthy())
            last = new
        until("it is in", host.start().is_healthy)
        assert host.logged("control certificate accepted") and "h1" in last.members()

        # A control node that has left has no role control when it returns.
        c1.file.write_text(c1.text + f"join: ['127.0.0.1:{last.port}']\n")
        c1.start()
        allow_what_it_says(last, c1)
        until("it has the log", lambda: c1.leader() == "c3" and c1.is_healthy())
        assert member.is_healthy()


def test_a_host_leaves_room_for_commands_at_a_dns_server():
    """It asks whether an index of the future is served. Each such question waits for a second, in one of 128 places."""
    served = 36
    with Secure() as cluster:
        cluster.found()
        server, host = cluster.admit("ns", "dns"), cluster.admit("h1", "host")
        with contextlib.closing(commands.Control(host.socket)) as asker:
            server_id = server.facts()["id"]
            for _ in range(60):
                asker.ask_role("dns", server_id, served, b"9" * 15, 5000)
            assert b"too many commands" in asker.exactly(int.from_bytes(asker.exactly(4), "little"))


main()
