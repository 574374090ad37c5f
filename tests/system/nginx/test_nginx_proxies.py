"""nginx behind another proxy: the client's scheme, and the warning about `stream` servers that hide the client."""

import contextlib
import http.client
import pathlib
import re
import subprocess
import tempfile

import pytest

from cluster import DEADLINE_S, free_ports, generate_keys, until
from nginx_program import load_stream_directive, nginx_command, nginx_version
from paths import NGINX_MODULE, NGINX_STREAM_MODULE

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

CONFIG = """load_module {module}; {modules}
pid {dir}/pid; error_log stderr; events {{ }}
hivemind {{ name test; key_file {dir}/key; token_file {dir}/nginx.token; listen 127.0.0.1:{node}; state {dir}/state; socket {dir}/socket; sites off; }}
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
        generate_keys(directory / "key")
        yield directory


def write_config(directory, http_block, rest="", modules=""):
    """Returns the command that runs nginx with the configuration."""
    (directory / "nginx.conf").write_text(CONFIG.format(module=NGINX_MODULE, dir=directory, node=free_ports(1)[0], http=http_block,
                                                        rest=rest, modules=modules))
    return nginx_command("stderr", "-c", directory / "nginx.conf", "-g", "daemon off;")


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
        with subprocess.Popen(command) as nginx:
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


def test_a_map_can_define_the_scheme():
    with scheme_server("map $http_x_forwarded_proto $hivemind_scheme { default $scheme; secure https; }") as get_scheme:
        assert (get_scheme(), get_scheme("X-Forwarded-Proto: secure")) == ("http", "https")


def test_a_stream_server_that_hides_the_client_address_is_detected():
    if load_stream_directive() is None:
        pytest.skip("nginx's stream module is not installed")
    wildcard, loopback, proxied, front, middle, other = free_ports(6)
    listen = f"listen 127.0.0.1:{front};"
    with nginx_directory() as directory:
        servers = (f"server {{ listen {wildcard}; listen 127.0.0.1:{loopback}; listen 127.0.0.1:{proxied} proxy_protocol; "
                   f"listen unix:{directory}/http; }}")

        def find_warnings(stream, modules=""):
            """Returns FILE:LINE of each server that nginx warns about."""
            (directory / "stream.conf").write_text(f"stream {{ {stream} }}")
            command = write_config(directory, servers, "include stream.conf;", f"{load_stream_directive()} {modules}")
            done = subprocess.run([*command, "-t"], capture_output=True, text=True, check=False)
            assert done.returncode == 0, done.stderr
            return re.findall(r"\[warn\].*stream server in \S*/(\S+) .*proxy_protocol", done.stderr)

        def server(target, more=""):
            return f"server {{ {listen} proxy_pass {target}; {more} }}"

        next_hop = f"server {{ listen 127.0.0.1:{middle}; proxy_pass 127.0.0.1:{proxied}; proxy_protocol on; }}"
        for stream in (server(f"127.0.0.1:{loopback}"), server(f"localhost:{loopback}"), server(f"127.0.0.9:{wildcard}"),
                       server(f"0.0.0.0:{wildcard}"), server(f"'[::ffff:127.0.0.1]:{loopback}'"), server(f"unix:{directory}/http"),
                       server(f"127.0.0.1:{proxied}"),  # the client could send a forged PROXY header
                       "proxy_protocol on;" + server(f"127.0.0.1:{loopback}", "proxy_protocol off;"),
                       f"upstream web {{ server 192.0.2.1:1; server 127.0.0.1:{loopback} backup; }}" + server("web"),
                       f"map $remote_addr $to {{ '' 192.0.2.1:1; default 127.0.0.1:{loopback}; }}" + server("$to"),
                       f"upstream a_web {{ server 127.0.0.1:{wildcard}; }} geo $to {{ default a; }}" + server("${to}_web"),
                       *[server("127.0.0.1:$port", f"set $port {loopback};")] * (nginx_version() >= (1, 19, 3)),
                       server(f"$server_addr:{wildcard}"),
                       server("$ssl_preread_server_name"), server(f"127.0.0.1:{middle}") + next_hop):
            assert find_warnings(stream) == ["stream.conf:1"], stream
        for stream in ("", server(f"127.0.0.1:{other}"), server(f"127.0.0.2:{loopback}"), server(f"192.0.2.1:{wildcard}"),
                       server(f"[::1]:{wildcard}"), server(f"unix:{directory}/other"), server(f"$server_addr:{other}"),
                       server(f"127.0.0.1:{proxied}", "proxy_protocol on;"), server(f"127.0.0.1:{proxied}") + "proxy_protocol on;",
                       server(f"127.0.0.1:{other}") + next_hop,
                       f"server {{ listen 127.0.0.1:{front} udp; proxy_pass 127.0.0.1:{loopback}; }}",
                       f"upstream unused {{ server 127.0.0.1:{loopback}; }}" + server(f"127.0.0.1:{other}"),
                       f"map $remote_addr $to {{ default 127.0.0.1:{other}; }}" + server("$to"),
                       f"server {{ {listen} # proxy_pass 127.0.0.1:{loopback};\n return '}}'; }}"):
            assert find_warnings(stream) == [], stream

        (directory / "web.part").write_text("# a comment\n\n" + server(f'"127.0.0.1:{loopback}"'))
        assert find_warnings("include *.part;") == ["web.part:3"]
        module = f"load_module {NGINX_STREAM_MODULE};"
        for service, expected in ("nginx-sites", ["stream.conf:1"]), ("db", []):
            assert find_warnings(f"upstream web {{ hivemind service={service}; }}" + server("web"), module) == expected
