"""Tests that a fault in an nginx process fails a test (nginx_reports.py). The module planted_faults.c commits the faults."""

import os
import signal
import subprocess
import sys

import pytest

from cluster import until
from faulty_nginx import await_exit, faulty_nginx
from nginx import node_pid
from nginx_reports import take_reports

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

# Two tests whose own assertions hold, although a worker dies in the test, or in the teardown of its fixture.
CARELESS_TESTS = """
import os, pytest
from faulty_nginx import commit_fault, faulty_nginx
def test_call():
    with faulty_nginx() as nginx:
        commit_fault(nginx, os.environ["FAULT"])
@pytest.fixture
def late_fault():
    yield
    test_call()
def test_teardown(late_fault): pass
def test_innocent(): pass
"""


def kill_node(nginx, signal_number):
    until("the node responds", nginx.echo)
    pid = node_pid(nginx)
    os.kill(pid, signal_number)
    await_exit(nginx, pid)


@pytest.mark.parametrize("path, expected", [
    ("/abort", "nginx processes have failed"),
    pytest.param("/overrun", "in overrun_pool_allocation", marks=pytest.mark.needs("nginx_with_sanitizers")),
    pytest.param("/overflow", "runtime error: signed integer overflow", marks=pytest.mark.needs("nginx_with_sanitizers")),
])
def test_a_fault_in_a_worker_fails_the_test(tmp_path, path, expected):
    (tmp_path / "test_careless.py").write_text(CARELESS_TESTS)
    done = subprocess.run([sys.executable, "-m", "pytest", "-p", "isolation", "-p", "no:warnings", "--tb=short", "test_careless.py"],
                          cwd=tmp_path, env={**os.environ, "FAULT": path}, capture_output=True, text=True, check=False)
    assert "1 failed, 2 passed, 1 error" in done.stdout and done.stdout.count(expected) >= 2, done.stdout


def test_a_crash_of_the_node_process_is_reported_unless_the_signal_is_sigkill():
    with faulty_nginx() as nginx:
        kill_node(nginx, signal.SIGKILL)
        assert not take_reports()
        kill_node(nginx, signal.SIGSEGV)
        until("the crash is reported", take_reports)
