"""Signed zones, verified by other programs: unbound, delv and ldns-verify-zone."""

import contextlib
import json
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time

import pytest

import cluster as system
import namespaces
from cluster import Cluster, free_ports, until
from dns_validator import check, dig, unbound
from dns_zone import QUERIES, RECORDS, ZONE
from dnsquery import serial, serial_after_start
from paths import CLOCK_LIBRARY
from propagation import wait_until_applied
from requirements import PATH

pytestmark = pytest.mark.needs("dig")


def start(cluster, *more, env=None, dnssec="{}", transfer=True):
    """A signed zone, and others; returns the node, its DNS server and the zone's DS record."""
    port, dns = free_ports(2)
    zones = ", ".join((f"{{name: {ZONE}, nameservers: {{ns1: 127.0.0.1}}, dnssec: {dnssec}, reverse: [127.0.0.0/8], "
                       f"{'transfer: {to: [127.0.0.1]}' if transfer else ''}}}", *more))
    node = cluster.add("n1", port, "control, host, dns",
                       "control: {bootstrap: true}\n"
                       f"dns: {{listen: ['127.0.0.1:{dns}'], threads: 1, zones: [{zones}]}}\n").start(env)
    until("it is ready", node.is_healthy)
    until("it answers", lambda: serial(("127.0.0.1", dns), ZONE))
    ds = until("the zone has a key", lambda: node.cli("dns ds", ZONE).stdout.strip())
    return node, ("127.0.0.1", dns), ds


# What unbound says of the same records when NSD serves them, signed by ldns-signzone.
NOT_FOR_UNBOUND = {
    "one A", "two A", "self A", "a.loop A", "x.loop A",  # loops
    "far A", "far2 A", "x.out A",  # lead to example.org, which it cannot reach
    "a.old CNAME", "a.old DNAME",  # its own limit
    "@ DS",  # the parent zone's, and there is none
    "mail ANY",  # asks again for all types
}


def is_elsewhere(name):
    """Other servers have it, and there are none."""
    return re.search(r"(^|\.)(lab|branch)$", name) or name == "intolab"


