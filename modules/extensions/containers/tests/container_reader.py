"""Runs `hivemind read-containers`, and lists the instances that the reader has announced."""

import contextlib
import subprocess

from cluster import ENVIRONMENT, HIVEMIND


@contextlib.contextmanager
def reader(cluster, node, engine):
    """Runs the reader for the duration of a `with` block, and yields its process."""
    with (cluster.dir / "reader.log").open("a") as log:
        process = subprocess.Popen([HIVEMIND, "read-containers", "--engine", engine, "--socket", node.socket],
                                   env=ENVIRONMENT, stdout=log, stderr=log)
    try:
        yield process
    finally:
        process.kill()
        assert process.wait() in (-9, 4), (cluster.dir / "reader.log").read_text()  # 4: its node has ended


def services(node, name="shop"):
    """Port and state of each instance of a service."""
    report = node.json("services", name) or []
    return {int(one["addr"].rpartition(":")[2]): "served" if one["served"] else one["reason"] for one in report}
