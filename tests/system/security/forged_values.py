"""Randomly mutates the key or the value of a record, so that most of it still parses. A message of
core/wire/messages.def gets one field at or beyond a limit. In a text, one word is changed."""

import contextlib
import re

from commands import Reader, sized, varint
from paths import ROOT

BITS = {"u8": 8, "flag": 1, "u16": 16, "u32": 32, "u64": 64}
WEIGHTS = {"item": 0, "bytes": 4, "text": 2, "list": 2}  # how often a field is the one that changes
SIZES = 1, 15, 16, 63, 64, 253, 256, 1000, 4090, 70000, 600000
WORDS = [b"", b".", b"..", b"*", b"-", b"/", b"\\", b"\\0", b"%s%n", b":", b"=", b'"', b"\xff", b"c1", b"C1", b"::", b"0.0.0.0", b"10.9.0.1/0",
         b"home.arpa", b"HOME.arpa.", b"*.home.arpa", b"a." * 126 + b"a", b"-1"]


def read_layouts():
    """{number of a message, or name of a struct: [(macro, type, most items)]}"""
    layouts = {}
    modules = ROOT / "modules"
    tables = "".join(path.read_text() for path in (ROOT / "core/wire/messages.def", *sorted(modules.glob("*/*/messages.def"))))
    for macro, first, limit in re.findall(r"HM_(STRUCT|MESSAGE|CODEC_MESSAGE|FIELD|NEST|LIST)\((\w+), (?:\w+, (\d+),)?", tables):
        if macro in ("STRUCT", "MESSAGE", "CODEC_MESSAGE"):
            fields = layouts[int(first) if first.isdigit() else first] = []
        elif layouts:
            fields.append((macro, first, int(limit or 0)))
    for header in modules.glob("*/*/messages.h"):  # the modules that tag their messages
        layouts |= {int(tag): layouts[name] for tag, name in re.findall(r"\bX\((\d+), (\w+)\)", header.read_text())}
    return layouts


LAYOUTS = read_layouts() | {kind: [("FIELD", kind, 0)] for kind in ("id", "name", "addr", "bytes")}  # fields can be list items
UNTAGGED_RECORDS = ["pool_order", "dc_record", "dc_offers"]  # record values without a kind and a size


def find_fields(reader, layout, found):
    """Appends (type, start, end, most items) for each field and list. Raises IndexError at a value that ends too soon."""
    for macro, kind, limit in layout:
        start = reader.at
        if macro != "FIELD":
            count = reader.varint() if macro == "LIST" else 1
            if macro == "LIST" and count > len(reader.data) - reader.at:
                raise IndexError("the list has more items than the value has bytes")
            for _ in range(count):
                item = reader.at
                find_fields(reader, LAYOUTS[kind], found)
                if macro == "LIST":
                    found.append(("item", item, reader.at, 0))
            if macro == "NEST":
                continue
            kind = "list"
        elif kind in ("u16", "u32", "u64"):
            reader.varint()
        elif kind == "addr":
            if family := reader.take(1)[0]:
                reader.take(4 if family == 4 else 16)
                reader.varint()
        else:
            reader.take({"u8": 1, "flag": 1, "id": 16, "rest": len(reader.data) - start}.get(kind) or reader.varint())
        found.append((kind, start, reader.at, limit))


def some_number(chance, bits):
    return (chance.choice([0, 2, chance.randrange(12), 1 << bits, 1 << chance.randrange(bits), 1 << bits - 1]) - chance.randrange(2)) % (1 << bits)


def forge_bytes(chance, data):
    at, words = chance.randrange(len(data) + 1), list(re.finditer(rb"[\w.]+" if chance.random() < 0.5 else rb"[^ \n]+", data))
    if chance.random() < 0.3:
        return data[:at] + b"x" * chance.choice([chance.choice(SIZES), SIZES[-1]]) + data[at:]
    if words and chance.random() < (0.7 if data.isascii() and b"\0" not in data else 0.2):
        word = chance.choice(words)
        size = chance.choice(SIZES)
        number = str(some_number(chance, chance.choice([8, 16, 32, 64]))).encode()
        repeated = [word[0]] * (size // len(word[0]) + 1)
        other = chance.choice([chance.choice(WORDS), chance.choice(words)[0], word[0].upper(), b"".join(repeated)[:size], b" ".join(repeated),
                               *[number] * (5 if word[0].isdigit() else 1)])
        return data[:word.start()] + other + data[word.end():]
    return chance.choice([data[:at], data[at:], data[:at] + data[at + 1:], data + data[at:at + 2000] * chance.choice([1, 20, 300]),
                          data[:at] + varint(some_number(chance, 64)) + data[at + 1:],
                          *[data[:at] + bytes([some_number(chance, 8)] * size) + data[at + size:] for size in (1, 1, 1, 2, 4, 8)]])


def forge_field(chance, kind, data, limit, items):
    if kind in BITS:
        return bytes([some_number(chance, BITS[kind])]) if BITS[kind] <= 8 else varint(some_number(chance, BITS[kind]))
    if kind == "id":
        return chance.choice([bytes(16), chance.randbytes(16)])
    if kind == "addr":
        return chance.choice([b"\0", b"\4" + bytes(5), b"\6" + bytes(16) + b"\1", b"\4\x7f\0\0\1\1"])
    if kind == "list":
        count = chance.choice([0, 1, 2, limit]) if items else 0
        return varint(count) + b"".join(chance.choice(items) for _ in range(count))
    if kind == "rest":
        return forge_bytes(chance, data)
    reader = Reader(data)
    return sized(forge_bytes(chance, reader.take(reader.varint()))[:{"name": 63, "text": 4096}.get(kind)])


def match_layout(value, start, layout):
    """Returns the fields of `value` from offset `start` on, or [] unless they have exactly this layout."""
    reader, fields = Reader(value), []
    reader.at = start
    try:
        find_fields(reader, LAYOUTS[layout], fields)
    except (IndexError, KeyError):
        return []
    return fields if reader.at == len(value) else []


def forge_value(chance, value):
    reader, fields, number = Reader(value), [], None
    with contextlib.suppress(IndexError):
        number = reader.varint()
        if reader.varint() == len(value) - (body := reader.at):
            fields = match_layout(value, body, number)
    if not fields:
        number, body = None, 0
        fields = next(filter(None, (match_layout(value, 0, layout) for layout in UNTAGGED_RECORDS)), [])
    if not fields:
        return forge_bytes(chance, value)
    kind, start, end, limit = chance.choices(fields, [WEIGHTS.get(field[0], 1) for field in fields])[0]
    items = [value[first:last] for what, first, last, _ in fields if what == "item" and start <= first and last <= end]
    forged = value[body:start] + forge_field(chance, kind, value[start:end], limit, items) + value[end:]
    return forged if number is None else varint(number) + sized(forged)


def forge_key(chance, key):
    """No key has NUL, and an attacker reads it as a line."""
    return b"" if chance.random() < 0.1 else re.sub(b"[\0\n]", b"", forge_bytes(chance, key))[:4096]
