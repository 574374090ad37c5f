#!/usr/bin/env bash
# Plants one violation of each rule of tests/tidy.sh in a small clean tree, and checks that only this rule reports the
# violation. A rule without a planted violation fails this test.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
failed=0
seen=" "

write_clean_tree() {
    mkdir -p "$tree"/core/{base,wire,gossip,conf,node/runtime,node/member} "$tree"/tests/unit \
        "$tree"/dns_processor/{records,server}
    cp "$here/../.clang-format" "$tree/"
    printf 'int low(void);\n' >"$tree/core/base/low.h"
    printf '#include "core/base/low.h"\n' >"$tree/core/base/other.h"
    printf '#include <ldns/ldns.h>\n' >"$tree/dns_processor/records/ldns_records.h"
    printf 'int high(void);\n' >"$tree/core/wire/high.h"
    printf '#include "core/base/low.h"\n' >"$tree/core/wire/high.c"
    printf 'int out(void);\n' >"$tree/core/gossip/rings.h"
    printf 'int swim(void);\n' >"$tree/core/gossip/swim.h"
    printf '#include "core/gossip/rings.h"\n#include "core/gossip/swim.h"\n' \
        >"$tree/core/gossip/swim_sender.c"
    printf 'int shared(void);\n' >"$tree/core/node/runtime/shared.h"
    printf '#include "core/node/runtime/shared.h"\n\nint shared(void)\n{\n    return 1;\n}\n' \
        >"$tree/core/node/runtime/shared.c"
    printf '#include "core/node/runtime/shared.h"\n\nint member(void)\n{\n    return shared();\n}\n' \
        >"$tree/core/node/member/member.c"
    printf 'int member(void);\n' >"$tree/core/node/member/member.h"
    printf '#include "core/node/runtime/shared.h"\n\nint acts(void)\n{\n    return shared();\n}\n' \
        >"$tree/core/node/runtime/io_queue.c"
    printf 'HM_SUBSYSTEM(%s) /* clock.c */\n' clock timer >"$tree/core/node/runtime/subsystems.def"
    printf 'struct hm_timer {\n    int at;\n};\n' >"$tree/core/node/timer_internal.h"
    printf '#include "core/node/timer_internal.h"\n\nint at = node->timer->at;\n' >"$tree/core/node/clock.c"
    # These only resemble violations: words in comments and strings, struct members, and local names.
    cat >"$tree/core/base/low.c" <<'END'
/* time(), malloc() and sprintf() in a comment */
static int clock_gettime(int x)
{
    return x;
}

int low(struct calls *calls)
{
    return clock_gettime(HM_MODE) + calls->send("rand()") + calls.socket(0);
}
END
    mkdir -p "$tree/docs/security"
    printf 'An exempt page may say anew.\n' >"$tree/docs/security/index.md"
    printf '/* A comment may say "start anew". */\n' >"$tree/core/base/comment.h"
    printf '/* A comment may name vip. */\nchar *restore_dns_names = "cannot store it";\n' >"$tree/core/base/words.h"
    mkdir -p "$tree/core/state"
    printf 'int nginx_key;\n' >"$tree/core/state/exception.h"
    mkdir -p "$tree/modules/roles/good/tests"
    printf 'module = {}\n' >"$tree/modules/roles/good/meson.build"
    printf '## %s\n' Description Configuration Metrics Examples >"$tree/modules/roles/good/README.md"
    printf '#include "core/node/member/member.h"\n' >"$tree/modules/roles/good/tests/fixture.h"
    mkdir -p "$tree"/modules/dns/{low,high}/tests "$tree/modules/dns/unlisted" "$tree/dns_processor/adapter"
    printf "dns_plugins = {\n  'low': [],\n  'high': ['low'],\n}\n" >"$tree/modules/dns/meson.build"
    touch "$tree"/modules/dns/{low,high}/tests/meson.build "$tree/modules/dns/low/low.h"
    printf '#include "modules/dns/low/low.h"\n' >"$tree/modules/dns/high/high.h"
    mkdir -p "$tree"/modules/commands/doctor "$tree"/ngx_hivemind/{process,http/request,http/site_steps,routing} "$tree"/modules/roles/http/routes
    printf "  '%s': [],\n" good doctor >"$tree/modules/meson.build"
    printf "base_sources = files('low.c')\n" >"$tree/core/base/meson.build"
    printf 'hm_doctor_run check_good;\n' >"$tree/modules/commands/doctor/doctor.h"
    printf '#include <ngx_core.h>\n' | tee "$tree/ngx_hivemind/process/configuration.h" "$tree"/ngx_hivemind/http/{request/outcome.h,site_steps/login.h} >"$tree/ngx_hivemind/http/variables.h"
    touch "$tree/ngx_hivemind/routing/load_balancer.h" "$tree"/modules/roles/http/{settings.h,routes/route_table.h}
    mkdir -p "$tree"/core/{sites,io/machine,plugin_host/command_line} "$tree"/modules/{lib/client,lib/output,commands/node,roles/control}
    touch "$tree"/core/{sites/site_keys.h,io/machine/program.h,plugin_host/command_line/cli.h}
    touch "$tree"/modules/{lib/client/reviews.h,lib/output/show.h,commands/node/run.h,roles/control/commands.h}
    printf 'output = declare_dependency()\n' >"$tree/modules/lib/output/meson.build"
    printf "static_library('node', 'run.c')\n" >"$tree/modules/commands/node/meson.build"
    mkdir -p "$tree"/core/service/tags "$tree"/modules/roles/good/full
    touch "$tree"/core/service/availability.h "$tree"/modules/roles/good/full/{1..50}.txt "$tree"/modules/roles/good/tests/{1..51}.txt
    printf "custom_target('output', output: 'build.h')\n" >"$tree/ngx_hivemind/meson.build"
    printf '#include "modules/dns/enabled_plugins.def"\n' >"$tree/dns_processor/rows.def"
    printf '# The adapter\n' >"$tree/ngx_hivemind/README.md"
    printf '#!/bin/sh\nwhile ! true; do sleep 0.05; done\n' >"$tree/tests/wait.sh"
}

