"""`hivemind backup` and `hivemind restore` with the secrets of nginx, on private copies of the system's directories."""

import os
import pathlib
import shutil
import subprocess

import pytest

from cluster import HIVEMIND, corrupt_byte, until
from overlay_machine import BACKUPS, erase_node, mount_overlays, run

pytestmark = [pytest.mark.plain, pytest.mark.namespaces("net", "mount"), pytest.mark.needs("mounts", "nginx_module")]

SECRETS = pathlib.Path("/var/lib/nginx/hivemind/node/nginx-keys")


def test_an_emptied_nginx_does_not_overwrite_the_only_copy(tmp_path):
    mount_overlays(tmp_path)
    options = "--name", "c1", "--no-resolver", "--address", "127.0.0.1", "--roles", "control,host,nginx"
    first, second = os.urandom(32), os.urandom(32)
    assert (result := run("init", *options)).returncode == 0, result
    with subprocess.Popen([HIVEMIND, "run", "-c", "/etc/hivemind/hivemind.yaml"]) as daemon:
        try:
            until("a backup without secrets succeeds", lambda: run("backup").returncode == 0)
            for secret in first, second, second:
                SECRETS.write_bytes(secret)
                assert (result := run("backup")).returncode == 0, result
        finally:
            daemon.kill()
    copy, = BACKUPS.glob("nginx-keys-*")
    content = copy.read_bytes()
    assert first not in content and second not in content and copy.stat().st_mode & 0o777 == 0o600

    copy.write_bytes(corrupt_byte(content, -1))
    assert "is damaged" in run("https", "backup", BACKUPS).stderr and copy.read_bytes() == corrupt_byte(content, -1)
    shutil.copytree(BACKUPS, tmp_path / "backup")
    shutil.copy("/etc/hivemind/cluster.key", tmp_path)
    erase_node()
    restore = "restore", tmp_path / "backup", "--key", tmp_path / "cluster.key", *options
    assert "is damaged" in (result := run(*restore)).stderr and not SECRETS.exists(), result
    (tmp_path / "backup" / copy.name).write_bytes(content)
    assert "restored the secrets" in (result := run(*restore)).stdout, result
    assert SECRETS.read_bytes() == second + first
    assert (SECRETS.stat().st_uid, SECRETS.stat().st_mode & 0o777) == (SECRETS.parent.stat().st_uid, 0o600)
