"""Sends commands to a node over one connection to its control socket, like the CLI: a length and one message of
core/wire/messages.def."""

import socket
import struct

ANSWER, ANNOUNCE, WITHDRAW, CHANGE_REPORT, ROLE_ASK = 80, 90, 91, 93, 219
STATUS_QUERY, STATUS_REPLY, MEMBERS_QUERY, MEMBERS_REPLY = 81, 82, 83, 84
ADDRESS_BYTES = {4: 4, 6: 16}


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
        return self.take(self.varint()).decode(errors="replace")

    def name(self):
        return self.take(self.take(1)[0]).decode()

    def member_name(self):
        """Reads a struct member_view, and returns the member's name."""
        self.take(16)  # id
        member = self.name()
        if family := self.take(1)[0]:
            self.take(ADDRESS_BYTES[family])
            self.varint()  # port
        for _ in range(self.varint()):
            self.name()  # role
        self.take(1)  # feeds
        for _ in "boot", "feature", "joined":
            self.varint()
        self.text()  # state
        return member


class Control:
    def __init__(self, path, timeout_s=30):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(timeout_s)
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

    def read_status(self):
        """Returns whether the node is healthy, and the details that `hivemind status --all` prints."""
        self.send(STATUS_QUERY, b"")
        status, _, reader = self.receive(STATUS_REPLY)
        return status == 0, {reader.text(): reader.text() for _ in range(reader.varint())}

    def list_members(self):
        """Returns the names that `hivemind members --all` prints."""
        self.send(MEMBERS_QUERY, name("") + b"\1")
        reader = self.answered(MEMBERS_REPLY)
        reader.varint()  # epoch
        reader.varint()  # index
        return [reader.member_name() for _ in range(reader.varint())]

    def answered(self, wanted):
        """Waits for a successful response of the kind `wanted`. Returns a reader that is positioned after the reason field."""
        status, reason, reader = self.receive(wanted)
        if status:
            raise Refused(f"status {status}: {reason}")
        return reader

    def receive(self, wanted):
        """Waits for a response of the kind `wanted`. Returns its status, its reason, and a reader of the further fields."""
        size, = struct.unpack("<I", self.exactly(4))
        reader = Reader(self.exactly(size))
        kind = reader.varint()
        reader.varint()
        call, status, reason = reader.varint(), reader.varint(), reader.text()
        if kind not in (ANSWER, wanted) or call != self.call:
            raise Refused(f"unexpected response: message kind {kind} for call {call}, "
                          f"expected kind {wanted} for call {self.call}")
        if kind != wanted:
            raise Refused(f"status {status}: {reason}")
        return status, reason, reader
