#!/bin/sh
# Makes this machine match conf.d. Run it as root on each machine, one machine at a time.
set -eu
cd "$(dirname "$0")"

# copy_to DIRECTORY: the prefix distinguishes these files from the files that Hivemind writes.
copy_to() {
    mkdir -p "$1"
    for file in "$1"/git-*.yaml; do
        [ -e "conf.d/${file##*/git-}" ] || rm -f "$file"
    done
    for file in conf.d/*.yaml; do
        [ ! -e "$file" ] || install --compare -o root -g root -m 644 "$file" "$1/git-${file##*/}"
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
