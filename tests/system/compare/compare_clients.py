"""The clients of the compared situations. Each client reduces what it has seen to a cell of the table."""

import concurrent.futures
import contextlib
import dataclasses
import itertools
import re
import socket
import threading
import time

import dnsquery
from cluster import until
from compare_application import SLOW_BODY

SERVICE = "shop"
SERVICE_NAME = f"{SERVICE}.corp.internal"
SITE = "www.corp.internal"
HTTP_PORT, TCP_PORT, CLOSE_FAILING_PORT = 80, 5000, 5001

TICK_S = 0.25
REQUEST_TIMEOUT_S = 15  # longer than nginx holds a request for an instance
DNS_TIMEOUT_S = 5
LAST_REPLY_TIMEOUT_S = 5
DOWN_REQUESTS = 15  # so many requests in a row do not reach the failing half of a split by chance
# Each limit lies between the times of two reactions: a mark cuts after 4 to 6 seconds, and a removal after 10 to 15 seconds.
RANGE_LIMITS_S = 0, 9, 25


def describe_range(seconds):
    for low, high in zip(RANGE_LIMITS_S, RANGE_LIMITS_S[1:]):
        if seconds < high:
            return f"{low}-{high} s"
    return f"over {RANGE_LIMITS_S[-1]} s"


def send_request(method, path, headers="Connection: close\r\n", port=HTTP_PORT, timeout_s=None):
    """Returns the connection to nginx. `headers` has complete lines."""
    connection = socket.create_connection(("127.0.0.1", port), timeout_s)
    connection.sendall(f"{method} {path} HTTP/1.1\r\nHost: {SITE}\r\nContent-Length: 0\r\n{headers}\r\n".encode())
    return connection


@dataclasses.dataclass
class Response:
    head: str = ""
    body: str = ""

    def is_success(self):
        return self.head.startswith("HTTP/1.1 200 ")


def fetch(method, path, headers="", timeout_s=REQUEST_TIMEOUT_S):
    """Returns an empty response after a timeout or a connection error."""
    try:
        with send_request(method, path, f"Connection: close\r\n{headers}", timeout_s=timeout_s) as connection:
            with connection.makefile("rb") as stream:
                head, _, body = stream.read().decode().partition("\r\n\r\n")
    except OSError:
        return Response()
    return Response(head, body)


class Requests:
    """A series of short requests without a cookie."""

    def __init__(self, method):
        self.method = method
        self.responses = []  # futures, in the order of the requests

    def send(self):
        return fetch(self.method, "/")

    def describe(self):
        successes = [future.result().is_success() for future in self.responses]
        if all(successes):
            return "no failure"
        return "failures" if any(successes[-DOWN_REQUESTS:]) else "down"


class StickySession(Requests):
    """A series of requests with the latest cookie from nginx."""

    def __init__(self):
        super().__init__("GET")
        self.cookie_header = ""

    def send(self):
        response = fetch(self.method, "/", self.cookie_header)
        if cookie := re.search(r"^Set-Cookie: ([^;]+)", response.head, re.M):
            self.cookie_header = f"Cookie: {cookie[1]}\r\n"
        return response

    def describe(self):
        responses = [future.result() for future in self.responses]
        if not responses[-1].is_success():
            return "down"
        return "kept" if len({response.body for response in responses if response.is_success()}) == 1 else "moved"


class Resolver:
    """A series of DNS queries for the service. `hosts` is {address: name}."""

    def __init__(self, server, hosts):
        self.server, self.hosts = server, hosts
        self.responses = []

    def send(self):
        """Repeats an unanswered query, as a resolver does. Without systemd, the port is closed while the daemon restarts."""
        deadline = time.monotonic() + DNS_TIMEOUT_S
        while time.monotonic() < deadline:
            if reply := dnsquery.lookup(self.server, SERVICE_NAME, dnsquery.A):
                return "+".join(sorted(self.hosts[socket.inet_ntoa(data)] for _, _, data in reply[1])) or "none"
            time.sleep(TICK_S)
        return "timeout"

    def describe(self):
        """Omits repetitions, because the answer can briefly change back while the observers notice the end of a pause."""
        answers = [future.result() for future in self.responses]
        distinct = list(dict.fromkeys(answers))
        return ", ".join(distinct if distinct[-1] == answers[-1] else [*distinct, answers[-1]])


