#!/usr/bin/env bash
# A seed replays exactly: replay.sh SIM KIND runs some twice and compares their traces byte by byte.
set -euo pipefail
for seed in 3 15; do # with revocations, and without
    first=$({ "$1" "$2" "$seed" || true; } | sha256sum)
    again=$({ "$1" "$2" "$seed" || true; } | sha256sum)
    if [ "$first" != "$again" ]; then
        echo "seed $seed has two traces"
        exit 1
    fi
    echo "seed $seed replays"
done
