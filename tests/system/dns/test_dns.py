"""The DNS answers for the zones of a cluster, with real processes and queries."""

import json
import re
import signal
import socket
import subprocess
import threading
import time

from cluster import Cluster, free_ports, hivemind, until
from dnsquery import A, NOERROR, NS, NXDOMAIN, REFUSED, SERVFAIL, SRV, lookup, serial, serial_after_start, ttl
from propagation import wait_until_applied


def section(server, service="5s", more=""):
    return (f"dns:\n  listen: [\"{server[0]}:{server[1]}\"]\n  threads: 1\n{more}"
            f"  zones:\n    - name: corp.internal\n      ttl: {{service: {service}}}\n")


class Servers:
    """One control node that is also a host, and dns nodes d1, d2, .. with what each has in its file."""

    def __init__(self, cluster, sections):
        own, *self.spare = free_ports(3 + 2 * len(sections))
        self.dns = [("127.0.0.1", self.spare.pop()) for _ in sections]
        ports = [self.spare.pop() for _ in sections]
        join = f'join: ["127.0.0.1:{own}"]\n'
        self.control = cluster.add("c1", own, "control, host", "control: {bootstrap: true}\n")
        self.nodes = [cluster.add(f"d{i + 1}", port, "dns", join + make(self.dns[i]))
                      for i, (port, make) in enumerate(zip(ports, sections))]
        self.control.start()
        until("the control node is ready", self.control.is_healthy)

    def start(self):
        for node in self.nodes:
            node.start()
        for node, server in zip(self.nodes, self.dns):
            until(f"{node.name} answers", lambda s=server: serial(s, "corp.internal") is not None)
        return self

    def rewrite(self, i, text, number=signal.SIGHUP):
        """Another section for a dns node, and a signal to read it (0: none)."""
        node = self.nodes[i]
        node.text = node.text[:node.text.index("dns:\n")] + text
        node.file.write_text(node.text)
        if number:
            node.signal(number)

    def zone(self, i, name="corp.internal"):
        return self.nodes[i].facts().get(f"dns.zone.{name}", "")

    def ttls(self, name="web.corp.internal"):
        return [ttl(server, name) for server in self.dns]

    def one_serial(self):
        """All have the same; then what it is."""
        serials = {serial(server, "corp.internal") for server in self.dns}
        return serials.pop() if len(serials) == 1 else None


def announce(node, *arguments):
    return node.cli("announce", *arguments, "--timeout", "10s")


