#!/usr/bin/env bash
# Checks the house rules: layers, banned calls, call cycles, formatting and sizes. Prints one line per rule, and exits
# with 1 if a rule is violated. `tests/tidy.sh DIR [RULE..]` checks another tree, or only some rules. tests/tidy_test.sh
# verifies that each rule can fail.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
exec python3 -B "$here/tidy.py" "${1:-$here/..}" "${@:2}"
