"""Reports the speeds that tests observe. A test never fails because the machine is slow, so the goals are checked by
`./build.sh bench speeds`, which runs the tests with the marker `timed` alone."""

import os

FILE_VARIABLE = "HIVEMIND_SPEEDS"  # names the file that collects the figures; tests/unit/speed_goal.h writes the same lines


def report_speed(name, seconds, goal_s):
    print(f"{name}: {seconds:.3f} s (goal: {goal_s} s)", flush=True)
    if path := os.environ.get(FILE_VARIABLE):
        with open(path, "a", encoding="utf-8") as file:
            print(seconds, goal_s, name, file=file)
