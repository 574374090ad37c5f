"""An instance counts as closed while a container of another service has the port that the instance has lost."""

import contextlib
import json
import signal
import socket

import pytest

from cluster import Cluster, free_ports, hivemind, until
from container_reader import reader
from fake_engine import Engine


class Machine(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        self.cluster = self.enter_context(Cluster())
        self.port, node_port = free_ports(2)
        self.node = self.cluster.add("c1", node_port, "control, host", "control: {bootstrap: true}\n")
        self.engine = self.enter_context(contextlib.closing(Engine(self.cluster.dir / "engine.sock")))
        self.reading = self.enter_context(contextlib.ExitStack())

    def start(self):
        until("the node is ready", self.node.start().is_healthy)
        self.reading.close()
        self.reading.enter_context(reader(self.cluster, self.node, self.engine.server_address))

    def listen(self):
        return self.enter_context(socket.create_server(("0.0.0.0", self.port)))

    def announce(self, service, *options):
        done = self.node.cli("announce", service, self.port, *options)
        assert done.returncode == 0, done

    def start_shop(self, *options):
        """The second announcement waits until the node has listed the sockets."""
        listener = self.listen()
        self.announce("shop", *options)
        self.announce("alias", *options)
        return listener

    def run_wiki(self, listens=True):
        process = self.engine.run("wiki-1", self.port, {"hivemind": "wiki"}, listens=listens)
        self.expect(wiki="healthy")
        return process

    def condition(self, service):
        return next((one["condition"] for one in self.node.poll_json("services", service) or []), None)

    def expect(self, **conditions):
        until(f"the conditions are {conditions}", lambda: {service: self.condition(service) for service in conditions} == conditions)

    def expect_served(self, service):
        """A further announcement on the port ends after the node has compared the sockets."""
        self.announce("probe")
        assert self.node.cli("withdraw", "probe").returncode == 0
        assert self.condition(service) == "healthy"

    def list_notices(self):
        report = json.loads(hivemind("doctor", "-c", self.node.file, "--format=json", timeout=60).stdout)
        return {(notice["rule"], notice["site"]) for notice in report["notices"]}


@pytest.fixture
def machine():
    with Machine() as started:
        started.start()
        yield started


@pytest.mark.parametrize("check", [[], ["--check=tcp"], ["--check=none"]], ids=["default", "tcp", "none"])
def test_a_container_closes_the_instances_whose_port_it_takes(machine, check):
    machine.start_shop(*check).close()
    machine.run_wiki()
    machine.expect(shop="closed", alias="closed")
    assert "a container of another service has taken the port" in machine.node.cli("services", "shop").stdout
    machine.announce("shop", *check)
    machine.expect(shop="healthy", alias="closed")
    machine.engine.remove("wiki-1")
    machine.expect(wiki=None, alias="healthy")


def test_a_container_closes_the_instance_whose_relay_target_it_takes(machine):
    listener = machine.listen()
    machine.node.file.write_text(machine.node.text + f"services: [{{name: shop, port: 1, tags: ['hivemind.to=127.0.0.1:{machine.port}']}}]\n")
    machine.node.signal(signal.SIGHUP)
    machine.expect(shop="healthy")
    machine.expect_served("shop")
    listener.close()
    machine.run_wiki()
    until("the relay is displaced", lambda: machine.node.logged("rule=lost_port"))
    machine.expect(shop="closed")


def test_the_notice_and_the_closed_instance_outlast_a_reload_and_a_restart(machine):
    notices = {("lost_port", "shop"), ("lost_port", "alias")}
    machine.start_shop().close()
    machine.run_wiki()
    machine.expect(shop="closed")
    assert machine.list_notices() == notices and machine.node.logged("rule=lost_port")
    report = hivemind("doctor", "-c", machine.node.file, timeout=60).stdout
    assert "Remedy: if both services are one application" in report and "requests are legitimate" not in report, report
    machine.node.file.write_text(machine.node.text + "services: [{name: reloaded, port: 1}]\n")
    machine.node.signal(signal.SIGHUP)
    until("the node has reloaded", lambda: machine.condition("reloaded"))
    assert machine.list_notices() == notices
    machine.node.stop()
    machine.node.file.write_text(machine.node.text + "services: [{name: restarted, port: 1}]\n")
    machine.start()
    machine.expect(restarted="healthy", shop="closed", wiki="healthy")
    assert machine.list_notices() == notices


def test_the_instance_stays_closed_while_the_container_restarts(machine):
    machine.start_shop("--check=none").close()
    machine.run_wiki()
    machine.expect(shop="closed")
    machine.engine.change("wiki-1", "die", Status="exited", Pid=0)
    machine.expect(wiki="closed", shop="closed")


def test_a_second_name_of_a_container_survives_its_replacement(machine):
    machine.run_wiki()
    machine.announce("shop")
    machine.engine.remove("wiki-1")
    machine.engine.listeners.pop().close()
    machine.expect(wiki=None, shop="closed")
    machine.run_wiki()
    machine.expect(shop="healthy")
    machine.expect_served("shop")
    assert not machine.list_notices()


def test_a_container_on_the_same_socket_takes_nothing(machine):
    machine.start_shop()
    machine.run_wiki(listens=False)
    machine.expect_served("shop")


def test_a_stopped_container_takes_a_port_only_when_it_runs_again(machine):
    process = machine.run_wiki()
    machine.engine.change("wiki-1", "die", Status="exited", Pid=0)
    machine.engine.listeners.pop().close()
    machine.expect(wiki="closed")
    machine.start_shop().close()
    machine.listen()
    machine.expect_served("shop")
    machine.engine.change("wiki-1", "start", Status="running", Pid=process.pid)
    machine.expect(wiki="healthy", shop="closed")


def test_services_without_a_stored_history_already_share_their_port(machine):
    """Such a node was upgraded from release 2.1."""
    machine.start_shop().close()
    machine.run_wiki()
    machine.expect(shop="closed")
    machine.node.stop()
    (machine.node.data / "host-ports").unlink()
    machine.start()
    machine.expect(shop="healthy", wiki="healthy")
    machine.engine.listeners.pop().close()
    machine.listen()
    machine.expect_served("shop")
