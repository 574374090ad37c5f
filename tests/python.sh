#!/bin/sh
# python.sh SCRIPT [ARGUMENT..]: runs the demo, a benchmark or a tool. The script can import every file of tests/system and
# its subfolders, of the modules' tests/ and of tests/bench by its plain name, so these names must be unique.
# HIVEMIND_BUILD names the build directory (default: build).
root=$(cd "$(dirname "$0")/.." && pwd)
PYTHONPATH=$root/tests/system
for folder in "$root"/tests/system/*/ "$root"/modules/*/*/tests "$root"/tests/bench; do
    PYTHONPATH=$PYTHONPATH:$folder
done
export PYTHONPATH HIVEMIND_BUILD="${HIVEMIND_BUILD:-$root/build}"
case "$1" in
*/test_*.py)
    if [ "${2:-}" != picture ]; then
        echo "python.sh: run tests with pytest: pytest-3 $1${2:+::$2}" >&2
        exit 2
    fi
    ;;
esac
# The model search and the pictures need Debian's Python packages, which only Debian's interpreter finds.
exec "$(PATH=/usr/bin:$PATH command -v python3)" -B "$@"
