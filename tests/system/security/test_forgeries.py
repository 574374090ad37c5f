"""Fuzzes the records of all roles in a cluster of real nodes, because a node can write arbitrary bytes to the records
of its roles. Each round forges some records in a cluster that uses all features, runs commands and requests, and
restores the records. No node or command may be killed by a signal, and the nodes must become idle in each round.
Nodes run concurrently, so a seed does not reproduce a run exactly.

$HIVEMIND_FORGERIES_SEED, $HIVEMIND_FORGERIES_ROUNDS and $HIVEMIND_FORGERIES_SCOPES override the defaults. The test finds more
with HIVEMIND_BUILD=build-san."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import shlex
import subprocess
import sys
import time

import pytest

import dnsquery
import dnsupdate
import nginx_https
from cluster import ENVIRONMENT, HIVEMIND, free_ports, hivemind, until
from commands import Refused
from compromised_node import LIST, WRITE, Attacker, modules
from forged_values import Reader, forge_key, forge_value
from nginx import start_backend
from nginx_acme import Authority, add_nginx, https
from secure import Secure, run_ok
from site_file import force, route, site

pytestmark = [
    pytest.mark.plain,
    pytest.mark.sanitized_nginx,
    pytest.mark.slow,
    pytest.mark.namespaces("net"),
    pytest.mark.needs("nginx_module", "pebble", "uacme"),
]

ZONE, TOKEN, SESSION = "home.arpa", "t" * 40, "SESSION"
ROLES = "host, dns, dc, store, http, autoscaler, vip"
# What reads the records of each role: commands, and requests to the HTTP API, the DNS server and nginx.
READERS = {
    "dns": ["dns zones", "dns list home.arpa", "dns export home.arpa", "dns key list", "dns key export dhcp", "dns ds signed.arpa", "dns commit home.arpa",
            "dns commit signed.arpa", "dns add home.arpa pc 60 A 192.0.2.9", "dns set home.arpa post 60 MX '1 pc'", "dns remove home.arpa pc",
            "dns rollover signed.arpa", "dns rollover signed.arpa --lost", "dns serial home.arpa 2500000000", "dns notify home.arpa", "dns key add more", "dns key remove dhcp",
            "dns forget consul", "dns query pc.home.arpa A", "dns query x.signed.arpa A", "dns export signed.arpa", "dns import ZONE_FILE signed.arpa --replace",
            "announce x 80 --vhost x.home.arpa", "GET zones", "QUERY", "QUERY", "UPDATE"],
    "dc": ["dc list", "dc gip list", "dc gip add shop.home.arpa --service web --address 203.0.113.1", "dc gip remove shop.home.arpa", "dc drain", "dc undrain",
           "dc remove far", "dc remove far --lost", "dc leave", "dc add third,127.0.0.1,9", "dns list home.arpa", "QUERY"],
    "store": ["store status", "store status blog", "store list blog", "store set blog k f=1", "store query blog 'SELECT * FROM rows'", "store add blog c1",
              "store remove blog n2", "store drop blog", "store create blog", "store export blog", "GET store", "GET store/blog", "VISIT"],
    "autoscaler": ["services"],
    "vip": ["vip list", "vip move 10.9.0.100 n2", "vip move 10.9.0.100 c1", "vip remove 10.9.0.100", "vip add 10.9.0.100 --service web", "dns export home.arpa"],
    "nginx": ["https list", "https export shop.example", "https renew shop.example", "https remove own.example", "https off", "https add CERTIFICATE",
              "https on --yes --directory AUTHORITY", "announce in 80 --vhost in.home.arpa", "services", "VISIT", "VISIT"],
    "control": ["split", "split web", "split web v1=100", "split web --clear", "pause", "pause web", "resume web", "services", "services web", "doctor", "VISIT", "VISIT"],
    "http": ["GET kv/?recurse", "GET kv/?keys&separator=/", "GET kv/lock", "GET kv/a/b?raw", "GET session/list", "GET session/node/c1", "GET session/info/SESSION",
             "PUT session/renew/SESSION", "PUT session/destroy/SESSION", "PUT kv/lock?acquire=SESSION", "PUT kv/lock?release=SESSION", "PUT kv/gone?acquire=SESSION",
             "PUT kv/a/b?cas=1", "DELETE kv/?recurse"],
}
OF_ALL = ["status --all", "metrics", "doctor", "events", "GET status"]
SCOPES = """dc.state dc.gips dns.zones dns.zones_named dns.zones_consul dns.zone_options dns.zone_records dns.zone_files dns.zone_updates dns.secrets
            dns.vhosts_allow store.datasets autoscaler.orders vip.addresses nginx.https http.keys http.key_sessions http.key_delays
            dc.dns dc.federation vip.dns dns.approvals control.splits control.pauses control.restore nginx.kept_rules"""
ROLE_OF = {scope: scope.split(".")[0] for scope in SCOPES.split()}


class Victims:
    """Two nodes with all roles, an nginx, and another data centre. Each scope has records."""

    def __init__(self, cluster, elsewhere, stack):
        self.words, self.dir = {"ZONE_FILE": str(cluster.dir / "zone")}, cluster.dir
        cluster.dir.chmod(0o755)
        (self.dir / "zone").write_text("bank 60 A 192.0.2.1\n*.w 60 CNAME bank\nsub 60 NS bank\nd 60 DNAME other.example.\nt 60 TXT a b\n")
        (self.dir / "tokens").touch(0o600)
        (self.dir / "tokens").write_text(f"{TOKEN} admin\n")
        assert hivemind("keygen", "-o", self.dir / "federation.key").returncode == 0
        self.nodes = [self.add_node(cluster, "c1", f"control, attacker, {ROLES}"), self.add_node(cluster, "n2", ROLES)]
        self.attacker, self.nginx = Attacker(self.nodes[0], "attacker"), add_nginx(cluster, stack, "front")
        self.far = elsewhere.found("control, host, dc, dns", text=f"dc: {{key_file: {self.dir}/federation.key}}\n")
        self.nginx.authority = Authority(self.dir / "acme", self.nginx.values["proof"])
        stack.callback(self.nginx.authority.stop)
        self.words.update(AUTHORITY=self.nginx.authority.url, CERTIFICATE=str(nginx_https.Authority(self.dir / "own").make("own", "own.example")))
        self.fill()

    def add_node(self, cluster, name, roles):
        node = cluster.node(name, roles, join=None if name == "c1" else "c1")
        (node.api,) = free_ports(1)
        node.file.write_text(re.sub("(?m)^dns: .*", "", node.text) + (modules(cluster, "attacker") if name == "c1" else "") + f"""
