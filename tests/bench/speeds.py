"""Runs the tests that report a speed (tests/system/speed_goals.py), one at a time, and compares the worst value of each
figure with its goal. The exit code is 3 if a test failed, or a goal was missed."""

import argparse
import os
import subprocess
import sys
import tempfile

import speed_goals
from figures import EXIT_FAULT, Figures
from paths import BUILD, ROOT

UNIT_TESTS = ["default_gateways", "transport_signed"]


def run_tests(environment):
    """Returns True if all tests have passed."""
    commands = [[sys.executable, "-m", "pytest", "--quiet", "-m", "timed"],
                *([BUILD / "tests" / "unit" / f"test_{name}"] for name in UNIT_TESTS)]
    statuses = [subprocess.run(command, cwd=ROOT, env=environment, stdout=sys.stderr, check=False).returncode for command in commands]
    return not any(statuses)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the figures to this file")
    arguments = parser.parse_args()
    worst = {}
    with tempfile.NamedTemporaryFile("r", encoding="utf-8") as reports:
        has_passed = run_tests({**os.environ, speed_goals.FILE_VARIABLE: reports.name})
        for line in reports:
            seconds, goal_s, name = line.rstrip().split(" ", 2)
            worst[name] = max(worst.get(name, (0, 0)), (float(seconds), float(goal_s)))
    figures = Figures()
    for name, (seconds, goal_s) in worst.items():
        figures.add(name, 1000 * seconds, "ms", 1000 * goal_s)
    print(figures.table())
    if arguments.json:
        figures.write(arguments.json)
    sys.exit(0 if has_passed and all(row["met"] for row in figures.rows) else EXIT_FAULT)


if __name__ == "__main__":
    main()
