#!/usr/bin/env bash
# sites.sh [--sites N] [--json FILE]: measures a change of one declared site among 5,000; see site_changes.py.
# packages: openssl
set -euo pipefail
cd "$(dirname "$0")/../.."
HIVEMIND_BUILD=$PWD/build exec tests/python.sh tests/bench/site_changes.py "$@"
