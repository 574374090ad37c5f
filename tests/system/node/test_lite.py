"""Tests hivemind-lite with real nodes. All DNS servers resolve its services immediately. It is removed when it
withdraws or stops sending keepalives, and stays in service when its lease holder fails."""

import re
import signal
import subprocess
import time

import pytest

import secure
from cluster import ENVIRONMENT, Cluster, free_ports, hivemind, until
from demo import dns_query
from lite_client import LITE, Lite
from secure import Secure, is_served

ZONE = "lite.test"


class Answering(Cluster):
    """A control node and two DNS servers."""

    def __init__(self, control=""):
        super().__init__()
        ports = free_ports(6)
        self.join = f"127.0.0.1:{ports[0]}"
        self.dns = {}
        self.add("c1", ports[0], "control", f"control: {{bootstrap: true{control}}}\n").start()
        for number, name in enumerate(("d1", "d2")):
            self.dns[name] = ports[2 + number]
            self.add(name, ports[4 + number], "dns", f"join: [{self.join}]\ndns:\n  "
                     f"listen: [\"127.0.0.1:{self.dns[name]}\"]\n  zones: [{{name: {ZONE}}}]\n"
                     ).start()
        for node in self.nodes.values():
            until(f"{node.name} is there", node.is_healthy)
        secure.run_ok(self.nodes["c1"], "allow", "--all", "lite")

    def answer(self, server, name):
        try:
            return dns_query("127.0.0.1", f"{name}.{ZONE}", port=self.dns[server]) or set()
        except OSError:
            return set()

    def answers(self, name, want, servers=("d1", "d2"), seconds=20):
        for server in servers:
            until(f"{server} answers {want or 'nothing'} for {name}",
                  lambda s=server: self.answer(s, name) == want, seconds)

    def lease_holder(self, service):
        report = self.nodes["c1"].json("services", service)
        found = [one["reason"] for one in report or []]
        return found[0].rsplit(" ", 1)[1] if found else None


HERE = {"127.0.0.1"}


def test_a_lite_client_registers_and_deregisters():
    with Answering() as cluster:
        with Lite(cluster, "cam", "--join", cluster.join, "--service", "video:8080",
                  "--vhost", f"cam.{ZONE}") as lite:
            cluster.answers("video", HERE)
            cluster.answers("cam.host", HERE)
            cluster.answers("cam", HERE)  # its virtual host
            until("it says that it is committed",
                  lambda: lite.logged("registered through") and "committed yet" not in
                  lite.log.read_text().strip().split("\n")[-1])
            holder = until("a node holds the lease", lambda: cluster.lease_holder("video"))
            assert holder in ("d1", "d2")
            assert cluster.nodes[holder].facts()["lite.leases"] == "1 of 1 lite clients"
            assert cluster.nodes["c1"].members() == ["c1", "d1", "d2"]
            # Its name is its own: no member gets it, and no other lite host.
            with Lite(cluster, "CAM", "--join", cluster.join, "--service", "other:1", "--once",
                      device="b") as other:
                assert other.process.wait(20) == 1
                assert other.logged("name CAM is in use by the lite client at 127.0.0.1:"), \
                    other.log.read_text()
                assert other.logged("; choose a different --name, or wait"), other.log.read_text()
            with Lite(cluster, "d1", "--join", cluster.join, "--service", "other:1",
                      "--once") as other:
                assert other.process.wait(20) == 1
                assert other.logged("name d1 is reserved for a node; choose a different --name"), other.log.read_text()
            taken = cluster.add("cam", free_ports(1)[0], "host", f"join: [{cluster.join}]\n").start()
            until("a member of that name is refused",
                  lambda: taken.logged("name cam belongs to a lite client"))
            taken.kill()
            del cluster.nodes["cam"]
            assert lite.stop() == 0 and lite.logged("cam is withdrawn")
        for name in ("video", "cam.host", "cam"):
            cluster.answers(name, set())
        output = cluster.nodes["c1"].cli("events").stdout
        assert "lite_kept" in output and "withdrew" in output, output


