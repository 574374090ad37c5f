"""The backends of the random traffic. They usually respond correctly, but also stall, reset connections, and send garbage
or a body where HTTP allows none."""

import asyncio
import contextlib
import re
import time

from cluster import free_ports
from random_protocols import (ACK, CONNECTION_ERRORS, DATA, EMPTY_GRPC_MESSAGE, END_STREAM, EXTERNAL_NAMES, GOAWAY, HEADERS, HTTP2_PREFACE,
                              MARK, PATHS, PING, RST_STREAM, SETTINGS, ZONE, encode_chunked, encode_frame, encode_head, encode_headers, read_frame,
                              read_body, reset_connection)

SUCCESSES = ["ok", "ok", "ok", "chunked", "large", "until_close", "204"]
FAULTS = ["slow", "hang", "reset", "close", "half_head", "half_body", "garbage", "early", "503", "404", "401", "redirect", "events"]
LAST_ON_CONNECTION = ["half_head", "half_body", "garbage", "early", "events", "until_close"]
LOGIN_STATUSES = ["200"] * 10 + ["302", "307", "401", "401", "403", "404", "429"]
PAGE = b'<!--#include virtual="/named?service=app" --><!--#include virtual="/api/a" -->'
WEBSOCKET_ACCEPTED = encode_head("HTTP/1.1 101 Switching Protocols", [("Upgrade", "websocket"), ("Connection", "upgrade")])


class Backend:
    """An instance of a service, on TCP. `options` are those of `hivemind announce`, and `counts` is a shared Counter of events."""

    def __init__(self, dice, counts, service, *options, tls=None):
        self.dice, self.counts, self.service, self.options, self.tls = dice, counts, service, options, tls
        self.port = free_ports(1)[0]
        self.server = None
        self.writers = set()

    async def start(self):
        self.server = await asyncio.start_server(self.accept, "127.0.0.1", self.port, ssl=self.tls, backlog=500)

    def stop(self):
        self.server.close()
        for writer in list(self.writers):
            reset_connection(writer)

    async def accept(self, reader, writer):
        self.writers.add(writer)
        with contextlib.suppress(*CONNECTION_ERRORS, asyncio.CancelledError):
            await self.serve(reader, writer)
        self.writers.discard(writer)
        writer.close()

    async def serve(self, reader, writer):
        """Echoes the data."""
        while data := await reader.read(65536):
            if self.dice.chance(0.05):
                reset_connection(writer)
                return
            writer.write(data)


class UdpBackend(Backend, asyncio.DatagramProtocol):
    async def start(self):
        self.server, _ = await asyncio.get_running_loop().create_datagram_endpoint(lambda: self, ("127.0.0.1", self.port))

    def datagram_received(self, data, addr):
        for _ in range(self.dice.choice([0, 1, 1, 2])):
            self.server.sendto(data, addr)


class HttpBackend(Backend):
    frozen_until = 0  # the backend sends nothing before this monotonic time

    async def serve(self, reader, writer):
        while True:
            head = await reader.readuntil(b"\r\n\r\n")
            await asyncio.sleep(max(0, self.frozen_until - time.monotonic()))
            behavior = "ok" if b" /health " in head else self.dice.choice(FAULTS if self.dice.chance(0.15) else SUCCESSES)
            if behavior != "early":
                await read_body(reader, head)
            await self.dice.pause({"slow": 0.7, "hang": 4}.get(behavior, 0))
            if behavior == "reset":
                reset_connection(writer)
            if behavior in ("reset", "close"):
                return
            if b"\nUpgrade: " in head and behavior in SUCCESSES:
                writer.write(WEBSOCKET_ACCEPTED)
                await super().serve(reader, writer)
                return
            response, surplus = self.make_response(head, behavior)
            writer.write({"half_head": response[:30], "half_body": response[:-10], "garbage": self.dice.randbytes(40)}.get(behavior, response))
            await writer.drain()
            if behavior in LAST_ON_CONNECTION:
                await self.dice.pause(1.5 if behavior == "events" else 0.1)
                if behavior != "until_close" and self.dice.chance(0.5):
                    reset_connection(writer)
                return
            if surplus:
                self.counts["forbidden bodies"] += 1
                await self.dice.pause(0.5)
                writer.write(surplus)

    def choose_status(self, behavior):
        return behavior if behavior.isdigit() else "200"

    def choose_fields(self, behavior):
        fields = [("Content-Type", "text/event-stream" if behavior == "events" else "text/html"), ("ETag", '"1"'), ("X-Powered-By", "app"),
                  ("Last-Modified", "Mon, 01 Jan 2024 00:00:00 GMT")]
        fields += self.dice.choice([[], [], [("Vary", "Cookie")], [("Set-Cookie", "a=1")] * 25, [("Upgrade", "h2")]])
        if behavior == "401":
            fields.append(("WWW-Authenticate", "NTLM"))
        if behavior == "redirect":
            fields.append(("X-Accel-Redirect", self.dice.choice([*PATHS, "@again"])))
        return fields

    def make_response(self, head, behavior):
        """Returns the response, and the forbidden body that follows later."""
        status, fields = self.choose_status(behavior), self.choose_fields(behavior)
        mark = b"".join(MARK.findall(head)[:1])
        fields.append(("X-Mark", mark.decode()))
        body, surplus = mark + (b"x" * 200_000 if behavior == "large" else PAGE), b""
        if behavior in ("large", "chunked", "until_close") and self.dice.chance(0.05):
            body += bytes(5_000_000)  # the module limits a temporary file from 1 MiB on
        part = re.search(rb"\nRange: bytes=(\d+)-(\d+)", head)
        if part and b" /slice" in head and status == "200":
            first, last = int(part[1]), int(part[2])
            status, body = "206", b"x" * (last - first + 1)
            fields.append(("Content-Range", f"bytes {first}-{last}/65536"))
        if status == "204" or head.startswith(b"HEAD"):
            # The next request of an NTLM handshake keeps its connection, and would get the body.
            if self.dice.chance(0.5) and b"\nAuthorization: " not in head:
                lookalike = encode_head("HTTP/1.1 200 OK", [("Content-Length", len(mark))]) + mark
                surplus = self.dice.choice([b"", mark, lookalike])
                fields.append(("Content-Length", len(surplus or body)))
            body = b""
        elif behavior == "chunked":
            fields.append(("Transfer-Encoding", "chunked"))
            body = encode_chunked(body)
        elif behavior not in ("events", "until_close"):
            fields.append(("Content-Length", len(body)))
        return encode_head(f"HTTP/1.1 {status} Status", fields) + body, surplus


