"""Static records that are added on the command line are served by every DNS server. The responses are compared with
NSD and Knot, which serve the same records from a zone file."""

import pathlib
import signal
import tempfile

import pytest

from cluster import Cluster, free_ports, until
from dns_comparison import Knot, Nsd, dig, digs, simplified
from dns_zone import LONG, QUERIES, RECORDS, ZONE, add, start
from dnsquery import A, AAAA, NOERROR, NXDOMAIN, lookup, serial
from propagation import wait_until_applied

# What others answer otherwise, and why that stays so.
EXPLAINED = {
    "Nsd": {"mail ANY": "one type is answer enough (RFC 8482, section 4.1)",
            "x.loop A": "NSD gives a CNAME twice that a wildcard makes and that leads to itself",
            "a.short A +noedns": "what a DNAME makes is not compressed: a name of 200 bytes twice goes by TCP"},
    "Knot": {"a.short A +noedns": "the same", "x.loop A": "the same",
             "mixed MX": "Knot gives the addresses of a target twice that is there twice",
             "svc SVCB": "no addresses of the target: clients ask for them, as they do with HTTPS",
             f"{LONG}.short A": "YXDOMAIN (RFC 6672, section 2.2), as NSD"},
}


@pytest.mark.needs("nsd", "knotd")
def test_answers_match_nsd_and_knot():
    """Every difference from NSD and Knot is mended or explained, by UDP with EDNS and without, and by TCP."""
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-peers-") as folder:
        nodes, servers = start(cluster)
        records = RECORDS.strip().splitlines()
        for record in records:
            add(nodes[0], record)
        wait_until_applied(*nodes)
        soa = dig(servers[0][1], "@", "SOA")[2][0][0]
        text = "\n".join([f"$ORIGIN {ZONE}.", soa, "@ 3600 NS ns1", "ns1 3600 A 127.0.0.1", *records, ""])
        questions = QUERIES.replace("\n", "|").strip("|").split("|")
        for kind, port in zip((Nsd, Knot), free_ports(2)):
            directory = pathlib.Path(folder) / kind.__name__
            directory.mkdir()
            peer = kind(directory, port, text)
            try:
                wrong = []
                for form in (["+bufsize=1232"], ["+noedns"], ["+tcp"]):
                    for question, *pair in zip(questions, digs(servers[0][1], questions, *form), digs(port, questions, *form)):
                        ours, theirs = map(simplified, pair)
                        explained = EXPLAINED[kind.__name__].keys() & {question, f"{question} {form[0]}"}
                        if ours != theirs and not explained:
                            wrong.append("\n  ".join([f"{question} {form[0]}", f"ours {ours}", f"{kind.__name__:4} {theirs}"]))
                assert not wrong, "\n".join([f"{len(wrong)} differ", *wrong])
            finally:
                peer.stop()


