"""Revoking an nginx machine must rotate the secret, the ACME account and the certificates."""

import contextlib
import os
import re
import shutil
import subprocess

import pytest

import commands
import nginx_https
from cluster import hivemind, until
from compromised_node import WRITE, admit_attacker
from nginx import start_backend
from nginx_acme import Authority, add_nginx, https
from nginx_https import visit
from secure import Secure, run_ok

pytestmark = [
    pytest.mark.full,
    pytest.mark.plain,
    pytest.mark.namespaces("net"),
    pytest.mark.needs("nginx_module", "pebble", "uacme", "nft"),
]

ASK_SECRET = 1
SITES = "shop.example", "own.example"


def secrets(nginx):
    """The latest one first."""
    return re.findall(".{64}", next((nginx.dir / "state").rglob("nginx-keys")).read_bytes().hex())


@pytest.fixture(scope="module", autouse=True)
def private_directories():
    for directory in "/run", "/dev/shm":
        subprocess.run(["mount", "-t", "tmpfs", "none", directory], check=True)


@pytest.fixture
def cluster():
    with Secure() as cluster:
        yield cluster
        for node in cluster.nodes.values():  # pytest shows this output if the test has failed
            if node.log.exists():
                print(f"---- {node.name}", node.log.read_text()[-6000:], sep="\n")


@pytest.fixture
def stack(cluster):
    """Cleanup actions that run before the cluster is removed."""
    with contextlib.ExitStack() as stack:
        yield stack


def test_revoking_an_nginx_replaces_the_certificate_keys(cluster, stack):
    cluster.dir.chmod(0o755)
    control, port = cluster.found("control, host"), start_backend()
    first, away, thief = everyone = [add_nginx(cluster, stack, name) for name in ("first", "away", "thief")]
    authority = Authority(cluster.dir / "acme", first.values["proof"])
    stack.callback(authority.stop)
    own = nginx_https.Authority(cluster.dir / "own")
    with (authority.dir / "root.pem").open("a") as roots:
        roots.write((own.dir / "root.pem").read_text())
    run_ok(control, "announce", "web", str(port), "--vhost", SITES[0], "--vhost", SITES[1])
    added = own.make("own", "own.example")
    until("it is added", lambda: "added a certificate" in https(first, "add", added))
    assert "HTTPS is enabled" in https(first, "on", "--yes", "--directory", authority.url)

    def serves(nginx):
        nginx.authority = authority
        return all(visit(nginx, site) == str(port) for site in SITES)

    def key_of(nginx, site="shop.example"):
        assert serves(nginx), "all is served meanwhile"
        return re.search("BEGIN[A-Z ]*PRIVATE KEY-*\n([^-]*)", https(nginx, "export", site))[1]

    def accounts():
        return re.findall(r"There are now (\d+) accounts", (authority.dir / "log").read_text())
    for nginx in everyone:
        until("it serves", lambda: serves(nginx))
    stolen, old = secrets(thief), key_of(thief)

    # The thief keeps the key of the account: `https account rotate` hands it to uacme.
    loot = cluster.dir / "loot"
    (loot / "private").mkdir(parents=True)
    (loot / "uacme").write_text(f"#!/bin/sh\ncp private/key.pem {loot}/private; exit 2\n")
    (loot / "uacme").chmod(0o755)
    subprocess.run([control.program, "https", "account", "rotate", "--socket", thief.dir / "node.sock"], capture_output=True,
                   check=False, env={**os.environ, "PATH": f"{loot}:{os.environ['PATH']}"})

    def has_account():
        return subprocess.run(["/usr/bin/uacme", "-y", "-c", loot, "-a", authority.url, "update"], capture_output=True, check=False).returncode == 0
    assert has_account()

    away.stop()
    output = run_ok(control, "revoke", "thief")
    assert "rotated automatically" in output and "Rotate now: added certificates" in output, output
    until("it has a new private key", lambda: key_of(first) != old)
    assert secrets(first)[1:] == stolen == secrets(thief) and key_of(thief) == old
    assert not has_account() and accounts() == ["1", "2"]
    assert re.findall(r"(\S+) .*revoked machine has", https(first, "list")) == ["own.example"]

    away.start()
    until("it has the new certificate", lambda: key_of(away) == key_of(first))
    assert "a revoked machine has this private key" in https(away, "add", added)
    assert "added a certificate" in https(away, "add", own.make("next", "own.example"))
    until("nothing is exposed", lambda: "revoked" not in https(first, "list"))
    assert (authority.dir / "log").read_text().count("Issued certificate") == 2
    assert "new ACME account" in https(first, "account", "rotate")


