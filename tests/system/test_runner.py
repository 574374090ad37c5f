"""The test runner (tests/runner) with shell commands as checks: order, the summary, resumption and the time budget."""

import pathlib
import subprocess
import sys

import pytest

from paths import ROOT

sys.path.append(str(ROOT / "tests/runner"))
from check_results import Results, Verdict, hash_tree
from check_scheduler import Check, Load, Scheduler

pytestmark = pytest.mark.quick


@pytest.fixture(autouse=True)
def enter_scratch_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def make_check(name, script="true", **fields):
    return Check(name, ["sh", "-c", f"echo {name} >>started; {script}"], **fields)


def run_checks(checks, key=None, budget_s=60):
    """Returns the names of the checks that started, and the results."""
    started = pathlib.Path("started")
    started.write_text("")
    results = Results(pathlib.Path("logs"), key)
    Scheduler(results).run(checks, budget_s)
    return started.read_text().split(), results


def test_resumed_run_repeats_only_builds_and_checks_that_did_not_pass(capsys):
    tests = [make_check("good"), make_check("bad", "test -e repaired"), make_check("skipped", "exit 77")]
    checks = [make_check("build", is_preparation=True, list_followers=lambda: tests)]
    assert not run_checks(checks, "tree")[1].print_summary()
    pathlib.Path("repaired").touch()
    started, results = run_checks(checks, "tree")
    assert sorted(started) == ["bad", "build", "skipped"]
    assert results.print_summary() and capsys.readouterr().out.endswith("\n3 passed, 0 failed, 1 skipped\n")
    for key in "changed tree", None, None:
        assert len(run_checks(checks, key)[0]) == 4


@pytest.mark.needs("git")
def test_tree_hash_covers_the_files_that_git_does_not_ignore(tmp_path):
    def hash_after(script):
        subprocess.run(script, shell=True, check=True)
        return hash_tree(tmp_path)

    hashes = [hash_after(script) for script in ("git init -q; echo build >.gitignore; touch a; git add .", "echo 1 >a",
                                                "chmod +x a", "touch untracked", "rm a")]
    assert len(set(hashes)) == len(hashes)
    assert hash_after("touch build untracked") == hashes[-1]


def test_checks_run_in_order_and_only_once(capsys):
    started, results = run_checks([
        make_check("alone", load=Load.EXCLUSIVE),
        make_check("flaky", "! mkdir attempted", after=("build",)),
        make_check("good", after=("flaky",)),
        make_check("build", "echo error: no compiler; false", list_followers=lambda: [make_check("follower")]),
    ])
    assert started == ["build", "flaky", "good", "alone"]
    assert results.names_with(Verdict.FAILED) == ["build", "flaky"]
    assert capsys.readouterr().out.startswith("FAIL build: logs/build.log\n    error: no compiler\n")


def test_system_tests_start_after_all_builds():
    started, results = run_checks([
        make_check("nodes", "test -e packaged", load=Load.SYSTEM),
        make_check("package", "touch packaged", load=Load.BUILD, after=("generate",)),
        make_check("generate"),
    ])
    assert started == ["generate", "package", "nodes"] and not results.names_with(Verdict.FAILED)


def test_summary_lists_the_ten_most_expensive_checks(capsys):
    results = Results(pathlib.Path("logs"))
    for seconds in range(1, 16):
        results.record_verdict(make_check(f"check{seconds}"), Verdict.PASSED, cpu_seconds=seconds)
    assert results.print_summary()
    heading, *lines, _ = capsys.readouterr().out.splitlines()
    assert "2.0 minutes" in heading
    assert [line.split() for line in lines] == [[f"{seconds}.0", "s", f"check{seconds}"] for seconds in range(15, 5, -1)]


def test_time_limits_end_checks():
    for verdict in Verdict.INTERRUPTED, Verdict.TOO_LONG:
        assert run_checks([make_check("endless", "tail -f /dev/null")], "round", budget_s=0.9)[1].verdicts == {"endless": verdict}
    assert run_checks([make_check("hung", "tail -f /dev/null", timeout_s=0.1)])[1].verdicts == {"hung": Verdict.FAILED}
