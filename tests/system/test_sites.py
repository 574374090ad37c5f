#!/usr/bin/env python3
"""The rules of sites in a cluster with two nginx, in a network of the test's own."""

import contextlib
import http.client
import http.server
import os
import signal
import subprocess
import threading

import cluster as system
import places
from cluster import BUILD, DEADLINE_S, Cluster, free_ports, until

SHOP, WWW = "weber.example", "www.weber.example"
CONFIG = """load_module %(module)s;
user root; pid %(dir)s/pid; error_log %(dir)s/log; events { }
hivemind { name %(name)s; key_file %(key)s; join 127.0.0.1:%(join)d; listen 127.0.0.1:%(node)d; state %(dir)s/state; socket %(dir)s/socket; }
http {
    access_log off;
    client_body_temp_path %(dir)s/t; proxy_temp_path %(dir)s/t; fastcgi_temp_path %(dir)s/t; uwsgi_temp_path %(dir)s/t; scgi_temp_path %(dir)s/t;
    upstream sites { hivemind vhost=$host; }
    server {
        listen [::]:%(http)d ipv6only=off;
        location / { if ($hivemind_vhost = "") { return 404; } proxy_pass http://sites; }
        location /proof { return 200 proof; }
        location /status { hivemind_status; }
    }
}
"""


def start_application(text):
    """A web server that answers this text. Returns its port."""
    class Application(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, *args):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", free_ports(1)[0]), Application)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


class Proxy:
    """An nginx of the cluster, which runs within a `with` statement."""

    def __init__(self, cluster, name, join, module=BUILD / "nginx" / "ngx_hivemind.so"):
        self.dir = cluster.dir / name
        (self.dir / "state").mkdir(parents=True)
        self.values = {"module": module, "dir": self.dir, "name": name, "key": cluster.key, "join": join,
                       **dict(zip(("http", "node", "tls"), free_ports(3)))}
        self.process = self.headers = None

    def start(self):
        (self.dir / "conf").write_text(CONFIG % self.values)
        self.process = subprocess.Popen(["/usr/sbin/nginx", "-e", self.dir / "log", "-c", self.dir / "conf", "-g", "daemon off;"])
        until("nginx has a table", lambda: self.get("any", "/status").startswith("200"))

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def __enter__(self):
        self.start()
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


class Sites(contextlib.ExitStack):
    """A control node, two hosts and two nginx."""

    def __enter__(self):
        places.enter()
        with contextlib.ExitStack() as stack:
            cluster = stack.enter_context(Cluster())
            control, *ports = free_ports(3)
            self.control = cluster.add("c1", control, "control", "control: {bootstrap: true}\n").start()
            until("the control node is ready", self.control.is_healthy)
            self.hosts = [cluster.add(f"h{i}", port, "host", f"join: ['127.0.0.1:{control}']\n").start() for i, port in enumerate(ports)]
            self.proxies = [stack.enter_context(Proxy(cluster, name, control)) for name in ("p1", "p2")]
            for host in self.hosts:
                until("the host is ready", host.is_healthy)
            self.push(stack.pop_all())
        return self

    def answer(self, wanted, *request, **more):
        """Waits until both nginx answer so."""
        for proxy in self.proxies:
            until(f"{request} {more} is answered {wanted}", lambda proxy=proxy: proxy.get(*request, **more) == wanted)


def announce(host, *arguments, code=0):
    done = host.ask("announce", *arguments)
    assert done.returncode == code, done
    return done.stderr


def test_redirect():
    with Sites() as sites:
        one, two = sites.hosts
        shop, other = start_application("shop"), start_application("other")
        for wrong in (), ("--vhost", f"*.{SHOP}"):
            assert "--redirect needs --vhost" in announce(one, "shop", shop, "--redirect", WWW, *wrong, code=2)
        announce(one, "shop", shop, "--redirect", WWW, "--vhost", SHOP, "--redirect", "Old.example", "--vhost", "second.example")
        sites.answer(f"308 http://{SHOP}/a%20b?c=%0d", WWW, "/a%20b?c=%0d")
        assert sites.proxies[0].headers["Cache-Control"] == "max-age=3600"
        sites.answer(f"308 https://{SHOP}:8443/", "OLD.example.:8443", X_Forwarded_Proto="https")
        sites.answer(f"308 http://{SHOP}:1/", f"{WWW}:1@evil.example")
        sites.answer("200 proof", WWW, "/proof")
        for name in SHOP, "second.example":
            sites.answer("200 shop", name)

        # Machines that disagree, while the redirect is turned round.
        for option in "--vhost", "--redirect":
            announce(two, "shop", shop, "--vhost", WWW, option, SHOP)
            for name in SHOP, WWW:
                sites.answer("200 shop", name)
        assert one.ask("withdraw", "shop").returncode == 0
        sites.answer(f"308 http://{WWW}/", SHOP)
        sites.answer("200 shop", WWW)

        # Two services want one name. The redirect begins when the site is that of the same service.
        assert f"{WWW} belongs to service shop" in announce(one, "other", other, "--vhost", WWW, "--redirect", "w.example", code=1)
        sites.answer("200 other", "w.example")
        announce(two, "shop", shop, "--vhost", "new.example", "--redirect", SHOP)
        sites.answer(f"308 http://{WWW}/", "w.example")

        # The last instance is gone, and nginx is reloaded.
        two.signal(signal.SIGKILL)
        until("the host is removed", lambda: "h1" not in sites.control.members(), 40)
        sites.answer("502", "new.example")
        sites.proxies[0].process.send_signal(signal.SIGHUP)
        sites.answer("308 http://new.example/", SHOP)


if __name__ == "__main__":
    os.environ["PATH"] += ":/usr/sbin"
    system.main()
