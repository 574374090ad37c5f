#!/usr/bin/env bash
# speeds.sh [--json FILE]: checks the speeds that the tests only report; see speeds.py.
# packages: bind9-dnsutils chromium libcmocka-dev mmdebstrap nftables openssl pebble python3-pytest uacme
set -euo pipefail
cd "$(dirname "$0")/../.."
./build.sh build full
./build.sh deb >/dev/null # the tests with machines install the packages
HIVEMIND_BUILD=$PWD/build exec tests/python.sh tests/bench/speeds.py "$@"
