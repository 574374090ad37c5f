/* Requests to named logs: appends, reads and queries. Any node accepts these requests, and
 * forwards them to the log's leader. */
#pragma once

#include "core/node/runtime/node_struct.h"

void hm_log_calls_on_call(struct hm_node *node, const struct hm_request *request);
/* Hooks of HM_CALL_LOG. */
void hm_log_calls_send(struct hm_node *node, struct hm_call *call);
void hm_log_calls_answered(struct hm_node *node, struct hm_call *call,
                           const struct hm_message *answer);
/* Hook of HM_CALL_LOG_TIME, whose `user` is the append that needs a session. */
void hm_log_calls_time_answered(struct hm_node *node, struct hm_call *call,
                                const struct hm_message *answer);
void hm_log_calls_expired(struct hm_node *node, const struct hm_call *call);
/* Handles a log's outcome for the call with this id. */
void hm_log_calls_outcome(struct hm_node *node, uint64_t call_id, const struct hm_outcome *outcome);
