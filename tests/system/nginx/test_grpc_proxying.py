"""Follows docs/how-to/grpc.md, with the nginx configuration that `hivemind init` generates."""

import re
import subprocess
import textwrap

import pytest

import grpc_peers
from cluster import free_ports, until
from generated_config import SITES
from paths import ROOT
from site_cluster import Sites
from site_file import apply, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

SITE = "orders.corp.internal"
SNIPPET = "snippets/hivemind-site.conf"


def create_certificate(path):
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj",
                    f"/CN={SITE}", "-addext", f"subjectAltName=DNS:{SITE}", "-keyout", path, "-out", path], check=True, capture_output=True)
    return path


@pytest.mark.namespaces("net")
def test_nginx_proxies_grpc_as_documented():
    manual = (ROOT / "docs/how-to/grpc.md").read_text()
    tls_server, cleartext_server = map(textwrap.dedent, re.findall(r"```nginx\n(.*?) *```", manual, re.S))
    assert re.findall(r"\w+_timeout \w+", cleartext_server) == re.findall(r"\w+_timeout \w+", tls_server)
    options = re.search(r"hivemind announce orders 50051 (.*)", manual)[1].split()
    with Sites() as sites, grpc_peers.Server("a") as first, grpc_peers.Server("b") as second:
        proxy, (cleartext_port,) = sites.proxies[0], free_ports(1)
        certificate = create_certificate(proxy.dir / "orders.pem")
        files = {path: re.sub(r"\$hivemind_certificate\w*", str(certificate), (proxy.dir / path).read_text()) for path in (SITES, SNIPPET)}
        files["conf.d/orders.conf"] = tls_server + cleartext_server.replace("listen 9090", f"listen 127.0.0.1:{cleartext_port}")
        proxy.reload_with(files)
        for host, server in zip(sites.hosts, (first, second)):
            announce(host, "orders", server.port, *options, "--wait-healthy")

        def call(method, count=1):
            return grpc_peers.call(f"127.0.0.1:{proxy.values['tls']}", SITE, f"/shop.Orders/{method}", count, certificate)

        def call_cleartext(count):
            return grpc_peers.call(f"127.0.0.1:{cleartext_port}", SITE, "/shop.Orders/Get", count)

        assert set(call("Get", 100)) == set(call_cleartext(100)) == {"a 127.0.0.1", "b 127.0.0.1"}
        assert grpc_peers.call(f"127.0.0.1:{cleartext_port}", "other.corp.internal", "/shop.Orders/Get") == ["UNKNOWN"]
        assert call("Watch") == ["first", "second"]
        assert call("Missing") == ["UNIMPLEMENTED"]
        first.set_health(grpc_peers.NOT_SERVING)
        until("only the healthy instance receives calls", lambda: set(call("Get", 50)) == {"b 127.0.0.1"})

        apply(sites.control, site(SITE, "orders", allow=["192.0.2.0/24"]))
        assert call("Get") == call_cleartext(1) == ["PERMISSION_DENIED"]
