"""DNS UPDATE (RFC 2136) with real clients, on any DNS server of a cluster."""

import collections
import contextlib
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import tempfile

import pytest

import cluster as system
import dnsquery
import dnsupdate
from cluster import Cluster, free_ports, until
from dns_key_cluster import ZONE
from dns_update_cluster import Updated
from dnsquery import A, NS, SOA, TXT
from dnsupdate import ANY, IN, NONE, record, wire
from requirements import PATH

pytestmark = pytest.mark.needs("dig", "nsupdate", "knsupdate")


def test_clients_update_any_server():
    """By UDP and TCP; the server that was asked answers so at once, and the others soon."""
    with Cluster() as cluster:
        servers = Updated(cluster, 2)
        first, second = servers.dns
        for number, (program, tcp) in enumerate([("nsupdate", False), ("nsupdate", True), ("knsupdate", False),
                                                 ("knsupdate", True)]):
            name = f"_acme-challenge.web{number}"
            node, other = (first, second) if number % 2 else (second, first)
            line = f"{name}.{ZONE}. 60 TXT word{number}"
            assert servers.update(node, "acme", f"update add {line}", tcp=tcp, program=program) == "NOERROR"
            assert servers.query(node, name, "TXT") == [f'"word{number}"']
            until("the other server answers so", lambda o=other, n=name, i=number: servers.query(o, n, "TXT") == [f'"word{i}"'])
            assert servers.update(other, "acme", f"update delete {name}.{ZONE}. TXT", tcp=tcp, program=program) == "NOERROR"
            assert servers.query(other, name, "TXT") == []


def test_keys_change_only_the_names_that_they_are_granted():
    """By the grants of each key; what the cluster supplies stays, and challenges stand below it."""
    with Cluster() as cluster:
        servers = Updated(cluster, 1)
        node = servers.dns[0]
        assert servers.control.cli("announce", "web", 8080).returncode == 0
        until("the service is answered", lambda: servers.query(node, "web", "A"))

        def update(key, *lines):
            return servers.update(node, key, *(f"update {line}" for line in lines))

        assert update("acme", f"add _acme-challenge.web.{ZONE} 60 TXT 1") == "NOERROR"
        assert update("acme", f"add _acme-challenge.a.b.{ZONE} 60 TXT 1") == "NOERROR"
        assert update("acme", f"add _acme-challenge.{ZONE} 60 TXT 1") == "NOERROR"
        assert update("acme", f"add _acme-challenge.web.{ZONE} 60 SRV 0 0 1 x") == "REFUSED"
        assert update("acme", f"add web.{ZONE} 60 TXT 1") == "REFUSED"
        assert update("acme", f"add _acme-challenge.{ZONE} 60 TXT 2", f"add x.{ZONE} 60 TXT 1") == "REFUSED"
        assert servers.query(node, "_acme-challenge", "TXT") == ['"1"'], "a refused update leaves nothing behind"
        assert update("acme", f"delete _acme-challenge.web.{ZONE}") == "NOERROR"
        assert update("acme", f"delete nobody.{ZONE}") == "REFUSED"
        assert update("admin", f"add web.{ZONE} 60 TXT 1") == "NOERROR"
        assert update("admin", f"add web.{ZONE} 60 A 10.0.0.1") == "REFUSED"
        assert update("admin", f"delete web.{ZONE} A") == "REFUSED"
        assert update("admin", f"delete web.{ZONE}") == "REFUSED"
        assert update("admin", f"delete web.{ZONE} TXT") == "NOERROR"
        assert update("admin", f"add c.host.{ZONE} 60 A 10.0.0.1") == "REFUSED"
        assert update(None, f"add x.{ZONE} 60 TXT 1") == "REFUSED"
        assert servers.update(node, "admin", f"prereq yxrrset web.{ZONE} A", f"update add x.{ZONE} 60 TXT 1") == "NOERROR"
        assert servers.update(node, "admin", f"prereq nxdomain web.{ZONE}", f"update add x.{ZONE} 60 TXT 2") == "YXDOMAIN"
        assert servers.query(node, "x", "TXT") == ['"1"']

        # A prerequisite tells no more than a question, but of names that the key may change.
        node.text += f"  filters: [acl: {{deny: [127.0.0.4/32], zones: [{ZONE}]}}]\n"
        node.file.write_text(node.text)
        node.signal(signal.SIGHUP)
        server = ("127.0.0.1", servers.ports[node.name])
        until("it is hidden", lambda: dnsquery.lookup(server, f"web.{ZONE}", A, source="127.0.0.4")[0] == dnsquery.REFUSED)
        for condition, code in ((f"yxdomain web.{ZONE}", "REFUSED"), (f"nxdomain web.{ZONE}", "REFUSED"),
                                (f"nxrrset _acme-challenge.{ZONE} TXT", "YXRRSET")):
            assert servers.update(node, "acme", "local 127.0.0.4", f"prereq {condition}") == code


