"""Tests `stream` upstreams, and close=failing in both `stream` and `http`."""

import contextlib
import os
import pathlib
import re
import signal
import socket
import socketserver
import ssl
import subprocess
import threading
import time

import pytest

from nginx import CONFIG, DEADLINE_S, LINE_MODULE, TlsServer, endpoint, expect, free_ports, reload, temporary_nginx, until
from nginx_program import load_stream_directive
from nginx_stream import LOAD, Session
from paths import ROOT

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

DOORS = "plain", "closing", "limited", "clock", "named", "tls", "udp", "site", "syslog"
MANUAL = (ROOT / "docs/how-to/tcp-udp-proxying.md").read_text()
SYSLOG = re.search(r"listen 514 udp; proxy_pass syslog;(.*?)}", MANUAL)[1]
# One worker, so that all sessions are looked after at the same moment.
BOTH = CONFIG.replace("load_module %(module)s;", LOAD).replace("worker_processes 2", "worker_processes 1").replace(
    "upstream zoned", """upstream plain { hivemind service=db; } upstream closing { hivemind service=db close=failing; }
    upstream clock { hivemind service=clock close=failing; } upstream zoned""").replace(
    "location /app", """location ~ ^/(plain|closing|clock)/ { proxy_pass http://$1; proxy_set_header Upgrade $http_upgrade; }
        location /limited { proxy_pass http://closing; proxy_limit_rate 1; }
        proxy_read_timeout 1h; postpone_output 0;
        location /app""") + """
stream {
    upstream plain { zone plain 64k; hivemind service=db fail_timeout=300ms; }
    upstream closing { hivemind service=db close=failing; }
    upstream clock { hivemind service=clock close=failing; }
    upstream named { hivemind vhost=$ssl_preread_server_name; }
    server { listen 127.0.0.1:%(plain)d; proxy_pass plain; }
    server { listen 127.0.0.1:%(closing)d; proxy_pass closing; }
    server { listen 127.0.0.1:%(limited)d; proxy_pass closing; proxy_download_rate 1; }
    server { listen 127.0.0.1:%(clock)d; proxy_pass clock; }
    server { listen 127.0.0.1:%(named)d; proxy_pass named; ssl_preread on; }
    server { listen 127.0.0.1:%(tls)d; proxy_pass plain; proxy_ssl on; }
    server { listen 127.0.0.1:%(udp)d udp; proxy_pass closing; }
    upstream site { hivemind vhost=mq.example close=failing; }
    server { listen 127.0.0.1:%(site)d; proxy_pass site; }
    server { listen 127.0.0.1:%(syslog)d udp; proxy_pass plain; """ + SYSLOG + """ }
}
"""


class Talker(socketserver.StreamRequestHandler):
    """Answers each line with its port. To a request of HTTP it begins an answer without an end, or none: /../poll."""

    def handle(self):
        port = b"%d\n" % self.server.server_address[1]
        with contextlib.suppress(OSError):
            for line in self.rfile:
                if line.startswith(b"GET"):
                    while self.rfile.readline().strip():
                        pass
                    self.server.requests += 1
                    if line.split()[1].endswith(b"poll/" + port.strip()):
                        continue
                    self.wfile.write(b"HTTP/1.1 101 Go on\r\nUpgrade: x\r\n\r\n" if b"socket" in line else
                                     b"HTTP/1.1 200 OK\r\nX-Accel-Buffering: %s\r\n\r\n" % (b"no" if b"events" in line else b"yes"))
                self.wfile.write(port * (1000 if b"download" in line or b"limited" in line else 1))


class Server(socketserver.ThreadingTCPServer):
    """Speaks TCP and UDP at one port."""
    daemon_threads = allow_reuse_address = True
    request_queue_size = 128
    requests = 0

    def __init__(self, port=None):
        self.port = port or free_ports(1)[0]
        super().__init__(("127.0.0.1", self.port), Talker)
        udp = socketserver.UDPServer(self.server_address, lambda got, peer, _: got[1].sendto(b"%d\n" % self.port, peer))
        for server in self, udp:
            threading.Thread(target=server.serve_forever, daemon=True).start()


