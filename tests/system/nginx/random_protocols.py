"""What the clients and the backends of the random traffic share: seeded choices, HTTP/1 bodies and HTTP/2 frames."""

import asyncio
import contextlib
import random
import re
import socket
import struct

ZONE = "corp.internal"
EXTERNAL_NAMES = ["shop.example", ".".join(["x" * 61] * 4) + ".test"]
# A name appears several times to make it more frequent. No service has the name `nobody`.
NAMES = [*(f"{name}.{ZONE}" for name in "app tls mixed sticky flaky frozen wiki wiki wiki www.wiki cached cached own own nobody".split()),
         *EXTERNAL_NAMES]
# The routes of random_changes.py, and the locations of test_random_traffic.py.
PATHS = ["/", "/a", "/api/a", "/api/b", "/api//a", "/secure/a", "/upload", "/quick", "/old/a", "/open", "/slice", "/raw", "/named", "/hash",
         "/auth", "/mirror", "/errors", "/ssi", "/routed"]
# The exceptions that a broken connection or a corrupt message causes.
CONNECTION_ERRORS = (OSError, EOFError, asyncio.TimeoutError, asyncio.LimitOverrunError, ValueError)

# Each request has a random mark, which the backend repeats in the headers and in the body of its response.
MARK = re.compile(rb"mark=[0-9a-f]{16};")

HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
EMPTY_GRPC_MESSAGE = bytes(5)


class Dice(random.Random):
    """The choices of one actor. Each actor has its own generator, so that its choices do not depend on the speed of other actors."""

    def chance(self, probability):
        return self.random() < probability

    def fork(self):
        return Dice(self.getrandbits(64))

    async def pause(self, longest_s):
        """Most pauses are much shorter than the longest."""
        await asyncio.sleep(self.random() ** 3 * longest_s)


def reset_connection(writer):
    with contextlib.suppress(OSError, AttributeError):  # the connection may already be closed
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    writer.transport.abort()


def encode_head(first_line, fields):
    return "\r\n".join([first_line, *(f"{name}: {value}" for name, value in fields), "", ""]).encode("latin-1")


def encode_chunked(body):
    return b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)


async def read_body(reader, head):
    if length := re.search(rb"(?i)\ncontent-length: (\d+)", head):
        return await reader.readexactly(int(length[1]))
    chunks = []
    if re.search(rb"(?i)\ntransfer-encoding: chunked", head):
        while size := int(await reader.readline(), 16):
            chunks.append((await reader.readexactly(size + 2))[:-2])
        await reader.readline()
    return b"".join(chunks)


def encode_frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


async def read_frame(reader):
    """Returns (kind, flags, stream, payload)."""
    header = await reader.readexactly(9)
    payload = await reader.readexactly(int.from_bytes(header[:3], "big"))
    return *struct.unpack(">BBI", header[3:]), payload


def encode_hpack_string(text):
    """RFC 7541, sections 5.1 and 5.2, without Huffman coding."""
    data = text.encode("latin-1")
    if len(data) < 127:
        return bytes([len(data)]) + data
    length, rest = [127], len(data) - 127
    while rest >= 128:
        length.append(rest % 128 + 128)
        rest //= 128
    return bytes([*length, rest]) + data


def encode_headers(stream, fields, is_last=False):
    block = b"".join(b"\0" + encode_hpack_string(name.lower()) + encode_hpack_string(value) for name, value in fields)
    return encode_frame(HEADERS, END_HEADERS | (END_STREAM if is_last else 0), stream, block)
