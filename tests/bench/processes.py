"""Reads the resource usage of processes from the kernel's counters."""

import os
import time


def memory_kib(pid):
    """What a process has written to and nobody shares (Private_Dirty), and its proportional size (PSS).
    Its resident size says less: most of it are pages of code, which all processes share and the kernel
    can take back at any time."""
    with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
        rows = dict(line.split(":", 1) for line in file.read().splitlines()[1:])
    return int(rows["Private_Dirty"].split()[0]), int(rows["Pss"].split()[0])


def worst_mib(pids):
    sizes = [memory_kib(pid) for pid in pids]
    return [max(one[i] for one in sizes) / 1024 for i in (0, 1)]


def cpu_seconds(pids, thread=None):
    """Of them together, so far; or of their threads of one name. In nanoseconds as the scheduler counts them for each thread: the ticks
    of /proc/PID/stat lose up to two hundredths of a second a process, which is most of what a small
    one uses. A thread that has ended would be missing; those measured keep theirs."""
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
    """Of all processors, over a second."""
    def look():
        with open("/proc/stat", encoding="ascii") as file:
            ticks = [int(word) for word in file.readline().split()[1:9]]
        return sum(ticks), ticks[3] + ticks[4]
    (all_before, idle_before) = look()
    time.sleep(1)
    (all_after, idle_after) = look()
    return 100 * (1 - (idle_after - idle_before) / max(1, all_after - all_before))
