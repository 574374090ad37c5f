#!/usr/bin/env bash
# log.sh [--json FILE] [--rounds N] [--seconds S] [--build DIR]: compares the replicated log with etcd; see log.py.
# packages: etcd-server libnghttp2-dev
set -euo pipefail
cd "$(dirname "$0")/../.."
exec tests/python.sh tests/bench/log.py "$@"
