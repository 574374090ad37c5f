"""The hold of the feature level, with the programs of the previous release (docs/how-to/rolling-upgrade.md)."""

import re
import shutil

import pytest

import previous_release
from cluster import BUILD, DEADLINE_S, free_ports, hivemind, until
from secure import run_ok, run_refused, voters
from upgrade_cluster import UpgradeCluster

pytestmark = pytest.mark.plain

OLD_LEVEL = previous_release.FEATURE_LEVEL
BOOTSTRAP = "control: {bootstrap: true}"


def start_controls(cluster, count):
    cluster.join = cluster.join[:count]
    cluster.controls = [cluster.add_machine(f"c{number + 1}", "control, host", BOOTSTRAP).start() for number in range(count)]
    for node in cluster.controls:
        until(f"{node.name} is healthy", node.is_healthy, 3 * DEADLINE_S)
    until("all control nodes vote", lambda: len(voters(cluster.controls[0])) == count)
    return cluster.controls


def install(cluster, build, *nodes):
    for node in nodes:
        assert node.stop() == 0
        cluster.start_build(node, build)


def await_trial(cluster):
    """Waits until the log records the new release for every member. Without the hold, the level would then be raised."""
    until("no member is older", lambda: all("control.older" not in node.facts() for node in cluster.controls), 3 * DEADLINE_S)
    assert cluster.read_feature_levels() == {OLD_LEVEL}


def test_only_node_is_rolled_back_after_a_restore():
    with UpgradeCluster() as cluster:
        node, = start_controls(cluster, 1)
        run_ok(node, "log create", "hivemind-upgrade-hold")
        install(cluster, BUILD, node)
        await_trial(cluster)
        assert "hivemind upgrade finalize" in node.cli("doctor").stdout
        assert "upgrade finalize" in run_refused(node, "log delete", "Hivemind-Upgrade-Hold")
        run_ok(node, "log create", "trial")
        backup = cluster.dir / "control.backup"
        run_ok(node, "control backup", backup)

        node.kill()
        shutil.rmtree(node.data)
        node.file.write_text(node.text.replace(BOOTSTRAP, ""))
        assert hivemind("control", "restore", backup, "-c", node.file, "--yes").returncode == 0
        cluster.start_build(node, BUILD)
        await_trial(cluster)
        install(cluster, cluster.old_build, node)
        assert "trial" in run_ok(node, "log list")

        install(cluster, BUILD, node)
        await_trial(cluster)
        assert node.cli("upgrade finalize").returncode == 1, "the command needs a confirmation"
        assert "upgrade_hold" in node.facts()
        for _ in range(2):
            assert node.json("upgrade finalize", "--yes") == {"feature_level": OLD_LEVEL + 1, "held": False}
        assert cluster.read_feature_levels() == {OLD_LEVEL + 1}
        assert "upgrade_hold" not in node.facts()
        assert "already final" in run_ok(node, "upgrade hold")
        run_ok(node, "log delete", "hivemind-upgrade-hold")


def test_only_control_nodes_and_listed_roles_change_the_hold():
    with UpgradeCluster() as cluster:
        cluster.join = cluster.join[:1]
        control = cluster.add_machine("c1", "control", BOOTSTRAP)
        host = cluster.add_machine("h1", "host")
        dns = cluster.add_machine("d1", "dns", f"dns: {{listen: ['ADDRESS:{free_ports(1)[0]}'], zones: [{{name: corp.test}}]}}")
        for node in control, host, dns:
            cluster.start_build(node, BUILD)

        for node in host, dns:
            assert "role control" in run_refused(node, "upgrade hold")
            assert "role control" in run_refused(node, "log create", "Hivemind-Upgrade-Hold")
        assert "upgrade_hold" not in control.facts()
        run_ok(control, "upgrade hold")
        for node in host, dns:
            assert "role control" in run_refused(node, "upgrade finalize", "--yes")
            assert "role control" in run_refused(node, "log delete", "Hivemind-Upgrade-Hold")
        assert "upgrade_hold" in control.facts()
        run_ok(host, "log create", "audit")
        run_ok(dns, "log delete", "audit")

        control.file.write_text(control.text + "auth: {commands: [host]}\n")
        install(cluster, BUILD, control)
        until("the host ends the hold", lambda: host.cli("upgrade finalize", "--yes").returncode == 0)
        run_ok(host, "upgrade hold")