dc: {{key_file: {self.dir}/federation.key}}
http: {{listen: '127.0.0.1:{node.api}', tokens: {self.dir}/tokens, consul: yes}}
autoscaler: {{pools: [{{service: pool, min: 1, start: /bin/true, stop: /bin/true}}]}}
dns:
  listen: ['127.0.0.1:{node.dns_port}']
  vhosts_allow: [home.arpa, example]
  filters: [{{near: {{clients: {{far: [127.0.0.0/8]}}}}}}]
  zones:
  - {{name: home.arpa, sources: [cluster, records, {{file: {self.dir}/zone}}], update: [{{tsig: dhcp}}], transfer: {{to: [127.0.0.0/8]}},
     reverse: [127.0.0.0/8], nameservers: {{ns: [127.0.0.1]}}, records: ['mail 60 MX 10 bank']}}
  - {{name: signed.arpa, dnssec: {{key_lifetime: 30d}}, show: {{tags: [public]}}, transfer: {{to: [127.0.0.0/8]}}}}
  - {{name: consul, compat: consul}}
""")
        if name == "c1":
            node.data.mkdir(mode=0o700)
            (node.data / "founder").touch()
        node.start()
        until("it answers", lambda: node.cli("dns zones").returncode == 0)
        return node

    def fill(self):
        c1, port = self.nodes[0], start_backend()
        force(c1, site("in.home.arpa", "in", allow=["private"]), site("shop.example", "web", route("/routed", "web", strip=True)))
        for node, lines in (
                (self.nodes[1], [f"announce web {port} --tag v2 --backup"]),
                (c1, [f"announce web {port} --vhost shop.example --vhost own.example --tag v1", "split web v1=100 v2=0",
                      "announce in 80 --vhost in.home.arpa --internal", "pause in --except private --message soon", "dns key add dhcp",
                      "dns add home.arpa pc 60 A 192.0.2.2", "dns add signed.arpa s 60 SRV '1 1 80 pc'", "store create blog", "store set blog k f=1",
                      "vip add 10.9.0.100 --service web", f"dc add far,127.0.0.1,{self.far.port} --as own",
                      "dc gip add shop.home.arpa --service web --address 203.0.113.1", "https add CERTIFICATE", "https on --yes --directory AUTHORITY"]),
                (self.far, ["announce web 80", "dc gip add shop.home.arpa --service web --address 203.0.113.2"])):
            for line in lines:
                until(line, lambda: self.command(node, line, "10s").returncode == 0)
        self.secret = re.search(r"[\w+/]{43}=", run_ok(c1, "dns key export", "dhcp"))[0]
        for lock in "gone", "lock":
            self.words[SESSION] = json.loads(self.request(c1, "PUT", "session/create", '{"TTL": "1h", "LockDelay": "60s"}'))["ID"]
            self.request(c1, "PUT", f"kv/{lock}?acquire=SESSION", "x")
            if lock == "gone":
                self.request(c1, "PUT", "session/destroy/SESSION")
        self.request(c1, "PUT", "kv/a/b", "x")
        self.read(c1, "UPDATE")
        self.write("vip.dns", "10.9.0.100", "\2" + ZONE)  # as by `vip add --sites`
        self.write("dns.approvals", "vip 10.9.0.100", "1")
        self.write("control.restore", f"marker {1:016x}", "\1\1\1\1")  # as by a recovery; nginx then writes its report
        until("a certificate is ordered", lambda: "PRIVATE KEY" in https(self.nginx, "export", "shop.example"), 60)
        for scope in ROLE_OF:
            until(f"scope {scope} has a record", lambda: self.records(scope))
        for scope in ("services_lost", "services_deployed", "services_expired", "vhosts_expired", "vhosts_dismissed",
                      "vhosts_retained", "vhosts_order", "nginx.vhosts_closed", "control.sites", "control.site_uses"):
            with pytest.raises(Refused):
                self.attacker.do(WRITE, scope, "web", "web n2 1")

    def records(self, scope):
        reader, found = Reader(self.attacker.do(LIST, scope)), {}
        while reader.at < len(reader.data):
            key = reader.take(reader.varint())
            found[key] = reader.take(reader.varint())
        return found

    def write(self, scope, key, value):
        with contextlib.suppress(Refused):
            self.attacker.do(WRITE, scope, key, value)

    def command(self, node, line, timeout="1s"):
        words = [self.words.get(word, word) for word in shlex.split(line)]
        socket = self.nginx.dir / "node.sock" if words[0] == "https" and words[1] != "list" else node.socket
        result = subprocess.run([HIVEMIND, *words, "--socket", socket, *(["--timeout", timeout] if words[0] != "doctor" else [])], env=ENVIRONMENT,
                                stdin=subprocess.DEVNULL, capture_output=True, timeout=90, check=False)
        assert result.returncode >= 0 and not re.search(b"Sanitizer|runtime error", result.stderr), (line, result.returncode, result.stderr[-3000:])
        return result

    def work(self):
        """The entries of the log, and the clock ticks of CPU time that the nodes have used."""
        index = re.search(r"(?m)^hivemind_control_commit_index (\d+)", run_ok(self.nodes[0], "metrics"))[1]
        stats = [pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().split() for node in (*self.nodes, self.far)]
        return int(index), sum(int(stat[13]) + int(stat[14]) for stat in stats)

    def await_rest(self):
        """Roles that answer each other's records without an end, or a loop, keep the nodes from it."""
        def rests():
            # The limit is a rate of CPU use, so the interval must not depend on the growing pauses of `until`.
            self.check()
            entries, ticks = self.work()
            time.sleep(0.3)
            later_entries, later_ticks = self.work()
            return later_entries == entries and later_ticks - ticks <= 3

        until("the nodes rest", rests)

    def request(self, node, method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.api, timeout=2)) as connection:
            connection.request(method, "/v1/" + path.replace(SESSION, self.words.get(SESSION, "")), body, {"X-Consul-Token": TOKEN})
            return connection.getresponse().read()

    def read(self, node, line):
        server = "127.0.0.1", node.dns_port
        with contextlib.suppress(OSError):
            if line == "QUERY":
                for name in "home.arpa", "shop.home.arpa", "pc.home.arpa", "x.w.home.arpa", "signed.arpa", "x.signed.arpa", "web.service.consul", "127.in-addr.arpa":
                    for kind in dnsquery.A, 48, 252, 255:
                        signed = dnsquery.query(name, kind, options={})
                        dnsquery.send(server, signed[:-4] + b"\x80\0\0\0", tcp=True)  # the flag DO
            elif line == "UPDATE":
                change = dnsupdate.record("u.home.arpa", dnsquery.TXT, ttl=60, data=b"\4" + random.randbytes(4))
                dnsquery.send(server, dnsupdate.sign(dnsupdate.message(ZONE, changes=[change]), "dhcp", self.secret))
            elif line == "VISIT":
                self.nginx.get("/routed", "in.home.arpa")
                self.nginx.get("/status")
                for name in "shop.example", "own.example", "in.home.arpa":
                    nginx_https.visit(self.nginx, name)
            elif line.split()[0].isupper():
                self.request(node, *line.split())
            else:
                self.command(node, line)

    def check(self):
        for node in *self.nodes, self.far:
            assert node.alive(), f"{node.name} ended with {node.process.poll()}"
        ended = re.search(".*(exited on signal|worker process .* with code [1-9]).*", self.nginx.log())  # an ACME client may fail
        assert not ended, ended[0]


