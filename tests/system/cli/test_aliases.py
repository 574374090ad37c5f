"""The commands that stand for another command, for an option, or for a packaged script."""

import os
import subprocess

import pytest

from api_node import start_node
from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until

pytestmark = pytest.mark.plain


def test_version_command_matches_the_version_option():
    done = hivemind("version")
    assert done.returncode == 0 and done.stdout == hivemind("--version").stdout != "", done


def test_command_aliases_work():
    with Cluster() as cluster:
        node, _ = start_node(cluster)
        assert [member["name"] for member in node.json("nodes", "--all")["members"]] == ["a"]
        assert node.cli("register", "web", 8080, "--tag", "blue").returncode == 0
        assert [(one["service"], one["tags"]) for one in node.json("services")] == [("web", ["blue"])]
        assert hivemind("complete", f"hivemind deregister --socket {node.socket} w").stdout.startswith("web\t")
        assert node.cli("deregister", "web").returncode == 0
        assert not node.json("services")
    assert hivemind("complete", "hivemind register web 80 --int").stdout.startswith("--internal")


@pytest.mark.needs("mounts")
def test_backup_and_restore_commands_run_the_packaged_scripts():
    with Cluster() as cluster:
        here = cluster.dir
        for path in "bin", "var", "srv/packages", "run/hivemind", "etc/hivemind", "overlay", "copies":
            (here / path).mkdir(parents=True)
        (here / "bin/hivemind").symlink_to(HIVEMIND)
        (here / "etc/hivemind/backup.conf").write_text(f'# COPY_TO=/nowhere\nCOPY_TO="{here}/copies"\n')
        (here / "run/hivemind/a.sock").symlink_to(here / "a.sock")

        def run(*arguments):
            """Runs a command with private /etc, /run, /srv and /var."""
            script = (f"mount -t overlay -o lowerdir=/etc,upperdir={here}/etc,workdir={here}/overlay overlay /etc; "
                      f'for path in run srv var; do mount --bind {here}/$path /$path; done; exec hivemind "$@"')
            return subprocess.run(["unshare", "--mount", "sh", "-ec", script, "sh", *arguments], capture_output=True, text=True,
                                  check=False, env={**ENVIRONMENT, "PATH": f"{here}/bin:{os.environ['PATH']}"})

        done = run("backup")
        assert done.returncode == 1 and "backup failed" in done.stderr, done  # no node is running
        port, dns = free_ports(2)
        node = cluster.add("a", port, "control, dns", "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{dns}'], zones: [{{name: saved.test}}]}}\n").start()
        until("the zone is committed", lambda: any(zone["index"] for zone in node.json("dns zones") or []))
        done = run("backup")
        assert done.returncode == 0 and "Saved the backup" in done.stdout, done
        (copy,) = (here / "copies").iterdir()
        assert hivemind("control", "backup", "--check", copy / "control.backup").returncode == 0
        node.kill()

        # test_init.py runs a complete restore.
        done = run("restore", copy, "--key", cluster.key, "--name", "a", "--address", "127.0.0.1", "--dry-run")
        assert done.returncode == 0 and "saved.test" in done.stdout, done
        assert run("restore").returncode == 2
