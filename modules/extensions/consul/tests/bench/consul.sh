#!/usr/bin/env bash
# consul.sh --consul PROGRAM [--coredns PROGRAM] [--rounds N] [--json FILE]: compares Hivemind with Consul and CoreDNS; see
# consul_comparison.py. Debian packages neither program, so their paths are arguments. Needs root for a network namespace.
set -euo pipefail
cd "$(dirname "$0")/../../../../.."
if ! unshare --net true 2>/dev/null; then
    echo "bench consul: cannot create a network namespace; run the benchmark as root" >&2
    exit 2
fi
HIVEMIND_BUILD=${HIVEMIND_BUILD:-$PWD/build} exec unshare --net sh -c \
    'ip link set lo up && exec tests/python.sh modules/extensions/consul/tests/bench/consul_comparison.py "$@"' consul "$@"
