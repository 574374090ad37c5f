"""Tests role vip: virtual IP addresses fail over to a healthy host. Each node has its own network namespace. An
observer continuously sends ARP requests, to which every machine that holds the address responds."""

import concurrent.futures
import contextlib
import json
import pathlib
import re
import signal
import socket
import subprocess
import sys
import time

import pytest

import metrics_table
from cluster import DEADLINE_S, HIVEMIND, Cluster, until
from plugin_builds import build_forger
from propagation import wait_until_applied
from speed_goals import report_speed
from vip_cluster import PORT, VIP, Observer, addresses, begin, holder, listed, serve

pytestmark = [pytest.mark.slow, pytest.mark.namespaces("net")]


CLAIM_ON_ANOTHER_INTERFACE = f"""import socket
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
wire.bind(("other1", 0x0806))
own, vip = bytes.fromhex("020000000067"), socket.inet_aton("{VIP}")
wire.send(b"\\xff" * 6 + own + bytes.fromhex("08060001080006040001") + own + vip + bytes(6) + vip)
"""


CLIENT = """import socket
with socket.create_connection(("10.6.0.100", 80)) as client:
    print("connected", flush=True)
    client.recv(1)
"""


def remove(node, address):
    done = node.cli("vip remove", address)
    assert done.returncode == 0, done


