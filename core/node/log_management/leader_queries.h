/* Queries to the event log, which the control sides of modules answer on the leader (the `query`
 * hook of hivemind/control.h). */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Returns true if the sender of this log_query may query the role that it addresses. Otherwise
 * responds with an error. A query needs permission because it can change the leader's memory, for
 * example by renewing a lease. */
bool hm_leader_query_is_allowed(struct hm_node *node, const struct hm_request *request);
/* On the leader, appends the reply to `bytes`, which is a message leader_query. `out` stays empty
 * if the query is invalid, or if no module handles it. */
void hm_leader_query_answer(struct hm_node *node, struct hm_bytes bytes, struct hm_buf *out);
