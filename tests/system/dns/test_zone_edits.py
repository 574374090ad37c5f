"""A start applies the edits of a zone, unless the cluster has changed the same value."""

import contextlib
import signal

from cluster import Cluster, free_ports, until
from dnsquery import A, lookup

ZONE = "corp.internal"


class Server:
    """A DNS node whose zone has the records `mail` and `www`, and a zone file with the record `nas`."""

    def __init__(self, cluster, name, control):
        port, dns = free_ports(2)
        self.address = "127.0.0.1", dns
        self.node = cluster.add(name, port, "dns", f"join: ['127.0.0.1:{control}']\n")
        self.head, self.zone_file = self.node.text, self.node.file.with_suffix(".zone")
        self.values = {"mail": 1, "www": 1, "nas": 1, "ttl": 5}
        self.edit()

    def edit(self, **values):
        """Each value is the last byte of an address; None removes a record."""
        self.values |= values
        records = [f"{name} 60 A 192.0.2.{self.values[name]}" for name in ("mail", "www") if self.values[name]]
        self.zone_file.write_text(f"nas 60 A 192.0.2.{self.values['nas']}\n")
        self.node.text = self.head + (
            f"dns: {{listen: ['127.0.0.1:{self.address[1]}'], threads: 1, zones: [{{name: {ZONE}, records: {records}, "
            f"ttl: {{service: {self.values['ttl']}s}}, sources: [cluster, records, {{file: {self.zone_file}}}]}}]}}\n")
        self.node.file.write_text(self.node.text)

    def restart(self, **values):
        assert self.node.stop() == 0
        self.edit(**values)
        self.node.start()

    def reload(self, **values):
        self.edit(**values)
        before = self.node.log.read_text().count('msg="configuration read"')
        self.node.signal(signal.SIGHUP)
        until("the file is read", lambda: self.node.log.read_text().count('msg="configuration read"') > before)

    def resolve(self, name):
        reply = lookup(self.address, f"{name}.{ZONE}", A)
        return reply and [record[2][3] for record in reply[1]]

    def serves(self, **values):
        for name, value in values.items():
            until(f"{name} resolves to {value}", lambda n=name, v=value: self.resolve(n) == ([v] if v else []))

    def reports(self, zone, file):
        until(f"the zone {zone}", lambda: zone in self.node.facts().get(f"dns.zone.{ZONE}", ""))
        until(f"the file {file}", lambda: file in self.node.facts().get(f"dns.file.{ZONE}", ""))

    def agrees(self):
        self.reports("matches the configuration", ": committed")


@contextlib.contextmanager
def start_servers(*names):
    with Cluster() as cluster:
        [port] = free_ports(1)
        control = cluster.add("c1", port, "control", "control: {bootstrap: true}\n").start()
        until("the control node is ready", control.is_healthy)
        servers = [Server(cluster, name, port) for name in names]
        for server in servers:
            server.node.start()
            server.agrees()
        yield control, *servers


def test_a_start_commits_edits_unless_the_configuration_is_incomplete():
    with start_servers("d1") as (_, server):
        server.restart(mail=2, www=None, nas=2, ttl=7)
        server.serves(mail=2, www=None, nas=2)
        server.agrees()

        # An invalid record would look like a deletion, and a record may have moved into a broken file.
        server.restart(mail=999, www=3, nas=3)
        server.reports("differs", "differs")
        server.serves(mail=2, www=None, nas=2)
        server.restart(mail=None, nas=999)
        server.reports("differs", "has errors")
        server.serves(mail=2, www=None, nas=2)

        # The reload changes only the zone file, but also applies what the starts have left.
        server.reload(nas=3)
        server.serves(mail=None, www=3, nas=3)
        server.agrees()


def test_a_start_overwrites_no_later_value():
    with start_servers("d1", "d2") as (_, first, second):
        assert second.node.stop() == 0
        first.reload(mail=3, nas=3)
        first.serves(mail=3, nas=3)
        second.edit(mail=2, www=2, nas=2)
        second.node.start()
        second.serves(www=2, mail=3, nas=3)
        second.reports("differs", "differs")

        # An unchanged file commits nothing, and the old difference blocks no later edit.
        first.restart()
        second.restart(ttl=7)
        first.reports("5s in the file, 7s committed", ": committed")
        first.serves(mail=3, www=2, nas=3)
        second.restart(mail=4, nas=4)
        first.serves(mail=4, nas=4)


def test_a_reload_without_a_quorum_survives_a_restart():
    with start_servers("d1") as (control, server):
        assert control.stop() == 0
        server.reload(mail=2, nas=2)
        server.restart()
        server.serves(mail=1, nas=1)
        control.start()
        server.serves(mail=2, nas=2)
