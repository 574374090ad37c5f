"""`hivemind events --kind` and `--exec`, the webhook of docs/how-to/alerts.md, and the event for a graceful stop."""

import concurrent.futures
import contextlib
import http.server
import json
import re
import shlex
import shutil
import signal
import socket
import subprocess
import textwrap
import threading

import pytest

from api_node import Observer
from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from paths import CLOCK_LIBRARY, ROOT
from secure import run_ok
from site_file import force, route, site
from web_servers import Webhook

GUIDE = (ROOT / "docs/how-to/alerts.md").read_text()
SERVICE_ALERTS = "grep service_down: || true"  # omits the alerts about the control plane


@contextlib.contextmanager
def run_events(node, *arguments, env=ENVIRONMENT):
    """Runs `hivemind ARGUMENTS` in the background, and yields a function that returns its output so far."""
    output = node.dir / "events.out"
    with output.open("w") as file:
        process = subprocess.Popen([HIVEMIND, *arguments, "--socket", node.socket], stdout=file, stderr=file, env=env)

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


@pytest.mark.full
def test_the_webhook_guide_works_on_a_plain_host():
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
                until(f"the webhook receives {kind}", lambda: not read_output() and len(server.received) >= count, 60)
                assert [(one["kind"], one["service"]) for one in server.received[count - 1:]] == [(kind, service)], server.received

            steps = re.findall(r"^ +hivemind (\w+) (alert-test.*)", GUIDE, re.M)
            assert len(steps) == len(examples) == 2
            for count, ((command, arguments), example) in enumerate(zip(steps, examples), 1):
                done = sender.cli(command, *arguments.split())
                assert done.returncode == 0, done
                expect(count, example["kind"], "alert-test")
                assert {**server.received[-1], "time": example["time"]} == example
            shop.kill()
            expect(3, "problem_started", "shop")
            assert 'hivemind_service_down{service="shop"} 1' in observer.node.cli("metrics").stdout
            shop.start()
            expect(4, "problem_ended", "shop")
        assert "problem_started" not in sender.cli("events").stdout, "derived events are not log entries"
        server.shutdown()


def test_the_script_of_the_guide_fails_at_a_redirect():
    class Redirect(Webhook):
        def send_response(self, _):
            super().send_response(301)
            self.send_header("Location", "/moved")

    with http.server.HTTPServer(("127.0.0.1", 0), Redirect) as server:
        server.received = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        script = re.search(r"```sh\n(.*?)```", GUIDE, re.S)[1].replace("https://hooks.example.org", f"http://127.0.0.1:{server.server_port}")
        done = subprocess.run(["sh", "-c", script], input="{}", capture_output=True, text=True, check=False)
        server.shutdown()
    assert server.received == [{}] and done.returncode != 0 and "redirects" in done.stderr, done


def test_exec_skips_the_past_and_survives_failures():
    with Cluster() as cluster:
        node = Observer(cluster).add("h1", "host")
        assert node.cli("emit", "past").returncode == 0
        run_ok(node, "announce", "web", "9", "--check", "tcp")
        with run_events(node, "events", "--follow", "--exec", "cat; exit 7") as read_output:
            until("the service that is already down is reported", lambda: "exit code 7" in read_output(), 60)
            assert node.cli("emit", "deploy", "$(exit 1)'").returncode == 0
            until("the next event is delivered", lambda: read_output().count("exit code 7") == 2)
            events = [json.loads(line) for line in read_output().splitlines() if line.startswith("{")]
            assert [event["kind"] for event in events] == ["problem_started", "user_event"], events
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
        arguments = "events", "--follow", "--state", state, "--kind", "user_event, problem_started,problem_ended", "--exec", "cat"
        emit(node, "past")
        for service in "db", "web":
            assert node.cli("announce", service, "9", "--check", "tcp").returncode == 0
        with run_events(node, *arguments) as read_output:
            until("both outages are saved", lambda: read_output() and len(json.loads(state.read_text()).get("problems", {})) == 2, 60)
            second = node.cli(*arguments)
            assert second.returncode == 1 and "another `hivemind events` process" in second.stderr, second
        emit(node, "missed")
        assert node.cli("withdraw", "web").returncode == 0
        with run_events(node, *arguments) as read_output:
            until("the recovery is reported", lambda: "problem_ended" in read_output(), 60)
            assert list_delivered(read_output()) == ["missed", "ended: service web is down"]
        done = node.cli("events", "--follow", "--state", node.file)
        assert done.returncode == 1 and "invalid state file" in done.stderr, done


