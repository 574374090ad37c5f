"""The rows of `bench proxy_cpu` that have Caddy as their peer: the request log, passwords, static files and the private CA."""

import base64
import concurrent.futures
import contextlib
import http.client
import os
import pathlib
import random
import socket
import ssl
import statistics
import subprocess
import time
from collections.abc import Callable, Sequence

import namespaces
from block_machine import Machine, start_machine
from cluster import DEADLINE_S, hivemind, until
from figures import Figures
from proxy_load import Candidate, as_candidate, measure_together, send_tls_requests, start_server
from proxy_peers import ADMIN, CADDY_CIPHER, HTTP_SETTINGS, SHOP, ZONE, StaticPeers, send_browser_requests
from site_cluster import GeneratedProxy
from site_file import apply, site
from static_nginx import AUTHORIZATION, PASSWORD, USER, digest_password

FILES = f"files.{ZONE}"
CADDY_PORT, CADDY_TLS_PORT, FILES_PORT = 9180, 9183, 8300
FILE_GOALS = {"4 KiB": (4096, 0.6), "1 MB": (10**6, 1.25)}  # the size, and the goal as a multiple of Caddy's time
WRONG_PASSWORDS_PER_S, WRONG_PASSWORDS = 10, 30
NEW_SITES = 9
CADDYFILE = """{
    admin off
    auto_https off
    http_port %(port)d
}
(logged) {
    log {
        output file %(directory)s/caddy-access.log
    }
}
http://%(shop)s {
    import logged
    reverse_proxy %(backends)s
}
http://%(admin)s {
    import logged
    basicauth {
        %(user)s %(hash)s
    }
    reverse_proxy %(backends)s
}
https://%(files)s:%(tls_port)d {
    tls %(certificate)s %(certificate)s
    import logged
    root * %(root)s
    file_server
}
"""


def format_credentials(password: str) -> str:
    return "Basic " + base64.b64encode(f"{USER}:{password}".encode()).decode()


def start_caddy(stack: contextlib.ExitStack, program: str, root: pathlib.Path, backend_ports: Sequence[int], certificate: pathlib.Path) -> Candidate:
    directory = root.parent
    hashed = subprocess.run([program, "hash-password"], input=f"{PASSWORD}\n", check=True, capture_output=True, text=True).stdout.strip()
    (directory / "Caddyfile").write_text(CADDYFILE % {
        "port": CADDY_PORT, "directory": directory, "shop": SHOP, "admin": ADMIN, "files": FILES, "root": root,
        "tls_port": CADDY_TLS_PORT, "certificate": certificate, "user": USER,
        "hash": hashed, "backends": " ".join(f"127.0.0.1:{port}" for port in backend_ports)})
    process = start_server(stack, [program, "run", "--config", directory / "Caddyfile"], CADDY_PORT, stderr=subprocess.DEVNULL,
                           env={"HOME": str(directory), "PATH": os.environ["PATH"]})
    stack.callback(process.kill)  # Caddy would first check all waiting passwords
    return Candidate(process, CADDY_PORT, CADDY_TLS_PORT)


def send_wrong_password(candidate: Candidate, number: int) -> None:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", candidate.http_port, timeout=1)) as connection, contextlib.suppress(TimeoutError):
        connection.request("GET", "/", headers={"Host": ADMIN, "Authorization": format_credentials(f"wrong-{number}")})
        assert connection.getresponse().status == 401


def measure_wrong_passwords(candidate: Candidate) -> float:
    """Returns the percentage of a core. Each request has a new connection, and does not wait for the earlier requests."""
    with concurrent.futures.ThreadPoolExecutor(WRONG_PASSWORDS) as pool:
        before, start = candidate.read_cpu_seconds(), time.monotonic()
        requests = []
        for number in range(WRONG_PASSWORDS):
            requests.append(pool.submit(send_wrong_password, candidate, number))
            time.sleep(1 / WRONG_PASSWORDS_PER_S)
        percent = 100 * (candidate.read_cpu_seconds() - before) / (time.monotonic() - start)
    for request in requests:
        request.result()
    return percent


def has_https(proxy: GeneratedProxy, context: ssl.SSLContext, name: str) -> bool:
    with contextlib.suppress(ssl.SSLError), socket.create_connection(("127.0.0.1", proxy.values["tls"]), DEADLINE_S) as plain:
        with context.wrap_socket(plain, server_hostname=name) as connection:
            connection.sendall(f"GET / HTTP/1.1\r\nHost: {name}\r\nConnection: close\r\n\r\n".encode())
            return connection.recv(4096).startswith(b"HTTP/1.1 200")
    return False


