"""Tests unique names with real processes: all nodes agree on each name's owner, even after the loss of a leader. Also
tests the errors without a quorum."""

import concurrent.futures
import contextlib
import http.client
import json
import shutil
import subprocess
import threading

from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, until


def names(node, verb, *arguments):
    """Runs `hivemind names VERB` on a node."""
    return subprocess.run([str(HIVEMIND), "names", verb, *map(str, arguments), "--socket",
                           str(node.socket)], env=ENVIRONMENT, capture_output=True, timeout=60,
                          text=True, stdin=subprocess.DEVNULL, check=False)


def run_ok(node, verb, *arguments):
    done = names(node, verb, *arguments)
    assert done.returncode == 0, (node.name, verb, arguments, done.stdout, done.stderr)
    return done.stdout


def refused(node, code, expected, verb, *arguments):
    done = names(node, verb, *arguments)
    assert done.returncode == code, (verb, arguments, done.returncode, done.stdout, done.stderr)
    assert expected in done.stderr, (verb, arguments, expected, done.stderr)


def begin(cluster, controls, hosts=1, with_names=None):
    """Control nodes, the first `with_names` of which (all by default) have the role too."""
    with_names = controls if with_names is None else with_names
    ports = free_ports(controls + hosts)
    joins = ", ".join(f"127.0.0.1:{port}" for port in ports[:controls])
    nodes = []
    for i, port in enumerate(ports):
        roles = "host" if i >= controls else "control, names" if i < with_names else "control"
        name = f"c{i}" if i < controls else f"h{i - controls}"
        # The first founds at once, as it has nobody to ask.
        text = f"join: [{joins}]\n" if i else "control: {bootstrap: true}\n"
        nodes.append(cluster.add(name, port, roles, text).start())
    for node in nodes:
        until(f"{node.name} is healthy", node.is_healthy)
    if controls == 3:
        until("three vote", lambda: nodes[0].facts().get("control.voters") == "3")
    return nodes


def members(node):
    """States of the log's participants by name; none while it has no leader."""
    done = subprocess.run([str(HIVEMIND), "log", "members", "role.names", "--format", "json",
                           "--socket", str(node.socket)], env=ENVIRONMENT, capture_output=True,
                          text=True, timeout=60, check=False)
    return {one["name"] or "": one["state"] for one in json.loads(done.stdout)} \
        if done.returncode == 0 else {}


def voters(node):
    return sorted(name for name, state in members(node).items() if "voter" in state)


def change(node, old, new):
    """Another configuration, for the next start."""
    text = node.file.read_text()
    assert old in text
    node.file.write_text(text.replace(old, new))


def leader(nodes):
    node = next(one for one in nodes if one.alive())
    return until("somebody leads the names", lambda: next(
        (one for one in nodes if one.alive() and "leader" in members(node).get(one.name, "")),
        None))


