"""An undeclared name in a private domain admits only trusted peers and the cluster's machines ("Private names" in sites.md)."""

import contextlib
import http.client
import http.server
import os
import pathlib
import re
import signal
import socket
import subprocess
import threading

import pytest

import namespaces
from cluster import DEADLINE_S, Cluster, free_ports, hivemind, until
from site_cluster import CONFIG, Application, GeneratedProxy, Sites, start_application
from site_file import apply, site, try_apply
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

PHOTOS, FILMS, BLOG, APPS = "photos.home.arpa", "films.corp.internal", "blog.example.com", "*.apps.home.arpa"
STRANGER, CDN, OFFICE, OWN = "203.0.113.9", "198.51.100.9", "10.9.0.99", "203.0.113.1"
SERVER_6, NEIGHBOR_6, STRANGER_6 = "2001:db8:1::1", "2001:db8:1::7", "2001:db8:1:1::7"
REFUSED = "403 private_name"


@pytest.fixture(name="sites")
def start_sites():
    namespaces.enter()
    if not os.path.exists("/proc/self/net/dev_snmp6/lan"):
        # nginx admits the addresses of its own interfaces, so the clients get only routes.
        lines = ["link add lan type veth peer name router", f"addr add {SERVER_6} dev lo nodad", f"addr add {OWN} dev lo",
                 *(f"route add local {address} dev lo" for address in (STRANGER, CDN, OFFICE, NEIGHBOR_6, STRANGER_6))]
        subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)
        pathlib.Path("/proc/sys/net/ipv6/ip_nonlocal_bind").write_text("1")
    with Sites() as sites:
        allowed = f"corp.internal, home.arpa, example.com, '{APPS}'"
        sites.control.file.write_text(sites.control.text.replace("dns: {", f"dns: {{vhosts_allow: [{allowed}], "))
        sites.control.signal(signal.SIGHUP)
        until("the domains are allowed", lambda: try_apply(sites.control, site(APPS, "photos"), options=["--dry-run"]).returncode == 0)
        announce(sites.hosts[0], "photos", start_application("photos"), *(f"--vhost={name}" for name in (PHOTOS, FILMS, BLOG, APPS)))
        sites.expect("200 photos /", PHOTOS)
        sites.proxies[0].reload_with({"hivemind.d/reason.conf": "add_header X-Reason $hivemind_reason always;"})
        until("the reloaded node takes notices", lambda: hivemind("status", "--socket", sites.proxies[0].dir / "socket").returncode == 0)
        yield sites


def visit(port, name, source, target="/", headers="", preface=""):
    """Returns the status, followed by the reason if there is one."""
    with socket.create_connection((SERVER_6 if ":" in source else "127.0.0.1", port), DEADLINE_S, (source, 0)) as connection:
        connection.sendall(f"{preface}GET {target} HTTP/1.1\r\nHost: {name}\r\n{headers}\r\n".encode())
        with http.client.HTTPResponse(connection) as response:
            response.begin()
            return f"{response.status} {response.getheader('X-Reason', '')}".strip()


@pytest.mark.parametrize("has_rules", [False, True])
def test_only_a_trusted_peer_opens_an_undeclared_private_name(sites, has_rules):
    proxy, (own, balanced) = sites.proxies[0], free_ports(2)
    port = proxy.values["http"]
    if has_rules:
        apply(sites.control, site("wiki.example.com", "wiki", allow=["private"]))
    for name in PHOTOS, FILMS, "Photos.Home.Arpa.:80", "any.apps.home.arpa":
        assert [visit(port, name, source) for source in (OFFICE, OWN, STRANGER)] == ["200", "200", REFUSED], name
    assert visit(port, BLOG, STRANGER) == "200"
    assert visit(port, BLOG, STRANGER, f"http://{PHOTOS}/") == REFUSED
    assert visit(port, PHOTOS, STRANGER, headers=f"X-Forwarded-For: {OFFICE}\r\n") == REFUSED
    assert visit(port, PHOTOS, OFFICE, headers=f"X-Forwarded-For: {STRANGER}\r\n") == "200"  # an edge proxy

    proxy.reload_with({"conf.d/own.conf": f"""set_real_ip_from {CDN}; real_ip_header X-Forwarded-For;
        upstream any {{ hivemind vhost=$host; }} upstream named {{ hivemind vhost=$arg_site; }}
        server {{ listen [::]:{own} ipv6only=off; listen 127.0.0.1:{balanced} proxy_protocol; add_header X-Reason $hivemind_reason always;
            location / {{ proxy_pass http://any; }} location /named {{ proxy_pass http://named; }} }}"""})
    assert [visit(own, PHOTOS, source) for source in (NEIGHBOR_6, OFFICE, STRANGER_6, STRANGER)] == ["200", "200", REFUSED, REFUSED]
    assert visit(own, PHOTOS, CDN, headers=f"X-Forwarded-For: {STRANGER}\r\n") == "200"
    assert [visit(balanced, PHOTOS, OFFICE, preface=f"PROXY TCP4 {client} 127.0.0.1 1 80\r\n") for client in (OFFICE, STRANGER)] == ["200", REFUSED]
    assert [visit(own, BLOG, source, f"/named?site={PHOTOS}") for source in (OFFICE, STRANGER)] == ["200", "502 private_name"]


