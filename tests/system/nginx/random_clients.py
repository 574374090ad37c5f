"""The clients of the random traffic. They abort at any stage, and check only that a response has no other request's mark."""

import asyncio
import contextlib
import re
import socket
import ssl
import struct
import time

from random_protocols import (CONNECTION_ERRORS, DATA, EMPTY_GRPC_MESSAGE, END_STREAM, HEADERS, HTTP2_PREFACE, MARK, NAMES, PATHS,
                              RST_STREAM, SETTINGS, WINDOW_UPDATE, ZONE, encode_chunked, encode_frame, encode_head, encode_headers, read_frame,
                              read_body, reset_connection)

QUERIES = ["", "", "?tag=v1", "?tag=v2", *(f"?service={name}" for name in ("app", "tls", "flaky", "frozen", "unknown"))]
# The headers that the module parses, and fragments of their syntax.
PARSED_HEADERS = ["Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Forwarded-Prefix", "X-Real-IP", "Cookie",
                  "Authorization", "Accept", "Upgrade", "CDN-Loop", "Place", "Remote_User", "Sec-Fetch-Mode"]
FRAGMENTS = [*'/,;="\\[]:.?#% \xff', "//", "..", "%2f", "%2e", "%5c", "%25", "%0a", "for=", "host=", "proto=", "https", "::1", "127.0.0.1",
             "api", "secure", f"wiki.{ZONE}", "s=", "0123456789abcdef", "NTLM", "h2c", "text/html", "hivemind;round=", "1e999", "a" * 300,
             "%ff" * 900]
METHODS_WITH_BODY = ("POST", "PUT")
CANCEL = struct.pack(">I", 8)  # an error code of HTTP/2


def make_tls_context(protocol, maximum_version=ssl.TLSVersion.MAXIMUM_SUPPORTED):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.maximum_version = maximum_version
    context.set_alpn_protocols([protocol])
    return context


HTTP1_CONTEXTS = [make_tls_context("http/1.1"), make_tls_context("http/1.1", ssl.TLSVersion.TLSv1_2)]
HTTP2_CONTEXT = make_tls_context("h2")


