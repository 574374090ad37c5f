"""Debian's NSD, Knot, BIND and PowerDNS run as secondaries, configured as in docs/how-to/zone-transfers.md. They
transfer a zone incrementally from three nodes, and must have the same records after every change."""

import contextlib
import json
import pathlib
import re
import shutil
import signal
import socket
import sqlite3
import struct
import subprocess
import sys

import pytest

import cluster as system
import metrics_table
from cluster import Cluster, free_ports, until
from dns_transfer_client import ZONE, transferred
from dnsquery import REFUSED, SOA, lookup, serial, serial_after_start
from paths import ROOT
from requirements import PATH, require

MANUAL = ROOT / "docs" / "how-to" / "zone-transfers.md"
KEY = "ns2"
LONG = "long"  # name of a record


def stanza(program, port):
    """What the manual says of a program, for primaries on loopback; `port` follows an address where transfers are
    asked for."""
    found = re.findall(rf"```{program}\n(.*?)```", MANUAL.read_text(), re.DOTALL)
    assert len(found) == 1, f"{MANUAL.name} has {len(found)} stanzas for {program}"
    assert ZONE in found[0] and KEY in found[0]
    text, replacements = re.subn(r"((?:request-xfr|address): |[{;] )10\.0\.0\.(1\d)", rf"\g<1>127.0.0.\g<2>{port}", found[0])
    assert replacements == 3, text
    return text.replace("10.0.0.1", "127.0.0.1")


class Secondary:
    """One of the programs, in a directory of its own. It may be asked by AXFR for the zone that it has."""

    def __init__(self, directory, port, primaries, node):
        self.directory, self.port, self.serial = directory / self.program, port, None
        self.directory.mkdir()
        command = self.configure(port, primaries, node)
        self.log = self.directory / "log"
        with self.log.open("w") as log:
            self.process = subprocess.Popen([shutil.which(self.program, path=PATH), *command], stdout=log, stderr=log,
                                            stdin=subprocess.DEVNULL, cwd=self.directory)

    def write(self, text):
        (self.directory / "conf").write_text(text)

    def stop(self):
        self.process.terminate()
        try:
            self.process.wait(system.DEADLINE_S)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


def export(node, *form):
    done = node.cli("dns key export", KEY, *form)
    assert done.returncode == 0, done.stderr
    return done.stdout


class Nsd(Secondary):
    program = "nsd"

    def configure(self, port, primaries, node):
        self.write(f"""
server:
    ip-address: 127.0.0.1@{port}
    server-count: 1
    username: ""
    chroot: ""
    database: ""
    zonesdir: "{self.directory}"
    pidfile: "{self.directory}/pid"
    xfrdfile: "{self.directory}/xfrd"
    xfrdir: "{self.directory}"
    zonelistfile: "{self.directory}/zones"
    cookie-secret-file: ""
remote-control:
    control-enable: no
{export(node, "--server-type", "nsd")}
{stanza("nsd", f"@{primaries}")}
    provide-xfr: 127.0.0.1 NOKEY
""")
        return "-d", "-c", "conf"


class Knot(Secondary):
    program = "knotd"

    def configure(self, port, primaries, node):
        self.write(f"""
server:
    listen: 127.0.0.1@{port}
    rundir: "{self.directory}"
log:
  - target: stderr
    any: info
database:
    storage: "{self.directory}"
template:
  - id: default
    storage: "{self.directory}"
acl:
  - id: test
    address: 127.0.0.1
    action: transfer
{export(node, "--server-type", "knot")}
{stanza("knot", f"@{primaries}").replace("acl: notify", "acl: [notify, test]")}
""")
        return "-c", "conf"


class Bind(Secondary):
    program = "named"

    def configure(self, port, primaries, node):
        self.write(f"""
options {{
    directory "{self.directory}";
    pid-file none;
    session-keyfile none;
    listen-on port {port} {{ 127.0.0.1; }};
    listen-on-v6 {{ none; }};
    recursion no;
    dnssec-validation no;
    allow-transfer {{ 127.0.0.1; }};
    notify no;
}};
controls {{ }};
{export(node, "--server-type", "bind")}
{stanza("bind", f" port {primaries}")}""")
        return "-g", "-c", "conf"


