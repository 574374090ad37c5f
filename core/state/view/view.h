/* A node's copy of the replicated state: members and records. On every node, including voters,
 * only events change the view. A node that receives only feed `members` has no records. */
#pragma once

#include "core/state/view/members.h"
#include "core/state/view/records.h"

#include <hivemind/module.h> /* the scopes of the core */

/* The epoch of a new cluster, and the increment for a recovery. Other events increment the epoch
 * by one, and never often enough to be mistaken for a recovery. */
#define HM_EPOCH_FIRST    1u
#define HM_EPOCH_RECOVERY 65536u

/* A zero-initialized struct is a valid empty view, without a cluster. */
struct hm_view {
    uint64_t cluster; /* id of the cluster; 0: none */
    uint64_t epoch;
    struct hm_id history;
    uint64_t index;            /* index of the latest event seen */
    uint64_t members_position; /* position of the latest event of feed members */
    uint64_t state_position;   /* position of the latest event of feed state */
    uint64_t state_epoch;      /* epoch of that event, and therefore of the records */
    uint64_t time_ms;          /* log time of the latest event */
    uint64_t total;            /* number of members in the cluster */
    struct hm_members members; /* complete on a control node; otherwise possibly partial */
    /* In scope hosts, the key is the host ID in hex and the value is a message `push`. In scope
     * lites, the key is the lowercase name and the value is a message `lite_record`. The
     * services of a lite client are in scope hosts. */
    struct hm_records records;
};

/* Applies one event to the view. An event whose feed positions the view has already reached is
 * ignored. Returns HM_BAD_BYTES, with the view unchanged, if this release cannot decode the
 * event; the node must then stop rather than diverge. */
HM_MUST_USE enum hm_status hm_view_apply_event(struct hm_view *view, const struct hm_event *event);

/* Decodes a host's committed config into `arena`. Returns false if there is none. */
bool hm_view_host(const struct hm_view *view, const struct hm_id *host, struct hm_arena *arena,
                  struct hm_host_state *out);

/* Reads the name and address of a host with a committed config. Returns false if the record does
 * not exist (yet). */
bool hm_view_host_address(const struct hm_view *view, const struct hm_id *host,
                          struct hm_host_address *out);

/* Finds a lite client by name, ignoring case. Returns false if there is none. */
bool hm_view_lite(const struct hm_view *view, const struct hm_name *name, struct hm_lite *out);
/* Iterates over the lite clients in name order. `name` is the cursor, and starts empty. Returns
 * false at the end. */
bool hm_view_next_lite(const struct hm_view *view, struct hm_name *name, struct hm_lite *out);

/* Finds a failed host whose instances the removal brake holds. Returns false if there is none. */
bool hm_view_braked(const struct hm_view *view, const struct hm_id *host, struct hm_braked *out);
/* Iterates over the hosts that the removal brake holds, in ID order. `host` is the cursor, and
 * starts as the zero ID. Returns false at the end. */
bool hm_view_next_braked(const struct hm_view *view, struct hm_id *host, struct hm_braked *out);

/* The hosts that one log entry removes or releases. Every node applies an
 * entry without a pause, so a larger batch could cause an election. A zeroed struct is empty. */
struct hm_removal_batch {
    uint32_t hosts;
    size_t config_bytes;
};
/* Adds a host to the batch. Returns false, with the batch unchanged, if the batch is full. */
bool hm_view_add_removal(const struct hm_view *view, const struct hm_id *host,
                         struct hm_removal_batch *batch);
/* Returns how many of these hosts, from the first, fit into one batch; at least 1 if there is any.
 */
uint32_t hm_view_count_removals(const struct hm_view *view, const struct hm_node_ref *hosts,
                                uint32_t count);

/* Reads the reservation of a virtual host that no host currently serves. Returns false if the
 * virtual host is not reserved. */
bool hm_view_reserved(const struct hm_view *view, struct hm_bytes key, struct hm_vacant_vhost *out);
bool hm_view_read_reserved(struct hm_bytes value, struct hm_vacant_vhost *out);
/* Returns the log time at which the first reservation expires, or UINT64_MAX if there is none. */
uint64_t hm_view_reserved_until(const struct hm_view *view);

/* Returns true if no DNS server, not even a failed one, lists this committed zone any longer.
 * Returns false while no zone is listed at all, for example after the only DNS server has left. */
bool hm_view_zone_is_abandoned(const struct hm_view *view, struct hm_bytes zone);

/* Returns true if events of this kind belong to feed `members`. */
bool hm_view_reports_members(enum hm_message_kind kind);

/* hm_view_describe fills in the view's part of a snapshot and zeroes the other fields; the lists
 * point into `arena` and into the view. hm_view_restore loads a snapshot into an empty view. */
void hm_view_describe(const struct hm_view *view, struct hm_arena *arena,
                      struct hm_state_snapshot *out);
void hm_view_restore(struct hm_view *view, const struct hm_state_snapshot *snapshot);

/* Removes all members and records. The ring configuration of the member table is preserved. */
void hm_view_clear(struct hm_view *view);
void hm_view_fini(struct hm_view *view);
