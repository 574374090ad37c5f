"""`announce` fails if it takes the port that another service has lost, and one service is public and the other is restricted."""

import contextlib
import signal
import socket

import pytest

from cluster import Cluster, free_ports, until
from site_file import force, site

ERROR = "has changed hands: shop is still registered there"


class Machine(contextlib.ExitStack):
    """One node with a public and a restricted site. The test's sockets on `port` stand for applications."""

    def __init__(self, services=""):
        super().__init__()
        self.port, node_port = free_ports(2)
        self.node = self.enter_context(Cluster()).add("c1", node_port, "control, host", "control: {bootstrap: true}\n" + services.replace("PORT", str(self.port)))

    def start(self):
        until("the node is ready", self.node.start().is_healthy)
        force(self.node, site("shop.example", "shop"), site("blog.example", "blog"), site("wiki.example", "wiki", allow=["private"]))

    def listen(self, ip="0.0.0.0", reuse_port=False):
        return self.enter_context(socket.create_server((ip, self.port), reuse_port=reuse_port))

    def announce(self, service, *options, code=0):
        done = self.node.cli("announce", service, self.port, *options)
        assert done.returncode == code, done
        return done.stderr

    def await_closed(self, service):
        until(f"{service} is closed", lambda: [one["condition"] for one in self.node.poll_json("services", service) or []] == ["closed"])

    def await_stored_history(self, previous=b""):
        file = self.node.data / "host-ports"
        return until("the history is stored", lambda: file.exists() and file.read_bytes() != previous and file.read_bytes())


@pytest.fixture
def machine():
    with Machine() as started:
        started.start()
        yield started


def start_shop(machine, *options):
    """Announces a second name too, because that announcement waits until the node has listed the sockets."""
    listener = machine.listen()
    machine.announce("shop", *options)
    machine.announce("blog", *options)
    assert machine.node.cli("withdraw", "blog").returncode == 0
    return listener


@pytest.mark.parametrize("check", [[], ["--check=tcp"], ["--check=none"]], ids=["default", "tcp", "none"])
def test_a_quick_swap_fails_until_the_old_service_is_withdrawn(machine, check):
    start_shop(machine, *check).close()
    machine.listen()
    error = machine.announce("wiki", code=1)
    assert ERROR in error and f"`hivemind withdraw shop {machine.port}`" in error
    assert machine.node.json("services", "wiki"), "the host refuses nothing"
    assert ERROR in machine.announce("wiki", "--format=json", code=1), "a retry does not hide the leak"
    assert machine.node.cli("withdraw", "shop").returncode == 0
    assert "shares" not in machine.announce("wiki")


def test_a_closed_port_is_lost_before_the_next_application_starts(machine):
    start_shop(machine).close()
    machine.await_closed("shop")
    assert ERROR in machine.announce("wiki", code=1)


def test_announcing_a_service_that_has_ended_does_not_give_it_the_next_application(machine):
    start_shop(machine).close()
    machine.await_closed("shop")
    machine.announce("blog")
    machine.announce("shop")
    assert machine.node.cli("withdraw", "blog").returncode == 0
    machine.listen()
    assert ERROR in machine.announce("wiki", code=1)


def test_a_public_service_cannot_quietly_take_the_port_of_a_restricted_service(machine):
    listener = machine.listen()
    machine.announce("wiki")
    until("the port is open", lambda: machine.node.json("services", "wiki")[0]["health"] == "passing")
    listener.close()
    machine.await_closed("wiki")
    error = machine.announce("shop", code=1)
    assert "wiki is still registered there" in error and "withdraw wiki" in error and "withdraw shop" not in error, error


def test_the_first_listener_counts_if_the_announcement_precedes_the_application(machine):
    machine.announce("shop")
    empty = machine.await_stored_history()
    listener = machine.listen()
    machine.await_stored_history(empty)
    listener.close()
    machine.listen()
    assert ERROR in machine.announce("wiki", code=1)


def test_public_services_can_reuse_a_port(machine):
    start_shop(machine).close()
    machine.listen()
    assert "changed hands" not in machine.announce("third", "--vhost=third.example")


def test_services_that_share_a_port_can_restart(machine):
    listener = start_shop(machine)
    assert "the public service shop shares" in machine.announce("wiki")
    listener.close()
    machine.listen()
    assert machine.node.cli("withdraw", "wiki").returncode == 0
    machine.announce("wiki")
    machine.announce("shop")


def test_announcing_the_old_service_again_confirms_a_shared_port(machine):
    start_shop(machine).close()
    machine.listen()
    machine.announce("wiki", code=1)
    machine.announce("shop")
    machine.announce("wiki")


def test_a_port_is_not_lost_while_one_of_its_sockets_remains(machine):
    first, _ = machine.listen(reuse_port=True), machine.listen(reuse_port=True)
    machine.announce("shop")
    machine.announce("blog")
    first.close()
    for _ in range(3):
        machine.listen(reuse_port=True)
    machine.announce("wiki")


def test_another_protocol_or_address_is_another_port(machine):
    start_shop(machine).close()
    machine.listen("127.0.0.2")
    machine.announce("wiki", "--udp")
    assert machine.node.cli("withdraw", "wiki").returncode == 0
    machine.announce("wiki", "--address=127.0.0.2")


@pytest.mark.parametrize("is_swapped", [False, True])
def test_the_history_outlasts_a_restart_of_the_node(machine, is_swapped):
    listener = start_shop(machine)
    machine.node.stop()
    if is_swapped:
        listener.close()
        machine.listen()
    until("the node is ready", machine.node.start().is_healthy)
    machine.announce("wiki", code=int(is_swapped))


def test_a_configured_service_keeps_its_history_across_a_reload():
    with Machine("services: [{name: shop, port: PORT}]\n") as machine:
        listener = machine.listen()
        machine.start()
        machine.announce("blog")
        assert machine.node.cli("withdraw", "blog").returncode == 0
        listener.close()
        machine.listen()
        machine.node.file.write_text(machine.node.file.read_text().replace("services: [", "services: [{name: other, port: 1}, "))
        machine.node.signal(signal.SIGHUP)
        until("the node has reloaded", lambda: machine.node.poll_json("services", "other"))
        assert ERROR in machine.announce("wiki", code=1)
        machine.announce("shop")
        machine.announce("wiki")
