"""Permanent loss of most control nodes, with real processes: one survivor continues, the others are fenced and
rejoin, and DNS clients notice nothing."""

import json
import shutil
import time

import dnsquery
from api_client import Api
from cluster import Cluster, free_ports, hivemind, until
from control_cluster import QueryLoop, by_name, control_plane, start, voters


def serve_dns(node):
    """From its next start on this control node answers for the zone as well; where."""
    server = ("127.0.0.1", free_ports(1)[0])
    assert "roles: [control]" in node.text
    node.file.write_text(node.text.replace("roles: [control]", "roles: [control, dns]") +
                         f"dns:\n  listen: [\"{server[0]}:{server[1]}\"]\n  zones:\n"
                         "    - name: corp.internal\n")
    return server


def serve_http(node):
    """From its next start on; its API."""
    port = free_ports(1)[0]
    assert "roles: [control]" in node.text
    node.file.write_text(node.text.replace("roles: [control]", "roles: [control, http]") +
                         f"http: {{listen: '127.0.0.1:{port}'}}\n")
    return Api(port)


def rcode(server, name):
    reply = dnsquery.lookup(server, name, dnsquery.A)
    return reply[0] if reply else None


def lose_majority(nodes):
    """Kills the first and the last; the one in between survives."""
    first, survivor, last = nodes
    first.kill()
    last.kill()
    until("degraded", lambda: survivor.cli("control status").returncode == 5)
    return first, survivor, last


def test_a_surviving_control_node_recovers_the_cluster():
    with Cluster() as cluster:
        nodes, join, dns, host, server = start(cluster)
        nodes[2].stop()
        nodes[2].file.with_suffix(".d").mkdir(exist_ok=True)
        (nodes[2].file.with_suffix(".d") / "store.yaml").write_text("roles: [store]\n")
        nodes[2].start()
        until("it has a dataset", lambda: "replicas on c3" in nodes[2].cli("store create", "shared").stdout)
        until("and a row", lambda: nodes[2].cli("store set", "shared", "k1", "name=Ann").returncode == 0)
        until("all three vote", lambda: voters(nodes[1]) == 3 and nodes[2].is_healthy())
        early = nodes[1].cli("control recover", "--yes")
        assert early.returncode == 1 and "nothing to recover" in early.stderr, early
        query_loop = QueryLoop(server, "web.corp.internal")
        query_loop.start()
        serial = dnsquery.serial(server, "corp.internal")
        first, survivor, last = lose_majority(nodes)

        attempt = survivor.cli("control recover")  # without a terminal: no
        assert "join tokens become invalid" in attempt.stdout, attempt
        assert attempt.returncode == 1 and "nothing was changed" in attempt.stderr, attempt
        assert "epoch 65537 replaces epoch 1" in attempt.stdout and "c3 at" in attempt.stdout, attempt
        assert "its services are not served until" in attempt.stdout, attempt
        assert survivor.cli("control status").returncode == 5
        done = survivor.cli("control recover", "--yes")
        assert done.returncode == 0 and "epoch 65537" in done.stdout, done
        until("it has a quorum of one", lambda: voters(survivor) == 1)
        assert survivor.cli("control status").returncode == 0
        # The others follow by themselves, and what they serve is of the new epoch.
        until("the dns server follows", lambda: dns.facts().get("epoch") == "65537")
        until("the host follows", lambda: host.facts().get("epoch") == "65537")
        until("they are healthy", lambda: dns.is_healthy() and host.is_healthy())
        until("the serial is another",
              lambda: dnsquery.serial(server, "corp.internal") >= serial + (1 << 20))
        done = host.cli("announce", "api", "9090", "--timeout", "10s")
        assert done.returncode == 0, done

        # An old voter with its disk is fenced, stays so over a restart, and comes back anew.
        old = serve_dns(last)  # it answered for the zone, too
        last.start()
        until("it is fenced", lambda: "fenced" in last.cli("status").stdout)
        until("it answers nothing any more",
              lambda: rcode(old, "web.corp.internal") == dnsquery.SERVFAIL)
        refused = last.cli("members", "--all")
        assert refused.returncode == 1 and "control rejoin" in refused.stderr, refused
        assert last.stop() == 0
        last.start()
        until("it is still fenced", lambda: "fenced" in last.cli("control status").stdout)
        assert rcode(old, "web.corp.internal") == dnsquery.SERVFAIL
        assert last.facts()["dns.complete"] == "no: fenced", last.facts()
        assert by_name(survivor).keys() == {"c2"}, by_name(survivor)
        # The survivor tells who has to come back, and how.
        message = survivor.facts()["control.fenced"]
        assert f"c1 (127.0.0.1:{first.port})" in message and f"c3 (127.0.0.1:{last.port})" in message, message
        output = hivemind("doctor", "-c", survivor.file).stdout
        assert f"c3 (127.0.0.1:{last.port}) is still running" in output and "c1 (" not in output, output
        assert "hivemind control rejoin --yes" in output, output
        output = hivemind("doctor", "-c", host.file).stdout
        assert "node c1 is down: it has not rejoined since a restore or recovery." in output, output
        for words in (), ("--yes",):  # it is not even asked
            done = host.cli("control rejoin", *words)
            assert done.returncode == 1 and "not fenced" in done.stderr, done
            assert "will move its control data" not in done.stdout, done
        done = last.cli("control rejoin")
        assert done.returncode == 1 and "join the recovered control plane" in done.stdout, done
        assert "fenced" in last.cli("control status").stdout
        done = last.cli("control rejoin", "--yes", "--format", "json")
        assert done.returncode == 0 and json.loads(done.stdout) == {"rejoins": True}, done
        until("it is a member again", last.is_healthy)
        until("it answers again", lambda: rcode(old, "web.corp.internal") == dnsquery.NOERROR)
        until("the rows that it alone has are there", lambda: "Ann" in last.cli("store list", "shared").stdout)
        assert (last.data / "quarantine-1" / "identity").exists()
        assert list((last.data / "quarantine-1").glob("journal-*"))
        # One that lost its disk is new. A machine at its address is not taken for it, whatever its name.
        shutil.rmtree(first.data)
        first.file.write_text(first.text.replace("name: c1", "name: c4").replace("control:", join + "control:"))
        first.start()
        until("it joins", first.is_healthy)
        until("all three vote", lambda: voters(survivor) == 3)
        assert survivor.members() == ["c2", "c3", "c4", "d1", "h1"]
        assert "control.fenced" not in survivor.facts()
        survivor.kill()
        done = host.cli("announce", "late", "9091", "--timeout", "15s")
        assert done.returncode == 0, done
        query_loop.end()


