#!/usr/bin/env bash
# configure.sh SRC OUT [OPTION..]: runs the configure of the nginx source tree SRC (Debian's nginx-dev has one in
# /usr/share/nginx/src), and leaves the two headers that it writes in the directory OUT. The options are those of the
# nginx that will load the module. Debian's tree lists its own options. The directory OUT/configure/tree remains
# ready for a build of nginx itself, with the makefile ../made/Makefile.
set -euo pipefail
src=$(realpath "$1")
out=$(realpath "$2")
work=$out/configure
rm -rf "$work"
mkdir -p "$work/tree"

# configure writes into its own directory, so it runs in a directory of links. Options that select the same libraries as
# the installed nginx give the module the required signature. In a checkout of nginx's repository, configure is in
# auto/.
configure=$src/configure
[ -e "$configure" ] || configure=$src/auto/configure
ln -s "$src"/{auto,src} "$work/tree"
NGX_CONF_FLAGS=(--with-compat --with-threads --with-http_ssl_module)
if [ $# -gt 2 ]; then NGX_CONF_FLAGS=("${@:3}"); fi
if [ -e "$src/conf_flags" ]; then . "$src/conf_flags"; fi
if ! (cd "$work/tree" && "$configure" "${NGX_CONF_FLAGS[@]}" --builddir=../made) \
    >"$work/log" 2>&1 </dev/null; then
    tail -20 "$work/log" >&2
    echo "ngx_hivemind/nginx/configure.sh: cannot build the nginx module: configure failed in $src; install what the lines above name, and repeat the command" >&2
    exit 1
fi
cp "$work"/made/ngx_auto_{config,headers}.h "$out"
