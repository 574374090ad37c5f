"""An attacker (attacker.c) with role dc, dns, vip, nginx, http or autoscaler, or with only the federation key, can do
no more than docs/security/index.md states."""

import contextlib
import itertools
import os
import re
import resource
import time

import pytest

import dnsquery
import dnsupdate
from cluster import free_ports, until
from commands import Control, Refused, name, sized, varint
from compromised_node import READ, SEND, WRITE, WRITE_LONG, Attacker, admit_attacker, modules, send_role_request
from forged_federation import MEMBER, dc_list, dc_record, found_dc, site
from propagation import wait_until_applied
from secure import Secure, run_ok, voters

pytestmark = pytest.mark.slow


def test_role_vip_cannot_redirect_virtual_hosts():
    """Neither by a node that has role dns, too, nor by a record that `vip list` does not show."""
    with Secure() as cluster:
        node, attacker = found_dc(cluster), admit_attacker(cluster, "vip")
        honest = cluster.admit("ns", "host, dns, vip")
        try:
            send_role_request(attacker.node, "vip", honest.facts()["id"], 6, name("198.51.100.66") + bytes(4))
            assert False, "it is done"
        except Refused as refusal:
            assert "role control or dns" in str(refusal), refusal
        attacker.do(WRITE, "vip.addresses", "198.51.100.66:1", name("web") + name("evil-vip"))
        run_ok(honest, "announce", "web", "80")
        admit_attacker(cluster, "dc").do(WRITE, "dc.state", "state", dc_record(MEMBER, dc_list(2, site("own", node.port))))
        run_ok(node, "revoke", "evil-dc")
        run_ok(node, "dc gip add", "shop.home.arpa", "--service", "web")
        assert "127.0.0.1" in until("it is answered", lambda: run_ok(node, "dns list", "home.arpa").partition("shop")[2])


def test_a_pool_keeps_working_after_its_order_is_deleted():
    with Secure() as cluster:
        start, log = cluster.dir / "start", cluster.dir / "started"
        start.write_text(f"#!/bin/sh\necho $HIVEMIND_ORDER >>{log}\n")
        start.chmod(0o755)
        control = cluster.found("control, autoscaler", text=f"autoscaler: {{pools: [{{service: web, min: 1, start: {start}, stop: /bin/true}}]}}\n")
        until("a host is ordered", log.exists)
        host = cluster.admit("web-1", "host", "services: [{name: web, port: 80}]\n")
        until("the order has ended", lambda: "ended" in run_ok(control, "status"))
        admit_attacker(cluster, "autoscaler").do(WRITE, "autoscaler.orders", "web", "")
        run_ok(control, "revoke", "evil-autoscaler")
        host.cli("leave")
        until("the next host is ordered", lambda: len(set(log.read_text().split())) > 1)


def found_dns(cluster, settings):
    """An honest DNS server whose zone has these settings, and an attacker on another one."""
    node = cluster.found("control, dns")
    node.stop()
    node.file.write_text(node.text.replace("{name: home.arpa}", f"{{name: home.arpa, {settings}}}"))
    node.start()
    until("its settings count", lambda: node.cli("dns commit", "home.arpa").returncode == 0)
    return node, Attacker(cluster.admit("evil-dns", "dns, attacker", modules(cluster, "attacker")), "attacker")


def records_of(node, domain, kind=dnsquery.A):
    return [data for _, _, data in dnsquery.lookup(("127.0.0.1", node.dns_port), domain, kind, tcp=True)[1]]


