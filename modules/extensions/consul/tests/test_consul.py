"""Tests the Consul-compatible API and DNS names with programs that were written for Consul."""

import base64
import concurrent.futures
import contextlib
import http.client
import json
import re
import signal
import socket
import subprocess
import time
import urllib.parse

import pytest

from api_client import Api
from api_node import ADMIN, TOKENS, start_node
from cluster import Cluster, free_ports, until
from npm_packages import download_from_npm, find_node_modules
from consul_node import start
from dnsquery import A, NOERROR, NXDOMAIN, SRV, lookup, serial
from paths import CLOCK_LIBRARY
from site_file import force, site
from web_servers import NAME, serve_tls

DEBIAN_PYTHON = "/usr/bin/python3"  # which has Debian's packages, whatever else is installed


def index_of(api, path):
    """(X-Consul-Index, what it said)."""
    status, headers, response = api.send("GET", path)
    assert status == 200, (path, status, response)
    return int(headers["X-Consul-Index"]), response


def test_registration_keeps_the_virtual_hosts_of_the_replaced_instance():
    with Cluster() as cluster:
        node, api = start(cluster, tokens=True)
        ports = free_ports(2)
        force(node, site("panel.test", "admin", allow=["private"]))
        assert node.cli("announce", "admin", ports[0], "--vhost", "panel.test", "--internal", "--tag", "v1").returncode == 0
        for port in ports:
            assert api.send("PUT", "/v1/agent/service/register", {"Name": "admin", "Port": port, "Tags": ["v2"]})[0] == 200
            assert [(one["vhosts"], one["tags"]) for one in node.json("services", "admin")] == [(["panel.test"], ["v2", "allow=private"])]
        assert api.send("PUT", "/v1/agent/service/deregister/admin")[0] == 200
        until("the instance is removed", lambda: not node.json("services"))


def test_a_check_sends_its_tls_server_name():
    with Cluster() as cluster:
        node, api = start(cluster, tokens=True)
        port = serve_tls(cluster.dir)

        def register(service, server_name):
            check = {"HTTP": f"https://127.0.0.1:{port}/health", "TLSServerName": server_name, "Interval": "200ms", "Name": "tls"}
            return api.send("PUT", "/v1/agent/service/register", {"Name": service, "Port": port, "Check": check})[0]

        assert register("shop", NAME) == 200 and register("other", "other.example") == 200
        until("the check passes", lambda: node.json("services", "shop")[0]["health"] == "passing")
        until("the server rejects the other name", lambda: "TLS: " in node.json("services", "other")[0]["reason"])
        assert [check["Name"] for check in api.get("/v1/health/checks/shop")] == ["tls"]
        assert register("invalid", "a b") == 400
        check = {"HTTP": f"https://a:{port}/health", "Interval": "200ms"}
        assert api.send("PUT", "/v1/agent/service/register", {"Name": "implicit", "Port": port, "Check": check})[0] == 200
        until("the server rejects the name in the URL", lambda: "TLS: " in node.json("services", "implicit")[0]["reason"])


def test_cluster_names_of_the_node_count_as_local_addresses():
    """The node's DNS names count as this machine, in Address and as the target of a check."""
    with Cluster() as cluster:
        zones = "[{name: corp.internal}, {name: consul, compat: consul}]"
        node, api = start(cluster, tokens=True, roles="control, dns, host, http",
                          text=f"dns: {{listen: ['127.0.0.1:{free_ports(1)[0]}'], zones: {zones}}}\n")

        def register(**fields):
            return api.send("PUT", "/v1/agent/service/register", {"Name": "shop", "Port": 8080, **fields})[0]

        def add_check(name):
            check = {"Name": "port", "ServiceID": "shop", "TCP": f"{name}:8080", "Interval": "2s"}
            return api.send("PUT", "/v1/agent/check/register", check)[0]

        for name in ("a.host.corp.internal", "A.Host.Corp.Internal.", "a.ns.host.corp.internal", "a.node.consul", "a",
                     "localhost", "LocalHost.", "localhost.localdomain"):
            check = {"HTTP": f"http://{name}:8080/", "Interval": "2s"}
            until(f"{name} is accepted", lambda n=name, c=check: register(Address=n, Check=c) == 200)
            assert api.get("/v1/agent/service/shop")["Address"] == "127.0.0.1"
            assert add_check(name) == 200, name
        for name in ("b.host.corp.internal", "ab.host.corp.internal", "a.host.example.com", "a.corp.internal",
                     "a.host.corp.internal.example.com", "a.host.", "localhost.example.com"):
            assert register(Address=name) == 501 and add_check(name) == 400, name
        node.stop()
        until("the node is ready again", node.start().is_healthy)
        until("the name is accepted after a restart", lambda: register(Address="a.host.corp.internal") == 200)


def test_read_endpoints_return_consul_responses():
    with Cluster() as cluster:
        node, api = start(cluster)
        assert api.get("/v1/catalog/services") == {} and api.get("/v1/health/service/web") == []
        assert node.cli("announce", "web", "8080", "--tag", "v1", "--tag", "meta.zone=b", "--weight", "3").returncode == 0
        assert node.cli("announce", "web", "8081", "--tag", "id=web-2", "--tag", "v2").returncode == 0
        assert api.get("/v1/catalog/services") == {"web": ["v1", "v2"]}
        first, second = api.get("/v1/health/service/web")
        assert first["Node"]["Node"] == "a" and first["Node"]["Address"] == "127.0.0.1"
        # Java's consul-client takes no answer without these.
        assert first["Node"]["TaggedAddresses"] == {"lan": "127.0.0.1", "wan": "127.0.0.1"}
        assert api.send("GET", "/v1/health/service/web")[1]["X-Consul-KnownLeader"] == "true"
        assert first["Service"] == {
            "ID": "web", "Service": "web", "Tags": ["v1"], "Meta": {"zone": "b"}, "Address": "127.0.0.1", "Port": 8080,
            "Weights": {"Passing": 3, "Warning": 1}, "EnableTagOverride": False, "Datacenter": "dc1"}
        assert [check["Status"] for check in first["Checks"]] == ["passing"]
        assert second["Service"]["ID"] == "web-2"
        assert [one["Service"]["Port"] for one in api.get("/v1/health/service/web?tag=v2&passing=1&stale=&dc=dc1")] == [8081]
        assert api.get("/v1/health/service/web?tag=v2&tag=v1") == []
        assert node.cli("announce", "web", "8082", "--tag", 99 * "t").returncode == 0
        assert [len(api.get(f"/v1/health/service/web?tag={n * 't'}")) for n in (98, 99, 300)] == [0, 1, 0]
        assert node.cli("withdraw", "web", "8082").returncode == 0
        assert [one["ServicePort"] for one in api.get("/v1/catalog/service/web")] == [8080, 8081]
        assert sorted(api.get("/v1/agent/services")) == ["web", "web-2"]

        assert node.cli("drain", "web").returncode == 0
        until("it is drained", lambda: api.get("/v1/health/service/web?passing") == [])
        assert len(api.get("/v1/health/service/web")) == len(api.get("/v1/health/state/critical")) == 2
        # Its own checks stay as they are: schedulers restart programs whose checks fail.
        assert [one["CheckID"] for one in api.get("/v1/health/state/passing")] == ["service:web", "service:web-2"]
        assert [one["CheckID"] for one in api.get("/v1/health/checks/web") if one["Output"] == "draining"] == [
            "_service_maintenance:web", "_service_maintenance:web-2"]

        own = api.get("/v1/agent/self")["Config"]
        assert own["NodeName"] == "a" and [int(part) for part in own["Version"].split(".")] >= [1, 8, 0]
        assert [one["Node"] for one in api.get("/v1/catalog/nodes")] == ["a"]
        assert [(one["Name"], one["Port"], one["Tags"]["role"]) for one in api.get("/v1/agent/members")] == [("a", node.port, "consul")]
        assert sorted(api.get("/v1/catalog/node/A")["Services"]) == ["web", "web-2"] and api.get("/v1/catalog/node/b") is None
        # Programs tell instances apart by the node's ID and the service's.
        ids = [api.get(f"/v1/{path}") for path in ("health/service/web", "catalog/service/web", "catalog/nodes")]
        assert {one.get("Node", {}).get("ID") if "Service" in one else one["ID"] for found in ids for one in found} == {own["NodeID"]}
        assert api.get("/v1/catalog/datacenters") == ["dc1"]
        assert api.get("/v1/status/leader") == f"127.0.0.1:{node.port}"


