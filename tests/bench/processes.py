"""Reads the resource usage of processes from the kernel's counters."""

import os
import time


def memory_kib(pid):
    """Returns the private memory (Private_Dirty) and the proportional set size (PSS) of a process. The resident set
    size is less useful, because it consists mostly of shared code pages that the kernel can reclaim."""
    with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
        rows = dict(line.split(":", 1) for line in file.read().splitlines()[1:])
    return int(rows["Private_Dirty"].split()[0]), int(rows["Pss"].split()[0])


def worst_mib(pids):
    sizes = [memory_kib(pid) for pid in pids]
    return [max(one[i] for one in sizes) / 1024 for i in (0, 1)]


def cpu_seconds(pids, thread=None):
    """Returns the total CPU time of the processes, or of their threads with the name `thread`. Reads the scheduler's
    nanosecond counters, because the ticks in /proc/PID/stat lose up to 20 ms per process. Threads that have exited are
    not counted; the measured programs do not stop their threads."""
    spent = 0
    for pid in pids:
        for task in os.listdir(f"/proc/{pid}/task"):
            if thread:
                with open(f"/proc/{pid}/task/{task}/comm", encoding="ascii") as file:
                    if file.read().strip() != thread:
                        continue
            with open(f"/proc/{pid}/task/{task}/schedstat", encoding="ascii") as file:
                spent += int(file.read().split()[0])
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