def test_ptr_records_can_be_added_to_reverse_zones():
    """PTR records in the networks of `reverse`: by UPDATE, command and import, beside those of the cluster's hosts."""
    with Cluster() as cluster:
        servers = Updated(cluster, 2, ", reverse: [127.0.0.0/24, 'fd00::/64'], transfer: {to: [127.0.0.1]}")
        net, secrets = "0.0.127.in-addr.arpa", {key: servers.secret(key) for key in ("admin", "acme")}
        location = "127.0.0.1", servers.ports["d2"]
        node = servers.control

        def names(address):
            answers = [subprocess.run(["dig", "+short", "+time=2", "+tries=1", "@127.0.0.1", "-p", str(port), "-x", address],
                                      capture_output=True, text=True, check=False).stdout.split() for port in servers.ports.values()]
            return answers[0] if answers[0] == answers[1] else None

        def update(key, name, *changes):
            changes = changes or [record(f"{name}.{net}", 12, IN, 60, wire(f"laptop.{ZONE}"))]
            return dnsupdate.send_update(location, dnsupdate.sign(dnsupdate.message(net, changes=changes), key, secrets[key]))
        host = until("the host has its name", lambda: names("127.0.0.1"))
        assert update("admin", 77) == "NOERROR"
        until("it has a name", lambda: names("127.0.0.77") == [f"laptop.{ZONE}."])
        assert update("acme", 78) == update("admin", 1) == "REFUSED"
        for name, kind, data, why in ((1, "PTR", "x.", "address of a host in the cluster"), (9, "NS", "x.", "cannot delegate")):
            done = node.cli("dns add", net, name, "1h", kind, data)
            assert done.returncode == 1 and why in done.stderr, done
        assert node.cli("dns add", net, 80, "1h", "PTR", f"printer.{ZONE}.").returncode == 0
        six = "0." * 14 + "d.f.ip6.arpa"
        assert node.cli("dns add", six, "5" + ".0" * 15, "1h", "PTR", f"six.{ZONE}.").returncode == 0
        file = cluster.dir / "reverse"
        file.write_text(f"$TTL 60\n@ SOA a b 1 1 1 1 1\n@ NS ns.old.example.\n81 PTR old.{ZONE}.\n1 PTR one.{ZONE}.\n82 CNAME 80\n")
        done = node.cli("dns import", file, net)
        assert done.returncode == 0 and "address of a host in the cluster" in done.stdout + done.stderr, done
        for address, name in ("127.0.0.80", "printer"), ("127.0.0.81", "old"), ("fd00::5", "six"):
            until("it has a name", lambda a=address, n=name: names(a) == [f"{n}.{ZONE}."])
        until("the alias leads there", lambda: (names("127.0.0.82") or [""])[-1] == f"printer.{ZONE}.")
        assert names("127.0.0.1") == host
        assert {one["name"] for one in node.json("dns list", net)} == {"1", "77", "80", "81", "82"}
        taken = subprocess.run(["dig", "@127.0.0.1", "-p", str(location[1]), "+noall", "+answer", net, "AXFR"], capture_output=True,
                               text=True, check=False).stdout
        assert f"laptop.{ZONE}." in taken and f"old.{ZONE}." in taken and host[0] in taken, taken
        assert update("admin", 77, at("x", A, ANY)) == "NOTZONE"
        assert update("admin", 77, record(f"77.{net}", 12, ANY)) == "NOERROR"
        until("its name is gone", lambda: names("127.0.0.77") == [])


