"""Only a trusted peer can send forwarding headers to an application, and a notice names the peers that lose them."""

import http.client
import json
import os
import signal
import socket
import socketserver
import subprocess
import threading

import pytest

import namespaces
from cluster import DEADLINE_S, free_ports, hivemind, until
from site_cluster import Application, Sites, start_application
from site_file import apply, route, site, try_apply
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

SHOP, WIKI, PREVIEWS = "shop.corp.internal", "wiki.corp.internal", "*.pr.corp.internal"
CDN, STRANGER, OFFICE, GATEWAY = "198.51.100.9", "203.0.113.9", "10.9.0.99", "192.168.7.1"
SERVER_6, NEIGHBOR_6, STRANGER_6 = "2001:db8:1::1", "2001:db8:1::7", "2001:db8:1:1::7"
CLIENT = "192.0.2.5"
FOR_CLIENT = [("X-Forwarded-For", CLIENT)]
FORGED = [(name, "forged") for name in (
    "X-Forwarded-Port", "x-forwarded-prefix", "X-Forwarded-Ssl", "X-Forwarded-Protocol", "X_Forwarded_For", "X.Forwarded.Host", "X-Forwarded-Host",
    "FORWARDED", "X-Real-IP", "X_Real_IP", "X-Original-URL", "X-Original-URI", "X-Rewrite-URL", "X-Forwarded-For", "X-Forwarded-For",
    "Client-IP", "client_ip", "CLIENT.IP")]
KEPT = [("X-Forwarded-Proto", "https"), ("X-Forwarded", "kept"), ("Forwarded-By", "kept"), ("X-Real-IP-Country", "kept"),
        ("Client-ID", "kept"), ("True-Client-IP", "kept")]


class Echo(Application):
    def do_GET(self):
        size = len(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        body = json.dumps({"path": self.path, "size": size, "headers": self.headers.items()}).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    do_POST = do_GET


class ScgiEcho(socketserver.StreamRequestHandler):
    def handle(self):
        size = b""
        while (digit := self.rfile.read(1)).isdigit():
            size += digit
        if not size:
            return  # a health check
        words = self.rfile.read(int(size) + 1).decode().split("\0")
        self.wfile.write(b"Status: 200 OK\r\n\r\n" + json.dumps(words).encode())


@pytest.fixture(name="sites")
def start_sites():
    namespaces.enter()
    if not os.path.exists("/proc/self/net/dev_snmp6/lan"):
        lines = ["link add lan type veth peer name router", "link set lan up", "link set router up", "addr add 192.168.7.2/24 dev lan",
                 f"route add default via {GATEWAY}",
                 *(f"addr add {address} dev lo {'nodad' * (':' in address)}"
                   for address in (CDN, STRANGER, OFFICE, GATEWAY, SERVER_6, NEIGHBOR_6, STRANGER_6))]
        subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)
    with Sites() as sites:
        sites.control.file.write_text(sites.control.text.replace("dns: {", f"dns: {{vhosts_allow: [corp.internal, '{PREVIEWS}'], "))
        sites.control.signal(signal.SIGHUP)
        for service in "shop", "wiki":
            announce(sites.hosts[0], service, start_application(service, handler=Echo))
        declarations = site(SHOP, "shop", route("/api", "shop", strip=True)), site(PREVIEWS, "shop"), site(WIKI, "wiki", allow=["private"])
        until("the wildcard is allowed", lambda: try_apply(sites.control, *declarations).returncode == 0)
        until("nginx has the sites", lambda: sites.proxies[0].get(SHOP).startswith("200"))
        yield sites


def send(port, source, headers=(), host=SHOP, path="/", body=b"", preface=""):
    """Returns what the application has received, or the status of an error."""
    with socket.create_connection((SERVER_6 if ":" in source else "127.0.0.1", port), DEADLINE_S, (source, 0)) as connection:
        lines = [f"{preface}{'POST' if body else 'GET'} {path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers), f"Host: {host}",
                 f"Content-Length: {len(body)}", "", ""]
        connection.sendall("\r\n".join(lines).encode() + body)
        with http.client.HTTPResponse(connection) as response:
            response.begin()
            return json.load(response) if response.status == 200 else response.status


def list_values(received, name="X-Forwarded-For"):
    return [value for key, value in received["headers"] if key.lower() == name.lower()]


