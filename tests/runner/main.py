"""main.py quick | nginx | integration | ci | full | soak MINUTES: runs a tier of the tests, or the soak. Called by build.sh,
which installs the packages. The last line of the output is `N passed, N failed`."""

import os
import pathlib
import signal
import sys

import tiers
from check_results import Results, Verdict, hash_tree
from check_scheduler import Scheduler

ROOT = pathlib.Path(__file__).resolve().parents[2]
LOGS = pathlib.Path("build/logs")


def run_tier(tier):
    results = Results(LOGS / tier, hash_tree(ROOT) if tier == "full" else None)
    Scheduler(results).run(tiers.TIERS[tier]())
    return results.print_summary()


def run_soak(minutes):
    """Continues the current round, in which each long check runs once, even if the tree has changed."""
    counter = LOGS / "soak" / "completed-rounds"
    round_index = int(counter.read_text(encoding="utf-8")) if counter.exists() else 0
    results = Results(LOGS / "soak" / "round", str(round_index), reusable=(Verdict.PASSED, Verdict.TOO_LONG))
    if Scheduler(results).run(tiers.list_soak_checks(round_index), 60 * minutes):
        # A failure keeps the round open, so that new seeds do not hide the failure.
        if not results.names_with(Verdict.FAILED):
            counter.write_text(f"{round_index + 1}\n", encoding="utf-8")
            print(f"round {round_index + 1} is complete; the next soak starts a round with new seeds")
    else:
        print(f"the time budget has ended; the next soak continues round {round_index + 1}")
    return results.print_summary()


def main(tier, minutes=None):
    os.chdir(ROOT)
    sys.stdout.reconfigure(line_buffering=True, errors="replace")
    for number in signal.SIGTERM, signal.SIGHUP:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    os.environ["HIVEMIND_BACK_OFF"] = "1"  # tests poll less often during a long wait, which saves CPU time
    if tier not in ("quick", "nginx"):
        os.environ["HIVEMIND_WERROR"] = "true"
    try:
        has_passed = run_soak(int(minutes)) if tier == "soak" else run_tier(tier)
    except KeyboardInterrupt:
        sys.exit("interrupted")
    sys.exit(0 if has_passed else 1)


if __name__ == "__main__":
    main(*sys.argv[1:])