def db(port, state="passing"):
    return endpoint(port, "db", state=state)


@pytest.fixture
def stopped_nginx():
    if load_stream_directive() is None:
        pytest.skip("nginx's stream module is not installed")
    with temporary_nginx(LINE_MODULE) as nginx:
        nginx.values.update(zip(DOORS, free_ports(len(DOORS))))
        yield nginx


@pytest.fixture
def nginx(stopped_nginx):
    stopped_nginx.write(BOTH)
    stopped_nginx.start()
    yield stopped_nginx
    assert "[alert]" not in stopped_nginx.log()


@pytest.mark.plain_nginx  # the test renames a symbol in the module file, which breaks the sanitizer's alias of that symbol
def test_invalid_stream_directives_are_rejected(stopped_nginx):
    nginx = stopped_nginx

    def refused(text, message):
        nginx.write(text, "bad")
        run = subprocess.run([*nginx.command("-t"), "-c", nginx.dir / "bad"], stderr=subprocess.PIPE, text=True)
        assert run.returncode == 1 and re.search(message, run.stderr), (message, run.stderr)

    for wrong, message in [("hivemind db", "expects service=NAME"), ("hivemind service=a!", "invalid name"),
                           *((f"hivemind service=db {word}", f'"stream" upstream accepts .*close=failing.* not "{word}"')
                             for word in ("close=all", "wait=1s", "sticky=a")),
                           ("least_conn; hivemind service=db", "another load balancing method"),
                           *((f"hivemind service=db; {more}", 'remove "server" and other load balancing methods .* in .*bad:')
                             for more in ("least_conn", "hash $remote_addr", "server 127.0.0.1:1"))]:
        refused(BOTH.replace("hivemind vhost=$ssl_preread_server_name", wrong), message)
    refused(LOAD + "events { } stream { upstream a { hivemind service=db; } }", '"hivemind { }" block is required')
    code = pathlib.Path(LINE_MODULE).read_bytes()
    build = re.search(rb"\d+\.\d+\.\d+-[0-9a-f]{12}", code)[0]
    other = build[:-12] + b"0" * 12
    for old, new, message in (build, other, other.decode()), (b"ngx_hivemind_build\0", b"ngx_hivemind_other\0", "an older release"):
        (nginx.dir / "other.so").write_bytes(code.replace(old, new))
        refused(BOTH.replace("%(module)s", "%(dir)s/other.so"), f"build {build.decode()}. does not match ngx_hivemind.so .{message}.: install both")


def test_tcp_sessions_are_balanced_across_instances(nginx):
    one, two = Server(), Server()
    expect(Session(nginx, "plain").port(), None, "no instance")
    assert 'hivemind: service "db" has no available instance' in nginx.log()
    dead = free_ports(2)
    nginx.feed(db(one.port), db(two.port), *map(db, dead))
    expect({Session(nginx, "plain").port() for _ in range(40)}, {one.port, two.port})
    nginx.feed(db(one.port, "draining"), db(two.port))
    expect({Session(nginx, "plain").port() for _ in range(20)}, {two.port})
    nginx.feed(*map(db, dead))
    expect(Session(nginx, "plain").port(), None, "all refuse")
    # One that is back gets its share although no session ends there.
    nginx.feed(db(dead[0]), db(two.port))
    until("it has refused", lambda: [Session(nginx, "plain").port() for _ in range(20)] == [two.port] * 20)
    Server(dead[0])
    first = until("it is tried again", lambda: (new := Session(nginx, "plain")).port() == dead[0] and new)
    sessions = [Session(nginx, "plain") for _ in range(60)]
    assert 15 <= [session.port() for session in sessions].count(dead[0]) <= 45 and first.is_open()