class PowerDns(Secondary):
    """It has its settings of a zone in a database."""
    program = "pdns_server"

    def configure(self, port, primaries, node):
        schema = pathlib.Path("/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql").read_text()
        masters = ",".join(f"127.0.0.{last}:{primaries}" for last in (11, 12, 13))
        with contextlib.closing(sqlite3.connect(self.directory / "db")) as database:
            database.executescript(schema)
            database.execute("INSERT INTO domains (id, name, master, type) VALUES (1, ?, ?, 'SLAVE')", (ZONE, masters))
            database.execute("INSERT INTO tsigkeys (name, algorithm, secret) VALUES (?, 'hmac-sha256', ?)", (KEY, json.loads(export(node, "--format", "json"))["secret"]))
            for kind, content in (("AXFR-MASTER-TSIG", KEY), ("IXFR", "1")):
                database.execute("INSERT INTO domainmetadata (domain_id, kind, content) VALUES (1, ?, ?)", (kind, content))
            database.commit()
        self.write("")
        return ("--config-dir=.", "--launch=gsqlite3", "--gsqlite3-database=db", "--secondary=yes",
                "--local-address=127.0.0.1", f"--local-port={port}", "--socket-dir=.", "--xfr-cycle-interval=5",
                "--allow-axfr-ips=127.0.0.1", "--gsqlite3-dnssec=yes")


def count_full_transfers(node):
    """How often it has sent a whole zone."""
    return int(re.search(r'dns_transfers_total{result="axfr"} (\d+)', node.cli("metrics").stdout).group(1))


class Primaries:
    """Nodes that do everything, at the addresses of the manual but on loopback."""

    def __init__(self, cluster, secondaries, count=3):
        self.port, *ports = free_ports(1 + count)
        self.requests = {}  # AXFRs by this test, from each node
        self.full_transfers_before = 0  # by secondaries, from nodes that were killed since
        notify = ", ".join(f"'127.0.0.1:{port}'" for port in secondaries)
        self.nodes = []
        for i, port in enumerate(ports):
            join = f"join: ['127.0.0.1:{ports[0]}']\n" if i else "control: {bootstrap: true}\n"
            self.nodes.append(cluster.add(f"n{i + 1}", port, "control, host, dns", f"""{join}
dns:
  listen: ['127.0.0.{11 + i}:{self.port}']
  threads: 1
  zones:
    - name: {ZONE}
      nameservers: {{ns1: 127.0.0.1}}
      reverse: [127.0.0.0/24]
      transfer: {{to: [127.0.0.1], tsig: {KEY}, notify: [{notify}]}}
    - name: other.internal
""").start())
            until("it is ready", self.nodes[-1].is_healthy)
        done = self.nodes[0].cli("dns key add", KEY)
        assert done.returncode == 0, done.stderr
        self.key = cluster.dir / "key-for-dig"
        self.key.write_text(export(self.nodes[0]))

    def records(self):
        """As all living nodes have them; None while they differ."""
        found = []
        for i, node in enumerate(self.nodes):
            if node.alive():
                found.append(transferred(self.port, f"127.0.0.{11 + i}", self.key))
                self.requests[node.name] = self.requests.get(node.name, 0) + bool(found[-1])
        return found[0] if all(records == found[0] for records in found) else None

    def full_transfers(self, nodes=None):
        """How often secondaries took the whole zone, instead of its differences."""
        count = self.full_transfers_before
        for node in nodes or [node for node in self.nodes if node.alive()]:
            count += count_full_transfers(node) - self.requests.get(node.name, 0)
        return count

    def kill_leader(self):
        leader = next(node for node in self.nodes if node.name in node.leader())
        self.full_transfers_before = self.full_transfers([leader])
        self.requests[leader.name] = 0
        leader.kill()
        return leader


def change(node, number):
    """Every change leaves other records than there were."""
    commands = [("dns add", ZONE, f"r{number}", 60, "MX", f"{number} mail.r{number - 3}"),
                ("announce", f"web{number}", 8000 + number),
                ("dns remove", ZONE, f"r{number - 2}")]
    done = node.cli(*commands[number % 3])
    assert done.returncode == 0 or "committed, but not yet served by all" in done.stderr, done.stderr