def test_a_reload_commits_the_file():
    """Two dns nodes with one file and one with another, which all start at once."""
    with Cluster() as cluster:
        servers = Servers(cluster, [section, section, lambda server: section(server, "7s")])
        assert announce(servers.control, "web", 80).returncode == 0
        servers.start()
        # Whoever was first founded it; the others have found it, and say where they differ.
        founded = until("all agree", lambda: len(set(servers.ttls())) == 1 and servers.ttls()[0])
        assert founded in (5, 7)
        odd = 2 if founded == 5 else 0
        until("it says so", lambda: "differs from the configuration (ttl.service" in servers.zone(odd))
        assert f"{12 - founded}s in the file, {founded}s committed" in servers.zone(odd)
        assert servers.nodes[odd].logged('msg="zone configuration differs"')
        wait_until_applied(*servers.nodes)
        for i in {0, 1, 2} - {odd} - ({1} if founded == 7 else set()):
            assert servers.zone(i).startswith("matches the configuration (log index "), servers.zone(i)
        before = until("one serial", servers.one_serial)

        # Another file changes nothing before it is reloaded, and then the answers of all.
        servers.rewrite(1, section(servers.dns[1], "9s"), 0)
        assert servers.ttls() == [founded] * 3 and servers.one_serial() == before
        servers.rewrite(1, section(servers.dns[1], "9s"))
        until("all answer so", lambda: servers.ttls() == [9, 9, 9])
        until("it is agreed", lambda: servers.zone(1).startswith("matches the configuration"))
        until("the others differ", lambda: "5s in the file, 9s committed" in servers.zone(0))
        after = until("one serial", servers.one_serial)
        assert after > before
        assert announce(servers.control, "api", 81).returncode == 0
        until("one serial, another one", lambda: (servers.one_serial() or 0) > after)

        # A restart takes the committed zone if another node has changed the edited value too.
        servers.rewrite(1, section(servers.dns[1], "8s"))
        until("all answer so", lambda: servers.ttls() == [8, 8, 8])
        until("it is agreed", lambda: servers.zone(1).startswith("matches the configuration"))
        servers.rewrite(1, section(servers.dns[1], "3s"), 0)
        servers.rewrite(0, section(servers.dns[0], "9s"))
        until("all answer so", lambda: servers.ttls() == [9, 9, 9])
        assert servers.nodes[1].stop() == 0
        servers.nodes[1].start()
        until("it answers", lambda: servers.ttls() == [9, 9, 9])
        until("it says so", lambda: "3s in the file, 9s committed" in servers.zone(1))
        notes = servers.nodes[1].json("doctor", "-c", servers.nodes[1].file)["notes"]
        assert any("`hivemind dns commit corp.internal`" in note["what"] for note in notes), notes
        until("one serial", servers.one_serial)
        # A reload for other reasons commits nothing: that would take back what others have changed since.
        for node in servers.nodes:
            before = node.log.read_text().count('msg="configuration read"')
            node.signal(signal.SIGHUP)
            until("it is read", lambda node=node, before=before:
                  node.log.read_text().count('msg="configuration read"') > before)
        assert servers.ttls() == [9, 9, 9]
        done = servers.nodes[1].cli("dns commit", "corp.internal")
        assert done.returncode == 0 and "is committed" in done.stdout, done
        until("all answer so", lambda: servers.ttls() == [3, 3, 3])
        until("one serial", servers.one_serial)
        assert "does not have the dns role" in servers.control.cli("dns commit", "corp.internal").stderr
        assert servers.nodes[1].cli("dns commit", "lab.internal").returncode == 3


def transferred(server, *query):
    """The records that a secondary gets, as "OWNER TYPE DATA", in order."""
    done = subprocess.run(["dig", f"@{server[0]}", "-p", str(server[1]), "+noall", "+answer", "+time=5", *query],
                          capture_output=True, text=True, timeout=30, check=True)
    return [" ".join(line.split()[:1] + line.split()[3:]) for line in done.stdout.splitlines()
            if line and not line.startswith(";")]