def test_two_recoveries_fence_each_other():
    with Cluster() as cluster:
        nodes, _ = control_plane(cluster)
        for node in nodes:
            node.kill()
        server = serve_dns(nodes[1])
        api = serve_http(nodes[2])
        # Each goes on alone, unaware of the other.
        for node in (nodes[1], nodes[2]):
            node.start()
            until("degraded", lambda node=node: node.cli("control status").returncode == 5)
            until("it recovers", lambda node=node:
                  node.cli("control recover", "--yes").returncode == 0)  # once it has started
            until("it goes on", lambda node=node: voters(node) == 1)
            node.kill()
        for node in (nodes[1], nodes[2]):
            node.start()
        for node in (nodes[1], nodes[2]):
            until(f"{node.name} is fenced", lambda node=node: "fenced" in node.cli("status").stdout)
        until("it answers nothing", lambda: rcode(server, "corp.internal") == dnsquery.SERVFAIL)
        assert api.get("/livez") == "ok\n"
        for path in ("/readyz", "/services"):
            status, headers, response = api.send("GET", path)
            assert (status, headers["Retry-After"]) == (503, "1") and "recover" in str(response), (path, status, response)
        nodes[1].kill()
        nodes[1].start()
        until("it is still fenced", lambda: "fenced" in nodes[1].cli("status").stdout)
        assert "same epoch" in nodes[1].cli("status").stdout, "`control rejoin` on both would leave no log"
        # People say which one counts.
        done = nodes[1].cli("control recover", "--yes")
        assert done.returncode == 0 and "epoch 131073" in done.stdout, done
        until("it is healthy", nodes[1].is_healthy)
        until("it answers again", lambda: rcode(server, "corp.internal") == dnsquery.NOERROR)
        assert nodes[2].cli("control rejoin", "--yes").returncode == 0
        until("one control plane", nodes[2].is_healthy)
        assert nodes[1].members() == nodes[2].members() == ["c2", "c3"]


def ids(node):
    return {one["name"]: one["id"] for one in node.json("members", "--all")["members"]}


def begin_with_a_snapshot(nodes):
    """What they had comes from a backup: the log before it is in nobody's journal."""
    file = nodes[0].cluster.dir / "backup"
    assert nodes[0].cli("control backup", file).returncode == 0
    for node in nodes:
        node.kill()
        shutil.rmtree(node.data)
    done = hivemind("control", "restore", file, "-c", nodes[0].file, "--yes")
    assert done.returncode == 0, done
    for node in nodes:
        node.start()
    until("all vote", lambda: voters(nodes[0]) == len(nodes))


