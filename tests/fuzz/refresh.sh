#!/usr/bin/env bash
# refresh.sh NAME..: adds to the stored corpus NAME.tar those inputs of earlier runs (build-fuzz/found/NAME) that reach new
# edges. No stored input is removed, because an input may be the regression test of a bug.
set -euo pipefail
cd "$(dirname "$0")/../.."
for name; do
    archive=$(find tests/fuzz modules -name "$name.tar")
    if [ -z "$archive" ] || [ ! -d "build-fuzz/found/$name" ]; then
        echo "refresh.sh: no inputs for \"$name\"; run ./build.sh fuzz $name first" >&2
        exit 1
    fi
    corpus=build-fuzz/corpus/$name
    rm -rf "$corpus"
    mkdir -p "$corpus"
    tar -xf "$archive" -C "$corpus"
    "build-fuzz/tests/fuzz/fuzz_$name" -merge=1 -use_counters=0 "-artifact_prefix=build-fuzz/$name-" "$corpus" "build-fuzz/found/$name"
    tar -cf "$archive" --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -C "$corpus" .
done
