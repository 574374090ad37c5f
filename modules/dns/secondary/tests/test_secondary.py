"""Secondary zones: NSD, Knot and BIND from Debian's packages are the primaries of two nodes, which give the
same answers, follow changes, and stop answering when the zone has expired."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

import cluster as system
from cluster import Cluster, free_ports, until
from dns_comparison import dig
from dns_transfer_client import transferred
from dns_validator import check, dig as dig_answer, unbound
from dns_zone import ZONE
from dnsquery import A, NOERROR, SERVFAIL, SOA, lookup, query, send, serial
from paths import CLOCK_LIBRARY
from requirements import PATH, require

KEY = "ns2"
RECORDS = """
@ NS ns1
@ NS ns.example.org.
@ MX 10 mail
ns1 A 127.0.0.1
mail A 10.0.0.25
www CNAME mail
*.wild A 10.0.0.2
old DNAME new
a.new A 10.0.0.4
lab NS ns.lab
lab NS ns.example.org.
ns.lab A 10.0.0.53
a.b.deep TXT "one" "two"
odd TYPE65280 \\# 4 0a0b0c0d
"""
QUERIES = """@ SOA|@ NS|@ TXT|mail A|MAIL aaaa|www A|x.wild A|x.wild MX|a.old A|x.lab A|lab NS|b.deep A|a.b.deep TXT
odd TYPE65280|nobody A|x.nobody A"""


class Primary:
    """One of the programs, with the zone in a file. `key` is the node's word for the key that a transfer needs."""

    def __init__(self, directory, port, secondaries, key="", times="1h 1s 1w", policy=""):
        self.directory, self.port, self.times, self.policy = directory / self.program, port, times, policy
        self.directory.mkdir()
        self.count = 0
        self.write(RECORDS)
        command = self.configure(port, secondaries, key)
        self.command = [shutil.which(self.program, path=PATH), *command]
        self.start()

    def start(self):
        with (self.directory / "log").open("a") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            cwd=self.directory, process_group=0)

    def write(self, records):
        self.count += 1
        lines = [line if line.startswith("$") else line.replace(" ", " 300 IN ", 1) for line in records.strip().splitlines()]
        (self.directory / "zone").write_text(
            f"$ORIGIN {ZONE}.\n@ 300 IN SOA ns1 host {self.count} {self.times} 60\n" + "\n".join(lines) + "\n")

    def change(self, records):
        """Another zone, of which the secondaries are told."""
        self.write(records)
        self.process.send_signal(signal.SIGHUP)

    def stop(self):
        if self.process.returncode is not None:
            return
        self.process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(system.DEADLINE_S)
        with contextlib.suppress(ProcessLookupError):  # NSD's child processes can outlive their parent
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Nsd(Primary):
    program, form, how = "nsd", "nsd", "full"

    def configure(self, port, secondaries, key):
        (self.directory / "conf").write_text(f"""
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
{key}
zone:
    name: {ZONE}
    zonefile: zone
    provide-xfr: 127.0.0.0/8 {KEY if key else "NOKEY"}
    {"".join(f"notify: 127.0.0.1@{to} {KEY if key else 'NOKEY'}{chr(10)}    " for to in secondaries)}
""")
        return "-d", "-c", "conf"


class Knot(Primary):
    program, form, how = "knotd", "knot", "changes"

    def configure(self, port, secondaries, key):
        signed = f"\n    key: {KEY}" if key else ""
        remotes = "".join(f"  - id: to{to}\n    address: 127.0.0.1@{to}{signed}\n" for to in secondaries)
        (self.directory / "conf").write_text(f"""
server:
    listen: 127.0.0.1@{port}
    rundir: "{self.directory}"
log:
  - target: stderr
    any: info
database:
    storage: "{self.directory}"
{key}
{f"remote:{chr(10)}{remotes}" if secondaries else ""}
acl:
  - id: take
    address: 127.0.0.0/8
    action: transfer{signed}
{f"policy:{chr(10)}  - id: own{chr(10)}    {self.policy}" if self.policy else ""}
zone:
  - domain: {ZONE}
    storage: "{self.directory}"
    file: zone
    zonefile-load: difference
    zonefile-sync: -1
    acl: take
    {f"notify: [{', '.join(f'to{to}' for to in secondaries)}]" if secondaries else ""}
    {f"dnssec-signing: on{chr(10)}    dnssec-policy: own" if self.policy else ""}
""")
        return "-c", "conf"


