"""A minimal certificate authority with the ACME protocol (RFC 8555), for certbot in one test. It checks the
challenge at one web server, and accepts everything else. Its certificate is in `root`."""

import base64
import http.client
import http.server
import json
import pathlib
import subprocess
import tempfile
import threading

TOKEN = "dG9rZW4tb2YtdGhlLXRlc3Q"  # at least 16 bytes


def _decode(text):
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


class Authority:
    """Answers at http://ADDRESS:PORT/ until it is closed; `web` is where the sites are."""

    def __init__(self, address, web):
        self.web, self.name, self.valid, self.certificate = web, None, False, None
        self.dir = tempfile.TemporaryDirectory()
        self.root = pathlib.Path(self.dir.name, "root.pem")
        self._openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key.pem", "-out", "root.pem",
                      "-subj", "/CN=Test authority", "-days", "2")
        self.server = http.server.ThreadingHTTPServer((address, 0), type("Bound", (_Handler,), {"of": self}))
        self.url = f"http://{address}:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def _openssl(self, *arguments):
        subprocess.run(["openssl", *arguments], cwd=self.dir.name, check=True, capture_output=True)

    def close(self):
        self.server.shutdown()
        self.server.server_close()
        self.dir.cleanup()

    def prove(self):
        """The site has the file that only its owner can put there."""
        connection = http.client.HTTPConnection(self.web, 80, timeout=5)
        connection.request("GET", f"/.well-known/acme-challenge/{TOKEN}", headers={"Host": self.name})
        reply = connection.getresponse()
        self.valid = reply.status == 200 and reply.read().startswith(f"{TOKEN}.".encode())

    def sign(self, request):
        pathlib.Path(self.dir.name, "request.der").write_bytes(request)
        pathlib.Path(self.dir.name, "names").write_text(f"subjectAltName=DNS:{self.name}\n", encoding="ascii")
        self._openssl("x509", "-req", "-inform", "DER", "-in", "request.der", "-CA", "root.pem", "-CAkey", "key.pem",
                      "-CAcreateserial", "-days", "1", "-extfile", "names", "-out", "site.pem")
        self.certificate = pathlib.Path(self.dir.name, "site.pem").read_text() + self.root.read_text()


class _Handler(http.server.BaseHTTPRequestHandler):
    of = None  # the authority
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def reply(self, content, status=200, kind="application/json", **headers):
        body = content.encode() if isinstance(content, str) else json.dumps(content).encode()
        self.send_response(status)
        for name, value in {"Replay-Nonce": "bm9uY2U", "Content-Type": kind, "Content-Length": str(len(body)),
                            **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def do_HEAD(self):
        self.reply("")

    def do_GET(self):
        names = {"newNonce": "nonce", "newAccount": "account", "newOrder": "order", "revokeCert": "revoke",
                 "keyChange": "change"}
        self.reply({name: f"{self.of.url}/{path}" for name, path in names.items()})

    def order(self):
        status = "valid" if self.of.certificate else "ready" if self.of.valid else "pending"
        return {"status": status, "identifiers": [{"type": "dns", "value": self.of.name}],
                "authorizations": [f"{self.of.url}/authorization"], "finalize": f"{self.of.url}/finalize",
                **({"certificate": f"{self.of.url}/certificate"} if self.of.certificate else {})}

    def challenge(self):
        return {"type": "http-01", "url": f"{self.of.url}/challenge", "token": TOKEN,
                "status": "valid" if self.of.valid else "pending"}

    def do_POST(self):
        report = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        payload = json.loads(_decode(report["payload"]) or "{}")
        if self.path == "/account":
            self.reply({"status": "valid"}, 201, Location=f"{self.of.url}/account/1")
        elif self.path == "/order":
            self.of.name, self.of.valid, self.of.certificate = payload["identifiers"][0]["value"], False, None
            self.reply(self.order(), 201, Location=f"{self.of.url}/order/1")
        elif self.path == "/order/1":
            self.reply(self.order())
        elif self.path == "/authorization":
            self.reply({"identifier": {"type": "dns", "value": self.of.name}, "challenges": [self.challenge()],
                        "status": "valid" if self.of.valid else "pending"})
        elif self.path == "/challenge":
            self.of.prove()
            self.reply(self.challenge(), Link=f'<{self.of.url}/authorization>;rel="up"')
        elif self.path == "/finalize":
            self.of.sign(_decode(payload["csr"]))
            self.reply(self.order(), Location=f"{self.of.url}/order/1")
        elif self.path == "/certificate":
            self.reply(self.of.certificate, kind="application/pem-certificate-chain")
        else:
            self.reply({"type": "urn:ietf:params:acme:error:malformed"}, 404)
