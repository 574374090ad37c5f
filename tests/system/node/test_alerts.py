"""`hivemind events --kind` and `--exec`, the webhook of docs/how-to/alerts.md, and the event for a graceful stop."""

import contextlib
import http.server
import json
import re
import shlex
import signal
import subprocess
import textwrap
import threading

from api_node import Observer
from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, until
from paths import ROOT
from web_servers import Webhook

GUIDE = (ROOT / "docs/how-to/alerts.md").read_text()


@contextlib.contextmanager
def run_events(node, *arguments):
    """Runs `hivemind ARGUMENTS` in the background, and yields a function that returns its output so far."""
    output = node.dir / "events.out"
    with output.open("w") as file:
        process = subprocess.Popen([HIVEMIND, *arguments, "--socket", node.socket], stdout=file, stderr=file, env=ENVIRONMENT)

    def read_output():
        assert process.poll() is None, output.read_text()
        return output.read_text()

    try:
        yield read_output
    finally:
        process.kill()
        process.wait()


def list_kinds(node, host):
    lines = node.cli("events", "--host", host, "--format", "json").stdout.splitlines()
    return [event["kind"] for event in map(json.loads, lines) if event["kind"].startswith("member_")]


def test_webhook():
    """Follows the guide on a plain host, which has no service catalog."""
    with Cluster() as cluster, http.server.HTTPServer(("127.0.0.1", 0), Webhook) as server:
        server.received = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        observer = Observer(cluster)
        sender = observer.add("h1", "host")
        shop = observer.add("h2", "host", f"services: [{{name: shop, port: {free_ports(1)[0]}}}]\n")
        until("shop is registered", lambda: observer.node.json("services"))
        script = cluster.dir / "hivemind-alert"
        script.write_text(textwrap.dedent(re.search(r"```sh\n(.*?)```", GUIDE, re.S)[1])
                          .replace("https://hooks.example.org", f"http://127.0.0.1:{server.server_port}"))
        script.chmod(0o755)
        unit = re.search("ExecStart=hivemind (.*)", GUIDE)[1].replace("/usr/local/bin", str(cluster.dir))
        unit = unit.replace("/var/lib", str(cluster.dir))
        examples = [json.loads(line) for line in re.findall(r'^ +(\{"time".*)', GUIDE, re.M)]

        with run_events(sender, *shlex.split(unit)) as read_output:
            def expect(count, kind, service):
                until(f"the webhook receives {kind}", lambda: not read_output() and len(server.received) >= count)
                assert [(one["kind"], one["service"]) for one in server.received[count - 1:]] == [(kind, service)], server.received

            steps = re.findall(r"^ +hivemind (\w+) (alert-test.*)", GUIDE, re.M)
            assert len(steps) == len(examples) == 2
            for count, ((command, arguments), example) in enumerate(zip(steps, examples), 1):
                done = sender.cli(command, *arguments.split())
                assert done.returncode == 0, done
                expect(count, example["kind"], "alert-test")
                assert {**server.received[-1], "time": example["time"]} == example
            shop.kill()
            expect(3, "service_down", "shop")
            assert 'hivemind_service_down{service="shop"} 1' in observer.node.cli("metrics").stdout
            shop.start()
            expect(4, "service_up", "shop")
        assert "service_down" not in sender.cli("events").stdout, "derived events are not log entries"
        server.shutdown()


def test_exec_skips_the_past_and_survives_failures():
    with Cluster() as cluster:
        node = Observer(cluster).add("h1", "host")
        assert node.cli("emit", "past").returncode == 0
        assert node.cli("announce", "web", "8080").returncode == 0 and node.cli("drain").returncode == 0
        with run_events(node, "events", "--follow", "--exec", "cat; exit 7") as read_output:
            until("the service that is already down is reported", lambda: "exit code 7" in read_output())
            assert node.cli("emit", "deploy", "$(exit 1)'").returncode == 0
            until("the next event is delivered", lambda: read_output().count("exit code 7") == 2)
            events = [json.loads(line) for line in read_output().splitlines() if line.startswith("{")]
            assert [event["kind"] for event in events] == ["service_down", "user_event"], events
            assert events[1]["data"] == "$(exit 1)'"


def list_delivered(output):
    """Returns the data of each event from `emit`, and the summary of each derived event."""
    events = [json.loads(line) for line in output.splitlines() if line.startswith("{") and line.endswith("}")]
    return [event.get("data") or event["summary"] for event in events if event.get("name") in (None, "test")]


