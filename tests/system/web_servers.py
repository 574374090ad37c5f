"""Web servers in the process of a test: targets of health checks, and a receiver of alerts."""

import http.server
import json
import ssl
import subprocess
import threading

NAME = "shop.corp.internal"


class Shop(http.server.BaseHTTPRequestHandler):
    """Answers for its own name only."""

    def do_GET(self):
        self.send_response(200 if self.headers["Host"] == NAME and self.path == "/health" else 421)
        self.end_headers()

    def log_message(self, *_):
        pass


def serve_tls(directory):
    """A web server whose certificate nobody has signed, which refuses other names; its port."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:prime256v1", "-nodes", "-subj", f"/CN={NAME}",
                    "-keyout", directory / "tls.key", "-out", directory / "tls.crt"],
                   check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "tls.crt", directory / "tls.key")
    context.sni_callback = lambda _, name, __: (
        None if name in (NAME, None) else ssl.ALERT_DESCRIPTION_UNRECOGNIZED_NAME)
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Shop)
    server.handle_error = lambda *_: None  # a check that timed out
    server.socket = context.wrap_socket(server.socket, server_side=True,
                                        do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


def serve_plain(handler=Shop):
    """Starts a web server without TLS, and returns its port."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
    server.handle_error = lambda *_: None  # a check that timed out
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


class Webhook(http.server.BaseHTTPRequestHandler):
    """Records each alert in the list `server.received`."""

    def do_POST(self):
        assert self.headers["Content-Type"] == "application/json"
        self.server.received.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass
