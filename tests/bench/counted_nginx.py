"""Runs nginx under callgrind, and counts the instructions of its worker per request."""

import contextlib
import http.client
import itertools
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Mapping, Sequence

from cluster import free_ports, until
from generated_config import install_files
from nginx import LINE_MODULE, Nginx, expect

DEADLINE_S = 240  # under callgrind, on a busy machine
WARM_UP_REQUESTS, BATCH_REQUESTS, BATCHES = 50, 100, 3
# The generated configuration answers this request with `return`, at which callgrind writes and resets its counters.
MARK_HOST, MARK_PATH, MARK_FUNCTION = "hivemind.localhost", "/alive", "ngx_http_send_response"
# Not counted, because it runs once a second, so its share depends on the machine's speed.
PERIODIC_FUNCTION = "hm_gateways_update"
HEAD = """
daemon off;
user root;
events { }
error_log %(dir)s/error.log;
pid %(dir)s/pid;
http {
    access_log off;
    keepalive_requests 1000000;
    client_body_temp_path %(dir)s/t1; proxy_temp_path %(dir)s/t2; fastcgi_temp_path %(dir)s/t3;
    uwsgi_temp_path %(dir)s/t4; scgi_temp_path %(dir)s/t5;
"""
BACKENDS = HEAD + """
    server {
        listen 127.0.0.1:%(http)d; listen 127.0.0.1:%(a)d; listen 127.0.0.1:%(b)d; listen 127.0.0.1:%(c)d;
        return 200 "hello";
    }
}
"""
MODULE = """
load_module %(module)s;
hivemind { key_file %(dir)s/key; token_file %(dir)s/nginx.token; include more*.conf; state %(state)s; socket %(dir)s/node.sock; }
"""


def create_nginx(stack: contextlib.ExitStack, backend_ports: Sequence[int]) -> Nginx:
    """Returns an nginx that is not started yet, in a directory that `stack` removes."""
    nginx = Nginx(stack.enter_context(tempfile.TemporaryDirectory(prefix="hm-nginx-")), LINE_MODULE)
    nginx.dir.chmod(0o755)
    nginx.values.update(zip("abc", backend_ports))
    return nginx


def add_generated_files(nginx: Nginx) -> int:
    """Returns the port of the generated server."""
    http_port, tls_port = free_ports(2)
    install_files(nginx.dir, http_port, tls_port)
    nginx.values["generated"] = http_port
    return int(http_port)


def start_nginx(stack: contextlib.ExitStack, nginx: Nginx, config: str, is_counted: bool = True) -> None:
    """Runs nginx until `stack` closes. The configuration must listen on the port `nginx.http`."""
    def responds() -> object:
        assert process.poll() is None, f"nginx exited: {nginx.log()}"
        with contextlib.suppress(OSError):
            return nginx.get(MARK_PATH, MARK_HOST)
        return None

    nginx.write(config)
    callgrind = ["valgrind", "--tool=callgrind", "--vgdb=no", f"--dump-before={MARK_FUNCTION}", f"--toggle-collect={PERIODIC_FUNCTION}", "--collect-atstart=yes",
                 f"--callgrind-out-file={nginx.dir}/counts.%p", f"--log-file={nginx.dir}/valgrind.%p"] if is_counted else []
    process = stack.enter_context(subprocess.Popen([*callgrind, *nginx.command()]))
    stack.callback(process.terminate)
    until("nginx listens", responds, DEADLINE_S)


def count_instructions(nginx: Nginx, port: int, hosts: Sequence[str], path: str = "/",
                       headers: Mapping[str, str] | None = None) -> tuple[int, pathlib.Path]:
    """Requests the hosts in turn. Returns the instructions per request, and callgrind's profile of BATCH_REQUESTS requests.
    Timers add work if the machine is slow, so the cheapest of several batches counts."""
    def send_request(host: str, target: str, fields: Mapping[str, str], status: int) -> None:
        connection.putrequest("GET", target, skip_host=True, skip_accept_encoding=True)
        for name, value in {"Host": host, **fields}.items():
            connection.putheader(name, value)
        connection.endheaders()
        response = connection.getresponse()
        expect(response.status, status, f"{host}{target}: {response.read()!r}")

    def measure_batch(count: int) -> tuple[int, pathlib.Path]:
        for host in itertools.islice(itertools.cycle(hosts), count):
            send_request(host, path, headers or {}, 200)
        send_request(MARK_HOST, MARK_PATH, {}, 204)
        profile = max(nginx.dir.glob("counts.*.*"), key=lambda file: int(file.suffix[1:]))
        total = re.search(r"^totals: (\d+)", profile.read_text(), re.M)
        assert total, profile
        return int(total[1]) // count, profile

    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, DEADLINE_S)) as connection:
        measure_batch(WARM_UP_REQUESTS)
        return min(measure_batch(BATCH_REQUESTS) for _ in range(BATCHES))
