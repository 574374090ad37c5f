"""Tests named logs with real processes: appends and reads on any node, the loss of a leader, and all error cases."""

import json
import subprocess

import pytest

from cluster import BUILD, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until


def log(node, verb, *arguments, data=None):
    """Runs `hivemind log VERB` on a node; `data` is bytes for its input."""
    return subprocess.run([str(HIVEMIND), "log", verb, *map(str, arguments), "--socket",
                           str(node.socket)], env=ENVIRONMENT, capture_output=True, timeout=60,
                          input=data if data is not None else b"", check=False)


def run_ok(node, verb, *arguments, data=None):
    done = log(node, verb, *arguments, data=data)
    assert done.returncode == 0, (node.name, verb, arguments, done.stdout, done.stderr)
    return done.stdout.decode()


def refused(node, code, expected, verb, *arguments, data=None):
    done = log(node, verb, *arguments, data=data)
    assert done.returncode == code, (verb, arguments, done.returncode, done.stdout, done.stderr)
    assert expected in done.stderr.decode(), (verb, arguments, expected, done.stderr)


def items(node, name, *arguments):
    return [json.loads(line) for line in
            run_ok(node, "read", name, *arguments, "--format", "json").splitlines()]


def texts(node, name, *arguments):
    return [item["data"] for item in items(node, name, *arguments)]


def info(node, name):
    logs = json.loads(run_ok(node, "list", "--format", "json"))
    return next((one for one in logs if one["name"] == name), None)


def begin(cluster, controls, hosts=1):
    ports = free_ports(controls + hosts)
    joins = ", ".join(f"127.0.0.1:{port}" for port in ports[:controls])
    nodes = []
    for i, port in enumerate(ports):
        role = "control" if i < controls else "host"
        name = f"c{i}" if i < controls else f"h{i - controls}"
        # Hosts may not delete logs or change who carries them, unless this says so.
        text = f"join: [{joins}]\nauth: {{commands: [host]}}\n"
        if i == 0:
            text = "control: {bootstrap: true}\nauth: {commands: [host]}\n" if controls == 1 else \
                text + "control: {bootstrap: true}\n"
        nodes.append(cluster.add(name, port, role, text).start())
    for node in nodes:
        until(f"{node.name} is healthy", node.is_healthy)
    if controls == 3:
        until("three vote", lambda: nodes[0].facts().get("control.voters") == "3")
    return nodes


def leads(nodes, name):
    """The node that leads a log, as soon as one does."""
    def query():
        report = info(next(node for node in nodes if node.alive()), name)
        return next((node for node in nodes
                     if report and node.name == report["leader"] and node.alive()), None)
    return until(f"somebody leads {name}", query)


def test_append_and_read_on_every_node():
    with Cluster() as cluster:
        nodes = begin(cluster, 3)
        host = nodes[3]
        run_ok(host, "create", "audit")
        written = []
        for round_number in range(3):
            for node in nodes:
                text = f"{node.name}-{round_number}"
                index = int(run_ok(node, "append", "audit", text))
                written.append(text)
                assert index == len(written), (index, written)
        for node in nodes:
            assert texts(node, "audit") == written, node.name
        assert texts(host, "audit", "--from", 3, "--to", 5) == written[2:5]
        report = info(host, "audit")
        assert report["newest"] == len(written) and report["voters"] == 3, report

        # A follower of the log sees what comes, once and in order, over the loss of the leader.
        leader = leads(nodes, "audit")
        watcher = next(node for node in nodes[:3] if node is not leader)
        with subprocess.Popen([str(HIVEMIND), "log", "follow", "audit", "--raw", "--socket",
                               str(watcher.socket)], env=ENVIRONMENT,
                              stdout=subprocess.PIPE) as follow:
            session = hivemind("log", "session").stdout.strip()
            leader.kill()
            for seq in range(1, 11):
                text = f"after-{seq}"
                for _ in range(2):  # the second is a retry, on another node
                    index = int(run_ok(host if _ else watcher, "append", "audit", text, "--session",
                                       session, "--seq", seq))
                    assert index == len(written) + 1, (index, len(written))
                written.append(text)
            expected = "".join(written).encode()
            assert follow.stdout.read(len(expected)) == expected
            follow.kill()
        left = [node for node in nodes if node.alive()]
        for node in left:
            assert texts(node, "audit") == written, node.name

        # The one that was killed comes back with its journal, and has it all.
        leader.start()
        until("it is back", leader.is_healthy)
        until("it has caught up", lambda: log(leader, "read", "audit", "--local", "--from",
                                              len(written)).returncode == 0)
        assert texts(leader, "audit", "--local") == written

        # Everything stopped and started again.
        run_ok(host, "snapshot", "audit")
        for node in nodes[:3]:
            node.kill()
        for node in nodes[:3]:
            node.start()
        for node in nodes[:3]:
            until(f"{node.name} is healthy", node.is_healthy)
        assert texts(host, "audit") == written
        assert int(run_ok(host, "append", "audit", "last")) == len(written) + 1


