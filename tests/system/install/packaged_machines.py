"""Installs the Debian packages on test machines (machine.py), and runs the code blocks of the manual there."""

import json
import re
import subprocess

import machine
from cluster import until

PACKAGES = machine.BUILD / "deb"
COMMAND_S = 300
SETTLE_S = 90


def run_block(block, *hosts, text=None):
    """Runs the block on each machine in turn, and returns the output of the last machine."""
    for host in hosts:
        script = re.sub(r"\bNAME\b", host.name, block)
        done = host.run(f"set -e\ncd\n{script}", timeout=COMMAND_S, text=text)
        print(f"{host.name}# {script}\n{done.stdout}{done.stderr}", flush=True)
    return done.stdout


def install(host, packages, directory):
    host.put(packages, directory)
    host.run(f"cd {directory} && apt-get install -y nginx ./hivemind_*.deb ./libnginx-mod-http-hivemind_*.deb", timeout=COMMAND_S)


def add_repository(host):
    """Offers the packages of this release. Debian's own repository is unreachable, and APT keeps its lists."""
    host.put(PACKAGES, "/srv/packages")
    index = subprocess.run(["dpkg-scanpackages", "."], cwd=PACKAGES, capture_output=True, text=True, check=True).stdout
    host.run("rm -f /srv/packages/InRelease")
    host.write("/srv/packages/Packages", index)
    host.write("/etc/apt/sources.list.d/hivemind.list", "deb [trusted=yes] file:/srv/packages ./\n")
    host.write("/etc/apt/apt.conf.d/90test", f'Acquire::http::Proxy "http://{machine.GATEWAY}:9/";\nAcquire::Retries "0";\n')


def read_status(host, suffix=""):
    """Returns the details of the daemon or, with the suffix -nginx, of the nginx node. Waits until the node is healthy."""
    command = f"hivemind status --all --format json --socket /run/hivemind/{host.name}{suffix}.sock"
    until(f"{host.name}{suffix} is healthy", lambda: host.run(command, check=False).returncode == 0, SETTLE_S)
    return json.loads(host.run(command, check=False).stdout)["details"]


def collect_status(field, *hosts):
    """Returns the set of the values that the daemons and the nginx nodes of these machines report."""
    return {read_status(host, suffix)[field] for host in hosts for suffix in ("", "-nginx")}
