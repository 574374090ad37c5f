"""Tests health checks of services: HTTPS checks, command checks, restarts and drains."""

import contextlib
import os
import pathlib
import signal
import socket

import pytest

import grpc_peers
from cluster import Cluster, free_ports, until
from paths import CLOCK_LIBRARY
from web_servers import NAME, Shop, serve_plain, serve_tls


def start_two(cluster, services):
    """A control node, and a host with these services."""
    control, host = free_ports(2)
    first = cluster.add("c1", control, "control, host", "control: {bootstrap: true}\n").start()
    until("the control node", first.is_healthy)
    second = cluster.add("w1", host, "host",
                         f"join: [127.0.0.1:{control}]\nservices:\n{services}").start()
    until("the host", second.is_healthy)
    return first, second


def instance(node, service):
    report = node.json("services", service)
    return report[0] if report else {"served": False, "reason": ""}


def test_an_https_check_sends_the_server_name():
    with Cluster() as cluster:
        port = serve_tls(cluster.dir)
        check = "check: {https: /health, interval: 200ms}"
        control, _ = start_two(cluster, f"- {{name: shop, port: {port}, vhosts: [{NAME}], {check}}}\n"
                                        f"- {{name: nameless, port: {port}, {check}}}\n"
                                        f"- {{name: plain, port: {serve_plain()}, {check}}}\n")
        until("the shop is served", lambda: instance(control, "shop")["served"])
        until("why another one is not",
              lambda: "HTTP status 421" in instance(control, "nameless")["reason"])
        until("no TLS there", lambda: "TLS: " in instance(control, "plain")["reason"])


def test_an_http_check_handles_every_kind_of_response_body():
    responses = {"complete": "200 OK\r\ncontent-length: 2\r\n\r\nok", "hanging": "200 OK\r\nContent-Length: 3\r\n\r\nok",
                 "large": "200 OK\r\nContent-Length: 262144\r\n\r\n", "empty": "204 No Content\r\nContent-Length: 3\r\n\r\n",
                 "chunked": "200 OK\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n", "stream": "200 OK\r\n\r\n"}
    closed = set()

    class Unfinished(Shop):
        def do_GET(self):
            self.wfile.write(f"HTTP/1.1 {responses[self.path[1:]]}".encode())
            self.rfile.read()
            closed.add(self.path[1:])

    with Cluster() as cluster:
        port = serve_plain(Unfinished)
        control, _ = start_two(cluster, "".join(
            f"- {{name: {name}, port: {port}, check: {{http: /{name}, interval: 1h, timeout: {'1h' if name == 'stream' else '3s'}}}}}\n"
            for name in responses))
        for name in responses.keys() - {"hanging"}:
            until(f"{name} passes", lambda: instance(control, name).get("health") == "passing")
        until("the incomplete body fails", lambda: "timed out" in instance(control, "hanging")["reason"])
        until("only the stream is still being read", lambda: closed == responses.keys() - {"stream"})


def test_a_grpc_check_follows_the_health_service():
    with Cluster() as cluster, grpc_peers.Server() as server, grpc_peers.Server(has_health=False) as bare:
        def declare(name, port, more=""):
            return f"- {{name: {name}, port: {port}, check: {{grpc: true, interval: 200ms{more}}}}}\n"

        silent = socket.create_server(("127.0.0.1", 0))
        control, host = start_two(cluster, declare("whole", server.port) + declare("bare", bare.port)
                                  + declare("unknown", server.port, ", grpc_service: shop.Other")
                                  + declare("http", serve_plain()) + declare("tls", serve_tls(cluster.dir))
                                  + declare("silent", silent.getsockname()[1]))
        result = host.cli("announce", "orders", bare.port, f"--check=grpc:{server.port}/shop.Orders", "--wait-healthy")
        assert result.returncode == 0, result
        until("the server as a whole is served", lambda: instance(control, "whole")["served"])
        server.set_health(grpc_peers.NOT_SERVING)
        for service, reason in {"orders": "gRPC health status NOT_SERVING", "unknown": "NOT_FOUND", "bare": "UNIMPLEMENTED",
                                "http": "does not use cleartext HTTP/2", "tls": "may require TLS", "silent": "timed out"}.items():
            until(f"{service} fails with {reason}", lambda: reason in instance(control, service)["reason"])
        assert instance(control, "whole")["health"] == "passing"
        server.set_health(grpc_peers.SERVING)
        until("the service recovers", lambda: instance(control, "orders")["health"] == "passing")

        result = host.cli("announce", "orders", 9, "--check=grpc:65536")
        assert result.returncode == 2 and "use grpc[:PORT][/SERVICE]" in result.stderr, result
        assert host.stop() == control.stop() == 0

        until("the host without a gRPC check runs", control.start(env={"LD_DEBUG": "files"}).is_healthy)
        assert control.logged("host.so") and not control.logged("libnghttp2")


