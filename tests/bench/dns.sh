#!/usr/bin/env bash
# dns.sh [--json FILE] [--seconds S] [--rounds N] [--build DIR]: compares the cost of a DNS query with other servers;
# see dns_queries.py.
# peers: bind9 gdnsd knot nsd
set -euo pipefail
cd "$(dirname "$0")/../.."
exec tests/python.sh tests/bench/dns_queries.py "$@"
