"""Announces sites one at a time, and waits until all nginx instances serve each site with a certificate that curl
trusts. Then announces many sites together to a single nginx, as after a migration."""

import argparse
import contextlib
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

from cluster import HIVEMIND, free_ports, until
from figures import Figures
from nginx import CONFIG, Nginx, start_backend
from nginx_acme import PROOF, Authority, https
from nginx_cluster import Cluster
from nginx_https import SERVERS, visit

NGINX, SITES = 5, 9
BATCH_SITES, BATCH_GOAL_S = 50, 60


@contextlib.contextmanager
def start_cluster(nginx_count):
    """Yields the cluster, its nginx instances and the port of a backend, when automatic HTTPS is enabled."""
    with tempfile.TemporaryDirectory() as directory:
        pathlib.Path(directory).chmod(0o755)  # for nginx's users
        backend, (port,) = start_backend(), free_ports(1)
        all_nginx = []
        for i in range(nginx_count):
            folder = pathlib.Path(directory, str(i))
            folder.mkdir()
            all_nginx.append(one := Nginx(folder))
            one.values.update(zip(("https", "proof"), free_ports(2)), join=f"localhost:{port}")
            one.write(CONFIG.replace("test-nginx", f"nginx-{i}").rstrip()[:-1] + SERVERS + PROOF + "}\n")
        cluster = Cluster(all_nginx[0].dir, port)
        authority = Authority(pathlib.Path(directory, "acme"), all_nginx[0].values["proof"])
        try:
            for one in all_nginx:
                one.authority = authority
                one.start()
            command = [HIVEMIND, "https", "on", "--yes", "--directory", authority.url, "--socket"]
            until("HTTPS is enabled on all nginx instances", lambda: all(
                subprocess.run([*command, one.dir / "node.sock"], capture_output=True, check=False).returncode == 0 for one in all_nginx))
            yield cluster, all_nginx, backend
        except AssertionError:
            print(all_nginx[0].log()[-3000:], file=sys.stderr)
            raise
        finally:
            authority.stop()
            for one in all_nginx:
                one.stop()
            cluster.kill()


def measure_single_sites():
    """Returns the seconds for each site."""
    times = []
    with start_cluster(NGINX) as (cluster, all_nginx, backend):
        for i in range(SITES):
            start = time.monotonic()
            cluster.publish(f"web {backend} site{i}.example")
            for one in all_nginx:
                until("the site is served over HTTPS", lambda one=one, i=i: visit(one, f"site{i}.example") == str(backend))
            times.append(time.monotonic() - start)
    return times


def measure_batch(count):
    """Returns the seconds until all sites have a certificate, including the creation of the account at the CA."""
    sites = [f"site{i}.example" for i in range(count)]
    with start_cluster(1) as (cluster, (nginx,), backend):
        start = time.monotonic()
        cluster.publish(" ".join(f"web{i} {backend} {site}" for i, site in enumerate(sites)))
        until("all sites have a certificate",
              lambda: sum(row["state"] == "served" for row in json.loads(https(nginx, "list", "--format", "json"))) == count, 60 + 10 * count)
        seconds = time.monotonic() - start
        for site in sites:
            until("the site is served over HTTPS", lambda site=site: visit(nginx, site) == str(backend))
    return seconds


def main():
    parser = argparse.ArgumentParser(prog="bench https", description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    parser.add_argument("--sites", type=int, default=BATCH_SITES, help="the number of sites that are announced together")
    options = parser.parse_args()
    times = measure_single_sites()
    figures = Figures("The ACME server is a local Pebble.")
    for name, value in ("median", statistics.median(times)), ("max", max(times)):
        figures.add(f"registration to HTTPS response from {NGINX} nginx instances, {name}", value, "s")
    figures.add(f"certificates for {options.sites} new sites, one nginx", measure_batch(options.sites), "s",
                BATCH_GOAL_S if options.sites == BATCH_SITES else None)
    print(figures.table())
    if options.json:
        figures.write(options.json)


main()
