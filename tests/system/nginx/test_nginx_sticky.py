"""Tests sticky sessions (`sticky=NAME`)."""

import contextlib
import http.client
import os
import re
import signal
import socket
import ssl
import threading

import pytest

from nginx import (CERTIFICATE, CONFIG, DEADLINE_S, LINE_MODULE, Backend, BackendServer, alive, endpoint, expect, free_ports,
                   reload, start_backend, temporary_nginx, until)

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

STICKY = CONFIG.replace("service=web; keepalive", "service=web sticky=srv; keepalive").replace(
    "hivemind service=web; }", "hivemind service=web sticky=srv; }").replace(  # one service may have its name twice
    "vhost=$host;", "vhost=$host sticky=__site-1;").replace("client=$http_place", "client=$http_place sticky=near").replace(
    "proxy_http_version", """listen 127.0.0.1:%(https)d ssl; ssl_certificate tls.pem; ssl_certificate_key tls.pem;
        location /some { proxy_pass http://app; proxy_next_upstream http_404; }
        location /guarded { auth_request /some; proxy_pass http://app; }
        location /http2 { grpc_pass grpc://app; grpc_read_timeout 1s; }
        location /memcached { set $memcached_key k; memcached_pass app; memcached_read_timeout 1s; }
        location /cached { proxy_pass http://app; proxy_cache pages; proxy_cache_valid 1m; }
        proxy_http_version""").replace("access_log off;", "access_log off; proxy_cache_path %(dir)s/cache keys_zone=pages:1m;")


class Visitor:
    """Keeps its cookie as a browser does. `told` is the Set-Cookie of the last answer."""

    def __init__(self, nginx, path="/app", host="shop.example", cookie=None, tls=False):
        self.nginx, self.path, self.host, self.cookie, self.tls = nginx, path, host, cookie, tls
        self.home = self.query()

    def query(self, path=None):
        """The port of the instance that has answered, or the code of an error."""
        connection = http.client.HTTPConnection("127.0.0.1", self.nginx.http, timeout=DEADLINE_S)
        if self.tls:
            connection = http.client.HTTPSConnection("127.0.0.1", self.nginx.values["https"], timeout=DEADLINE_S,
                                                     context=ssl._create_unverified_context())
        with contextlib.closing(connection):
            connection.request("GET", path or self.path, headers={"Host": self.host, "Cookie": f"a=b; {self.cookie or 'c=d'}"})
            response = connection.getresponse()
            self.cookie_header, *more = response.headers.get_all("Set-Cookie") or [None]
            expect(more, [], "one cookie at most")
            self.cookie = self.cookie_header.split(";")[0] if self.cookie_header else self.cookie
            return int(response.read()) if response.status == 200 else response.status


def crowd(nginx, ports, **how):
    """Visitors until each instance has three."""
    visitors = []
    until("all have visitors", lambda: visitors.extend(Visitor(nginx, **how) for _ in range(10)) or
          all(sum(one.home == port for one in visitors) >= 3 for port in ports))
    return visitors


def stay(visitors, what):
    for visitor in visitors * 2:
        expect((visitor.query(), visitor.cookie_header), (visitor.home, None), what)


def feed(nginx, ports, first="passing", others="passing"):
    lines = [endpoint(port, state=others if i else first, host=f"h{i}") for i, port in enumerate(ports) if i or first]
    expect(nginx.feed(*lines, "vhost shop.example web"), "ok")


@contextlib.contextmanager
def running():
    with temporary_nginx(LINE_MODULE) as nginx:
        nginx.values["https"], = free_ports(1)
        (nginx.dir / "tls.pem").write_text(CERTIFICATE)
        nginx.write(STICKY)
        nginx.start()
        yield nginx
        assert "[alert]" not in nginx.log()


@pytest.fixture
def nginx():
    with running() as nginx:
        yield nginx


def test_the_session_cookie_keeps_a_client_on_one_instance(nginx, ports):
    feed(nginx, ports)
    for path, name in ("/app", "srv"), ("/", "__site-1"), ("/routed", "near"):
        visitors = [Visitor(nginx, path) for _ in range(10)]
        assert re.fullmatch(name + "=[0-9a-f]{16}; Path=/; HttpOnly; SameSite=Lax", visitors[0].cookie_header), visitors[0].cookie_header
        stay(visitors, path)
    assert Visitor(nginx, tls=True).cookie_header.endswith("; SameSite=Lax; Secure")
    for wrong in "", "0", "zz", "f" * 16, "1" * 500:
        visitor = Visitor(nginx, cookie=f"srv={wrong}")
        assert visitor.home in ports and visitor.cookie_header, wrong
    own = visitor.cookie_header.split(";")[0]
    for cookies in f"srv=old; {own}; a=b", f"SRV={'f' * 16};{own}", f"xsrv={'f' * 16}; srv={'f' * 17}; {own}":
        expect(Visitor(nginx, cookie=cookies).cookie_header, None, "cookies of others are passed over")
    assert Visitor(nginx, "/cached").cookie_header
    # nginx sends a page before it puts it into the cache, so the other worker may still miss it.
    until("no cookie comes from the cache", lambda: not Visitor(nginx, "/cached").cookie_header)


def test_duplicate_cookies_select_a_working_instance(nginx, ports):
    feed(nginx, ports)
    cookies = {visitor.home: visitor.cookie for visitor in crowd(nginx, ports)}
    old, new = cookies[ports[0]], cookies[ports[1]]
    for state, headers in (None, [[old, new], [new, old], [old] * 20 + [new]]), ("failing", [[old, new], [new, old]]), \
            ("passing", [[old, new]]):
        feed(nginx, ports, state)
        for header in headers:
            visitor = Visitor(nginx, cookie="; ".join(header))
            expect((visitor.home, visitor.cookie_header), (ports[1], None), f"{state}: {header}")


