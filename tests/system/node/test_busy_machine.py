"""Tests that the work on a node's event loop does not grow with the sockets and interfaces of its machine. The tests
measure CPU time, which does not depend on the load of the test machine."""

import contextlib
import ctypes
import pathlib
import resource
import socket
import subprocess
import time

import pytest

from cluster import BUILD, Cluster, until
from requirements import require

pytestmark = pytest.mark.needs("networks")

ADDRESS = "10.9.0.1"
CLONE_NEWNET = 0x40000000
LOOP_SHARE_MAX = 0.05  # of one core; leaves room for sanitizers


def run_ip(*commands):
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def enter_new_network():
    """Moves this process to a new network namespace with the interfaces eth0 and eth1."""
    require("networks")
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0
    run_ip("link set lo up", "link add eth0 up type veth peer name eth1", "link set eth1 up", f"address add {ADDRESS}/24 dev eth0")


def start_node(cluster, roles, text):
    node = cluster.add("one", 9610, f"control, {roles}", "control: {bootstrap: true}\n" + text, host=ADDRESS).start()
    until("the node is healthy", node.is_healthy)
    return node


def assert_idle_loop(node):
    """Measures the CPU time of the node's main thread for two seconds."""
    statistics = pathlib.Path(f"/proc/{node.process.pid}/schedstat")
    start, start_ns = time.monotonic(), int(statistics.read_text().split()[0])
    until("the measurement period ends", lambda: time.monotonic() >= start + 2)
    share = (int(statistics.read_text().split()[0]) - start_ns) / 1e9 / (time.monotonic() - start)
    assert share < LOOP_SHARE_MAX, f"the event loop uses {share:.1%} of a core"


def has_instance(node, service, **fields):
    return any(fields.items() <= instance.items() for instance in node.json("services", service) or [])


def accepts_connections(address, port):
    with socket.socket() as client:
        return client.connect_ex((address, port)) == 0


def test_a_closed_port_is_detected_among_many_udp_sockets():
    enter_new_network()
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        node = start_node(cluster, "host", "services: [{name: stopped, port: 9001}]\n")
        for _ in range(min(5000, limit - 100)):
            stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)).connect((ADDRESS, 9))
        assert_idle_loop(node)


def test_udp_service_ignores_tcp_listener():
    """The UDP socket is bound to an interface, so only a scan finds the socket."""
    enter_new_network()
    with Cluster() as cluster, socket.create_server(("", 5140)), socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
        udp.bind(("", 5140))
        node = start_node(cluster, "host", "services: [{name: logs, port: 5140, udp: true}, {name: any, port: 5140}]\n")
        until("the UDP service passes", lambda: has_instance(node, "logs", health="passing"))
        udp.close()
        until("the UDP service is removed", lambda: has_instance(node, "logs", served=False))
        assert has_instance(node, "any", served=True)


def test_the_dns_server_listens_on_many_addresses():
    enter_new_network()
    with Cluster() as cluster:
        node = start_node(cluster, "dns", "dns: {threads: 1, zones: [{name: corp.internal}]}\n")
        run_ip(*(f"address add 10.10.{i}.1/24 dev eth1" for i in range(150)))
        until("the server listens on the new addresses", lambda: accepts_connections("10.10.149.1", 53))
        until("the node is healthy", node.is_healthy)
        assert_idle_loop(node)


def test_dns_server_reports_its_address_limit():
    enter_new_network()
    run_ip(*(f"address add 10.10.{i // 200}.{i % 200 + 1}/32 dev eth1" for i in range(300)))
    with Cluster() as cluster:
        node = start_node(cluster, "dns", "dns: {threads: 1, zones: [{name: corp.internal}]}\n")
        assert accepts_connections(ADDRESS, 53)
        assert node.log.read_text().count("dns address limit reached") == 1
        assert "the first 256 addresses" in node.cli("doctor", "-c", node.file).stdout
        run_ip("address flush dev eth1")
        until("the limit is no longer reported", lambda: "dns.listen.limit" not in node.facts())


def test_default_gateways_are_found_among_many_routes():
    """The unit test needs a network namespace, so it skips itself in the unit suite, which runs without that privilege."""
    done = subprocess.run([BUILD / "tests/unit/test_default_gateways"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done
    if "SKIPPED" in done.stdout:
        pytest.skip("needs IPv6")


@pytest.mark.needs("mounts")
def test_an_unresponsive_dns_server_does_not_block_a_lite_client():
    enter_new_network()
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        dns_server, member = (stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(2))
        member.bind((ADDRESS, 9610))
        member.settimeout(20)
        configuration = cluster.dir / "resolv.conf"
        configuration.write_text(f"nameserver {ADDRESS}\n")
        lite = stack.enter_context(subprocess.Popen(
            ["unshare", "-m", "sh", "-c", f'mount --bind {configuration} /etc/resolv.conf && exec "$@"', "sh",
             "env", "RES_OPTIONS=timeout:30", BUILD / "bin" / "hivemind-lite", "--name", "camera", "--service", "video:80",
             "--interval", "1", "--key", cluster.key, "--private-key", cluster.dir / "camera.key",
             "--join", ADDRESS, "--join", "member.invalid"]))
        stack.callback(lite.kill)
        member.recv(2048)  # the first lookup has failed immediately, because port 53 was closed
        dns_server.bind((ADDRESS, 53))
        dns_server.settimeout(20)
        dns_server.recv(512)
        lite.terminate()
        lite.wait(20)
