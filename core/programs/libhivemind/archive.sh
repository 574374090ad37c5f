#!/bin/sh
# archive.sh CC.. -- OUT EMBED BELOW..: makes the archive OUT for static linking. It has one object with all
# of the archive EMBED and with what EMBED needs from the archives BELOW. Only the functions of the public
# headers are visible to other programs.
set -eu
compiler=
while [ "$1" != -- ]; do
    compiler="$compiler $1"
    shift
done
out=$2
whole=$3
shift 3
$compiler -r -nostdlib -o "$out.o" -Wl,--whole-archive "$whole" -Wl,--no-whole-archive \
    -Wl,--start-group "$@" -Wl,--end-group
objcopy --wildcard --keep-global-symbol='hivemind_*' --keep-global-symbol=hm_status_text \
    --keep-global-symbol=hm_status_name --keep-global-symbol=hm_status_exit_code "$out.o"
rm -f "$out"
ar rcs "$out" "$out.o"
rm "$out.o"
