#!/usr/bin/env bash
# federation.sh [--json FILE] [--rounds N] [--build DIR]: compares DNS failover between data centers with gdnsd; see
# federation.py. Requires root, for network namespaces.
# packages: gdnsd
set -euo pipefail
cd "$(dirname "$0")/../../../../.."
exec tests/python.sh modules/roles/dc/tests/bench/federation.py "$@"
