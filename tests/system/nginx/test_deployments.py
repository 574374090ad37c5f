"""Traffic splits, previews, hashing, backups and routes that remove their prefix, with two nginx instances."""

import collections
import contextlib
import os
import re
import shlex
import signal
import socket
import threading
from pathlib import Path

import pytest

import dnsquery
from cluster import DEADLINE_S, free_ports, hivemind, until
from nginx import process_stat
from paths import ROOT
from site_cluster import Application, Sites, start_application
from site_file import force, route, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

SHOP = "shop.corp.internal"
MANUAL = (ROOT / "docs/how-to/canary-and-blue-green.md").read_text()
TOKENS = {"w" * 20: "write web", "o" * 20: "write other", "a" * 20: "announce"}
WEB_TOKEN, OTHER_TOKEN, ANNOUNCE_TOKEN = TOKENS
STREAM = """stream {{
    upstream tcp {{ hivemind service=web; }}
    upstream tcp_tagged {{ hivemind service=web tag=v2 hash=$remote_addr; }}
    server {{ listen 127.0.0.1:{}; proxy_pass tcp; }}
    server {{ listen 127.0.0.1:{}; proxy_pass tcp_tagged; }}
}}"""
HASHED = """upstream hashed { hivemind service=web hash=$arg_key wait=10s tag=$arg_tag; }
proxy_cache_path /etc/nginx/cache keys_zone=pages:1m;
server {
    listen 80;
    server_name hashed.example;
    location / { proxy_pass http://hashed; }
    location /cached { proxy_cache pages; proxy_cache_key $uri; proxy_cache_valid 1h; proxy_pass http://hashed; }
}"""


class PrefixApplication(Application):
    """Appends the headers X-Forwarded-Prefix to the URI in its response."""

    def do_GET(self):
        self.path += " " + ",".join(self.headers.get_all("X-Forwarded-Prefix", []))
        super().do_GET()


class Deployment(Sites):
    """Adds upstreams to nginx. Each host has the versions v1 and v2."""

    def __enter__(self):
        super().__enter__()
        port, self.dns = free_ports(2)
        self.dns_server = self.cluster.add("d1", port, "dns", f"join: ['127.0.0.1:{self.control.port}']\n"
                                           f"dns: {{listen: ['127.0.0.1:{self.dns}'], zones: [{{name: corp.internal}}]}}\n").start()
        self.ports = [{version: start_application(f"{version}-{i}") for version in ("v1", "v2")} for i in range(2)]
        self.streams = [free_ports(2) for _ in self.proxies]
        preview = re.search(r"```nginx\n(.*?)```", MANUAL, re.S)[1].replace("10.0.0.0/8", "127.0.0.2/32")
        for proxy, ports in zip(self.proxies, self.streams):
            servers = (preview + HASHED).replace("listen 80;", f"listen 127.0.0.1:{proxy.values['http']};")
            proxy.reload_with({"conf.d/web.conf": servers, "stream.conf": STREAM.format(*ports)})
        until("the DNS server is ready", self.dns_server.is_healthy)
        return self

    def run(self, line):
        """Runs a command of the manual where the manual says, and returns its output."""
        words = shlex.split(line)[1:]
        for node, ports in [(self.control, {})] if words[0] == "split" else zip(self.hosts, self.ports):
            done = node.cli(*({"8081": str(ports.get("v1")), "8082": str(ports.get("v2"))}.get(word, word) for word in words))
            assert done.returncode == 0, done
        return done.stdout

    def ask_stream(self, port, source="127.0.0.1"):
        with socket.create_connection(("127.0.0.1", port), DEADLINE_S, (source, 0)) as connection:
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return connection.makefile().read().split()[-2]

    def count_versions(self, count):
        """Sends `count` requests to each nginx in `http`, and as many in `stream`."""
        versions = collections.Counter()
        for proxy, (port, _) in zip(self.proxies, self.streams):
            versions.update(proxy.get(SHOP)[4:6] for _ in range(count))
            versions.update(self.ask_stream(port)[:2] for _ in range(count))
        return versions

    @contextlib.contextmanager
    def load(self):
        """Sends requests to both nginx instances meanwhile, none of which may fail."""
        statuses, done = collections.Counter(), threading.Event()

        def send_requests():
            while not done.wait(0.002):
                statuses.update(proxy.get(SHOP)[:3] for proxy in self.proxies)

        thread = threading.Thread(target=send_requests)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        assert list(statuses) == ["200"], statuses


