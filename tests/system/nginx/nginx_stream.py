"""The directives that load the stream module, and a client for TCP and UDP sessions through nginx."""

import contextlib
import socket

from nginx import DEADLINE_S
from nginx_program import load_stream_directive
from paths import NGINX_STREAM_MODULE

STREAM = NGINX_STREAM_MODULE
LOAD = f"{load_stream_directive()} load_module %(module)s; load_module {STREAM};"


class Session:
    """A TCP or UDP session with a backend, through the nginx port named `door`."""

    def __init__(self, nginx, door, text=b"?\n"):
        self.socket = socket.socket(type=socket.SOCK_DGRAM if door == "udp" else socket.SOCK_STREAM)
        self.socket.settimeout(DEADLINE_S)
        self.name, self.got = door, b""
        if door.startswith("/"):
            door, text = "http", f"GET {door} HTTP/1.1\r\nHost: x\r\nUpgrade: x\r\n\r\n".encode()
        self.socket.connect(("127.0.0.1", nginx.values[door]))
        self.socket.sendall(text)

    def port(self):
        """Of who answers; None: nginx has closed the connection."""
        with contextlib.suppress(ConnectionError):
            return int(self.socket.recv(100) or 0) or None
        return None

    def query(self):
        self.socket.sendall(b"?\n")
        return self.port()

    def is_open(self):
        self.socket.setblocking(False)
        try:
            while more := self.socket.recv(65536):
                self.got += more
        except BlockingIOError:
            return True
        except ConnectionError:
            pass
        finally:
            self.socket.settimeout(DEADLINE_S)
        return False
