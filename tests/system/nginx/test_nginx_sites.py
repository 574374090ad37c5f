"""Tests what untrusted clients can do to the sites behind nginx."""

import socket
import ssl
import subprocess

import pytest

from nginx import CERTIFICATE, CONFIG, DEADLINE_S, LINE_MODULE, endpoint, expect, free_ports, start_backend, temporary_nginx

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

SERVERS = """
    proxy_cache_path %(dir)s/cache keys_zone=pages:1m;
    proxy_cache_valid any 1m;
    proxy_cache pages;
    ssl_protocols TLSv1.2 TLSv1.3;
    ssl_certificate %(dir)s/member.pem;
    ssl_certificate_key %(dir)s/member.pem;
    server {
        listen 127.0.0.1:%(https)d ssl default_server;
        ssl_verify_client optional;
        ssl_client_certificate %(dir)s/foreign.crt;
        return 404;
    }
    server {
        listen 127.0.0.1:%(https)d ssl;
        server_name hivemind.sites;
        ssl_certificate $hivemind_certificate;
        ssl_certificate_key $hivemind_certificate_key;
        ssl_verify_client on;
        ssl_client_certificate %(dir)s/member.pem;
        location / { proxy_pass http://sites; }
    }
    server {
        listen 127.0.0.1:%(http)d;
        server_name *.example;
        proxy_set_header Host $host;
        location / { proxy_pass http://sites; }
        location /cached { proxy_pass http://app; proxy_cache_key $request_uri; }
        location /site-key { proxy_pass http://sites; proxy_cache_key $scheme://$host$request_uri; }
    }
"""


@pytest.fixture(scope="module")
def ports():
    return [start_backend() for _ in range(2)]


@pytest.fixture
def nginx():
    with temporary_nginx(LINE_MODULE) as nginx:
        nginx.values["https"], = free_ports(1)
        (nginx.dir / "member.pem").write_text(CERTIFICATE)
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=stranger", "-days", "9",
                        "-keyout", nginx.dir / "foreign.key", "-out", nginx.dir / "foreign.crt"], check=True,
                       stderr=subprocess.DEVNULL)
        nginx.write(CONFIG.rstrip()[:-1] + SERVERS + "}\n")
        nginx.start()
        yield nginx


def test_loop_markers_cannot_be_forged_and_end_loops(nginx, ports):
    """Strangers cannot pretend that a request comes back. An application that asks its own site may pass on
    the header; if it does so again and again, that ends, and no cache keeps the answer."""
    expect(nginx.feed(endpoint(ports[0])), "ok")
    forged = ", ".join(f'hivemind;round={i};code={i:016x}, hivemind;service="web"' for i in range(9))
    mark = forged
    for i in range(4):
        code, mark = nginx.get(f"/cached/mark{i}", "any.example", **{"CDN-Loop": mark})
        expect((code, mark.split(";")[0]), (200, "hivemind"), mark)
    expect(nginx.get("/cached/page", "any.example", **{"CDN-Loop": mark})[0], 502, "the fifth round")
    expect(nginx.get("/cached/page", "any.example", **{"CDN-Loop": forged}), (200, str(ports[0])))


def test_cached_responses_are_separate_for_each_site(nginx, ports):
    """nginx's own key of its cache has the upstream's name, which is the same for all sites."""
    expect(nginx.feed(endpoint(ports[0]), endpoint(ports[1], "wiki"), "vhost shop.example web",
                      "vhost wiki.example wiki"), "ok")
    for path in "/one-key", "/site-key":
        for _ in range(2):
            expect(nginx.get(path, "shop.example"), (200, str(ports[0])))
            expect(nginx.get(path, "wiki.example"), (200, str(ports[1])))


def test_sites_use_the_client_certificate_settings_of_their_server(nginx, ports):
    """The server "hivemind.sites" wants client certificates, and the default server of the port those of another
    authority."""
    expect(nginx.feed(endpoint(ports[0]), "vhost shop.example web", "vhost wiki.example web"), "ok")

    def visit(context, name, host, session=None):
        """The answer's code, or 0 if there is no connection, and the TLS session."""
        try:
            with socket.create_connection(("127.0.0.1", nginx.values["https"]), DEADLINE_S) as s, \
                    context.wrap_socket(s, server_hostname=name, session=session) as tls:
                tls.sendall(f"GET / HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
                return int(tls.makefile("rb").read().split()[1]), tls.session
        except (ssl.SSLError, ConnectionError):
            return 0, None

    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        def client(certificate, key=None, version=version):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            context.minimum_version = context.maximum_version = version
            if certificate:
                context.load_cert_chain(certificate, key)
            return context

        member, stranger = client(nginx.dir / "member.pem"), client(nginx.dir / "foreign.crt", nginx.dir / "foreign.key")
        code, session = visit(member, "Shop.example", "shop.example")
        expect(code, 200, "with a certificate")
        expect(visit(member, "Shop.example", "shop.example", session)[0], 200, "the session is resumed")
        expect(visit(member, "shop.example", "wiki.example")[0], 421, "another site than in the handshake")
        expect(visit(client(None), "shop.example", "shop.example")[0], 400, "without a certificate")
        expect(visit(stranger, "shop.example", "shop.example")[0], 400, "a foreign certificate")
        for name in "other.example", None:
            code, session = visit(stranger, name, "other.example")
            expect(code, 404, "the default server takes it")
            expect(visit(stranger, name, "shop.example")[0], 421, "a site by its Host header alone")
            code, _ = visit(stranger, "shop.example", "shop.example", session)
            assert code in (0, 400, 421), f"a session that began under the name {name}: {code}"
