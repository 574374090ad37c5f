"""Tests services that are announced by container labels, with a fake container engine."""

import contextlib
import json
import pathlib
import re
import signal
import socket
import subprocess

import pytest

import grpc_peers
from cluster import Cluster, free_ports, hivemind, until
from container_reader import reader, services
from fake_engine import Engine
from web_servers import NAME, serve_plain


@contextlib.contextmanager
def machine():
    """A node, an engine and the reader between them."""
    with Cluster() as cluster:
        node = cluster.add("web-1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n").start()
        until("it is healthy", node.is_healthy)
        path = cluster.dir / "engine.sock"
        with contextlib.closing(Engine(path)) as engine, reader(cluster, node, path):
            yield cluster, node, engine


def test_labels_configure_site_settings_and_udp():
    ports = free_ports(3)
    with machine() as (_, node, engine):
        engine.run("shop-1", ports[0], {"hivemind": "shop --vhost shop.corp.internal --sticky=srv,path=/a --backend-https"})
        until("the service is served", lambda: services(node) == {ports[0]: "served"})
        assert {"sticky=srv,path=/a", "backend-https"} < set(node.json("services", "shop")[0]["tags"])
        engine.run("wiki-1", free_ports(1)[0], {"hivemind": "wiki --vhost wiki.corp.internal --tag allow=10.0.0.0/8"})
        until("a removed tag is rejected", lambda: "site file" in node.facts().get("failing container wiki-1", ""))
        assert not services(node, "wiki")
        engine.run("sip-tcp", ports[1], {"hivemind": "sip --udp"})
        engine.run("sip-udp", ports[2], {"hivemind": "sip --udp"}, listens=False, protocol="udp")
        until("the TCP port is rejected", lambda: "failing container sip-tcp" in node.facts())
        until("the UDP port is served", lambda: services(node, "sip") == {ports[2]: "served"})


def test_each_container_that_lists_a_refused_name_is_reported():
    ports = free_ports(4)
    with machine() as (_, node, engine):
        labels = "--vhost other.corp.internal", "--vhost shop.corp.internal", "--vhost shop.corp.internal --internal", "--vhost z.corp.internal --internal"
        for number, (port, label) in enumerate(zip(ports, labels)):
            engine.run(f"shop-{number}", port, {"hivemind": f"shop {label}"})
        until("the holder and the waiting containers are reported",
              lambda: {key for key in node.facts() if key.startswith("failing")} == {f"failing container shop-{number}" for number in (1, 2, 3)})
        assert "(also refused: z.corp.internal)" in node.facts()["failing container shop-3"]


def test_a_container_is_reported_when_its_site_loses_the_allowlist():
    ports = free_ports(2)
    with machine() as (cluster, node, engine):
        def declare(clients):
            file = cluster.dir / "sites.yaml"
            file.write_text(f"sites: [{{name: shop.corp.internal, service: shop, allow: {clients}}}]")
            until("the site is declared", lambda: node.cli("site apply", file, "--force").returncode == 0)

        declare("private")
        engine.run("shop-0", ports[0], {"hivemind": "shop --vhost shop.corp.internal"})
        engine.run("shop-1", ports[1], {"hivemind": "shop --vhost shop.corp.internal --internal"})
        until("both are served", lambda: services(node) == dict.fromkeys(ports, "served"))
        declare("any")
        until("the host reports the refusal", lambda: "has no IP allowlist" in node.facts().get("failing container shop-1", ""))


