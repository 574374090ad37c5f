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
from proxy_load import CONNECTIONS, CONNECTIONS_MAX, EVENTS, Candidate, as_candidate, measure_together, send_requests, start_nginx, start_server
from site_cluster import GeneratedProxy
from site_file import apply, site

WIKI = f"wiki.{ZONE}"
HANDSHAKES_PER_ROUND = 500
SITES_PER_COMMIT = 1000
# Each site has its own list of 200 networks, and the client's address is the last.
ALLOWLISTS = {f"office-{site}.{ZONE}": [*(f"13.{number}.{site}.0/24" for number in range(199)), "127.0.0.1"] for site in range(50)}
TLS_NAMES = [f"site-{number}.{ZONE}" for number in range(5000)]

# The benchmark has its own network namespace. These ports are below those that free_ports() gives to the generated nginx.
NODE_PORT, LOGIN_PORT, SHOP_PORTS = 9610, 4180, (8001, 8002, 8003)
BUSY_SERVICES = {f"app-{number}": 7000 + number for number in range(250)}
STATIC_PORTS, HAPROXY_PORTS = (8080, 8443), (9080, 9443)  # HTTP and HTTPS

TLS_PROTOCOLS = "ssl_protocols TLSv1.2 TLSv1.3;"
STATIC_SETTINGS = """
    %(protocols)s ssl_certificate %(certificate)s; ssl_certificate_key %(certificate)s;
    server_names_hash_max_size 4096;
    map $http_upgrade $connection_upgrade { default upgrade; '' ''; }
    proxy_http_version 1.1;
    proxy_set_header Host $host;
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header Connection $connection_upgrade;
    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    proxy_set_header X-Forwarded-Proto $scheme;
"""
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
    """Starts the applications, and a login service that admits every client with a short body."""
    listen = "".join(f"listen {port}; " for port in (LOGIN_PORT, *SHOP_PORTS, *BUSY_SERVICES.values()))
    start_nginx(stack, directory / "backends.conf", f'server {{ {listen} return 200 "hello"; }}', LOGIN_PORT)


def list_services():
    """Returns {service: its ports}."""
    return {"shop": SHOP_PORTS, **{name: [port] for name, port in BUSY_SERVICES.items()}}


def start_static_nginx(stack, directory, certificate):
    """Each service has its own upstream and server. The first server is the default, and so receives TLS_NAMES."""
    http_port, tls_port = STATIC_PORTS
    config = STATIC_SETTINGS % {"protocols": TLS_PROTOCOLS, "certificate": certificate}
    for name, ports in list_services().items():
        servers = "".join(f"server 127.0.0.1:{port}; " for port in ports)
        config += (f"upstream {name} {{ {servers} keepalive 64; keepalive_timeout 1s; }}\n"
                   f"server {{ listen {http_port}; listen {tls_port} ssl; server_name {name}.{ZONE}; location / {{ proxy_pass http://{name}; }} }}\n")
    return Candidate(start_nginx(stack, directory / "static.conf", config, http_port), http_port, tls_port)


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
    proxy.reload_with({"conf": (proxy.dir / "conf").read_text().replace("events { }", EVENTS), "conf.d/tls.conf": TLS_PROTOCOLS})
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
    static = start_static_nginx(stack, cluster.dir, certificate)
    haproxy = start_haproxy(stack, cluster.dir, certificate)
    node = start_node(cluster)
    proxy = start_generated_nginx(stack, cluster)
    generated = as_candidate(proxy)
    caddy_version = subprocess.run([caddy, "version"], check=True, capture_output=True, text=True).stdout.split()[0]
    figures = Figures("All processes run on one core.",
                      f"Each proxy has one worker or thread, and nginx and HAProxy have a limit of {CONNECTIONS_MAX} connections.",
                      f"In the rows beside Caddy {caddy_version} and the previous release, Hivemind writes its request log, and Caddy writes its access log. No other row has a log.",
                      "The static nginx has `keepalive 64` in the upstream of each service, and HAProxy has `http-reuse always`.",
                      "The static nginx checks no login and no allowlist.",
                      "TLS uses version 1.3, an ECDSA certificate with P-256, and OpenSSL without its configuration file.")

    def add_rows(name, value, static_value, haproxy_value=None, goal=None):
        figures.add(name, value, "µs", peer="static nginx", peer_value=static_value, times=goal)
        if haproxy_value:
            figures.add(name, value, "µs", peer="HAProxy", peer_value=haproxy_value)

    loads = [(candidate, send_requests, [SHOP]) for candidate in (generated, static, haproxy)]
    add_rows("one site", *measure_together(rounds, *loads), goal=1.25)

    hosts = [f"{name}.{ZONE}" for name in BUSY_SERVICES]
    loads = [(candidate, send_requests, hosts) for candidate in (generated, static, haproxy)]
    add_rows(f"{len(hosts)} busy services", *measure_together(rounds, *loads), goal=1.25)

    apply(node, site(WIKI, "wiki", login={"service": "sso", "path": "/check"}))
    loads = [(generated, send_requests, [WIKI]), (static, send_requests, [SHOP])]
    add_rows("login whose answer has a body", *measure_together(rounds, *loads), goal=2.3)

    apply(node, *(site(name, "office", allow=networks) for name, networks in ALLOWLISTS.items()))
    loads = [(generated, send_requests, list(ALLOWLISTS)), (static, send_requests, [SHOP])]
    add_rows(f"allowlist of 200 networks, {len(ALLOWLISTS)} sites", *measure_together(rounds, *loads), goal=1.5)

    for first in range(0, len(TLS_NAMES), SITES_PER_COMMIT):
        apply(node, *(site(name, "site") for name in TLS_NAMES[first:first + SITES_PER_COMMIT]))
    until("the certificate is stored", lambda: hivemind("https", "add", certificate, certificate, "--socket", proxy.dir / "socket").returncode == 0)
    until("nginx serves the certificate", lambda: clients.trusts(generated))
    loads = [(candidate, clients.send_handshakes) for candidate in (generated, static, haproxy)]
    add_rows(f"TLS handshake and request, {len(TLS_NAMES)} names", *measure_together(rounds, *loads), goal=1.25)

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
