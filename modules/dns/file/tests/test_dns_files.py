"""Zone files: a zone is imported from another server, and gives the same answers as NSD with the same file."""

import pathlib
import shutil
import signal
import subprocess
import tempfile

import cluster as system
from cluster import Cluster, free_ports, until
from dnsquery import A, NOERROR, NXDOMAIN, ask, serial
from rights import needs, skip
from test_dns_records import RECORDS, ZONE, Nsd, dig, simplified, start
from test_forward import PATH

# As people write them: relative and missing names, parentheses, comments, files in files.
FILE = """
$TTL 1h
@       IN SOA ns1 host.example. (
                2024010101 ; serial
                1h 15m 1w 1h )
        IN NS ns1
        NS ns1.corp.internal.
@       MX 10 mail
        TXT "v=spf1 mx -all" "a;b"
ns1     A 127.0.0.1
mail    300 IN A 10.0.0.25
        IN 300 AAAA fd00::25
mail.corp.internal A 10.0.0.99 ; mail.corp.internal.corp.internal.
www     CNAME mail
*.wild  A 10.0.0.2
key     TXT ( "one"
              "two" )
lab     NS ns.lab
ns.lab  A 10.0.0.53
odd     TYPE65280 \\# 4 0a0b0c0d
$INCLUDE more/hosts.zone hosts.corp.internal.
last    A 10.0.0.9
"""
# Types whose names not every server knows.
RARE = """
rare    DHCID AAIBY2/AuCccgoJbsaxcQc9TUapptP69lOjxfNuVAA2kjEA=
rare    OPENPGPKEY AAECAw==
rare    APL 1:10.0.0.0/8
rare    CSYNC 66 3 A NS AAAA
rare    EUI48 00-00-5e-00-53-2a
rare    HIP 2 200100107B1A74DF365639CC39F1D578 AAEC
"""
INCLUDED = """
a       A 10.1.0.1
b       A 10.1.0.2
        SRV 0 5 389 a
$ORIGIN deep.hosts.corp.internal.
c       CNAME a.hosts.corp.internal.
"""
QUERIES = """@ MX|@ TXT|ns1 A|mail A|mail AAAA|mail.corp.internal A|www A|x.wild A|key TXT|x.lab A|odd TYPE65280
a.hosts A|b.hosts A|b.hosts SRV|c.deep.hosts A|c.deep.hosts CNAME|last A|nobody A|hosts A"""


def write_files(directory):
    (directory / "more").mkdir()
    (directory / "more" / "hosts.zone").write_text(INCLUDED)
    (directory / "corp.zone").write_text(FILE)
    return directory / "corp.zone"


def test_import_answers_as_nsd():
    needs("nsd")
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-nsd-") as folder:
        directory = pathlib.Path(folder)
        (node,), (server,) = start(cluster)
        done = node.ask("dns import", write_files(directory), ZONE)
        assert done.returncode == 0 and "serial 2024010101. The cluster continues" in done.stdout, done
        until("the serial has risen", lambda: 2024010102 <= (serial(server, ZONE) or 0) < 2024010200)
        port = free_ports(1)[0]
        nsd = Nsd(directory, port, FILE)
        try:
            for query in QUERIES.replace("\n", "|").split("|"):
                name, kind = query.split()
                ours, theirs = (simplified(dig(at, name, kind)) for at in (server[1], port))
                # The SOA record is each server's own.
                ours, theirs = ([[line for line in part if " in soa " not in line] if isinstance(part, list) else part
                                 for part in reply] for reply in (ours, theirs))
                assert ours == theirs, (query, ours, theirs)
        finally:
            nsd.stop()


