"""Bundled DNS filters that use only the public API: a copy of each filter is compiled outside the tree against the
installed headers, and works in a DNS server under its own key, with the settings of the original."""

import shutil
import subprocess

import pytest

from cluster import Cluster, until
from dns_filter_cluster import CHAOS, COOKIE, NSID, WEB, Servers, flood
from dnsquery import A, NOERROR, NXDOMAIN, REFUSED, TXT, lookup, options, query, read, send
from paths import ROOT
from plugin_builds import find_private_symbols, install, install_headers

pytestmark = pytest.mark.plain

FILTERS = ["acl", "chaos", "cookies", "log", "nsid", "rrl"]


@pytest.fixture(name="copies", scope="module")
def build_copies(tmp_path_factory):
    """Returns the directory that has my_NAME.so for each filter."""
    directory = tmp_path_factory.mktemp("filters")
    compiler = install(directory / "stage")
    for name in FILTERS:
        shutil.copy(ROOT / "modules/dns" / name / f"{name}.c", directory)
        subprocess.run([*compiler, f"-Dhm_dns_{name}_filter=hm_dns_filter", f"{name}.c", "-o", f"my_{name}.so"],
                       cwd=directory, check=True)
    return directory


def test_the_copies_need_no_private_symbol(copies):
    install_headers(copies)
    assert [symbol for name in FILTERS for symbol in find_private_symbols(copies, copies / f"my_{name}.so")] == []


def test_nsid_and_chaos_identify_the_server(copies):
    with Cluster() as cluster:
        server = Servers(cluster, ["my_nsid:", "my_chaos: {version: copy}"], modules=copies).wait().servers[0]
        assert options(send(server, query(WEB, A, options={NSID: b""}))) == {NSID: b"d1"}
        assert [data for _, _, data in read(send(server, query("version.bind", TXT, CHAOS)))] == [b"\4copy"]


def test_acl_refuses_a_client_and_log_reports_the_query(copies):
    with Cluster() as cluster:
        acl = "my_acl: {allow: [127.0.0.0/29], deny: [127.0.0.4/32], zones: [corp.internal]}"
        servers = Servers(cluster, [acl, "my_log: {}"], modules=copies).wait()
        server, node = servers.servers[0], servers.nodes[0]
        assert [lookup(server, WEB, A, source=f"127.0.0.{i}")[0] for i in (3, 4, 8)] == [NOERROR, REFUSED, REFUSED]
        assert lookup(server, "A(b.corp.internal", 65280)[0] == NXDOMAIN
        for line in (f'name="{WEB}" type=A answer=REFUSED', r'(b.corp.internal" type=TYPE65280 answer=NXDOMAIN'):
            until(line, lambda line=line: node.logged(line))


def test_rrl_limits_only_clients_without_a_cookie(copies):
    """The cookie is from the bundled filter of a second server."""
    with Cluster() as cluster:
        rrl = "my_rrl: {responses_per_second: 1, slip: 1, exempt: [127.1.0.0/16]}"
        servers = Servers(cluster, ["my_cookies: {}", rrl], ["cookies: {}"], modules=copies)
        server, bundled = servers.wait(source="127.1.0.1").servers

        def count_truncated(question):
            _, replies = flood(server, question, 100)
            assert replies
            return sum(1 for reply in replies if reply[2] & 2)
        assert count_truncated(query(WEB, A)) > 0
        cookie = options(send(bundled, query(WEB, A, options={COOKIE: b"8 bytes."})))[COOKIE]
        assert count_truncated(query(WEB, A, options={COOKIE: cookie})) == 0
