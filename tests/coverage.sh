#!/usr/bin/env bash
# coverage.sh BUILD [--report | PYTEST-ARGUMENT..]: runs tests in a coverage build, and prints line and branch coverage per
# folder. Called by `./build.sh coverage`. With pytest arguments, only those Python tests run; with --report, no tests run.
# If a test fails, the report is still written, and the exit status is 1.
set -euo pipefail
cd "$(dirname "$0")/.."
build=$1
shift
report=$build/coverage
status=0

# Some daemons run as other users, so the counter files are created in advance, writable for all.
reset_counters() {
    find "$build" -name '*.gcda' -delete
    (umask 0 && find "$build" -name '*.gcno' -print0 | sed -z 's/gcno$/gcda/' | xargs -0 touch)
}

run_tests() {
    if [ $# = 0 ]; then
        meson test -C "$build" --no-rebuild --timeout-multiplier 10 --suite unit --suite scenario --suite sim --suite seeds --suite slow || status=1
        set -- -m 'not full and not machines and not no_coverage' # a test machine cannot write to the build directory
    fi
    HIVEMIND_BUILD=$build HIVEMIND_COVERAGE=1 HIVEMIND_BACK_OFF=1 pytest-3 --jobs 4 "$@" || status=1
}

# print_folders: sums gcovr's CSV rows on stdin (file, lines, covered, ratio, branches, covered, ..) by folder.
print_folders() {
    awk -F , '
        function percent(covered, total) { return total ? sprintf("%.1f %%", 100 * covered / total) : "-" }
        function add(key) { lines[key] += $2; lines_hit[key] += $3; branches[key] += $5; branches_hit[key] += $6 }
        function row(key) {
            return sprintf(format, key, lines[key], percent(lines_hit[key], lines[key]),
                           branches[key], percent(branches_hit[key], branches[key]))
        }
        BEGIN { format = "%-36s %8s %8s %9s %8s"; printf format "\n", "folder", "lines", "covered", "branches", "covered"; fflush() }
        NR > 1 { sub("/[^/]*$", "", $1); add($1); add("total") }
        END {
            for (key in lines) if (key != "total") print row(key) | "sort"
            close("sort")
            print row("total")
        }'
}

if [ "${1:-}" != --report ]; then
    reset_counters
    run_tests "$@"
fi
find "$build" -name '*.gcda' -empty -delete
# Copies with planted bugs have the file names of the product, but other line numbers, so gcovr cannot merge them.
find "$build/tests" -name 'meson-generated_*.gc[dn][ao]' -delete
mkdir -p "$report"
gcovr --root . --object-directory "$build" --exclude '(.*/)?tests/' --exclude 'build[^/]*/' --exclude docs/ \
    --gcov-ignore-parse-errors --csv "$report/files.csv" --json "$report/coverage.json" --html-details "$report/index.html" "$build"
print_folders <"$report/files.csv" | tee "$report/folders.txt"
echo "the report for each file is in $report/index.html"
exit $status