def test_udp_sessions_avoid_refusing_instances(nginx):
    one, two = Server(), Server()
    dead, = free_ports(1)
    nginx.feed(db(dead), db(one.port))

    def answered():
        session = Session(nginx, "udp")
        session.socket.settimeout(0.2)
        with contextlib.suppress(TimeoutError):
            return session.port() == one.port and session
        return None

    session = until("the one that refuses is left out", lambda: all(answered() for _ in range(20)) and answered())
    session.socket.settimeout(DEADLINE_S)
    nginx.feed(db(one.port, "draining"), db(two.port))
    expect((session.query(), Session(nginx, "udp").port()), (one.port, two.port))
    nginx.feed(db(two.port))
    session.socket.settimeout(0.2)

    def moved():
        with contextlib.suppress(TimeoutError):  # a datagram may be lost with the session
            return session.query() == two.port
        return False

    until("a client that never pauses comes to the other one", moved)


def test_close_failing_ends_udp_sessions_on_a_marked_host(nginx):
    one, two = Server(), Server()
    nginx.feed(db(one.port))
    session = Session(nginx, "udp")
    expect(session.port(), one.port)
    nginx.feed(db(one.port, "marked"), db(two.port))
    session.socket.settimeout(0.2)

    def moved():
        with contextlib.suppress(TimeoutError):
            return session.query() == two.port
        return False

    until("the client reaches the passing instance", moved)


def test_the_documented_syslog_server_handles_many_source_ports(nginx):
    """The manual's server, for senders that take a new port for each line, as `logger` does."""
    port, = free_ports(1)
    nginx.feed(db(port))
    with socket.socket(type=socket.SOCK_DGRAM) as collector:
        collector.bind(("127.0.0.1", port))
        collector.settimeout(DEADLINE_S)
        for line in range(int(re.search(r"worker_connections (\d+)", BOTH)[1])):
            with socket.socket(type=socket.SOCK_DGRAM) as sender:
                sender.sendto(b"%d" % line, ("127.0.0.1", nginx.values["syslog"]))
            expect(collector.recv(100), b"%d" % line)


def connect_with_sni(nginx, name, source="127.0.0.1"):
    """What the instance behind nginx has heard as the name in the handshake; None: nginx has closed the connection."""
    with contextlib.suppress(ssl.SSLError, ConnectionError), ssl._create_unverified_context().wrap_socket(
            socket.create_connection(("127.0.0.1", nginx.values["named"]), DEADLINE_S, (source, 0)), server_hostname=name) as tls:
        tls.sendall(b"GET /named HTTP/1.0\r\n\r\n")
        return tls.makefile().read().split()[-1]
    return None


def test_tls_sessions_are_routed_by_server_name(nginx):
    one = Server()
    port = TlsServer(nginx.dir).server_address[1]
    nginx.feed(db(port), endpoint(one.port), "vhost mail.example db", "vhost shop.example web")
    expect([connect_with_sni(nginx, name) for name in ("mail.example", "other.example", None)], ["mail.example", None, None])
    session = Session(nginx, "tls", b"GET / HTTP/1.0\r\n\r\n")
    assert session.socket.makefile().read().endswith(str(port)), "proxy_ssl"
    # The allowlist of a site holds here, too.
    nginx.feed(db(port), "closed mail.example db")
    expect([connect_with_sni(nginx, "mail.example", source) for source in ("127.0.0.1", "127.0.0.2")], [None, "mail.example"])
    expect(Session(nginx, "tls", b"GET / HTTP/1.0\r\n\r\n").port(), None, "by its service")
    assert '"mail.example" denies access to 127.0.0.1' in nginx.log() and '"db" denies access to 127.0.0.1' in nginx.log()