def test_secondaries_receive_changes_by_ixfr():
    """After each change they have our records, by IXFR; after a start a server may give each the whole zone once."""
    kinds = [Nsd, Knot, Bind, PowerDns]
    require(*[kind.program for kind in kinds])
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        ports = free_ports(len(kinds))
        primaries = Primaries(cluster, ports)
        # A secondary that has missed some changes gets the whole zone if that is shorter. So the zone is long.
        done = primaries.nodes[0].cli("dns add", ZONE, LONG, 60, "TXT", " ".join(["x" * 250] * 40))
        assert done.returncode == 0, done.stderr
        secondaries = []
        for kind, port in zip(kinds, ports):
            secondaries.append(kind(cluster.dir, port, primaries.port, primaries.nodes[0]))
            stack.callback(secondaries[-1].stop)
        before = []

        def check():
            nonlocal before
            before = until("all nodes have the change", lambda: (now := primaries.records()) != before and now)
            for one in secondaries:
                try:
                    until(f"{one.program} has a change", lambda o=one: serial(("127.0.0.1", o.port), ZONE) != o.serial)
                    one.serial = serial(("127.0.0.1", one.port), ZONE)
                    until(f"{one.program} has our records", lambda o=one: (  # they may have changed again since
                        (theirs := transferred(o.port)) == before or theirs == primaries.records()))
                except AssertionError:
                    output = [line for line in one.log.read_text().splitlines() if "AXFR" not in line]
                    print("\n".join([f"---- {one.program}", *output[-40:]]), file=sys.stderr)
                    raise

        check()
        for number in range(10):
            if number == 3:
                killed = primaries.kill_leader()
            if number == 7:
                killed.start()
                until("it is back", killed.is_healthy)
            living = [node for node in primaries.nodes if node.alive()]
            change(living[number % len(living)], number)
            check()
            once = primaries.full_transfers() == len(kinds)
            assert once or (number >= 7 and primaries.full_transfers() <= 2 * len(kinds)), (number, primaries.full_transfers())