def test_record_changes_reach_every_server_and_survive_a_restart():
    """Whichever node is asked; after a restart; with every refusal in a sentence."""
    with Cluster() as cluster:
        nodes, servers = start(cluster, 2)

        def answers(name, code, *addresses):
            wanted = code, sorted(bytes(map(int, address.split("."))) for address in addresses)
            for server in servers:
                until(f"{server} answers {name}", lambda s=server: (
                    (reply := lookup(s, f"{name}.{ZONE}", A)) and (reply[0], sorted(r[2] for r in reply[1])) == wanted))

        add(nodes[0], "db 300 A 10.0.0.1")
        add(nodes[1], "db 300 A 10.0.0.2")
        answers("db", NOERROR, "10.0.0.1", "10.0.0.2")
        until("one serial", lambda: len({serial(server, ZONE) for server in servers}) == 1)
        listed = nodes[1].json("dns list", ZONE)
        assert [(r["name"], r["ttl"], r["type"], r["data"]) for r in listed] == [
            ("db", 300, "A", "10.0.0.1"), ("db", 300, "A", "10.0.0.2")], listed
        assert nodes[1].cli("dns remove", ZONE, "db", "A", "10.0.0.1").returncode == 0
        answers("db", NOERROR, "10.0.0.2")
        for node in nodes:
            assert node.stop() == 0
            node.start()
            until("it is ready again", node.is_healthy)
        answers("db", NOERROR, "10.0.0.2")

        for record in ('caa 300 CAA 0 issue "ca.example.org"', "loc 300 LOC 52 22 23.000 N 4 53 32.000 E -2.00m 0.00m 10000m 10m"):
            add(nodes[0], record)
            name, _, kind, data = record.split(maxsplit=3)
            listed = next(one for one in nodes[0].json("dns list", ZONE) if one["name"] == name)
            report = until("it is answered", lambda n=name, k=kind: nodes[0].json("dns query", f"{n}.{ZONE}", k)["records"])
            assert listed["type"] == kind and report == [f"{name}.{ZONE}. 300 IN {kind} {listed['data']}"], (listed, report)
            assert "\\#" not in listed["data"], listed

        assert nodes[0].cli("announce", "web", 80, "--timeout", "10s").returncode == 0
        until("the service is served", lambda: lookup(servers[0], f"web.{ZONE}", A)[1])
        for words, code, why in [
                (("web", 60, "A", "10.0.0.9"), 1, "is a service of the cluster"),
                (("_web._tcp", 60, "SRV", "1 1 1 db"), 1, "is a service of the cluster"),
                (("db", 60, "CNAME", "web"), 1, "a CNAME cannot coexist"),
                (("x.example.org.", 60, "A", "10.0.0.9"), 64, "is outside zone corp.internal"),
                (("x", 60, "A", "10.0.0"), 64, "is not valid A record data"),
                (("x", 60, "NOPE", "1"), 64, "is not a record type"),
                (("x", "soon", "A", "10.0.0.9"), 64, "invalid TTL"),
                (("@", 60, "CNAME", "x"), 64, "at the zone apex"),
                (("b\u00fccher", 60, "A", "10.0.0.9"), 64, "xn--"),
                (("x", 60, "SOA", "a b 1 1 1 1 1"), 64, "cannot be added")]:
            done = nodes[1].cli("dns add", ZONE, *words)
            assert why in done.stderr and done.returncode != 0, (words, code, done)
        for data, warns in ("10 db", False), ("10 192.0.2.25", True), ("10 mail.example.org.", False):
            done = nodes[1].cli("dns add", ZONE, "mx", 60, "MX", data)
            assert done.returncode == 0 and (f"the target 192.0.2.25.{ZONE}" in done.stdout) == warns, done
        done = nodes[1].cli("dns set", ZONE, "mx", 60, "MX", "10 192.0.2.26", "20 db")
        assert done.returncode == 0 and done.stdout.count("does not exist yet") == 1, done
        done = nodes[1].cli("dns add", ZONE, "s1._domainkey", 60, "TXT", f'"v=DKIM1; p={"x" * 400}"')
        assert done.returncode == 0, done
        assert nodes[1].json("dns list", ZONE)[-1]["data"].count('" "') == 1
        done = nodes[1].cli("dns remove", ZONE, "nobody")
        assert done.returncode == 3 and "no such static record" in done.stderr, done
        # In one step: one event, and a CNAME, which could not stand beside another, takes the other's place.
        wait_until_applied(*nodes)
        before = nodes[0].json("dns list", ZONE)
        done = nodes[1].cli("dns set", ZONE, "db", "1h", "A", "10.0.0.3", "10.0.0.4", "10.0.0.3")
        assert done.returncode == 0, done
        answers("db", NOERROR, "10.0.0.3", "10.0.0.4")
        others = [one for one in nodes[0].json("dns list", ZONE) if one["name"] != "db"]
        assert others == [one for one in before if one["name"] != "db"]
        for target in ("db", "caa"):
            assert nodes[0].cli("dns set", ZONE, "alias", 60, "CNAME", target).returncode == 0
        report = [one["data"] for one in nodes[0].json("dns list", ZONE) if one["name"] == "alias"]
        assert report == ["caa"] or report == [f"caa.{ZONE}."], report
        for words, why in [(("db", 60, "A", "10.0.0.5", "10.0.0"), "is not valid A record data"),
                           (("db", 60, "A"), "expected ZONE NAME TTL TYPE DATA.."),
                           (("alias", 60, "CNAME", "db", "caa"), "only one is allowed"),
                           (("web", 60, "A", "10.0.0.9"), "is a service of the cluster")]:
            done = nodes[1].cli("dns set", ZONE, *words)
            assert done.returncode != 0 and why in done.stderr, (words, done)
        answers("db", NOERROR, "10.0.0.3", "10.0.0.4")
        assert nodes[0].cli("dns remove", ZONE, "db").returncode == 0
        answers("db", NXDOMAIN)
        assert nodes[0].stop() == 0
        done = nodes[1].cli("dns add", ZONE, "db", 60, "A", "10.0.0.9", "--timeout", "1s")
        assert done.returncode == 5 and "cannot confirm" in done.stderr, done


