"""The certificate authority pebble, and nginx nodes that answer its ACME challenges."""

import json
import os
import pathlib
import subprocess

from cluster import hivemind
from nginx import CONFIG, Nginx, free_ports, until
from nginx_https import SERVERS

DAY = 86400
ACCOUNT = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"  # at the authority that asks DNS servers
PROOF = """
    server {
        listen 127.0.0.1:%(proof)d;
        if ($hivemind_acme_response) { return 200 $hivemind_acme_response; }
        location / {
            if ($hivemind_https) { return 307 https://$host$request_uri; }
            return 200;
        }
    }
"""


class Authority:
    """pebble, which finds all sites at the port `proof` of this machine, or asks a DNS server at the port `dns`."""

    def __init__(self, directory, proof, dns=None):
        self.dir = directory
        directory.mkdir()
        port, management, tls, own_dns = free_ports(4)
        self.url, self.management = f"https://localhost:{port}/dir", f"https://localhost:{management}"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "tls.key", "-out", "tls.pem", "-subj",
                        "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"], check=True, capture_output=True, cwd=directory)
        (directory / "pebble.json").write_text(json.dumps({"pebble": {
            "listenAddress": f"127.0.0.1:{port}", "managementListenAddress": f"127.0.0.1:{management}", "httpPort": proof,
            "tlsPort": tls, "certificate": str(directory / "tls.pem"), "privateKey": str(directory / "tls.key"),
            "domainBlocklist": ["blocked.example"], "certificateValidityPeriod": 8 * DAY,
            "externalAccountBindingRequired": bool(dns), "externalAccountMACKeys": {"kid-1": ACCOUNT}}}))
        known = pathlib.Path("/etc/ssl/certs/ca-certificates.crt")
        (directory / "known").write_text(known.read_text() + (directory / "tls.pem").read_text())
        subprocess.run(["mount", "--bind", directory / "known", known], check=True)
        env = {**os.environ, "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}
        with (directory / "log").open("w") as log:
            self.processes = [subprocess.Popen(command, stdout=log, stderr=log, env=env) for command in (
                ["pebble", "-config", directory / "pebble.json", "-dnsserver", f"127.0.0.1:{dns or own_dns}"],
                ["pebble-challtestsrv", "-defaultIPv6", "", "-defaultIPv4", "127.0.0.1", "-dns01", f"127.0.0.1:{own_dns}", "-management",
                 "", "-http01", "", "-https01", "", "-tlsalpn01", ""])]
        until("pebble has made its RSA keys, and serves", lambda: "ACME directory" in (directory / "log").read_text(), 60)
        subprocess.run(["curl", "-sSf", "-o", directory / "root.pem", f"{self.management}/roots/0"], check=True)

    def stop(self):
        for process in self.processes:
            process.kill()
            process.wait()
        subprocess.run(["umount", "/etc/ssl/certs/ca-certificates.crt"], check=True)


def https(nginx, *words):
    """Runs `hivemind https` at the node in this nginx, and returns stdout and stderr as one string."""
    result = hivemind("https", *words, "--socket", nginx.dir / "node.sock")
    return result.stdout + result.stderr


def add_nginx(cluster, stack, name, more=""):
    """Starts and returns an nginx that joins node c1, and stops with `stack`. `more` extends the hivemind block."""
    (cluster.dir / name).mkdir()
    nginx, control = Nginx(cluster.dir / name), cluster.nodes["c1"]
    nginx.use_keys(cluster.dir)
    nginx.values["join"] = f"127.0.0.1:{control.port}"
    nginx.values["https"], nginx.values["proof"] = free_ports(2)
    nginx.write(CONFIG.replace("test-nginx;", f"{name}; {more}").rstrip()[:-1] + SERVERS + PROOF + "}\n")
    nginx.start()
    stack.callback(nginx.stop)
    return nginx
