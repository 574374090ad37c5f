"""A machine without systemd for the setup commands: private copies of the system's directories, in the test's mount namespace."""

import os
import pathlib
import shutil
import subprocess

from cluster import BUILD, HIVEMIND

BACKUPS = pathlib.Path("/var/backups/hivemind")


def run(*words: str | pathlib.Path) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "PATH": f"{pathlib.Path(HIVEMIND).parent}:{os.environ['PATH']}"}
    return subprocess.run([HIVEMIND, *words], env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)


def erase_node() -> None:
    for directory in "/etc/hivemind", "/var/lib/hivemind", "/var/lib/nginx/hivemind", str(BACKUPS):
        shutil.rmtree(directory, ignore_errors=True)
    for file in "modules-enabled/80-hivemind.conf", "conf.d/hivemind.conf":
        pathlib.Path("/etc/nginx", file).unlink(missing_ok=True)


def mount_overlays(tmp_path: pathlib.Path) -> None:
    for name in "etc", "var", "usr":
        upper, work = tmp_path / name, tmp_path / f"{name}.work"
        upper.mkdir()
        work.mkdir()
        subprocess.run(["mount", "-t", "overlay", "-o", f"lowerdir=/{name},upperdir={upper},workdir={work}", "none", f"/{name}"], check=True)
    for directory in "/run", "/srv":
        subprocess.run(["mount", "-t", "tmpfs", "none", directory], check=True)
    erase_node()
    pathlib.Path("/srv/packages").mkdir()
    pathlib.Path("/run/hivemind").mkdir()
    subprocess.run(["sh", "-c", "getent passwd hivemind || useradd --system --user-group hivemind; chown hivemind /run/hivemind"], check=True)
    shutil.copy(BUILD / "nginx/ngx_hivemind.so", "/usr/lib/nginx/modules/")
    loader = pathlib.Path("/etc/nginx/modules-enabled/50-mod-http-hivemind.conf")
    loader.unlink(missing_ok=True)
    loader.write_text("load_module modules/ngx_hivemind.so;\n")
