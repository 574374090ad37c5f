"""A real DNS server splices the changes of a large service, with its writer thread."""

import subprocess

import pytest

from cluster import Cluster, free_ports, until

pytestmark = [pytest.mark.full, pytest.mark.needs("dig")]

HOSTS, PORTS = 5, range(8000, 8054)  # more than the 256 instances of a large service


def test_the_srv_records_of_a_large_service_follow_each_change():
    def read_targets():
        lines = subprocess.run(["dig", "@127.0.0.1", "-p", str(dns_port), "+tcp", "+short", "_web._tcp.corp.internal", "SRV"],
                               text=True, capture_output=True, check=False).stdout.splitlines()
        return sorted((words[-1].split(".")[0], words[-2]) for words in map(str.split, lines) if len(words) == 4)

    def change(host, command, port, *options):
        done = host.cli(command, "web", str(port), *options)
        assert done.returncode == 0, done

    with Cluster() as cluster:
        control_port, dns_port, *ports = free_ports(2 + HOSTS)
        dns = f"dns: {{listen: ['127.0.0.1:{dns_port}'], zones: [{{name: corp.internal}}]}}\n"
        control = cluster.add("c1", control_port, "control, dns", f"control: {{bootstrap: true}}\n{dns}").start()
        until("the control node is ready", control.is_healthy)
        hosts = {f"h{number}": cluster.add(f"h{number}", port, "host", f"join: ['127.0.0.1:{control_port}']\n").start()
                 for number, port in enumerate(ports)}
        for host in hosts.values():
            until("the host is ready", host.is_healthy)
            for port in PORTS:
                change(host, "announce", port, "--check", "none")
        expected = {(name, str(port)) for name in hosts for port in PORTS}
        until("all instances are listed", lambda: read_targets() == sorted(expected))

        for name, command, port in ("h2", "drain", 8003), ("h4", "withdraw", 8053), ("h2", "undrain", 8003), ("h0", "drain", 8000):
            change(hosts[name], command, port)
            expected ^= {(name, str(port))}
            until(f"{command} on {name} is visible", lambda: read_targets() == sorted(expected))
