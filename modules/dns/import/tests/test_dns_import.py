"""A zone that is imported from a file or another server gives the same answers as NSD, and can be exported."""

import pathlib
import shutil
import subprocess
import tempfile

import pytest

import cluster as system
from cluster import Cluster, free_ports, until
from dns_comparison import Nsd, dig, simplified
from dns_zone import RECORDS, ZONE, start
from dnsquery import A, NOERROR, NXDOMAIN, lookup, serial
from propagation import wait_until_applied
from requirements import PATH
from sample_zone_files import FILE, QUERIES, RARE, write_files


@pytest.mark.needs("nsd")
def test_import_answers_as_nsd():
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-nsd-") as folder:
        directory = pathlib.Path(folder)
        (node,), (server,) = start(cluster)
        done = node.cli("dns import", write_files(directory), ZONE)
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


@pytest.mark.needs("nsd")
def test_a_zone_is_imported_by_transfer():
    """From a server that allows it; one that does not is understood."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-nsd-") as folder:
        directory = pathlib.Path(folder)
        (node,), (server,) = start(cluster)
        write_files(directory)
        port = free_ports(1)[0]
        for options in ("", "provide-xfr: 127.0.0.1 NOKEY"):
            nsd = Nsd(directory, port, FILE, options)
            try:
                done = node.cli("dns import", f"127.0.0.1:{port}", ZONE)
            finally:
                nsd.stop()
            assert options or (done.returncode == 2 and "refuses the transfer" in done.stderr), done
        assert done.returncode == 0 and "serial 2024010101" in done.stdout and "14 names written" in done.stdout, done
        done = node.cli("dns import", write_files(pathlib.Path(tempfile.mkdtemp(dir=folder))), ZONE)
        assert "14 unchanged" in done.stdout, done
        done = node.cli("dns import", f"127.0.0.1:{port}", ZONE)
        assert done.returncode == 2 and "refused" in done.stderr, done

        assert node.cli("dns key add", "ns2").returncode == 0
        key = until("the key is read", lambda: node.cli("dns key export", "ns2", "--server-type", "nsd").stdout)
        nsd = Nsd(directory, port, FILE, "provide-xfr: 127.0.0.1 ns2\n" + key)
        try:
            done = node.cli("dns import", f"127.0.0.1:{port}", ZONE)
            assert done.returncode == 2 and "refuses the transfer" in done.stderr, done
            done = node.cli("dns import", f"127.0.0.1:{port}", ZONE, "--tsig", "ns2")
            assert done.returncode == 0 and "14 unchanged" in done.stdout, done
            assert node.cli("dns key add", "ns3").returncode == 0
            done = node.cli("dns import", f"127.0.0.1:{port}", ZONE, "--tsig", "ns3")
            assert done.returncode == 2, done
        finally:
            nsd.stop()


def test_repeated_imports_merge_or_replace_records():
    """Again, with others there, in place of them, and what is refused."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        (node,), (server,) = start(cluster)
        path = write_files(pathlib.Path(folder))

        def imports(*options, code=0):
            done = node.cli("dns import", path, ZONE, "--format", "json", *options)
            assert done.returncode == code, done
            return system.json.loads(done.stdout) if code == 0 else done.stderr

        assert node.cli("dns add", ZONE, "mail", 60, "A", "10.0.0.26").returncode == 0
        assert node.cli("dns add", ZONE, "old", 60, "A", "10.0.0.1").returncode == 0
        tried = imports("--dry-run")
        assert tried["written"] == 14 and not lookup(server, f"last.{ZONE}", A)[1], tried
        assert imports()["written"] == 14
        assert imports()["unchanged"] == 14
        until("both are answered", lambda: len(lookup(server, f"mail.{ZONE}", A)[1]) == 2)

        assert node.cli("announce", "web", 80, "--vhost", f"last.{ZONE}", "--timeout", "10s").returncode == 0
        result = imports("--replace")
        assert (result["written"], result["removed"], result["unchanged"]) == (1, 1, 13), result
        until("one name is gone", lambda: lookup(server, f"old.{ZONE}", A)[0] == NXDOMAIN)
        until("another has the file's address alone", lambda: len(lookup(server, f"mail.{ZONE}", A)[1]) == 1)

        path.write_text("$TTL 1h\nweb A 10.0.0.1\nweb MX 10 mail\n")
        (hidden,) = imports()["not_served"]
        assert hidden.startswith(f"web.{ZONE} is a service of the cluster"), hidden
        until("the rest is answered", lambda: lookup(server, f"web.{ZONE}", 15)[0] == NOERROR)

        path.write_text("$TTL 1h\nnew A 10.0.0.1\nwww A 10.0.0.1\n")
        assert "www has existing records that conflict" in imports(code=1)
        path.write_text("$TTL 1h\nnew A 10.0.0.1\nbad A 10.0.0\n")
        assert f"{path}:3:1: this is not valid A record data" in imports(code=2)
        path.write_bytes(b"\0\0\0\2 ) (\n")  # as BIND's secondaries keep a zone
        assert "named-compilezone -f raw" in imports(code=2)
        path.write_text("$TTL 1h\n" + "".join(f"h{i} A 10.0.0.1\n" for i in range(10001)))
        assert "10000" in imports("--replace", code=1)
        assert lookup(server, f"new.{ZONE}", A)[0] == NXDOMAIN and lookup(server, f"h1.{ZONE}", A)[0] == NXDOMAIN

        path.write_text("$TTL 1h\n" + "".join(f"h{i} A 10.0.0.1\n" for i in range(10000)))
        result = imports("--replace")
        assert result["written"] == 10000

        def replace(prefix):
            """Returns the result, and how many names each commit adds and removes: a failure may come after any."""
            path.write_text("$TTL 1h\n" + "".join(f"{prefix}{i} A 10.0.0.1\n" for i in range(300)))
            done = imports("--replace")
            events = node.cli("events", "--from", result["index"] + 1, "--format", "json").stdout.splitlines()
            return done, [(line.count("present=yes"), line.count("present=no")) for line in events if "dns.zone_records" in line]

        result, commits = replace("a")  # in a full zone each name takes the place of another
        assert (result["written"], result["removed"]) == (300, 10000) and commits[0] == (128, 128), (result, commits)
        result, commits = replace("b")
        assert commits == [(256, 0), (44, 212), (0, 88)], commits
        for text in "", "; Transfer failed.\n", "www.other.example. 60 A 10.0.0.1\n":
            path.write_text(text)  # a download that failed, another zone: that would remove all records
            assert "contains no records for zone" in imports("--replace", code=2)