def test_transfers_require_an_allowed_address_and_key():
    """The address and the key; reverse zones as their zone; and what people see of it."""
    with Cluster() as cluster:
        primaries = Primaries(cluster, [], count=1)
        (node,), port, key = primaries.nodes, primaries.port, primaries.key

        def take(*question, signed=True):
            return transferred(port, "127.0.0.11", key if signed else None, question)

        full_zone = until("the zone is there", lambda: take(ZONE, "AXFR"))
        assert not take(ZONE, "AXFR", signed=False)
        assert not take("-b", "127.0.0.2", ZONE, "AXFR")
        # Who signs gets a refusal that he can believe: BIND takes another one for a wrong key.
        def refused(*options):
            report = subprocess.run(["dig", "@127.0.0.11", "-p", str(port), "-k", key, *options, "AXFR"], stdout=subprocess.PIPE,
                                    text=True, check=False).stdout
            return "Transfer failed" in report and " NOERROR " in report and "Couldn't verify" not in report
        assert refused("other.internal") and refused("other.internal")
        assert refused("-b", "127.0.0.2", ZONE)
        host = f"1.0.0.127.in-addr.arpa. 60 in ptr n1.host.{ZONE}."
        until("the reverse zone has the host", lambda: host in take("0.0.127.in-addr.arpa", "AXFR"))

        before = serial_after_start(("127.0.0.11", port), ZONE)
        assert node.cli("dns add", ZONE, "new", 60, "A", "10.0.0.1").returncode == 0
        record = f"new.{ZONE}. 60 in a 10.0.0.1"
        for way in "+tcp", "+notcp":
            until("the difference alone", lambda w=way: take(w, ZONE, f"IXFR={before}") == [record])
        assert take(ZONE, "AXFR") == sorted([*full_zone, record])
        assert "transferred" in node.facts()[f"dns.transfer.{ZONE}.127.0.0.1"]
        later = before + 1000000
        assert take(ZONE, f"IXFR={later}") == []
        assert f"`hivemind dns serial {ZONE} {later + 1}`" in node.facts()[f"dns.transfer.{ZONE}.127.0.0.1"]
        report = next(one for one in node.json("dns zones")[0]["transfers"] if one["zone"] == ZONE)
        assert report["to"] == "127.0.0.1" and report["serial"] == later and "ignores changes" in report["state"], report
        until("it is logged, too", lambda: node.logged(f"hivemind dns serial {ZONE} {later + 1}"))
        for client, why in ("127.0.0.1", "not signed with a key"), ("127.0.0.2", "address is not listed"):
            until(f"it is logged that {client} is refused", lambda c=client, w=why: re.search(
                rf'msg="dns transfer refused".* client={re.escape(c)} zone={ZONE} reason=".*{w}', node.log.read_text()))
        until("it is logged that a zone has no secondaries", lambda: node.logged("zone=other.internal reason=\"no zone with this name"))
        assert node.log.read_text().count("zone=other.internal reason") == 1
        assert node.cli("dns serial", ZONE, later + 1).returncode == 0
        until("it takes changes", lambda: take(ZONE, f"IXFR={later}"))

        # A filter that has nobody answered leaves secondaries alone: the zone, and its SOA record to those with the key.
        node.text = node.text.replace("  threads: 1\n", "  threads: 1\n  filters: [{acl: {deny: [127.0.0.0/8]}}]\n")
        node.file.write_text(node.text)
        node.signal(signal.SIGHUP)
        until("others are refused", lambda: lookup(("127.0.0.11", port), ZONE, SOA) == (REFUSED, []))
        assert take(ZONE, "AXFR") and take("+notcp", ZONE, f"IXFR={before}")
        assert refused("-b", "127.0.0.2", ZONE)

        def soa(*options):
            return subprocess.run(["dig", "@127.0.0.11", "-p", str(port), "+short", *options, ZONE, "SOA"], stdout=subprocess.PIPE,
                                  text=True, check=False).stdout
        assert soa("-k", key) and not soa() and not soa("-k", key, "-b", "127.0.0.2")

        done = node.cli("dns key remove", KEY)
        assert done.returncode == 1 and f"`transfer` of zone {ZONE} uses key {KEY}" in done.stderr, done
        assert node.cli("dns key remove", KEY, "--force").returncode == 0
        until("it is missing", lambda: f"`hivemind dns key add {KEY}`" in
              node.facts().get(f"dns.zone.{ZONE}.transfer.{KEY}", ""))
        assert node.logged('msg="key missing"')
        assert "hivemind_dns_transfers_total" in metrics_table.check(node.cli("metrics").stdout)

        node.file.write_text(re.sub("transfer: {[^}]*}", "transfer: {to: [127.0.0.9]}", node.text))
        node.signal(signal.SIGHUP)
        until("who is no secondary any more is not listed", lambda: f"dns.transfer.{ZONE}.127.0.0.1" not in node.facts())


def test_the_notify_command_notifies_from_every_server():
    """A secondary that knows all is told again, by every server."""
    with Cluster() as cluster, socket.socket(type=socket.SOCK_DGRAM) as secondary:
        secondary.bind(("127.0.0.1", 0))
        secondary.settimeout(0.5)
        port = secondary.getsockname()[1]
        primaries = Primaries(cluster, [port], count=2)
        output = set()

        def answered():
            """True when no notification comes."""
            with contextlib.suppress(TimeoutError):
                message, sender = secondary.recvfrom(2000)
                secondary.sendto(message[:2] + bytes([message[2] | 0x80]) + message[3:], sender)
                output.add(sender[0])
                return False
            return True
        until("they are told", lambda: answered() and len(output) == 2)
        until("it is quiet", lambda: all(answered() for _ in range(7)))
        output.clear()
        done = primaries.nodes[0].cli("dns notify", ZONE)
        assert done.returncode == 0 and f"127.0.0.1:{port}" in done.stdout, done
        until("both tell it again", lambda: answered() and len(output) == 2)
        assert output == {"127.0.0.11", "127.0.0.12"}
        assert primaries.nodes[0].cli("dns notify", "other.internal").returncode == 3


def test_the_last_transfer_of_many_secondaries_is_remembered():
    """The last transfer to each of them is remembered, or `hivemind doctor` would say that it takes no changes."""
    with Cluster() as cluster:
        own, port = free_ports(2)
        node = cluster.add("n1", own, "control, dns", "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{port}'], zones: [{{name: {ZONE}, transfer: {{to: [127.0.0.0/8]}}}}]}}\n")
        node.start()
        until("the zone is transferred", lambda: (lookup(("127.0.0.1", port), ZONE, 252, tcp=True, source="127.0.1.1") or (0, []))[1])
        for number in range(2, 101):
            assert lookup(("127.0.0.1", port), ZONE, 252, tcp=True, source=f"127.0.1.{number}")[1]
        assert len(node.json("dns zones")[0]["transfers"]) == 100


