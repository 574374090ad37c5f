#!/usr/bin/env python3
"""Compares the message tables with the record of the released messages, released_messages.txt. Every build runs this check.
A message that the record does not list is new, and can still change."""

import argparse
import collections
import dataclasses
import difflib
import pathlib
import re
import sys

SCRIPT = "tests/wire/released_messages.py"
RECORD = "tests/wire/released_messages.txt"
TABLES = ("core/wire/messages.def", "core/include/hivemind/*.h", "dns_processor/**/messages.def", "ngx_hivemind/**/messages.def",
          "modules/**/messages.def")
# The files that can define the limit of a list, besides the tables.
HEADERS = ("core/**/*.h", "dns_processor/**/*.h", "ngx_hivemind/**/*.h", "modules/**/*.h")

COMMENT_OR_STRING = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"', re.S)
DECLARATION = re.compile(r"^HM_(STRUCT|MESSAGE|CODEC_MESSAGE|CODEC_FUNCTIONS)\(((?:[^()]|\([^()]*\))*)\)", re.M)
FIELD = re.compile(r"\bHM_(FIELD|NEST|LIST)\(([^()]*)\)")
CONSTANT = re.compile(r"^(?:#define +|(?:static )?constexpr \w+ )(\w+) +(?:= )?(\d+)u?;? *(?:/[*/].*)?$", re.M)

ADVICE = f"""\
Stored data and the nodes of the previous release depend on the released form. Undo the change, and declare a new message
or struct with a new name and number. Edit {RECORD} only in these cases:
- You have renamed a message, struct or field, and its encoding and meaning are unchanged. Rename it in the record too.
- You have deleted a message that no stored data contains and that the previous release does not send. Delete its entry, and
  add its number to the line `retired`."""


class TableError(Exception):
    """A table that this script cannot interpret."""


@dataclasses.dataclass(frozen=True)
class Message:
    """A message or a struct. `lines` is its entry in the record: a heading, and one line for each field."""

    name: str
    table: str
    lines: tuple[str, ...]

    def number(self) -> int:
        """Returns 0 for a struct, and for a message without a number."""
        found = re.search(r" (\d+) ", self.lines[0])
        return int(found[1]) if found else 0


class Sources:
    """The source tree. `used` has the files on which the result depends."""

    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        self.used = {root / RECORD}
        self.constants: dict[str, list[tuple[pathlib.Path, str]]] = collections.defaultdict(list)
        for path in self.find_files(*TABLES, *HEADERS):
            for name, value in CONSTANT.findall(path.read_text(encoding="utf-8")):
                self.constants[name].append((path, value))

    def find_files(self, *patterns: str) -> list[pathlib.Path]:
        paths = {path for pattern in patterns for path in self.root.glob(pattern)}
        return sorted(path for path in paths if "tests" not in path.relative_to(self.root).parts)

    def resolve_limit(self, limit: str) -> str:
        """A constant counts with its value: a lower limit refuses stored data, and the previous release refuses a longer list."""
        if limit.isdigit() or limit == "UINT32_MAX":
            return limit
        definitions = self.constants[limit]
        if len(definitions) != 1:
            raise TableError(f"cannot determine the list limit {limit}: define the constant in exactly one header, as a decimal number")
        path, value = definitions[0]
        self.used.add(path)
        return value

    def describe_field(self, macro: str, arguments: str) -> str:
        kind, name, limit = (word.strip() for word in arguments.split(",")[:3])
        return f"    {name}: list of {kind}, at most {self.resolve_limit(limit)}" if macro == "LIST" else f"    {name}: {kind}"

    def read_table(self, path: pathlib.Path) -> list[Message]:
        self.used.add(path)
        table = str(path.relative_to(self.root))
        messages = []
        for macro, body in DECLARATION.findall(COMMENT_OR_STRING.sub("", path.read_text(encoding="utf-8"))):
            words = [word.strip() for word in body.split(",")]
            # HM_CODEC_FUNCTIONS repeats the fields of a struct that another table declares.
            name = {"MESSAGE": words[1], "CODEC_FUNCTIONS": f"{words[0]}.codec"}.get(macro, words[0])
            heading = f"{name} {words[0]} {words[2]}" if macro == "MESSAGE" else name
            messages.append(Message(name, table, (heading, *(self.describe_field(*field) for field in FIELD.findall(body)))))
        return messages

    def read_messages(self) -> dict[str, Message]:
        messages: dict[str, Message] = {}
        for path in self.find_files(*TABLES):
            for message in self.read_table(path):
                if messages.setdefault(message.name, message) is not message:
                    raise TableError(f"{message.table} declares {message.name} a second time: choose another name")
        return messages

    def is_module_deleted(self, table: str) -> bool:
        """A packager may delete the folder of a module. A module that has only moved to another kind is not deleted."""
        parts = pathlib.PurePath(table).parts
        return parts[0] == "modules" and not any(self.root.glob(f"modules/*/{parts[2]}"))