def measure_new_sites(machine: Machine) -> list[float]:
    """Returns the seconds from the start of `site apply` to the first HTTPS response, for each of several sites."""
    def run_https(*arguments: str) -> subprocess.CompletedProcess[str]:
        return hivemind("https", *arguments, "--socket", machine.proxy.dir / "socket")

    until("the CA exists", lambda: run_https("on", "--zone", f"tls.{ZONE}", "--private-ca", "--yes").returncode == 0)
    context = ssl.create_default_context(cadata=run_https("root").stdout)

    def measure(name: str) -> float:
        start = time.monotonic()
        apply(machine.node, site(name, "shop"))
        until("the site has HTTPS", lambda: has_https(machine.proxy, context, name))
        return time.monotonic() - start

    return [measure(f"site-{number}.tls.{ZONE}") for number in range(NEW_SITES)]


def add_file_rows(figures: Figures, rounds: int, machine: Machine, caddy: Candidate, certificate: pathlib.Path) -> None:
    with contextlib.ExitStack() as stack:
        namespaces.override_file(stack, machine.www, "/etc/hosts", f"127.0.0.1 localhost {FILES}\n")
        until("the certificate is stored", lambda: hivemind("https", "add", certificate, certificate, "--socket", machine.proxy.dir / "socket").returncode == 0)
        until("nginx serves the certificate", lambda: has_https(machine.proxy, ssl.create_default_context(cafile=certificate), SHOP))
        for name, (size, goal) in FILE_GOALS.items():
            loads = [(one, send_tls_requests, FILES, f"/{size}") for one in (as_candidate(machine.proxy), caddy)]
            value, caddy_value = measure_together(rounds, *loads)
            figures.add(f"file of {name} over HTTPS", value, "µs", peer="Caddy", peer_value=caddy_value, times=goal)


def add_caddy_rows(figures: Figures, rounds: int, program: str, static: StaticPeers, backend_ports: Sequence[int]) -> None:
    """The static peers proxy SHOP to `backend_ports`."""
    with contextlib.ExitStack() as stack:
        machine = stack.enter_context(start_machine(f"{HTTP_SETTINGS} {CADDY_CIPHER}"))
        config = (machine.proxy.dir / "conf").read_text()
        machine.proxy.reload_with({"conf.d/log.conf": f"hivemind_request_log {machine.proxy.dir}/requests.log;",
                                   "conf": config.replace("access_log off;", f"access_log {machine.proxy.dir}/access.log;")})
        generated = as_candidate(machine.proxy)
        root = machine.create("files", {str(size): random.Random(size).randbytes(size) for size, _ in FILE_GOALS.values()})
        machine.publish("files", FILES_PORT, root)
        for port in backend_ports:
            machine.run("announce", "shop", port)
            machine.run("announce", "admin", port)
        apply(machine.node, site(SHOP, "shop"), site(ADMIN, "admin", login={"users": {USER: digest_password()}}))
        caddy = start_caddy(stack, program, root, backend_ports, static.certificate)

        logging = static.start(has_log=True)
        peers = [("static nginx with access.log", logging, 1.12),
                 ("the same without keepalive", static.start(has_log=True, keeps_alive=False), 0.5),
                 ("static nginx with both logs and a request ID", static.start(sends_id=True, has_log=True, has_request_log=True), None),
                 ("Caddy", caddy, 0.2)]
        candidates = [generated, *(candidate for _, candidate, _ in peers)]
        value, *peer_values = measure_together(rounds, *((one, send_browser_requests, [SHOP]) for one in candidates))
        for (peer, _, goal), peer_value in zip(peers, peer_values):
            figures.add("one site, default installation", value, "µs", peer=peer, peer_value=peer_value, times=goal)

        # `bench nginx_cost` has the goal for a password.
        value, static_value = measure_together(rounds, *((one, send_browser_requests, [ADMIN], AUTHORIZATION) for one in (generated, logging)))
        figures.add("password, default installation", value, "µs", peer="static nginx with access.log", peer_value=static_value)

        machine.proxy.reload_with({"conf": config})  # like Caddy, nginx now writes one log
        add_file_rows(figures, rounds, machine, caddy, static.certificate)

        seconds = measure_new_sites(machine)
        summaries: dict[str, Callable[[list[float]], float]] = {"median": statistics.median, "max": max}
        for name, summarize in summaries.items():
            figures.add(f"new site with the private CA until HTTPS, {name}", summarize(seconds), "s", goal=3)

        # Caddy comes last, because it stays busy for a long time.
        figures.add(f"{WRONG_PASSWORDS_PER_S} wrong passwords a second", measure_wrong_passwords(generated), "% of a core", goal=1,
                    peer="Caddy", peer_value=measure_wrong_passwords(caddy))