def follow_manual(sites):
    commands = re.findall(r"^ +(?:\$ )?(hivemind .*)", MANUAL, re.M)
    versions_after = [{"v1"}, {"v1"}, {"v1", "v2"}, {"v1"}, {"v2"}, {"v2"}, {"v2"}]
    assert len(commands) == 1 + len(versions_after), commands
    sites.run(commands[0])
    sites.expect("200", SHOP, "/apache")
    with sites.load():
        for command, expected in zip(commands[1:], versions_after):
            output = sites.run(command)
            versions = sites.count_versions(5 if len(expected) == 1 else 75)
            assert set(versions) == expected, (command, versions)
            if len(expected) == 2:
                assert 8 <= versions["v2"] <= 60, versions
                assert all(line in MANUAL for line in output.splitlines()), output
    sites.run(commands[0])


def check_refusals(sites):
    sites.run("hivemind split web v1=100")
    for node, words, message in (
            (sites.control, "web v1=90 v2=20", "add up to 110"),
            (sites.control, "web v1=50 v1=50", "listed twice"),
            (sites.control, "web v1=99.5 v2=0.5", "whole number"),
            (sites.control, "web v1=100 --clear", "--clear"),
            (sites.control, "web v1=90 v3=10", "no healthy instance of web has that tag"),
            (sites.control, "wbe v1=100", "no host announces it"),
            (sites.hosts[0], "web v2=100", "role control: run it on c1"),
            (sites.dns_server, "web --clear", "role control: run it on c1")):
        done = node.cli("split", *words.split())
        assert done.returncode != 0 and message in done.stderr, done
    assert sites.hosts[0].json("split") == [{"service": "web", "shares": {"v1": 100}, "unavailable": [],
                                             "excludes_all": False, "excluded_vhosts": []}]
    reasons = {(one["tags"][-1], one["reason"]) for one in sites.hosts[0].json("services", "web")}
    assert reasons == {("v1", "split: v1 gets 100%"), ("v2", "split: not listed, so nginx sends no requests")}


def check_api(sites):
    change = {"shares": {"v1": 0, "v2": 100}}
    for token, body, status in ((OTHER_TOKEN, change, 403), (ANNOUNCE_TOKEN, change, 403), (WEB_TOKEN, {"shares": {}}, 400),
                                (WEB_TOKEN, {"shares": {"v1": 5}}, 400), (WEB_TOKEN, {"shares": {"v3": 100}}, 409)):
        assert sites.request_api("PUT", "/splits/web", token, body)[0] == status, (token, body)
    assert sites.request_api("DELETE", "/splits/web", OTHER_TOKEN)[0] == 403
    version = sites.request_api("GET", "/ui/services", WEB_TOKEN)[1]["version"]
    status, report = sites.request_api("PUT", "/splits/web", WEB_TOKEN, change)
    assert sites.request_api("GET", f"/ui/services?since={version}", WEB_TOKEN)[1]["changed"] == ["web"]
    assert (status, report["previous"], report["total"], report["missing"]) == (200, {"v1": 100}, 2, []), report
    assert set(sites.count_versions(3)) == {"v2"}
    assert sites.request_api("GET", "/splits", OTHER_TOKEN)[1][0]["shares"] == change["shares"]
    assert sites.request_api("DELETE", "/splits/web", WEB_TOKEN)[1]["previous"] == change["shares"]
    assert sites.request_api("DELETE", "/splits/web", WEB_TOKEN)[0] == 200
    assert sites.run("hivemind split web") == "service web has no split\n"


