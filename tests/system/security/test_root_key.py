"""The root key: control certificates, promotion and demotion, restore, and the procedure after a compromised control
node (docs/security/compromised-control-node.md). The nodes are set up as `hivemind init` and `hivemind join` do it:
the root key is in the data directory, and each machine has its own copy of the cluster key."""

import re
import shutil
import subprocess
import textwrap

import pytest

from cluster import ENVIRONMENT, HIVEMIND, hivemind, until
from control_cluster import QueryLoop
from paths import ROOT
from root_key_cluster import Machines, generate
from secure import run_ok, is_served, set_roles, voters

PAGES = ROOT / "docs" / "security"


def has_root_key(node):
    return node.root.exists() and node.facts().get("root_key") == "present"


def test_key_file_errors_name_the_cause():
    with Machines() as cluster:
        other = generate(cluster.dir / "other")
        before = (other / "root.key").read_text()
        (other / "cluster.key").unlink()
        assert hivemind("keygen", "--cluster", other).returncode == 1
        assert (other / "root.key").read_text() == before and not (other / "cluster.key").exists()
        for name, settings, phrase in [("c1", "bootstrap: true", "has no root key"),
                                       ("c2", f"root_key: {other / 'root.key'}", "does not belong"),
                                       ("c3", f"root_key: {cluster.keys / 'cluster.key'}", "invalid root key file")]:
            result = hivemind("run", "-c", cluster.machine(name, "control", text=f"control: {{{settings}}}\n").file)
            assert result.returncode != 0 and phrase in result.stderr, result
        node = cluster.machine("h1", "host")
        node.key.write_text(hivemind("keygen").stdout)
        result = hivemind("run", "-c", node.file)
        assert result.returncode != 0 and "plain key" in result.stderr, result


def test_the_root_key_follows_promotion_and_demotion():
    with Machines() as cluster:
        first = cluster.init()
        second, third = (cluster.join(name, "control,host", first) for name in ("c2", "c3"))
        host = cluster.join("h1", "host", first)
        until("both have fetched the root key", lambda: has_root_key(second) and has_root_key(third))
        assert second.root.read_text() == first.root.read_text() and second.root.stat().st_mode & 0o077 == 0
        assert not host.root.exists()
        until("three vote", lambda: len(voters(first)) == 3)
        cluster.join("c4", "control", first)
        set_roles(third, "host")
        until("the demoted node deletes the root key", lambda: not third.root.exists(), 60)
        run_ok(second, "leave")
        until("the node that left deletes the root key", lambda: not second.root.exists())


def test_cluster_key_alone_admits_no_node():
    """An attacker with the cluster key runs a control node under another root key, at an address under `join`."""
    with Machines() as cluster:
        true_keys, cluster.keys = cluster.keys, generate(cluster.dir / "forged")
        forged = cluster.keys / "cluster.key"
        forged.write_text((true_keys / "cluster.key").read_text()[:64] + forged.read_text()[64:])
        attacker = cluster.init("evil")
        victim = cluster.join("h1", "host", attacker)  # so that the attacker's cluster accepts the victim's node key
        victim.stop()
        for name in "identity", "trusted":
            (victim.data / name).unlink()
        shutil.copy(true_keys / "cluster.key", victim.key)
        victim.start()
        until("the victim rejects the answer", lambda: "no valid control certificate" in victim.cli("status").stdout, 60)
        assert int(victim.facts()["cluster"], 16) == 0