def test_a_replaced_log_is_reported():
    with Cluster() as cluster:
        node = Observer(cluster).node
        state = cluster.dir / "state"
        arguments = "events", "--follow", "--state", state, "--kind", "user_event", "--exec", "cat"
        emit(node, "first")
        state.write_text(json.dumps({"index": 1000, "epoch": 1, "time_ms": 1}))  # from an earlier cluster
        with run_events(node, *arguments) as read_output:
            until("the new log is delivered", lambda: list_delivered(read_output()) == ["first"])
            assert "restored or replaced after log index 1000" in read_output()


def test_retry_survives_a_restart_and_drops_a_rejected_event():
    with Cluster() as cluster:
        node = Observer(cluster).add("h1", "host")
        state, online = cluster.dir / "state", cluster.dir / "online"
        arguments = ("events", "--follow", "--state", state, "--kind", "user_event,problem_started,problem_ended",
                     "--exec", f"test -e {online} && grep -v rejected", "--retry")

        def await_queue(length):
            until(f"{length} events are queued", lambda: state.exists() and len(json.loads(state.read_text()).get("queue", [])) == length, 60)

        with run_events(node, *arguments, "1h"):
            await_queue(0)
            emit(node, "rejected")
            emit(node, "later")
            assert node.cli("announce", "web", "9", "--check", "tcp").returncode == 0
            await_queue(3)
            assert node.cli("withdraw", "web").returncode == 0
            await_queue(4)
        online.touch()
        with run_events(node, *arguments, "1h") as read_output:
            await_queue(2)
            assert list_delivered(read_output()) == ["service web is down", "ended: service web is down"]
        with run_events(node, *arguments, "100ms") as read_output:
            await_queue(0)
            assert list_delivered(read_output()) == ["later"] and "dropped an event user_event" in read_output()


def test_retry_never_drops_the_current_state_of_an_alert():
    with Cluster() as cluster:
        node = Observer(cluster).node
        state, online = cluster.dir / "state", cluster.dir / "online"
        history = {"a": "se", "b": "s", "c": "ses", "d": "e", "rejected1": "s", "rejected2": "s", "rejected3": "s", "z": "es", "y": "s"}
        kinds = {"s": "problem_started", "e": "problem_ended"}
        queue = [{"kind": kinds[kind], "topic": topic, "time_ms": 1, "input": json.dumps({"summary": f"{topic}:{kind}"}) + "\n"}
                 for topic, events in history.items() for kind in events]
        state.write_text(json.dumps({"index": 0, "epoch": 0, "time_ms": 0, "down": {}, "queue": queue}))
        with run_events(node, "events", "--follow", "--state", state, "--kind", "problem_started,problem_ended", "--retry", "1s",
                        "--exec", f"test -e {online} && grep -v rejected") as read_output:
            until("the pairs are dropped", lambda: read_output().count("dropped an event") == 3)
            online.touch()
            until("the current states are delivered", lambda: sorted(list_delivered(read_output())) == ["b:s", "c:s", "d:e", "y:s"], 60)


