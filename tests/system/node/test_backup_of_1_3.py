"""The check and the restore of a backup of release 1.3. Most tests read a stored backup, and so need no build of that release."""

import json
import pathlib
import shutil

import pytest

from cluster import BUILD, Cluster, free_ports, hivemind, until
from secure import run_ok, run_refused
from upgrade_cluster import SETTLE_S, UpgradeCluster

# The result of make_backup_with_findings(), which the last test copies to the build directory.
BACKUP = pathlib.Path(__file__).with_name("release_1_3.backup")
SITES = """
sites:
  - name: shop.home.arpa
    service: shop
    allow: any
    exclusive: [shop]
    routes:
      - {prefix: /api, service: api, allow: any}
      - {prefix: /login, service: login, allow: any}
  - {name: public.home.arpa, service: public, allow: any, exclusive: []}
  - {name: crm.home.arpa, service: crm, allow: [private], exclusive: []}
  - name: "*.test.home.arpa"
    service: test
    allow: [private]
    exclusive: []
    routes: [{prefix: /login, service: login, allow: any}]
  - {name: "*.preview.home.arpa", service: preview, allow: [private], exclusive: []}
"""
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


def make_backup_with_findings(cluster):
    """The services login, crm and preview, and the first instance of shop, cause no finding."""
    control, = cluster.add_controls(1, "control, dns, host")
    host = cluster.add_machine("h1", "host")
    cluster.start_all()
    for arguments in ("shop 1", "login 1", "api 1 --vhost api.home.arpa", "public 1 --vhost public.home.arpa --internal",
                      "blog 1 --vhost blog.home.arpa --route /login=login", "forum 1 --vhost forum.home.arpa --tag allow=any",
                      "test 1 --vhost a.test.home.arpa", "preview 1 --vhost a.preview.home.arpa --internal"):
        run_ok(control, "announce", *arguments.split(), "--check", "none")
    for service in "wiki", "crm":
        run_ok(host, "announce", service, 1, "--vhost", f"{service}.home.arpa", "--internal", "--allow-from", "203.0.113.7", "--check", "none")
    host.kill()
    until("the host has failed", lambda: control.members() == ["c1"], SETTLE_S)
    (cluster.dir / "sites.yaml").write_text(SITES)
    run_ok(control, "site apply", cluster.dir / "sites.yaml")
    assert "exclusive" in run_refused(control, "announce", "shop", 2, "--vhost", "second.home.arpa", "--check", "none")
    backup = cluster.dir / BACKUP.name
    run_ok(control, "control backup", backup)
    return backup


def check_findings(backup):
    result = hivemind("control", "backup", "--check", backup, "--format", "json")
    assert result.returncode == 1 and "--force" in result.stderr, result
    findings = json.loads(result.stdout)["findings"]
    assert len(findings) == len(FINDINGS), findings
    for finding, (kind, text, fix) in zip(findings, FINDINGS):
        assert finding["kind"] == kind and finding["text"].startswith(text) and fix in finding["fix"], finding


def test_the_check_lists_each_finding_with_its_fix():
    check_findings(BACKUP)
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
        assert "upgrade_hold" in node.facts() and node.facts()["control.feature"] == "10"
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
            assert node.json("upgrade finalize", "--yes") == {"feature_level": 11, "held": False}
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
@pytest.mark.plain
def test_a_new_backup_of_1_3_has_the_findings_of_the_stored_backup():
    with UpgradeCluster() as cluster:
        backup = make_backup_with_findings(cluster)
        shutil.copy(backup, BUILD)
        check_findings(backup)
