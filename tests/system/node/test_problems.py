"""The list of cluster problems: `hivemind doctor` and GET /problems, which the web UI displays, agree."""

import itertools
import json
import re
import socket
import urllib.request

from api_node import Observer
from cluster import Cluster, free_ports, hivemind, until, write_token
from site_file import force, route, site


def test_failed_hosts_are_reported_as_problems():
    with Cluster() as cluster:
        observer = Observer(cluster)
        service = f"services: [{{name: shop, port: {free_ports(1)[0]}}}]\n"
        first, second = (observer.add(name, "host", service) for name in ("h1", "h2"))
        until("both instances are registered", lambda: len(observer.node.json("services")) == 2)
        observer.expect()
        first.kill()
        observer.expect(("node_failed", "h1"))
        second.kill()
        observer.expect(("service_down", "shop"), ("node_failed", "h1"), ("node_failed", "h2"))
        observer.add("h3", "host", service)  # replaces one of the failed hosts
        observer.expect(("node_failed", "h2"))
        assert observer.node.cli("emit", "hivemind.forget", "h2").returncode == 0
        observer.expect()


def test_no_list_of_members_calls_a_voter_alive_without_a_quorum():
    """Without a leader, no node tracks the second survivor, which may fail unnoticed."""
    with Cluster() as cluster:
        observer = Observer(cluster, voters=5)
        voters = [observer.add(f"c{number}", "control", "control: {voters: 5}\n") for number in range(2, 6)]
        until("five nodes vote", lambda: observer.node.poll("members").stdout.count("voter") == 5)

        def list_alive():
            lists = observer.node.json("members"), json.load(urllib.request.urlopen(f"http://127.0.0.1:{observer.api}/members"))
            return [{one["name"] for one in listed["members"] if "alive" in one["state"].split(",")} for listed in lists]

        until("all voters are alive", lambda: list_alive() == [{"c1", "c2", "c3", "c4", "c5"}] * 2)
        for voter in voters[:3]:
            voter.kill()
        until("only the responding voter is alive", lambda: list_alive() == [{"c1"}] * 2)
        assert re.search(r"^c5 .*voter,unconfirmed", observer.node.cli("members").stdout, re.M)


def test_withdrawn_service_is_not_down():
    with Cluster() as cluster:
        observer = Observer(cluster)
        first, second = (observer.add(name, "host") for name in ("h1", "h2"))
        port = free_ports(1)[0]
        for host in first, second:
            assert host.cli("announce", "shop", port).returncode == 0
        first.kill()
        observer.expect(("node_failed", "h1"))
        assert second.cli("withdraw", "shop").returncode == 0
        until("no instance is left", lambda: not observer.node.json("services"))
        observer.expect(("node_failed", "h1"))


def test_a_failing_check_on_another_host_is_reported():
    with Cluster() as cluster, socket.create_server(("127.0.0.1", free_ports(1)[0])) as backend:
        observer = Observer(cluster)
        host = observer.add("h1", "host", f"services: [{{name: shop, port: {backend.getsockname()[1]}, check: {{tcp: true, interval: 500ms}}}}]\n")
        until("the check passes", lambda: [one["health"] for one in observer.node.json("services")] == ["passing"])
        observer.expect()
        backend.close()
        observer.expect(("service_down", "shop"))
        assert host.cli("drain").returncode == 0
        observer.expect()


def test_returning_host_replaces_no_other_host():
    with Cluster() as cluster:
        observer = Observer(cluster)
        service = f"services: [{{name: shop, port: {free_ports(1)[0]}}}]\n"
        first, second = (observer.add(name, "host", service) for name in ("h1", "h2"))
        until("both instances are registered", lambda: len(observer.node.json("services")) == 2)
        second.kill()
        observer.expect(("node_failed", "h2"))
        first.kill()
        observer.expect(("service_down", "shop"), ("node_failed", "h1"), ("node_failed", "h2"))
        first.start()
        until("the instance is registered again", lambda: observer.node.json("services"))
        observer.expect(("node_failed", "h2"))


def test_services_of_a_replaced_machine_can_be_forgotten():
    with Cluster() as cluster:
        observer = Observer(cluster)

        def forget(name):
            return observer.node.cli("forget", name)

        services = "services: [{name: db, port: 1}, {name: mail, port: 2}]\n"
        host = observer.add("h1", "host", services)
        until("both services are registered", lambda: len(observer.node.json("services")) == 2)
        assert forget("h1").returncode != 0 and forget("db").returncode != 0
        host.kill()
        observer.expect(("service_down", "db"), ("service_down", "mail"), ("node_failed", "h1"))
        host.file.write_text(host.text.replace(services, ""))
        until("h1 is a member again", host.start().is_healthy)
        observer.expect(("service_down", "db"), ("service_down", "mail"))
        assert (done := forget("db")).returncode == 0, done
        observer.expect(("service_down", "mail"))
        assert (done := forget("h1")).returncode == 0, done
        observer.expect()


