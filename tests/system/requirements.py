"""Detects the privileges, programs and build results that are available to tests. A test declares its requirements:

    @pytest.mark.needs("mounts", "prometheus")

If a requirement is missing, the test is skipped and listed at the end of the run. isolation.py limits a test to the
capabilities of root in a container unless the test declares more, so a missing declaration fails on every machine.

The demo and the benchmarks also import this file, so it must not import pytest."""

import functools
import glob
import importlib
import os
import shutil
import subprocess
import sys

from nginx_program import NGINX, SANITIZED_NGINX
from paths import BUILD, NGINX_MODULE, ROOT, find_modules

PATH = os.environ.get("PATH", "") + ":/usr/sbin:/sbin"
EXIT_SKIPPED = 77

# For each privilege, a shell command that succeeds if this process has the privilege.
PRIVILEGE_PROBES = {
    "root": '[ "$(id -u)" = 0 ] || { echo "this is another user" >&2; exit 1; }',
    "mounts": "unshare --mount mount -t tmpfs none /mnt",
    "processes": "unshare --pid --fork --mount-proc true",  # in a namespace of their own
    "networks": "unshare --net --mount --propagation private sh -ec 'ip link add probe0 type veth peer name probe1; "
                "ip link add probe2 type bridge; mount -t tmpfs none /mnt'",
    "machines": "unshare --net --mount --pid --fork --cgroup --uts --ipc sh -ec 'mount -t tmpfs none /mnt; cd /mnt; mkdir a b c d; "
                "mount -t overlay -o lowerdir=a,upperdir=b,workdir=c none d; mount -t cgroup2 none a; rmdir $(mktemp -d a/probeXXXXXX); "
                "ip link add probe0 type veth peer name probe1; ip link add probe2 type bridge'",
    "ptrace": "as=; [ $(id -u) != 0 ] || as='setpriv --reuid 65534 --clear-groups'; "  # to see memory and files of other processes
              "$as sh -c 'echo $$; exec tail -f /dev/null' | { read -r other; true </proc/$other/mem; code=$?; kill -PIPE $other; exit $code; }",
}
# The privileges that root in a container lacks.
EXTRA_PRIVILEGES = PRIVILEGE_PROBES.keys() - {"root"}
# The packages that `./build.sh test --full` unpacks.
LEMONLDAP, PHP_APPLICATIONS = ROOT / "build/lemonldap", ROOT / "build/php-applications"
# Files that only some builds contain.
BUILD_RESULTS = {"nginx_module": NGINX_MODULE, "nginx_with_sanitizers": SANITIZED_NGINX,
                 "static_program": BUILD / "modules/program/static/hivemind-static", "lemonldap": LEMONLDAP / ".unpacked",
                 "php_applications": PHP_APPLICATIONS / ".unpacked", "eslint": ROOT / "build/eslint/.installed"}


def find_php_fpm():
    """Returns the path of PHP-FPM, whose name has a version on Debian, or None."""
    return next((path for directory in PATH.split(":") for path in sorted(glob.glob(f"{directory}/php-fpm*"))), None)


@functools.cache
def unavailable_reason(requirement):
    """Returns why a privilege, build result or program is unavailable, or None if it is available."""
    if requirement in BUILD_RESULTS:
        return None if BUILD_RESULTS[requirement].exists() else f"{BUILD_RESULTS[requirement]} is not built"
    if requirement == "nginx":
        return None if NGINX else "not installed"
    if requirement == "php-fpm":
        return None if find_php_fpm() else "not installed"
    if requirement not in PRIVILEGE_PROBES:
        return None if shutil.which(requirement, path=PATH) else "not installed"
    result = subprocess.run(["sh", "-c", PRIVILEGE_PROBES[requirement]], capture_output=True, text=True, check=False)
    return (result.stderr.strip().splitlines() or ["not allowed"])[-1] if result.returncode else None


def is_in_test():
    return "PYTEST_CURRENT_TEST" in os.environ


def skip(reason):
    """Skips the calling test. Outside pytest, prints the reason and exits."""
    if pytest := sys.modules.get("pytest"):
        pytest.skip(reason)
    print(f"skipped: {reason}", flush=True)
    sys.exit(EXIT_SKIPPED)


def import_module_helper(module, name):
    """Imports a test helper of an optional module. Skips the test if the module was deleted from the tree."""
    if module not in find_modules():
        skip(f"needs the module {module}")
    return importlib.import_module(name)


def require(*requirements):
    """Calls skip() if a requirement is missing. For scripts, and for helpers that choose a program at run time."""
    for requirement in requirements:
        if reason := unavailable_reason(requirement):
            assert not (is_in_test() and requirement in EXTRA_PRIVILEGES), f'add @pytest.mark.needs("{requirement}") to the test'
            skip(f"needs {requirement}: {reason}")
