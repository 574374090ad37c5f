"""Tests a network partition. The side with a majority of the control nodes commits changes, the other side only
serves its existing data, and both merge afterwards. Each node has its own network namespace."""

import contextlib
import itertools
import re
import socket
import subprocess
import time

import pytest

import dnsupdate
import namespaces
from cluster import Cluster, own_process_name, until
from dnsquery import A, serial
from propagation import wait_until_applied

pytestmark = [pytest.mark.slow, pytest.mark.namespaces("net")]

PORT = 9610
IP_FREEBIND = 15  # of Linux; Python has no name for it
ROLES = {"c1": "control", "c2": "control", "c3": "control", "d1": "dns", "d2": "dns",
         "h1": "host", "h2": "host", "h3": "host", "h4": "host"}
MINORITY = ["c3", "d2", "h3", "h4"]
MAJORITY = [name for name in ROLES if name not in MINORITY]


def begin(cluster, stack):
    net = namespaces.Net(len(ROLES))
    stack.callback(net.close)
    join = ", ".join(netns.address for netns in net.namespaces[:3])
    for (name, role), netns in zip(ROLES.items(), net.namespaces):
        text = {"control": "control: {unresponsive_grace: 0s}\n",
                "dns": f"dns: {{listen: ['{netns.address}:5353'], zones: [{{name: home.arpa}}]}}\n",
                "host": "services: [{name: web, port: 80}]\n"}[role]
        text = "control: {bootstrap: true, unresponsive_grace: 0s}\n" if name == "c1" else f"join: [{join}]\n{text}"
        node = cluster.add(name, PORT, role, text, host=netns.address)
        node.inside = netns.inside
        node.start()
    for node in cluster.nodes.values():
        until(f"{node.name} is ready", node.is_healthy)
    until("all are in", lambda: cluster.nodes["c1"].members() == sorted(ROLES))
    until("all three vote", lambda: cluster.nodes["c1"].facts().get("control.voters") == "3")
    return net


def serving(node):
    return sorted(i["host"] for i in node.json("services", "web") or [])


def test_both_sides_of_a_partition_serve_and_then_converge():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = begin(cluster, stack)
        nodes = cluster.nodes
        number = {name: at for at, name in enumerate(ROLES)}
        across = [(number[a], number[b]) for a in MAJORITY for b in MINORITY]
        net.cut([*across, *((b, a) for a, b in across)])
        until("the majority goes on alone", lambda: nodes["c1"].members() == MAJORITY)
        until("and serves what it has", lambda: serving(nodes["d1"]) == ["h1", "h2"])
        until("the minority knows", lambda: nodes["c3"].cli("status").returncode == 5)
        done = nodes["h3"].cli("announce", "late", "81", "--timeout", "1s")
        assert done.returncode == 5 and "sent, but not committed" in done.stdout, done
        assert nodes["d2"].json("services", "late"), "a living host's changes still reach DNS"
        assert nodes["c3"].members() == sorted(ROLES), "nobody is removed without a quorum"
        assert serving(nodes["d2"]) == ["h1", "h2", "h3", "h4"]
        nodes["h1"].cli("announce", "news", "82")

        net.heal()
        start = time.monotonic()
        for name in ("c1", "c2", "c3"):
            until(f"{name} knows all", lambda n=name: nodes[n].members() == sorted(ROLES))
        for name in ("d1", "d2"):
            until(f"{name} serves all", lambda n=name: serving(nodes[n]) == ["h1", "h2", "h3", "h4"]
                  and nodes[n].json("services", "late") and nodes[n].json("services", "news"))
        for node in nodes.values():
            until(f"{node.name} is well", node.is_healthy)
        print(f"one cluster again after {time.monotonic() - start:.1f} s")


