"""Reads the CPU time and the memory usage of a node (cluster.py)."""

import os
import pathlib


def cpu_seconds(node):
    return sum(map(int, pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")


def resident_kib(node):
    for line in pathlib.Path(f"/proc/{node.process.pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1])
    raise AssertionError("no VmRSS")
