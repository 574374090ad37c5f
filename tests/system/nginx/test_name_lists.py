"""Follows docs/security/name-lists.md with real nodes, and attacks the site of another host (guarantee G8)."""

import re
import shlex
import subprocess

import pytest

from cluster import BUILD, hivemind, until, write_token
from paths import ROOT
from secure import Secure, is_served, run_ok, run_refused
from site_file import force, site
from site_proxy import Proxy, start_application

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

WIKI, SHOP = "wiki.example", "www.shop.example"
PAGE = (ROOT / "docs/security/name-lists.md").read_text()


def documented(start):
    """Returns the arguments of the page's command that begins with these words."""
    return shlex.split(re.search(rf"^ *hivemind ({start}.*)$", PAGE, re.M)[1])


def run_documented(node, start):
    return run_ok(node, " ".join(documented(start)))


def add_host(cluster, name, token, text=""):
    return cluster.node(name, "host", f"token_file: {token}\n{text}").start()


def start_cluster(cluster):
    c1 = cluster.node("c1", "control", join=None)
    c1.text += "control: {bootstrap: true}\n"
    c1.file.write_text(c1.text)
    until("the cluster is bootstrapped", c1.start().is_healthy)
    return c1


def test_a_host_cannot_reconfigure_a_site_outside_its_list():
    with Secure() as cluster:
        c1 = start_cluster(cluster)
        wiki = cluster.admit("wiki-1", "host")
        token = cluster.dir / "shop.token"
        token.touch(mode=0o600)
        token.write_text(run_documented(c1, "token create").split("@")[0])
        assert [(row["roles"], row["names"]) for row in wiki.json("token list") if not row["offline"]] == [
            (["host"], ["shop", "shop-*", "shop.example", "*.shop.example"])]
        misnamed = add_host(cluster, "wiki", token)
        until("a name outside the list is refused", lambda: misnamed.logged("name wiki is not in the name list of token"))
        misnamed.kill()

        with Proxy(cluster, "w1", c1.port) as proxy:
            wiki_port, shop_port = start_application("wiki"), start_application("shop")
            force(c1, site(WIKI, "wiki", allow=["127.0.0.2"]))
            run_ok(wiki, "announce wiki", wiki_port)

            # The host publishes its configuration before it learns its list, so the cluster must reject the attack.
            shop = add_host(cluster, "shop-1", token, f"""services:
  - {{name: wiki, port: 9, vhosts: [{WIKI}], backend_https: true}}
  - {{name: shop-api, port: {shop_port}}}
""")
            until("the host reports the omission", lambda: "failing announcement of wiki:9" in shop.facts())
            run_ok(shop, "announce shop", shop_port, "--vhost", SHOP)
            assert proxy.get(SHOP) == "200 shop"
            run_ok(shop, "drain")
            for attack in (["wiki", 10, "--vhost", WIKI], ["wiki", 10, "--backend-https"],
                           ["shop", shop_port, "--vhost", WIKI]):
                assert "is not in the name list of shop-1" in run_refused(shop, "announce", *attack)
            run_ok(shop, "undrain")
            assert "requires a node with role control" in run_refused(shop, "split wiki", "blue=100")
            assert (proxy.get(WIKI), proxy.get(WIKI, source="127.0.0.2"), proxy.get(SHOP)) == ("403", "200 wiki", "200 shop")

            output = run_documented(c1, "allow shop-1")
            assert "Withdrew 1 service instance " in output and "token revoke" not in output, output
            assert proxy.get(SHOP) == "200 shop"
            assert run_documented(shop, "allow --list").split()[3:] == ["shop-1", "shop,*.shop.example"]
            until("the host has the new list", lambda: shop.facts()["allowed names"] == "shop,*.shop.example")
            copy = c1.json("token create", "--like", "shop-1", "--name", "shop-2")["id"]
            assert [row["names"] for row in c1.json("token list") if row["id"] == copy] == [["shop", "*.shop.example"]]

            # Without a list, the same configuration breaks the site's backend connections.
            run_ok(c1, "allow shop-1 --names *")
            until("the attack succeeds", lambda: proxy.get(WIKI, source="127.0.0.2") == "502")
            assert c1.json("allow --list") == []


def test_offline_tokens_and_lite_clients_have_lists():
    with Secure() as cluster:
        c1 = cluster.found("control, dns")
        for names, error in ("", "is empty"), ("shop.*", "invalid pattern"), ("none", "--name"):
            result = hivemind("token", "create", "--root", cluster.root, "--roles", "host", "--names", names)
            assert result.returncode == 2 and error in result.stderr, result
        token = write_token(cluster.dir / "shop.token", cluster.root, "--roles", "host", "--names", "SHOP*")
        shop = add_host(cluster, "shop-1", token, "services: [{name: shop, port: 8080}]\n")
        until("the service is served", lambda: is_served(c1, "shop"))
        output = run_ok(c1, "allow shop-1 --names none")
        run_ok(c1, re.search(r"`hivemind (token revoke \w+)`", output)[1])
        until("the service is withdrawn", lambda: not is_served(c1, "shop"))
        assert "not a control node" in run_refused(shop, "allow shop-1 --names *")

        run_documented(c1, "allow --all lite")
        log = cluster.dir / "lite.log"
        with log.open("w") as errors:
            lite = subprocess.Popen([BUILD / "bin" / "hivemind-lite", "--name", "cam-1", "--service", "bell:80", "--interval", "1",
                                     "--key", cluster.key, "--private-key", cluster.dir / "lite.key", "--join", f"127.0.0.1:{c1.port}"],
                                    stdout=errors, stderr=errors)
        try:
            until("the lite client prints the reason", lambda: "service bell is not in the name list of all lite clients" in log.read_text())
            run_ok(c1, "allow --all lite --names bell,cam-*")
            until("the lite client is served", lambda: is_served(c1, "bell"))
        finally:
            lite.kill()
            lite.wait()
        assert c1.json("allow --list") == [{"name": "*", "names": ["bell", "cam-*"]}, {"name": "shop-1", "names": []}]
        events = run_ok(c1, "events")
        assert "shop-1 allows no name" in events and " allows bell,cam-*" in events, events


def test_the_replacement_of_a_revoked_machine_does_not_lose_its_list_silently():
    with Secure() as cluster:
        c1 = start_cluster(cluster)
        for name in "shop-1", "wiki-1":
            cluster.admit(name, "host")
            run_ok(c1, "allow", name, "--names", "shop")
        run_ok(c1, "allow wiki-1 --names *")
        for name in "shop-1", "wiki-1":
            run_ok(c1, "revoke", name)
        assert "--names" in run_refused(c1, "token create --like Shop-1")
        run_ok(c1, "token create --like shop-1 --names shop-*")
        run_ok(c1, "token create --like wiki-1")


def test_name_lists_and_unrestricted_lite_clients_exclude_each_other():
    with Secure() as cluster:
        c1 = start_cluster(cluster)
        cluster.admit("shop-1", "host")
        advice = "`hivemind allow --all lite --names LIST`"
        run_ok(c1, "allow --all lite")
        for command in "allow shop-1 --names shop", "token create --names shop-*":
            assert advice in run_refused(c1, command)
        run_ok(c1, "allow --all --undo lite")
        run_ok(c1, "allow shop-1 --names shop")
        for command in "allow --all lite", "allow --all lite --names *":
            error = run_refused(c1, command)
            assert advice in error and "shop-1" in error, error
