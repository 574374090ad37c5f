"""Measures how long a name resolves to a service that has stopped in one data center, with the dc role and with gdnsd's
own checks. The worst round is reported."""

import argparse
import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time


parser = argparse.ArgumentParser(prog="bench federation", description=__doc__)
parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
parser.add_argument("--rounds", type=int, default=3, help="number of rounds")
parser.add_argument("--build", default="build", help="build directory")
options = parser.parse_args()
os.environ["HIVEMIND_BUILD"] = options.build

import dnsquery
import namespaces
from cluster import until
from figures import Figures
from federation_cluster import assert_output, site, three

CHECK = "{http: /, interval: 250ms, fall: 1, rise: 1}"


@contextlib.contextmanager
def web_server(netns):
    """Runs a web server in the network namespace `place`, and yields its process."""
    with tempfile.TemporaryDirectory(prefix="hm-web-") as empty:
        web = subprocess.Popen([*netns.inside, sys.executable, "-m", "http.server", "80", "-d", empty],
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        yield web
        web.kill()
        web.wait()


def time_answer(server, name, address, web):
    """Kills the web server, and returns the seconds until `name` resolves to `address`."""
    start = time.monotonic()
    web.kill()
    wanted = bytes(map(int, address.split(".")))
    until(f"{name} resolves to {address}", lambda: wanted in [data for _, _, data in (
        dnsquery.lookup(server, name, dnsquery.A) or (0, []))[1]], 300)
    return time.monotonic() - start


def measure_name():
    """Returns the longest DNS failover time and the longest time to add a third data center, in seconds."""
    text = ("dns: {listen: ['0.0.0.0:5353'], zones: [{name: example}]}\n"
            f"services: [{{name: web, port: 80, check: {CHECK}}}]\n")
    worst = [0, 0]
    for _ in range(options.rounds):
        with three(1, [text] * 3, roles="control, dc, dns, host") as dcs, contextlib.ExitStack() as stack:
            subprocess.run(["ip", "address", "add", "10.9.0.254/24", "dev", "bridge0"], check=True)
            webs = [stack.enter_context(web_server(dc.namespaces[0])) for dc in dcs]
            until("all data centers are initialized", lambda: all("dc-0" in dc.rows() for dc in dcs))
            assert_output(dcs[0].dc("add", site("sto", dcs[1]), "--as", "ber"), "list version 2")
            start = time.monotonic()
            assert_output(dcs[0].dc("add", site("dc-1", dcs[2])), "list version 3")
            added = time.monotonic() - start
            for number, dc in enumerate(dcs, 1):
                until("the data center has joined", lambda dc=dc: len(dc.rows()) == 3)
                assert_output(dc.dc("gip", "add", "shop.example", "--service", "web", "--address", f"203.0.113.{number}"), "is a GIP")
            until("all data centers offer the service", lambda: dcs[0].dc("list").stdout.count(" 1  ") == 3)
            server = dcs[0].namespaces[0].address, 5353
            worst = [max(pair) for pair in zip(worst, (time_answer(server, "shop.example", "203.0.113.2", webs[0]), added))]
            print(f"-- max so far: failover {worst[0]:.2f} s, dc add {worst[1]:.2f} s", file=sys.stderr, flush=True)
    return worst


def measure_gdnsd():
    with contextlib.ExitStack() as stack:
        net = namespaces.Net(2)
        stack.callback(net.close)
        net.add("10.9.0.254/24")
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hm-gdnsd-")))
        webs = [stack.enter_context(web_server(netns)) for netns in net.namespaces]
        (folder / "zones").mkdir()
        (folder / "zones" / "example").write_text(
            "@ SOA ns1 hostmaster 1 7200 1800 259200 900\n@ NS ns1\nns1 A 10.9.0.254\nshop 5 DYNA simplefo!shop\n")
        (folder / "config").write_text(
            f"options => {{ listen => [127.0.0.1:5353], run_dir => {folder}, state_dir => {folder} }}\n"
            # These are the shortest intervals that gdnsd accepts.
            "service_types => { web => { plugin => http_status, port => 80, url_path => /, interval => 2, timeout => 1, "
            "up_thresh => 1, ok_thresh => 1, down_thresh => 1 } }\n"
            "plugins => { simplefo => { shop => { service_types => web, primary => 10.9.0.1, secondary => 10.9.0.2 } } }\n")
        server = subprocess.Popen(["gdnsd", "-c", folder, "start"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        stack.callback(server.wait)
        stack.callback(server.kill)
        until("gdnsd responds", lambda: (dnsquery.lookup(("127.0.0.1", 5353), "shop.example", dnsquery.A) or (0, []))[1])
        return time_answer(("127.0.0.1", 5353), "shop.example", "10.9.0.2", webs[0])


def main():
    namespace_error = namespaces.enter()
    if namespace_error:
        sys.exit(f"bench federation: cannot create network namespaces ({namespace_error}); run the benchmark as root")
    figures = Figures(f"Hivemind's health check is `{CHECK}`.",
                      "gdnsd checks every 2 s with a timeout of 1 s, which are its minimums, and has all thresholds at 1.")
    name, added = measure_name()
    figures.add("service crash to DNS failover to another data center, max", name, "s", 0.5, "gdnsd", measure_gdnsd())
    figures.add("`dc add` of a third data center, max", added, "s", 1)
    print(figures.table())
    if options.json:
        figures.write(options.json)


if __name__ == "__main__":
    main()