def test_outages_and_dismissals_reach_a_node_that_starts_later():
    with Cluster() as cluster:
        observer = Observer(cluster)
        observer.add("h1", "host", "services: [{name: web, port: 1, vhosts: [a.test]}]\n")
        host = observer.add("h2", "host", "services: [{name: db, port: 1}, {name: db, port: 2}, {name: web, port: 3, vhosts: [b.test]}]\n")
        until("all instances are registered", lambda: len(observer.node.json("services")) == 4)
        host.kill()
        until("h2 is removed", lambda: "h2" not in observer.node.members())

        def list_outages_on_new_node(name):
            server = observer.add(name, "dns", f"dns: {{listen: ['127.0.0.1:{free_ports(1)[0]}'], zones: [{{name: test}}]}}\n")
            return sorted(re.findall(r'^hivemind_(?:service_down|site_unavailable)\{.*"(.+)"\} 1', server.cli("metrics").stdout, re.M))

        assert list_outages_on_new_node("d1") == ["b.test", "db"]
        assert observer.node.json("forget", "h2")["name"] == "h2"
        assert list_outages_on_new_node("d2") == []


@contextlib.contextmanager
def watch_problems(node, env=ENVIRONMENT):
    """Yields a function that waits for exactly these further alerts: "+ID" for a start, and "-ID" for an end."""
    expected = []
    with run_events(node, "events", "--follow", "--state", node.dir / "alerts.state", "--kind", "problem_started,problem_ended",
                    "--exec", "cat", env=env) as read_output:
        def list_alerts():
            events = map(json.loads, re.findall(r"^\{.*\n", read_output(), re.M))
            return [("+" if event["kind"] == "problem_started" else "-") + event["id"] for event in events]

        def expect(*alerts):
            expected.extend(alerts)
            until(f"{alerts} are delivered", lambda: len(list_alerts()) >= len(expected), 90)
            assert list_alerts() == expected, read_output()

        yield expect


@pytest.mark.full
def test_a_frozen_host_alerts_without_a_removal():
    with Cluster() as cluster:
        ports = free_ports(2)
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true, unresponsive_grace: 10m}\n").start()
        until("c1 is ready", control.is_healthy)
        host = cluster.add("h1", ports[1], "host", f"join: ['127.0.0.1:{ports[0]}']\nservices: [{{name: shop, port: 80}}]\n").start()
        until("shop is registered", lambda: control.json("services"))
        with watch_problems(control) as expect:
            host.signal(signal.SIGSTOP)
            expect("+service_down:shop")
            assert control.members() == ["c1", "h1"]
            host.signal(signal.SIGCONT)
            expect("-service_down:shop")


def test_a_crash_loop_sends_one_alert():
    with Cluster() as cluster:
        observer = Observer(cluster)
        host, stop = observer.add("h1", "host"), threading.Event()
        file = cluster.dir / "sites.yaml"
        file.write_text("sites: [{name: shop.test, service: shop, allow: any}]\n")
        run_ok(observer.node, "site apply", file)

        def crash_repeatedly():
            while not stop.is_set():
                run_ok(host, "withdraw", "shop")
                stop.wait(4)  # the second outage alerts; a third would begin a series, whose alert ends much later
                run_ok(host, "announce", "shop", 80)
                stop.wait(1.5)

        run_ok(host, "announce", "shop", 80)
        with watch_problems(observer.node) as expect, concurrent.futures.ThreadPoolExecutor() as pool:
            loop = pool.submit(crash_repeatedly)
            try:
                expect("+service_down:shop")
            finally:
                stop.set()
            loop.result()
            expect("-service_down:shop")


