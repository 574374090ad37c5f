"""`hivemind revoke` of a control node on whose vote a named log depends."""

from cluster import until
from secure import Secure, run_ok, run_refused, voters


def list_replicas(node, log, keyword):
    rows = [line.split() for line in node.cli("log members", log).stdout.splitlines()]
    return sorted(row[0] for row in rows if len(row) > 2 and keyword in row[2])


def start_control_nodes(cluster):
    """Returns the leader, and then the two followers."""
    nodes = [cluster.found(), cluster.admit("c2", "control"), cluster.admit("c3", "control")]
    until("three vote", lambda: len(voters(nodes[0])) == 3)
    leader = until("there is a leader", nodes[0].leader)
    return sorted(nodes, key=lambda node: node.name != leader)


def create_log(node, log, leader, excluded):
    run_ok(node, "log create", log)
    run_ok(node, "log append", log, "before")
    for other in excluded:
        run_ok(node, "log remove", log, other.name)
    until("the voters are removed", lambda: len(list_replicas(node, log, "voter")) == 3 - len(excluded))
    until("the leadership has moved", lambda: node.cli("log transfer", log, leader.name).returncode == 0
          and list_replicas(node, log, "leader") == [leader.name])


def test_revoke_moves_votes_or_refuses():
    with Secure() as cluster:
        first, target, third = start_control_nodes(cluster)
        create_log(first, "leads", target, [third])
        create_log(first, "follows", third, [first])
        create_log(first, "everywhere", target, [])
        create_log(first, "alone", target, [first, third])
        assert "without its vote: alone." in run_refused(first, "revoke", target.name, "--yes")
        assert target.name in first.members()

        run_ok(first, "log add", "alone", third.name)
        until("the log has a learner", lambda: list_replicas(first, "alone", "learner"))
        run_ok(first, "revoke", target.name, "--yes")
        target.kill()
        for log in "leads", "follows", "everywhere", "alone":
            until(f"log {log} accepts writes", lambda log=log: first.cli("log append", log, "after").returncode == 0)
            assert "before" in run_ok(first, "log read", log, "--raw")


def test_an_offline_voter_can_be_revoked_by_force():
    with Secure() as cluster:
        first, target, third = start_control_nodes(cluster)
        create_log(first, "audit", target, [third])
        target.kill()
        until("the node is removed", lambda: target.name not in first.members())
        output = run_ok(first, "revoke", target.name, "--force")
        assert f"Revoked {target.name}" in output and "quorum: audit." in output and "hivemind control recover" in output


def test_revoke_checks_a_voter_that_the_event_log_has_removed():
    with Secure() as cluster:
        first, target, third = start_control_nodes(cluster)
        host = cluster.admit("h1", "host")
        create_log(first, "audit", target, [third])
        cluster.admit("c4", "control")
        run_ok(first, "log remove", "audit", "c4")
        until("the log has two voters", lambda: list_replicas(first, "audit", "voter") == sorted([first.name, target.name]))
        target.kill()
        host.kill()
        until("the voter is replaced", lambda: "c4" in voters(first) and f"\n{target.name} " not in run_ok(first, "control status"), 90)
        assert "without its vote: audit." in run_refused(first, "revoke", target.name)
        run_ok(first, "revoke", host.name)


def test_a_voter_that_was_just_revoked_does_not_count():
    """The logs keep a revoked voter for some milliseconds, and its last response is still recent."""
    with Secure() as cluster:
        first, target, third = start_control_nodes(cluster)
        create_log(first, "audit", target, [])
        until("the first node is revoked", lambda: first.cli("revoke", third.name, "--yes").returncode == 0)
        until("the second node is revoked", lambda: first.cli("revoke", target.name, "--yes").returncode == 0)
        target.kill()
        third.kill()
        until("the log accepts writes", lambda: first.cli("log append", "audit", "after").returncode == 0)
