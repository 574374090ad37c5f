"""While a DNS server's own address is private, only private clients resolve private names."""

import json
import re
import signal
import subprocess

import pytest

import namespaces
from cluster import Cluster, free_ports, hivemind, until

pytestmark = [pytest.mark.needs("dig"), pytest.mark.namespaces("net")]

NODE, NODE_6, PUBLIC_NODE = "10.9.0.1", "2001:db8:1::1", "203.0.113.1"
RESOLVER, STRANGER, SECONDARY = "198.51.100.9", "198.51.100.10", "198.51.100.53"
NEIGHBOR_6, STRANGER_6 = "2001:db8:1::7", "2001:db8:1:1::7"
PRIVATE_CLIENTS = "10.9.0.99", "172.31.0.9", "192.168.7.9", "100.100.0.9", "169.254.0.9", "127.0.0.9", "fd7a::9", "::1"
ZONE, DB, REVERSE_ZONE = "corp.internal", "db.corp.internal", "0.9.10.in-addr.arpa"
ZONES = f"""[{{name: {ZONE}, reverse: [10.9.0.0/24], transfer: {{to: [{SECONDARY}]}}, update: [{{tsig: acme, names: ['_acme-challenge.*']}}]}},
    {{name: home.arpa}}, {{name: example.org}}]"""
RATE_LIMIT = "rrl: {responses_per_second: 100000}"


@pytest.fixture(name="cluster")
def start_cluster():
    namespaces.enter()
    addresses = {NODE, NODE_6, PUBLIC_NODE, RESOLVER, STRANGER, SECONDARY, NEIGHBOR_6, STRANGER_6, *PRIVATE_CLIENTS} - {"::1"}
    lines = [f"addr replace {address} dev lo {'nodad' * (':' in address)}" for address in addresses]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)
    with Cluster() as cluster:
        yield cluster


class Server:
    """The only node of a cluster, with the service `db`."""

    def __init__(self, cluster, filters="", address=NODE, listen=(NODE, f"[{NODE_6}]")):
        port, self.port = free_ports(2)
        sockets = json.dumps([f"{ip}:{self.port}" for ip in listen])
        self.node = cluster.add("c1", port, "control, dns, host", "control: {bootstrap: true}\nservices: [{name: db, port: 5432}]\n"
                                f"dns:\n  listen: {sockets}\n  zones: {ZONES}\n  filters: [{filters}]\n", host=address)
        until("the node is healthy", self.node.start().is_healthy)
        until("the service resolves", lambda: self.ask("127.0.0.9", DB) == "NOERROR")

    def dig(self, source, *words):
        return subprocess.run(["dig", "+time=5", "+tries=1", "-b", source, f"@{NODE_6 if ':' in source else NODE}", "-p", str(self.port), *words],
                              capture_output=True, text=True, check=False).stdout

    def ask(self, source, *words):
        """Returns the response code."""
        output = self.dig(source, *words)
        code = re.search(r"status: (\w+)", output)
        assert "status: REFUSED" not in output or "ANSWER: 0, AUTHORITY: 0" in output, output
        return code and code[1]

    def set_filters(self, filters):
        self.node.file.write_text(re.sub(r"  filters: .*", f"  filters: [{filters}]", self.node.text))
        self.node.signal(signal.SIGHUP)

    def read_notices(self):
        report = json.loads(hivemind("doctor", "-c", self.node.file, "--format", "json", timeout=60).stdout)
        return {notice["site"]: notice for notice in report["notices"] if notice["rule"] == "private_zones"}

    def add_key(self):
        until("the key exists", lambda: self.node.cli("dns key add", "acme").returncode == 0)
        key = "{algorithm}:{key}:{secret}".format(**json.loads(self.node.cli("dns key export", "acme", "--format", "json").stdout))
        until("the server accepts the key", lambda: self.ask(NODE, "-y", key, DB) == "NOERROR")
        return key


@pytest.mark.parametrize("filters, listen", [("", (NODE, f"[{NODE_6}]")), (RATE_LIMIT, ("0.0.0.0", "[::]"))], ids=["plain", "filtered-wildcard"])
def test_only_private_clients_resolve_private_names(cluster, filters, listen):
    server = Server(cluster, filters, listen=listen)
    key = server.add_key()
    until("the address has a name", lambda: server.ask(NODE, "-x", NODE) == "NOERROR")
    queries = ([DB], ["DB.Corp.INTERNAL"], [f"_db._tcp.{ZONE}", "SRV"], [f"missing.{ZONE}"], [ZONE, "SOA"], [DB, "+dnssec"], ["db.home.arpa"],
               ["-x", NODE], [REVERSE_ZONE, "NS"], ["-y", key, DB])
    for transport in "+notcp", "+tcp":
        for query in queries:
            assert server.ask(NODE, transport, *query) in ("NOERROR", "NXDOMAIN"), query
            assert server.ask(STRANGER, transport, *query) == "REFUSED", query
        assert server.ask(STRANGER_6, transport, DB) == "REFUSED"
        for client in *PRIVATE_CLIENTS, NEIGHBOR_6:
            assert server.ask(client, transport, DB) == "NOERROR", client
        for client in STRANGER, STRANGER_6:
            assert server.ask(client, transport, "db.example.org") == "NOERROR", client


