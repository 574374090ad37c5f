"""Hung and paused nodes: systemd's watchdog, `control.unresponsive_grace`, and doctor's suggestion."""

import json
import signal
import socket
import time

import dnsquery
from cluster import DEADLINE_S, Cluster, free_ports, hivemind, until


def test_the_watchdog_gets_notifications():
    with Cluster() as cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        node = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n")
        manager.bind(str(cluster.dir / "notify"))
        manager.settimeout(DEADLINE_S)
        node.start({"NOTIFY_SOCKET": manager.getsockname(), "WATCHDOG_USEC": "600000"})
        assert manager.recv(1000).startswith(b"EXTEND_TIMEOUT_USEC="), "loading the data directory may be slow"
        for _ in range(5):
            until("a keep-alive arrives", lambda: manager.recv(1000) == b"WATCHDOG=1")


def start_control_and_host(cluster, grace):
    control_port, host_port = free_ports(2)
    control = cluster.add("c1", control_port, "control",
                          f"control: {{bootstrap: true, unresponsive_grace: {grace}}}\n").start()
    until("c1 is ready", control.is_healthy)
    host = cluster.add("h1", host_port, "host", f'join: ["127.0.0.1:{control_port}"]\n').start()
    until("h1 is ready", host.is_healthy)
    return control, host


def test_grace_postpones_a_pause_but_not_a_crash():
    with Cluster() as cluster:
        control, host = start_control_and_host(cluster, "10m")
        host.signal(signal.SIGSTOP)
        until("the failure is detected", lambda: control.logged("reported gone"))
        end = time.monotonic() + 2
        until("a removal is overdue", lambda: time.monotonic() > end or control.members() == ["c1"])
        assert control.members() == ["c1", "h1"]
        host.kill()
        until("the crashed host is removed", lambda: control.members() == ["c1"])


def test_a_stalled_host_is_a_last_resort():
    """By default, clients leave a stalled instance that has a healthy sibling, and keep an only instance."""
    with Cluster() as cluster:
        control_port, dns_port, *ports = free_ports(4)
        control = cluster.add("c1", control_port, "control, dns", "control: {bootstrap: true}\n"
                              f"dns: {{listen: ['127.0.0.1:{dns_port}'], zones: [{{name: home.arpa, none_healthy: nodata}}]}}\n").start()
        until("c1 is ready", control.is_healthy)
        services = "{name: web, port: 81}, {name: only, port: 81}", "{name: web, port: 82}"
        stalled, _ = (cluster.add(f"h{i}", port, "host", f"join: ['127.0.0.1:{control_port}']\nservices: [{services[i]}]\n").start()
                      for i, port in enumerate(ports))

        def resolve(service):
            _, records = dnsquery.lookup(("127.0.0.1", dns_port), f"_{service}._tcp.home.arpa", dnsquery.SRV)[:2]
            return {int.from_bytes(data[4:6], "big") for _, _, data in records}

        until("all instances are served", lambda: (resolve("web"), resolve("only")) == ({81, 82}, {81}))
        stalled.signal(signal.SIGSTOP)
        until("clients leave the stalled host", lambda: resolve("web") == {82})
        assert resolve("only") == {81}
        listed = {(one["service"], one["condition"], one["served"]) for one in control.json("services") if one["host"] == "h0"}
        assert listed == {("web", "suspect", False), ("only", "suspect", True)}
        stalled.signal(signal.SIGCONT)
        until("clients return", lambda: resolve("web") == {81, 82})
        assert not control.logged("member failed")


def test_doctor_suggests_grace():
    with Cluster() as cluster:
        control, host = start_control_and_host(cluster, "0s")

        def find_notes():
            report = json.loads(hivemind("doctor", "-c", control.file, "--format", "json").stdout)
            return [note["what"] for note in report["notes"] if note["check"] == "pauses"]

        host.kill()
        until("the crashed host is removed", lambda: control.members() == ["c1"])
        until("the host has restarted", host.start().is_healthy)
        assert find_notes() == []

        host.signal(signal.SIGSTOP)
        until("the paused host is removed", lambda: control.members() == ["c1"])
        host.signal(signal.SIGCONT)
        until("the host has rejoined", lambda: control.members() == ["c1", "h1"])
        note, = find_notes()
        assert "1 time " in note and "h1" in note and "control.unresponsive_grace" in note, note