def test_entries_hold_arbitrary_bytes():
    with Cluster() as cluster:
        nodes = begin(cluster, 1)
        run_ok(nodes[0], "create", "blobs", "--keep", 4)
        blob = bytes(range(256)) * 2000
        assert run_ok(nodes[1], "append", "blobs", data=blob).strip() == "1"
        assert run_ok(nodes[0], "append", "blobs", "-", data=b"").strip() == "2"
        refused(nodes[0], 2, "standard input", "append", "-n", "blobs", "data")
        done = log(nodes[1], "read", "blobs", "--raw")
        assert done.stdout == blob
        assert "base64" in items(nodes[1], "blobs")[0]
        assert items(nodes[1], "blobs")[1]["data"] == ""
        line = run_ok(nodes[1], "read", "blobs", "--to", 1).split("  ")[2]
        assert line.startswith("\\x00\\x01"), line[:20]
        run_ok(nodes[0], "create", "text")
        run_ok(nodes[0], "append", "text", "\u00e4\u009b")
        assert run_ok(nodes[0], "read", "text").rstrip().endswith("  \u00e4\\xc2\\x9b")
        assert '"\u00e4\\u009b"' in run_ok(nodes[0], "read", "text", "--format", "json")

        # A large read comes in pages.
        for number in range(3):
            run_ok(nodes[0], "append", "blobs", data=bytes([48 + number]) * 1000000)
        done = log(nodes[1], "read", "blobs", "--from", 3, "--raw")
        assert done.stdout == b"".join(bytes([48 + n]) * 1000000 for n in range(3))

        # Of five entries four are kept: the first is told to be gone.
        refused(nodes[1], 1, "starts at index 2", "read", "blobs", "--from", 1)
        assert [item["index"] for item in items(nodes[0], "blobs")] == [2, 3, 4, 5]

        # A newline at the end is a byte as others are, unless it is not meant.
        run_ok(nodes[1], "append", "blobs", data=b"line\n")
        run_ok(nodes[1], "append", "-n", "blobs", data=b"line\n\n")
        run_ok(nodes[1], "append", "blobs", "-", "-n", data=b"line")
        assert texts(nodes[1], "blobs")[1:] == ["line\n", "line\n", "line"]


def test_range_reads_and_leadership_commands_check_their_arguments():
    with Cluster() as cluster:
        node, host = begin(cluster, 1)
        run_ok(host, "create", "orders", "--keep", 3)
        assert texts(host, "orders", "--to", 5) == []
        for number in range(1, 6):
            run_ok(host, "append", "orders", number)
        assert texts(host, "orders", "--from", 4, "--to", 100) == ["4", "5"]
        refused(host, 3, "entry 6 does not exist", "read", "orders", "--from", 6, "--to", 100)
        refused(host, 1, "2 is no longer retained", "read", "orders", "--to", 2)
        refused(host, 2, "--raw", "read", "orders", "--raw", "--format", "json")
        with open("/dev/full", "wb") as full:
            done = subprocess.run([str(HIVEMIND), "log", "read", "orders", "--socket",
                                   str(host.socket)], env=ENVIRONMENT, stdout=full, timeout=30,
                                  stderr=subprocess.PIPE, check=False)
        assert done.returncode == 1 and b"No space left" in done.stderr, done
        assert "c0 is already the leader of log orders" in run_ok(host, "transfer", "orders", "c0")
        refused(host, 3, "h0 is not a voter of log orders", "transfer", "orders", "h0")
        refused(host, 3, "no node other than the leader", "transfer", "orders")
        refused(host, 3, "member c9 not found", "transfer", "orders", "c9")
        report = json.loads(run_ok(host, "append", "orders", "x", "--format", "json"))
        assert report == {"log": "orders", "index": 6, "text": ""}, report
        node.kill()
        refused(host, 5, "before you append it again", "append", "orders", "y")