def test_forged_zone_file_blocks_are_repaired():
    with Secure() as cluster:
        file, true, false = cluster.dir / "zone", bytes([192, 0, 2, 1]), bytes([203, 0, 113, 66])
        file.write_text("bank 60 A 192.0.2.1\nmail 60 A 192.0.2.1\n" + "".join(f"z{i} 60 A 192.0.2.2\n" for i in range(5000)))
        node, attacker = found_dns(cluster, f"sources: [cluster, records, {{file: {file}}}]")
        until("the file is served", lambda: records_of(node, "bank.home.arpa") == [true])
        option = attacker.do(READ, "dns.zone_options", "home.arpa file")
        prefix = b"home.arpa " + option.split()[0]
        block = attacker.do(READ, "dns.zone_files", prefix + b" bank").replace(true, false)
        attacker.do(WRITE, "dns.zone_files", prefix + b" bank", block)
        attacker.do(WRITE, "dns.zone_files", prefix + b" mail", block)  # one more
        attacker.do(WRITE, "dns.zone_options", "home.arpa file", "")
        attacker.do(WRITE, "dns.zone_options", "home.arpa file", option)
        until("his address is served", lambda: records_of(node, "bank.home.arpa") == [false])
        run_ok(node, "revoke", "evil-dns")
        run_ok(node, "dns commit", "home.arpa")
        until("the file counts again", lambda: records_of(node, "bank.home.arpa") == records_of(node, "mail.home.arpa") == [true])
        until("it agrees", lambda: node.facts()["dns.file.home.arpa"].endswith(": committed"))


def test_forged_blocks_that_fill_a_write_are_repaired():
    """The write that mended them had no option, so the servers did not read them again."""
    with Secure() as cluster:
        file, true, false = cluster.dir / "zone", bytes([192, 0, 2, 1]), bytes([203, 0, 113, 66])
        names = [f"n{i:02}" for i in range(30)]  # a block for each
        file.write_text("".join(f"{one} 60 A 192.0.2.1\n" + "".join(f"{one} 60 TXT {i:0243}\n" for i in range(110)) for one in names))
        node, attacker = found_dns(cluster, f"sources: [cluster, records, {{file: {file}}}]")
        until("the file is served", lambda: records_of(node, "n00.home.arpa") == [true])
        option, size = attacker.do(READ, "dns.zone_options", "home.arpa file"), 0
        while size < 512 << 10:  # BYTES_PER_WRITE
            key = f"home.arpa {option.split()[0].decode()} {names.pop(0)}"
            block = attacker.do(READ, "dns.zone_files", key).replace(true, false)
            attacker.do(WRITE, "dns.zone_files", key, block)
            size += len(block)
        attacker.do(WRITE, "dns.zone_options", "home.arpa file", "")
        attacker.do(WRITE, "dns.zone_options", "home.arpa file", option)
        until("his address is served", lambda: records_of(node, "n00.home.arpa") == [false])
        run_ok(node, "revoke", "evil-dns")
        run_ok(node, "dns commit", "home.arpa")
        until("the file counts again", lambda: records_of(node, "n00.home.arpa") == [true])


def updates(cluster):
    """As found_dns, and a function that revokes the attacker. That returns a function which signs an update with a new key."""
    node, attacker = found_dns(cluster, "update: [{tsig: dhcp}]")

    def put_out():
        run_ok(node, "revoke", "evil-dns")
        until("there is a key", lambda: node.cli("dns key add", "dhcp").returncode == 0)
        secret = re.search(r"[\w+/]{43}=", until("it is read", lambda: node.cli("dns key export", "dhcp").stdout))[0]
        return lambda change: dnsupdate.sign(dnsupdate.message("home.arpa", changes=[change]), "dhcp", secret)
    return node, attacker, put_out


def test_truncated_update_signatures_are_tolerated():
    with Secure() as cluster:
        node, attacker, put_out = updates(cluster)
        for second in range(int(time.time()), int(time.time()) + 120):
            attacker.do(WRITE, "dns.zone_updates", f"{second:012x} c1 0", bytes(7))
        signed = put_out()
        for i in range(5):
            update = signed(dnsupdate.record(f"pc{i}.home.arpa", dnsquery.A, ttl=60, data=bytes([192, 0, 2, 1])))
            assert dnsupdate.send_update(("127.0.0.1", node.dns_port), update) == "NOERROR", node.process.poll()


