"""Waits until nodes have applied the changes that their cluster has committed."""

import json
import pathlib
from typing import Any

from cluster import DEADLINE_S, Node, hivemind, until, without_sanitizers

Member = Node | pathlib.Path  # a daemon, or the control socket of another node, such as nginx's
Position = tuple[int, int]  # the epoch and the index of an event

# A node without the cluster state, such as a plain host, receives only the events of these kinds (hm_view_reports_members).
MEMBERSHIP_EVENTS = ("member_", "epoch_raised", "user_event")
STATE_FIELD = "removal_brake.hosts"  # in the status of exactly the nodes that have the cluster state


def run_query(member: Member, *words: str) -> str:
    if isinstance(member, Node):
        return member.poll(*words, "--format", "json").stdout
    return hivemind(*words, "--format", "json", "--socket", member, program=without_sanitizers(None)).stdout


def read_facts(member: Member) -> dict[str, str]:
    if isinstance(member, Node):
        return member.facts()
    return json.loads(run_query(member, "status") or "{}").get("details", {})


def read_committed_position(member: Member) -> Position | None:
    """Returns None unless a leader responds that has applied its whole log. A new leader can lag behind its predecessor."""
    report: dict[str, Any] = json.loads(run_query(member, "control", "status") or "{}")
    leaders = [node["name"] for node in report.get("nodes", []) if node["state"] == "leader"]
    if leaders != [report.get("reported_by")] or report["applied"] != report["last"]:
        return None
    return report["epoch"], report["index"]


def read_membership_position(member: Member, committed: Position) -> Position | None:
    """Returns the position of the last membership event up to `committed`, or None if the responding control node lags."""
    epoch, index = committed
    events = [json.loads(line) for line in run_query(member, "events").splitlines()]
    if not events or events[-1]["index"] < index:
        return None
    return epoch, max((event["index"] for event in events if event["index"] <= index and event["kind"].startswith(MEMBERSHIP_EVENTS)), default=0)


def has_applied(member: Member, committed: Position, source: Member) -> bool:
    facts = read_facts(member)
    if not facts or "dns.behind" in facts:
        return False
    position = int(facts["epoch"]), int(facts["index"])
    if position < committed:
        required = None if STATE_FIELD in facts else read_membership_position(source, committed)
        return required is not None and position >= required
    if "dns.serial" in facts:
        run_query(member, "dns", "query", "propagation.invalid")  # waits for the thread that writes the answers
    elif "nginx.table" in facts:
        read_facts(member)  # the node publishes its routing table in the iteration of its event loop that follows the event
    return True


def wait_until_applied(source: Member, *others: Member, seconds: float = DEADLINE_S) -> None:
    """Waits until these nodes have applied everything that is committed now, also to their DNS answers and routing tables.
    The cluster must have a leader, which `source` can reach.

    This does not cover what is not committed yet, such as the result of a health check or a reload, nor the rows of a dataset.
    A node reports one index for its two feeds, so a later membership event can hide that the node lacks a change of the state."""
    committed = until("the leader reports its last event", lambda: read_committed_position(source), seconds)
    for member in source, *others:
        name = member.name if isinstance(member, Node) else member
        until(f"{name} has applied event {committed[1]} of epoch {committed[0]}", lambda: has_applied(member, committed, source), seconds)
