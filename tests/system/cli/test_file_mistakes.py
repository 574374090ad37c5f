"""Mistakes in files that the commands name before they do harm."""

from cluster import Cluster, free_ports, hivemind, until

SHOP = "{name: shop.example, service: shop, allow: any, routes: [{prefix: /docs/v1, redirect: 'https://docs.example/v1'}]}"
DOCS = "{name: docs.example, service: docs, allow: any}"
OLD_DOCS = "{name: shop2.example, service: shop, allow: any, routes: [{prefix: /v1, redirect: 'https://shop.example/docs/v1'}]}"


def test_a_new_redirect_loop_is_refused(tmp_path):
    def write(*sites):
        (tmp_path / "sites.yaml").write_text(f"sites: [{', '.join(sites)}]\n")
        return tmp_path / "sites.yaml"

    looping = OLD_DOCS.replace("shop2", "docs")
    result = hivemind("site", "check", write(SHOP, looping))
    assert result.returncode == 2, result
    assert "sites.yaml:1: clients would be redirected forever: shop.example/docs/v1 -> docs.example/v1 -> " in result.stderr
    with Cluster() as cluster:
        node = cluster.add("c1", *free_ports(1), "control", "control: {bootstrap: true}\n").start()
        until("the node is ready", node.is_healthy)
        result = node.cli("site apply", write(SHOP, DOCS, OLD_DOCS))
        assert result.returncode == 0, result
        # The file alone has no loop.
        result = node.cli("site apply", write(looping), "--force")
        assert result.returncode == 2 and "redirected forever" in result.stderr, result
        assert "shop.example/docs/v1" not in node.cli("site export").stdout.split("name: shop.example")[0]


def test_a_missing_filter_causes_one_error():
    with Cluster() as cluster:
        node = cluster.add("d1", 9610, "dns", "join: [127.0.0.1]\ndns: {zones: [{name: corp.internal}], filters: [{blocklist: {}}]}\n")
        result = hivemind("check-config", node.file)
        assert result.returncode != 0 and "unknown key 'blocklist'" in result.stderr, result
        assert "needs one of these keys" not in result.stderr


def test_a_no_break_space_becomes_no_part_of_a_name():
    with Cluster() as cluster:
        node = cluster.add("d1", 9610, "dns", "join: [127.0.0.1]\ndns: {zones: [{name: corp.internal, records: ['mail\u00a0 60 A 10.0.0.1']}]}\n")
        for result in hivemind("check-config", node.file), node.cli("dns add", "corp.internal", "mail\u00a0", 60, "A", "10.0.0.1"):
            assert result.returncode == 2 and "found a no-break space" in result.stderr, result
