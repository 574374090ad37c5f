#!/usr/bin/env bash
# Checks the result of `./build.sh build lto`: links a program against libhivemind.a, and runs the demo.
set -euo pipefail
cd "$(dirname "$0")/.."
read -ra libraries < <(pkg-config --libs libuv libsodium)
echo 'const char *hm_status_name(int); int main(void) { return !hm_status_name(0); }' >build-lto/archive_user.c
gcc -fno-lto -o build-lto/archive_user build-lto/archive_user.c build-lto/core/programs/libhivemind/libhivemind.a "${libraries[@]}" -lm
build-lto/archive_user
exec tests/system/demo.sh build-lto --once
