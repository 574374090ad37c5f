"""Tests that the markers give a test the declared privileges and namespaces, and that no failure of a worker is lost."""

import json
import os
import pathlib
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
NEIGHBOR = """
import os, pytest, socket, subprocess
def test_is_alone():
    socket.create_server(("127.0.0.1", 80)).close()
    assert not os.path.exists("/run/outside")
    assert subprocess.run(["mount", "-t", "tmpfs", "none", "/mnt"]).returncode != 0
    with pytest.raises(PermissionError):
        socket.sethostname(socket.gethostname())
def test_forgets_its_marker(): os.mkdir("/run/hivemind")
@pytest.mark.privileged
@pytest.mark.socket_directory
def test_has_its_marker(): os.mkdir("/run/hivemind")
"""
SHARING = """
import pytest
@pytest.mark.socket_directory
def test_shared(): pass
def test_private(): pass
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


def run_pytest(tmp_path, *prefix, **files):
    copy_framework(tmp_path)
    for name, text in files.items():
        (tmp_path / f"{name}.py").write_text(text)
    return subprocess.run([*prefix, sys.executable, "-m", "pytest", "--jobs=3", "--verbose", *(f"{name}.py" for name in files)],
                          cwd=tmp_path, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=False)


@pytest.mark.namespaces("net")
def test_a_file_without_markers_has_its_own_ports_and_run_directory_and_no_privileges(tmp_path):
    pathlib.Path("/run/outside").touch()
    with socket.create_server(("127.0.0.1", 80)):
        result = run_pytest(tmp_path, test_neighbor=NEIGHBOR)
    assert "3 passed, 1 error" in result.stdout, result
    assert re.search(r"ERROR at teardown of test_forgets_its_marker .*\n.*@pytest.mark.socket_directory", result.stdout), result
    assert not pathlib.Path("/run/hivemind").exists()


def test_without_namespaces_the_users_of_the_socket_directory_run_last(tmp_path):
    result = run_pytest(tmp_path, ROOT / "tests/drop_capabilities.sh", test_sharing=SHARING)
    assert re.findall(r"::test_(\w+) PASSED", result.stdout) == ["private", "shared"], result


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
    result = run_pytest(tmp_path, test_outcomes=OUTCOMES)
    assert result.returncode == pytest.ExitCode.TESTS_FAILED, result
    assert "3 failed, 1 passed, 2 skipped" in result.stdout
    assert "assert (1 + 1) == 3" in result.stdout
