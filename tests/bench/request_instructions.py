"""Counts the instructions per request of the generated server, and of a static nginx that applies the same rule. The counts depend on
nginx, the C library and the compiler, so each goal is a multiple of the static nginx's count."""

import contextlib
import pathlib
import shutil
import typing
from collections.abc import Mapping, Sequence

from cluster import free_ports
from counted_nginx import BACKENDS, HEAD, MARK_HOST, MODULE, add_generated_files, count_instructions, create_nginx, start_nginx
from figures import align
from generated_config import SITES
from nginx import Nginx, endpoint, expect
from static_nginx import (AUTHORIZATION, BROWSER_HEADERS, LOGIN_RULE, PROXY_SETTINGS, USER, create_password_rule, digest_password, format_allow_rule,
                          format_server, format_upstream, list_allowlists)

ZONE = "corp.internal"
SHOP, ADMIN, WIKI = f"shop.{ZONE}", f"admin.{ZONE}", f"wiki.{ZONE}"
ALLOWLISTS = list_allowlists(ZONE)
# The backends also are the login service, which refuses a client without a cookie.
LOGIN_SERVICE = 'location / { return 200 "hello"; } location = /check { if ($http_cookie = "") { return 403; } return 200 "hello"; }'


class Workload(typing.NamedTuple):
    name: str
    hosts: Sequence[str]
    headers: Mapping[str, str]
    goal: float
    recorded: float  # the ratio in docs/explanation/performance.md, with which test_request_cost.py compares


class Count(typing.NamedTuple):
    workload: Workload
    generated: int
    static: int

    @property
    def ratio(self) -> float:
        return self.generated / self.static


WORKLOADS = [
    Workload("one site", [SHOP], {}, 1.52, 1.39),
    Workload("50 sites with allowlists of 200 networks", list(ALLOWLISTS), {}, 1.53, 1.39),
    Workload("one site, with a browser's headers", [SHOP], BROWSER_HEADERS, 1.36, 1.24),
    Workload("the same, with a password", [ADMIN], {**BROWSER_HEADERS, **AUTHORIZATION}, 1.54, 1.41),
    Workload("the same, with a login service", [WIKI], BROWSER_HEADERS, 1.63, 1.54),
]


def start_generated_nginx(stack: contextlib.ExitStack, ports: Sequence[int], login_port: int) -> Nginx:
    nginx = create_nginx(stack, ports)
    nginx.http = add_generated_files(nginx)
    start_nginx(stack, nginx, f"{MODULE}{HEAD}include %(dir)s/{SITES}; }}")
    rules = {SHOP: "", ADMIN: f"|declared|header=|key=login.users {USER}:{digest_password()}", WIKI: "|declared|login=sso /check ",
             **{name: f"|declared|only={','.join(networks)}" for name, networks in ALLOWLISTS.items()}}
    expect(nginx.feed(*(endpoint(port, host=f"h{port}") for port in ports), endpoint(login_port, "sso"),
                      *(f"declared {name} web {text}" for name, text in rules.items())), "ok")
    return nginx


def start_static_nginx(stack: contextlib.ExitStack, ports: Sequence[int], login_port: int) -> Nginx:
    nginx = create_nginx(stack, ports)
    rules = {SHOP: "", ADMIN: create_password_rule(nginx.dir), WIKI: LOGIN_RULE, MARK_HOST: "return 204;",
             **{name: format_allow_rule(networks) for name, networks in ALLOWLISTS.items()}}
    servers = "".join(format_server(f"listen 127.0.0.1:{nginx.http};", name, "web", rule) for name, rule in rules.items())
    start_nginx(stack, nginx, f"{HEAD}{PROXY_SETTINGS}{format_upstream('web', ports)}{format_upstream('sso', [login_port])}{servers}}}")
    return nginx


def check_rules(generated: Nginx) -> None:
    """A rule that nginx ignored would make a request look cheap."""
    expect(generated.get("/", ADMIN)[0], 401, "a request without the password")
    expect(generated.get("/", next(iter(ALLOWLISTS)), **{"X-Forwarded-For": "192.0.2.1"})[0], 403, "an unlisted client")
    expect(generated.get("/", WIKI)[0], 403, "a request without a session")


def count_workloads(profiles: pathlib.Path | None = None) -> list[Count]:
    """Copies callgrind's profiles of the generated server to the directory `profiles`."""
    with contextlib.ExitStack() as stack:
        ports = free_ports(3)
        backends = create_nginx(stack, ports)
        start_nginx(stack, backends, BACKENDS.replace('return 200 "hello";', LOGIN_SERVICE), is_counted=False)
        generated, static = (start(stack, ports, backends.http) for start in (start_generated_nginx, start_static_nginx))
        check_rules(generated)
        counts = []
        for number, workload in enumerate(WORKLOADS, 1):
            (count, profile), (static_count, _) = (count_instructions(nginx, nginx.http, workload.hosts, headers=workload.headers)
                                                   for nginx in (generated, static))
            counts.append(Count(workload, count, static_count))
            if profiles:
                profiles.mkdir(parents=True, exist_ok=True)
                shutil.copy(profile, profiles / f"callgrind.out.{number}")
    return counts


def format_counts(counts: Sequence[Count]) -> str:
    lines = [[count.workload.name, str(count.generated), str(count.static), f"{count.ratio:.3f}", f"{count.workload.goal:.2f}",
              "yes" if count.ratio <= count.workload.goal else "NO"] for count in counts]
    return str(align([["instructions per request", "Hivemind", "static nginx", "ratio", "goal", "met"], *lines], numbers=(1, 2, 3, 4)))
