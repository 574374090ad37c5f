#!/bin/sh
# `hivemind role list`, `role add ROLE..` and `role remove ROLE..`. Added roles are stored in a separate configuration
# file, because lists from several files are merged. `role rights` is for `hivemind init` and `hivemind join`.
set -eu
verb=$1
shift
file=/etc/hivemind/conf.d/roles.yaml
[ ! -d /etc/hivemind/hivemind.d ] || file=/etc/hivemind/hivemind.d/roles.yaml # the node does not read conf.d then
rights=/etc/systemd/system/hivemind.service.d/vip.conf

# Finish the work even if the reader of the output has exited.
echo() { command echo "$@" 2>/dev/null || true; }

fail() {
    echo "hivemind: $1" >&2
    exit 1
}

# $HIVEMIND_ROLES has a line for each role that the configuration names: "vip FILE:LINE".
added() { echo "$HIVEMIND_ROLES" | grep -F " $file:" | cut -d' ' -f1 | xargs; }
place() { echo "$HIVEMIND_ROLES" | awk -v role="$1" -v own=" $file:" '$1 == role && !index($0, own) { sub(/^[^ ]* /, ""); print; exit }'; }

# Succeeds if any configuration file gives the machine this role after the change.
has() { [ -n "$(place "$1")" ] || echo " $after " | grep -qF " $1 "; }

put() { # put FILE: replaces FILE with standard input, or leaves FILE unchanged if the disk is full
    mkdir -p "${1%/*}"
    if ! { cat >"$1.new" && sync "$1.new" && mv "$1.new" "$1"; }; then
        rm -f "$1.new"
        fail "nothing was changed: cannot write $1"
    fi
}

write() { # write ROLE..: writes the file of added roles, or deletes it if there are no roles
    if [ $# -gt 0 ]; then
        printf '# Written by `hivemind role`.\nroles: [%s]\n' "$(echo "$*" | sed 's/ /, /g')" | put "$file"
    else
        rm -f "$file"
    fi
}

# Also restore the modification time, because `doctor` reports a newer file as a pending reload.
take_back() {
    # shellcheck disable=SC2086 # words
    write $before
    [ -z "$written" ] || touch -c -d "$written" "$file"
}

# The vip role needs capabilities to assign addresses and send ARP. A file that the operator wrote is not changed.
give_rights() {
    [ -d /run/systemd/system ] || return 0
    if [ ! -e "$rights" ]; then
        printf '%s\n' '# Written by `hivemind role`.' '[Service]' 'AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW' \
            'CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW' RestrictAddressFamilies=AF_PACKET | put "$rights"
        echo "  wrote $rights"
    fi
}

voters() { hivemind control status 2>/dev/null | awk '$3 == "yes" { print $1 }'; }

# Succeeds if the node reports whether it is a voter. Exit code 3 means that the node runs without a Raft log, for
# example because its control role still waits for authorization.
knows_vote() { hivemind control status --local >/dev/null 2>&1 || [ $? = 3 ] || [ -n "$own" ]; }

# A restart briefly removes one voter, so all other voters must be available.
await_voters() {
    for second in $(seq 60); do
        code=0
        status=$(hivemind control status 2>/dev/null) || code=$?
        silent=$(echo "$status" | awk '$3 == "yes" && $4 == "unreachable" { print "the unreachable voter " $1; exit }')
        [ "$code" != 5 ] || silent="a majority of the control nodes" # without a quorum, the unresponsive nodes are unknown
        [ -n "$silent" ] || return 0
        [ "$second" -gt 1 ] || echo "  waiting for $silent"
        sleep 1
    done
    return 1
}

# The log of a role such as names has its own voters. Another node with the role replaces this machine as a voter.
hand_over() {
    carriers=$(hivemind log members "role.$1" 2>/dev/null | awk '$3 ~ /voter|learner/ { print $1 }')
    if [ "$verb" = add ] || ! echo "$carriers" | grep -qxF "${own:-?}" || [ "$carriers" = "$own" ]; then return; fi
    hivemind log remove "role.$1" "$own" >/dev/null || { take_back && exit 1; }
    end=$(($(date +%s) + 10))
    while members= && [ "$(date +%s)" -lt "$end" ]; do
        # The new voters may still be electing a leader.
        if members=$(hivemind log members "role.$1" --timeout=2s 2>/dev/null) && ! echo "$members" | grep "^$own " | grep -q voter; then break; fi
        sleep 0.2
    done
    [ -n "$members" ] || take_back
    if ! hivemind log add "role.$1" "$own" >/dev/null; then # in case the machine gets the role again
        [ -n "$members" ] || fail "cannot remove role $1 from this machine. To restore its membership in the role's log, run: hivemind log add role.$1 $own"
    fi
    [ -z "$members" ] || return 0
    fail "nothing was changed: no other machine has a complete copy of the data of role $1. Start $(echo "$carriers" | grep -vxF "$own" | xargs), then repeat this command."
}

# Prints the node's status if the node is waiting for `hivemind allow`.
waits() {
    hivemind status --format json 2>/dev/null | grep '^ *"conditions":' | grep -qw needs_allow || return 1
    hivemind status 2>/dev/null | head -n 1
}

# Gives the units what the roles in $after need.
update_units() { # update_units ROLE..: the arguments are the changed roles
    if has vip; then
        give_rights
    elif grep -qs '^# Written by `hivemind role`' "$rights"; then
        rm "$rights"
    fi
    case " $after " in *" control "*) systemctl enable --quiet --now hivemind-backup.timer || true ;; esac
    case " $* " in *" control "*) has control || systemctl disable --quiet --now hivemind-backup.timer || true ;; esac
}

