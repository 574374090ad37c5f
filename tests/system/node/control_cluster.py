"""Clusters with several control nodes, their status, and a client that checks DNS while the control nodes change."""

import threading

import dnsquery
from cluster import free_ports, until


def control_plane(cluster, count=3, text="", after="", roles="control"):
    """Starts the control nodes c1, c2, ... and waits until all are voters. Returns (nodes, the `join` setting)."""
    ports = free_ports(count)
    join = "join: [" + ", ".join(f"127.0.0.1:{port}" for port in ports) + "]\n"
    for number, port in enumerate(ports, 1):
        how = "control: {bootstrap: true" if number == 1 else f"{join}control: {{voters: 3"
        node = cluster.add(f"c{number}", port, roles, f"{how}{after}}}\n{text}").start()
        until(f"{node.name} is healthy", node.is_healthy)
    nodes = list(cluster.nodes.values())
    until("all vote", lambda: voters(nodes[0]) == count)
    return nodes, join


def voters(node):
    """Returns the number of voters, or 0 if the node does not respond."""
    report = node.json("control status")
    return sum(one["voter"] for one in report["nodes"]) if report else 0


def by_name(node, *arguments):
    """Returns the entries of `hivemind control status` by node name."""
    report = node.json("control status", *arguments)
    return {one["name"]: one for one in report["nodes"]} if report else {}


def start(cluster, roles="control"):
    """Starts three control nodes, a DNS server, and a host with the service web.
    Returns (control nodes, the `join` setting, DNS node, host, DNS address)."""
    nodes, join = control_plane(cluster, roles=roles)
    ports = free_ports(2)
    server = ("127.0.0.1", free_ports(1)[0])
    dns = cluster.add("d1", ports[0], "dns", f"{join}dns:\n  listen: [\"{server[0]}:{server[1]}\"]\n"
                      "  threads: 1\n  zones:\n    - name: corp.internal\n").start()
    host = cluster.add("h1", ports[1], "host",
                       f"{join}services:\n  - name: web\n    port: 8080\n").start()
    for node in (dns, host):
        until(f"{node.name} is ready", node.is_healthy)
    until("the name is served", lambda: (dnsquery.lookup(server, "web.corp.internal", dnsquery.A)
                                         or (1, []))[1])
    return nodes, join, dns, host, server


class QueryLoop(threading.Thread):
    """Asks for a name all the time; what is not answered as ever is noted."""

    def __init__(self, server, name):
        super().__init__(daemon=True)
        self.server, self.name, self.wrong, self.requests = server, name, [], 0
        self.stop = threading.Event()

    def run(self):
        while not self.stop.wait(0.02):
            reply = dnsquery.lookup(self.server, self.name, dnsquery.A)
            self.requests += 1
            if not reply or reply[0] != dnsquery.NOERROR or len(reply[1]) != 1:
                self.wrong.append(reply)

    def end(self):
        self.stop.set()
        self.join()
        assert self.requests > 20 and not self.wrong, (self.requests, self.wrong[:3])
