#!/usr/bin/env bash
# nginx_cost.sh: instructions that a request takes in nginx's worker, by the cluster's upstreams beside
# static servers, counted and so the same on a busy machine; see nginx_cost.py.
# packages: valgrind apache2-utils
set -euo pipefail
cd "$(dirname "$0")/../.."
ninja -C build product tests/system/nginx/ngx_hivemind_line.so >/dev/null
exec tests/python.sh tests/bench/nginx_cost.py build/tests/system/nginx/ngx_hivemind_line.so