def test_a_tag_filter_updates_a_zone_and_its_secondaries():
    """An internal and a public zone on two dns nodes: what gets or loses the tag comes and goes, also for secondaries."""
    def split(server):
        return (f"dns:\n  listen: [\"{server[0]}:{server[1]}\"]\n  threads: 1\n  zones:\n"
                "    - {name: corp.internal}\n"
                "    - {name: example.org, show: {tags: [public]}, transfer: {to: [127.0.0.1]}}\n")
    with Cluster() as cluster:
        servers = Servers(cluster, [split, split])
        text = f'join: ["127.0.0.1:{servers.control.port}"]\n'
        host = cluster.add("h1", servers.spare.pop(), "host", text).start()
        until("the host is ready", host.is_healthy)
        assert announce(host, "web", 80, "--tag", "public").returncode == 0
        assert announce(host, "db", 5432).returncode == 0
        assert announce(servers.control, "web", 81).returncode == 0
        servers.start()

        def codes(*names):
            """What both servers answer, where they agree."""
            output = [[(lookup(server, name, A) or [SERVFAIL])[0] for name in names] for server in servers.dns]
            return output[0] if output[0] == output[1] else None

        def full_zone():
            """The public zone without its own records, as both give it to a secondary."""
            output = [[one for one in transferred(server, "example.org", "AXFR") if not one.startswith("example.org.")]
                      for server in servers.dns]
            return sorted(output[0]) if output[0] == output[1] else None
        until("both zones are there", lambda: codes("web.example.org", "db.corp.internal") == [NOERROR] * 2)
        for server in servers.dns:
            assert len(lookup(server, "_web._tcp.corp.internal", SRV)[1]) > len(lookup(server, "_web._tcp.example.org", SRV)[1])
        assert codes("h1.host.example.org", "db.example.org", "c1.host.example.org") == [NOERROR, NXDOMAIN, NXDOMAIN]
        nameservers = [f"d{i}.host.example.org. A 127.0.0.1" for i in (1, 2)]
        displayed = ["h1.example.org. A 127.0.0.1", "h1.host.example.org. A 127.0.0.1"]
        with_web = sorted([*nameservers, *displayed, "web.example.org. A 127.0.0.1",
                           "_web._tcp.example.org. SRV 10 100 80 h1.host.example.org."])
        until("secondaries get the same", lambda: full_zone() == with_web)
        output = host.cli("dns query", "db.example.org", "--trace").stdout
        assert "publishes only services and hosts with the tag public" in output, output
        assert "has none of the tags" in output, output

        def common_serial():
            """The serial of both servers' transfers, if they agree. Only then is it in both IXFR histories."""
            serials = {int(transferred(server, "example.org", "AXFR")[0].split()[4]) for server in servers.dns}
            return len(serials) == 1 and min(serials) >= raised and min(serials)
        raised = serial_after_start(servers.dns[0], "example.org")
        before = until("both servers transfer the same serial", common_serial)

        # `announce` comes back when all answer so.
        assert announce(host, "web", 80).returncode == 0
        assert codes("web.example.org", "h1.host.example.org", "web.corp.internal") == [NXDOMAIN, NXDOMAIN, NOERROR]
        until("secondaries do not get it", lambda: full_zone() == nameservers)
        for server in servers.dns:
            gone = transferred(server, "example.org", f"IXFR={before}")
            assert {one for one in with_web if one not in nameservers} <= set(gone), gone
        host.file.write_text(host.text + "tags: [Public]\n")
        host.signal(signal.SIGHUP)
        until("the host is shown", lambda: codes("h1.host.example.org", "web.example.org") == [NOERROR, NXDOMAIN])
        until("to secondaries, too", lambda: full_zone() == sorted([*nameservers, *displayed]))

        # Another server's file ends it.
        servers.rewrite(1, split(servers.dns[1]).replace("show: {tags: [public]}, ", ""))
        until("all is shown", lambda: codes("db.example.org", "c1.host.example.org") == [NOERROR] * 2)
        until("the other file differs", lambda: "differs from the configuration (show)" in servers.zone(0, "example.org"))


def test_a_bad_file_changes_nothing():
    with Cluster() as cluster:
        servers = Servers(cluster, [section]).start()
        server = servers.dns[0]
        assert announce(servers.control, "web", 80).returncode == 0
        twice = section(server, "9s") + "    - name: Corp.Internal\n"
        servers.rewrite(0, "log_level: debug\n" + twice)
        line = servers.nodes[0].text[:servers.nodes[0].text.index("    - name: Corp")].count("\n") + 1
        location = f"{servers.nodes[0].file}:{line}:7: duplicate zone 'corp.internal'"
        until("the finding is told", lambda: servers.nodes[0].logged(location))
        servers.nodes[0].wait_for_log("invalid configuration, reload skipped")
        assert servers.ttls() == [5] and servers.zone(0).startswith("matches the configuration")
        done = hivemind("check-config", servers.nodes[0].file)
        assert done.returncode == 2 and location in done.stderr, done
        # Another zone comes and goes without a restart.
        servers.rewrite(0, section(server, "9s") + "    - name: lab.internal\n")
        until("both are served", lambda: servers.ttls() == [9] and
              lookup(server, "web.lab.internal", A)[0] == NOERROR)
        servers.rewrite(0, section(server, "9s"))
        until("it is gone", lambda: lookup(server, "web.lab.internal", A)[0] == REFUSED)


