#!/usr/bin/env bash
# names_cost.sh: counts the instructions for registering a name on a single voter, from the command to the response, and
# measures the memory per name. Instruction counts do not depend on the machine's load.
# packages: valgrind
set -euo pipefail
cd "$(dirname "$0")/../../../../.."
program=build/tests/bench/names_cost
printf '%-12s %s\n' "in flight" "instructions per name"
for inflight in 1 64 1024; do
    few=$(tests/bench/instructions "$program" 2048 "$inflight")
    many=$(tests/bench/instructions "$program" 10240 "$inflight")
    printf '%-12s %s\n' "$inflight" $(((many - few) / 8192))
done
"$program" 1000000 64
