"""Clusters for the tests of node keys (docs/security/node-keys.md), on loopback."""

import re

import dnsquery
from cluster import Cluster, free_ports, until


class Secure(Cluster):
    """Control node c1 bootstraps the cluster, with the marker file that `hivemind init` writes."""

    def node(self, name, roles, text="", join="c1", admitted=True):
        port, dns_port = free_ports(2)
        if "dns" in roles:
            text += f"dns: {{listen: ['127.0.0.1:{dns_port}'], zones: [{{name: home.arpa}}]}}\n"
        if join:
            text += f"join: ['127.0.0.1:{self.nodes[join].port}']\n"
        node = self.add(name, port, roles, text, admitted=admitted)
        node.dns_port = dns_port
        return node

    def found(self, roles="control", name="c1", text=""):
        node = self.node(name, roles, text, join=None)
        node.data.mkdir(mode=0o700)
        (node.data / "founder").touch()
        until("it is founded", node.start().is_healthy)
        return node

    def admit(self, name, roles, text="", join="c1"):
        """Starts a node, and waits until its token or root key has admitted it."""
        node = self.node(name, roles, text, join).start()
        until(f"{name} is ready", node.is_healthy)
        return node


def status_line(node):
    return node.poll("status").stdout.split("\n")[0]


def run_ok(node, command, *arguments):
    result = node.cli(command, *arguments)
    assert result.returncode == 0, result
    return result.stdout


def run_refused(node, command, *arguments):
    result = node.cli(command, *arguments)
    assert result.returncode != 0, result
    return result.stderr


def allow_pending_node(control, node):
    words = until(f"{node.name} waits", lambda: re.search(r"hivemind allow ([-\w ]+)", status_line(node)))[1].split()
    until("it is allowed", lambda: control.cli("allow", *words).returncode == 0)


def roles_of(control, name):
    report = control.poll_json("members", "--all") or {"members": []}
    return next((sorted(m["roles"]) for m in report["members"] if m["name"] == name), None)


def set_roles(node, roles, more=""):
    """Restarts the node with other roles."""
    node.stop()
    node.text = re.sub(r"roles: \[.*?\]", f"roles: [{roles}]", node.text) + more
    node.file.write_text(node.text)
    node.start()


def voters(control):
    rows = [line.split() for line in control.poll("control", "status").stdout.splitlines()]
    return sorted(row[0] for row in rows if row[2:3] == ["yes"])


def is_served(server, service):
    reply = dnsquery.lookup(("127.0.0.1", server.dns_port), f"{service}.home.arpa", dnsquery.A)
    return bool(reply and reply[1])
