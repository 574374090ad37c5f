"""The cluster that writes a fixture and opens it again: the control node c1, the host web-1 and an nginx. Their addresses are
part of the stored data, so the cluster needs its own network namespace."""

import contextlib
import http.server
import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator

from cluster import DEADLINE_S, ENVIRONMENT, hivemind, until
from nginx_program import REPORTS_VARIABLE, nginx_command
from paths import CLOCK_LIBRARY

CONTROL, HOST, NGINX, LOST_HOST, REVOKED_HOST = "c1", "web-1", "c1-nginx", "lost-1", "stolen-1"
DRAINED_HOST = "spare-1"  # since release 3.0
ADDRESSES = {CONTROL: "127.0.0.11", HOST: "127.0.0.12", NGINX: "127.0.0.11", LOST_HOST: "127.0.0.13", REVOKED_HOST: "127.0.0.14",
             DRAINED_HOST: "127.0.0.15"}
ROLES = {CONTROL: "control, dns, host, http, names, store, vip", HOST: "dns, host", LOST_HOST: "host", REVOKED_HOST: "dns, host",
         DRAINED_HOST: "host"}
# The folders with nginx's blocks, with the static files, and with the output of `hivemind https backup`.
BLOCKS, STATIC_FILES, SECRETS_BACKUP = "conf.d", "www", "secrets"
ZONES_FILE = "dns-zones"  # has the values of the zones that a DNS server has applied
STATIC_ROOT = "/srv"  # a block has the path of its files, so that path must be the same in every run
NODE_PORT, NGINX_NODE_PORT, DNS_PORT, API_PORT, HTTP_PORT, HTTPS_PORT, STATUS_PORT = 9610, 9611, 5353, 8610, 8080, 8443, 8081
BACKEND_PORTS = [*range(8001, 8012), *range(8101, 8111)]
API_TOKEN = "the-api-token-of-the-stored-data-fixtures"
SETTLE_S = 3 * DEADLINE_S
# The cluster stores the settings of a zone, so the configuration must not supply them again.
BARE_ZONES = "zones: [{name: home.arpa}, {name: corp.example}]"

NGINX_CONFIG = """
load_module {module};
daemon off; user root; pid {directory}/nginx.pid; error_log stderr notice;
env HIVEMIND_CLOCK;
events {{}}
hivemind {{
    name {name}; key_file {directory}/keys/cluster.key; {token} join {address}:{join_port};
    listen {address}:{node_port}; advertise {address}:{node_port}; state {directory}/{name}; socket {directory}/{name}.sock;
}}
http {{
    access_log off;
    client_body_temp_path {directory}/temp; proxy_temp_path {directory}/temp; fastcgi_temp_path {directory}/temp;
    uwsgi_temp_path {directory}/temp; scgi_temp_path {directory}/temp;
    include {directory}/conf.d/*.conf;
    upstream sites {{ hivemind vhost=$host; }}
    server {{
        listen {address}:{http_port};
        listen {address}:{https_port} ssl;
        ssl_certificate $hivemind_certificate; ssl_certificate_key $hivemind_certificate_key;
        if ($hivemind_https) {{ return 308 https://$host$request_uri; }}
        location / {{ if ($hivemind_vhost = "") {{ return 404; }} proxy_pass http://sites; }}
        location = /.hivemind/login {{ internal; proxy_pass http://sites; }}
    }}
    server {{
        listen {address}:{status_port};
        location / {{ hivemind_status; }}
    }}
}}
"""
# Leads the commands that change blocks to the nginx of the cluster.
NGINX_STAND_IN = """#!/bin/sh
[ "$1" = -V ] || exec {command} "$@"
echo 'nginx version: nginx/1.22.1'
echo 'configure arguments: --conf-path={config}'
"""


class Backend(http.server.BaseHTTPRequestHandler):
    """Responds with its address and the path. As a login service, it admits the requests that have a cookie."""

    health_checks: set[str] = set()  # the requests for /health/.. that any backend has received
    failing_path: str | None = "/failure"  # gets status 500

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        address, port = self.connection.getsockname()
        if self.path.startswith("/health/"):
            self.health_checks.add(f"{address}:{port} {self.headers['Host']} {self.path}")
        body = f"{address}:{port} {self.path}".encode()
        is_refused = self.path.startswith("/verify") and "Cookie" not in self.headers
        self.send_response(500 if self.path == self.failing_path else 401 if is_refused else 200)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("X-Powered-By", "backend")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments: object) -> None:
        pass


@contextlib.contextmanager
def run_backends() -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for port in BACKEND_PORTS:
            server = stack.enter_context(http.server.ThreadingHTTPServer(("", port), Backend))
            threading.Thread(target=server.serve_forever, args=(0.2,), daemon=True).start()
            stack.callback(server.shutdown)
        yield


