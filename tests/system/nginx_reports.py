"""A pytest plugin that fails a test if one of its nginx processes writes a sanitizer report, or dies of a signal. nginx
replaces a dead worker at once, so the test's own assertions may notice nothing.

nginx_command() makes nginx log its alerts to a directory of this plugin, and the nginx with sanitizers writes its reports
there too (nginx/sanitizer_options.c). The directory is not in the source tree, which nginx's users may be unable to reach."""

import atexit
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import pytest

from nginx_program import ALERTS_FILE, REPORTS_VARIABLE, find_crashes

SANITIZER_DIRECTORY = "sanitizers"
UNRESOLVED_FRAME = re.compile(r"^( *#\d+ 0x[0-9a-f]+) +\((/.+)\+(0x[0-9a-f]+)\)", re.M)
SHOWN_REPORTS_MAX = 3


def watch_nginx(config):
    """Registers the plugin in a worker of isolation.py."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="hm-nginx-reports-"))
    atexit.register(shutil.rmtree, directory)
    (directory / SANITIZER_DIRECTORY).mkdir()
    (directory / ALERTS_FILE).touch()
    # The processes of nginx run as several users.
    directory.chmod(0o755)
    (directory / SANITIZER_DIRECTORY).chmod(0o1777)
    (directory / ALERTS_FILE).chmod(0o666)
    os.environ[REPORTS_VARIABLE] = str(directory)
    config.pluginmanager.register(ReportCheck())


def resolve_frame(match):
    """Adds the function and the line to a frame of a process that was not permitted to read its own program."""
    start, file, offset = match.groups()
    done = subprocess.run(["addr2line", "--functions", "--exe", file, offset], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        return match[0]
    return f"{start} in {' '.join(done.stdout.splitlines())}"


def take_sanitizer_reports(directory):
    reports = []
    for file in sorted((directory / SANITIZER_DIRECTORY).iterdir()):
        reports.append(file.read_text(errors="replace"))
        file.unlink()
    return reports


def take_crashes(directory):
    with (directory / ALERTS_FILE).open("r+", errors="replace") as alerts:
        log = alerts.read()
        alerts.truncate(0)
    return find_crashes(log)


def take_reports():
    """Returns the sanitizer reports and the log lines about crashes since the previous call. A test that causes a crash
    on purpose calls this function, so that the crash does not fail the test."""
    directory = pathlib.Path(os.environ[REPORTS_VARIABLE])
    return take_sanitizer_reports(directory) + take_crashes(directory)


def fail_on_reports():
    if reports := take_reports():
        shown = [UNRESOLVED_FRAME.sub(resolve_frame, report) for report in reports[:SHOWN_REPORTS_MAX]]
        pytest.fail("\n".join([f"nginx processes have failed; reports: {len(reports)}", *shown]), pytrace=False)


class ReportCheck:
    """pytest omits these hooks after an exception, so the reports of a test that has failed by itself appear in its teardown."""

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_call(self):
        fail_on_reports()

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_teardown(self):
        fail_on_reports()