def test_labels_define_the_services_of_a_container():
    ports = free_ports(12)
    with machine() as (cluster, node, engine):
        engine.run("shop-1", ports[0], {"hivemind": "shop --vhost shop.corp.internal --tag blue --weight 2"})
        until("it is served", lambda: services(node) == {ports[0]: "served"})
        report = node.json("services", "shop")[0]
        assert report["vhosts"] == ["shop.corp.internal"] and "blue" in report["tags"] and report["weight"] == 2, report
        refused = node.cli("withdraw", "shop")
        assert refused.returncode != 0 and f"service 'shop' on port {ports[0]} is managed by container shop-1" in refused.stderr
        assert "; stop the container, or change its label" in refused.stderr
        # The names of compose, as another project may have an `api`, too; a second service; no label at all.
        engine.run("corp-api-1", ports[1], {"hivemind": "", "com.docker.compose.project": "corp", "com.docker.compose.service": "api"})
        engine.run("db-1", ports[2], {"hivemind.admin": f"db-admin {ports[2]}"})
        engine.run("other", ports[3], {"traefik.enable": "true"})
        engine.run("corp-api-run-1", ports[3], {"hivemind": "corp-api", "com.docker.compose.oneoff": "True"}, listens=False)
        until("the names of compose", lambda: services(node, "corp-api") == {ports[1]: "served"})
        until("a further service", lambda: services(node, "db-admin") == {ports[2]: "served"})
        engine.run("dns-1", ports[8], {"hivemind": "resolver"}, listens=False, protocol="udp")
        until("a port of UDP, at which nobody can look", lambda: services(node, "resolver") == {ports[8]: "served"})
        assert services(node, "corp-api") == {ports[1]: "served"}, "`compose run` copies the labels, and makes no instance"
        # Compose creates a container with another name, and renames it before the start.
        process = engine.run("new", ports[6], {"hivemind": "web"}, Pid=0, Status="created")
        until("it was asked for", lambda: "/containers/" + "new".ljust(64, "_") + "/json" in engine.requests)
        engine.containers["new".ljust(64, "_")]["Name"] = "/corp-web-1"
        engine.change("new", "start", Pid=process.pid, Status="running")
        until("it is served", lambda: services(node, "web") == {ports[6]: "served"})
        assert "is managed by container corp-web-1" in node.cli("withdraw", "web").stderr
        # A container that runs is renamed, as when a new one takes the place of an old one.
        engine.run("wiki-new", ports[11], {"hivemind": ""})
        until("it is served", lambda: services(node, "wiki-new") == {ports[11]: "served"})
        engine.containers["wiki-new".ljust(64, "_")]["Name"] = "/wiki"
        engine.emit_event("rename", "wiki-new")
        until("its service, too", lambda: services(node, "wiki") == {ports[11]: "served"} and not services(node, "wiki-new"))
        # Of two that have published the same port, the second gets the service as soon as the first is gone.
        engine.run("first", ports[9], {"hivemind": "turn"})
        until("it is served", lambda: services(node, "turn") == {ports[9]: "served"})
        engine.run("second", ports[9], {"hivemind": "turn"}, listens=False)
        until("it is told", lambda: node.facts().get("failing container second", "").endswith("first "
              f"{cluster.dir}/engine.sock; # stop the container, or change its label"))
        engine.remove("first")
        until("it has the service", lambda: "managed by container second" in node.cli("withdraw", "turn").stderr)
        engine.remove("second")
        until("it is gone", lambda: not services(node, "turn"))
        # The virtual host of another service, until it has no label for that.
        engine.run("thief", ports[10], {"hivemind": "thief --vhost shop.corp.internal"})
        until("it is named", lambda: node.facts().get("failing container thief") ==
              "shop.corp.internal belongs to service shop; # change the container's label")
        engine.remove("thief")
        until("it is not any more", lambda: "failing container thief" not in node.facts())
        # What cannot be announced says so.
        engine.run("closed-1", 80, {"hivemind": "closed"}, ip="", listens=False)
        engine.run("local-1", ports[4], {"hivemind": "local"}, ip="127.0.0.2")
        engine.run("wrong-1", ports[5], {"hivemind": "wrong --wieght 3"})
        engine.run("hang-1", ports[5], {"hivemind": "hang --HANG"}, listens=False)
        engine.run("long-1", ports[7], {"hivemind": f"long --tag '* {5000 * 'x'}'"})
        engine.run("loop-1", 80, {"hivemind": "loop"}, ip="", listens=False, Pid=0, Status="restarting", ExitCode=127)
        engine.run("open-1", ports[5], {"hivemind": "open"}, network="host", listens=False)
        engine.containers["open-1".ljust(64, "_")]["Config"]["ExposedPorts"] = {}
        engine.run("outer-1", ports[5], {"hivemind": f"outer {ports[5]}"}, listens=False)
        engine.containers["outer-1".ljust(64, "_")]["NetworkSettings"]["Ports"] = {"80/tcp": [{"HostIp": "", "HostPort": str(ports[5])}]}
        engine.run("shell-1", ports[5], {"hivemind": f"shell --tag '; reboot # {300 * 'x'}'"}, listens=False)
        engine.run("sites-1", ports[5], {"hivemind": "Nginx-Sites"}, listens=False)
        for name in "open-1", "outer-1":
            engine.emit_event("update", name)
        facts = until("ten problems", lambda: (lambda found: len(found) == 10 and found)(
            {key: value for key, value in node.facts().items() if key.startswith("failing container")}))
        # A second engine has problems of its own.
        with contextlib.closing(Engine(cluster.dir / "other.sock")) as other, reader(cluster, node, cluster.dir / "other.sock"):
            other.run("nowhere-1", 80, {"hivemind": "nowhere"}, ip="", listens=False)
            until("both are told", lambda: {"failing container nowhere-1", "failing container wrong-1"} <= set(node.facts()))
        for name, why in ("closed-1", "no published port"), ("local-1", "that other machines can reach"):
            assert re.search(rf'{why}; # \w+ ports: \["NODE_IP::80"\]', facts[f"failing container {name}"]), facts
        assert "unrecognized option '--wieght'; # change the container's label" in facts["failing container wrong-1"], facts
        for name in "open-1", "outer-1":
            assert "; # add the container port to the label" in facts[f"failing container {name}"], facts
        assert "cannot use this service name" in facts["failing container sites-1"], facts
        assert "reboot" in facts["failing container shell-1"].partition("; # ")[0], "it would be shown as a command"
        assert "unrecognized option '--HANG'" in facts["failing container hang-1"], "it would hold up all others"
        assert facts["failing container loop-1"] == "the container exits immediately after starting; # check its log", facts
        assert facts["failing container long-1"].startswith("--tag * xxx"), facts


