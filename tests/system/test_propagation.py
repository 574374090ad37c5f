"""Tests wait_until_applied() with nodes that respond, but are cut off from the control node."""

import contextlib

import pytest

import namespaces
from cluster import Cluster, until
from dnsquery import A, lookup
from propagation import wait_until_applied
from secure import run_ok

pytestmark = pytest.mark.namespaces("net")

PORT = 9610


def test_the_wait_ends_only_when_each_node_has_its_events():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(3)
        stack.callback(net.close)
        net.add("10.9.0.254/24")
        join = f"join: [{net.namespaces[0].address}]\n"
        settings = [("c1", "control, host", "control: {bootstrap: true}\n"), ("d1", "dns", join + "dns: {zones: [{name: home.arpa}]}\n"),
                    ("h1", "host", join)]
        for (name, roles, text), netns in zip(settings, net.namespaces):
            node = cluster.add(name, PORT, roles, text, host=netns.address)
            node.inside = netns.inside
            until(f"{name} is healthy", node.start().is_healthy)
        control, server, host = cluster.nodes.values()

        run_ok(control, "announce", "db", 5432)
        wait_until_applied(host, server.socket, control)
        assert int(host.facts()["index"]) < int(control.facts()["index"]), "a plain host receives no change of the state"

        def assert_lags(node):
            with pytest.raises(AssertionError, match=f"{node.name} has applied"):
                wait_until_applied(control, node, seconds=1)

        net.cut([(a, b) for a in range(3) for b in range(3) if a != b])
        control.cli("announce", "web", 80, "--timeout", "100ms")
        until("the service is committed", lambda: "web" in run_ok(control, "events", "--kind", "host_changed"))
        assert_lags(server)
        run_ok(control, "emit", "deployed")
        assert_lags(host)

        net.heal()
        wait_until_applied(control, server, host, seconds=60)
        assert int(host.facts()["index"]) >= int(run_ok(control, "events", "--kind", "user_event").split()[0])
        assert lookup((net.namespaces[1].address, 53), "web.home.arpa", A)[1]
