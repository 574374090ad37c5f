#!/usr/bin/env bash
# https.sh: from the announcement of a site to its page over HTTPS on five nginx, whose certificate the cluster
# orders from pebble; see https.py. As root, for a mount of its own.
# packages: curl nginx openssl pebble uacme
set -euo pipefail
cd "$(dirname "$0")/../.."
ninja -C build tests/system/nginx/one_node >/dev/null
HIVEMIND_BUILD=$PWD/build exec unshare -m tests/python.sh tests/bench/https.py build/ngx_hivemind/ngx_hivemind.so \
    build/tests/system/nginx/one_node build/bin/hivemind
