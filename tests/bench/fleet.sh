#!/usr/bin/env bash
# fleet.sh [--parts P,..] [--sizes N,..] [--real-sizes N,..] [--scenarios S,..] [--consul PROGRAM] [--json FILE]
# [--plot FILE]: measures clusters of up to 16,000 machines against their goals; see fleet.py.
set -euo pipefail
cd "$(dirname "$0")/../.."
# The real processes need port 53 and their own addresses. The namespaces (which require root) also ensure that all
# processes exit with this script.
own="unshare --net --mount --pid --fork --kill-child --mount-proc"
if $own true 2>/dev/null; then
    exec $own sh -c 'ip link set lo up && exec tests/python.sh tests/bench/fleet.py --own-network "$@"' fleet "$@"
fi
exec tests/python.sh tests/bench/fleet.py "$@"
