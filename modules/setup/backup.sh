#!/bin/sh
# backup save: what hivemind-backup.service does each day on control nodes. It leaves in /var/backups/hivemind the control
# plane (control.backup, and one for each day of the week) with the root key (root.key), the rows of all datasets
# (store/), and the packages that a bare machine needs first; $COPY_TO gets all of it, too: a directory, or HOST:DIRECTORY by ssh.
# backup now: the same for `hivemind backup`. It reads COPY_TO from the environment file of the service, and reports success.
# backup rows DIR: `hivemind init --restore DIR` ends with this. Datasets whose nodes are all gone begin anew with their rows.
# Only then do backups begin: until then they would lack rows.
set -eu
umask 077
here=/var/backups/hivemind
reserve=1048576 # KiB that rows leave free on the disk, which may be that of the control plane's log

fail() {
    echo "$1" >&2
    systemd-notify --status="$(echo "$1" | tr '\n' ' ')" 2>/dev/null || true
    exit 1
}

has_store() { hivemind role list | grep -q '^store '; }

# How much may still be written here.
room() { df --output=avail "$here" | awk -v kept=$reserve 'END { print ($1 > kept ? $1 - kept : 0) "K" }'; }

# What a backup says of itself: the cluster's id, and the node that made it. Both become part of commands, and the node is not root.
about() { hivemind control backup --check "$1" 2>/dev/null | sed -n "s/^complete backup of cluster \([0-9a-f]*\).*/\1/p; s/^  created .*, on \([A-Za-z0-9-]*\).*/\1/p"; }

# A log that was begun anew has index 0.
has_names() { hivemind control backup --check "$1" 2>/dev/null | grep -qE '^role\.names +[0-9]+ +[1-9]'; }

# The backup of an earlier cluster of this machine stays, beside that of the present one.
save_control() {
    new=$here/control.new
    why=$(timeout 1h hivemind control backup "$new" 2>&1) || fail "backup failed: $why"
    cluster=$(about "$new" | head -n 1)
    before=$(about "$here/control.backup" | head -n 1)
    [ -n "$cluster" ] || fail "backup failed: cannot read the file that was just written to $here"
    if [ "${before:-$cluster}" != "$cluster" ]; then
        rm -rf "$here-$before"
        mv "$here" "$here-$before"
        mkdir -p "$here/store"
        mv "$here-$before/control.new" "$new"
    fi
    if has_names "$here/control.backup" && ! has_names "$new"; then # their machines are gone: this one stays
        ln -f "$here/control.backup" "$here/control-names.backup"
    fi
    mv "$new" "$here/control.backup"
    ln -f "$here/control.backup" "$here/control-$(date +%u).backup"
}

# A restore needs the root key. /var/lib/hivemind/NAME is the data directory, or a link to it.
save_key() {
    key=/var/lib/hivemind/$(about "$here/control.backup" | tail -n 1)/root.key
    dd if="$key" iflag=nofollow,nonblock bs=100 count=1 2>/dev/null | grep -xE 'root:[0-9a-f]{64}' >"$here/key.new" ||
        { rm "$here/key.new" && echo "Warning: cannot read $key, so it is not in the backup. A restore needs a copy of the root key, such as the file of control.root_key" && return; }
    mv "$here/key.new" "$here/root.key"
}

size() { stat -c %s "$1" 2>/dev/null || echo 0; }

# The only replica begins empty when its disk has failed or is not mounted: rows of a dump that is more than twice as large stay.
keep_larger() {
    if [ "$(size "$1")" -gt $((2 * $(size "$2"))) ] && [ "$(size "$1")" -gt "$(size "$here/store/before/${1##*/}")" ]; then
        mkdir -p "$here/store/before"
        touch "$1" # its week begins now: it may be older, if the replica was away
        mv "$1" "$here/store/before"
    fi
}

# Any machine may say that it has role store, name datasets, and send rows for ever: the copy follows after six hours at most.
save_rows() {
    all=$(hivemind role list) || fail "cannot back up datasets: \`hivemind role list\` failed"
    echo "$all" | grep -q '^store ' || return 0
    all=$(hivemind store status) || fail "cannot back up datasets: \`hivemind store status\` failed"
    end=$(($(date +%s) + 21600))
    lost=
    for dataset in $(echo "$all" | awk 'NR > 1 && NF > 2 && $1 ~ /^[A-Za-z0-9][A-Za-z0-9-]*$/ { print $1 }' | sort -u); do
        new=$here/store/$dataset.new
        [ ! -e "$here/rows-of-$dataset" ] || { lost="$lost $dataset" && continue; }
        left=$(((end - $(date +%s)) / 2))
        [ "$left" -gt 0 ] || left=1 # `timeout 0` has no end
        touch "$here/failed.new" || fail "cannot back up dataset $dataset: cannot create a file in $here"
        { timeout "$left" hivemind store export "$dataset" && rm "$here/failed.new"; } | gzip -1 | head -c "$(room)" >"$new"
        if [ ! -e "$here/failed.new" ] && gzip -t "$new" 2>/dev/null; then
            keep_larger "$here/store/$dataset.gz" "$new"
            mv "$new" "$here/store/$dataset.gz"
        else
            rm -f "$here/failed.new" "$new"
            lost="$lost $dataset"
        fi
    done
    [ -z "$lost" ] || fail "cannot back up these datasets:$lost. Either no replica responds, a restore is incomplete (repeat \`hivemind init --restore ..\`), or $here has less than 1 GiB free"
    find "$here/store" -name '*.gz' -mtime +7 -delete # of datasets that were dropped
}

# The repository of this machine (docs/how-to/apt-repository.md), else the packages as apt finds them.
save_packages() {
    mkdir "$here/packages.new"
    if [ -d /srv/packages ]; then
        tar -c -C /srv/packages . | head -c "$(room)" | tar -x -C "$here/packages.new" 2>/dev/null ||
            { rm -r "$here/packages.new" && fail "cannot back up the packages: $here has less than 1 GiB free"; }
    else
        (cd "$here/packages.new" && timeout 10m apt-get -qq -o APT::Sandbox::User=root -o Acquire::http::Timeout=10 download hivemind \
            libnginx-mod-http-hivemind) >/dev/null 2>&1 || {
            rmdir "$here/packages.new" 2>/dev/null || true
            echo "Warning: the backup contains no packages, because apt cannot download them. Copy the Hivemind packages to /srv/packages."
            return
        }
    fi
    rm -rf "$here/packages"
    mv "$here/packages.new" "$here/packages"
}

# there COMMAND: runs it at the place of the copies. A server or a disk may say nothing.
there() {
    case $COPY_TO in
    *:*) timeout -k 10 6h ssh -o BatchMode=yes -o ConnectTimeout=20 -o ServerAliveInterval=20 "${COPY_TO%%:*}" "cd ${COPY_TO#*:} || exit; $1" ;;
    *) timeout -k 10 6h sh -c "cd $COPY_TO || exit; $1" ;;
    esac
}

