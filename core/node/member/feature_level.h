/* Tracks the committed feature level on nodes outside the control plane. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Returns the cluster's committed feature level, or 0 if it is not known yet. The level never
 * decreases while the node is a member. */
uint32_t hm_feature_level(const struct hm_node *node);
/* Logs a warning if a control node's committed level is below HM_FEATURE_PEER_OLDEST. The backups
 * and journals of releases 2.0 and 2.1 have such a level, 10 to 12. Call this only after the node
 * has caught up, because the journal of a finalized cluster can begin at that level. */
void hm_feature_level_warn_if_unsupported(struct hm_node *node);
/* Call this when a member has joined, changed or been removed. The last member with an older
 * release may be gone, which raises the level. The node then queries the level soon. */
void hm_feature_level_on_member(struct hm_node *node, const struct hm_member *member,
                                bool is_removed);
/* Handles the messages level_query and level_reply. */
void hm_feature_level_on_message(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
