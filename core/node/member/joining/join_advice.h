/* Advice for the operator of a node whose join was rejected. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Precedes the reason of a refusal whose sender is not authenticated. */
#define HM_UNVERIFIED_REASON "reason given, without proof of its origin: "

/* Appends instructions for authorizing this node: with a token, or as the nginx instance of its
 * machine. Returns the instructions as conditions. */
unsigned hm_join_advice_append_token(const struct hm_node *node, bool needs_new_key,
                                     struct hm_buf *out);
/* Returns the advice for a rejected join that depends only on the status, or an empty string. */
const char *hm_join_advice_for_status(enum hm_status status);
/* Appends the reason that another node has sent. Operators run the commands that they read, and
 * anyone with the cluster key can respond. Unless a trusted control node has signed the reason,
 * it is therefore marked as unverified and its commands are removed. */
void hm_join_advice_quote_reason(struct hm_bytes reason, bool is_proved, struct hm_buf *out);
/* Returns the keyword for a join that was rejected with this status, or NULL if the condition is
 * transient. */
const char *hm_join_advice_obstacle_of(uint16_t status);