def test_virtual_hosts_outside_the_allowed_domains_are_refused():
    with Cluster() as cluster:
        servers = Servers(cluster, [section])
        host, server = servers.control, servers.dns[0]
        # While no zone limits it everything is granted, and stays so.
        assert announce(host, "old", 79, "--vhost", "old.example").returncode == 0
        servers.start()
        assert announce(host, "shop", 80, "--vhost", "buy.corp.internal").returncode == 0
        until("it is served", lambda: lookup(server, "buy.corp.internal", A)[0] == NOERROR)
        # What is refused changes nothing, and says what to do. A dns node is asked about it, and the control node knows it.
        for vhost, way in (("shop.example", "`vhosts_allow: [corp.internal, shop.example]` under `dns:`"),
                           ("web", "did you mean web.corp.internal?"), ("(a).example", "is not a valid lowercase domain name\n")):
            done = announce(host, "web", 81, "--vhost", vhost)
            assert done.returncode == 1 and f"{vhost} is " in done.stderr, done
            assert way in done.stderr and host.cli("services", "web").returncode == 3, done
        done = announce(host, "shop", 80, "--vhost", "new.example")
        assert done.returncode == 1 and lookup(server, "buy.corp.internal", A)[0] == NOERROR, done
        assert announce(host, "old", 79, "--vhost", "old.example").returncode == 0  # it has that
        assert announce(host, "shop", 80, "--vhost", "new.corp.internal").returncode == 0
        until("it is replaced", lambda: lookup(server, "new.corp.internal", A)[0] == NOERROR and
              lookup(server, "buy.corp.internal", A)[0] != NOERROR)
        servers.rewrite(0, section(server, more="  vhosts_allow: [example, corp.internal]\n"))
        until("the file allows it", lambda: announce(host, "web", 81, "--vhost", "shop.example").returncode == 0)


def test_a_host_name_resolves_unless_another_source_has_it():
    """NAME.ZONE is the host, unless a service, site or record has the name."""
    with Cluster() as cluster:
        servers = Servers(cluster, [section]).start()
        host, server = servers.control, servers.dns[0]
        until("it is the host", lambda: lookup(server, "c1.corp.internal", A)[0] == NOERROR)
        assert ttl(server, "c1.corp.internal") == ttl(server, "c1.host.corp.internal")
        assert host.cli("dns add", "corp.internal", "c1", "7s", "A", "10.0.0.9").returncode == 0
        until("it is a record's", lambda: ttl(server, "c1.corp.internal") == 7)
        assert host.cli("dns remove", "corp.internal", "c1", "A").returncode == 0
        until("it is the host's again", lambda: ttl(server, "c1.corp.internal") not in (None, 7))
        assert announce(host, "c1", 80).returncode == 0
        until("it is a service's", lambda: ttl(server, "c1.corp.internal") == 5)
        assert host.cli("withdraw", "c1").returncode == 0
        until("it is the host's at last", lambda: ttl(server, "c1.corp.internal") not in (None, 5))


def test_services_reports_what_dns_answers():
    """The last one is answered though it fails, and `services` says so."""
    with Cluster() as cluster, socket.create_server(("127.0.0.1", 0)) as service:
        servers = Servers(cluster, [section]).start()
        port, server = service.getsockname()[1], servers.dns[0]
        host = cluster.add("h1", servers.spare.pop(), "host",
                           f'join: ["127.0.0.1:{servers.control.port}"]\nservices:\n'
                           f"- {{name: db, port: {port}, check: {{tcp: true, interval: 100ms}}}}\n").start()

        def reported():
            return [(one["health"], one["served"], one["reason"]) for one in host.json("services") or []]
        until("it has passed", lambda: reported() == [("passing", True, "")])
        service.close()
        until("it fails", lambda: reported() == [
            ("failing", True, "failing its health check, but no other instance is healthy")])
        assert lookup(server, "db.corp.internal", A)[0] == NOERROR
        assert announce(servers.control, "db", servers.spare.pop()).returncode == 0
        until("another one is healthy", lambda: sorted(reported()) == [
            ("failing", False, "failing its health check"),
            ("failing", True, "nothing listens on its port, which refuses connections")])


def test_nameservers_are_those_that_serve_the_zone():
    with Cluster() as cluster:
        servers = Servers(cluster, [section, section,
                                    lambda s: section(s).replace("corp.internal", "lab.internal")])
        for node in servers.nodes:
            node.start()

        def names(server=servers.dns[0], zone="corp.internal"):
            reply = lookup(server, zone, NS)
            return reply and sorted(data[1:3].decode() for kind, _, data in reply[1] if kind == NS)
        until("both are nameservers", lambda: names() == ["d1", "d2"])
        until("each of its own zone", lambda: names(servers.dns[2], "lab.internal") == ["d3"])
        assert names() == ["d1", "d2"]
        servers.nodes[1].kill()
        until("a failure takes it out", lambda: names() == ["d1"])
        servers.nodes[1].start()
        until("it is back", lambda: names() == ["d1", "d2"])
        until("it serves", lambda: serial(servers.dns[1], "corp.internal"))
        assert servers.nodes[1].cli("leave").returncode == 0
        until("a leave takes it out", lambda: names() == ["d1"])