def test_import_by_transfer():
    """From a server that allows it; one that does not is understood."""
    needs("nsd")
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-nsd-") as folder:
        directory = pathlib.Path(folder)
        (node,), (server,) = start(cluster)
        write_files(directory)
        port = free_ports(1)[0]
        for options in ("", "provide-xfr: 127.0.0.1 NOKEY"):
            nsd = Nsd(directory, port, FILE, options)
            try:
                done = node.ask("dns import", f"127.0.0.1:{port}", ZONE)
            finally:
                nsd.stop()
            assert options or (done.returncode == 2 and "refuses the transfer" in done.stderr), done
        assert done.returncode == 0 and "serial 2024010101" in done.stdout and "14 names written" in done.stdout, done
        done = node.ask("dns import", write_files(pathlib.Path(tempfile.mkdtemp(dir=folder))), ZONE)
        assert "14 unchanged" in done.stdout, done
        done = node.ask("dns import", f"127.0.0.1:{port}", ZONE)
        assert done.returncode == 2 and "refused" in done.stderr, done

        assert node.ask("dns key add", "ns2").returncode == 0
        key = until("the key is read", lambda: node.ask("dns key export", "ns2", "--server-type", "nsd").stdout)
        nsd = Nsd(directory, port, FILE, "provide-xfr: 127.0.0.1 ns2\n" + key)
        try:
            done = node.ask("dns import", f"127.0.0.1:{port}", ZONE)
            assert done.returncode == 2 and "refuses the transfer" in done.stderr, done
            done = node.ask("dns import", f"127.0.0.1:{port}", ZONE, "--tsig", "ns2")
            assert done.returncode == 0 and "14 unchanged" in done.stdout, done
            assert node.ask("dns key add", "ns3").returncode == 0
            done = node.ask("dns import", f"127.0.0.1:{port}", ZONE, "--tsig", "ns3")
            assert done.returncode == 2, done
        finally:
            nsd.stop()