def test_unsupported_routes_return_501():
    with Cluster() as cluster:
        _, api = start(cluster)
        for method, path in (("GET", "/v1"), ("GET", "/v1?pretty"), ("GET", "/v1/"), ("PUT", "/v1/acl/token"), ("GET", "/v1/connect/ca/roots")):
            assert api.refusal(method, path) == (501, "this Consul API endpoint is not supported; see `hivemind help consul`")
        assert api.refusal("GET", "/v1/kv/app/limit")[0] == api.refusal("GET", "/v1/kv/?recurse")[0] == 404
        assert api.refusal("GET", "/v1/health/service/web?dc=dc2")[0] == 400
        assert api.refusal("GET", "/v1/health/service/web?index=many&wait=1s")[0] == 400
        assert api.refusal("PUT", "/v1/agent/service/register", {"Name": "web", "Port": 80})[0] == 403
    with Cluster() as cluster:
        _, port = start_node(cluster)
        status, output = Api(port).refusal("GET", "/v1/catalog/services")
        assert status == 404 and "http: {consul: yes}" in output


@contextlib.contextmanager
def waiting(api, path, count=1):
    """So many that have asked and wait for the answer."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(socket.create_connection(("127.0.0.1", api.port), timeout=20)) for _ in range(count)]
        for client in clients:
            client.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        yield clients


def is_answered(client):
    client.setblocking(False)
    try:
        return client.recv(65536, socket.MSG_PEEK)
    except BlockingIOError:
        return None
    finally:
        client.settimeout(20)


def test_blocking_queries_return_on_a_change():
    """An answer comes when there is another one, and its index never falls."""
    with Cluster() as cluster:
        node, api = start(cluster)
        assert node.cli("announce", "web", "8080").returncode == 0
        index, response = index_of(api, "/v1/health/service/web")
        assert index > 0 and len(response) == 1
        assert index_of(api, "/v1/health/service/web?index=1") == (index, response)
        start_time = time.monotonic()
        assert index_of(api, f"/v1/health/service/web?index={index}&wait=300ms") == (index, response)
        assert time.monotonic() - start_time > 0.29
        every, _ = index_of(api, "/v1/catalog/services")
        with waiting(api, f"/v1/health/service/web?index={index}&wait=1m") as (web,), \
                waiting(api, f"/v1/catalog/services?index={every}&wait=1m") as (services,):
            assert not is_answered(web) and not is_answered(services)
            assert node.cli("announce", "db", "5432").returncode == 0
            assert b'"db"' in until("the list is told", lambda: is_answered(services))
            assert not is_answered(web)  # it is not about this one
            assert node.cli("announce", "web", "8081").returncode == 0
            assert b"8081" in until("the service is told", lambda: is_answered(web))
        later, response = index_of(api, "/v1/health/service/web")
        assert later > index and len(response) == 2
        with waiting(api, f"/v1/health/service/web?index={later}&wait=1m") as (client,):
            api.get("/v1/catalog/services")
            assert node.stop() == 0
            assert client.recv(99).startswith(b"HTTP/1.1 500 "), "after another status clients give up their locks"
        node.start()
        until("it is back", node.is_healthy)
        assert index_of(api, "/v1/health/service/web")[0] > later


def test_the_index_does_not_depend_on_the_clock():
    """The index does not fall with the clock, and one that this node never gave is answered at once."""
    with Cluster() as cluster:
        node, api = start(cluster)
        path = "/v1/health/service/web"
        assert node.cli("announce", "web", "8080").returncode == 0
        index, _ = index_of(api, path)
        for ends in (node.stop, node.kill):
            ends()
            clock = cluster.dir / "clock"
            clock.write_text("-86400")
            node.start({"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(clock),
                        "ASAN_OPTIONS": "verify_asan_link_order=0"})
            until("it is back", lambda: node.is_healthy() and api.send("GET", path)[0] == 200)
            before, (index, _) = index, until("it knows web", lambda: (got := index_of(api, path))[1] and got)
            assert index > before
        with waiting(api, f"{path}?index={index + 3_600_000}&wait=1m") as (client,):
            answer = until("it is answered", lambda: is_answered(client))
            assert f"X-Consul-Index: {index}\r\n".encode() in answer
        with waiting(api, "/v1/kv/leader?index=1000000000&wait=1m") as (client,):
            until("one of before a restore is answered, too", lambda: is_answered(client))


def test_many_blocking_queries_do_not_delay_other_requests():
    """1,000 wait, and others are answered as if they were not there; then each has its answer."""
    with Cluster() as cluster:
        node, api = start(cluster)
        assert node.cli("announce", "web", "8080").returncode == 0
        index, _ = index_of(api, "/v1/health/service/web")
        with waiting(api, f"/v1/health/service/web?index={index}", 1000) as clients:
            until("they wait", lambda: int(node.facts()["http.connections"]) >= 1000)
            for _ in range(20):
                assert len(api.get("/v1/catalog/services")) == 1
            assert not any(is_answered(client) for client in clients)
            assert node.cli("announce", "web", "8081").returncode == 0
            for client in clients:
                assert b"8081" in until("it is told", lambda at=client: is_answered(at))
            assert node.is_healthy()


def put(api, path, body=None, status=200):
    found, _, report = api.send("PUT", "/v1/agent/" + path, json.dumps(body) if body else None)
    assert found == status, (path, found, report)
    return report


def test_services_are_registered_and_deregistered():
    with Cluster() as cluster:
        node, api = start(cluster, tokens=True)

        def web():
            return api.get("/v1/health/service/web")
        put(api, "service/register", {"name": "web", "ID": "w1", "port": 8080, "Tags": ["a"], "meta": {"v": "1"},
                                      "enable_tag_override": False, "address": "127.0.0.1", "Weights": {"Passing": 2}})
        assert web()[0]["Service"]["ID"] == "w1" and web()[0]["Service"]["Meta"] == {"v": "1"}
        assert web()[0]["Service"]["Weights"]["Passing"] == 2
        put(api, "service/register", {"Name": "web", "ID": "w1", "Port": 8081})
        assert [one["Service"]["Port"] for one in web()] == [8081]  # it has moved
        put(api, "service/deregister/w1")
        assert web() == []
        put(api, "service/deregister/w1", status=404)
        # Clients leave the slashes of an ID as they are; those of Patroni have one.
        put(api, "service/register", {"Name": "web", "ID": "web/a", "Port": 8080, "Check": {"TTL": "1m"}})
        put(api, "check/pass/service:web/a?note=fine%0A")  # a note may be what a command has printed
        assert api.get("/v1/agent/service/web/a")["Port"] == 8080
        put(api, "check/fail/service:web/a?note=two%0Alines")
        until("it fails", lambda: api.get("/v1/agent/checks")["service:web/a"]["Output"] == "two?lines")
        put(api, "service/maintenance/web/a?enable=false")
        put(api, "service/deregister/web/a")
        assert web() == []


def test_a_service_can_have_its_own_address():
    """A service that is reached elsewhere, as a container is, has its own address, by which two of them differ."""
    with Cluster() as cluster:
        _, api = start(cluster, tokens=True)
        alive = {"TTL": "1m", "Status": "passing"}
        put(api, "service/register", {"Name": "web", "ID": "w1", "Port": 80, "Address": "198.51.100.1", "Check": {"TTL": "1m"}})
        put(api, "service/register", {"Name": "web", "Port": 80, "Address": "198.51.100.2", "Check": alive})
        put(api, "service/register", {"Name": "web", "Port": 80, "Address": f"{socket.gethostname()}.example", "Check": alive})

        def seen():
            return {one["Service"]["ID"]: (one["Service"]["Address"], one["Checks"][0]["Status"]) for one in api.get("/v1/health/service/web")}
        assert seen() == {"w1": ("198.51.100.1", "critical"), "web:198.51.100.2:80": ("198.51.100.2", "passing"),
                          "web:80": ("127.0.0.1", "passing")}, seen()
        put(api, "check/pass/service:w1")
        put(api, "check/fail/service:web:80")
        assert [status for _, status in seen().values()] == ["passing", "passing", "critical"], seen()
        put(api, "service/maintenance/w1?enable=true")
        drained = [one["ServiceID"] for one in api.get("/v1/health/checks/web") if one["Output"] == "draining"]
        assert drained == ["w1"], drained
        put(api, "service/register", {"Name": "web", "ID": "w1", "Port": 80, "Address": "198.51.100.9"})
        put(api, "service/deregister/web:80")
        assert sorted(address for address, _ in seen().values()) == ["198.51.100.2", "198.51.100.9"], seen()


def test_a_service_is_served_only_while_all_its_checks_pass():
    """A service is served while all of its checks pass, and listed with what they found in any case."""
    with Cluster() as cluster:
        node, api = start(cluster, tokens=True)

        def states():
            return {check["CheckID"]: (check["Status"], check["Output"])
                    for one in api.get("/v1/health/service/web") for check in one["Checks"]}

        def is_served():
            return len(api.get("/v1/health/service/web?passing")) == 1
        long = "web-" + "0123456789" * 12
        put(api, "service/register", {"Name": "web", "ID": long, "Port": 8080, "Check": {"TTL": "1m30s", "Name": "service: \"web\" check"}})
        assert not is_served() and states()[f"service:{long}"][0] == "critical"
        put(api, f"check/pass/service:{long}")
        assert is_served() and states() == {f"service:{long}": ("passing", "")}
        put(api, f"check/update/service:{long}", {"Status": "critical", "Output": "no disk" + 9999 * "."})
        status, output = states()[f"service:{long}"]
        assert not is_served() and status == "critical" and output.startswith("no disk...")
        put(api, f"check/update/service:{long}", {"Status": "critical", "Output": "no memory"})
        until("what it finds now is there", lambda: states()[f"service:{long}"][1] == "no memory")
        put(api, f"check/warn/service:{long}")
        put(api, "check/register", {"Name": "sealed", "ServiceID": long, "TTL": "15s"})
        assert states() == {f"service:{long}": ("passing", ""), "sealed": ("critical", "no status reported yet")}, states()
        # Nomad looks for its checks by their names.
        assert sorted(one["Name"] for one in api.get("/v1/agent/checks").values()) == ["sealed", "service: \"web\" check"]
        put(api, "check/pass/sealed")
        assert is_served() and sorted(api.get("/v1/agent/checks")) == ["sealed", f"service:{long}"]
        assert node.stop() == 0
        node.start()
        until("it is back", node.is_healthy)
        until("it was well", is_served)
        put(api, "check/fail/sealed?note=closed")
        until("it is closed", lambda: states()["sealed"] == ("critical", "closed") and not is_served())
        assert [one["served"] for one in node.json("services", "web")] == [False], "it says so itself, so it counts also as the only one"
        put(api, "check/deregister/sealed")
        assert is_served() and len(states()) == 1
        put(api, f"service/maintenance/{long}?enable=True&reason=x")  # as python3-consul says it
        assert not is_served()
        put(api, f"service/maintenance/{long}?enable=false")
        assert is_served() and api.get(f"/v1/agent/service/{long}")["Port"] == 8080
        put(api, f"service/deregister/{long}")
        assert states() == {}
        put(api, f"check/pass/service:{long}", status=404)

        # The node checks this itself, at the port of the API.
        target = f"http://127.0.0.1:{api.port}"
        checks = [{"HTTP": f"{target}/v1/agent/self?token={ADMIN}", "Interval": "100ms"},
                  {"CheckID": "up", "TCP": f"localhost:{api.port}", "Interval": "100ms"}]
        put(api, "service/register", {"Name": "web", "Port": 8080, "Checks": checks})
        until("both pass", is_served)
        assert sorted(states()) == ["service:web:1", "up"]
        put(api, "service/register", {"Name": "web", "Port": 8080, "Check": {"CheckID": "a name=b", "TTL": "1s"}}, status=400)
        checks[0]["HTTP"] = f"{target}/none"
        put(api, "service/register", {"Name": "web", "Port": 8080, "Checks": checks})
        until("one fails", lambda: states()["service:web:1"][0] == "critical" and states()["up"][0] == "passing")

        # As in Consul the first failure counts, unless the check names another number.
        for more, failures in ({}, 1), ({"FailuresBeforeCritical": 5}, 5):
            with socket.create_server(("127.0.0.1", 0)) as program:
                program.settimeout(30)
                check = {"HTTP": f"http://127.0.0.1:{program.getsockname()[1]}/", "Interval": "100ms", "Timeout": "5m", **more}
                put(api, "service/register", {"Name": "web", "Port": 8080, "Check": check})
                for number, code in enumerate([200] + failures * [503]):
                    with program.accept()[0] as requester:
                        requester.recv(4096)
                        if number > 0:
                            until(f"it is served before failure {number}", is_served)
                        requester.sendall(b"HTTP/1.0 %d X\r\n\r\n" % code)
                until(f"it is critical after failure {failures}", lambda: not is_served())

        for scheme, port in ("http", 80), ("https", 443):
            put(api, "service/register", {"Name": "web", "Port": 8080, "Check": {"HTTP": f"{scheme}://localhost/up", "Interval": "1m"}})
            assert f":{port}/up" in str(node.json("services", "web")), node.json("services", "web")

        # Nobody says anything of it any more: it fails, and then it ends. A check that fails may be wrong.
        report = {"ttl": "300ms", "status": "passing"}
        put(api, "service/register", {"Name": "web", "Port": 8080, "Checks": [report]})
        until("it is silent, and the only one", lambda: [(one["health"], one["served"]) for one in node.json("services", "web")] == [
            ("failing", True)])
        report["DeregisterCriticalServiceAfter"] = "1s"
        put(api, "service/register", {"Name": "web", "Port": 8080, "Checks": [report], "Check": {}})
        until("it fails", lambda: states() == {"service:web": ("critical", "TTL expired without a status update")})
        until("it ends", lambda: api.get("/v1/health/service/web") == [])


def test_invalid_registrations_are_rejected():
    with Cluster() as cluster:
        _, api = start(cluster, tokens=True)
        for body, status, sentence in (
                ({"Port": 80}, 400, "Name is missing"),
                ({"Name": "web"}, 400, "Port must be a number"),
                ({"Name": 1, "Port": 80}, 400, "Name must be a string"),
                ({"Name": "web", "Port": 80, "Tags": ["x" * 256]}, 400, "is not a tag"),
                ({"Name": "web", "Port": 80, "Meta": {str(i): "" for i in range(33)}}, 400, "more than 32 tags"),
                ({"Name": "web", "Port": 80, "Tags": "v1"}, 400, "Tags must be a list"),
                ({"Name": "web", "Port": 80, "Meta": ["v1"]}, 400, "Meta must be an object"),
                ({"Name": "web", "Port": 80, "Check": {"TTL": "soon"}}, 400, "TTL must be a duration"),
                ({"Name": "web", "Port": 80, "Check": {"HTTP": "http://localhost"}}, 400, "with an Interval"),
                ({"Name": "web", "Port": 80, "Check": {"HTTP": "http://192.0.2.1/", "Interval": "1s"}}, 400, "only to this machine"),
                ({"Name": "web", "Port": 80, "Check": {"Args": ["/bin/true"], "Interval": "1s"}}, 501, "Args is not supported"),
                ({"Name": "web", "Port": 80, "Address": "db.example"}, 501, "neither an IP address"),
                ({"Name": "web", "Port": 80, "Address": "224.0.0.1"}, 400, "only one address"),
                ({"Name": "web", "Port": 80, "Address": "198.51.100.1", "Check": {"TCP": "198.51.100.2:80", "Interval": "1s"}}, 400,
                 "only to this machine"),
                ({"Name": "web", "Port": 80, "Kind": "connect-proxy"}, 501, "service mesh")):
            found = api.refusal("PUT", "/v1/agent/service/register", body)
            assert found[0] == status and sentence in found[1], (body, found)
        assert api.refusal("PUT", "/v1/agent/service/register", "{")[0] == 400
        assert api.refusal("PUT", "/v1/agent/service/register", "[1]")[0] == 400
        assert api.refusal("PUT", "/v1/agent/check/update/x", "[]")[0] == 400
        assert api.get("/v1/agent/services") == {}

        # The service that has the ID stays when its successor is refused.
        put(api, "service/register", {"Name": "web", "Port": 80})
        for tag in "allow=10.0.0.0/8", "allow=any", "route=/api=api", "redirect=www.test":
            found = api.refusal("PUT", "/v1/agent/service/register", {"Name": "web", "Port": 81, "Tags": [tag]})
            assert found[0] == 400 and "site file" in found[1], found
        found = api.refusal("PUT", "/v1/agent/service/register", {"Name": "web", "Port": 81, "Tags": ["allow=private"]})
        assert found[0] == 400 and "needs a virtual host" in found[1], found
        assert [service["Port"] for service in api.get("/v1/agent/services").values()] == [80]


def test_tokens_limit_registrations_to_their_scope():
    with Cluster() as cluster:
        node, api = start(cluster, tokens=True)
        stranger = Api(api.port)
        web = {"X-Consul-Token": "web-0123456789abcdefgh"}
        assert stranger.refusal("GET", "/v1/catalog/services")[0] == 403
        assert stranger.refusal("GET", "/v1/catalog/services?token=x")[0] == 403
        assert stranger.get(f"/v1/catalog/services?token={ADMIN}") == {}
        assert stranger.refusal("GET", "/v1/catalog/services")[0] == 403, "the answer was not kept for it"
        assert stranger.send("PUT", f"/v1/agent/service/register?token={ADMIN}", {"Name": "mail", "Port": 25}, {})[0] == 200
        assert stranger.send("PUT", f"/v1/agent/service/deregister/mail?a=b&token={ADMIN}", None, {})[0] == 400
        assert stranger.send("PUT", f"/v1/agent/service/deregister/mail?token={ADMIN}", None, {})[0] == 200
        until("the change is logged", lambda: node.logged("deregister/mail"))
        assert not node.logged(ADMIN)
        assert stranger.refusal("GET", "/v1/catalog/services?index=99999999999999&wait=1m")[0] == 403
        assert stranger.get("/v1/catalog/services", **web) == {}
        register = ("PUT", "/v1/agent/service/register")
        assert stranger.refusal(*register, {"Name": "db", "Port": 1}, **web) == (403, "this token can modify only web, not db")
        assert stranger.send(*register, {"Name": "web", "Port": 1}, web)[0] == 200
        put(api, "service/register", {"Name": "db", "Port": 1})
        assert stranger.refusal("PUT", "/v1/agent/service/deregister/db", **web)[0] == 403
        # One that is for a service alone has the node neither check nor advertise other machines.
        for far in {"Address": "198.51.100.1"}, {"Tags": ["own-address=198.51.100.1"]}:
            status, output = stranger.refusal(*register, {"Name": "web", "Port": 1, **far}, **web)
            assert status == 403 and output.endswith("must be an address of this machine"), output
        # The second tag reads as the end of the first one, which would be ::1 then.
        hidden = {"name": "web", "port": 1, "tags": ["own-address=::123", "\u20261"]}
        assert stranger.refusal("POST", "/services", hidden, **web)[0] == 403
        # A registration replaces what has its ID, announced or waiting for its TTL's first sign of life.
        put(api, "service/register", {"ID": "pay-1", "Name": "pay", "Port": 9001})
        put(api, "service/register", {"ID": "pay-2", "Name": "pay", "Port": 9003, "Check": {"TTL": "30s"}})
        for taken in ("pay-1", "pay-2"):
            for check in ({}, {"Check": {"TTL": "30s"}}):
                status, output = stranger.refusal(*register, {"ID": taken, "Name": "web", "Port": 9002, **check}, **web)
                assert status == 403 and output.startswith("this token can modify only web"), output
        put(api, "check/pass/service:pay-2")
        assert [one["ServicePort"] for one in api.get("/v1/catalog/service/pay")] == [9001, 9003]
        # An ID that is the name of a service is that service's, also when another one has taken it.
        assert stranger.send(*register, {"ID": "web2", "Name": "web", "Port": 3}, web)[0] == 200
        assert stranger.send(*register, {"ID": "web2", "Name": "web", "Port": 4, "Check": {"TTL": "30s"}}, web)[0] == 200
        owner = {"X-Consul-Token": "web2-0123456789abcdefgh"}
        for check in ({}, {"Check": {"TTL": "30s"}}):
            assert stranger.send(*register, {"Name": "web2", "Port": 2, **check}, owner)[0] == 200
            assert stranger.refusal(*register, {"ID": "web2", "Name": "web", "Port": 3}, **web)[0] == 403
        assert stranger.send("PUT", "/v1/agent/service/deregister/web2", headers=owner)[0] == 200
        # Neither does it take a check.
        for name, token, status in ("web", web, 200), ("web2", owner, 200), ("db", web, 403):
            alive = {"Name": name, "ID": f"{name}-c", "Port": 5 if token is web else 6, "Check": {"CheckID": "alive", "TTL": "30s"}}
            assert stranger.send(*register, alive, token)[0] == status
        for token in web, owner:
            assert stranger.send("PUT", "/v1/agent/check/pass/alive", headers=token)[0] == 200
        assert len(stranger.get("/v1/health/service/web2", **owner)) == 1
        put(api, "service/register", {"Name": "db", "Port": 1, "Check": {"TTL": "30s"}})
        # A check may ask what only this machine reaches, but for these.
        inside = {"HTTP": f"http://localhost:{api.port}/metrics", "Interval": "1s"}
        for path, body in ("service", {"Name": "web", "Port": 4, "Check": inside}), ("check", {"ServiceID": "web-c", "Name": "x", **inside}):
            status, output = stranger.refusal("PUT", f"/v1/agent/{path}/register", body, **web)
            assert status == 403 and "port of the service" in output, output
        put(api, "check/register", {"ServiceID": "web-c", "Name": "x", **inside})
        # Old programs change things with GET; a page of another site must not do so with a cookie.
        cookie = {"Cookie": f"hivemind={ADMIN}", "Host": "hive.example.org"}
        assert stranger.refusal("GET", "/v1/agent/service/deregister/db", **cookie)[0] == 403
        assert stranger.send("GET", "/v1/agent/service/deregister/web", headers=web)[0] == 200
        # With this line programs of the machine read without a token, and pages of other sites do not.
        (cluster.dir / "tokens").write_text(TOKENS + "* read\n")
        node.signal(signal.SIGHUP)
        until("it is open", lambda: stranger.send("GET", "/v1/agent/services")[0] == 200)
        for headers in {"Sec-Fetch-Site": "cross-site"}, {"Host": "hive.example.org"}, {"X-Consul-Token": "x"}:
            assert stranger.refusal("GET", "/v1/agent/services", **headers)[0] == 403, headers
        assert stranger.refusal("PUT", "/v1/kv/a", b"")[0] == 403
        check_shared_check_id(api, web)
        check_id_of_other_service(api, web)
        check_id_of_container(api)
        check_port_of_other_machine(api, web)
        check_removed_token_that_waits(cluster, node, api)
        check_file_without_tokens(cluster, node)


def check_shared_check_id(api, web):
    """A token for web takes no sign of life from db by giving its own checks the ID of db's."""
    scoped = Api(api.port, web["X-Consul-Token"])
    for check, own in ("service:db", {}), ("well", {"CheckID": "well"}):
        put(api, "service/register", {"Name": "db", "Port": 1, "Check": {"TTL": "30s", "Status": "critical", **own}})
        for port in range(100, 120):  # more than one registration has steps
            kind = {"TTL": "30s"} if port < 119 else {"TCP": f"localhost:{port}", "Interval": "30s"}
            put(scoped, "service/register", {"Name": "web", "ID": f"web-{port}", "Port": port, "Check": {"CheckID": check, **kind}})
        put(scoped, f"check/pass/{check}")
        assert api.get("/v1/health/service/db?passing") == []
        put(api, f"check/pass/{check}")
        until("db passes", lambda: api.get("/v1/health/service/db?passing"))
    put(api, "check/deregister/well")
    assert "well" not in api.get("/v1/agent/checks")