# Returns nonzero if the node does not start.
restart() {
    if [ ! -d /run/systemd/system ]; then
        echo "systemd is not running: restart the node manually to apply the change"
        return
    fi
    systemctl daemon-reload # always, because an earlier run may have been interrupted
    systemctl restart hivemind || return
    for second in $(seq 30); do
        if hivemind status >/dev/null 2>&1; then break; fi
        if [ "$second" -gt 1 ] && waits; then return; fi # in the first second, the node may lack its authorization
        sleep 1
    done
    summary=$(hivemind status | head -1)
    [ -n "$summary" ] || fail "the node does not respond after its restart. Run \`hivemind doctor\` to see why."
    echo "restarted the node: $summary"
}

case $verb in
list)
    members=$(hivemind members --all)
    echo "$members" | awk 'NR == 1 { for (i = 1; i <= NF; i++) if ($i == "ROLES") at = i }
        NR > 1 { n = split($at, roles, /[,+]/); for (i = 1; i <= n; i++) who[roles[i]] = who[roles[i]] " " $1 }
        END { for (role in who) printf "%-10s %s\n", role, who[role] }' | sort
    exit
    ;;
rights)
    give_rights
    [ ! -d /run/systemd/system ] || systemctl daemon-reload
    exit
    ;;
esac
case "$verb $* " in add*" nginx "*) fail "cannot add the nginx role here, because nginx runs a separate node: install the Hivemind module for nginx (see \`hivemind help install\`), then run \`sudo hivemind init --roles nginx\`" ;; esac
[ "$(id -u)" = 0 ] || fail "changing roles requires root. Run \`sudo hivemind role $verb $*\`"
[ -e /etc/hivemind/hivemind.yaml ] || fail "this machine has no node. Set it up with \`hivemind join -\`, then run \`hivemind role $verb $*\`"
! grep -qsvE '^(#|roles: \[)' "$file" ||
    fail "$file was edited by hand, and this command would overwrite it. Move your settings to another file in the same directory, then repeat this command."
own=$(hivemind control status --local --format json 2>/dev/null | sed -n 's/.*"reported_by": "\(.*\)".*/\1/p')
voters=$(voters) # empty unless this machine is a voter
echo "$voters" | grep -qxF "${own:-?}" || voters=
before=$(added)
written=$(stat -c %y "$file" 2>/dev/null) || true
# The list of roles is incomplete if an earlier configuration file cannot be read.
[ -n "$before" ] || ! grep -qs '^roles: [^#]*[a-z]' "$file" || fail "nothing was changed: $(hivemind check-config 2>&1)"
after=$before
for role; do
    place=$(place "$role")
    case "$verb, $after " in
    add,*" $role "*) ;;
    add,*) [ -n "$place" ] || after="$after $role" ;;
    *) [ "$role" != control ] || knows_vote || ! has control ||
        fail "cannot remove the control role: the node is not running and may be a voter. Run \`sudo systemctl start hivemind\`, then repeat this command."
        status=$(hivemind status 2>/dev/null) || true
        only=$(echo "$status" | sed -n "s/^ *unreplicated *\(dataset .*\)/\1/p" | head -n 1)
        [ "$role" != store ] || [ -z "$only" ] || fail "$only"
        [ "$role" != store ] || [ -n "$status" ] || ! has store ||
            fail "cannot remove the store role: the node is not running and may have the last copy of a dataset. Run \`sudo systemctl start hivemind\`, then repeat this command."
        [ -z "$place" ] || fail "role $role is set in $place, which this command does not edit. Remove the role from that file, then repeat this command."
        after=$(for one in $after; do [ "$one" = "$role" ] || echo "$one"; done | xargs) ;;
    esac
done
# shellcheck disable=SC2086 # words
[ "$after" = "$before" ] || write $after
if ! said=$(hivemind check-config 2>&1 >/dev/null); then
    take_back
    fail "nothing was changed: $said"
fi
case "$(systemctl is-active hivemind 2>/dev/null), $said, $after" in
active,*"require a restart"*) ;;
active,*", $before") [ "$verb" = add ] || fail "this machine does not have role $*. Run \`hivemind role list\` to see which machines do."
    waits || echo "nothing to change"
    exit ;;
esac # an unresponsive node is also restarted
if [ -n "$voters" ] && ! await_voters; then
    take_back
    fail "nothing was changed: without $silent, the control plane would have no quorum while this node restarts. Run \`hivemind doctor\` to see which node to start or replace first."
fi
for role; do hand_over "$role"; done
update_units "$@"
if ! restart; then
    take_back
    after=$before
    update_units "$@"
    restart || true
    [ -z "$said" ] || echo "$said" >&2
    fail "the node does not start after this change, so its previous roles were restored. Run \`journalctl -u hivemind -n 50\` to see why."
fi
if [ -n "$voters" ] && ! has control; then
    for _ in $(seq 10); do
        now=$(voters)
        if [ -n "$now" ] && ! echo "$now" | grep -qxF "$own"; then
            successor=$(echo "$now" | grep -vxF "$voters" | head -n 1)
            if [ -n "$successor" ]; then echo "$successor replaced $own as a voter"; else echo "$own is no longer a voter"; fi
            exit
        fi
        sleep 1
    done
    echo "$own remains a voter until another control node replaces it. Run \`sudo hivemind role add control\` on another machine."
fi
