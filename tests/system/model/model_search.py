"""Searches for violations of the invariants with new seeds, or replays a list of steps. Exits with 1 after a violation."""

import argparse
import pathlib
import random
import signal
import sys
import time

import namespaces
from model_invariants import NAMES
from model_runner import SETTLE_S, find_violation
from model_scenarios import generate_scenarios
from model_state import State
from model_steps import ImpossibleStep, Step, apply_step, read_scenario
from requirements import require, unavailable_reason


def possible_steps(lines):
    state = State()
    for line in lines:
        try:
            apply_step(state, Step(line))
        except ImpossibleStep:
            continue
        yield line


def shorten(violation, options):
    """Deletes ever smaller runs of steps, as long as the same invariant fails."""
    end = time.monotonic() + 60 * options.shorten
    size = len(violation.lines) // 2
    while size:
        stop = len(violation.lines) - 1
        while stop > 0 and time.monotonic() < end:
            start = max(stop - size, 0)
            lines = list(possible_steps(violation.lines[:start] + violation.lines[stop:]))
            if lines[-1:] == violation.lines[-1:]:
                shorter = find_violation(lines, options.only, options.settle)
                if shorter and shorter.name == violation.name:
                    violation = shorter
            stop = min(start, len(violation.lines) - 1)
        size //= 2
    return violation


def list_scenarios(options):
    """Yields (title, steps)."""
    if options.replay:
        yield options.replay, read_scenario(options.replay)
        return
    end = time.monotonic() + 60 * options.minutes
    seed = options.seed
    while True:
        for number, lines in enumerate(generate_scenarios(seed), 1):
            yield f"seed {seed}, scenario {number}", lines
            if time.monotonic() > end:
                return
        seed += 1


def parse_options():
    parser = argparse.ArgumentParser(prog="./build.sh model", description=__doc__)
    parser.add_argument("--minutes", type=float, default=10, help="how long to search (default: 10)")
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="the first seed (default: random)")
    parser.add_argument("--replay", type=pathlib.Path, metavar="FILE", help="run the steps in this file instead of searching")
    parser.add_argument("--shorten", type=float, metavar="MINUTES",
                        help="how long to remove steps from a failing scenario (default: 5, or 0 with --replay)")
    parser.add_argument("--keep-going", action="store_true", help="continue with the next scenario after a violation")
    parser.add_argument("--only", nargs="+", choices=NAMES, default=NAMES, metavar="CHECK", help="any of: " + ", ".join(NAMES))
    parser.add_argument("--settle", type=float, default=SETTLE_S, metavar="SECONDS",
                        help=f"how long the cluster may need to settle after a step (default: {SETTLE_S})")
    parser.add_argument("--verbose", action="store_true", help="print each step, and the logs after a violation")
    options = parser.parse_args()
    if options.shorten is None:
        options.shorten = 0 if options.replay else 5
    return options


def exit_with_cleanup(number, _):
    """nginx leaves the process group, so only the cleanup stops nginx. `timeout` sends its signal twice."""
    signal.signal(number, lambda *_: None)
    sys.exit(128 + number)


def main():
    signal.signal(signal.SIGTERM, exit_with_cleanup)
    options = parse_options()
    require("root", "nginx", "nginx_module")
    if reason := unavailable_reason("networks") or unavailable_reason("nft"):
        print(f"# the step `nginx: disconnect` has no effect, because it needs a network namespace and nft: {reason}")
    else:
        namespaces.enter()
    exit_code = 0
    for title, lines in list_scenarios(options):
        print(f"# {title}: {len(lines)} steps", flush=True)
        if violation := find_violation(lines, options.only, options.settle, options.verbose):
            print(f"# step {len(violation.lines)} violates {violation.name}", flush=True)
            print(shorten(violation, options), end="\n\n", flush=True)
            exit_code = 1
            if not options.keep_going:
                break
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
