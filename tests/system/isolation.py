"""A pytest plugin that gives each test the privileges and namespaces that its markers declare, and no others.

A process cannot regain dropped capabilities or change its PID namespace. Therefore the tests of one file that need the
same sandbox run in a worker: another pytest process, which sends its reports to the main process through a socket."""

import concurrent.futures
import contextlib
import dataclasses
import fcntl
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import threading

import pytest
from _pytest._code import ExceptionInfo  # public only since pytest 7; Ubuntu 22.04 has 6.2
from _pytest.reports import TestReport

import machine
import namespaces
import requirements
from paths import BUILD, ROOT

TEST_TIMEOUT_S = 720
FULL_TEST_TIMEOUT_S = 1800
LONG_TEST_TIMEOUT_S = 3 * 3600
CLEANUP_TIMEOUT_S = 30
NAMESPACE_PRIVILEGES = {"mount": "mounts", "net": "networks", "pid": "processes"}


def pytest_addoption(parser):
    parser.addoption("--jobs", type=int, default=1, help="number of workers that run at the same time")
    parser.addoption("--report-fd", type=int, help="internal: run as a worker, and send reports to this descriptor")


def pytest_configure(config):
    if not config.option.collectonly:
        config.pluginmanager.register(Controller(config) if config.option.report_fd is None else Worker(config))


def file_of(item):
    return item.nodeid.partition("::")[0]


def has_marker(items, name):
    return any(item.get_closest_marker(name) for item in items)


@dataclasses.dataclass(frozen=True)
class Sandbox:
    privileged: bool
    namespace_kinds: tuple = ()
    machines: bool = False

    def command_prefix(self):
        if self.namespace_kinds:
            return namespaces.unshare_command(self.namespace_kinds)
        return [] if self.privileged else [ROOT / "tests" / "drop_capabilities.sh"]

    def environment(self):
        environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", namespaces.KINDS_VARIABLE: ",".join(self.namespace_kinds)}
        environment.pop("PYTEST_ADDOPTS", None)  # these options are for the main process
        if self.machines:
            environment[machine.ROOT_VARIABLE] = str(machine.prepare_root())
        return environment


def choose_sandbox(item):
    """Returns the sandbox for a test. Raises pytest's skip exception if a requirement is missing."""
    needed = [requirement for marker in item.iter_markers("needs") for requirement in marker.args]
    requirements.require(*needed)
    if item.get_closest_marker("machines"):
        requirements.require("machines")
        return Sandbox(privileged=True, namespace_kinds=machine.NAMESPACE_KINDS, machines=True)
    if marker := item.get_closest_marker("namespaces"):
        privileges = [NAMESPACE_PRIVILEGES[kind] for kind in marker.args]
        if not marker.kwargs.get("optional"):
            requirements.require(*privileges)
        if not any(map(requirements.unavailable_reason, privileges)):
            return Sandbox(privileged=True, namespace_kinds=marker.args)
    return Sandbox(privileged=bool(item.get_closest_marker("privileged") or requirements.EXTRA_PRIVILEGES.intersection(needed)))


def make_batches(items):
    """Returns lists of tests that run one after the other, with the lists that probably take longest first. The tests of a
    file can share fixtures, so they are one batch. A test with machines is long and shares nothing, so it is a batch by itself."""
    batches = {}
    for item in items:
        batches.setdefault(item.nodeid if item.get_closest_marker("machines") else file_of(item), []).append(item)
    return sorted(batches.values(), key=lambda batch: (has_marker(batch, "slow"), has_marker(batch, "machines"), len(batch)), reverse=True)


def run_downloads(items):
    if marker := items[0].get_closest_marker("downloads"):
        try:
            with (BUILD / "downloads.lock").open("w") as lock:  # the downloads of several batches share directories
                fcntl.flock(lock, fcntl.LOCK_EX)
                marker.kwargs["function"]([item.name for item in items])
        except subprocess.CalledProcessError as error:
            pytest.skip(f"packages cannot be downloaded: {error.stderr.decode()}")


def choose_timeout(items):
    if has_marker(items, "long"):
        return LONG_TEST_TIMEOUT_S
    return FULL_TEST_TIMEOUT_S if has_marker(items, "full") else TEST_TIMEOUT_S


