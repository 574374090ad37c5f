#!/usr/bin/env bash
# run.sh NAME SECONDS: runs a built fuzzer on its corpus (NAME.tar), with the dictionary NAME.dict if that exists. New
# inputs are saved in build-fuzz/found/NAME, and failing inputs as build-fuzz/NAME-crash-* or -timeout-*. With 0 SECONDS
# the fuzzer only replays the corpus, which is deterministic.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=$1
seconds=$2
folder=$(dirname "$(ls tests/fuzz/"$name.tar" modules/*/*/tests/"$name.tar" 2>/dev/null || true)")
corpus=build-fuzz/corpus/$name
found=build-fuzz/found/$name
# The default of -error_exitcode is 77, which the test runner takes for a skipped check.
arguments=(-error_exitcode=1 -timeout=10 -rss_limit_mb=1024 -print_final_stats=1 "-artifact_prefix=build-fuzz/$name-")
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
# Reduce ASan's quarantine of freed memory, which would cost as much as a short run itself.
export ASAN_OPTIONS=${ASAN_OPTIONS:-quarantine_size_mb=16}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
# -timeout detects an input that hangs. This deadline is for a hang in the fuzzer itself. It is generous, because the
# largest corpus takes ten times its usual 6 s while other tests run.
timeout -k 5 $((seconds + 900)) "build-fuzz/tests/fuzz/fuzz_$name" "${arguments[@]}" </dev/null
