"""The linters of CI: each linter finds a planted fault in a new file, and only an added file counts as new."""

import os
import pathlib
import subprocess
import sys
import tempfile

import pytest

from paths import ROOT

sys.path.append(str(ROOT / "tests/lint"))
from older_files import list_older_files  # noqa: E402

pytestmark = [pytest.mark.plain, pytest.mark.no_coverage]

FAULTY_C = "double halve(int n);\ndouble halve(int n)\n{\n    return 1.0 * (n / 2);\n}\n"
# File name: its text, and a word of the report.
FAULTS = {
    "test_division.c": (FAULTY_C, "bugprone-integer-division"),
    "division.h": (FAULTY_C, "bugprone-integer-division"),
    "directory.sh": ("#!/bin/sh\ncd /tmp\n", "SC2164"),
    "test_import.py": ("import os\n", "imported but unused"),
    "untyped.py": ("def double(number):\n    return 2 * number\n", "no-untyped-def"),
    "mistyped.py": ("def double(number: int) -> str:\n    return 2 * number\n", "return-value"),
    "name.js": ("console.log(missing);\n", "no-undef"),
}


def lint(files):
    """The files are inside the tree, whose settings the linters use."""
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as directory:
        for name, text in files.items():
            pathlib.Path(directory, name).write_text(text)
        result = subprocess.run([ROOT / "tests/python.sh", ROOT / "tests/lint/lint.py", *files], cwd=directory,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if result.returncode == 77:
        pytest.skip(result.stdout)
    return result


@pytest.mark.needs("clang-tidy-22", "eslint", "mypy", "pyflakes3", "shellcheck")
def test_each_linter_finds_its_fault():
    result = lint({name: text for name, (text, _) in FAULTS.items()})
    assert result.returncode == 1
    for name, (_, word) in FAULTS.items():
        assert any(word in report[:300] for report in result.stdout.split(name)[1:]), f"{name}:\n{result.stdout}"


@pytest.mark.needs("clang-tidy-22")
@pytest.mark.skipif(not os.environ.get("HIVEMIND_CCACHE"), reason="needs a tier that uses ccache")
def test_a_changed_header_invalidates_the_cached_verdict(tmp_path):
    environment = {**os.environ, "CCACHE_DIR": str(tmp_path)}
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as directory:
        header, source, other = (pathlib.Path(directory, name) for name in ("number.h", "halve.c", "other.c"))
        header.write_text("typedef double number;\n")
        source.write_text('#include "number.h"\n' + FAULTY_C.replace("int n", "number n"))
        other.write_text("int other;\n")
        command = [ROOT / "tests/python.sh", ROOT / "tests/lint/lint.py", source, other]
        first = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        if first.returncode == 77:
            pytest.skip(first.stdout)
        assert first.returncode == 0 and len(list(tmp_path.glob("hivemind/clang-tidy/*"))) == 2, first
        header.write_text("typedef int number;\n")
        for _ in range(2):  # a failure is not cached
            assert "bugprone-integer-division" in subprocess.run(command, env=environment, capture_output=True, text=True, check=False).stdout


@pytest.mark.needs("pyflakes3")
def test_a_test_needs_no_annotations():
    result = lint({"test_untyped.py": FAULTS["untyped.py"][0]})
    assert (result.returncode, result.stdout) == (0, "lint: passed, 1 files\n")


@pytest.mark.needs("git")
def test_a_moved_file_is_not_new(tmp_path):
    def git(*arguments):
        return subprocess.check_output(["git", "-c", "user.name=test", "-c", "user.email=test@example.test", *arguments], cwd=tmp_path, text=True)

    def commit(**files):
        for name, text in files.items():
            (tmp_path / name).write_text(text * 20)
        git("add", "--all")
        git("commit", "--quiet", "--message=change")

    git("init", "--quiet")
    commit(kept="a\n", moved="b\n", deleted="c\n", staged="d\n")
    first = git("rev-parse", "HEAD").strip()
    git("mv", "moved", "target")
    git("rm", "deleted")
    commit(added="e\n", copy="a\n")
    git("mv", "added", "added_and_moved")
    commit(target="rewritten\n", moved="f\n", deleted="c\n")
    git("mv", "staged", "staged_target")
    assert {path.name for path in list_older_files(tmp_path, first)} == {"kept", "target", "staged_target"}