def test_a_public_peer_loses_its_forwarding_headers(sites):
    proxy, (own_port,) = sites.proxies[0], free_ports(1)
    port = proxy.values["http"]
    proxy.reload_with({"conf.d/own.conf": f"""ignore_invalid_headers off; underscores_in_headers on;
        log_format client $http_x_forwarded_for; upstream shop {{ hivemind service=shop; }}
        server {{ listen 127.0.0.1:{own_port}; access_log {proxy.dir}/clients client;
            location / {{ proxy_pass http://shop; }}
            location /raw {{ proxy_request_buffering off; proxy_pass http://shop; }}
            location /stated {{ proxy_set_header X-Real-IP $http_x_real_ip; proxy_pass http://shop; }} }}"""})
    others = [(f"Other-{number}", "kept") for number in range(3 * len(FORGED))]  # nginx keeps 20 headers in each part of its list
    mixed = [header for number, forged in enumerate(FORGED) for header in (forged, *others[3 * number:3 * number + 3])]
    for headers in [*mixed, *KEPT], [*others, *KEPT, *FORGED], [*FORGED, *KEPT, *others]:
        for target, path in (port, "/"), (port, "/api/items"), (own_port, "/"), (own_port, "/raw"):
            received = send(target, STRANGER, headers, path=path, body=b"x" * 100_000)
            assert "forged" not in str(received) and received["size"] == 100_000, (path, received)
            assert all(list_values(received, name) == [value] for name, value in others + KEPT), received
            assert list_values(received) == ([STRANGER] if target == port else []) and len(list_values(received, "CDN-Loop")) == 1
    for header in FORGED:
        assert "forged" not in str(send(own_port, STRANGER, [header])), header
    stripped = send(port, STRANGER, FORGED, path="/api/items")
    assert (stripped["path"], list_values(stripped, "X-Forwarded-Prefix")) == ("/items", ["/api"])
    assert list_values(send(port, STRANGER, [("Forwarded", "proto=https")]), "X-Forwarded-Proto") == ["https"]

    assert list_values(send(own_port, STRANGER, [("X-Real-IP", CLIENT), *FOR_CLIENT], path="/stated"), "X-Real-IP") == [CLIENT]
    until("the log has the client's header", lambda: CLIENT in (proxy.dir / "clients").read_text())
    assert send(port, STRANGER, [("X-Forwarded-For", OFFICE)], WIKI) == send(port, OFFICE, FOR_CLIENT, WIKI) == 403


def test_a_login_works_for_a_peer_that_loses_its_headers(sites):
    announce(sites.hosts[0], "sso", start_application("sso"))
    announce(sites.hosts[0], "crm", start_application("crm", handler=Echo))
    apply(sites.control, site("crm.corp.internal", "crm", login={"service": "sso", "path": "/check"}))
    port = sites.proxies[0].values["http"]
    assert send(port, STRANGER, FORGED, "crm.corp.internal") == 401
    received = send(port, STRANGER, [*FORGED, ("Cookie", "user=alice")], "crm.corp.internal", "/edit", b"x" * 100_000)
    assert (received["path"], received["size"], list_values(received)) == ("/edit", 100_000, [STRANGER]) and "forged" not in str(received)


def test_other_protocols_lose_the_headers_too(sites):
    """The loop mark makes nginx build a gRPC request once more."""
    proxy, (port, grpc_port, scgi_port) = sites.proxies[0], free_ports(3)
    proxy.reload_with({"conf.d/own.conf": f"""upstream grpc {{ hivemind service=grpc; }} upstream scgi {{ hivemind service=scgi; }}
        server {{ listen 127.0.0.1:{grpc_port} http2; return 200 '["$http_x_forwarded_for", "$http_x_real_ip", "$http_other"]'; }}
        server {{ listen 127.0.0.1:{port};
            location /grpc {{ grpc_set_header X-Forwarded-For $proxy_add_x_forwarded_for; grpc_pass grpc://grpc; }}
            location /scgi {{ scgi_pass scgi; }} }}"""})
    with socketserver.TCPServer(("127.0.0.1", scgi_port), ScgiEcho) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        announce(sites.hosts[0], "grpc", grpc_port)
        announce(sites.hosts[0], "scgi", scgi_port)
        headers = [*FOR_CLIENT, ("X-Real-IP", CLIENT), ("Other", "kept")]
        until("a private peer keeps the headers", lambda: send(port, OFFICE, headers, path="/grpc") == [f"{CLIENT}, {OFFICE}", CLIENT, "kept"])
        assert send(port, STRANGER, headers, path="/grpc") == [STRANGER, "", "kept"]
        until("a private peer keeps the variables", lambda: CLIENT in str(send(port, OFFICE, headers, path="/scgi")))
        words = send(port, STRANGER, headers, path="/scgi")
        assert CLIENT not in words and "kept" in words, words
        server.shutdown()


def test_a_trusted_peer_keeps_its_forwarding_headers(sites):
    proxy, (ipv6_port, balanced_port) = sites.proxies[0], free_ports(2)
    port = proxy.values["http"]

    def keeps(*request, **more):
        return list_values(send(*request, FOR_CLIENT, **more))[0].startswith(CLIENT)

    def keeps_behind(balancer, source):
        return keeps(balanced_port, balancer, preface=f"PROXY TCP4 {source} 127.0.0.1 40000 80\r\n")

    listeners = f"listen [{SERVER_6}]:{ipv6_port}; listen 127.0.0.1:{balanced_port} proxy_protocol;"
    proxy.reload_with({"hivemind.d/listeners.conf": listeners})
    assert [keeps(port, source) for source in ("127.0.0.1", OFFICE, GATEWAY, CDN)] == [True, True, True, False]
    assert [keeps(ipv6_port, source) for source in (NEIGHBOR_6, STRANGER_6)] == [True, False]
    assert [keeps_behind(OFFICE, OFFICE), keeps_behind(OFFICE, CDN), keeps_behind(STRANGER, OFFICE)] == [True, False, False]

    for header in "X-Forwarded-For", "proxy_protocol", "Absent":
        proxy.reload_with({"conf.d/proxies.conf": f"set_real_ip_from {CDN}; set_real_ip_from {OFFICE}; real_ip_header {header};"})
        assert [keeps(port, CDN), keeps(port, STRANGER), keeps_behind(OFFICE, CDN)] == [True, False, True], header
        if header != "X-Forwarded-For":  # that setting tells nginx to believe the load balancer's header
            assert not keeps_behind(OFFICE, STRANGER), header


