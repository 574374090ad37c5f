#!/usr/bin/env bash
# http.sh [--json FILE] [--seconds S] [--streams N] [--services N] [--build DIR]: compares the HTTP API with nginx; see
# http_api.py.
# packages: wrk
set -euo pipefail
cd "$(dirname "$0")/../../../../.."
exec tests/python.sh modules/roles/http/tests/bench/http_api.py "$@"
