"""One nginx node orders several certificates concurrently."""

import contextlib
import json
import pathlib
import signal
import subprocess

import pytest

from api_node import Observer
from cluster import Cluster, until
from nginx_acme import Authority, add_nginx, https
from nginx_https import reload, visit

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.namespaces("mount"),
              pytest.mark.needs("nginx_module", "mounts", "pebble", "uacme")]


def test_four_orders_run_after_the_first_and_survive_a_reload():
    subprocess.run(["mount", "-t", "tmpfs", "none", "/dev/shm"], check=True)  # without the orders of other tests
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        cluster.dir.chmod(0o755)  # for the users of nginx
        host, nginx = Observer(cluster).add("h1", "host"), add_nginx(cluster, stack, "n1")
        nginx.authority = Authority(cluster.dir / "acme", nginx.values["proof"])
        stack.callback(nginx.authority.stop)
        pebble, sites = nginx.authority.processes[0], [f"site{number}.example" for number in range(7)]
        host.cli("announce", "web", 8080, *(word for site in sites for word in ("--vhost", site)))

        def list_running():
            return [path for path in pathlib.Path("/dev/shm").glob("hivemind-acme-*") if not (path / "result").exists()]

        def count_served():
            return sum(row["state"] == "served" for row in json.loads(https(nginx, "list", "--format", "json")))

        def has_first_certificate():
            running, served = list_running(), count_served()
            assert served or len(running) <= 1, "the account is new"
            return served

        until("HTTPS is enabled", lambda: "HTTPS is enabled" in https(nginx, "on", "--yes", "--directory", nginx.authority.url))
        until("the first order succeeds", has_first_certificate)
        pebble.send_signal(signal.SIGSTOP)
        until("four orders run", lambda: len(list_running()) == 4)
        interrupted = list_running()
        reload(nginx)
        until("the account key is removed from all directories", lambda: not any(path.exists() for path in interrupted))
        pebble.send_signal(signal.SIGCONT)
        for site in sites:
            until(f"{site} has a certificate", lambda site=site: visit(nginx, site) is not None, 60)
