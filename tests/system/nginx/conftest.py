"""Fixtures of the tests that run the nginx module in a real nginx."""

import os

import pytest

from cluster import Cluster, free_ports, until
from nginx import start_backend
from nginx_cluster import running_cluster
from site_cluster import GeneratedProxy


@pytest.fixture(scope="module")
def ports():
    """The ports of three HTTP backends."""
    return [start_backend() for _ in range(3)]


@pytest.fixture
def nginx_and_cluster(ports):
    """An nginx with the shipped module, and the cluster of one node that it has joined."""
    with running_cluster(ports[0]) as pair:
        yield pair


@pytest.fixture
def sbin_in_path(monkeypatch):
    monkeypatch.setenv("PATH", os.environ["PATH"] + ":/usr/sbin")


@pytest.fixture(scope="module")
def one_machine():
    """A node that is control node and host, and an nginx with the generated configuration. The tests of a file share both."""
    with pytest.MonkeyPatch.context() as patch, Cluster() as cluster:
        patch.setenv("PATH", os.environ["PATH"] + ":/usr/sbin")
        port, = free_ports(1)
        node = cluster.add("c1", port, "control, host", "control: {bootstrap: true}\n").start()
        until("the node is ready", node.is_healthy)
        with GeneratedProxy(cluster, "c1-nginx", port) as proxy:
            yield node, proxy
