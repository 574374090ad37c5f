"""The nginx that the tests and the demo run: the nginx of a build with sanitizers, or $HIVEMIND_NGINX, or else the installed
nginx. The modules in the build directory must be built for this nginx. The demo imports this file, so it must not import pytest."""

import functools
import os
import pathlib
import re
import shutil
import signal
import subprocess

from paths import NGINX_BUILD

SANITIZED_NGINX = NGINX_BUILD / "tests/system/nginx/nginx"
HAS_SANITIZERS = SANITIZED_NGINX.exists()
PLAIN_NGINX = os.environ.get("HIVEMIND_NGINX") or shutil.which("nginx", path=os.environ.get("PATH", "") + ":/usr/sbin")
NGINX = str(SANITIZED_NGINX) if HAS_SANITIZERS else PLAIN_NGINX
# In a test, this variable names the directory of nginx_reports.py.
REPORTS_VARIABLE = "HIVEMIND_NGINX_REPORTS"
ALERTS_FILE = "alerts"


@functools.cache
def read_build_details():
    return subprocess.run([NGINX, "-V"], capture_output=True, text=True, check=True).stderr


def nginx_version():
    """Returns a tuple such as (1, 22, 1)."""
    return tuple(map(int, re.search(r"nginx/(\d+)\.(\d+)\.(\d+)", read_build_details()).groups()))


def add_report_directives(arguments):
    """Returns the arguments with the directives that nginx_reports.py needs. nginx uses only its last option -g, so the
    directives are added to the caller's option."""
    if REPORTS_VARIABLE not in os.environ:
        return arguments
    # `env` passes the variable to the new master process in an upgrade of the program.
    directives = f"error_log {os.environ[REPORTS_VARIABLE]}/{ALERTS_FILE} alert; env {REPORTS_VARIABLE};"
    if "-g" not in arguments:
        return [*arguments, "-g", directives]
    index = arguments.index("-g") + 1
    return [*arguments[:index], f"{arguments[index]} {directives}", *arguments[index + 1:]]


def find_crashes(log):
    """Returns the lines of an error log that report the death of a process by a signal. SIGKILL is no fault of the process:
    tests send that signal, and so does a master process whose children stop too slowly."""
    return [match[0] for match in re.finditer(r"^.* exited on signal (\d+).*", log, re.M) if int(match[1]) != signal.SIGKILL]


def submit_log(path):
    """Lets nginx_reports.py check the error log of an nginx that nginx_command() has not started, if that log exists."""
    if REPORTS_VARIABLE in os.environ and path.is_file():
        with pathlib.Path(os.environ[REPORTS_VARIABLE], ALERTS_FILE).open("ab") as alerts:
            alerts.write(path.read_bytes())


def nginx_command(log, *arguments):
    """Returns a command that runs nginx. nginx 1.19.5 and later write to `log` until they have read their configuration;
    older versions have no option for that. Every test starts nginx with this command, so that a crash fails the test."""
    early_log = ["-e", str(log)] if nginx_version() >= (1, 19, 5) else []
    return [NGINX, *early_log, *add_report_directives(list(map(str, arguments)))]


def load_stream_directive():
    """Returns the directive that loads nginx's stream module, "" if the module is built in, or None if it is missing."""
    arguments = read_build_details().split()
    if "--with-stream" in arguments:
        return ""
    # The module of an nginx that was built but not installed is beside the program.
    directories = [pathlib.Path(NGINX).parent,
                   *(word.partition("=")[2] for word in arguments if word.startswith("--modules-path="))]
    modules = (pathlib.Path(directory, "ngx_stream_module.so") for directory in directories)
    return next((f"load_module {module};" for module in modules if module.exists()), None)
