#!/usr/bin/env python3
"""`hivemind init` runs the setup steps of a third-party role (role_guard.c)."""

import pytest

import installed
import machine
from cluster import Cluster
from plugin_builds import build_guard

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines]


def test_a_module_adds_setup_steps():
    with Cluster() as cluster, machine.Machine("one", "10.9.0.1") as one:
        installed.install(one)
        directory = one.run("dirname $(dirname $(command -v hivemind))").stdout.strip() + "/lib/hivemind/modules"
        one.put(build_guard(cluster.dir) / "guard.so", f"{directory}/guard.so")
        assert "role=" not in one.run("hivemind init").stdout, "the node does not have the role yet"
        one.run("hivemind role add guard")
        done = one.run("GUARD_FILE=/etc/passwd hivemind init", check=False)
        assert done.returncode == 1 and "guard-file: the guard file exists" in done.stderr and "role=" not in done.stdout, done
        assert "role=1 word=default node=one" in one.run("hivemind init").stdout


def test_a_role_with_which_the_node_does_not_start_is_not_added():
    """The command finds the module through its environment, which the node's unit does not have."""
    with Cluster() as cluster, machine.Machine("one", "10.9.0.1") as one:
        installed.install(one)
        one.put(build_guard(cluster.dir) / "guard.so", "/opt/hm/guard.so")
        one.run("hivemind init")
        add_role = "HIVEMIND_MODULES=/opt/hm hivemind role add guard"
        done = one.run(add_role, check=False)
        assert done.returncode == 1 and "unknown role 'guard'" in done.stderr and "nothing was changed" in done.stderr, done
        # A stopped node cannot check the file in advance.
        done = one.run(f"systemctl stop hivemind; {add_role}", check=False, timeout=120)
        assert done.returncode == 1 and "were restored" in done.stderr, done
        assert "guard" not in one.run("hivemind status && hivemind check-config && hivemind role list").stdout
