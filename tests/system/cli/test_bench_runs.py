"""Tests `./build.sh bench NAME --runs N`, with a benchmark whose figures are known."""

import json
import subprocess

from paths import ROOT

BENCHMARK = """#!/bin/sh
echo >>"$0.count"
exec {root}/tests/python.sh -c '
import sys
from figures import Figures
value, peer_value = [(9, 10), (1, 4), (2, 20)][len(open(sys.argv[1]).read()) - 1]
figures = Figures("a short interval")
figures.add("latency", value, "ms", peer="peer", peer_value=peer_value, times=0.5)
print(figures.table())
figures.write(sys.argv[3])' "$0.count" "$@"
"""

FLEET = """#!/bin/sh
exec {root}/tests/python.sh -c '
import sys
import fleet
figures = dict(removals=1, elections=1, failed_hosts=4, turn_control_ms=1, turn_dns_ms=1, turn_nginx_ms=1)
fleet.simulate = lambda *_, **__: dict(calibration=dict(), rack=figures, third=figures)
fleet.busy_percent = lambda: 0
sys.exit(fleet.main())' --parts simulated --sizes 40 "$@"
"""


def test_runs_are_summarized(tmp_path):
    script, result = tmp_path / "bench.sh", tmp_path / "result.json"
    script.write_text(BENCHMARK.format(root=ROOT))
    script.chmod(0o755)
    output = subprocess.run([ROOT / "tests/python.sh", ROOT / "tests/bench/repeated_runs.py", script, "--runs", "3",
                             "--json", result], capture_output=True, text=True, check=True).stdout
    assert "not defaults:\n- a short interval" in output
    assert "2.00 (1.00 to 9.00)" in output and "0.25 (0.10 to 0.90)" in output
    row, = json.loads(result.read_text())
    assert (row["runs"], row["met"], row["peer_value_range"]) == (3, False, [4, 20])


def test_faults_of_the_fleet_reach_the_summary_and_the_exit_code(tmp_path):
    script, result = tmp_path / "bench.sh", tmp_path / "result.json"
    script.write_text(FLEET.format(root=ROOT))
    script.chmod(0o755)
    done = subprocess.run([ROOT / "tests/python.sh", ROOT / "tests/bench/repeated_runs.py", script, "--runs", "2",
                           "--json", result], capture_output=True, text=True, check=False)
    assert done.returncode == 3, done.stderr
    rows, = json.loads(result.read_text())["tables"].values()
    assert {row["runs"] for row in rows} == {2}, "rows with the same name were merged"
    assert [row["met"] for row in rows if row["name"].startswith("healthy nodes removed")] == [False]