def test_sessions_close_when_their_instance_or_name_is_removed(nginx):
    one, two = Server(), Server()
    def begin(first="passing"):
        """Sessions at the first instance: those that close=failing ends, and those without it."""
        nginx.feed(db(one.port, first))
        paths = "socket", "events", "download"
        before = one.requests
        closing = [Session(nginx, door) for door in ("closing", "/limited", *(f"/closing/{path}" for path in paths))]
        closing.append(Session(nginx, "limited", b"limited\n"))
        plain = [Session(nginx, door) for door in ("plain", *(f"/plain/{path}" for path in paths))]
        until("all are under way", lambda: one.requests == before + 7 and all(s.is_open() for s in closing + plain) and
              closing[0].got and closing[-1].got and plain[0].got)
        return closing, plain

    def change(*lines):
        """Returns when nginx has looked after all sessions: it has closed younger ones of another service."""
        nginx.feed(*lines, endpoint(two.port, "clock"))
        clocks = [Session(nginx, "clock"), Session(nginx, "/clock/events")]
        until("the clocks run", lambda: all(clock.is_open() and clock.got for clock in clocks))
        nginx.feed(*lines)
        until("nginx has looked", lambda: not any(clock.is_open() for clock in clocks))

    def are_open(sessions):
        return [session.name for session in sessions if session.is_open()]

    closing, plain = begin()
    for lines in ([db(one.port, "draining"), db(two.port)], [db(one.port, "suspect"), db(two.port)],
                  [db(one.port, "failing"), db(two.port, "failing")], [db(one.port, "braked")]):
        change(*lines)
        expect(len(are_open(closing + plain)), 10, lines)
    for lines in [db(one.port, "failing"), db(two.port)], [db(one.port, "braked"), db(two.port)], []:
        change(*lines)
        until(f"{lines} end them", lambda: not are_open(closing[:1] + closing[2:]))
        expect(len(are_open(plain)), 4, "off by default")
        closing, plain = begin()
    output = f'127.0.0.1:{one.port} was removed from service "db", closing the connection .close=failing. [a-z ]*, client'
    expect(len(re.findall(output, nginx.log())), 3 * 6, "each at once, also those with a rate limit")
    # With vhost= sessions follow the name, although their instance lives on.
    both = db(one.port), endpoint(one.port, "renamed"), endpoint(two.port, "new")
    for last in ["vhost mq.example new"], []:
        nginx.feed(*both, "vhost mq.example db")
        named = Session(nginx, "site")
        expect(named.port(), one.port)
        change(*both, "vhost mq.example renamed")
        expect(named.query(), one.port, "the name still leads there")
        nginx.feed(*both, *last)
        until(f"the name has left the instance: {last}", lambda: not named.is_open())
    request_count = one.requests
    poll = Session(nginx, f"/closing/events/poll/{one.port}")
    until("it waits", lambda: one.requests > request_count)
    # The worker that a reload has replaced follows the cluster, too.
    reload(nginx, BOTH)
    until("it is replaced", lambda: nginx.processes("worker process is shutting down"))
    expect(len(are_open(closing + plain)), 10, "a reload")
    nginx.feed(db(two.port))
    until("the old worker ends them", lambda: not are_open(closing[:1] + closing[2:]))
    until("a GET without an answer goes to the other one", lambda: poll.is_open() and b"%d\n" % two.port in poll.got)


@pytest.mark.full
def test_only_a_binary_upgrade_closes_the_sessions_of_old_workers(nginx):
    """A second nginx is only reloaded. Its sessions are older, and must outlast those of the replaced nginx."""
    server = Server()

    def open_sessions(proxy, *doors):
        proxy.feed(db(server.port))
        sessions = [Session(proxy, door) for door in doors]
        until("the sessions are established", lambda: all(session.is_open() and session.got for session in sessions))
        return sessions

    with temporary_nginx(LINE_MODULE) as reloaded:
        reloaded.values.update(zip(DOORS, free_ports(len(DOORS))))
        reloaded.write(BOTH)
        reloaded.start()
        kept = open_sessions(reloaded, "closing", "/closing/socket")
        reload(reloaded, BOTH)
        kept += open_sessions(nginx, "plain", "/plain/socket")
        closed = open_sessions(nginx, "closing", "/closing/socket")
        old = nginx.masters[-1]
        os.kill(old, signal.SIGUSR2)
        nginx.masters.append(until("the new master", lambda: nginx.pid("pid.oldbin") == old and nginx.pid()))
        os.kill(old, signal.SIGQUIT)
        start = time.monotonic()
        until("a session has ended", lambda: not all(session.is_open() for session in closed), 90)
        assert time.monotonic() - start > 59
        until("both sessions have ended", lambda: not any(session.is_open() for session in closed))
        assert all(session.is_open() for session in kept)
        assert nginx.log().count("receives no cluster updates") == 2
        for session in kept:
            session.socket.close()