def test_a_voter_without_its_journal_becomes_a_new_node():
    """Who deletes a journal deletes votes: the node comes back, but not as the voter it was."""
    with Cluster() as cluster:
        nodes, _ = control_plane(cluster)
        begin_with_a_snapshot(nodes)
        victim = nodes[1]
        before = ids(nodes[0])[victim.name]
        victim.kill()
        lost = list(victim.data.glob("journal-*"))
        assert lost
        for file in lost:
            file.unlink()
        snapshots = [file.name for file in victim.data.glob("snapshot-*")]
        victim.start()
        until("it says so", lambda: victim.logged("journal is missing"))
        until("it is back", victim.is_healthy)
        aside = [file.name for file in victim.data.glob("quarantine-1/snapshot-*")]
        assert sorted(aside) == sorted(snapshots) and snapshots
        until("all vote", lambda: voters(nodes[0]) == 3)
        assert ids(nodes[0])[victim.name] != before
        assert ids(victim) == ids(nodes[0])


def test_a_voter_with_an_empty_journal_becomes_a_new_node():
    """A repair of the file system leaves such files. One that is damaged in the middle stops the node, which names the way out."""
    with Cluster() as cluster:
        nodes, _ = control_plane(cluster)
        victim = nodes[1]
        before = ids(nodes[0])[victim.name]
        for number in range(10):  # damage in the last write would be taken for a power cut
            assert nodes[0].cli("emit", "mark", f"number {number}").returncode == 0
        until("it has them", lambda: "number 9" in victim.cli("events").stdout)
        victim.kill()
        file = min(victim.data.glob("journal-*"))
        file.write_bytes(file.read_bytes().replace(b"number 0", b"damage 0"))
        assert victim.start().wait() != 0 and victim.logged("move journal-* and snapshot-* out")
        for file in victim.data.glob("journal-*"):
            file.write_bytes(b"")
        until("it is back", victim.start().is_healthy)
        until("all vote", lambda: voters(nodes[0]) == 3)
        assert ids(nodes[0])[victim.name] != before and victim.logged("journal is empty")


def test_a_disk_image_of_a_former_sole_voter_overwrites_nothing():
    for learners in 0, 1:
        with Cluster() as cluster:
            ports = free_ports(3)
            first = cluster.add("c0", ports[0], "control, host", "control: {bootstrap: true}\n").start()
            others = [cluster.add(f"c{i}", ports[i], "control, host", f"join: [127.0.0.1:{ports[0]}]\n") for i in (1, 2)]
            for node in others[:learners]:
                node.start()
            until("the first day", lambda: first.is_healthy() and first.facts().get("control.learners") == str(learners))
            first.stop()
            shutil.copytree(first.data, cluster.dir / "image")
            for node in first, *others[learners:]:
                node.start()
            until("three vote", lambda: all(node.facts().get("control.voters") == "3" for node in others))
            first.kill()
            shutil.rmtree(first.data)
            shutil.move(cluster.dir / "image", first.data)
            until("the others go on", lambda: others[0].cli("announce", "late", "8080").returncode == 0)
            first.start()
            until("it tells of them", lambda: "with different voters" in first.cli("status").stdout)
            assert others[0].cli("announce", "later", "8080").returncode == 0 and others[0].leader() != "c0"
            assert first.cli("control rejoin", "--yes").returncode == 0
            until("it is one of them", lambda: "later" in first.cli("services").stdout)


def test_a_host_rolled_back_to_an_older_disk_image_rejoins():
    """A machine that was rolled back goes on as the node that it was, at once."""
    with Cluster() as cluster:
        _, join = control_plane(cluster)
        host = cluster.add("h1", free_ports(1)[0], "host", join)
        copy = cluster.dir / "copy"
        starts, begun = 4, time.time()
        for _ in range(starts):
            host.start()
            until("it is in", host.is_healthy)
            assert host.cli("announce", "web", "8080").returncode == 0
            host.stop()
            if not copy.exists():
                shutil.copytree(host.data, copy)
        shutil.rmtree(host.data)
        copy.rename(host.data)
        until("no start is ahead of the clock", lambda: time.time() > begun + starts + 1)
        host.start()
        until("it is in", host.is_healthy)
        done = host.cli("announce", "api", "9090", "--timeout", "5s")
        assert done.returncode == 0, (done.stdout, done.stderr)
        assert not host.logged("EXPIRED")
