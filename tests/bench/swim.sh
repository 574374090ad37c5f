#!/usr/bin/env bash
# swim.sh [--json FILE] [--max-nodes N] [--build DIR]: simulates how failure detection and gossip scale with the
# cluster size; see swim.py.
set -euo pipefail
cd "$(dirname "$0")/../.."
exec tests/python.sh tests/bench/swim.py "$@"
