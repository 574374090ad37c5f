"""The check and the restore of a stored backup of release 1.3, and the guards against the Raft log of that release."""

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
# The kind of each finding, the beginning of its text, and a part of its fix.
FINDINGS = [
    ("removed_tag", "blog:1 on c1 has the tags of removed options: route=/login=login", "hivemind site export"),
    ("removed_tag", "forum:1 on c1 has the tags of removed options: allow=any", "--public"),
    ("exclusive", "second.home.arpa would be published", "remove `--vhost second.home.arpa`"),
    ("stored_allowlist", "wiki.home.arpa is not declared", 'service: wiki, allow: ["private", "203.0.113.7"], exclusive: []'),
    ("retained_rule", "wiki.home.arpa would lose a rule that is retained from host h1", "hivemind forget h1"),
    ("inherited_route", "a.test.home.arpa would inherit the route /login -> login", "declare a.test.home.arpa"),
    ("no_instance", "blog.home.arpa would have no instance", "declare the site blog.home.arpa"),
    ("no_instance", "public.home.arpa would have no instance", "without --internal"),
    ("no_instance", "shop.home.arpa/api would have no instance", "`hivemind announce api PORT` without --vhost"),
]


def test_the_check_lists_each_finding_with_its_fix():
    result = hivemind("control", "backup", "--check", BACKUP, "--format", "json")
    assert result.returncode == 1 and "--force" in result.stderr, result
    findings = json.loads(result.stdout)["findings"]
    assert len(findings) == len(FINDINGS), findings
    for finding, (kind, text, fix) in zip(findings, FINDINGS):
        assert finding["kind"] == kind and finding["text"].startswith(text) and fix in finding["fix"], finding
    forced = hivemind("control", "backup", "--check", BACKUP, "--force")
    assert forced.returncode == 0 and all(text in forced.stdout and fix in forced.stdout for _, text, fix in FINDINGS), forced


def test_the_restore_needs_force_and_sets_the_hold():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control")
        restore = "control", "restore", BACKUP, "--other-key", "--yes", "-c", node.file
        refused = hivemind(*restore)
        assert refused.returncode == 1 and FINDINGS[0][1] in refused.stdout and not node.data.exists(), refused
        assert hivemind(*restore, "--force").returncode == 0
        until("the node is healthy", node.start().is_healthy)
        assert "upgrade_hold" in node.facts() and node.facts()["control.feature"] == "11"
        assert "upgrade finalize" in run_refused(node, "log delete", "Hivemind-Upgrade-Hold")

        backup = cluster.dir / "control.backup"
        run_ok(node, "control backup", backup)
        assert json.loads(hivemind("control", "backup", "--check", backup, "--format", "json").stdout)["findings"] == []
        assert node.stop() == 0
        assert hivemind("control", "restore", backup, "--replace", "--yes", "-c", node.file).returncode == 0
        until("the node is healthy again", node.start().is_healthy)
        unconfirmed = node.cli("upgrade finalize")
        assert unconfirmed.returncode == 1 and "cannot rejoin until you upgrade them: h1\n" in unconfirmed.stderr, unconfirmed
        assert "upgrade_hold" in node.facts()
        for _ in range(2):
            assert node.json("upgrade finalize", "--yes") == {"feature_level": 12, "held": False}
        assert "upgrade_hold" not in node.facts()
        assert "already final" in run_ok(node, "upgrade hold")
        run_ok(node, "log delete", "hivemind-upgrade-hold")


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
def test_the_package_refuses_to_upgrade_a_running_control_node():
    def run_preinst(node, version):
        script = 'mount -t tmpfs none /run && mkdir /run/hivemind && ln -s "$1" /run/hivemind && exec sh "$2" upgrade "$3"'
        return subprocess.run(["unshare", "--mount", "sh", "-c", script, "sh", node.socket, ROOT / "debian/hivemind.preinst", version],
                              env={**ENVIRONMENT, "PATH": f"{HIVEMIND.parent}:{ENVIRONMENT['PATH']}"},
                              capture_output=True, text=True, check=False)

    with Cluster() as cluster:
        ports = free_ports(2)
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n")
        host = cluster.add("h1", ports[1], "host", f"join: ['127.0.0.1:{ports[0]}']\n")
        for node in control, host:
            until(f"{node.name} is healthy", node.start().is_healthy)
        refusal = run_preinst(control, "1.3.0")
        assert refusal.returncode == 1 and "Upgrade from 1.3" in refusal.stdout, refusal
        assert run_preinst(control, "2.0.0").returncode == 0
        assert run_preinst(host, "1.3.0").returncode == 0
        assert control.stop() == 0
        assert run_preinst(control, "1.3.0").returncode == 0