def check_previews_and_hashing(sites):
    first, second = sites.proxies
    sites.run("hivemind split web v1=100")
    for source, wanted, version in ("127.0.0.2", "v2", "200 v2"), ("127.0.0.1", "v2", "200 v1"), ("127.0.0.2", "v3", "502"):
        assert first.get("preview.shop.corp.internal", source=source, X_Preview=wanted).startswith(version)
    waits = first.count_waits()
    assert first.get("hashed.example", "/?tag=v3") == "502" and first.count_waits() == waits
    assert first.get("hashed.example", "/cached?tag=v2").startswith("200 v2")
    assert first.get("hashed.example", "/cached").startswith("200 v1"), "a preview must not be cached"

    owners = [[proxy.get("hashed.example", f"/?key={key}").split()[1] for key in range(30)] for proxy in (first, second)]
    assert owners[0] == owners[1] and set(owners[0]) == {"v1-0", "v1-1"}, owners
    owners = [[sites.ask_stream(port, f"127.0.0.{last}") for last in range(1, 31)] for _, port in sites.streams]
    assert owners[0] == owners[1] and set(owners[0]) == {"v2-0", "v2-1"}, owners


def check_lost_share(sites):
    sites.run("hivemind split web v1=0 v2=100")
    sites.run("hivemind drain web 8082")
    assert set(sites.count_versions(3)) == {"v1"}
    assert sites.control.json("split", "web")[0]["unavailable"] == ["v2"]
    problems = sites.request_api("GET", "/problems", WEB_TOKEN)[1]
    assert [one["subject"] for one in problems if one["kind"] == "split_degraded"] == ["web"], problems
    assert "the tag v2 has a share of service web, but no healthy" in hivemind("doctor", "-c", sites.hosts[0].file).stdout
    sites.run("hivemind undrain web 8082")


def check_dns_ignores_split(sites):
    sites.run("hivemind split web v1=100")
    reply = dnsquery.send(("127.0.0.1", sites.dns), dnsquery.query("_web._tcp.corp.internal", dnsquery.SRV))
    assert all(port.to_bytes(2, "big") in reply[12:] for ports in sites.ports for port in ports.values())


def check_preview_obeys_allowlist(sites):
    for allow, status in (["127.0.0.3"], "502"), ("any", "200"):
        force(sites.control, site(SHOP, "web", allow=allow))
        until(f"a preview gets status {status}", lambda: sites.proxies[0].get("hashed.example", "/?tag=v2").startswith(status))
    assert sites.control.cli("site delete", SHOP, "--force").returncode == 0


def run_doctor(sites):
    return hivemind("doctor", "-c", sites.hosts[0].file).stdout


def check_repeated_split(sites):
    assert "to undo" in sites.run("hivemind split web v1=60 v2=40")
    assert "to undo" not in sites.run("hivemind split web v2=40 v1=60")


def check_excluded_vhost(sites):
    sites.run("hivemind split web v1=100")
    sites.run("hivemind announce web 8082 --vhost staging.corp.internal --check /health --tag v2 --wait-healthy")
    assert sites.request_api("PUT", "/splits/web", WEB_TOKEN, {"shares": {"v2": 100}})[0] == 409
    assert f"no healthy instance with a listed tag serves {SHOP}," in sites.run("hivemind split web v2=100 --force")
    assert f"a split excludes all healthy instances of {SHOP}" in run_doctor(sites)
    assert "warning" not in sites.run("hivemind split web v1=0 v2=100")
    assert sites.proxies[0].get(SHOP).startswith("200 v1")


def check_unlisted_announcement(sites):
    command = f"hivemind announce web 8082 --vhost {SHOP} --check /health --tag v2 --wait-healthy"
    for shares, is_unlisted in ("v1=100 v2=0", False), ("v1=100", True):
        sites.run(f"hivemind split web {shares}")
        assert ("nginx sends no requests" in sites.run(command)) == is_unlisted