def test_a_repeated_update_is_done_once():
    """Also by another way: over TCP, at another server, and after somebody has undone it. It gets the first answer."""
    with Cluster() as cluster:
        servers = Updated(cluster, 2)
        addresses = [("127.0.0.1", port) for port in servers.ports.values()]
        secret = servers.secret("admin")

        def again(update):
            return [dnsupdate.send_update(location, update, tcp) for location in addresses for tcp in (False, True)]

        def gone(name):
            for node in servers.dns:
                until(f"{node.name} has it no more", lambda n=node: servers.query(n, name, "A") == [])

        free = dnsupdate.message(ZONE, [at("once", ANY, NONE)], [put("once", A, ONE)])
        signed = dnsupdate.sign(free, "admin", secret)
        assert again(signed) == ["NOERROR"] * 4
        late = dnsupdate.sign(dnsupdate.message(ZONE, [at("once", ANY, NONE)], [put("once", A, TWO)]), "admin", secret)
        assert dnsupdate.send_update(addresses[0], late) == "YXDOMAIN"
        same = dnsupdate.sign(dnsupdate.message(ZONE, changes=[put("once", A, ONE)]), "admin", secret)
        assert dnsupdate.send_update(addresses[0], same) == "NOERROR", "nothing was to be changed"
        assert servers.update(servers.dns[0], "admin", f"update delete once.{ZONE} A") == "NOERROR"
        gone("once")
        assert again(signed) == again(same) == ["NOERROR"] * 4
        assert again(late) == ["YXDOMAIN"] * 4
        gone("once")


def test_concurrent_updates_on_two_servers_all_apply():
    """Two servers get updates of the same names over one connection each: all are done, in shared writes, and
    another one with a prerequisite is done once."""
    with Cluster() as cluster:
        servers = Updated(cluster, 2)
        secret = servers.secret("admin")
        sockets = []
        for number, port in enumerate(servers.ports.values()):
            updates = [dnsupdate.sign(dnsupdate.message(ZONE, changes=[put(f"n{i % 10}", A, bytes([10, number, 0, i]))]),
                                      "admin", secret) for i in range(200)]
            updates += [dnsupdate.sign(dnsupdate.message(ZONE, [at("first", ANY, NONE)],
                                                         [put("first", A, bytes([10, number, 1, i]))]), "admin", secret)
                        for i in range(10)]
            sockets.append(socket.create_connection(("127.0.0.1", port), timeout=30))
            sockets[-1].sendall(b"".join(struct.pack("!H", len(update)) + update for update in updates))
        codes = collections.Counter()
        for connection in sockets:
            with connection, connection.makefile("rb") as stream:
                for _ in range(210):
                    reply = stream.read(int.from_bytes(stream.read(2), "big"))
                    codes[dnsupdate.CODES[reply[3] & 15]] += 1
        assert codes == {"NOERROR": 401, "YXDOMAIN": 19}, codes
        for node in servers.dns:
            until("all are there", lambda n=node: len(servers.query(n, "n3", "A")) == 40)
            assert len(servers.query(node, "first", "A")) == 1


def test_long_updates_are_accepted_over_tcp():
    """Over TCP they may be longer than a query; another message of that size ends the connection."""
    with Cluster() as cluster:
        servers = Updated(cluster, 1)
        server = "127.0.0.1", servers.ports["d1"]
        update = dnsupdate.message(ZONE, changes=[put(f"n{i}", TXT, text("x" * 200)) for i in range(250)])
        assert len(update) > 50000
        assert dnsupdate.send_update(server, dnsupdate.sign(update, "admin", servers.secret("admin")), tcp=True) == "NOERROR"
        assert servers.query(servers.dns[0], "n249", "TXT") == [f'"{"x" * 200}"']
        assert dnsupdate.send_update(server, update[:2] + bytes(2) + update[4:], tcp=True) is None


