#!/usr/bin/env bash
# clients.sh [--events E,..] [--workers N,..] [--sessions S,..] [--setups S,..] [--consul PROGRAM --traefik PROGRAM]
# [--json FILE]: counts the failed and slow requests while backends and machines fail; see clients.py.
# packages: apache2-utils
set -euo pipefail
cd "$(dirname "$0")/../.."
# The namespaces (which require root) contain the machines, and ensure that all processes exit with this script.
exec unshare --net --mount --pid --fork --kill-child --mount-proc tests/python.sh tests/bench/clients.py "$@"
