"""Detects the privileges and programs that are available to tests. A test first declares its requirements:

    needs("mounts", "prometheus")

If a requirement is missing, the test is skipped and listed at the end of the run. Tests do not probe for privileges
themselves. cluster.main() limits a test to the privileges of root in a container until the test declares more, so a
missing declaration fails on every machine."""

import functools
import inspect
import os
import pathlib
import shutil
import subprocess
import sys

from paths import ROOT

FEWER_RIGHTS = ROOT / "tests" / "fewer_rights.sh"
PATH = os.environ.get("PATH", "") + ":/usr/sbin:/sbin"
SKIPPED = 77  # the exit code that meson takes for it
RIGHTS = "HIVEMIND_TEST_RIGHTS"  # `all`; else a pipe, which takes the names of tests that need all

# Shell commands that succeed where it is allowed.
RULES = {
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


class Skipped(SystemExit):
    """Ends the test, or the program if that is one test."""


class NeedsMore(Exception):
    """The test begins again with all rights."""


@functools.cache
def why_not(need):
    """Why the machine lacks a right of the table, or a program; None: it has it."""
    if need not in RULES:
        return None if shutil.which(need, path=PATH) else "it is not installed"
    done = subprocess.run(["sh", "-c", RULES[need]], capture_output=True, text=True, check=False)
    if done.returncode and os.environ.get(RIGHTS, "all") != "all":
        raise NeedsMore(need)
    return (done.stderr.strip().splitlines() or ["not allowed"])[-1] if done.returncode else None


def skip(why):
    """Ends the test that calls it."""
    test = next((frame.function for frame in inspect.stack() if frame.function.startswith("test_")), "")
    print(f"skipped {pathlib.Path(sys.argv[0]).stem} {test}".strip() + f": {why}", flush=True)
    raise Skipped(SKIPPED)


def needs(*wanted):
    """Skips the test where the machine lacks one of these."""
    for need in wanted:
        if why := why_not(need):
            skip(f"no {need} here: {why}")


def ask_for_more(test):
    """Has a test run again, with all rights."""
    os.write(int(os.environ[RIGHTS]), f"{test}\n".encode())


def run_by_rights(names):
    """Runs tests of this program with the rights that they need, and returns its exit code. None: there are no rights to take away,
    or it has been done."""
    if RIGHTS in os.environ or why_not("mounts"):
        return None
    reads, writes = os.pipe()
    program = [sys.executable, sys.argv[0]]
    codes = [subprocess.run([FEWER_RIGHTS, *program, *names], env={**os.environ, RIGHTS: str(writes)}, pass_fds=[writes],
                            check=False).returncode]
    os.close(writes)
    with os.fdopen(reads) as file:
        more = file.read().split()
    if more:
        codes.append(subprocess.run([*program, *more], env={**os.environ, RIGHTS: "all"}, check=False).returncode)
    return 1 if set(codes) - {0, SKIPPED} else min(codes)