def check_excluded_service(sites):
    sites.run("hivemind split web v1=100")
    sites.run("hivemind drain web 8081 --force")
    problems, findings = sites.request_api("GET", "/problems", WEB_TOKEN)[1], run_doctor(sites)
    sites.run("hivemind undrain web 8081")
    assert [one["kind"] for one in problems if one["subject"] == "web"] == ["service_down"], problems
    assert re.search("service web is drained at .*; no other instance receives", findings), findings


def check_unchecked_backup(sites):
    announce(sites.hosts[0], "unchecked", sites.ports[0]["v1"], "--check", "none", "--backup")
    assert "service unchecked" not in run_doctor(sites)


def find_nginx_node(proxy):
    master = proxy.process.pid
    children = Path(f"/proc/{master}/task/{master}/children").read_text().split()
    node, = (int(pid) for pid in children if "hivemind node" in Path(f"/proc/{pid}/cmdline").read_text())
    return node


def check_failed_nginx(sites):
    node = find_nginx_node(sites.proxies[1])
    os.kill(node, signal.SIGSTOP)
    try:
        until("the node is removed", lambda: "h1-nginx" not in sites.control.cli("members", "--all").stdout)
        assert "failed nginx nodes are not counted: h1-nginx." in sites.run("hivemind split web v2=100")
    finally:
        os.kill(node, signal.SIGCONT)
    until("both nginx instances apply the split", lambda: set(sites.count_versions(5)) == {"v2"})


def check_late_nginx(sites):
    node = find_nginx_node(sites.proxies[1])
    os.kill(node, signal.SIGSTOP)
    try:
        until("the node has stopped", lambda: process_stat(node)[0] == "T")
        done = sites.control.cli("split", "web", "v1=100", "--timeout", "700ms")
    finally:
        os.kill(node, signal.SIGCONT)
    assert done.returncode != 0 and re.search(r"have not applied it: (h0-nginx, )?h1-nginx\.", done.stderr), done
    assert "to undo: hivemind split web v1=0 v2=100\n" in done.stdout, done
    until("both nginx instances apply the split", lambda: set(sites.count_versions(5)) == {"v1"})


def check_backups(sites):
    def resolve():
        reply = dnsquery.send(("127.0.0.1", sites.dns), dnsquery.query("_db._tcp.corp.internal", dnsquery.SRV))
        return {port for port in (primary, standby) if port.to_bytes(2, "big") in reply[12:]}

    primary, standby = start_application("primary"), start_application("standby")
    announce(sites.hosts[0], "db", primary, "--vhost", "db.corp.internal", "--tag", "backup")  # a bare tag has no meaning
    announce(sites.hosts[1], "db", standby, "--vhost", "db.corp.internal", "--backup")
    for action, name, port in ("undrain", "primary", primary), ("drain", "standby", standby), ("undrain", "primary", primary):
        assert sites.hosts[0].cli(action, "db").returncode == 0
        assert {proxy.get("db.corp.internal") for proxy in sites.proxies * 5} == {f"200 {name} /"}
        assert resolve() == {port}
    assert "add: --backup" in announce(sites.hosts[1], "db", standby, "--vhost", "db.corp.internal")

    body = {"name": "spare", "port": 1, "backup": True}
    assert sites.request_api("POST", "/services", ANNOUNCE_TOKEN, body)[0] == 200
    assert [one["tags"] for one in sites.control.json("services", "spare")] == [["hivemind.backup"]] * 2


