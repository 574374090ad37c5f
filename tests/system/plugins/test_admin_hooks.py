#!/usr/bin/env python3
"""A module that is built against the installed headers adds a top-level command, doctor checks and a check
before `leave` (role_guard.c)."""

import json
import re
import shutil
import subprocess

import pytest

from cluster import BUILD, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from paths import ROOT
from plugin_builds import build_guard, install

pytestmark = pytest.mark.plain


def start_nodes(cluster, modules, settings=""):
    """Returns a control node without role guard, and a host with that role."""
    ports = free_ports(2)
    control = cluster.add("a", ports[0], "control", "control: {bootstrap: true}\n").start()
    host = cluster.add("b", ports[1], "host, guard", f"join: [127.0.0.1:{ports[0]}]\nmodules: [{modules}]\n{settings}").start()
    until("both nodes are healthy", lambda: control.is_healthy() and host.is_healthy())
    return control, host


def test_a_module_adds_a_top_level_command():
    with Cluster() as cluster:
        env = {"HIVEMIND_MODULES": str(build_guard(cluster.dir)), "GUARD_TRACE": "1"}
        assert hivemind("greet", "Ann", env=env).stdout == "hello, Ann\n"
        assert hivemind("greet", env=env).returncode == 2
        assert hivemind("greet", "Ann").returncode == 2
        listed = hivemind("--help", env=env).stdout
        assert "greet WHO" in listed.split("Optional modules, and plugins")[1] and "shadowed" not in listed, listed
        assert hivemind("complete", "hivemind gre", env=env).stdout == "greet\tprint a greeting\n"
        # Neither a core command nor the group of another role loads the module, or can be replaced by it.
        for words in ["version"], ["dns", "--help"]:
            done = hivemind(*words, env=env)
            assert done.returncode == 0 and "hello" not in done.stdout and "guard is loaded" not in done.stderr, done


def test_a_module_adds_doctor_checks():
    with Cluster() as cluster:
        modules = build_guard(cluster.dir)
        file, secret = cluster.dir / "a file", cluster.dir / "secret"
        secret.touch(0o644)
        control, host = start_nodes(cluster, modules, f"guard: {{word: aha, secret: {secret}}}\n")

        def examine(node):
            done = hivemind("doctor", "--socket", node.socket, "--format", "json",
                            env={"HIVEMIND_MODULES": str(modules), "GUARD_FILE": str(file)})
            return done.returncode, json.loads(done.stdout)
        _, report = examine(control)
        assert "guard-file" in report["passed"] and report["passed"].count("services") == 1, report
        assert {"check": "services", "what": "role=0 word=- node=a"} in report["notes"], report
        file.touch()
        code, report = examine(host)
        findings = {finding["check"]: finding for finding in report["findings"]}
        assert code == 1 and findings["guard-file"]["fix"] == f"rm '{file}'", report
        assert "\n" not in findings["guard-file"]["what"], report
        assert str(secret) in findings["key-file"]["what"], report
        assert {"check": "services", "what": "role=1 word=aha node=b"} in report["notes"], report


def test_dns_and_nginx_register_their_checks():
    """The checks come from their modules, and run in the documented order. The doctor reports a missing module."""
    section = (ROOT / "docs/reference/doctor.md").read_text().split("\n## Checks")[1].split("\n## ")[0]
    documented = re.findall(r"^\| `([\w-]+)`", section, re.M)
    with Cluster() as cluster:
        node = cluster.add("a", free_ports(1)[0], "control", "control: {bootstrap: true}\n")
        program, modules = cluster.dir / "usr/bin/hivemind", cluster.dir / "usr/lib/hivemind/modules"
        program.parent.mkdir(parents=True)
        modules.mkdir(parents=True)
        shutil.copy(HIVEMIND, program)

        def examine_with(*names):
            for name in names:
                (modules / f"{name}.so").symlink_to(BUILD / f"modules/{name}.so")
            result = subprocess.run([program, "doctor", "-c", node.file, "--format", "json"], capture_output=True,
                                    env={**ENVIRONMENT, "HIVEMIND_MODULES": ""}, check=False, timeout=120)
            return json.loads(result.stdout)
        report = examine_with("auth", "control", "doctor", "log")
        assert not [name for name in report["passed"] if name.startswith(("dns-", "nginx-"))], report
        assert {"dns_admin", "nginx"} <= {row["check"] for row in report["skipped"]}, report
        report = examine_with("dns_admin", "nginx")
        failed = {row["check"] for row in report["findings"]}
        assert report["passed"] == [name for name in documented if name not in failed], report


def test_hooks_of_release_1_0_have_no_extension():
    """hm_admin of ABI 12 ends before the field `internal`, so any bytes may follow."""
    source = "#include <hivemind/admin.h>\nconst struct hm_admin hm_admin = {.abi = 12, .internal = (void *)8};"
    with Cluster() as cluster:
        subprocess.run([*install(cluster.dir), "-x", "c", "-", "-o", cluster.dir / "old.so"], check=True, input=source, text=True)
        node = cluster.add("a", free_ports(1)[0], "control", "control: {bootstrap: true}\n")
        result = hivemind("doctor", "-c", node.file, "--format", "json", env={"HIVEMIND_MODULES": str(cluster.dir)})
        assert "configuration" in json.loads(result.stdout)["passed"], result


def test_a_module_can_veto_a_leave():
    with Cluster() as cluster:
        modules = build_guard(cluster.dir)
        newer = build_guard(cluster.dir / "newer", "-DADMIN_ABI=99")
        file = cluster.dir / "file"
        _, host = start_nodes(cluster, modules)

        def leave(directory):
            return hivemind("leave", "--socket", host.socket, env={"HIVEMIND_MODULES": str(directory), "GUARD_FILE": str(file)})
        done = leave(newer)
        assert done.returncode == 1 and "ABI 99" in done.stderr and host.is_healthy(), done
        file.touch()
        done = leave(modules)
        assert done.returncode == 1 and f"rm {file}" in done.stderr and host.is_healthy(), done
        file.unlink()
        assert leave(modules).returncode == 0
        until("the node has stopped", lambda: not host.alive())
