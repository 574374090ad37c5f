#!/usr/bin/env bash
# replay.sh NAME PROGRAM: runs each input of the corpus NAME.tar through a fuzzer once.
set -euo pipefail
program=$(realpath "$2")
cd "$(dirname "$0")/../.."
corpus=$(mktemp -d)
trap 'rm -rf "$corpus"' EXIT
tar -xf "$(find tests/fuzz modules -name "$1.tar")" -C "$corpus"
mapfile -t inputs < <(find "$corpus" -type f | sort)
export ASAN_OPTIONS=${ASAN_OPTIONS:-quarantine_size_mb=16} UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
"$program" "${inputs[@]}"