def test_custom_name_servers_join_or_replace_those_of_the_cluster():
    """Beside those of the cluster, by command, import and file; or instead of them, if records come first."""
    with Cluster() as cluster:
        (node,), (server,) = start(cluster)

        def names():
            return sorted(line.split()[-1] for line in dig(server[1], "@", "NS")[2][0])

        def reload(before, after):
            node.text = node.text.replace(before, after)
            node.file.write_text(node.text)
            node.signal(signal.SIGHUP)
        own = f"ns1.{ZONE}."
        add(node, "@ 60 NS ns.provider.example.")
        until("it is beside ours", lambda: names() == ["ns.provider.example.", own])
        file = cluster.dir / "zone"
        file.write_text(f"$TTL 60\n@ SOA a b 1 1 1 1 1\n@ NS ns2.provider.example.\n@ NS {own}\n@ MX 10 mail\n")
        assert node.cli("dns import", file, ZONE).returncode == 0
        until("the import is there", lambda: dig(server[1], "@", "MX")[2][0])
        assert names() == ["ns.provider.example.", own]
        assert node.cli("dns import", file, ZONE, "--nameservers").returncode == 0
        until("it has the file's", lambda: names() == ["ns.provider.example.", own, "ns2.provider.example."])
        reload(f"name: {ZONE}, ", f"name: {ZONE}, sources: [records, cluster], ")
        until("ours are ours alone", lambda: names() == ["ns.provider.example.", own, "ns2.provider.example."])
        assert node.cli("dns remove", ZONE, "@", "NS", own).returncode == 0
        until("the added ones alone", lambda: names() == ["ns.provider.example.", "ns2.provider.example."])
        (report,) = node.json("dns zones")
        assert report["serial"] == serial(server, ZONE) and report["names"] > 1 and report["age"] < 60, report
        assert node.cli("dns add", ZONE, "more", 60, "A", "10.0.0.1").returncode == 0
        until("it has one more", lambda: node.json("dns zones")[0]["names"] == report["names"] + 1)
        assert node.cli("dns remove", ZONE, "@", "NS").returncode == 0
        until("the cluster's, as there are no others", lambda: names() == [own])
        reload("sources: [records, cluster], ", "records: ['@ 1h NS ns.provider.example.'], ")
        until("that of the file", lambda: names() == ["ns.provider.example.", own])
        add(node, "@ 60 NS ns2.provider.example.")
        until("one beside that of the file", lambda: names() == ["ns.provider.example.", own, "ns2.provider.example."])
        assert node.cli("dns remove", ZONE, "@", "NS").returncode == 0
        assert node.cli("dns add", ZONE, "late", 60, "A", "10.0.0.1").returncode == 0
        assert node.cli("dns add", ZONE, "late", 60, "TXT", "x").returncode == 0
        reload("provider.example.']", "provider.example.', 'late 1h A 10.0.0.2']")
        until("what was added gives way", lambda: "Not served: late has A records from `dns add`" in node.cli("dns list", ZONE).stdout)
        assert node.cli("dns list", ZONE).stdout.count("Not served") == 1, "NS records of the zone's own name add up"
        reload("records: ['@ 1h NS ns.provider.example.', 'late 1h A 10.0.0.2'], nameservers: {", "nameservers: {ns.other.example: 192.0.2.1, ")
        until("the one outside", lambda: names() == ["ns.other.example.", own])
        assert lookup(server, f"ns.other.example.{ZONE}", A)[0] == NXDOMAIN


def test_serials_can_be_raised_for_secondaries():
    """Secondaries that know a later serial from another server take the zone from all of ours."""
    with Cluster() as cluster:
        nodes, servers = start(cluster, 2)
        wanted = serial(servers[0], ZONE) + 2000000000
        done = nodes[0].cli("dns serial", ZONE, wanted)
        assert done.returncode == 0, done
        for server in servers:
            until("the serial is raised", lambda s=server: wanted <= serial(s, ZONE) < wanted + 100)
        done = nodes[1].cli("dns serial", ZONE, wanted - 1)
        assert done.returncode != 0 and "would not treat" in done.stderr, done
        done = nodes[1].cli("dns serial", "nobody.internal", 1)
        assert done.returncode == 3 and "does not exist" in done.stderr, done