def test_a_name_has_one_owner():
    with Cluster() as cluster:
        nodes = begin(cluster, 3)
        host = nodes[3]
        until("three vote for names", lambda: voters(host) == ["c0", "c1", "c2"])
        assert run_ok(host, "register", "printer", "--owner", "alice") == \
            "'printer' belongs to 'alice'\n"
        for node in nodes:
            run_ok(node, "register", "printer", "--owner", "alice")
            refused(node, 1, "'printer' belongs to 'alice'", "register", "printer", "--owner",
                    "bob")
            assert run_ok(node, "check", "printer") == "alice\n"
        result = names(host, "register", "printer", "--owner", "bob", "--format", "json")
        assert result.returncode == 1, result
        assert json.loads(result.stdout)["owner"] == "alice", result.stdout
        refused(host, 3, "'nothing' is not registered", "check", "nothing")
        result = names(host, "check", "nothing", "--format", "json")
        assert (result.returncode, json.loads(result.stdout)["owner"]) == (3, None), result
        refused(host, 1, "'printer' belongs to 'alice'", "release", "printer", "--owner", "bob")
        run_ok(nodes[1], "release", "printer", "--owner", "alice")
        refused(host, 3, "is not registered", "check", "printer")
        refused(host, 3, "is not registered", "release", "printer", "--owner", "alice")
        run_ok(nodes[2], "register", "printer", "--owner", "bob")
        assert run_ok(nodes[0], "check", "printer") == "bob\n"
        # What is no name, and what is not for everybody to do.
        refused(host, 2, "255 bytes of UTF-8", "register", "a\nb", "--owner", "x")
        refused(host, 2, "255 bytes of UTF-8", "register", "n" * 256, "--owner", "x")
        refused(host, 2, "expected NAME --owner", "release", "a")
        # Without an owner each command is one of its own.
        result = json.loads(run_ok(host, "register", "lock", "--format", "json"))
        refused(host, 1, f"'lock' belongs to '{result['owner']}'", "register", "lock")
        refused(nodes[0], 1, f"'lock' belongs to '{result['owner']}'", "register", "lock")
        run_ok(nodes[0], "release", "lock", "--owner", result["owner"])
        run_ok(host, "register", "Größe 🐝", "--owner", "ключ")
        assert run_ok(host, "check", "Größe 🐝") == "ключ\n"
        done = subprocess.run([str(HIVEMIND), "log", "delete", "role.names", "--socket",
                               str(nodes[0].socket)], env=ENVIRONMENT, capture_output=True, text=True,
                              timeout=60, check=False)
        assert done.returncode == 1 and "belongs to a role" in done.stderr, done
        done = subprocess.run([str(HIVEMIND), "log", "append", "role.names", "x", "--socket",
                               str(host.socket)], env=ENVIRONMENT, capture_output=True, text=True,
                              timeout=60, check=False)
        assert done.returncode == 2 and "hivemind names" in done.stderr, done
        listed = json.loads(run_ok(host, "list", "--format", "json"))
        assert [one["name"] for one in listed] == ["Größe 🐝", "printer"], listed
        assert run_ok(host, "list", "pri").split()[3:5] == ["printer", "bob"]
        table = run_ok(host, "list").splitlines()
        assert len({line.index("20") if " 20" in line else line.index("SINCE") for line in table}) == 1, table