def forge(victims, chance, scopes, true, history):
    """Forges a few records of one role, and returns that role."""
    role = ROLE_OF[chance.choice(scopes)]
    for _ in range(chance.choice([1, 2, 3, 6])):
        scope = chance.choice([scope for scope in scopes if ROLE_OF[scope] == role])
        key, value = chance.choice(list({**true[scope], **victims.records(scope)}.items()))
        how = chance.random()
        if how < 0.3:
            key = forge_key(chance, key)
        for _ in range(chance.choice([1, 1, 2]) * (how > 0.15)):
            value = forge_value(chance, value)[:700000]
        value = chance.choice([b"", *true[scope].values()]) if how > 0.9 else value
        history.append(f"{scope} {key[:300]} ({len(key)}) = {value[:600]} ({len(value)})")
        victims.write(scope, key, value)
        if chance.random() < 0.04 and len(value) < 20000:
            at, size = chance.choice([0, len(key) // 2, len(key)]), chance.choice([3, 3, 60, 4000])
            history.append(f"and 300 times with {size} digits at {at}")
            for number in range(300):
                victims.write(scope, (key[:at] + b"%0*d" % (size, number) + key[at:])[:4096], value)
    return role


def one_round(victims, chance, scopes, true, history):
    role = forge(victims, chance, scopes, true, history)
    lines = [*chance.choices(READERS[role], k=8), chance.choice(OF_ALL)] + ["revoke --secrets"] * (chance.random() < 0.01)
    history.append(str(lines))
    with concurrent.futures.ThreadPoolExecutor(3) as threads:
        list(threads.map(victims.read, chance.choices(victims.nodes, k=len(lines)), lines))
    if chance.random() < 0.05:
        history.append("n2 starts again")
        assert (code := victims.nodes[1].stop()) == 0, f"n2 ended with {code}"
        node = victims.nodes[1].start()
        until("it has the records", lambda: victims.check() or node.cli("dns zones").returncode == 0)
    victims.await_rest()
    for scope, records in true.items():
        for _ in range(4):  # a long list comes in part
            now = victims.records(scope)
            changed = [key for key in now.keys() | records.keys() if now.get(key) != records.get(key)]
            for key in changed:
                victims.write(scope, key, records.get(key, b""))
            if len(changed) < 30:
                break


@pytest.mark.parametrize("rounds", [pytest.param(60, marks=pytest.mark.full), pytest.param(300, marks=pytest.mark.long)], ids=["short", "long"])
def test_nodes_survive_forged_records(rounds):
    seed = int(os.environ.get("HIVEMIND_FORGERIES_SEED", "1"))
    rounds = int(os.environ.get("HIVEMIND_FORGERIES_ROUNDS", rounds))
    scopes = os.environ.get("HIVEMIND_FORGERIES_SCOPES", "").split() or list(ROLE_OF)
    for private in "/run", "/dev/shm":
        subprocess.run(["mount", "-t", "tmpfs", "none", private], check=True)
    for line in "link add eth0 up type veth peer eth1", "link set eth1 up", "address add 10.9.0.1/24 dev eth0":
        subprocess.run(["ip", *line.split()], check=True)
    chance, history = random.Random(seed), []
    with Secure() as cluster, Secure() as elsewhere, contextlib.ExitStack() as stack:
        victims = Victims(cluster, elsewhere, stack)
        true = {scope: victims.records(scope) for scope in ROLE_OF}
        try:
            for number in range(rounds):
                history.append(f"round {number}")
                one_round(victims, chance, scopes, true, history)
            until("all answer", lambda: victims.check() or all(node.cli("emit", "end").returncode == 0 for node in victims.nodes))
        except BaseException:
            print(victims.nginx.log()[-2000:], *history[-16:], sep="\n", file=sys.stderr)
            raise
