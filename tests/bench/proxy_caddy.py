"""The rows of `bench proxy_cpu` that have Caddy as their peer: the request log, passwords, static files and the private CA."""

import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import socket
import ssl
import statistics
import subprocess
import time
from collections.abc import Callable, Sequence

from block_machine import Machine, start_machine
from cluster import DEADLINE_S, hivemind, until
from figures import Figures
from proxy_load import Candidate, as_candidate, measure_together, send_requests, start_server
from site_cluster import GeneratedProxy
from site_file import apply, site

ZONE = "corp.internal"
SHOP, ADMIN, FILES = f"shop.{ZONE}", f"admin.{ZONE}", f"files.{ZONE}"
CADDY_PORT, FILES_PORT = 9180, 8300
FILE_GOALS = {"4 KiB": (4096, 0.6), "1 MB": (10**6, 2.5)}  # the size, and the goal as a multiple of Caddy's time
WRONG_PASSWORDS_PER_S, WRONG_PASSWORDS = 10, 30
NEW_SITES = 9
CADDYFILE = """{
    admin off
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
        alice %(hash)s
    }
    reverse_proxy %(backends)s
}
http://%(files)s {
    import logged
    root * %(root)s
    file_server
}
"""


def format_credentials(password: str) -> str:
    return "Basic " + base64.b64encode(f"alice:{password}".encode()).decode()


def start_caddy(stack: contextlib.ExitStack, program: str, root: pathlib.Path, backend_ports: Sequence[int], password: str) -> Candidate:
    directory = root.parent
    hashed = subprocess.run([program, "hash-password"], input=f"{password}\n", check=True, capture_output=True, text=True).stdout.strip()
    (directory / "Caddyfile").write_text(CADDYFILE % {
        "port": CADDY_PORT, "directory": directory, "shop": SHOP, "admin": ADMIN, "files": FILES, "root": root,
        "hash": hashed, "backends": " ".join(f"127.0.0.1:{port}" for port in backend_ports)})
    process = start_server(stack, [program, "run", "--config", directory / "Caddyfile"], CADDY_PORT, stderr=subprocess.DEVNULL,
                           env={"HOME": str(directory), "PATH": os.environ["PATH"]})
    stack.callback(process.kill)  # Caddy would first check all waiting passwords
    return Candidate(process, CADDY_PORT)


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


def add_caddy_rows(figures: Figures, rounds: int, program: str, static: Candidate, backend_ports: Sequence[int]) -> None:
    """`static` is an nginx without a log that proxies SHOP to `backend_ports`."""
    with contextlib.ExitStack() as stack:
        machine = stack.enter_context(start_machine("sendfile on; tcp_nopush on;"))
        second_proxy = stack.enter_context(GeneratedProxy(machine.node.cluster, "second", machine.node.port))
        for proxy in machine.proxy, second_proxy:
            proxy.reload_with({"conf.d/log.conf": f"hivemind_request_log {proxy.dir}/requests.log;"})
        generated, second = as_candidate(machine.proxy), as_candidate(second_proxy)
        user = json.loads(hivemind("password", "alice", "--format", "json").stdout)
        root = machine.create("files", {str(size): random.Random(size).randbytes(size) for size, _ in FILE_GOALS.values()})
        machine.publish("files", FILES_PORT, root)
        for port in backend_ports:
            machine.run("announce", "shop", port)
            machine.run("announce", "admin", port)
        apply(machine.node, site(SHOP, "shop"), site(ADMIN, "admin", login={"users": {"alice": user["digest"]}}))
        caddy = start_caddy(stack, program, root, backend_ports, user["password"])

        def add_request_rows(name: str, static_goal: float | None) -> None:
            value, static_value, caddy_value = measure_together(rounds, *((one, send_requests, [SHOP]) for one in (generated, static, caddy)))
            figures.add(name, value, "µs", peer="static nginx", peer_value=static_value, times=static_goal)
            figures.add(name, value, "µs", peer="Caddy", peer_value=caddy_value, times=0.5)

        add_request_rows("one site with the request log", 1.3)

        header = f"Authorization: {format_credentials(user['password'])}"
        protected, unprotected = measure_together(rounds, (generated, send_requests, [ADMIN], "/", header), (second, send_requests, [SHOP]))
        figures.add("added by a password", protected - unprotected, "µs", goal=3)

        for name, (size, goal) in FILE_GOALS.items():
            value, caddy_value = measure_together(rounds, *((one, send_requests, [FILES], f"/{size}") for one in (generated, caddy)))
            figures.add(f"file of {name}", value, "µs", peer="Caddy", peer_value=caddy_value, times=goal)

        config = (machine.proxy.dir / "conf").read_text()
        machine.proxy.reload_with({"conf": config.replace("access_log off;", f"access_log {machine.proxy.dir}/access.log;")})
        add_request_rows("one site with the request log and access.log", None)

        seconds = measure_new_sites(machine)
        summaries: dict[str, Callable[[list[float]], float]] = {"median": statistics.median, "max": max}
        for name, summarize in summaries.items():
            figures.add(f"new site with the private CA until HTTPS, {name}", summarize(seconds), "s", goal=3)

        # Caddy comes last, because it stays busy for a long time.
        figures.add(f"{WRONG_PASSWORDS_PER_S} wrong passwords a second", measure_wrong_passwords(generated), "% of a core", goal=1,
                    peer="Caddy", peer_value=measure_wrong_passwords(caddy))