def test_a_second_process_of_a_lite_client_is_refused():
    """The second is told why it is not kept, and the first is served on; one that takes the place of
    a dead one is kept at once."""
    with Answering() as cluster:
        def start(name, service):
            lite = Lite(cluster, "cam", "--join", cluster.join, "--service", f"{service}:80",
                        device="one")
            lite.log = cluster.dir / f"{name}.log"
            return lite
        with start("first", "first") as first:
            cluster.answers("first", HERE)
            with start("second", "second") as second:
                until("the second is told", lambda: second.logged("rejected by") and second.logged(
                    "name cam is in use by another hivemind-lite with the same identity at 127.0.0.1:"))
                cluster.answers("second", set())
                cluster.answers("first", HERE)
                assert second.stop() == 0
            assert cluster.answer("d1", "first") == HERE and not first.logged("rejected by")
            first.process.kill()
            with start("third", "third") as third:
                cluster.answers("third", HERE)
                cluster.answers("first", set())
                assert not third.logged("rejected by")


def test_a_lease_expires_without_keepalives():
    with Answering() as cluster:
        with Lite(cluster, "cam", "--join", cluster.join, "--service", "video:8080") as lite:
            cluster.answers("video", HERE)
            lite.process.kill()
            start = time.monotonic()
            cluster.answers("video", set())
            assert 1.5 < time.monotonic() - start < 15
            until("the log says so", lambda: "timed out" in cluster.nodes["c1"].cli("events").stdout)
            until("it is told as down, for nobody withdrew it",
                  lambda: 'hivemind_service_down{service="video"} 1' in cluster.nodes["c1"].cli("metrics").stdout)
        # The same device comes back under its name, whatever it was before.
        with Lite(cluster, "cam", "--join", cluster.join, "--service", "video:8080"):
            cluster.answers("video", HERE)


def test_a_lite_client_outlives_its_lease_holder():
    with Answering() as cluster:
        with Lite(cluster, "cam", "--join", cluster.join, "--service", "video:8080") as lite:
            cluster.answers("video", HERE)
            first = until("a node holds the lease", lambda: cluster.lease_holder("video"))
            other = "d2" if first == "d1" else "d1"
            cluster.nodes[first].kill()
            outages = 0

            def moved():
                nonlocal outages
                outages += cluster.answer(other, "video") != HERE
                return cluster.lease_holder("video") == other
            until("the other keeps it", moved)
            end = time.monotonic() + 4  # longer than the lease that the first one had
            until("the lease of old is over", lambda: moved() and time.monotonic() > end)
            assert outages == 0
            lite.wait_for_log("registered through")
            # And when it dies later, the new lease holder notices.
            lite.process.kill()
            cluster.answers("video", set(), servers=(other,))


def test_a_lease_ends_when_the_client_and_its_holder_both_fail():
    """Only the missing keepalives at the next lease holder show that the lite client is gone."""
    with Answering() as cluster:
        with Lite(cluster, "cam", "--join", cluster.join, "--service", "video:8080") as lite:
            cluster.answers("video", HERE)
            first = until("a node holds the lease", lambda: cluster.lease_holder("video"))
            other = "d2" if first == "d1" else "d1"
            lite.process.kill()
            cluster.nodes[first].kill()
            cluster.answers("video", set(), servers=(other,))


def test_the_brake_keeps_many_lite_clients_that_fail_together():
    """They lose touch together: it may be the network. One that is heard again is as ever, one that
    says that it goes is gone, the others go when the brake ends."""
    with Answering(", removal_brake: 6s") as cluster:
        devices = [Lite(cluster, f"cam{number}", "--join", cluster.join, "--service", "video:8080",
                        "--address", f"127.0.0.{number}") for number in range(1, 5)]
        every = {f"127.0.0.{number}" for number in range(1, 5)}
        for device in devices:
            device.__enter__()
        try:
            cluster.answers("video", every)
            for device in devices[1:]:
                device.process.send_signal(signal.SIGSTOP)
            until("the brake holds", lambda: cluster.nodes["c1"].facts()["removal_brake.hosts"] == "3")
            cluster.answers("video", every)
            report = {one["host"]: one["reason"] for one in cluster.nodes["d1"].json("services", "video")}
            assert "removal brake" in report["cam2"] and "brake" not in report["cam1"], report
            devices[1].process.send_signal(signal.SIGCONT)
            until("one is back", lambda: cluster.nodes["c1"].facts()["removal_brake.hosts"] == "2")
            devices[2].process.send_signal(signal.SIGCONT)
            assert devices[2].stop() == 0
            cluster.answers("video", every - {"127.0.0.3"})
            cluster.answers("video", {"127.0.0.1", "127.0.0.2"})
            assert cluster.nodes["c1"].facts()["removal_brake.hosts"] == "0"
        finally:
            for device in devices:
                device.process.send_signal(signal.SIGCONT)
                device.__exit__(None, None, None)


