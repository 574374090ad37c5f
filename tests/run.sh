#!/usr/bin/env bash
# All tests: house rules, builds, test programs under sanitizers, fuzzers. Called by ./build.sh test,
# which installs what this uses. Each rule, build, test program and fuzzer counts as one; the last
# line is `N passed, N failed`. --full adds the suite `full`, and lets fuzzers look for new inputs.
#
# Most tests wait more than they compute. So what only computes (compilers, simulations, fuzzers) runs beside them, and
# gives way to them.
set -uo pipefail
cd "$(dirname "$0")/.."
exec </dev/null
logs=build-san/logs
fuzz_seconds=0 # they try their corpora, which are the same for everybody
export HIVEMIND_FUZZ_OPTIMIZATION=0 # for that they need not be fast, and are compiled in half the time
export HIVEMIND_BACK_OFF=1 # tests check less often in a long wait: a command costs 30 ms of CPU under sanitizers
simulations=(sim scenario) # suites of programs that only compute
# Suites; `plain..`: what cannot run under sanitizers, such as Debian's nginx, and long simulations.
left_out=("${simulations[@]}" plain plain_simulations plain_full full)
shipped=(plain) # suites that run in the build that is shipped
if [ "${1:-}" = --full ]; then
    left_out=("${simulations[@]}" plain plain_simulations plain_full)
    shipped+=(plain_full)
    fuzz_seconds=30 HIVEMIND_FUZZ_OPTIMIZATION=1
fi

mkdir -p "$logs"
rm -f "$logs"/*
results=$logs/results # a line for each, as several are found at a time: `ok NAME: LOG`, `FAIL NAME: LOG` or `skip NAME: LOG`
touch "$results"

# excerpt LOG: what tells why, as far as that can be guessed; else its end.
excerpt() {
    local words='error|ERROR|FAIL|assert|SUMMARY|Test unit written|Traceback|imeout|TIMEOUT'
    if [[ $1 = */tidy-* ]]; then
        head -n 12 "$1"
    elif grep -q '^Traceback' "$1"; then # a node's log may stand before it, full of errors that are expected
        sed -n '/^Traceback/,/^[A-Za-z.]*\(Error\|Expired\)/p' "$1" | cut -c 1-300 | tail -n 14
    elif ! grep -E "$words" "$1" | cut -c 1-200 | head -n 12 | grep .; then
        tail -n 20 "$1"
    fi
}

# result ok|FAIL|skip NAME LOG
result() {
    echo "$1 $2: $3" >>"$results"
    if [ "$1" = FAIL ]; then
        echo "FAIL $2: $3
$(excerpt "$3" | sed 's/\x1b\[[0-9;]*[mK]//g; s/^/    /')"
    fi
}

# step NAME COMMAND..: one test that is a command.
step() {
    local name=$1 log=$logs/${1// /-}.log start=$SECONDS
    shift
    if "$@" >"$log" 2>&1; then result ok "$name" "$log"; else result FAIL "$name" "$log"; fi
    echo "$name: $((SECONDS - start)) s"
}

# rules: one result for each line of tidy.
rules() {
    local log=$logs/tidy.log verdict rule own
    tests/tidy.sh >"$log" 2>&1
    if ! grep -q '^tidy: ' "$log"; then result FAIL tidy "$log"; fi
    while read -r verdict rule _; do
        own=$logs/tidy-$rule.log
        case "$verdict" in
        ok) result ok "tidy $rule" "$log" ;;
        FAIL)
            awk -v rule="$rule" '/^[^ ]/ {on = $1 == "FAIL" && $2 == rule} on' "$log" >"$own"
            result FAIL "tidy $rule" "$own"
            ;;
        esac
    done <"$log"
    tail -n 1 "$log"
}

# programs NAME DIR MESON-TEST-ARGUMENT..: one result for each test program of a build directory.
programs() {
    local what=$1 dir=$2 base=${1// /-} start=$SECONDS verdict suite name log
    local all=$logs/$base.log json=$dir/meson-logs/$base.json failed= meson_failed=
    shift 2
    rm -f "$json"
    meson test -C "$dir" --no-rebuild --logbase "$base" --timeout-multiplier 3 "$@" >"$all" 2>&1 || meson_failed=1
    if [ ! -e "$json" ]; then
        result FAIL "$what" "$all"
        return
    fi
    while read -r verdict suite name; do
        log=$logs/test-$suite-$name.log
        case "$verdict" in
        ok | skip) result "$verdict" "$name" "$log" ;;
        FAIL)
            failed=1
            echo "$dir $suite $name" >>"$logs/again"
            ;;
        esac
    done < <(python3 - "$json" "$logs" <<'END'
import json, sys

verdicts = {"OK": "ok", "EXPECTEDFAIL": "ok", "SKIP": "skip"}
for line in open(sys.argv[1], encoding="utf-8"):
    test = json.loads(line)
    suite, name = test["name"].split(":", 1)[1].split(" / ")  # PROJECT:SUITE / NAME
    with open(f"{sys.argv[2]}/test-{suite}-{name}.log", "w", encoding="utf-8") as file:
        file.write(f'{" ".join(test["command"])}: {test["result"]}\n')
        file.write((test.get("stdout") or "") + (test.get("stderr") or ""))
    print(verdicts.get(test["result"], "FAIL"), suite, name)
END
    )
    if [ -n "$meson_failed" ] && [ -z "$failed" ]; then result FAIL "$what" "$all"; fi
    echo "$what: $((SECONDS - start)) s"
}

