"""While a node reads, builds, signs or receives a large signed zone, it must still respond to other nodes, which
would otherwise mark it as failed."""

import signal

import pytest

from cluster import Cluster, free_ports, until
from dns_transfer_client import transferred
from dnsquery import A, NOERROR, lookup
from resource_usage import resident_kib
from speed_goals import report_speed

pytestmark = pytest.mark.plain

NS, DNSKEY = 2, 48
ZONE = "corp.example"
NAMES = 10000
# Of computing without reading messages: a busy machine takes 0.02 s. To sign the zone takes more than 0.4 s.
LONGEST_S = 0.1
WAIT_S = 100


def write(path, first):
    path.write_text("$TTL 1h\n" + "".join(f"h{i} A 10.{i >> 16}.{i >> 8 & 255}.{i & 255}\n"
                                          for i in range(first, first + NAMES)))


def answers(port, name):
    code, records = lookup(("127.0.0.1", port), f"{name}.{ZONE}", A) or (None, [])
    return code == NOERROR and records


def has_keys(port, count):
    """Its answers are signed with so many keys, and so is what secondaries get."""
    _, records = lookup(("127.0.0.1", port), ZONE, DNSKEY) or (None, [])
    return len(records) == count and sum(record.split()[3] == "dnskey"
                                         for record in transferred(port, query=(ZONE, "AXFR"))) == count


def report_longest_turn(node, what):
    values = [line.split()[1] for line in node.cli("metrics").stdout.splitlines()
              if line.startswith("hivemind_event_loop_stall_max_seconds ")]
    report_speed(f"DNS: longest turn of the event loop, {what}", float(values[0]), LONGEST_S)


@pytest.mark.no_coverage
@pytest.mark.timed
def test_a_large_signed_zone_is_served_and_transferred():
    with Cluster() as cluster, Cluster() as other:
        port, dns, remote_port, remote_dns = free_ports(4)
        file = cluster.dir / "zone"
        write(file, 0)
        node = cluster.add("n1", port, "control, host, dns",
                           "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{dns}'], threads: 1, zones: [{{name: {ZONE}, dnssec: {{}}, "
                           "nameservers: {ns1: 127.0.0.1}, transfer: {to: [127.0.0.1]}, "
                           f"sources: [records, {{file: {file}}}]}}]}}\n").start()

        until("the first start", lambda: answers(dns, f"h{NAMES - 1}") and has_keys(dns, 1), WAIT_S)
        report_longest_turn(node, "first start")
        assert node.cli("dns rollover", ZONE).returncode == 0
        until("there is another key", lambda: has_keys(dns, 2), WAIT_S)
        report_longest_turn(node, "another key")
        write(file, 5)
        node.signal(signal.SIGHUP)
        until("the other file is answered", lambda: answers(dns, f"h{NAMES + 4}") and not answers(dns, "h0"), WAIT_S)
        report_longest_turn(node, "reload")
        node.stop()
        node.start()
        until("it answers after a restart", lambda: answers(dns, f"h{NAMES + 4}") and has_keys(dns, 2), WAIT_S)
        report_longest_turn(node, "restart")
        remote = other.add("s1", remote_port, "control, host, dns",
                           "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{remote_dns}'], threads: 1, zones: [{{name: {ZONE}, "
                           f"sources: [{{secondary: {{from: ['127.0.0.1:{dns}']}}}}]}}]}}\n").start()
        until("it is transferred", lambda: answers(remote_dns, f"h{NAMES + 4}"), WAIT_S)
        report_longest_turn(remote, "transfer in")


@pytest.mark.no_coverage
@pytest.mark.timed
def test_many_zones_are_committed_without_full_scans():
    """Each has records, and all are committed at the first start: no change has all zones looked at."""
    with Cluster() as cluster:
        port, dns, port_2, dns_2 = free_ports(4)
        zones = "".join(f"  - {{name: z{i}.example, sources: [records], records: [www 1h A 10.0.0.1]}}\n" for i in range(1500))
        zones += "  - {name: consul, compat: consul}\n"
        node = cluster.add("n1", port, "control, dns", "control: {bootstrap: true}\n"
                           f"dns:\n  listen: ['127.0.0.1:{dns}']\n  threads: 1\n  zones:\n{zones}").start()
        until("all are committed", lambda: node.facts().get("dns.zones") == "1500 more, all matching the configuration", WAIT_S)
        for zone in ("z0.example", "z750.example", "z1499.example"):
            until(f"{zone} has its record", lambda zone=zone: (lookup(("127.0.0.1", dns), f"www.{zone}", A) or (None, []))[1], WAIT_S)
        report_longest_turn(node, "first start with 1,500 zones")
        cluster.add("n2", port_2, "dns", f"join: ['127.0.0.1:{port}']\n"
                    f"dns:\n  listen: ['127.0.0.1:{dns_2}']\n  threads: 1\n  zones:\n{zones}").start()
        until("a second server has recorded some zones",
              lambda: len((lookup(("127.0.0.1", dns), "z200.example", NS) or (None, []))[1]) == 2, WAIT_S)
        report_longest_turn(node, "a second server")


def test_repeated_reloads_leak_no_memory():
    """A program that writes the file each minute, also with a change, and reloads the node, costs no memory."""
    with Cluster() as cluster:
        services = "".join(f"  - {{name: s{i}, port: {1000 + i}, vhosts: [s{i}.{ZONE}]}}\n" for i in range(500))
        node = cluster.add("n1", free_ports(1)[0], "control, host", f"control: {{bootstrap: true}}\nservices:\n{services}")
        node.start()
        until("it is ready", node.is_healthy)

        def reload(times):
            for i in range(times):
                node.file.write_text(node.text + f"tags: [t{i // 2}]\n")
                node.signal(signal.SIGHUP)
                assert node.cli("status").returncode == 0
            return resident_kib(node)

        before = reload(10)
        after = reload(40)
        assert after < before + 4096, (before, after)  # the configuration takes 0.4 MiB