def test_a_zone_that_no_server_configures_is_removed():
    with Cluster() as cluster:
        more = "    - name: lab.internal\n"
        servers = Servers(cluster, [section, lambda s: section(s) + more,
                                    lambda s: section(s) + more]).start()
        host, (d1, d2, d3) = servers.control, servers.nodes

        def namers(zone):
            report = d1.json("dns zones")
            return [[n["node"] for n in z["configured_by"]] for z in report if z["zone"] == zone]
        until("it is recorded", lambda: namers("corp.internal") == [["d1", "d2", "d3"]] and
              namers("lab.internal") == [["d2", "d3"]])
        assert announce(host, "web", 80, "--vhost", "www.lab.internal").returncode == 0
        wait_until_applied(host, d1, d2, d3)

        # While it is named nothing happens, and who names it is told.
        done = host.cli("dns forget", "lab.internal", "--yes")  # passed on to a dns node
        assert done.returncode == 1 and "still configured on d2, d3. " in done.stderr, done
        report, others = ([(z["zone"], z["index"], z["configured_by"]) for z in node.json("dns zones")] for node in (host, d1))
        assert report == others
        servers.rewrite(1, section(servers.dns[1]))
        until("one is left", lambda: namers("lab.internal") == [["d3"]])
        done = d1.cli("dns forget", "lab.internal", "--yes")
        assert done.returncode == 1 and "still configured on d3. " in done.stderr, done
        assert lookup(servers.dns[2], "www.lab.internal", A)[0] == NOERROR
        # A node that is gone stands in nobody's way; nothing is done without a yes.
        d3.kill()
        until("it is removed", lambda: "d3" not in host.members())
        wait_until_applied(host, d1, d2)
        done = d1.cli("dns forget", "Lab.internal.")
        assert done.returncode == 1 and "nothing was changed" in done.stderr, done
        assert "d3 had the zone configured and failed" in done.stdout and namers("lab.internal") == [["d3"]], done
        done = host.cli("dns forget", "Lab.internal.", "--yes", "--format", "json")
        assert done.returncode == 0 and '"zone": "lab.internal"' in done.stdout, done
        until("it is gone", lambda: namers("lab.internal") == [])
        wait_until_applied(host, d1, d2)
        events = host.cli("events").stdout
        assert "dns.zones lab.internal deleted" in events and "dns.zones_named lab.internal d3 deleted" in events
        done = announce(host, "web", 80, "--vhost", "www.lab.internal", "--vhost", "new.lab.internal")
        assert done.returncode == 1 and "new.lab.internal is outside vhosts_allow (corp.internal)" in \
            done.stderr, done
        assert d1.cli("dns forget", "lab.internal", "--yes").returncode == 3
        done = host.cli("dns forget", "lab.internal", "--yes")
        assert done.returncode == 3 and "zone lab.internal does not exist" in done.stderr, done
        # One that comes back with it in its file founds it.
        d3.start()
        until("it is founded", lambda: namers("lab.internal") == [["d3"]])
        until("it is served", lambda: serial(servers.dns[2], "lab.internal"))


def test_a_stop_delays_no_client():
    """The last queries are answered, or refused at once: then the client asks another server, while it would wait for
    an answer that does not come."""
    late, ends = [], threading.Event()

    def query_repeatedly(server):
        while not ends.wait(0.001):
            start = time.monotonic()
            lookup(server, "corp.internal", A)  # gives up after two seconds
            late.extend([start] if time.monotonic() - start > 1.9 else [])
    with Cluster() as cluster:
        servers = Servers(cluster, [section]).start()
        node = servers.nodes[0]
        clients = [threading.Thread(target=query_repeatedly, args=(servers.dns[0],)) for _ in range(6)]
        for client in clients:
            client.start()
        try:
            for _ in range(8):
                assert node.stop() == 0
                node.start()
                until("it is back", node.is_healthy)
        finally:
            ends.set()
            for client in clients:
                client.join()
    assert not late, f"{len(late)} queries got no answer"


