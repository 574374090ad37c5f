#!/usr/bin/env bash
# proxy_cpu.sh [--caddy PROGRAM] [--rounds N] [--json FILE]: compares the CPU time per request of the generated nginx configuration with a
# static nginx, HAProxy, Caddy and the previous release; see proxy_cpu.py. Requires root, for a network namespace. $HIVEMIND_BUILD selects another build.
# packages: caddy git haproxy openssl php-fpm wrk
set -euo pipefail
cd "$(dirname "$0")/../.."
# A machine's own OpenSSL settings can select a slow key exchange, which would hide all other costs of a handshake.
export OPENSSL_CONF=/dev/null
exec tests/python.sh tests/bench/proxy_cpu.py "$@"