class Bind(Primary):
    program, form, how = "named", "bind", "changes"

    def configure(self, port, secondaries, key):
        signed = f" key {KEY}" if key else ""
        notified = " ".join(f"127.0.0.1 port {to}{signed};" for to in secondaries)
        (self.directory / "conf").write_text(f"""
options {{
    directory "{self.directory}";
    pid-file none;
    session-keyfile none;
    listen-on port {port} {{ 127.0.0.1; }};
    listen-on-v6 {{ none; }};
    recursion no;
    dnssec-validation no;
    notify explicit;
    notify-delay 0;
}};
controls {{ }};
{key}
zone "{ZONE}" {{
    type primary;
    file "zone";
    ixfr-from-differences yes;
    allow-transfer {{ {f"key {KEY}" if key else "any"}; }};
    also-notify {{ {notified} }};
}};
""")
        return "-g", "-c", "conf"


def add_nodes(cluster, primaries, count=2, tsig=""):
    """Nodes that serve the zone, and where they do."""
    ports = free_ports(2 * count)
    source = f"{{secondary: {{from: [{', '.join(f'127.0.0.1:{port}' for port in primaries)}]{tsig}}}}}"
    nodes, servers = [], []
    for i in range(count):
        text = f"""dns:
  listen: [127.0.0.1:{ports[count + i]}]
  zones:
    - name: {ZONE}
      sources: [{source}]
      transfer: {{to: [127.0.0.0/8]}}
"""
        join = "control: {bootstrap: true}\n" if i == 0 else f"join: ['127.0.0.1:{ports[0]}']\n"
        roles = "control, dns" if i == 0 else "dns"
        nodes.append(cluster.add(f"n{i + 1}", ports[i], roles, join + text).start())
        servers.append(("127.0.0.1", ports[count + i]))
    return nodes, servers


def simplified(reply):
    """Others add who serves the zone, and addresses that nobody asked for."""
    status, flags, (answer, authority, additional) = reply
    if answer:
        authority, additional = [], []
    return status, flags, answer, authority, additional


@contextlib.contextmanager
def running(primary, *arguments, **options):
    require(primary.program)
    with tempfile.TemporaryDirectory(prefix="hm-primary-") as folder:
        server = primary(pathlib.Path(folder), *arguments, **options)
        try:
            yield server
        except BaseException:
            print((server.directory / "log").read_text()[-3000:], file=sys.stderr)
            raise
        finally:
            server.stop()


def follow(kind):
    """The zone as it is, then a change of which the node is told: with a key, which it needs for both."""
    with Cluster() as cluster:
        port = free_ports(1)[0]
        nodes, servers = add_nodes(cluster, [port], tsig=f", tsig: {KEY}")
        until("a key", lambda: nodes[0].cli("dns key add", KEY).returncode == 0)
        done = nodes[0].cli("dns key export", KEY, "--server-type", kind.form)
        assert done.returncode == 0, done
        with running(kind, port, [server[1] for server in servers], done.stdout) as primary:
            for server in servers:
                until("the zone is there", lambda at=server: serial(at, ZONE) == 1)
            for question in QUERIES.replace("\n", "|").split("|"):
                name, record = question.split()
                ours, theirs = (simplified(dig(at, name, record)) for at in (servers[0][1], port))
                assert ours == theirs, (question, ours, theirs)
            for change in range(2, 5):
                primary.change(RECORDS.replace("mail A 10.0.0.25", f"mail A 10.0.1.{change}\nm{change} A 10.0.0.1"))
                for server in servers:
                    until("the change is there", lambda at=server, now=change: serial(at, ZONE) == now)
                    assert lookup(server, f"mail.{ZONE}", A)[1] == [(A, 300, bytes([10, 0, 1, change]))]
                    assert lookup(server, f"m{change}.{ZONE}", A)[0] == NOERROR
                    assert lookup(server, f"m{change - 1}.{ZONE}", A)[1] == []
                assert f"m{change}.{ZONE}. 300 in a 10.0.0.1" in transferred(servers[0][1]), "others take it from here"
            for node in nodes:
                node.wait_for_log(f"serial=4 from=127.0.0.1:{port} how={kind.how}")
            report = nodes[1].json("dns zones")[0]["transfers"]
            assert [(one["node"], one["from"], one["serial"]) for one in report if "from" in one] == \
                [(node.name, f"127.0.0.1:{port}", 4) for node in nodes], report
            assert all(one["expires"] > one["time"] and "problem" not in one for one in report if "from" in one), report
            text = nodes[1].cli("dns zones").stdout
            assert re.search(rf"^{ZONE} +n1 +from 127.0.0.1:{port} +4 +refreshed \d+ s ago, expires in \d d$",
                             text, re.M), text