def check_id_of_other_service(api, web):
    """A token for web gets no ID by tags that webshop has: requests for that would go to web."""
    scoped = Api(api.port, web["X-Consul-Token"])
    put(api, "service/register", {"Name": "webshop", "ID": "webshop-1", "Port": 10})
    for tags in ["id=webshop-1"], ["id=web", "id=shop-1"]:
        status, _, output = scoped.send("POST", "/services", {"name": "web", "port": 11, "tags": tags})
        assert status == 403, output
    joined = {"Name": "web", "ID": "webs", "Port": 11, "Tags": ["id=hop-1"]}
    assert scoped.send("PUT", "/v1/agent/service/register", joined)[0] in (400, 403)
    for _ in "free", "its own":
        assert scoped.send("POST", "/services", {"name": "web", "port": 11, "tags": ["id=webshop-2"]})[0] == 200


def check_id_of_container(api):
    """The node would take such a service for a container's, which nobody can withdraw."""
    check = {"CheckID": "container x", "TTL": "30s"}
    for method, path, body in (
        ("PUT", "/v1/agent/service/register", {"Name": "box", "Port": 7, "Check": check}),
        ("PUT", "/v1/agent/check/register", {"ServiceID": "db", "Name": "x", **check}),
        ("POST", "/services", {"name": "box", "port": 7, "tags": ["check=told id=container x"]}),
    ):
        status, response = api.refusal(method, path, body)
        assert status == 400 and "reserved for containers" in response, response


