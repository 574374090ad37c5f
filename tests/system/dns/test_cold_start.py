"""DNS servers that start while the rest of their cluster is unreachable answer from the state on their
disks."""

import shutil

from cluster import Cluster, corrupt_byte, free_ports, until
from dnsquery import A, NOERROR, NXDOMAIN, REFUSED, SERVFAIL, lookup, ttl
from paths import CLOCK_LIBRARY

DNSKEY = 48
AXFR = 252
DAY_S = 24 * 3600


def section(server):
    return (f'dns:\n  listen: ["{server[0]}:{server[1]}"]\n  threads: 1\n  zones:\n'
            '    - {name: corp.internal, ttl: {service: 60s}, transfer: {to: [127.0.0.1]}}\n'
            '    - {name: safe.internal, nameservers: {ns1: 127.0.0.1}, dnssec: {}}\n')


class Site:
    """A control node, hosts `web` and `old` with a service each of the same name, and a DNS server."""

    def __init__(self, cluster):
        ports = free_ports(5)
        self.server = ("127.0.0.1", ports[0])
        join = f'join: ["127.0.0.1:{ports[1]}"]\n'
        self.control = cluster.add("c1", ports[1], "control", "control: {bootstrap: true}\n")
        self.hosts = [cluster.add(name, port, "host", join) for name, port in zip(("web", "old"), ports[2:])]
        self.dns = cluster.add("d1", ports[4], "dns", join + section(self.server))
        self.nodes = [self.control, *self.hosts, self.dns]
        for node in self.nodes:
            node.start()
        for host in self.hosts:
            until("it is in", host.is_healthy)
            assert host.cli("announce", host.name, 80, "--timeout", "10s").returncode == 0
        until("both are answered", lambda: [self.ttl("web"), self.ttl("old")] == [60, 60])
        until("the other zone is signed", lambda: ttl(self.server, "safe.internal", DNSKEY))
        assert self.dns.stop() == 0

    def ttl(self, name):
        return ttl(self.server, f"{name}.corp.internal")

    def code(self, name):
        response = lookup(self.server, f"{name}.corp.internal", A)
        return response and response[0]

    def transfer(self):
        response = lookup(self.server, "corp.internal", AXFR, tcp=True)
        return response and response[0]

    def kill(self):
        for node in self.nodes:
            if node.alive():
                node.kill()


def test_the_cached_state_is_served_until_the_cluster_responds():
    with Cluster() as cluster:
        site = Site(cluster)
        assert site.hosts[1].cli("leave").returncode == 0
        site.kill()
        site.dns.start()
        until("the disk answers", lambda: site.code("web") == NOERROR, 5)
        assert [site.ttl("web"), site.ttl("old"), site.code("none")] == [30, 30, NXDOMAIN]
        until("the signed zone, too", lambda: ttl(site.server, "safe.internal", DNSKEY))
        result = site.dns.cli("status")
        assert result.returncode != 0 and "stale, as of 20" in result.stdout, result.stdout
        assert site.dns.facts()["dns.complete"] == "no: stale"
        assert site.transfer() == REFUSED
        site.control.start()
        site.hosts[0].start()
        until("it is current", lambda: site.ttl("web") == 60)
        assert site.code("old") == NXDOMAIN
        assert site.dns.facts()["dns.complete"] == "yes"
        until("the zone is transferred", lambda: site.transfer() == NOERROR)
        until("the host is back", site.hosts[0].is_healthy)
        assert site.hosts[0].cli("announce", "new", 81, "--timeout", "10s").returncode == 0
        until("changes follow", lambda: site.ttl("new") == 60)


def test_an_invalid_or_expired_cached_state_is_not_served():
    with Cluster() as cluster:
        site = Site(cluster)
        site.kill()
        copy = site.dns.data / "state"
        sound = copy.read_bytes()
        clock = cluster.dir / "clock"
        env = {"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(clock),
               "ASAN_OPTIONS": "verify_asan_link_order=0"}

        def starts(content, shift_s, reason):
            copy.write_bytes(content)
            clock.write_text(str(shift_s))
            site.dns.log.unlink()
            site.dns.start(env)
            if reason:
                until(reason, lambda: site.dns.logged(reason))
                until("nothing is answered", lambda: site.code("web") == SERVFAIL)
                until("status shows the reason", lambda: reason in site.dns.cli("status").stdout)
            else:
                until("it answers", lambda: site.ttl("web") == 30)
            site.dns.kill()

        starts(sound[:-100], 0, "the file is corrupt")
        starts(corrupt_byte(sound, 500), 0, "the file is corrupt")
        starts(b"", 0, "the file is corrupt")
        starts(sound, 4 * DAY_S, "older than three days")
        starts(sound, 2 * DAY_S, None)
        starts(sound, -400 * DAY_S, None)  # no battery, and no NTP yet
        for file in site.dns.data.iterdir():
            if file.name != "state":
                shutil.rmtree(file) if file.is_dir() else file.unlink()
        starts(sound, 0, "belongs to a different cluster")