def test_containers_on_macvlan_use_their_own_addresses():
    """Containers in a macvlan network have the same port on one machine, at different addresses."""
    port = free_ports(1)[0]
    with machine() as (_, node, engine):
        def seen():
            return {one["addr"].partition(":")[0]: "served" if one["served"] else one["reason"]
                    for one in node.json("services", "shop") or []}
        label = {"hivemind": "shop --address lan"}
        for last in 7, 8:
            engine.run(f"shop-{last}", port, label, network="corp_lan", address=f"127.0.0.{last}", listens=last == 7)
        until("both are served", lambda: seen() == {"127.0.0.7": "served", "127.0.0.8": "served"})
        engine.emit_event("kill", "shop-7", signal="15")
        until("one is drained", lambda: seen() == {"127.0.0.7": "draining", "127.0.0.8": "served"})
        engine.remove("shop-7")
        until("it is gone", lambda: seen() == {"127.0.0.8": "served"})
        # An image may have a label, but cannot know a network that somebody has chosen.
        engine.run("image-1", port, {"hivemind": "shop --address bridge"}, address="127.0.0.9", listens=False)
        engine.run("image-2", port, {"hivemind": "shop --address default"}, network="corp_default", address="127.0.0.9", listens=False)
        engine.run("wrong-1", port, {"hivemind": "shop --address 127.0.0.8"}, network="lan", address="127.0.0.9", listens=False)
        until("they are told", lambda: all("--address must name one of the container" in node.facts().get(f"failing container {name}", "")
                                           for name in ("image-1", "image-2", "wrong-1")))
        assert seen() == {"127.0.0.8": "served"}
        # A container that runs gets a network, when all that its start had asked for is told.
        engine.run("late-1", port, label, address="127.0.0.9", listens=False)
        for _ in range(3):
            engine.requests.clear()
            engine.emit_event("update", "shop-8")
            until("there is a list", lambda: "/containers/json" in engine.requests)
        engine.connect("late-1", "lan", "127.0.0.6")
        until("it is served there", lambda: seen() == {"127.0.0.8": "served", "127.0.0.6": "served"})
        engine.remove("late-1")
        until("it is gone", lambda: seen() == {"127.0.0.8": "served"})
        node.stop()
        node.start()
        until("it is healthy", node.is_healthy)
        assert node.cli("withdraw", "shop").returncode == 0  # as its engine may be gone


def test_a_refused_container_is_announced_once_the_configuration_allows_it():
    """What the configuration kept from a container is its own as soon as that allows it."""
    port = free_ports(1)[0]
    with machine() as (_, node, engine):
        config = node.file.read_text()
        node.file.write_text(f"{config}services: [{{name: shop, port: {port}}}]\n")
        node.signal(signal.SIGHUP)
        until("it is declared", lambda: services(node) == {port: "served"})
        engine.run("shop-1", port, {"hivemind": "shop"})
        until("it is refused", lambda: "is declared in" in node.facts().get("failing container shop-1", ""))
        node.file.write_text(config)
        node.signal(signal.SIGHUP)
        until("the container has it", lambda: "managed by container shop-1" in node.cli("withdraw", "shop").stderr)
        assert "failing container shop-1" not in node.facts()
        result = node.cli("https list")
        assert "If the cluster never had nginx, install it" in result.stderr, result


