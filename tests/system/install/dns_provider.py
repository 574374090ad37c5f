"""A DNS provider and a certificate authority for certbot's Cloudflare plugin on a test machine (machine.py).

The provider implements the four requests of Cloudflare's API that the plugin sends, and publishes the TXT records in
pebble's test DNS server. The CA is pebble, which validates the challenges at that server. All listen at the gateway, in
the network namespace of the test."""

import contextlib
import http.server
import json
import os
import pathlib
import socket
import ssl
import subprocess
import tempfile
import threading
import urllib.parse
import urllib.request

from cluster import free_ports, until
from machine import GATEWAY

API_HOST = "api.cloudflare.com"
TOKEN = "token-of-the-test"


class ApiHandler(http.server.BaseHTTPRequestHandler):
    def reply(self, result):
        body = json.dumps({"success": True, "errors": [], "messages": [], "result": result}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        assert self.headers["Authorization"] == f"Bearer {TOKEN}"
        provider, url = self.server.provider, urllib.parse.urlsplit(self.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        if url.path.endswith("/zones"):
            self.reply([{"id": "zone"}] if query["name"] == provider.zone else [])
        else:
            self.reply([{"id": key} for key, record in provider.records.items() if record["content"] == query["content"]])

    def do_POST(self):
        provider, record = self.server.provider, json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        provider.records[record["content"]] = record
        provider.manage_dns("set-txt", host=f"{record['name']}.", value=record["content"])
        self.reply({"id": record["content"]})

    def do_DELETE(self):
        provider = self.server.provider
        provider.manage_dns("clear-txt", host=provider.records.pop(self.path.split("/")[-1])["name"] + ".")
        self.reply({})

    def log_message(self, *_):
        pass


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex((GATEWAY, port)) == 0


class Provider(contextlib.ExitStack):
    """Hosts `zone` within a `with` statement. `records` has the TXT records that currently exist."""

    def __init__(self, zone):
        super().__init__()
        self.zone, self.records = zone, {}
        self.dir = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.certificate, self.key = self.dir / "server.pem", self.dir / "server.key"
        self.acme_port, self.ca_port, self.dns_port, self.records_port = free_ports(4)

    def __enter__(self):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", self.key,
                        "-out", self.certificate, "-subj", "/CN=provider", "-addext", f"subjectAltName=DNS:{API_HOST},IP:{GATEWAY}"],
                       check=True, capture_output=True)
        self.start_program("pebble-challtestsrv", "-dns01", f"{GATEWAY}:{self.dns_port}", "-management", f"{GATEWAY}:{self.records_port}",
                           "-http01", "", "-https01", "", "-tlsalpn01", "")
        (self.dir / "pebble.json").write_text(json.dumps({"pebble": {
            "listenAddress": f"{GATEWAY}:{self.acme_port}", "managementListenAddress": f"{GATEWAY}:{self.ca_port}",
            "certificate": str(self.certificate), "privateKey": str(self.key)}}))
        self.start_program("pebble", "-config", self.dir / "pebble.json", "-dnsserver", f"{GATEWAY}:{self.dns_port}")
        self.start_api()
        until("pebble and its DNS server listen", lambda: all(map(is_listening, (self.acme_port, self.ca_port, self.records_port))))
        return self

    def start_program(self, *command):
        process = subprocess.Popen(command, stdout=subprocess.DEVNULL, env={
            **os.environ, "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"})
        self.callback(process.wait)
        self.callback(process.kill)

    def start_api(self):
        server = self.enter_context(http.server.ThreadingHTTPServer((GATEWAY, 443), ApiHandler))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, self.key)
        server.provider, server.socket = self, context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.callback(server.shutdown)

    def request(self, url, body=None):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.certificate)))
        with opener.open(url, body, timeout=10) as reply:
            return reply.read().decode()

    def manage_dns(self, action, **fields):
        self.request(f"http://{GATEWAY}:{self.records_port}/{action}", json.dumps(fields).encode())

    def fetch_root(self):
        """Returns the CA's root certificate in PEM format."""
        return self.request(f"https://{GATEWAY}:{self.ca_port}/roots/0")

    def configure_certbot(self, host):
        """Makes the certbot that is installed on `host` use this provider and CA, without prompts."""
        host.run("cat >>/etc/hosts", text=f"{GATEWAY} {API_HOST}\n")
        host.run("cat >>/etc/ssl/certs/ca-certificates.crt", text=self.certificate.read_text())
        host.run("cat >>/etc/letsencrypt/cli.ini", text=(
            f"\nserver = https://{GATEWAY}:{self.acme_port}/dir\nnon-interactive = true\nagree-tos = true\n"
            "register-unsafely-without-email = true\nno-random-sleep-on-renew = true\ndns-cloudflare-propagation-seconds = 1\n"))
