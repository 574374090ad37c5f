"""Revoking a DNS server must rotate the secret and the keys of signed zones. test_nginx_revoked.py tests the same for
nginx."""

import pathlib
import re
import shutil
import signal
import tempfile

import pytest

from cluster import free_ports, hivemind, until
from dns_validator import ZONE, check, dig, unbound
from paths import CLOCK_LIBRARY
from plugin_builds import build_forger
from secure import Secure, run_ok, run_refused, roles_of, set_roles

pytestmark = pytest.mark.full


class Servers(Secure):
    """A control node and DNS servers with a signed zone and a TSIG key. All go by one clock, which is a day behind."""

    def begin(self, count):
        self.clock = self.dir / "clock"
        self.clock.write_text("-86400")
        self.env = {"LD_PRELOAD": CLOCK_LIBRARY, "HIVEMIND_CLOCK": str(self.clock), "ASAN_OPTIONS": "verify_asan_link_order=0"}
        self.control = self.found()
        servers = [self.admit(f"d{n}", "dns") for n in range(1, count + 1)]
        self.ds = until("the zone has a key", lambda: self.control.cli("dns ds", ZONE).stdout.strip())
        self.add_key(servers[0], "office")
        for server in servers:
            until("it has the keys", lambda: self.knows(server, "office") and keys(server))
        return servers

    def add(self, name, port, roles, text="", **where):
        text = text.replace("{name: home.arpa}", f"{{name: {ZONE}, nameservers: {{ns1: 127.0.0.1}}, dnssec: {{}}}}")
        node = super().add(name, port, roles, text, **where)
        node.inside = ["env", *(f"{name}={value}" for name, value in self.env.items())]
        return node

    def add_key(self, server, name):
        run_ok(server, "dns key add", name)
        (self.dir / name).write_text(until("it is there", lambda: server.cli("dns key export", name).stdout))

    def knows(self, server, name):
        return server.cli("dns key export", name).stdout == (self.dir / name).read_text()

    def pass_time(self, seconds):
        self.clock.write_text(str(int(self.clock.read_text()) + seconds))


def keys(server):
    return set(dig(server.dns_port, "@", "DNSKEY")[2])


def secrets(server):
    """The latest one first."""
    return re.findall(".{64}", (server.data / "dns-keys").read_bytes().hex())


def test_unreadable_records_are_deleted_at_a_revocation():
    with Servers() as cluster:
        server, = cluster.begin(1)
        control, old = cluster.control, keys(server)
        build_forger(cluster)
        cluster.node("junk", "dns, forger", f"modules: [{cluster.dir}/forger.so]\n").start()
        until("its last record is listed", lambda: "6.6.6.6" in server.cli("dns list", ZONE).stdout)
        run_ok(control, "revoke", "junk")
        until("doctor says why nothing is replaced", lambda: "has the secret of role dns" in server.cli("doctor").stdout, 60)
        run_ok(server, "dns key remove", "zz", "--force")
        until("the zone has another key", lambda: keys(server) - old, 60)
        assert len(secrets(server)) == 2
        host = cluster.admit("host", "host")
        result = host.cli("announce", "web", 80, "--vhost", "bank.com")
        assert "outside vhosts_allow" in result.stderr, result


@pytest.mark.needs("unbound")
def test_revoking_a_dns_server_replaces_its_secrets():
    with Servers() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as directory:
        first, away, thief = cluster.begin(3)
        control, stolen, old = cluster.control, secrets(thief), keys(first)
        away.stop()
        section = re.search("^dns:.*\n", thief.text, re.MULTILINE)[0]
        thief.text = thief.text.replace(section, "")
        run_ok(control, "allow", "d3", "host")
        set_roles(thief, "host")  # which does not make it forget
        until("it has given its role up", lambda: roles_of(control, "d3") == ["host"])
        output = run_ok(control, "revoke", "d3")
        assert "Rotate now: TSIG keys" in output and "DS record" in output and len(output.splitlines()) <= 6, output

        def second_key(before):
            now = keys(first)
            assert old <= now, "the zone is signed meanwhile"
            assert cluster.knows(first, "office")
            return now - before
        exposed = until("the zone has a second key", lambda: second_key(old))
        assert secrets(first)[1:] == stolen == secrets(thief)
        cluster.add_key(first, "later")
        assert first.facts()["dns.keys.exposed"].endswith(": office")

        # After another revocation a second key that does not sign yet is replaced.
        (thief.data / "node.key").unlink()
        set_roles(thief, "dns", section)
        until("it has the new secret", lambda: cluster.knows(thief, "later"))
        run_ok(control, "revoke", "d3")
        until("it is drawn anew", lambda: len(secrets(first)) == 3)
        first.kill()
        first.start()
        until("it answers", lambda: keys(first) and cluster.knows(first, "later"))
        until("the zone has another second key", lambda: second_key(old | exposed))
        assert len(keys(first)) == 2 and secrets(first)[0] not in secrets(thief)
        cluster.add_key(first, "last")
        cluster.pass_time(3 * 3600)
        until("the new key signs", lambda: "must be added to the parent zone" in first.facts()[f"dns.signed.{ZONE}"])

        # A server that has only the stolen secret, as the thief, reads nothing new, and serves the rest.
        displayed = keys(first)
        first.stop()
        away.start()
        until("it has the records", lambda: "with the old key" in away.facts().get(f"dns.signed.{ZONE}", "") and keys(away) == displayed)
        assert cluster.knows(away, "office") and not cluster.knows(away, "later") and not cluster.knows(away, "last")
        server = "127.0.0.1", away.dns_port
        cluster.clock.write_text("0")  # as that of unbound
        resolver = unbound(server, free_ports(1)[0], pathlib.Path(directory), cluster.ds, cache_s=0)
        try:
            until("unbound answers", resolver.answers)
            check(resolver, server, "ns1", "A")
            first.start()
            until("it has all", lambda: cluster.knows(away, "last") and "must be added to the parent zone" in away.facts()[f"dns.signed.{ZONE}"])
            check(resolver, server, "ns1", "A")
        finally:
            resolver.stop()