def test_deregistration_works_without_a_quorum():
    with Answering() as cluster:
        with Lite(cluster, "cam", "--join", cluster.join, "--service", "video:8080") as lite:
            cluster.answers("video", HERE)
            holder = until("a node holds the lease", lambda: cluster.lease_holder("video"))
            cluster.nodes["c1"].kill()
            port = cluster.nodes[holder].port
            lite.process.kill()
            cluster.answers("video", set())
            with Lite(cluster, "cam", "--join", f"127.0.0.1:{port}", "--service",
                      "video:8080") as again:
                cluster.answers("video", HERE)  # back, by the push alone
                again.wait_for_log("not committed yet")


def test_a_new_lite_client_waits_for_a_quorum():
    with Answering() as cluster:
        cluster.nodes["c1"].kill()
        with Lite(cluster, "cam", "--join", f"127.0.0.1:{cluster.nodes['d1'].port}", "--service",
                  "video:8080") as lite:
            until("it says that it is not served", lambda: lite.logged("is not served until"))
            assert cluster.answer("d1", "video") == set() and not lite.logged("and served")
            cluster.nodes["c1"].start()
            until("it says that it is", lambda: lite.logged("and served"))
            cluster.answers("video", HERE)
            assert lite.log.read_text().count("not served") == 1, lite.log.read_text()


def test_refusals_are_explained():
    with Answering() as cluster:
        wrong = cluster.dir / "wrong"
        assert hivemind("keygen", "-o", wrong).returncode == 0
        with Lite(cluster, "cam", "--join", cluster.join, "--service", "video:8080", "--once",
                  key=wrong) as lite:
            assert lite.process.wait(30) == 4
            assert lite.logged(f"no response from {cluster.join}"), lite.log.read_text()
        unused = free_ports(1)[0]
        with Lite(cluster, "cam", "--join", f"127.0.0.1:{unused}", "--service", "video:8080",
                  "--once") as lite:
            assert lite.process.wait(30) == 4
        with Lite(cluster, "cam", "--join", f"127.0.0.1:{unused},{cluster.join}", "--service",
                  "video:8080"):
            cluster.answers("video", HERE)  # one that answers is enough


def test_a_refused_virtual_host_is_reported():
    with Answering() as cluster:
        with Lite(cluster, "cam", "--join", cluster.join, "--service", "video:8080", "--vhost",
                  "cam.example") as lite:
            until("it says so",
                  lambda: lite.logged(f"cam.example is outside vhosts_allow ({ZONE})"))
            cluster.answers("video", HERE)


def test_key_rotation_warns_of_lite_clients():
    with Secure() as cluster:
        control = cluster.found("control, host")
        secure.run_ok(control, "allow", "--all", "lite")
        secure.run_ok(control, "announce", "web", "80")
        keys = cluster.dir / "new-keys"
        assert hivemind("keygen", "--cluster", keys).returncode == 0
        assert hivemind("rotate-keys", "add", keys, "--config", control.file).returncode == 0
        control.stop()
        until("the node is healthy", control.start().is_healthy)
        with Lite(cluster, "Cam", "--join", f"127.0.0.1:{control.port}", "--service", "video:80", "--service", "audio:81"):
            until("the client is registered", lambda: control.json("services", "video"))
            result = hivemind("rotate-keys", "use", keys, "--config", control.file)
            assert result.returncode == 0 and "keys of lite clients: Cam. " in result.stderr, result


def test_lite_clients_need_authorization():
    with Secure() as cluster:
        c1 = cluster.found()
        dns = cluster.admit("d1", "dns")

        def device(name, secret, service):
            return Lite(cluster, name, "--join", f"127.0.0.1:{c1.port}", "--service",
                        f"{service}:80", device=secret * 32)

        def await_refusal(lite, name, service):
            """Returns the arguments of the `allow` command that the client prints."""
            pattern = rf"`hivemind allow ({name} lite \w{{32}}:\w{{32}})`"
            words = until("it prints the command", lambda: re.search(pattern, lite.log.read_text()))[1].split()
            assert not is_served(dns, service)
            return words

        with device("Cam", "1", "video") as first:
            secure.run_ok(c1, "allow", *await_refusal(first, "Cam", "video"))
            until("it is served", lambda: is_served(dns, "video"))
            assert first.stop() == 0
        key_file = cluster.dir / "lite-keys" / ("1" * 32)
        assert key_file.stat().st_mode & 0o777 == 0o600
        with device("Cam", "2", "other") as other:  # the name is unused, but bound to the first key
            await_refusal(other, "Cam", "other")
        with device("Cam", "1", "again") as first:
            until("the authorization has lasted", lambda: is_served(dns, "again"))
            first.log.write_text("")
            assert "Revoked lite client cam" in secure.run_ok(c1, "revoke", "cam")
            until("it is removed", lambda: not is_served(dns, "again"))
            await_refusal(first, "Cam", "again")
        key_file.write_text("corrupt")
        with device("Cam", "1", "again") as first:
            assert first.process.wait(20) == 1 and first.logged("--private-key") and key_file.read_text() == "corrupt"

        secure.run_ok(c1, "allow", "--all", "lite")
        with device("lamp", "3", "light") as lamp:
            until("any device is served", lambda: is_served(dns, "light"))
            secure.run_ok(c1, "allow", "--all", "--undo", "lite")
            assert lamp.stop() == 0
        with device("lamp", "3", "glow"), device("fan", "4", "wind") as fan:
            until("the registered device stays authorized", lambda: is_served(dns, "glow"))
            await_refusal(fan, "fan", "wind")


