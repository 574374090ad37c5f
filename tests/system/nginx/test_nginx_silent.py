"""Tests nginx with backend machines that stop responding. Each machine is a network namespace with a web server."""

import contextlib
import http.client
import re
import select
import subprocess
import sys
import threading
import time

import pytest

import namespaces
from blocking_backend import PORT
from nginx import CONFIG, LINE_MODULE, expect, start_backend, temporary_nginx, until
from nginx_stream import LOAD, Session
from traffic_cluster import send_request

pytestmark = [pytest.mark.plain, pytest.mark.namespaces("net", "pid"), pytest.mark.needs("nginx_module")]

UPLOAD_BYTES = 32 << 20  # more than the buffers of both sides hold
STREAM = """stream {
    upstream well { hivemind service=well; } server { listen 127.0.0.1:%(well)d; proxy_pass well; }
    upstream ill { hivemind service=ill; } server { listen 127.0.0.1:%(ill)d; proxy_pass ill; }
    upstream closing { hivemind service=ill close=failing; } server { listen 127.0.0.1:%(closing)d; proxy_pass closing; }
}"""


class Machine:
    def __init__(self, netns, name):
        self.netns, self.name = netns, name
        self.start_server()

    def start_server(self):
        self.server = subprocess.Popen([*self.netns.inside, sys.executable, "-m", "blocking_backend", self.name])
        until(f"{self.name} serves", lambda: self.query("/count") == "0")

    def reboot(self):
        """The machine loses its connections without closing them."""
        self.netns.reboot()
        self.server.kill()
        self.server.wait()
        self.start_server()

    def endpoint(self, service, state="passing"):
        return f"endpoint {service} {self.netns.address}:{PORT} 1 {state} {self.name}"

    def query(self, path):
        with contextlib.suppress(OSError):
            connection = http.client.HTTPConnection(self.netns.address, PORT, timeout=5)
            with contextlib.closing(connection):
                connection.request("GET", path)
                return connection.getresponse().read().decode()
        return None

    def cut(self):
        """What is sent to it is lost without a word."""
        subprocess.run(["ip", "neighbor", "replace", self.netns.address, "lladdr", namespaces.UNUSED_MAC,
                        "dev", "bridge0", "nud", "permanent"], check=True)

    def heal(self):
        subprocess.run(["ip", "neighbor", "delete", self.netns.address, "dev", "bridge0"], check=True)


class Person(threading.Thread):
    """Sends one request, and notes the answer and how long it took."""

    def __init__(self, nginx, path, host, method="GET", body=None):
        super().__init__(daemon=True)
        self.nginx, self.path, self.host, self.method, self.body = nginx, path, host, method, body
        self.answer, self.seconds = None, None
        self.start()

    def run(self):
        start = time.monotonic()
        connection = http.client.HTTPConnection("127.0.0.1", self.nginx.http, timeout=30)
        with contextlib.closing(connection):
            connection.request(self.method, self.path, self.body, {"Host": self.host})
            response = connection.getresponse()
            self.answer = response.status, response.read().decode()
        self.seconds = time.monotonic() - start

    def waits(self):
        return self.seconds is None


@pytest.fixture
def machines():
    with contextlib.closing(namespaces.Net(2)) as net:
        net.add("10.9.0.254/24")
        # The web servers end with the PID namespace.
        yield [Machine(netns, name) for netns, name in zip(net.namespaces, ("well", "ill"))]


@pytest.fixture
def nginx():
    with temporary_nginx(LINE_MODULE) as nginx:
        nginx.values.update(well=5001, ill=5002, closing=5003)
        nginx.write(CONFIG.replace("load_module %(module)s;", LOAD).replace(
            "access_log off;", "access_log off; client_max_body_size 0;") + STREAM)
        nginx.start()
        yield nginx


