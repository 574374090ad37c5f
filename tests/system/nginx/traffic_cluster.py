"""A control node and nginx nodes, for the tests and the benchmark of traffic figures."""

import contextlib
import http.client
import json
import os
import signal
import subprocess

from cluster import DEADLINE_S, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from nginx_program import nginx_command
from paths import NGINX_MODULE

CONFIG = """load_module %(module)s; user root; pid %(dir)s/pid; error_log %(dir)s/log notice; events { }
hivemind { name %(name)s; key_file %(key)s; token_file %(token)s; join 127.0.0.1:%(join)d; listen 127.0.0.1:%(node)d;
           state %(dir)s/state; socket %(dir)s/socket; }
http {
    client_body_temp_path %(dir)s/t; proxy_temp_path %(dir)s/t; fastcgi_temp_path %(dir)s/t; uwsgi_temp_path %(dir)s/t; scgi_temp_path %(dir)s/t;
    %(log)s
    keepalive_requests 1000000;
    proxy_http_version 1.1;
    proxy_set_header Connection "";
    proxy_set_header Host $host;
    upstream sites { hivemind vhost=$host tag=$arg_tag; }
    upstream named { hivemind service=$arg_service; keepalive 4; }
    upstream by_name { hivemind vhost=$arg_vhost; }
    upstream absent { hivemind service=absent; }
    server {
        listen 127.0.0.1:%(http)d;
        listen 127.0.0.2:%(http)d proxy_protocol;
        location / { if ($hivemind_vhost = "") { return 404; } proxy_pass http://sites; }
        location /named { proxy_pass http://named; }
        location /impatient { proxy_read_timeout 100ms; proxy_pass http://named; }
        location /by-name { proxy_pass http://by_name; }
        location /absent { error_page 502 = /sorry; proxy_pass http://absent; }
        location /grpc { grpc_pass sites; }
        location = /.hivemind/login { internal; proxy_pass http://sites; }
        location /sorry { return 200; }
        location /gone { return 404; }
        location /status { hivemind_status; }
    }
    server { listen 127.0.0.1:%(good)d; access_log off; return 200; }
    server { listen 127.0.0.1:%(bad)d; access_log off; location / { return 500; } location /401 { return 401; } location /403 { return 403; } }
}
"""


def send_request(port, path, headers, body=None):
    """Returns the status and the body."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, DEADLINE_S)) as connection:
        connection.request("GET", path, body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode()


def follow_errors(cluster, node, kinds="service_errors,service_errors_cleared"):
    """Starts `events --follow`. Returns the process, and a function that lists the events of all such processes."""
    path = node.dir / "events"
    with path.open("a") as output:
        process = subprocess.Popen([HIVEMIND, "events", "--follow", "--kind", kinds, "--format", "json",
                                    "--state", node.dir / "state", "--socket", node.socket], stdout=output, env=ENVIRONMENT)
    cluster.callback(process.wait)
    cluster.callback(process.kill)
    return process, lambda: [json.loads(line) for line in path.read_text().splitlines()]


class TrafficProxy:
    """An nginx node. It also has two backends: the port `good` returns status 200, and the port `bad` status 500,
    except for the paths /401 and /403."""

    def __init__(self, cluster, name, join, log, module):
        self.name, self.dir, self.process = name, cluster.dir / name, None
        self.port, self.good, self.bad, node = free_ports(4)
        (self.dir / "state").mkdir(parents=True)
        (self.dir / "conf").write_text(CONFIG % {
            "module": module, "dir": self.dir, "name": name, "key": cluster.key, "token": cluster.token(name, "nginx"), "join": join,
            "node": node, "http": self.port, "good": self.good, "bad": self.bad, "log": log.replace("/var/log/nginx", str(self.dir))})

    def start(self):
        self.process = subprocess.Popen(nginx_command(self.dir / "log", "-c", self.dir / "conf", "-g", "daemon off;"), start_new_session=True)

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def cli(self, *arguments):
        return hivemind(*arguments, "--socket", self.dir / "socket")

    def wait_until_ready(self):
        until(f"{self.name} is ready", lambda: self.cli("status").returncode == 0)

    def reload(self):
        ended = (self.dir / "log").read_text().count("exited with")
        self.process.send_signal(signal.SIGHUP)
        until("the old worker and node have exited", lambda: (self.dir / "log").read_text().count("exited with") >= ended + 2)

    @contextlib.contextmanager
    def paused(self):
        os.killpg(self.process.pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.killpg(self.process.pid, signal.SIGCONT)

    def get(self, host, path="/", headers=None, body=None):
        return send_request(self.port, path, {"Host": host, **(headers or {})}, body)

    def get_for(self, client, host):
        """Sends a request as a load balancer with the PROXY protocol does. Returns the status."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.2", self.port, DEADLINE_S)) as connection:
            connection.send(f"PROXY TCP4 {client} 127.0.0.2 1 80\r\n".encode())
            connection.request("GET", "/", headers={"Host": host})
            return connection.getresponse().status


class TrafficCluster(contextlib.ExitStack):
    """Starts with one node, `control`, which also has the roles host and http."""

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.cluster = stack.enter_context(Cluster())
            port, self.api = free_ports(2)
            self.control = self.cluster.add("c1", port, "control, host, http",
                                            f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{self.api}'}}\n").start()
            until("the control node is ready", self.control.is_healthy)
            self.push(stack.pop_all())
        return self

    def add_node(self, name, roles, text=""):
        node = self.cluster.add(name, free_ports(1)[0], roles, f"join: ['127.0.0.1:{self.control.port}']\n{text}").start()
        until(f"{name} is ready", node.is_healthy)
        return node

    def add_proxy(self, name, log="access_log off;", module=NGINX_MODULE):
        proxy = TrafficProxy(self.cluster, name, self.control.port, log, module)
        proxy.start()
        self.callback(proxy.stop)
        proxy.wait_until_ready()
        return proxy

    def run(self, *arguments):
        """Runs a command on the control node, and returns its output."""
        done = self.control.cli(*arguments)
        assert done.returncode == 0, done
        return done.stdout

    def get(self, path):
        status, body = send_request(self.api, path, {})
        assert status == 200, body
        return json.loads(body)