def test_a_secondary_follows_nsd():
    follow(Nsd)


def test_a_secondary_follows_knot():
    follow(Knot)


def test_a_secondary_follows_bind():
    follow(Bind)


def test_a_zone_fails_over_between_primaries_and_then_expires():
    """The second one is asked then. When none is left, the zone expires, also for a node that starts later; and it is
    there again with the primary."""
    with Cluster() as cluster:
        ports = free_ports(2)
        with running(Nsd, ports[1], [], times="1 1 6") as primary:
            primary.stop()
            primary.write(RECORDS + "".join(f'big{i} TXT "{"x" * 250}"\n' for i in range(17000)))  # more than 4 MiB
            primary.start()
            (node,), (server,) = add_nodes(cluster, ports, 1)
            until("the zone is there", lambda: serial(server, ZONE) == 2)
            done = node.cli("dns serial", ZONE, 9)
            assert done.returncode and "raise the serial on its primary" in done.stderr, done
            (file,) = until("it is on disk", lambda: list(node.data.glob("dns/secondary-" + "[0-9a-f]" * 16)))
            primary.stop()
            node.kill()
            node.start()
            until("it is answered after a restart", lambda: serial(server, ZONE) == 2)
            until("it has expired", lambda: lookup(server, f"mail.{ZONE}", A)[0] == SERVFAIL)
            until("it is told", lambda: "expired" in node.facts().get(f"dns.transfer.{ZONE}", ""))
            assert "refused" in node.facts()[f"dns.transfer.{ZONE}"].lower()
            done = node.cli("dns export", ZONE)
            assert f"mail.{ZONE}. 300 IN A 10.0.0.25" in done.stdout, ("the last records are still to be had", done.stderr)
            (report,) = node.json("dns zones")[0]["transfers"]
            assert report["node"] == "n1" and report["from"] == f"127.0.0.1:{ports[1]}", report
            assert "expired" in report["state"] and f"127.0.0.1:{ports[1]}: " in report["problem"], report
            found = json.loads(node.cli("doctor", "-c", node.file, "--format", "json").stdout)["findings"]
            found = next(one for one in found if one["check"] == "dns-transfers")
            assert ZONE in found["what"] and f"127.0.0.1:{ports[1]}: " in found["what"] and found["fix"], found
            primary.times = "1 1 1w"
            primary.write(RECORDS)
            primary.start()
            until("it is back", lambda: lookup(server, f"mail.{ZONE}", A)[0] == NOERROR)
            node.kill()
            gone = file.with_name("secondary-0123456789abcdef")  # of a zone that is not in the configuration
            gone.write_bytes(file.read_bytes())
            file.write_bytes(file.read_bytes()[:-99] + bytes(99))
            node.start()
            until("a damaged file is told", lambda: node.logged(f'file={file} reason="the file is corrupt'))
            until("the zone is transferred", lambda: lookup(server, f"mail.{ZONE}", A)[0] == NOERROR)
            assert not gone.exists()
            until("it is on disk again", file.exists)
            primary.stop()
            node.kill()
            node.start()
            until("the new file is read", lambda: serial(server, ZONE) == 3)
            primary.write(RECORDS)
            primary.start()
            until("a change is there", lambda: serial(server, ZONE) == 4)
            node.stop()
            primary.stop()
            node.start()
            assert until("it is answered after a restart", lambda: serial(server, ZONE)) == 4, "as of a minute ago"