def test_an_update_without_a_quorum_fails_and_is_not_applied_later():
    """SERVFAIL, and the update does not appear later."""
    with Cluster() as cluster:
        servers = Updated(cluster, 1)
        node = servers.dns[0]
        assert servers.update(node, "admin", f"update add before.{ZONE} 60 A 10.0.0.1") == "NOERROR"
        servers.control.kill()
        for name in ("late", "later"):  # what was on its way at the deadline is given up with the next connection
            assert servers.update(node, "admin", f"update add {name}.{ZONE} 60 A 10.0.0.1", tcp=True) == "SERVFAIL"
        servers.control.start()
        until("updates are taken again",
              lambda: servers.update(node, "admin", f"update add after.{ZONE} 60 A 10.0.0.1", tcp=True) == "NOERROR")
        assert [servers.query(node, name, "A") for name in ("before", "late", "after")] == [["10.0.0.1"], [], ["10.0.0.1"]]


# ---- message by message, as BIND and Knot do ----

CNAME, MX, AAAA, SRV, DNAME, AXFR = 5, 15, 28, 33, 39, 252
ONE, TWO = bytes([10, 0, 0, 1]), bytes([10, 0, 0, 2])
SOA_DATA = wire(f"ns1.{ZONE}") + wire("b") + bytes([0x7f] * 4 + [0] * 16)


def at(name, *rest, **more):
    return record(f"{name}.{ZONE}" if name != "@" else ZONE, *rest, **more)


def put(name, kind, data, ttl=60):
    return at(name, kind, IN, ttl, data)


def text(word):
    return bytes([len(word)]) + word.encode()