@pytest.mark.needs("unbound")
def test_unbound_validates_the_zone():
    """The same questions as to the zone without signatures: each answer, and each proof that there is none."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as directory:
        node, server, ds = start(cluster)
        (cluster.dir / "zone").write_text(RECORDS)
        done = node.cli("dns import", cluster.dir / "zone", ZONE)
        assert done.returncode == 0, done.stderr
        resolver = unbound(server, free_ports(1)[0], pathlib.Path(directory), ds)
        try:
            until("unbound answers", resolver.answers)
            for query in QUERIES.replace("\n", "|").strip("|").split("|"):
                name, kind = query.split()
                if query not in NOT_FOR_UNBOUND and (kind == "DS" or not is_elsewhere(name)):
                    check(resolver, server, name, kind)
        finally:
            resolver.stop()


def transfer(port, kind):
    """The records of an AXFR or IXFR, in order."""
    done = subprocess.run(["dig", "@127.0.0.1", "-p", str(port), "+nocomments", "+nocmd", "+nostats", "+tcp", ZONE, kind],
                          stdout=subprocess.PIPE, text=True, check=True)
    return [" ".join(line.split()) for line in done.stdout.splitlines() if line]


def is_soa(record):
    return record.split()[3] == "SOA"


def follow(records, changes):
    """What a secondary has after an IXFR: each SOA record but the first begins with what goes, or what comes."""
    comes = True
    for record in changes[1:-1]:
        if is_soa(record):
            comes = not comes
        elif comes:
            records.add(record)
        else:
            records.remove(record)
    return records


@pytest.mark.needs("ldns-verify-zone")
def test_secondaries_get_signatures():
    """The zone that they get is good by itself, and remains so by differences."""
    with Cluster() as cluster:
        node, server, _ = start(cluster)
        serial_after_start(server, ZONE)
        (cluster.dir / "records").write_text(RECORDS)
        done = node.cli("dns import", cluster.dir / "records", ZONE)
        assert done.returncode == 0, done.stderr
        until("the records are there", lambda: any("naptr" in record for record in transfer(server[1], "AXFR")))
        before = transfer(server[1], "AXFR")
        assert node.cli("announce", "web", "8080").returncode == 0
        assert node.cli("dns remove", ZONE, "mail").returncode == 0
        until("both changes are there", lambda: (
            names := {record.split()[0] for record in transfer(server[1], "AXFR")}) and
            f"web.{ZONE}." in names and f"mail.{ZONE}." not in names)
        after = transfer(server[1], "AXFR")
        changes = transfer(server[1], f"IXFR={before[0].split()[6]}")
        assert is_soa(changes[1]) and changes[0] == after[0], changes
        assert follow(set(before[1:-1]), changes) == set(after[1:-1])
        (cluster.dir / "zone").write_text("\n".join(after[:-1]) + "\n")
        done = subprocess.run(["ldns-verify-zone", cluster.dir / "zone"], capture_output=True, text=True, check=False)
        assert done.returncode == 0, (done.stdout, done.stderr, after)


@pytest.mark.needs("unbound")
def test_the_chain_of_trust_extends_to_subzones():
    """The chain of trust leads into a signed zone below; one that is not signed is known to be so."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as directory:
        node, server, ds = start(cluster, f"{{name: safe.{ZONE}, dnssec: {{}}}}", f"{{name: open.{ZONE}}}")
        until("the other has a key", lambda: node.cli("dns ds", f"safe.{ZONE}").stdout)
        assert node.cli("announce", "web", "8080").returncode == 0
        resolver = unbound(server, free_ports(1)[0], pathlib.Path(directory), ds)
        try:
            until("unbound answers", resolver.answers)
            check(resolver, server, "web", "A")
            check(resolver, server, "_web._tcp", "SRV")
            check(resolver, server, "web.safe", "A")
            check(resolver, server, "nothing.safe", "A")
            check(resolver, server, "safe", "DS")
            check(resolver, server, "open", "DS")
            code, flags, records = dig(resolver.server[1], "web.open", "A")
            assert code == "NOERROR" and "ad" not in flags and len(records) == 1, (code, flags, records)
            # What changes is signed at once, and what is gone is denied.
            assert node.cli("announce", "api", "8081").returncode == 0
            check(resolver, server, "api", "A")
            assert node.cli("withdraw", "api").returncode == 0
            check(resolver, server, "_api._tcp", "SRV")
        finally:
            resolver.stop()


@pytest.mark.needs("unbound")
def test_the_zone_stays_valid_during_key_rollovers():
    """Keys are replaced: by a command, and by their age in a zone whose parent is signed here, too. Time is made to pass,
    and all that unbound asks meanwhile is proved."""
    below = f"safe.{ZONE}"
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as directory:
        clock = cluster.dir / "clock"

        def set_clock(days):
            clock.write_text(str(-int(days * 86400)))

        def stage(zone):
            return node.json("dns ds", zone)["stage"]
        set_clock(45)
        node, server, ds = start(cluster, f"{{name: {below}, dnssec: {{key_lifetime: 30d}}}}", env={
            "LD_PRELOAD": CLOCK_LIBRARY, "HIVEMIND_CLOCK": str(clock), "ASAN_OPTIONS": "verify_asan_link_order=0"})
        first = until("the other has a key", lambda: node.cli("dns ds", below).stdout)
        assert node.cli("announce", "web", "8080").returncode == 0
        set_clock(13)
        until("the key is too old", lambda: stage(below) == "published")
        until("so is the other", lambda: "Published a new key" in node.cli("dns rollover", ZONE).stdout)
        resolver = unbound(server, free_ports(1)[0], pathlib.Path(directory), ds, cache_s=0)
        try:
            until("unbound answers", resolver.answers)
            check(resolver, server, "web.safe", "A")
            assert node.cli("dns ds", below).stdout == first
            set_clock(12.9)
            until("the other keys sign", lambda: (stage(below), stage(ZONE)) == ("retiring", "pending"))
            second = node.cli("dns ds", below).stdout
            assert second and second != first
            check(resolver, server, "safe", "DS")
            check(resolver, server, "web.safe", "A")
            set_clock(4.5)
            until("the old key is gone", lambda: len(dig(server[1], "safe", "DNSKEY")[2]) == 1)
            check(resolver, server, "web.safe", "A")
            check(resolver, server, "nothing.safe", "A")
            assert node.cli("dns ds", below).stdout == second
            # Resolvers have the record of this one, so nobody can look whether they have the new one.
            assert "DS record" in node.facts()[f"dns.signed.{ZONE}"]
            until("that is believed", lambda: "No further action" in node.cli("dns rollover", ZONE, "--skip-ds-check").stdout)
            check(resolver, server, "web", "A")
        finally:
            resolver.stop()


