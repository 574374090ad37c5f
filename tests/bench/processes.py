"""Reads the resource usage of processes from the kernel's counters."""

import contextlib
import ctypes
import pathlib
import time

LIBC = ctypes.CDLL(None)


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


def busy_percent():
    """Returns the utilization of all CPUs during one second."""
    def sample():
        with open("/proc/stat", encoding="ascii") as file:
            ticks = [int(word) for word in file.readline().split()[1:9]]
        return sum(ticks), ticks[3] + ticks[4]
    (all_before, idle_before) = sample()
    time.sleep(1)
    (all_after, idle_after) = sample()
    return 100 * (1 - (idle_after - idle_before) / max(1, all_after - all_before))