def test_primary_errors_are_reported_with_their_reason():
    """Each refusal is told with its reason, and logged when that is another one."""
    with Cluster() as cluster:
        port, dns, control = free_ports(3)
        clock = cluster.dir / "clock"
        clock.write_text("0")
        node = cluster.add("n1", control, "control, dns, host", f"""control: {{bootstrap: true}}
dns:
  listen: ['127.0.0.1:{dns}']
  zones: [{{name: {ZONE}, sources: [{{secondary: {{from: ['127.0.0.1:{port}'], tsig: {KEY}}}}}]}}]
""").start({"LD_PRELOAD": CLOCK_LIBRARY, "HIVEMIND_CLOCK": str(clock), "ASAN_OPTIONS": "verify_asan_link_order=0"})

        def problem():
            return (node.json("dns zones") or [{}])[0].get("transfers", [{}])[0].get("problem", "")

        def tries_again():
            """A new key has it ask at once."""
            node.cli("dns key remove", "any", "--force")
            node.cli("dns key add", "any")

        def wait_for_problem(text):
            until(f"the status reports: {text}", lambda: text in problem() or tries_again())
        until("it is ready", node.is_healthy)
        wait_for_problem(f"`hivemind dns key add {KEY} --secret-file FILE`")
        assert node.cli("dns key add", KEY).returncode == 0
        wait_for_problem(f"127.0.0.1:{port}: connection refused")
        key = node.cli("dns key export", KEY, "--server-type", "knot").stdout
        with running(Knot, port, []):
            wait_for_problem(f"the server does not have key {KEY} (BADKEY)")
        other = re.sub(r'secret: "?.', lambda found: found[0][:-1] + ("B" if found[0][-1] == "A" else "A"), key)
        with running(Knot, port, [], other):
            wait_for_problem(f"the server has a different secret for key {KEY}")
        with running(Knot, port, [], key, times="1 1 1w") as primary:
            clock.write_text("-1200")
            wait_for_problem("BADTIME): correct the wrong clock")
            clock.write_text("0")
            until("the zone is there", lambda: not problem() and serial(("127.0.0.1", dns), ZONE) == 1 or tries_again())
            primary.change(RECORDS)
            until("the change is there", lambda: serial(("127.0.0.1", dns), ZONE) == 2 or tries_again())
            sites = [word for site in ("www", "new.wild", "shop") for word in ("--vhost", f"{site}.{ZONE}")]
            output = node.cli("announce", "web", "80", *sites).stderr
            assert f"shop.{ZONE} does not resolve: {ZONE} is a secondary zone" in output and output.count("does not resolve") == 1, output
        notification = query(ZONE, SOA)
        reply = send(("127.0.0.1", dns), notification[:2] + b"\x24\0" + notification[4:], source="127.0.0.9")
        assert reply[3] & 15 == 5, reply
        until("it is told who notifies", lambda: node.logged(f"zone={ZONE} from=127.0.0.9"))
        with running(Nsd, port, [], node.cli("dns key export", KEY, "--server-type", "nsd").stdout, times="1 1 1w"):
            wait_for_problem("serial 1 is lower than the local serial 2")
        wait_for_problem("connection refused")
        for word in "refused", "BADKEY", "BADSIG", "BADTIME", "serial 1 is lower":
            assert node.logged(f'"127.0.0.1:{port}: ') and word in node.log.read_text(), word