# What, prerequisites, changes. Each follows those before it.
UPDATES = [
    ("nothing", [], []),
    ("an address", [], [put("a", A, ONE)]),
    ("the same again", [], [put("a", A, ONE)]),
    ("a second one with another TTL", [], [put("a", A, TWO, 300)]),
    ("names in capitals", [], [put("A", TXT, text("Word")), put("MX", MX, b"\0\5" + wire(f"Ns1.{ZONE}"))]),
    ("there: name in use", [at("a", ANY, ANY)], [put("there1", A, ONE)]),
    ("not there: name in use", [at("x", ANY, ANY)], [put("there2", A, ONE)]),
    ("not there: name not in use", [at("x", ANY, NONE)], [put("there3", A, ONE)]),
    ("there: name not in use", [at("a", ANY, NONE)], [put("there4", A, ONE)]),
    ("there: set exists", [at("a", A, ANY)], [put("there5", A, ONE)]),
    ("not there: set exists", [at("a", AAAA, ANY)], [put("there6", A, ONE)]),
    ("not there: set does not exist", [at("a", AAAA, NONE)], [put("there7", A, ONE)]),
    ("there: set does not exist", [at("a", A, NONE)], [put("there8", A, ONE)]),
    ("the exact set", [at("a", A, IN, 0, TWO), at("a", A, IN, 0, ONE)], [put("exact1", A, ONE)]),
    ("a part of the set", [at("a", A, IN, 0, ONE)], [put("exact2", A, ONE)]),
    ("more than the set", [at("a", A, IN, 0, data) for data in (ONE, TWO, bytes(4))], [put("exact3", A, ONE)]),
    ("the exact sets of two names", [at("a", A, IN, 0, ONE), at("exact1", A, IN, 0, ONE), at("a", A, IN, 0, TWO)],
     [put("exact4", A, ONE)]),
    ("the apex is in use", [at("@", ANY, ANY)], [put("apex1", A, ONE)]),
    ("the apex has an SOA", [at("@", SOA, ANY)], [put("apex2", A, ONE)]),
    ("the apex has no SOA", [at("@", SOA, NONE)], [put("apex3", A, ONE)]),
    ("the data of the SOA", [at("@", SOA, IN, 0, SOA_DATA)], [put("apex4", A, ONE)]),
    ("the data of an SOA elsewhere", [at("a", SOA, IN, 0, SOA_DATA)], [put("apex5", A, ONE)]),
    ("an empty name above others", [], [put("low.deep", A, ONE)]),
    ("an empty name is not in use", [at("deep", ANY, NONE)], [put("empty1", A, ONE)]),
    ("a prerequisite with a TTL", [at("a", ANY, ANY, 1)], []),
    ("a prerequisite with data", [at("a", A, ANY, 0, ONE)], []),
    ("a prerequisite of class 3", [at("a", A, 3)], []),
    ("a prerequisite outside the zone", [record("other.example", A, ANY)], []),
    ("a prerequisite that fails, and a bad change", [at("x", ANY, ANY)], [at("a", A, 3)]),
    ("a CNAME beside others", [], [put("a", CNAME, wire(f"b.{ZONE}"))]),
    ("a CNAME", [], [put("c", CNAME, wire(f"a.{ZONE}"))]),
    ("others beside a CNAME", [], [put("c", A, ONE)]),
    ("another CNAME", [], [put("c", CNAME, wire(f"exact1.{ZONE}"))]),
    ("addresses instead of a CNAME", [], [at("c", CNAME, ANY), put("c", A, TWO)]),
    ("a CNAME instead of addresses", [], [at("c", ANY, ANY), put("c", CNAME, wire(f"a.{ZONE}"))]),
    ("one record goes", [], [at("a", A, NONE, 0, ONE)]),
    ("one that is not there", [], [at("a", A, NONE, 0, bytes(4))]),
    ("a set goes", [], [at("a", A, ANY)]),
    ("a set that is not there", [], [at("a", AAAA, ANY)]),
    ("a name goes", [], [at("a", ANY, ANY)]),
    ("a name that is not there", [], [at("nobody", ANY, ANY)]),
    ("added and removed", [], [put("b", A, ONE), at("b", ANY, ANY)]),
    ("removed and added", [], [put("b", A, ONE), at("b", A, ANY), put("b", A, TWO)]),
    ("a change outside the zone", [], [put("b", TXT, text("1")), record("other.example", A, IN, 60, ONE)]),
    ("a change of class 3", [], [put("b", TXT, text("2")), at("b", A, 3)]),
    ("before the next", [], [put("ttl", A, ONE)]),
    ("a removal with a TTL", [], [at("ttl", A, ANY, 1)]),
    ("a removal of a set with data", [], [at("b", A, ANY, 0, TWO)]),
    ("an addition of type ANY", [], [put("b", ANY, b"")]),
    ("an addition of type AXFR", [], [put("b", AXFR, b"")]),
    ("a removal of type AXFR", [], [at("b", AXFR, ANY)]),
    ("a removal of one record of type ANY", [], [at("b", ANY, NONE)]),
    ("malformed data", [], [put("b", A, b"123")]),
    ("no data", [], [put("b", A, b"")]),
    ("a removal of one record without data", [], [at("b", A, NONE)]),
    ("the SOA goes", [], [at("@", SOA, ANY)]),
    ("the SOA record goes", [], [at("@", SOA, NONE, 0, SOA_DATA)]),
    ("the NS set goes", [], [at("@", NS, ANY)]),
    ("the last NS record goes", [], [at("@", NS, NONE, 0, wire(f"ns1.{ZONE}"))]),
    ("another server of the zone", [], [put("@", NS, wire("ns.provider.example"), 3600)]),
    ("that server is there", [at("@", NS, IN, 0, wire(f"ns1.{ZONE}")), at("@", NS, IN, 0, wire("ns.provider.example"))],
     [put("served", A, ONE)]),
    ("the whole NS set goes", [], [at("@", NS, ANY)]),
    ("that server goes", [], [at("@", NS, NONE, 0, wire("ns.provider.example"))]),
    ("an MX record of the apex", [], [put("@", MX, b"\0\5" + wire(f"ns1.{ZONE}"))]),
    ("all of the apex goes", [], [at("@", ANY, ANY)]),
    ("a CNAME of the apex", [], [put("@", CNAME, wire(f"b.{ZONE}"))]),
    ("an old SOA", [], [put("@", SOA, wire("a") + wire("b") + bytes(20))]),
    ("an SOA elsewhere", [], [put("b", SOA, SOA_DATA)]),
    ("a newer SOA", [], [put("@", SOA, SOA_DATA)]),
    ("a wildcard", [], [put("*.wild", TXT, text("any"))]),
    ("a wildcard's name is not in use", [at("x.wild", ANY, NONE)], [put("wild1", A, ONE)]),
    ("a type that nobody knows", [], [put("odd", 65280, b"\1\2\3")]),
    ("a service", [], [put("_x._tcp", SRV, bytes([0, 1, 0, 2, 0, 3]) + wire(f"b.{ZONE}"))]),
    ("a TTL of three weeks", [], [put("slow", A, ONE, 3 * 604800)]),
    ("a DNAME", [], [put("d", DNAME, wire(f"b.{ZONE}"))]),
    ("names below a DNAME", [], [put("x.d", A, ONE)]),
    ("other servers", [], [put("lab", NS, wire(f"ns.lab.{ZONE}")), put("ns.lab", A, ONE)]),
    ("fifty records", [], [put("many", TXT, text(f"{i}")) for i in range(50)]),
    ("fifty records go", [], [at("many", TXT, NONE, 0, text(f"{i}")) for i in range(50)]),
]