def check_port_of_other_machine(api, web):
    """A token with a scope has the node ask no other port there."""
    put(api, "service/register", {"Name": "web", "ID": "web-far", "Port": 8, "Address": "198.51.100.1", "Check": {"TTL": "30s"}})
    scoped = Api(api.port, web["X-Consul-Token"])
    check = {"ServiceID": "web-far", "Name": "x", "TCP": "198.51.100.1:22", "Interval": "30s"}
    status, output = scoped.refusal("PUT", "/v1/agent/check/register", check)
    assert status == 403 and "port of the service" in output, output
    put(scoped, "check/register", {"ServiceID": "web-far", "Name": "x", "TTL": "30s"})


def check_file_without_tokens(cluster, node):
    (cluster.dir / "tokens").write_text("")
    node.signal(signal.SIGHUP)
    until("the log says that the tokens stay", lambda: node.logged("keeps its previous tokens"))


def check_removed_token_that_waits(cluster, node, api):
    """It learns nothing that was written after its removal; a token that stays gets its answer."""
    reader = "reader-0123456789abcdef"
    assert api.send("PUT", "/v1/kv/secret", b"old")[0] == 200
    key = f"/v1/kv/secret?raw&index={index_of(api, '/v1/kv/secret')[0]}"
    events = f"/events?service=secret&wait=20s&from={api.get('/control')['index'] + 1}"
    waiting = []
    for token, path, status in (reader, key, 403), (reader, events, 401), (ADMIN, key, 200), (ADMIN, events, 200):
        connection = http.client.HTTPConnection("127.0.0.1", api.port, timeout=20)
        connection.request("GET", path, headers={"Authorization": f"Bearer {token}"})
        waiting.append((connection, path, status))
    api.get("/status")  # the node has read those requests by now
    (cluster.dir / "tokens").write_text(TOKENS.replace(f"{reader} read\n", ""))
    node.signal(signal.SIGHUP)
    until("it is removed", lambda: Api(api.port, reader).send("GET", "/status")[0] == 401)
    assert api.send("PUT", "/v1/kv/secret", b"new")[0] == api.send("PUT", "/v1/agent/service/register", {"Name": "secret", "Port": 9})[0] == 200
    for connection, path, status in waiting:
        with contextlib.closing(connection):
            answer = connection.getresponse()
            assert answer.status == status, (path, answer.status, answer.read())