@pytest.mark.large
def test_future_dated_signatures_evict_no_others():
    with Secure() as cluster:
        node, attacker, put_out = updates(cluster)
        for i in range(4096):
            attacker.do(WRITE, "dns.zone_updates", f"ffff{i:08x} x 0", bytes(8))
        signed, server = put_out(), ("127.0.0.1", node.dns_port)
        recorded = signed(dnsupdate.record("pc.home.arpa", dnsquery.A, ttl=60, data=bytes([192, 0, 2, 1])))
        second = int(time.time())
        until("a later signature has a record of its own", lambda: int(time.time()) > second)
        for update in recorded, signed(dnsupdate.record("pc.home.arpa", dnsquery.A, dnsupdate.ANY)), recorded:
            assert dnsupdate.send_update(server, update) == "NOERROR"
        assert not records_of(node, "pc.home.arpa"), "an update was done twice"


def test_dns_rollover_does_not_trust_a_forged_second_key():
    """`dns rollover` would print the DS record of a key that he alone has."""
    with Secure() as cluster:
        node, attacker = found_dns(cluster, "dnssec: {}")
        until("the zone has a key", lambda: node.cli("dns ds", "home.arpa").returncode == 0)
        until("he has it", lambda: attacker.node.facts().get("dns.signed.home.arpa", "").startswith("with key"))
        state, his, dnskey = attacker.do(READ, "dns.zone_options", "home.arpa signing"), bytes(range(32)), 48
        attacker.do(WRITE, "dns.zone_options", "home.arpa signing", state[:4] + b"\1" + state[5:] + his)
        until("his key is published", lambda: any(his in key for key in records_of(node, "home.arpa", dnskey)))
        run_ok(node, "revoke", "evil-dns")
        until("another one takes its place", lambda: [his in key for key in records_of(node, "home.arpa", dnskey)] == [False, False])


@pytest.mark.large
def test_dns_commit_repairs_a_forged_vhosts_allow_record():
    """The settings of the zone agreed all the while, so `dns commit` wrote nothing."""
    for key, value in ("home.arpa home.arpa", ""), ("home.arpa example", "example"), ("home.arpa home.arpa", "example"), ("", "example"):
        with Secure() as cluster:
            node, attacker = found_dns(cluster, "sources: [cluster, records]")
            host = cluster.admit("h1", "host")
            attacker.do(WRITE, "dns.vhosts_allow", key, value)
            until("any host gets the name", lambda: host.cli("announce", "a", "80", "--vhost", "a.example").returncode == 0)
            for i in range(256 * bool(value)):  # more than one write can delete
                attacker.do(WRITE, "dns.vhosts_allow", f"home.arpa {i:04086}", "home.arpa")
            run_ok(node, "revoke", "evil-dns")
            run_ok(node, "dns commit", "home.arpa")
            names = (f"n{i}.example" for i in itertools.count())
            until("it is refused", lambda: "outside vhosts_allow (home.arpa)" in host.cli("announce", "b", "81", "--vhost", next(names)).stderr)


