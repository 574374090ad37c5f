"""A pytest plugin that gives each test the privileges and namespaces that its markers declare, and no others. Where the
privileges exist, each test file also gets its own network and its own /run (sandbox.py).

A process cannot regain dropped capabilities or change its PID namespace. Therefore the tests of one file that need the
same sandbox run in a worker (isolation_worker.py), which sends its reports to the main process through a socket."""

import contextlib
import json
import os
import select
import signal
import socket
import sys
import tempfile
import time

import pytest

from isolation_worker import Worker, find_download, make_reports
from sandbox import can_isolate, choose_sandbox

TEST_TIMEOUT_S = 720
FULL_TEST_TIMEOUT_S = 1800
LONG_TEST_TIMEOUT_S = 3 * 3600
CLEANUP_TIMEOUT_S = 30


def pytest_addoption(parser):
    parser.addoption("--jobs", type=int, default=1, help="number of workers that run at the same time")


def pytest_configure(config):
    if not config.option.collectonly:
        config.pluginmanager.register(Controller(config))


def file_of(item):
    return item.nodeid.partition("::")[0]


def has_marker(items, name):
    return any(item.get_closest_marker(name) for item in items)


def runs_alone(item):
    return has_marker([item], "exclusive") or (has_marker([item], "socket_directory") and not can_isolate())


def make_batches(items):
    """Returns lists of tests that run one after the other, with the lists that probably take longest first. The tests of a
    file can share fixtures, so they are one batch. A test with machines is long and shares nothing, so it is a batch by itself."""
    batches = {}
    for item in items:
        batches.setdefault(item.nodeid if item.get_closest_marker("machines") else file_of(item), []).append(item)
    return sorted(batches.values(), key=lambda batch: (has_marker(batch, "slow"), has_marker(batch, "machines"), len(batch)), reverse=True)


def choose_timeout(items):
    if has_marker(items, "long"):
        return LONG_TEST_TIMEOUT_S
    return FULL_TEST_TIMEOUT_S if has_marker(items, "full") else TEST_TIMEOUT_S


class WorkerProcess:
    """The main process's side of a worker."""

    def __init__(self, sandbox, items):
        self.items, self.unfinished = items, list(items)
        self.received = b""
        self.has_timed_out = False
        self.output = tempfile.TemporaryFile("w+", errors="replace")
        self.connection, other_end = socket.socketpair()
        self.deadline = time.monotonic() + choose_timeout(items)
        sys.stdout.flush()
        self.pid = os.fork()
        if self.pid == 0:
            Worker(sandbox, items, other_end).run(self.output.fileno())
        other_end.close()
        self.exit_fd = os.pidfd_open(self.pid)

    def receive_lines(self):
        """Returns the complete lines that have arrived, without waiting."""
        with contextlib.suppress(BlockingIOError):
            while data := self.connection.recv(1 << 16, socket.MSG_DONTWAIT):
                self.received += data
        *lines, self.received = self.received.split(b"\n")
        if lines and not self.has_timed_out:
            self.deadline = time.monotonic() + choose_timeout(self.items)
        return lines

    def has_exited(self, wait_s=0):
        return bool(select.select([self.exit_fd], [], [], wait_s)[0])

    def signal_group(self, number):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.pid, number)

    def enforce_deadline(self):
        """Lets a late worker report its current test and clean up, and then kills the worker."""
        if time.monotonic() > self.deadline:
            self.signal_group(signal.SIGKILL if self.has_timed_out else signal.SIGTERM)
            self.has_timed_out = True
            self.deadline = time.monotonic() + CLEANUP_TIMEOUT_S

    def stop(self):
        """Ends the worker and what remains of its process group. Returns the worker's exit status."""
        self.signal_group(signal.SIGTERM)
        self.has_exited(CLEANUP_TIMEOUT_S)
        self.signal_group(signal.SIGKILL)
        self.connection.close()
        os.close(self.exit_fd)
        return os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])


class Controller:
    """Has only one thread, because it forks."""

    def __init__(self, config):
        self.config = config
        self.workers = []
        signal.signal(signal.SIGTERM, signal.default_int_handler)

    def pytest_runtestloop(self, session):
        try:
            for is_alone, jobs in (False, self.config.option.jobs), (True, 1):
                for batch in make_batches([item for item in session.items if runs_alone(item) == is_alone]):
                    for (sandbox, _), items in self.group_by_sandbox(batch).items():
                        self.serve_workers(jobs - 1)
                        if not session.shouldfail:
                            self.workers.append(WorkerProcess(sandbox, items))
                self.serve_workers(0)
        finally:
            for worker in self.workers:
                worker.stop()
        return True

    def group_by_sandbox(self, items):
        """Reports the tests whose requirements are missing, and groups the other tests by their sandbox and their download."""
        groups = {}
        for item in items:
            try:
                groups.setdefault((choose_sandbox(item), find_download(item)), []).append(item)
            except pytest.skip.Exception as skipped:
                self.publish(item, make_reports(item, "skipped", skipped.msg))
        return groups

    def serve_workers(self, count_max):
        """Publishes the workers' reports until at most `count_max` workers run."""
        while len(self.workers) > count_max:
            wait_s = max(0, min(worker.deadline for worker in self.workers) - time.monotonic())
            select.select([fd for worker in self.workers for fd in (worker.connection, worker.exit_fd)], [], [], wait_s)
            for worker in list(self.workers):
                has_exited = worker.has_exited()
                for line in worker.receive_lines():
                    self.publish(worker.unfinished.pop(0), list(map(self.decode_report, json.loads(line))))
                if has_exited:
                    self.workers.remove(worker)
                    self.finish_worker(worker)
                else:
                    worker.enforce_deadline()

    def finish_worker(self, worker):
        status = worker.stop()
        with worker.output:
            if status == 0 and not worker.unfinished and not worker.has_timed_out:
                return
            error = "the worker timed out" if worker.has_timed_out else f"the worker exited with status {status}"
            worker.output.seek(0)
            current, *remaining = worker.unfinished or worker.items[-1:]
            self.publish(current, make_reports(current, "failed", f"{error}:\n{worker.output.read()}"))
            for item in remaining:
                self.publish(item, make_reports(item, "failed", f"not run: {error} in {current.name}"))

    def decode_report(self, data):
        report = self.config.hook.pytest_report_from_serializable(config=self.config, data=data)
        if isinstance(report.longrepr, list):  # the location and reason of a skip; JSON has no tuples
            report.longrepr = tuple(report.longrepr)
        return report

    def publish(self, item, reports):
        self.config.hook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        for report in reports:
            self.config.hook.pytest_runtest_logreport(report=report)
        self.config.hook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