def test_the_template_of_the_notice_or_a_wildcard_publishes_a_name(sites):
    port = sites.proxies[0].values["http"]
    for name in PHOTOS, "one.apps.home.arpa", "two.apps.home.arpa":
        assert visit(port, name, STRANGER, "/page") == REFUSED

    def list_notices():
        notices = sites.control.json("doctor")["notices"]
        return sum(one["count"] for one in notices) == 3 and notices

    notices = until("doctor has the notices", list_notices)
    assert {(one["rule"], one["site"], one["count"], one["unverified"]["peer"]) for one in notices} == {
        ("private_name", PHOTOS, 1, STRANGER), ("private_name", APPS, 2, STRANGER)}

    file = sites.control.dir / "remedy.yaml"
    remedy = notices[0]["template"].replace("NAME", PHOTOS).replace("SERVICE", "photos").replace("PEER", STRANGER)
    file.write_text(f"sites: [{remedy}]")
    assert f"{BLOG} is not declared" in sites.control.cli("site apply", file).stderr, "the allowlist would close the public name"
    file.write_text(f"sites: [{remedy}, {{name: {BLOG}, service: photos, allow: any}}]")
    done = sites.control.cli("site apply", file)
    assert done.returncode == 0, done
    assert [visit(port, name, STRANGER) for name in (PHOTOS, FILMS)] == ["200", REFUSED]
    assert visit(port, PHOTOS, CDN) == "403 site_allowlist"

    warnings = announce(sites.hosts[1], "notes", start_application("notes"), "--vhost", "notes.apps.home.arpa")
    assert "private name" not in warnings, "every nginx has a private address"
    until("the name is refused", lambda: visit(port, "notes.apps.home.arpa", STRANGER) == REFUSED)
    apply(sites.control, site(APPS, "photos"))
    assert visit(port, "notes.apps.home.arpa", STRANGER) == "200"


class ForwardedForEcho(Application):
    def do_GET(self):
        self.path = self.headers.get("X-Forwarded-For", "")
        super().do_GET()


def test_a_public_machine_admits_only_itself_and_the_hosts():
    server, floating, host, observer, laptop, stranger = (f"192.0.2.{number}" for number in range(1, 7))
    namespaces.enter()
    # A route makes the addresses usable without making them addresses of an interface.
    subprocess.run(["ip", "route", "replace", "local", "192.0.2.0/24", "dev", "lo"], check=True)
    join, host_port, observer_port, backend, balanced, guarded = free_ports(6)
    with Cluster() as cluster, http.server.ThreadingHTTPServer((server, backend), ForwardedForEcho) as application:
        application.name = "photos"
        threading.Thread(target=application.serve_forever, daemon=True).start()
        control = cluster.add("c1", join, "control, host", "control: {bootstrap: true}\n", host=server).start()
        until("the control node is ready", control.is_healthy)
        proxy = GeneratedProxy(cluster, "c1-nginx", join)
        proxy.config = CONFIG.replace("join 127.0.0.1", f"join {server}").replace("listen 127.0.0.1", f"listen {server}")
        with proxy:
            port = proxy.values["http"]
            proxy.reload_with({"hivemind.d/reason.conf": "add_header X-Reason $hivemind_reason always;", "conf.d/own.conf": f"""
                upstream named {{ hivemind vhost=$arg_site; }}
                server {{ listen {balanced} proxy_protocol; add_header X-Reason $hivemind_reason always;
                    location / {{ proxy_pass http://hivemind_sites; }} location /named {{ proxy_pass http://named; }} }}
                server {{ listen {guarded}; server_name hivemind.files; satisfy any; deny all; location / {{ empty_gif; }} }}"""})
            warning = announce(control, "photos", backend, "--vhost", FILMS)
            until("the name is served", lambda: visit(port, FILMS, server) == "200")
            assert [visit(port, FILMS, source) for source in ("127.0.0.2", host, laptop)] == ["200", REFUSED, REFUSED]
            with contextlib.closing(http.client.HTTPConnection(floating, balanced, DEADLINE_S, (floating, 0))) as own:
                own.send(f"PROXY TCP4 {floating} {floating} 1 80\r\n".encode())
                own.request("GET", "/", headers={"Host": FILMS})
                assert own.getresponse().status == 200, "the machine calls its own virtual IP"

            members = [cluster.add(name, own_port, role, f"join: ['{server}:{join}']\n", host=address).start()
                       for name, own_port, role, address in (("o1", observer_port, "http", observer), ("h1", host_port, "host", host))]
            for member in members:
                until("the member is ready", member.is_healthy)
            until("the new host is admitted", lambda: visit(port, FILMS, host) == "200")
            assert visit(port, FILMS, observer) == REFUSED
            assert proxy.get(FILMS, source=host, X_Forwarded_For=OFFICE) == f"200 photos {host}"
            with pytest.raises(ConnectionError):
                visit(guarded, FILMS, host)
            for sender, client, wanted in (host, stranger, REFUSED), (stranger, host, REFUSED), ("127.0.0.1", host, "200"):
                assert visit(balanced, FILMS, sender, preface=f"PROXY TCP4 {client} 127.0.0.1 1 80\r\n") == wanted, (sender, client)
            assert [visit(balanced, BLOG, "127.0.0.1", f"/named?site={FILMS}", preface=f"PROXY TCP4 {client} 127.0.0.1 1 80\r\n")
                    for client in (host, stranger)] == ["200", "502 private_name"]

            assert control.cli("revoke", "h1").returncode == 0
            until("the revoked host is refused", lambda: visit(port, FILMS, host) == REFUSED)

            file = control.dir / "sites.yaml"
            file.write_text(f"sites: [{re.search('{.*}', warning)[0].replace('CLIENT_ADDRESS', laptop)}]")
            done = control.cli("site apply", file)
            assert done.returncode == 0, done
            assert [visit(port, FILMS, source) for source in (laptop, "127.0.0.2", stranger)] == ["200", "200", "403 site_allowlist"]
            assert "private name" not in announce(control, "photos", backend, "--vhost", FILMS)
