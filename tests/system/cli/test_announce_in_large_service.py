"""A deployment runs `announce`, `drain` or `withdraw` on every host of a service, so these commands must not download the whole service."""

import concurrent.futures
import select
import socket

import pytest

from cluster import DEADLINE_S, Cluster, free_ports, hivemind, until

pytestmark = pytest.mark.plain

HOSTS, PORTS = 4, range(8000, 8256)


def relay_one_connection(listener, path):
    """Returns the number of bytes that the node has sent."""
    received = 0
    with listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as node:
        node.connect(str(path))
        while readable := select.select([client, node], [], [], DEADLINE_S)[0]:
            data = readable[0].recv(1 << 16)
            if not data:
                return received
            if readable[0] is node:
                received += len(data)
                client.sendall(data)
            else:
                node.sendall(data)
    raise TimeoutError


def run_and_count_bytes(node, command, *arguments):
    """Returns the finished command, and the size of the node's responses."""
    path = node.dir / f"{command}.sock"
    with socket.create_server(str(path), family=socket.AF_UNIX) as listener, concurrent.futures.ThreadPoolExecutor(1) as pool:
        listener.settimeout(DEADLINE_S)
        size = pool.submit(relay_one_connection, listener, node.socket)
        done = hivemind(command, "--socket", path, *arguments)
        assert done.returncode == 0, done
        return done, size.result()


def test_changes_are_reviewed_without_listing_the_whole_service():
    control_port, *host_ports = free_ports(1 + HOSTS)
    services = "".join(f"- {{name: web, port: {port}, vhosts: [ours.test], check: {{none: true}}}}\n" for port in PORTS)
    with Cluster() as cluster:
        node = cluster.add("node", control_port, "control, host", "control: {bootstrap: true}\n").start()
        until("the control node is ready", node.is_healthy)
        for number, port in enumerate(host_ports):
            cluster.add(f"h{number}", port, "host", f"join: ['127.0.0.1:{control_port}']\nservices:\n{services}").start()
        until("the catalog has all instances", lambda: len(node.poll_json("services") or []) == HOSTS * len(PORTS))

        _, listing_size = run_and_count_bytes(node, "services", "web")
        done, size = run_and_count_bytes(node, "announce", "web", *free_ports(1), "--vhost", "theirs.test", "--check", "none")
        assert "web on h0 has a different virtual host, ours.test" in done.stderr
        assert size < listing_size / 2

        # The first host has a twin of this instance, so the review ends with the first page.
        (port,) = free_ports(1)
        assert node.cli("withdraw", "web").returncode == 0
        for host, own_port in (cluster.nodes["h0"], PORTS.stop), (node, port):
            assert host.cli("announce", "web", own_port, "--vhost", "ours.test", "--check", "none").returncode == 0
        done, size = run_and_count_bytes(node, "drain", "web")
        assert size < listing_size / 2 and "ours.test" not in done.stderr, (size, listing_size, done)

        # The only instance of a site has no twin, so its loss is still reported.
        assert node.cli("withdraw", "web").returncode == 0
        assert node.cli("announce", "web", port, "--vhost", "only.test", "--check", "none").returncode == 0
        assert "only.test" in node.cli("withdraw", "web").stderr
