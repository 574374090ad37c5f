#!/bin/sh
# backup save: the daily backup. It writes to /var/backups/hivemind this machine's configuration (machine) and the secrets of its
# roles (dns-keys-ID, nginx-keys-ID), all encrypted. A control node adds the control plane (control.backup, and a file for each
# weekday), the root keys (root.key, previous-root.keys), the rows of all datasets (store/), and the packages for a new machine.
# It also copies everything to $COPY_TO: a directory, or HOST:DIRECTORY over ssh.
# backup collect, backup copy: the two steps of `save`. hivemind-backup.service runs only the first step in its sandbox.
# backup now: `save` for `hivemind backup`. Reads COPY_TO from the service's environment file, and reports success.
# backup restore DIR: the last step of a restore from DIR. Runs `hivemind store restore DIR`, and then enables the daily backup,
# because an earlier backup would lack the rows.
# backup rows DIR [DATASET]: continues that step. Also recreates the datasets that the step deferred, once the operator has dropped them.
# backup datasets DIR: like `restore`, for a setup that has failed. Does not enable the daily backup.
set -eu
umask 077
here=/var/backups/hivemind
reserve=1048576 # KiB to keep free, because the control plane's log may be on the same disk

fail() {
    echo "$1" >&2
    systemd-notify --status="$(echo "$1" | tr '\n' ' ')" 2>/dev/null || true
    exit 1
}

# Prints the space that the backup may still use.
room() { df --output=avail "$here" | awk -v kept=$reserve 'END { print ($1 > kept ? $1 - kept : 0) "K" }'; }

# report_failure COMMAND..: runs a command of Hivemind, and fails with its error messages.
report_failure() {
    { why=$("$@" 2>&1 >&3); } 3>&1 || fail "$(printf '%s\n' "$why" | sed 's/^hivemind: //')"
}

save_state() {
    if ! why=$(timeout 1h hivemind control backup "$here/control.new" 2>&1); then
        why=${why#hivemind: }
        fail "backup failed: ${why#not found: }"
    fi
}

# A build may omit the store module.
has_store_module() { hivemind store --help >/dev/null 2>&1; }

save_rows() {
    has_store_module || { echo "Warning: the backup contains no datasets, because this build lacks the store module" && return; }
    report_failure hivemind store backup "$here"
}

# Uses this machine's repository (docs/how-to/apt-repository.md) if it exists, otherwise apt's sources.
save_packages() {
    mkdir "$here/packages.new"
    if [ -d /srv/packages ]; then
        tar -c -C /srv/packages . | head -c "$(room)" | tar -x -C "$here/packages.new" 2>/dev/null ||
            { rm -r "$here/packages.new" && fail "cannot back up the packages: $here has less than 1 GiB free"; }
    else
        (cd "$here/packages.new" && timeout 10m apt-get -qq -o APT::Sandbox::User=root -o Acquire::http::Timeout=10 download hivemind \
            libnginx-mod-http-hivemind) >/dev/null 2>&1 || {
            rmdir "$here/packages.new" 2>/dev/null || true
            echo "Warning: the backup contains no packages, because no package repository offers them. Copy the Hivemind packages or the tarball to /srv/packages."
            return
        }
    fi
    rm -rf "$here/packages"
    mv "$here/packages.new" "$here/packages"
}

# there COMMAND: runs the command at the copy destination. A server or a disk may hang.
there() {
    advice='the directory does not exist or is not accessible. Create or mount the directory, or correct COPY_TO in /etc/hivemind/backup.conf'
    enter="cd ${COPY_TO#*:} 2>/dev/null || { echo '$advice' >&2; exit 1; }"
    case $COPY_TO in
    *:*) timeout -k 10 6h ssh -o BatchMode=yes -o ConnectTimeout=20 -o ServerAliveInterval=20 "${COPY_TO%%:*}" "$enter; $1" ;;
    *) timeout -k 10 6h sh -c "$enter; $1" ;;
    esac
}