# Messages about the zone itself: what, whose key, the message.
MESSAGES = [
    ("not signed", None, dnsupdate.message(ZONE, changes=[put("b", A, ONE)])),
    ("of another zone", "admin", dnsupdate.message("example.org")),
    ("of another zone, not signed", None, dnsupdate.message("example.org")),
    ("of a name in the zone", "admin", dnsupdate.message(f"b.{ZONE}")),
    ("of class CH", "admin", dnsupdate.message(ZONE, zone_class=3)),
    ("of type A", "admin", dnsupdate.message(ZONE, zone_type=A)),
    ("by a key that nobody has", "other", dnsupdate.message(ZONE)),
]

# What is otherwise on purpose, and why; docs/reference/dns.md lists these cases.
EXPLAINED = {
    "not signed": {"knot": "it says that the key is missing"},
    "of another zone, not signed": {"bind": "it tells which zones it has", "knot": "the same"},
    "a prerequisite that fails, and a bad change": {"knot": "it looks at changes later"},
    "a removal with a TTL": {"knot": "it allows that"},
    "a removal of one record without data": {"knot": "it allows that"},
    "the data of the SOA": {"bind": "it compares the record", "knot": "it compares the record"},
    "a newer SOA": {"bind": "it takes it", "knot": "it takes it"},
    "a TTL of three weeks": {"bind": "a week is the most here", "knot": "a week is the most here"},
    "names below a DNAME": {"bind": "it keeps what nobody finds"},
}


class Peers:
    """BIND and Knot with the same zone and key."""

    def __init__(self, directory, name, secret):
        self.directory = directory
        ports = free_ports(2)
        self.servers = {"bind": ("127.0.0.1", ports[0]), "knot": ("127.0.0.1", ports[1])}
        (directory / "zone").write_text(
            f"$ORIGIN {ZONE}.\n$TTL 3600\n@ SOA ns1 hostmaster 1 3600 600 86400 5\n@ NS ns1\nns1 A 127.0.0.1\n")
        (directory / "knot").write_text(f"""
server:
    listen: 127.0.0.1@{ports[1]}
    rundir: {directory}
database:
    storage: {directory}
key:
  - id: {name}
    algorithm: hmac-sha256
    secret: {secret}
acl:
  - id: all
    key: {name}
    action: update
zone:
  - domain: {ZONE}
    file: {directory}/zone
    zonefile-sync: -1
    acl: all
""")
        (directory / "bind").write_text(f"""
options {{ directory "{directory}"; listen-on port {ports[0]} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }};
           pid-file none; recursion no; notify no; }};
controls {{ }};
key {name} {{ algorithm hmac-sha256; secret "{secret}"; }};
zone "{ZONE}" {{ type primary; file "zone.bind"; allow-update {{ key {name}; }}; }};
""")
        shutil.copy(directory / "zone", directory / "zone.bind")
        self.log = (directory / "log").open("w")
        self.processes = [self.start("knotd", "-c", directory / "knot"), self.start("named", "-f", "-c", directory / "bind")]
        for server in self.servers.values():
            until(f"{server} answers", lambda s=server: dnsquery.serial(s, ZONE))

    def start(self, program, *arguments):
        return subprocess.Popen([shutil.which(program, path=PATH), *arguments], stdout=self.log, stderr=self.log,
                                stdin=subprocess.DEVNULL)

    def stop(self):
        for process in self.processes:
            process.terminate()
        for process in self.processes:
            process.wait(system.DEADLINE_S)
        self.log.close()


