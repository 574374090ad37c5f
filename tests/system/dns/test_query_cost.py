"""A query needs at most 1% more instructions than in release 1.0.0.

Counts depend on the compiler, so the test builds tests/bench/dns_hotpath.c of both versions with the same options."""

import os
import pathlib
import re
import subprocess
import tempfile

import pytest

from paths import ROOT

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.needs("valgrind", "git")]

BASELINE = "7cbde16f1a4a89d0c7ccb7b677d8ed5b6490b038"  # release 1.0.0
PROGRAM = "tests/bench/dns_hotpath"
# Release 1.0.0 has no exploit mitigations. The manual lists their cost separately.
CFLAGS = "-fno-stack-protector -fno-stack-clash-protection -fcf-protection=none -U_FORTIFY_SOURCE"
ROUNDS, QUERIES_PER_ROUND = 5, 10000
WORKLOADS = {
    "plain": [],
    "missing": ["", "missing"],
    "filtered": ["[{acl: {allow: [10.0.0.0/8]}}, {cookies: {}}, {rrl: {responses_per_second: 1000000}}]"],
    "signed": ["signed"],
    "signed, missing": ["signed", "missing"],
    "secondary": ["secondary"],
}


def build_benchmark(source, build):
    for command in ["meson", "setup", f"-Dc_args={CFLAGS}", build, source], ["ninja", "-C", build, PROGRAM]:
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stdout[-4000:] + result.stderr[-4000:]
    return build / PROGRAM


def count_instructions(program, workload):
    """Returns the mean number of instructions per query."""
    function = "hm_dns_answer_filtered" if workload == "filtered" else "hm_dns_answer"
    with tempfile.NamedTemporaryFile("r") as profile:
        subprocess.run(["valgrind", "--tool=callgrind", f"--toggle-collect={function}", f"--callgrind-out-file={profile.name}",
                        program, "2000", *WORKLOADS[workload]],
                       env={**os.environ, "ANSWERS": str(QUERIES_PER_ROUND)}, capture_output=True, check=True)
        return int(re.search(r"^summary: (\d+)", profile.read(), re.M)[1]) / (ROUNDS * QUERIES_PER_ROUND)


def compare_programs(baseline, current):
    for workload in WORKLOADS:
        before, after = count_instructions(baseline, workload), count_instructions(current, workload)
        print(f"{workload}: {before:.1f} instructions per query in 1.0.0, {after:.1f} now", flush=True)
        assert 0 < after <= before * 1.01, workload


@pytest.mark.slow
def test_instructions_per_query_stay_within_the_baseline():
    archive = subprocess.run(["git", "archive", "--prefix=source/", BASELINE], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode != 0:
        pytest.skip("the git history does not contain release 1.0.0")
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        subprocess.run(["tar", "-x"], input=archive.stdout, cwd=directory, check=True)
        compare_programs(build_benchmark(directory / "source", directory / "baseline"), build_benchmark(ROOT, directory / "current"))
