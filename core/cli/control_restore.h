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
    const struct hm_key *key; /* the node's cluster key */
    bool other_key;           /* the backup may be of a cluster with another key */
    bool replaces;            /* control data of the backup's cluster is put aside */
    /* The root key of `key`; NULL: the data directory must have it. */
    const struct hm_root_key *root_key;
    bool has_root_key_setting; /* `root_key` is that of `control.root_key`, so it is not stored */
};

/* Reads the file root.key in `directory`. False: it is missing, invalid, or not a root key of
 * `key`. */
bool hm_restore_find_root_key(const char *directory, const struct hm_key *key,
                              struct hm_root_key *out);
/* The same for the directory of a backup file, where the daily backup stores the root key. */
bool hm_restore_find_backup_root_key(const char *file, const struct hm_key *key,
                                     struct hm_root_key *out);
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
