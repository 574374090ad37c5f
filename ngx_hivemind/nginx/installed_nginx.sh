# shellcheck shell=bash
# The functions with which build.sh inspects the installed nginx, finds the source tree of the same version, and checks
# the modules. $HIVEMIND_NGINX selects another nginx program. The working directory is the root of Hivemind's tree.

nginx_version_min=1.18.0          # also in meson.build of this folder
nginx_trees=$PWD/build/nginx-source # the source trees that were passed or downloaded, one for each version

# ---- the program ----

# find_nginx: prints the path of the program, or nothing. The search order is that of `hivemind init`.
find_nginx() {
    PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin:/usr/local/nginx/sbin command -v "${HIVEMIND_NGINX:-nginx}" || true
}

# describe_nginx: prints the output of `nginx -V`, or nothing.
describe_nginx() {
    local program
    program=$(find_nginx)
    if [ -n "$program" ]; then "$program" -V 2>&1 || true; fi
}

installed_nginx_version() { describe_nginx | sed -n 's|^nginx version: [^/]*/\([0-9.]*\).*|\1|p'; }

# nginx_arguments: prints the arguments with which nginx was configured, one on each line.
nginx_arguments() { describe_nginx | sed -n 's/^configure arguments: //p' | tr ' ' '\n'; }

# nginx_options: prints the arguments that affect nginx's structures. Omits paths, other people's modules, and the modules
# that need more libraries. An nginx without --with-compat loads only modules that were built with the same options.
nginx_options() {
    nginx_arguments | grep -E '^--with(out)?-(compat|debug|threads|file-aio|pcre2?|http-cache|(http|stream)_\w+_module|stream)(=dynamic)?$' |
        grep -vE 'xslt|image_filter|geoip|perl' | xargs || true
}

# nginx_path_options: prints the arguments that set nginx's default paths.
nginx_path_options() { nginx_arguments | grep -E '^--(prefix|[a-z-]+-path)=/?[[:alnum:]/._-]+$' | xargs || true; }

