"""Data directories and backups that this release cannot read are refused, and are not modified."""

import struct

import pytest

from cluster import Cluster, free_ports, hivemind, until

pytestmark = pytest.mark.plain


def contents(directory):
    return {path.name: (path.read_bytes(), path.stat().st_mtime_ns) for path in directory.iterdir()}


def stopped_node(cluster):
    """Returns a control node that has run once, and a backup of its cluster."""
    node = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
    until("the node is ready", node.is_healthy)
    backup = cluster.dir / "backup"
    assert node.cli("control backup", backup).returncode == 0
    assert node.stop() == 0
    return node, backup


def test_data_directory_with_an_old_or_missing_format_is_refused():
    with Cluster() as cluster:
        node, backup = stopped_node(cluster)
        (node.data / "journal-0000000000000009.new").touch()  # a node that starts deletes this
        for text in "format 6, written by hivemind 0.7.0\n", None:
            if text:
                (node.data / "format").write_text(text)
            else:
                (node.data / "format").unlink()
            before = contents(node.data)
            for command in ("run",), ("control", "restore", backup, "--replace", "--yes"):
                result = hivemind(*command, "-c", node.file)
                assert result.returncode != 0 and "format is missing, or names a format that this release cannot read" in result.stderr, result
                assert contents(node.data) == before


def test_backup_with_an_old_format_is_refused():
    with Cluster() as cluster:
        _, backup = stopped_node(cluster)
        old = backup.read_bytes()[:8] + struct.pack("<I", 1) + backup.read_bytes()[12:]
        backup.write_bytes(old)
        node = cluster.add("c2", free_ports(1)[0], "control", "")
        result = hivemind("control", "restore", backup, "--yes", "-c", node.file)
        assert result.returncode != 0 and "has format 1, but this release reads format 2" in result.stderr, result
        assert backup.read_bytes() == old and not node.data.exists()


def test_data_directory_of_a_newer_release_is_refused():
    with Cluster() as cluster:
        node, _ = stopped_node(cluster)
        (node.data / "format").write_text("format 99, written by hivemind 7.1.0\n")
        assert node.start().wait() == 1
        assert node.logged("newer release, hivemind 7.1.0"), node.log.read_text()