def test_secondaries_can_use_different_keys():
    """Each has one of its own; what is signed with the first key a secondary may refuse, and gets the next."""
    with Cluster() as cluster, socket.socket(type=socket.SOCK_DGRAM) as secondary:
        secondary.bind(("127.0.0.1", 0))
        secondary.settimeout(20)
        port, dns = free_ports(2)
        node = cluster.add("n1", port, "control, dns", f"""control: {{bootstrap: true}}
dns:
  listen: ['127.0.0.1:{dns}']
  zones:
    - name: {ZONE}
      transfer: {{tsig: [provider, k8s], notify: ['127.0.0.1:{secondary.getsockname()[1]}']}}
""").start()
        until("it is ready", node.is_healthy)
        for name in ("provider", "k8s", "other"):
            assert node.cli("dns key add", name).returncode == 0
            (cluster.dir / name).write_text(node.cli("dns key export", name).stdout)
        signers = []
        while b"k8s" not in signers:
            message, sender = secondary.recvfrom(2000)
            signers.append(next(name for name in (b"provider", b"k8s") if name in message))
            flags = 0x80, 0 if signers[-1] == b"k8s" else 9
            secondary.sendto(message[:2] + bytes([message[2] | flags[0], flags[1]]) + message[4:], sender)
        assert signers[0] == b"provider", signers
        for name in ("provider", "k8s"):
            until(f"{name} gets it", lambda n=name: transferred(dns, "127.0.0.1", cluster.dir / n))
        assert not transferred(dns, "127.0.0.1", cluster.dir / "other") and not transferred(dns, "127.0.0.1")
        done = node.cli("dns key remove", "k8s")
        assert done.returncode == 1 and f"`transfer` of zone {ZONE} uses key k8s" in done.stderr, done


def test_soa_follows_the_settings_and_a_long_ixfr_becomes_axfr():
    """The SOA record is as the settings say; and whoever asks for more changes than the zone is long gets the zone."""
    with Cluster() as cluster:
        port, dns = free_ports(2)
        node = cluster.add("n1", port, "control, dns", f"""control: {{bootstrap: true}}
dns:
  listen: ['127.0.0.1:{dns}']
  zones:
    - name: {ZONE}
      nameservers: {{ns1: 127.0.0.1}}
      ttl: {{negative: 7s}}
      soa: {{contact: dns.admin@example.org, refresh: 2h, retry: 15m, expire: 21d}}
      transfer: {{to: [127.0.0.1]}}
""").start()
        until("it is ready", node.is_healthy)

        def soa():
            return subprocess.run(["dig", "@127.0.0.1", "-p", str(dns), "+short", ZONE, "SOA"], capture_output=True, text=True,
                                  check=False).stdout.split()
        output = until("it answers", soa)
        assert output[:2] == [f"ns1.{ZONE}.", "dns\\.admin.example.org."] and output[3:] == ["7200", "900", "1814400", "7"], output
        full_zone = until("the zone is there", lambda: transferred(dns))
        before = serial_after_start(("127.0.0.1", dns), ZONE)
        for number in range(5):
            assert node.cli("dns set", ZONE, "x", 60, "TXT", *(f"{number}-{i}" for i in range(20))).returncode == 0
        assert node.cli("dns set", ZONE, "x", 60, "TXT", "last").returncode == 0
        record = f'x.{ZONE}. 60 in txt "last"'
        until("the zone, instead of all that it was", lambda: transferred(dns, query=(ZONE, f"IXFR={before}")) == sorted([*full_zone, record]))
        assert node.cli("dns add", ZONE, "long", 60, "TXT", '"' + 'x" "'.join(["y" * 200] * 5) + '"').returncode == 0
        until("it is there", lambda: len(transferred(dns)) == len(full_zone) + 2)

        def latest_serial():
            """Queries may still show an earlier one than transfers."""
            displayed = serial(("127.0.0.1", dns), ZONE)
            return displayed and not transferred(dns, query=(ZONE, f"IXFR={displayed}")) and displayed
        before = until("queries show its serial", latest_serial)
        assert node.cli("dns remove", ZONE, "x").returncode == 0
        until("a small change", lambda: transferred(dns, query=(ZONE, f"IXFR={before}")) == [record])
        node.text = node.text.replace("expire: 21d", "expire: 1h")
        node.file.write_text(node.text)
        done = system.hivemind("check-config", node.file)
        assert done.returncode != 0 and "longer than refresh plus retry" in done.stderr, done


