"""Control nodes that serve DNS while their log is outdated, or their disk hangs."""

import pytest

from cluster import Cluster, free_ports, hivemind, until
from control_cluster import voters
from dnsquery import A, NOERROR, SERVFAIL, lookup, ttl
from paths import CLOCK_LIBRARY

NAME = "db.corp.internal"


def start_servers(cluster):
    """Starts three control nodes that serve DNS. Each has its address in `server`, and a file `sync` for the
    duration of its syncs."""
    ports = free_ports(6)
    join = "join: [" + ", ".join(f"127.0.0.1:{port}" for port in ports[:3]) + "]\n"
    for number in range(3):
        role = join if number else "control: {bootstrap: true}\n"
        node = cluster.add(f"c{number + 1}", ports[number], "control, dns",
                           f'{role}dns: {{listen: ["127.0.0.1:{ports[number + 3]}"], threads: 1, zones: [{{name: corp.internal}}]}}\n')
        node.server, node.sync = ("127.0.0.1", ports[number + 3]), node.dir / "sync"
        node.start({"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_SYNC": str(node.sync), "ASAN_OPTIONS": "verify_asan_link_order=0"})
        until(f"{node.name} is healthy", node.is_healthy)
    nodes = list(cluster.nodes.values())
    until("all vote", lambda: voters(nodes[0]) == 3)
    set_address(nodes[0], "10.1.0.1")
    until("all serve the record", lambda: all(ttl(node.server, NAME) == 3600 for node in nodes))
    return nodes, join


def set_address(node, address):
    until("the record is set", lambda: node.poll("dns", "set", "corp.internal", "db", "1h", "A", address).returncode == 0)


def code(node, name=NAME):
    response = lookup(node.server, name, A)
    return response and response[0]


def test_a_restart_without_a_quorum_limits_ttls_and_follows_the_hosts():
    with Cluster() as cluster:
        nodes, join = start_servers(cluster)
        host = cluster.add("h1", free_ports(1)[0], "host", join).start()
        until("the host is healthy", host.is_healthy)
        assert host.cli("announce", "web", 80, "--check", "none", "--timeout", "15s").returncode == 0
        last = nodes[2]
        assert last.stop() == 0
        set_address(nodes[0], "10.1.0.2")
        for node in nodes[:2]:
            node.kill()
        last.start()
        assert until("the last server answers", lambda: ttl(last.server, NAME)) == 30
        assert "TTLs are limited" in last.facts()["dns.outdated"]
        until("the service is served", lambda: code(last, "web.corp.internal") == NOERROR)
        host.cli("announce", "api", 81, "--check", "none", "--timeout", "1s")
        until("the new service is served", lambda: code(last, "api.corp.internal") == NOERROR)
        nodes[0].start()
        until("the full TTL returns with the quorum", lambda: ttl(last.server, NAME) == 3600)
        assert lookup(last.server, NAME, A)[1] == lookup(nodes[0].server, NAME, A)[1]
        assert "dns.outdated" not in last.facts()


@pytest.mark.full
def test_a_hung_disk_is_reported_and_its_server_defers_to_the_others():
    with Cluster() as cluster:
        nodes, _ = start_servers(cluster)
        leader = until("a node leads", lambda: cluster.nodes.get(nodes[0].leader()))
        hung = next(node for node in nodes if node is not leader)
        hung.sync.write_text("3600")
        for number in range(80):  # more than the appends that the leader sends without an acknowledgment
            set_address(leader, f"10.1.1.{number}")
        until("the TTL is limited", lambda: ttl(hung.server, NAME) == 30 or code(hung) == SERVFAIL)
        until("the disk is reported", lambda: hung.facts().get("control.disk") == "not responding", 60)
        report = hung.cli("control status", "--local").stdout
        assert f"on {hung.name}: not responding" in report and f"the disk of {hung.name} does not respond" in report, report
        assert "has not completed a write" in hung.cli("status").stdout
        assert "hivemind_disk_failed 1" in hung.cli("metrics").stdout
        doctor = hivemind("doctor", "-c", hung.file)
        assert doctor.returncode == 1 and "a write has been unfinished" in " ".join(doctor.stdout.split()), doctor.stdout

        until("resolvers are sent to another server", lambda: code(hung) == SERVFAIL, 40)
        assert ttl(leader.server, NAME) == 3600
        for node in nodes:
            if node is not hung:
                node.kill()
        until("the last server answers again", lambda: ttl(hung.server, NAME) == 30)


@pytest.mark.full
def test_a_hung_disk_of_the_only_voter_is_a_loss_of_the_quorum():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n")
        sync = node.dir / "sync"
        node.start({"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_SYNC": str(sync), "ASAN_OPTIONS": "verify_asan_link_order=0"})
        until("the node is healthy", node.is_healthy)
        sync.write_text("3600")
        node.cli("announce", "web", 80, "--check", "none", "--timeout", "1s")
        until("the disk is reported", lambda: node.facts().get("control.disk") == "not responding", 60)
        report = node.cli("control status")
        assert report.returncode != 0 and "no quorum: the disk of c1 does not respond" in report.stdout + report.stderr, report
        node.kill()
