/* The upgrade hold, which keeps the committed feature level at the level of the previous release.
 *
 * That release must be able to set the hold, and to replay the log after a rollback. The hold is
 * therefore an empty named log, and not a rule of the state machine. While that log exists, each
 * control node reports the previous level in its member record, which prevents a higher commit. */
#pragma once

#include "core/state/state.h"

#define HM_HOLD_LOG "hivemind-upgrade-hold"
/* The status field of a node that knows of a hold. The value is human-readable. */
#define HM_HOLD_STATUS_FIELD "upgrade_hold"

/* Returns true if the operator has set the hold. */
bool hm_feature_hold_is_set(const struct hm_state *state);
/* Returns a control node that reports the previous level, or NULL. Every node knows all control
 * nodes, so a node without the state also gets the right result. */
const struct hm_member *hm_feature_hold_find_member(const struct hm_members *members);
/* Returns true if a control node that supports `level` must report the previous level. */
bool hm_feature_hold_applies(const struct hm_state *state, uint32_t level);
/* Lowers the level in a control node's record if the hold applies. */
void hm_feature_hold_lower_level(const struct hm_state *state, struct hm_member *member);
/* Returns the record as it would be without a hold. The result borrows the roles. */
struct hm_member hm_feature_hold_strip(const struct hm_member *member);

/* Returns the level of the member's release, regardless of a hold. Use this level to decide whether
 * a peer understands a message. */
uint32_t hm_member_supported_level(const struct hm_member *member);