def test_a_server_transfers_its_zone_right_after_a_pause():
    """A DNS server that was removed, because its machine stood still, transfers the zone as soon as it is back."""
    control, port, dns = free_ports(3)
    with Cluster() as cluster:
        first = cluster.add("c1", control, "control, host", "control: {bootstrap: true, unresponsive_grace: 0s}\n").start()
        until("it is ready", first.is_healthy)
        node = cluster.add("d1", port, "dns", f"join: ['127.0.0.1:{control}']\ndns: {{listen: ['127.0.0.1:{dns}'], "
                           f"threads: 1, zones: [{{name: {ZONE}, transfer: {{to: [127.0.0.1]}}}}]}}\n").start()
        until("it has joined", lambda: "d1" in first.members())
        until("it is transferred", lambda: transferred(dns), seconds=8)
        node.signal(signal.SIGSTOP)
        until("it is removed", lambda: "d1" not in first.members())
        node.signal(signal.SIGCONT)
        until("it is back", lambda: "d1" in first.members())
        until("it is transferred again", lambda: transferred(dns), seconds=8)


@pytest.mark.parametrize("lead", [0, 1000])
def test_the_serial_is_raised_only_above_a_secondary_that_is_ahead(lead):
    """After a restore, a secondary can have a serial that the cluster has not reached yet."""
    with Cluster() as cluster, socket.socket(type=socket.SOCK_DGRAM) as secondary:
        secondary.bind(("127.0.0.1", 0))
        secondary.settimeout(system.DEADLINE_S)
        port, dns = free_ports(2)
        server = "127.0.0.1", dns
        node = cluster.add("n1", port, "control, dns", f"""control: {{bootstrap: true}}
dns:
  listen: ['127.0.0.1:{dns}']
  zones: [{{name: {ZONE}, transfer: {{to: [127.0.0.1], notify: ['127.0.0.1:{secondary.getsockname()[1]}']}}}}]
""").start()

        def acknowledge_notification():
            """Returns the message and its sender if it is a query instead."""
            message, sender = secondary.recvfrom(2000)
            if message[2] & 0x78 == 0:
                return message, sender
            secondary.sendto(message[:2] + bytes([message[2] | 0x80]) + message[3:], sender)
            return None

        question, sender = until("the secondary is asked for its serial", acknowledge_notification)
        own_serial = serial(server, ZONE) + lead
        soa = b"\0\0" + struct.pack("!5I", own_serial, 60, 60, 60, 60)
        secondary.sendto(question[:2] + struct.pack("!5H", 0x8400, 1, 1, 0, 0) + question[12:] +
                         struct.pack("!3HIH", 0xc00c, SOA, 1, 60, len(soa)) + soa, sender)
        assert acknowledge_notification() is None, "the secondary is asked only once"
        assert lead or not node.logged("raising the serial")
        if lead:
            node.wait_for_log("raising the serial")
            until("the serial is higher", lambda: serial(server, ZONE) > own_serial)


def test_an_expire_time_that_outlasts_the_signatures_causes_a_warning():
    with Cluster() as cluster:
        port, dns = free_ports(2)
        node = cluster.add("n1", port, "control, dns", f"""control: {{bootstrap: true}}
dns:
  listen: ['127.0.0.1:{dns}']
  zones:
    - {{name: long.example, dnssec: {{}}, transfer: {{to: [127.0.0.1]}}, soa: {{expire: 21d}}}}
    - {{name: default.example, dnssec: {{}}, transfer: {{to: [127.0.0.1]}}}}
    - {{name: unsigned.example, transfer: {{to: [127.0.0.1]}}, soa: {{expire: 21d}}}}
""").start()
        until("the node is ready", node.is_healthy)
        assert re.findall(r"outlasts the signatures.* zone=(\S+)", node.log.read_text()) == ["long.example"]