@pytest.mark.needs("unbound")
def test_an_external_key_is_published_beside_the_zone_key():
    """It stands beside the zone's own for everybody, and what the own key signs is proved with either of them there."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as directory:
        node, server, ds = start(cluster)
        other = "256 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4="

        def keys(*options):
            return sorted(line.split(maxsplit=3)[3] for line in dig(server[1], "@", "DNSKEY", *options)[2]
                          if line.split()[2] == "dnskey")
        (own,) = until("it has its own", keys)
        assert node.cli("dns add", ZONE, "@", "1h", "DNSKEY", other).returncode == 0
        until("both are there", lambda: len(keys()) == 2)
        assert keys() == keys("+dnssec") and own in keys(), keys("+dnssec")
        resolver = unbound(server, free_ports(1)[0], pathlib.Path(directory), ds)
        try:
            until("unbound answers", resolver.answers)
            check(resolver, server, "@", "DNSKEY")
            check(resolver, server, "nobody", "A")
        finally:
            resolver.stop()
        assert node.cli("dns remove", ZONE, "@", "DNSKEY").returncode == 0
        until("the own one is left", lambda: keys() == keys("+dnssec") == [own])


@pytest.mark.needs("unbound")
def test_an_imported_key_keeps_the_ds_record_valid():
    """A signed zone moves here with its key, so that the DS record at its parent stays good."""
    program = shutil.which("dnssec-keygen", path=PATH)
    if not program:
        return
    for algorithm, dnssec in ("ED25519", "{}"), ("ECDSAP256SHA256", "{algorithm: ecdsap256sha256}"):
        with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as directory:
            def make(*options):
                done = subprocess.run([program, "-K", directory, "-a", algorithm, *options, ZONE], capture_output=True, text=True,
                                      check=True)
                return pathlib.Path(directory) / done.stdout.strip()
            node, server, before = start(cluster, dnssec=dnssec)
            key, other = make("-f", "KSK"), make()
            done = node.cli("dns rollover", ZONE, "--key", f"{other}.private", "--yes")
            assert done.returncode != 0 and "the key that the DS record refers to" in done.stderr, done
            done = node.cli("dns rollover", ZONE, "--key", f"{directory}/k.private", "--yes")
            assert done.returncode != 0 and "k.key, which must contain the key's DNSKEY record: No such file" in done.stderr, done
            stranger = make("-f", "KSK")
            pathlib.Path(f"{stranger}.private").write_text(pathlib.Path(f"{key}.private").read_text())
            done = node.cli("dns rollover", ZONE, "--key", f"{stranger}.private", "--yes")
            assert done.returncode != 0 and re.search("not match", done.stderr), done
            assert node.cli("dns ds", ZONE).stdout.strip() == before
            public = pathlib.Path(f"{key}.key")
            record = public.read_text()
            public.write_text(f"$ORIGIN {ZONE}.\n$TTL 60\n{record}")  # a .key file is a zone file
            done = node.cli("dns rollover", ZONE, "--key", f"{key}.private", "--yes")
            assert done.returncode == 0, done
            public.write_text(record)
            ds = until("it has another record", lambda b=before, n=node: (now := n.cli("dns ds", ZONE).stdout.strip()) != b and now)
            theirs = subprocess.run([shutil.which("dnssec-dsfromkey", path=PATH), "-2", f"{key}.key"], capture_output=True,
                                    text=True, check=True).stdout.strip()
            assert ds.lower() == theirs.lower(), (ds, theirs)
            resolver = unbound(server, free_ports(1)[0], pathlib.Path(directory), ds)
            try:
                until("unbound answers", resolver.answers)
                check(resolver, server, "nobody", "A")
            finally:
                resolver.stop()


def test_a_new_key_needs_a_quorum():
    """The command says so, in time."""
    with Cluster() as cluster:
        node, _, ds = start(cluster)
        others = [cluster.add(f"c{i}", port, "control", f"join: ['127.0.0.1:{node.port}']\n").start()
                  for i, port in enumerate(free_ports(2), 2)]
        until("all vote", lambda: node.facts().get("control.voters") == "3")
        for other in others:
            other.signal(signal.SIGSTOP)
        done = node.cli("dns rollover", ZONE, "--timeout", "3s")
        assert done.returncode == 5 and "cannot confirm" in done.stderr and "0.1" not in done.stderr, done


def test_doctor_queries_the_parent():
    """Another cluster has the parent zone. What is missing there is told with the record; what would break, before it does."""
    with Cluster() as cluster, Cluster() as above:
        clock = cluster.dir / "clock"
        clock.write_text(str(-13 * 86400))
        node, own, record = start(cluster, env={
            "LD_PRELOAD": CLOCK_LIBRARY, "HIVEMIND_CLOCK": str(clock), "ASAN_OPTIONS": "verify_asan_link_order=0"})
        port, dns = free_ports(2)
        parent = above.add("p1", port, "control, dns", "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{dns}'], zones: [{{name: internal}}]}}\n").start()
        until("it is ready", parent.is_healthy)

        def have(*records):
            parent.cli("dns remove", "internal", "corp", "DS")
            for one in records:
                done = parent.cli("dns add", "internal", "corp", 60, "DS", one.split(" IN DS ")[1])
                assert done.returncode == 0, done
            wait_until_applied(parent)

        def sample(server=f"127.0.0.1:{dns}"):
            done = node.cli("doctor", "-c", node.file, "--format", "json", "--resolver", server)
            report = json.loads(done.stdout)
            return (" ".join(one["what"] + " " + one["fix"] for one in report["findings"] if one["check"] == "dns-parent"),
                    " ".join(one["what"] for one in report["notes"] if one["check"] == "dns-parent"))

        assert sample() == ("", ""), "the name is not in the parent zone"
        assert parent.cli("dns add", "internal", "corp", 60, "NS", "ns1.example.org.").returncode == 0
        found, note = until("it is delegated", lambda: any(now := sample()) and now)
        assert not found and record in note, note
        other = record[:-1] + ("1" if record[-1] == "0" else "0")
        have(other)
        found, note = sample()
        assert record in found and other in found and not note, (found, note)
        have(record, other)
        assert sample() == ("", "")
        have(record)
        for server in "127.0.0.1:1", f"127.0.0.1:{own[1]}":
            found, note = sample(server)
            assert not found and "--resolver" in note, (found, note)
        assert "new key" in node.cli("dns rollover", ZONE).stdout
        clock.write_text(str(int(-12.9 * 86400)))
        second = until("the other key signs", lambda: (now := node.cli("dns ds", ZONE).stdout.strip()) != record and now)
        found, note = sample()
        assert not found and second in note, (found, note)
        assert "No further action" in node.cli("dns rollover", ZONE, "--skip-ds-check").stdout
        found, note = sample()
        assert "removed at 20" in found and second in found and not note, (found, note)
        have(second)
        assert sample() == ("", "")


@pytest.mark.namespaces("net")
def test_a_rollover_waits_for_the_new_ds_record():
    with Cluster() as cluster, Cluster() as above, contextlib.ExitStack() as stack:
        namespaces.override_file(stack, cluster.dir, "/etc/resolv.conf", "nameserver 127.0.0.1\n")
        clock = cluster.dir / "clock"
        clock.write_text(str(-13 * 86400))
        node, _, old = start(cluster, env={
            "LD_PRELOAD": CLOCK_LIBRARY, "HIVEMIND_CLOCK": str(clock), "ASAN_OPTIONS": "verify_asan_link_order=0"})

        def roll_over():
            return node.cli("dns rollover", ZONE).stdout

        def publish(record):
            until("the parent zone has the record",
                  lambda: parent.cli("dns add", "internal", "corp", 60, *record.split(maxsplit=1)).returncode == 0)

        until("the rollover begins", lambda: "Published a new key" in roll_over())
        clock.write_text(str(int(-12.9 * 86400)))
        new = until("the new key signs", lambda: (now := node.cli("dns ds", ZONE).stdout.strip()) != old and now)
        assert "Replace the old DS record" in roll_over(), "no DNS server responds"
        parent = above.add("p1", free_ports(1)[0], "control, dns", "control: {bootstrap: true}\n"
                           "dns: {listen: ['127.0.0.1:53'], threads: 1, zones: [{name: internal}]}\n").start()
        publish("NS ns1.example.org.")
        publish(old.split(" IN ")[1])
        assert "Replace the old DS record" in roll_over()
        publish(new.split(" IN ")[1])
        until("the old key is retired", lambda: "No further action" in roll_over())


@pytest.mark.needs("unbound", "delv")
def test_compact_denial_validates_and_hides_names():
    """Validators believe that names are not there, and nobody learns which ones are. A flood of such questions is
    sent to TCP."""
    settings = "{denial: compact}"
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as directory:
        node, server, ds = start(cluster, f"{{name: open.{ZONE}}}", dnssec=settings, transfer=False)
        (cluster.dir / "records").write_text(RECORDS)
        done = node.cli("dns import", cluster.dir / "records", ZONE)
        assert done.returncode == 0, done.stderr
        assert node.cli("announce", "web", "8080").returncode == 0
        resolver = unbound(server, free_ports(1)[0], pathlib.Path(directory), ds)
        try:
            until("unbound answers", resolver.answers)
            for query in QUERIES.replace("\n", "|").strip("|").split("|"):
                name, kind = query.split()
                longest = len(f"{name}.{ZONE}") > 251  # no name fits behind it, so nothing can be proved
                if query not in NOT_FOR_UNBOUND and (kind == "DS" or not is_elsewhere(name)) and not longest:
                    code, flags, records = dig(resolver.server[1], name, kind)
                    expected = dig(server[1], name, kind, "+norecurse")
                    assert code == expected[0] or (code, expected[0]) == ("NOERROR", "NXDOMAIN"), (query, code, expected)
                    assert ("ad" in flags or code == "YXDOMAIN") and records == expected[2], (query, flags, records)
        finally:
            resolver.stop()
        assert "; negative response, fully validated" in delv(server, ds, "nothing", "A")
        assert "; negative response, fully validated" in delv(server, ds, "web", "TXT")
        complete = subprocess.run(["dig", "@127.0.0.1", "-p", str(server[1]), "+dnssec", "+norecurse", f"nothing.{ZONE}",
                                   "A"], stdout=subprocess.PIPE, text=True, check=True).stdout
        assert re.search(rf"^nothing\.{ZONE}\.\s+\d+\s+IN\s+NSEC\s+\\000\.nothing\.{ZONE}\. RRSIG NSEC "
                         r"(TYPE128|NXNAME)$", complete, re.MULTILINE), complete
        node.file.write_text(node.text.replace(settings, f"{settings}, transfer: {{to: [127.0.0.1]}}"))
        done = system.hivemind("check-config", node.file)
        assert done.returncode != 0 and "secondaries cannot sign" in done.stderr + done.stdout, done
        node.file.write_text(node.text.replace(settings, "{}"))
        node.signal(signal.SIGHUP)
        until("it is denied by the names beside it", lambda: dig(server[1], "nothing", "A", "+dnssec")[0] == "NXDOMAIN")


def delv(server, ds, name, kind):
    """What BIND's validator says of the zone's own answer."""
    zone, _, _, tag, algorithm, digest, value = ds.split()
    with tempfile.NamedTemporaryFile("w", suffix=".keys") as anchors:
        anchors.write(f'trust-anchors {{ "{zone}" static-ds {tag} {algorithm} {digest} "{value}"; }};\n')
        anchors.flush()
        done = subprocess.run(["delv", "@127.0.0.1", "-p", str(server[1]), "-a", anchors.name, f"+root={zone}",
                               f"{name}.{ZONE}", kind], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
    return done.stdout


@pytest.mark.needs("ptrace")
def test_gnutls_is_loaded_only_for_p256():
    """Ed25519 needs no GnuTLS, which takes some MiB."""
    for dnssec in "{}", "{algorithm: ecdsap256sha256}":
        with Cluster() as cluster:
            node, _, _ = start(cluster, dnssec=dnssec)
            loaded = "libgnutls" in pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()
            assert loaded == ("ecdsa" in dnssec), dnssec


@pytest.mark.needs("unbound", "delv")
def test_a_p256_zone_validates():
    """A zone with an ECDSA key is believed, too. Its algorithm changes by a time without a DS record alone."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as directory:
        node, server, ds = start(cluster, dnssec="{algorithm: ecdsap256sha256}")
        assert ds.split()[4] == "13", ds
        assert node.cli("announce", "web", "8080").returncode == 0
        resolver = unbound(server, free_ports(1)[0], pathlib.Path(directory), ds)
        try:
            until("unbound answers", resolver.answers)
            for name, kind in ("web", "A"), ("nothing", "A"), ("web", "TXT"), ("_web._tcp", "SRV"):
                check(resolver, server, name, kind)
        finally:
            resolver.stop()
        assert "; fully validated" in delv(server, ds, "web", "A")
        assert "; negative response, fully validated" in delv(server, ds, "nothing", "A")
        node.file.write_text(node.text.replace("{algorithm: ecdsap256sha256}", "{}"))
        node.signal(signal.SIGHUP)
        until("it tells", lambda: "algorithm differs" in node.facts().get(f"dns.signed.{ZONE}", ""))
        assert node.cli("dns ds", ZONE).stdout.strip() == ds
        done = node.cli("dns rollover", ZONE)
        assert done.returncode == 1 and "--lost" in done.stderr, done
        assert node.cli("dns rollover", ZONE, "--lost", "--yes").returncode == 0
        until("it has an Ed25519 key", lambda: node.cli("dns ds", ZONE).stdout.split()[4:5] == ["15"])
        until("it signs", lambda: len(signatures(server[1], "web", "A")) == 2)