nginx_module_directory() {
    local prefix directory
    prefix=$(nginx_arguments | sed -n 's/^--prefix=//p')
    directory=$(nginx_arguments | sed -n 's/^--modules-path=//p')
    if [[ $directory = /* ]]; then echo "$directory"; else echo "${prefix:-/usr/local/nginx}/${directory:-modules}"; fi
}

# has_foreign_nginx: succeeds if nginx is installed, but not from Debian's or Ubuntu's packages. Installing their
# packages would then replace that nginx.
has_foreign_nginx() {
    local program
    program=$(find_nginx)
    [ -n "$program" ] && ! { [ "$program" -ef /usr/sbin/nginx ] && is_installed nginx-common; }
}

# can_use_nginx_dev: succeeds if the package nginx-dev fits this machine. Ubuntu 22.04 does not have the package.
can_use_nginx_dev() {
    command -v apt-get >/dev/null && ! grep -qs '_CODENAME=jammy$' /etc/os-release && ! has_foreign_nginx
}

is_older_version() { [ "$1" != "$2" ] && printf '%s\n' "$1" "$2" | sort -CV; }

# ---- its source tree ----

# source_version TREE: prints the nginx version of a source tree, or nothing.
source_version() { sed -n 's/^#define NGINX_VERSION  *"\([0-9.]*\)"/\1/p' "$1/src/core/nginx.h" 2>/dev/null || true; }

# store_source DIR: moves the source tree in the temporary directory DIR to $nginx_trees, removes DIR, and prints the new
# path. Prints nothing if DIR contains no source tree.
store_source() {
    local tree version
    for tree in "$1"/*/; do
        version=$(source_version "$tree")
        if [ -n "$version" ]; then
            rm -rf "${nginx_trees:?}/$version"
            mv "$tree" "$nginx_trees/$version"
            echo "$nginx_trees/$version"
            break
        fi
    done
    rm -rf "$1"
}

make_download_directory() { mkdir -p "$nginx_trees" && mktemp -d "$nginx_trees/download.XXXXXX"; }

# import_nginx_source SRC: prints the source tree for a directory, an archive or the URL of an archive. Later builds for
# the same version of nginx use that tree, too. Exits if SRC is not the source of a supported nginx.
import_nginx_source() {
    local tree archive=$1 download version
    if [ -d "$1" ]; then
        tree=$(realpath "$1")
    else
        download=$(make_download_directory)
        if [[ $1 = *://* ]]; then
            archive=$download/archive
            curl -fsSL --retry 3 -o "$archive" "$1" || true
        fi
        # The files get the current time, so that ninja notices a tree that was replaced.
        tar -x --touch --no-same-owner -C "$download" -f "$archive" 2>/dev/null || rm -rf "${download:?}"/*
        tree=$(store_source "$download")
    fi
    version=$(source_version "$tree")
    [ -n "$version" ] || fail "cannot read nginx's source from $1; pass a source tree, an archive such as nginx-1.30.4.tar.gz, or its URL"
    ! is_older_version "$version" $nginx_version_min || fail "Hivemind requires nginx $nginx_version_min or later, but $1 is version $version"
    if ! [ "$tree" -ef "$nginx_trees/$version" ]; then
        mkdir -p "$nginx_trees"
        rm -rf "${nginx_trees:?}/$version"
        ln -s "$tree" "$nginx_trees/$version"
    fi
    echo "$tree"
}

# download_source_package: stores the source package of an nginx that apt has installed, with the patches of the
# distribution. apt gets private lists and `deb-src` copies of its sources, so that nothing on the machine changes.
download_source_package() {
    local package download file log=$nginx_trees/apt.log
    package=$(dpkg-query -S "$(realpath "$(find_nginx)")" 2>/dev/null | cut -d: -f1) && command -v dpkg-source >/dev/null || return 0
    echo "downloading the source package of $package" >&2
    download=$(make_download_directory)
    mkdir -p "$download"/apt/{sources,lists/partial}
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*; do
        if [ -r "$file" ]; then sed 's/^deb /deb-src /; s/^Types:.*/Types: deb-src/' "$file" >"$download/apt/sources/${file##*/}"; fi
    done
    local apt=(apt-get -o Dir::Etc::SourceList=/dev/null -o Dir::Etc::SourceParts="$download/apt/sources"
        -o Dir::State::Lists="$download/apt/lists" -o Dir::Cache="$download/apt")
    (
        cd "$download" || exit
        "${apt[@]}" update # an unrelated repository may have no source packages
        # A repository keeps only its latest revision.
        "${apt[@]}" source --only-source "$(dpkg-query -W -f '${source:Package}=${source:Version}' "$package")" ||
            "${apt[@]}" source --only-source "$(dpkg-query -W -f '${source:Package}' "$package")"
    ) >"$log" 2>&1 </dev/null || echo "build.sh: cannot download the source package; see $log" >&2
    store_source "$download" >/dev/null
}

# print_matching_source VERSION TREE..: prints the first tree with this version, or with any version if VERSION is empty.
# Fails if there is no such tree.
print_matching_source() {
    local tree version
    for tree in "${@:2}"; do
        version=$(source_version "$tree")
        if [ -n "$version" ] && [ "$version" = "${1:-$version}" ]; then
            realpath "$tree"
            return 0
        fi
    done
    return 1
}

# find_nginx_source: prints the source tree that matches the installed nginx, or nothing. Without nginx, prints the tree
# of the distribution's nginx. Debian's package nginx-dev depends on 120 others, so it is only unpacked. On RHEL, the
# package nginx-mod-devel installs a tree in /usr/src.
find_nginx_source() {
    local version
    version=$(installed_nginx_version)
    if [ -n "$version" ] && is_older_version "$version" $nginx_version_min; then return 0; fi
    if print_matching_source "$version" /usr/share/nginx/src /usr/src/nginx-* "$nginx_trees/$version"; then return 0; fi
    if can_use_nginx_dev && unpack build/nginx-dev nginx-dev &&
        print_matching_source "$version" build/nginx-dev/usr/share/nginx/src; then return 0; fi
    if [ -n "$version" ]; then download_source_package; fi
    print_matching_source "$version" "$nginx_trees/$version" || true
}

# find_complete_nginx_source DIR: prints a source tree from which the installed nginx can be built, or nothing. The package
# nginx-dev has only the headers. A download is stored below DIR, so that find_nginx_source does not change its result.
find_complete_nginx_source() {
    local version
    version=$(installed_nginx_version)
    if [ -z "$version" ]; then return 0; fi
    if [ -e "$nginx_trees/$version/src/core/nginx.c" ]; then
        realpath "$nginx_trees/$version"
        return 0
    fi
    local nginx_trees=$PWD/$1
    if [ ! -d "$nginx_trees/$version" ]; then download_source_package; fi
    print_matching_source "$version" "$nginx_trees/$version" || true
}

# nginx_source_packages: prints the packages that find_nginx_source needs on this machine.
nginx_source_packages() {
    if [ -n "$(find_nginx)" ] && ! can_use_nginx_dev; then echo dpkg-dev; fi
}

# nginx_header_packages TREE: prints the packages that the headers of this source tree need. nginx supports PCRE2 since
# version 1.21.5.
nginx_header_packages() {
    if is_older_version "$(source_version "$1")" 1.21.5 || [[ $(nginx_options) = *--without-pcre2* ]]; then
        echo libpcre3-dev zlib1g-dev
    else
        echo libpcre2-dev zlib1g-dev
    fi
}

# explain_missing_source: prints why find_nginx_source has found nothing, and what to do.
explain_missing_source() {
    local version
    version=$(installed_nginx_version)
    if [ -z "$version" ]; then
        echo "nginx is not installed. Install nginx and repeat the command, or run: ./build.sh nginx SOURCE-ARCHIVE"
    elif is_older_version "$version" $nginx_version_min; then
        echo "Hivemind requires nginx $nginx_version_min or later, but $(find_nginx) is version $version. Upgrade nginx."
    else
        echo "this machine has no headers for $(find_nginx), which is version $version. Pass the source archive of that version:"
        echo "  ./build.sh nginx https://nginx.org/download/nginx-$version.tar.gz"
        if command -v dnf >/dev/null; then
            echo "If nginx is a package of your distribution, run this as root instead, and repeat the command:"
            echo "  dnf install nginx-mod-devel"
        fi
    fi
}

# ---- the modules ----

# load_stream_directive: prints the directive that loads nginx's stream module, or nothing if the module is built in.
# Fails if nginx has no stream module. The module of an nginx that was built but not installed is beside the program.
load_stream_directive() {
    local directory
    if [[ " $(nginx_options) " = *' --with-stream '* ]]; then return 0; fi
    for directory in "$(dirname "$(find_nginx)")" "$(nginx_module_directory)"; do
        if [ -e "$directory/ngx_stream_module.so" ]; then
            echo "load_module \"$directory/ngx_stream_module.so\";"
            return 0
        fi
    done
    return 1
}

# verify_nginx_modules DIRECTIVES MODULE..: exits unless `nginx -t` accepts the modules after the directives. The test
# uses its own configuration, so it needs no privileges, and does not affect a running nginx.
verify_nginx_modules() {
    local directory output failed=
    directory=$(mktemp -d)
    {
        echo "$1"
        printf 'load_module "%s";\n' "${@:2}"
        # The default user of this nginx may not exist. Without privileges, nginx ignores the directive.
        echo "user root;"
        echo "pid \"$directory/pid\"; error_log stderr; events { }"
    } >"$directory/nginx.conf"
    output=$("$(find_nginx)" -t -c "$directory/nginx.conf" 2>&1) || failed=1
    rm -rf "$directory"
    if [ -n "$failed" ]; then
        grep -F '[emerg]' <<<"$output" >&2 || echo "$output" >&2
        fail "$(find_nginx) cannot load the module. Pass the source tree from which this nginx was built, with its patches. If nginx has third-party modules built in, it must be configured with --with-compat"
    fi
}