def test_import_changes():
    """Again, with others there, in place of them, and what is refused."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        (node,), (server,) = start(cluster)
        path = write_files(pathlib.Path(folder))

        def imports(*options, code=0):
            done = node.ask("dns import", path, ZONE, "--format", "json", *options)
            assert done.returncode == code, done
            return system.json.loads(done.stdout) if code == 0 else done.stderr

        assert node.ask("dns add", ZONE, "mail", 60, "A", "10.0.0.26").returncode == 0
        assert node.ask("dns add", ZONE, "old", 60, "A", "10.0.0.1").returncode == 0
        tried = imports("--dry-run")
        assert tried["written"] == 14 and not ask(server, f"last.{ZONE}", A)[1], tried
        assert imports()["written"] == 14
        assert imports()["unchanged"] == 14
        until("both are answered", lambda: len(ask(server, f"mail.{ZONE}", A)[1]) == 2)

        assert node.ask("announce", "web", 80, "--vhost", f"last.{ZONE}", "--timeout", "10s").returncode == 0
        result = imports("--replace")
        assert (result["written"], result["removed"], result["unchanged"]) == (1, 1, 13), result
        until("one name is gone", lambda: ask(server, f"old.{ZONE}", A)[0] == NXDOMAIN)
        until("another has the file's address alone", lambda: len(ask(server, f"mail.{ZONE}", A)[1]) == 1)

        path.write_text("$TTL 1h\nweb A 10.0.0.1\nweb MX 10 mail\n")
        (hidden,) = imports()["not_served"]
        assert hidden.startswith(f"web.{ZONE} is a service of the cluster"), hidden
        until("the rest is answered", lambda: ask(server, f"web.{ZONE}", 15)[0] == NOERROR)

        path.write_text("$TTL 1h\nnew A 10.0.0.1\nwww A 10.0.0.1\n")
        assert "www has existing records that conflict" in imports(code=1)
        path.write_text("$TTL 1h\nnew A 10.0.0.1\nbad A 10.0.0\n")
        assert f"{path}:3:1: this is not valid A record data" in imports(code=2)
        path.write_bytes(b"\0\0\0\2 ) (\n")  # as BIND's secondaries keep a zone
        assert "named-compilezone -f raw" in imports(code=2)
        path.write_text("$TTL 1h\n" + "".join(f"h{i} A 10.0.0.1\n" for i in range(10001)))
        assert "10000" in imports("--replace", code=1)
        assert ask(server, f"new.{ZONE}", A)[0] == NXDOMAIN and ask(server, f"h1.{ZONE}", A)[0] == NXDOMAIN

        path.write_text("$TTL 1h\n" + "".join(f"h{i} A 10.0.0.1\n" for i in range(10000)))
        result = imports("--replace")
        assert result["written"] == 10000

        def replace(prefix):
            """Returns the result, and how many names each commit adds and removes: a failure may come after any."""
            path.write_text("$TTL 1h\n" + "".join(f"{prefix}{i} A 10.0.0.1\n" for i in range(300)))
            done = imports("--replace")
            events = node.ask("events", "--from", result["index"] + 1, "--format", "json").stdout.splitlines()
            return done, [(line.count("present=yes"), line.count("present=no")) for line in events if "dns.zone_records" in line]

        result, commits = replace("a")  # in a full zone each name takes the place of another
        assert (result["written"], result["removed"]) == (300, 10000) and commits[0] == (128, 128), (result, commits)
        result, commits = replace("b")
        assert commits == [(256, 0), (44, 212), (0, 88)], commits
        for text in "", "; Transfer failed.\n", "www.other.example. 60 A 10.0.0.1\n":
            path.write_text(text)  # a download that failed, another zone: that would remove all records
            assert "contains no records for zone" in imports("--replace", code=2)


def test_export_is_loaded():
    """What the cluster has and what was added, as other servers read it."""
    checkers = [[tool, *options, ZONE] for tool, *options in (["named-checkzone"], ["nsd-checkzone"], ["kzonecheck", "-o"])
                if shutil.which(tool, path=PATH)]
    if not checkers:
        skip("there is none")
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        (node,), _ = start(cluster)
        path = pathlib.Path(folder) / "exported"
        path.write_text("$TTL 300\n" + "".join(f"{name} {data}\n" for name, _, data in
                                               (line.split(maxsplit=2) for line in RECORDS.strip().splitlines())) + RARE)
        assert node.ask("dns import", path, ZONE).returncode == 0
        assert node.ask("announce", "web", 80, "--timeout", "10s").returncode == 0
        until("all of it is exported", lambda: f"\nweb.{ZONE}. 5 IN A 127.0.0.1\n" in node.ask("dns export", ZONE).stdout)
        text = node.ask("dns export", ZONE).stdout
        assert text.startswith(f"{ZONE}. 3600 IN SOA ns1.{ZONE}. ") and f"\n_web._tcp.{ZONE}. 5 IN SRV" in text, text
        path.write_text(text)
        for checker in checkers:
            done = subprocess.run([*checker, path], env={"PATH": PATH}, capture_output=True, text=True, check=False)
            assert done.returncode == 0, done
        assert len(node.json("dns export", ZONE)) == len(text.splitlines())

        # A zone of several pages, and the same file read again.
        path.write_text("$TTL 300\n" + "".join(f"h{i} TXT {'x' * 200}\n" for i in range(3000)))
        assert node.ask("dns import", path, ZONE, "--replace").returncode == 0
        path.write_text(node.ask("dns export", ZONE).stdout)
        again = node.ask("dns import", path, ZONE, "--dry-run")
        assert again.returncode == 0 and "3000 unchanged" in again.stdout, again
        assert node.ask("dns export", "other.internal").returncode == 3


def test_import_reports_unreachable_records():
    """Also before it is committed: at and below a delegation, in another zone of the cluster, below a DNAME."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        port, dns = free_ports(2)
        node = cluster.add("n1", port, "control, dns", "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{dns}'], zones: [{{name: {ZONE}}}, {{name: dev.{ZONE}}}]}}\n").start()
        until("it is ready", node.is_healthy)
        path = pathlib.Path(folder) / "zone"
        path.write_text("""$TTL 1h
lab NS ns.lab
lab NS ns.branch
lab MX 10 mail
lab DS 1 8 1 0102030405060708090A0B0C0D0E0F1011121314
ns.lab A 10.0.0.1
x.lab A 10.0.0.2
y.x.lab TXT any
branch NS ns.lab
ns.branch A 10.0.0.3
www.dev A 10.0.0.4
*.wild NS ns.lab
old DNAME lab
a.old A 10.0.0.5
mail A 10.0.0.6
""")
        expected = [f"lab.{ZONE} MX", f"x.lab.{ZONE} A", f"y.x.lab.{ZONE} TXT", f"*.wild.{ZONE} NS",
                    f"www.dev.{ZONE} belongs to zone dev.{ZONE}"]
        for options in ("--dry-run",), ():
            told = node.json("dns import", path, ZONE, *options)["not_served"]
            assert sorted(line.split(":")[0].split(",")[0] for line in told) == sorted(expected), told
        text = node.ask("dns list", ZONE).stdout
        assert all(text.count(f"Not served: {line}") == 1 for line in expected) and text.count("Not served") == 5, text
        assert "a.old" not in text, text
        for words, why in ((("lab", 60, "MX", "10 a"), f"lab.{ZONE} has NS records"),
                           (("www.dev", 60, "MX", "10 a"), f"belongs to zone dev.{ZONE}"),
                           (("mail2", 60, "MX", "10 a"), ""),
                           (("mail2", 60, "NS", "ns.lab"), "has MX records, which the new record would hide")):
            done = node.ask("dns add", ZONE, *words)
            assert (done.returncode == 0) == (not why) and why in done.stderr, (words, done)
        path.write_text("$TTL 1h\na MX 10 192.0.2.25\nb MX 10 192.0.2.25.\nc CNAME 4.lab\n")
        told = node.ask("dns import", path, ZONE, "--dry-run").stdout
        assert "1 records, such as MX or CNAME, have an IP address" in told, told
        path.write_text("$TTL 1h\nmail SSHFP 1 1 00\n")
        assert f"mail.{ZONE}: the SSHFP data is malformed" in node.ask("dns import", path, ZONE).stderr
        path.write_text("$TTL 1h\n@ DNAME other.example.\n")
        told = node.ask("dns import", path, f"dev.{ZONE}").stdout
        assert "becomes an alias" in told and "Not served" not in told + node.ask("dns list", f"dev.{ZONE}").stdout, told
        assert "at the zone apex" in node.ask("dns add", ZONE, "@", 60, "DNAME", "other.example.").stderr


