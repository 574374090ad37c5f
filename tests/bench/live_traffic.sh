#!/usr/bin/env bash
# live_traffic.sh [--proxies N] [--services N] [--json FILE]: measures `hivemind traffic` with 10 nginx nodes and 8,000
# active services; see live_traffic.py.
set -euo pipefail
cd "$(dirname "$0")/../.."
HIVEMIND_BUILD=$PWD/build exec tests/python.sh tests/bench/live_traffic.py "$@"
