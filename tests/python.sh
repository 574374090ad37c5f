#!/bin/sh
# python.sh SCRIPT [ARGUMENT..]: runs a system test or a benchmark. The script can import every file of tests/system and
# its subfolders, of the modules' tests/ and of tests/bench by its plain name, so these names must be unique.
# HIVEMIND_BUILD names the build directory (default: build).
root=$(cd "$(dirname "$0")/.." && pwd)
PYTHONPATH=$root/tests/system
for folder in "$root"/tests/system/*/ "$root"/modules/*/tests "$root"/modules/dns/*/tests "$root"/tests/bench; do
    PYTHONPATH=$PYTHONPATH:$folder
done
export PYTHONPATH HIVEMIND_BUILD="${HIVEMIND_BUILD:-$root/build}"
exec python3 -B "$@"
