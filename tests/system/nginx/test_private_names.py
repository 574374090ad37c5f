"""An undeclared name in a private domain admits only trusted peers ("Private names" in sites.md)."""

import http.client
import os
import signal
import socket
import subprocess

import pytest

import namespaces
from cluster import DEADLINE_S, free_ports, hivemind, until
from site_cluster import Sites, start_application
from site_file import apply, site, try_apply
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

PHOTOS, FILMS, BLOG, APPS = "photos.home.arpa", "films.corp.internal", "blog.example.com", "*.apps.home.arpa"
STRANGER, CDN, OFFICE = "203.0.113.9", "198.51.100.9", "10.9.0.99"
SERVER_6, NEIGHBOR_6, STRANGER_6 = "2001:db8:1::1", "2001:db8:1::7", "2001:db8:1:1::7"
REFUSED = "403 private_name"


@pytest.fixture(name="sites")
def start_sites():
    namespaces.enter()
    if not os.path.exists("/proc/self/net/dev_snmp6/lan"):
        lines = ["link add lan type veth peer name router",
                 *(f"addr add {address} dev lo {'nodad' * (':' in address)}"
                   for address in (STRANGER, CDN, OFFICE, SERVER_6, NEIGHBOR_6, STRANGER_6))]
        subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)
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
        assert [visit(port, name, source) for source in (OFFICE, STRANGER)] == ["200", REFUSED], name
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
    file.write_text(f"sites: [{notices[0]['template'].replace('NAME', PHOTOS).replace('SERVICE', 'photos')}]")
    done = sites.control.cli("site apply", file)
    assert done.returncode == 0, done
    assert [visit(port, name, STRANGER) for name in (PHOTOS, FILMS)] == ["200", REFUSED]

    announce(sites.hosts[1], "notes", start_application("notes"), "--vhost", "notes.apps.home.arpa")
    until("the name is refused", lambda: visit(port, "notes.apps.home.arpa", STRANGER) == REFUSED)
    apply(sites.control, site(APPS, "photos"))
    assert visit(port, "notes.apps.home.arpa", STRANGER) == "200"
