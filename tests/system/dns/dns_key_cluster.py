"""A cluster of DNS servers that share TSIG keys."""

import subprocess

from cluster import free_ports, until

ZONE = "corp.internal"


class Servers:
    """A control node and DNS servers, which are nothing else."""

    def __init__(self, cluster, count, zone=f"{{name: {ZONE}}}"):
        self.cluster = cluster
        self.zone = zone
        self.control = cluster.add("c", free_ports(1)[0], "control, host", "control:\n  bootstrap: true\n").start()
        until("the control node is ready", self.control.is_healthy)
        self.dns = []
        self.ports = {}
        for _ in range(count):
            self.add()

    def add(self):
        port, listen = free_ports(2)
        node = self.cluster.add(f"d{len(self.dns) + 1}", port, "dns", (
            f"join: ['127.0.0.1:{self.control.port}']\n"
            f"dns:\n  listen: ['127.0.0.1:{listen}']\n  zones: [{self.zone}]\n"))
        self.ports[node.name] = listen
        self.dns.append(node.start())
        until(f"{node.name} is ready", node.is_healthy)
        until("it has the zone", lambda: self.dig(node, None).returncode == 0)
        return node

    def dig(self, node, key, *options):
        """Asks for the zone's SOA, signed by a key's file."""
        return subprocess.run(
            ["dig", "+time=2", "+tries=1", *(["-k", str(key)] if key else []), *options, "@127.0.0.1", "-p",
             str(self.ports[node.name]), ZONE, "SOA"], capture_output=True, text=True, check=False, timeout=30)

    def accepts(self, node, key, *options):
        output = self.dig(node, key, *options).stdout
        return "status: NOERROR" in output and " NOERROR 0" in output and "ANSWER: 1" in output and "verify" not in output

    def export(self, name, node=None):
        """A key in a file, as `dig` reads it."""
        done = (node or self.dns[0]).cli("dns key export", name)
        assert done.returncode == 0, done.stderr
        path = self.cluster.dir / f"{name}.key"
        path.write_text(done.stdout)
        return path


def add(node, name, *options):
    done = node.cli("dns key add", name, *options)
    assert done.returncode == 0, done.stderr