def emit(node, data):
    done = node.cli("emit", "test", data)
    assert done.returncode == 0, done


def test_follow_survives_outages():
    with Cluster() as cluster:
        observer = Observer(cluster)
        control, host = observer.node, observer.add("h1", "host")
        emit(control, "first")
        with run_events(host, "events", "--follow", "--from", "1", "--kind", "user_event", "--exec", "cat") as read_output:
            until("the first event is delivered", lambda: list_delivered(read_output()))
            control.signal(signal.SIGSTOP)
            until("the silent leader is reported", lambda: "Retrying" in read_output())
            control.signal(signal.SIGCONT)
            emit(control, "second")
            until("the second event is delivered", lambda: "second" in list_delivered(read_output()))
            host.kill()
            emit(control, "third")
            host.start()
            until("the third event is delivered", lambda: "third" in list_delivered(read_output()))
            assert list_delivered(read_output()) == ["first", "second", "third"]


def test_state_survives_restarts():
    with Cluster() as cluster:
        node = Observer(cluster).add("h1", "host")
        state = cluster.dir / "state"
        arguments = "events", "--follow", "--state", state, "--kind", "user_event,service_down,service_up", "--exec", "cat"
        emit(node, "past")
        for service in "db", "web":
            assert node.cli("announce", service, "9", "--check", "tcp").returncode == 0
        with run_events(node, *arguments) as read_output:
            until("both outages are saved", lambda: read_output() and len(json.loads(state.read_text())["down"]) == 2)
            second = node.cli(*arguments)
            assert second.returncode == 1 and "another `hivemind events` process" in second.stderr, second
        emit(node, "missed")
        assert node.cli("withdraw", "web").returncode == 0
        with run_events(node, *arguments) as read_output:
            until("the recovery is reported", lambda: "service_up" in read_output())
            assert list_delivered(read_output()) == ["missed", "service web is no longer down"]
        done = node.cli("events", "--follow", "--state", node.file)
        assert done.returncode == 1 and "invalid state file" in done.stderr, done


def test_a_replaced_log_is_reported():
    with Cluster() as cluster:
        node = Observer(cluster).node
        state = cluster.dir / "state"
        arguments = "events", "--follow", "--state", state, "--kind", "user_event", "--exec", "cat"
        emit(node, "first")
        state.write_text(json.dumps({"index": 1000, "epoch": 1, "time_ms": 1, "down": {}}))  # from an earlier cluster
        with run_events(node, *arguments) as read_output:
            until("the new log is delivered", lambda: list_delivered(read_output()) == ["first"])
            assert "restored or replaced after log index 1000" in read_output()


def test_kind_filter():
    with Cluster() as cluster:
        node = Observer(cluster).node
        assert node.cli("emit", "deploy").returncode == 0
        done = node.cli("events", "--kind", "user_event,member_joined", "--format", "json")
        assert {json.loads(line)["kind"] for line in done.stdout.splitlines()} == {"member_joined", "user_event"}, done
        for arguments, phrase in ((["--kind", "user_event,ping"], "unknown event kind 'ping'"), (["--exec", "true"], "requires --follow"),
                                  (["--kind", "service_up"], "require --follow")):
            done = node.cli("events", *arguments)
            assert done.returncode == 2 and phrase in done.stderr, done


def test_graceful_stop_is_not_a_failure():
    with Cluster() as cluster:
        observer = Observer(cluster)
        host = observer.add("h1", "host", "restart_grace: 1s\n")
        assert host.stop() == 0
        until("h1 is removed", lambda: "h1" not in observer.node.members())
        assert list_kinds(observer.node, "h1") == ["member_joined", "member_stopped"]
        assert [(one["kind"], one["severity"]) for one in observer.problems()] == [("node_stopped", "info")]
        host.start()
        until("h1 is back", host.is_healthy)
        observer.expect()

        # A crash soon after a graceful restart is a failure.
        host.file.write_text(host.text.replace("restart_grace: 1s", "restart_grace: 30s"))
        for _ in range(2):  # the first restart applies the longer grace period
            assert host.stop() == 0
            host.start()
            until("h1 has restarted", host.is_healthy)
            until("the control node has noticed the restart", lambda: "stopping" not in observer.node.cli("members").stdout)
        host.kill()
        until("h1 is removed", lambda: "h1" not in observer.node.members(), 60)
        assert list_kinds(observer.node, "h1")[-1] == "member_failed"
