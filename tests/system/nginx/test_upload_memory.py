"""The memory that the uploads of one HTTP/2 connection can hold, which the manual states."""

import asyncio
import pathlib
import ssl

import pytest

from cluster import DEADLINE_S, until
from processes import memory_kib
from random_protocols import ACK, DATA, GOAWAY, HTTP2_PREFACE, PING, RST_STREAM, SETTINGS, WINDOW_UPDATE, encode_frame, encode_headers, read_frame
from site_proxy import announce, start_application

pytestmark = [pytest.mark.plain, pytest.mark.first_hop, pytest.mark.plain_nginx, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

HOST = "web.example"
STREAMS = range(1, 2 * 128, 2)
FRAMES_PER_STREAM, FRAME_BYTES = 20, 16384  # more than two buffers
BUFFERS_MIB = 16
REQUESTS_MIB_MAX = 4


async def receive_frames(reader, wanted, streams):
    """Returns when each of the streams has received a frame of the wanted kind."""
    waiting = set(streams)
    while waiting:
        kind, _, stream, payload = await asyncio.wait_for(read_frame(reader), DEADLINE_S)
        assert kind not in (RST_STREAM, GOAWAY), (kind, stream, payload)
        if kind == wanted:
            waiting.discard(stream)


async def measure_unfinished_uploads(port, measure):
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context, server_hostname=HOST)
    try:
        writer.write(HTTP2_PREFACE + encode_frame(SETTINGS, 0, 0))
        await receive_frames(reader, SETTINGS, [0])
        writer.write(encode_frame(SETTINGS, ACK, 0))
        before = measure()
        fields = [(":method", "POST"), (":scheme", "https"), (":authority", HOST), (":path", "/"), ("content-length", "1000000")]
        writer.write(b"".join(encode_headers(stream, fields) for stream in STREAMS))
        await receive_frames(reader, WINDOW_UPDATE, STREAMS)
        for stream in STREAMS:
            writer.write(FRAMES_PER_STREAM * encode_frame(DATA, 0, stream, bytes(FRAME_BYTES)))
            await writer.drain()
        writer.write(encode_frame(PING, 0, 0, bytes(8)))
        await receive_frames(reader, PING, [0])
        return measure() - before
    finally:
        writer.transport.abort()


def test_128_uploads_on_one_connection_hold_one_buffer_each(one_machine):
    node, proxy = one_machine
    announce(node, "web", start_application("web"), "--vhost", HOST)
    until("nginx serves the site", lambda: proxy.get(HOST) == "200 web")
    pid = proxy.process.pid
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    worker, = (child for child in children if "worker" in pathlib.Path(f"/proc/{child}/cmdline").read_text())
    grown_mib = asyncio.run(measure_unfinished_uploads(proxy.values["tls"], lambda: memory_kib(worker)[0])) / 1024
    print(f"the worker grew by {grown_mib:.1f} MiB")
    assert BUFFERS_MIB / 2 < grown_mib < BUFFERS_MIB + REQUESTS_MIB_MAX
