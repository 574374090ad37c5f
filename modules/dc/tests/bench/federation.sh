#!/usr/bin/env bash
# federation.sh [--json FILE] [--rounds N] [--build DIR]: how long a VIP is silent when its holder
# fails, beside keepalived, and how long a name leads to a dead service, beside gdnsd; see federation.py. It takes
# root, for network namespaces.
# packages: keepalived gdnsd
set -euo pipefail
cd "$(dirname "$0")/../../../.."
exec tests/python.sh modules/dc/tests/bench/federation.py "$@"