def test_a_failure_is_reported_after_its_events_are_gone():
    with Cluster() as cluster:
        observer = Observer(cluster)
        server = observer.add("d1", "dns", f"dns: {{listen: ['127.0.0.1:{free_ports(1)[0]}'], zones: [{{name: test}}]}}\n")
        large = [{"name": f"s{i}", "port": 1, "tags": [letter * 250 for letter in "abc"]} for i in range(60)]
        busy = observer.add("h1", "host", f"services: {json.dumps(large)}\n")

        def list_failures():
            return {(one["kind"], one["subject"]) for one in observer.problems() if one["kind"] in ("role_down", "node_failed")}

        server.kill()
        until("the failure is reported", lambda: list_failures() == {("role_down", "dns"), ("node_failed", "d1")})
        changes = itertools.count()
        until("the event is gone", lambda: all(busy.cli("announce", "shop", 80, "--tag", f"t{next(changes)}").returncode == 0 for _ in range(30))
              and "member_failed" not in observer.node.cli("events", "--kind", "member_failed").stdout, 120)
        assert list_failures() == {("role_down", "dns"), ("node_failed", "d1")}
        assert "--roles dns" in observer.node.cli("token create", "--like", "d1").stderr
        assert observer.node.cli("revoke", "d1").returncode == 0
        assert list_failures() == set()


def test_a_route_to_an_unknown_service_is_reported():
    with Cluster() as cluster:
        observer = Observer(cluster)
        host = observer.add("h1", "host", "services: [{name: shop, port: 1}]\n")
        force(observer.node, site("shop.test", "shop", route("/a", "API"), route("/b", "api"), route("/c", "Shop")))
        observer.expect(("route_broken", "shop"))
        assert "unknown service api" in observer.problems()[0]["title"]
        assert host.cli("announce", "api", free_ports(1)[0]).returncode == 0
        observer.expect()


def test_an_expiring_token_is_reported():
    with Cluster() as cluster:
        observer = Observer(cluster)
        soon = f"{30 * 24 * 3600 + 1}s"  # the token is long-lived, and is due for a warning after one second
        for name, options in ("h1", ["31d"]), ("h2", [soon, "--uses", "1"]), ("h3", ["29d"]), ("h4", [soon, "--name", "h4"]):
            assert not observer.problems()
            token = write_token(cluster.dir / f"{name}.token", cluster.dir / "root.key", "--roles", "host", "--expires", *options)
            host = cluster.add(name, free_ports(1)[0], "host", f"join: [127.0.0.1:{observer.node.port}]\ntoken_file: {token}\n",
                               admitted=False).start()
            until(f"{name} is healthy", host.is_healthy)
        token_id = until("the token is reported", observer.problems)[0]["subject"]
        observer.expect(("token_expiring", token_id))
        assert f"join token {token_id} expires" in hivemind("doctor", "-c", host.file).stdout
        assert observer.node.cli("token revoke", token_id).returncode == 0
        observer.expect()


def test_advice_for_a_drained_instance_selects_only_that_instance():
    with Cluster() as cluster, socket.create_server(("", 0)) as first, socket.create_server(("", 0)) as second:
        host = Observer(cluster).add("h1", "host")
        ports = [backend.getsockname()[1] for backend in (first, second)]
        for instance in [ports[0]], [ports[1], "--address", "127.0.0.2"], [ports[1]]:
            assert host.cli("announce", "web", *instance).returncode == 0
        assert host.cli("drain", "web").returncode == 0
        for count in 3, 2, 1:
            def find_advice(expected=count):
                commands = re.findall(r"`hivemind undrain(.*?)`", str(host.json("doctor")["notes"]))
                return len(commands) == expected and commands[-1].split()

            done = host.cli("undrain", *until(f"doctor has specific advice for {count} instances", find_advice))
            assert done.returncode == 0, done
        until("no instance is drained", lambda: "drained" not in str(host.json("doctor")["notes"]))


def test_the_loss_of_the_last_dns_server_of_a_zone_is_reported():
    with Cluster() as cluster:
        observer = Observer(cluster)
        first, second = (observer.add(name, "dns", f"dns: {{listen: ['127.0.0.1:{free_ports(1)[0]}'], zones: [{zones}]}}\n")
                         for name, zones in (("d1", "{name: a.test}"), ("d2", "{name: a.test}, {name: b.test}, {name: c.test}")))
        until("all zones are committed", lambda: all(zone in first.cli("dns zones").stdout for zone in ("b.test", "c.test")))
        second.kill()
        observer.expect(("zone_down", "b.test"), ("zone_down", "c.test"), ("node_failed", "d2"))
        first.kill()
        observer.expect(("role_down", "dns"), ("node_failed", "d1"), ("node_failed", "d2"))