def test_a_host_with_user_information_is_refused(sites):
    port = sites.proxies[0].values["http"]
    for host in f"{SHOP}:@{WIKI}", f"{SHOP}:80@{WIKI}", f"a.pr.corp.internal:x@{WIKI}:80":
        assert send(port, STRANGER, host=host) == 400, host
    assert send(port, STRANGER, host=f"{SHOP}:80")["path"] == "/"


def test_a_notice_names_the_site_behind_an_unlisted_proxy(sites):
    proxy = sites.proxies[0]
    port = proxy.values["http"]

    def list_notices():
        report = json.loads(hivemind("doctor", "-c", sites.control.file, "--format", "json", timeout=60).stdout)
        return {notice["site"]: (notice["node"], notice["count"], notice["unverified"]["peer"], notice["unverified"]["path"])
                for notice in report["notices"]}

    def send_through_cdn(count, host=SHOP):
        for number in range(count):
            send(port, CDN, FOR_CLIENT, host.replace("*", f"invented{number}"), f"/page{number}?secret")

    for _ in range(3):
        send_through_cdn(19)
        send(port, STRANGER)
    send_through_cdn(25, "*.corp.internal")
    send_through_cdn(22, PREVIEWS)
    until("only the wildcard has a notice", lambda: list_notices() == {PREVIEWS: ("h0-nginx", 22, CDN, "/page21")})
    send_through_cdn(20)
    until("the site has a notice too", lambda: list_notices().get(SHOP) == ("h0-nginx", 20, CDN, "/page19"))
    line, = (line for line in (proxy.dir / "log").read_text().splitlines() if "rule=forwarding_headers" in line)
    assert "[error]" in line and "set_real_ip_from PEER; real_ip_header X-Forwarded-For;" in line and "0.0.0.0/0" in line, line

    apply(sites.control, site("blog.corp.internal", "shop", route("/api", "shop", strip=True)))
    until("a site change clears the notices", lambda: list_notices() == {})
    send_through_cdn(20)
    until("the notice returns", lambda: SHOP in list_notices())
    proxy.reload_with({"conf.d/proxies.conf": f"set_real_ip_from {CDN}; real_ip_header X-Forwarded-For;"})

    def has_only_new_notice():
        for _ in range(20):
            send(port, STRANGER, FOR_CLIENT, "a.pr.corp.internal")
        return list(list_notices()) == [PREVIEWS]

    # The new node can start after the new workers, and then discards what they have counted.
    until("the reload has cleared the site's notice", has_only_new_notice)
    send_through_cdn(20)
    until("the remedy prevents a new notice", has_only_new_notice)


def test_a_trusted_peer_does_not_silence_the_notice(sites):
    port = sites.proxies[0].values["http"]
    for _ in range(20):
        send(port, CDN, FOR_CLIENT)
        send(port, OFFICE)
        send(port, OFFICE, FOR_CLIENT)
    [notice] = until("doctor has the notice", lambda: sites.control.json("doctor")["notices"])
    assert (notice["rule"], notice["site"], notice["count"], notice["unverified"]["peer"]) == ("forwarding_headers", SHOP, 20, CDN)


def test_doctor_notes_a_list_that_trusts_everyone(tmp_path):
    program = tmp_path / "nginx"
    program.write_text(f"#!/bin/sh\necho 'nginx version: nginx/1.22.1'\necho 'configure arguments: --conf-path={tmp_path}/nginx.conf'\n")
    program.chmod(0o755)
    (tmp_path / "nginx.conf").write_text("hivemind {\n}\nhttp {\nset_real_ip_from 10.0.0.0/8;\nset_real_ip_from 0.0.0.0/0;\n"
                                         "server {\nset_real_ip_from ::/0;\nset_real_ip_from 10.0.0.0/20;\n}\n}\n")
    done = hivemind("doctor", "-c", "/nowhere", "--format", "json", env={"PATH": f"{tmp_path}:{os.environ['PATH']}"}, timeout=60)
    notes = [note["what"].split(" lets ")[0] for note in json.loads(done.stdout)["notes"] if note["check"] == "nginx-proxies"]
    assert notes == [f"`set_real_ip_from 0.0.0.0/0` in {tmp_path}/nginx.conf:5", f"`set_real_ip_from ::/0` in {tmp_path}/nginx.conf:7"], done
