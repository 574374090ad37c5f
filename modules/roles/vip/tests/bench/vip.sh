#!/usr/bin/env bash
# vip.sh [--json FILE] [--rounds N] [--build DIR]: compares virtual IP failover with keepalived; see vip.py. Requires
# root, for network namespaces.
# packages: keepalived
set -euo pipefail
cd "$(dirname "$0")/../../../../.."
exec tests/python.sh modules/roles/vip/tests/bench/vip.py "$@"