# again: runs failed test programs once more, each alone, since some wait in vain on a machine that compiles meanwhile.
# What fails then has failed; what passes is named with its first log, which may show a race. Where many failed, that is
# not the reason. The suite is needed because suites have tests of the same name.
again() {
    local dir suite name log alone
    [ -e "$logs/again" ] || return 0
    while read -r dir suite name; do
        log=$logs/test-$suite-$name.log
        alone=$logs/alone-$suite-$name.log
        if [ "$(wc -l <"$logs/again")" -gt 5 ]; then
            result FAIL "$name" "$log"
        elif meson test -C "$dir" --no-rebuild --logbase "alone-$suite-$name" --timeout-multiplier 3 --print-errorlogs \
            --suite "$suite" "$name" </dev/null >"$alone" 2>&1; then
            result ok "$name" "$alone"
            echo "passed alone, failed beside others: $name: $log"
            excerpt "$log" | sed 's/^/    /'
        else
            result FAIL "$name" "$alone"
        fi
    done <"$logs/again"
}

# skipped: prints what was left out, by the logs of the tests that ended well: whole programs, and tests of others.
skipped() {
    local verdict rest name log
    while read -r verdict rest; do
        name=${rest%%: *} log=${rest##*: }
        [[ $verdict != FAIL && $log =~ /(test|alone)- ]] || continue
        sed -n "s/^skipped /  /p; s/^\[  SKIPPED \] test_/  $name test_/p" "$log" | sort -u | grep . ||
            [ "$verdict" = ok ] || echo "  $name: $log"
    done <"$results"
}

# fuzzers: two at a time. What one finds by chance, which may be an old fault, refuses no change: `./build.sh fuzz`
# looks for that.
fuzzers() {
    local source name start=$SECONDS
    for source in tests/fuzz/fuzz_*.c; do
        name=$(basename "$source" .c)
        while [ "$(jobs -rp | wc -l)" -ge 2 ]; do wait -n; done
        if tests/fuzz/run.sh "${name#fuzz_}" "$fuzz_seconds" >"$logs/$name.log" 2>&1; then
            result ok "$name" "$logs/$name.log"
        else
            result FAIL "$name" "$logs/$name.log"
        fi &
    done
    wait
    echo "fuzzers: $((SECONDS - start)) s"
}

# beside COMMAND..: runs it in the background. It gives way to the tests in the foreground, but not so much that it
# stands still on a machine that does other work.
beside() {
    { trap - INT && renice -n 5 "$BASHPID" >/dev/null && "$@"; } & # Ctrl-C ends it, too
}

# What the tests of the build that is shipped need: packages come from the build, machines from Debian, and the last
# release from the history. The tests say what is wrong with the latter two.
shipped_build() {
    step "build gcc" ./build.sh build tests
    python3 tests/system/machine.py prepare >"$logs/machine.log" 2>&1
    tests/system/last_release.sh build >"$logs/last-release.log" 2>&1
}

# rest PID: begins when that process has ended.
rest() {
    tail --pid="$1" -f /dev/null
    step "build clang with fuzzers" ./build.sh build fuzz
    fuzzers
    programs "simulations with sanitizers" build-san --num-processes 2 "${simulations[@]/#/--suite=}"
}

rules
step "tidy sees violations" tests/tidy_test.sh
step "build gcc with sanitizers" ./build.sh build san
beside shipped_build
shipped_build=$!
beside rest "$shipped_build"
programs "tests with sanitizers" build-san --num-processes 5 "${left_out[@]/#/--no-suite=}"
wait "$shipped_build"
if [ "${1:-}" = --full ]; then step "tarball" ./build.sh tarball; fi
step "packages" ./build.sh deb
if [ "${1:-}" = --full ]; then
    step "packages under lintian" lintian --fail-on error,warning --allow-root build/deb/*.deb
fi
beside programs "simulations" build --num-processes 2 --suite=plain_simulations
programs "tests of what is shipped" build --num-processes 4 "${shipped[@]/#/--suite=}"
# Most tests have no CAP_SYS_ADMIN, unless they name a need for it (tests/system/rights.py). These two begin with all rights.
# They run alone, since they get no second try.
wait
if unshare --mount true 2>/dev/null; then
    step "nginx without CAP_SYS_ADMIN" meson test -C build --no-rebuild --logbase fewer-rights --timeout-multiplier 3 \
        --print-errorlogs --wrapper "$PWD/tests/fewer_rights.sh" nginx nginx_cluster
fi
again

passed=$(grep -c '^ok ' "$results")
failed=$(grep -c '^FAIL ' "$results")
if [ "$failed" != 0 ]; then
    echo "failed, with their logs:"
    sed -n 's/^FAIL /  /p' "$results"
fi
skipped=$(skipped)
if [ -n "$skipped" ]; then echo "skipped, as this machine lacks what they need:
$skipped"; fi
echo "$passed passed, $failed failed${skipped:+, $(wc -l <<<"$skipped") skipped}"
[ "$failed" = 0 ]
