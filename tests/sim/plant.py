#!/usr/bin/env python3
"""plant.py TABLE SOURCE OUTPUT DEPFILE: copies SOURCE to OUTPUT and inserts its bugs from planted.txt. A row that
does not match the source is an error. For a source of a module, modules/KIND/NAME/tests/planted.txt replaces TABLE."""

import os
import pathlib
import re
import sys


def rows(table):
    """(file, line, code, code with the bug)"""
    file, start, sides = None, 0, ([], [])
    for number, line in enumerate([*table.read_text().split("\n"), "--"], 1):
        if line == "--" or line.startswith("== "):
            if file and sides[0]:
                yield file, start, *("\n".join(side) for side in sides)
            file = line[3:] or file
            start, sides, into = number, ([], []), 0
        elif line == "=>":
            into = 1
        elif file and line:
            sides[into].append(line)


def pattern(code):
    """The same code however it is laid out."""
    return re.compile(r"\s*".join(re.escape(word) for word in re.findall(r"\w+|[^\w\s]", code)))


def main():
    table, source, out, depfile = (pathlib.Path(name) for name in sys.argv[1:])
    root = table.resolve().parents[2]
    name = str(source.resolve().relative_to(root))
    if name.startswith("modules/"):
        table = root.joinpath(*name.split("/")[:3], "tests", "planted.txt")
    text = source.read_text()
    for file, line, code, bug in rows(table):
        if not (root / file).exists():
            sys.exit(f"{table}:{line}: there is no {file}")
        if file == name:
            text, count = pattern(code).subn(lambda _, bug=bug: bug.strip(), text)
            if count != 1:
                sys.exit(f"{table}:{line}: {file} has this code {count} times, not once; adapt the row "
                         f"to what stands there now:\n{code}")
    # With a relative path, the output is the same in every clone, and the compiler cache has its object.
    out.write_text(f'#include "tests/sim/plant.h"\n#line 1 "{os.path.relpath(source)}"\n{text}')
    depfile.write_text(f"{out}: {table} {source}\n")


main()
