/* Advice for the operator of a node whose join was rejected. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Appends instructions for authorizing this node: with a token, or as the nginx instance of its
 * machine. Returns the instructions as conditions. */
unsigned hm_join_advice_append_token(const struct hm_node *node, bool needs_new_key,
                                     struct hm_buf *out);
/* Returns the advice for a rejected join that depends only on the status, or an empty string. */
const char *hm_join_advice_for_status(enum hm_status status);