def stop_worker(process):
    """Lets a worker clean up, and then kills what remains of its process group."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(CLEANUP_TIMEOUT_S)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Worker:
    def __init__(self, config):
        self.config = config
        os.set_inheritable(config.option.report_fd, False)
        if namespaces.is_inside("net"):
            namespaces.enable_loopback()
        if machine.ROOT_VARIABLE in os.environ:
            machine.create_bridge()

    def pytest_sessionstart(self, session):
        def fail_current_test(_number, _frame):
            """Unlike an interrupt, a failure prints the traceback and the captured output."""
            session.shouldstop = "terminated"
            pytest.fail("terminated by a timeout or an interrupt")

        signal.signal(signal.SIGTERM, fail_current_test)

    def pytest_runtest_logreport(self, report):
        data = self.config.hook.pytest_report_to_serializable(config=self.config, report=report)
        with open(self.config.option.report_fd, "w", encoding="utf-8", closefd=False) as stream:
            print(json.dumps(data), file=stream)


class Controller:
    def __init__(self, config):
        self.config = config
        self.lock = threading.Lock()  # pytest's hooks are not thread-safe
        self.workers = set()
        signal.signal(signal.SIGTERM, signal.default_int_handler)

    def pytest_runtestloop(self, session):
        parallel = [item for item in session.items if not item.get_closest_marker("exclusive")]
        exclusive = [item for item in session.items if item.get_closest_marker("exclusive")]
        for items, jobs in (parallel, self.config.option.jobs), (exclusive, 1):
            with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
                try:
                    list(pool.map(self.run_batch, make_batches(items)))
                except KeyboardInterrupt:
                    session.shouldstop = "interrupted"
                    for process in list(self.workers):
                        stop_worker(process)
                    raise
        return True

    def run_batch(self, items):
        groups = {}
        for item in items:
            with self.reporting_exceptions([item]):
                groups.setdefault(choose_sandbox(item), []).append(item)
        for sandbox, group in groups.items():
            if items[0].session.shouldstop or items[0].session.shouldfail:
                return
            with self.reporting_exceptions(group):
                run_downloads(group)
                self.run_worker(sandbox, group)

    @contextlib.contextmanager
    def reporting_exceptions(self, items):
        """Reports an exception in the `with` block as the outcome of `items`."""
        try:
            yield
        except pytest.skip.Exception as skipped:
            for item in items:
                self.publish_outcome(item, "skipped", (file_of(item), item.location[1] + 1, skipped.msg))
        except Exception:  # the other batches still run
            for item in items:
                self.publish_outcome(item, "failed", str(ExceptionInfo.from_current().getrepr(style="short")))

    def run_worker(self, sandbox, items):
        option, environment = self.config.option, sandbox.environment()
        unfinished = {item.nodeid: item for item in items}
        receiver, sender = socket.socketpair()
        receiver.settimeout(choose_timeout(items))
        command = [*sandbox.command_prefix(), sys.executable, "-m", "pytest", f"--report-fd={sender.fileno()}",
                   f"--capture={option.capture}", f"--tb={option.tbstyle}", f"--verbosity={option.verbose}",
                   *(["--showlocals"] if option.showlocals else []), *unfinished]
        with receiver, tempfile.TemporaryFile("w+", errors="replace") as output:
            with sender:
                process = subprocess.Popen(command, cwd=ROOT, env=environment, pass_fds=[sender.fileno()], start_new_session=True,
                                           stdin=subprocess.DEVNULL, stdout=None if option.capture == "no" else output,
                                           stderr=subprocess.STDOUT)
            self.workers.add(process)
            try:
                self.forward_reports(receiver, unfinished)
                status = process.wait(CLEANUP_TIMEOUT_S)
                is_complete = not unfinished and status in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED)
                error = None if is_complete else f"the worker exited with status {status}"
            except (TimeoutError, subprocess.TimeoutExpired):
                error = "the worker timed out"
            finally:
                stop_worker(process)
                self.workers.remove(process)
            if error:
                output.seek(0)
                current, *remaining = list(unfinished.values()) or items[-1:]
                self.publish_outcome(current, "failed", f"{error}:\n{output.read()}")
                for item in remaining:
                    self.publish_outcome(item, "failed", f"not run: {error} in {current.name}")

    def forward_reports(self, receiver, unfinished):
        """Publishes a worker's reports until the worker exits. Removes each finished test from `unfinished`."""
        reports = []
        with receiver.makefile(encoding="utf-8") as lines:
            for line in lines:
                report = self.config.hook.pytest_report_from_serializable(config=self.config, data=json.loads(line))
                if isinstance(report.longrepr, list):  # the location and reason of a skip; JSON has no tuples
                    report.longrepr = tuple(report.longrepr)
                reports.append(report)
                if report.when == "teardown":
                    self.publish(unfinished.pop(report.nodeid), reports)
                    reports = []

    def publish_outcome(self, item, outcome, details):
        self.publish(item, [TestReport(item.nodeid, item.location, {}, outcome, details, "call"),
                            TestReport(item.nodeid, item.location, {}, "passed", None, "teardown")])

    def publish(self, item, reports):
        with self.lock:
            self.config.hook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
            for report in reports:
                self.config.hook.pytest_runtest_logreport(report=report)
            self.config.hook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