@pytest.mark.large
def test_invalid_log_commands_are_rejected():
    with Cluster() as cluster:
        nodes = begin(cluster, 3)
        host = nodes[3]
        refused(host, 3, "log nothing does not exist", "append", "nothing", "x")
        refused(nodes[0], 3, "log nothing does not exist", "read", "nothing")
        refused(host, 3, "log nothing does not exist", "read", "nothing", "--local")
        refused(host, 3, "log nothing does not exist", "delete", "nothing")
        refused(host, 3, "log nothing does not exist", "members", "nothing")
        refused(host, 2, "letters, digits", "create", "no_label")
        refused(host, 1, "name events is reserved", "create", "Events")
        refused(host, 2, "from 1 to 131072", "create", "big", "--keep", 1000000)
        run_ok(host, "create", "Orders")
        refused(nodes[1], 1, "log orders already exists", "create", "orders")
        assert int(run_ok(host, "append", "orders", "x")) == 1
        refused(host, 3, "log orders ends at index 1", "read", "orders", "--from", 2)
        refused(host, 2, "exceeds the limit", "append", "orders", data=b"x" * (1 << 20))
        refused(host, 2, "must be used together", "append", "orders", "x", "--seq", 1)
        refused(host, 2, "from 1 to 9223372036854775807", "append", "orders", "x", "--session",
                "0" * 31 + "1", "--seq", 2**63)
        refused(host, 2, "expected NAME", "append")
        old = "0" * 31 + "1"
        refused(host, 1, "session is unknown", "append", "orders", "x", "--session", old, "--seq",
                1)
        refused(host, 2, "does not have the control role", "remove", "orders", "h0")
        refused(host, 3, "member nobody not found", "add", "orders", "nobody")
        refused(host, 3, "member nobody not found", "transfer", "orders", "nobody")
        refused(host, 2, "invalid log name", "create", "role.x")
        for number in range(59):
            run_ok(nodes[0], "create", f"log-{number}")
        refused(host, 1, "the limit is 60", "create",
                "one-more")
        assert len(json.loads(run_ok(host, "list", "--format", "json"))) == 60

        # Without a quorum it says so, and reads of one's own copy still work.
        leader = leads(nodes, "orders")
        others = [node for node in nodes[:3] if node is not leader]
        for node in others:
            node.kill()
        refused(leader, 5, "no leader with a quorum", "append", "orders", "y")
        refused(host, 5, "no leader with a quorum", "append", "orders", "y")
        refused(leader, 5, "no leader with a quorum", "read", "orders")
        assert texts(leader, "orders", "--local") == ["x"]
        for node in others:
            node.start()
        until("it goes on", lambda: log(host, "append", "orders", "z").returncode == 0)
        assert texts(host, "orders")[-1] == "z"


def test_replicas_and_leadership_can_be_moved():
    with Cluster() as cluster:
        nodes = begin(cluster, 3)
        host = nodes[3]
        run_ok(host, "create", "moves")
        run_ok(host, "append", "moves", "a")
        leader = leads(nodes, "moves")
        other = next(node for node in nodes[:3] if node is not leader)
        run_ok(host, "transfer", "moves", other.name)
        until("leadership moved", lambda: info(host, "moves")["leader"] == other.name)
        assert f"{other.name} is already the leader of log moves" in run_ok(host, "transfer", "moves", other.name)
        refused(host, 3, f"{host.name} is not a voter of log moves", "transfer", "moves", host.name)
        assert f"no longer replicated on {other.name}" in run_ok(host, "remove", "moves", other.name)
        listed = [one["name"] for one in json.loads(run_ok(host, "members", "moves", "--format", "json"))]
        assert len(listed) == len(set(listed)), listed

        def states():
            result = log(host, "members", "moves", "--format", "json")
            return {m["name"]: m["state"] for m in json.loads(result.stdout)} \
                if result.returncode == 0 else {}
        until("it is out", lambda: states().get(other.name) == "excluded" and
              any("leader" in state for state in states().values()))
        assert int(run_ok(host, "append", "moves", "b")) == 2
        run_ok(host, "add", "moves", other.name)
        until("it votes again", lambda: "voter" in states().get(other.name, ""))
        until("it has all", lambda: log(other, "read", "moves", "--local", "--from",
                                        2).returncode == 0)

        # A deleted log is gone with its name and its files; a new one of that name is another.
        run_ok(host, "snapshot", "moves")
        run_ok(host, "delete", "moves")
        for node in nodes[:3]:
            until("its snapshot is gone", lambda: not list(node.data.glob("snapshot-00000001")))
        run_ok(host, "create", "moves")
        assert int(run_ok(host, "append", "moves", "new")) == 1
        assert info(host, "moves")["id"] == 2
        for node in nodes[:3]:
            node.kill()
            node.start()
        for node in nodes[:3]:
            until(f"{node.name} is healthy", node.is_healthy)
        assert texts(host, "moves") == ["new"]
        run_ok(host, "remove", "moves", nodes[0].name)
        run_ok(host, "remove", "moves", nodes[1].name)
        refused(host, 1, "last replica", "remove", "moves", nodes[2].name)


def test_a_session_uses_the_clock_of_its_log():
    with Cluster() as cluster:
        control, host = begin(cluster, 1)
        run_ok(control, "create", "audit")
        run_ok(host, "append", "audit", "first")
        clock = cluster.dir / "clock"
        clock.write_text("-86400")
        wrong_clock = {"LD_PRELOAD": BUILD / "tests/system/clock.so", "HIVEMIND_CLOCK": clock,
                       "ASAN_OPTIONS": "verify_asan_link_order=0"}
        local, from_log = (hivemind("log", "session", *name, "--socket", host.socket, env=wrong_clock).stdout.strip()
                           for name in ([], ["audit"]))
        refused(host, 1, "session is unknown", "append", "audit", "x", "--session", local, "--seq", 1)
        assert int(run_ok(host, "append", "audit", "x", "--session", from_log, "--seq", 1)) == 2
        refused(host, 3, "log nothing does not exist", "session", "nothing")
