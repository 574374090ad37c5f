"""Tests the protocols and targets of the checks of the Consul-compatible API."""

import http.server
import signal
import socket
import subprocess
import threading

import pytest

import grpc_peers
from cluster import Cluster, free_ports, until
from consul_node import start
from web_servers import NAME, serve_plain


def test_a_grpc_check_can_be_registered():
    with Cluster() as cluster, grpc_peers.Server() as server:
        _, api = start(cluster, tokens=True)

        def register(target, **more):
            check = {"GRPC": target, "Interval": "200ms", **more}
            status, _, response = api.send("PUT", "/v1/agent/service/register", {"Name": "orders", "Port": server.port, "Check": check})
            return status, str(response)

        def read_check():
            check, = api.get("/v1/health/checks/orders")
            return check["Type"], check["Status"], check["Output"], check["ServiceTags"]

        target = f"127.0.0.1:{server.port}/shop.Orders"
        assert register(target, GRPCUseTLS=False)[0] == 200
        until("the check passes", lambda: read_check() == ("grpc", "passing", "", []))
        assert [register(invalid)[0] for invalid in ("127.0.0.1", f"http://{target}", "192.0.2.1:80")] == [400] * 3
        server.set_health(grpc_peers.NOT_SERVING)
        until("the check fails", lambda: read_check() == ("grpc", "critical", "gRPC health status NOT_SERVING", []))


def test_checks_with_tls_can_be_registered():
    with Cluster() as cluster, grpc_peers.Server() as cleartext:
        _, api = start(cluster, tokens=True)
        certificate = cluster.dir / "tls.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=orders", "-keyout", certificate,
                        "-out", certificate], check=True, capture_output=True)
        with grpc_peers.Server(certificate=certificate) as secure:
            for kind in "GRPC", "TCP":
                for server, field, expected in (secure, "Status", "passing"), (cleartext, "Output", "TLS: "):
                    name = f"{kind}{server.port}"
                    check = {kind: f"127.0.0.1:{server.port}", f"{kind}UseTLS": True, "Interval": "200ms"}
                    assert api.send("PUT", "/v1/agent/service/register", {"Name": name, "Port": server.port, "Check": check})[0] == 200
                    until(f"{name} reports {expected}", lambda: any(expected in one[field] for one in api.get(f"/v1/health/checks/{name}")))


def test_a_tag_sets_the_host_header_of_a_check_in_both_apis():
    with Cluster() as cluster:
        _, api = start(cluster, tokens=True)
        port, tags = serve_plain(), [f"check=/health name=sni={NAME}"]
        assert api.send("PUT", "/v1/agent/service/register", {"Name": "shop", "Port": port, "Tags": tags})[0] == 200
        assert api.send("POST", "/services", {"name": "cart", "port": port, "tags": tags})[0] == 200
        for name in "shop", "cart":
            until(f"the check of {name} passes",
                  lambda: [(one["Type"], one["Status"]) for one in api.get(f"/v1/health/checks/{name}")] == [("http", "passing")])


@pytest.mark.namespaces("mount")
def test_a_name_in_the_hosts_file_counts_as_local(tmp_path):
    (tmp_path / "hosts").write_text("127.0.0.1 localhost app.example.org # old.example.org\n198.51.100.7 other.example.org\n")
    subprocess.run(["mount", "--bind", tmp_path / "hosts", "/etc/hosts"], check=True)
    with Cluster() as cluster:
        _, api = start(cluster, tokens=True)
        for name, status in ("App.example.org.", 200), ("old.example.org", 501), ("other.example.org", 501):
            service = {"Name": "shop", "Port": 8080, "Address": name, "Check": {"TCP": f"{name}:8080", "Interval": "2s"}}
            assert api.send("PUT", "/v1/agent/service/register", service)[0] == status, name


