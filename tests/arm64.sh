#!/usr/bin/env bash
# arm64.sh [NAME.. | --suite SUITE]: cross-compiles unit tests for arm64 in build-arm64, and runs them under qemu-user. The
# default is the suite `unit`. The arm64 libraries come from this machine's apt sources. They are only unpacked below
# build-arm64, so the script needs no privileges and does not change the installed packages.
#
# packages: binutils-aarch64-linux-gnu clang-22 qemu-user
set -euo pipefail
cd "$(dirname "$0")/.."
build=$PWD/build-arm64
sysroot=$build/sysroot
apt_state=$build/apt
libraries="libc6-dev ^libgcc-[0-9]+-dev\$ libcmocka-dev $(sed -n "s/^libraries='\(.*\)'$/\1/p" build.sh)"

# Downloads the libraries and their dependencies. The private state makes apt see an arm64 machine without packages.
download_libraries() {
    mkdir -p "$apt_state/lists/partial" "$apt_state/archives/partial"
    touch "$apt_state/status"
    # The hooks of `apt-get update` are cleared because they modify the machine's own caches.
    cat >"$apt_state/apt.conf" <<END
#clear APT::Update;
#clear APT::Architectures;
APT::Architecture "arm64";
APT::Architectures { "arm64"; };
Acquire::Languages "none";
Dir::State "$apt_state";
Dir::State::status "$apt_state/status";
Dir::Cache "$apt_state";
Debug::NoLocking "true";
END
    apt-get -c "$apt_state/apt.conf" -qq update
    apt-get -c "$apt_state/apt.conf" -qq install --download-only --no-install-recommends $libraries
}

unpack_libraries() {
    local package link
    # Debian's packages expect that /lib and /usr/lib are the same directory.
    mkdir -p "$sysroot/usr/lib"
    ln -s usr/lib "$sysroot/lib"
    for package in "$apt_state"/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$sysroot"
    done
    # An absolute link would point to a file outside of the sysroot.
    find "$sysroot" -type l -lname '/*' | while read -r link; do
        ln -sfn "$sysroot$(readlink "$link")" "$link"
    done
}

# Meson does not notice changes to the sysroot or to a cross file, so such a change starts a new build directory.
recipe=$(echo "$build $libraries" && cat /etc/os-release tests/arm64.sh tests/arm64.ini)
if [ "$(cat "$build/.configured" 2>/dev/null)" != "$recipe" ]; then
    rm -rf "$build"
    download_libraries
    unpack_libraries
    rm -rf "$apt_state"
    printf "[constants]\nsysroot = '%s'\n" "$sysroot" >"$build/sysroot.ini"
    meson setup "$build" --cross-file "$build/sysroot.ini" --cross-file tests/arm64.ini \
        -Doptimization=1 -Ddebug=false -Dwerror=true
    echo "$recipe" >"$build/.configured"
fi

if [ $# = 0 ]; then set -- --suite unit; fi
# Meson builds only the targets that the selected tests need.
meson test -C "$build" --timeout-multiplier 10 --print-errorlogs "$@"
sed -n '/^\[  SKIPPED \] test_/p' "$build/meson-logs/testlog.txt" | sort -u