def test_a_server_gets_its_state_from_a_peer():
    """No control node lives; the first of two was there before the other, and dies without a word."""
    with Cluster() as cluster:
        servers = Servers(cluster, [section, section])
        assert announce(servers.control, "web", 80).returncode == 0
        for node in servers.nodes:
            node.start()
            until("it serves", lambda n=node: n.is_healthy())
        until("both answer", lambda: servers.ttls() == [5, 5])
        before = until("one serial", servers.one_serial)
        servers.control.kill()
        for node in servers.nodes:
            node.kill()
            node.start()
            until("it answers as before", lambda: servers.ttls() == [5, 5])
            until("it has the same serial", lambda: servers.one_serial() == before)


def test_a_control_node_serves_its_log_after_a_restart_without_quorum():
    """Restarted without a quorum, it has nobody to ask what was committed."""
    with Cluster() as cluster:
        ports = free_ports(4)
        server = ("127.0.0.1", ports.pop())
        join = "join: [" + ", ".join(f'"127.0.0.1:{port}"' for port in ports) + "]\n"
        text = join + "control: {bootstrap: true}\n"
        first, second = (cluster.add(f"c{i + 1}", ports[i], "control", text).start() for i in range(2))
        third = cluster.add("c3", ports[2], "control, dns, host", text + section(server)).start()
        until("three voters", lambda: third.facts().get("control.voters") == "3")
        assert announce(third, "web", 80).returncode == 0
        until("it answers", lambda: ttl(server, "web.corp.internal") == 5)
        first.kill()
        second.kill()
        assert third.stop() == 0
        third.start()
        until("it answers again", lambda: ttl(server, "web.corp.internal") == 5)
        until("it misses the others", lambda: third.cli("status").returncode == 5)


def test_a_restarted_control_node_serves_its_last_commit():
    """A control node that died applies its log again at the start. Until then nothing is unknown to it."""
    with Cluster() as cluster:
        own, port = free_ports(2)
        server = ("127.0.0.1", port)
        node = cluster.add("c1", own, "control, dns", "control: {bootstrap: true}\n" + section(server)).start()
        until("it is ready", node.is_healthy)
        for name in ("a", "b", "c", "d", "e", "f"):
            for number in range(4):
                assert node.cli("dns add", "corp.internal", f"{name}{number}", 60, "A", "10.0.0.1").returncode == 0
            node.kill()
            node.start()
            assert until("it answers", lambda name=name: lookup(server, f"{name}3.corp.internal", A))[0] == NOERROR


def test_no_uncommitted_zone_is_served_without_a_quorum():
    """Nothing is answered that is not agreed, and nothing blocks."""
    with Cluster() as cluster:
        servers = Servers(cluster, [section])
        node, server = servers.nodes[0], servers.dns[0]
        join = f'join: ["127.0.0.1:{servers.control.port}"]\n'
        second = cluster.add("c2", servers.spare.pop(), "control", join)
        third = cluster.add("c3", servers.spare.pop(), "control", join)
        node.start()
        until("it is founded", lambda: serial(server, "corp.internal"))
        second.start()
        third.start()
        until("three voters", lambda: servers.control.facts().get("control.voters") == "3")
        servers.rewrite(0, section(server) + "    - name: old.internal\n")
        until("it is committed", lambda: servers.zone(0, "old.internal").startswith("matches the configuration"))
        servers.rewrite(0, section(server))
        until("nobody names it", lambda: node.json("dns zones")[1] ==
              {"zone": "old.internal", "index": node.json("dns zones")[1]["index"], "configured_by": []})
        second.kill()
        third.kill()
        until("no quorum", lambda: servers.control.cli("status").returncode == 5)
        servers.rewrite(0, section(server, "9s") + "    - name: lab.internal\n")
        until("the zone is known, not agreed",
              lambda: lookup(server, "web.lab.internal", A)[0] == SERVFAIL)
        assert servers.zone(0, "lab.internal") == "not committed yet: not served"
        done = node.cli("dns forget", "old.internal", "--yes", "--timeout", "500ms")
        assert done.returncode == 5 and "cannot confirm" in done.stderr, done
        assert lookup(server, "x.corp.internal", A)[0] == NXDOMAIN  # as it is committed
        second.start()
        until("both are committed", lambda: servers.zone(0).startswith("matches the configuration") and
              servers.zone(0, "lab.internal").startswith("matches the configuration"))
        until("the new one is answered", lambda: lookup(server, "web.lab.internal", A)[0] == NXDOMAIN)


