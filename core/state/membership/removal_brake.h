/* Prepares the leader's proposals for the removal brake (removal_brake.c). */
#pragma once

#include "core/state/state.h"

/* Orders failed members whose removals the leader is about to propose together. The brake counts
 * only the latest 4,096 failures. If the members may exceed that limit, those that the brake must
 * hold are moved to the end, so that they are counted together. Otherwise the order is kept. */
void hm_removal_brake_order(const struct hm_state *state, struct hm_node_ref *gone, size_t count);
