"""A cluster of DNS servers with query filters, and a client that floods a server."""

import contextlib
import signal
import socket

from cluster import free_ports, until
from dnsquery import A, NOERROR, lookup

CHAOS, NSID, COOKIE = 3, 3, 10
WEB = "web.corp.internal"


def section(server, filters):
    return (f"dns:\n  listen: [\"{server[0]}:{server[1]}\"]\n  threads: 2\n  zones: [{{name: corp.internal}}]\n"
            "  filters:\n" + "".join(f"  - {one}\n" for one in filters))


class Servers:
    """A control node that is also a host with service web, and dns nodes with these filters. `modules` is a
    directory with custom filters."""

    def __init__(self, cluster, *filters, modules=None):
        own, *spare = free_ports(1 + 2 * len(filters))
        self.control = cluster.add("c1", own, "control, host",
                                   "control: {bootstrap: true}\nservices: [{name: web, port: 80}]\n").start()
        until("the control node is ready", self.control.is_healthy)
        self.servers = [("127.0.0.1", spare.pop()) for _ in filters]
        common = f'join: ["127.0.0.1:{own}"]\n' + (f"modules: [{modules}]\n" if modules else "")
        self.nodes = [cluster.add(f"d{i + 1}", spare.pop(), "dns", common + section(server, chain)).start()
                      for i, (server, chain) in enumerate(zip(self.servers, filters))]

    def wait(self, name=WEB, source=""):
        for server in self.servers:
            until("it answers", lambda s=server: (lookup(s, name, A, source=source) or [None])[0] == NOERROR)
        return self

    def rewrite(self, filters, i=0):
        """Another chain, by a reload."""
        node = self.nodes[i]
        node.text = node.text[:node.text.index("dns:\n")] + section(self.servers[i], filters)
        node.file.write_text(node.text)
        node.signal(signal.SIGHUP)


def flood(server, question, count, silence=0.5):
    """Sends a query `count` times, no faster than the server reads. Returns (bytes sent, responses)."""
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
        sock.connect(server)
        sent, replies = 0, []
        for i in range(count):
            sent += sock.send(question)
            if i % 50 == 0:
                assert lookup(server, WEB, A, source="127.1.0.1")[0] == NOERROR
        sock.settimeout(silence)
        with contextlib.suppress(TimeoutError):
            while len(replies) < count:
                replies.append(sock.recv(4096))
    return sent, replies
