"""A cluster whose nginx nodes run the generated configuration, and backends for its sites."""

import contextlib
import http.client
import http.server
import json
import re
import signal
import ssl
import subprocess
import threading

import namespaces
from cluster import DEADLINE_S, Cluster, free_ports, until
from generated_config import install_files
from nginx_program import load_stream_directive, nginx_command
from paths import NGINX_STREAM_MODULE
from site_proxy import Proxy

CONFIG = """%(load_stream)s load_module %(module)s; load_module %(stream_module)s;
user root; pid %(dir)s/pid; error_log %(dir)s/log notice; events { }
hivemind { name %(name)s; key_file %(key)s; token_file %(token)s; join 127.0.0.1:%(join)d; listen 127.0.0.1:%(node)d; state %(dir)s/state; socket %(dir)s/socket; }
include %(dir)s/stream*.conf;
http {
    access_log off;
    client_body_temp_path %(dir)s/t; proxy_temp_path %(dir)s/t; fastcgi_temp_path %(dir)s/t; uwsgi_temp_path %(dir)s/t; scgi_temp_path %(dir)s/t;
    include %(dir)s/conf.d/*.conf;
}
"""


class Application(http.server.BaseHTTPRequestHandler):
    """Responds with the server's name and the request's URI. /check requires the cookie `user=alice`, /silent never
    responds, /host returns the Host header, /events sends one event and stays open, and /apache advertises HTTP/2.
    Every upgrade is accepted, and then echoes each line."""
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.path == "/silent":
            self.rfile.read()
        elif self.path == "/events":
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream; charset=utf-8\r\n\r\ndata: first\n\n")
            self.rfile.read()
        elif self.path == "/apache":
            self.wfile.write(b"HTTP/1.1 200 OK\r\nUpgrade: h2,h2c\r\nConnection: Upgrade\r\nContent-Length: 0\r\n\r\n")
        elif self.headers["Upgrade"]:
            self.wfile.write(b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n")
            for line in self.rfile:
                self.wfile.write(line)
        else:
            text = ",".join(self.headers.get_all("Host")) if self.path == "/host" else self.path
            body = f"{self.server.name} {text}".encode()
            self.send_response(401 if self.path == "/check" and self.headers["Cookie"] != "user=alice" else 200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, *args):
        pass


# The fixture `hops` can add a function that takes the port of an application, and returns the port of a relay to it.
RELAYS = []


def start_application(name, certificate=None, server_names=None, handler=Application):
    """Starts a backend, and returns its port. With a certificate, the backend accepts only TLS, and adds the SNI names
    to the set `server_names`."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", free_ports(1)[0]), handler)
    server.name, server.handle_error = name, lambda *_: None
    if certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate)
        context.sni_callback = lambda _, name, __: None if server_names is None else server_names.add(name)
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    if RELAYS and not certificate:
        server.server_port = RELAYS[-1](server.server_port)
    return server.server_port


class GeneratedProxy(Proxy):
    """A Proxy with the configuration that `hivemind init` generates."""
    config = CONFIG

    def start(self):
        self.values.update(load_stream=load_stream_directive(), stream_module=NGINX_STREAM_MODULE)
        install_files(self.dir, self.values["http"], self.values["tls"])
        (self.dir / "conf").write_text(self.config % self.values)
        self.process = subprocess.Popen(nginx_command(self.dir / "log", "-c", self.dir / "conf", "-g", "daemon off;"))

    def __enter__(self):
        self.start()
        until("nginx has a table", lambda: self.get("hivemind.localhost").startswith("200"))
        return self

    def reload_with(self, files):
        """Writes {path below /etc/nginx: text}, and waits until only the new configuration is in use."""
        for path, text in files.items():
            (self.dir / path).parent.mkdir(exist_ok=True)
            (self.dir / path).write_text(text.replace("/etc/nginx/", f"{self.dir}/"))
        ended = (self.dir / "log").read_text().count("exited with")
        self.process.send_signal(signal.SIGHUP)
        until("the old worker and node have exited", lambda: (self.dir / "log").read_text().count("exited with") >= ended + 2)

    def count_waits(self):
        """Returns the number of requests that have had to wait for an instance."""
        metrics = self.get("hivemind.localhost", Accept="text/plain")
        return int(re.search(r"^hivemind_nginx_waits_total (\d+)", metrics, re.M)[1])

    def cookie(self, host, path="/", **headers):
        """Returns the Set-Cookie header of a successful response, or None."""
        assert self.get(host, path, **headers).startswith("200")
        return self.headers["Set-Cookie"]


class Sites(contextlib.ExitStack):
    """A control node, two hosts and two nginx instances. `services` is added to the first host's configuration. With
    `tokens`, {token: permission and scopes}, the control node is also a host, and has the HTTP API on the port `api`."""

    def __init__(self, services="", tokens=None, grace="8s"):
        super().__init__()
        self.services, self.tokens, self.grace = services, tokens, grace

    def __enter__(self):
        namespaces.enter()
        with contextlib.ExitStack() as stack:
            self.cluster = cluster = stack.enter_context(Cluster())
            control, self.dns, self.api, *ports = free_ports(5)
            roles, api = "control, dns", ""
            if self.tokens:
                (cluster.dir / "tokens").touch(0o600)
                (cluster.dir / "tokens").write_text("".join(f"{token} {grant}\n" for token, grant in self.tokens.items()))
                roles, api = f"{roles}, host, http", f"http: {{listen: '127.0.0.1:{self.api}', tokens: {cluster.dir}/tokens}}\n"
            self.control = cluster.add("c1", control, roles, f"{api}control: {{bootstrap: true, unresponsive_grace: {self.grace}}}\n"
                                       f"dns: {{listen: ['127.0.0.1:{self.dns}'], zones: [{{name: corp.internal}}]}}\n").start()
            until("the control node is ready", self.control.is_healthy)
            self.hosts = [cluster.add(f"h{i}", port, "host", f"join: ['127.0.0.1:{control}']\n{self.services * (i == 0)}").start()
                          for i, port in enumerate(ports)]
            self.proxies = [stack.enter_context(GeneratedProxy(cluster, f"h{i}-nginx", control)) for i in range(2)]
            for host in self.hosts:
                until("the host is ready", host.is_healthy)
            self.push(stack.pop_all())
        return self

    def request_api(self, method, path, token, body=None):
        """Returns the status and the JSON of a request to the HTTP API."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.api, timeout=DEADLINE_S)) as connection:
            connection.request(method, path, json.dumps(body) if body is not None else None, {"Authorization": f"Bearer {token}"})
            response = connection.getresponse()
            return response.status, json.loads(response.read())

    def expect(self, wanted, *request, **more):
        """Waits until both nginx instances give this response."""
        for proxy in self.proxies:
            until(f"{request} {more} gets {wanted}", lambda proxy=proxy: proxy.get(*request, **more) == wanted)