def signatures(port, name, kind):
    """The answer with its signatures, and the serial that it is of."""
    return dig(port, name, kind, "+norecurse", "+dnssec", "+tcp")[2]


def test_all_servers_sign_alike():
    """A server that comes later gets the keys; until then it does not answer without signatures."""
    with Cluster() as cluster:
        node, server, ds = start(cluster)
        assert node.cli("announce", "web", "8080").returncode == 0
        port, dns = free_ports(2)
        other = cluster.add("n2", port, "dns", f"join: ['127.0.0.1:{node.port}']\n"
                            f"dns: {{listen: ['127.0.0.1:{dns}'], threads: 1, zones: [{{name: {ZONE}}}]}}\n").start()

        def answers():
            if serial(("127.0.0.1", dns), ZONE) is None:
                return False  # it has only just been started
            code, _, records = dig(dns, "web", "A", "+norecurse", "+dnssec")
            assert code in ("SERVFAIL", "REFUSED") or len(records) == 2, (code, records)
            return len(records) == 2
        until("the other one answers", answers)
        assert other.cli("dns ds", ZONE).stdout.strip() == ds
        for name, kind in ("web", "A"), ("@", "DNSKEY"), ("@", "NS"), ("_web._tcp", "SRV"):
            until("both have the same", lambda n=name, k=kind: signatures(dns, n, k) == signatures(server[1], n, k))


