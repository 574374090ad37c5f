"""The key `deny` of the site file, also beside the previous release."""

import contextlib
import json

import pytest

import namespaces
import previous_release
from cluster import Cluster, free_ports, until
from site_file import apply, site, try_apply
from site_proxy import Proxy, announce, start_application

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

SHOP, BLOG, DENIED = "shop.example", "blog.example", "127.0.0.2"
DENY = [DENIED, "198.51.100.0/24", *(f"2001:db8:{number}::/48" for number in range(1, 63))]


def start_sites(stack):
    namespaces.enter()
    cluster = stack.enter_context(Cluster())
    control = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n").start()
    until("the control node is ready", control.is_healthy)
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
def test_the_previous_release_exports_a_denylist_and_enforces_the_saved_list():
    with contextlib.ExitStack() as stack:
        control, proxy = start_sites(stack)
        control.program = previous_release.build() / "bin/hivemind"
        assert DENY[-1] in control.cli("site export").stdout

        until("nginx has saved the table", lambda: all(text in (proxy.dir / "state/table").read_bytes()
                                                       for text in (b"key=deny", BLOG.encode())))
        proxy.stop()
        control.kill()
        proxy.values["module"] = previous_release.build() / "nginx/ngx_hivemind.so"
        proxy.start()
        assert [proxy.get(SHOP, source=source) for source in (DENIED, "127.0.0.1")] == ["403", "200 shop"]