def test_a_server_with_pending_requests_declares_no_key_lost():
    with Servers() as cluster:
        first, second = cluster.begin(2)
        second.stop()
        (second.data / "dns-keys").unlink()
        first.signal(signal.SIGSTOP)
        second.start()
        output = until("it has the zone", lambda: second.facts().get(f"dns.signed.{ZONE}"))
        first.signal(signal.SIGCONT)
        assert "from the other DNS servers" in output, output
        until("it has the keys", lambda: cluster.knows(second, "office"))


def test_a_lost_new_secret_is_replaced():
    """No DNS server runs at the revocation. The first one to return draws a secret, and is lost with it."""
    with Servers() as cluster:
        lost, last, thief = cluster.begin(3)
        stolen, old = secrets(thief), keys(last)
        lost.stop()
        last.stop()
        run_ok(cluster.control, "revoke", "d3")
        lost.start()
        until("it is drawn anew", lambda: len(secrets(lost)) == 2)
        lost.kill()
        last.start()
        until("it serves", lambda: keys(last) and cluster.knows(last, "office"))
        until("the zone has a second key", lambda: keys(last) - old, 90)
        assert secrets(last)[1:] == stolen and secrets(last)[0] not in secrets(lost)


def test_signatures_are_renewed_without_the_new_secret():
    """One DNS server is off during a revocation, and the other is lost with the zone's new key before they meet."""
    with Servers() as cluster:
        lost, last = cluster.begin(2)
        old = keys(last)
        last.stop()
        run_ok(cluster.control, "revoke", "--secrets")
        until("the zone has a second key", lambda: keys(lost) - old, 60)
        lost.kill()
        last.start()
        until("it signs", lambda: "with the old key" in last.facts().get(f"dns.signed.{ZONE}", ""))

        def expiry():
            return re.findall(r"(\d{14}) \d{14}", " ".join(dig(last.dns_port, "@", "SOA", "+dnssec")[2]))
        before = until("it answers", expiry)
        cluster.pass_time(24 * 86400)
        until("the signatures are renewed", lambda: expiry() > before, 60)
        assert f"dns.signatures.{ZONE}" not in last.facts()
        assert run_ok(last, "dns ds", ZONE).strip() == cluster.ds
        assert "--lost" in last.facts()[f"failing key {ZONE}"]
        lost_key = keys(last) - old
        assert "its DS record remain" in run_ok(last, "dns rollover", ZONE, "--lost", "--yes")
        until("the replacement begins again", lambda: keys(last) - old - lost_key, 60)
        assert old < keys(last) and run_ok(last, "dns ds", ZONE).strip() == cluster.ds


def test_no_ds_record_of_a_lost_key():
    """The new key signed already when its last server was lost. The parent zone has the old DS record, which still holds."""
    with Servers() as cluster:
        lost, last = cluster.begin(2)
        last.stop()
        run_ok(cluster.control, "revoke", "--secrets")
        until("the zone has a second key", lambda: len(keys(lost)) == 2, 60)
        cluster.pass_time(3 * 3600)
        until("it signs", lambda: lost.cli("dns ds", ZONE).stdout.strip() not in ("", cluster.ds), 60)
        lost.kill()
        last.start()
        for command in "dns ds", "dns rollover":
            until("it is refused", lambda: "would break DNSSEC validation" in last.cli(command, ZONE).stderr, 60)
        assert "Discarded" in run_ok(last, "dns rollover", ZONE, "--lost", "--yes")