@dataclasses.dataclass
class Record:
    preamble: str  # the comment and the line `retired`
    messages: list[Message]

    def retired_numbers(self) -> set[int]:
        return {int(word) for line in self.preamble.splitlines() if line.startswith("retired ") for word in line.split()[1:]}


def read_record(path: pathlib.Path) -> Record:
    preamble, *sections = re.split(r"^\[(.+)\]\n", path.read_text(encoding="utf-8"), flags=re.M)
    return Record(preamble, [Message(entry.split()[0], table, tuple(entry.splitlines()))
                             for table, section in zip(sections[::2], sections[1::2])
                             for entry in re.findall(r"^\w.*(?:\n .*)*", section, re.M)])


def write_record(path: pathlib.Path, record: Record) -> None:
    tables: dict[str, list[str]] = collections.defaultdict(list)
    for message in record.messages:
        tables[message.table] += message.lines
    path.write_text(record.preamble + "\n".join("\n".join([f"[{table}]", *lines, ""]) for table, lines in tables.items()), encoding="utf-8")


def find_changes(sources: Sources, messages: dict[str, Message], record: Record) -> list[str]:
    changes = []
    for released in record.messages:
        current = messages.get(released.name)
        if current is None and not sources.is_module_deleted(released.table):
            changes.append(f"{released.table}: the released message {released.name} is missing")
        elif current is not None and current.lines != released.lines:
            difference = [line for line in difflib.ndiff(released.lines, current.lines) if not line.startswith("?")]
            changes.append("\n".join([f"{current.table}: the released message {released.name} has changed:", *difference]))
    retired = record.retired_numbers()
    changes += [f"{message.table}: the message {message.name} has the retired number {message.number()}"
                for message in messages.values() if message.number() in retired]
    return changes


def write_stamp(stamp: pathlib.Path, sources: Sources) -> None:
    """Writes the build's output file, and beside it the dependencies in the syntax of make."""
    paths = (re.sub(r"([ #])", r"\\\1", str(path)).replace("$", "$$") for path in sorted(sources.used))
    stamp.with_suffix(".d").write_text(f"{stamp}: {' '.join(paths)}\n", encoding="utf-8")
    stamp.touch()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--freeze", action="store_true", help="add the new messages to the record, for a release")
    parser.add_argument("--stamp", type=pathlib.Path, help="for the build: the file to write if the check passes")
    options = parser.parse_args()
    sources = Sources(pathlib.Path(__file__).resolve().parents[2])
    record = read_record(sources.root / RECORD)
    try:
        messages = sources.read_messages()
    except TableError as error:
        sys.exit(f"{SCRIPT}: {error}")
    if changes := find_changes(sources, messages, record):
        sys.exit("\n".join([*changes, ADVICE]))
    if options.freeze:
        of_deleted_modules = [message for message in record.messages if message.name not in messages]
        write_record(sources.root / RECORD, Record(record.preamble, [*messages.values(), *of_deleted_modules]))
    if options.stamp:
        write_stamp(options.stamp, sources)


if __name__ == "__main__":
    main()