def test_warning_for_records_that_leave_the_zone():
    """dnsmasq cannot resolve them, so the commands name a resolver that can."""
    with Cluster() as cluster:
        (node,), _ = start(cluster)

        def warns(command, *words):
            done = node.ask(command, *words)
            assert done.returncode == 0, done
            return "dnsmasq" in done.stdout and "unbound" in done.stdout
        assert warns("dns add", ZONE, "db", 60, "CNAME", "db7.provider.example.")
        assert warns("dns add", ZONE, "old", 60, "DNAME", "provider.example.")
        assert warns("dns set", ZONE, "lab", 60, "NS", "ns1.example.", "ns2.example.")
        assert not warns("dns add", ZONE, "www", 60, "CNAME", "ns1")
        assert not warns("dns add", ZONE, "@", 60, "MX", "10 mail.example.")
        assert not warns("dns remove", ZONE, "db", "CNAME", "db7.provider.example.")
        path = cluster.dir / "imported"
        path.write_text("$TTL 1h\n@ NS ns.example.\nshop CNAME ns1\n")
        assert not warns("dns import", path, ZONE, "--dry-run")
        path.write_text("$TTL 1h\nshop CNAME shop.example.\n")
        assert warns("dns import", path, ZONE)


def test_file_is_a_source():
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
            reply = ask(server, f"{name}.{ZONE}", A)
            return reply and [".".join(map(str, record[2])) for record in reply[1]]

        until("the other one tells what to do", lambda: f"`hivemind dns commit {ZONE}`" in
              nodes[1].facts().get(f"dns.file.{ZONE}", ""))
        for server in servers:
            until("the file is answered", lambda s=server: addresses(s, "last") == ["10.0.0.9"])
            assert addresses(server, "a.hosts") == ["10.1.0.1"] and not addresses(server, "other")
            assert dig(server[1], "x.lab", "A")[2][1], "no referral"
        assert nodes[0].ask("dns add", ZONE, "last", 60, "A", "10.0.0.10").returncode == 0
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
        done = nodes[1].ask("dns add", ZONE, "mail", 60, "A", "10.0.0.1")
        assert done.returncode == 1 and "in the zone's configuration" in done.stderr, done

        assert nodes[1].ask("dns commit", ZONE).returncode == 0
        for server in servers:
            until("the other file is answered", lambda s=server: addresses(s, "other") == ["10.0.0.1"])
            assert not addresses(server, "new")


