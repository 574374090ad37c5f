#!/usr/bin/env bash
# Builds, tests and packages the project, with one verb for each task; `./build.sh help` lists them. A
# verb first installs the Debian or Ubuntu packages that it needs and that are missing; on other distributions, it lists them.
# Lists of packages are strings, which the script splits into words.
# shellcheck disable=SC2046,SC2206
set -euo pipefail
caller_directory=$PWD
cd "$(dirname "$0")"
. ./toolchain.sh
. ngx_hivemind/nginx/installed_nginx.sh
export NINJA_STATUS='  %p ' # the same format as show_progress

# verb | arguments | description. The function do_VERB below runs it.
verbs='
build    | [KIND]               | build the product: build/bin, build/modules, build/nginx; KIND: quick, tests, full, nginx, debug, lto, san, san-nginx, tsan, fuzz
demo     | [--once or WHICH]    | run a complete cluster on this machine; --once runs the failure scenarios and exits; WHICH: blog, federation
test     | [TIER]               | run the quick tests (5 minutes); TIER: --integration, --and-integration (both, as in CI), --full (all, 2 hours), --nginx [PROGRAM [SRC]]
soak     | [MINUTES]            | run the long seed searches, soak tests and fuzzers for MINUTES (120); the next soak continues
coverage | [PYTEST-ARGUMENT..]  | report line and branch coverage per folder, of all tests or of some Python tests
sim      | [SEED..] [--planted] | replay simulated clusters from seeds; --scenario [NAME]; find planted bugs
model    | [OPTION..]           | compare a real cluster with a model of the manual: --minutes N with new seeds, or --replay FILE
compare  | [SITUATION..]        | compare the behavior in ordinary situations with the committed table and the previous release; --update
fuzz     | [NAME] [SECONDS]     | run one fuzzer, or all, for SECONDS (60) each
bench    | [NAME] [OPTION..]    | run a benchmark, or list them; --runs N prints medians and ranges; --json FILE saves the figures
tidy     |                      | check formatting and coding rules
lint     | [--new or FILE..]    | run clang-tidy, shellcheck, pyflakes, mypy and ESLint, on the tree, on its new files as CI does, or on some files
docs     |                      | build the manual as a searchable website in build/site
references |                    | update the generated references in docs/reference
install  | [PREFIX]             | install under PREFIX (default /usr/local); $DESTDIR is prepended
deb      | [--sign KEY]         | build packages for this Debian or Ubuntu release, and an apt repository, in build/deb
tarball  |                      | build a tarball with a static binary for any Linux distribution, in build
nginx    | [SRC]                | build and verify the modules for the installed nginx; SRC: its source tree, archive or URL
gcc      |                      | install GCC 16 from conda-forge in /opt/gcc-16, as the default compiler; requires root and micromamba
release  | TAG DIR              | attach the packages and the tarball below DIR, with checksums, to a GitHub release
help     |                      | show this help
'