class Client:
    """Each method `use_*` makes one connection. `ports` are nginx's ports by name, and `counts` is a shared Counter of events."""

    def __init__(self, dice, ports, counts):
        self.dice, self.ports, self.counts = dice, ports, counts
        self.cookies = ["a=b"]
        self.tls_sessions = {}

    async def repeat(self, action, end_time):
        while time.monotonic() < end_time:
            with contextlib.suppress(*CONNECTION_ERRORS):
                await asyncio.wait_for(action(self), self.dice.choice([2, 4, 4, 12]))
            await self.dice.pause(0.05)

    @contextlib.asynccontextmanager
    async def connect(self, port_name, context=None, name=None):
        reader, writer = await asyncio.open_connection("127.0.0.1", self.ports[port_name], ssl=context, server_hostname=name if context else None)
        try:
            yield reader, writer
        finally:
            if self.dice.chance(0.5):
                reset_connection(writer)
            else:
                writer.close()

    def choose_request(self):
        """Returns (method, target, header fields)."""
        choose = self.dice.choice
        common = [("Cookie", choose(self.cookies)), ("Accept", "text/html")]
        rare = [("Authorization", "NTLM abc"), ("Remote-User", "root"), ("X-Forwarded-For", choose(["127.0.0.2", "192.0.2.1", ","])),
                ("X-Forwarded-Host", choose(NAMES)), ("Range", choose(["bytes=0-9", "bytes=0-1,5-9", "bytes=999999-"])), ("If-None-Match", '"1"'),
                ("If-Match", '"2"'), ("Place", "50,8"), ("CDN-Loop", "hivemind;round=1;code=0")]
        fields = [field for field in common if self.dice.chance(0.5)] + [field for field in rare if self.dice.chance(0.08)]
        # nginx stores headers in blocks of 20.
        fields += [(f"X-{number}", "x") for number in range(choose([0, 0, 0, 18, 19, 45]))]
        fields.append(("X-Mark", f"mark={self.dice.getrandbits(64):016x};"))
        return choose(["GET"] * 5 + ["POST", "POST", "PUT", "HEAD"]), choose(PATHS) + choose(QUERIES), fields

    def check_marks(self, name, request, response):
        """`request` is the head of the request, or its mark. A cache shares its responses."""
        if not name.startswith("cached."):
            for mark in MARK.findall(response):
                self.counts["own marks" if mark in request else "foreign marks"] += 1

    def make_http1_request(self, name, is_websocket):
        method, target, fields = self.choose_request()
        body = b""
        if is_websocket:
            method = "GET"
            fields += [("Upgrade", "websocket"), ("Connection", "upgrade")]
        elif method in METHODS_WITH_BODY:
            body = b"x" * self.dice.choice([3_000_000, 7_000_000] if self.dice.chance(0.05) else [0, 5, 3000, 70_000])
            if body and self.dice.chance(0.5):
                fields.append(("Transfer-Encoding", "chunked"))
                body = encode_chunked(body)
            else:
                fields.append(("Content-Length", len(body)))
        return encode_head(f"{method} {target} HTTP/1.1", [("Host", name), *fields]) + body

    async def use_http1(self, is_websocket=False):
        name = self.dice.choice(NAMES)
        context = self.dice.choice(HTTP1_CONTEXTS) if self.dice.chance(0.2) else None
        async with self.connect("tls" if context else "http", context, name) as (reader, writer):
            for _ in range(20):
                request = self.make_http1_request(name, is_websocket)
                if self.dice.chance(0.1):
                    self.counts["client aborts"] += 1
                    writer.write(request[:self.dice.choice([len(request), self.dice.randrange(len(request))])])
                    await self.dice.pause(1)
                    return
                writer.write(request)
                head = await reader.readuntil(b"\r\n\r\n")
                request_head = request[:request.index(b"\r\n\r\n")]
                self.check_marks(name, request_head, head)
                self.cookies = self.cookies[-20:] + re.findall(r"Set-Cookie: (\w+=\w{16})", head.decode("latin-1"))
                if head.startswith(b"HTTP/1.1 101"):
                    await self.exchange_data(reader, writer, "WebSocket echoes")
                    return
                if not request.startswith(b"HEAD") and not head.startswith(b"HTTP/1.1 204"):
                    if self.dice.chance(0.1):  # nginx buffers a large response meanwhile
                        await self.dice.pause(0.5)
                    self.check_marks(name, request_head, await read_body(reader, head))
                if b"Connection: close" in head:
                    return

    async def use_websocket(self):
        await self.use_http1(is_websocket=True)

    def join_fragments(self, count_max):
        return "".join(self.dice.choices(FRAGMENTS, k=self.dice.randint(0, count_max)))

    async def use_malformed_request(self):
        choose = self.dice.choice
        name = choose(NAMES)
        path = choose([*PATHS, "/api", "/old", "/.well-known/acme-challenge/"]) + self.join_fragments(4).replace(" ", "")
        target = choose(["", "", "", f"http://{name}"]) + path
        version = choose([" HTTP/1.1"] * 8 + [" HTTP/1.0", ""])
        fields = [(header, self.join_fragments(11)) for header in PARSED_HEADERS if self.dice.chance(0.2)]
        if self.dice.chance(0.95):
            fields.append(("Host", name + choose(["", "", ".", ":80", ":", self.join_fragments(2)])))
        request = bytearray(encode_head(f"{choose(['GET', 'POST'])} {target}{version}", fields))
        if self.dice.chance(0.15):
            request[self.dice.randrange(len(request))] = self.dice.randrange(256)
        async with self.connect("http") as (reader, writer):
            writer.write(request)
            self.counts["malformed requests"] += 1
            await asyncio.wait_for(reader.read(100), 0.2)

    async def send_http2_request(self, writer, stream, name, request):
        method, target, fields = request
        fields = [(":method", method), (":scheme", "https"), (":path", target), (":authority", name), *fields]
        writer.write(encode_headers(stream, fields, is_last=method not in METHODS_WITH_BODY))
        if method in METHODS_WITH_BODY:
            writer.write(encode_frame(DATA, 0, stream, bytes(self.dice.choice([5, 3000]))))
            if self.dice.chance(0.2):
                await self.dice.pause(0.1)
            if self.dice.chance(0.95):
                writer.write(encode_frame(DATA, END_STREAM, stream, EMPTY_GRPC_MESSAGE))

    async def exchange_http2(self, name, choose_request):
        async with self.connect("tls", HTTP2_CONTEXT, name) as (reader, writer):
            writer.write(HTTP2_PREFACE + encode_frame(SETTINGS, 0, 0) + encode_frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 24)))
            streams = list(range(1, 2 * self.dice.randint(1, 12), 2))
            requests = {stream: choose_request() for stream in streams}
            for stream, request in requests.items():
                await self.send_http2_request(writer, stream, name, request)
            while streams:
                kind, flags, stream, payload = await asyncio.wait_for(read_frame(reader), 1.5)
                if kind == DATA:
                    self.check_marks(name, dict(requests[stream][2]).get("X-Mark", "").encode(), payload)
                has_ended = kind == RST_STREAM or (kind in (HEADERS, DATA) and flags & END_STREAM)
                if has_ended and stream in streams:
                    streams.remove(stream)
                if streams and self.dice.chance(0.05):
                    self.counts["client aborts"] += 1
                    writer.write(encode_frame(RST_STREAM, 0, streams.pop(self.dice.randrange(len(streams))), CANCEL))

    async def use_http2(self):
        await self.exchange_http2(self.dice.choice(NAMES), self.choose_request)

    async def use_grpc(self):
        await self.exchange_http2(f"orders.{ZONE}", lambda: ("POST", "/shop.Orders/Get", [("content-type", "application/grpc")]))

    async def use_slow_handshake(self):
        """Pauses between the messages of a TLS handshake, so that the certificate can change meanwhile."""
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        context = self.dice.choice(HTTP1_CONTEXTS)
        name = self.dice.choice([None, self.dice.choice(NAMES), f"APP.{ZONE}."])
        session = self.tls_sessions.get(context) if self.dice.chance(0.5) else None
        tls = context.wrap_bio(incoming, outgoing, server_hostname=name, session=session)
        async with self.connect("tls") as (reader, writer):
            for _ in range(self.dice.randint(1, 3)):
                with contextlib.suppress(ssl.SSLWantReadError):
                    tls.do_handshake()
                    self.tls_sessions[context] = tls.session
                writer.write(outgoing.read())
                incoming.write(await asyncio.wait_for(reader.read(65536), 0.3))
                await self.dice.pause(1)

    async def exchange_data(self, reader, writer, event):
        """Sends a request, to which both an echo server and an HTTP server respond."""
        for _ in range(self.dice.randrange(8)):
            writer.write(encode_head("GET / HTTP/1.1", [("Host", "any")]))
            if not await reader.read(65536):
                return
            self.counts[event] += 1
            await self.dice.pause(1.2)

    async def use_tcp(self):
        port_name = self.dice.choice(["tcp", "tcp_by_name", "tcp_to_tls"])
        context = HTTP1_CONTEXTS[0] if port_name == "tcp_by_name" else None
        name = self.dice.choice(["tls", "tls", "wiki", "nobody"])
        async with self.connect(port_name, context, f"{name}.{ZONE}") as (reader, writer):
            await self.exchange_data(reader, writer, "TCP responses")

    async def use_udp(self):
        with socket.socket(type=socket.SOCK_DGRAM) as connection:
            connection.setblocking(False)
            connection.connect(("127.0.0.1", self.ports[self.dice.choice(["udp", "udp_once"])]))
            for _ in range(self.dice.randint(1, 5)):
                connection.send(bytes(self.dice.choice([0, 10, 2000])))
                await self.dice.pause(0.4)
                with contextlib.suppress(BlockingIOError):
                    connection.recv(4096)
                    self.counts["UDP responses"] += 1


# The number of concurrent clients of each kind.
CLIENT_COUNTS = {Client.use_http1: 40, Client.use_http2: 8, Client.use_grpc: 3, Client.use_websocket: 6, Client.use_slow_handshake: 2,
                 Client.use_malformed_request: 3, Client.use_tcp: 5, Client.use_udp: 2}
