"""The nginx blocks of the previous release have no definition. They stay until the operator replaces or withdraws them."""

import json
import shlex

import pytest

from block_machine import Machine, is_open
from cluster import BUILD, until
from site_cluster import CONFIG, GeneratedProxy
from upgrade_cluster import UpgradeCluster

pytestmark = [pytest.mark.plain, pytest.mark.full, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]


def read_conversions(machine):
    """Returns the arguments of the commands that `doctor` suggests, by service."""
    notes = json.loads(machine.run("doctor", "--format", "json", code=None).stdout)["notes"]
    commands = [shlex.split(note["what"].partition("run as root: hivemind ")[2]) for note in notes if note["check"] == "nginx-blocks"]
    return {command[1]: command for command in commands}


def test_an_upgrade_converts_no_block(tmp_path):
    with UpgradeCluster() as cluster:
        node = cluster.add_controls(1, "control, host")[0]
        cluster.start_all()
        proxy = GeneratedProxy(cluster, "c1-nginx", cluster.node_port)
        proxy.config = CONFIG.replace("join 127.0.0.1", f"join {node.address}")
        with proxy:
            machine = Machine(cluster, node, proxy, tmp_path, api_port=0)
            target = cluster.start_application("tool", "127.0.0.1")
            machine.publish("app", 9001, machine.create('my "app"', {"index.html": "app"}), "--spa", "--sticky", "--weight=2")
            machine.run("announce", "tool", 9002, "--to", f"127.0.0.1:{target}", "--vhost", "tool.corp.internal", "--check", "/", "--wait-healthy=20s")
            for service, port in ("entry", 9003), ("unused", 9004):
                machine.publish(service, port, machine.create(service, {"index.html": service}))
            blocks = {port: machine.block(port).read_text() for port in range(9001, 9005)}
            instances = {one["service"]: (one["tags"], one["vhosts"], one["weight"]) for one in node.json("services")}

            assert node.stop() == 0
            cluster.start_build(node, BUILD)
            machine.run("reload")
            assert {port: machine.block(port).read_text() for port in blocks} == blocks and machine.diagnose() == []
            until("the site works", lambda: machine.get("app", "/users/1") == "200 app")
            events = len(machine.run("events").stdout.splitlines())

            conversions = read_conversions(machine)
            assert conversions.keys() == instances.keys()
            for service in "app", "tool":
                assert "drops" not in machine.run(*conversions[service]).stderr
            (machine.drop_ins / "services.yaml").write_text(f"services: [{{name: entry, port: 9003, vhosts: [entry.corp.internal], files: {tmp_path}/entry}}]")
            machine.run("reload")
            assert all("#config" in machine.block(port).read_text() for port in (9001, 9002, 9003))
            assert {one["service"]: (one["tags"], one["vhosts"], one["weight"]) for one in node.json("services")} == instances
            assert not [line for line in machine.run("events").stdout.splitlines()[events:] if "closed" in line]
            assert (machine.get("app", "/users/1"), machine.get("entry"), machine.get("tool")[:3]) == ("200 app", "200 entry", "200")

            machine.run("withdraw", "unused")
            assert not is_open(9004) and read_conversions(machine) == {} and machine.diagnose() == []