def test_other_servers_load_an_export():
    """What the cluster has and what was added, as other servers read it."""
    checkers = [[tool, *options, ZONE] for tool, *options in (["named-checkzone"], ["nsd-checkzone"], ["kzonecheck", "-o"])
                if shutil.which(tool, path=PATH)]
    if not checkers:
        pytest.skip("there is none")
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        (node,), _ = start(cluster)
        path = pathlib.Path(folder) / "exported"
        path.write_text("$TTL 300\n" + "".join(f"{name} {data}\n" for name, _, data in
                                               (line.split(maxsplit=2) for line in RECORDS.strip().splitlines())) + RARE)
        assert node.cli("dns import", path, ZONE).returncode == 0
        assert node.cli("announce", "web", 80, "--timeout", "10s").returncode == 0
        until("all of it is exported", lambda: f"\nweb.{ZONE}. 5 IN A 127.0.0.1\n" in node.cli("dns export", ZONE).stdout)
        text = node.cli("dns export", ZONE).stdout
        assert text.startswith(f"{ZONE}. 3600 IN SOA ns1.{ZONE}. ") and f"\n_web._tcp.{ZONE}. 5 IN SRV" in text, text
        path.write_text(text)
        for checker in checkers:
            done = subprocess.run([*checker, path], env={"PATH": PATH}, capture_output=True, text=True, check=False)
            assert done.returncode == 0, done
        assert len(node.json("dns export", ZONE)) == len(text.splitlines())

        # A zone of several pages, and the same file read again.
        path.write_text("$TTL 300\n" + "".join(f"h{i} TXT {'x' * 200}\n" for i in range(3000)))
        assert node.cli("dns import", path, ZONE, "--replace").returncode == 0
        wait_until_applied(node)
        path.write_text(node.cli("dns export", ZONE).stdout)
        again = node.cli("dns import", path, ZONE, "--dry-run")
        assert again.returncode == 0 and "3000 unchanged" in again.stdout, again
        assert node.cli("dns export", "other.internal").returncode == 3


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
            report = node.json("dns import", path, ZONE, *options)["not_served"]
            assert sorted(line.split(":")[0].split(",")[0] for line in report) == sorted(expected), report
        assert "`sources: [records, cluster]`" in node.cli("dns import", path, ZONE, "--dry-run").stdout
        text = node.cli("dns list", ZONE).stdout
        assert all(text.count(f"Not served: {line}") == 1 for line in expected) and text.count("Not served") == 5, text
        assert "a.old" not in text, text
        for words, why in ((("lab", 60, "MX", "10 a"), f"lab.{ZONE} has NS records"),
                           (("www.dev", 60, "MX", "10 a"), f"belongs to zone dev.{ZONE}"),
                           (("mail2", 60, "MX", "10 a"), ""),
                           (("mail2", 60, "NS", "ns.lab"), "has MX records, which the new record would hide")):
            done = node.cli("dns add", ZONE, *words)
            assert (done.returncode == 0) == (not why) and why in done.stderr, (words, done)
        path.write_text("$TTL 1h\na MX 10 192.0.2.25\nb MX 10 192.0.2.25.\nc CNAME 4.lab\n")
        report = node.cli("dns import", path, ZONE, "--dry-run").stdout
        assert "1 records, such as MX or CNAME, have an IP address" in report, report
        path.write_text("$TTL 1h\nmail SSHFP 1 1 00\n")
        assert f"mail.{ZONE}: the SSHFP data is malformed" in node.cli("dns import", path, ZONE).stderr
        path.write_text("$TTL 1h\n@ DNAME other.example.\n")
        report = node.cli("dns import", path, f"dev.{ZONE}").stdout
        assert "becomes an alias" in report and "Not served" not in report + node.cli("dns list", f"dev.{ZONE}").stdout, report
        assert "at the zone apex" in node.cli("dns add", ZONE, "@", 60, "DNAME", "other.example.").stderr


def test_escaped_dot_does_not_separate_labels():
    """A label that contains a dot is not below the name that follows the dot."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-zone-") as folder:
        (node,), _ = start(cluster)
        path = pathlib.Path(folder) / "zone"
        path.write_text(r"""$TTL 1h
b DNAME other.example.
a\.b TXT one-label
a\\.b TXT two-labels
a\.c TXT beside
a\\.d TXT below
""")
        node.json("dns import", path, ZONE)
        text = node.cli("dns list", ZONE).stdout
        assert "one-label" in text and "two-labels" not in text, text
        done = node.cli("dns add", ZONE, "c", 60, "DNAME", "other.example.")
        assert done.returncode == 0, done
        assert "would hide" in node.cli("dns add", ZONE, "d", 60, "DNAME", "other.example.").stderr


def test_import_warns_of_records_that_leave_the_zone():
    """dnsmasq cannot resolve them, so the commands name a resolver that can."""
    with Cluster() as cluster:
        (node,), _ = start(cluster)

        def warns(command, *words):
            done = node.cli(command, *words)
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
