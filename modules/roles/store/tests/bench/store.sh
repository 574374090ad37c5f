#!/usr/bin/env bash
# store.sh [--json FILE] [--rounds N] [--seconds S] [--rows N]: compares the store with Redis and etcd; see store.py.
# packages: redis-server etcd-server libnghttp2-dev
set -euo pipefail
cd "$(dirname "$0")/../../../../.."
exec tests/python.sh modules/roles/store/tests/bench/store.py "$@"
