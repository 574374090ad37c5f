"""The module replaces a zone's regular expression with a wildcard only where nginx then selects the same server for every name.

Each generated configuration exists twice in one nginx. In the second copy, an empty group keeps the module from recognizing the
expressions, so that copy shows nginx's choice with the expressions."""

import contextlib
import http.client
import itertools
import random
import re

import pytest

from cluster import DEADLINE_S
from nginx import CONFIG, LINE_MODULE, Nginx

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

BUCKET_BYTES = 64
LONGEST_LABEL = "x" * 46  # that fits into a bucket
ZONES = ["corp.internal", "a.corp.internal", "internal", "Corp.Example", "corp-2.internal", f"{LONGEST_LABEL}.test", f"{LONGEST_LABEL}x.test"]
DOMAINS = [*(zone.lower() for zone in ZONES), "b.a.corp.internal", "b.corp.internal", "example", "mycorp.internal", "other.test"]
SHORT_DOMAINS = [domain for domain in DOMAINS if LONGEST_LABEL not in domain]
SERVER_NAMES = [*(prefix + domain for prefix in ("", "www.", "*.", ".") for domain in SHORT_DOMAINS), "www.*", "corp.*", r"~^www\.", r"~^b\..*l$"]
HOSTS = [*(prefix + domain for prefix in ("", "www.", ".", "x") for domain in DOMAINS), "WWW.CORP.INTERNAL.:80", "corp.internal.test"]
GENERATED_COUNT = 40
# The zones, further names of the generated server, and the name of each other server.
FIXED = [(["corp.internal"], [], []), (["corp.internal", "a.corp.internal"], [], ["www.corp.internal", "*.b.corp.internal"]),
         *(([zone], [], []) for zone in ZONES[-2:]), (["corp.internal"], ["*.corp.internal"], []),
         *((["corp.internal"], [], [name]) for name in ("corp.internal", "*.corp.internal", ".internal", "www.*", r"~^www\."))]


def generate_layout(generator):
    return (generator.choices(ZONES, k=generator.randint(1, 3)), generator.sample(SERVER_NAMES, generator.choice([0, 0, 1])),
            generator.sample(SERVER_NAMES, generator.randint(0, 4)))


def write_servers(layout, number, network, port, ending):
    """Each server returns its name, and the first capture of an expression. The generated server also has a second address."""
    zones, own_names, other_names = layout
    listen = f"listen {network}.{number}:{port};"
    expressions = [r"~(^|\.)\K" + zone.replace(".", r"\.") + ending for zone in zones]
    servers = [f'server {{ {listen} server_name {name}; return 200 "{index}|"; }}\n' for index, name in enumerate(other_names)]
    servers.insert(number % (len(servers) + 1), f'server {{ listen {network}.{100 + number}:{port}; {listen} '
                   f'server_name {" ".join(expressions + own_names)} hivemind.sites; return 200 "sites|$1"; }}\n')
    return f'server {{ {listen} server_name default; return 200 "default|"; }}\n' + "".join(servers)


def request_hosts(address, port):
    """Returns {host: [server, capture]}."""
    answers = {}
    with contextlib.closing(http.client.HTTPConnection(address, port, DEADLINE_S)) as connection:
        for host in HOSTS:
            connection.request("GET", "/", headers={"Host": host})
            response = connection.getresponse()
            body = response.read().decode()
            answers[host] = body.split("|") if response.status == 200 else [str(response.status), ""]
    return answers


def test_every_name_reaches_the_same_server_as_with_the_expressions(tmp_path):
    generator = random.Random(1)
    layouts = dict(enumerate(itertools.chain(FIXED, (generate_layout(generator) for _ in range(GENERATED_COUNT))), 1))
    nginx = Nginx(tmp_path, LINE_MODULE)
    servers = "".join(write_servers(layout, number, network, nginx.http, ending)
                      for number, layout in layouts.items() for network, ending in (("127.0.1", "$"), ("127.0.2", "(?:)$")))
    nginx.write(CONFIG.replace("load_module %(module)s;", "load_module %(module)s; user root;").rstrip()[:-1]
                + f"server_names_hash_bucket_size {BUCKET_BYTES};\n{servers}}}\n")
    nginx.start()
    try:
        replaced = set()
        for number, layout in layouts.items():
            actual, expected = (request_hosts(f"{network}.{number}", nginx.http) for network in ("127.0.1", "127.0.2"))
            assert {host: actual[host][0] for host in HOSTS} == {host: expected[host][0] for host in HOSTS}, layout
            if actual != expected:  # a wildcard has no capture
                replaced.add(number)
    finally:
        nginx.stop()
    assert replaced & set(range(1, len(FIXED) + 1)) == {1, 2, 3}
    assert len(replaced) > GENERATED_COUNT // 3, replaced
    conflicts = [set(re.findall(rf'conflicting server name (".*") on 127\.0\.{network}(\.\d+)', nginx.log())) for network in (1, 2)]
    assert conflicts[0] == conflicts[1]
