#!/usr/bin/env bash
# stalls.sh [--scenarios S,..] [--seconds N] [--seed N] [--consul PROGRAM] [--json FILE]: counts the false removals
# while machines stall repeatedly; see stalls.py.
set -euo pipefail
cd "$(dirname "$0")/../.."
# The processes need port 53 and their own addresses. The namespaces (which require root) also ensure that all
# processes exit with this script.
exec unshare --net --mount --pid --fork --kill-child --mount-proc \
    sh -c 'ip link set lo up && exec tests/python.sh tests/bench/stalls.py "$@"' stalls "$@"
