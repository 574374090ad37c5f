"""Each voter derives the events from the requests in the log, so the voters of both releases must derive the same events from
whatever a host of this release sends."""

import json

import pytest

import previous_release
from block_machine import Machine
from cluster import BUILD, HIVEMIND, until
from secure import run_ok
from site_cluster import CONFIG, GeneratedProxy
from upgrade_cluster import SETTLE_S, Backend, UpgradeCluster

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

TAKEN_NAMES = "--vhost", "shop.corp.internal", "--vhost", "www.corp.internal"


class FailingBackend(Backend):
    is_failing = False

    def do_GET(self):
        if self.is_failing:
            self.send_error(500)
        else:
            super().do_GET()


def read_events(voter):
    """This release's command prints the events of every voter."""
    lines = voter.cli("events", "--format", "json").stdout.splitlines()
    return [json.loads(line) for line in lines]


def find_instance(node, service):
    return next((instance for instance in node.json("services") or [] if instance["service"] == service), {})


def change_services(cluster, machine, monkeypatch):
    host = machine.node
    run_ok(cluster.controls[0], "announce", "shop", 9000, "--check", "none", *TAKEN_NAMES)
    machine.run("announce", "intruder", 9001, "--check", "none", *TAKEN_NAMES, code=None)
    until("the host reports the refusal", lambda: "shop.corp.internal" in host.cli("status").stdout)

    machine.run("announce", "sick", cluster.start_application("sick", "0.0.0.0", handler=FailingBackend), "--check", "/health",
                "--wait-healthy=20s")
    monkeypatch.setattr(FailingBackend, "is_failing", True)
    machine.run("announce", "unopened", 9002)
    until("the check fails with a cause", lambda: "HTTP status 500" in run_ok(host, "events"), SETTLE_S)

    machine.run("announce", "brief", 9003, "--check", "none", "--ttl", "1s")
    until("the instance has expired", lambda: not find_instance(host, "brief"))

    machine.publish("pages", 9004, machine.create("pages", {"index.html": "page"}))
    target = cluster.start_application("tool", "127.0.0.1")
    machine.run("announce", "tool", 9005, "--to", f"127.0.0.1:{target}", "--vhost", "tool.corp.internal", "--wait-healthy=20s")

    # The rules now read the stored refusals, tags and states.
    run_ok(cluster.controls[0], "withdraw", "shop", "--force")
    machine.run("drain", "sick", "--force")
    for service in "sick", "pages", "tool":
        machine.run("withdraw", service, "--force")


@pytest.mark.parametrize("upgraded_count", [1, 2])
def test_voters_of_both_releases_derive_the_same_events(upgraded_count, tmp_path, monkeypatch):
    with UpgradeCluster() as cluster:
        voters = cluster.add_controls(3, "control, host")
        cluster.start_all()
        for voter in voters[:upgraded_count]:
            assert voter.stop() == 0
            cluster.start_build(voter, BUILD)
        # The voter whose release is in the minority restarts last, so that each release leads in one case.
        minority = voters[0] if upgraded_count == 1 else voters[2]
        assert minority.stop() == 0
        until("the other release leads", lambda: voters[1].leader() in {voter.name for voter in voters if voter is not minority}, SETTLE_S)
        minority.start()
        cluster.await_health()

        host = cluster.add_machine("h1", "host")
        cluster.start_build(host, BUILD)
        proxy = GeneratedProxy(cluster, "h1-nginx", cluster.node_port)
        proxy.config = CONFIG.replace("join 127.0.0.1", f"join {voters[0].address}")
        with proxy:
            change_services(cluster, Machine(cluster, host, proxy, tmp_path, api_port=0), monkeypatch)
        assert host.stop() == 0

        assert sum(voter.facts()["release"] != previous_release.VERSION for voter in voters) == upgraded_count
        assert cluster.read_feature_levels() == {previous_release.FEATURE_LEVEL}
        for voter in voters:
            voter.program = HIVEMIND
        histories = until("all voters have the same number of events",
                          lambda: len(set(map(len, found := list(map(read_events, voters))))) == 1 and found, SETTLE_S)
        assert histories[0] == histories[1] == histories[2]
        text = "\n".join(event["text"] for event in histories[0])
        assert all(word in text for word in ("intruder", "sick", "brief", "files", "to=")), text
