/* Restores a backup into the data directory of a node that does not run, for `hivemind control
 * restore` and `hivemind init --restore`. */
#pragma once

#include "core/cli/cli.h"
#include "core/conf/value.h"
#include "core/node/logs/backup_check.h"

#define HM_RESTORE_REPLACE_HELP                                                             \
    "Replace this node's control data, which is moved to a quarantine directory. Stop all " \
    "control nodes first"

struct hm_restore_target {
    const char *directory;
    const struct hm_conf_node *root; /* the node's configuration; NULL: it has none yet */
    struct hm_name name;
    struct hm_addr addr; /* for other nodes, until the node itself tells them */
    const struct hm_name *roles;
    size_t role_count;
    uint32_t key_id;
    bool other_key;                /* the backup may be of a cluster with another key */
    bool replaces;                 /* control data of the backup's cluster is put aside */
    const struct hm_key *node_key; /* that of the control node which made the backup; NULL: none */
};

/* Reads the key that the daily backup keeps beside its file. False: there is none. */
bool hm_restore_read_key(const char *file, struct hm_key *out);
/* Has the cluster of the backup revoked the key of this seed? */
bool hm_restore_is_revoked(const struct hm_backup_check *check, const struct hm_key *seed);

/* Says whether the restore may begin, and changes nothing. Returns the exit code, after printing
 * the reason of a refusal. */
int hm_restore_check(const struct hm_restore_target *target, const struct hm_backup_check *check);
/* Restores a backup that was checked with its content. An interrupted restore can be repeated.
 * `given`: the command, whose options --check and --yes count, and which may ask for confirmation;
 * NULL: does it silently. Returns the exit code, after printing the reason of a failure.
 * On success, appends lines with follow-up steps to `notes`, to be printed after the result. */
int hm_restore_into(const struct hm_restore_target *target, struct hm_backup_check *check,
                    const struct hm_given *given, struct hm_buf *notes);