def test_a_partitioned_dns_server_does_not_report_an_edit_as_unchanged():
    """Cut off, it does not know what others have changed, so it cannot say that there is nothing to change."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(3)
        stack.callback(net.close)
        net.add("10.9.0.254/24")
        zone = "dns: {zones: [{name: home.arpa, update: [{tsig: admin}]}]}\n"
        control, one, other = [cluster.add(
            name, PORT, role, f"join: [{net.namespaces[0].address}]\n" + text, host=netns.address)
            for (name, role, text), netns in zip([
                ("c1", "control", "control: {bootstrap: true}\n"), ("d1", "dns", zone), ("d2", "dns", zone)], net.namespaces)]

        def change(node, *words, timeout="20s"):
            return node.cli(f"dns {words[0]}", *words[1:], "--timeout", timeout).returncode
        for node, netns in zip((control, one, other), net.namespaces):
            node.inside = netns.inside
            node.start()
            until(f"{node.name} is ready", node.is_healthy)
            if node is control:
                assert change(control, "remove", "home.arpa", "new", timeout="1s") == 4, "nobody knows what there is"
        assert change(one, "key add", "admin") == 0
        secret = one.json("dns key export", "admin")["secret"]

        def delete(name):
            """By an UPDATE to the server that is cut off."""
            sent = dnsupdate.message("home.arpa", changes=[dnsupdate.record(f"{name}.home.arpa", A, dnsupdate.ANY)])
            return dnsupdate.send_update((net.namespaces[2].address, 53), dnsupdate.sign(sent, "admin", secret), timeout=20)
        until("updates are taken", lambda: delete("none") == "NOERROR")
        record = ["60", "A", "10.1.0.1"]
        assert change(one, "add", "home.arpa", "old", *record) == 0
        wait_until_applied(control, one, other)
        net.cut([(0, 2), (1, 2), (2, 0), (2, 1)])
        assert change(one, "remove", "home.arpa", "old") == 0
        assert change(one, "add", "home.arpa", "new", *record) == 0
        assert change(other, "add", "home.arpa", "old", *record, timeout="1s") == 5, "it is not there any more"
        assert change(other, "remove", "home.arpa", "new", timeout="1s") == 5, "it is there"
        assert delete("new") == "SERVFAIL"
        net.heal()
        until("it is well", other.is_healthy)
        until("both tell the same", lambda: other.cli("dns list", "home.arpa").stdout ==
              one.cli("dns list", "home.arpa").stdout != "")
        assert change(other, "add", "home.arpa", "old", *record) == 0
        assert change(other, "add", "home.arpa", "old", *record) == 0
        assert change(one, "remove", "home.arpa", "none") == 3
        assert delete("new") == "NOERROR"
        assert change(other, "remove", "home.arpa", "new") == 3


def test_a_running_node_follows_an_address_change():
    """Its lease ended while it ran, and the network gave it another address."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(2)
        stack.callback(net.close)
        one, other = net.namespaces
        one.move(one.address)
        control = cluster.add("c1", PORT, "control", "control: {bootstrap: true}\n", host=one.address)
        host = cluster.add("h1", PORT, "host",
                           f"join: [{one.address}]\nservices: [{{name: web, port: 80}}]\n",
                           host=other.address)
        for node, netns in (control, one), (host, other):
            node.file.write_text(re.sub("(?m)^advertise:.*\n", "", node.text))
            node.inside = netns.inside
            node.start()
            until(f"{node.name} is ready", node.is_healthy)

        def at():
            members = control.json("members", "--all")["members"]
            return [(m["id"], m["addr"]) for m in members if m["name"] == "h1"]
        (number, address), = at()
        assert address == f"{other.address}:{PORT}"
        other.move("10.9.0.77")
        until("it is back, elsewhere", lambda: at() == [(number, f"10.9.0.77:{PORT}")])
        until("it is well", host.is_healthy)
        assert host.logged("address changed")
        # Without any for a while it waits for its own, and does not settle on loopback.
        one.leave()
        until("it says so", lambda: control.logged("address lost"))
        one.move(one.address)
        until("it has its host again", lambda: at() == [(number, f"10.9.0.77:{PORT}")])
        until("they are well", lambda: control.is_healthy() and host.is_healthy())
        assert not control.logged("address changed")


@pytest.mark.parametrize("joins_outside", [False, True])
def test_a_node_returns_to_its_tunnel(joins_outside):
    """A second network stands for the tunnel. While the tunnel is down, the default route provides another address."""
    with Cluster() as cluster, contextlib.closing(namespaces.Net(2)) as net:
        one, other = net.namespaces

        def run_ip(netns, command):
            subprocess.run([*netns.inside, "ip", *command.split()], check=True)

        def is_member_at(address):
            return host.is_healthy() and any(member["addr"] == f"{address}:{PORT}" for member in control.json("members")["members"])

        other.move(other.address)
        run_ip(one, "address add 10.8.0.1/24 dev eth0")
        run_ip(other, "address add 10.8.0.5/24 dev eth0")
        if not joins_outside:
            run_ip(one, f"route add blackhole {other.address}")
        control = cluster.add("c1", PORT, "control", "control: {bootstrap: true}\n", host="10.8.0.1")
        host = cluster.add("h1", PORT, "host", "join: [10.8.0.1]\n")
        host.file.write_text(re.sub("(?m)^advertise:.*\n", "", host.text))
        for node, netns in (control, one), (host, other):
            node.inside = netns.inside
            until(f"{node.name} is ready", node.start().is_healthy)
        run_ip(other, "address del 10.8.0.5/24 dev eth0")
        until("the host has left the tunnel", lambda: host.facts().get("addr") == f"{other.address}:{PORT}")
        if joins_outside:
            until("the host has joined outside the tunnel", lambda: is_member_at(other.address))
        run_ip(other, "address add 10.8.0.5/24 dev eth0")
        until("the host is back in the tunnel", lambda: is_member_at("10.8.0.5"))


