"""The refusal of a backup and of a Raft log of release 1.3, and the guards for a cluster that still has its feature level."""

import json
import pathlib
import subprocess

import pytest

from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from paths import ROOT
from secure import run_ok, run_refused
from upgrade_cluster import SETTLE_S

# Release 1.3.0 wrote this backup, of a cluster with the control node c1 and the failed host h1.
BACKUP = pathlib.Path(__file__).with_name("release_1_3.backup")
# Release 2.0.0 wrote this backup during the upgrade hold, of a cluster with the control node c1 and the host h1 of release 1.3.
HELD_BACKUP = pathlib.Path(__file__).with_name("held_at_level_10.backup")
LEVEL_WARNING = "feature level too low"


def test_a_backup_of_1_3_is_refused():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control")
        for command in ("backup", "--check", BACKUP), ("restore", BACKUP, "--other-key", "--yes", "-c", node.file):
            refused = hivemind("control", *command)
            assert refused.returncode == 1 and "upgrade the cluster to release 2.0.0" in refused.stderr, refused
        assert not node.data.exists()


def test_a_backup_of_2_0_at_level_10_is_restored_with_a_warning():
    check = hivemind("control", "backup", "--check", HELD_BACKUP, "--format", "json")
    assert check.returncode == 0 and "findings" not in json.loads(check.stdout), check
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control")
        restore = hivemind("control", "restore", HELD_BACKUP, "--other-key", "--yes", "-c", node.file)
        assert restore.returncode == 0, restore
        until("the node is healthy", node.start().is_healthy)
        assert node.logged(LEVEL_WARNING)

        # The host h1 does not run, so the leader removes that member.
        until("the hold keeps the level of release 3.0", lambda: node.facts()["control.feature"] == "13", SETTLE_S)
        assert "upgrade finalize" in run_refused(node, "log delete", "Hivemind-Upgrade-Hold")
        unconfirmed = node.cli("upgrade finalize")
        assert unconfirmed.returncode == 1 and "cannot rejoin until you upgrade them: h1\n" in unconfirmed.stderr, unconfirmed
        assert "upgrade_hold" in node.facts()
        for _ in range(2):
            assert node.json("upgrade finalize", "--yes") == {"feature_level": 14, "held": False}
        assert "upgrade_hold" not in node.facts()
        assert "already final" in run_ok(node, "upgrade hold")
        run_ok(node, "log delete", "hivemind-upgrade-hold")

        # The journal still begins at level 10.
        assert node.stop() == 0
        node.log.unlink()
        until("the node is healthy again", node.start().is_healthy)
        assert not node.logged(LEVEL_WARNING)


def test_a_stopped_node_with_a_journal_of_1_3_rejoins():
    with Cluster() as cluster:
        ports = free_ports(3)
        text = f"join: {[f'127.0.0.1:{port}' for port in ports]}\ncontrol: {{bootstrap: true}}\n"
        *_, node = [cluster.add(f"c{number}", port, "control", text).start() for number, port in enumerate(ports)]
        until("the node is healthy", node.is_healthy)
        rejoin = "control", "rejoin", "--config", node.file
        assert "not fenced" in hivemind(*rejoin, "--yes").stderr
        until("three nodes vote", lambda: node.cli("control status").stdout.count(" yes ") == 3)
        assert node.stop() == 0
        (node.data / "format").write_text("format 10, written by hivemind 1.3.0\n")
        assert node.start().wait() == 1 and node.logged("has the Raft log of hivemind 1.3.0")

        assert hivemind(*rejoin).returncode == 1 and list(node.data.glob("journal-*")), "the command needs a confirmation"
        for _ in range(2):
            assert hivemind(*rejoin, "--yes").returncode == 0
        quarantine, = node.data.glob("quarantine-*")
        assert "1.3.0" in (quarantine / "format").read_text() and list(quarantine.glob("journal-*"))
        until("the node has rejoined", node.start().is_healthy, SETTLE_S)


def test_the_only_control_node_rejoins_only_with_force():
    with Cluster() as cluster:
        node = cluster.add("c0", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        until("the node is healthy", node.is_healthy)
        assert node.stop() == 0
        rejoin = "control", "rejoin", "--yes", "--config", node.file
        refused = hivemind(*rejoin)
        assert refused.returncode == 1 and "knows no other control node" in refused.stderr, refused
        assert list(node.data.glob("journal-*"))
        assert hivemind(*rejoin, "--force").returncode == 0 and not list(node.data.glob("journal-*"))


@pytest.mark.full
@pytest.mark.needs("root", "mounts")
def test_the_package_refuses_to_upgrade_a_control_node_below_level_13():
    def run_preinst(node, level):
        """The installed program is a wrapper, which reports `level` instead of the committed level."""
        wrapper = cluster.dir / "hivemind"
        wrapper.write_text(f"#!/bin/sh\n'{HIVEMIND}' \"$@\" | sed '/control.feature/s/[0-9][0-9]*$/{level}/'\n")
        wrapper.chmod(0o755)
        script = 'mount -t tmpfs none /run && mkdir /run/hivemind && ln -s "$1" /run/hivemind && exec sh "$2" upgrade 2.0.0'
        return subprocess.run(["unshare", "--mount", "sh", "-c", script, "sh", node.socket, ROOT / "debian/hivemind.preinst"],
                              env={**ENVIRONMENT, "PATH": f"{cluster.dir}:{ENVIRONMENT['PATH']}"},
                              capture_output=True, text=True, check=False)

    with Cluster() as cluster:
        ports = free_ports(2)
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n")
        host = cluster.add("h1", ports[1], "host", f"join: ['127.0.0.1:{ports[0]}']\n")
        for node in control, host:
            until(f"{node.name} is healthy", node.start().is_healthy)
        for level in 10, 11, 12:
            refusal = run_preinst(control, level)
            assert refusal.returncode == 1 and "`hivemind upgrade finalize`" in refusal.stdout, refusal
            assert "Upgrade all nodes to release 3.0" in refusal.stdout, refusal
        for level in 0, 13, 14:
            assert run_preinst(control, level).returncode == 0, level
        assert run_preinst(host, 10).returncode == 0
        assert control.stop() == 0
        assert run_preinst(control, 10).returncode == 0