@pytest.mark.full
def test_a_series_of_short_outages_sends_one_alert():
    with Cluster() as cluster:
        observer = Observer(cluster)
        host, stop = observer.add("h1", "host"), threading.Event()
        force(observer.node, site("shop.test", "shop"))

        def fail_repeatedly():
            """The recoveries are longer than the delay of `problem_ended`, and empty the leaky bucket."""
            for _ in range(5):
                run_ok(host, "withdraw", "shop")
                stop.wait(3.5)
                run_ok(host, "announce", "shop", 80)
                stop.wait(18)

        run_ok(host, "announce", "shop", 80)
        with watch_problems(observer.node) as expect, concurrent.futures.ThreadPoolExecutor() as pool:
            loop = pool.submit(fail_repeatedly)
            expect("+service_down:shop")
            loop.result()
            run_ok(host, "announce", "probe", "9", "--check", "tcp")
            expect("+service_down:probe")  # an end or a second alert would arrive earlier


@pytest.mark.full
def test_an_outage_keeps_its_alert_through_a_short_recovery_and_a_withdrawal():
    """The withdrawal turns the problem `service_down` of a route's target into `route_broken`."""
    with Cluster() as cluster:
        observer = Observer(cluster)
        host = observer.add("h1", "host", "services: [{name: shop, port: 1}]\n")
        force(observer.node, site("shop.test", "shop", route("/a", "api")))
        run_ok(host, "announce", "api", "9", "--check", "tcp")
        with watch_problems(observer.node) as expect:
            expect("+service_down:api")
            run_ok(host, "announce", "api", "10", "--ttl", "9s")
            until("the second instance expires", lambda: len(host.json("services", "api")) == 1)
            run_ok(host, "withdraw", "api")
            run_ok(host, "announce", "probe", "9", "--check", "tcp")
            expect("+service_down:probe")  # a second alert would arrive earlier


@pytest.mark.full
def test_a_host_that_fails_again_soon_after_its_return_sends_a_second_alert():
    with Cluster() as cluster:
        observer = Observer(cluster)
        host = observer.add("h1", "host", "services: [{name: shop, port: 1}]\n")
        with watch_problems(observer.node) as expect:
            host.kill()
            expect("+service_down:shop")
            host.start()
            until("h1 is ready", host.is_healthy)
            run_ok(host, "announce", "timer", "10", "--ttl", "10s")
            until("the host has run for ten seconds", lambda: not host.json("services", "timer"))
            host.kill()
            expect("-service_down:shop", "+service_down:shop")


@pytest.mark.full
def test_a_lost_quorum_alerts_although_the_log_never_reaches_the_saved_index():
    with Cluster() as cluster:
        observer = Observer(cluster)
        control, others = observer.node, [observer.add(name, "control") for name in ("c2", "c3")]
        until("there are three voters", lambda: control.cli("members").stdout.count("voter") == 3)
        (control.dir / "alerts.state").write_text(json.dumps({"index": 10**6, "epoch": 1, "time_ms": 2**50, "down": {}}))
        for node in others:
            node.kill()
        with watch_problems(control) as expect:
            expect("+control_plane")


@pytest.mark.full
def test_the_loss_of_the_last_store_node_sends_one_alert():
    with Cluster() as cluster:
        observer = Observer(cluster)
        control, store = observer.node, observer.add("s1", "store")
        until("the dataset exists", lambda: store.cli("store create", "flags").returncode == 0)
        with watch_problems(control) as expect:
            store.kill()
            expect("+role_down:store")
            store.start()
            expect("-role_down:store")


def test_a_broken_route_sends_one_alert():
    with Cluster() as cluster:
        observer = Observer(cluster)
        host = observer.add("h1", "host", "services: [{name: shop, port: 1}]\n")
        force(observer.node, site("shop.test", "shop", route("/a", "api"), route("/b", "api")))
        with watch_problems(host) as expect:
            expect("+service_down:api")
            until("the alert is saved", lambda: json.loads((host.dir / "alerts.state").read_text()).get("problems"))
        with watch_problems(host) as expect:
            assert host.cli("announce", "api", free_ports(1)[0]).returncode == 0
            expect("-service_down:api")


