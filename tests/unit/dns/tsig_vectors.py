#!/usr/bin/env python3
"""Prints test vectors for test_dns_tsig.c, signed with Python's hmac: algorithm, MAC size in bytes, message."""
import hmac
import struct

SECRET = bytes(range(40))
TIME = 1700000000


def name(text):
    return b''.join(bytes([len(label)]) + label.encode() for label in text.split('.')) + b'\0'


def signed(algorithm, mac_bytes):
    """A question whose additional records are only the signature (RFC 8945, section 4)."""
    question = name('web.corp.internal') + struct.pack('>HH', 1, 1)
    plain = struct.pack('>6H', 4711, 0, 1, 0, 0, 0) + question
    time = struct.pack('>HIH', TIME >> 32, TIME & 0xffffffff, 300)
    variables = name('key.test') + struct.pack('>HI', 255, 0) + name(f'hmac-{algorithm}') + time + bytes(4)
    mac = hmac.new(SECRET, plain + variables, algorithm).digest()[:mac_bytes]
    rdata = name(f'hmac-{algorithm}') + time + struct.pack('>H', len(mac)) + mac + struct.pack('>3H', 4711, 0, 0)
    record = name('KEY.test') + struct.pack('>HHIH', 250, 255, 0, len(rdata)) + rdata
    return plain[:10] + struct.pack('>H', 1) + question + record


for row, (algorithm, size) in enumerate((('sha256', 32), ('sha384', 48), ('sha512', 64))):
    for mac_bytes in (size, size // 2, size // 2 - 1):
        message = ', '.join(str(byte) for byte in signed(algorithm, mac_bytes))
        print(f'{{{row}, {mac_bytes}, {len(signed(algorithm, mac_bytes))}, {{{message}}}}},')