def race(nodes, name, owners):
    """All at once, each on another node; who was told that it is theirs."""
    won = []

    def try_one(i, owner):
        if names(nodes[i % len(nodes)], "register", name, "--owner", owner).returncode == 0:
            won.append(owner)

    threads = [threading.Thread(target=try_one, args=(i, owner)) for i, owner in enumerate(owners)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return won


def test_names_survive_a_leader_failure_and_need_a_quorum():
    with Cluster() as cluster:
        nodes = begin(cluster, 3)
        controls, host = nodes[:3], nodes[3]
        until("three vote for names", lambda: voters(host) == ["c0", "c1", "c2"])
        owners = {}
        for i in range(6):
            won = race(nodes, f"n{i}", [f"o{j}" for j in range(4)])
            assert len(won) == 1, (i, won)
            owners[f"n{i}"] = won[0]
        first = leader(nodes)
        first.kill()
        living = [node for node in nodes if node.alive()]
        won = race(living, "after", ["a", "b"])
        assert len(won) == 1, won
        owners["after"] = won[0]
        for name, owner in owners.items():
            assert run_ok(host, "check", name) == f"{owner}\n"
        second = next(node for node in controls if node.alive())
        second.kill()
        last = next(node for node in controls if node.alive())
        refused(host, 5, "no leader with a quorum", "check", "after")
        refused(last, 5, "no leader with a quorum", "register", "more", "--owner", "x")
        first.start()
        until("names are found again", lambda: names(host, "check", "after").returncode == 0)
        second.start()
        for node in nodes:
            for name, owner in owners.items():
                until(f"{node.name} knows {name}", lambda node=node, name=name, owner=owner:
                      names(node, "check", name).stdout == f"{owner}\n")


def test_a_disk_image_of_a_former_sole_voter_overwrites_no_names():
    with Cluster() as cluster:
        first, *others, host = begin(cluster, 3, with_names=1)
        run_ok(host, "register", "early", "--owner", "alice")
        first.stop()
        shutil.copytree(first.data, cluster.dir / "image")
        first.start()
        for node in others:
            until("the first one is back", first.is_healthy)
            node.stop()
            change(node, "roles: [control]", "roles: [control, names]")
            node.start()
        until("three vote for names", lambda: voters(host) == ["c0", "c1", "c2"])
        first.stop()
        until("the others go on", lambda: names(host, "register", "late", "--owner", "alice").returncode == 0)
        shutil.rmtree(first.data)
        shutil.move(cluster.dir / "image", first.data)
        first.log.write_text("")
        first.start()
        answer = until("it answers", lambda: (done := names(first, "check", "late")).returncode in (0, 3) and done)
        assert answer.stdout == "alice\n", answer
        until("three vote again", lambda: voters(first) == ["c0", "c1", "c2"])


def take_image_then_add_copy(cluster, first, second):
    """The image of `first` does not know that `second` has the names, too."""
    first.stop()
    shutil.copytree(first.data, cluster.dir / "image")
    first.start()
    until("the first one is back", first.is_healthy)
    second.stop()
    change(second, "roles: [control]", "roles: [control, names]")
    second.start()


def test_a_disk_image_from_before_a_second_copy_loses_no_names():
    with Cluster() as cluster:
        first, second, third, host = begin(cluster, 3, with_names=1)
        run_ok(host, "register", "early", "--owner", "alice")
        take_image_then_add_copy(cluster, first, second)
        until("it is registered", lambda: names(host, "register", "late", "--owner", "alice").returncode == 0)
        until("the copy has both", lambda: second.facts().get("names.count") == "2")
        first.stop()
        shutil.rmtree(first.data)
        shutil.move(cluster.dir / "image", first.data)
        for _ in range(2):  # at the second start the log no longer shows that the disk is older
            first.start()
            until("doctor is told", lambda: "failing log role.names" in first.facts())
            assert names(first, "register", "late", "--owner", "bob").returncode != 0
            first.stop()
        # Nor does it lead while the node with the copy is no member.
        first.start()
        until("it is back", lambda: "failing log role.names" in first.facts())
        second.kill()
        until("that one is removed", lambda: len(first.members()) == 3, 60)
        first.stop()
        first.start()
        until("it has a quorum", lambda: first.cli("emit", "on", "--timeout", "1s").returncode == 0)
        assert names(first, "register", "late", "--owner", "bob").returncode != 0
        first.stop()
        second.start()
        # The way out of docs/how-to/quorum-loss.md.
        third.stop()
        until("recovered", lambda: second.cli("control recover", "--yes").returncode == 0)
        until("no name is lost", lambda: names(second, "check", "late").stdout == "alice\n")


def test_names_can_be_recovered_from_an_older_disk_image():
    """`control recover` there makes what it has the log."""
    with Cluster() as cluster:
        first, second, third, host = begin(cluster, 3, with_names=1)
        run_ok(host, "register", "early", "--owner", "alice")
        take_image_then_add_copy(cluster, first, second)
        until("the copy has it", lambda: second.facts().get("names.count") == "1")
        first.stop()
        shutil.rmtree(first.data)
        shutil.move(cluster.dir / "image", first.data)
        first.start()
        until("it waits", (first.data / "outdated").exists)
        second.kill()
        third.kill()
        until("it has no quorum", lambda: "quorum" in first.cli("status").stdout.split("\n")[0])
        until("recovered", lambda: first.cli("control recover", "--yes").returncode == 0)
        until("it leads", lambda: names(first, "check", "early").stdout == "alice\n")
        until("the file is gone", lambda: not (first.data / "outdated").exists())


def test_a_learner_recovers_the_names_of_a_lost_voter():
    with Cluster() as cluster:
        first, second, third, host = begin(cluster, 3, with_names=2)
        until("one has a copy", lambda: len(members(host)) == 2)
        run_ok(host, "register", "printer", "--owner", "alice")
        voter, learner = (first, second) if voters(host) == ["c0"] else (second, first)
        until("the copy has it", lambda: learner.facts().get("names.count") == "1")
        assert "failing log role.names" not in learner.facts()
        voter.stop()
        change(voter, "roles: [control, names]", "roles: [control]")
        voter.start()
        until("doctor is told", lambda: "failing log role.names" in learner.facts())
        # The way out of modules/roles/names/README.md.
        voter.stop()
        third.stop()
        until("recovered", lambda: learner.cli("control recover", "--yes").returncode == 0)
        until("the names are back", lambda: names(learner, "check", "printer").stdout == "alice\n")
        assert "failing log role.names" not in learner.facts()


def test_only_control_nodes_with_the_role_vote():
    with Cluster() as cluster:
        nodes = begin(cluster, 3, with_names=1)
        host = nodes[3]
        assert voters(host) == ["c0"]
        for node in nodes:
            run_ok(node, "register", f"of {node.name}", "--owner", node.name)
        left = nodes[0].cli("leave")
        assert left.returncode == 1 and "the data of role names is on no other machine" in left.stderr, left
        # The role comes to the others by a restart: they vote once there are three.
        for node in nodes[1:3]:
            node.stop()
            change(node, "roles: [control]", "roles: [control, names]")
            node.start()
        until("three vote for names", lambda: voters(host) == ["c0", "c1", "c2"])
        nodes[0].kill()
        for node in nodes[1:]:
            assert run_ok(node, "check", "of h0") == "h0\n"
        nodes[0].start()
        until("c0 is healthy", nodes[0].is_healthy)
        # And goes from one: it no longer votes. Back again, it does.
        nodes[2].stop()
        change(nodes[2], "roles: [control, names]", "roles: [control]")
        nodes[2].start()
        until("c2 carries no names", lambda: "c2" not in members(host) and members(host))
        run_ok(nodes[2], "register", "asked elsewhere", "--owner", "c2")
        nodes[2].stop()
        change(nodes[2], "roles: [control]", "roles: [control, names]")
        nodes[2].start()
        until("three vote again", lambda: voters(host) == ["c0", "c1", "c2"])
        assert run_ok(nodes[2], "check", "asked elsewhere") == "c2\n"


def test_an_interrupted_listing_is_valid_json():
    with Cluster() as cluster:
        port, api = free_ports(2)
        tokens = cluster.dir / "tokens"
        tokens.write_text("admin-0123456789abcdef admin\n")
        tokens.chmod(0o600)
        node = cluster.add("c0", port, "control, names, http", "control: {bootstrap: true}\n"
                           f"http: {{listen: '127.0.0.1:{api}', tokens: {tokens}}}\n").start()
        until("it is healthy", node.is_healthy)

        def register(some):
            """By HTTP: the program would be started for each name."""
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", api, timeout=20)) as connection:
                for i in some:
                    connection.request("POST", f"/names/{i:03}" + "n" * 250, json.dumps({"owner": f"{i:03}" + "o" * 250}),
                                       {"Authorization": "Bearer admin-0123456789abcdef"})
                    answer = connection.getresponse()
                    assert answer.status == 201, answer.read()
                    answer.read()
        with concurrent.futures.ThreadPoolExecutor() as pool:  # two pages, the first of which fills the pipe
            list(pool.map(register, [range(i, 560, 4) for i in range(4)]))
        listing = run_ok(node, "list", "--format", "json")
        assert len(json.loads(listing)) == 560
        with subprocess.Popen([str(HIVEMIND), "names", "list", "--format", "json", "--socket",
                               str(node.socket)], env=ENVIRONMENT, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, text=True) as reader:
            text = reader.stdout.read(1)
            node.kill()
            text += reader.stdout.read()
        assert reader.returncode == 4, reader.returncode
        assert 0 < len(json.loads(text)) < 560


def test_commands_explain_that_no_node_has_the_role():
    with Cluster() as cluster:
        nodes = begin(cluster, 1, with_names=0)
        for node in nodes:
            refused(node, 4, "no node in this cluster has role names: add it to the control nodes "
                    "with `roles: [.., names]`", "check", "x")


def test_one_node_keeps_names_over_a_restart():
    with Cluster() as cluster:
        node = begin(cluster, 1, hosts=0)[0]
        for i in (0, 400, 800):
            run_ok(node, "register", f"name {i}", "--owner", "me")
        node.kill()
        node.start()
        until("it is healthy", node.is_healthy)
        assert len(json.loads(run_ok(node, "list", "--format", "json"))) == 3
        run_ok(node, "release", "name 400", "--owner", "me")
        node.kill()
        node.start()
        until("the names are there", lambda: names(node, "check", "name 0").returncode == 0)
        refused(node, 3, "is not registered", "check", "name 400")
        assert node.facts()["names.count"] == "2"


def test_a_role_gets_its_log_although_user_logs_are_at_the_limit():
    with Cluster() as cluster:
        node = begin(cluster, 1, hosts=0, with_names=0)[0]
        count = 0
        while node.cli("log create", f"log-{count}").returncode == 0:
            count += 1
        assert count == 60, count
        assert node.cli("log append", "log-59", "kept").returncode == 0
        node.stop()
        change(node, "roles: [control]", "roles: [control, names]")
        node.start()
        until("names are registered", lambda: names(node, "register", "db", "--owner", "a").returncode == 0)
        assert node.cli("log delete", "log-0").returncode == 0
        assert "kept" in node.cli("log read", "log-59").stdout
        assert node.cli("log create", "log-0").returncode != 0
        run_ok(node, "check", "db")
