/* Restores a backup into an empty data directory. Each log starts from its snapshot and is then
 * recovered, as in `hivemind control recover`. This code performs no I/O itself. A node starts
 * from the result without any special handling. */
#pragma once

#include "core/effects/disk.h"
#include "core/node/log_management/backup_check.h"
#include "core/node/runtime/data_directory.h"

/* The node that is restored. */
struct hm_restore_config {
    struct hm_member self;    /* a new id derived from the key, with name, address and roles */
    struct hm_bytes node_key; /* content of the node key file; empty: the file is not written */
    struct hm_bytes root_key; /* content of root.key; empty: the file is not written */
    uint8_t public_key[HM_PUBLIC_KEY_BYTES]; /* the node's public key */
    uint32_t key_id;
    bool other_key;       /* accept a backup from a cluster with another key */
    uint64_t known_epoch; /* last epoch that the node, and maybe others, followed; 0: unknown */
    struct hm_address former_controls[HM_NODE_KNOWN_MAX]; /* other control nodes that it knew */
    uint32_t former_control_count;
    struct hm_id history; /* random id of the new epoch */
    uint64_t seed;        /* random secret for the journal */
    /* The directory already has the announcements file of role host, which is newer than the
     * backup. */
    bool has_announcements;
    bool has_drains;                   /* likewise, for the file with the drained instances */
    const struct hm_service *declared; /* names and ports in the node's configuration */
    size_t declared_count;
};

/* Returns the epoch of the restored cluster: the maximum of the backup's epoch and
 * `known_epoch`, plus the increment of a recovery. */
uint64_t hm_restore_epoch(const struct hm_backup_head *head, uint64_t known_epoch);
/* Decodes a node's file `trusted`, which contains the control nodes and the epoch that the node
 * last followed. Returns a zeroed struct if the file is invalid or belongs to a different
 * cluster than the backup. */
struct hm_trusted_nodes hm_restore_read_trusted(const struct hm_backup_head *head,
                                                struct hm_bytes content, struct hm_arena *arena);
/* Returns true if the files belong to a control node of the backup's cluster. */
bool hm_restore_has_control_data(const struct hm_backup_head *head,
                                 const struct hm_disk_file *files, size_t count);
/* Returns the member in the backup that has this node's name and is not a control node, or NULL.
 * The restored node displaces that member, so the caller must ensure that no machine is still
 * running at the member's address. */
const struct hm_member *hm_restore_find_displaced(const struct hm_backup_check *check,
                                                  const struct hm_member *self);
/* Checks whether this node may restore the verified backup. Returns HM_DENIED (wrong key or
 * missing role), HM_WRONG_FEATURE or HM_TOO_LARGE (the epoch cannot be increased), and appends a
 * message to `error`. */
HM_MUST_USE enum hm_status hm_restore_check_allowed(const struct hm_backup_check *check,
                                                    const struct hm_restore_config *config,
                                                    struct hm_buf *error);
/* Returns true if the node key with this seed is revoked in the backup. */
bool hm_restore_is_revoked(const struct hm_backup_check *check, const struct hm_key *seed);
/* Adds the roles whose logs are in the backup to `roles`, which has `count` entries and space
 * for HM_NODE_ROLES_MAX. Returns the new count. */
size_t hm_restore_add_roles(const struct hm_backup_check *check, struct hm_name *roles,
                            size_t count);
/* Checks whether a data directory with these files can receive the restore. The directory must
 * contain neither a member's files nor the quarantined identity of a node from another cluster.
 * Leftovers of an interrupted restore are allowed, and hm_restore_clean() removes them. Returns
 * HM_EXISTS, HM_WRONG_CLUSTER or HM_DAMAGED, and appends a message to `error`. */
HM_MUST_USE enum hm_status hm_restore_check_directory(const struct hm_backup_head *head,
                                                      const struct hm_disk_file *files,
                                                      size_t count, struct hm_buf *error);

/* The temporary name of the restored node's identity while the other files are written. If this
 * file exists, the other files belong to an interrupted restore. */
#define HM_RESTORE_BEGUN "restoring"

/* Executes disk operations in order, and makes them durable. */
typedef enum hm_status hm_restore_write(void *context, const struct hm_disk_op *ops, size_t count);
/* Removes the journal and snapshot files in `files`. Returns the first error from `to_disk`. */
HM_MUST_USE enum hm_status hm_restore_clean(const struct hm_disk_file *files, size_t count,
                                            hm_restore_write *to_disk, void *context);

/* Returns the services that a restore takes from the backup's state `known`: the services of the
 * node with this name, except those that the configuration declares. The list is in `arena`, and
 * borrows from `known`. The list is empty if the node keeps its own announcements. */
struct hm_node_announcements hm_restore_list_services(const struct hm_restore_config *config,
                                                      const struct hm_state *known,
                                                      struct hm_arena *arena);
/* Like hm_restore_list_services, for the instances that stay drained. Includes declared services.
 */
struct hm_node_announcements hm_restore_list_drained(const struct hm_restore_config *config,
                                                     const struct hm_state *known,
                                                     struct hm_arena *arena);

#define HM_RESTORE_DRAINS        "host-drained"
#define HM_RESTORE_ANNOUNCEMENTS "host-announcements"
/* Restores a verified backup, and frees the states in `check`. Sets the upgrade hold in a backup of
 * a lower feature level. Writes the journal with all logs, then the services that the node with
 * this name had announced, and finally renames the identity into place. An interrupted restore has
 * no identity, and so is never mistaken for a complete restore. Returns the first error from
 * `write`. */
HM_MUST_USE enum hm_status hm_restore(const struct hm_restore_config *config,
                                      struct hm_backup_check *check, hm_restore_write *write,
                                      void *context);
