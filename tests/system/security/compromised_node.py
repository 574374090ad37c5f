"""A compromised node: attacker.c replaces one of its roles, and sends the requests that a test chooses."""

import contextlib

from commands import ANSWER, Control
from plugin_builds import build_intruder

WRITE, READ, REQUEST_DC, WRITE_LONG, LIST, SEND = range(101, 107)


def send_role_request(node, role, node_id, number, body):
    with contextlib.closing(Control(node.socket)) as control:
        control.send_role_request(role, node_id, number, body)
        reader = control.answered(ANSWER)
        reader.varint()  # the index
        return reader.take(reader.varint())


class Attacker:
    """Controls attacker.c, which `node` has loaded as `role`."""

    def __init__(self, node, role):
        self.node, self.role, self.id = node, role, node.facts()["id"]

    def do(self, what, *lines):
        return send_role_request(self.node, self.role, self.id, what, b"\n".join(line if isinstance(line, bytes) else line.encode() for line in lines))


def modules(cluster, role):
    """Builds attacker.c as `role`, and returns the setting that loads the module."""
    module = build_intruder(cluster, "attacker", f'-DROLE="{role}"', name=role)
    return f"modules: [{module}]\n"


def admit_attacker(cluster, role):
    return Attacker(cluster.admit(f"evil-{role}", role, modules(cluster, role)), role)
