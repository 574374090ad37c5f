#!/usr/bin/env python3
"""make.py VERSION BUILD: fills VERSION.tar.gz with what the release in the build directory BUILD
leaves on disk: the data directories of a control node and of a host, and a backup. Run once when a
release is landed; tests/system/test_upgrade.py opens every file here with today's build.

make.py NAME BUILD OLDER.tar.gz: fills NAME.tar.gz with the directories of OLDER after the release has
run on them. The log still begins at the feature level of the older release, and the backup is that one's."""

import pathlib
import subprocess
import sys
import tarfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "system"))
from cluster import Cluster, free_ports, until

ALL = """control: {bootstrap: true}
dns: {listen: ["127.0.0.1:%d"], zones: [{name: corp.internal}]}
"""


def run(node, command, *arguments):
    done = node.ask(command, *arguments)
    assert done.returncode == 0, (command, arguments, done)


def fill(cluster, control, host):
    run(control, "announce", "api", 9000)
    run(host, "announce", "web", 8080, "--vhost", "www.corp.internal")
    run(control, "log create", "orders")
    run(control, "log append", "orders", "first")
    until("a name is registered", lambda: control.ask(
        "names register", "user:ann", "--owner", "ann").returncode == 0)
    run(control, "emit", "deploy", "v7")
    run(control, "control backup", cluster.dir / "backup")
    run(control, "log snapshot", "orders")
    until("the snapshot is on disk", lambda: (control.data / "snapshot-00000001").exists())


def main(version, build, older=None):
    program = pathlib.Path(build).resolve() / "core" / "cli" / "hivemind"
    ports = free_ports(3)
    with Cluster() as cluster:
        if older:
            subprocess.run(["tar", "-xzf", older, "-C", cluster.dir], check=True)
        control = cluster.add("c1", ports[0], "control, dns, host, names", ALL % ports[1])
        host = cluster.add("h1", ports[2], "host", f'join: ["127.0.0.1:{ports[0]}"]\n')
        for node in (control, host):
            node.program = program
            node.start()
            until(f"{node.name} is ready", node.is_healthy)
        if older:
            until("the level is committed", lambda: "control.older" not in control.facts())
        else:
            fill(cluster, control, host)
        # Killed in this order both are still members when they are started again.
        control.kill()
        host.kill()
        with tarfile.open(HERE / f"{version}.tar.gz", "w:gz") as archive:
            for name in ("key", "backup", "c1.data", "h1.data"):
                archive.add(cluster.dir / name, arcname=name)


if __name__ == "__main__":
    main(*sys.argv[1:])