def test_doctor_reports_a_revocation_at_the_end_of_a_rollover():
    with Servers() as cluster:
        server, = cluster.begin(1)
        run_ok(server, "dns rollover", ZONE)
        until("the zone has a second key", lambda: len(keys(server)) == 2, 60)
        cluster.pass_time(3 * 3600)
        until("the new key signs", lambda: "must be added to the parent zone" in server.facts()[f"dns.signed.{ZONE}"], 60)
        run_ok(server, "dns rollover", ZONE, "--skip-ds-check")
        until("the old key retires", lambda: "must be added" not in server.facts()[f"dns.signed.{ZONE}"])
        assert f"failing key {ZONE}" not in server.facts()
        run_ok(cluster.control, "revoke", "--secrets")
        until("doctor reports the key", lambda: "needs a second rollover" in " ".join(server.cli("doctor").stdout.split()), 60)


def test_lost_key_is_forgotten_by_a_server_without_the_zone():
    with Servers() as cluster:
        lost, last, other = cluster.begin(3)
        other.stop()
        other.file.write_text(other.text.replace(ZONE, "other.example").replace(", dnssec: {}", ""))
        old = keys(last)
        last.stop()
        run_ok(cluster.control, "revoke", "--secrets")
        until("the zone has a second key", lambda: keys(lost) - old, 60)
        cluster.add_key(lost, "later")
        lost.kill()
        last.start()
        other.start()
        output = until("it is forgotten", lambda: re.search("Discarded.*", other.cli("dns rollover", ZONE, "--lost", "--yes").stdout), 60)[0]
        assert "its DS record remain" in output, output
        assert until("it answers", lambda: last.cli("dns ds", ZONE).stdout.strip()) == cluster.ds
        until("the TSIG key stops the next one", lambda: "cannot generate a new key" in last.facts().get(f"failing key {ZONE}", ""))


def test_lost_key_is_forgotten_by_a_new_server():
    """It has no secret at all, while another one signs with the old key."""
    with Servers() as cluster:
        lost, last = cluster.begin(2)
        last.stop()
        run_ok(cluster.control, "revoke", "--secrets")
        until("the zone has a second key", lambda: len(keys(lost)) == 2, 60)
        lost.kill()
        last.start()
        new = cluster.node("d3", "dns").start()
        output = until("it is forgotten", lambda: re.search("Discarded.*", new.cli("dns rollover", ZONE, "--lost", "--yes").stdout), 60)[0]
        assert "its DS record remain" in output, output
        until("the new server signs, too", lambda: keys(new), 90)
        assert run_ok(new, "dns ds", ZONE).strip() == cluster.ds


def test_secrets_are_replaced_without_a_machine():
    with Servers() as cluster:
        server, other = cluster.begin(2)
        old = keys(server)
        assert cluster.control.cli("revoke", "--secrets", "d2").returncode == cluster.control.cli("revoke").returncode == 2
        assert "TSIG keys" in run_ok(cluster.control, "revoke", "--secrets")
        until("both have a new secret", lambda: len(secrets(server)) == 2 and secrets(other) == secrets(server))
        until("the zone gets another key", lambda: keys(server) != old)


def test_a_new_server_gets_the_keys_after_a_restore_of_an_older_backup():
    """The backup names a secret that the DNS server has replaced since. A new server gets the keys all the same."""
    with Servers() as cluster:
        server, thief = cluster.begin(2)
        control, backup, old = cluster.control, cluster.dir / "backup", keys(server)
        run_ok(control, "control backup", str(backup))
        thief.kill()
        run_ok(control, "revoke", "d2")
        until("it is drawn anew", lambda: len(secrets(server)) == 2)
        control.kill()
        shutil.rmtree(control.data)
        restored = hivemind("control", "restore", backup, "-c", control.file, "--yes")
        assert restored.returncode == 0, restored
        until("it is restored", control.start().is_healthy)
        until("it follows", lambda: server.logged("control plane recovered") and server.is_healthy())
        new = cluster.admit("d3", "dns")
        until("the new server has the keys", lambda: cluster.knows(new, "office") and keys(new) == old)
        assert secrets(new)[0] not in secrets(thief)

        # The file of a machine that has joined never had `dnssec`. Removing the setting from a file would disable DNSSEC.
        joined = cluster.node("d4", "dns")
        joined.file.write_text(joined.file.read_text().replace(", dnssec: {}", ""))
        until("the server has joined", joined.start().is_healthy)
        until("the server has the state and the keys", lambda: joined.facts().get("dns.complete") == "yes" and keys(joined))
        output = run_refused(joined, "dns commit", ZONE)
        assert "would disable DNSSEC" in output, output
        assert keys(joined) == old
        run_ok(server, "dns commit", ZONE)
