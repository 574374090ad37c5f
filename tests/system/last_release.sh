#!/usr/bin/env bash
# last_release.sh BUILD: builds the last release in BUILD/last-release, for tests that run its nodes
# beside today's, and prints that build directory. Exit 77 when the history is not here (a shallow
# clone, a tarball).
set -euo pipefail
build=$(realpath "$1")
cd "$(dirname "$0")/../.."
commit=0e47713fe4696d9a41e8282a71aec4b0b9ab5e96 # 0.6.0
if ! git rev-parse --verify --quiet "$commit^{commit}" >/dev/null 2>&1; then
    echo "the last release cannot be built: its commit, $commit, is not here" >&2
    exit 77
fi
dir=$build/last-release/$commit
targets=(core/cli/hivemind core/lite/hivemind-lite dns_processor/dns.so modules/{auth,control,host,log,names}.so)
if [ -e "$build/nginx/ngx_hivemind.so" ]; then targets+=(ngx_hivemind/ngx_hivemind.so); fi
if [ "$(cat "$dir/.built" 2>/dev/null)" != "${targets[*]}" ]; then
    rm -rf "$build/last-release"
    mkdir -p "$dir/source"
    git archive "$commit" | tar -x -C "$dir/source"
    (
        CC=${CC:-gcc} meson setup -Dwerror=false -Doptimization=0 -Ddebug=false -Dtests=false "$dir/build" "$dir/source"
        ninja -C "$dir/build" "${targets[@]}"
    ) >"$dir/log" 2>&1 </dev/null || {
        tail -n 20 "$dir/log" >&2
        echo "the last release, $commit, does not build; all of it is in $dir/log" >&2
        exit 1
    }
    echo "${targets[*]}" >"$dir/.built"
fi
echo "$dir/build"
