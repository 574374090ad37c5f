"""Certificates with DNS challenges, as in docs/how-to/dns-challenge.md: certbot and lego with the authority
pebble, from Debian's packages. These are unpacked instead of installed, because they need the network of this
machine."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

import pytest

from cluster import BUILD, Cluster, free_ports, until
from dns_key_cluster import ZONE
from dns_update_cluster import Updated
from paths import ROOT

pytestmark = [pytest.mark.full, pytest.mark.plain]

SCRIPT = ROOT / "ngx_hivemind/https/order_certificate.sh"
RECIPE = ROOT / "docs/how-to/dns-challenge.md"
UNPACKED = BUILD / "unpacked" / "acme"
PACKAGES = ("lego pebble certbot python3-certbot python3-certbot-dns-rfc2136 python3-acme python3-josepy python3-configargparse "
            "python3-configobj python3-dnspython python3-parsedatetime python3-rfc3339 python3-openssl python3-cryptography "
            "python3-cffi-backend python3-tz python3-requests python3-requests-toolbelt python3-urllib3 python3-idna "
            "python3-chardet python3-charset-normalizer python3-certifi python3-distro python3-six python3-pkg-resources").split()


def unpack(_tests):
    if UNPACKED.exists():
        return
    with tempfile.TemporaryDirectory() as fresh:
        subprocess.run(["apt-get", "download", *PACKAGES], cwd=fresh, capture_output=True, check=True)
        for package in pathlib.Path(fresh).glob("*.deb"):
            subprocess.run(["dpkg-deb", "-x", package, f"{fresh}/files"], check=True)
        UNPACKED.parent.mkdir(exist_ok=True)
        shutil.move(f"{fresh}/files", UNPACKED)


class Authority:
    """pebble, which asks a DNS server of the cluster."""

    def __init__(self, directory, dns):
        ports = free_ports(4)
        self.url = f"https://localhost:{ports[0]}/dir"
        self.root = directory / "authority.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", directory / "authority.key", "-out",
                        self.root, "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"],
                       check=True, capture_output=True)
        (directory / "pebble.json").write_text(json.dumps({"pebble": {
            "listenAddress": f"127.0.0.1:{ports[0]}", "managementListenAddress": f"127.0.0.1:{ports[1]}",
            "httpPort": ports[2], "tlsPort": ports[3], "certificate": str(self.root),
            "privateKey": str(directory / "authority.key")}}))
        self.log = directory / "pebble.log"
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [UNPACKED / "usr/bin/pebble", "-config", directory / "pebble.json", "-dnsserver", dns], stdout=log, stderr=log,
                env={**os.environ, "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"})
        until("pebble serves", lambda: "ACME directory" in self.log.read_text())

    def stop(self):
        self.process.kill()
        self.process.wait()


@pytest.mark.downloads(function=unpack)
def test_acme_clients_obtain_a_wildcard_certificate():
    """A certificate for the zone and its wildcard, by each client; nothing is left in the zone."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        servers = Updated(cluster, 1)
        port = servers.ports["d1"]
        authority = Authority(cluster.dir, f"127.0.0.1:{port}")
        stack.callback(authority.stop)
        text = RECIPE.read_text().replace("example.org", ZONE).replace("10.0.0.11", "127.0.0.1")
        text = text.replace("= SECRET", f"= {servers.secret('acme')}").replace("TSIG_SECRET=SECRET", f"TSIG_SECRET={servers.secret('acme')}")
        blocks = re.findall(r"^```(\S+)\n(.*?)^```$", text, re.M | re.S)
        assert "{tsig: acme, names: [\"_acme-challenge.*\"], types: [TXT]}" in blocks[1][1]

        secrets = cluster.dir / "acme.ini"
        secrets.write_text(blocks[2][1] + f"dns_rfc2136_port = {port}\n")
        secrets.chmod(0o600)
        command = shlex.split(blocks[3][1].replace("\\\n", "").splitlines()[1].replace("/etc/letsencrypt/acme.ini", str(secrets)))
        done = subprocess.run(
            [sys.executable, UNPACKED / "usr/bin" / command[0], *command[1:], "--server", authority.url, "--non-interactive",
             "--agree-tos", "--register-unsafely-without-email", "--config-dir", cluster.dir / "certbot", "--work-dir",
             cluster.dir / "work", "--logs-dir", cluster.dir / "logs"], capture_output=True, text=True, check=False, timeout=120,
            env={**os.environ, "PYTHONPATH": str(UNPACKED / "usr/lib/python3/dist-packages"), "REQUESTS_CA_BUNDLE": str(authority.root)})
        assert done.returncode == 0 and "Successfully received" in done.stdout, done

        settings, command = blocks[4][1].splitlines()
        env = dict(word.split("=", 1) for word in shlex.split(settings)[1:])
        env["RFC2136_NAMESERVER"] += f":{port}"
        command = shlex.split(command)
        done = subprocess.run(
            [UNPACKED / "usr/bin" / command[0], "--server", authority.url, "--path", cluster.dir / "lego", "--dns.resolvers",
             f"127.0.0.1:{port}", "--dns.disable-cp", *command[1:]], capture_output=True, text=True, check=False, timeout=120,
            env={**os.environ, **env, "LEGO_CA_CERTIFICATES": str(authority.root)})
        assert done.returncode == 0 and "responded with a certificate" in done.stderr, done
        assert servers.control.json("dns list", ZONE) == []


