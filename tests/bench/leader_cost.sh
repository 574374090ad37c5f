#!/usr/bin/env bash
# leader_cost.sh [--hosts N] [--changes N] [--workloads W,..] [--consul PROGRAM] [--json FILE]: measures the leader's CPU
# time per change of a service; see leader_cost.py.
set -euo pipefail
cd "$(dirname "$0")/../.."
# The processes need port 53 and their own addresses. The namespaces (which require root) also ensure that all
# processes exit with this script.
exec unshare --net --mount --pid --fork --kill-child --mount-proc \
    sh -c 'ip link set lo up && exec tests/python.sh tests/bench/leader_cost.py "$@"' leader_cost "$@"
