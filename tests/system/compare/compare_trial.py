"""compare_trial.py ROW RESULT: runs one situation with the build in $HIVEMIND_BUILD, and prints the logs of all processes. Writes
{"cells": {column: cell}} or {"invalid": reason} to the file RESULT. compare_releases.py starts this script in new namespaces."""

import json
import os
import pathlib
import sys
import time
import traceback

import previous_release
from cluster import HIVEMIND
from compare_clients import SERVICE
from compare_cluster import Deployment, InvalidTrial
from compare_situations import SITUATIONS

WARM_UP_S = 5  # the observers of the new members connect, and the alert command starts
SLOW_REQUESTS_END_S = 30  # later than every reaction, and before nginx's proxy_read_timeout


def run_situation(deployment, situation):
    deployment.start_nodes()
    deployment.deploy(situation.instances)
    if situation.split:
        deployment.control.run("split", SERVICE, *situation.split.split())
    deployment.start_alerts()
    deployment.clients.start()
    time.sleep(WARM_UP_S)
    print(f"the situation begins at {time.strftime('%T')}")
    deployment.start_clock()
    situation.play(deployment)
    deployment.wait_until(SLOW_REQUESTS_END_S)
    deployment.finish_slow_requests()
    deployment.wait_until(situation.seconds)
    cells = deployment.finish(with_times=not situation.has_random_times)
    return {column: cell for column, cell in cells.items() if column not in situation.random_columns}


def main():
    assert os.getpid() == 1, "run ./build.sh compare"
    situation = SITUATIONS[sys.argv[1]]
    result = pathlib.Path(sys.argv[2])
    program = previous_release.build() / "bin" / "hivemind" if situation.is_upgrade else HIVEMIND
    deployment = Deployment(situation.control_settings, program)
    exit_code = 0
    try:
        result.write_text(json.dumps({"cells": run_situation(deployment, situation)}), encoding="utf-8")
    except InvalidTrial as reason:
        result.write_text(json.dumps({"invalid": str(reason)}), encoding="utf-8")
    except Exception:  # the logs are still needed
        traceback.print_exc()
        exit_code = 1
    deployment.print_logs()
    sys.stdout.flush()
    os._exit(exit_code)  # does not wait for the clients' threads


if __name__ == "__main__":
    main()