def check_prefix_removal(sites):
    host, proxy = sites.hosts[0], sites.proxies[0]
    announce(sites.hosts[1], "api", start_application("api", handler=PrefixApplication))
    port = start_application("site", handler=PrefixApplication)
    announce(host, "site", port)
    routes = route("/api/raw", "api"), route("/old", "site", strip=True)
    force(sites.control, site("site.corp.internal", "site", *routes, route("/api", "api", strip=True)))
    for path, expected in (("/api/a%2Fb?q=/api", "api /a%2Fb?q=/api /api"), ("/api?q", "api /?q /api"), ("//%61pi//x", "api /x /api"),
                           ("/api/raw/x", "api /api/raw/x forged"), ("/apiary", "site /apiary forged"), ("/old/x", "site /x /old")):
        assert proxy.get("site.corp.internal", path, X_Forwarded_Prefix="forged") == f"200 {expected}"
    for path in "/api/\\host/raw", "/api//%5Chost/raw", "/api/%09/host/raw":
        assert proxy.get("site.corp.internal", path) == "400", path
    listed = next(one for one in sites.request_api("GET", "/nginx/sites", WEB_TOKEN)[1]["sites"] if one["site"] == "site.corp.internal")
    assert {"prefix": "/api", "service": "api", "strip": True} in listed["routes"]
    force(sites.control, site("site.corp.internal", "site", *routes, route("/api", "api")))
    assert proxy.get("site.corp.internal", "/api/x") == "200 api /api/x"


def test_traffic_splits_work_as_documented():
    services = "services: [{name: spare, port: 1, backup: true}]"
    with Deployment(services, TOKENS, grace="0s") as sites:
        follow_manual(sites)
        check_refusals(sites)
        check_api(sites)
        check_previews_and_hashing(sites)
        check_dns_ignores_split(sites)
        check_preview_obeys_allowlist(sites)
        check_repeated_split(sites)
        check_excluded_vhost(sites)
        check_unlisted_announcement(sites)
        check_excluded_service(sites)
        check_unchecked_backup(sites)
        check_lost_share(sites)
        check_backups(sites)
        check_prefix_removal(sites)
        check_late_nginx(sites)
        check_failed_nginx(sites)


def test_a_tag_is_not_mistaken_for_the_state_of_a_split():
    tag = "split: not listed, so nginx sends no requests"
    with Sites() as sites:
        options = "Web", str(start_application("v1")), "--vhost", SHOP, "--tag"
        announce(sites.hosts[0], *options, tag)
        assert sites.control.cli("split", "web", f"{tag}=100").returncode == 0
        for announced, is_unlisted in (tag, False), ("v2", True):
            done = sites.hosts[0].cli("announce", *options, announced, "--force")
            assert (done.returncode, "no requests to this instance" in done.stdout) == (0, is_unlisted), done


def test_an_unlisted_instance_does_not_change_the_site_settings():
    with Deployment() as sites:
        host, proxy = sites.hosts[0], sites.proxies[0]
        announce(host, "web", sites.ports[0]["v1"], "--vhost", SHOP, "--tag", "v1")
        sites.run("hivemind split web v1=100")
        options = ("web", start_application("v2", proxy.dir / "tls.pem"), "--vhost", SHOP, "--tag", "v2",
                   "--backend-https", "--sticky")
        announce(host, *options)
        for live in "v1", "v2", "v1":
            sites.run(f"hivemind split web {live}=100")
            assert proxy.get(SHOP).startswith(f"200 {live}")
            with proxy.send(f"GET / HTTP/1.0\r\nHost: {SHOP}\r\n\r\n", source="127.0.0.1") as connection:
                assert ("hivemind_web=" in connection.makefile().read()) == (live == "v2")
            assert proxy.get("hashed.example", "/?tag=v2").startswith("200 v2"), "a preview must use TLS"
        until("no conflict is reported", lambda: "conflicting" not in sites.control.cli("services", "web").stdout)

        # A preview of v1 fails in the TLS handshake, although v1 accepts connections.
        announce(host, "web", start_application("v0"), "--vhost", SHOP, "--tag", "v0")
        sites.run("hivemind split web v1=100 v0=0")
        for _ in range(4):
            assert proxy.get("preview.shop.corp.internal", source="127.0.0.2", X_Preview="v1") == "502"
        assert proxy.get(SHOP).startswith("200 v1")
