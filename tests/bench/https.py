"""Announces sites one at a time, and waits until all nginx instances serve each site with a certificate that curl
trusts."""

import argparse
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

from cluster import HIVEMIND, free_ports, until
from figures import Figures
from nginx import CONFIG, Nginx, start_backend
from nginx_acme import PROOF, Authority
from nginx_cluster import Cluster
from nginx_https import SERVERS, visit

NGINX, SITES = 5, 9


def measure():
    """Returns the seconds for each site."""
    with tempfile.TemporaryDirectory() as directory:
        pathlib.Path(directory).chmod(0o755)  # for nginx's users
        backend, (port,) = start_backend(), free_ports(1)
        all_nginx = []
        for i in range(NGINX):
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
            times = []
            for i in range(SITES):
                start = time.monotonic()
                cluster.publish(f"web {backend} site{i}.example")
                for one in all_nginx:
                    until("the site is served over HTTPS", lambda one=one, i=i: visit(one, f"site{i}.example") == str(backend))
                times.append(time.monotonic() - start)
            return times
        except AssertionError:
            print(all_nginx[0].log()[-3000:], file=sys.stderr)
            raise
        finally:
            authority.stop()
            for one in all_nginx:
                one.stop()
            cluster.kill()


def main():
    parser = argparse.ArgumentParser(prog="bench https", description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    options = parser.parse_args()
    times = measure()
    figures = Figures("The ACME server is a local Pebble.")
    for name, value in ("median", statistics.median(times)), ("max", max(times)):
        figures.add(f"registration to HTTPS response from {NGINX} nginx instances, {name}", value, "s")
    print(figures.table())
    if options.json:
        figures.write(options.json)


main()
