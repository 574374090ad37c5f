"""The key `deny` of the site file, also beside the previous release."""

import contextlib
import json

import pytest

import namespaces
import previous_release
from cluster import HIVEMIND, Cluster, free_ports, until
from site_file import apply, site, try_apply
from site_proxy import Proxy, announce, start_application

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

SHOP, BLOG, DENIED = "shop.example", "blog.example", "127.0.0.2"
DENY = [DENIED, "198.51.100.0/24", *(f"2001:db8:{number}::/48" for number in range(1, 63))]


def start_control_node(stack, program=HIVEMIND):
    namespaces.enter()
    cluster = stack.enter_context(Cluster(program=program))
    control = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n").start()
    until("the control node is ready", control.is_healthy)
    return control


def start_sites(stack):
    control = start_control_node(stack)
    proxy = stack.enter_context(Proxy(control.cluster, "w1", control.port))
    announce(control, "shop", start_application("shop"))
    output = apply(control, site(SHOP, "shop", deny=DENY, redirects=[f"www.{SHOP}"]), site(BLOG, "shop"))
    assert f"+ deny {DENIED}\n" in output, output
    until("nginx serves the site", lambda: proxy.get(SHOP) == "200 shop")
    return control, proxy


def test_listed_clients_are_refused_until_the_key_is_removed():
    with contextlib.ExitStack() as stack:
        control, proxy = start_sites(stack)
        assert [proxy.get(host, source=DENIED) for host in (SHOP, f"www.{SHOP}", BLOG)] == ["403", "403", "200 shop"]
        for headers in ({"X_Forwarded_For": "192.0.2.1, 198.51.100.9"}, {"X_Real_IP": "2001:db8:62::1"},
                        {"Forwarded": 'for="[2001:db8:1::7]:80"'}):
            assert proxy.get(SHOP, **headers) == "403", headers
        assert proxy.get(SHOP, X_Forwarded_For="unknown, 192.0.2.1") == "200 shop"

        assert "64 denied networks" in control.cli("site list").stdout
        assert {entry["name"]: entry.get("deny") for entry in control.json("site list")} == {SHOP: DENY, f"www.{SHOP}": DENY, BLOG: None}
        (control.dir / "export.yaml").write_text(control.cli("site export").stdout)
        assert control.json("site apply", control.dir / "export.yaml")["unchanged"] == 2
        assert '"deny"' in json.dumps(json.loads(control.cli("site schema").stdout))

        refused = try_apply(control, site(SHOP, "shop", deny=DENY, allow=["private"]))
        assert refused.returncode == 2 and "requires `allow: any`" in refused.stderr, refused
        apply(control, site(SHOP, "shop", deny=DENY, login={"service": "absent", "path": "/check"}), options=["--force"])
        assert [proxy.get(SHOP, source=source) for source in (DENIED, "127.0.0.1")] == ["403", "502"], "the denylist precedes the login"
        apply(control, site(SHOP, "shop", deny=DENY, login="none"), options=["--force"])
        apply(control, site(SHOP, "shop"))
        assert proxy.get(SHOP, source=DENIED) == "200 shop"


@pytest.mark.full
@pytest.mark.plain_nginx  # nginx loads the module of the previous release
def test_the_previous_release_neither_exports_nor_serves_a_site_with_a_new_key():
    with contextlib.ExitStack() as stack:
        control, proxy = start_sites(stack)
        control.program = previous_release.build() / "bin/hivemind"
        refused = control.cli("site export")
        assert refused.returncode == 1 and not refused.stdout and "has the key `deny`" in refused.stderr, refused

        until("nginx has saved the table", lambda: all(text in (proxy.dir / "state/table").read_bytes()
                                                       for text in (b"key=deny", BLOG.encode())))
        proxy.stop()
        control.kill()
        proxy.values["module"] = previous_release.build() / "nginx/ngx_hivemind.so"
        proxy.start()
        assert [proxy.get(SHOP), proxy.get(BLOG)] == ["403", "200 shop"]


@pytest.mark.full
def test_a_new_key_is_refused_until_the_upgrade_is_final():
    def assert_refused(reason):
        refused = try_apply(control, site(SHOP, "shop", deny=[DENIED]))
        assert refused.returncode == 1 and f"the key `deny` of {SHOP} requires release 3.0" in refused.stderr, refused
        assert reason in refused.stderr, refused

    def restart(node):
        node.stop()
        node.program = HIVEMIND
        until(f"{node.name} is healthy", node.start().is_healthy)

    with contextlib.ExitStack() as stack:
        control = start_control_node(stack, previous_release.build() / "bin/hivemind")
        host = control.cluster.add("h1", free_ports(1)[0], "host", f"join: ['127.0.0.1:{control.port}']\n").start()
        until("the host is ready", host.is_healthy)
        assert control.cli("upgrade hold").returncode == 0
        control.program = HIVEMIND  # only the commands
        apply(control, site(BLOG, "blog", timeout="5s"))
        assert [entry["timeout"] for entry in control.json("site list")] == ["5s"]
        assert_refused("a control node runs an older release")

        restart(control)
        assert_refused("h1 runs an older release")
        restart(host)
        until("only the hold remains", lambda: "older" not in try_apply(control, site(SHOP, "shop", deny=[DENIED])).stderr)
        assert_refused("hivemind upgrade finalize")
        assert control.cli("upgrade finalize", "--yes").returncode == 0
        apply(control, site(SHOP, "shop", deny=[DENIED]))
        restart(control)
        assert until("the journal is replayed", lambda: control.json("site list"))[1]["deny"] == [DENIED]
