"""The static nginx instances of `bench proxy_cpu`, and the requests of browsers."""

import contextlib
import itertools
import pathlib
from collections.abc import Mapping, Sequence

from proxy_load import WRK_SCRIPT, Candidate, run_wrk, start_nginx
from static_nginx import BROWSER_HEADERS, LOGIN_RULE, PROXY_SETTINGS, create_password_rule, format_allow_rule, format_server, format_upstream, list_allowlists

ZONE = "corp.internal"
SHOP, ADMIN, WIKI = f"shop.{ZONE}", f"admin.{ZONE}", f"wiki.{ZONE}"
ALLOWLISTS = list_allowlists(ZONE)
# From Debian's nginx.conf. Without sendfile, nginx copies an upload from its temporary file.
HTTP_SETTINGS = "sendfile on; tcp_nopush on; ssl_protocols TLSv1.2 TLSv1.3;"
# Caddy selects this cipher, whereas nginx would follow wrk, which prefers the slower AES-256.
CADDY_CIPHER = "ssl_conf_command Ciphersuites TLS_AES_128_GCM_SHA256;"
# The fields of Hivemind's request log for which nginx has a variable.
REQUEST_LOG_FORMAT = """log_format requests escape=json '{"time":"$time_iso8601","id":"$request_id","client":"$remote_addr","site":"$host",'
    '"method":"$request_method","path":"$uri","status":$status,"bytes":$body_bytes_sent,"service":"$proxy_host","instance":"$upstream_addr",'
    '"user":"$remote_user","first_byte":"$upstream_header_time","duration":$request_time}';
"""
FIRST_PORT, TLS_OFFSET = 8080, 360
UPLOAD_SCRIPT = pathlib.Path(__file__).with_name("proxy_upload.lua")


class StaticPeers:
    """Starts variants of an nginx without the module, in which each service has its own upstream and server. The first server is the
    default. The sites with rules use the upstream `shop`."""

    def __init__(self, stack: contextlib.ExitStack, certificate: pathlib.Path, services: Mapping[str, Sequence[int]], login_port: int) -> None:
        self.stack, self.certificate, self.services, self.login_port = stack, certificate, services, login_port
        self.ports = itertools.count(FIRST_PORT)

    def start(self, *, sends_id: bool = False, has_log: bool = False, has_request_log: bool = False, keeps_alive: bool = True,
              login_method: str = "GET") -> Candidate:
        port, directory = next(self.ports), self.certificate.parent
        listen = f"listen {port}; listen {port + TLS_OFFSET} ssl;"
        config = f"{HTTP_SETTINGS} ssl_certificate {self.certificate}; ssl_certificate_key {self.certificate}; {PROXY_SETTINGS}"
        if sends_id:
            config += "proxy_set_header X-Request-ID $request_id; add_header X-Request-ID $request_id always;\n"
        if has_log:
            listen += f" access_log {directory}/static-{port}.log;"
        if has_request_log:
            config += REQUEST_LOG_FORMAT
            listen += f" access_log {directory}/static-{port}.json requests buffer=64k flush=1s;"
        for name, ports in self.services.items():
            config += format_upstream(name, ports, keeps_alive) + format_server(listen, f"{name}.{ZONE}", name)
        login = LOGIN_RULE.replace("internal;", f"internal; proxy_method {login_method};")
        rules = {ADMIN: create_password_rule(directory), WIKI: login, **{name: format_allow_rule(networks) for name, networks in ALLOWLISTS.items()}}
        config += format_upstream("sso", [self.login_port]) + "".join(format_server(listen, name, "shop", rule) for name, rule in rules.items())
        return Candidate(start_nginx(self.stack, directory / f"static-{port}.conf", config, port), port, port + TLS_OFFSET)


def send_browser_requests(candidate: Candidate, hosts: Sequence[str], more_headers: Mapping[str, str] | None = None) -> int:
    """Requests the hosts in turn, and returns the number of requests."""
    headers = [f"--header={name}: {value}" for name, value in {**BROWSER_HEADERS, **(more_headers or {})}.items()]
    return run_wrk(*headers, "--script", WRK_SCRIPT, f"http://127.0.0.1:{candidate.http_port}/", "--", *hosts)


def send_uploads(candidate: Candidate, size: int) -> int:
    """Posts bodies of `size` bytes, and returns their number."""
    return run_wrk(f"--header=Host: {SHOP}", "--script", UPLOAD_SCRIPT, f"http://127.0.0.1:{candidate.http_port}/upload", "--", str(size))
