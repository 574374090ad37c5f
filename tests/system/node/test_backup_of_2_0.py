"""A cluster that was once upgraded from release 1.3 keeps its sites, allowlists and zone serials.

Release 2.0.0 wrote the stored backup, on the machine c1 with the roles control, dns and host. The backup cannot be made
again from this tree. The cluster has this history:

1. Release 1.3.0 declared the sites crm, docs and *.preview in a site file.
2. Tags gave the site shop its routes, and gave the sites admin, blog, notes and wiki an allowlist. The host h1, which had
   the only instance of wiki, then failed.
3. A second site file declared shop, admin and blog. The instances of blog and notes kept the tag allow=127.0.0.2.
4. Release 2.0.0 restored the cluster with --force, and finalized the upgrade. That release changed no site, so the backup
   still has the allowlists and the retained rules that release 1.3 had stored."""

import pathlib

import pytest

import dnsquery
from cluster import BUILD, hivemind, until
from secure import run_ok
from upgrade_cluster import OFFICE, OUTSIDE, SETTLE_S, ZONE, UpgradeCluster

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]  # the ports are fixed

BACKUP = pathlib.Path(__file__).with_name("upgraded_from_1_3.backup")
PORTS = {"web": 8001, "api": 8002, "admin": 8003, "crm": 8004, "docs": 8005, "preview": 8006, "blog": 8007, "notes": 8008,
         "status": 8009}
# All expected values are those of release 2.0.0.
SITES = """\
sites:
  - name: "*.preview.home.arpa"
    service: preview
    allow: ["127.0.0.2"]
  - name: admin.home.arpa
    service: admin
    allow: ["127.0.0.2"]
  - name: blog.home.arpa
    service: blog
    allow: ["127.0.0.2"]
  - name: crm.home.arpa
    service: crm
    allow: ["127.0.0.2", "192.0.2.0/24"]
    redirects: [sales.home.arpa]
  - name: docs.home.arpa
    service: docs
    allow: any
    routes:
      - {prefix: "/drafts", allow: ["127.0.0.2"]}
  - name: shop.home.arpa
    service: web
    allow: any
    routes:
      - {prefix: "/admin", service: admin, allow: ["127.0.0.2"]}
      - {prefix: "/api", service: api, strip: true, allow: any}
"""
# The responses to the clients OFFICE and OUTSIDE.
RESPONSES = {
    "shop/": ("web /", "web /"),
    "shop/api/items": ("api /items", "api /items"),
    "shop/admin/users": ("admin /admin/users", 403),
    "admin/users": ("admin /users", 403),
    "crm/": ("crm /", 403),
    "sales/": (308, 403),
    "docs/": ("docs /", "docs /"),
    "docs/drafts/plan": ("docs /drafts/plan", 403),
    "a.preview/": ("preview /", 403),
    "blog/": ("blog /", 403),
    "status/": ("status /", "status /"),
    "notes/": (404, 404),  # the tag of release 1.3 keeps the undeclared site private
    "wiki/": (404, 404),
}
RECORDS = {f"mail.{ZONE}": "192.0.2.25", "www.corp.example": "192.0.2.80"}
# The serials after a restore by release 2.0.0. At the time of the backup, they were 10485816 and 2037496176.
SERIALS = {ZONE: 20971584, "corp.example": 2047981944}
# The number of changes after a restore depends on timing. A scope that no longer counts lowers a serial by millions.
SERIAL_TOLERANCE = 1000


def restore_cluster(cluster):
    node, = cluster.add_controls(1, "control, dns, nginx")
    node.file.write_text(node.text.replace(f"[{{name: {ZONE}}}]", f"[{{name: {ZONE}}}, {{name: corp.example}}]"))
    cluster.proxies[node].name = "new-nginx"  # the name in the backup belongs to another key
    for service, port in PORTS.items():
        cluster.start_application(service, node.address, port=port)
    restore = hivemind("control", "restore", BACKUP, "--other-key", "--yes", "-c", node.file)
    assert restore.returncode == 0 and "`hivemind upgrade finalize`" in restore.stdout, restore
    cluster.start_all()
    return node


def await_responses(cluster, node):
    for url, expected in RESPONSES.items():
        def is_as_expected():
            responses = tuple(cluster.fetch(node.address, url, client) for client in (OFFICE, OUTSIDE))
            assert isinstance(responses[1], int) or responses[1] == expected[1], f"{url} is open: {responses}"
            return responses == expected

        until(f"{url} responds with {expected}", is_as_expected, SETTLE_S)


def read_serials(cluster, node):
    return {zone: until(f"{zone} has a serial", lambda: dnsquery.serial((node.address, cluster.dns_port), zone)) for zone in SERIALS}


def test_a_cluster_that_was_upgraded_from_1_3_keeps_its_sites_and_serials():
    with UpgradeCluster(BUILD) as cluster:
        node = restore_cluster(cluster)
        await_responses(cluster, node)
        assert run_ok(node, "site export") == SITES
        for name, address in RECORDS.items():
            assert cluster.resolve([node], name) == [address]
        serials = read_serials(cluster, node)
        assert serials == pytest.approx(SERIALS, abs=SERIAL_TOLERANCE)

        assert "upgrade_hold" in node.facts()

        # The first change of a site deletes the records of release 1.3.
        run_ok(node, "revoke", "c1-nginx")  # otherwise the command waits for that node
        run_ok(node, "upgrade finalize", "--yes")
        sites = cluster.dir / "sites.yaml"
        sites.write_text(f"sites: [{{name: new.{ZONE}, service: api, allow: any}}]")
        run_ok(node, "site apply", sites)
        until("the new site is served", lambda: cluster.fetch(node.address, "new/") == "api /")
        await_responses(cluster, node)
        until("the serial has increased", lambda: read_serials(cluster, node)[ZONE] > serials[ZONE])
