"""Makes and sends DNS UPDATE messages (RFC 2136), signed with TSIG (RFC 8945), including malformed ones that no
client would send."""

import base64
import hmac
import os
import struct
import time

from dnsquery import SOA, send

NONE, ANY, IN = 254, 255, 1
CODES = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "YXRRSET", "NXRRSET", "NOTAUTH",
         "NOTZONE"]
TSIG = 250
UPDATE = 5 << 11


def wire(name):
    return b"".join(bytes([len(part)]) + part.encode() for part in name.split(".") if part) + b"\0"


def record(name, kind, rr_class=IN, ttl=0, data=b""):
    return wire(name) + struct.pack("!HHIH", kind, rr_class, ttl, len(data)) + data


def message(zone, prerequisites=(), changes=(), zone_type=SOA, zone_class=IN):
    return (os.urandom(2) + struct.pack("!5H", UPDATE, 1, len(prerequisites), len(changes), 0) + wire(zone) +
            struct.pack("!2H", zone_type, zone_class) + b"".join(prerequisites) + b"".join(changes))


def sign(unsigned, key, secret, clock_offset_s=0):
    """By hmac-sha256; `secret` is in base64."""
    head = wire(key) + struct.pack("!HHI", TSIG, ANY, 0)
    variables = wire("hmac-sha256") + struct.pack("!Q", int(time.time()) + clock_offset_s)[2:] + struct.pack("!H", 300)
    covered = unsigned + wire(key) + struct.pack("!HI", ANY, 0) + variables + bytes(4)
    mac = hmac.digest(base64.b64decode(secret), covered, "sha256")
    data = variables + struct.pack("!H", len(mac)) + mac + unsigned[:2] + bytes(4)
    count = struct.unpack("!H", unsigned[10:12])[0] + 1
    return unsigned[:10] + struct.pack("!H", count) + unsigned[12:] + head + struct.pack("!H", len(data)) + data


def send_update(server, update, tcp=False, timeout=10):
    """The response code; None: no answer."""
    reply = send(server, update, tcp, timeout)
    assert reply is None or reply[:2] == update[:2], "the answer to another update"
    return CODES[reply[3] & 15] if reply else None