def test_requests_end_on_a_removed_host_but_finish_on_a_withdrawn_host(nginx, machines):
    """One machine is withdrawn and finishes its work, the other falls silent and is removed. Requests to the
    silent one end soon; those to the first are never cut off, however long they take."""
    well, ill = machines
    port = start_backend()
    vhosts = "vhost well.example well", "vhost ill.example ill"
    expect(nginx.feed(well.endpoint("well"), ill.endpoint("ill"), *vhosts), "ok")
    for _ in range(8):  # so that connections are kept
        expect(nginx.get("/", "ill.example"), (200, "ill"))
    patient = [Person(nginx, "/wait", "well.example"),
               Person(nginx, "/wait", "well.example", "POST", bytes(UPLOAD_BYTES))]
    working = Person(nginx, "/wait", "ill.example")
    order = Person(nginx, "/wait", "ill.example", "POST", b"once")
    sessions = [Session(nginx, door, b"GET /wait HTTP/1.0\r\n\r\n") for door in ("well", "ill")]
    until("they are under way", lambda: (well.query("/count"), ill.query("/count")) == ("3", "11"))
    ill.cut()
    late = Session(nginx, "ill", b"GET / HTTP/1.0\r\n\r\n")
    crowd = [Person(nginx, "/", "ill.example") for _ in range(20)]
    elsewhere = f"127.0.0.1:{port} 1 passing h"
    expect(nginx.feed(f"endpoint well {elsewhere}", f"endpoint ill {elsewhere}", *vhosts), "ok")
    until("all of the silent machine are answered",
          lambda: not any(person.waits() for person in [*crowd, working, order]))
    expect({person.answer for person in [*crowd, working]}, {(200, str(port))}, "by the other one")
    assert max(person.seconds for person in [*crowd, working, order]) < 12, "nobody waits for a minute"
    expect(order.answer[0], 504, "an order is not sent twice")
    assert all(person.waits() for person in patient), [person.answer for person in patient]
    until("a TCP session at the silent machine ends", lambda: not sessions[1].is_open())
    until("one that was not connected yet goes elsewhere", lambda: not late.is_open())
    assert sessions[0].is_open() and late.got.endswith(b"%d" % port), late.got
    well.query("/go")
    until("the patient ones are answered", lambda: not any(person.waits() for person in patient))
    expect([person.answer for person in patient], [(200, "well"), (200, f"well {UPLOAD_BYTES}")])
    ill.heal()


def test_requests_return_immediately_to_a_recovered_machine(nginx, machines):
    """The only machine of a site is silent, but not removed. Few wait for it, and when it is back requests go
    there at once, whatever TCP's next attempt waits for."""
    _, ill = machines
    expect(nginx.feed(ill.endpoint("ill", "suspect"), "vhost ill.example ill"), "ok")
    ill.cut()
    people = []

    def refused():
        people.append(Person(nginx, "/", "ill.example"))
        people[-1].join(0.1)
        return people[-1].answer and people[-1].answer[0] == 502

    until("few wait", lambda: sum(bool(refused()) for _ in range(8)) >= 5)
    for _ in range(3):  # by turns, and not only when TCP's attempts for the first one are over
        until("the others are answered at once", refused)
        until("another one finds out", lambda: not refused(), 5)
    ill.heal()
    back = time.monotonic()
    until("it is used again", lambda: nginx.get("/", "ill.example") == (200, "ill"))
    assert time.monotonic() - back < 3, f"after {time.monotonic() - back:.1f} s"