def test_ds_records_are_printed_only_for_the_requested_zone():
    """A record that somebody else's zone would get, or none that exists, is no answer."""
    with Cluster() as cluster:
        node, _, _ = start(cluster, "{name: open.example}")
        until("the other zone is there", lambda: "open.example" in node.cli("dns zones").stdout)
        for words, why in (("corp.internl",), "does not exist"), (("open.example",), "is not signed"), \
                ((ZONE, "example.com"), "not one of the zone's reverse zones"), \
                ((ZONE, "126.in-addr.arpa"), "not one of the zone's reverse zones"):
            done = node.cli("dns ds", *words)
            assert done.returncode == 3 and why in done.stderr and not done.stdout, (words, done)
        assert node.cli("dns ds", ZONE, "127.in-addr.arpa.").stdout.startswith("127.in-addr.arpa. IN DS ")


def counts_from(port):
    """The year from which on a signature counts; None: there is none."""
    return next((int(record.split()[8][:4]) for record in signatures(port, "ns1", "A") if " rrsig " in record), None)


def test_a_period_from_a_wrong_clock_is_replaced():
    """A period that a wrong clock has made is found and replaced, and the clock of one node makes none."""
    with Cluster() as cluster:
        wrong, right = cluster.dir / "wrong", cluster.dir / "right"

        def env(clock):
            return {"LD_PRELOAD": CLOCK_LIBRARY, "HIVEMIND_CLOCK": str(clock), "ASAN_OPTIONS": "verify_asan_link_order=0"}
        wrong.write_text(str(730 * 86400))
        right.write_text("0")
        year = time.gmtime(time.time() - 8 * 86400).tm_year
        node, server, _ = start(cluster, env=env(wrong))
        port, dns = free_ports(2)
        # The leader's clock decides whether a token has expired.
        token = system.write_token(cluster.dir / "n2.token", cluster.root, "--roles", "dns", env=env(wrong))
        other = cluster.add("n2", port, "dns", f"join: ['127.0.0.1:{node.port}']\ntoken_file: {token}\n"
                            f"dns: {{listen: ['127.0.0.1:{dns}'], threads: 1, zones: [{{name: {ZONE}}}]}}\n")
        other.start(env(right))
        until("the only control node has signed for later", lambda: (counts_from(dns) or year) > year)
        assert "are not valid yet" in other.facts()[f"dns.signatures.{ZONE}"]
        assert f"{ZONE} are not valid yet" in other.cli("doctor", "-c", other.file).stdout
        wrong.write_text("0")
        until("that is mended", lambda: counts_from(dns) in (year, year + 1))
        assert f"dns.signatures.{ZONE}" not in other.facts()
        other.stop()
        right.write_text(str(730 * 86400))
        other.start(env(right))
        until("its clock is compared", lambda: "differs" in other.facts().get("dns.clock", "")
              or counts_from(server[1]) > year + 1)
        assert counts_from(server[1]) in (year, year + 1)


def test_lost_keys_are_reported_and_can_be_replaced():
    """A server that cannot sign any more says so, and there is a way out."""
    with Cluster() as cluster:
        node, server, ds = start(cluster)
        assert "with key" in node.facts()[f"dns.signed.{ZONE}"]
        done = node.cli("dns rollover", ZONE, "--lost", "--yes")
        assert done.returncode != 0 and "is not lost" in done.stderr, done
        assert node.cli("dns ds", ZONE).stdout.strip() == ds
        node.kill()
        (node.data / "dns-keys").unlink()
        node.start()
        until("it knows", lambda: "cannot read the zone's keys" in node.facts().get(f"dns.signed.{ZONE}", ""))
        assert dig(server[1], "ns1", "A", "+norecurse")[0] == "SERVFAIL"
        output = system.hivemind("doctor", "-c", node.file).stdout
        assert "SERVFAIL" in output and f"hivemind dns rollover {ZONE} --lost" in output, output
        until("that is believed", lambda: node.cli("dns rollover", ZONE, "--lost", "--yes").returncode == 0)
        until("there is another key", lambda: node.cli("dns ds", ZONE).stdout.strip() not in ("", ds))
        until("it signs", lambda: len(signatures(server[1], "ns1", "A")) == 2)