broken() { "$here/tidy.sh" "$tree" | awk '$1 == "FAIL" {printf "%s ", $2}' || true; }

# planted RULES FILE TEXT: appends TEXT to FILE, checks that exactly RULES fail, and restores FILE.
planted() {
    local found file=$tree/$2 size=
    if [ -e "$file" ]; then size=$(wc -c <"$file"); else mkdir -p "${file%/*}"; fi
    printf '%b' "$3" >>"$file"
    seen="$seen$1 "
    found=$(broken)
    if [ -n "$size" ]; then truncate --size="$size" "$file"; else rm "$file"; fi
    if [ "$found" != "$1 " ]; then
        echo "FAIL $1 with $2: rules broken: ${found:-none}"
        failed=1
    fi
}

call() { printf '\nint planted(void)\\n{\\n    return %s;\\n}\\n' "$1"; }

write_clean_tree
found=$(broken)
if [ -n "$found" ]; then
    echo "FAIL the clean tree: rules broken: $found"
    failed=1
fi

planted layers core/base/up.c '#include "core/wire/high.h"\n'
planted layers core/log/raft/up.c '#include "core/gossip/swim.h"\n'
planted layers core/conf/up.c '#include "core/wire/high.h"\n'
planted layers core/wire/beside.c '#include "high.h"\n'
planted layers core/unknown/file.c 'int x;\n'
planted layers modules/roles/good/up.c '#include "ngx_hivemind/process/configuration.h"\n'
planted layers modules/lib/new/up.c '#include "modules/commands/doctor/doctor.h"\n'
planted layers modules/commands/nginx/beside.c '#include "modules/commands/doctor/doctor.h"\n'
planted layers ngx_hivemind/routing/up.c '#include "ngx_hivemind/process/configuration.h"\n'
planted layers core/state/view/up.c '#include "core/state/exception.h"\n'
planted layers core/service/tags/up.c '#include "core/service/availability.h"\n'
planted layers core/service/up.c '#include "core/sites/site_keys.h"\n'
planted layers core/node/up.c '#include "core/plugin_host/command_line/cli.h"\n'
planted layers core/role_support/up.c '#include "core/plugin_host/command_line/cli.h"\n'
planted layers core/io/daemon/up.c '#include "core/io/machine/program.h"\n'
planted layers core/plugin_host/output/up.c '#include "core/plugin_host/command_line/cli.h"\n'
planted layers core/plugin_host/command_line/up.c '#include "modules/lib/output/show.h"\n'
planted layers core/programs/lite/beside.c '#include "core/plugin_host/command_line/cli.h"\n'
planted layers modules/lib/output/up.c '#include "modules/lib/client/reviews.h"\n'
planted layers modules/lib/installer/up.c '#include "modules/commands/node/run.h"\n'
planted layers modules/commands/services/up.c '#include "modules/commands/node/run.h"\n'
planted layers modules/commands/node/up.c '#include "modules/commands/doctor/doctor.h"\n'
planted layers dns_processor/protocol/up.c '#include "dns_processor/records/ldns_records.h"\n'
planted layers ngx_hivemind/protocol/up.c '#include "ngx_hivemind/process/configuration.h"\n'
planted layers ngx_hivemind/process/up.c '#include "ngx_hivemind/http/request/outcome.h"\nngx_int_t x;\n'
planted layers ngx_hivemind/stream/beside.c '#include "ngx_hivemind/http/request/outcome.h"\nngx_int_t x;\n'
planted layers ngx_hivemind/routing/table/up.c '#include "ngx_hivemind/routing/load_balancer.h"\n'
planted layers ngx_hivemind/http/request/up.c '#include "ngx_hivemind/http/site_steps/login.h"\nngx_int_t x;\n'
planted layers ngx_hivemind/http/status/up.c '#include "ngx_hivemind/http/variables.h"\nngx_int_t x;\n'
planted layers modules/roles/http/server/up.c '#include "modules/roles/http/routes/route_table.h"\n'
planted layers modules/roles/http/routes/up.c '#include "modules/roles/http/settings.h"\n'
planted layers modules/sites/up.c '#include "modules/roles/control/commands.h"\n'
planted adapters dns_processor/rows.def '#include "modules/dns/low/low.h"\n'
planted adapters dns_processor/server/generated.c '#include "modules/module_list.h"\n'
planted adapters dns_processor/rows.def '#include "core/plugin_host/command_line/cli.h"\n'
planted adapters ngx_hivemind/meson.build "shared_module('ngx', dependencies: [output])\n"
planted upward modules/roles/good/up.c '#include "modules/commands/doctor/doctor.h"\n'
planted build-files core/wire/meson.build "files('../base/low.c')\n"
planted build-files core/wire/meson.build "static_library('wire', base_sources)\n"
planted build-files modules/roles/good/meson.build "static_library('shared', 'shared.c')\n"
planted admin-hooks modules/roles/good/checks.h 'void check_good(struct hm_doctor *doctor);\n'
planted nginx-layout ngx_hivemind/ngx_table.c 'int x;\n'
planted nginx-layout ngx_hivemind/routing/table/table.c 'ngx_int_t x;\n'
planted nginx-layout ngx_hivemind/http/request/outcome.h 'void ngx_defined_elsewhere(void);\n'
planted nginx-layout ngx_hivemind/README.md '\x60moved.c\x60\n'
planted nginx-layout ngx_hivemind/README.md "$(seq 100)"
planted core-readme core/README.md '`base/` has `base/missing.c`.\n'
planted engines core/gossip/partial_view.c '#include "core/gossip/swim.h"\n'
planted cycles core/base/low.h '#include "core/base/other.h"\n'
planted layers core/node/runtime/up.c '#include "core/node/member/member.h"\n'
planted calls core/node/runtime/up.c "$(call 'member()')"
planted calls core/node/runtime/shared.c "$(call 'acts()')"
planted calls core/node/runtime/blind.c "$(call 'shared()')"
planted banned-clock core/log/raft/clock.c "$(call 'time(0)')"
planted banned-network core/node/net.c "$(call 'socket(1, 2, 3)')"
planted banned-files core/wire/file.c "$(call 'fopen(a, b)')"
planted banned-random core/state/random.c "$(call 'rand()')"
planted banned-threads core/node/thread.c "$(call 'pthread_create(a, b, c, d)')"
planted banned-heap core/push/heap.c "$(call 'malloc(1)')"
planted banned-unbounded modules/text.c "$(call 'sprintf(a, b)')"
planted ldns dns_processor/server/direct.c '#include <ldns/ldns.h>\n'
planted ldns dns_processor/server/indirect.c '#include "dns_processor/records/ldns_records.h"\n'
planted ldns dns_processor/records/packet.c "$(call 'ldns_wire2pkt(a, b, c)')"
planted ldns dns_processor/records/tsig.c "$(call 'ldns_pkt_tsig_verify(a)')"
planted ldns core/wire/resolver.c "$(call 'ldns_resolver_new()')"
planted sleeps tests/unit/sleep.c "$(call 'usleep(1)')"
planted sleeps tests/system.sh 'sleep 2\n'
planted sleeps tests/system.py 'time.sleep(1)\n'
planted unregistered tests/system/test_alone.c '/* A test. */\n'
planted test-imports tests/system/test_one.py "from test""_other import helper\n"
planted test-imports tests/bench/cost.sh "python3 -c 'import os, test""_other'\n"
planted test-imports modules/roles/good/tests/support.py "importlib.import_module('test""_other')\n"
planted unfinished docs/page.md "TO""DO: later\n"
planted paths build.sh "ls /""home/me\n"
planted spelling docs/page.md "Neighbo""urs are probed.\n"
planted spelling core/wire/peers.c "int hm_neighbo""ur_count;\n"
planted dialect docs/page.md 'The node is lost for\ngood.\n'
planted dialect README.md 'Start the node anew.\n'
planted dialect core/wire/text.c 'char *text = "the node is away";\n'
planted dialect modules/lib/output/texts.def 'TEXT("the node is "\n     "away")\n'
planted plugin-words core/wire/scope.c 'int hm_vip_count;\n'
planted plugin-words core/wire/limits.h 'enum { HM_DCS_MAX };\n'
planted plugin-words core/wire/text.c 'char *text = "line\\nDocker";\n'
planted plugin-words core/wire/rows.def 'ROW(consul_session)\n'
planted plugin-words core/wire/advice.c 'char *text = "run hivemind store list";\n'
planted plugin-words core/wire/below/key.c 'int nginx_key;\n'
planted readmes modules/roles/bare/meson.build 'module = {}\n'
planted readmes modules/roles/good/README.md '## Notes\n'
planted readmes modules/roles/good/README.md '## Commands\n'
planted layers modules/roles/good/up.c '#include "modules/roles/good/tests/fixture.h"\n'
planted unregistered modules/roles/good/tests/test_alone.c '/* A test. */\n'
planted layers modules/dns/low/up.c '#include "modules/dns/high/high.h"\n'
planted 'layers adapters' dns_processor/server/up.c '#include "modules/dns/low/low.h"\n'
planted dns-layout modules/dns/unlisted/filter.c 'int x;\n'
planted dns-layout dns_processor/adapter/undescribed.c 'int x;\n'
planted dns-layout dns_processor/large.txt "$(printf 'x\\n%.0s' {1..45000})"
planted phrases core/wire/reader.c 'char *x = strstr(f(why, ")"), "healthy, but");\n'
planted phrases core/wire/reader.c '#define ADVICE "upgrade it"\nbool x = has_prefix(why, ADVICE);\n'
planted phrases core/wire/reader.c 'const char end[] = "is full";\nint x = memcmp(why, end, 7);\n'
planted functions core/base/long.c "int f(void)\n{\n$(printf '    g();\\n%.0s' {1..101})}\n"
planted names core/wire/vague.c 'static int run(void)\n{\n    return 1;\n}\n'
planted structs core/wire/twice.c 'struct hm_a {\n    int b;\n};\n\nstruct hm_a {\n    int c;\n};\n'
planted private-state core/node/other.c 'int x = node->clock->now;\n'
planted private-state core/node/clock.h 'struct hm_clock {\n    int now;\n};\n'
planted private-state core/node/other.c '#include "core/node/timer_internal.h"\n'
planted numbers core/base/low.h '#define HM_MODE 1\n'
planted files core/base/long.c "$(printf 'int x;\\n%.0s' {1..901})"
planted folders modules/roles/good/full/51.txt 'One file too many.\n'
planted core-size core/large.txt "$(printf 'x\\n%.0s' {1..150000})"
if ! "$here/tidy.sh" "$tree" | grep '^skip format'; then planted format core/base/format.c 'int  x ;\n'; fi
planted shell run.sh 'if true; then\n'

for rule in $("$here/tidy.sh" "$tree" | awk '$1 == "ok" || $1 == "FAIL" {print $2}'); do
    case "$seen" in
    *" $rule "*) ;;
    *)
        echo "FAIL $rule: no violation of it is planted"
        failed=1
        ;;
    esac
done
if [ "$failed" = 0 ]; then echo "every rule detected its planted violation"; fi
exit "$failed"
