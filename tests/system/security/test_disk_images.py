"""Control nodes restart from disk snapshots of different ages (docs/explanation/failure-scenarios.md)."""

import shutil
import signal
import time

from cluster import until
from secure import Secure, run_ok, status_line, voters


def test_one_of_two_voters_of_a_log_returns_from_an_image():
    with Secure() as cluster:
        c1, image = cluster.found(), cluster.dir / "image"
        c3 = [cluster.admit(name, "control") for name in ("c2", "c3")][-1]
        until("all vote", lambda: len(voters(c1)) == 3)
        run_ok(c1, "log create", "a")
        until("all vote there", lambda: c1.cli("log members a").stdout.count("voter") == 3)
        run_ok(c1, "log remove a c1")
        until("two do", lambda: c3.cli("log members a").stdout.count("voter") == 2)
        run_ok(c3, "log append a first")
        c3.stop()
        shutil.copytree(c3.data, image)
        until("it is back", c3.start().is_healthy)
        run_ok(c3, "log append a second")
        until("its grace has ended", lambda: "stopping" not in run_ok(c1, "members", "--all"))
        c3.kill()
        until("it is gone", lambda: "c3" not in c1.members() and c1.cli("log members a --timeout 3s").returncode)
        shutil.rmtree(c3.data)
        image.rename(c3.data)
        c3.start()
        until("it knows", lambda: c3.logged("was rolled back"))
        until("the log goes on", lambda: c1.cli("log append a third").returncode == 0)
        assert "second" in run_ok(c1, "log read a")


def set_two_of_three_back(cluster, restarts):
    """Stops all control nodes, and gives c2 and c3 older images. Log `a` has `old` in those, and `new` after them."""
    c1 = cluster.found()
    older = [cluster.admit(name, "control") for name in ("c2", "c3")]
    cluster.admit("h1", "host")
    until("all vote", lambda: len(voters(c1)) == 3)
    run_ok(c1, "log create", "a")
    until("all vote there", lambda: c1.cli("log members a").stdout.count("voter") == 3)
    run_ok(c1, "log append a old")
    for node in older:
        node.process.send_signal(signal.SIGSTOP)
        shutil.copytree(node.data, f"{node.data}.image")
        node.process.send_signal(signal.SIGCONT)
    for name in restarts:
        starts = run_ok(c1, "events").count("member_started")
        cluster.nodes[name].stop()
        until("it is back", cluster.nodes[name].start().is_healthy)
        until("the log knows", lambda: run_ok(c1, "events").count("member_started") > starts)
    run_ok(c1, "log append a new")
    run_ok(c1, "allow h1 dns")
    until("c1 has it", lambda: "dns" in run_ok(c1, "events"))
    for node in older:
        node.kill()
        shutil.rmtree(node.data)
        shutil.move(f"{node.data}.image", node.data)
    c1.stop()
    later = time.time() + 2
    until("starts, which are numbered by seconds, get new numbers", lambda: time.time() > later)
    return c1, *older


def test_histories_do_not_mix_when_the_newest_image_starts_last():
    """After an election both histories could have entries of the same index and term."""
    for restarts in [], ["c1"]:
        with Secure() as cluster:
            c1, c2, c3 = set_two_of_three_back(cluster, restarts)
            c2.start()
            c3.start()
            until("they go on", lambda: c2.cli("revoke h1").returncode == 0)
            until("the log, too", lambda: c2.cli("log append a other").returncode == 0)
            c1.start()
            until("it says so", lambda: "with a different history" in status_line(c1))
            assert not (c1.data / "quarantine-1").exists()
            run_ok(c1, "control rejoin --yes")
            until("it follows", lambda: c1.is_healthy() and "h1" not in c1.members() and voters(c2) == ["c1", "c2", "c3"])
            until("all have one history", lambda: c1.cli("events").stdout == run_ok(c2, "events"))
            until("in the log, too", lambda: "other" in c1.cli("log read a").stdout)


def test_an_image_of_the_only_voter_overwrites_nothing():
    with Secure() as cluster:
        c1, c2 = cluster.found(), cluster.admit("c2", "control")
        run_ok(c1, "log create", "a")
        run_ok(c1, "log append a old")
        until("c2 has it", lambda: "old" in c2.cli("log read a --local").stdout)
        c1.process.send_signal(signal.SIGSTOP)
        image = shutil.copytree(c1.data, cluster.dir / "image")
        c1.process.send_signal(signal.SIGCONT)
        run_ok(c1, "log append a new")
        until("c2 has it", lambda: "new" in c2.cli("log read a --local").stdout)
        c1.kill()
        c2.stop()
        shutil.rmtree(c1.data)
        image.rename(c1.data)
        c2.start()
        c1.start()
        until("it says so", lambda: "with a different history" in status_line(c2))
        c1.stop()
        until("it is recovered", lambda: c2.cli("control recover --yes").returncode == 0)
        until("nothing is lost", lambda: "new" in c2.cli("log read a").stdout)


def test_rolled_back_nodes_that_start_together_keep_the_log_working():
    with Secure() as cluster:
        nodes = set_two_of_three_back(cluster, ["c2", "c3"])
        for node in nodes:
            node.start()
        until("both know", lambda: all(node.logged("was rolled back") for node in nodes[1:]))
        until("both have decided", lambda: all(node.logged("keeping the node ID") or (node.data / "quarantine-1").exists() for node in nodes[1:]))
        until("the log goes on", lambda: nodes[0].cli("log append a more").returncode == 0)
        assert "new" in run_ok(nodes[0], "log read a")
