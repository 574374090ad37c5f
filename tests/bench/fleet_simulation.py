"""Runs the simulated part of `bench fleet` (tests/sim/fleet.h)."""

import json
import subprocess

from demo import Failed
from paths import BUILD

PROGRAM = BUILD / "tests" / "sim" / "fleet"
SCENARIOS = ["start", "costs", "steady", "snapshot", "listing", "revoke", "tags", "deploy", "leader", "outage", "servers",
             "rack", "third"]
FAULT_FOUND = 1  # the exit code; the figures say which fault


def simulate(hosts, scenarios, *options, progress=None):
    """Returns {scenario: {figure: value}}, and calls `progress` with the figures of each scenario that ends."""
    command = [str(word) for word in (PROGRAM, "--hosts", hosts, *options, *scenarios)]
    results = {}
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        for line in process.stdout:
            figures = json.loads(line)
            results[figures["scenario"]] = figures
            if progress:
                progress(figures)
    if process.returncode not in (0, FAULT_FOUND):
        raise Failed(f"`{' '.join(command)}` ended with code {process.returncode}")
    return results