def test_restore_needs_only_the_root_key():
    with Machines() as cluster:
        first = cluster.init()
        dns, host = cluster.serve(first)
        backup = cluster.make_directory("backup") / "control.backup"
        run_ok(first, "control backup", backup)
        assert first.root.read_bytes()[5:69] not in backup.read_bytes()
        old_key = first.facts()["node_key"]
        first.kill()
        shutil.move(first.root, cluster.dir / "saved")
        shutil.rmtree(first.data)
        refused = hivemind("control", "restore", backup, "-c", first.file, "--yes")
        assert refused.returncode == 1 and "without the root key" in refused.stderr, refused
        assert not first.data.exists()
        shutil.move(cluster.dir / "saved", backup.with_name("root.key"))
        restored = hivemind("control", "restore", backup, "-c", first.file, "--yes")
        assert restored.returncode == 0, restored
        until("the restored node runs", first.start().is_healthy)
        assert first.facts()["node_key"] != old_key and has_root_key(first)
        until("the members follow", lambda: {node.facts()["epoch"] for node in (dns, host)} == {first.facts()["epoch"]}, 60)
        run_ok(host, "announce", "api", "8081")
        until("api resolves", lambda: is_served(dns, "api"))


def read_commands(page):
    blocks = re.findall(r"```sh\n(.*?) *```", (PAGES / page).read_text(), re.S)
    return iter(map(textwrap.dedent, blocks))


def run_commands(node, script):
    """Runs a block of the manual with the paths of `node`. This function takes the place of systemd."""
    is_round = "rotate-keys" in script
    script = f"{script.strip()} --config {node.file}" if is_round else script
    script = script.replace(" /root/", f" {node.dir}/")
    environment = {**ENVIRONMENT, "HIVEMIND_SOCKET": str(node.socket), "PATH": f"{HIVEMIND.parent}:{ENVIRONMENT['PATH']}"}
    result = subprocess.run(["sh", "-ec", script], env=environment, capture_output=True, text=True, timeout=60,
                            stdin=subprocess.DEVNULL, check=False)
    assert result.returncode == 0, result
    if is_round:
        assert f"restart node {node.name} now" in result.stdout, result
        node.stop()
        until(f"{node.name} is back", node.start().is_healthy, 60)