@pytest.mark.timed
def test_the_vip_moves_when_its_holder_fails():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net, control, hosts = begin(cluster, stack)
        observer = Observer(net.bridge)
        stack.callback(observer.close)

        for node in hosts:  # the first by hash may not be the one that has the network
            subprocess.run([*node.inside, "ip", "address", "add", f"10.7.{node.number}.1/24", "dev", "eth0"], check=True)
            done = control.cli("vip add", f"10.7.{node.number}.9", "--service", "web")
            assert f"is on {node.name} " in done.stdout, done
            remove(control, f"10.7.{node.number}.9")
        assert control.cli("vip add", VIP, "--service", "web").returncode == 0
        first = holder(control, hosts)
        wait_until_applied(control, *hosts)
        for address in [f"10.9.0.10{i}" for i in range(1, 6)]:
            assert f"is on {first.name} " not in control.cli("vip add", address, "--service", "web").stdout, "it has one"
            remove(control, address)
        remove(control, VIP)

        # A second network: the cable of the holder's card there is pulled. A program beside it uses the VIP.
        for node in hosts:
            subprocess.run([*node.inside, "ip", "link", "add", "lan", "up", "type", "veth", "peer", "name", "cable"], check=True)
            subprocess.run([*node.inside, "ip", "link", "set", "cable", "up"], check=True)
            subprocess.run([*node.inside, "ip", "address", "add", f"10.6.0.{node.number}/24", "dev", "lan"], check=True)
        assert control.cli("vip add", "10.6.0.100", "--service", "web").returncode == 0
        wait_until_applied(control, *hosts)
        old = next(node for node in hosts if node.name == listed(control)["10.6.0.100"])
        client = subprocess.Popen([*old.inside, sys.executable, "-c", CLIENT], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        stack.callback(client.kill)
        assert client.stdout.readline() == b"connected\n"
        subprocess.run([*old.inside, "ip", "link", "set", "cable", "down"], check=True)
        until("another host has it", lambda: listed(control)["10.6.0.100"] not in ("-", old.name))
        assert client.wait(DEADLINE_S) is not None
        done = control.cli("vip move", "10.6.0.100", old.name)
        assert "link to that network is down" in done.stderr, done
        remove(control, "10.6.0.100")

        first.stop()
        start = time.monotonic()
        done = control.cli("vip add", VIP, "--service", "web")
        assert done.returncode == 0, done
        report_speed("vip add beside a stopped host", time.monotonic() - start, 2)
        remove(control, VIP)
        first.start()
        until("it is back", first.is_healthy)

        assert control.cli("vip add", VIP, "--service", "web").returncode == 0
        for _ in range(10):
            with concurrent.futures.ThreadPoolExecutor() as pool:  # both write the record
                pool.map(lambda node, host: node.cli("vip move", VIP, host.name), [control, hosts[0]], hosts[1:])
        for host in hosts:
            done = control.cli("vip move", VIP, host.name)
            assert done.returncode == 0, done
        remove(control, VIP)

        done = control.cli("vip add", f"{VIP}/24", "--service", "web")
        assert re.fullmatch(rf"{VIP} is on w\d \(eth0\), \d+ ms\n", done.stdout), done
        wait_until_applied(control, *hosts)
        first = holder(hosts[0], hosts)
        assert done.stdout.split()[3] == first.name
        until("the holder has it", lambda: observer.holders() == {first.mac})

        def falls_to_another(what, old, goal_s):
            """What happened just now took the address to another host; returns that one."""
            start = time.monotonic()
            what()
            other = [host for host in hosts if host is not old]
            until("another host has it", lambda: {host.mac for host in other} & observer.holders())
            new = until("the record says so", lambda: next(
                (h for h in other if {h.mac} <= observer.holders() and holder(h, hosts) is h), None))
            until("only one has it", lambda: observer.holders() == {new.mac})
            silence, both = observer.since(start)
            report_speed(f"vip: silence after {what.__name__}", silence, goal_s)
            assert silence < goal_s and both < 4, (silence, both)
            until("the neighbors were told", lambda: new.mac in subprocess.run(
                ["ip", "neighbor", "show", VIP], capture_output=True, text=True, check=True).stdout)
            return new

        with socket.socket() as client:
            client.connect_ex((VIP, 81))  # now this machine knows where the address is
        def move():
            other = next(host.name for host in hosts if host is not first)
            assert re.fullmatch(rf"{VIP} is on {other} .*\n", control.cli("vip move", VIP, other).stdout)
        first = falls_to_another(move, first, 0.3)

        def drain():
            assert first.cli("drain").returncode == 0
        drained = first
        first = falls_to_another(drain, first, 0.3)
        assert drained.cli("undrain").returncode == 0

        def fail():
            first.web.kill()
        first = falls_to_another(fail, first, 0.3)

        second = falls_to_another(first.kill, first, 1)
        first.start()
        until("it is back", first.is_healthy)

        def stop():
            second.signal(signal.SIGSTOP)
        third = falls_to_another(stop, second, 3)
        start = time.monotonic()
        second.signal(signal.SIGCONT)
        until("it is a member again", lambda: len(control.members()) == 4 and second.is_healthy())
        assert observer.holders() == {third.mac}, "who returns takes nothing back"

        subprocess.run([*third.inside, "ip", "address", "delete", f"{VIP}/32", "dev", "eth0"], check=True)
        until("it comes back", lambda: VIP in addresses(third))

        start = time.monotonic()
        third.stop()
        assert re.search(r"/32 .*\n.*valid_lft (2\d|30)sec", addresses(third)), "it lives for restart_grace"
        third.start()
        until("it has started again", third.is_healthy)
        until("it renews the address", lambda: "valid_lft 3sec" in addresses(third))
        silence, _ = observer.since(start)
        assert silence < 0.3 and {mac for when, mac in observer.answers if when > start} == {third.mac}, silence

        def leave():
            assert third.cli("leave").returncode == 0
        falls_to_another(leave, third, 1)


def test_a_partitioned_holder_keeps_the_vip_until_another_claims_it():
    """Without a control node the holder keeps the address, until another machine claims it."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net, control, hosts = begin(cluster, stack, roles="dns, host, http, vip", more=
                                    "restart_grace: 4s\ndns: {listen: ['127.0.0.1:5353'], zones: [{name: example}]}\n")
        observer = Observer(net.bridge)
        stack.callback(observer.close)
        # The control plane ends just when a machine that had the address before still claims it. The holder tolerates
        # that only for the lifetime of the address, so the claim must not wait for this thread.
        observer.contests = True
        assert control.cli("vip add", VIP, "--service", "web").returncode == 0
        first = holder(hosts[0], hosts)
        until("the previous holder has claimed it", lambda: not observer.contests)
        control.kill()
        start = time.monotonic()
        until("it still tells the neighbors", lambda: any(when > start + 4 and mac == first.mac for when, mac in observer.claims))
        assert not first.logged("vip is claimed by another machine")
        control.start()
        until("all are in", lambda: len(control.members()) == 4 and first.is_healthy())

        others = [(first.number, i) for i in range(4) if i != first.number]
        start = time.monotonic()
        net.cut([*others, *((b, a) for a, b in others)])
        until("another has it alone", lambda: observer.holders() and first.mac not in observer.holders())
        silence, both = observer.since(start)
        print(f"cut off: silent for {silence:.2f} s, two have it for {both:.2f} s")
        assert silence < 1 and both < 4, (silence, both)
        net.heal()
        until("all are in", lambda: len(control.members()) == 4 and first.is_healthy())
        wait_until_applied(control, *hosts)
        second = holder(hosts[0], hosts)
        assert second is not first

        # A host that was cut off takes nothing when it is back, although it heard nobody who had the address.
        third = next(host for host in hosts if host not in (first, second))
        others = [(third.number, i) for i in range(4) if i != third.number]
        net.cut([*others, *((b, a) for a, b in others)])
        start = time.monotonic()
        until("it has asked for the address", lambda: time.monotonic() > start + 1.2)
        net.heal()
        until("all are in", lambda: len(control.members()) == 4 and third.is_healthy())
        assert holder(control, hosts) is second and observer.holders() == {second.mac}

        # A host returns that had the address, and finds no control node: its copy of the state names itself.
        before = second
        before.kill()
        second = until("another has it", lambda: next((h for h in hosts if h is not before and holder(h, hosts) is h), None))
        until("it has it alone", lambda: observer.holders() == {second.mac})
        control.kill()
        before.start()
        start = time.monotonic()
        until("it answers", lambda: before.cli("vip list").stdout + before.cli("vip list").stderr)
        until("the address has outlived its lifetime, and its holder still tells the neighbors", lambda: any(
            when > start + 4 and mac == second.mac for when, mac in observer.claims))
        assert {mac for when, mac in observer.answers if when > start} == {second.mac}, "nobody else claims it"
        observer.claim()
        until("it is given up", lambda: not observer.holders())
        control.start()
        until("the record counts again", lambda: observer.holders() == {second.mac})

        # The machine is shut down, and its web server needs long to end; then one where it has ended before the node.
        for is_slow in True, False:
            third = second
            if is_slow:
                (cluster.dir / "machine-ends").touch()  # as the unit does
                third.cli("drain --timeout 2s")
            else:
                third.web.kill()
            start = time.monotonic()
            third.stop()
            until("another has it alone", lambda: observer.holders() and third.mac not in observer.holders())
            silence, _ = observer.since(start)
            print(f"shut down: silent for {silence:.2f} s")
            assert silence < 2, silence
            (cluster.dir / "machine-ends").unlink(missing_ok=True)
            serve(third, cluster, stack)
            third.start()
            until("all are in", lambda: len(control.members()) == 4 and third.is_healthy())
            second = holder(control, hosts)

        # A host that was restarted without the role has the address for restart_grace: no host holds the VIP beside that one.
        second.file.write_text(second.text.replace("http, vip", "http"))
        start = time.monotonic()
        second.stop()
        second.start()
        until("another has it alone", lambda: observer.holders() and second.mac not in observer.holders())
        silence, both = observer.since(start)
        print(f"restarted without the role: silent for {silence:.2f} s, two have it for {both:.2f} s")
        assert silence < 2 and both < 0.5, (silence, both)


def test_vip_commands_validate_and_apply_requests():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net, control, hosts = begin(cluster, stack, 2, unprivileged=["w2"])
        one, unprivileged = hosts
        observer = Observer(net.bridge)
        stack.callback(observer.close)

        def refused(words, message, code=1):
            done = one.cli(f"vip {words}")
            assert done.returncode == code and re.search(message, done.stderr), done
        other, = re.findall("link/ether (\\S+)", addresses(control))
        for netns in net.namespaces:
            subprocess.run([*netns.inside, "ip", "address", "add", f"fd09::{netns.address.rpartition('.')[2]}/64", "dev",
                            "eth0", "nodad"], check=True)
        refused("add 10.9.0 --service web", "not a valid host address", 2)
        refused("add 10.9.0.100", "--service NAME or --sites", 2)
        refused("add 10.9.0.100 --service web --zone example", "--service NAME or --sites", 2)
        refused("add 10.9.0.100 --sites", "no host can hold the VIP: .* service nginx-sites")
        refused("add 10.9.0.100 --service db", "no host can hold the VIP: .* service db")
        refused("add 10.8.0.100 --service web", "outside the networks of node w\\d")
        refused("add 10.9.0.2 --service web", "regular address of node w1")
        refused("add 10.9.0.0 --service web", "first or last address of its network \\(/24\\)", 2)
        refused("add 10.9.0.255/24 --service web", "first or last address", 2)
        refused("add fd09:: --service web", "first or last address of its network \\(/64\\)", 2)
        refused("add 10.9.0.100/16 --service web", "use 10.9.0.100/24", 2)
        refused("add fd09::100/24 --service web", "use fd09::100/64", 2)
        refused("add 10.9.0.254 --service web", "in use by the machine with the MAC address")
        refused("add fd09::1 --service web", f"in use by .* {other}")
        refused("remove 10.9.0.100", "is not a VIP", 3)
        assert one.json("vip list") == []

        # All sites lead to a VIP only if that works, seen from another machine.
        assert one.cli("announce", "nginx-sites", "80").returncode == 0
        done = subprocess.run([*one.inside, HIVEMIND, "vip", "add", VIP, "--sites", "--socket", one.socket],
                              capture_output=True, text=True, check=False)
        assert f"{VIP} was not added: only this machine" in done.stderr, done
        subprocess.run(["ip", "route", "add", "unreachable", VIP], check=True)  # for the command
        refused(f"add {VIP} --sites", "`vip: {command: ..}` to route", 4)
        subprocess.run(["ip", "route", "delete", "unreachable", VIP], check=True)
        refused(f"add {VIP} --sites --zone nowhere", "zone nowhere does not exist", 3)
        refused(f"add {VIP} --sites", "the dns or the control role.*role add vip")
        assert one.json("vip list") == []
        assert one.cli("withdraw", "nginx-sites").returncode == 0

        observer.lets_go = True  # as the holder of a VIP that another node has just removed
        assert one.json("vip add", f"{VIP}/24", "--service", "web") == {"address": VIP, "host": "w1", "interface": "eth0"}
        assert not observer.lets_go
        assert one.cli("vip add", "fd09::100", "--service", "web").returncode == 0
        assert f"{VIP}/32" in addresses(one) and "fd09::100/128" in addresses(one)
        both = [{"address": address, "service": "web", "host": "w1"} for address in (VIP, "fd09::100")]
        wait_until_applied(control, *hosts)
        assert sorted(control.json("vip list"), key=str) == both
        result = subprocess.run([*one.inside, "curl", "-s", "http://127.0.0.1:8610/vip"], capture_output=True, check=True)
        assert sorted(json.loads(result.stdout), key=str) == both
        refused(f"add {VIP} --service web", "already a VIP of service web, held by w1")
        refused(f"move {VIP} w2", "w2 lacks the permission")
        refused(f"move {VIP} c1", "offline or lacks the vip role")
        assert unprivileged.cli("drain").returncode == 0
        wait_until_applied(control, *hosts)
        refused(f"move {VIP} w2", "that host has no healthy instance of service web")
        assert unprivileged.cli("undrain").returncode == 0
        assert "deprecated" in re.search("fd09::100/128.*", addresses(one)).group(), "for nobody's new connections"
        assert "hivemind_vip_held 2" in one.cli("metrics").stdout
        metrics_table.check(one.cli("metrics").stdout)
        left = [*net.namespaces[unprivileged.number].inside, "ip", "address", "add", f"{VIP}/24", "dev", "eth0"]  # as of keepalived
        subprocess.run(left, check=True)
        found = unprivileged.cli("doctor", "-c", unprivileged.file).stdout
        assert "lacks CAP_NET_ADMIN or CAP_NET_RAW" in found, found
        assert f"{VIP}: the VIP is held by w1, but" in found, found
        subprocess.run(["del" if word == "add" else word for word in left], check=True)

        subprocess.run([*one.inside, "ip", "link", "add", "other0", "up", "type", "veth", "peer", "name", "other1"], check=True)
        subprocess.run([*one.inside, "ip", "link", "set", "other1", "address", "02:00:00:00:00:69", "up"], check=True)
        subprocess.run(["ip", "address", "add", "fd09::254/64", "dev", net.bridge, "nodad"], check=True)

        def claims_count():  # not in the first seconds, when the holder before this one may still claim it
            subprocess.run([*one.inside, sys.executable, "-c", CLAIM_ON_ANOTHER_INTERFACE], check=True)
            for hops, mac in (254, b"\x66"), (255, b"\x69"), (255, b"\x68"):
                observer.claim_ipv6("fd09::100", "fd09::2", hops, b"\2\0\0\0\0" + mac)
            return one.logged("addr=fd09::100 mac=02:00:00:00:00:68")
        until("the neighbor's claim counts", claims_count)
        start = time.monotonic()
        # While the host settles an earlier claim, as by the address that w2 had, it notes no other one.
        until("the claim is noted", lambda: observer.claim() or one.logged(f"another machine\" module=vip addr={VIP} mac={observer.mac}"))
        until("it is defended", lambda: any(when > start and mac == one.mac for when, mac in observer.claims))
        assert f"the machine that has the MAC address {observer.mac}" in one.facts()[f"failing vip {VIP}"], one.facts()
        assert not one.logged("mac=02:00:00:00:00:66"), "a router has passed it on"
        assert not one.logged("mac=02:00:00:00:00:67"), "it is from another network"
        assert not one.logged("mac=02:00:00:00:00:69"), "it is from another card of this machine"

        # Of networks that overlap the smallest has the VIP, as for routes.
        for address, card in ("10.7.0.1/16", "eth0"), ("10.7.7.1/24", "other0"):
            subprocess.run([*one.inside, "ip", "address", "add", address, "dev", card], check=True)
        assert one.json("vip add", "10.7.7.100", "--service", "web")["interface"] == "other0"
        # The machine's address goes to another interface, as to a bridge that its card was put into.
        for verb, card in ("delete", "other0"), ("add", "other1"):
            subprocess.run([*one.inside, "ip", "address", verb, "10.7.7.1/24", "dev", card], check=True)
        until("the VIP follows", lambda: one.logged("addr=10.7.7.100 service=web interface=other1"), 15)
        remove(one, "10.7.7.100")

        subprocess.run([*one.inside, "ip", "link", "set", "eth0", "address", "02:00:00:00:00:77"], check=True)
        until("the neighbors learn it", lambda: any(mac == "02:00:00:00:00:77" for _, mac in observer.claims))

        one.stop()
        able, one.inside = one.inside, [*one.inside, "setpriv", "--bounding-set=-net_raw"]
        one.start()
        until("it leaves the address to others", lambda: set(listed(control).values()) == {"-"})
        one.stop()
        one.inside = able
        one.start()
        until("it takes it again", lambda: set(listed(control).values()) == {"w1"})
        done = one.cli("vip remove", VIP)
        assert done.stdout.startswith(f"removed VIP {VIP}, "), done
        until("it is gone", lambda: VIP not in addresses(one) and "fd09::100/128" in addresses(one))

        # A command that comes right after another one may be there before what that one has changed.
        def remove_early():
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                early = pool.submit(one.cli, f"vip remove {VIP}")
                control.cli(f"vip add {VIP} --service web")
            return early.result().returncode == 0 or control.cli(f"vip remove {VIP}").returncode < 0
        until("a removal waits for its VIP", remove_early)

        # VIPs are removed while their holder restarts.
        assert one.cli("vip add", VIP, "--service", "web").returncode == 0
        one.stop()
        for address in VIP, "fd09::100":
            remove(control, address)
            assert address in addresses(one), "it lives for restart_grace"
        one.start()
        until("they are gone", lambda: f"{VIP}/32" not in addresses(one) and "fd09::100/" not in addresses(one), 10)
        assert "10.9.0.2/24" in addresses(one)

        # In a cloud: the provider is busy at first.
        command = cluster.dir / "move-ip"
        command.write_text(f"#!/bin/sh\necho $VIP_ADDRESS $VIP_INTERFACE >>{command}.log\n[ $(wc -l <{command}.log) != 1 ]\n")
        command.chmod(0o755)
        result = cluster.dir / "move-ip.log"
        result.touch()
        one.file.write_text(f"{one.text}vip: {{command: {command}}}\n")
        one.stop()
        one.start()
        until("it is back", one.is_healthy)
        assert "failing role vip" not in one.facts()
        command.chmod(0o644)
        assert "cannot run" in one.facts()["failing role vip"], "not only when the VIP comes"
        command.chmod(0o755)
        assert one.cli("vip add", "203.0.113.7", "--service", "web").returncode == 0
        until("it was repeated", lambda: result.read_text() == 2 * "203.0.113.7 eth0\n")


def begin_in_a_cloud(cluster, stack):
    """Returns the control node, the holder of a VIP, the file `phase`, and one to which the provider's command appends that and its VIP."""
    command, phase, output = (cluster.dir / name for name in ("move-ip", "phase", "told"))
    command.write_text(f"#!/bin/sh\necho $(cat {phase}) $VIP_ADDRESS >>{output}\n")
    command.chmod(0o755)
    output.touch()
    phase.write_text("added")
    _, control, (host,) = begin(cluster, stack, 1, more=f"vip: {{command: {command}}}\n")
    until("it is added", lambda: control.cli("vip add", VIP, "--service", "web").returncode == 0)
    until("the provider is told", output.read_text)
    return control, host, phase, output


def test_a_restarted_holder_calls_no_provider_until_it_has_records():
    """Another host may have the VIP by now, and this one may be revoked."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        control, host, phase, output = begin_in_a_cloud(cluster, stack)
        control.kill()
        host.stop()
        phase.write_text("alone")
        host.start()
        until("the address stays without a quorum", lambda: "valid_lft 3sec" in addresses(host))
        phase.write_text("confirmed")
        control.start()
        until("the provider is told again", lambda: output.read_text().count(VIP) > 1)
        assert "alone" not in output.read_text()


def test_a_holder_that_has_paused_does_not_call_the_provider():
    """Runs for pauses came later and later, so also when the machine was cut off, and another one had the VIP."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        control, host, _, output = begin_in_a_cloud(cluster, stack)
        until("the address has been renewed", lambda: "valid_lft 3sec" in addresses(host))
        host.signal(signal.SIGSTOP)
        until("two renewals are missed", lambda: re.search("valid_lft [01]sec", addresses(host)) or VIP not in addresses(host))
        host.signal(signal.SIGCONT)
        until("it is renewed again", lambda: "valid_lft 3sec" in addresses(host))
        until("another one is added", lambda: control.cli("vip add", "10.9.0.101", "--service", "web").returncode == 0)
        until("the provider is told of that one", lambda: "10.9.0.101" in output.read_text())
        assert output.read_text().count(VIP) == 1


def test_a_control_node_reports_the_loss_of_the_last_vip_host():
    """The last host with the role loses it: no role vip is there to tell, so a control node does."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, control, (host,) = begin(cluster, stack, 1)
        assert control.cli("vip add", f"{VIP}/24", "--service", "web").returncode == 0
        assert not [key for key in control.facts() if key.startswith("failing ")]
        assert "VIP" not in control.cli("doctor", "-c", control.file).stdout
        control.kill()
        host.stop()
        host.start()
        until("the address stays without a quorum", lambda: "valid_lft 3sec" in addresses(host))
        control.start()
        until("all are in", lambda: len(control.members()) == 2 and host.is_healthy())
        output = lambda: control.facts().get(f"failing vip {VIP}", "")
        for name, what in ("shop", "no machine announces the VIP's service web"), ("web", ""):  # the service gets another name
            host.file.write_text(host.text.replace("name: web", f"name: {name}"))
            host.process.send_signal(signal.SIGHUP)
            until("it is told", lambda what=what: what in output() and bool(what) == bool(output()))
        host.web.kill()
        host.web.wait()
        found = control.cli("doctor", "-c", control.file).stdout
        assert f"VIP {VIP} does not accept connections on port 80, where w1" in found, found
        host.stop()
        host.file.write_text(host.text.replace("http, vip", "http"))
        host.start()
        until("it is told", lambda: "no host of service web has the vip role" in output())
        found = control.cli("doctor", "-c", control.file).stdout
        assert f"vip {VIP}: no host holds the VIP" in found and "hivemind role add vip" in found, found


def test_a_long_interface_name_works():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, control, (host,) = begin(cluster, stack, 1)

        def ip(*words):
            return subprocess.run([*host.inside, "ip", *words], capture_output=True, text=True, check=True).stdout
        ip("link", "add", "enx00e04c680001", "up", "type", "veth", "peer", "name", "other")
        ip("link", "set", "other", "up")
        ip("address", "add", "10.8.0.2/24", "dev", "enx00e04c680001")
        until("it is added", lambda: host.cli("vip add", "10.8.0.100", "--service", "web").returncode == 0)
        assert "10.8.0.100" in ip("address") and host.cli("vip remove", "10.8.0.100").returncode == 0
        assert "10.8.0.100" not in ip("address"), "it does not stay until its lifetime ends"
        assert "of a control node" in host.cli("vip add", "10.9.0.1", "--service", "web").stderr


MANY_CONNECTIONS = f"""import resource, socket, sys
limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
servers = [socket.create_server(("{VIP}", 0), backlog=128) for _ in range(min(150, limit // 110))]
clients = [socket.create_connection(server.getsockname()) for server in servers for _ in range(100)]
print("connected", flush=True)
sys.stdin.read()
"""


@pytest.mark.timed
def test_many_connections_are_closed_off_the_event_loop():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, _, (host,) = begin(cluster, stack, 1)

        def loop_cpu_s():
            return int(pathlib.Path(f"/proc/{host.process.pid}/schedstat").read_text().split()[0]) / 1e9
        until("the VIP is added", lambda: host.cli("vip add", VIP, "--service", "web").returncode == 0)
        for _ in range(2):
            clients = stack.enter_context(subprocess.Popen([*host.inside, sys.executable, "-c", MANY_CONNECTIONS],
                                                           stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            assert clients.stdout.readline()
        start_s = loop_cpu_s()
        remove(host, VIP)
        report_speed("vip remove: CPU time of the event loop with many connections", loop_cpu_s() - start_s, 0.2)
        until("the connections are closed", lambda: not subprocess.check_output([*host.inside, "ss", "-Htn", "src", VIP]))


def test_forged_records_do_not_affect_other_addresses():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net, control, (host,) = begin(cluster, stack, 1)
        assert control.cli("vip add", VIP, "--service", "web").returncode == 0
        for own in "10.9.0.77/32", "2001:db8::7/128":
            subprocess.run([*host.inside, "ip", "address", "add", own, "dev", "eth0"], check=True)
        build_forger(cluster)
        cluster.add("evil", PORT, "vip, forger", f"join: [{net.namespaces[0].address}]\nmodules: [{cluster.dir}/forger.so]\n",
                    host="10.9.0.254").start()
        until("the last one is taken", lambda: "10.9.0.101/32" in addresses(host))
        has = addresses(host)
        assert "10.9.0.1/" not in has and f"{VIP}/32" in has and listed(host)[VIP] == "w1", has
        assert re.search(r"10.9.0.77/32.*\n *valid_lft forever", has) and "2001:db8::7/128" in has, has


def test_name_server_is_not_at_a_vip():
    """The next holder may have no DNS server."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, control, (host,) = begin(cluster, stack, 1, more="dns: {zones: [{name: corp.internal}]}\n", roles="dns, host, vip")
        assert control.cli("vip add", VIP, "--service", "web").returncode == 0
        subprocess.run([*host.inside, "ip", "address", "add", "10.9.0.77/24", "dev", "eth0"], check=True)
        answer = lambda: host.cli("dns query", "w1.ns.host.corp.internal").stdout
        until("a later address is named", lambda: "10.9.0.77" in answer())
        assert VIP not in answer(), answer()


def test_events_name_the_holder():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        _, control, _ = begin(cluster, stack, 1)
        assert control.cli("vip add", VIP, "--service", "web").returncode == 0
        until("the event is listed", lambda: f"{VIP} of service web is held by w1" in control.cli("events").stdout)