# A complete copy replaces the previous copy. The file `id` gains a line for each copy. If the last line at the
# destination is unknown here, that copy is kept under another name: it comes from a machine that this machine replaced,
# or from this machine before a rollback to a snapshot. The file `copied` contains the destination, and has the time of
# the last copy. A destination on a system disk may be an unmounted mount point, so such a copy is not considered valid.
# The destination may not support hard links (exFAT) or owners (NFS).
copy() {
    case $COPY_TO in *[!A-Za-z0-9@:._/-]*) fail "invalid COPY_TO=$COPY_TO: use only letters, digits and the characters @:._/-" ;; esac
    name=hivemind-$(cat "$here/origin")
    seen=:
    case $COPY_TO in *:*) move='mv' ;; *) move='mv -T' ;; esac # -T keeps root from following a link; a server's mv may lack the option
    if grep -qsxF "$COPY_TO" "$here/copied"; then
        seen="if [ ! -d $name ]; then echo 'the previous copy is missing. Check that the destination is mounted. If the copy was deleted on purpose, run there: mkdir $name' >&2; exit 1; fi"
    fi
    [ -e "$here/copied" ] || touch -d @0 "$here/copied"
    cat /proc/sys/kernel/random/uuid >>"$here/id"
    if ! why=$({ { tar -c --hard-dereference -C "$here" . || touch "$here/failed.new"; } |
        there "$seen; umask 077; rm -rf $name.new; mkdir $name.new && tar -x -o -C $name.new || { rm -rf $name.new; exit 1; }"; } 2>&1) ||
        [ -e "$here/failed.new" ] ||
        ! why=$(there "[ ! -e $name ] || tail -n 1 $name/id | grep -qxFf - $name.new/id || $move $name before-$(date +%s)-$name || exit
            rm -rf $name.old; if [ -e $name ]; then $move $name $name.old || exit; fi; $move $name.new $name && rm -rf $name.old" 2>&1); then
        case $why in *"Host key"* | *"Permission denied ("*) why="$why; \`ssh ${COPY_TO%%:*}\` must work as root without any prompt" ;; esac
        fail "cannot copy the backup to $COPY_TO: ${why:-timed out}"
    fi
    if stat -c %d / "$here" | grep -qxF "$(timeout -k 1 9 stat -c %d "$COPY_TO" 2>/dev/null)"; then
        echo "Warning: $COPY_TO is on a local system disk. Check that the backup disk is mounted."
    else
        echo "$COPY_TO" >"$here/copied"
    fi
}

# Several nodes may run on this machine. Use the node that has the control plane's log.
for HIVEMIND_SOCKET in /run/hivemind/*.sock ''; do # no socket: the command reports why the node is not running
    export HIVEMIND_SOCKET
    if hivemind control status --local >/dev/null 2>&1; then break; fi
done
if [ "$1" = restore ] || [ "$1" = datasets ]; then rm -f "$here"/deferred-*; fi # left by an earlier restore
if [ "$1" = restore ] || [ "$1" = rows ] || [ "$1" = datasets ]; then
    verb=$1
    shift
    if has_store_module; then
        hivemind store restore "$@" # takes the lock itself
    else
        echo "Warning: no dataset was restored, because this build lacks the store module"
    fi
    [ "$verb" = datasets ] || systemctl enable --quiet --now hivemind-backup.timer 2>/dev/null || true # mask the timer to disable backups
    exit
fi
mkdir -p "$here"
exec 9>"$here.lock" # concurrent runs would share files; any user could lock a directory
flock -w 60 9 || fail "another backup or restore is running on this machine. To stop a backup, run \`systemctl stop hivemind-backup\`."
if [ "$1" = now ] && [ -e /etc/hivemind/backup.conf ]; then
    COPY_TO=$(sed -n 's/^[[:space:]]*COPY_TO[[:space:]]*=//p' /etc/hivemind/backup.conf | tail -n 1 | xargs)
fi
code=0 # a partial backup is copied, too
if [ "$1" = copy ]; then
    code=$(cat "$RUNTIME_DIRECTORY/code")
else
    rm -rf "$here"/*.new* "$here"/store/*.new # left by an interrupted backup
    is_control=
    if [ -n "$HIVEMIND_SOCKET" ] || hivemind backup --needs-state; then is_control=yes; fi
    [ -z "$is_control" ] || save_state
    (report_failure hivemind backup --save-node "$here") || code=1
    if [ -e "$here/control.new" ] || [ ! -e "$here/origin" ]; then exit 1; fi # the directory may still belong to another cluster
    if [ -n "$is_control" ]; then
        mkdir -p "$here/store"
        (save_packages) || code=1
        (save_rows) || code=1
    fi
fi
if [ "$1" = collect ]; then # systemd would skip the copy after a failure, so the copy reports the failure
    echo "$code" >"$RUNTIME_DIRECTORY/code"
    exit
fi
if [ -n "${COPY_TO:-}" ]; then copy; else rm -f "$here/copied"; fi
[ "$1" != now ] || [ "$code" != 0 ] || echo "Saved the backup to $here${COPY_TO:+ and copied it to $COPY_TO}."
exit "$code"