def test_files_of_other_servers():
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
        until("records are taken", lambda: node.ask("dns add", "_msdcs.corp.example", "_x", 60, "A", "10.0.0.1").returncode == 0)
        until("both are answered", lambda: all((ask(server, name, kind) or (0, []))[1] for name, kind in (
            ("_x._msdcs.corp.example", A), ("1.0/25.2.0.192.in-addr.arpa", 12))))
        code, records = ask(server, "ns.dep7.alias.example", A)
        assert code == NOERROR and [kind for kind, *_ in records][:2] == [39, 5], records
        until("the last is delegated", lambda: dig(dns, "www.dep2000", "A")[2][1])
        missing = [i for i in range(1, 2001, 37) if not dig(dns, f"www.dep{i}", "A")[2][1]]
        assert not missing, missing
        assert node.ask("dns add", ZONE, "one-more", 60, "NS", "ns.dep1").returncode == 0
        until("one more is delegated", lambda: dig(dns, "www.one-more", "A")[2][1])

        system.os.mkfifo(pipe := pathlib.Path(folder) / "pipe")
        for include, why in (cluster.key, f"{path}:4:1: $INCLUDE: {path} is readable by users who cannot read {cluster.key}"), (pipe, f"{pipe}: not a regular file"):
            path.write_text(f"{text}$INCLUDE {include}\n")
            node.signal(signal.SIGHUP)
            until("it is told", lambda w=why: node.logged(w.split(": ", 1)[1]))
            until("the rest is served", node.is_healthy)
        assert cluster.key.read_text().strip()[:16] not in node.log.read_text()


def test_many_zones():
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
        until("there is a dataset", lambda: node.ask("store create", "blog").returncode == 0)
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
            status, records = (ask(("127.0.0.1", dns), f"www.z{i}.example", A) or (0, []))[:2]
            assert status != NXDOMAIN, i
            return records

        node = cluster.add("n1", control, "control, dns", write(1)).start()
        until("the first one is answered", lambda: is_answered(0))
        node.file.write_text(node.file.read_text().replace(write(1), write(40)))
        node.signal(signal.SIGHUP)
        until("the others are answered", lambda: all([is_answered(i) for i in range(40)]))


def test_one_broken_file():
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
        until("the good one is answered", lambda: (ask(("127.0.0.1", dns), "a.good.internal", A) or (0, []))[1])
        assert "not loaded" in node.facts()["dns.file.broken.internal"]
        done = node.ask("announce", "a", 80)  # a name of the file
        assert "a.good.internal has static A records" in done.stderr, done
        assert node.logged('reason="a.good.internal is a service of the cluster'), "and not: added records are no source"


if __name__ == "__main__":
    system.main()
