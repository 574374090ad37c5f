"""Tests the list of DNS filters, and provides helpers for the tests of each filter in modules/dns/."""

import re

from cluster import Cluster, hivemind
from dns_filter_cluster import section
from paths import ROOT


def test_invalid_filter_settings_are_reported():
    with Cluster() as cluster:
        location = len("  - ") + 1
        for text, column, finding in (
                ("acl: {zones: [corp.internal]}", 0, "acl is empty"),
                ("log: {sample: 1}", 6, "sample must be a percentage"),
                ("rrl: {slip: 2}", 0, "responses_per_second"),
                ("plugin: {file: /nowhere.so}", 9, "cannot load filter /nowhere.so"),
                ("rll: {slip: 2}", 0, "did you mean 'rrl'"),
                ("{nsid: {}, chaos: {}}", 11, "mutually exclusive"),
                ("{}", 0, "acl")):
            node = cluster.add(f"d{len(cluster.nodes)}", 9610, "dns", "join: [127.0.0.1]\n" + section(("127.0.0.1", 53), [text]))
            done = hivemind("check-config", "--modules", node.file)
            where = f"{node.file}:{node.text.count(chr(10))}:{location + column}: "
            assert done.returncode == 2 and where in done.stderr and finding in done.stderr, (done, where)


def test_every_filter_is_documented():
    """docs/reference/dns.md has one section for each filter of the configuration schema."""
    manual = hivemind("schema", "--manual").stdout
    filters = re.findall(r"^\| `(\w+)` \|", manual.split("`dns.filters[]`\n")[1].split("####")[0], re.M)
    document = (ROOT / "docs/reference/dns.md").read_text()
    sections = re.findall(r"^### .*: `(\w+)`$", document, re.M)
    assert len(filters) == 9 and sections == filters, (sections, filters)