def test_a_check_can_use_another_port_of_the_container():
    """As Patroni's does. A paused container fails, so that it keeps no sessions."""
    port, inner, published = free_ports(3)
    with machine() as (_, node, engine), socket.create_server(("0.0.0.0", published)):
        engine.run("shop-1", port, {"hivemind": f"shop {port} --check tcp:{inner}"})
        engine.containers["shop-1".ljust(64, "_")]["NetworkSettings"]["Ports"][f"{inner}/tcp"] = [
            {"HostIp": "127.0.0.1", "HostPort": str(inner)}, {"HostIp": "", "HostPort": str(published)}]
        engine.emit_event("update", "shop-1")
        until("it is served", lambda: services(node) == {port: "served"})
        engine.change("shop-1", "pause", Status="paused")
        until("it fails", lambda: node.json("services", "shop")[0]["health"] == "failing")
        engine.change("shop-1", "unpause", Status="running")
        until("it is back", lambda: services(node) == {port: "served"} and node.json("services", "shop")[0]["health"] == "passing")


def test_a_paused_container_and_a_stop_that_never_ends_are_outages():
    def list_states():
        return [(one["condition"], one["served"], one["cause"]) for one in node.json("services")]

    with machine() as (_, node, engine):
        process = engine.run("shop-1", free_ports(1)[0], {"hivemind": "shop"})
        until("it is served", lambda: list_states() == [("healthy", True, "none")])
        engine.change("shop-1", "pause", Status="paused")
        until("the pause is an outage", lambda: list_states() == [("closed", False, "unhealthy")])
        engine.change("shop-1", "unpause", Status="running")
        until("it is served again", lambda: list_states() == [("healthy", True, "none")])
        engine.change("shop-1", "update", Status="stopping")
        until("the stop is a drain", lambda: list_states() == [("draining", False, "drained")])
        process.kill()
        process.wait()
        until("the drain ends with the process", lambda: list_states() == [("closed", False, "unhealthy")])


def test_podman_drains_for_a_stop_but_not_for_a_signal():
    ports = free_ports(2)
    with machine() as (_, node, engine):
        for number, port in enumerate(ports):
            engine.run(f"shop-{number}", port, {"hivemind": "shop"})
        until("both are served", lambda: list(services(node).values()) == ["served"] * 2)
        engine.emit_event("kill", "shop-0")
        engine.change("shop-1", "update", ListedStatus="Stopping")
        until("the stop drains", lambda: services(node)[ports[1]].startswith("draining"))
        assert services(node)[ports[0]] == "served"


def test_only_a_crashed_container_outlasts_its_removal():
    ends = {"crashed": (1, {}), "killed-for-memory": (137, {}), "finished": (0, {}), "interrupted": (130, {}), "terminated": (143, {}),
            "stopped": (1, {"signal": "15"}), "removed-by-force": (137, {"signal": "9"}), "reloaded": (1, {"signal": "1"})}

    def list_conditions():
        return {one["service"]: one["condition"] for one in node.json("services") or ()}

    with machine() as (cluster, node, engine):
        for name, port in zip(ends, free_ports(len(ends))):
            engine.run(name, port, {"hivemind": name})
        until("all are served", lambda: list_conditions() == dict.fromkeys(ends, "healthy"))
        for name, (code, attributes) in ends.items():
            if attributes:
                engine.emit_event("kill", name, **attributes)
            engine.emit_event("die", name, exitCode=str(code))
        engine.change("finished", "pause", Status="paused")
        until("the reader has the events", lambda: list_conditions()["finished"] == "closed")
        for name in ends:
            engine.containers.pop(name.ljust(64, "_"))
        engine.publish("container", "destroy", "", {})
        crashes = {"crashed": "closed", "killed-for-memory": "closed", "reloaded": "closed"}
        until("only the crashes remain", lambda: list_conditions() == crashes)
        assert "has crashed with exit code 1," in node.json("services", "crashed")[0]["reason"]
        assert "withdraw the service" in node.cli("services").stdout
        assert "withdraw the service" in " ".join(hivemind("doctor", "-c", node.file).stdout.split())
        assert node.cli("withdraw", "reloaded").returncode == 0

        assert node.stop() == 0
        until("the node is healthy", node.start().is_healthy)
        with reader(cluster, node, engine.server_address):
            engine.run("successor", free_ports(1)[0], {"hivemind": "crashed"})
            until("a successor ends one crash", lambda: [one["condition"] for one in node.json("services")] == ["healthy", "closed"])
            assert node.cli("withdraw", "killed-for-memory").returncode == 0
            assert list_conditions() == {"crashed": "healthy"}


