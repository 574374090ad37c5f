/* Restores a backup into an empty data directory: each log begins with its snapshot and is
 * recovered, as `hivemind control recover` does it on a survivor. No I/O. The node that starts from
 * it needs no special case. */
#pragma once

#include "core/engine/disk.h"
#include "core/node/logs/backup_check.h"
#include "core/node/shared/data_directory.h"

/* The node that is restored. */
struct hm_restore_config {
    struct hm_member self;    /* with a fresh id of its key, and name, address and roles */
    struct hm_bytes node_key; /* content of the file with that key; empty: none is written */
    struct hm_bytes root_key; /* content of the file root.key; empty: none is written */
    uint8_t public_key[HM_PUBLIC_KEY_BYTES]; /* of the node */
    uint32_t key_id;
    bool other_key;       /* the backup may be of a cluster with another key */
    uint64_t known_epoch; /* that the node has followed, as other members may; 0: unknown */
    struct hm_address former[HM_NODE_KNOWN_MAX]; /* other control nodes that it has known */
    uint32_t former_count;
    struct hm_id history; /* of the new epoch; random */
    uint64_t seed;        /* of the journal; random and secret */
    /* Role host has its own file of announcements in the directory, which is newer than the
     * backup. */
    bool has_announcements;
    const struct hm_name *declared; /* names of the services in the node's configuration */
    size_t declared_count;
};

/* The epoch of the restored cluster: higher than the backup's and than `known_epoch`, by as much as
 * after a recovery. */
uint64_t hm_restore_epoch(const struct hm_backup_head *head, uint64_t known_epoch);
/* Decodes a node's file `trusted`, which has the control nodes and the epoch that it has followed
 * last. All zero: it is none of the backup's cluster, as in an open one. */
struct hm_trusted_nodes hm_restore_read_trusted(const struct hm_backup_head *head,
                                                struct hm_bytes content, struct hm_arena *arena);
/* Are these the files of a control node of the backup's cluster? */
bool hm_restore_has_control_data(const struct hm_backup_head *head,
                                 const struct hm_disk_file *files, size_t count);
/* Finds the member of the backup, other than a control node, that has this node's name; NULL: there
 * is none. The restored node displaces that member, so the caller makes sure that no machine is
 * still running at the member's address. */
const struct hm_member *hm_restore_find_displaced(const struct hm_backup_check *check,
                                                  const struct hm_member *self);
/* May this node take over the backup, which was checked as a whole? HM_DENIED, HM_WRONG_FEATURE,
 * HM_TOO_LARGE (no higher epoch is left), with a sentence in `error`. */
HM_MUST_USE enum hm_status hm_restore_may(const struct hm_backup_check *check,
                                          const struct hm_restore_config *config,
                                          struct hm_buf *error);
/* Adds the roles whose logs are in the backup to a list, which has room for HM_NODE_ROLES_MAX.
 * Returns its length. */
size_t hm_restore_add_roles(const struct hm_backup_check *check, struct hm_name *roles,
                            size_t count);
/* Is a data directory with these files free for the restore? It may have neither a member's files,
 * nor those that a node of another cluster put aside. It may have what an interrupted restore left,
 * which hm_restore_clean removes before the next one. HM_EXISTS, HM_WRONG_CLUSTER, HM_DAMAGED, with
 * a sentence in `error`. */
HM_MUST_USE enum hm_status hm_restore_is_free(const struct hm_backup_head *head,
                                              const struct hm_disk_file *files, size_t count,
                                              struct hm_buf *error);

/* The identity of the restored node, while the other files are written. So they belong to an
 * interrupted restore as long as it has this name. */
#define HM_RESTORE_BEGUN "restoring"

/* Does operations in order and durably. */
typedef enum hm_status hm_restore_write(void *context, const struct hm_disk_op *ops, size_t count);
HM_MUST_USE enum hm_status hm_restore_clean(const struct hm_disk_file *files, size_t count,
                                            hm_restore_write *to_disk, void *context);

/* Restores a backup that was checked; frees the states in `check`. Writes the journal with all
 * logs, then the services that the node of this name announced, and last the identity gets its
 * name. A node does not start without an identity, so an interrupted restore is never taken for a
 * whole one. Returns the first error of `write`. */
#define HM_RESTORE_ANNOUNCEMENTS "host-announcements"
HM_MUST_USE enum hm_status hm_restore(const struct hm_restore_config *config,
                                      struct hm_backup_check *check, hm_restore_write *write,
                                      void *context);