def test_a_stalled_instance_passes_if_no_other_instance_has_the_requested_tag():
    with Cluster() as cluster:
        node, api = start(cluster, text="services: [{name: db, port: 82, tags: [replica, v1]}]\n")
        stalled = cluster.add("h1", free_ports(1)[0], "host",
                              f"join: ['127.0.0.1:{node.port}']\nservices: [{{name: db, port: 81, tags: [primary, v1]}}]\n").start()

        def passing(tag):
            return {one["Service"]["Port"] for one in api.get(f"/v1/health/service/db?passing&tag={tag}")}

        until("both instances pass", lambda: passing("v1") == {81, 82})
        assert passing("x" * 64) == set()
        stalled.signal(signal.SIGSTOP)
        until("the host is marked, and not yet removed", lambda: passing("v1") == {82} and passing("primary") == {81})


def test_stalled_instances_pass_if_they_are_the_majority_on_three_hosts():
    with Cluster() as cluster:
        node, api = start(cluster, text="services: [{name: db, port: 80, tags: [h1, h2, h3, pair]}]\n")
        tags = {1: "h1, pair", 2: "h2, pair", 3: "h3"}
        hosts = [cluster.add(f"h{i}", free_ports(1)[0], "host",
                             f"join: ['127.0.0.1:{node.port}']\nservices: [{{name: db, port: 8{i}, tags: [{tags[i]}]}}]\n").start()
                 for i in tags]

        def passing(query=""):
            return {one["Service"]["Port"] for one in api.get(f"/v1/health/service/db?passing{query}")}

        until("all instances pass", lambda: passing() == {80, 81, 82, 83})
        for host in hosts:
            host.signal(signal.SIGSTOP)
        until("the hosts are marked", lambda: all(passing(f"&tag=h{i}") == {80} for i in tags))
        assert passing() == {80, 81, 82, 83}
        assert passing("&tag=pair") == {80}  # the majority, but on two hosts
        assert "but most instances are unresponsive" in node.cli("services", "db").stdout


class RateLimitedHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(429)

    def log_message(self, *_):
        pass


def test_rate_limits_refusing_ports_invalid_tags_and_check_output():
    with Cluster() as cluster, http.server.HTTPServer(("127.0.0.1", 0), RateLimitedHandler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        node, api = start(cluster, tokens=True)
        port, (closed, backup) = server.server_port, free_ports(2)

        def register(**service):
            return api.send("PUT", "/v1/agent/service/register", service)[0]

        def passing(name):
            return {one["Service"]["Port"] for one in api.get(f"/v1/health/service/{name}?passing")}

        # Status 429 passes only a check of the Consul API.
        assert register(Name="limited", Port=port, Check={"HTTP": f"http://127.0.0.1:{port}/", "Interval": "200ms"}) == 200
        until("the check passes", lambda: passing("limited") == {port})
        assert "HTTP status 429" in node.cli("announce", "native", str(port), "--check", "/").stderr

        # A refused registration does not withdraw the instance that it would replace.
        assert register(Name="limited", Port=closed, Tags=["check=health"]) == 400
        assert passing("limited") == {port}

        # A refusing port is served beside a backup, but not beside a working instance.
        assert "nothing listens" in node.cli("announce", "web", str(closed)).stderr
        with socket.create_server(("127.0.0.1", backup)):
            assert node.cli("announce", "web", str(backup), "--backup").returncode == 0
            until("both instances are served", lambda: passing("web") == {closed, backup})
            assert register(Name="web", ID="web-2", Port=port) == 200
            until("the refusing port is omitted", lambda: passing("web") == {port, backup})
        assert "refuses connections" in node.cli("services", "web").stdout
        assert "--check none" in node.cli("doctor").stdout

        assert register(Name="db", Port=port, Check={"TTL": "60s", "Status": "passing"}) == 200
        assert api.send("PUT", "/v1/agent/check/update/service:db", {"Status": "critical", "Output": 'no database "shop"'})[0] == 200
        until("the output is one value of the log line", lambda: node.logged(r'reason="no database \"shop\""'))
        server.shutdown()
