"""Runs ordinary situations with this build and with the previous release, and prints each cell of the table that differs.
Exits with 1 if a cell of this build differs from the committed table, or if a situation cannot be run."""

import argparse
import concurrent.futures
import fnmatch
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import threading
import time

import namespaces
import previous_release
from compare_situations import SITUATIONS
from compare_table import COLUMNS, COMMITTED, NO_CLIENT, format_table, list_differences, parse_table
from paths import BUILD, ROOT
from requirements import require

TRIAL = pathlib.Path(__file__).with_name("compare_trial.py")
LOGS = ROOT / "build" / "logs" / "compare"
JOBS = 40
START_INTERVAL_S = 1  # the setup of a cluster needs more CPU time than the rest of its situation
TRIAL_TIMEOUT_S = 400
ATTEMPTS_MAX = 5


class Trials:
    """Runs each situation in a process with its own namespaces. `previous` is the build directory of the previous release."""

    def __init__(self, previous):
        self.previous = previous
        self.starting = threading.Lock()

    def run_once(self, build, row, log):
        """Returns the result of compare_trial.py, or None if the script has failed."""
        with self.starting:
            time.sleep(START_INTERVAL_S)
        result = log.with_suffix(".json")
        environment = {**os.environ, "HIVEMIND_BUILD": str(build), "HIVEMIND_PLAIN_BUILD": str(build),
                       "HIVEMIND_PREVIOUS_BUILD": str(self.previous), "HIVEMIND_BACK_OFF": "1"}
        command = ["setpriv", "--pdeathsig", "KILL", *namespaces.unshare_command(("net", "pid")), sys.executable, "-B", TRIAL, row, result]
        with log.open("w") as output:
            try:
                # Linux schedules each session as a group, so the setup of one cluster does not stall the other clusters.
                subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True,
                               timeout=TRIAL_TIMEOUT_S, check=True)
            except subprocess.SubprocessError:
                return None
        return json.loads(result.read_text())

    def run(self, label, build, row):
        """Returns {column: cell}, or None after printing an error. Only an invalid trial is repeated; the cells never decide that."""
        log = LOGS / label / f"{row.replace('/', '-')}.log"
        log.parent.mkdir(parents=True, exist_ok=True)
        for _ in range(ATTEMPTS_MAX):
            result = self.run_once(build, row, log)
            if result is None:
                print(f"error: {row} could not be run with the {label} build; see {log}", flush=True)
                return None
            if "cells" in result:
                return {column: result["cells"].get(column, NO_CLIENT) for column in COLUMNS}
            print(f"discarding a trial of {row} with the {label} build: {result['invalid']}", flush=True)
        print(f"error: {row} had no valid trial in {ATTEMPTS_MAX} attempts; if this machine is busy, stop other work or lower --jobs", flush=True)
        return None


def measure_tables(builds, previous, rows, jobs):
    """Returns {label: table} for the builds in {label: directory}. A table lacks the rows that could not be run."""
    trials = Trials(previous)
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        futures = {label: {row: pool.submit(trials.run, label, build, row) for row in rows} for label, build in builds.items()}
    return {label: {row: future.result() for row, future in table.items() if future.result()} for label, table in futures.items()}


def print_differences(other, lines):
    print(f"{len(lines)} cells differ from {other}" + (" (there -> here):" if lines else ""))
    for line in lines:
        print(f"  {line}")


def parse_options():
    parser = argparse.ArgumentParser(prog="./build.sh compare", description=__doc__)
    parser.add_argument("patterns", nargs="*", metavar="SITUATION", help="a name or row of the table; * is a wildcard (default: all)")
    parser.add_argument("--update", action="store_true", help=f"write the results of this build to {COMMITTED.relative_to(ROOT)}")
    parser.add_argument("--skip-previous", action="store_true", help="compare only with the committed table, in half the time")
    parser.add_argument("--jobs", type=int, default=JOBS, help=f"how many situations run at the same time (default: {JOBS})")
    options = parser.parse_args()
    selected = set()
    for pattern in options.patterns or ["*"]:
        matches = fnmatch.filter(SITUATIONS, pattern if "/" in pattern else f"{pattern}/*")
        if not matches:
            parser.error(f"no situation matches {pattern}; the situations are: {' '.join(SITUATIONS)}")
        selected.update(matches)
    options.rows = [row for row in SITUATIONS if row in selected]
    return options


def main():
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the trials end with this process
    options = parse_options()
    require("root", "networks", "processes", "nft", "curl", "nginx", "nginx_module")
    previous = previous_release.build()
    builds = {"current": BUILD} if options.skip_previous else {"current": BUILD, "previous": previous}
    shutil.rmtree(LOGS, ignore_errors=True)
    print(f"running {len(options.rows)} situations with {' and '.join(map(str, builds.values()))}", flush=True)
    tables = measure_tables(builds, previous, options.rows, options.jobs)
    for label, table in tables.items():
        (LOGS / f"{label}.md").write_text(format_table(table))
    print(f"the tables and the logs are in {LOGS}")

    current, committed = tables["current"], parse_table(COMMITTED.read_text())
    if "previous" in tables:
        print_differences("the previous release", list_differences(tables["previous"], current))
    differences = list_differences(committed, current)
    print_differences("the committed table", differences)
    if any(len(table) < len(options.rows) for table in tables.values()):
        return 1
    if options.update:
        COMMITTED.write_text(format_table({**committed, **current}))
    elif differences:
        print("If these changes are intended, repeat the command with --update, and describe each change in CHANGELOG.md.")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
