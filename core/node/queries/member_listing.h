/* Responds to queries for the members of the cluster. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Handles a members_query. If this node knows only some members, the `reason` of a successful
 * response states that. */
void hm_member_listing_on_query(struct hm_node *node, const struct hm_request *request);

/* Returns true, with an error in `status` and `reason`, if this node has not been admitted yet. An
 * empty listing would wrongly suggest an empty cluster. `reason` is allocated in `arena`. */
bool hm_member_listing_is_empty(const struct hm_node *node, struct hm_arena *arena,
                                uint16_t *status, struct hm_bytes *reason);
/* Returns true if this consumer is still in its initial sync. The control plane then responds to
 * its listings. */
bool hm_member_listing_is_loading(const struct hm_node *node);
