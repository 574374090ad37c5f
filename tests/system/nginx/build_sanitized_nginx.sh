#!/usr/bin/env bash
# build_sanitized_nginx.sh OPTIONS.c CONFIGURED OUT: builds nginx and its dynamic modules with AddressSanitizer and
# UndefinedBehaviorSanitizer, and copies them to the directory OUT. ngx_hivemind/nginx/configure.sh has made the directory
# CONFIGURED, so nginx and Hivemind's modules are compiled with the same headers.
set -euo pipefail
options=$(realpath "$1")
out=$(realpath "$3")
cd "$2/tree"

compiler=${CC:-gcc}
sanitize=-fsanitize=address,undefined
# nginx's own code reads unaligned words, passes NULL to memcpy() for an empty string, and shifts into the sign bit. When it
# moves an incomplete header to a larger buffer, it also adjusts pointers that are still NULL. Hivemind's modules have no exception.
# A suppression file would not do, because it needs source locations, and a worker may have no access to the program's file.
exceptions=-fno-sanitize=alignment,nonnull-attribute,shift-base,pointer-overflow
# NGX_DEBUG_PALLOC turns each allocation from a pool into a call of malloc(), whose bounds the sanitizer knows.
# Optimization would cost more time in the build than it saves in the tests.
flags="-O0 -g1 $sanitize $exceptions -DNGX_DEBUG_PALLOC=1"

run_make() { make --silent -j"$(nproc)" -f ../made/Makefile CC="$compiler" CFLAGS="$flags" "$@"; }

$compiler -c -D_GNU_SOURCE -o ../made/sanitizer_options.o "$options"
run_make LINK="$compiler $sanitize" modules
run_make LINK="$compiler $sanitize ../made/sanitizer_options.o" binary
# install replaces a file without writing to it, so an nginx that still runs is no obstacle.
find ../made -maxdepth 1 \( -name nginx -o -name '*.so' \) -exec install -t "$out" {} +
