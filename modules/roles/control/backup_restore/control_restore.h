/* Restores a backup into the data directory of a stopped node, for `hivemind control restore`
 * and `hivemind init --restore`. */
#pragma once

#include "core/node/log_management/backup_check.h"
#include "core/plugin_host/command_line/cli.h"

#define HM_RESTORE_REPLACE_HELP                                                             \
    "Replace this node's control data, which is moved to a quarantine directory. Stop all " \
    "control nodes first"

/* The root keys that rotations have replaced. The daily backup writes this file. */
#define HM_RESTORE_PREVIOUS_ROOT_KEYS "previous-root.keys"

struct hm_restore_target {
    const char *directory;
    const struct hm_conf_node *root; /* the node's configuration; NULL: it has none yet */
    struct hm_name name;
    struct hm_addr addr; /* the address that other nodes use until the node updates it */
    const struct hm_name *roles;
    size_t role_count;
    const struct hm_key *key; /* the node's cluster key */
    bool other_key;           /* the backup may have a different cluster key */
    bool has_rotated_keys;    /* likewise, but the node stays in the backup's cluster */
    bool replaces;            /* quarantine existing control data of the same cluster */
    /* The root key of `key`; NULL: the data directory must have it. */
    const struct hm_root_key *root_key;
    bool has_root_key_setting; /* `root_key` is from `control.root_key`, so it is not stored */
};

/* Reads the file root.key in `directory`. False: it is missing, invalid, or not a root key of
 * `key`. */
bool hm_restore_find_root_key(const char *directory, const struct hm_key *key,
                              struct hm_root_key *out);
/* Like hm_restore_find_root_key, for the directory of a backup file, where the daily backup
 * stores the root key. Also searches the root keys from before a key rotation. */
bool hm_restore_find_backup_root_key(const char *file, const struct hm_key *key,
                                     struct hm_root_key *out);

/* Checks whether the restore can proceed, without changing anything. Returns the exit code,
 * after printing the reason of a failure. */
int hm_restore_check(const struct hm_restore_target *target, const struct hm_backup_check *check);
/* Restores a backup whose content was verified. An interrupted restore can be repeated.
 * `invocation` provides --check and --yes, and enables the confirmation prompt; with NULL there is
 * no prompt. Returns the exit code, after printing the reason of a failure. On success, appends
 * follow-up steps to `notes`, to be printed after the result. */
int hm_restore_into(const struct hm_restore_target *target, struct hm_backup_check *check,
                    const struct hm_invocation *invocation, struct hm_buf *notes);
