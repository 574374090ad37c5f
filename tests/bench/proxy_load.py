"""Starts the proxies of `bench proxy_cpu`, sends them requests, and measures their CPU time."""

import concurrent.futures
import contextlib
import dataclasses
import pathlib
import re
import socket
import statistics
import subprocess
from collections.abc import Sequence
from typing import Any

from cluster import until
from nginx_program import nginx_command
from processes import cpu_seconds
from site_cluster import GeneratedProxy

CONNECTIONS = 32
CONNECTIONS_MAX = 4096  # of each proxy and of the backends
EVENTS = f"events {{ worker_connections {CONNECTIONS_MAX}; }}"
NGINX_CONFIG = """
daemon off; user root; pid %(path)s.pid; error_log stderr; %(events)s
http {
    access_log off;
    client_body_temp_path %(path)s.t; proxy_temp_path %(path)s.t; fastcgi_temp_path %(path)s.t; uwsgi_temp_path %(path)s.t; scgi_temp_path %(path)s.t;
    %(http)s
}
"""
WRK_SCRIPT = pathlib.Path(__file__).with_name("proxy_hosts.lua")


@dataclasses.dataclass
class Candidate:
    """A running proxy."""
    process: subprocess.Popen[bytes]
    http_port: int
    tls_port: int = 0

    def read_cpu_seconds(self) -> float:
        pid = self.process.pid
        return cpu_seconds([pid, *pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()])


def as_candidate(proxy: GeneratedProxy) -> Candidate:
    assert proxy.process
    return Candidate(proxy.process, proxy.values["http"], proxy.values["tls"])


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def start_server(stack: contextlib.ExitStack, command: Sequence[str | pathlib.Path], port: int, **options: Any) -> subprocess.Popen[bytes]:
    """`options` are passed to Popen."""
    process = stack.enter_context(subprocess.Popen(command, **options))
    stack.callback(process.terminate)
    until(f"{command[0]} listens", lambda: is_listening(port))
    return process


def start_nginx(stack: contextlib.ExitStack, path: pathlib.Path, http_block: str, port: int) -> subprocess.Popen[bytes]:
    path.write_text(NGINX_CONFIG % {"path": path, "events": EVENTS, "http": http_block})
    return start_server(stack, nginx_command("stderr", "-c", path), port)


def run_wrk(*arguments: str | pathlib.Path) -> int:
    """Sends requests for two seconds. Returns their number; all of them must succeed."""
    report = subprocess.run(["wrk", "--threads", "1", "--connections", str(CONNECTIONS), "--duration", "2s", "--timeout", "10s", *arguments],
                            check=True, capture_output=True, text=True).stdout
    count = re.search(r"(\d+) requests in", report)
    assert count and "Non-2xx" not in report and "Socket errors" not in report, report
    return int(count[1])


def send_requests(candidate: Candidate, hosts: Sequence[str], path: str = "/", header: str = "") -> int:
    """Requests the hosts in turn, and returns the number of requests."""
    return run_wrk(*(["--header", header] if header else []), "--script", WRK_SCRIPT, f"http://127.0.0.1:{candidate.http_port}{path}", "--", *hosts)


def send_tls_requests(candidate: Candidate, host: str, path: str) -> int:
    """`host` must resolve to 127.0.0.1, because wrk sends the name of the URL in the handshake. Connections are kept alive."""
    return run_wrk(f"https://{host}:{candidate.tls_port}{path}")


def measure_together(rounds: int, *loads: tuple[Any, ...]) -> list[float]:
    """Each load is a candidate, a function that sends requests and returns their number, and further arguments of that function.
    Returns the microseconds of CPU time per request for each load."""
    def measure(load: tuple[Any, ...]) -> float:
        candidate, send, *arguments = load
        before = candidate.read_cpu_seconds()
        count = send(candidate, *arguments)
        return 1e6 * (candidate.read_cpu_seconds() - before) / count

    with concurrent.futures.ThreadPoolExecutor(len(loads)) as pool:
        results = [list(pool.map(measure, loads)) for _ in range(rounds)]
    return [statistics.median(column) for column in zip(*results)]
