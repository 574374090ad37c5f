"""The report that a process logs when it crashes."""

import os
import pathlib
import re
import signal
import subprocess
import tempfile

import pytest

from cluster import BUILD, HIVEMIND, Cluster, free_ports, hivemind, until
from nginx import LINE_MODULE, Nginx, node_pid
from nginx_reports import take_reports
from paths import INCLUDE_FLAGS

# The sanitizers have their own reports.
pytestmark = [pytest.mark.plain, pytest.mark.no_coverage]

FAULTS = """
#include "core/io/os/crash_report.h"
#include <hivemind/system.h>
#include <hivemind/base.h>
static void *write_null(void *pointer) { *(char *)pointer = 1; return NULL; }
static int recurse(int depth) { return recurse(depth + 1) + 1; }
static void fail_assertion(void) { HM_ASSERT(false); }
int main(int argc, char **argv)
{
    pthread_t thread;
    hm_crash_report_install();
    switch (argv[1][0]) {
    case 'w': hm_thread_start(&thread, NULL, write_null, NULL); return pthread_join(thread, NULL);
    case 'r': return recurse(0);
    case 'f': fail_assertion();
    }
}
"""


def resolve_functions(log, signal_name):
    """Checks the form of the report, which leaves no room for a secret, and returns the names of its functions."""
    release = hivemind("--version").stdout.strip()
    assert f"{release} crashed: {signal_name} in thread " in log, log
    offsets = {}
    for line in re.findall(r"^  #.*", log, re.M):
        frame = re.fullmatch(r"  #\d+ (\S+) (0x[0-9a-f]{1,7})( \w+)?", line)
        assert frame, line
        if "hivemind" in os.path.basename(frame[1]):
            offsets.setdefault(frame[1], []).append(frame[2])
    return [name for file in offsets for name in subprocess.check_output(["addr2line", "-fie", file, *offsets[file]], text=True).split()]


@pytest.mark.parametrize("linking", ["-pie", "-static-pie"])
def test_fatal_signals_print_a_backtrace(tmp_path, linking):
    program = tmp_path / "hivemind-faults"
    (tmp_path / "faults.c").write_text(FAULTS)
    subprocess.run(["gcc", "-D_GNU_SOURCE", "-fPIE", linking, *INCLUDE_FLAGS, "-o", program, tmp_path / "faults.c",
                    BUILD / "core/io/libhm_io.a", BUILD / "core/base/libhm_base.a", "-lm"], check=True)
    for function, number in ("write_null", signal.SIGSEGV), ("recurse", signal.SIGSEGV), ("fail_assertion", signal.SIGABRT):
        result = subprocess.run(["prlimit", "--core=0", "--stack=1000000", program, function], capture_output=True, text=True, check=False)
        assert result.returncode == -number, result
        assert function in resolve_functions(result.stderr, number.name)


def test_an_aborted_daemon_prints_a_backtrace():
    """systemd's watchdog ends a hung daemon with SIGABRT."""
    with Cluster() as cluster:
        node = cluster.add("one", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        until("the node responds", node.is_healthy)
        node.signal(signal.SIGABRT)
        assert node.wait() == -signal.SIGABRT
        assert node.logged(str(HIVEMIND.resolve()))
        assert "main" in resolve_functions(node.log.read_text(), "SIGABRT")


@pytest.mark.needs("nginx_module")
def test_a_crashed_nginx_node_prints_a_backtrace():
    with tempfile.TemporaryDirectory(prefix="hm-nginx-") as directory:
        os.chmod(directory, 0o755)
        log = pathlib.Path(directory, "error.log")
        nginx = Nginx(directory, LINE_MODULE)
        nginx.start()
        try:
            until("the node responds", nginx.echo)
            os.kill(node_pid(nginx), signal.SIGSEGV)
            until("nginx notices the crash", lambda: "exited on signal 11" in log.read_text())
            assert "ngx_hivemind_run" in resolve_functions(log.read_text(), "SIGSEGV")
            until("the crash is reported", take_reports)
        finally:
            nginx.stop()
