"""Machines whose address is assigned late, disappears or changes: a daemon, nginx's node and hivemind-lite wait
for a suitable address, and follow it. Each machine is a network namespace."""

import contextlib
import re
import socket
import subprocess
import time

import pytest

import namespaces
from cluster import Cluster, hivemind, until
from demo import dns_query
from lite_client import Lite
from nginx_program import NGINX, nginx_command
from paths import NGINX_MODULE

pytestmark = pytest.mark.namespaces("net")

PORT = 9610


@contextlib.contextmanager
def machines(count):
    """A cluster of nodes that find their address by themselves, and places for them."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(count)
        stack.callback(net.close)

        def add(name, netns, roles, text=""):
            node = cluster.add(name, PORT, roles, text)
            node.file.write_text(re.sub("(?m)^advertise:.*\n", "", node.text))
            node.inside = netns.inside
            return node
        yield cluster, stack, net, add


def address_of(control, name):
    report = control.json("members", "--all")
    return {m["name"]: m["addr"].rsplit(":", 1)[0] for m in report["members"]}.get(name) if report else None


def test_a_node_waits_for_an_address_that_is_assigned_late():
    """At the first start and at later ones, with and without others to join, as DHCP does at a boot."""
    with machines(2) as (cluster, stack, net, add):
        one, other = net.namespaces
        one.leave()
        other.leave()
        manager = stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(str(cluster.dir / "notify"))
        manager.settimeout(20)
        control = add("c1", one, "control", "control: {bootstrap: true}\n").start()
        host = add("h1", other, "host", f"join: [{one.address}]\n")
        host.start({"NOTIFY_SOCKET": manager.getsockname()})
        assert manager.recv(512).startswith(b"STATUS=waiting for an address")
        until("it waits", lambda: host.facts().get("phase") == "waiting for an address")
        refused = host.cli("announce", "web", "80")
        assert refused.returncode != 0 and "waiting for an address" in refused.stderr, refused
        until("it founds where it can", control.is_healthy)
        one.move(one.address)
        other.move(other.address)
        until("the host is in", host.is_healthy)
        assert manager.recv(512) == b"STATUS="
        assert manager.recv(512).startswith(b"READY=1")
        until("it is reached there", lambda: address_of(control, "c1") == one.address)

        control.stop()
        one.leave()
        control.start()
        until("it waits for its own", lambda: f"waiting for the previous address {one.address}" in control.cli("status").stdout)
        one.move(one.address)
        until("they are one cluster again", lambda: control.is_healthy() and host.is_healthy()
              and control.members() == ["c1", "h1"])


def test_join_names_resolve_to_a_reachable_address():
    """Its own name means loopback, as Debian has it, and the other's has two addresses, of which one
    is answered at. There is no router."""
    with machines(2) as (cluster, stack, net, add):
        one, other = net.namespaces
        for netns, last in (one, 1), (other, 2):
            subprocess.run([*netns.inside, "ip", "address", "add", f"2001:db8::{last}/64", "dev", "eth0",
                            "nodad"], check=True)
        namespaces.override_file(stack, cluster.dir, "/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 here.example\n"
                     f"2001:db8::1 c1.example\n{one.address} c1.example\n")
        control = add("c1", one, "control", "join: [here.example]\ncontrol: {bootstrap: true}\n")
        control.file.write_text(control.file.read_text() + f"advertise: {one.address}\n")
        control.start()
        host = add("h1", other, "host", "join: [here.example, c1.example]\n").start()
        until("the host is in", host.is_healthy, 40)
        assert address_of(control, "h1") == other.address


def test_a_control_node_is_reached_at_its_advertised_ipv6_address():
    """A control node that has IPv4, too, is reached at its IPv6 address as soon as it advertises that."""
    with machines(3) as (cluster, stack, net, add):
        for number, netns in enumerate(net.namespaces, 1):
            if number > 1:
                subprocess.run([*netns.inside, "ip", "-4", "address", "flush", "dev", "eth0"], check=True)
            subprocess.run([*netns.inside, "ip", "address", "add", f"2001:db8::{number}/64", "dev", "eth0", "nodad"], check=True)
        namespaces.override_file(stack, cluster.dir, "/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 here.example\n"
                     f"2001:db8::1 c1.example\n{net.namespaces[0].address} c1.example\n")
        control = add("c1", net.namespaces[0], "control", "control: {bootstrap: true}\n")
        text = control.file.read_text()
        control.file.write_text(f"{text}advertise: {net.namespaces[0].address}\n")
        control.start()
        until("it is ready", control.is_healthy)
        hosts = [add("h1", net.namespaces[1], "host", "join: [c1.example]\n").start(),
                 add("h2", net.namespaces[2], "host", "join: ['2001:db8::1']\n").start()]
        for host in hosts:
            until("it tells the way out", lambda h=host: "`advertise` setting is an IPv6 address" in h.cli("status").stdout)
        control.stop()
        control.file.write_text(f"{text}advertise: '2001:db8::1'\n")
        control.start()
        for host in hosts:
            until("it is in", host.is_healthy, 40)
        own = add("n1", net.namespaces[1], "host")  # as nginx's node asks the daemon of its machine
        own.file.write_text(f"{own.file.read_text()}join: [here.example]\nadvertise: '[2001:db8::2]:9611'\n")
        own.start()
        until("its own name leads there", own.is_healthy, 40)


def test_a_new_machine_can_reuse_the_address_of_a_failed_machine():
    """A machine loses its power, so that no stream ends, and another one gets its address."""
    with machines(3) as (cluster, stack, net, add):
        one, old, new = net.namespaces
        control = add("c1", one, "control", "control: {bootstrap: true}\n").start()
        until("it is ready", control.is_healthy)
        before = add("h1", old, "host", f"join: [{one.address}]\n").start()
        until("the first is in", before.is_healthy)
        end = time.monotonic() + 1.5  # as old as a stream that failed never gets
        until("its stream stands", lambda: time.monotonic() > end)
        address = old.address
        old.leave()
        before.kill()
        new.move(address)
        subprocess.run([*one.inside, "ip", "neighbor", "flush", "all"], check=True)
        after = add("h2", new, "host", f"join: [{one.address}]\n").start()
        until("the grace period of the first has ended", lambda: control.members() in (["c1"], ["c1", "h2"]), 30)
        until("the second has repeated its join", after.is_healthy, 10)  # the backoff is at most 4 seconds


def test_a_voter_can_reuse_the_address_of_a_dead_voter():
    """Both lost their power, and DHCP gives the address of the one that stays away to the other."""
    with machines(3) as (cluster, stack, net, add):
        join = "join: [" + ", ".join(netns.address for netns in net.namespaces) + "]\n"
        one, two, three = [add(f"c{number}", netns, "control", join + "control: {bootstrap: true}\n").start()
                           for number, netns in enumerate(net.namespaces, 1)]
        until("all three vote", lambda: one.facts().get("control.voters") == "3", 30)
        two.kill()
        three.kill()
        address = net.namespaces[2].address
        net.namespaces[2].leave()
        net.namespaces[1].move(address)
        subprocess.run([*net.namespaces[0].inside, "ip", "neighbor", "flush", "all"], check=True)
        two.start()
        until("it is known there", lambda: address_of(one, "c2") == address, 30)


def move_all(nodes):
    """Machines lose their power, and DHCP gives them other addresses."""
    for node, _ in nodes:
        node.kill()
    for node, netns in nodes:
        netns.move(netns.address.replace("10.9.0.", "10.9.0.10"))
        node.start()


def has_all(control, members):
    """Are all members, each at its address?"""
    report = control.json("members", "--all")
    return report and {m["name"]: m["addr"].rsplit(":", 1)[0] for m in report["members"]} == members


def is_intact(control, members):
    """The same, and nobody was removed on the way."""
    return has_all(control, members) and not re.search("member_(failed|stopped)", control.cli("events").stdout)


def test_control_nodes_find_each_other_after_all_addresses_change():
    """No control node knows the new address of another one. All know a host, which stays where it is."""
    with machines(4) as (cluster, stack, net, add):
        *controls, home = net.namespaces
        first = add("c1", controls[0], "control", "control: {bootstrap: true}\n").start()
        until("it is ready", first.is_healthy)
        join = f"join: [{home.address}]\n"
        host = add("h1", home, "host", f"join: [{controls[0].address}]\n").start()
        until("the host is in", host.is_healthy)
        nodes = [first] + [add(f"c{number}", netns, "control", join).start()
                           for number, netns in enumerate(controls[1:], 2)]
        until("all three vote", lambda: first.facts().get("control.voters") == "3", 30)
        first.file.write_text(first.file.read_text() + join)
        move_all(list(zip(nodes, controls)))
        for node in *nodes, host:
            until(f"{node.name} is well", node.is_healthy, 30)
        # The last one may have been found gone before it asked again, and then joins anew.
        until("all are where they moved to",
              lambda: has_all(first, {node.name: netns.address for node, netns in zip((*nodes, host), net.namespaces)}))


def test_a_control_node_is_found_after_it_moves_back():
    """All are at other addresses for a while, and then one is where it was before. The others must not look for it
    where it was meanwhile."""
    with machines(3) as (cluster, stack, net, add):
        before = net.namespaces[2].address
        join = "join: [" + ", ".join(netns.address.replace("10.9.0.", "10.9.0.10") for netns in net.namespaces) + "]\n"
        first = add("c1", net.namespaces[0], "control", "control: {bootstrap: true}\n").start()
        until("it is ready", first.is_healthy)
        nodes = [first] + [add(f"c{number}", netns, "control", f"join: [{net.namespaces[0].address}]\n").start()
                           for number, netns in enumerate(net.namespaces[1:], 2)]
        until("all three vote", lambda: first.facts().get("control.voters") == "3", 30)
        for node in nodes:
            node.file.write_text(re.sub("(?m)^join:.*\n", "", node.file.read_text()) + join)
        move_all(list(zip(nodes, net.namespaces)))
        for node in nodes:
            until(f"{node.name} is well", node.is_healthy, 30)
        last = nodes[2]
        last.kill()
        net.namespaces[2].move(before)
        last.start()
        until("it is known there", lambda: address_of(first, "c3") == before, 30)
        until("it hears the leader", last.is_healthy)


def test_voters_of_a_named_log_find_each_other_after_a_move():
    """The control plane has a quorum with one of the two, so that nobody notes the new address of the other one."""
    with machines(3) as (cluster, stack, net, add):
        first = add("c1", net.namespaces[0], "control, names", "control: {bootstrap: true}\n").start()
        until("it is ready", first.is_healthy)
        second, third = [add(f"c{number}", netns, "control, names", f"join: [{net.namespaces[0].address}]\n").start()
                         for number, netns in enumerate(net.namespaces[1:], 2)]

        def voters():
            return first.cli("log members", "role.names").stdout.count("voter")
        until("all three vote", lambda: voters() == 3 and first.facts().get("control.voters") == "3", 30)
        assert first.cli("names register", "printer", "--owner", "alice").returncode == 0
        third.kill()
        third.file.write_text(third.file.read_text().replace("control, names", "control"))
        third.start()
        until("two keep the names", lambda: voters() == 2, 30)
        first.kill()
        second.kill()
        for node, netns in zip((first, second), net.namespaces):
            netns.move(netns.address.replace("10.9.0.", "10.9.0.10"))
            node.start()
            until(f"{node.name} is known there", lambda node=node, netns=netns: address_of(third, node.name) == netns.address, 30)
        until("the names answer", lambda: third.cli("names check", "printer").stdout == "alice\n", 20)


def test_a_restarted_host_finds_a_control_node_that_has_moved():
    """A host starts again while the only control node has another address than under join: there."""
    with machines(2) as (cluster, stack, net, add):
        one, other = net.namespaces
        control = add("c1", one, "control", "control: {bootstrap: true}\n").start()
        until("it is ready", control.is_healthy)
        host = add("h1", other, "host", f"join: [{one.address}]\n").start()
        until("the host is in", host.is_healthy)
        host.kill()
        move_all([(control, one)])
        host.start()
        until("the control node tells it where it is", host.is_healthy)
        assert is_intact(control, {"c1": one.address, "h1": other.address})


def test_nginx_and_lite_clients_follow_an_address_change():
    """Here nginx and a camera; the daemon does it in test_partition.py."""
    with machines(3) as (cluster, stack, net, add):
        one, camera, proxy = net.namespaces
        net.add("10.9.0.254/24")
        one.move(one.address)
        subprocess.run([*one.inside, "ip", "address", "add", "10.91.0.11/32", "dev", "lo"], check=True)  # anycast
        control = add("c1", one, "control, dns", "control: {bootstrap: true}\n"
                      f"dns: {{listen: [{one.address}, 10.9.0.53, 10.91.0.11], zones: [{{name: home.arpa}}]}}\n").start()
        until("it is ready", control.is_healthy)
        assert control.facts()["dns.listen.absent"].startswith("10.9.0.53:53: ")
        notes = control.json("doctor", "-c", control.file)["notes"]
        assert any("contains 10.9.0.53:53: not currently assigned" in note["what"] for note in notes), notes

        config = cluster.dir / "nginx.conf"
        config.write_text(f"""load_module {NGINX_MODULE}; user root; daemon off; events {{ }}
            pid {cluster.dir}/nginx.pid; error_log {cluster.dir}/px.log;
            hivemind {{ name px; key_file {cluster.key}; token_file {cluster.nginx_token}; join {one.address}; state {cluster.dir}/px;
                       socket {cluster.dir}/px.sock; }}""")
        if NGINX and NGINX_MODULE.exists():
            disk = namespaces.Disk(cluster.dir / "px", 16)
            stack.callback(disk.close)
            nginx = subprocess.Popen([*proxy.inside, *nginx_command("stderr", "-c", config)])
            stack.callback(nginx.wait)
            stack.callback(nginx.terminate)
            until("nginx is in", lambda: address_of(control, "px") == proxy.address)
            proxy.move("10.9.0.78")
            until("nginx is in again", lambda: address_of(control, "px") == "10.9.0.78")
            # Until the node is ready, it replaces files, and each replacement leaves a spare file for a full disk.
            until("nginx is ready", lambda: hivemind("status", "--socket", cluster.dir / "px.sock").returncode == 0)
            for spare in disk.path.glob("node/*.new"):
                spare.unlink()
            disk.fill()
            proxy.move("10.9.0.79")
            until("its node has stopped", lambda: "keeps the last routing table" in (cluster.dir / "px.log").read_text())
            disk.free()
            until("the next node is in", lambda: address_of(control, "px") == "10.9.0.79", 40)

        def served():
            with contextlib.suppress(OSError):
                return dns_query(one.address, "video.home.arpa", port=53)
            return None
        assert control.cli("allow", "--all", "lite").returncode == 0
        with Lite(cluster, "cam", "--join", one.address, "--service", "video:80", interval="600",
                  prefix=camera.inside):
            until("the camera is served", lambda: served() == {camera.address})
            camera.move("10.9.0.77")
            until("it is served elsewhere, long before its next keepalive",
                  lambda: served() == {"10.9.0.77"})
