"""Role store: the writes through one node keep their order when the node fails over to another replica."""

import json
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, until
from paths import CLOCK_LIBRARY
from store_cluster import TOKEN, http_request, own_rows


def start(node, clock_offset_s=0):
    assert os.path.exists(CLOCK_LIBRARY), f"build {CLOCK_LIBRARY}: without it, the clocks do not differ"
    (node.dir / "clock").write_text(str(clock_offset_s))
    node.start({"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(node.dir / "clock"),
                "HIVEMIND_SYNC": str(node.dir / "sync"), "ASAN_OPTIONS": "verify_asan_link_order=0"})
    until(f"{node.name} is healthy", node.is_healthy)
    return node


def try_write(node, *changes):
    return subprocess.run([HIVEMIND, "store", "import", "blog", "--socket", node.socket, "--timeout", "30s"], text=True,
                          input="\n".join(map(json.dumps, changes)), capture_output=True, env=ENVIRONMENT, check=False)


def write(node, *changes):
    until(f"{changes} is acknowledged", lambda: try_write(node, *changes).returncode == 0)


def write_over_http(node, method, key, row=None):
    until(f"{method} {key} is acknowledged", lambda: http_request(node.http_port, method, f"/blog/{key}", row)[0] in (200, 202))


def create_dataset(cluster, role="store"):
    """Returns a node with this role but without a replica, and the two replicas."""
    ports = free_ports(5)
    front = start(cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n"))
    replicas = [start(cluster.add(f"s{i}", ports[i], "store", f"join: [127.0.0.1:{ports[0]}]\n")) for i in (1, 2)]
    until("the dataset exists", lambda: replicas[1].cli("store create", "blog", "--replicas", "2").returncode == 0)
    settings = f"join: [127.0.0.1:{ports[0]}]\n"
    if role == "http":
        tokens = front.dir / "tokens"
        tokens.write_text(f"{TOKEN} admin\n")
        tokens.chmod(0o600)
        settings += f"http: {{listen: '127.0.0.1:{ports[4]}', tokens: {tokens}}}\n"
    front = cluster.add("front", ports[3], role, settings)
    front.http_port = ports[4]
    start(front)
    write(front, {"put": "patched", "row": {"v": 0}}, {"put": "replaced", "row": {"v": 0}})
    until("both replicas have the rows", lambda: all(len(own_rows(node)) == 2 for node in replicas))
    return front, *replicas


def check_failover_to_a_slower_clock(role):
    with Cluster() as cluster:
        front, fast, slow = create_dataset(cluster, role)
        slow.kill()
        write(front, {"patch": "patched", "row": {"v": 1}})
        write(front, *({"put": key, "row": {"v": 1}} for key in ("put", "deleted", "replaced")))
        fast.kill()
        start(slow, -120)
        write(front, {"put": "put", "row": {"v": 2}}, {"delete": "deleted"})
        unrelated_patch = {"patch": "patched", "row": {"v": 2}}
        if role == "store":  # on other nodes, a missing put blocks all patches of the dataset
            write(front, unrelated_patch)
        patch = {"patch": "replaced", "row": {"v": 2}}
        refused = try_write(front, patch)
        assert refused.returncode != 0 and "cannot order this write" in refused.stderr, refused
        start(fast)
        write(front, patch)
        if role != "store":
            write(front, unrelated_patch)
        expected = {key: {"v": 2} for key in ("patched", "put", "replaced")}
        try:
            until("the later writes win", lambda: own_rows(fast) == own_rows(slow) == expected)
        finally:
            print("rows of the replicas:", own_rows(fast), own_rows(slow))


def test_write_order_survives_failover_to_a_slower_clock():
    check_failover_to_a_slower_clock("store")


def test_write_order_survives_failover_of_a_plain_host():
    check_failover_to_a_slower_clock("host")


def test_write_order_survives_failover_of_an_http_node():
    with Cluster() as cluster:
        front, fast, slow = create_dataset(cluster, "http")
        slow.kill()
        write_over_http(front, "PATCH", "patched", {"v": 1})
        write_over_http(front, "PATCH", "replaced", {"v": 1})
        write(fast, {"put": "marker", "row": {}})
        fast.kill()
        start(slow, -120)
        write_over_http(front, "PATCH", "patched", {"v": 2})
        write_over_http(front, "DELETE", "replaced")
        start(fast)
        until("the replicas agree", lambda: "marker" in own_rows(slow) and own_rows(fast) == own_rows(slow))
        assert own_rows(slow) == {"patched": {"v": 2}, "marker": {}}, own_rows(slow)


def test_a_restart_with_a_slower_clock_is_not_a_rollback():
    """An idle replica reports timestamps without committing them. Its next writer must start after them."""
    with Cluster() as cluster:
        front, fast, slow = create_dataset(cluster, "host")
        idle_ms = time.time() * 1000 + 2000
        until("the idle replicas have exchanged version vectors", lambda: all(
            replica["last_contact_ms"] > idle_ms for replica in fast.json("store status", "blog")[0]["replicas"]))
        slow.kill()
        write(front, {"put": "row", "row": {"v": 1}}, {"put": "marker", "row": {}})
        fast.kill()
        start(slow, -120)
        write(front, {"put": "row", "row": {"v": 2}})
        start(fast)
        until("the replicas agree", lambda: "marker" in own_rows(slow) and own_rows(fast) == own_rows(slow))
        discarded = [file.read_text() for file in slow.data.glob("store/*.aside")]
        assert own_rows(slow)["row"] == {"v": 2} and not discarded, (own_rows(slow), discarded)


def check_abandoned_attempt(role, fails=False):
    """A replica applies a write but does not respond, so the node repeats the write on the other replica.
    With `fails`, the other replica starts only after the write has failed."""
    with Cluster() as cluster, ThreadPoolExecutor() as pool:
        front, fast, slow = create_dataset(cluster, role)
        slow.kill()
        write(front, {"put": "row", "row": {"v": 0}})
        (fast.dir / "sync").write_text("60")
        first = pool.submit(try_write if fails else write, front,
                            {"put": "row", "row": {"v": "first-value"}}, {"put": "other", "row": {}})
        log, = (fast.data / "store").glob("*.db-wal")
        until("the replica waits for its disk", lambda: b"first-value" in log.read_bytes())
        fast.kill()
        (fast.dir / "sync").unlink()
        if fails:
            assert first.result().returncode != 0
        start(slow, -120)
        first.result()
        write(front, {"put": "row", "row": {"v": 2}})
        start(fast)
        write(fast, {"put": "marker", "row": {}})
        until("the replicas agree", lambda: "marker" in own_rows(slow) and own_rows(fast) == own_rows(slow))
        assert own_rows(slow)["row"] == {"v": 2}, own_rows(slow)


def test_an_abandoned_attempt_does_not_undo_later_writes():
    check_abandoned_attempt("store")


def test_an_abandoned_attempt_of_a_plain_host_does_not_undo_later_writes():
    check_abandoned_attempt("host")


def test_a_failed_write_of_a_plain_host_does_not_undo_later_writes():
    check_abandoned_attempt("host", fails=True)


def test_a_discarded_write_does_not_block_its_row():
    with Cluster() as cluster:
        # A third store node could become a temporary replica after the clock jump, and keep the write.
        _, node, other = create_dataset(cluster, "host")
        (node.dir / "clock").write_text("3600")
        until("the replica is rejected", lambda: "the other replicas reject" in node.cli("status").stdout)
        write(node, {"put": "row", "row": {"v": 1}})
        (node.dir / "clock").write_text("0")
        until("the write is discarded", lambda: "row" not in own_rows(node))
        write(node, {"patch": "row", "row": {"v": 2}})
        until("the next write is replicated", lambda: own_rows(other).get("row") == {"v": 2})
        # The response to the rejected push, whose timestamp is later, must not end the wait for acknowledgments.
        until("ten consecutive writes wait for the other replica", lambda: all(
            "on 2 of 2" in node.cli("store set", "blog", "row", "v:=3").stdout for _ in range(10)))