def hold(address):
    """The DNS port of an address that the machine need not have yet."""
    held = socket.socket(type=socket.SOCK_DGRAM)
    held.setsockopt(socket.IPPROTO_IP, IP_FREEBIND, 1)
    held.bind((address, 53))
    return held


# The search for the owner of a port has a budget of CPU time, which the processes of other tests can exhaust.
@pytest.mark.namespaces("net", "pid")
def test_an_unusable_address_does_not_block_other_dns_addresses():
    """One that cannot be used costs the others nothing, and is used when it can be."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(0)
        stack.callback(net.close)
        net.add("10.9.0.1/24")
        node = cluster.add("d1", PORT, "control, dns, host", "control: {bootstrap: true}\n"
                           "dns: {zones: [{name: home.arpa}]}\n", host="10.9.0.1")
        with hold("10.9.0.1"):  # by a DNS server that was installed since the last start
            until("the other roles run", node.start().is_healthy)
            assert "10.9.0.1:53: in use by another process" in node.cli("status").stdout
        ports = itertools.count(1)

        def answers(address):
            return serial((address, 53), "home.arpa")
        until("it answers", lambda: answers("10.9.0.1"), 60)  # the other server may only have been started again
        with hold("10.9.0.2"):  # as the bridge of virtual machines has its own server
            net.add("10.9.0.2/24")
            net.add("10.9.0.3/24")
            until("it answers at the new one that is free", lambda: answers("10.9.0.3"))
            assert answers("10.9.0.1")
        until("the other one is free", lambda: answers("10.9.0.2"), 60)
        assert answers("10.9.0.1") and answers("10.9.0.3")
        output = [line for line in node.log.read_text().splitlines() if "dns cannot listen" in line]
        assert len(output) == 2, output  # each address once
        assert re.search(rf"addr=10\.9\.0\.2:53 .* is in use by {own_process_name()} \(pid \d+\); set dns.listen "
                         "to choose", output[1]), output
        net.remove("10.9.0.3/24")

        def is_free():
            with contextlib.suppress(OSError), hold("10.9.0.3"):
                return True
        # However much happens in the cluster meanwhile.
        until("what is gone is let go", lambda: node.cli("announce", "web", next(ports)).returncode == 0
              and is_free())
        assert answers("10.9.0.1") and answers("10.9.0.2")


def begin_alone(cluster, stack, role, text):
    """A place with a default route, and a node for it that finds its address by itself."""
    net = namespaces.Net(1)
    stack.callback(net.close)
    netns, = net.namespaces
    netns.move(netns.address)
    node = cluster.add("one", PORT, role, text)
    node.file.write_text(re.sub("(?m)^advertise:.*\n", "", node.text))
    node.inside = netns.inside
    return netns, node


def test_a_lookup_that_outlives_its_node_is_harmless():
    """It ends after the node has started again at another address, and harms nobody there."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        netns, host = begin_alone(cluster, stack, "host", "join: [10.9.0.9, control.example]\n")
        netns.silence_names(stack, cluster.dir, 8)  # longer than until it looks at its address
        host.start()
        until("it starts", lambda: host.logged("msg=starting"))
        netns.move("10.9.0.77")
        until("it starts again", lambda: host.logged("addr=10.9.0.77:9610 data="))
        until("its own lookup has ended", lambda: not host.alive() or host.logged("cannot resolve join address"))
        assert host.alive(), host.process.poll()


def test_a_node_recovers_from_a_lost_address_with_unresponsive_name_servers():
    """A node that waits for an address still answers."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        netns, control = begin_alone(cluster, stack, "control",
                                     "join: [control.example]\ncontrol: {bootstrap: true}\n")
        hosts = namespaces.override_file(stack, cluster.dir, "/etc/hosts", f"{netns.address} control.example\n")
        control.start()
        until("it is ready", control.is_healthy)
        hosts.write_text("")
        netns.silence_names(stack, cluster.dir, 30)
        netns.leave()
        until("it says so", lambda: control.logged("address lost"))
        result = control.cli("status", "--timeout", "10s")
        assert result.returncode == 1 and f"waiting for the previous address {netns.address}" in result.stdout, result
        netns.move("10.9.0.77")
        until("it is well elsewhere",
              lambda: control.logged("addr=10.9.0.77:9610 data=") and control.is_healthy())