@pytest.mark.full
def test_an_outage_survives_a_snapshot_and_the_new_level():
    def list_down(node):
        return re.findall(r'^hivemind_service_down\{.*"(.+)"\} 1', run_ok(node, "metrics"), re.M)

    with UpgradeCluster() as cluster:
        control, = start_controls(cluster, 1)
        run_ok(control, "log create", "hivemind-upgrade-hold")
        run_ok(control, "announce", "withdrawn", "1")
        host = cluster.add_machine("h1", "host", "services: [{name: lost, port: 1}, {name: dismissed, port: 2}, {name: withdrawn, port: 3}]")
        host.start()
        until("the services are committed", lambda: "dismissed" in run_ok(control, "events"))
        host.kill()
        until("two services are lost", lambda: len(list_down(control)) == 2)
        run_ok(control, "withdraw", "withdrawn")
        install(cluster, BUILD, control)
        run_ok(control, "forget", "dismissed")

        backup = cluster.dir / "control.backup"  # a restored node starts from a snapshot
        run_ok(control, "control backup", backup)
        control.kill()
        shutil.rmtree(control.data)
        control.file.write_text(control.text.replace(BOOTSTRAP, ""))
        assert hivemind("control", "restore", backup, "-c", control.file, "--yes").returncode == 0
        cluster.start_build(control, BUILD)
        await_trial(cluster)
        assert list_down(control) == ["lost"]

        run_ok(control, "upgrade finalize", "--yes")
        server = cluster.add_machine("d1", "dns", f"dns: {{listen: ['ADDRESS:{cluster.dns_port}'], zones: [{{name: test}}]}}")
        cluster.start_build(server, BUILD)
        assert list_down(server) == list_down(control) == ["lost"]


@pytest.mark.full
def test_hold_under_an_old_leader_survives_failures():
    with UpgradeCluster() as cluster:
        controls = list(start_controls(cluster, 3))
        host = cluster.add_machine("h1", "host")
        cluster.start_build(host, BUILD)
        leader = cluster.nodes[controls[0].facts()["control.leader"]]
        first, second = (node for node in controls if node is not leader)
        install(cluster, BUILD, first)
        assert first.facts()["control.leader"] != first.name
        run_ok(first, "upgrade hold")
        run_ok(first, "log delete", "hivemind-upgrade-hold")  # permitted while members run the old release
        for _ in range(2):
            assert first.json("upgrade hold") == {"feature_level": OLD_LEVEL, "held": True}
        assert leader.name in run_refused(first, "upgrade finalize", "--yes")
        until("the host shows the hold", lambda: "upgrade_hold" in host.facts())

        install(cluster, BUILD, second, leader)
        await_trial(cluster)
        run_ok(first, "announce", "web", 8081, "--check", "none", "--tag", "v1")
        run_ok(first, "split", "web", "v1=100")
        for node in controls:
            node.kill()
        for node in controls:
            node.start()
        until("the control plane is healthy", lambda: all(node.is_healthy() for node in controls), 3 * DEADLINE_S)
        await_trial(cluster)
        install(cluster, cluster.old_build, *controls, host)
        assert "v1" in run_ok(first, "split", "web")

        install(cluster, BUILD, host, *controls)
        await_trial(cluster)
        assert "control" in run_refused(host, "upgrade finalize", "--yes")
        second.kill()
        until("the node is removed", lambda: second.name not in (first.members() or [second.name]), 3 * DEADLINE_S)
        run_ok(first, "upgrade finalize", "--yes")
        cluster.start_build(second, BUILD)
        until("the offline node has the new level", lambda: cluster.read_feature_levels() == {OLD_LEVEL + 1})
        until("the hold is gone", lambda: not any("upgrade_hold" in node.facts() for node in (*controls, host)))
