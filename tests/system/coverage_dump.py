"""A pytest plugin for `./build.sh coverage`: a process that a test kills first writes its counters (coverage_dump.c)."""

import contextlib
import os
import pathlib
import re
import select
import signal

import pytest

DUMP_TIMEOUT_S = 5
send_signal = os.kill


def handles_dump_signal(pid):
    with contextlib.suppress(OSError):
        status = pathlib.Path(f"/proc/{pid}/status").read_text()
        caught = int(re.search(r"^SigCgt:\s*(\w+)", status, re.M)[1], 16)
        return bool(caught & 1 << (signal.SIGRTMAX - 1))
    return False


def kill_after_dump(pid, number):
    if number != signal.SIGKILL or not handles_dump_signal(pid):
        send_signal(pid, number)
        return
    process = os.pidfd_open(pid)
    with contextlib.suppress(ProcessLookupError):
        send_signal(pid, signal.SIGRTMAX)
        send_signal(pid, signal.SIGCONT)  # the test may have stopped the process
        poller = select.poll()
        poller.register(process, select.POLLIN)
        if not poller.poll(DUMP_TIMEOUT_S * 1000):
            send_signal(pid, signal.SIGKILL)
    os.close(process)


@pytest.fixture(scope="session", autouse=True)
def dump_before_kill():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "kill", kill_after_dump)  # subprocess.Popen.kill() also calls os.kill()
        yield