# As uacme it registers, with the authority's own account in the same moment as another nginx, asks its hook for a proof, and makes a certificate.
CLIENT = """#!/bin/sh
for last; do :; done
case "$*" in *" -- issue "*) ;; *" -e ID:KEY new")
    [ -e tried ] && echo "account already exists" >&2 || echo "terms autoaccepted (-y)\nfailed to create account" >&2
    touch tried; exit 1 ;; *) echo "$WANTS" >&2; exit 1 ;; esac
/bin/sh begin dns-01 example.org TOKEN text || { echo "$ERROR" >&2; exit 2; }
mkdir -p "${last#*.}" "private/${last#*.}"
echo certificate >"${last#*.}/cert.pem"
echo key >"private/${last#*.}/key.pem"
"""


def test_the_order_script_returns_a_certificate_or_the_ca_error():
    """An order as nginx's node runs it: uacme's proof goes to the node, and the certificate, or the authority's words, come back."""
    with tempfile.TemporaryDirectory() as directory:
        client = pathlib.Path(directory, "uacme")
        client.write_text(CLIENT)
        client.chmod(0o755)
        for proved, error, wanted in (
                ("ok", "", "certificate\nkey\n"),
                ("no DNS server", r'"detail": "no \"proof\" is there"', "no 'proof' is there\n"),
                ("unknown", '{"type": "urn:ietf:params:acme:error:dns", "detail": "NXDOMAIN looking up TXT"}',
                 "the CA cannot resolve example.org: add NS records that point to the DNS servers of this cluster at your DNS provider\n")):
            order = pathlib.Path(directory, f"hivemind-acme-{len(proved)}")
            order.mkdir()
            env = {**os.environ, "DIR": str(order), "SITE": "*.example.org", "URL": "https://ca", "PROOF": "dns-01", "HAS": "", "EAB": "ID:KEY",
                   "UACME": str(client), "ERROR": error, "WANTS": "this ACME server requires external credentials"}
            with subprocess.Popen(["/bin/sh", "-c", f"KEY=secret; {SCRIPT.read_text()}"], env=env, stdout=subprocess.DEVNULL) as shell:
                until("the node gets the proof", lambda order=order: (order / "proof").exists())
                assert (order / "proof").read_text() == "example.org text"
                (order / "proved").write_text(f"{proved}\n")
                assert shell.wait() == 0
            assert (order / "result").read_text() == wanted, (order / "result").read_text()
            assert (order / "private/key.pem").read_text() == "secret\n"

        # `ps` shows the account's key to everybody: not for an authority that is silent.
        client.write_text('#!/bin/sh\necho "$*" >>asked; exit 1\n')
        order = pathlib.Path(directory, "hivemind-acme-silent")
        order.mkdir()
        subprocess.run(["/bin/sh", "-c", SCRIPT.read_text()], env={**env, "DIR": str(order)}, stdout=subprocess.DEVNULL, check=True)
        assert (order / "silence").exists() and "ID:KEY" not in (order / "asked").read_text()
