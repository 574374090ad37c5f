#!/usr/bin/env bash
# install.sh BUILD: checks that an installation is complete: the program finds its modules, and the unit is valid.
set -euo pipefail
build=$(realpath "$1")
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
DESTDIR=$place meson install -C "$build" --no-rebuild --quiet
root=$place$(meson introspect "$build" --buildoptions |
    python3 -c 'import json,sys; print(next(o["value"] for o in json.load(sys.stdin) if o["name"] == "prefix"))')
for file in bin/hivemind bin/hivemind-lite lib/hivemind/modules/{auth,control,dns,dns.control,dns_admin,host,http,http.control,log}.so \
    lib/systemd/system/hivemind{,@,-checks,-checks@,-containers}.service lib/systemd/system/hivemind-checks{,@}.socket lib/sysusers.d/hivemind.conf share/man/man1/hivemind{,-log,-lite}.1 \
    share/man/man5/hivemind.yaml.5 share/hivemind/help/{how-to/networking,reference/cli}.md share/bash-completion/completions/hivemind; do
    [ -f "$root/$file" ] || { echo "not installed: $file"; exit 1; }
done
# The paths that the unit expects, and where README.md puts the key.
if [[ $root =~ ^$place/usr(/local)?$ && ! -d $place/etc/hivemind ]]; then
    echo "not installed: /etc/hivemind"
    exit 1
fi
"$root/bin/hivemind" keygen --cluster "$place/keys"
sed "s|/etc/hivemind/|$place/keys/|" "$root/share/doc/hivemind/conf.examples/all-in-one.yaml" >"$place/example.yaml"
HIVEMIND_MODULES=$root/lib/hivemind/modules "$root/bin/hivemind" check-config "$place/example.yaml"

# Builds an out-of-tree role against the installation, with the command from the role's own comment.
PKG_CONFIG_PATH=$(dirname "$(find "$root" -name hivemind.pc)")
export PKG_CONFIG_PATH PKG_CONFIG_SYSROOT_DIR=$place
source=$place$(pkg-config --variable=examplesdir hivemind | sed "s|^$place||")/role_webhook.c
mkdir "$place/modules"
(
    cd "$place" # so that no file of the source tree is found by accident
    # shellcheck disable=SC2046 # the flags are separate words
    cc -Wall -Wextra -Werror -shared -fPIC $(pkg-config --cflags hivemind) "$source" \
        -o modules/webhook.so
)
[ "$(pkg-config --variable=moduledir hivemind)" != "" ]
cat >"$place/node.yaml" <<END
key_file: $place/keys/cluster.key
modules: [$place/modules]
roles: [webhook]
webhook: {command: /bin/true}
END
"$root/bin/hivemind" check-config --modules "$place/node.yaml"
sed -i '/^webhook:/d' "$place/node.yaml"
if "$root/bin/hivemind" check-config --modules "$place/node.yaml" 2>"$place/said"; then
    echo "role webhook wants no command"
    exit 1
fi
grep -q 'node.yaml:3:1: role webhook requires the key command' "$place/said"

if command -v systemd-analyze >/dev/null; then
    for name in hivemind hivemind@; do
        unit=$place/${name/@/@test}.service
        sed "s|^\(Exec[A-Za-z]*=[+-]*\)/[^ ]*/hivemind |\1$root/bin/hivemind |" \
            "$root/lib/systemd/system/$name.service" >"$unit"
        # The start, the check before a reload, the reload, and the blocks after a start.
        [ "$(grep -c "^Exec.*=[+-]*$root/bin/hivemind " "$unit")" = 4 ]
        systemd-analyze verify "$unit"
    done
    for unit in hivemind-checks{,@test}; do
        for kind in service socket; do
            sed "s|^ExecStart=[^ ]*/hivemind |ExecStart=$root/bin/hivemind |" \
                "$root/lib/systemd/system/${unit/test/}.$kind" >"$place/$unit.$kind"
        done
        systemd-analyze verify "$place/$unit.socket" "$place/$unit.service"
    done
    unit=$place/hivemind-containers.service
    sed "s|^ExecStart=[^ ]*/hivemind |ExecStart=$root/bin/hivemind |" "$root/lib/systemd/system/${unit##*/}" >"$unit"
    systemd-analyze verify "$unit"
    unit=$place/hivemind-lite.service
    sed "s|/usr/bin/|$root/bin/|" "$root/share/doc/hivemind/conf.examples/lite.service" >"$unit"
    systemd-analyze verify "$unit"
fi
