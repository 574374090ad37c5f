"""One machine on which a test follows the guides: a node, nginx with the generated configuration on ports 80 and 443, and clients."""

import concurrent.futures
import contextlib
import http.client
import json
import re
import shlex
import ssl
import subprocess
import textwrap
import threading

from cluster import DEADLINE_S, Cluster, hivemind, until
from manual_blocks import read_blocks
from paths import ROOT
from site_cluster import GeneratedProxy

ZONE = "corp.internal"
NODE_PORT = 9610
SETTINGS = f"control: {{bootstrap: true}}\ndns: {{listen: [127.0.0.1], zones: [{{name: {ZONE}}}]}}\n"
CLIENTS_PER_REQUEST = 2
CLIENT_PAUSE_S = 0.01  # limits the load, so that other tests can run at the same time


def adapt(text):
    """Replaces the zone and the address of the guides' examples by those of the test's machine."""
    return text.replace("home.arpa", ZONE).replace("10.0.0.5", "127.0.0.1")


def read_guide(name, heading):
    return [adapt(block) for block in read_blocks(f"how-to/{name}.md", heading)]


def read_site_file(name):
    """Returns the first site file of a guide."""
    text = (ROOT / f"docs/how-to/{name}.md").read_text()
    return adapt(textwrap.dedent(re.search(r"```yaml\n( *sites:\n.*?) *```", text, re.S)[1]))


class GuideMachine(contextlib.ExitStack):
    """Runs within a `with` block, in the test's network namespace."""

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            cluster = stack.enter_context(Cluster())
            self.dir = cluster.dir
            self.certificate = self.dir / "wildcard.pem"
            self.node = cluster.add("m1", NODE_PORT, "control, dns, host", SETTINGS).start()
            until("the node is ready", self.node.is_healthy)
            self.proxy = GeneratedProxy(cluster, "m1-nginx", NODE_PORT)
            self.proxy.values.update(http=80, tls=443)
            stack.enter_context(self.proxy)
            self.push(stack.pop_all())
        return self

    def run(self, commands):
        """Runs a block of `hivemind` commands, and returns what they print on stderr."""
        warnings = ""
        for line in commands.splitlines():
            program, *arguments = shlex.split(line)
            done = hivemind(*arguments, "--socket", self.node.socket)
            assert program == "hivemind" and done.returncode == 0, done
            warnings += done.stderr
        return warnings

    def apply(self, site_file):
        (self.dir / "sites.yaml").write_text(site_file)
        self.run(f"hivemind site apply {self.dir}/sites.yaml")

    def instance(self, service, port):
        return next((one for one in self.node.json("services", service) or [] if one["addr"].endswith(f":{port}")), {})

    def add_certificate(self):
        """Uploads a wildcard certificate for the zone, which the clients then trust."""
        key = self.dir / "wildcard.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "60",
                        "-subj", "/CN=wildcard", "-addext", f"subjectAltName=DNS:*.{ZONE}", "-keyout", key, "-out", self.certificate],
                       check=True, capture_output=True)
        until("the certificate is stored", lambda: hivemind("https", "add", self.certificate, key, "--socket", self.proxy.dir / "socket").returncode == 0)
        until("nginx serves the certificate", lambda: self.browse(f"https://any.{ZONE}/")[0] == 404)

    def browse(self, url, *options):
        """Requests a page like a browser, which keeps cookies and follows redirects. Returns the last status, URL and body."""
        cookies = self.dir / "cookies"
        trust = ["--cacert", self.certificate] if self.certificate.exists() else []
        done = subprocess.run(["curl", "--silent", "--location", "--noproxy", "*", "--connect-to", "::127.0.0.1:", *trust,
                               "--max-time", str(3 * DEADLINE_S), "--cookie", cookies, "--cookie-jar", cookies, "--header", "Accept: text/html",
                               "--write-out", "%{stderr}%{http_code} %{url_effective}", *options, url], capture_output=True, text=True, check=False)
        status, last_url = done.stderr.split(" ", 1)
        return int(status), last_url, done.stdout

    def ask_django(self, url, *options):
        """Returns what django_application.py reports about a request, or else the status."""
        status, _, body = self.browse(url, *options)
        return json.loads(body) if status == 200 else status


@contextlib.contextmanager
def load(host, *requests, uses_tls=False):
    """Sends requests to nginx during a `with` block. Each request is a pair of its headers and the status that every
    response must have. Yields the list of the statuses so far."""
    has_ended, statuses = threading.Event(), []

    def repeat_request(headers, expected_status):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection = (http.client.HTTPSConnection("127.0.0.1", timeout=DEADLINE_S, context=context) if uses_tls
                      else http.client.HTTPConnection("127.0.0.1", timeout=DEADLINE_S))
        with contextlib.closing(connection):
            while not has_ended.wait(CLIENT_PAUSE_S):
                connection.request("GET", "/", headers={"Host": host, **headers})
                response = connection.getresponse()
                response.read()
                assert response.status == expected_status, f"status {response.status} after {len(statuses)} requests"
                statuses.append(response.status)

    with concurrent.futures.ThreadPoolExecutor(len(requests) * CLIENTS_PER_REQUEST) as pool:
        clients = [pool.submit(repeat_request, *request) for request in requests * CLIENTS_PER_REQUEST]
        try:
            yield statuses
        finally:
            has_ended.set()
        for client in clients:
            client.result()
    assert statuses