def test_requests_leave_a_suspect_machine_only_if_it_is_unresponsive(nginx, machines):
    well, ill = machines
    nginx.stop()
    nginx.write(CONFIG.replace("hivemind vhost=$host", "hivemind vhost=$host close=unresponsive"))
    nginx.start()
    port = start_backend()
    vhosts = "vhost well.example well", "vhost ill.example ill"
    expect(nginx.feed(well.endpoint("well"), ill.endpoint("ill"), *vhosts), "ok")
    slow, lost = (Person(nginx, "/wait", site) for site in ("well.example", "ill.example"))
    order = Person(nginx, "/wait", "ill.example", "POST", b"once")
    until("the requests have arrived", lambda: (well.query("/count"), ill.query("/count")) == ("1", "2"))
    ill.cut()
    others = [f"endpoint {service} 127.0.0.1:{port} 1 passing h" for service in ("well", "ill")]
    expect(nginx.feed(well.endpoint("well", "suspect"), others[0], ill.endpoint("ill", "suspect"), others[1], *vhosts), "ok")
    until("the GET request has moved", lambda: not lost.waits())
    expect(lost.answer, (200, str(port)))
    ill.heal()
    for machine in machines:
        machine.query("/go")
    until("the other requests are answered", lambda: not slow.waits() and not order.waits())
    expect([slow.answer, order.answer], [(200, "well"), (200, "ill 4")])


def test_requests_leave_a_marked_machine_only_for_a_passing_instance(nginx, machines):
    """Both services have an instance on the silent machine, and only `ill` has another instance."""
    _, ill = machines
    port = start_backend()
    vhosts = "vhost well.example well", "vhost ill.example ill"
    expect(nginx.feed(ill.endpoint("well"), ill.endpoint("ill"), *vhosts), "ok")
    staying, leaving = (Person(nginx, "/wait", site) for site in ("well.example", "ill.example"))
    until("the requests have arrived", lambda: ill.query("/count") == "2")
    ill.cut()
    first = Person(nginx, "/", "well.example")
    expect(nginx.feed(ill.endpoint("well", "marked"), ill.endpoint("ill", "marked"), f"endpoint ill 127.0.0.1:{port} 1 passing h", *vhosts), "ok")
    until("the request with an alternative has left", lambda: not leaving.waits())
    expect(leaving.answer, (200, str(port)))
    later = [Person(nginx, "/", "well.example") for _ in range(5)]
    sessions = [Session(nginx, "well", b"GET / HTTP/1.0\r\n\r\n") for _ in range(5)]
    later[-1].join(0.2)
    ill.heal()
    ill.query("/go")
    until("the other requests are answered", lambda: not any(person.waits() for person in (staying, first, *later)))
    expect({person.answer for person in (staying, first, *later)}, {(200, "ill")})
    until("the sessions have ended", lambda: not any(session.is_open() for session in sessions))
    assert all(session.got.endswith(b"ill") for session in sessions)


def test_a_mark_ends_only_what_can_be_repeated(nginx, machines):
    well, ill = machines
    vhost = "vhost ill.example ill"
    expect(nginx.feed(ill.endpoint("ill"), vhost), "ok")
    order = Person(nginx, "/wait", "ill.example", "POST", b"once")
    events = Session(nginx, "http", b"GET /events HTTP/1.0\r\nHost: ill.example\r\n\r\n")
    session = Session(nginx, "ill", b"GET /wait HTTP/1.0\r\n\r\n")
    until("the first event has arrived", lambda: events.is_open() and b"first" in events.got)
    page = Person(nginx, "/wait", "ill.example")
    closing = Session(nginx, "closing", b"GET /wait HTTP/1.0\r\n\r\n")
    until("the requests have arrived", lambda: ill.query("/count") == "5")
    ill.cut()
    unconnected = Session(nginx, "ill", b"GET / HTTP/1.0\r\n\r\n")
    expect(nginx.feed(ill.endpoint("ill", "marked"), well.endpoint("ill"), vhost), "ok")
    well.query("/go")
    until("the GET request has moved", lambda: not page.waits())
    expect(page.answer, (200, "well"))
    until("the unconnected session has moved", lambda: not unconnected.is_open())
    assert unconnected.got.endswith(b"well"), unconnected.got
    until("close=failing has ended its session", lambda: not closing.is_open())
    closed, _, _ = select.select([events.socket, session.socket], [], [], 1)
    assert not closed and order.waits(), order.answer

    ill.heal()
    expect(nginx.feed(ill.endpoint("ill"), well.endpoint("ill"), vhost), "ok")
    ill.query("/go")
    until("the other responses are complete", lambda: not (order.waits() or events.is_open() or session.is_open()))
    expect(order.answer, (200, "ill 4"))
    assert b"last" in events.got and session.got.endswith(b"ill"), (events.got, session.got)


