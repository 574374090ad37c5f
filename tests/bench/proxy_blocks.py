"""The rows of `bench proxy_cpu` for the blocks of `announce`: PHP beside Caddy, and a small file beside the previous release."""

import contextlib
import os
import pathlib
import random
import subprocess

import namespaces
import previous_release
from block_machine import Machine, start_machine
from cluster import hivemind, until
from figures import Figures
from php_pool import run_php
from proxy_caddy import FILES, ZONE
from proxy_load import Candidate, as_candidate, measure_together, send_requests, send_tls_requests, start_server
from proxy_peers import CADDY_CIPHER, HTTP_SETTINGS

BLOG = f"blog.{ZONE}"
CADDY_PORT, PHP_PORT, FILES_PORTS = 9543, 8310, (8311, 8312)
PAGE = "<?php echo str_repeat('<p>hello</p>', 100);"
CADDYFILE = """{
    admin off
    auto_https off
}
https://%(name)s:%(port)d {
    tls %(certificate)s %(certificate)s
    log {
        output file %(directory)s/caddy-access.log
    }
    root * %(root)s
    php_fastcgi unix/%(socket)s
    file_server
}
"""


def start_logging_machine(stack: contextlib.ExitStack, build: pathlib.Path | None = None) -> Machine:
    machine = stack.enter_context(start_machine(f"{HTTP_SETTINGS} {CADDY_CIPHER}", build))
    machine.proxy.reload_with({"conf.d/log.conf": f"hivemind_request_log {machine.proxy.dir}/requests.log;"})
    return machine


def add_php_row(figures: Figures, rounds: int, machine: Machine, program: str, certificate: pathlib.Path) -> None:
    """Both proxies use the same pool, whose time does not count."""
    with contextlib.ExitStack() as stack:
        directory, socket = machine.www, machine.www / "fpm.sock"
        namespaces.override_file(stack, directory, "/etc/hosts", f"127.0.0.1 localhost {BLOG}\n")
        stack.enter_context(run_php(socket, "-n", "-d", "zend_extension=opcache"))
        root = machine.create("blog", {"index.php": PAGE})
        machine.publish("blog", PHP_PORT, root, "--php", str(socket))
        until("the certificate is stored", lambda: hivemind("https", "add", certificate, certificate, "--socket", machine.proxy.dir / "socket").returncode == 0)
        until("nginx serves the certificate", lambda: machine.proxy.curl("--no-insecure", "--cacert", certificate,
                                                                         f"https://{BLOG}:{machine.proxy.values['tls']}/") == "200")
        (directory / "Caddyfile").write_text(CADDYFILE % {"name": BLOG, "port": CADDY_PORT, "certificate": certificate, "directory": directory,
                                                          "root": root, "socket": socket})
        process = start_server(stack, [program, "run", "--config", directory / "Caddyfile"], CADDY_PORT, stderr=subprocess.DEVNULL,
                               env={"HOME": str(directory), "PATH": os.environ["PATH"]})
        candidates = as_candidate(machine.proxy), Candidate(process, 0, CADDY_PORT)
        value, caddy_value = measure_together(rounds, *((one, send_tls_requests, BLOG, "/a-post/") for one in candidates))
        figures.add("small PHP page over HTTPS", value, "µs", peer="Caddy", peer_value=caddy_value, times=0.5)


def add_block_rows(figures: Figures, rounds: int, caddy: str, certificate: pathlib.Path) -> None:
    """`certificate` has a wildcard certificate for ZONE, and its key."""
    with contextlib.ExitStack() as stack:
        current = start_logging_machine(stack)
        root = current.create("files", {"app.bin": random.Random(1).randbytes(4096)})
        machines = current, start_logging_machine(stack, previous_release.build(is_optimized=True))
        for machine, port in zip(machines, FILES_PORTS):
            machine.publish("files", port, root)
        value, previous_value = measure_together(rounds, *((as_candidate(one.proxy), send_requests, [FILES], "/app.bin") for one in machines))
        figures.add("file of 4 KiB with its ETag", value, "µs", peer=f"Hivemind {previous_release.VERSION}", peer_value=previous_value, times=1.05)
        add_php_row(figures, rounds, current, caddy, certificate)
