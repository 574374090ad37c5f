"""Reads the resource usage of processes from the kernel's counters, limits their CPU time, and shifts their clocks."""

import contextlib
import ctypes
import os
import pathlib
import signal
import subprocess
import sys
import time

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWTIME = 0x80
LIMIT_INTERVAL_S = 0.002
LIMIT_PERIOD_S = 0.1  # unused CPU time expires after this period, as in a cgroup


def memory_kib(pid):
    """Returns the private memory (Private_Dirty) and the proportional set size (PSS) of a process. The resident set
    size is less useful, because it consists mostly of shared code pages that the kernel can reclaim."""
    with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
        rows = dict(line.split(":", 1) for line in file.read().splitlines()[1:])
    return int(rows["Private_Dirty"].split()[0]), int(rows["Pss"].split()[0])


def worst_mib(pids):
    sizes = [memory_kib(pid) for pid in pids]
    return [max(one[i] for one in sizes) / 1024 for i in (0, 1)]


def process_cpu_seconds(pid):
    """Returns the CPU time of a process, including the threads that have exited."""
    clock = ctypes.c_int()
    if error := LIBC.clock_getcpuclockid(int(pid), ctypes.byref(clock)):
        raise OSError(error, f"cannot read the CPU time of process {pid}")
    return time.clock_gettime(clock.value)


def cpu_seconds(pids, thread=None):
    """Returns the total CPU time of these processes, or only of their running threads with the name `thread`."""
    if not thread:
        return sum(map(process_cpu_seconds, pids))
    spent = 0
    for pid in pids:
        for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has exited
                if (task / "comm").read_text().strip() == thread:
                    spent += int((task / "schedstat").read_text().split()[0])
    return spent / 1e9


def busy_percent(action=lambda: time.sleep(1)):
    """Returns the utilization of all CPUs during an action; by default, during one second."""
    def sample():
        with open("/proc/stat", encoding="ascii") as file:
            ticks = [int(word) for word in file.readline().split()[1:9]]
        return sum(ticks), ticks[3] + ticks[4]
    (all_before, idle_before) = sample()
    action()
    (all_after, idle_after) = sample()
    return 100 * (1 - (idle_after - idle_before) / max(1, all_after - all_before))


def shift_monotonic_clock(seconds: float) -> None:
    """Advances the monotonic clock of the program that this process executes next. Requires root. `unshare --time`
    accepts only whole seconds."""
    if LIBC.unshare(CLONE_NEWTIME):
        raise OSError(ctypes.get_errno(), "cannot create a time namespace")
    whole, nanoseconds = divmod(round(seconds * 10**9), 10**9)
    pathlib.Path("/proc/self/timens_offsets").write_text(f"monotonic {whole} {nanoseconds}\n", encoding="ascii")


def enforce_cpu_share(pids, share):
    """Stops each process while it has used more than `share` of a core. Runs until a process has exited."""
    allowed = {pid: process_cpu_seconds(pid) for pid in pids}
    stopped, last = set(), time.monotonic()
    while True:
        time.sleep(LIMIT_INTERVAL_S)
        now = time.monotonic()
        for pid in pids:
            used = process_cpu_seconds(pid)
            allowed[pid] = min(allowed[pid] + share * (now - last), used + share * LIMIT_PERIOD_S)
            must_stop = used > allowed[pid]
            if must_stop != (pid in stopped):
                os.kill(pid, signal.SIGSTOP if must_stop else signal.SIGCONT)
                stopped ^= {pid}
        last = now


@contextlib.contextmanager
def limit_cpu(pids, share):
    """Limits each process to `share` (0 to 1) of a core. Uses signals, because a container usually cannot create cgroups,
    and a separate process, because the caller's threads would delay the signals."""
    with subprocess.Popen([sys.executable, __file__, str(share), *map(str, pids)]) as limiter:
        try:
            yield
            if limiter.poll() is not None:
                raise RuntimeError("the CPU limit has ended before the measurement")
        finally:
            limiter.kill()
            limiter.wait()
            for pid in pids:
                os.kill(pid, signal.SIGCONT)


if __name__ == "__main__":
    enforce_cpu_share([int(word) for word in sys.argv[2:]], float(sys.argv[1]))
