#!/usr/bin/env bash
# dns.sh [--json FILE] [--seconds S] [--rounds N] [--build DIR]: what a DNS query costs, beside other servers;
# see dns.py.
# peers: bind9 gdnsd knot nsd
set -euo pipefail
cd "$(dirname "$0")/../.."
exec tests/python.sh tests/bench/dns_queries.py "$@"
