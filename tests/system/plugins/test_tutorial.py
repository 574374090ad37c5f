#!/usr/bin/env python3
"""Runs docs/develop/plugin-tutorial.md from an empty directory, against the installed headers.

A `c` block is a file, named by the line before it. The `sh` blocks run in one shell, in order. Each line of a `text`
block must appear in the output of the preceding `sh` block."""

import os
import pathlib
import re
import signal
import subprocess
import tempfile

import pytest

from cluster import BUILD, ENVIRONMENT, HIVEMIND, free_ports
from paths import ROOT

pytestmark = pytest.mark.plain

PAGE = (ROOT / "docs/develop/plugin-tutorial.md").read_text()
BLOCK = re.compile(r"^(?:`([\w.]+)`[^\n]*:\n\n)?```(\w+)\n(.*?)^```", re.S | re.M)
PAGE_PORT = "19610"
SEPARATOR = "---- next block ----"


def read_page(page):
    """Returns the page as one shell script, and the expected lines for each of its `sh` blocks."""
    script, expected = "", []
    for file, language, text in BLOCK.findall(page):
        if language == "c":
            assert file, f"no file name precedes this block:\n{text}"
            script += f"cat > {file} <<'END_OF_FILE'\n{text}END_OF_FILE\n"
        elif language == "sh":
            script += f"{text}echo '{SEPARATOR}'\n"
            expected.append([])
        else:
            assert language == "text", language
            expected[-1] += text.splitlines()
    return script, expected


def run_script(script, directory):
    """Returns the output of the script. Stops every process that the script has started."""
    prefix = directory / "prefix"
    subprocess.run(["meson", "install", "-C", BUILD, "--no-rebuild", "--tags", "devel", "--destdir", prefix],
                   check=True, capture_output=True)
    environment = {**ENVIRONMENT, "PATH": f"{pathlib.Path(HIVEMIND).parent}:{ENVIRONMENT['PATH']}",
                   "PKG_CONFIG_PATH": str(next(prefix.rglob("hivemind.pc")).parent), "PKG_CONFIG_SYSROOT_DIR": str(prefix)}
    with open(directory / "output", "w+") as output:
        shell = subprocess.Popen(["sh", "-e", "-c", script], cwd=directory, env=environment, stdin=subprocess.DEVNULL,
                                 stdout=output, stderr=subprocess.STDOUT, start_new_session=True)
        try:
            shell.wait(90)
        finally:
            if shell.returncode != 0:
                try:
                    os.killpg(shell.pid, signal.SIGKILL)
                except ProcessLookupError:
                    pass
                for path in directory / "output", *directory.glob("*/node.log"):
                    print(path.read_text())
    assert shell.returncode == 0, "a command of the tutorial failed"
    return (directory / "output").read_text()


def test_the_tutorial_works_as_written():
    assert PAGE_PORT in PAGE
    script, expected = read_page(PAGE.replace(PAGE_PORT, str(free_ports(1)[0])))
    assert sum(map(len, expected)) >= 6, expected
    with tempfile.TemporaryDirectory() as directory:
        output = run_script(script, pathlib.Path(directory))
    assert not re.search(r"\.(c|h|def):\d+:\d+: warning", output), output
    for lines, text in zip(expected, output.split(SEPARATOR)[:-1], strict=True):
        for line in lines:
            assert re.search(rf"(?<!\w){re.escape(line)}(?!\w)", text), (line, text)