def run_daily_backup(node, destination):
    """Runs the backup job with a private /var, in which the job finds the node's data directory."""
    (node.dir / "var" / "lib" / "hivemind").mkdir(parents=True, exist_ok=True)
    script = (f"mount --bind {node.dir}/var /var; mount --bind {node.data.parent} /var/lib/hivemind; "
              f"mount -t tmpfs none /srv; mkdir /srv/packages; "
              f"mount -t tmpfs none /run; mkdir /run/hivemind; ln -s {node.socket} /run/hivemind; "
              f"exec sh {ROOT}/modules/commands/setup/backup.sh save")
    environment = {**ENVIRONMENT, "COPY_TO": str(destination), "PATH": f"{HIVEMIND.parent}:{ENVIRONMENT['PATH']}"}
    result = subprocess.run(["unshare", "--mount", "sh", "-ec", script], env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result
    return node.dir / "var" / "backups" / "hivemind"


def rotate_keys(control, host):
    rotation = read_commands("rotate-cluster-key.md")
    run_commands(control, next(rotation))
    (host.dir / "new-keys").mkdir()
    shutil.copy(control.dir / "new-keys" / "cluster.key", host.dir / "new-keys")
    for _ in range(3):
        script = next(rotation)
        run_commands(control, script)
        run_commands(host, script)
    for node in control, host:
        shutil.rmtree(node.dir / "new-keys")


@pytest.mark.needs("mounts")
def test_backups_from_before_key_rotations_can_be_restored():
    with Machines() as cluster:
        control = cluster.init()
        host = cluster.join("h1", "host", control)
        destination = cluster.make_directory("nas")
        cluster_keys = {}
        for name in "first.backup", "second.backup":
            backups = run_daily_backup(control, destination)
            shutil.copy(backups / "control.backup", backups / name)  # stands for the file of an earlier weekday
            cluster_keys[name] = control.key.read_text()
            rotate_keys(control, host)
        run_daily_backup(control, destination)
        copy, = destination.iterdir()

        def restore(name, *options):
            control.kill()
            shutil.rmtree(control.data)
            result = hivemind("control", "restore", copy / name, "-c", control.file, "--yes", *options)
            assert result.returncode == 0, result
            until("the restored node runs", control.start().is_healthy)
            assert has_root_key(control)

        restore("first.backup", "--other-key")
        until("the host follows a node with the new keys", lambda: host.facts()["epoch"] == control.facts()["epoch"], 60)
        for name, cluster_key in cluster_keys.items():
            control.key.write_text(cluster_key)
            restore(name)
        assert (copy / "previous-root.keys").stat().st_mode & 0o077 == 0


@pytest.mark.slow
def test_the_compromised_control_node_procedure_keeps_dns_serving():
    """Runs the commands of both pages while one of two DNS servers, the one that is not restarting, is queried."""
    assert len(re.findall(r"^\d+\. ", (PAGES / "compromised-control-node.md").read_text(), re.M)) <= 10
    recovery, rotation = read_commands("compromised-control-node.md"), read_commands("rotate-cluster-key.md")
    with Machines() as cluster:
        first = cluster.init()
        second, stolen = (cluster.join(name, "control", first) for name in ("c2", "srv-3"))
        dns, host = cluster.serve(first)
        other_dns = cluster.join("d2", "dns", first)
        until("three vote", lambda: len(voters(first)) == 3)
        until("all have the root key", lambda: has_root_key(second) and has_root_key(stolen))
        query_loops = [QueryLoop(("127.0.0.1", server.dns_port), "web.home.arpa") for server in (dns, other_dns)]
        until("web resolves", lambda: is_served(other_dns, "web"))
        for query_loop in query_loops:
            query_loop.start()

        stolen.kill()
        until("the others have a leader", lambda: first.leader() in ("c1", "c2"))
        for _ in "status", "revoke", "members":
            run_commands(first, next(recovery))
        run_commands(first, next(rotation))
        nodes = first, second, dns, other_dns, host
        for node in nodes[1:]:
            (node.dir / "new-keys").mkdir()
            for name in ["cluster.key", "root.key"] if node is second else ["cluster.key"]:
                shutil.copy(first.dir / "new-keys" / name, node.dir / "new-keys")
        new_root = (first.dir / "new-keys" / "root.key").read_text()
        for _ in range(3):
            script = next(rotation)
            for node in nodes:
                if node in (dns, other_dns):
                    query_loop = query_loops.pop(0)
                    until("it has sent enough queries", lambda: query_loop.requests > 20)
                    query_loop.end()
                run_commands(node, script)
                if node in (dns, other_dns):
                    query_loops.append(QueryLoop(("127.0.0.1", node.dns_port), "web.home.arpa"))
                    query_loops[-1].start()
        run_commands(first, next(rotation))
        run_commands(first, next(recovery))
        assert first.root.read_text() == second.root.read_text() == new_root != stolen.root.read_text()

        # The attacker even learns the new cluster key, and recovers the stolen node into a later epoch.
        epoch = first.facts()["epoch"]
        stolen.key.write_text(first.key.read_text()[:64] + stolen.key.read_text()[64:])
        stolen.start()
        until("the attacker recovers", lambda: stolen.cli("control recover", "--yes").returncode == 0)
        host.stop()
        host.file.write_text(re.sub(r"join: .*", f"join: ['127.0.0.1:{stolen.port}']", host.text))
        until("the host is back", host.start().is_healthy, 60)
        cluster.keys = first.key.parent
        replacement = cluster.join("c4", "control", first)
        until("the replacement has the new root key", lambda: has_root_key(replacement))
        run_ok(host, "announce", "api", "8081")
        until("api resolves", lambda: is_served(dns, "api") and is_served(other_dns, "api"))
        assert {node.facts()["epoch"] for node in nodes} == {epoch} != {stolen.facts()["epoch"]}
        assert first.members() == ["c1", "c2", "c4", "d1", "d2", "h1"]
        for query_loop in query_loops:
            query_loop.end()
