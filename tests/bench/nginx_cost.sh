#!/usr/bin/env bash
# nginx_cost.sh [--profiles DIRECTORY]: counts the instructions per request in an nginx worker, with the module and in a stock nginx;
# see nginx_cost.py. Instruction counts do not depend on the machine's load.
# packages: valgrind
set -euo pipefail
cd "$(dirname "$0")/../.."
ninja -C build product tests/system/nginx/ngx_hivemind_line.so >/dev/null
exec tests/python.sh tests/bench/nginx_cost.py "$@"
