"""The privileges and namespaces in which a test runs. The markers of the test choose the sandbox."""

import ctypes
import dataclasses
import os
import pathlib
import signal
import subprocess

import pytest

import machine
import namespaces
import requirements
from paths import ROOT

NAMESPACE_PRIVILEGES = {"mount": "mounts", "net": "networks", "pid": "processes"}
NAMESPACE_FLAGS = {"mount": 0x00020000, "net": 0x40000000, "pid": 0x20000000}  # CLONE_NEW* in <sched.h>
MS_REC_PRIVATE = 0x4000 | 0x40000
PR_SET_PDEATHSIG = 1
PR_CAPBSET_DROP = 24
CAPABILITY_VERSION_3 = 0x20080522
LIBC = ctypes.CDLL(None, use_errno=True)


def call_libc(function: str, *arguments: object) -> None:
    if getattr(LIBC, function)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")


def can_isolate() -> bool:
    """Returns whether every test gets its own network and its own /run."""
    return requirements.unavailable_reason("networks") is None


def mount(*arguments: str) -> None:
    subprocess.run(["mount", *arguments], check=True)


def become_process_one() -> None:
    """Returns in the first process of the new PID namespace. The caller's process exits with the status of that process."""
    if child := os.fork():
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # the child gets the signal too, and cleans up
        os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) & 0xff)
    call_libc("prctl", PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))
    mount("-t", "proc", "proc", "/proc")


def read_bounding_set(*prefix: pathlib.Path) -> int:
    return int(subprocess.check_output([*prefix, "grep", "^CapBnd", "/proc/self/status"]).split()[1], 16)


def drop_capabilities() -> None:
    """Leaves this process the capabilities that drop_capabilities.sh leaves a command."""
    kept = read_bounding_set(ROOT / "tests/drop_capabilities.sh")
    dropped = read_bounding_set() & ~kept
    for number in range(dropped.bit_length()):
        if dropped >> number & 1:
            call_libc("prctl", PR_CAPBSET_DROP, ctypes.c_ulong(number))
    header = (ctypes.c_uint32 * 2)(CAPABILITY_VERSION_3, 0)
    words = (ctypes.c_uint32 * 6)()  # the low words of the three sets, and then their high words
    call_libc("capget", header, words)
    for index in range(len(words)):
        words[index] &= kept >> 32 * (index // 3)
    call_libc("capset", header, words)


@dataclasses.dataclass(frozen=True)
class Sandbox:
    privileged: bool
    declared_kinds: tuple[str, ...] = ()  # the namespaces that the test may change
    machines: bool = False

    def enter(self) -> None:
        """Moves this process, which must have one thread, into the sandbox for the rest of its life."""
        os.environ[namespaces.KINDS_VARIABLE] = ",".join(self.declared_kinds)
        if self.machines:
            os.environ[machine.ROOT_VARIABLE] = str(machine.prepare_root())
        kinds = {*self.declared_kinds, *(["net"] if can_isolate() else [])}
        if kinds:
            call_libc("unshare", sum(NAMESPACE_FLAGS[kind] for kind in {"mount", *kinds}))
            # The first child of this process becomes process 1, so no command can run before that child exists.
            call_libc("mount", None, b"/", None, ctypes.c_ulong(MS_REC_PRIVATE), None)
            if "pid" in kinds:
                become_process_one()
            mount("-t", "tmpfs", "-o", "mode=755", "none", "/run")
            os.mkdir("/run/lock")
            os.chmod("/run/lock", 0o1777)
        if "net" in kinds:
            namespaces.enable_loopback()
        if self.machines:
            machine.create_bridge()
        if not self.privileged:
            drop_capabilities()
            requirements.unavailable_reason.cache_clear()


def choose_sandbox(item: pytest.Item) -> Sandbox:
    """Returns the sandbox for a test. Raises pytest's skip exception if a requirement is missing."""
    needed = [requirement for marker in item.iter_markers("needs") for requirement in marker.args]
    requirements.require(*needed)
    if item.get_closest_marker("machines"):
        requirements.require("machines")
        return Sandbox(privileged=True, declared_kinds=machine.NAMESPACE_KINDS, machines=True)
    if marker := item.get_closest_marker("namespaces"):
        privileges = [NAMESPACE_PRIVILEGES[kind] for kind in marker.args]
        if not marker.kwargs.get("optional"):
            requirements.require(*privileges)
        if not any(map(requirements.unavailable_reason, privileges)):
            return Sandbox(privileged=True, declared_kinds=marker.args)
    return Sandbox(privileged=bool(item.get_closest_marker("privileged") or requirements.EXTRA_PRIVILEGES.intersection(needed)))
