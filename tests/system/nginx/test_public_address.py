"""Which virtual hosts resolve to the `public_address` of an nginx node."""

import signal
import socket

import pytest

from cluster import until
from dnsquery import A, lookup
from site_cluster import Sites, start_application
from site_file import site, try_apply

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

PUBLIC, OWN = "203.0.113.1", "127.0.0.1"
PHOTOS, PREVIEW, PREVIEWS, SHOP = "photos.corp.internal", "one.pr.corp.internal", "*.pr.corp.internal", "shop.example.org"


def test_a_private_name_resolves_to_the_public_address_only_if_it_is_declared():
    with Sites() as sites:
        control, proxy = sites.control, sites.proxies[0]
        control.file.write_text(control.text.replace("zones: [", f"vhosts_allow: [corp.internal, example.org, '{PREVIEWS}'], zones: [{{name: example.org}}, "))
        control.signal(signal.SIGHUP)
        proxy.reload_with({"conf": (proxy.dir / "conf").read_text().replace("hivemind { ", f"hivemind {{ public_address {PUBLIC}; ")})
        options = "app", start_application("app"), "--vhost", PHOTOS, "--vhost", PREVIEW, "--vhost", SHOP
        until("the names are allowed", lambda: sites.hosts[0].cli("announce", *options).returncode == 0)

        def resolve(name):
            _, records = lookup(("127.0.0.1", sites.dns), name, A) or (None, [])
            return {socket.inet_ntoa(data) for _, _, data in records}

        until("the public name has the public address", lambda: resolve(SHOP) == {PUBLIC})
        for name, declared in (PHOTOS, PHOTOS), (PREVIEW, PREVIEWS):
            until(f"{name} has the node's address", lambda name=name: resolve(name) == {OWN})
            until(f"{declared} is declared", lambda declared=declared: try_apply(control, site(declared, "app", allow="any")).returncode == 0)
            until(f"{name} has the public address", lambda name=name: resolve(name) == {PUBLIC})