def test_join_names_are_resolved():
    with Answering() as cluster:
        port = cluster.join.rsplit(":", 1)[1]
        with Lite(cluster, "cam", "--join", "member.invalid", "--service", "video:8080",
                  "--once") as lite:
            assert lite.process.wait(30) == 4
            assert lite.logged("cannot resolve any --join address: member.invalid ("), lite.log.read_text()
        with Lite(cluster, "cam", "--join", f"localhost:{port}", "--service", "video:8080"):
            cluster.answers("video", HERE)


@pytest.mark.needs("mounts")
def test_join_names_are_resolved_again_until_a_member_responds():
    """Until one of them stands for a member. In a mount namespace of its own, whose /etc/hosts is written here."""
    with Answering() as cluster:
        port = cluster.join.rsplit(":", 1)[1]
        hosts = cluster.dir / "hosts"
        hosts.write_text("127.0.0.1 other.test\n")
        mount = f"mount --bind {hosts} /etc/hosts"
        with Lite(cluster, "dog", "--join", f"member.invalid:{port}", "--service", "bark:8080",
                  prefix=["unshare", "-m", "sh", "-c", f'{mount} && exec "$@"', "sh"]) as lite:
            until("it finds nobody", lambda: lite.logged("cannot resolve any --join address: member.invalid"))
            hosts.write_text("127.0.0.1 member.invalid\n")
            cluster.answers("bark", HERE)


def test_invalid_arguments_are_rejected():
    for arguments, expected in (([], "--join HOST[:PORT] is required"),
                                (["--join", "127.0.0.1"], "--service NAME:PORT is required"),
                                (["--join", "no where"], "'no where' is not a valid address"),
                                (["--join", "10.0.0.300"], "'10.0.0.300' is not a valid address"),
                                (["--join", "a:0"], "'a:0' is not a valid address"),
                                (["--join", "a:9610x"], "'a:9610x' is not a valid address"),
                                (["--join", "a..b"], "'a..b' is not a valid address"),
                                (["--service", "web"], "'web' is not NAME:PORT"),
                                (["--service", "web:0"], "'web:0' is not NAME:PORT"),
                                (["--service", "a" * 64 + ":1"], "at most 63"),
                                (["--address", "0.0.0.0"], "0.0.0.0 is not a unicast address"),
                                (["--address", "ff02::1"], "ff02::1 is not a unicast address"),
                                (["--vhost", "a.b"], "must follow the --service"),
                                (["--service", "web:1", "--vhost", "a b"], "'a b' is not a valid domain name"),
                                (["--interval", "0.2"], "from 1 to 3600 seconds, not '0.2'"),
                                (["--name", "a_b"], "'a_b' is not a valid name"),
                                (["--join", "127.0.0.1", "--service", "web:1"] +
                                 [word for i in range(30) for word in ("--vhost", f"{i}" + "x" * 60)],
                                 "Run `hivemind` with role host instead"),
                                (["--service", "0123456789abcdef" * 4 + ":1"], "'(hidden):1'"),  # perhaps the cluster key
                                (["what"], "unexpected argument 'what'")):
        done = subprocess.run([LITE, *arguments], capture_output=True, text=True, check=False,
                              env=ENVIRONMENT)
        assert done.returncode == 2 and expected in done.stderr, (arguments, done)
    done = subprocess.run([LITE, "--join", "127.0.0.1", "--service", "web:1", "--key", "/nowhere"],
                          capture_output=True, text=True, check=False, env=ENVIRONMENT)
    assert done.returncode == 1 and "/nowhere" in done.stderr, done
