/* Join tokens: the commands that create, list and revoke tokens, and the enrollment of machines
 * that do not have the cluster key yet. */
#pragma once

#include "core/node/runtime/node_struct.h"

void hm_join_tokens_on_change(struct hm_node *node, const struct hm_request *request);
void hm_join_tokens_on_query(struct hm_node *node, const struct hm_request *request);
/* Hook of HM_CALL_TOKEN. */
void hm_join_tokens_submitted(struct hm_node *node, const struct hm_call *call,
                              const struct hm_submitted *answer);
/* Hooks of HM_CALL_ENROLL. */
void hm_join_tokens_enrolled(struct hm_node *node, const struct hm_call *call,
                             const struct hm_submitted *answer);
void hm_join_tokens_enroll_expired(struct hm_node *node, const struct hm_call *call);
/* Submits `body`, which changes a token, for a command. Refuses the command unless this node is a
 * control node. */
void hm_join_tokens_submit(struct hm_node *node, const struct hm_request *request,
                           enum hm_call_kind kind, const struct hm_message *body,
                           uint32_t timeout_ms);
