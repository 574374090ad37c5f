"""Fixtures of the tests that run the nginx module in a real nginx."""

import contextlib
import os

import pytest

from block_machine import start_machine
from cluster import Cluster, free_ports, until
from nginx import start_backend
from nginx_cluster import running_cluster
from site_cluster import RELAYS, GeneratedProxy


def pytest_generate_tests(metafunc):
    if "hops" in metafunc.fixturenames:
        is_marked = metafunc.definition.get_closest_marker
        relayed = pytest.param("relayed", marks=() if is_marked("transport_rule") else pytest.mark.full)
        metafunc.parametrize("hops", ["direct"] if is_marked("first_hop") else ["direct", relayed], indirect=True, scope="module")


@pytest.fixture(scope="module")
def hops(request):
    """Runs a test twice. In the second run, start_application() of site_cluster.py puts each application behind a relay of
    `announce --to`, in an nginx of its own. The nginx of the test is thus a second nginx, which cannot skip the relay."""
    with contextlib.ExitStack() as stack:
        if request.param == "relayed":
            RELAYS.append(stack.enter_context(start_machine("")).add_relay)
            stack.callback(RELAYS.pop)
        yield request.param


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
def one_machine(hops):
    """A node that is control node and host, and an nginx with the generated configuration. The tests of a file share both."""
    with pytest.MonkeyPatch.context() as patch, Cluster() as cluster:
        patch.setenv("PATH", os.environ["PATH"] + ":/usr/sbin")
        port, = free_ports(1)
        node = cluster.add("c1", port, "control, host", "control: {bootstrap: true}\n").start()
        until("the node is ready", node.is_healthy)
        with GeneratedProxy(cluster, "c1-nginx", port) as proxy:
            yield node, proxy
