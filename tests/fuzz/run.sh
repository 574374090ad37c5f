#!/usr/bin/env bash
# run.sh NAME SECONDS: runs a built fuzzer from its corpus on (NAME.tar), with the words of NAME.dict if there are any. What it
# finds new stays in build-fuzz/found/NAME; an input that breaks it is written to build-fuzz/NAME-crash-* or -timeout-*.
# 0 SECONDS: it tries the corpus only, which is the same on every machine.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=$1
seconds=$2
folder=$(dirname "$(ls tests/fuzz/"fuzz_$name.c" modules/*/tests/"fuzz_$name.c" 2>/dev/null || true)")
corpus=build-fuzz/corpus/$name
found=build-fuzz/found/$name
arguments=(-timeout=10 -rss_limit_mb=1024 -print_final_stats=1 "-artifact_prefix=build-fuzz/$name-")
rm -rf "$corpus"
mkdir -p "$corpus"
tar -xf "$folder/$name.tar" -C "$corpus"
if [ -e "$folder/$name.dict" ]; then arguments+=("-dict=$folder/$name.dict"); fi
if [ "$seconds" = 0 ]; then
    arguments+=(-runs=0 "$corpus")
else
    mkdir -p "$found"
    arguments+=("-max_total_time=$seconds" "$found" "$corpus")
fi
# Less memory that was freed is kept from use: that costs as much as a short run itself.
export ASAN_OPTIONS=${ASAN_OPTIONS:-quarantine_size_mb=16}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
# An input that hangs is found by -timeout. This deadline is for a fuzzer that hangs itself, so it is far away: beside other
# tests the largest corpus takes ten times its 6 s.
timeout -k 5 $((seconds + 900)) "build-fuzz/tests/fuzz/fuzz_$name" "${arguments[@]}" </dev/null
