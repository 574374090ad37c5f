#!/usr/bin/env bash
# write_build_id.sh SRC VERSION HEADER DEPFILE: writes HEADER, which defines NGX_HIVEMIND_BUILD as VERSION and a hash of
# all C files below the directory SRC. Lists these files in DEPFILE, so that a change of any of them renews the hash.
set -euo pipefail
mapfile -t sources < <(find "$1" -name '*.[ch]' | LC_ALL=C sort)
hash=$(cat "${sources[@]}" | sha256sum)
echo "#define NGX_HIVEMIND_BUILD \"$2-${hash:0:12}\"" >"$3"
echo "$3: ${sources[*]// /\\ }" >"$4"
