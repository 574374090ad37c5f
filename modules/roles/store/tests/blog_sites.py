"""Runs the example application docs/examples/blog at three locations, each with a node. Run this file to start the
demo."""

import contextlib
import http.client
import os
import signal
import subprocess
import sys
import urllib.parse

from cluster import BUILD, Cluster, until
from demo import Cluster as Demo
from nginx_program import NGINX, nginx_command
from paths import NGINX_MODULE, ROOT

EXAMPLE = ROOT / "docs" / "examples" / "blog"
TOKEN = "0123456789abcdef-blog"


def start(stack, cluster, addresses, insides=([], [], [])):
    """Starts nodes and applications at these addresses, the latter until the stack ends."""
    tokens = cluster.dir / "tokens"
    tokens.write_text(f"{TOKEN} write blog/* blog:*\n")
    tokens.chmod(0o600)
    nodes = []
    for number, (address, inside) in enumerate(zip(addresses, insides), 1):
        node = cluster.add(f"site-{number}", 9610, "control, host, http, names, store",
                           f"join: [{', '.join(addresses)}]\ncontrol: {{bootstrap: true}}\n"
                           f"http: {{listen: '{address}:8610', tokens: {tokens}}}\n"
                           "services: [{name: blog, port: 8080}]\n", host=address)
        node.inside = inside
        nodes.append(node.start())
        with open(cluster.dir / f"blog-{number}.log", "w", encoding="utf-8") as log:
            blog = subprocess.Popen([*inside, sys.executable, "-B", EXAMPLE / "blog.py", f"{address}:8080",
                                     f"{address}:8610"], env={**os.environ, "HIVEMIND_TOKEN": TOKEN}, stderr=log)
        stack.callback(blog.wait)
        stack.callback(blog.kill)
    until("all know each other", lambda: all(len(node.members()) == 3 for node in nodes))
    until("there is a dataset", lambda: "site-3" in nodes[0].cli("store create", "blog").stdout)
    for address in addresses:
        until(f"{address} has pages", lambda address=address: Visitor().get(address)[0] == 200)
    return nodes


class Visitor:
    """A browser, whose cookies go to all sites."""

    def __init__(self):
        self.cookies = {}

    def query(self, method, address, path, body=None, **headers):
        connection = http.client.HTTPConnection(address, 8080, timeout=20)
        cookies = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        try:
            connection.request(method, urllib.parse.quote(path, safe="/?&=%"), body, {"Cookie": cookies, **headers})
            answer = connection.getresponse()
        except OSError as error:
            return 0, str(error), None
        for cookie in answer.headers.get_all("Set-Cookie", []):
            self.cookies.update([cookie.split(";")[0].split("=", 1)])
        return answer.status, answer, answer.headers.get("Location")

    def get(self, address, path="/"):
        """Status and text."""
        status, answer, _ = self.query("GET", address, path)
        return status, answer.read().decode() if status else answer

    def send(self, address, form, **fields):
        """Status, and where the browser is sent to, or the text."""
        status, answer, where = self.query("POST", address, f"/-/{form}", urllib.parse.urlencode(fields))
        return status, where or answer.read().decode()


def start_nginx(stack, cluster, net):
    """nginx.conf of the example, with its places moved."""
    if not NGINX or not NGINX_MODULE.exists():
        return False
    text = (EXAMPLE / "nginx.conf").read_text()
    for old, new in {"modules/ngx_hivemind.so": NGINX_MODULE, "/etc/hivemind/cluster.key": cluster.key, "10.0.0.": net,
                     "/etc/hivemind/nginx.token": cluster.nginx_token,
                     "listen 9611": f"socket {cluster.dir}/nginx.sock; listen {net}4:9611",
                     "/var/lib/nginx/hivemind": cluster.dir / "nginx",
                     "listen 80;": f"listen {net}4:8080;"}.items():
        assert old in text, old
        text = text.replace(old, str(new))
    cluster.dir.chmod(0o755)
    (cluster.dir / "nginx.conf").write_text(text)
    with open(cluster.dir / "nginx.log", "w", encoding="utf-8") as log:
        nginx = subprocess.Popen(nginx_command("stderr", "-p", cluster.dir, "-c", cluster.dir / "nginx.conf", "-g",
                                               f"daemon off; pid {cluster.dir}/nginx.pid; error_log stderr notice;"), stderr=log)
    stack.callback(nginx.wait)
    stack.callback(nginx.terminate)
    until("nginx has pages", lambda: Visitor().get(f"{net}4")[0] == 200)
    return True


def main():
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with Cluster() as cluster, contextlib.ExitStack() as stack, contextlib.suppress(KeyboardInterrupt):
        net = Demo.free_net()
        print("-- starting three locations, each with a node and the blog", flush=True)
        one, two, three = start(stack, cluster, [f"{net}{i}" for i in (1, 2, 3)])
        front = start_nginx(stack, cluster, net)
        print(f"""
The blog is up. Open two of these addresses side by side, and post something:

  http://{net}1:8080/    http://{net}2:8080/    http://{net}3:8080/""")
        if front:
            print(f"  http://{net}4:8080/    nginx, which load-balances across all three")
        print(f"""
Pause the other two nodes so that location 1 loses quorum, write a post there, then resume the nodes:

  kill -STOP {two.process.pid} {three.process.pid}
  kill -CONT {two.process.pid} {three.process.pid}

Inspect the stored data and its replicas:

  export HIVEMIND_SOCKET={one.socket}
  {os.path.relpath(BUILD)}/bin/hivemind store list blog
  {os.path.relpath(BUILD)}/bin/hivemind store follow blog public:
  {os.path.relpath(BUILD)}/bin/hivemind store status blog

Logs are in {cluster.dir}. Press Ctrl-C to stop the demo.""", flush=True)
        signal.pause()


if __name__ == "__main__":
    main()
