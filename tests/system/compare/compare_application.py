"""The application of the compared situations. It runs in threads, so that a start or a stop takes no time on a busy machine."""

import contextlib
import enum
import socket
import threading

EVENT_INTERVAL_S = 1
SLOW_BODY = "slow"


class Mode(enum.Enum):
    WORKING = enum.auto()
    PAGES_FAIL = enum.auto()  # status 503, but the health check passes
    CHECK_FAILS = enum.auto()  # the pages work
    HANGS = enum.auto()  # accepts connections, but answers no new request


class Application:
    """Serves HTTP on the socket `listener`, and responds with the name of its host.

    /health   the health check
    /slow     with `is_slow`, responds with SLOW_BODY after finish_slow_requests()
    /events   an event stream
    /echo     accepts an upgrade, and then echoes each line

    Each response closes its connection. Otherwise, chance would decide whether a request meets a fault on an old connection."""

    def __init__(self, host, listener, is_slow):
        self.host, self.listener, self.is_slow = host, listener, is_slow
        self.mode = Mode.WORKING
        self.connections = set()
        self.slow_requests = 0
        self.may_finish = threading.Event()
        self.has_stopped = threading.Event()
        threading.Thread(target=self.accept_connections, daemon=True).start()

    def finish_slow_requests(self):
        self.may_finish.set()

    def stop(self):
        """Closes the port and all connections, as the end of a process does."""
        self.has_stopped.set()
        for each in self.listener, *self.connections:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def accept_connections(self):
        with self.listener, contextlib.suppress(OSError):
            while True:
                connection, _ = self.listener.accept()
                self.connections.add(connection)
                threading.Thread(target=self.serve_connection, args=[connection], daemon=True).start()

    def serve_connection(self, connection):
        with connection, connection.makefile("rb") as lines, contextlib.suppress(OSError):
            if request_line := lines.readline():
                while lines.readline().strip():
                    pass
                self.serve_request(connection, request_line.split()[1].decode(), lines)
        self.connections.discard(connection)

    def serve_request(self, connection, path, lines):
        if self.mode is Mode.HANGS:
            lines.read()
        elif path == "/echo":
            connection.sendall(b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n")
            for line in lines:
                connection.sendall(line)
        elif path == "/events":
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nX-Accel-Buffering: no\r\nConnection: close\r\n\r\n")
            while not self.has_stopped.wait(EVENT_INTERVAL_S):
                connection.sendall(b"data: tick\n\n")
        elif path == "/slow" and self.is_slow:
            self.slow_requests += 1
            self.may_finish.wait()
            self.respond(connection, 200, SLOW_BODY)
        else:
            failing_mode = Mode.CHECK_FAILS if path == "/health" else Mode.PAGES_FAIL
            self.respond(connection, 503 if self.mode is failing_mode else 200, self.host)

    @staticmethod
    def respond(connection, status, body):
        connection.sendall(f"HTTP/1.1 {status} Status\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n{body}".encode())
