#!/usr/bin/env bash
# propagate.sh [--json FILE] [--changes N] [--rounds N] [--build DIR]: compares the latency and cost of propagating a
# change with serf; see propagate.py.
# packages: serf
set -euo pipefail
cd "$(dirname "$0")/../.."
# A network namespace (which requires root) keeps other traffic off loopback, so that packets can be counted.
if unshare --net true 2>/dev/null; then
    exec unshare --net sh -c 'ip link set lo up && exec tests/python.sh tests/bench/propagate.py \
        --own-network "$@"' propagate "$@"
fi
exec tests/python.sh tests/bench/propagate.py "$@"