def test_a_public_zone_reveals_no_private_records(cluster):
    server = Server(cluster)
    for record in ("alias", "CNAME", f"{DB}."), ("tree", "DNAME", f"{ZONE}."), ("mail", "MX", f"10 {DB}."), ("www", "CNAME", "db.example.org."):
        until(f"{record} is added", lambda record=record: server.node.cli("dns add", "example.org", record[0], "1h", *record[1:]).returncode == 0)

    def has_address(source, *query):
        return re.search(rf"\sA\s+{NODE}\n", server.dig(source, *query)) is not None

    for query in ["alias.example.org"], ["db.tree.example.org"], ["mail.example.org", "MX"]:
        until(f"{query} has the address", lambda query=query: has_address(NODE, *query))
        assert server.ask(STRANGER, *query) == "NOERROR" and not has_address(STRANGER, *query), query
    until("an alias of a public name has the address", lambda: has_address(STRANGER, "www.example.org"))


@pytest.mark.needs("nsupdate")
def test_secondaries_and_updates_keep_working(cluster):
    server = Server(cluster)
    until("the secondary transfers the zone", lambda: DB in server.dig(SECONDARY, ZONE, "AXFR"))
    assert server.ask(SECONDARY, ZONE, "SOA") == server.ask(SECONDARY, "+tcp", ZONE, "SOA") == "NOERROR"
    assert DB not in server.dig(STRANGER, ZONE, "AXFR")
    key = server.add_key()

    def update(source, *lines, options=()):
        script = [f"server {NODE} {server.port}", f"local {source}", f"zone {ZONE}", *lines, "send", ""]
        done = subprocess.run(["nsupdate", "-y", key, *options], input="\n".join(script), capture_output=True, text=True, check=False)
        return done.stderr.split()[-1] if done.returncode else "NOERROR"

    until("a public client updates", lambda: update(STRANGER, f"update add _acme-challenge.{ZONE} 60 TXT word") == "NOERROR")
    for options in [], ["-v"]:
        assert update(NODE, f"prereq nxdomain {DB}", options=options) == "YXDOMAIN"
        assert update(STRANGER, f"prereq nxdomain {DB}", options=options) == "REFUSED"
        assert update(STRANGER, f"prereq nxdomain _acme-challenge.{ZONE}", options=options) == "YXDOMAIN"


def test_a_node_with_a_public_address_answers_everyone(cluster):
    assert Server(cluster, address=PUBLIC_NODE).ask(STRANGER, DB) == "NOERROR"


def test_the_notice_has_an_acl_that_admits_the_resolver(cluster):
    server = Server(cluster, RATE_LIMIT)
    for name in DB, "printer.lan", "other.example", f"missing.{ZONE}":
        assert server.ask(RESOLVER, name) == "REFUSED"
    assert {site: notice["count"] for site, notice in server.read_notices().items()} == {ZONE: 2}
    notice = server.read_notices()[ZONE]
    assert notice["unverified"] == {"peer": RESOLVER, "path": f"missing.{ZONE}"}
    line, = (line for line in server.node.log.read_text().splitlines() if "rule=private_zones" in line)
    assert all(text in line for text in (RESOLVER, notice["template"], notice["opens"], "unverified_path=")), line

    server.set_filters(f"{RATE_LIMIT}, {fill_template(notice)}")
    until("the resolver gets answers", lambda: server.ask(RESOLVER, DB) == "NOERROR")
    check_remedy(server)
    assert server.ask(STRANGER, "db.home.arpa") == "NOERROR", "an acl replaces the default for all zones"
    assert server.read_notices() == {}

    server.set_filters("")
    until("the default applies again", lambda: server.ask(RESOLVER, DB) == "REFUSED")


def fill_template(notice):
    return notice["template"].replace("PEER", f"{RESOLVER}/32").replace("ZONES", f"{ZONE}, {REVERSE_ZONE}")


def check_remedy(server):
    for client in RESOLVER, *PRIVATE_CLIENTS:
        assert server.ask(client, DB) == "NOERROR", client
    assert server.ask(STRANGER, DB) == server.ask(STRANGER, "-x", NODE) == "REFUSED"
    assert server.ask(STRANGER, "db.example.org") == "NOERROR"