def test_no_other_name_of_the_role_gets_its_secret(cluster, stack):
    """An nginx with `sites off` has a second role, for which the node guards no question."""
    cluster.dir.chmod(0o755)
    cluster.found()
    back = add_nginx(cluster, stack, "back", more="sites off;")
    front = add_nginx(cluster, stack, "front")
    until("it is added", lambda: "added a certificate" in https(front, "add", nginx_https.Authority(
        cluster.dir / "own").make("own", "own.example")))
    until("both have the secret", lambda: list((back.dir / "state").rglob("nginx-keys")))
    for role in "nginx", "no-sites":
        with contextlib.closing(commands.Control(front.dir / "node.sock")) as requester:
            requester.send_role_request(role, "00" * 16, ASK_SECRET, b"k" * 32, 2000)
            answer = commands.Reader(requester.exactly(int.from_bytes(requester.exactly(4), "little")))
            kind, _, _, status = (answer.varint() for _ in range(4))
            assert kind == commands.ANSWER and status != 0, role


def test_revocation_works_although_the_attacker_deleted_records(cluster, stack):
    """That of the secret, and the certificate of a second site, whose next order he sets to the year 5138."""
    cluster.dir.chmod(0o755)
    control, port = cluster.found("control, host"), start_backend()
    first = add_nginx(cluster, stack, "first")
    first.authority = Authority(cluster.dir / "acme", first.values["proof"])
    stack.callback(first.authority.stop)
    run_ok(control, "announce", "web", str(port), "--vhost", SITES[0], "--vhost", SITES[1])
    until("it is on", lambda: "HTTPS is enabled" in https(first, "on", "--yes", "--directory", first.authority.url))
    until("it serves", lambda: all(visit(first, site) == str(port) for site in SITES), 60)
    stolen, old, thief = secrets(first), https(first, "export", SITES[0]), admit_attacker(cluster, "nginx")
    thief.do(WRITE, "nginx.https", f"order {SITES[1]}", "99999999999999")
    thief.do(WRITE, "nginx.https", f"site {SITES[1]}", "")
    thief.do(WRITE, "nginx.https", "secret", "")
    run_ok(control, "revoke", "evil-nginx")
    until("there is a new secret", lambda: secrets(first) != stolen)
    until("the first site has another key", lambda: "PRIVATE KEY" in (text := https(first, "export", SITES[0])) and text != old, 60)
    until("the second one has a certificate", lambda: "PRIVATE KEY" in https(first, "export", SITES[1]), 60)


def test_every_nginx_learns_of_a_revocation(cluster, stack):
    """Among so many, some probe no control node."""
    cluster.dir.chmod(0o755)
    control = cluster.found()
    everyone = [add_nginx(cluster, stack, f"n{n}") for n in range(12)]

    def status(nginx):
        return hivemind("status", "--socket", nginx.dir / "node.sock").stdout
    until("all are in", lambda: all(status(nginx).startswith("healthy") for nginx in everyone))
    for n in range(6):
        run_ok(control, "revoke", f"n{n}")
    until("they say so", lambda: all("has revoked" in status(nginx) for nginx in everyone[:6]), 60)


@pytest.mark.slow
def test_nginx_nodes_ahead_of_a_rolled_back_log_are_notified(cluster, stack):
    """They are ahead of the log, so they pull nothing, and some probe no control node."""
    cluster.dir.chmod(0o755)
    control = cluster.found()
    control.stop()
    shutil.copytree(control.data, cluster.dir / "image")
    until("it is back", control.start().is_healthy)
    everyone = [add_nginx(cluster, stack, f"n{n}") for n in range(24)]

    def statuses():
        return [hivemind("status", "--socket", nginx.dir / "node.sock").stdout for nginx in everyone]
    until("all are in", lambda: all(expected.startswith("healthy") for expected in statuses()), 60)
    control.kill()
    shutil.rmtree(control.data)
    (cluster.dir / "image").rename(control.data)
    control.start()
    until("the offline token admits every instance again", lambda: len(control.members()) == 25, 150)