@pytest.mark.large(tier="long")  # replicates 70 MB to five nodes
def test_a_lagging_control_node_forwards_for_a_revoked_node():
    """With a full disk it misses the revocation. The store took the question for that of a host."""
    with Secure() as cluster:
        c1, _, c3 = cluster.found(), cluster.admit("c2", "control"), cluster.admit("c3", "control")
        until("three vote", lambda: len(voters(c1)) == 3)
        store, attacker = cluster.admit("db", "store"), admit_attacker(cluster, "vip")
        run_ok(c1, "store create", "d")
        until("it has a row", lambda: store.cli("store set", "d", "k", "v=true").returncode == 0)
        wait_until_applied(c1, c3)
        resource.prlimit(c3.process.pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
        # c3 still applies 64 MiB from memory (UNWRITTEN_BYTES_MAX). Each write has its own deadline.
        for _ in range(78):
            attacker.do(WRITE, "vip.other", "k", os.urandom(900000))

        def is_behind():
            attacker.do(WRITE, "vip.other", "k", os.urandom(8))
            return int(c1.facts()["index"]) > int(c3.facts()["index"]) + 10
        until("the leader sends no more ahead", is_behind, 90)
        run_ok(c1, "revoke", "evil-vip")
        run_ok(c1, "store create", "later")
        until("the store has the records up to here", lambda: "store.later" in store.facts() and "evil-vip" not in store.members())
        put = varint(266) + sized(name("d") + b"\1\1\1" + sized(b"k") + sized(b'{"v": "false"}') + bytes(3))
        request = varint(219) + sized(b"\1" + name("store") + bytes(16) + varint(2000) + b"\1" + sized(put) + b"\1")

        def is_refused():
            attacker.do(SEND, f"127.0.0.1:{c3.port}", c3.facts()["id"], request)
            assert run_ok(store, "store get", "d", "k", "v").strip() == "true"
            return store.logged("request denied")
        until("it is refused", is_refused)


def test_a_trailing_byte_does_not_hide_a_write_from_auth():
    """The log took such a request for a write, and `auth: {writers: ..}` did not."""
    with Secure() as cluster:
        node = cluster.found("control")
        text = f"http: {{listen: '127.0.0.1:{free_ports(1)[0]}'}}\n" + modules(cluster, "attacker")
        attacker = Attacker(cluster.admit("evil-http", "http, attacker", text), "attacker")
        with contextlib.closing(Control(attacker.node.socket)) as control:
            control.send_role_request("attacker", attacker.id, WRITE_LONG, b"lease\nholder\nevil")
            until("it is judged", lambda: "holder" in run_ok(node, "events") or "request denied" in node.log.read_text())
        assert "holder" not in run_ok(node, "events")


def test_nginx_publishes_only_its_own_local_files():
    with Secure() as cluster:
        node = cluster.found("control")
        attacker, item = admit_attacker(cluster, "nginx"), "the file a.conf\t/etc/a.conf\t1"
        attacker.do(WRITE, "nginx.local_config", "evil-nginx", item)
        assert "/etc/a.conf: the file a.conf" in node.cli("token create", "--like", "evil-nginx").stderr
        attacker.do(WRITE, "nginx.local_config", "evil-nginx", "\x1b[2J" + item)
        assert "a.conf" not in node.cli("token create", "--like", "evil-nginx").stderr
        with contextlib.closing(Control(attacker.node.socket)) as control:  # a denied write is retried, and gets no reply
            control.send_role_request("nginx", attacker.id, WRITE, f"nginx.local_config\nweb-nginx\n{item}".encode())
            until("the write is denied", lambda: node.logged("request denied"))
        assert "web-nginx" not in run_ok(node, "events")


def test_nginx_publishes_only_its_own_public_address():
    with Secure() as cluster:
        node = cluster.found("control")
        attacker = admit_attacker(cluster, "nginx")
        attacker.do(WRITE, "nginx.public_addresses", "evil-nginx", "203.0.113.7")
        assert "203.0.113.7" in run_ok(node, "events")
        with contextlib.closing(Control(attacker.node.socket)) as control:  # a denied write is retried, and gets no reply
            control.send_role_request("nginx", attacker.id, WRITE, b"nginx.public_addresses\nweb-nginx\n203.0.113.8")
            until("the write is denied", lambda: node.logged("request denied"))
        assert "web-nginx" not in run_ok(node, "events")


def test_local_files_of_former_nginx_nodes_are_pruned():
    with Secure() as cluster:
        node = cluster.found("control, writer", text=modules(cluster, "writer"))
        for number in range(65):
            Attacker(node, "writer").do(WRITE, "nginx.local_config", f"former-{number}", "the file a.conf\t/etc/a.conf\t1")

        def deletions():
            return [line for line in run_ok(node, "events").splitlines() if "former-" in line and "a.conf" not in line]
        deleted = until("the oldest record is deleted", deletions, 30)
        assert len(deleted) == 1 and "former-0" in deleted[0], deleted
