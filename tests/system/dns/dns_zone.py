"""The zone of the DNS tests: its records, queries for the records, and a cluster that serves the zone."""

from cluster import free_ports, until
from dnsquery import serial

ZONE = "corp.internal"
LONG = ".".join(["x" * 63] * 3)
RECORDS = """
@ 300 MX 10 mail
@ 300 TXT "v=spf1 mx -all"
@ 300 CAA 0 issue "ca.example.org"
mail 300 A 10.0.0.25
mail 300 AAAA fd00::25
mail 300 TXT "one" "two"
mixed 60 MX 10 mail
mixed 60 MX 20 mail.example.org.
mixed 60 MX 20 Mail
_ldap._tcp 300 SRV 0 5 389 mail
_xmpp._tcp.chat 300 SRV 0 5 5222 mail
www 300 CNAME mail
far 300 CNAME www.example.org.
far2 300 CNAME far
nowhere 300 CNAME gone
one 300 CNAME two
two 300 CNAME one
self 300 CNAME self
chain1 300 CNAME chain2
chain2 300 CNAME chain3
chain3 300 CNAME www
a.b.deep 300 A 10.0.0.1
*.wild 300 A 10.0.0.2
*.wild 300 MX 10 mail
there.wild 300 TXT "there"
a.below.wild 300 A 10.0.0.3
*.alias 300 CNAME mail
*.loop 300 CNAME x.loop
*.own 300 CNAME y.wild
old 300 DNAME new
a.new 300 A 10.0.0.4
new 300 A 10.0.0.5
*.new 300 TXT "any"
out 300 DNAME example.org.
short 300 DNAME {LONG}
lab 300 NS ns.lab
lab 300 NS ns.example.org.
lab 300 DS 12345 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
ns.lab 300 A 10.0.0.53
ns.lab 300 AAAA fd00::53
branch 300 NS mail
intolab 300 CNAME x.lab
svc 300 HTTPS 1 . alpn=h2,h3 ipv4hint=10.0.0.6
svc 300 SVCB 1 mail port=8443
odd 300 TYPE65280 \\# 4 0a0b0c0d
loc 300 LOC 52 22 23.000 N 4 53 32.000 E -2.00m 0.00m 10000m 10m
sub.ptr 300 PTR mail
dot\\.within 300 A 10.0.0.7
tab\\009 300 TXT "tab"
{LABEL} 300 A 10.0.0.8
naptr 300 NAPTR 100 10 "U" "E2U+sip" "!^.*$!sip:info@example.org!" .
""".replace("{LONG}", LONG).replace("{LABEL}", "l" * 63)
QUERIES = """
@ SOA|@ NS|@ MX|@ TXT|@ A|@ CAA|@ DS|mail A|mail AAAA|MAIL a|mail MX|mail TXT|mixed MX|mixed A
_ldap._tcp SRV|_tcp SRV|_ldap._tcp A|_xmpp._tcp.chat SRV|chat A|no._tcp SRV
www A|www AAAA|www MX|www CNAME|www TXT|far A|far2 A|far CNAME|nowhere A|nowhere CNAME
one A|two A|one CNAME|self A|chain1 A|chain1 CNAME|chain1 MX|chain2 AAAA
deep A|b.deep A|a.b.deep A|c.deep A|a.a.b.deep A
x.wild A|x.wild MX|x.wild AAAA|y.x.wild A|*.wild A|there.wild A|there.wild TXT|x.there.wild A|below.wild A
a.below.wild A|b.below.wild A|wild A|x.alias A|x.alias CNAME|x.alias MX|alias A|*.alias A|a.loop A|x.loop A|x.own MX
old A|old DNAME|a.old A|a.old TXT|b.old TXT|b.old A|a.old DNAME|a.old CNAME|b.a.old A|x.out A|new A|A.Old A
LONG.short A|a.short A
lab A|lab NS|lab DS|lab SOA|x.lab A|ns.lab A|x.ns.lab A|lab MX|branch A|x.branch A|branch DS|intolab A
svc HTTPS|svc SVCB|svc A|odd TYPE65280|loc LOC|sub.ptr PTR|ptr A|naptr NAPTR|mail ANY|nobody A|a.nobody A
dot\\.within A|dot.within A|DOT\\.WITHIN A|tab\\009 TXT|\\116ab\\009 TXT|LABEL A|no\\000thing A|REST.LONG A|a.b.c.d.e.f.g.h.nobody A
""".replace("LONG", LONG).replace("LABEL", "l" * 63).replace("REST", "r" * 46)


def start(cluster, count=1):
    """A control node that is a DNS server, too, and `count - 1` more DNS servers."""
    ports = free_ports(2 * count)
    nodes = []
    for i in range(count):
        roles, text = ("control, host, dns", "control: {bootstrap: true}\n") if i == 0 else \
            ("dns", f"join: ['127.0.0.1:{ports[0]}']\n")
        nodes.append(cluster.add(f"n{i + 1}", ports[i], roles, text +
                                 f"dns: {{listen: ['127.0.0.1:{ports[count + i]}'], threads: 1, "
                                 f"zones: [{{name: {ZONE}, nameservers: {{ns1: 127.0.0.1}}}}]}}\n").start())
        until("it is ready", nodes[-1].is_healthy)
    servers = [("127.0.0.1", port) for port in ports[count:]]
    for server in servers:
        until("it answers", lambda s=server: serial(s, ZONE))
    return nodes, servers


def add(node, record):
    """Adds a record, given as `NAME TTL TYPE DATA`, and returns the completed command."""
    name, ttl, kind, data = record.split(maxsplit=3)
    done = node.cli("dns add", ZONE, name, ttl, kind, data)
    assert done.returncode == 0, (record, done.stderr)
    return done
