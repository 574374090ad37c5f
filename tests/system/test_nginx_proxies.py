#!/usr/bin/env python3
"""nginx behind another proxy: the client's scheme, and the warning about `stream` servers that hide the client."""

import contextlib
import http.client
import os
import pathlib
import re
import subprocess
import tempfile

import rights
from cluster import BUILD, DEADLINE_S, free_ports, main, until

NGINX_STREAM = pathlib.Path("/usr/lib/nginx/modules/ngx_stream_module.so")
CONFIG = """load_module {build}/nginx/ngx_hivemind.so; {modules}
pid {dir}/pid; error_log stderr; events {{ }}
hivemind {{ name test; key_file {dir}/key; listen 127.0.0.1:{node}; state {dir}/state; socket {dir}/socket; sites off; }}
http {{
    access_log off; client_body_temp_path {dir}/t; proxy_temp_path {dir}/t; fastcgi_temp_path {dir}/t;
    uwsgi_temp_path {dir}/t; scgi_temp_path {dir}/t;
    {http}
}}
{rest}
"""


@contextlib.contextmanager
def nginx_directory():
    with tempfile.TemporaryDirectory(prefix="hm-nginx-") as name:
        directory = pathlib.Path(name)
        directory.chmod(0o755)
        (directory / "key").write_text(os.urandom(32).hex() + "\n")
        (directory / "key").chmod(0o600)
        yield directory


def write_config(directory, http_block, rest="", modules=""):
    """Returns the command that runs nginx with the configuration."""
    (directory / "nginx.conf").write_text(CONFIG.format(build=BUILD, dir=directory, node=free_ports(1)[0], http=http_block,
                                                        rest=rest, modules=modules))
    return ["/usr/sbin/nginx", "-e", "stderr", "-c", directory / "nginx.conf"]


@contextlib.contextmanager
def scheme_server(definitions=""):
    """Yields a function that sends header lines and returns the value of $hivemind_scheme."""
    port, = free_ports(1)

    def get_scheme(*lines):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, DEADLINE_S)) as connection:
            with contextlib.suppress(ConnectionRefusedError):
                connection.putrequest("GET", "/")
                for line in lines:
                    connection.putheader(*line.split(": ", 1))
                connection.endheaders()
                return connection.getresponse().read().decode()
        return None

    with nginx_directory() as directory:
        command = write_config(directory, f"{definitions} server {{ listen 127.0.0.1:{port}; return 200 $hivemind_scheme; }}")
        subprocess.run([*command, "-t"], check=True)
        with subprocess.Popen([*command, "-g", "daemon off;"]) as nginx:
            try:
                until("nginx listens", get_scheme)
                yield get_scheme
            finally:
                nginx.terminate()


def test_scheme_is_the_first_value():
    proto = "X-Forwarded-Proto: "
    with scheme_server() as get_scheme:
        for lines in ([proto + "https"], [proto + "HTTPS"], [proto + "https, http"], [proto + "https,https"], [proto + ", https"],
                      [proto + "https", proto + "http"], ["Forwarded: proto=https"], ["Forwarded: proto=https", proto + "http"],
                      ['Forwarded: for="[fd00::1]:80";Proto="https", for=10.0.0.1;proto=http'],
                      ["Forwarded: for=_a;proto=https", "Forwarded: proto=http"]):
            assert get_scheme(*lines) == "https", lines
        for lines in ([], [proto + "http, https"], [proto + "http", proto + "https"], [proto + "httpsx"], [proto + "other"],
                      ["Forwarded: proto=http, proto=https"], ["Forwarded: proto=http", "Forwarded: proto=https"],
                      ["Forwarded: host=https;xproto=https"], ['Forwarded: proto="']):
            assert get_scheme(*lines) == "http", lines


def test_scheme_defined_by_map():
    with scheme_server("map $http_x_forwarded_proto $hivemind_scheme { default $scheme; secure https; }") as get_scheme:
        assert (get_scheme(), get_scheme("X-Forwarded-Proto: secure")) == ("http", "https")


if __name__ == "__main__":
    main()
