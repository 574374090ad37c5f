#!/bin/sh
# backup save: the daily backup of a control node. It writes to /var/backups/hivemind
# the control plane (control.backup, and a file for each weekday), the root keys (root.key, previous-root.keys), the encrypted
# secrets of this machine's nginx (nginx-keys-ID), the rows of all datasets (store/), and the packages for a new machine.
# It also copies everything to $COPY_TO: a directory, or HOST:DIRECTORY over ssh.
# backup collect, backup copy: the two steps of `save`. hivemind-backup.service runs only the first step in its sandbox.
# backup now: `save` for `hivemind backup`. Reads COPY_TO from the service's environment file, and reports success.
# backup restore DIR: the last step of a restore from DIR. Recreates the datasets of the restored cluster that were dropped
# after the backup, or whose only replica was lost with this machine's disk, and imports their rows. Backups start only
# after this step, because earlier backups would lack these rows.
# backup rows DIR: continues that step. Also recreates the datasets that the step deferred, once the operator has dropped them.
# backup rows DIR DATASET: restores only DATASET, even if the cluster does not have that dataset, or the dataset is empty.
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

# Reads a backup's cluster ID and source node. Both are used in commands, and come from a node that is not root.
about() { hivemind control backup --check "$1" --format json 2>/dev/null | sed -n 's/^  "cluster": "\([0-9a-f]*\).*/\1/p; s/^  "node": "\([A-Za-z0-9-]*\).*/\1/p'; }

# A recreated log has index 0.
has_names() { hivemind control backup --check "$1" 2>/dev/null | grep -qE '^role\.names +[0-9]+ +[1-9]'; }

