"""Sends commands to a node over one connection to its control socket, like the CLI: a length and one message of
core/wire/messages.def."""

import socket
import struct

ANSWER, ANNOUNCE, WITHDRAW, CHANGE_REPORT, ROLE_ASK = 80, 90, 91, 93, 219


class Refused(Exception):
    """The node returned an error or an unexpected response, or closed the connection."""


def varint(value):
    out = bytearray()
    while value > 0x7f:
        out.append(value & 0x7f | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def name(text):
    return bytes([len(text)]) + text.encode()


def sized(data):
    return varint(len(data)) + data


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, size):
        self.at += size
        return self.data[self.at - size:self.at]

    def varint(self):
        value = shift = 0
        while True:
            byte = self.take(1)[0]
            value |= (byte & 0x7f) << shift
            shift += 7
            if byte < 0x80:
                return value

    def text(self):
        return self.take(self.varint()).decode()


class Control:
    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(30)
        self.socket.connect(str(path))
        self.call = 0

    def close(self):
        self.socket.close()

    def send(self, kind, body):
        self.call += 1
        body = varint(self.call) + body
        message = varint(kind) + varint(len(body)) + body
        self.socket.sendall(struct.pack("<I", len(message)) + message)

    def announce(self, service, port, vhost=None, timeout_ms=10000):
        vhosts = varint(1) + sized(vhost.encode()) if vhost else varint(0)
        self.send(ANNOUNCE, name(service) + varint(port) + varint(0) + varint(0) + vhosts +
                  varint(0) + varint(timeout_ms))

    def withdraw(self, service, timeout_ms=10000):
        self.send(WITHDRAW, name(service) + varint(0) + varint(timeout_ms))

    def send_role_request(self, role, node_id, number, body, timeout_ms=9000):
        """Sends a request to a role. `node_id` is a hexadecimal string."""
        self.send(ROLE_ASK, name(role) + bytes.fromhex(node_id) + varint(timeout_ms) + varint(number) + sized(body) +
                  b"\0")  # source: a client

    def exactly(self, size):
        data = b""
        while len(data) < size:
            more = self.socket.recv(size - len(data))
            if not more:
                raise Refused("the node closed the connection")
            data += more
        return data

    def reported(self):
        """Waits until the change is committed and served by all nodes. Returns the log index of the event."""
        return self.answered(CHANGE_REPORT).varint()

    def answered(self, wanted):
        """Waits for a response of the kind `wanted`. Returns a reader that is positioned after the reason field."""
        size, = struct.unpack("<I", self.exactly(4))
        reader = Reader(self.exactly(size))
        kind = reader.varint()
        reader.varint()
        call, status, reason = reader.varint(), reader.varint(), reader.text()
        if kind not in (ANSWER, wanted) or call != self.call:
            raise Refused(f"unexpected response: message kind {kind} for call {call}, "
                          f"expected kind {wanted} for call {self.call}")
        if kind != wanted or status:
            raise Refused(f"status {status}: {reason}")
        return reader
