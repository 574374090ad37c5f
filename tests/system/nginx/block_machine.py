"""A machine with a host and an nginx node, on which `announce` can write guarded blocks."""

import contextlib
import http.client
import json
import os
import pathlib
import shlex
import socket
import subprocess
import tempfile
from collections.abc import Iterator, Mapping

import namespaces
from cluster import DEADLINE_S, Cluster, Node, free_ports, hivemind, until
from nginx_program import nginx_command
from site_cluster import CONFIG, GeneratedProxy

API_TOKEN = "a-token-that-may-change-everything"


class Machine:
    """A host and its nginx. A stand-in for the program `nginx` leads the commands to that nginx."""

    def __init__(self, cluster: Cluster, node: Node, proxy: GeneratedProxy, www: pathlib.Path, api_port: int) -> None:
        self.cluster, self.node, self.proxy, self.www, self.api_port = cluster, node, proxy, www, api_port
        self.drop_ins = node.file.with_suffix(".d")
        self.program = proxy.dir / "commands/nginx"
        self.program.parent.mkdir()
        self.program.write_text(f"""#!/bin/sh
            [ "$1" = -V ] || exec {shlex.join(nginx_command(proxy.dir / "test.log", "-c", proxy.dir / "conf"))} "$@"
            echo 'nginx version: nginx/1.22.1'
            echo 'configure arguments: --conf-path={proxy.dir}/conf'
            """)
        self.program.chmod(0o755)

    def run(self, *arguments: object, code: int | None = 0, node: Node | None = None) -> subprocess.CompletedProcess[str]:
        done: subprocess.CompletedProcess[str] = hivemind(*arguments, "--socket", (node or self.node).socket, program=self.node.program,
                                                          env={"PATH": f"{self.program.parent}:{os.environ['PATH']}"})
        assert code is None or done.returncode == code, done
        return done

    def create(self, name: str, files: Mapping[str, str | bytes]) -> pathlib.Path:
        for path, content in files.items():
            file = self.www / name / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content if isinstance(content, bytes) else content.encode())
        return self.www / name

    def publish(self, service: str, port: int, directory: pathlib.Path | str, *options: str) -> subprocess.CompletedProcess[str]:
        return self.run("announce", service, port, "--files", directory, "--vhost", f"{service}.corp.internal", "--wait-healthy=20s", *options)

    def request(self, service: str, path: str, method: str = "GET", **headers: str) -> tuple[int, http.client.HTTPMessage, bytes]:
        """Returns the status, the headers and the body."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.proxy.values["http"], DEADLINE_S)) as connection:
            connection.request(method, path, headers={"Host": f"{service}.corp.internal", **{key.replace("_", "-"): headers[key] for key in headers}})
            response = connection.getresponse()
            return response.status, response.headers, response.read()

    def call_api(self, method: str, path: str, body: str | None = None) -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.api_port, DEADLINE_S)) as api:
            api.request(method, path, body, {"Content-Type": "application/json", "Authorization": f"Bearer {API_TOKEN}"})
            response = api.getresponse()
            return response.status, response.read().decode()

    def get(self, service: str, path: str = "/") -> str:
        return str(self.proxy.get(f"{service}.corp.internal", path))

    def block(self, port: int) -> pathlib.Path:
        return pathlib.Path(self.proxy.dir, f"conf.d/hivemind-files-{port}.conf")

    def count_reloads(self) -> int:
        return pathlib.Path(self.proxy.dir, "log").read_text().count("(SIGHUP) received")

    def diagnose(self, node: Node | None = None) -> list[str]:
        findings = json.loads(self.run("doctor", "--format", "json", code=None, node=node).stdout)["findings"]
        return [one["what"] for one in findings if one["check"] == "nginx-blocks"]


def is_open(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def start_machine(inherited: str) -> Iterator[Machine]:
    """`inherited` has directives for the `http` block. The workers have no privileges."""
    namespaces.enter()
    with Cluster() as cluster, tempfile.TemporaryDirectory() as www:
        os.chmod(www, 0o755)
        cluster.dir.chmod(0o755)
        port, api_port = free_ports(2)
        (cluster.dir / "tokens").touch(0o600)
        (cluster.dir / "tokens").write_text(f"{API_TOKEN} admin\n")
        api = f"http: {{listen: '127.0.0.1:{api_port}', tokens: {cluster.dir}/tokens}}\n"
        node = cluster.add("c1", port, "control, host, http", f"control: {{bootstrap: true}}\n{api}").start()
        until("the node is ready", node.is_healthy)
        proxy = GeneratedProxy(cluster, "c1-nginx", port)
        proxy.config = CONFIG.replace("user root", "user nobody nogroup").replace("access_log off;", f"access_log off; {inherited}")
        with proxy:
            yield Machine(cluster, node, proxy, pathlib.Path(www), api_port)
