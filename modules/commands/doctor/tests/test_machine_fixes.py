"""Tests the fixes of `doctor` that depend on the machine's addresses, firewall rules and package manager."""

import contextlib
import json
import os
import shutil
import subprocess

import pytest

import namespaces
import requirements
from cluster import BUILD, Cluster, free_ports, hivemind, until

pytestmark = pytest.mark.namespaces("net")


def find_fix(node, check, path=requirements.PATH):
    report = json.loads(hivemind("doctor", "-c", node.file, "--format", "json", env={"PATH": path}, timeout=60).stdout)
    return next((finding["fix"] for finding in report["findings"] if finding["check"] == check), None)


@pytest.mark.needs("nft")
def test_doctor_finds_a_firewall_rule_in_another_chain():
    """Outgoing packets can reach a regular chain through a jump, but never the base chain of another hook."""
    own, peer = free_ports(2)
    subprocess.run([shutil.which("nft", path=requirements.PATH), "-f", "-"], text=True, check=True, input=f"""
        table inet blocking {{
            chain custom {{ tcp dport {peer} drop; }}
            chain outgoing {{ type filter hook output priority 0; jump custom; }}
        }}
        table inet harmless {{
            chain custom {{ type filter hook forward priority 0; tcp dport {peer} drop; }}
            chain outgoing {{ type filter hook output priority 0; }}
        }}
        """)
    with Cluster() as cluster:
        node = cluster.add("h1", own, "host", f"join: [127.0.0.1:{peer}]\n").start()
        until("the node runs", node.facts)
        fix = until("the node cannot join", lambda: find_fix(node, "membership"), 60)
        assert f"nft insert rule inet blocking outgoing tcp dport {peer} accept" in fix and "harmless" not in fix, fix


def test_doctor_suggests_a_time_service_for_a_wrong_clock():
    ports = free_ports(2)
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        for program in "chronyc", "/lib/systemd/systemd-timesyncd", "apt-get", "dpkg":
            while path := shutil.which(program, path=requirements.PATH):
                namespaces.override_file(stack, cluster.dir, os.path.realpath(path), "")  # not executable
        clock, programs = cluster.dir / "clock", cluster.dir / "bin"
        clock.write_text("-120")
        programs.mkdir()
        (programs / "dnf").touch(0o755)
        node = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n").start()
        host = cluster.add("h1", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\n").start(
            {"LD_PRELOAD": BUILD / "tests/system/clock.so", "HIVEMIND_CLOCK": clock, "ASAN_OPTIONS": "verify_asan_link_order=0"})
        until("the host is a member", lambda: host.name in node.members())
        fix = until("the clock is reported", lambda: find_fix(node, "clock", programs), 60)
        assert fix.startswith("dnf install -y chrony && systemctl enable --now chronyd && chronyc makestep"), fix


def test_doctor_reports_a_machine_without_an_address():
    with Cluster() as cluster:
        node = cluster.add("h1", 9610, "host", "join: [10.9.0.1]\n")
        node.file.write_text(node.text.replace("advertise: 127.0.0.1:9610\n", ""))
        node.start()
        until("the node waits", lambda: node.facts().get("phase") == "waiting for an address")
        assert "check that the network is up" in until("the address is reported", lambda: find_fix(node, "membership"))
