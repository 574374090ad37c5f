# shellcheck shell=bash
# The functions with which build.sh checks and installs the compilers and Node.js. Debian's and Ubuntu's stable releases have
# older versions, so build.sh cannot install these tools as it installs its other packages.

gcc_version_min=16   # also in meson.build
clang_version_min=22 # also in meson.build; the version of the fuzzers, clang-tidy and clang-format
node_version_min=26
CC=${CC:-gcc}

# describe_compiler: prints "GCC MAJOR" or "clang MAJOR" for $CC, or nothing if that command does not compile C.
describe_compiler() {
    printf '#ifdef __clang__\nclang __clang_major__\n#else\nGCC __GNUC__\n#endif\n' | $CC -E -P -x c - 2>/dev/null | grep . || true
}

# require_compiler [gcc]: exits with 2 unless $CC can build Hivemind. With `gcc`, clang is not accepted.
require_compiler() {
    local family version problem="the command \"$CC\" is missing" accepted="GCC $gcc_version_min"
    read -r family version <<<"$(describe_compiler)"
    if [[ $family = GCC ]] && ((version >= gcc_version_min)); then return 0; fi
    if [ $# = 0 ]; then
        if [[ $family = clang ]] && ((version >= clang_version_min)); then return 0; fi
        accepted+=" or clang $clang_version_min"
    fi
    if [ -n "$family" ]; then problem="the command \"$CC\" is $family $version"; fi
    cat >&2 <<END
build.sh: this command requires $accepted, but $problem. To get GCC $gcc_version_min, do one of the following:
  - If your distribution has the packages gcc-$gcc_version_min and g++-$gcc_version_min, install them, and run: export CC=gcc-$gcc_version_min
  - Otherwise, install micromamba, and run as root: ./build.sh gcc
See "Get the compiler" in docs/get-started/install.md.
END
    exit 2
}

# require_node: exits with 2 unless Node.js and npm can run the linter and the tests that use them.
require_node() {
    local version
    version=$(node --version 2>/dev/null || true)
    if [[ $version =~ ^v([0-9]+) ]] && ((BASH_REMATCH[1] >= node_version_min)) && command -v npm >/dev/null; then return 0; fi
    echo "build.sh: this command requires Node.js $node_version_min and npm, but found ${version:-no Node.js};" \
        "install both from nodejs.org, or with a version manager" >&2
    exit 2
}

# write_wrapper FILE COMMAND: replaces FILE with a script that runs COMMAND, which the current PATH resolves.
write_wrapper() {
    rm -f "$1"
    printf '#!/bin/sh\nPATH=%q exec %s "$@"\n' "$PATH" "$2" >"$1"
    chmod +x "$1"
}

# write_caching_compiler FILE CCACHE: replaces FILE with a script that runs $CC through the program CCACHE. The results do not
# depend on the path of this source tree, so clones share them. Only ccache's depend mode notices the files of #embed.
write_caching_compiler() {
    mkdir -p "${1%/*}"
    printf '#!/bin/bash\nCCACHE_DEPEND=1 CCACHE_BASEDIR=%q CCACHE_COMPILERCHECK=%q exec %q %s -fdebug-prefix-map=%q=. "$@"\n' \
        "$PWD" "string:$($CC --version | sed -n 1p)" "$2" "$CC" "$PWD" >"$1"
    chmod +x "$1"
}

# link_compilers DIR: makes $CC the compiler of the programs that have only DIR in their PATH, whichever name they call.
link_compilers() {
    local name cxx=${CC/gcc/g++} command=${CC%% *}
    cxx=${CXX:-${cxx/clang/clang++}}
    if [ "$cxx" = "$CC" ]; then cxx=c++; fi
    write_wrapper "$1/${command##*/}" "$command" # the name that Meson has recorded
    for name in cc gcc; do write_wrapper "$1/$name" "$CC"; done
    for name in c++ g++; do write_wrapper "$1/$name" "$cxx"; done
    # Meson prefers this archiver, and Debian's does not understand the objects of a newer GCC.
    rm -f "$1/gcc-ar"
    if command -v gcc-ar >/dev/null; then write_wrapper "$1/gcc-ar" gcc-ar; fi
}

# install_gcc PREFIX: installs conda-forge's GCC in PREFIX, and its commands in /usr/local/bin. The compiler is set up to use
# the distribution's headers and libraries, as the distribution's own compiler does.
install_gcc() {
    local prefix=$1 machine subdir tools directory name
    machine=$(uname -m)
    subdir=linux-${machine/x86_/}
    tools=$prefix/bin/$machine-conda-linux-gnu
    # Without their dependencies, the packages bring no C library and no other library that could hide the distribution's.
    micromamba create --yes --quiet --no-deps --override-channels --channel conda-forge --prefix "$prefix" \
        {gcc_impl_,gxx_impl_,libgcc-devel_,libstdcxx-devel_}"$subdir=$gcc_version_min" \
        {libgcc,libgomp,libsanitizer,libstdcxx}"=$gcc_version_min" {binutils_impl_,ld_impl_}"$subdir"
    directory=$(dirname "$("$tools-gcc" -print-libgcc-file-name)")
    # The supplied specs write a run path to PREFIX into every program. The built-in specs do not, but lack the multiarch
    # directories. The static libgcc refers weakly to the thread functions, which a static program must therefore request.
    {
        "$tools-gcc" -dumpspecs
        printf '*multilib:\n.:../lib:%s-linux-gnu ;\n\n*lib:\n+ %%{static|static-pie:' "$machine"
        printf ' -u pthread_%s' once key_create getspecific setspecific mutex_lock mutex_unlock
        printf '}\n\n'
    } >"$directory/specs"
    for name in cc gcc c++ g++; do
        rm -f "/usr/local/bin/$name"
        printf '#!/bin/sh\nexec %q --sysroot=/ "$@"\n' "$tools-$name" >"/usr/local/bin/$name"
        chmod +x "/usr/local/bin/$name"
    done
    for name in gcc-ar gcov; do ln -sf "$tools-$name" "/usr/local/bin/$name"; done
    # The sanitizers of this GCC need its own libraries, which also serve the programs of an older GCC.
    echo "$prefix/lib" >"/etc/ld.so.conf.d/00-gcc-$gcc_version_min.conf"
    PATH=$PATH:/sbin ldconfig
}
