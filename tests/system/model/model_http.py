"""The applications behind nginx and the clients in front of it. A step sends hundreds of requests, so both sides keep
their connections open, and parse only the HTTP that they need."""

import base64
import contextlib
import functools
import socket
import ssl
import tempfile
import threading
import typing

from cluster import DEADLINE_S
from model_names import BROKEN_PAGE, CLIENTS, FORGED_USER, PASSWORDS, SIGN_IN_URL, login_answer
from nginx import CERTIFICATE

TLS_HANDSHAKE = b"\x16"


def read_head(stream):
    """Returns the second word of the first line, which is the path or the status, and the headers with lowercase names."""
    words = stream.readline().decode().split()
    if not words:
        raise ConnectionResetError("the peer has closed the connection")
    headers = {}
    while line := stream.readline().decode().strip():
        name, _, value = line.partition(":")
        headers[name.lower()] = value.strip()
    return words[1], headers


@functools.cache
def tls_context():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with tempfile.NamedTemporaryFile("w") as file:
        print(CERTIFICATE, file=file, flush=True)
        context.load_cert_chain(file.name)
    return context


class Application:
    """Accepts HTTP and HTTPS on one port, and describes each request in the headers of its response. Also acts as a login service."""

    login_checks = 0  # of all applications

    def __init__(self, stack, endpoint, address):
        self.endpoint, self.address = endpoint, address
        self.mode = "stopped"
        self.broken_requests = 0
        self.listener = None
        self.set_mode("working")
        stack.callback(self.set_mode, "stopped")

    def set_mode(self, mode):
        self.mode = mode
        if mode == "stopped" and self.listener:
            self.listener.shutdown(socket.SHUT_RDWR)  # wakes the thread in accept()
            self.listener = None
        elif mode != "stopped" and not self.listener:
            self.listener = socket.create_server(self.address)
            threading.Thread(target=self.accept_connections, args=[self.listener], daemon=True).start()

    def accept_connections(self, listener):
        with listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve_connection, args=[listener.accept()[0]], daemon=True).start()

    def serve_connection(self, connection):
        with connection, contextlib.suppress(OSError):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if connection.recv(1, socket.MSG_PEEK) == TLS_HANDSHAKE:
                with tls_context().wrap_socket(connection, server_side=True) as encrypted:
                    self.serve_requests(encrypted, "https")
            else:
                self.serve_requests(connection, "http")

    @staticmethod
    def answer_check(login, headers):
        Application.login_checks += 1
        user = headers["user-agent"]
        return (f"HTTP/1.1 {login_answer(login, user, headers['x-forwarded-uri'])} Answer\r\nRemote-User: {user}\r\n"
                f"Location: {SIGN_IN_URL}\r\nContent-Length: 6\r\n\r\nsecret").encode()

    def serve_requests(self, connection, scheme):
        with connection.makefile("rb") as stream:
            while True:
                path, headers = read_head(stream)
                stream.read(int(headers.get("content-length", 0)))
                if self.mode == "stopped":
                    return
                if path == BROKEN_PAGE:
                    self.broken_requests += 1
                    connection.sendall(b"HTTP/1.1 ")  # nginx counts no failure if a reused connection closes without data
                    return
                status = "503 Sick" if path == "/health" and self.mode == "sick" else "200 OK"
                if path.startswith("/login?"):
                    connection.sendall(self.answer_check(path.partition("?")[2], headers))
                    continue
                caching = "max-age=3600" if path.endswith("/cached") else "no-store"
                connection.sendall(f"HTTP/1.1 {status}\r\nContent-Length: 0\r\nCache-Control: {caching}\r\n"
                                   f"X-Host: {self.endpoint[0]}\r\nX-Port: {self.endpoint[1]}\r\nX-Scheme: {scheme}\r\n"
                                   f"Remote-User: {headers.get('remote-user', '')}\r\nX-Frame-Options: backend\r\n"
                                   f"X-Path: {path}\r\nX-Prefix: {headers.get('x-forwarded-prefix', '')}\r\n\r\n".encode())
                if headers.get("connection") == "close":
                    return


class Response(typing.NamedTuple):
    status: int
    headers: dict

    @property
    def endpoint(self):
        return (self.headers["x-host"], int(self.headers["x-port"])) if "x-host" in self.headers else None

    @property
    def cookie(self):
        """NAME=VALUE, or an empty string."""
        return self.headers.get("set-cookie", "").partition(";")[0]

    @property
    def has_failed_login(self):
        """Whether the login service has failed, so that nginx has not decided about the client."""
        return self.headers.get("x-reason") == "login_failed"

    def __str__(self):
        return f"status {self.status}" + (f" from {self.endpoint}" if self.endpoint else "")


class Clients:
    """One connection to an nginx for each source address."""

    def __init__(self, port):
        self.port = port
        self.streams = {}

    def send(self, request, cookie=""):
        source, *forwarded_for = CLIENTS[request.client]
        if source not in self.streams:
            with socket.create_connection(("127.0.0.1", self.port), DEADLINE_S, (source, 0)) as connection:
                self.streams[source] = connection.makefile("rwb")
        stream = self.streams[source]
        headers = {"Host": request.domain, "Cookie": cookie, "X-Preview": request.preview,
                   "User-Agent": request.client, "Remote-User": FORGED_USER, "Content-Length": request.body_bytes,
                   "X-Forwarded-For": ",".join(forwarded_for), "X-Forwarded-Host": request.forwarded_host}
        if request.client in PASSWORDS:
            headers["Authorization"] = "Basic " + base64.b64encode(f"office:{PASSWORDS[request.client]}".encode()).decode()
        lines = [f"{request.method} {request.path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items() if value), "",
                 "x" * request.body_bytes]
        stream.write("\r\n".join(lines).encode())
        stream.flush()
        status, headers = read_head(stream)
        stream.read(int(headers["content-length"]))
        if headers["connection"] == "close":
            self.streams.pop(source).close()
        return Response(int(status), headers)

    def disconnect(self):
        while self.streams:
            self.streams.popitem()[1].close()