@pytest.mark.parametrize("is_only_instance", [False, True])
def test_streams_end_when_a_marked_machine_has_rebooted(nginx, machines, is_only_instance):
    """The machine returns before its removal, and nginx has no data to send that the machine could refuse."""
    well, ill = machines
    vhost = "vhost ill.example ill"
    expect(nginx.feed(ill.endpoint("ill"), vhost), "ok")
    events = Session(nginx, "http", b"GET /events HTTP/1.0\r\nHost: ill.example\r\n\r\n")
    session = Session(nginx, "ill", b"GET /wait HTTP/1.0\r\n\r\n")
    until("the requests have arrived", lambda: ill.query("/count") == "2" and events.is_open() and b"first" in events.got)
    ill.reboot()
    assert events.is_open() and session.is_open()
    others = [] if is_only_instance else [well.endpoint("ill")]
    expect(nginx.feed(ill.endpoint("ill", "marked"), *others, vhost), "ok")
    until("the stream and the session have ended", lambda: not (events.is_open() or session.is_open()))


def test_errors_count_while_a_host_is_only_suspected(nginx):
    port = start_backend()
    unserved = {"passing": "0", "suspect": "0", "failing": "1", "marked": "1", "braked": "1"}
    expect(nginx.feed(*(f"endpoint {state} 127.0.0.1:{port} 1 {state} h" for state in unserved),
                      *(f"vhost {state}.example {state}" for state in unserved)), "ok")
    for state in unserved:
        expect(nginx.get(f"/x/busy/{port}", f"{state}.example")[0], 503)

    def read_counter(name):
        metrics = send_request(nginx.http, "/status", {"Accept": "text/plain"})[1]
        return dict(re.findall(rf'^hivemind_nginx_service_{name}_total{{service="(\w+)"}} (\d+)', metrics, re.M))

    until("the errors are counted", lambda: read_counter("errors") == dict.fromkeys(unserved, "1"))
    until("only the outages explain an error", lambda: read_counter("unserved") == unserved)


@pytest.mark.full
def test_sessions_outlast_a_long_stall_of_all_instances(nginx, machines):
    """The machines of a rack return together, but their marks end one after the other."""
    well, ill = machines
    expect(nginx.feed(ill.endpoint("ill")), "ok")
    sessions = [Session(nginx, door, b"GET /wait HTTP/1.0\r\n\r\n") for door in ("closing", "closing", "ill")]
    until("the sessions have arrived", lambda: ill.query("/count") == "3")
    ill.cut()
    sessions[0].socket.sendall(b"unacknowledged")
    expect(nginx.feed(ill.endpoint("ill", "marked"), well.endpoint("ill", "marked")), "ok")
    closed, _, _ = select.select([session.socket for session in sessions], [], [], 13)
    assert not closed, "by default, the kernel ends a connection after nine keepalive probes"
    returned = time.monotonic()
    expect(nginx.feed(ill.endpoint("ill", "marked"), well.endpoint("ill")), "ok")
    until("a session has ended", lambda: not all(session.is_open() for session in sessions))
    assert time.monotonic() - returned > 1, "the second mark had no time to end"
    until("close=failing has ended both sessions", lambda: not any(session.is_open() for session in sessions[:2]))
    closed, _, _ = select.select([sessions[2].socket], [], [], 11)
    assert not closed, "neither the mark nor the probes end an ordinary session"
    expect(nginx.feed(well.endpoint("ill")), "ok")
    until("the removal has ended that session", lambda: not sessions[2].is_open())
    ill.heal()
