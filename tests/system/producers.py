"""Reads from the debug information of a program, a library or an object file which compiler has produced its code."""

import pathlib
import re
import subprocess


def read_producers(path: pathlib.Path) -> set[str]:
    """Returns the descriptions, such as "GNU C23 16.2.0 -O2", of the compilers of the C files in `path`. GCC includes its options.
    The objects of the compiler's own library are omitted. Fails if the file has no such debug information."""
    strings = subprocess.check_output(["readelf", "--decompress", "--string-dump=.debug_str", path], text=True, errors="replace")
    producers = {line for line in re.findall(r"\]  (GNU C\d.*|.*\bclang version .*)", strings) if "-fbuilding-libgcc" not in line}
    assert producers, f"{path} does not name its compiler"
    return producers