PYTHON = """
import sys, threading, consul
client = consul.Consul(port=int(sys.argv[1]), token=sys.argv[2])
assert client.agent.service.register("web", service_id="web-1", port=8080, tags=["v1"], check=consul.Check.ttl("30s"))
client.http.session.headers["X-Consul-Token"] = sys.argv[2]  # it sends its checks without a token
index, found = client.health.service("web", passing=True)
assert found == [], found
threading.Timer(0.2, client.agent.check.ttl_pass, ["service:web-1"]).start()
later, found = client.health.service("web", index=index, wait="20s", passing=True)
assert int(later) > int(index) and found[0]["Service"]["ID"] == "web-1", found
assert client.catalog.services()[1] == {"web": ["v1"]}
assert client.catalog.service("web", tag="v1")[1][0]["ServicePort"] == 8080
assert client.health.state("passing")[1][0]["ServiceName"] == "web"
assert client.health.checks("web")[1][0]["Status"] == "passing"
assert client.catalog.nodes()[1][0]["Node"] == client.agent.self()["Config"]["NodeName"] == "a"
assert client.status.leader() and "web-1" in client.agent.services()
assert client.agent.check.ttl_fail("service:web-1") and client.health.service("web", passing=True)[1] == []
assert client.agent.service.deregister("web-1") and client.catalog.services()[1] == {}
assert client.kv.get("x")[1] is None and client.kv.put("x/y", "z", flags=2**63) and client.kv.put("x/y", "a", cas=0) is False
index, found = client.kv.get("x/y")
assert found["Value"] == b"z" and found["Flags"] == 2**63 and int(index) == found["ModifyIndex"], found
first, second = (client.session.create(name="lock", ttl=10, lock_delay=0.001, behavior="delete", checks=[]) for _ in range(2))
assert client.kv.put("leader", "1", acquire=first) and not client.kv.put("leader", "2", acquire=second)
index, found = client.kv.get("leader")
assert found["Session"] == first and client.session.renew(first)["TTL"] == "10s", found
threading.Timer(0.2, client.session.destroy, [first]).start()
assert client.kv.get("leader", index=index, wait="20.5s")[1] is None and client.kv.put("leader", "2", acquire=second)
assert client.kv.get("", recurse=True, keys=True)[1] == ["leader", "x/y"] and client.kv.delete("", recurse=True)
"""