def test_the_primary_with_the_newest_serial_is_used():
    """The one with the newest version counts, also when another answers first. None of them tells of its change."""
    with Cluster() as cluster:
        ports = free_ports(2)
        with running(Nsd, ports[0], [], times="1 1 1w") as stale, running(Knot, ports[1], [], times="1 1 1w") as fresh:
            (node,), (server,) = add_nodes(cluster, ports, 1)
            until("the zone is there", lambda: serial(server, ZONE) == 1)
            fresh.change(RECORDS)
            until("the second one's change is there", lambda: serial(server, ZONE) == 2)
            stale.count = 2
            stale.change(RECORDS)
            until("the first one's change is there", lambda: serial(server, ZONE) == 3)
            node.wait_for_log(f"serial=2 from=127.0.0.1:{ports[1]}")
            node.wait_for_log(f"serial=3 from=127.0.0.1:{ports[0]}")

            done = node.cli("dns import", f"127.0.0.1:{ports[0]}", ZONE, "--format", "json")
            (output,) = json.loads(done.stdout)["not_served"]
            assert "is a secondary zone" in output, output
            node.file.write_text(re.sub(r"sources: .*?}}]", "sources: [records]", node.file.read_text()))
            node.signal(signal.SIGHUP)

            def is_own():
                assert lookup(server, f"mail.{ZONE}", A)[1], "a gap"
                return serial(server, ZONE) > 3
            until("it is the cluster's, without a gap", is_own)


def test_a_secondary_zone_becomes_primary_without_losing_records():
    """A reload with other sources loses no record of the copy: it waits until these are the zone's own."""
    with Cluster() as cluster:
        port = free_ports(1)[0]
        with running(Nsd, port, [], times="1 1 1w") as primary:
            primary.stop()
            primary.count = 2026122400
            primary.write(RECORDS)
            primary.start()
            nodes, servers = add_nodes(cluster, [port])
            for server in servers:
                until("the zone is there", lambda at=server: serial(at, ZONE) == 2026122401)
        for node in nodes:
            node.file.write_text(re.sub(r"sources: .*?}}]", "sources: [records]", node.file.read_text()))
            node.signal(signal.SIGHUP)
            until("it says what would be lost", lambda at=node: at.logged(f"`hivemind dns import FILE {ZONE}`"))
        saved = cluster.dir / "saved"
        saved.write_text(nodes[0].cli("dns export", ZONE).stdout)
        assert all(serial(server, ZONE) == 2026122401 for server in servers), "it is still the copy"
        done = nodes[0].cli("dns import", saved, ZONE)
        assert done.returncode == 0, done

        def is_own(server):
            assert lookup(server, f"mail.{ZONE}", A)[1], "a gap"
            return serial(server, ZONE) > 2026122401  # outside secondaries know that one
        for server in servers:
            until("it is the cluster's, without a gap", lambda at=server: is_own(at))


def test_a_lower_serial_is_accepted_at_expiry_or_by_command():
    """The zone is taken as the primary has it when it would expire, without a gap, or at once by command."""
    with Cluster() as cluster:
        port = free_ports(1)[0]
        with running(Knot, port, [], times="1 1 4") as primary:
            primary.stop()
            primary.count = 4000000000
            primary.write(RECORDS)
            primary.start()
            (node,), (server,) = add_nodes(cluster, [port], 1)
            until("the zone is there", lambda: serial(server, ZONE) == 4000000001)

            def set_back(count):
                primary.stop()
                primary.count, primary.times = count, "1 1 4" if count else "1h 1h 1w"
                primary.write(RECORDS)
                primary.start()
            set_back(2100000000)
            found = until("it is taken", lambda: (now := serial(server, ZONE)) != 4000000001 and [now])
            assert found == [2100000001], found
            node.wait_for_log("serial 2100000001 is lower than the local serial 4000000001")
            set_back(0)
            done = until("it is taken by command", lambda: (done := node.cli("dns transfer", ZONE)).returncode == 0 and done)
            assert f"{ZONE} has serial 1, from 127.0.0.1:{port}" in done.stdout, done
            until("it is answered", lambda: serial(server, ZONE) == 1)
            (report,) = node.json("dns zones")
            assert report["serial"] == 1 and report["names"] > 5, report
            primary.stop()
            done = node.cli("dns transfer", ZONE)
            assert done.returncode != 0 and "connection refused" in done.stderr and serial(server, ZONE) == 1, done
            assert node.cli("dns transfer", "other.example").returncode == 3