class LoginBackend(HttpBackend):
    def choose_status(self, behavior):
        self.counts["login checks"] += 1
        return behavior if behavior.isdigit() else self.dice.choice(LOGIN_STATUSES)

    def choose_fields(self, behavior):
        identity = [("Remote-User", "alice"), ("Remote-Groups", "g" * self.dice.choice([1, 3000]))]
        return [*super().choose_fields(behavior), *identity, ("Location", "/sso/start")]


class GrpcBackend(Backend):
    async def serve(self, reader, writer):
        await reader.readexactly(len(HTTP2_PREFACE))
        writer.write(encode_frame(SETTINGS, 0, 0))
        while not writer.is_closing():
            kind, flags, stream, payload = await read_frame(reader)
            if kind in (SETTINGS, PING) and not flags & ACK:
                writer.write(encode_frame(kind, ACK, 0, payload if kind == PING else b""))
            if kind in (HEADERS, DATA) and flags & END_STREAM:
                await self.respond(writer, stream)

    async def respond(self, writer, stream):
        headers = [(":status", "200"), ("content-type", "application/grpc")]
        trailers = [("grpc-status", self.dice.choice(["0", "0", "13", "", "x"]))]
        frames = [encode_headers(stream, headers), encode_frame(DATA, 0, stream, EMPTY_GRPC_MESSAGE), encode_headers(stream, trailers, is_last=True)]
        if self.dice.chance(0.1):
            frames = [encode_headers(stream, headers + trailers, is_last=True)]
        for frame in frames:
            if self.dice.chance(0.1):
                await self.dice.pause(2)
            if self.dice.chance(0.08):
                writer.write(self.dice.choice([encode_frame(RST_STREAM, 0, stream, bytes(4)), encode_frame(GOAWAY, 0, 0, bytes(8)), b"",
                                               self.dice.randbytes(20)]))
                await self.dice.pause(0.1)
                reset_connection(writer)
                return
            writer.write(frame)


def make_backends(dice, tls, counts):
    """Returns two instances of each service. `tls` is the context of the instances that accept only TLS."""
    def make(kind, service, *options, is_named=True, has_tls=False):
        options += ("--vhost", f"{service}.{ZONE}") if is_named else ()
        options += ("--backend-https",) if has_tls else ()
        return kind(dice.fork(), counts, service, *options, tls=tls if has_tls else None)

    backends = [make(HttpBackend, "mixed", "--tag", "v1"), make(HttpBackend, "mixed", "--tag", "v2", has_tls=True)]
    for _ in range(2):
        backends += [
            *(make(HttpBackend, service) for service in ("app", "flaky", "cached", "own")),
            make(HttpBackend, "frozen", "--check", "/health"),
            make(HttpBackend, "sticky", f"--sticky=s,domain={ZONE}"),
            make(HttpBackend, "tls", has_tls=True),
            make(GrpcBackend, "orders"),
            make(HttpBackend, "wiki", is_named=False),
            make(HttpBackend, "docs", is_named=False, has_tls=True),
            make(HttpBackend, "api", "--sticky", is_named=False),
            make(HttpBackend, "shop", *(f"--vhost={name}" for name in EXTERNAL_NAMES), is_named=False),
            make(LoginBackend, "sso", is_named=False),
            make(Backend, "echo", is_named=False),
            make(UdpBackend, "datagrams", "--udp", "--check", "none", is_named=False),
        ]
    return backends