def test_an_exit_under_podman_is_reported_by_its_code_and_stays_an_outage():
    with machine() as (_, node, engine):
        engine.is_podman = True
        port, = free_ports(1)
        engine.run("shop", port, {"hivemind": "shop"})
        until("the container is served", lambda: services(node) == {port: "served"})
        engine.emit_event("die", "shop", exitCode="2")
        engine.remove("shop")
        until("the removal is reported", lambda: "has stopped with exit code 2, and was removed" in services(node).get(port, ""))
        assert node.json("services", "shop")[0]["condition"] == "closed"
        until("the outage is a problem", lambda: 'hivemind_service_down{service="shop"} 1' in node.cli("metrics").stdout)


def test_events_that_are_pending_at_the_removal_decide_on_a_crash():
    """The engine's response overtakes the events, behind which a stop request and a crash wait."""
    def encode(what, name, **attributes):
        return json.dumps({"Type": "container", "Action": what, "Actor": {"ID": name.ljust(64, "_"), "Attributes": attributes}}).encode() + b"\n"

    def list_conditions():
        return {one["service"]: one["condition"] for one in node.json("services") or ()}

    with machine() as (_, node, engine):
        processes = [engine.run(name, port, {"hivemind": name}) for name, port in zip(("stopped", "crashed"), free_ports(2))]
        until("both are served", lambda: list_conditions() == {"stopped": "healthy", "crashed": "healthy"})
        processes[0].kill()
        engine.change("stopped", "die", Status="exited", Pid=0, ExitCode=2)
        until("the exit is reported", lambda: "exit code 2" in node.json("services", "stopped")[0]["reason"])

        def overtake_events():
            engine.before_list = None
            engine.containers.clear()
            engine.event_file.write(1000 * encode("exec_die", "other") + encode("stop", "stopped") + encode("die", "crashed", exitCode="1"))
        engine.before_list = overtake_events
        engine.publish("container", "destroy", "", {})
        until("only the crash remains", lambda: list_conditions() == {"crashed": "closed"})


def test_a_crash_counts_if_its_event_follows_the_list_without_the_container():
    """Podman polls its event log, so an event can be later than the list. A container without any event is still removed."""
    with machine() as (_, node, engine):
        engine.is_podman = True
        for name, port in zip(("crashed", "silent"), free_ports(2)):
            engine.run(name, port, {"hivemind": name})
            until("the container is served", lambda name=name, port=port: services(node, name) == {port: "served"})

        def report_crash():
            engine.before_list = None
            event = {"Type": "container", "Action": "die", "Actor": {"ID": "crashed".ljust(64, "_"), "Attributes": {"exitCode": "1"}}}
            engine.event_file.write(json.dumps(event).encode() + b"\n")

        def remove_containers():
            engine.before_list = report_crash
            engine.containers.clear()
        engine.before_list = remove_containers
        until("only the crash remains", lambda: [(one["service"], one["condition"]) for one in node.json("services") or ()] == [("crashed", "closed")])


def test_a_grpc_check_uses_the_published_port():
    port, inner = free_ports(2)
    with machine() as (_, node, engine), grpc_peers.Server() as server:
        engine.run("shop-1", port, {"hivemind": f"shop {port} --check grpc:{inner}/shop.Orders"})
        engine.containers["shop-1".ljust(64, "_")]["NetworkSettings"]["Ports"][f"{inner}/tcp"] = [{"HostIp": "", "HostPort": str(server.port)}]
        engine.emit_event("update", "shop-1")
        until("the check passes", lambda: services(node) == {port: "served"})
        server.set_health(grpc_peers.NOT_SERVING)
        until("the check fails", lambda: "NOT_SERVING" in node.json("services", "shop")[0]["reason"])


def test_a_check_url_names_the_site_and_uses_the_published_port():
    port, inner = free_ports(2)
    with machine() as (_, node, engine):
        engine.run("shop-1", port, {"hivemind": f"shop {port} --check http://{NAME}:{inner}/health",
                                    "hivemind.tagged": f"tagged {port} --tag 'check=:{inner}/health name=sni={NAME}'"})
        engine.containers["shop-1".ljust(64, "_")]["NetworkSettings"]["Ports"][f"{inner}/tcp"] = [{"HostIp": "", "HostPort": str(serve_plain())}]
        engine.emit_event("update", "shop-1")
        until("both checks pass", lambda: services(node) == services(node, "tagged") == {port: "served"})