def test_unusual_requests_do_not_crash_the_worker(nginx, ports):
    """A subrequest, one without headers, and other protocols than HTTP: each has ended the worker."""
    feed(nginx, ports)
    assert Visitor(nginx, "/guarded").home in ports
    for path in "/http2", "/memcached":
        with socket.create_connection(("127.0.0.1", nginx.http), DEADLINE_S) as client:
            client.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            assert client.recv(100).startswith(b"HTTP/1.1 50"), path  # the instances speak HTTP


def test_sessions_stay_on_draining_and_suspect_instances_only(nginx, ports):
    for state, keeps in ("draining", True), ("suspect", True), ("failing", False), ("braked", False), (None, False):
        feed(nginx, ports)
        visitors = crowd(nginx, ports)
        feed(nginx, ports, state)
        assert ports[0] not in {Visitor(nginx).home for _ in range(20)}, f"{state}: it gets no new ones"
        for visitor in [] if keeps else [one for one in visitors if one.home == ports[0]]:
            visitor.home = visitor.query()
            assert visitor.home in ports[1:] and visitor.cookie_header, (state, visitor.home, visitor.cookie_header)
        stay(visitors, state)
        feed(nginx, ports)
        stay(visitors, f"after {state}")
    visitors += crowd(nginx, ports) + crowd(nginx, ports, path="/")
    for states in ("failing", "failing"), ("braked", "braked"), ("failing", "suspect"), ("draining", "draining"):
        feed(nginx, ports, *states)
        stay(visitors, f"none passes: {states}")
    for cookie in None, "srv=1":
        stranger = Visitor(nginx, cookie=cookie)
        expect((stranger.home, stranger.cookie_header), (502, None))


def test_sessions_move_only_when_their_instance_fails(nginx):
    server = BackendServer(("127.0.0.1", 0), Backend)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    ports = [server.server_address[1], start_backend()]
    feed(nginx, ports)
    first, second, third, *rest = [one for one in crowd(nginx, ports, path="/zoned") if one.home == ports[0]]
    expect({Visitor(nginx, f"/some/missing/{ports[0]}").home for _ in range(20)}, {ports[1]}, "each with one cookie")
    for state, visitor in ("passing", first), ("draining", second):
        feed(nginx, ports, state)
        expect(visitor.query(f"/bad/busy/{ports[0]}"), ports[1], "the other one is asked")
        visitor.home = ports[1]
        stay([third, visitor, *rest], "a broken page ends no session of others")
    server.shutdown()
    server.server_close()
    feed(nginx, ports[:1])
    expect((third.query(), third.cookie_header, Visitor(nginx, "/zoned").cookie_header), (502, None, None), "no cookie for who did not answer")
    feed(nginx, ports)
    third.home = third.query()
    stay([third], "its instance refuses connections")
    expect(third.home, ports[1])
    ports.append(start_backend())
    feed(nginx, ports, "passing", "failing")
    stay([third] * 10, "the only one that passes refuses connections")


def test_sessions_distinguish_containers_and_survive_an_address_change(nginx):
    """Containers of one host have the same port; a host gets another address."""
    class Named(Backend):
        def do_GET(self):
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n" + self.server.server_address[0][-1].encode())

    port, = free_ports(1)
    for last in 1, 2, 3:
        threading.Thread(target=BackendServer((f"127.0.0.{last}", port), Named).serve_forever, daemon=True).start()

    def feed_hosts(*hosts):
        expect(nginx.feed(*(f"endpoint web 127.0.0.{last}:{port} 1 passing {host}" for last, host in hosts)), "ok")

    feed_hosts((1, "a"), (2, "a"))
    stay(crowd(nginx, [1, 2]), "containers")
    feed_hosts((1, "a"), (2, "b"))
    visitors = crowd(nginx, [1, 2])
    feed_hosts((3, "a"), (2, "b"))
    expect([one.query() for one in visitors], [3 if one.home == 1 else 2 for one in visitors], "the same host")
    # Other releases have to write the same.
    expect(nginx.feed("endpoint web 127.0.0.1:1 1 draining h"), "ok")
    before = nginx.log().count("connect() failed")
    Visitor(nginx, cookie="srv=f0199cce35ed6985")
    expect(nginx.log().count("connect() failed") - before, 1, "the cookie of 127.0.0.1:1 at host h")


def test_sessions_survive_drains_reloads_and_upgrades(nginx, ports):
    """No session moves while its instance drains and nginx is reloaded, gets a new cluster key and a new binary, or is
    started again; nor at another nginx."""
    feed(nginx, ports)
    visitors = crowd(nginx, ports) + crowd(nginx, ports, path="/")
    feed(nginx, ports, "draining")
    reload(nginx, STICKY)
    stay(visitors, "reload")
    (nginx.dir / "key").write_text(os.urandom(32).hex() + (nginx.dir / "key").read_text()[64:])
    workers = nginx.processes("worker process")
    reload(nginx, STICKY)
    until("the workers with the old key are gone", lambda: not any(map(alive, workers)))
    stay(visitors, "new key")
    old = nginx.masters[-1]
    os.kill(old, signal.SIGUSR2)
    nginx.masters.append(until("the new master", lambda: nginx.pid("pid.oldbin") == old and nginx.pid()))
    os.kill(old, signal.SIGQUIT)
    until("the old master is gone", lambda: not alive(old))
    stay(visitors, "new binary")
    with running() as other:
        feed(other, ports)
        for visitor in visitors:
            visitor.nginx = other
        stay(visitors, "another nginx")
