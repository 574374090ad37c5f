"""Tests zone cuts below an unsigned and a signed parent. A child zone is on the same server, on another server of the
cluster, a secondary of another team's zone, or only on that team's server. Queries, transfers and exports of the
parent must include the delegation to each child."""

import contextlib
import pathlib
import re
import shutil
import subprocess
import tempfile

import pytest

from cluster import Cluster, until
from dns_forwarders import Forwarder
from requirements import PATH

pytestmark = [pytest.mark.namespaces("net"), pytest.mark.needs("unbound")]

HERE, REMOTE, OTHERS = "127.0.0.1", "127.0.0.2", "127.0.0.3"  # unbound follows referrals to port 53 alone
PARENTS = {"open.test": "", "safe.test": ", dnssec: {}"}
CHILDREN = {"here": HERE, "there": REMOTE, "copy": HERE, "else": OTHERS}


def dig(server, *question):
    """The records of a section each: {section: [[name, TTL, class, type, data ..]]}."""
    text = subprocess.run(["dig", f"@{server}", "+nocookie", "+time=5", "+tries=2", *question], stdout=subprocess.PIPE, text=True,
                          check=True).stdout
    sections = re.findall(r";; (\w+) SECTION:\n(.*?)(?:\n\n|\Z)", text, re.DOTALL)
    return {name: [line.split() for line in body.splitlines()] for name, body in sections}, text


def zone(name, *more):
    return f"{{name: {name}, records: ['www 1h A 192.0.2.1', {', '.join(more)}]"


def start(cluster, name, host, zones, text):
    cluster.add(name, 9610, "control, dns" if "bootstrap" in text else "dns",
                f"{text}\ndns: {{listen: ['{host}:53'], threads: 1, zones: [{', '.join(zones)}]}}\n", host=host).start()
    until(f"{name} is ready", cluster.nodes[name].is_healthy)
    return cluster.nodes[name]


def unbound(directory, anchors):
    stubs = "".join(f'stub-zone:\n name: "{parent}"\n stub-addr: {HERE}\n' for parent in PARENTS)
    return Forwarder([shutil.which("unbound", path=PATH), "-d", "-c", "conf"], f"""
server:
 interface: 127.0.0.9
 port: 53
 outgoing-interface: 127.0.0.9
 access-control: 127.0.0.0/8 allow
 do-not-query-localhost: no
 chroot: ""
 username: ""
 directory: "{directory}"
 pidfile: ""
 use-syslog: no
 do-daemonize: no
 module-config: "validator iterator"
 local-zone: "test." nodefault
 {anchors}
remote-control:
 control-enable: no
{stubs}""", 53, directory, "127.0.0.9")


def check_cut(parent, child, records, how):
    """What the parent has leads to the child: name servers with addresses, and the DS record of a signed one."""
    name = f"{child}.{parent}."
    servers = [record[4] for record in records if (record[0], record[3]) == (name, "NS")]
    assert servers, (how, name, records)
    for server in servers:
        found = [record[4] for record in records if (record[0], record[3]) == (server, "A")]
        assert found == [OTHERS if child in ("copy", "else") else CHILDREN[child]], (how, name, server, found)
    signed = any((record[0], record[3]) == (name, "DS") for record in records)
    assert signed == (parent == "safe.test"), (how, name, records)


def test_unbound_resolves_across_signed_and_unsigned_delegations():
    with Cluster() as others, Cluster() as cluster, tempfile.TemporaryDirectory(prefix="hm-unbound-") as directory, \
            contextlib.ExitStack() as stack:
        theirs = start(others, "p1", OTHERS, [
            zone(f"{child}.{parent}") + f", nameservers: {{ns1: {OTHERS}}}, transfer: {{to: [{HERE}]}}{dnssec}}}"
            for parent, dnssec in PARENTS.items() for child in ("copy", "else")], "control: {bootstrap: true}")

        def by_hand(parent, child):
            ds = PARENTS[parent] and until("it has a key", lambda: theirs.cli("dns ds", f"{child}.{parent}").stdout)
            return [f"'{child} 1h NS ns1.{child}'", f"'ns1.{child} 1h A {OTHERS}'",
                    *([f"'{child} 1h DS {ds.split(' DS ')[1].strip()}'"] if ds else [])]
        own = start(cluster, "c1", HERE, [text for parent, dnssec in PARENTS.items() for text in (
            zone(parent, *by_hand(parent, "copy"), *by_hand(parent, "else")) + f", transfer: {{to: [{HERE}]}}{dnssec}}}",
            zone(f"here.{parent}") + f"{dnssec}}}",
            f"{{name: copy.{parent}, sources: [{{secondary: {{from: [{OTHERS}]}}}}]}}")], "control: {bootstrap: true}")
        start(cluster, "d2", REMOTE, [zone(f"there.{parent}") + f"{dnssec}}}" for parent, dnssec in PARENTS.items()],
              f"join: [{HERE}]")
        anchor = until("it has a key", lambda: own.cli("dns ds safe.test").stdout.strip())
        resolver = unbound(pathlib.Path(directory), f'trust-anchor: "{anchor}"')
        stack.callback(resolver.stop)
        for parent, child in ((parent, child) for parent in PARENTS for child in CHILDREN):
            name = f"{child}.{parent}"

            def is_complete(name=name, child=child, parent=parent):
                answer, text = dig(HERE, "+norec", "+dnssec", f"www.{name}")
                key = not PARENTS[parent] or dig(CHILDREN[child], "+norec", "DNSKEY", name)[0].get("ANSWER")
                return ("ANSWER" in answer if CHILDREN[child] == HERE else "AUTHORITY" in answer) and key and "NOERROR" in text
            until(f"{name} is there", is_complete)
            for options in ([], ["+dnssec"]):
                ds, text = dig(HERE, "+norec", *options, name, "DS")
                if CHILDREN[child] != HERE:
                    answer, _ = dig(HERE, "+norec", *options, f"www.{name}")
                    check_cut(parent, child, answer["AUTHORITY"] + answer["ADDITIONAL"] + ds.get("ANSWER", []), options)
                assert (ds["ANSWER"][0][3] == "DS" if PARENTS[parent] else ds["AUTHORITY"][0][0] == f"{parent}."), text
                assert ("RRSIG" in text) == bool(options and PARENTS[parent]), text
            for how, text in (("transfer", dig(HERE, parent, "AXFR", "+noall", "+answer")[1]),
                              ("export", own.cli("dns export", parent).stdout)):
                check_cut(parent, child, [line.split() for line in text.splitlines()], how)
            _, text = until("unbound finds it", lambda n=name: (found := dig("127.0.0.9", f"www.{n}"))[0].get("ANSWER") and found)
            assert ("ad" in re.search("flags: (.*?);", text)[1].split()) == bool(PARENTS[parent]), text