def test_a_service_overrides_the_records_of_its_name():
    """Its records lead to the service, and none of them to the machine before: that is logged and listed."""
    with Cluster() as cluster:
        (node,), (server,) = start(cluster)
        for record in "mail 60 A 10.0.0.9", "mail 60 AAAA fd00::9", "mail 60 MX 10 mail":
            add(node, record)
        until("the records are answered", lambda: lookup(server, f"mail.{ZONE}", A)[1])
        assert "Not served" not in node.cli("dns list", ZONE).stdout
        done = node.cli("announce", "mail", 25)
        assert done.returncode == 0 and f"mail.{ZONE} has static A, AAAA records" in done.stderr, done
        add(node, "old 60 DNAME mail")
        done = node.cli("announce", "web", 25, "--vhost", f"a.site.{ZONE}", "--vhost", f"a.old.{ZONE}")
        assert done.returncode == 0 and "has static" not in done.stderr, done
        assert f"a.old.{ZONE} does not resolve: old.{ZONE} has a DNAME record" in done.stderr, done
        report = node.json("dns query", f"a.old.{ZONE}", "A", "--trace")
        assert report["records_of"] == f"old.{ZONE}" and " IN DNAME " in report["records"][0], report
        done = node.cli("dns add", ZONE, "site", 60, "DNAME", "mail")
        assert done.returncode != 0 and f"virtual hosts below site.{ZONE}" in done.stderr, done
        until("the service is answered", lambda: lookup(server, f"mail.{ZONE}", A)[1][0][2] != bytes([10, 0, 0, 9]))
        assert lookup(server, f"mail.{ZONE}", AAAA) == (NOERROR, [])
        until("it is logged", lambda: node.logged(f'msg="records not served" module=dns zone={ZONE}'))
        assert f"Not served: mail.{ZONE} is a service of the cluster" in node.cli("dns list", ZONE).stdout
        assert node.cli("withdraw", "mail").returncode == 0
        until("the records are answered again", lambda: lookup(server, f"mail.{ZONE}", AAAA)[1])

        # The zone's own name: only its addresses give way.
        for record in "@ 60 A 192.0.2.9", "@ 60 MX 10 mail", "@ 60 TXT x":
            add(node, record)
        until("the page at a provider is answered", lambda: lookup(server, ZONE, 16)[1])
        done = node.cli("announce", "shop", 25, "--vhost", ZONE)
        assert done.returncode == 0 and f" {ZONE} has static A records" in done.stderr, done
        until("the site is answered", lambda: [one[2] for one in lookup(server, ZONE, A)[1]] != [bytes([192, 0, 2, 9])])
        until("it is logged", lambda: node.logged(f'reason="{ZONE} is a virtual host of the cluster'))
        for kind in 2, 6, 15, 16:  # NS, SOA, MX, TXT
            assert lookup(server, ZONE, kind)[1], kind


def test_delegations_do_not_hide_cluster_names():
    """NS records do not hide what the cluster has at their name or below it, and are back when it is gone."""
    with Cluster() as cluster:
        (node,), (server,) = start(cluster)

        def is_referred(name):
            reply = dig(server[1], name, "A")
            return not reply[1] and not reply[2][0] and any(" ns ns.old.example." in line for line in reply[2][1])

        longest = ".".join(["a" * 60] * 4)[:252 - len(ZONE)]
        add(node, f"{longest} 60 NS ns.old.example.")  # which has no room for names below it
        for name in ("api", "shop", "a.b"):
            add(node, f"{name} 60 NS ns.old.example.")
            until("it is delegated", lambda n=name: is_referred(f"x.{n}"))
        assert node.cli("announce", "api", 8080).returncode == 0
        until("the service is answered", lambda: lookup(server, f"api.{ZONE}", A)[1])
        assert lookup(server, f"x.api.{ZONE}", A)[0] == NXDOMAIN
        add(node, "api 60 MX 10 mail")
        until("so are records beside it", lambda: dig(server[1], "api", "MX")[2][0])
        assert "api" not in node.cli("dns list", ZONE).stdout.split("NAME ")[0].replace(f"api.{ZONE} is a service", "")
        assert node.cli("announce", "web", 80, "--vhost", f"x.shop.{ZONE}", "--vhost", f"a.b.{ZONE}").returncode == 0
        for name in ("x.shop", "a.b"):
            until("the virtual host is answered", lambda n=name: lookup(server, f"{n}.{ZONE}", A)[1])
        for name, why in (("api", "is a service of the cluster"), ("shop", "virtual hosts below"), ("b", "virtual hosts below"),
                          ("host", "reserved for the cluster's hosts"), ("x._tcp", "reserved for the cluster's hosts")):
            done = node.cli("dns add", ZONE, name, 60, "NS", "ns.new.example.")
            assert done.returncode == 1 and why in done.stderr, (name, done)
        assert node.stop() == 0
        node.start()
        until("it is ready again", node.is_healthy)
        until("the service is answered again", lambda: (reply := lookup(server, f"api.{ZONE}", A)) and reply[1])
        assert node.cli("withdraw", "api").returncode == 0 and node.cli("withdraw", "web").returncode == 0
        for name in ("api", "x.shop", "a.b"):
            until("it is delegated again", lambda n=name: is_referred(n))
