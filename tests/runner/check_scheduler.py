"""Runs checks concurrently. A check is a command with a log: a build, a test program, or a batch of Python tests."""

import collections
import dataclasses
import enum
import math
import os
import subprocess
import time
import typing

from check_results import Verdict, read_verdict

COMPUTE_JOBS = len(os.sched_getaffinity(0)) + 1
SYSTEM_JOBS = 8
SYSTEM_JOBS_BESIDE_COMPUTE = 4
PROGRESS_INTERVAL_S = 60
CLEANUP_TIMEOUT_S = 60


class Load(enum.Enum):
    BUILD = enum.auto()  # runs compilers; scheduled like COMPUTE
    COMPUTE = enum.auto()  # keeps a core busy, and runs at a lower priority
    SYSTEM = enum.auto()  # starts real nodes, and mostly waits for them; their timers are real, so it starts after the builds
    EXCLUSIVE = enum.auto()  # runs alone, after the other checks


@dataclasses.dataclass
class Check:
    name: str  # unique in a run
    command: list
    load: Load = Load.COMPUTE
    environment: dict = dataclasses.field(default_factory=dict)
    directory: str = "."
    timeout_s: int = 0  # 0: no limit
    after: tuple = ()  # the check waits while a check with one of these names is queued or running
    list_followers: typing.Callable = list  # returns the checks to queue when this check has passed
    is_preparation: bool = False  # other checks use its files, so it starts first, and a resumed run repeats it


def reap_process(process):
    """Returns the CPU time of a finished process and of the descendants that it has waited for, in seconds, and sets
    `process.returncode`. Returns None while the process runs."""
    pid, status, usage = os.wait4(process.pid, os.WNOHANG)
    if pid == 0:
        return None
    process.returncode = os.waitstatus_to_exitcode(status)
    return usage.ru_utime + usage.ru_stime


class Scheduler:
    def __init__(self, results):
        self.results = results
        self.queue = []
        self.running = {}  # process -> (check, start time)
        self.start_time = time.monotonic()

    def run(self, checks, budget_s=math.inf):
        """Runs the checks and their followers. Returns False if the time budget ended the run. Leaves no check running."""
        self.add_checks(checks)
        progress_time = self.start_time
        try:
            while self.queue or self.running:
                if time.monotonic() - self.start_time > budget_s:
                    for check, _ in self.running.values():
                        self.results.record_interruption(check)
                    return False
                self.start_ready_checks()
                if time.monotonic() - progress_time > PROGRESS_INTERVAL_S:
                    progress_time = time.monotonic()
                    self.print_progress()
                self.collect_finished_checks()
            return True
        finally:
            for process in self.running:
                process.terminate()
            for process in self.running:
                process.wait()

    def add_checks(self, checks):
        self.queue += [check for check in checks if check.is_preparation or not self.results.reuse_verdict(check)]
        self.queue.sort(key=lambda check: (not check.is_preparation, check.load is Load.EXCLUSIVE))

    def has_room(self, load):
        counts = collections.Counter(check.load for check, _ in self.running.values())
        if load is Load.EXCLUSIVE or counts[Load.EXCLUSIVE]:
            return not self.running
        if load is not Load.SYSTEM:
            return counts[Load.BUILD] + counts[Load.COMPUTE] < COMPUTE_JOBS
        if counts[Load.BUILD] or any(check.load is Load.BUILD for check in self.queue):
            return False
        return counts[load] < (SYSTEM_JOBS_BESIDE_COMPUTE if counts[Load.COMPUTE] else SYSTEM_JOBS)

    def start_ready_checks(self):
        unfinished = {check.name for check in self.queue} | {check.name for check, _ in self.running.values()}
        for check in list(self.queue):
            if unfinished.isdisjoint(check.after) and self.has_room(check.load):
                self.queue.remove(check)
                self.start_check(check)
        assert self.running, f"these checks wait for each other: {sorted(unfinished)}"

    def start_check(self, check):
        # timeout creates a process group, and forwards SIGTERM to that group.
        command = ["timeout", "--verbose", f"--kill-after={CLEANUP_TIMEOUT_S}", str(check.timeout_s),
                   *(["nice", "-n", "5"] if check.load in (Load.BUILD, Load.COMPUTE) else []), *check.command]
        with self.results.create_log(check) as log:
            process = subprocess.Popen(command, cwd=check.directory, env={**os.environ, **check.environment},
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
        self.running[process] = check, time.monotonic()

    def collect_finished_checks(self):
        """Waits up to a second until a check has finished."""
        for _ in range(50):
            if finished := {process: cpu_s for process in self.running if (cpu_s := reap_process(process)) is not None}:
                break
            time.sleep(0.02)
        for process, cpu_s in finished.items():
            check, start_time = self.running.pop(process)
            verdict = read_verdict(process.returncode, self.results.log_path(check.name))
            self.results.record_verdict(check, verdict, time.monotonic() - start_time, cpu_s)
            if verdict is Verdict.PASSED:
                self.add_checks(check.list_followers())

    def print_progress(self):
        oldest, _ = next(iter(self.running.values()))
        print(f"[{(time.monotonic() - self.start_time) / 60:.0f} min] {len(self.results.verdicts)} finished "
              f"({len(self.results.names_with(Verdict.FAILED))} failed), {len(self.queue)} queued, "
              f"{len(self.running)} running (longest: {oldest.name})")
