/* The committed feature level, as nodes outside the control plane learn it. */
#pragma once

#include "core/node/shared/node_struct.h"

/* The feature level that the cluster has committed; 0: not known yet. It never falls while the node
 * is a member. */
uint32_t hm_feature_level(const struct hm_node *node);
/* Members have changed: the last one of an older release may be gone, and the level higher. Nodes
 * that carry feed `state` ask soon, as DNS zones wait for the level; they are few. */
void hm_feature_level_expect(struct hm_node *node);
/* Messages level_ask and level_tell. */
void hm_feature_level_on_message(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