def test_the_python3_consul_client_works():
    with Cluster() as cluster:
        _, api = start(cluster, tokens=True)
        done = subprocess.run([DEBIAN_PYTHON, "-c", PYTHON, str(api.port), ADMIN], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr


NODE = """
const Consul = require("consul");
const assert = require("assert");
(async () => {
  const client = new Consul({port: process.argv[2], defaults: {token: process.argv[3]}});
  const watch = client.watch({method: client.health.service, options: {service: "web", passing: true, wait: "20s"}});
  const seen = new Promise((resolve, reject) => {
    watch.on("change", (data) => data.length && resolve(data));
    watch.on("error", reject);
  });
  await client.agent.service.register({name: "web", id: "web-1", port: 8080, tags: ["v1"], check: {ttl: "30s"}});
  await client.agent.check.pass({id: "service:web-1"});
  assert.equal((await seen)[0].Service.ID, "web-1");
  watch.end();
  assert.deepEqual({...await client.catalog.service.list()}, {web: ["v1"]});
  assert.equal((await client.catalog.service.nodes("web"))[0].ServicePort, 8080);
  assert.equal((await client.health.state("passing")).length, 1);
  assert.ok((await client.agent.service.list())["web-1"]);
  const done = await client.transaction.create([{KV: {Verb: "set", Key: "x", Value: "YQ=="}}, {KV: {Verb: "check-not-exists", Key: "y"}}]);
  assert.equal(done.Results[0].KV.Key, "x");
  assert.equal((await client.kv.get("x")).Value, "a");
  await client.agent.service.deregister("web-1");
  assert.equal((await client.health.service("web")).length, 0);
  process.exit(0);
})().catch((error) => { console.error(error); process.exit(1); });
"""


def session(api, **body):
    """The id of a new session."""
    status, _, report = api.send("PUT", "/v1/session/create", {"LockDelay": "0s", **body})
    assert status == 200, report
    return report["ID"]


def set_key(api, path, value=b""):
    status, _, response = api.send("PUT", f"/v1/kv/{path}", value)
    assert status == 200, response
    return response


def test_keys_can_be_stored_listed_and_deleted():
    with Cluster() as cluster:
        _, api = start(cluster, tokens=True)
        for key in ("app/a", "app/b/1", "app/b/2", "apple/", "über"):
            assert set_key(api, urllib.parse.quote(key), b"\x00value") is True
        one = api.get("/v1/kv/app/a")[0]
        assert one == {"LockIndex": 0, "Key": "app/a", "Flags": 0, "Value": "AHZhbHVl", "CreateIndex": one["ModifyIndex"],
                       "ModifyIndex": one["ModifyIndex"]}
        assert api.get("/v1/kv/app/?keys&separator=/") == ["app/a", "app/b/"]
        assert api.get("/v1/kv/?keys") == ["app/a", "app/b/1", "app/b/2", "apple/", "über"]
        assert [found["Key"] for found in api.get("/v1/kv/app/b/?recurse")] == ["app/b/1", "app/b/2"]
        assert api.refusal("GET", "/v1/kv/apple")[0] == api.refusal("GET", "/v1/kv/x?recurse")[0] == 404
        assert set_key(api, f"app/a?cas={one['ModifyIndex'] - 1}") is False
        assert set_key(api, f"app/a?cas={one['ModifyIndex']}&flags=7") is True
        assert api.get("/v1/kv/app/a")[0]["CreateIndex"] == one["CreateIndex"]
        assert api.refusal("DELETE", "/v1/kv/app/?recurse&dc=staging")[0] == 400 and api.get("/v1/kv/app/a?dc=dc1")
        # Bounds, and who may do it.
        assert api.refusal("PUT", "/v1/kv/big", bytes(40000))[0] == 413
        assert api.refusal("PUT", "/v1/kv/" + 600 * "a", b"")[0] == api.refusal("PUT", "/v1/kv/a?cas=x", b"")[0] == 400
        scoped = Api(api.port, "ann-0123456789abcdefgh")
        assert set_key(scoped, "user:ann", b"1") is True and scoped.refusal("PUT", "/v1/kv/app/a", b"")[0] == 403
        assert Api(api.port, "reader-0123456789abcdef").refusal("PUT", "/v1/kv/app/a", b"")[0] == 403
        for body, status in (("[1]", 400), ({"Checks": "x"}, 400), ({"Checks": [1]}, 501), ({"TTL": "1w"}, 400), ({"TTL": "10ms"}, 400),
                             ({"Behavior": "x"}, 400), ({"Node": "b"}, 400), ({"LockDelay": "2m"}, 400), ({"ServiceChecks": [{}]}, 501)):
            assert api.refusal("PUT", "/v1/session/create", body)[0] == status, body
        assert api.refusal("PUT", "/v1/session/create", {"Node": 64 * "a"}) == (400, "Node must be a name of at most 63 bytes")
        assert api.refusal("PUT", "/v1/session/renew/x")[0] == api.refusal("GET", "/v1/kv/a?wait=x")[0] == 400
        # What ends with its session, and what is released by it; a token ends no lock of others.
        mine, its = session(api), session(api, Behavior="delete", LockDelay="10s")
        assert set_key(api, f"lock?acquire={mine}") is True and set_key(api, f"lock?acquire={its}") is False
        assert set_key(api, f"gone?acquire={its}") is True
        for path in "session/destroy/%s", "session/renew/%s", "kv/user:ann?acquire=%s":
            assert scoped.refusal("PUT", "/v1/" + path % mine)[0] == 403, path
        own = session(scoped)
        assert set_key(scoped, f"user:ann?acquire={own}") is True and scoped.send("PUT", f"/v1/session/renew/{own}")[0] == 200
        assert scoped.send("PUT", f"/v1/session/destroy/{own}")[2] is True
        for one in (mine, its):
            assert api.send("PUT", f"/v1/session/destroy/{one}")[2] is True
        assert "Session" not in api.get("/v1/kv/lock")[0] and api.refusal("GET", "/v1/kv/gone")[0] == 404
        assert api.send("PUT", f"/v1/kv/lock?acquire={mine}", b"")[0] == 500
        late = session(api, LockDelay=0)
        assert set_key(api, f"gone?acquire={late}") is False, "the lock delay lasts"
        assert set_key(api, f"lock?acquire={late}") is True and set_key(api, f"lock?release={late}", b"x") is True
        assert [one["ID"] for one in api.get("/v1/session/list")] == [late]
        # All below a name is deleted, however much it is.
        for number in range(300):
            assert set_key(api, f"many/{number}") is True
        assert api.send("DELETE", "/v1/kv/many/?recurse")[2] is True and api.refusal("GET", "/v1/kv/many/?keys")[0] == 404


def test_transactions_are_atomic():
    """All operations or none, each on the newest state."""
    with Cluster() as cluster:
        _, api = start(cluster, tokens=True)
        scoped = Api(api.port, "ann-0123456789abcdefgh")

        def do(*operations, status=200, by=api):
            answer = by.send("PUT", "/v1/txn", [{"KV": dict(zip(("Verb", "Key"), one), **one[2] if one[2:] else {})} for one in operations])
            assert answer[0] == status, answer
            return [one["KV"] for one in answer[2]["Results"]] if status == 200 else answer[2].get("Errors")
        first, second = do(("set", "a", {"Value": "MQ==", "Flags": 7}), ("cas", "b", {"Value": "Mg==", "Index": 0}))
        assert first == {"LockIndex": 0, "Key": "a", "Flags": 7, "Value": None, "CreateIndex": second["ModifyIndex"],
                         "ModifyIndex": second["ModifyIndex"]}
        assert [one["Value"] for one in do(("get", "a"), ("get", "b"))] == ["MQ==", "Mg=="]
        assert do(("set", "a", {"Value": "Mw=="}), ("check-not-exists", "b"), status=409) == [
            {"OpIndex": 1, "What": "check-not-exists failed"}]
        assert api.get("/v1/kv/a")[0]["Value"] == "MQ==", "nothing was done"
        index, mine = {"Index": first["ModifyIndex"]}, {"Session": session(api)}
        assert do(("check-not-exists", "b", index), status=409), "whatever its index"
        assert do(("check-index", "b", index), ("delete-cas", "a", index), ("check-not-exists", "c"))[0]["Key"] == "b"
        for failing in ("get", "a"), ("cas", "b", {"Index": 1}), ("delete-cas", "b", {"Index": 1}), ("check-index", "b", {"Index": 1}), (
                "check-session", "b", mine), ("check-session", "a", mine), ("unlock", "b", mine):
            assert do(("set", "new"), failing, status=409)[0]["OpIndex"] == 1, failing
        assert do(("lock", "b", mine))[0]["Session"] == mine["Session"]
        assert "Session" not in do(("check-session", "b", mine), ("set", "c"))[1]
        assert do(("lock", "b", {"Session": session(api)}), status=409) and do(("unlock", "b", mine)) and do(("delete", "b")) == []
        # Bounds, bad input, and who may do it.
        assert do(("set", "c"), ("get", "c"), status=409)[0]["What"].endswith("already modified in this transaction")
        for bad in ("get-tree", "c"), ("set", ""), ("set", "c", {"Value": "?"}), ("lock", "c"), ("set", "c", {"Key": 1}), (
                "cas", "c", {"Index": "7"}):  # which would be 0: only if there is none
            do(bad, status=400)
        do(*[("get", "c")] * 65, status=413)
        do(("set", "c", {"Value": 45000 * "MTEx"}), status=413)
        do(("set", "user:ann"), ("set", "c"), status=403, by=scoped)
        do(("set", "user:ann"), by=scoped)
        assert api.refusal("PUT", "/v1/txn", {})[0] == 413 and api.refusal("PUT", "/v1/txn", b"")[0] == 400

        def add(count):
            while count:
                _, _, (now,) = api.send("GET", "/v1/kv/sum")
                number = int(base64.b64decode(now["Value"])) + 1
                more = {"Value": base64.b64encode(str(number).encode()).decode(), "Index": now["ModifyIndex"]}
                operations = [{"KV": {"Verb": "cas", "Key": "sum", **more}}, {"KV": {"Verb": "cas", "Key": f"sum/{number}", "Index": 0}}]
                count -= api.send("PUT", "/v1/txn", operations)[0] == 200
        set_key(api, "sum", b"0")
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            list(threads.map(add, 4 * [10]))
        assert api.get("/v1/kv/sum?raw") == "40" and len(api.get("/v1/kv/sum/?keys")) == 40


def test_a_scoped_token_cannot_exhaust_keys_or_sessions():
    """Who may change some keys alone cannot take the room of others, nor their sessions."""
    with Cluster() as cluster:
        _, api = start(cluster, tokens=True)
        scoped = Api(api.port, "ann-0123456789abcdefgh")

        def fill(path, body):
            return next(number for number in range(2000) if scoped.send("PUT", path % number, body)[0] == 500)
        assert fill("/v1/kv/user:%d", bytes(32 << 10)) == 64
        swap = {"Verb": "delete", "Key": "user:2"}, {"Verb": "set", "Key": "user:new", "Value": "AAAA" * 10000}
        assert scoped.send("PUT", "/v1/txn", [{"KV": one} for one in swap])[0] == 200, "one in place of another"
        assert set_key(scoped, "user:1", b"") is True and set_key(api, "new", bytes(32 << 10)) is True
        assert fill("/v1/session/create?pretty=%d", {}) == 512
        assert session(api)


def test_locks_end_with_their_session_and_survive_a_leader_change():
    """A lock ends with its session's time, with the machine of its node, and not with the leader."""
    with Cluster() as cluster:
        file = cluster.dir / "tokens"
        file.write_text(TOKENS)
        file.chmod(0o600)
        ports, listens = free_ports(5), free_ports(5)
        text = f"join: [{', '.join(f'127.0.0.1:{port}' for port in ports[:3])}]\n"
        nodes = [cluster.add(f"n{i}", ports[i], "control, http" if i < 3 else "http",
                             text + f"http: {{listen: '127.0.0.1:{listens[i]}', tokens: {file}, consul: yes}}\n"
                             + ("control: {bootstrap: true}\n" if i < 3 else "")).start() for i in range(5)]
        for node in nodes:
            until(f"{node.name} is healthy", node.is_healthy, 30)
        until("all three vote", lambda: nodes[0].facts().get("control.voters") == "3", 30)
        apis = [Api(port, ADMIN) for port in listens]

        def holder(api, key):
            status, _, response = api.send("GET", f"/v1/kv/{key}")
            return response[0].get("Session") if status == 200 else None
        short, bound, free = session(apis[4], TTL="1s"), session(apis[4]), session(apis[4], TTL="2s", Checks=[])
        renewed = session(apis[4], TTL="300s")
        for key, one in (("short", short), ("bound", bound), ("free", free), ("renewed", renewed)):
            assert set_key(apis[3], f"{key}?acquire={one}") is True
        assert holder(apis[0], "short") == short, "what one node was told is there, all know"
        until("nobody renewed it", lambda: holder(apis[3], "short") is None)
        assert holder(apis[0], "bound") == bound and apis[4].refusal("PUT", f"/v1/session/renew/{short}")[0] == 404

        leader = next(node for node in nodes if node.name == nodes[0].leader())
        target = next(api for node, api in zip(nodes, apis) if node is not leader)
        leader.kill()
        until("there is another leader", lambda: target.send("PUT", f"/v1/session/renew/{free}")[0] == 200, 30)
        assert holder(apis[3], "bound") == bound and set_key(apis[3], "new") is True
        nodes[4].kill()
        began = time.monotonic()
        until("its node is gone", lambda: holder(apis[3], "bound") is None, 30)
        # Without a check the session outlives its node: programs count on its time.
        until("its time is over", lambda: holder(apis[3], "free") is None, 30)
        assert time.monotonic() - began > 2
        # Its machine may only be cut off, and the program there goes on until the TTL is over.
        assert holder(apis[3], "renewed") == renewed
        # Without a quorum nobody is told that he has a lock.
        next(node for node in nodes[:3] if node.alive()).kill()
        def send_requests():
            began = time.monotonic()
            return apis[3].send("GET", "/v1/kv/new")[0], time.monotonic() - began
        (first, _), (second, took) = send_requests(), send_requests()
        assert (first, second) == (500, 500) and took < 4, f"who holds a lock has to learn of it soon, not after {took} s"


@pytest.mark.full
@pytest.mark.plain
@pytest.mark.needs("npm")
@download_from_npm("consul", "consul@2.0.1")
def test_the_npm_consul_client_works():
    with Cluster() as cluster:
        _, api = start(cluster, tokens=True)
        (cluster.dir / "node_modules").symlink_to(find_node_modules("consul"))
        (cluster.dir / "client.js").write_text(NODE)
        done = subprocess.run(["node", "client.js", str(api.port), ADMIN], cwd=cluster.dir, capture_output=True, text=True,
                              timeout=60, check=False)
        assert done.returncode == 0, done.stderr


def test_consul_dns_names_appear_once_all_servers_enable_them():
    """As soon as all servers of the zone say so, and not before: they give the same answers."""
    def section(server, compat):
        return f"dns: {{listen: ['127.0.0.1:{server[1]}'], zones: [{{name: consul{compat}}}]}}\n"
    with Cluster() as cluster:
        own, other, *ports = free_ports(4)
        servers = [("127.0.0.1", port) for port in ports]
        first = cluster.add("a", own, "control, host, dns", "control: {bootstrap: true}\n" +
                            section(servers[0], ", compat: consul")).start()
        until("the first one answers", lambda: serial(servers[0], "consul") is not None)
        assert first.cli("announce", "web", "8080", "--tag", "v1").returncode == 0

        def answers(name, kind=A):
            """What all servers say; None: they differ."""
            response = [lookup(server, name, kind) for server in servers if server]
            return response[0] if all(one == response[0] for one in response) else None

        def has_names():
            found = [answers(name) for name in ("web.service.consul", "v1.web.service.consul", "a.node.consul")]
            srv = [answers(name, SRV) for name in ("_web._tcp.service.consul", "web.service.consul")]
            return all(one and one[0] == NOERROR and len(one[1]) == 1 for one in found + srv)
        servers[1], second = None, servers[1]
        until("it has the names", has_names)
        for name in ("web.service.consul", "v1.web.service.consul", "_web._tcp.service.consul"):
            output = first.cli("dns query", name, "SRV", "--trace").stdout
            assert "source: service web in zone consul\n" in output and re.search(r"\na +\S+:8080 +yes", output), output
        assert "source: host in zone consul\n" in first.cli("dns query", "a.node.consul", "--trace").stdout
        done = first.cli("dns add", "consul", "web.service", "1m", "SRV", "0 0 1 x")
        assert "is a service of the cluster, which generates its SRV records" in done.stderr, done
        servers[1] = second
        node = cluster.add("b", other, "dns", f"join: ['127.0.0.1:{own}']\n" + section(second, "")).start()
        until("nobody has them", lambda: answers("web.service.consul") == (NXDOMAIN, []))
        assert answers("web.consul")[0] == NOERROR
        assert "Consul names are not served" in first.facts()["dns.zone.consul"]
        node.file.write_text(node.text.replace("name: consul", "name: consul, compat: consul"))
        node.signal(signal.SIGHUP)
        until("all have them", has_names)
        until("the serials agree", lambda: serial(servers[0], "consul") == serial(second, "consul"))


def test_ns_records_cannot_hide_consul_dns_names():
    """NS records cannot take the names of all services or nodes away."""
    with Cluster() as cluster:
        own, port = free_ports(2)
        text = "control: {bootstrap: true}\n" + \
            f"dns: {{listen: ['127.0.0.1:{port}'], zones: [{{name: consul, compat: consul, records: ['service 60 NS x.']}}]}}\n"
        node = cluster.add("a", own, "control, host, dns", text).start()
        until("it is a member", node.is_healthy)
        assert node.cli("announce", "web", "8080").returncode == 0
        for name in ("web.service.consul", "a.node.consul"):
            until(f"{name} is there", lambda n=name: (reply := lookup(("127.0.0.1", port), n, A)) and reply[1])
        for name in ("web.service.consul", "_web._tcp.service.consul"):
            assert [one["returned"] for one in node.json("dns query", name, "SRV", "--trace")["instances"]] == [True]
        for name, what in (("web.service", "service"), ("a.node", "host")):
            done = node.cli("dns add", "consul", name, 60, "A", "10.0.0.9")
            assert done.returncode == 1 and f"is a {what} of the cluster" in done.stderr, done
        for name in ("service", "node", "web.service"):
            done = node.cli("dns add", "consul", name, 60, "NS", "x.")
            assert done.returncode == 1 and "reserved for the cluster's hosts and services" in done.stderr, done
