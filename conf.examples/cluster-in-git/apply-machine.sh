#!/bin/sh
# Makes this machine match conf.d. Run it as root on each machine, one machine at a time.
set -eu
cd "$(dirname "$0")"

# copy_to DIRECTORY: the prefix distinguishes these files from the files that Hivemind writes.
copy_to() {
    mkdir -p "$1"
    rm -f "$1"/git-*.yaml.new
    # Write all files before replacing any, because a full disk would leave a truncated file.
    for file in conf.d/*.yaml; do
        if [ -e "$file" ] && ! cmp -s "$file" "$1/git-${file##*/}"; then
            install -o root -g root -m 644 "$file" "$1/git-${file##*/}.new"
        fi
    done
    for file in "$1"/git-*.yaml.new; do
        [ ! -e "$file" ] || mv "$file" "${file%.new}"
    done
    for file in "$1"/git-*.yaml; do
        [ -e "conf.d/${file##*/git-}" ] || rm -f "$file"
    done
}

# Validate a copy first, because an invalid file would prevent the next start of the node.
trial=$(mktemp -d)
trap 'rm -r "$trial"' EXIT
cp /etc/hivemind/hivemind.yaml "$trial"
[ ! -d /etc/hivemind/conf.d ] || cp -R /etc/hivemind/conf.d "$trial"
copy_to "$trial/conf.d"
hivemind check-config "$trial/hivemind.yaml" >/dev/null

copy_to /etc/hivemind/conf.d
hivemind reload
hivemind role add vip