def test_query_trace_explains_the_answer():
    """`dns query --trace`: what is answered, where it comes from, and why each instance is in it or not."""
    with Cluster() as cluster, socket.create_server(("127.0.0.1", 0)) as service:
        servers = Servers(cluster, [section, lambda at: section(at) + "    - name: lab.internal\n"]).start()
        port = service.getsockname()[1]
        cluster.add("h1", servers.spare.pop(), "host",
                    f'join: ["127.0.0.1:{servers.control.port}"]\nservices:\n'
                    f"- {{name: db, port: {port}, check: {{tcp: true, interval: 100ms}}}}\n"
                    "- {name: db, port: 1, check: {tcp: true, interval: 100ms}}\n").start()
        assert announce(servers.control, "db", 80, "--vhost", "shop.corp.internal", "--check", "none").returncode == 0
        assert announce(servers.control, "db", 2).returncode == 0

        def query(*words):
            return servers.control.cli("dns query", *words)
        message_count = until("all are known", lambda: query("_db._tcp.corp.internal", "srv", "--trace").stdout.count("yes") == 2
                              and query("_db._tcp.corp.internal", "srv", "--trace").stdout)
        assert f"_db._tcp.corp.internal. 5 IN SRV 10 100 {port} h1.host.corp.internal.\n" in message_count, message_count
        assert "source: service db in zone corp.internal\n" in message_count, message_count
        assert re.search(r"\nh1 +127.0.0.1:1 +no +waiting for its health check to pass", message_count), message_count
        assert re.search(r"127.0.0.1:2 +no +its port refuses connections", message_count), message_count
        done = query("DB.corp.internal", "--format", "json", "--trace")
        message_count = json.loads(done.stdout)
        assert message_count["code"] == "NOERROR" and message_count["records"] == ["db.corp.internal. 5 IN A 127.0.0.1"], message_count
        assert message_count["service"] == "db" and {one["host"] for one in message_count["instances"]} == {"c1", "h1"}, message_count
        assert "source: virtual host of service db" in query("shop.corp.internal", "A", "--trace").stdout
        # Without nginx a virtual host leads to those that claim it, and those that claim none.
        assert announce(servers.control, "db", 81, "--vhost", "b.corp.internal", "--address", "10.1.0.5").returncode == 0
        until("the other one leads there", lambda: "A 10.1.0.5\n" in query("b.corp.internal").stdout)
        message_count = query("shop.corp.internal", "A", "--trace").stdout
        assert re.search(r"10.1.0.5:81 +no +announced for other virtual hosts", message_count), message_count
        assert "A 10.1.0.5" not in message_count and "A 10.1.0.5\n" in query("db.corp.internal").stdout, message_count
        assert query("x.corp.internal").stdout == "no records: NXDOMAIN\n"
        assert "not in any zone" in query("example.com", "TXT", "--trace").stdout
        for node in servers.control, *servers.nodes:
            until("one who serves the zone tells", lambda n=node: "source: zone lab.internal itself\n" in
                  n.cli("dns query", "lab.internal", "SOA", "--trace").stdout)
        until("the doctor names a zone that d1 lacks", lambda: "note: dns-zones: zone lab.internal: served by d2, "
              "but not by d1" in servers.control.cli("doctor").stdout)
        message_count = query("_db._tcp.corp.internal", "A", "--trace").stdout
        assert "other record types" in message_count and "max_answers" not in message_count, message_count
        soa = query("corp.internal", "SOA").stdout
        assert re.fullmatch(r"corp\.internal\. 3600 IN SOA \S+\. hostmaster\.corp\.internal\. \d+( \d+){4}\n", soa), soa
        done = query("db.corp.internal", "nonsense")
        assert done.returncode != 0 and "invalid record type" in done.stderr, done
        servers.nodes[1].kill()
        until("nobody answers for its zone any more", lambda: "no DNS server serves zone lab.internal" in
              servers.control.cli("doctor").stdout)