def test_a_crash_alerts_but_a_deployment_without_downtime_does_not():
    with Cluster() as cluster, socket.create_server(("", 0)) as blue, socket.create_server(("", 0), backlog=4096) as green:
        observer = Observer(cluster)
        control, first, second = observer.node, observer.add("h1", "host"), observer.add("h2", "host")
        old_port, new_port = blue.getsockname()[1], green.getsockname()[1]
        file = cluster.dir / "sites.yaml"
        file.write_text("sites: [{name: shop.test, service: shop, allow: any}, {name: later.test, service: later, allow: any}]\n")
        run_ok(control, "site apply", file)
        run_ok(first, "announce", "shop", old_port, "--tag", "v1")
        checked = "--tag", "v2", "--check", "tcp"
        deployment = ((control, "split", "shop", "v1=100"), (first, "announce", "shop", new_port, *checked),
                      (control, "split", "shop", "v1=0", "v2=100"), (first, "drain", "shop", old_port), (first, "withdraw", "shop", old_port),
                      (second, "announce", "shop", new_port, *checked), (first, "withdraw", "shop"))
        kinds = "user_event,problem_started,problem_ended"
        with run_events(control, "events", "--follow", "--from", "1", "--kind", kinds, "--exec", "cat") as read_output:
            for count, step in enumerate(deployment, 1):
                run_ok(*step)
                until("all checks have passed", lambda: all(one["condition"] != "waiting" for one in control.json("services")))
                emit(control, "step")
                until("the command has seen the step", lambda: len(list_delivered(read_output())) >= count)
                assert not [problem for problem in observer.problems() if problem["severity"] == "critical"], step
            assert list_delivered(read_output()) == ["step"] * len(deployment)

            run_ok(second, "announce", "shop", new_port, "--tag", "v2", "--ttl", "1s")
            until("the expiry alerts", lambda: "problem_started" in read_output(), 60)
            assert list_delivered(read_output())[len(deployment):] == ["service shop is down"]
        assert [problem["cause"] for problem in observer.problems() if problem["kind"] == "service_down"] == ["no_instance"]
        assert "no longer reported as down" in run_ok(control, "forget", "shop")
        assert "hivemind_service_down{" not in run_ok(control, "metrics")


@pytest.mark.full
def test_a_declared_site_without_instances_has_not_recovered():
    with Cluster() as cluster:
        observer = Observer(cluster)
        control, host = observer.node, observer.add("h1", "host")
        file = cluster.dir / "sites.yaml"
        file.write_text("sites: [{name: shop.test, service: shop, allow: any, routes: [{prefix: /api, service: api, allow: any}]},\n"
                        "        {name: blog.test, service: blog, allow: any}]\n")
        assert control.cli("site apply", file).returncode == 0
        with watch_problems(control) as expect:
            assert host.cli("announce", "blog", free_ports(1)[0]).returncode == 0
            assert host.cli("announce", "shop", "9", "--check", "tcp").returncode == 0
            expect("+service_down:api", "+service_down:shop")
            assert host.cli("withdraw", "shop").returncode == 0
            host.kill()
            expect("+service_down:blog")  # a false recovery would arrive earlier
            assert control.cli("forget", "blog").returncode == 0
            expect("-service_down:blog")
            assert control.cli("site delete", "shop.test").returncode == 0
            expect("-service_down:api", "-service_down:shop")


