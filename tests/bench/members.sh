#!/usr/bin/env bash
# members.sh [--json FILE] [--sizes N,..] [--count N] [--rounds N] [--build DIR]: runs many nodes on this machine, and
# compares them with serf; see members.py.
# packages: serf
set -euo pipefail
cd "$(dirname "$0")/../.."
# Separate namespaces (which require root) keep other traffic off loopback, so that packets can be counted. They also
# ensure that all processes exit with this script.
own="unshare --net --mount --pid --fork --kill-child --mount-proc"
if $own true 2>/dev/null; then
    exec $own sh -c 'ip link set lo up && exec tests/python.sh tests/bench/members.py --own-network "$@"' \
        members "$@"
fi
exec tests/python.sh tests/bench/members.py "$@"