def test_services_follow_container_health_and_shutdown():
    ports = free_ports(3)
    with machine() as (_, node, engine):
        engine.run("shop-1", ports[0], {"hivemind": "shop"}, Health={"Status": "starting"})
        process = engine.run("shop-2", ports[1], {"hivemind": "shop"})
        until("one is served", lambda: services(node).get(ports[1]) == "served")
        assert services(node)[ports[0]] != "served"
        engine.change("shop-1", "health_status: healthy", Health={"Status": "healthy"})
        until("both are served", lambda: services(node) == {ports[0]: "served", ports[1]: "served"})
        engine.change("shop-1", "health_status: unhealthy", Health={
            "Status": "unhealthy", "Log": [{"Output": "trying\nconnection refused" + 4096 * "."}]})
        until("why it is not served", lambda: ": unhealthy: connection refused" in services(node)[ports[0]])
        # Any byte may be in what a check prints, and in a label.
        engine.run("zero-1", ports[2], {"other": "a\0b"})
        engine.change("shop-1", "health_status: unhealthy", Health={"Status": "unhealthy", "Log": [{"Output": "bytes\0 no"}]})
        until("the next reason", lambda: ": unhealthy: bytes  no" in services(node)[ports[0]])
        engine.change("shop-1", "health_status: healthy", Health={"Status": "healthy"})
        until("it is back", lambda: services(node)[ports[0]] == "served")
        # A stop: out of service with the signal, failing when the process has ended, gone with the container.
        engine.emit_event("kill", "shop-2", signal="15")
        until("it is drained", lambda: services(node)[ports[1]].startswith("draining"))
        process.kill()
        process.wait()
        until("it has failed", lambda: "has stopped" in services(node)[ports[1]])
        engine.change("shop-2", "die", Status="exited", Pid=0, ExitCode=137)
        until("the exit code", lambda: "has stopped with exit code 137" in services(node)[ports[1]])
        # One that is restarted does not wait for the end of its stop timeout.
        engine.containers["shop-1".ljust(64, "_")]["Config"]["StopTimeout"] = 600
        engine.change("shop-1", "update")
        until("it is drained", lambda: engine.emit_event("kill", "shop-1", signal="15") or
              services(node)[ports[0]].startswith("draining"))
        engine.change("shop-1", "die", Status="exited", Pid=0)
        until("it has ended", lambda: {one["health"] for one in node.json("services", "shop")} == {"failing"})
        engine.change("shop-1", "start", Status="running", Pid=engine.processes[0].pid)
        until("it is served", lambda: services(node)[ports[0]] == "served" and
              "passing" in [one["health"] for one in node.json("services", "shop")])
        engine.remove("shop-2")
        until("it is gone", lambda: services(node) == {ports[0]: "served"})
        # A drain lasts while the only container is made anew, but does not wait at a port that the service has left.
        assert node.cli("drain", "shop").returncode == 0
        for old, new, port, state in (1, 3, 0, "draining"), (3, 4, 1, "served"), (4, 5, 0, "served"):
            engine.remove(f"shop-{old}")
            until("none is left", lambda: not services(node))
            engine.run(f"shop-{new}", ports[port], {"hivemind": "shop"}, listens=False, Health={"Status": "healthy"})
            until(f"shop-{new} is {state}", lambda port=port, state=state: services(node) == {ports[port]: state})
        # With fixed ports a drain lasts, also while another container of the service runs.
        def run_fixed(name, port):
            engine.run(name, port, {"hivemind": "app"}, listens=False, requested_address=port, Health={"Status": "healthy"})
        run_fixed("blue", ports[1])
        run_fixed("green", ports[2])
        until("both are served", lambda: services(node, "app") == {ports[1]: "served", ports[2]: "served"})
        assert node.cli("drain", "app", str(ports[2])).returncode == 0
        engine.remove("green")
        until("one is left", lambda: services(node, "app") == {ports[1]: "served"})
        run_fixed("green-2", ports[2])
        until("the new one is drained", lambda: services(node, "app") == {ports[1]: "served", ports[2]: "draining"})


