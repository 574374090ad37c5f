"""Hung and paused nodes: systemd's watchdog, `control.unresponsive_grace`, and doctor's suggestion."""

import json
import signal
import socket
import time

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