is_installed() { [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }

# Debian and Ubuntu packages, grouped by purpose.
compiler='binutils libc6-dev meson ninja-build pkg-config'
libraries='libuv1-dev libsodium-dev liburcu-dev libyaml-dev libjansson-dev libldns-dev libmicrohttpd-dev libnghttp2-dev libsqlite3-dev libssl-dev zlib1g-dev'
running='curl iproute2 procps python3'
if ! has_foreign_nginx; then running+=' nginx libnginx-mod-stream'; fi
# The headers of nginx-dev need this package. It is listed early, so that a user without root gets one install command.
if can_use_nginx_dev; then running+=' libpcre2-dev'; fi
nginx_building='dpkg-dev libpcre2-dev make zlib1g-dev' # for the nginx with sanitizers
nginx_testing='make openssl pebble php-fpm uacme'
checking="python3 clang-format-$clang_version_min git"
linting="clang-tidy-$clang_version_min git mypy pyflakes3 shellcheck"
# llvm provides the symbolizer, which suppressions by function name need.
fuzzing="clang-$clang_version_min libclang-rt-$clang_version_min-dev libcmocka-dev llvm-$clang_version_min"
quick_testing='bind9-dnsutils libcmocka-dev python3-pytest'
testing='bind9-dnsutils chromium libcmocka-dev man-db openssl pebble php-fpm python3-grpcio python3-hypothesis python3-pytest uacme zsh'
dns_peers='caddy dnstap-ldns fstrm-bin haproxy unbound dnsmasq-base nsd knot bind9 pdns-server pdns-backend-sqlite3 bind9-utils knot-dnssecutils knot-dnsutils ldnsutils'
machines='mmdebstrap nftables'
# The portal of LemonLDAP::NG does not start without the two Perl libraries, which its package does not require.
applications='gunicorn libgd-securityimage-perl libimage-magick-perl mariadb-server-core python3-django uwsgi-plugin-psgi'
monitoring='prometheus python3-consul'
website='mkdocs mkdocs-material'
packaging='debhelper gnupg'
profiling=valgrind # for the instruction counts of requests
if can_use_nginx_dev; then packaging+=' nginx-dev'; fi

# For other distributions: Debian package | the program or pkg-config module that it provides | the package for dnf
equivalents='
binutils          | ar                   | binutils
meson             | meson                | meson
ninja-build       | ninja                | ninja-build
pkg-config        | pkg-config           | pkgconf-pkg-config
libuv1-dev        | module libuv         | libuv-devel
libsodium-dev     | module libsodium     | libsodium-devel
liburcu-dev       | module liburcu-qsbr  | userspace-rcu-devel
libyaml-dev       | module yaml-0.1      | libyaml-devel
libjansson-dev    | module jansson       | jansson-devel
libldns-dev       | module ldns          | ldns-devel
libmicrohttpd-dev | module libmicrohttpd | libmicrohttpd-devel
libnghttp2-dev    | module libnghttp2    | libnghttp2-devel
libmicrohttpd-dev | module gnutls        | gnutls-devel
libsqlite3-dev    | module sqlite3       | sqlite-devel
libssl-dev        | module openssl       | openssl-devel
libpcre2-dev      | module libpcre2-8    | pcre2-devel
libpcre3-dev      | module libpcre       | pcre-devel
zlib1g-dev        | module zlib          | zlib-devel
libcmocka-dev     | module cmocka        | libcmocka-devel
curl              | curl                 | curl
iproute2          | ip                   | iproute
procps            | ps                   | procps-ng
python3           | python3              | python3
python3-pytest    | pytest               | python3-pytest
bind9-dnsutils    | dig                  | bind-utils
clang-format-22   | clang-format         | clang-tools-extra
git               | git                  | git
make              | make                 | make
openssl           | openssl              | openssl
nginx             | nginx                | nginx
'

prefix=${HIVEMIND_PREFIX:-/usr/local} # CI sets the prefix of the packages, so that build/ is configured only once
nginx_source= # the source tree of nginx; empty: configure_plain looks for it; none: build no nginx module
werror=${HIVEMIND_WERROR:-false} # true makes compiler warnings errors; the integration tests and CI set it
ccache=${HIVEMIND_CCACHE-$(command -v ccache || true)} # the compiler cache; empty: none
# Meson reads these variables only for a new build directory, so they are passed as options. -g1 is enough for backtraces,
# and compiles faster than -g.
compiler_flags=("-Dc_args=-g1 ${CPPFLAGS:-} ${CFLAGS:-}" "-Dc_link_args=${CFLAGS:-} ${LDFLAGS:-}")

help() {
    echo "usage: ./build.sh [VERB] [ARGUMENTS]; without a verb: build"
    echo
    echo "$verbs" | awk -F ' *[|] *' 'NF == 3 {printf "  %-10s %-21s %s\n", $1, $2, $3}'
}

usage_error() {
    echo "build.sh: $1" >&2
    help >&2
    exit 2
}

fail() {
    echo "build.sh: $1" >&2
    exit 1
}

# resolve_argument PATH: prints an absolute path for an argument of the user. A URL is printed unchanged.
resolve_argument() {
    if [[ $1 = /* || $1 = *://* ]]; then echo "$1"; else echo "$caller_directory/$1"; fi
}

# is_provided PROGRAM | module NAME
is_provided() {
    case "$1" in
    module) pkg-config --exists "$2" 2>/dev/null ;;
    nginx) [ -n "$(find_nginx)" ] ;;
    pytest) python3 -c 'import pytest' 2>/dev/null ;;
    *) PATH=$PATH:/usr/sbin:/sbin command -v "$1" >/dev/null ;;
    esac
}

# need_equivalents PACKAGE..: on a distribution without dpkg, lists what is missing and exits with 2.
need_equivalents() {
    local package provided rpm missing=() rpms=()
    while IFS='|' read -r package provided rpm; do
        if [[ " $* " = *" ${package// /} "* && -n $provided ]] && ! is_provided $provided; then
            missing+=(${provided/module/})
            rpms+=($rpm)
        fi
    done <<<"$equivalents"
    [ ${#missing[@]} -gt 0 ] || return 0
    echo "build.sh: these programs and libraries (with their headers) are missing: ${missing[*]}" >&2
    if command -v dnf >/dev/null; then
        echo "As root, run this and try again. On RHEL and its derivatives, first enable the repositories CRB and EPEL." >&2
        echo "  dnf install ${rpms[*]}" >&2
    else
        echo "Install them with your package manager and try again." >&2
    fi
    exit 2
}

# need PACKAGE..: installs the missing ones. Without root it prints the command to run and exits with 2.
need() {
    local missing=() package
    if ! is_installed dpkg; then
        need_equivalents "$@"
        return
    fi
    for package in $(printf '%s\n' "$@" | sort -u); do
        is_installed "$package" || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    if [ "$(id -u)" != 0 ]; then
        echo "build.sh: packages are missing; as root, run this and try again:" >&2
        echo "  apt-get update && apt-get install -y --no-install-recommends ${missing[*]}" >&2
        exit 2
    fi
    echo "installing ${missing[*]}"
    install_packages "${missing[@]}"
}

# show_progress: prints the progress of apt from its status lines on stdin, KIND:PACKAGE:PERCENT:TEXT.
# The kind `phase` is our own. A terminal shows one line, which is overwritten; other output gets a line
# for each phase.
show_progress() {
    local kind percent text unpacks=
    while IFS=: read -r kind _ percent text; do
        if [ -t 1 ]; then
            printf '\r\033[K  %3.0f %% %.60s' "$percent" "$text"
        elif [ "$kind" = phase ]; then
            echo "  $text"
        elif [[ $kind = pm* && -z $unpacks ]]; then
            echo "  unpacking and setting up"
            unpacks=1
        fi
    done
    if [ -t 1 ]; then printf '\r\033[K'; fi
}

# await_updates: waits up to 10 minutes for unattended upgrades, which are common on new machines.
await_updates() {
    local second
    for second in {1..600}; do
        lslocks -uno PATH 2>/dev/null | grep -E '^/var/lib/(apt/lists|dpkg)/lock' >/dev/null || return 0
        if [ "$second" = 1 ]; then echo "phase::0:waiting for automatic updates to finish"; fi
        sleep 1
    done
}

# install_packages PACKAGE..: installs packages without starting their services, because tests need the
# program nginx and not a server on port 80.
install_packages() (
    local log failed=
    # The policy applies only to processes with this variable. It therefore affects no other run of apt, even if SIGKILL
    # or a power failure leaves the file behind.
    export HIVEMIND_STARTS_NO_SERVICES=1 LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive
    policy=/usr/sbin/policy-rc.d
    log=$(mktemp)
    if [[ ! -e $policy && ! -L $policy ]] || grep -qs HIVEMIND_STARTS_NO_SERVICES "$policy"; then
        trap 'rm -f "$policy"' EXIT
        printf '#!/bin/sh\n[ -z "$HIVEMIND_STARTS_NO_SERVICES" ] || exit 101\n' >"$policy"
        chmod +x "$policy"
    fi
    {
        await_updates >&3
        echo "phase::0:updating the package lists" >&3
        apt-get update -o APT::Status-Fd=3 &&
            echo "phase::0:downloading" >&3 &&
            apt-get install -o APT::Status-Fd=3 -o DPkg::Lock::Timeout=600 -y --no-install-recommends "$@"
    } 3>&1 >"$log" 2>&1 </dev/null | show_progress || failed=1
    if [ -n "$failed" ]; then
        tail -20 "$log" >&2
        echo "build.sh: apt-get failed; the output is in $log" >&2
        exit 1
    fi
    rm -f "$log"
)

# unpack DIR PACKAGE..: unpacks packages below DIR without installing them or their dependencies. Returns 1 if the
# packages are unavailable.
unpack() {
    local dir=$1 stamp package
    shift
    command -v apt-get >/dev/null || return 1
    stamp=$(apt-cache policy "$@" 2>/dev/null | grep Candidate || true)
    if [ -n "$stamp" ] && [ "$(cat "$dir/.unpacked" 2>/dev/null)" = "$stamp" ]; then return 0; fi
    rm -rf "$dir"
    mkdir -p "$dir/packages"
    if ! (cd "$dir/packages" && { apt-get download "$@" ||
        { apt-get update && apt-get download "$@"; }; }) >"$dir/log" 2>&1 </dev/null; then
        echo "build.sh: cannot download $*, skipping the steps that need them; see $dir/log" >&2
        return 1
    fi
    for package in "$dir"/packages/*.deb; do
        dpkg-deb -x "$package" "$dir"
    done
    apt-cache policy "$@" | grep Candidate >"$dir/.unpacked"
}

# unpacked_dependencies DIR: prints the dependencies of the packages that `unpack` has unpacked below DIR.
unpacked_dependencies() {
    local package
    for package in "$1"/packages/*.deb; do dpkg-deb -f "$package" Depends; done |
        tr ',' '\n' | sed 's/^ *//; s/[ (|:].*$//' | sort -u
}

# resolver_for_tests: installing systemd-resolved would change this machine's DNS resolution, so the package is only
# unpacked, and its dependencies are installed. Only root can run the tests that use it.
resolver_for_tests() {
    local dir=build-san/debian
    if [ "$(id -u)" != 0 ] || ! unpack $dir systemd-resolved libsystemd-shared; then return 0; fi
    need $(unpacked_dependencies $dir | grep -vE 'systemd|dbus')
}

# login_service_for_tests: installing LemonLDAP::NG would enable services and timers, and add sites to this machine's nginx.
# Its packages are therefore only unpacked, and the Perl libraries that they need are installed.
login_service_for_tests() {
    local dir=build/lemonldap
    if [ "$(id -u)" != 0 ] || ! unpack $dir liblemonldap-ng-{common,handler,portal}-perl; then return 0; fi
    need $(unpacked_dependencies $dir | grep -e '-perl$' | grep -v lemonldap)
}

# php_applications_for_tests: installing DokuWiki or WordPress would install and configure Apache. Their packages are therefore only
# unpacked, and the libraries that they need are installed.
php_applications_for_tests() {
    local dir=build/php-applications
    if [ "$(id -u)" != 0 ] || ! unpack $dir dokuwiki wordpress wordpress-theme-twentytwentythree; then return 0; fi
    need $(unpacked_dependencies $dir | grep -E '^(php|libphp|libjs)-')
}

# install_eslint: installs the versions that tests/lint/package-lock.json names in build/eslint.
install_eslint() {
    local dir=build/eslint
    mkdir -p $dir
    cp tests/lint/{eslint.config.js,package.json,package-lock.json} $dir
    if cmp -s $dir/package-lock.json $dir/.installed; then return 0; fi
    npm ci --prefix $dir --loglevel=error --no-audit --no-fund --ignore-scripts >/dev/null || fail "cannot install ESLint; see the messages of npm above"
    cp $dir/package-lock.json $dir/.installed
}

# packages_of SCRIPT..: prints the packages that the scripts name in lines `# packages: ..`.
packages_of() { sed -n 's/^# packages: //p' "$@"; }

# bench_scripts and fuzzer_corpora print one path for each benchmark and fuzzer, including those of modules.
bench_scripts() { ls tests/bench/*.sh modules/*/*/tests/bench/*.sh 2>/dev/null || true; }
fuzzer_corpora() { ls tests/fuzz/*.tar modules/*/*/tests/*.tar 2>/dev/null || true; }

# configure DIR [MESON-ARGUMENT..]: runs `meson setup`, unless neither the compiler, the arguments nor the installed
# packages have changed since the last time. (Meson does not notice by itself when an optional library
# has been installed.)
configure() {
    local dir=$1 stamp identity command=$CC
    shift
    if [ -n "$ccache" ]; then command=$PWD/$dir/cached/cc; fi
    # Meson keeps the compiler and the language standard that it has found first, and ninja keeps that compiler's objects.
    # Meson 1.0 also ignores new compiler flags in a directory that it reconfigures.
    identity="$CC $command $($CC --version | sed -n 1p) ${compiler_flags[*]}"
    if [ "$(cat "$dir/.compiler" 2>/dev/null)" != "$identity" ]; then
        rm -rf "$dir"/{build.ninja,.ninja_log,meson-private}
        mkdir -p "$dir"
        if [ -n "$ccache" ]; then write_caching_compiler "$command" "$ccache"; fi
        echo "$identity" >"$dir/.compiler"
    fi
    stamp="$* $(dpkg-query -W -f '${Package} ${db:Status-Status}\n' $libraries \
        $testing $(packages_of $(bench_scripts)) 2>/dev/null | grep ' installed' || true)"
    if [ -e "$dir/build.ninja" ] && [ "$(cat "$dir/.configured" 2>/dev/null)" = "$stamp" ]; then
        return 0
    fi
    local again=
    if [ -e "$dir/build.ninja" ]; then again=--reconfigure; fi
    echo "configuring $dir"
    if ! CC=$command meson setup $again "$dir" "$@" >"$dir/configure.log" 2>&1 </dev/null; then
        # The last line of meson's output names its full log.
        grep -E -A 20 '^(\S+ )?ERROR: ' "$dir/configure.log" | sed -E 's/^(\S+ )?ERROR: (Problem encountered: )?/build.sh: /; /^$/d' >&2 ||
            tail -20 "$dir/configure.log" >&2
        exit 1
    fi
    echo "$stamp" >"$dir/.configured"
}

# choose_nginx_source: sets $nginx_source, unless the verb has done so, and installs what nginx's headers need. Everything
# except the nginx modules can be built without a source tree.
choose_nginx_source() {
    if [ -z "$nginx_source" ]; then
        need $(nginx_source_packages)
        nginx_source=$(find_nginx_source)
    fi
    if [ -z "$nginx_source" ]; then
        echo "build.sh: building without the nginx module: $(explain_missing_source)" >&2
        nginx_source=none
    fi
    if [ "$nginx_source" != none ]; then need $(nginx_header_packages "$nginx_source"); fi
}

# use_nginx_source SRC: sets $nginx_source from an argument of the user.
use_nginx_source() {
    if [[ $1 = *://* ]]; then need ca-certificates curl; fi
    nginx_source=$(import_nginx_source "$(resolve_argument "$1")")
}

# configure_with_nginx DIR [MESON-ARGUMENT..]: configures a build that includes the nginx modules, if that is possible.
configure_with_nginx() {
    choose_nginx_source
    configure "$@" -Dnginx_src="$nginx_source" -Dnginx_options="$(nginx_options)"
}

# configure_plain [tests]: configures build/ for installation below $prefix. Every option that meson would otherwise
# guess from the installed packages is explicit, so that no result depends on which verb ran first. The tests take as
# long to configure as the product, so they are omitted until a verb needs them.
configure_plain() {
    local tests=false multiarch
    if [ -n "${1:-}" ] || grep -qs '^build tests/' build/build.ninja; then tests=true; fi
    multiarch=$($CC -print-multiarch 2>/dev/null || true) # empty on systems that are not based on Debian
    choose_nginx_source
    # The tests must not find modules that were built for an earlier nginx.
    if [ "$nginx_source" = none ]; then rm -f build/ngx_hivemind/ngx_*.so; fi
    configure build -Dtests=$tests -Dnginx_src="$nginx_source" -Dnginx_options="$(nginx_options)" \
        "${compiler_flags[@]}" -Dwerror="$werror" -Dprefix="$prefix" ${multiarch:+-Dlibdir=lib/$multiarch}
}

# find_sanitized_nginx_source: prints the source tree of the nginx in build-san/, or nothing. The first call downloads it.
find_sanitized_nginx_source() { find_complete_nginx_source build-san/nginx-source; }

# configure_sanitized [MESON-ARGUMENT..]: configures build-san/, with nginx and its modules if nginx's source is available.
configure_sanitized() {
    local tree
    tree=$(find_sanitized_nginx_source)
    if [ -z "$tree" ]; then
        echo "build.sh: building without nginx, because its source is not available; the nginx tests will run without sanitizers" >&2
        rm -f build-san/ngx_hivemind/ngx_*.so build-san/tests/system/nginx/nginx
    fi
    rm -rf build-san/nginx # links of an earlier version, through which `hivemind dev` would find the instrumented module
    configure build-san -Db_sanitize=address,undefined -Db_lundef=false -Doptimization=1 -Dwerror=false \
        -Dnginx_src="${tree:-none}" -Dnginx_options="$(nginx_options) $(nginx_path_options)" "$@"
}

# compile DIR TARGET..: shows progress on a terminal. Compiler output is shown only on failure, because the linker
# prints expected warnings for every static program.
compile() {
    local dir=$1 log=$1/compile.log
    shift
    echo "compiling"
    if ! NINJA_STATUS='ninja::%p:' ninja -C "$dir" "$@" 2>&1 </dev/null | tee "$log" |
        sed -un 's/^\(ninja::\) *\([0-9]*\)%/\1\2/p' | show_progress; then
        grep -vE '^ninja:(:|.Entering)' "$log" >&2
        exit 1
    fi
}

# do_build [KIND]
#   plain  the product
#   quick  the product and the programs of the quick tests
#   tests  the product, the benchmarks, and the integration tests that run without sanitizers
#   full   both quick and tests
#   nginx  the product and the programs of the nginx tests
#   debug  the product and the programs of the quick tests, without optimization and with full debug information
#   lto    the product with link-time optimization, as Ubuntu and Fedora build their packages
#   san    the product and the other tests, built by gcc with ASan and UBSan. Warnings in the product are not errors
#          here, because gcc reports false positives for instrumented code.
#   san-nginx  the part of san that the nginx tests need: nginx itself and the modules
#   tsan   the daemon and its modules, built by gcc with ThreadSanitizer, for tests/tsan.sh
#   fuzz   the product and the fuzzers, built by clang with sanitizers
do_build() {
    local kind=${1:-plain} dir=build-${1:-plain} target=all
    # Sanitizers need only line numbers. Full debug information would take a sixth of the compile time.
    local strict='-Dc_args=-fno-sanitize-recover=all -g1'
    if [[ $kind = *san* ]]; then require_compiler gcc; fi
    case "$kind" in
    plain)
        dir=build target=product
        need $compiler $libraries
        configure_plain
        ;;
    quick)
        dir=build target='product quick_tests'
        need $compiler $libraries $quick_testing
        configure_plain tests
        ;;
    tests | full)
        dir=build target='product benches plain_tests'
        if [ "$kind" = full ]; then target+=' quick_tests'; fi
        need $compiler $libraries $testing
        configure_plain tests
        ;;
    nginx)
        dir=build target='product nginx_tests'
        need $compiler $libraries $quick_testing
        configure_plain tests
        [ "$nginx_source" != none ] || exit 1
        ;;
    debug)
        target='product quick_tests'
        need $compiler $libraries $quick_testing
        configure_with_nginx $dir -Dbuildtype=debug
        ;;
    lto)
        target=product
        need $compiler $libraries
        configure_with_nginx $dir -Dtests=false -Ddebug=false -Dc_args=-flto=auto -Dc_link_args=-flto=auto
        ;;
    san)
        need $compiler $libraries $testing $nginx_building
        configure_sanitized "$strict"
        ;;
    san-nginx)
        dir=build-san target=sanitized_nginx
        need $compiler $libraries $running $quick_testing $nginx_building
        configure_sanitized "$strict"
        ;;
    tsan)
        target=demo
        need $compiler $libraries $quick_testing
        configure $dir -Db_sanitize=thread -Db_lundef=false -Doptimization=0 -Dnginx_src=none -Dc_args=-g1
        ;;
    fuzz)
        need $compiler $libraries $fuzzing
        CC=clang-$clang_version_min configure $dir -Db_sanitize=address,undefined -Db_lundef=false -Doptimization="${HIVEMIND_FUZZ_OPTIMIZATION:-1}" \
            -Dfuzz=true -Dwerror="$werror" "$strict"
        ;;
    *) usage_error "build: no kind \"$kind\": plain, quick, tests, full, nginx, debug, lto, san (gcc, sanitizers), san-nginx, tsan, fuzz (clang, fuzzers)" ;;
    esac
    compile "$dir" $target
}

do_demo() {
    need $compiler $libraries $running
    configure_plain
    compile build demo
    exec tests/system/demo.sh build "$@"
}

# select_nginx [PROGRAM [SRC]]: makes the tests and their build use this nginx.
select_nginx() {
    if [ $# -gt 0 ]; then
        HIVEMIND_NGINX=$(resolve_argument "$1")
        export HIVEMIND_NGINX
        [ -n "$(installed_nginx_version)" ] || fail "$1 is not an nginx program"
    fi
    if [ $# -gt 1 ]; then
        use_nginx_source "$2"
        [ "$(source_version "$nginx_source")" = "$(installed_nginx_version)" ] ||
            fail "$2 is the source of nginx $(source_version "$nginx_source"), but $1 is version $(installed_nginx_version)"
    fi
}

# link_programs DIR PACKAGE..: fills DIR with links to the compiler, to nginx and to the programs of these packages.
link_programs() {
    tests/programs.py "$@" $(nginx_source_packages)
    link_compilers "$1"
    if has_foreign_nginx; then ln -sf "$HIVEMIND_NGINX" "$1/nginx"; fi
}

# run_tests TIER [MINUTES]: installs the packages of a tier or of the soak, and starts the test runner.
run_tests() {
    local quick="$compiler $libraries $running $checking $quick_testing"
    local packages=$quick
    local integration="$fuzzing $linting $testing $nginx_building $dns_peers $machines $monitoring $website $packaging $profiling"
    local programs=$PWD/build/programs has_integration=
    if [[ $1 != quick && $1 != nginx ]]; then
        has_integration=1
        require_compiler gcc
        require_node
    fi
    case "$1" in
    nginx) packages+=" $nginx_testing" ;;
    integration | ci) packages+=" $integration" ;;
    full | soak)
        packages+=" $integration $applications lintian"
        if [ "$(uname -m)" != aarch64 ]; then packages+=" $(packages_of tests/arm64.sh)"; fi
        ;;
    esac
    need $packages
    if [ -n "$has_integration" ]; then
        install_eslint
        resolver_for_tests
        find_sanitized_nginx_source >/dev/null # here, because the tests do not see the programs that apt needs
    fi
    if [ "$1" = full ]; then
        login_service_for_tests
        php_applications_for_tests
    fi
    choose_nginx_source # here, because the tests hide the output of their build
    # The tests see only the programs of these packages, so a missing package is noticed on every machine.
    if is_installed dpkg; then
        if has_foreign_nginx; then
            HIVEMIND_NGINX=$(find_nginx)
            export HIVEMIND_NGINX
        fi
        link_programs "$programs" $packages
        if [ "$1" = ci ]; then link_programs "$programs-quick" $quick; fi
        if [ -n "$has_integration" ]; then ln -sf "$(command -v npm)" "$(command -v node)" "$programs"; fi
        export PATH=$programs
    fi
    HIVEMIND_CCACHE=$ccache exec python3 -B tests/runner/main.py "$@"
}

do_test() {
    case "$*" in
    '') run_tests quick ;;
    --integration | --full) run_tests "${1#--}" ;;
    --and-integration) run_tests ci ;;
    --nginx | '--nginx '*)
        [ $# -le 3 ] || usage_error "test: --nginx takes at most a program and its source"
        select_nginx "${@:2}"
        run_tests nginx
        ;;
    *) usage_error "test: unknown tier \"$*\"; use --integration, --and-integration, --full, --nginx, or no option for the quick tests" ;;
    esac
}

do_soak() {
    [[ ${*:-120} =~ ^[1-9][0-9]*$ ]] || usage_error "soak: MINUTES is a positive number, not \"$*\""
    run_tests soak "${1:-120}"
}

do_coverage() {
    local dir=build-coverage ccache= # the counters have absolute paths
    require_compiler gcc
    need $compiler $libraries $running $testing $dns_peers $monitoring gcovr
    mkdir -p $dir
    $CC -c -fPIC tests/coverage_dump.c -o $dir/coverage_dump.o
    choose_nginx_source
    # Threads share the counters. No library is unloaded, because each has a signal handler from coverage_dump.c.
    configure $dir -Dtests=true -Doptimization=0 -Ddebug=false -Dnginx_src="$nginx_source" -Dnginx_options="$(nginx_options)" \
        -Dc_args='--coverage -fprofile-update=atomic -fprofile-abs-path' \
        -Dc_link_args="$PWD/$dir/coverage_dump.o --coverage -Wl,-z,nodelete"
    compile $dir all plain_tests
    exec tests/coverage.sh $dir "$@"
}

do_sim() {
    need $compiler $libraries
    configure_plain tests
    local program=sim
    if [ "${1:-}" = --planted ]; then program=sim_planted; fi
    compile build "tests/sim/$program"
    exec "build/tests/sim/$program" "$@"
}

do_fuzz() {
    local seconds=60 name chosen
    chosen=$(fuzzer_corpora | sed 's|.*/||; s|\.tar$||' | sort)
    if [[ ${1:-} =~ ^[^0-9] ]]; then
        grep -qxF -e "$1" <<<"$chosen" ||
            usage_error "fuzz: no fuzzer \"$1\"; there are:"$'\n'"$chosen"
        chosen=$1
        shift
    fi
    if [ $# -gt 0 ]; then seconds=$1; fi
    [[ $seconds =~ ^[0-9]+$ ]] || usage_error "fuzz: SECONDS is a number, not \"$seconds\""
    do_build fuzz
    for name in $chosen; do
        tests/fuzz/run.sh "$name" "$seconds"
    done
}

do_bench() {
    local name=${1:-} peer script
    if ! script=$(bench_scripts | grep -F "/$name.sh"); then
        echo "build.sh: ${name:+unknown benchmark \"$name\"; }available benchmarks:" >&2
        bench_scripts | sed 's|.*/|  |; s|\.sh$||' | sort >&2
        exit 2
    fi
    shift
    need $compiler $libraries $running
    need $(packages_of "$script")
    # Programs to compare with. A benchmark reports a missing program and continues.
    for peer in $(sed -n 's/^# peers: //p' "$script"); do
        (need "$peer") || echo "build.sh: package $peer is not available" >&2
    done
    configure_plain tests
    compile build product benches
    if [[ " $* " =~ \ --runs[\ =] ]]; then exec tests/python.sh tests/bench/repeated_runs.py "$script" "$@"; fi
    exec "$script" "$@"
}

do_model() {
    need $compiler $libraries $running nftables python3-hypothesis
    configure_plain tests
    compile build demo tests/system/survey_problems
    local root=$PWD
    cd "$caller_directory"
    exec "$root/tests/python.sh" "$root/tests/system/model/model_search.py" "$@"
}

do_compare() {
    need $compiler $libraries $running git nftables
    do_build plain
    exec tests/python.sh tests/system/compare/compare_releases.py "$@"
}

do_tidy() {
    need $checking
    HIVEMIND_CCACHE=$ccache exec tests/tidy.sh
}

do_lint() {
    require_node
    need $compiler $libraries $linting $quick_testing
    install_eslint
    configure_plain tests # clang-tidy needs the options of the tests
    compile build product # and the generated headers
    local root=$PWD
    cd "$caller_directory"
    HIVEMIND_CCACHE=$ccache exec "$root/tests/python.sh" "$root/tests/lint/lint.py" "$@"
}

do_docs() {
    need $compiler $libraries $website
    configure_plain
    compile build docs/help
    mkdocs build --strict
    echo "built build/site; to read it at http://127.0.0.1:8000/, run:"
    echo "  python3 -m http.server --bind 127.0.0.1 --directory build/site"
}

do_references() {
    need $compiler $libraries
    configure_plain
    compile build docs/help
    docs/assemble_manual.py --update build/docs/help
}

# build_for PREFIX: builds the product for installation below PREFIX, which is written into units and *.pc.
build_for() {
    prefix=$1
    do_build plain
}

# avoid_cache_for_release: what users install is compiled from its sources. The tests set HIVEMIND_CCACHE, so that their
# packages reuse their build.
avoid_cache_for_release() { ccache=${HIVEMIND_CCACHE:-}; }

do_install() {
    build_for "${1:-/usr/local}"
    meson install -C build --no-rebuild
    # Without this, programs link against libhivemind in /usr/local but do not find it when they start.
    if [ -z "${DESTDIR:-}" ] && [ "$(id -u)" = 0 ]; then PATH=$PATH:/sbin ldconfig; fi
}

do_deb() {
    local log=build/deb.log stage=build/deb-stage file
    avoid_cache_for_release
    if [ $# -gt 0 ] && { [ "$1" != --sign ] || [ $# != 2 ]; }; then usage_error "deb: only --sign KEY"; fi
    is_installed dpkg || fail "packages can be built only on Debian and Ubuntu; use ./build.sh install, or the tarball"
    need $compiler $libraries $packaging
    nginx_source=/usr/share/nginx/src
    if ! can_use_nginx_dev; then
        nginx_source=none
        export DEB_BUILD_PROFILES=pkg.hivemind.nonginx
    fi
    build_for /usr
    rm -rf build/deb $stage
    mkdir -p build/deb/debug $stage
    # Debhelper writes to the tree in which it runs, and its cleanup searches that whole tree. The search fails if a
    # concurrent build or test deletes a file, so debhelper gets a directory of its own.
    cp -a debian $stage
    export HIVEMIND_BUILD=$PWD/build HIVEMIND_DEBS=$PWD/build/deb
    if ! (cd $stage && debian/rules binary) >"$log" 2>&1 </dev/null; then
        tail -20 "$log" >&2
        echo "build.sh: cannot build the packages; the output is in $log" >&2
        exit 1
    fi
    rm -rf $stage
    # In their own folder, the debug symbols match no pattern of an install command. Ubuntu names these files *.ddeb.
    for file in build/deb/*-dbgsym_*; do
        if [ -e "$file" ]; then mv "$file" "build/deb/debug/$(basename "${file%.*}").deb"; fi
    done
    debian/repository.sh build/deb "${2:-}"
    ls build/deb/*.deb
    echo "to install on many machines, serve build/deb as an apt repository; see docs/how-to/apt-repository.md"
    if [ "$nginx_source" = none ]; then
        echo "the nginx module has no package, because no package nginx-dev matches this machine's nginx; run ./build.sh nginx"
        echo "to install Hivemind on this machine, run as root:"
        echo "  apt install $(printf './%s' build/deb/hivemind_*.deb)"
    else
        echo "to install Hivemind and its nginx module on this machine, run as root:"
        echo "  apt install$(printf ' ./%s' build/deb/hivemind_*.deb build/deb/libnginx-mod-http-*.deb)"
    fi
}

# Copies the licences of the libraries in the static program to the directory $1.
copy_static_licenses() {
    local package
    mkdir -p "$1"
    for package in libc6-dev $libraries; do
        if [ -e "/usr/share/doc/$package/copyright" ]; then
            cp "/usr/share/doc/$package/copyright" "$1/${package%-dev}"
        else
            echo "warning: the license of ${package%-dev} was not found; add it before you distribute the tarball" >&2
        fi
    done
    # Debian's copyright files refer to these texts instead of containing them.
    if [ -d /usr/share/common-licenses ]; then
        cp /usr/share/common-licenses/{Apache-2.0,LGPL-2.1} "$1"
    fi
}

do_tarball() {
    local version name stage
    avoid_cache_for_release
    build_for /usr/local
    rm -f build/hivemind-*.tar.gz
    compile build static
    version=$(build/modules/program/static/hivemind-static --version | awk '{print $NF}')
    name=hivemind-$version-linux-$(uname -m)
    stage=$(mktemp -d)
    DESTDIR=$stage meson install -C build --no-rebuild --quiet
    mv "$stage/usr/local" "$stage/$name"
    # These files work with one version of libc or nginx only.
    rm -rf "${stage:?}/$name"/{include,lib64,lib/*-linux-*,lib/hivemind/modules,lib/nginx,lib/pkgconfig,lib/libhivemind*}
    install -s build/modules/program/static/hivemind-static "$stage/$name/bin/hivemind"
    strip "$stage/$name/bin/hivemind-lite"
    copy_static_licenses "$stage/$name/share/doc/hivemind/licenses"
    tar -C "$stage" --owner=0 --group=0 --numeric-owner -czf "build/$name.tar.gz" "$name"
    rm -rf "$stage"
    echo "build/$name.tar.gz; to install it, run as root:"
    echo "  tar -C /usr/local --strip-components=1 -xzf $name.tar.gz"
}

do_nginx() {
    local version stream= modules=("$PWD/build-nginx/nginx/ngx_hivemind.so")
    [ $# -le 1 ] || usage_error "nginx: takes at most one source tree, archive or URL"
    if [ -n "${HIVEMIND_NGINX:-}" ]; then select_nginx "$HIVEMIND_NGINX"; fi
    need $compiler $libraries
    if [ $# = 1 ]; then
        use_nginx_source "$1"
    else
        need $(nginx_source_packages)
        if [ -n "$(find_nginx)" ]; then nginx_source=$(find_nginx_source); fi
        [ -n "$nginx_source" ] || fail "cannot build the nginx module: $(explain_missing_source)"
    fi
    choose_nginx_source
    version=$(source_version "$nginx_source")
    configure build-nginx -Dtests=false -Dnginx_src="$nginx_source" -Dnginx_options="$(nginx_options)" "${compiler_flags[@]}"
    compile build-nginx ngx_hivemind/ngx_hivemind.so ngx_hivemind/ngx_stream_hivemind.so
    if [ "$version" != "$(installed_nginx_version)" ]; then
        echo "built build-nginx/nginx/ngx_hivemind.so, and ngx_stream_hivemind.so for TCP and UDP"
        echo "warning: the modules work only with nginx $version, and were not verified, because this machine has" \
            "$(installed_nginx_version | sed 's/^/nginx /' | grep . || echo 'no nginx')" >&2
        return
    fi
    if stream=$(load_stream_directive); then
        modules+=("$PWD/build-nginx/nginx/ngx_stream_hivemind.so")
    else
        echo "nginx's stream module is not installed; for TCP and UDP proxying, install it and repeat this command"
    fi
    verify_nginx_modules "$stream" "${modules[@]}"
    echo "built the module for nginx $version, and verified it with nginx -t; to install it, run as root:"
    echo "  install -D -m 644 -t$(printf ' %q' "$(nginx_module_directory)" "${modules[@]}")"
    echo "then run \`hivemind init\` or \`hivemind join\`; to replace a module that nginx has loaded, see docs/how-to/upgrade-nginx.md"
}

do_gcc() {
    [ "$(id -u)" = 0 ] || fail "cannot install GCC: run this command as root"
    command -v micromamba >/dev/null || fail "cannot install GCC: micromamba is missing; install micromamba, and repeat this command"
    need libc6-dev
    install_gcc "/opt/gcc-$gcc_version_min"
    echo "installed $(/usr/local/bin/gcc --version | sed -n 1p) as /usr/local/bin/gcc"
}

# do_release TAG DIR: DIR has a folder for each build, such as debian-12, with its packages or its tarball. The packages
# of different distributions have the same names, so each package gets the name of its folder.
do_release() {
    [ $# = 2 ] || usage_error "release: needs a tag and a directory"
    local version directory file name files=build/release
    version=$(sed -n "1s/.* version: '\([^']*\)'.*/\1/p" meson.build)
    [ "${1#v}" = "$version" ] || fail "cannot release the tag $1: the version in meson.build is $version"
    rm -rf $files
    mkdir -p $files
    for directory in "$(resolve_argument "$2")"/*/; do
        while IFS= read -r file; do
            name=$(basename "$file")
            cp "$file" "$files/${name/%.deb/.$(basename "$directory").deb}"
        done < <(find "$directory" -name '*.deb' -o -name '*.tar.gz')
    done
    compgen -G "$files/*.deb" >/dev/null && compgen -G "$files/*.tar.gz" >/dev/null ||
        fail "cannot release: $2 lacks the packages or the tarball"
    (cd $files && sha256sum -- *.deb *.tar.gz >SHA256SUMS)
    need gh
    gh release create "$1" --verify-tag --title "Hivemind $version" --notes "See CHANGELOG.md. To check a download, run: sha256sum -c --ignore-missing SHA256SUMS" $files/*
}

verb=${1:-build}
if [ $# = 0 ]; then next='built build/bin/hivemind; run `build/bin/hivemind dev` for a single node, or `./build.sh demo` for a complete cluster'; else shift; fi
case "$verb" in
help | -h | --help) help ;;
*)
    # No pipe here: grep -q ends at the first match, and with pipefail the writer's SIGPIPE is a failure.
    grep -q "^$verb  *|" <<<"$verbs" || usage_error "no verb \"$verb\""
    if [[ ${1:-} = -h || ${1:-} = --help ]]; then
        help
        exit
    fi
    case "$verb" in
    gcc | release | tidy) ;; # these verbs compile nothing
    *) require_compiler ;;
    esac
    "do_$verb" "$@"
    if [ -n "${next:-}" ]; then echo "$next"; fi
    ;;
esac
