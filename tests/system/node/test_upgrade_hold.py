"""The hold of the feature level (docs/how-to/rolling-upgrade.md)."""

import re

import pytest

import previous_release
from cluster import BUILD, Cluster, free_ports, until
from secure import run_ok, run_refused
from upgrade_cluster import SETTLE_S, UpgradeCluster
from upgrade_manual import Operator

pytestmark = pytest.mark.plain

OLD_LEVEL = previous_release.FEATURE_LEVEL


def test_only_control_nodes_and_listed_roles_change_the_hold():
    with Cluster() as cluster:
        ports = free_ports(4)
        join = f"join: ['127.0.0.1:{ports[0]}']\n"
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n")
        host = cluster.add("h1", ports[1], "host", join)
        dns = cluster.add("d1", ports[2], "dns", f"{join}dns: {{listen: ['127.0.0.1:{ports[3]}'], zones: [{{name: corp.test}}]}}\n")
        for node in control, host, dns:
            until(f"{node.name} is healthy", node.start().is_healthy)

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
        assert control.stop() == 0
        until("the control node is healthy", control.start().is_healthy)
        until("the host ends the hold", lambda: host.cli("upgrade finalize", "--yes").returncode == 0)
        run_ok(host, "upgrade hold")


@pytest.mark.full
def test_an_outage_survives_the_upgrade():
    def list_down(node):
        return re.findall(r'^hivemind_service_down\{.*"(.+)"\} 1', run_ok(node, "metrics"), re.M)

    with UpgradeCluster() as cluster:
        control, = cluster.add_controls(1)
        host = cluster.add_machine("h1", "host", "services: [{name: lost, port: 1}, {name: dismissed, port: 2}]")
        cluster.start_all()
        until("the services are committed", lambda: "dismissed" in run_ok(control, "events"))
        host.kill()
        until("two services are lost", lambda: len(list_down(control)) == 2 and control.members() == ["c1"], SETTLE_S)
        operator = Operator(cluster)
        operator.back_up_and_hold()
        operator.upgrade(control)
        run_ok(control, "forget", "dismissed")
        assert list_down(control) == ["lost"]

        operator.finalize()
        server = cluster.add_machine("d1", "dns")
        cluster.start_build(server, BUILD)
        assert list_down(server) == list_down(control) == ["lost"]


@pytest.mark.full
def test_the_hold_survives_failures_and_ends_without_an_offline_control_node():
    with UpgradeCluster() as cluster:
        first, second, _ = controls = cluster.add_controls(3)
        host = cluster.add_machine("h1", "host")
        cluster.start_all()
        operator = Operator(cluster)
        operator.back_up_and_hold()
        operator.upgrade(*controls)
        assert "h1" in run_refused(first, "upgrade finalize", "--yes")
        operator.upgrade(host)
        until("the host shows the hold", lambda: "upgrade_hold" in host.facts())
        for node in controls:
            node.kill()
        for node in controls:
            node.start()
        cluster.await_health()
        until("no member is older", lambda: all("control.older" not in node.facts() for node in controls), SETTLE_S)
        assert cluster.read_feature_levels() == {OLD_LEVEL}

        second.kill()
        until("the node is removed", lambda: second.name not in (first.members() or [second.name]), SETTLE_S)
        run_ok(first, "upgrade finalize", "--yes")
        cluster.start_build(second, BUILD)
        until("the offline node has the new level", lambda: cluster.read_feature_levels() == {OLD_LEVEL + 1})
        until("the hold is gone", lambda: not any("upgrade_hold" in node.facts() for node in (*controls, host)))
