#!/usr/bin/env bash
# raft_cost.sh: counts the instructions per committed entry in the Raft engine and its journal. Instruction counts do
# not depend on the machine's load. Subtracting two runs excludes the startup cost.
# packages: valgrind
set -euo pipefail
cd "$(dirname "$0")/../.."
program=build/tests/bench/raft_cost
printf '%-12s %s\n' "in flight" "instructions per entry, total of three nodes"
for inflight in 1 8 64 256; do
    few=$(tests/bench/instructions "$program" 500 "$inflight")
    many=$(tests/bench/instructions "$program" 2500 "$inflight")
    printf '%-12s %s\n' "$inflight" $(((many - few) / 2000))
done
