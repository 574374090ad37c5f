"""A worker of isolation.py: a fork of the pytest process that enters a sandbox, runs some tests of one file, and sends
their reports to the main process. The fork has already imported and collected the tests."""

import atexit
import contextlib
import fcntl
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import traceback
import typing

import pytest
from _pytest.reports import TestReport
from _pytest.runner import runtestprotocol

import nginx_reports
from paths import BUILD, ROOT
from sandbox import Sandbox, can_isolate

SOCKET_DIRECTORY = pathlib.Path("/run/hivemind")


def make_reports(item: pytest.Item, outcome: typing.Literal["failed", "skipped"], text: str) -> list[TestReport]:
    """Returns the reports of a test that pytest has not run."""
    details: tuple[str, int, str] | str = (item.location[0], (item.location[1] or 0) + 1, text) if outcome == "skipped" else text
    return [TestReport(item.nodeid, item.location, {}, outcome, details, "call"),
            TestReport(item.nodeid, item.location, {}, "passed", None, "teardown")]


def find_download(item: pytest.Item) -> typing.Callable[[list[str]], None] | None:
    marker = item.get_closest_marker("downloads")
    return marker.kwargs["function"] if marker else None


def run_downloads(items: list[pytest.Item]) -> None:
    if download := find_download(items[0]):
        try:
            with (BUILD / "downloads.lock").open("w") as lock:  # the downloads of several batches share directories
                fcntl.flock(lock, fcntl.LOCK_EX)
                download([item.name for item in items])
        except subprocess.CalledProcessError as error:
            pytest.skip(f"packages cannot be downloaded: {error.stderr.decode()}")


class SocketDirectoryCheck:
    """Fails a test that creates /run/hivemind without the marker. Where the tests share /run, that test would disturb others."""

    def __init__(self) -> None:
        self.existed = False

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self) -> None:
        with contextlib.suppress(OSError):
            SOCKET_DIRECTORY.rmdir()
        self.existed = SOCKET_DIRECTORY.exists()

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_teardown(self, item: pytest.Item) -> None:
        if SOCKET_DIRECTORY.exists() and not self.existed and not item.get_closest_marker("socket_directory"):
            pytest.fail(f"the test has created {SOCKET_DIRECTORY}; choose another socket, or add @pytest.mark.socket_directory", pytrace=False)


class Worker:
    def __init__(self, sandbox: Sandbox, items: list[pytest.Item], connection: socket.socket) -> None:
        self.sandbox, self.items, self.connection = sandbox, items, connection
        self.session, self.config = items[0].session, items[0].config

    def run(self, output_fd: int) -> typing.NoReturn:
        """Runs the tests, and exits. Output that belongs to no test goes to `output_fd`."""
        status = 1
        try:
            atexit._clear()
            os.setsid()
            os.chdir(ROOT)
            signal.signal(signal.SIGTERM, self.fail_current_test)
            self.restart_capture(output_fd)
            self.run_tests()
            status = 0
        except BaseException:  # no exception may reach the code of the main process
            traceback.print_exc()
        finally:
            try:
                atexit._run_exitfuncs()
                sys.stdout.flush()
            finally:
                os._exit(status)

    def fail_current_test(self, *_: object) -> None:
        """Unlike an interrupt, a failure prints the traceback and the captured output."""
        self.session.shouldstop = "terminated"
        pytest.fail("terminated by a timeout or an interrupt")

    def restart_capture(self, output_fd: int) -> None:
        """The inherited capture writes to files that all workers share."""
        capture = self.config.pluginmanager.get_plugin("capturemanager")
        capture.stop_global_capturing()
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        if self.config.option.capture != "no":
            os.dup2(output_fd, 1)
            os.dup2(output_fd, 2)
        capture.start_global_capturing()
        capture.suspend_global_capture()

    def run_tests(self) -> None:
        if can_isolate() and not self.sandbox.declared_kinds:
            self.config.pluginmanager.register(SocketDirectoryCheck())
        try:
            run_downloads(self.items)
            self.sandbox.enter()
        except pytest.skip.Exception as skipped:
            for item in self.items:
                self.send_reports(make_reports(item, "skipped", str(skipped.msg)))
            return
        self.config.pluginmanager.register(self)
        nginx_reports.watch_nginx(self.config)
        for item, next_item in zip(self.items, [*self.items[1:], None]):
            self.config.hook.pytest_runtest_protocol(item=item, nextitem=next_item)
            if self.session.shouldstop:
                self.session._setupstate.teardown_exact(None)
                return

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> bool:
        self.send_reports(runtestprotocol(item, log=False, nextitem=nextitem))
        return True

    def send_reports(self, reports: list[TestReport]) -> None:
        """Sends the reports of one test as a line of JSON."""
        data = [self.config.hook.pytest_report_to_serializable(config=self.config, report=report) for report in reports]
        self.connection.sendall(json.dumps(data).encode() + b"\n")
