"""Lets a test run `hivemind init`, `backup` and `restore` without systemd, on private copies of the system's directories.
The test needs the markers namespaces("net", "mount") and needs("mounts", "nginx_module")."""

import contextlib
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterator

from cluster import BUILD, HIVEMIND, until

BACKUPS = pathlib.Path("/var/backups/hivemind")
CONFIGURATION = pathlib.Path("/etc/hivemind")
RESTORED = pathlib.Path("/etc/hivemind.restored")
NGINX = pathlib.Path("/etc/nginx")


def run(*words: str | pathlib.Path, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "PATH": f"{pathlib.Path(HIVEMIND).parent}:{os.environ['PATH']}", **variables}
    return subprocess.run([HIVEMIND, *words], env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)


def run_ok(*words: str | pathlib.Path) -> str:
    result = run(*words)
    assert result.returncode == 0, result
    return result.stdout + result.stderr


@contextlib.contextmanager
def running_node() -> Iterator[None]:
    with subprocess.Popen([HIVEMIND, "run", "-c", CONFIGURATION / "hivemind.yaml"]) as daemon:
        try:
            until("the node is healthy", lambda: run("status").returncode == 0, 60)
            yield
        finally:
            daemon.kill()


def erase_node() -> None:
    """Leaves only what the packages install."""
    for directory in CONFIGURATION, RESTORED, BACKUPS, NGINX / "hivemind.d", "/var/lib/hivemind", "/var/lib/nginx/hivemind":
        shutil.rmtree(directory, ignore_errors=True)
    for file in (*NGINX.glob("conf.d/*"), *NGINX.glob("snippets/hivemind*"), *pathlib.Path("/run/hivemind").glob("*"),
                 NGINX / "modules-enabled/80-hivemind.conf"):
        file.unlink(missing_ok=True)


def mount_directories(scratch: pathlib.Path) -> None:
    """Call once in a process, because the kernel limits the depth of overlays."""
    for name in "etc", "var", "usr":
        upper, work = scratch / name, scratch / f"{name}.work"
        upper.mkdir()
        work.mkdir()
        subprocess.run(["mount", "-t", "overlay", "-o", f"lowerdir=/{name},upperdir={upper},workdir={work}", "none", f"/{name}"], check=True)
    for directory in "/run", "/srv":
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "none", directory], check=True)
    erase_node()
    pathlib.Path("/srv/packages").mkdir()
    pathlib.Path("/run/hivemind").mkdir()
    subprocess.run(["sh", "-c", "getent passwd hivemind || useradd --system --user-group hivemind; chown hivemind /run/hivemind"], check=True)
    shutil.copy(BUILD / "nginx/ngx_hivemind.so", "/usr/lib/nginx/modules/")
    loader = NGINX / "modules-enabled/50-mod-http-hivemind.conf"
    loader.unlink(missing_ok=True)
    loader.write_text("load_module modules/ngx_hivemind.so;\n")