# Keeps the backup of this machine's previous cluster in addition to the current cluster's backup.
save_control() {
    new=$here/control.new
    if ! why=$(timeout 1h hivemind control backup "$new" 2>&1); then
        why=${why#hivemind: }
        fail "backup failed: ${why#not found: }"
    fi
    cluster=$(about "$new" | head -n 1)
    before=$(about "$here/control.backup" | head -n 1)
    [ -n "$cluster" ] || fail "backup failed: cannot read the file that was just written to $here"
    if [ "${before:-$cluster}" != "$cluster" ]; then
        rm -rf "$here-$before"
        mv "$here" "$here-$before"
        mkdir -p "$here/store"
        mv "$here-$before/control.new" "$new"
    fi
    if has_names "$here/control.backup" && ! has_names "$new"; then # the names nodes are lost: keep the previous backup
        ln -f "$here/control.backup" "$here/control-names.backup"
    fi
    mv "$new" "$here/control.backup"
    ln -f "$here/control.backup" "$here/control-$(date +%u).backup"
}

# After a key rotation, earlier backups still need the replaced root key. No key is ever deleted, because the operator may
# have archived backups that this script does not know.
retain_replaced_key() {
    if [ ! -e "$here/root.key" ] || cmp -s "$here/root.key" "$here/key.new"; then return 0; fi
    previous=$here/previous-root.keys
    { touch "$previous" && sort -u "$previous" "$here/root.key" >"$previous.new" && sync "$previous.new" && mv "$previous.new" "$previous"; } ||
        fail "backup failed: cannot save the previous root key in $previous. Check the free space of that disk"
}

# A restore needs the root key. /var/lib/hivemind/NAME is the data directory, or a link to it.
save_key() {
    key=/var/lib/hivemind/$(about "$here/control.backup" | tail -n 1)/root.key
    dd if="$key" iflag=nofollow,nonblock bs=100 count=1 2>/dev/null | grep -xE 'root:[0-9a-f]{64}' >"$here/key.new" ||
        { rm "$here/key.new" && echo "Warning: cannot read $key, so it is not in the backup. A restore needs a copy of the root key, such as the file of control.root_key" && return; }
    retain_replaced_key
    mv "$here/key.new" "$here/root.key"
}

# The private CAs and the uploaded certificates are encrypted with these secrets. Call after save_control, so that the
# secrets are at least as new as the records.
save_nginx_secrets() {
    secrets=/var/lib/nginx/hivemind/node/nginx-keys
    [ -e $secrets ] || return 0
    [ -e /etc/hivemind/cluster.key ] ||
        { echo "Warning: $secrets is not in the backup, because /etc/hivemind/cluster.key does not exist. Keep a secret copy of that file" && return; }
    why=$(hivemind https backup "$here" 2>&1) || fail "${why#hivemind: }"
}

size() { stat -c %s "$1" 2>/dev/null || echo 0; }

# A sole replica starts empty if its disk has failed or is not mounted. Keep a previous dump that is more than twice as
# large.
keep_larger() {
    if [ "$(size "$1")" -gt $((2 * $(size "$2"))) ] && [ "$(size "$1")" -gt "$(size "$here/store/before/${1##*/}")" ]; then
        mkdir -p "$here/store/before"
        touch "$1" # restart its retention week; the file may be older if the replica was offline
        mv "$1" "$here/store/before"
    fi
}

# list_replicas [DATASET]: prints "DATASET NODE STATE" for each replica. Any node can claim the store role, so a name
# that is invalid, and could be a path, is omitted.
list_replicas() {
    json=$(hivemind store status "$@" --format json) || return
    printf '%s\n' "$json" | grep -oE '"(dataset|node|state)": *"[^"]*"' | awk -F '"' '
        $2 != "state" { names[$2] = $4 ~ /^[A-Za-z0-9][A-Za-z0-9-]*$/ ? $4 : "" }
        $2 == "state" && names["dataset"] != "" && names["node"] != "" { print names["dataset"], names["node"], $4 }'
}

# list_lost_datasets [DATASET]: prints the datasets that have no replica on a member with the store role.
list_lost_datasets() {
    list_replicas "$@" 2>/dev/null | awk '{ up[$1] += $3 != "gone" } END { for (name in up) if (!up[name]) print name }'
}

# Any node can claim the store role, list datasets and send rows indefinitely, so the copy starts after at most six
# hours.
save_rows() {
    all=$(hivemind role list) || fail "cannot back up datasets: \`hivemind role list\` failed"
    echo "$all" | grep -q '^store ' || return 0
    all=$(list_replicas) || fail "cannot back up datasets: \`hivemind store status\` failed"
    end=$(($(date +%s) + 21600))
    lost=
    for dataset in $(echo "$all" | cut -d ' ' -f 1 | sort -u); do
        new=$here/store/$dataset.new
        [ ! -e "$here/rows-of-$dataset" ] || { lost="$lost $dataset" && continue; }
        left=$(((end - $(date +%s)) / 2))
        [ "$left" -gt 0 ] || left=1 # `timeout 0` disables the timeout
        touch "$here/failed.new" || fail "cannot back up dataset $dataset: cannot create a file in $here"
        { timeout "$left" hivemind store export "$dataset" && rm "$here/failed.new"; } | gzip -1 | head -c "$(room)" >"$new"
        if [ ! -e "$here/failed.new" ] && gzip -t "$new" 2>/dev/null; then
            keep_larger "$here/store/$dataset.gz" "$new"
            mv "$new" "$here/store/$dataset.gz"
            rm -f "$here/deferred-$dataset"
        else
            rm -f "$here/failed.new" "$new"
            lost="$lost $dataset"
        fi
    done
    [ -z "$lost" ] || fail "cannot back up these datasets:$lost. Either no replica responds, a restore is incomplete (repeat \`hivemind restore\`, and run the commands that it prints), or $here has less than 1 GiB free"
    find "$here/store" -name '*.gz' -mtime +7 -delete # dumps of dropped datasets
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
    name=hivemind-$(about "$here/control.backup" | tac | xargs | tr ' ' -)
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

# Prints a word as the shell would read it.
quote() {
    case $1 in
    *[!A-Za-z0-9@:._/-]*) printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")" ;;
    *) printf %s "$1" ;;
    esac
}

# Prints the other machines that have a replica of $dataset.
list_other_replicas() {
    all=$(list_replicas "$dataset" 2>/dev/null) || return
    echo "$all" | awk -v own="$node" 'NF && $2 != own { printf "%s%s", n++ ? ", " : "", $2 }'
}

# defer_dataset MACHINES COMMAND [LOSS]: leaves $dataset to its replicas. A stopped machine cannot be told from a lost one, and
# has newer rows than the backup. The next copy may replace $dir, so this machine's backup takes over the rows.
defer_dataset() {
    kept=$here/store/$dataset
    [ -e "$kept.gz" ] || { cp -p "$file" "$kept.new" && mv "$kept.new" "$kept.gz"; } ||
        fail "cannot copy the rows of dataset $dataset to $here. Check the free space of that disk, and repeat this command."
    echo "  dataset $dataset returns if its replicas on $1 still exist. If these machines are permanently lost, or the dataset was dropped after the backup, run:"
    printf '    %s && %s%s\n' "$2" "$again" "${3:+  # $3}"
}

# Succeeds if a store node has seen that $dataset was dropped after the backup, so that no replica can return.
was_dropped() { hivemind store status "$dataset" --format json 2>/dev/null | grep -q '"dropped": *true'; }

# The progress file exists from the first change of a dataset until its last row. Its first line is "dropped", or the hash
# of the dump for which the dataset was created. Each further line is a number of finished lines of that dump.
write_progress() {
    { echo "$1" >"$progress.new" && sync "$progress.new" && mv "$progress.new" "$progress"; } ||
        fail "cannot restore dataset $dataset: cannot write a file in $here"
}

# Drops $dataset in order to create it again.
drop_dataset() {
    write_progress dropped
    has_dropped=yes
    hivemind store drop "$dataset" --yes >/dev/null 2>&1 || true
}

# Tries to create $dataset, and sets $why on failure. Sets $absent instead if the restored cluster does not have the
# dataset: its dump is from before a drop, or is newer than the restored state.
create_dataset() {
    absent=
    why=$(list_replicas 2>&1) || return 1
    if echo "$why" | grep -q "^$dataset "; then
        why=$(hivemind store create "$dataset" 2>&1 >/dev/null) && write_progress "$hash"
        return
    fi
    why=
    if [ -z "$requested" ] && [ -z "$has_dropped" ]; then
        [ "$(date +%s)" -ge "$followed_at" ] || return 1 # the dataset may only seem to be missing
        [ -e "$here/deferred-$dataset" ] || [ -e "$progress" ] || { absent=yes && return 1; }
    fi
    write_progress "$hash" # first, because a command that fails or is interrupted may have created the dataset
    why=$(hivemind store create "$dataset" 2>&1 >/dev/null)
}

# accept_dataset ROWS: decides about $dataset, which responds with these rows. Succeeds if it gets the rows of the backup.
# An empty dataset can be in use, like a queue whose jobs are complete.
accept_dataset() {
    begun=$(head -n 1 "$progress" 2>/dev/null)
    if [ "$begun" = "$hash" ]; then
        continues=yes
        return 0
    fi
    if [ -n "$requested" ] && [ "$1" = '[]' ]; then
        write_progress "$hash"
        return 0
    fi
    [ "$begun" != dropped ] || rm "$progress"
    if [ "$1" = '[]' ]; then
        echo "  dataset $dataset is available, and stays empty. If you need its rows of $saved_at, run:"
        printf '    %s %s\n' "$again" "$(quote "$dataset")"
    elif [ -n "$requested" ] || [ -e "$progress" ]; then
        echo "  dataset $dataset keeps its current rows. To replace them with the rows of $saved_at, run:"
        printf '    hivemind store drop %s --yes && %s %s  # deletes the current rows\n' "$(quote "$dataset")" "$again" "$(quote "$dataset")"
    else
        echo "  dataset $dataset keeps its current rows"
    fi
    [ ! -e "$progress" ] || echo "  An earlier restore of dataset $dataset is incomplete, so backups omit the dataset. To keep the dataset as it is, delete $progress."
    return 1
}

# Creates $dataset if it needs the rows of the backup. Returns 1 if it does not.
prepare_dataset() {
    tries=0
    until create_dataset; do
        if [ -n "$absent" ]; then
            echo "  dataset $dataset was not imported, because the restored cluster does not have it. If you need its rows of $saved_at, and no machine has newer rows, run:"
            printf '    %s %s\n' "$again" "$(quote "$dataset")"
            return 1
        fi
        roles=$(hivemind role list) || fail "cannot restore dataset $dataset: \`hivemind role list\` failed. Repeat this command."
        if ! echo "$roles" | grep -q '^store '; then
            defer_dataset "the machines that had the store role" "hivemind role add store"
            return 1
        fi
        tries=$((tries + 1))
        offline=
        if [ -n "$(list_lost_datasets "$dataset")" ]; then
            offline=yes
        elif rows=$(hivemind store list "$dataset" --last 1 --format json 2>/dev/null); then
            accept_dataset "$rows"
            return
        fi
        if [ -n "$offline" ] && [ $tries -lt 60 ] && was_dropped; then
            drop_dataset
            continue
        fi
        # The restored node has a new ID, and needs a moment to reclaim a replica that is still on its disk.
        for replica in "/var/lib/hivemind/$node/store/$dataset"-????????????????.db; do
            if [ -e "$replica" ] && [ $tries -lt 10 ]; then offline=; fi
        done
        if others=$(list_other_replicas); then
            if [ -z "$others" ] && [ -n "$offline" ]; then
                drop_dataset
            elif [ -n "$others" ] && { [ -n "$offline" ] || [ "$(date +%s)" -ge "$detected_at" ]; }; then
                touch "$here/deferred-$dataset" || fail "cannot restore dataset $dataset: cannot create a file in $here"
                defer_dataset "$others" "hivemind store drop $dataset --yes" "discards the rows that were written after the backup"
                return 1
            fi
        fi
        [ $tries -lt 60 ] || fail "cannot restore dataset $dataset: $why"
        sleep 1
    done
}

# Prints the dump. Applications may have deleted or written rows since an interruption, so a continued import gets an empty
# line in place of each finished line, and of each row that $dataset has. The key "merge" continues the preceding row.
print_remaining_rows() {
    [ -n "$continues" ] || { gzip -dc "$file"; return; }
    finished=$(sed 1d "$progress" | grep -axE '[0-9]+' | sort -n | tail -n 1)
    gzip -dc "$file" | DATASET=$dataset LC_ALL=C awk -v finished="${finished:-0}" '
        function key(line) { return match(line, /^[{]"put":"([^"\\]|\\.)*"/) ? substr(line, 1, RLENGTH) : "" }
        BEGIN {
            command = "hivemind store export \"$DATASET\" </dev/null"
            while ((command | getline line) > 0) if (key(line) != "") has[key(line)] = 1
            if (close(command)) exit 1
        }
        /^[{]"merge":/ { print (NR <= finished || skips_rest ? "" : $0); next }
        {
            exists = key($0) in has
            skips_rest = exists && NR > finished + 1 # otherwise the interrupted import has begun the row
            print (NR <= finished || exists ? "" : $0)
        }'
}

import_rows() {
    touch "$here/failed.new" &&
        { print_remaining_rows && rm "$here/failed.new"; } | hivemind store import "$dataset" --progress >>"$progress" &&
        [ ! -e "$here/failed.new" ] && gzip -t "$file"
}

# The command can be repeated after an interruption.
restore_dataset() {
    progress=$here/rows-of-$dataset
    saved_at=$(date -r "$file" '+%F %R')
    hash=$(sha256sum <"$file") || fail "cannot restore dataset $dataset: cannot read $file"
    hash=${hash%% *}
    continues=
    has_dropped=
    prepare_dataset || return 0
    rm -f "$here/deferred-$dataset"
    import_rows ||
        fail "dataset $dataset was only partly restored. Repeat this command, or to keep the dataset as it is, delete $progress first."
    rm "$progress"
    echo "  restored dataset $dataset from the backup of $saved_at" || true
}

restore_rows() {
    dir=$(realpath -s "$1")
    [ -d "$dir" ] || dir=$(dirname "$dir")
    again="$(quote "$(realpath "$0")") rows $(quote "$dir")"
    node=$(hivemind control status --local --format json 2>/dev/null | sed -n 's/.*"reported_by": "\([A-Za-z0-9-]*\).*/\1/p')
    detected_at=$(($(date +%s) + 60)) # enough time for the cluster to detect the lost nodes
    followed_at=$(($(date +%s) + 5))  # enough time for running store nodes to load the restored state
    requested=${2:-}
    [ -z "$requested" ] || [ -e "$dir/store/$requested.gz" ] || fail "cannot restore dataset $requested: $dir/store has no dump of that name"
    failed=
    for file in "$dir"/store/*.gz; do
        [ -e "$file" ] || break
        dataset=$(basename "$file" .gz)
        [ "${requested:-$dataset}" = "$dataset" ] || continue
        (restore_dataset) || failed="$failed $dataset"
    done
    for dataset in $(list_lost_datasets); do
        [ -e "$dir/store/$dataset.gz" ] || echo "  dataset $dataset has no running replica, and its rows are not in $dir"
    done
    [ -z "$failed" ] || fail "cannot restore these datasets:$failed. The other datasets are not affected."
}

# Several nodes may run on this machine. Use the node that has the control plane's log.
for HIVEMIND_SOCKET in /run/hivemind/*.sock ''; do # no socket: the command reports why the node is not running
    export HIVEMIND_SOCKET
    if hivemind control status --local >/dev/null 2>&1; then break; fi
done
mkdir -p "$here/store"
exec 9>"$here.lock" # concurrent runs would share files; any user could lock a directory
flock -w 60 9 || fail "another backup or restore is running on this machine. To stop a backup, run \`systemctl stop hivemind-backup\`."
if [ "$1" = restore ]; then rm -f "$here"/deferred-*; fi # left by an earlier restore
if [ "$1" = restore ] || [ "$1" = rows ]; then
    restore_rows "$2" "${3:-}"
    systemctl enable --quiet --now hivemind-backup.timer 2>/dev/null || true # mask the timer to disable backups
    exit
fi
if [ "$1" = now ] && [ -e /etc/hivemind/backup.conf ]; then
    COPY_TO=$(sed -n 's/^[[:space:]]*COPY_TO[[:space:]]*=//p' /etc/hivemind/backup.conf | tail -n 1 | xargs)
fi
code=0 # a partial backup is copied, too
if [ "$1" = copy ]; then
    code=$(cat "$RUNTIME_DIRECTORY/code")
else
    rm -rf "$here"/*.new* "$here"/store/*.new # left by an interrupted backup
    save_control
    save_key
    (save_nginx_secrets) || code=1
    (save_packages) || code=1
    (save_rows) || code=1
fi
if [ "$1" = collect ]; then # systemd would skip the copy after a failure, so the copy reports the failure
    echo "$code" >"$RUNTIME_DIRECTORY/code"
    exit
fi
if [ -n "${COPY_TO:-}" ]; then copy; else rm -f "$here/copied"; fi
[ "$1" != now ] || [ "$code" != 0 ] || echo "Saved the backup to $here${COPY_TO:+ and copied it to $COPY_TO}."
exit "$code"