def test_services_survive_crashes_of_the_engine_reader_and_node():
    """The engine, the reader and the node are killed; what runs stays served, and what dies is left out."""
    ports = free_ports(4)
    with machine() as (cluster, node, engine):
        engine.run("late", ports[3], {"hivemind": ""}, Health={"Status": "healthy"})
        until("it is served", lambda: services(node, "late") == {ports[3]: "served"})
        shops = [engine.run(f"shop-{i}", ports[i], {"hivemind": "shop"}) for i in range(2)]
        both = {ports[0]: "served", ports[1]: "served"}
        until("both are served", lambda: services(node) == both)
        # It ignores the stop signal, and is paused. Another one needs longer to stop than it has.
        engine.emit_event("kill", "late", signal="15")
        engine.listeners[0].close()
        engine.emit_event("kill", "shop-0", signal="15")
        until("it is drained", lambda: services(node)[ports[0]].startswith("draining"))
        until("it is served again after its stop timeout", lambda: services(node) == both)
        assert "is stopping" in services(node, "late")[ports[3]], services(node, "late")
        engine.remove("late")
        engine.change("shop-0", "pause", Status="paused")
        until("it is paused", lambda: "is paused" in services(node)[ports[0]])
        engine.change("shop-0", "unpause", Status="running")
        until("it is served again", lambda: services(node) == both)
        # The engine is killed, and a container dies. Then all of them have other ports.
        engine.stop()
        shops[0].kill()
        shops[0].wait()
        until("the dead one is left out", lambda: "has stopped" in services(node)[ports[0]])
        assert services(node)[ports[1]] == "served"
        again = Engine(engine.server_address)
        again.run("shop-0", ports[2], {"hivemind": "shop"})
        until("no old port is left", lambda: services(node) == {ports[2]: "served"})
        engine.close()
        # The node is killed: it knows what it served. Without a reader it looks at the ports.
        node.kill()
        node.start()
        until("it is healthy", node.is_healthy)
        until("it is served", lambda: services(node) == {ports[2]: "served"})
        again.listeners[0].close()
        until("its port is closed", lambda: "Connection refused" in services(node)[ports[2]])
        assert node.cli("withdraw", "shop").returncode == 0, "Docker may have been removed"
        assert not services(node)
        with reader(cluster, node, engine.server_address):
            until("the next list says why", lambda: f"nothing is listening on container port {ports[2]}" in services(node).get(ports[2], ""))
        again.close()


@pytest.mark.large
def test_an_invalid_engine_response_affects_only_one_container():
    """Each costs one container alone, and is told."""
    ports = free_ports(4)
    deadline_s = 60  # with sanitizers on a busy machine, each list of 9 MB takes about ten seconds
    with machine() as (_, node, engine):
        engine.run("foreign", ports[1], {"about": "x" * (9 << 20)}, listens=False)  # it is in each list
        engine.run("good", ports[0], {"hivemind": ""}, Health={"Status": ""})
        path = "/containers/{}/json"
        for name, answer in ("cut", (200, '{"Name": "/cut", "State": {')), ("broken", (500, '{"message": "no"}')), (
                "gone", (404, "{}")), ("large", (200, "[" + "1," * (5 << 20))):
            engine.answers[path.format(name.ljust(64, "_"))] = answer
            engine.run(name, ports[1], {"hivemind": "bad"}, listens=False)
        until("the good one is served", lambda: services(node, "good") == {ports[0]: "served"}, deadline_s)
        output = until("what cannot be read", lambda: (lambda facts: len(facts) == 3 and facts)(
            [key for key in node.facts() if key.startswith("failing container")]))
        assert {key.split()[2].rstrip("_") for key in output} == {"cut", "broken", "large"}, output
        # A container in a pod keeps its port when the engine does not say which ports the pod has.
        pod = "pod".ljust(64, "_")
        engine.run("pod", ports[2], {})
        engine.run("inner", 80, {"hivemind": ""}, listens=False, network=f"container:{pod}")
        until("it has the port of the pod", lambda: services(node, "inner") == {ports[2]: "served"}, deadline_s)
        engine.answers[path.format(pod)] = (200, "{")
        engine.requests.clear()
        engine.change("inner", "update")
        until("the pod was asked for", lambda: path.format(pod) in engine.requests, deadline_s)
        engine.run("last", ports[3], {"hivemind": ""})
        until("the next list has come", lambda: services(node, "last") == {ports[3]: "served"}, deadline_s)
        assert services(node, "inner") == {ports[2]: "served"}


