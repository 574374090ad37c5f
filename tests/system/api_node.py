"""Control nodes with the HTTP API: with or without access tokens, and as an observer of a cluster's problems."""

import json
import urllib.request

from cluster import free_ports, hivemind, until

ADMIN = "admin-0123456789abcdef"
TOKENS = f"""# who may do what
{ADMIN} admin
reader-0123456789abcdef read
web-0123456789abcdefgh announce web
web2-0123456789abcdefgh announce web2
ann-0123456789abcdefgh write user:*
"""


def start_node(cluster, text="", roles="control, host, http", http_text=""):
    """Starts a cluster of one node, and returns (node, port of the API)."""
    port, api = free_ports(2)
    node = cluster.add("a", port, roles, f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{api}'{http_text}}}\n{text}")
    node.start()
    until("the node is a member", node.is_healthy)
    return node, api


def start_with_tokens(cluster, http_text="", **more):
    """Like start_node(), with the access tokens in TOKENS. Returns (node, port, token file)."""
    tokens = cluster.dir / "tokens"
    tokens.write_text(TOKENS)
    tokens.chmod(0o600)
    node, port = start_node(cluster, http_text=f", tokens: {tokens}{http_text}", **more)
    return node, port, tokens


class Observer:
    """A control node with role http, which has none of the faults itself."""

    def __init__(self, cluster, voters=3):
        self.cluster = cluster
        port, self.api = free_ports(2)
        self.node = cluster.add("c1", port, "control, http",
                                f"control: {{bootstrap: true, voters: {voters}}}\nhttp: {{listen: '127.0.0.1:{self.api}'}}\n").start()
        until("the control node is healthy", self.node.is_healthy)

    def add(self, name, roles, text=""):
        node = self.cluster.add(name, free_ports(1)[0], roles, f"join: [127.0.0.1:{self.node.port}]\n{text}").start()
        until(f"{name} is healthy", node.is_healthy)
        return node

    def problems(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.api}/problems", timeout=30) as reply:
            return json.load(reply)

    def expect(self, *wanted):
        """Waits for exactly these (kind, subject) pairs, and checks that doctor reports each problem."""
        until(f"the problems are {wanted}", lambda: [(one["kind"], one["subject"]) for one in self.problems()] == list(wanted), 60)
        done = hivemind("doctor", "-c", self.node.file, "--format", "json")
        report = json.loads(done.stdout)
        texts = {key: [one["what"] for one in report[key] if one["check"] == "services"] for key in ("findings", "notes")}
        problems = self.problems()
        assert texts["findings"] == [f"{one['title']}: {one['detail']}" for one in problems if one["severity"] == "critical"], report
        assert texts["notes"] == [f"{one['title']}: {one['detail']}" for one in problems if one["severity"] != "critical"], report
        assert done.returncode == 1 or not texts["findings"], done
