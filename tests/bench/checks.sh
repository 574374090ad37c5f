#!/usr/bin/env bash
# checks.sh [--seconds N] [--json FILE]: measures the CPU time that 50 HTTP health checks cost a node; see check_cost.py.
# HIVEMIND_BUILD selects the build, for example that of another release.
set -euo pipefail
cd "$(dirname "$0")/../.."
exec tests/python.sh tests/bench/check_cost.py "$@"