class FixtureCluster:
    """For a `with` statement, which ends the processes and removes `directory`. That directory has the folder `keys`, and a
    data directory with the name of each node."""

    def __init__(self, program: pathlib.Path, nginx_module: pathlib.Path) -> None:
        self.program, self.nginx_module = program, nginx_module
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="hm-test-"))
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.environment: dict[str, str] = {}
        self.clock_offset_s = 0
        self.mounts = contextlib.ExitStack()
        Backend.health_checks.clear()

    def __enter__(self) -> "FixtureCluster":
        """Adds the link on which c1 holds the virtual IPs, and a network for public clients, which are no addresses of the machine."""
        subprocess.run(["ip", "-batch", "-"], text=True, check=True, input="link add lan type veth peer name switch\n"
                       "address add 192.0.2.11/24 dev lan\nlink set lan up\nlink set switch up\n"
                       "route add local 203.0.113.0/24 dev lan\n")
        return self

    def __exit__(self, kind: object, *details: object) -> None:
        for name, process in self.processes.items():
            process.send_signal(signal.SIGTERM if name == NGINX else signal.SIGKILL)  # SIGKILL would leave nginx's workers
            process.wait()
        self.mounts.close()
        subprocess.run(["ip", "link", "delete", "lan"], check=True)
        logs = {log.stem: log.read_text(errors="replace") for log in self.directory.glob("*.log")}
        has_report = any("Sanitizer" in text or "runtime error" in text for text in logs.values())
        if kind or has_report:
            print(*(f"---- {name}\n{text[-4000:]}" for name, text in logs.items()), sep="\n")
        shutil.rmtree(self.directory)
        assert kind or not has_report, "a sanitizer has reported an error"

    def set_clock(self, unix_s: int) -> None:
        """Sets the clock of all processes that start later."""
        assert os.path.exists(CLOCK_LIBRARY), f"build {CLOCK_LIBRARY}: without it, the stored data expires"
        self.clock_offset_s = unix_s - int(time.time())
        (self.directory / "clock").write_text(str(self.clock_offset_s))
        self.environment = {"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(self.directory / "clock"),
                            "ASAN_OPTIONS": "verify_asan_link_order=0"}

    def mount_static_files(self) -> None:
        subprocess.run(["mount", "--bind", self.directory / STATIC_FILES, STATIC_ROOT], check=True)
        self.mounts.callback(lambda: subprocess.run(["umount", "--lazy", STATIC_ROOT], check=True))

    def write_file(self, name: str, text: str) -> pathlib.Path:
        file = self.directory / name
        file.touch(mode=0o600)
        file.write_text(text)
        return file

    def configure_node(self, name: str, settings: str = "", zones: str = BARE_ZONES) -> pathlib.Path:
        lines = [f"name: {name}", f"roles: [{ROLES[name]}]", f"key_file: {self.directory}/keys/cluster.key",
                 f"advertise: {ADDRESSES[name]}:{NODE_PORT}", f"join: ['{ADDRESSES[CONTROL]}:{NODE_PORT}']", "restart_grace: 1h",
                 f"data_dir: {self.directory / name}", f"socket: {self.directory / name}.sock", settings]
        if "dns" in ROLES[name]:
            lines.append(f"dns: {{listen: ['{ADDRESSES[name]}:{DNS_PORT}'], threads: 1, {zones}}}")
        if "http" in ROLES[name]:
            tokens = self.write_file("api-tokens", f"{API_TOKEN} admin\n")
            lines.append(f"http: {{listen: '{ADDRESSES[name]}:{API_PORT}', consul: yes, tokens: {tokens}}}")
        return self.write_file(f"{name}.yaml", "\n".join([*lines, ""]))

    def start_process(self, name: str, command: list[str]) -> None:
        reports = {key: value for key, value in os.environ.items() if key == REPORTS_VARIABLE}
        with (self.directory / f"{name}.log").open("a") as log:
            self.processes[name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                                    env={**ENVIRONMENT, **reports, **self.environment})

    def start_node(self, name: str, settings: str = "", zones: str = BARE_ZONES) -> None:
        self.start_process(name, [str(self.program), "run", "-c", str(self.configure_node(name, settings, zones))])

    def start_nginx(self, token: pathlib.Path | None = None) -> None:
        config = self.write_file("nginx.conf", NGINX_CONFIG.format(
            module=self.nginx_module, directory=self.directory, name=NGINX, token=f"token_file {token};" if token else "",
            address=ADDRESSES[NGINX], join_port=NODE_PORT, node_port=NGINX_NODE_PORT, http_port=HTTP_PORT, https_port=HTTPS_PORT,
            status_port=STATUS_PORT))
        command = nginx_command("stderr", "-p", self.directory, "-c", config)
        self.write_file("nginx", NGINX_STAND_IN.format(command=shlex.join(command), config=config)).chmod(0o700)
        self.start_process(NGINX, command)

    def stop(self, *names: str) -> None:
        for name in names:
            process = self.processes.pop(name)
            process.terminate()
            assert process.wait(DEADLINE_S) == 0, f"{name} has exited with status {process.returncode}"

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def try_command(self, node: str | None, *words: object) -> subprocess.CompletedProcess[str]:
        """Runs `hivemind WORDS` with the socket of `node`, if the command needs a node."""
        socket = ["--socket", f"{self.directory / node}.sock"] if node else []
        environment = {**self.environment, "PATH": f"{self.directory}:{ENVIRONMENT['PATH']}"}
        result: subprocess.CompletedProcess[str] = hivemind(*words, *socket, env=environment, program=self.program)
        return result

    def run_command(self, node: str | None, *words: object) -> str:
        """Like try_command(), but the command must succeed. Returns its output."""
        result = self.try_command(node, *words)
        assert result.returncode == 0, result
        return result.stdout

    def read_feature_level(self) -> int:
        return int(json.loads(self.try_command(CONTROL, "status", "--format", "json").stdout)["details"]["control.feature"])

    def await_success(self, node: str, *words: object) -> None:
        def succeeds() -> bool:
            for name, process in self.processes.items():
                assert process.poll() is None, f"{name} has exited with status {process.returncode}"
            return self.try_command(node, *words).returncode == 0

        until(f"{node}: `hivemind {' '.join(map(str, words))}` succeeds", succeeds, SETTLE_S)