# A copy takes the place of the last one when it is whole. File `id` gets a line for each copy. A copy whose last line is not
# here stays under another name: another machine made it, in whose place this one is, or this one before it was set back to an
# image. File `copied` names the place, and its time is that of the last copy there. A place on a disk of this system may be a
# mount point without its disk: that copy does not count. The place may refuse hard links (exFAT) and owners (NFS).
copy() {
    case $COPY_TO in *[!A-Za-z0-9@:._/-]*) fail "invalid COPY_TO=$COPY_TO: use only letters, digits and the characters @:._/-" ;; esac
    name=hivemind-$(about "$here/control.backup" | tac | xargs | tr ' ' -)
    seen=:
    case $COPY_TO in *:*) move=mv ;; *) move='mv -T' ;; esac # root follows no link there; the mv of a server may lack the option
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

# The same command goes on after an interruption: what was begun is in a file, or has no rows yet.
restore_rows() {
    dir=$1
    [ -d "$dir" ] || dir=$(dirname "$dir")
    for file in "$dir"/store/*.gz; do
        [ -e "$file" ] || break
        dataset=$(basename "$file" .gz)
        begun=$here/rows-of-$dataset
        seconds=60 # until then the cluster knows who is gone
        until [ -e "$begun" ] || why=$(hivemind store create "$dataset" 2>&1 >/dev/null); do
            has_store || fail "cannot restore datasets: no machine has the store role. Run \`hivemind role add store\`, then repeat this command."
            rows=$(hivemind store list "$dataset" --last 1 --format json 2>/dev/null) || rows=unknown
            case $rows in
            '[]') break ;;
            unknown) ;;
            *) continue 2 ;; # it lives
            esac
            case $why in *"replicas are offline"*) hivemind store drop "$dataset" --yes >/dev/null 2>&1 || true ;; esac
            seconds=$((seconds - 1))
            [ $seconds -gt 0 ] || fail "cannot restore dataset $dataset: $why"
            sleep 1
        done
        touch "$begun"
        gzip -dc "$file" | hivemind store import "$dataset" >/dev/null || fail "dataset $dataset was only partly restored. Repeat this command."
        rm "$begun"
        echo "  restored dataset $dataset from the backup of $(date -r "$file" '+%F %R')" || true # others follow
    done
}

# Other nodes may run on this machine, too: the one that has the control plane's log is asked.
for HIVEMIND_SOCKET in /run/hivemind/*.sock ''; do # none: the command says what keeps it from running
    export HIVEMIND_SOCKET
    if hivemind control status --local >/dev/null 2>&1; then break; fi
done
mkdir -p "$here/store"
exec 9>"$here.lock" # two at once would take each other's files; any user could lock a directory
flock -w 60 9 || fail "another backup or restore is running on this machine. To stop a backup, run \`systemctl stop hivemind-backup\`."
if [ "$1" = rows ]; then
    restore_rows "$2"
    systemctl enable --quiet --now hivemind-backup.timer 2>/dev/null || true # who wants none masks it
    exit
fi
if [ "$1" = now ] && [ -e /etc/hivemind/backup.conf ]; then
    COPY_TO=$(sed -n 's/^[[:space:]]*COPY_TO[[:space:]]*=//p' /etc/hivemind/backup.conf | tail -n 1 | xargs)
fi
rm -rf "$here"/*.new* "$here"/store/*.new # of a backup that was interrupted
save_control
save_key
code=0 # what is there is copied, too, when the rest is not
(save_packages) || code=1
(save_rows) || code=1
if [ -n "${COPY_TO:-}" ]; then copy; else rm -f "$here/copied"; fi
[ "$1" != now ] || [ $code != 0 ] || echo "Saved the backup to $here${COPY_TO:+ and copied it to $COPY_TO}."
exit $code