def name_at(message, location):
    """A name, which may be compressed, and where the bytes behind it stand."""
    labels, behind = [], 0
    while message[location]:
        if message[location] >= 192:
            behind = behind or location + 2
            location = int.from_bytes(message[location:location + 2], "big") & 0x3fff
        else:
            labels.append(message[location + 1:location + 1 + message[location]].decode().lower())
            location += 1 + message[location]
    return ".".join(labels), behind or location + 1


def questions_of(changes):
    """The name and type of each set within the zone that they are about."""
    questions = set()
    for change in changes:
        name, behind = name_at(change, 0)
        kind = int.from_bytes(change[behind:behind + 2], "big")
        if name.endswith(ZONE):
            questions.update((name, k) for k in ((A, TXT) if kind in (ANY, AXFR, SOA) else (A, kind)))
    return sorted(questions)


def answered(server, name, kind):
    """The response code and the records of an answer."""
    reply = dnsquery.send(server, dnsquery.query(name, kind, options={}))
    _, location = name_at(reply, 12)
    location += 4
    records = []
    for _ in range(int.from_bytes(reply[6:8], "big")):
        owner, location = name_at(reply, location)
        found, _, ttl, size = struct.unpack("!HHIH", reply[location:location + 10])
        location += 10
        before = {NS: 0, CNAME: 0, DNAME: 0, MX: 2, SRV: 6}.get(found)
        data = reply[location:location + size] if before is None else \
            (reply[location:location + before], name_at(reply, location + before)[0])
        records.append((owner, found, ttl, data))
        location += size
    return dnsupdate.CODES[reply[3] & 15], sorted(records, key=str)


@pytest.mark.needs("knotd", "named")
def test_update_responses_match_bind_and_knot():
    """Every difference is mended or explained."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-peers-") as directory, \
            contextlib.ExitStack() as stack:
        servers = Updated(cluster, 1)
        secret = servers.secret("admin")
        peers = Peers(pathlib.Path(directory), "admin", secret)
        stack.callback(peers.stop)
        all_servers = {"ours": ("127.0.0.1", servers.ports["d1"]), **peers.servers}
        wrong = []
        for what, prerequisites, changes in UPDATES:
            codes, zones = {}, {}
            for name, server in all_servers.items():
                update = dnsupdate.message(ZONE, prerequisites, changes)
                codes[name] = dnsupdate.send_update(server, dnsupdate.sign(update, "admin", secret))
                zones[name] = {question: answered(server, *question) for question in questions_of(changes)}
            for peer in peers.servers:
                explained = EXPLAINED.get(what, {}).get(peer)
                differs = codes["ours"] != codes[peer] or zones["ours"] != zones[peer]
                if differs and not explained:
                    wrong.append(f"{what}: ours {codes['ours']}, {peer} {codes[peer]}")
                    wrong.extend(f"    {question}: ours {ours}, {peer} {zones[peer][question]}"
                                 for question, ours in zones["ours"].items() if ours != zones[peer][question])
                elif explained and not differs:
                    wrong.append(f"{what}: no difference to {peer} any more")
        for what, key, message in MESSAGES:
            signed = dnsupdate.sign(message, key, secret) if key else message
            codes = {name: dnsupdate.send_update(server, signed) for name, server in all_servers.items()}
            wrong.extend(f"{what}: {codes}" for peer in peers.servers
                         if (codes["ours"] != codes[peer]) != (peer in EXPLAINED.get(what, {})))
        assert not wrong, "\n".join(wrong)
