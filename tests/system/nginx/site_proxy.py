"""An nginx node with a handwritten configuration, and the sites, client addresses and backends of its tests."""

import contextlib
import http.client
import http.server
import socket
import subprocess
import threading

import namespaces
from cluster import DEADLINE_S, free_ports, until
from nginx_program import nginx_command
from paths import NGINX_MODULE

SHOP, WWW, INTRA = "weber.example", "www.weber.example", "intra.example"
VISITOR, VISITOR_6, OFFICE, OFFICE_6 = "203.0.113.9", "2001:db8:2::9", "203.0.113.7", "2001:db8:1::7"
CONFIG = """load_module %(module)s;
user root; pid %(dir)s/pid; error_log %(dir)s/log notice; events { }
hivemind { name %(name)s; key_file %(key)s; token_file %(token)s; join 127.0.0.1:%(join)d; listen 127.0.0.1:%(node)d; state %(dir)s/state; socket %(dir)s/socket; }
http {
    access_log off;
    client_body_temp_path %(dir)s/t; proxy_temp_path %(dir)s/t; fastcgi_temp_path %(dir)s/t; uwsgi_temp_path %(dir)s/t; scgi_temp_path %(dir)s/t;
    upstream sites { hivemind vhost=$host; }
    upstream patient { hivemind vhost=$host wait=20s; }
    upstream named { hivemind vhost=$arg_site; }
    upstream app { hivemind service=intra; }
    proxy_cache_path %(dir)s/cache keys_zone=pages:1m;
    server {
        listen %(listen)s %(mapped)s;
        location / { if ($hivemind_vhost = "") { return 404; } proxy_pass http://sites; }
        location /proof { return 200 proof; }
        location /status { hivemind_status; }
        location /any { satisfy any; allow all; proxy_pass http://sites; }
        location /error { error_page 403 404 = @again; return 404; }
        error_page 400 = @again;
        location @again { proxy_pass http://sites; }
        location /cached { proxy_cache pages; proxy_cache_key $host; proxy_cache_valid 1h; proxy_pass http://sites; }
        location /real { set_real_ip_from 0.0.0.0/0; real_ip_header Client; proxy_pass http://sites; }
        location /patient { proxy_pass http://patient; }
        location /named { proxy_pass http://named; }
        location /app { proxy_pass http://app; }
    }
    ssl_certificate %(dir)s/tls.pem; ssl_certificate_key %(dir)s/tls.pem;
    server { listen 127.0.0.1:%(tls)d ssl http2; listen unix:%(dir)s/local; listen 127.0.0.2:%(tls)d proxy_protocol; location / { proxy_pass http://sites; } }
    server { listen 127.0.0.1:%(tls)d ssl; listen %(listen)s; server_name own.example alias; root %(dir)s; }
    server { listen %(listen)s; server_name *.own.example also.example; root %(dir)s; }
}
"""


def start_application(text, port=None):
    """A web server that answers this text. Returns its port."""
    class Application(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, *args):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", port or free_ports(1)[0]), Application)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


class Proxy:
    """An nginx of the cluster, which runs within a `with` statement."""

    def __init__(self, cluster, name, join, module=NGINX_MODULE):
        self.dir = cluster.dir / name
        (self.dir / "state").mkdir(parents=True)
        self.values = {"module": module, "dir": self.dir, "name": name, "key": cluster.key, "join": join,
                       "token": cluster.token(name, "nginx, no-sites"),
                       **dict(zip(("http", "node", "tls"), free_ports(3)))}
        is_apart = namespaces.is_inside("net")  # in a network of its own IPv4 comes as mapped addresses
        self.values.update(listen=f"{'[::]' if is_apart else '127.0.0.1'}:{self.values['http']}", mapped="ipv6only=off" * is_apart)
        self.process = self.headers = None
        (self.dir / "index.html").write_text("own")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=any", "-keyout", self.dir / "tls.pem",
                        "-out", self.dir / "tls.pem"], check=True, stderr=subprocess.DEVNULL)

    def start(self):
        (self.dir / "conf").write_text(CONFIG % self.values)
        self.process = subprocess.Popen(nginx_command(self.dir / "log", "-c", self.dir / "conf", "-g", "daemon off;"))
        until("nginx listens", lambda: self.get("any", "/proof") != "closed")

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def __enter__(self):
        self.start()
        until("nginx has a table", lambda: self.get("any", "/status").startswith("200"))
        return self

    def __exit__(self, kind, value, trace):
        self.stop()
        if kind:
            print((self.dir / "log").read_text()[-3000:])

    def get(self, host, path="/", source="127.0.0.1", **headers):
        """The answer's code, and behind it the page or where it leads."""
        connection = http.client.HTTPConnection("::1" if ":" in source else "127.0.0.1", self.values["http"], DEADLINE_S, (source, 0))
        with contextlib.closing(connection), contextlib.suppress(ConnectionError):
            connection.request("GET", path, headers={"Host": host, **{key.replace("_", "-"): headers[key] for key in headers}})
            answer = connection.getresponse()
            self.headers = answer.headers
            more = answer.read().decode() if answer.status == 200 else answer.getheader("Location", "")
            return f"{answer.status} {more}".strip()
        return "closed"

    def curl(self, *arguments):
        return subprocess.run(["curl", "-sk", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", *arguments], capture_output=True, text=True,
                              check=False).stdout

    def send(self, text, port="http", address="127.0.0.1", source=VISITOR):
        connection = socket.create_connection((address, self.values[port]), DEADLINE_S, (source, 0))
        connection.sendall(text.encode())
        return connection


def announce(host, *arguments, code=0):
    """Runs `hivemind announce`, checks its exit code, and returns stderr."""
    done = host.cli("announce", *arguments)
    assert done.returncode == code, done
    return done.stderr
