"""Measures the CPU time per request of nginx with the generated configuration, beside a static nginx, HAProxy and Caddy.

Each proxy has one worker, and all proxies use the same backends. The proxies receive their load at the same time and on the same
core, so the scheduler interleaves them, and a change in the machine's speed affects all of them alike. A figure is the median of
several rounds. It includes the user and the system time of all processes of a proxy, and thus Hivemind's node process."""

import argparse
import concurrent.futures
import contextlib
import itertools
import os
import resource
import socket
import ssl
import subprocess

import namespaces
from cluster import DEADLINE_S, Cluster, hivemind, until
from figures import Figures
from proxy_blocks import add_block_rows
from proxy_caddy import SHOP, ZONE, add_caddy_rows
from proxy_load import CONNECTIONS, CONNECTIONS_MAX, EVENTS, Candidate, as_candidate, measure_together, start_nginx, start_server
from proxy_peers import ALLOWLISTS, HTTP_SETTINGS, WIKI, StaticPeers, send_browser_requests, send_uploads
from site_cluster import GeneratedProxy
from site_file import apply, site

HANDSHAKES_PER_ROUND = 500
SITES_PER_COMMIT = 1000
UPLOAD_GOALS = {"50 KB": (50_000, 1.0), "1 MB": (10**6, 1.6)}  # the size, and the goal as a multiple of HAProxy's time
TLS_NAMES = [f"site-{number}.{ZONE}" for number in range(5000)]

# The benchmark has its own network namespace. These ports are below those that free_ports() gives to the generated nginx.
NODE_PORT, LOGIN_PORT, SHOP_PORTS = 9610, 4180, (8001, 8002, 8003)
BUSY_SERVICES = {f"app-{number}": 7000 + number for number in range(250)}
HAPROXY_PORTS = 9080, 9443  # HTTP and HTTPS

HAPROXY_SETTINGS = """
global
    nbthread 1
    maxconn %(connections)d
defaults
    mode http
    timeout connect 3s
    timeout client 60s
    timeout server 60s
    http-reuse always
frontend sites
    bind 127.0.0.1:%(http)d
    bind 127.0.0.1:%(tls)d ssl crt %(certificate)s
    option forwardfor
    http-request set-header X-Forwarded-Proto %%[ssl_fc,iif(https,http)]
    use_backend %%[req.hdr(host),lower,map(%(map)s,shop)]
"""


def start_backends(stack, directory):
    """Starts the applications, and a login service that admits every client with a short body. /upload reads its body before it responds."""
    listen = "".join(f"listen {port}; " for port in (LOGIN_PORT, *SHOP_PORTS, *BUSY_SERVICES.values()))
    upload = f'client_body_buffer_size 2m; proxy_pass_request_body off; proxy_set_header Content-Length ""; proxy_pass http://127.0.0.1:{LOGIN_PORT}/;'
    start_nginx(stack, directory / "backends.conf", f'server {{ {listen} location / {{ return 200 "hello"; }} location = /upload {{ {upload} }} }}', LOGIN_PORT)


def list_services():
    """Returns {service: its ports}."""
    return {"shop": SHOP_PORTS, **{name: [port] for name, port in BUSY_SERVICES.items()}}


def start_haproxy(stack, directory, certificate):
    http_port, tls_port = HAPROXY_PORTS
    host_map = directory / "hosts.map"
    host_map.write_text("".join(f"{name}.{ZONE} {name}\n" for name in list_services()))
    config = HAPROXY_SETTINGS % {"connections": CONNECTIONS_MAX, "http": http_port, "tls": tls_port, "certificate": certificate, "map": host_map}
    for name, ports in list_services().items():
        config += f"backend {name}\n" + "".join(f"    server s{port} 127.0.0.1:{port}\n" for port in ports)
    (directory / "haproxy.conf").write_text(config)
    return Candidate(start_server(stack, ["/usr/sbin/haproxy", "-db", "-f", directory / "haproxy.conf"], http_port), http_port, tls_port)


def start_node(cluster):
    services = [f"{{name: {name}, port: {port}, vhosts: [{name}.{ZONE}], check: {{none: true}}}}"
                for name, ports in list_services().items() for port in ports]
    services += [f"{{name: site, port: {port}}}" for port in SHOP_PORTS]  # for the declared sites
    services += [f"{{name: {name}, port: {port}}}" for name in ("wiki", "office") for port in SHOP_PORTS]
    services += [f"{{name: sso, port: {LOGIN_PORT}}}"]
    node = cluster.add("c1", NODE_PORT, "control, dns, host",
                       f"control: {{bootstrap: true}}\ndns: {{listen: [127.0.0.1], zones: [{{name: {ZONE}}}]}}\n"
                       f"services: [{', '.join(services)}]\n").start()
    until("the node is ready", node.is_healthy)
    return node


def start_generated_nginx(stack, cluster):
    """Returns a GeneratedProxy."""
    proxy = stack.enter_context(GeneratedProxy(cluster, "generated", NODE_PORT))
    proxy.reload_with({"conf": (proxy.dir / "conf").read_text().replace("events { }", EVENTS), "conf.d/settings.conf": HTTP_SETTINGS})
    until("nginx serves the services", lambda: all(proxy.get(f"{service}.{ZONE}") == "200 hello" for service in list_services()))
    return proxy


def create_certificate(directory):
    """Returns a file with a wildcard certificate and its key."""
    path = directory / "wildcard.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "60",
                    "-subj", "/CN=wildcard", "-addext", f"subjectAltName=DNS:*.{ZONE}", "-keyout", path, "-out", path],
                   check=True, capture_output=True)
    return path