@pytest.mark.full
def test_time_ends_no_problem_alert():
    with Cluster() as cluster:
        ports, offset = free_ports(3), cluster.dir / "clock"
        offset.write_text("0")
        clock = {"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(offset), "ASAN_OPTIONS": "verify_asan_link_order=0"}
        control = cluster.add("c1", ports[0], "control, host", "control: {bootstrap: true}\nservices: [{name: web, port: 1, vhosts: [a.test]}]\n")
        until("c1 is healthy", control.start(clock).is_healthy)
        host = cluster.add("h1", ports[1], "host, dns", f"join: [127.0.0.1:{ports[0]}]\n"
                           f"dns: {{listen: ['127.0.0.1:{ports[2]}'], zones: [{{name: test}}]}}\n"
                           "services: [{name: db, port: 1}, {name: web, port: 2, vhosts: [b.test]}]\n").start()
        until("all instances are registered", lambda: len(control.json("services")) == 3 and "b.test" in run_ok(control, "site list"))
        host.kill()
        until("h1 is removed", lambda: "h1" not in control.members())
        with watch_problems(control, {**ENVIRONMENT, **clock}) as expect:
            expect("+service_down:db", "+site_unavailable:b.test", "+role_down:dns")
            assert control.stop() == 0
            offset.write_text(str(25 * 3600))
            until("c1 has restarted", control.start(clock).is_healthy)
            until("the outages expire", lambda: not re.search(r"(service_down|site_unavailable)\{", run_ok(control, "metrics")), 60)
            run_ok(control, "announce", "probe", "9", "--check", "tcp")
            expect("+service_down:probe")  # a false recovery would arrive earlier
            run_ok(control, "announce", "db", "1")
            expect("-service_down:db")
            run_ok(control, "forget", "web")
            expect("-site_unavailable:b.test")
            run_ok(control, "forget", "h1")
            expect("-role_down:dns")


@pytest.mark.full
def test_a_hidden_problem_does_not_end():
    with Cluster() as cluster:
        observer = Observer(cluster)
        first, second = (observer.add(name, "host", f"services: [{{name: web, port: 1, vhosts: [{name}.test]}}]\n") for name in ("h1", "h2"))
        until("both instances are registered", lambda: len(observer.node.json("services")) == 2)
        with watch_problems(observer.node) as expect:
            first.kill()
            expect("+site_unavailable:h1.test")
            second.kill()
            expect("+service_down:web")
            observer.node.kill()
            expect("+local_node")
            observer.node.start()
            expect("-local_node")
            second.start()
            expect("-service_down:web")
            assert observer.node.cli("forget", "h1").returncode == 0
            expect("-site_unavailable:h1.test")


@pytest.mark.full
def test_only_a_lasting_failure_of_the_control_plane_alerts():
    """A control node, a DNS server and a plain host send the same alerts."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        observer = Observer(cluster)
        controls = [observer.node, observer.add("c2", "control"), observer.add("c3", "control")]
        server = observer.add("d1", "dns", f"dns: {{listen: ['127.0.0.1:{free_ports(1)[0]}'], zones: [{{name: test}}]}}\n")
        plain, host = observer.add("h1", "host"), observer.add("h2", "host", "services: [{name: web, port: 1}]\n")
        until("there are three voters", lambda: observer.node.cli("members").stdout.count("voter") == 3)
        until("web is registered", lambda: observer.node.json("services"))
        watches = [stack.enter_context(watch_problems(node)) for node in (observer.node, server, plain)]

        def expect_everywhere(alert):
            for expect in watches:
                expect(alert)

        host.kill()
        expect_everywhere("+service_down:web")
        for node in *controls, server, plain:
            assert node.stop() == 0
            until("the node has restarted", node.start().is_healthy)
        for node in controls[1:]:
            node.signal(signal.SIGSTOP)
        expect_everywhere("+control_plane")
        for node in controls[1:]:
            node.signal(signal.SIGCONT)
        expect_everywhere("-control_plane")
        del watches[0]
        for node in controls:
            node.kill()
        expect_everywhere("+control_plane")
        for node in controls:
            node.start()
        expect_everywhere("-control_plane")
        host.start()
        expect_everywhere("-service_down:web")


@pytest.mark.full
def test_a_restore_that_lists_a_failed_host_ends_no_alert():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        observer = Observer(cluster)
        control = observer.node
        server = observer.add("d1", "dns", f"dns: {{listen: ['127.0.0.1:{free_ports(1)[0]}'], zones: [{{name: test}}]}}\n")
        plain, host = observer.add("h1", "host"), observer.add("h2", "host", "services: [{name: web, port: 1}]\n")
        until("web is registered", lambda: control.json("services"))
        assert control.cli("control backup", cluster.dir / "backup").returncode == 0
        outputs = [stack.enter_context(run_events(node, "events", "--follow", "--kind", "problem_started,problem_ended", "--exec", SERVICE_ALERTS))
                   for node in (control, server, plain)]

        def has_delivered(*summaries):
            return all(list_delivered(read_output()) == list(summaries) for read_output in outputs)

        host.kill()
        until("the outage is reported", lambda: has_delivered("service web is down"), 60)
        control.kill()
        shutil.rmtree(control.data)
        control.file.write_text(control.text + "restart_grace: 45s\n")  # delays the removal of h2
        assert hivemind("control", "restore", cluster.dir / "backup", "-c", control.file, "--yes").returncode == 0
        until("the control node is healthy", control.start().is_healthy)
        until("h2 is removed again", lambda: "h2" not in control.members(), 90)
        assert has_delivered("service web is down")
        host.start()
        until("the recovery is reported", lambda: has_delivered("service web is down", "ended: service web is down"), 60)


def test_events_are_filtered_by_kind():
    with Cluster() as cluster:
        node = Observer(cluster).node
        assert node.cli("emit", "deploy").returncode == 0
        done = node.cli("events", "--kind", "user_event,member_joined", "--format", "json")
        assert {json.loads(line)["kind"] for line in done.stdout.splitlines()} == {"member_joined", "user_event"}, done
        for arguments, phrase in ((["--kind", "user_event,ping"], "unknown event kind 'ping'"), (["--exec", "true"], "requires --follow"),
                                  (["--kind", "problem_ended"], "require --follow"),
                                  (["--follow", "--retry", "1h"], "requires --exec")):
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


@pytest.mark.long
@pytest.mark.plain
def test_ten_observers_see_every_host_failure_despite_restarts():
    """Ten nodes watch 20 failures. During each outage, one of these nodes restarts: at first gracefully, and then after a crash."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        observer = Observer(cluster)
        nodes = [observer.node, observer.add("c2", "control"), observer.add("c3", "control"), observer.add("h1", "host")]
        nodes += [observer.add(f"d{number}", "dns", f"dns: {{listen: ['127.0.0.1:{free_ports(1)[0]}'], zones: [{{name: test}}]}}\n")
                  for number in range(6)]
        host = observer.add("h2", "host", "services: [{name: web, port: 1}]\n")
        until("there are three voters", lambda: observer.node.cli("members").stdout.count("voter") == 3)
        until("web is committed", lambda: "web" in run_ok(observer.node, "events", "--host", "h2"))
        outputs = [stack.enter_context(run_events(node, "events", "--follow", "--kind", "problem_started,problem_ended", "--exec", SERVICE_ALERTS))
                   for node in nodes]
        expected = []

        def expect_everywhere(summary):
            expected.append(summary)
            until(f"all nodes report: {summary}", lambda: all(len(list_delivered(read())) >= len(expected) for read in outputs), 60)
            assert [list_delivered(read()) for read in outputs] == [expected] * len(nodes)

        for number, node in enumerate(nodes * 2):
            host.kill()
            expect_everywhere("service web is down")
            if number < len(nodes):
                assert node.stop() == 0
            else:
                node.kill()
            until("the node has restarted", node.start().is_healthy, 60)
            # A false recovery of web would arrive before the recovery of this service.
            run_ok(nodes[3], "announce", "probe", "9", "--check", "tcp")
            expect_everywhere("service probe is down")
            run_ok(nodes[3], "withdraw", "probe")
            expect_everywhere("ended: service probe is down")
            host.start()
            expect_everywhere("ended: service web is down")
        print(sum(list_delivered(read()).count("service web is down") for read in outputs), "observations")