class SlowRequest:
    """A request that the first instance is working on."""

    def __init__(self, method):
        self.response = self.ended_at = None
        threading.Thread(target=self.await_response, args=[method], daemon=True).start()

    def await_response(self, method):
        self.response = fetch(method, "/slow", timeout_s=None)
        self.ended_at = time.monotonic()

    def describe(self, describe_time):
        if self.ended_at is None:
            return "hangs"
        if self.response.body == SLOW_BODY:
            return "kept"
        return ("retried" if self.response.is_success() else "cut") + describe_time(self.ended_at)


class Stream:
    """A connection to the first instance that stays open. With the path /echo, the application repeats what the client sends."""

    def __init__(self, path, port=HTTP_PORT):
        self.is_echoed = path == "/echo"
        headers = "Upgrade: websocket\r\nConnection: upgrade\r\n" if self.is_echoed else "Connection: close\r\n"
        self.connection = send_request("GET", path, headers, port)
        self.ended_at = None
        self.has_news = threading.Event()  # data has arrived, or the connection has ended
        head = self.connection.recv(4096)
        assert head.startswith(b"HTTP/1.1 101 " if self.is_echoed else b"HTTP/1.1 200 "), head
        threading.Thread(target=self.read_to_end, daemon=True).start()

    def read_to_end(self):
        with contextlib.suppress(OSError):
            while self.connection.recv(4096):
                self.has_news.set()
        self.ended_at = time.monotonic()
        self.has_news.set()

    def send_message(self):
        with contextlib.suppress(OSError):
            self.connection.sendall(b"message\n")

    def describe(self, describe_time):
        """A connection that ends only because of the last message has been dead without the client's knowledge, so it hangs."""
        if self.ended_at:
            return "cut" + describe_time(self.ended_at)
        self.has_news.clear()
        if self.is_echoed:
            self.send_message()
        return "kept" if self.has_news.wait(LAST_REPLY_TIMEOUT_S) and not self.ended_at else "hangs"


class Clients:
    """All clients of a situation. `dns_server` is (address, port), and `hosts` is {address: name}."""

    def __init__(self, dns_server, hosts):
        self.series = {"GET": Requests("GET"), "POST": Requests("POST"), "Sticky session": StickySession(),
                       "DNS": Resolver(dns_server, hosts)}
        self.connections = {}
        self.pool = concurrent.futures.ThreadPoolExecutor(max_workers=200)
        self.sending = threading.Lock()
        self.is_finished = False
        self.longest_stall_s = 0  # how much too late this process has woken up

    def open_connections(self, application):
        """Opens the long connections and the sticky session. `application` must be the only instance."""
        assert self.series["Sticky session"].send().is_success() and self.series["Sticky session"].cookie_header
        self.connections = {"Slow GET": SlowRequest("GET"), "Slow POST": SlowRequest("POST"), "Event stream": Stream("/events"),
                            "WebSocket": Stream("/echo"), "TCP": Stream("/echo", TCP_PORT),
                            "TCP, close=failing": Stream("/echo", CLOSE_FAILING_PORT)}
        until("the slow requests have arrived", lambda: application.slow_requests == 2)

    def start(self):
        threading.Thread(target=self.send_requests, daemon=True).start()

    def send_requests(self):
        for name in itertools.cycle(["GET", "POST", "GET", "Sticky session"]):
            with self.sending:
                if self.is_finished:
                    return
                for series in self.series[name], self.series["DNS"]:
                    series.responses.append(self.pool.submit(series.send))
                if name == "POST" and self.connections:
                    self.connections["WebSocket"].send_message()
            before = time.monotonic()
            time.sleep(TICK_S)
            self.longest_stall_s = max(self.longest_stall_s, time.monotonic() - before - TICK_S)

    @contextlib.contextmanager
    def between_requests(self):
        """Runs a `with` block while no short request is in progress, unless nginx holds the request. A fault would hit a
        short request only by chance; the slow requests show what happens then."""
        with self.sending:
            concurrent.futures.wait([future for series in self.series.values() for future in series.responses[-1:]], timeout=0.5)
            yield

    def finish(self, start, with_times):
        """Stops the clients, and returns {column: cell}. Durations count from the monotonic time `start`."""
        def describe_time(moment):
            return f" {describe_range(moment - start)}" if with_times else ""

        with self.sending:
            self.is_finished = True
        cells = {name: self.pool.submit(connection.describe, describe_time) for name, connection in self.connections.items()}
        for name, connection in self.connections.items():
            if connection.ended_at:
                print(f"{name} ended after {connection.ended_at - start:.1f} s")
        return {**{name: series.describe() for name, series in self.series.items()},
                **{name: future.result() for name, future in cells.items()}}