def follow_signed(policy, proved=True, alike=True):
    """A zone that Knot signs, and a change of it: the node answers with the same records as Knot (`alike`), and unbound
    believes it, and that there is nothing else. `proved`: it says so of each answer."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as folder:
        port, resolver_port = free_ports(2)
        (node,), (server,) = add_nodes(cluster, [port], 1)
        queries = QUERIES.replace("\n", "|").split("|")
        with running(Knot, port, [server[1]], policy=policy) as primary:
            keys = ["dig", "@127.0.0.1", "-p", str(port), "+short", ZONE, "DNSKEY"]
            key = until("the zone is signed", lambda: re.findall(r"^257 .*", subprocess.run(
                keys, capture_output=True, text=True, check=False).stdout, re.M))
            until("the zone is there", lambda: serial(server, ZONE))
            primary.count = 100  # beyond the serials of signatures
            primary.change(RECORDS + "m.new A 10.0.0.1\nsvc HTTPS 1 CDN.Example.ORG.")
            until("the change is there", lambda: serial(server, ZONE) == serial(("127.0.0.1", port), ZONE) > 100)
            node.wait_for_log("how=changes")
            for question in queries if alike else ():
                ours, theirs = (simplified_proof(dig(at, *question.split(), "+dnssec")) for at in (server[1], port))
                assert ours == theirs, (question, ours, theirs)
            assert any(" in https 1 " in one for one in dig_answer(server[1], "svc", "ANY")[2]), "not signatures alone"
            if policy == "nsec3: off":  # the zone is read from the disk
                node.stop()
                node.start()
                until("it is answered after a restart", lambda: serial(server, ZONE))
            resolver = unbound(server, resolver_port, pathlib.Path(folder), f"{ZONE}. IN DNSKEY {key[0]}")
            try:
                until("unbound answers", resolver.answers)
                for question in queries:
                    if "lab" not in question:  # which other servers have
                        check(resolver, server, *question.split(), proved)
                check(resolver, server, "svc", "HTTPS", proved)  # its capitals are signed
            finally:
                resolver.stop()
            done = node.cli("dns import", f"127.0.0.1:{port}", ZONE, "--dry-run")
            assert "zone was signed" in done.stdout and "`sources: [records]`" in done.stdout, done
            assert "DNSSEC" not in node.facts().get(f"dns.transfer.{ZONE}", "")


def simplified_proof(reply):
    status, flags, (answer, authority, _) = reply
    return status, flags, answer, authority


def test_a_zone_signed_with_nsec_validates():
    follow_signed("nsec3: off")


def test_a_zone_signed_with_nsec3_validates():
    follow_signed("nsec3: on\n    nsec3-iterations: 0\n    nsec3-salt-length: 0")


def test_a_zone_signed_with_nsec3_opt_out_validates():
    """Where a name is not there, there may be a zone that is not signed."""
    follow_signed("nsec3: on\n    nsec3-iterations: 10\n    nsec3-salt-length: 8\n    nsec3-opt-out: on", proved=False)


def test_a_zone_with_too_many_nsec3_iterations_is_treated_as_unsigned():
    """Nobody makes so many: resolvers believe the answers as those of a zone that is not signed."""
    follow_signed("nsec3: on\n    nsec3-iterations: 200", proved=False, alike=False)


def test_invalid_settings_are_reported_with_their_position():
    """What cannot be is told with its place."""
    with Cluster() as cluster:
        path = cluster.dir / "node.yaml"
        for zone, expected in (("sources: [records, {secondary: {from: [10.0.0.1]}}]", "cannot have other sources"),
                               ("sources: [{secondary: {tsig: ns2}}]", "'secondary' needs the key 'from'"),
                               (f"sources: [{{secondary: {{from: {['10.0.0.1'] * 17}}}}}]", "more than 16"),
                               ("sources: [{}]", "empty entry"),
                               ("sources: [{secondary: {from: [10.0.0.1]}}], dnssec: {}", "dnssec: not allowed in a secondary zone"),
                               ("sources: [{secondary: {from: ['10.0.0.1', '[fd00::1]:5353'], tsig: ns2}}]", "")):
            path.write_text(f"key_file: {cluster.key}\nname: n1\nroles: [dns]\ndns: {{zones: [{{name: {ZONE}, {zone}}}]}}\n")
            done = system.hivemind("check-config", path)
            assert (done.returncode == 0) == (not expected) and expected in done.stdout + done.stderr, (zone, done)
