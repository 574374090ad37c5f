"""Tests how a DNS server releases the sockets in systemd's file descriptor store. The test acts as systemd."""

import contextlib
import fcntl
import os
import socket
import struct
import subprocess

from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, until
from dnsquery import serial

SO_TIMESTAMP = 29
BARRIER_S, CLOSING_S = 0.5, 0.1  # the timeouts in core/io/os/socket_handover.c


def receive(manager, stack):
    """Returns a notification and the time at which it was sent. Its descriptors stay open until the stack ends."""
    text, ancillary, _, _ = manager.recvmsg(4096, 4096)
    fields = {kind: data for _, kind, data in ancillary}
    for (fd,) in struct.iter_unpack("i", fields.get(socket.SCM_RIGHTS, b"")):
        stack.callback(os.close, fd)
    seconds, microseconds = struct.unpack("ll", fields[SO_TIMESTAMP])
    return text.decode(), seconds + microseconds / 1e6


def test_obsolete_sockets_are_closed_although_systemd_is_unresponsive():
    """The node waits for systemd to confirm a removal, and then for the address to be free. Both waits time out."""
    port, dns, *old_ports = free_ports(4)
    names = [f"dns-127.0.0.1_{old}" for old in old_ports]
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        manager = stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(str(cluster.dir / "notify"))
        manager.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMP, 1)
        manager.settimeout(60)
        fds = []
        for old in old_ports:
            with socket.socket(type=socket.SOCK_DGRAM) as stored:
                stored.bind(("127.0.0.1", old))
                fds.append(fcntl.fcntl(stored, fcntl.F_DUPFD_CLOEXEC, 10))
                stack.callback(os.close, fds[-1])
        node = cluster.add("n1", port, "control, dns", "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{dns}'], threads: 1, zones: [{{name: corp.internal}}]}}\n")
        node.process = subprocess.Popen(
            ["bash", "-c", f'LISTEN_PID=$$ exec "$@" 3<&{fds[0]}- 4<&{fds[1]}-', "bash", HIVEMIND, "run", "-c", node.file],
            env={**ENVIRONMENT, "NOTIFY_SOCKET": manager.getsockname(), "LISTEN_FDS": "2", "LISTEN_FDNAMES": ":".join(names)},
            pass_fds=fds, stdin=subprocess.DEVNULL, stderr=stack.enter_context(node.log.open("w")))

        removal_times = []
        while len(removal_times) < len(names):
            text, sent_at = receive(manager, stack)
            if text.startswith("FDSTOREREMOVE"):
                assert text == f"FDSTOREREMOVE=1\nFDNAME={names[len(removal_times)]}"
                assert receive(manager, stack)[0] == "BARRIER=1"
                removal_times.append(sent_at)
        assert removal_times[1] - removal_times[0] >= BARRIER_S + CLOSING_S
        until("the server answers", lambda: serial(("127.0.0.1", dns), "corp.internal"))
