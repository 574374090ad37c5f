"""Zone files as a source of records."""

import json
import pathlib
import signal
import tempfile

import cluster as system
from cluster import Cluster, free_ports, until
from dns_comparison import dig
from dns_zone import ZONE
from dnsquery import A, NOERROR, NXDOMAIN, lookup, serial
from sample_zone_files import FILE, write_files


def test_a_zone_file_is_served_by_all_nodes_and_reloaded_atomically():
    """The content of a file on one node is answered by all; a reload replaces it as a whole; a broken file changes
    nothing; another node with other content does not either."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        path = write_files(pathlib.Path(folder))
        (folder_b := pathlib.Path(folder) / "b").mkdir()
        (folder_b / "corp.zone").write_text("$TTL 1h\nother A 10.0.0.1\n")
        ports = free_ports(4)
        nodes = []
        for i, (roles, file, text) in enumerate([
                ("control, host, dns", path, "control: {bootstrap: true}\n"),
                ("dns", folder_b / "corp.zone", f"join: ['127.0.0.1:{ports[0]}']\n")]):
            nodes.append(cluster.add(f"n{i + 1}", ports[i], roles, text +
                                     f"dns: {{listen: ['127.0.0.1:{ports[2 + i]}'], threads: 1, zones: [{{name: {ZONE}, "
                                     f"nameservers: {{ns1: 127.0.0.1}}, sources: [cluster, records, {{file: {file}}}]}}]}}\n"))
            nodes[-1].start()
            until("it is ready", nodes[-1].is_healthy)
        servers = [("127.0.0.1", port) for port in ports[2:]]

        def addresses(server, name):
            reply = lookup(server, f"{name}.{ZONE}", A)
            return reply and [".".join(map(str, record[2])) for record in reply[1]]

        until("the other one tells what to do", lambda: f"`hivemind dns commit {ZONE}`" in
              nodes[1].facts().get(f"dns.file.{ZONE}", ""))
        notes = json.loads(nodes[1].cli("doctor", "-c", nodes[1].file, "--format", "json").stdout)["notes"]
        assert any(note["what"].startswith(f"dns.file.{ZONE}: ") for note in notes), notes
        assert nodes[1].facts()["codes.uncommitted_file"] == f"dns.file.{ZONE}"
        assert "codes." not in nodes[1].cli("status", "--all").stdout
        for server in servers:
            until("the file is answered", lambda s=server: addresses(s, "last") == ["10.0.0.9"])
            assert addresses(server, "a.hosts") == ["10.1.0.1"] and not addresses(server, "other")
            assert dig(server[1], "x.lab", "A")[2][1], "no referral"
        assert nodes[0].cli("dns add", ZONE, "last", 60, "A", "10.0.0.10").returncode == 0
        until("what was added comes first", lambda: addresses(servers[1], "last") == ["10.0.0.10"])

        changed = FILE.replace("10.0.0.2\n", "10.0.0.3\n").replace("key     TXT", "new A 10.0.0.4\nkey     TXT")
        path.write_text(changed)
        nodes[0].signal(signal.SIGHUP)
        for server in servers:
            until("the new content is answered", lambda s=server: addresses(s, "new") == ["10.0.0.4"])
            assert addresses(server, "x.wild") == ["10.0.0.3"]
        for text in "", "$ORIGIN other.example.\na 1h A 10.0.0.1\n":  # a failed download, and the wrong file
            path.write_text(text)
            done = system.hivemind("check-config", nodes[0].file)
            assert done.returncode != 0 and f"contains no records for zone {ZONE}" in done.stderr + done.stdout, done
        path.write_text("@ 1h SOA . . 1 1 1 1 1\n")
        assert system.hivemind("check-config", nodes[0].file).returncode == 0, "the way out"
        path.write_text(changed + "bad A 10.0.0\n")
        done = system.hivemind("check-config", nodes[0].file)
        assert done.returncode != 0 and f"{path}:" in done.stderr + done.stdout and "10.0.0" in done.stderr + done.stdout, done
        nodes[0].signal(signal.SIGHUP)
        until("it is told", lambda: nodes[0].logged("is not valid A record data"))
        assert addresses(servers[0], "new") == ["10.0.0.4"]
        assert nodes[0].stop() == 0  # with a broken file it starts: what is committed stays
        nodes[0].start()
        until("the content before is answered", lambda: addresses(servers[0], "new") == ["10.0.0.4"])
        assert "not loaded" in nodes[0].facts()[f"dns.file.{ZONE}"]

        path.write_text(FILE)
        nodes[0].file.write_text(nodes[0].text.replace("[cluster, records, {file", "[cluster, {file").replace("}]}]}", "}, records]}]}"))
        nodes[0].signal(signal.SIGHUP)
        until("the file comes first", lambda: addresses(servers[1], "last") == ["10.0.0.9"])
        done = nodes[1].cli("dns add", ZONE, "mail", 60, "A", "10.0.0.1")
        assert done.returncode == 1 and "in the zone's configuration" in done.stderr, done

        assert nodes[1].cli("dns commit", ZONE).returncode == 0
        for server in servers:
            until("the other file is answered", lambda s=server: addresses(s, "other") == ["10.0.0.1"])
            assert not addresses(server, "new")


def test_zone_files_of_other_servers_are_loaded_safely():
    """Zones with names that no host has, $GENERATE, and more delegations than a department has. Who may edit a zone file
    alone learns nothing of other files by $INCLUDE, and cannot stop the node."""
    control, dns = free_ports(2)
    server = ("127.0.0.1", dns)
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        path = pathlib.Path(folder) / "zone"
        text = "$TTL 1h\n$GENERATE 1-2000 dep$ NS ns.dep$\n$GENERATE 1-2000 ns.dep$ A 10.9.1.1\n"
        path.write_text(text)
        (pathlib.Path(folder) / "reverse").write_text("$TTL 1h\n1 PTR a.example.\n")
        (pathlib.Path(folder) / "alias").write_text(f"$TTL 1h\n@ DNAME {ZONE}.\n@ MX 10 mail\nwww A 10.0.0.1\n")
        node = cluster.add("n1", control, "control, dns", "control: {bootstrap: true}\ndns:\n"
                           f"  listen: ['127.0.0.1:{dns}']\n  zones:\n"
                           f"    - {{name: {ZONE}, sources: [records, {{file: {path}}}]}}\n"
                           f"    - {{name: alias.example, sources: [{{file: {folder}/alias}}]}}\n"
                           f"    - {{name: 0/25.2.0.192.in-addr.arpa, sources: [{{file: {folder}/reverse}}]}}\n"
                           "    - {name: _msdcs.corp.example.}\n").start()
        until("records are taken", lambda: node.cli("dns add", "_msdcs.corp.example", "_x", 60, "A", "10.0.0.1").returncode == 0)
        until("both are answered", lambda: all((lookup(server, name, kind) or (0, []))[1] for name, kind in (
            ("_x._msdcs.corp.example", A), ("1.0/25.2.0.192.in-addr.arpa", 12))))
        code, records = lookup(server, "ns.dep7.alias.example", A)
        assert code == NOERROR and [kind for kind, *_ in records][:2] == [39, 5], records
        until("the last is delegated", lambda: dig(dns, "www.dep2000", "A")[2][1])
        missing = [i for i in range(1, 2001, 37) if not dig(dns, f"www.dep{i}", "A")[2][1]]
        assert not missing, missing
        assert node.cli("dns add", ZONE, "one-more", 60, "NS", "ns.dep1").returncode == 0
        until("one more is delegated", lambda: dig(dns, "www.one-more", "A")[2][1])

        system.os.mkfifo(pipe := pathlib.Path(folder) / "pipe")
        for include, why in (cluster.key, f"{path}:4:1: $INCLUDE: {path} is readable by users who cannot read {cluster.key}"), (pipe, f"{pipe}: not a regular file"):
            path.write_text(f"{text}$INCLUDE {include}\n")
            node.signal(signal.SIGHUP)
            until("it is told", lambda w=why: node.logged(w.split(": ", 1)[1]))
            until("the rest is served", node.is_healthy)
        assert cluster.key.read_text().strip()[:16] not in node.log.read_text()


def test_status_handles_many_zones_with_problems():
    """More than a status has lines for, and each with a problem."""
    control, dns = free_ports(2)
    with Cluster() as cluster:
        def write(count, sources):
            return ("control: {bootstrap: true}\n" f"dns:\n  listen: ['127.0.0.1:{dns}']\n  zones:\n" +
                    "".join(f"    - {{name: z{i}.example{sources}}}\n" for i in range(count)))
        refused = cluster.add("refused", control, "control, dns", write(65, ""))
        done = system.hivemind("check-config", refused.file)
        assert done.returncode and "more than 64 zones publish cluster names" in done.stderr, done
        node = cluster.add("n1", control, "control, dns, store", write(400, ", sources: [{file: /nowhere}]")).start()
        until("the last one is served", lambda: serial(("127.0.0.1", dns), "z399.example"))
        facts = node.facts()
        assert facts["more"].endswith("more details omitted") and len(facts) == 255, facts
        until("there is a dataset", lambda: node.cli("store create", "blog").returncode == 0)
        until("what is only here is told all the same", lambda: "dataset blog" in node.facts().get("unreplicated", ""))
        assert len(node.json("dns zones")) == 400
        # One that is no control node hears that a write is committed before it has the records.
        ports = free_ports(2)
        text = write(400, ", sources: [records]").replace("control: {bootstrap: true}", f"join: [127.0.0.1:{control}]")
        other = cluster.add("n2", ports[0], "dns", text.replace(f":{dns}'", f":{ports[1]}'")).start()
        until("it is ready", other.is_healthy)
        other.file.write_text(other.file.read_text().replace("[records]", "[records], ttl: {service: 9s}"))
        before = other.log.read_text().count('"zone committed"')
        other.signal(signal.SIGHUP)
        until("all are committed again", lambda: other.log.read_text().count('"zone committed"') >= before + 400)
        assert "9s" not in "".join(line for line in other.log.read_text().splitlines() if "zone configuration differs" in line)


def test_reload_adds_zones():
    """Their files are committed with them, and nobody is told meanwhile that their names are not there."""
    control, dns = free_ports(2)
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        path = pathlib.Path(folder) / "zone"
        path.write_text("$TTL 1h\nwww A 10.0.0.1\n")

        def write(count):
            return ("control: {bootstrap: true}\n" f"dns: {{listen: ['127.0.0.1:{dns}'], zones: [" +
                    ", ".join(f"{{name: z{i}.example, sources: [{{file: {path}}}], transfer: {{to: [127.0.0.1]}}}}"
                              for i in range(count)) + "]}\n")

        def is_answered(i):
            status, records = (lookup(("127.0.0.1", dns), f"www.z{i}.example", A) or (0, []))[:2]
            assert status != NXDOMAIN, i
            return records

        node = cluster.add("n1", control, "control, dns", write(1)).start()
        until("the first one is answered", lambda: is_answered(0))
        node.file.write_text(node.file.read_text().replace(write(1), write(40)))
        node.signal(signal.SIGHUP)
        until("the others are answered", lambda: all([is_answered(i) for i in range(40)]))


def test_a_broken_file_does_not_block_other_zones():
    """A node starts with it, and the files of other zones are committed."""
    control, dns = free_ports(2)
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        zones = []
        for name, text in ("good", "$TTL 1h\na A 10.0.0.1\na MX 10 a\n"), ("broken", "$TTL 1h\na A 10.0.0\n"):
            path = pathlib.Path(folder) / name
            path.write_text(text)
            zones.append(f"{{name: {name}.internal, sources: [cluster, {{file: {path}}}]}}")
        node = cluster.add("n1", control, "control, host, dns", "control: {bootstrap: true}\ndns: {listen: "
                           f"['127.0.0.1:{dns}'], threads: 1, zones: [{', '.join(zones)}]}}\n").start()
        until("the good one is answered", lambda: (lookup(("127.0.0.1", dns), "a.good.internal", A) or (0, []))[1])
        assert "not loaded" in node.facts()["dns.file.broken.internal"]
        done = node.cli("announce", "a", 80)  # a name of the file
        assert "a.good.internal has static A records" in done.stderr, done
        assert node.logged('reason="a.good.internal is a service of the cluster'), "and not: added records are no source"