def test_the_default_check_detects_a_closed_port():
    """Without a check the node looks whether something listens."""
    with Cluster() as cluster:
        control, host = start_two(cluster, "- {name: other, port: 9}\n")
        program = socket.create_server(("127.0.0.1", 0))
        port = program.getsockname()[1]
        assert host.cli("announce", "web", port).returncode == 0
        assert instance(control, "web")["health"] == "passing"
        program.close()
        until("it has failed", lambda: instance(control, "web")["health"] == "failing")
        assert not instance(control, "web")["served"], "it is left out although no other is healthy"
        assert host.stop() == 0
        host.start()
        until("the host", host.is_healthy)
        until("it has told its services anew", lambda: host.facts().get("failing health check"))
        until("it is left out still", lambda: instance(control, "web").get("health") == "failing")
        assert not instance(control, "web")["served"]
        with socket.create_server(("127.0.0.1", port)):
            until("it is back", lambda: instance(control, "web")["health"] == "passing")
        until("the port that was never open refuses", lambda: instance(control, "other")["health"] == "failing")
        assert instance(control, "other")["served"]


def test_announce_prints_the_configuration_for_a_check_command_that_it_may_not_add():
    """Commands are in its configuration alone: `announce` shows the lines."""
    with Cluster() as cluster:
        node = cluster.add("a", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n").start()
        until("it is healthy", node.is_healthy)
        node.file.chmod(0o666)
        done = node.cli("announce", "web", 80, "--tag=a", "--check=pg_isready -q")
        assert done.returncode == 2 and done.stderr.endswith(
            ":\nservices:\n  - name: web\n    port: 80\n    tags:\n      - a\n    check:\n"
            "      command: \"pg_isready -q\"\n"), done
        assert not node.json("services")


def test_an_inherited_ignored_sigchld_does_not_hide_failures():
    """With SIGCHLD ignored no exit status is kept, and each command would pass."""
    with Cluster() as cluster:
        node = cluster.add("a", free_ports(1)[0], "control, host",
                           "control: {bootstrap: true}\nservices: [{name: web, port: 80, check: {command: exit 3}}]\n")
        node.inside = ["env", "--ignore-signal=CHLD", "--block-signal=TERM"]
        node.start()
        until("the check fails", lambda: "exit status 3" in node.log.read_text())
        assert node.stop() == 0


def test_a_file_size_limit_does_not_kill_the_node():
    """The node goes on as on a full disk, and is not ended by SIGXFSZ."""
    with Cluster() as cluster:
        node = cluster.add("a", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n")
        node.inside = ["prlimit", "--fsize=0"]
        node.start()
        until("it names its disk", lambda: "disk" in node.cli("status").stdout)


@pytest.mark.needs("networks")
def test_a_probe_that_connects_to_itself_does_not_pass():
    """The kernel gives a connection the very port that it asks for, and so connects it to itself."""
    with Cluster() as cluster:
        node = cluster.add("one", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n"
                           "services: [{name: web, port: 40000, check: {tcp: true, interval: 100ms}}]\n")
        node.inside = ["unshare", "-n", "sh", "-c", "ip link set lo up; "
                       "echo 40000 40000 > /proc/sys/net/ipv4/ip_local_port_range; exec \"$0\" \"$@\""]
        node.start()
        until("it is healthy", node.is_healthy)
        until("it fails", lambda: "Connection refused" in node.cli("services", "web").stdout)


def test_a_drain_survives_a_restart():
    with Cluster() as cluster:
        up = cluster.dir / "up"
        up.touch()
        control, host = start_two(
            cluster, f"- {{name: web, port: 80, check: {{command: 'test -e {up} || "
                     "{ echo closed; exit 1; }', interval: 200ms, fall: 1}}\n")
        until("it is served", lambda: instance(control, "web")["served"])
        assert control.cli("announce", "web", 81).returncode == 0
        done = control.cli("drain", "web")
        assert done.returncode == 0 and not done.stderr, done
        done = host.cli("drain", "web")
        assert done.returncode == 0 and "no instance of web is left" in done.stderr, done
        assert control.cli("withdraw", "web").returncode == 0
        assert host.stop() == 0
        up.unlink()
        host.start()
        until("the host", host.is_healthy)
        assert instance(control, "web")["reason"].startswith("draining")
        refused = host.cli("undrain", "web", "--timeout", "1s")
        assert refused.returncode != 0 and "closed" in refused.stderr, refused.stderr
        assert not instance(control, "web")["served"]
        up.touch()
        assert host.cli("undrain", "web").returncode == 0
        assert instance(control, "web")["served"]


def test_checks_survive_a_pause_before_each_event():
    """Machines are paused: by a backup, a live migration, a busy host. What has a deadline is over then, and its events
    are there all the same. Under the sanitizers, a callback of what was closed in the same turn ends the node."""
    with Cluster() as cluster:
        late, runs, command = (cluster.dir / name for name in ("late", "runs", "command"))
        command.write_text(f"#!/bin/sh\necho >>{runs}\n")
        command.chmod(0o755)
        control, host, dns = free_ports(3)
        checks = "interval: 100ms, timeout: 50ms"
        nodes = [
            cluster.add("c1", control, "control, autoscaler", f"""control: {{bootstrap: true}}
autoscaler: {{pools: [{{service: web, min: 9, max: 99, start: {command}, stop: {command}}}]}}
"""),
            cluster.add("w1", host, "host, dns", f"""join: [127.0.0.1:{control}]
dns: {{listen: [127.0.0.1:{dns}], zones: [{{name: corp.internal}}]}}
services:
- {{name: web, port: {serve_plain()}, check: {{http: /health, host: {NAME}, {checks}}}}}
- {{name: tls, port: {serve_tls(cluster.dir)}, check: {{https: /health, host: {NAME}, {checks}}}}}
- {{name: tcp, port: {serve_plain()}, check: {{tcp: true, {checks}}}}}
- {{name: run, port: 80, check: {{command: {command}, {checks}}}}}
""")]
        for node in nodes:
            node.start({"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_LATE": str(late),
                        "ASAN_OPTIONS": "verify_asan_link_order=0"})
            until("it is healthy", node.is_healthy)
        for wait_ms in 60, 6000:
            late.write_text(str(wait_ms))
            runs.write_text("")
            until("commands have run", lambda: [node.is_healthy() for node in nodes] and len(runs.read_text()) > 20)
        late.unlink()
        for name in "web", "tls", "tcp", "run":
            until(f"{name} is served", lambda name=name: instance(nodes[0], name)["served"])


def children(pid):
    """Each child process of a process, and whether it has ended."""
    found = {}
    for file in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            state, parent = file.read_text().rsplit(")", 1)[1].split()[:2]
            if int(parent) == pid:
                found[int(file.parent.name)] = state == "Z"
    return found


@pytest.mark.needs("processes")
def test_the_node_reaps_orphans_as_pid_1():
    """In a container the node reaps what commands leave behind, and is stopped as everywhere."""
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\nservices: [{name: web, "
                           f"port: 80, check: {{command: 'echo >>{cluster.dir}/runs; tail -f /dev/null | cat', interval: 100ms, "
                           "timeout: 50ms}}]\n")
        node.inside = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
        (cluster.dir / "runs").touch()
        node.start()
        until("commands were killed", lambda: len((cluster.dir / "runs").read_text()) > 20)
        first, = children(node.process.pid)
        zombies = sum(children(first).values())
        assert zombies <= 3, zombies
        os.kill(first, signal.SIGTERM)
        assert node.wait() == 0 and node.logged("stopped")
