"""Three data centers in network namespaces, for the tests, the benchmark and the demo of federation."""

import contextlib
import json

import cluster
import namespaces
from cluster import until

PORT = 9610


class DC(cluster.Cluster):
    """One data centre of `count` control nodes."""

    def __init__(self, net, number, count, federation, roles="control, dc", text=""):
        super().__init__()
        self.namespaces = net.namespaces[3 * number:3 * number + count]
        self.spare = net.namespaces[3 * number + 2]  # for a host, where there are fewer than three
        join = ", ".join(netns.address for netns in self.namespaces)
        for i, netns in enumerate(self.namespaces):
            node = self.add(f"c{i}", PORT, roles, text + f"join: [{join}]\ndc: {{key_file: {federation}, near: [sto, typo]}}\n" +
                            f"control: {{bootstrap: {str(i == 0).lower()}, unresponsive_grace: 0s}}\n", host=netns.address)
            node.inside = netns.inside
            node.start()

    def node(self):
        return next(node for node in self.nodes.values() if node.alive())

    def dc(self, *words):
        count = 2 if words[0] == "gip" else 1
        return self.node().cli(" ".join(("dc", *words[:count])), *words[count:])

    def rows(self):
        done = self.dc("list", "--format", "json")
        return {row["name"]: row["state"] for row in json.loads(done.stdout)} if done.stdout else {"error": done.stderr}


@contextlib.contextmanager
def three(first=3, texts=("", "", ""), **more):
    net = namespaces.Net(9)
    with contextlib.ExitStack() as stack:
        stack.callback(net.close)
        keys = stack.enter_context(cluster.Cluster())
        dcs = [stack.enter_context(DC(net, i, first if i == 0 else 1, keys.key, text=text, **more))
               for i, text in enumerate(texts)]
        for dc in dcs:
            for node in dc.nodes.values():
                until(f"{node.name} is ready", node.is_healthy)
        yield dcs


def site(name, dc, number=0):
    return f"{name},{dc.namespaces[number].address},{PORT}"


def assert_output(done, text, code=0):
    assert done.returncode == code and text in done.stdout + done.stderr, done