class Clients:
    """TLS clients. send_handshakes() returns the number of requests, all of which must succeed."""

    def __init__(self, certificate):
        self.context = ssl.create_default_context(cafile=certificate)
        self.names = itertools.cycle(TLS_NAMES)

    def send_tls_request(self, candidate, name):
        """Sends one request on a new connection, with a full handshake."""
        with socket.create_connection(("127.0.0.1", candidate.tls_port), DEADLINE_S) as plain:
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.context.wrap_socket(plain, server_hostname=name) as connection:
                connection.sendall(f"GET / HTTP/1.1\r\nHost: {name}\r\nConnection: close\r\n\r\n".encode())
                response = connection.recv(4096)
        assert response.startswith(b"HTTP/1.1 200"), response

    def send_handshakes(self, candidate):
        names = list(itertools.islice(self.names, HANDSHAKES_PER_ROUND))
        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
            return len(list(pool.map(lambda name: self.send_tls_request(candidate, name), names)))

    def trusts(self, candidate):
        try:
            self.send_tls_request(candidate, TLS_NAMES[0])
        except ssl.SSLCertVerificationError:
            return False
        return True


def run_workloads(stack, rounds, caddy):
    cluster = stack.enter_context(Cluster())
    certificate = create_certificate(cluster.dir)
    clients = Clients(certificate)
    start_backends(stack, cluster.dir)
    static = StaticPeers(stack, certificate, list_services(), LOGIN_PORT)
    bare, with_id = static.start(), static.start(sends_id=True)
    haproxy = start_haproxy(stack, cluster.dir, certificate)
    node = start_node(cluster)
    proxy = start_generated_nginx(stack, cluster)
    generated = as_candidate(proxy)
    caddy_version = subprocess.run([caddy, "version"], check=True, capture_output=True, text=True).stdout.split()[0]
    figures = Figures("All processes run on one core.",
                      f"Each proxy has one worker or thread, and nginx and HAProxy have a limit of {CONNECTIONS_MAX} connections.",
                      f"In the rows beside Caddy {caddy_version} and the previous release, Hivemind writes its request log, and Caddy writes its access log. No other row has a log.",
                      "The static nginx has `keepalive 64` in the upstream of each service, and HAProxy has `http-reuse always`.",
                      "The static nginx applies the same rule, with `allow`, `auth_basic` or `auth_request`. With HEAD, `auth_request` can reuse its connection.",
                      "Each nginx has `sendfile on` and `tcp_nopush on`, as in Debian's nginx.conf.",
                      "In a default installation, nginx also writes `access.log`, and so does the static nginx beside it. The static nginx with both logs also writes buffered JSON lines.",
                      "Requests for pages have the headers of a browser, and Hivemind's table always has a rule.",
                      "TLS uses version 1.3, an ECDSA certificate with P-256, and OpenSSL without its configuration file. Beside Caddy, nginx uses Caddy's cipher, AES-128-GCM.")

    def add_rows(name, goal, peers, *load):
        """The goal applies to the first peer."""
        value, *peer_values = measure_together(rounds, *((candidate, *load) for candidate in (generated, *peers.values())))
        for number, (peer, peer_value) in enumerate(zip(peers, peer_values)):
            figures.add(name, value, "µs", peer=peer, peer_value=peer_value, times=None if number else goal)

    fair_peer = {"static nginx with a request ID": with_id}
    all_peers = {**fair_peer, "bare static nginx": bare, "HAProxy": haproxy}
    apply(node, site(WIKI, "wiki", login={"service": "sso", "path": "/check"}),
          *(site(name, "office", allow=networks) for name, networks in ALLOWLISTS.items()))
    add_rows("one site", 1.05, all_peers, send_browser_requests, [SHOP])
    add_rows(f"{len(BUSY_SERVICES)} busy services", 1.05, all_peers, send_browser_requests, [f"{name}.{ZONE}" for name in BUSY_SERVICES])
    add_rows(f"allowlist of 200 networks, {len(ALLOWLISTS)} sites", 1.05, fair_peer, send_browser_requests, list(ALLOWLISTS))
    add_rows("login whose answer has a body", 1.0, {**fair_peer, "the same, checking with HEAD": static.start(sends_id=True, login_method="HEAD")},
             send_browser_requests, [WIKI])
    for name, (size, goal) in UPLOAD_GOALS.items():
        add_rows(f"upload of {name}", goal, {"HAProxy": haproxy, **fair_peer}, send_uploads, size)

    for first in range(0, len(TLS_NAMES), SITES_PER_COMMIT):
        apply(node, *(site(name, "site") for name in TLS_NAMES[first:first + SITES_PER_COMMIT]))
    until("the certificate is stored", lambda: hivemind("https", "add", certificate, certificate, "--socket", proxy.dir / "socket").returncode == 0)
    until("nginx serves the certificate", lambda: clients.trusts(generated))
    add_rows(f"TLS handshake and request, {len(TLS_NAMES)} names", 1.1, {"static nginx": bare, "HAProxy": haproxy}, clients.send_handshakes)

    add_block_rows(figures, rounds, caddy, certificate)
    add_caddy_rows(figures, rounds, caddy, static, SHOP_PORTS)
    return figures


def main():
    parser = argparse.ArgumentParser(prog="bench proxy_cpu", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="measurements of each workload (default: 5)")
    parser.add_argument("--caddy", metavar="PROGRAM", default="caddy", help="the program of Caddy, such as conda-forge's (default: caddy)")
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    options = parser.parse_args()
    namespaces.enter()
    # Waking a process on another core is expensive, so the figures would depend on where the scheduler places each process.
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(files_max, 4 * CONNECTIONS_MAX), files_max))
    with contextlib.ExitStack() as stack:
        figures = run_workloads(stack, options.rounds, options.caddy)
    print(figures.table())
    if options.json:
        figures.write(options.json)


if __name__ == "__main__":
    main()
