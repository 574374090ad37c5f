"""The check `links` of `hivemind doctor`."""

import subprocess

import pytest

import namespaces
from cluster import Cluster, free_ports, hivemind, until

pytestmark = [pytest.mark.needs("nft"), pytest.mark.namespaces("net")]


def test_doctor_names_an_unreachable_peer():
    namespaces.enter()
    with Cluster() as cluster:
        first, *ports = free_ports(4)
        control = cluster.add("c1", first, "control", "control: {bootstrap: true, unresponsive_grace: 30s}\n").start()
        one, two, _ = (cluster.add(f"h{i}", port, "host", f"join: ['127.0.0.1:{first}']\n").start() for i, port in enumerate(ports))
        until("all nodes have joined", lambda: len(control.members()) == 4)
        subprocess.run(["nft", "add table inet cut; add chain inet cut input { type filter hook input priority 0; }; "
                        f"add rule inet cut input udp sport {one.port} udp dport {two.port} drop"], check=True)
        observer, peer = until("a node has noticed", lambda: [
            pair for pair in ((one, two), (two, one)) if "members.unreachable" in pair[0].facts()], 60)[0]
        assert f"cannot reach {peer.name} (127.0.0.1:{peer.port})" in hivemind("doctor", "-c", observer.file).stdout
