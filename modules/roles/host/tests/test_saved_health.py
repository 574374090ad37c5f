"""The health that a host saves for its next start."""

import contextlib
import uuid

import pytest

import namespaces
from cluster import Cluster, free_ports, until


@pytest.mark.namespaces("mount")
def test_a_failing_instance_remains_the_last_resort_after_a_restart_and_a_reboot():
    """Without its saved health, the instance would wait for a check that never passes, and get no traffic."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        ports = free_ports(2)
        flag = cluster.dir / "flag"
        flag.touch()
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n").start()
        until("c1 is ready", control.is_healthy)
        host = cluster.add("h1", ports[1], "host", f"join: ['127.0.0.1:{ports[0]}']\nservices:\n"
                           f"  - {{name: shop, port: 8080, check: {{command: test -e {flag}, interval: 200ms}}}}\n").start()

        def list_conditions(service):
            return [one["condition"] for one in control.poll_json("services", service) or []]

        def restart(new_service):
            """The new service shows that the catalog has the announcement of the new process."""
            host.stop()
            host.file.write_text(f"{host.file.read_text()}  - {{name: {new_service}, port: 80, check: {{none: true}}}}\n")
            host.start()
            until("the host has announced its services again", lambda: list_conditions(new_service))
            assert list_conditions("shop") == ["failing"]

        until("the check passes", lambda: list_conditions("shop") == ["healthy"])
        flag.unlink()
        until("the check fails", lambda: list_conditions("shop") == ["failing"])
        restart("restarted")
        namespaces.override_file(stack, cluster.dir, "/proc/sys/kernel/random/boot_id", f"{uuid.uuid4()}\n")
        restart("rebooted")
