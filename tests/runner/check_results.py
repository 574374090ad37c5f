"""Records, prints and reuses the results of checks. A run keeps its logs and the file `results` in one directory."""

import collections
import enum
import hashlib
import os
import re
import shlex
import shutil
import subprocess

EXIT_SKIPPED = 77
EXCERPT_LINES = 14
EXPENSIVE_CHECKS_SHOWN = 10
# The lines that probably explain a failure, as pairs of patterns: (what identifies the kind of log, the lines).
EXPLANATIONS = [
    (r"^tidy: \d+ rules", r"^(?:FAIL| {7}).*"),
    (r"^E  ", r"^(?:_+ test_|E  |\S+\.py:\d+: in ).*"),
    (r"^Traceback", r"^(?:  File |[\w.]*(?:Error|Expired)\b).*"),
    (r"", r"^.*(?:error|ERROR|FAIL|NOT FOUND|MISSED|assert|SUMMARY|Test unit written|imeout|TIMEOUT).*"),
]
# How pytest, cmocka, tidy and the scripts report a skipped test.
SKIP_LINE = re.compile(r"^(?:SKIPPED \[\d+\] |\[  SKIPPED \] (?=test_)|skip |skipped:? )(.*)", re.M)
PYTEST_SKIPPED_ALL = re.compile(r"^=+ \d+ skipped\b.* =+\n\Z", re.M)


class Verdict(enum.Enum):
    PASSED = "ok"
    SKIPPED = "skip"
    FAILED = "FAIL"
    INTERRUPTED = "interrupted"  # by the end of the time budget
    TOO_LONG = "too-long"  # interrupted in two runs


def read_log(path):
    return re.sub(r"\x1b\[[0-9;]*[mK]", "", path.read_text(encoding="utf-8", errors="replace")) if path.exists() else ""


def read_verdict(status, log_path):
    if status not in (0, EXIT_SKIPPED):
        return Verdict.FAILED
    return Verdict.SKIPPED if status == EXIT_SKIPPED or PYTEST_SKIPPED_ALL.search(read_log(log_path)) else Verdict.PASSED


def explain_failure(log_path):
    output = read_log(log_path).partition("\n")[2]
    pattern = next(lines for kind, lines in EXPLANATIONS if re.search(kind, output, re.M))
    return re.findall(pattern, output, re.M)[:EXCERPT_LINES] or output.splitlines()[-EXCERPT_LINES:]


def hash_tree(root):
    """Returns a hash of the names, modes and contents of the files that git does not ignore, or None without a repository."""
    listing = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=root,
                             capture_output=True, check=False)
    if listing.returncode != 0 or not listing.stdout:
        return None
    digest = hashlib.sha256()
    for name in sorted(listing.stdout.split(b"\0")):
        path = root / os.fsdecode(name)
        if path.is_file():
            digest.update(b"%s\0%o\0%s" % (name, path.stat().st_mode, hashlib.sha256(path.read_bytes()).digest()))
    return digest.hexdigest()


class Results:
    def __init__(self, directory, key=None, reusable=(Verdict.PASSED,)):
        """Resumes the run in `directory` if that run had the same key: a check whose last verdict is in `reusable` is not
        repeated. With another key, or with None, empties the directory."""
        self.directory = directory
        self.reusable = reusable
        self.verdicts = {}
        self.cpu_seconds = collections.Counter()
        self.earlier_verdicts = {}
        self.reused_count = 0
        if key is not None and read_log(directory / "key") == key:
            for word, name in re.findall(r"^(\S+) +[\d.]+ s +[\d.]+ s CPU  (.+)\n", read_log(directory / "results"), re.M):
                self.earlier_verdicts[name] = Verdict(word)
            print(f"resuming the previous run; to start from the beginning, remove {directory}")
        else:
            if directory.exists():
                shutil.rmtree(directory)
            directory.mkdir(parents=True)
            (directory / "key").write_text(key or "", encoding="utf-8")

    def log_path(self, name):
        return self.directory / (re.sub(r"[^\w.]+", "-", name) + ".log")

    def create_log(self, check):
        """Returns an open file whose first line is the command that repeats the check."""
        log = self.log_path(check.name).open("w", encoding="utf-8")
        variables = [f"{name}={value}" for name, value in check.environment.items()]
        print(shlex.join(["env", "-C", check.directory, *variables, *check.command]), file=log, flush=True)
        return log

    def names_with(self, *verdicts):
        return [name for name, verdict in self.verdicts.items() if verdict in verdicts]

    def reuse_verdict(self, check):
        """Returns True, and counts the earlier verdict, if the check need not run again."""
        if self.earlier_verdicts.get(check.name) not in self.reusable:
            return False
        self.verdicts[check.name] = self.earlier_verdicts[check.name]
        self.reused_count += 1
        return True

    def record_verdict(self, check, verdict, seconds=0, cpu_seconds=0):
        self.verdicts[check.name] = verdict
        self.cpu_seconds[check.name] = cpu_seconds
        with (self.directory / "results").open("a", encoding="utf-8") as file:
            print(f"{verdict.value:11} {seconds:7.1f} s {cpu_seconds:7.1f} s CPU  {check.name}", file=file)
        if verdict is Verdict.FAILED:
            print(f"FAIL {check.name}: {self.log_path(check.name)}")
            for line in explain_failure(self.log_path(check.name)):
                print(f"    {line[:300]}")
        elif check.is_preparation:
            print(f"{check.name}: {seconds:.0f} s")

    def record_interruption(self, check):
        """A check that never fits into the budget must not keep the following checks from running."""
        if not check.is_preparation:
            is_repeated = self.earlier_verdicts.get(check.name) is Verdict.INTERRUPTED
            self.record_verdict(check, Verdict.TOO_LONG if is_repeated else Verdict.INTERRUPTED)

    def list_skipped_tests(self):
        for name in self.names_with(Verdict.SKIPPED, Verdict.PASSED):
            reasons = sorted(set(SKIP_LINE.findall(read_log(self.log_path(name)))))
            if not reasons and self.verdicts[name] is Verdict.SKIPPED:
                reasons = [self.log_path(name)]
            yield from (f"{name}: {reason}" for reason in reasons)

    def print_summary(self):
        """Returns True if no check has failed."""
        failed = [f"{name}: {self.log_path(name)}" for name in self.names_with(Verdict.FAILED)]
        expensive = [f"{seconds:6.1f} s  {name}" for name, seconds in self.cpu_seconds.most_common(EXPENSIVE_CHECKS_SHOWN)]
        skipped = list(self.list_skipped_tests())
        for heading, lines in ((f"Most expensive checks, of {self.cpu_seconds.total() / 60:.1f} minutes of CPU time:", expensive),
                               ("Skipped because a prerequisite is missing:", skipped),
                               ("Omitted from this round because the time budget ended twice:", self.names_with(Verdict.TOO_LONG)),
                               ("Failed tests and their logs:", failed)):
            if lines:
                print(heading, *lines, sep="\n  ")
        if self.reused_count:
            print(f"results from earlier runs: {self.reused_count}")
        print(f"{len(self.names_with(Verdict.PASSED))} passed, {len(failed)} failed" + (f", {len(skipped)} skipped" if skipped else ""))
        return not failed
