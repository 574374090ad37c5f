"""Tests the findings of `hivemind doctor` about key files and token files, and the fixes that it prints."""

import json
import os
import subprocess

import pytest

from cluster import BUILD, ENVIRONMENT, Cluster, free_ports, hivemind, until

pytestmark = [pytest.mark.plain, pytest.mark.namespaces("net", "pid"), pytest.mark.needs("nginx_module")]


def test_doctor_reports_an_api_token_file_with_the_wrong_mode():
    with Cluster() as cluster:
        tokens = cluster.dir / "tokens"
        tokens.write_text("admin-0123456789abcdef admin\n")
        tokens.chmod(0o644)
        node = cluster.add("n1", free_ports(1)[0], "host, http", f"http: {{tokens: {tokens}}}\n")
        found = json.loads(hivemind("doctor", "-c", node.file, "--format", "json").stdout)["findings"]
        assert found[0]["check"] == "configuration" and found[0]["fix"].strip() == f"chmod 0600 {tokens}", found


def test_doctor_prints_a_fix_for_each_misspelled_setting():
    """Each error carries its own remedy."""
    with Cluster() as cluster:
        node = cluster.add("n1", free_ports(1)[0], "hots", "jion: []\n")
        found = json.loads(hivemind("doctor", "-c", node.file, "--format", "json").stdout)["findings"]
        fixes = [finding["fix"] for finding in found if finding["check"] == "configuration"]
        assert len(fixes) == 2 and "s/hots/host/" in fixes[0] and "s/jion/join/" in fixes[1], found


def test_the_fix_for_an_empty_key_file_lets_the_node_start():
    """After the printed fix for an empty or plain key file, the only node of a cluster starts."""
    def find(node):
        found = json.loads(hivemind("doctor", "-c", node.file, "--format", "json").stdout)["findings"]
        return next((finding for finding in found if finding["check"] == "key-file"), None)

    for text, has_root_key_setting in ("", False), (hivemind("keygen").stdout, True):
        with Cluster() as cluster:
            node = cluster.add("alone", free_ports(1)[0], "control", "user: root\ncontrol: {bootstrap: true}\n",
                               admitted=has_root_key_setting)
            cluster.key.write_text(text)
            found = find(node)
            assert found and "copy the key file" in found["what"], found
            subprocess.run(["sh", "-ec", found["fix"]], check=True,
                           env={**ENVIRONMENT, "PATH": f"{BUILD}/bin:{os.environ['PATH']}"})
            assert not find(node), find(node)
            until("the node is ready", node.start().is_healthy)
