"""Tests that the markers give a test the declared privileges and namespaces, and that no failure of a worker is lost."""

import json
import os
import re
import shutil
import socket
import subprocess
import sys

import pytest

import namespaces
import requirements
from paths import ROOT

OUTCOMES = """
import os, pytest
def test_passes(): pass
def test_fails(): assert 1 + 1 == 3
def test_skips(): pytest.skip("at run time")
@pytest.mark.needs("no-such-program")
def test_lacks_a_program(): assert False
def test_exits(): os._exit(0)
def test_follows_the_exit(): pass
"""
SIZES = """
import pytest
@pytest.mark.plain
@pytest.mark.long
def test_soak(): pass
@pytest.mark.large
def test_large(): pass
@pytest.mark.large(tier="long")
def test_huge(): pass
"""


def test_undeclared_privilege_is_a_failure():
    with pytest.raises(AssertionError, match="pytest.mark.needs"):
        requirements.require("mounts")
    with pytest.raises(AssertionError, match="pytest.mark.namespaces"):
        namespaces.enter()


@pytest.mark.needs("mounts")
def test_declared_privilege_is_available():
    assert requirements.unavailable_reason("mounts") is None


@pytest.mark.namespaces("net", "pid")
def test_the_namespaces_marker_isolates_pids_and_ports():
    assert os.getpid() == 1
    with socket.create_server(("127.0.0.1", 80)), socket.create_connection(("127.0.0.1", 80)):
        pass


def copy_framework(tmp_path):
    (tmp_path / "tests/system").mkdir(parents=True)
    for name in "pytest.ini", "conftest.py", "tests/drop_capabilities.sh":
        shutil.copy(ROOT / name, tmp_path / name)
    for file in (ROOT / "tests/system").glob("*.py"):
        shutil.copy(file, tmp_path / "tests/system")


def test_long_and_large_tests_run_only_when_selected(tmp_path):
    copy_framework(tmp_path)
    (tmp_path / "test_sizes.py").write_text(SIZES)
    (tmp_path / "build/meson-info").mkdir(parents=True)

    def select(sanitizers, *arguments):
        (tmp_path / "build/meson-info/intro-buildoptions.json").write_text(json.dumps([{"name": "b_sanitize", "value": sanitizers}]))
        output = subprocess.check_output([sys.executable, "-m", "pytest", "--collect-only", "-q", *arguments], cwd=tmp_path, text=True,
                                         env={"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"})
        return re.findall(r"::test_(\w+)", output)

    assert select("none", "test_sizes.py", "-m", "plain and not full") == ["large", "huge"]
    assert select("none", "test_sizes.py::test_soak") == ["soak"]
    assert select("address,undefined", "test_sizes.py", "-m", "sanitized and full") == ["large"]
    assert select("address,undefined", "test_sizes.py", "-m", "long") == ["soak", "huge"]


def test_every_outcome_is_reported(tmp_path):
    copy_framework(tmp_path)
    (tmp_path / "test_outcomes.py").write_text(OUTCOMES)
    result = subprocess.run([sys.executable, "-m", "pytest", "test_outcomes.py"], cwd=tmp_path, env={"PATH": os.environ["PATH"]},
                            capture_output=True, text=True, check=False)
    assert result.returncode == pytest.ExitCode.TESTS_FAILED, result
    assert "3 failed, 1 passed, 2 skipped" in result.stdout
    assert "assert (1 + 1) == 3" in result.stdout
