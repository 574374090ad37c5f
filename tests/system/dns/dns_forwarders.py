"""Runs resolvers that forward a zone to Hivemind, configured as the manual describes, and checks their answers."""

import re
import socket
import struct
import subprocess

import cluster as system
from dnsquery import A, NOERROR, NXDOMAIN, SRV, lookup
from paths import ROOT

GUIDES = ROOT / "docs" / "how-to"
ADDRESS, ZONE = "10.0.0.11", "corp.internal"  # of the examples in the guides


def stanza(forwarder, server, zone, page="forward-a-zone.md"):
    """A guide's configuration block for `forwarder`, with `server` (in the forwarder's syntax) and `zone` filled in."""
    found = re.findall(rf"```{forwarder}\n(.*?)```", (GUIDES / page).read_text(), re.DOTALL)
    assert len(found) == 1, f"{page} has {len(found)} stanzas for {forwarder}"
    assert (ADDRESS in found[0] or not server) and ZONE in found[0], found[0]
    return found[0].replace(ADDRESS, server).replace(ZONE, zone)


def addresses(server, name, tcp=False):
    reply = lookup(server, name, A, tcp)
    return reply and {socket.inet_ntoa(data) for kind, _, data in reply[1] if kind == A}


class Forwarder:
    """A forwarder's process on `port`, of loopback unless another host is said, in a directory of
    its own."""

    def __init__(self, command, text, port, directory, host="127.0.0.1"):
        self.server = (host, port)
        self.log = directory / "log"
        (directory / "conf").write_text(text)
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log,
                                            stdin=subprocess.DEVNULL, cwd=directory)

    def answers(self):
        assert self.process.poll() is None, self.log.read_text()
        return lookup(self.server, "localhost", A)

    def stop(self):
        self.process.terminate()
        self.process.wait(system.DEADLINE_S)


def check(forwarder, zone, node, backends):
    """Checks that the forwarder resolves the node's services, and follows an announcement and a withdrawal."""
    server = forwarder.server
    web = f"web.{zone}"
    system.until("it answers", forwarder.answers)
    system.until("the service, through it", lambda: addresses(server, web) == {"127.0.0.1"})
    assert addresses(server, web, tcp=True) == {"127.0.0.1"}
    code, records = lookup(server, f"_web._tcp.{zone}", SRV)
    assert code == NOERROR and [data[4:6] for kind, _, data in records if kind == SRV] == [
        struct.pack("!H", backends[0])], records
    assert lookup(server, f"nothing.{zone}", A)[0] == NXDOMAIN
    # What was asked for in vain is there when it comes, and gone when it goes.
    name = f"late.{zone}"
    assert lookup(server, name, A)[0] == NXDOMAIN
    done = node.cli("announce", "late", backends[1])
    assert done.returncode == 0, done.stderr
    system.until("a new service", lambda: addresses(server, name) == {"127.0.0.1"})
    done = node.cli("withdraw", "late")
    assert done.returncode == 0, done.stderr
    system.until("it is withdrawn", lambda: (lookup(server, name, A) or (0,))[0] == NXDOMAIN)


def start_node(cluster, port, listen, zone, web, *other_zones):
    """One node of every kind, whose service forwarders ask for; TTLs as short as they can be."""
    node = cluster.add("one", port, "control, dns, host", f"""
control: {{bootstrap: true}}
services: [{{name: web, port: {web}}}]
dns:
  listen: ["{listen}"]
  zones:
    - name: {zone}
      nameservers: {{ns1: 127.0.0.1}}
      ttl: {{service: 1s, negative: 1s}}
""" + "".join(f"    - name: {name}\n" for name in other_zones)).start()
    system.until("the node is healthy", node.is_healthy)
    return node
