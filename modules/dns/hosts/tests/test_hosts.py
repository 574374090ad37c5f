"""The DNS backend `hosts`, in a node."""

import ipaddress
import os
import threading

import pytest

from cluster import BUILD, Cluster, free_ports, hivemind, until
from dnsquery import A, AAAA, NOERROR, NXDOMAIN, REFUSED, SOA, TXT, lookup, query, read, send

pytestmark = pytest.mark.skipif(not (BUILD / "modules" / "hosts.so").exists(), reason="-Dmodules omits the plugin")

PTR = 12
NAS = "nas.lab.corp.internal"


def address(text):
    ip = ipaddress.ip_address(text)
    return A if ip.version == 4 else AAAA, 60, ip.packed


def start_server(cluster, hosts, zones="{name: corp.internal, records: ['mail 60 TXT x']}", more_filters=""):
    """Returns the node, the address of its DNS server, and the path of its hosts file."""
    port, dns_port = free_ports(2)
    path = cluster.dir / "hosts"
    path.write_text(hosts)
    node = cluster.add("n1", port, "control, dns", f"""control: {{bootstrap: true}}
dns:
  listen: ["127.0.0.1:{dns_port}"]
  threads: 2
  zones: [{zones}]
  filters:
    - hosts: {{file: {path}}}
{more_filters}""").start()
    server = "127.0.0.1", dns_port
    until("the zone is served", lambda: (lookup(server, "corp.internal", SOA) or [None])[0] == NOERROR)
    return node, server, path


def test_names_in_the_hosts_file_resolve():
    with Cluster() as cluster:
        many = "".join(f"10.1.0.{i} many.lan\n" for i in range(1, 61))
        _, server, _ = start_server(cluster, f"10.0.0.5 {NAS} nas\nfd00::5 {NAS}\n10.0.0.6 mail.corp.internal\n{many}")
        assert lookup(server, NAS.upper(), A) == lookup(server, "nas", A) == (NOERROR, [address("10.0.0.5")])
        assert lookup(server, NAS, AAAA) == (NOERROR, [address("fd00::5")])
        for ip in "10.0.0.5", "fd00::5":
            assert lookup(server, ipaddress.ip_address(ip).reverse_pointer, PTR) == (
                NOERROR, [(PTR, 60, b"\3nas\3lab\4corp\10internal\0")])

        # Other types come from the zone, and an existing name is never NXDOMAIN.
        until("the zone has its record", lambda: lookup(server, "mail.corp.internal", TXT) == (NOERROR, [(TXT, 60, b"\1x")]))
        for name, kind in ("mail.corp.internal", AAAA), (NAS, TXT), ("lab.corp.internal", A):
            reply = send(server, query(name, kind))
            assert reply[3] & 15 == NOERROR and [record[0] for record in read(reply)] == [SOA], name
        assert lookup(server, "other.corp.internal", A)[0] == NXDOMAIN
        assert lookup(server, "lan", A)[0] == lookup(server, "other.lan", A)[0] == REFUSED

        assert send(server, query("many.lan", A))[2] & 2, "the UDP response is not truncated"
        assert len(lookup(server, "many.lan", A, tcp=True)[1]) == 60


def test_aliases_in_a_zone_resolve_to_names_in_the_file():
    records = [f"files 60 CNAME {NAS}.", "chain 60 CNAME files", "*.any 60 CNAME files", "old 60 DNAME lab",
               "outside 60 CNAME nas.lan.", "both 60 A 10.0.0.9", "shadowed 60 CNAME both", "large 60 CNAME many.lan.",
               "dangling 60 CNAME none"]
    with Cluster() as cluster:
        many = "".join(f"10.1.0.{i} many.lan\n" for i in range(1, 61))
        _, server, _ = start_server(cluster, f"10.0.0.5 {NAS} nas.lan both.corp.internal\n{many}",
                                    f"{{name: corp.internal, records: {records}}}")
        for alias in "files", "chain", "x.any", "nas.old", "outside", "shadowed":
            name = f"{alias}.corp.internal"
            until(f"{name} resolves", lambda n=name: lookup(server, n, A)[1][-1:] == [address("10.0.0.5")])
            assert lookup(server, name, TXT)[0] == NOERROR, name
        assert lookup(server, "dangling.corp.internal", A)[0] == NXDOMAIN
        until("the TCP response is complete", lambda: len(lookup(server, "large.corp.internal", A, tcp=True)[1]) == 61)
        assert send(server, query("large.corp.internal", A))[2] & 2, "the UDP response is not truncated"


def test_filters_and_signed_zones_take_precedence():
    with Cluster() as cluster:
        _, server, _ = start_server(cluster, "10.0.0.5 nas.corp.internal nas.signed.internal\n",
                                    "{name: corp.internal}, {name: signed.internal, dnssec: {}}",
                                    "    - acl: {allow: [127.0.0.1/32]}\n")
        assert lookup(server, "nas.corp.internal", A, source="127.0.0.1") == (NOERROR, [address("10.0.0.5")])
        assert lookup(server, "nas.corp.internal", A, source="127.0.0.2") == (REFUSED, [])
        until("the signed zone denies the name",
              lambda: lookup(server, "nas.signed.internal", A, source="127.0.0.1") == (NXDOMAIN, []))


def test_the_configuration_of_release_1_3_is_accepted():
    with Cluster() as cluster:
        node, _, path = start_server(cluster, f"10.0.0.1 {NAS}\n")
        node.file.write_text(node.text.replace(f"hosts: {{file: {path}}}", f"plugin: {{name: hosts, settings: {{file: {path}}}}}"))
        assert "plugin:" in node.file.read_text() and hivemind("check-config", node.file).returncode == 0


def test_a_reload_interrupts_no_query():
    with Cluster() as cluster:
        node, server, path = start_server(cluster, f"10.0.0.1 {NAS}\n")
        stop, answers = threading.Event(), []

        def keep_querying():
            while not stop.wait(0.001):
                answers.append(lookup(server, NAS, A))
        client = threading.Thread(target=keep_querying)
        client.start()
        try:
            path.write_text(f"10.0.0.2 {NAS}\nnonsense\n")
            until("the edit is served", lambda: lookup(server, NAS, A) == (NOERROR, [address("10.0.0.2")]))
            path.with_suffix(".new").write_text(f"10.0.0.3 {NAS}\n")
            os.replace(path.with_suffix(".new"), path)
            until("the new file is served", lambda: lookup(server, NAS, A) == (NOERROR, [address("10.0.0.3")]))
        finally:
            stop.set()
            client.join()
        assert answers and all(answer and answer[0] == NOERROR and len(answer[1]) == 1 for answer in answers)
        until("the invalid line is logged", lambda: node.logged("first_line=2"))

        path.unlink()
        os.mkfifo(path)
        until("the failure is logged", lambda: node.logged("not a regular file"))
        assert lookup(server, NAS, A) == (NOERROR, [address("10.0.0.3")])
        checked = hivemind("check-config", node.file)
        assert checked.returncode == 2 and "cannot load the hosts file" in checked.stderr, checked
