/* A copy on disk of the state that a consumer follows. After a start its roles serve this copy
 * until the cluster is reached, for example after a power failure. */
#pragma once

#include "core/node/shared/node_struct.h"

/* A message state_snapshot, whose `time_ms` is when the copy was made, and its CRC-32C. */
#define HM_NODE_STATE_FILE "state"

struct hm_kept_state {
    /* A role of this node starts from the copy, and the node is no control node, which has a
     * log. */
    bool is_wanted;
    bool is_dropped;      /* the roles serve nothing, and the removal of the file was asked for */
    struct hm_place last; /* position of the last copy in feed `state` */
    uint64_t members;     /* and in feed `members` */
    hm_ms write_at;       /* the next copy of a change is written no earlier */
    hm_ms renew_at;       /* when a copy is written even without a change */
};

/* Loads the copy into the node's view, if it is valid and recent. Must be called before there is a
 * catalog. */
void hm_kept_state_recall(struct hm_node *node, const struct hm_disk_file *files, size_t count);
/* Tells the roles that start from the copy, once all have started. */
void hm_kept_state_tell(struct hm_node *node);
/* Writes a sentence for people about the served copy, with `why` the cluster is not reached. False:
 * no copy is served. */
bool hm_kept_state_text(const struct hm_node *node, struct hm_bytes why, char *text, size_t size);
/* The node has the cluster's state: ends serving the copy. Called before the catalog is loaded
 * again. */
void hm_kept_state_end(struct hm_node *node);
/* A member whose roles wait for `hivemind allow` gets no records, and would serve its last ones
 * without an end. One call ends that and removes the copy; a later one starts the node again. */
void hm_kept_state_drop(struct hm_node *node);
/* Writes a copy now, because the node stops. */
void hm_kept_state_write(struct hm_node *node);
