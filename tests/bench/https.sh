#!/usr/bin/env bash
# https.sh [--json FILE] [--sites N]: measures the time from announcing a site until five nginx instances serve it over HTTPS, with a certificate
# from pebble, and the time that one nginx needs for 50 new sites; see https.py. Requires root, for a mount namespace.
# packages: curl nginx openssl pebble uacme
set -euo pipefail
cd "$(dirname "$0")/../.."
ninja -C build tests/system/nginx/one_node >/dev/null
HIVEMIND_BUILD=$PWD/build exec unshare -m tests/python.sh tests/bench/https.py "$@"