@pytest.mark.needs("root", "mounts")
def test_a_container_follows_a_restart_of_its_network_owner():
    port, = free_ports(1)
    with machine() as (_, node, engine):
        owner = engine.run("vpn", port, {})
        engine.run("shop", port, {"hivemind": ""}, listens=False, network="container:" + "vpn".ljust(64, "_"), Health={"Status": "healthy"})
        restarted = subprocess.Popen(["unshare", "--net", "sleep", "120"])
        engine.processes.append(restarted)
        until("the namespace exists", lambda: pathlib.Path(f"/proc/{restarted.pid}/comm").read_text() == "sleep\n")
        for event, pid in ("restart", restarted.pid), ("die", 0):
            engine.change("vpn", "start", Pid=owner.pid)
            until("the instance is served", lambda: services(node) == {port: "served"})
            engine.change("vpn", event, Pid=pid)
            until("the instance fails", lambda: services(node).get(port, "served") != "served")


def test_a_container_keeps_its_service_if_its_inspection_fails():
    """It keeps its service, and the others are announced, also when the reader begins anew."""
    ports = free_ports(2)
    with machine() as (cluster, node, engine):
        engine.run("shop-1", ports[0], {"hivemind": "shop"})
        until("it is served", lambda: services(node) == {ports[0]: "served"})
        engine.answers[f"/containers/{'shop-1'.ljust(64, '_')}/json"] = (0, "")
        node.stop()
        node.start()
        until("it is healthy", node.is_healthy)
        with reader(cluster, node, engine.server_address):
            engine.run("web-1", ports[1], {"hivemind": "web"})
            until("another one is served", lambda: services(node, "web") == {ports[1]: "served"}, 60)
            assert services(node) == {ports[0]: "served"}
            assert "returned no valid data" in node.facts()["failing container shop-1"]


@pytest.mark.large
def test_many_containers_are_announced_in_few_batches():
    with machine() as (_, node, engine):
        ports = free_ports(60)
        for i, port in enumerate(ports):
            engine.run(f"shop-{i}", port, {"hivemind": "shop"})
        until("all are served", lambda: list(services(node).values()) == ["served"] * len(ports))
        lists = node.log.read_text().count("kind=containers")
        assert lists < 15, lists
        # Labels of more than a host and a message can have cost their own containers alone.
        below, tags = ".".join(3 * [60 * "v"]) + ".example", " ".join(f"--tag {i:02}{55 * 'y'}" for i in range(25))
        for i in range(20):
            engine.run(f"large-{i}", ports[0], listens=False, labels={
                f"hivemind.{j}": f"large-{i}-{j} {tags} " + " ".join(f"--vhost {k}.{i}.{j}.{below}" for k in range(64))
                for j in range(8)})
        engine.run("small", ports[1], {"hivemind": "small --vhost small.example"}, listens=False, Health={"Status": "healthy"})
        until("the small one is served", lambda: services(node, "small") == {ports[1]: "served"}, 90)  # after 160 large labels
        until("it has its virtual host", lambda: node.json("services", "small")[0]["vhosts"] == ["small.example"])
        assert "shorten this label" in node.facts()["failing container large-19"], node.facts()
        assert list(services(node).values()) == ["served"] * len(ports)


@pytest.mark.needs("ptrace")  # every command hides its memory, and with it how often it reads
def test_an_event_does_not_rescan_every_open_port():
    """An event has not all ports looked at, and one that closes is noticed all the same."""
    with Cluster() as cluster:
        node = cluster.add("web-1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n").start()
        path, ports = cluster.dir / "engine.sock", free_ports(30)
        until("it is healthy", node.is_healthy)
        with contextlib.closing(Engine(path)) as engine, reader(cluster, node, path) as process:
            def reads():
                return int(pathlib.Path(f"/proc/{process.pid}/io").read_text().split("syscr:")[1].split()[0])

            for i, port in enumerate(ports):
                engine.run(f"shop-{i}", port, {"hivemind": "shop"})
            until("all are served", lambda: list(services(node).values()) == ["served"] * len(ports))
            # The reader reads this table line by line, up to the port.
            lines = pathlib.Path("/proc/net/tcp").read_text().splitlines()
            one_pass = sum(i + 1 for i, line in enumerate(lines) for port in ports if f" 00000000:{port:04X} " in line)
            before = reads()
            for what, status in 6 * [("pause", "paused"), ("unpause", "running")]:
                engine.change("shop-0", what, Status=status)
                until(status, lambda: (services(node)[ports[0]] == "served") == (status == "running"))
            assert reads() - before < 8 * one_pass, (reads() - before, one_pass)
            engine.listeners[1].close()
            until("the closed port is left out", lambda: "nothing is listening" in services(node)[ports[1]])
