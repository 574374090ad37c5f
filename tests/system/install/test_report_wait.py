"""`hivemind restore` waits for the rules of the surviving nginx nodes before a new nginx starts."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess

import pytest

import namespaces
from cluster import HIVEMIND, Cluster, until
from overlay_machine import erase_node, mount_overlays, run
from site_proxy import Proxy

pytestmark = [pytest.mark.plain, pytest.mark.sanitized_nginx, pytest.mark.namespaces("net", "mount"), pytest.mark.needs("mounts", "nginx_module")]

CLUSTER_PORT = 9610
OPTIONS = "--name", "c1", "--no-resolver", "--address", "127.0.0.1", "--roles", "control,host,nginx"


@contextlib.contextmanager
def run_daemon():
    """A paused node remains a member, however slow the machine is."""
    pathlib.Path("/etc/hivemind/conf.d").mkdir(exist_ok=True)
    pathlib.Path("/etc/hivemind/conf.d/grace.yaml").write_text("control: {unresponsive_grace: 10m}\n")
    with subprocess.Popen([HIVEMIND, "run", "-c", "/etc/hivemind/hivemind.yaml"]) as daemon:
        try:
            until("the node is healthy", lambda: run("status").returncode == 0, 60)
            yield
        finally:
            daemon.kill()


@contextlib.contextmanager
def pause_children(proxy):
    pid = proxy.process.pid
    children = [int(child) for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    for child in children:
        os.kill(child, signal.SIGSTOP)
    try:
        yield
    finally:
        for child in children:
            os.kill(child, signal.SIGCONT)


def test_a_restore_waits_for_a_survivor_and_names_a_lost_nginx(tmp_path):
    namespaces.enter()
    mount_overlays(tmp_path)
    assert (result := run("init", *OPTIONS)).returncode == 0, result
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        shutil.copy("/etc/hivemind/cluster.key", cluster.key)
        with run_daemon():
            shutil.copy("/var/lib/hivemind/c1/root.key", cluster.root)
            own, lost, slow = (stack.enter_context(Proxy(cluster, name, CLUSTER_PORT)) for name in ("c1-nginx", "lost", "Slow"))
            assert (result := run("control", "backup", cluster.dir / "backup")).returncode == 0, result
        own.stop()
        lost.stop()
        erase_node()
        restore = "restore", cluster.dir / "backup", "--key", cluster.key, *OPTIONS
        with pause_children(slow):
            result = run(*restore)
            assert result.returncode == 0 and "waiting" not in result.stdout, result  # the node does not run yet
            stack.enter_context(run_daemon())
            until("the lost nginx is removed", lambda: "lost" not in run("members").stdout, 60)
            command = stack.enter_context(subprocess.Popen([HIVEMIND, *restore], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                                           stderr=subprocess.PIPE, text=True))
            assert next((line for line in command.stdout if "waiting" in line), "").endswith("for the rules of Slow\n")
        errors = command.communicate(timeout=90)[1]
        assert command.returncode == 0 and "have not reported their rules: lost. " in errors, errors
