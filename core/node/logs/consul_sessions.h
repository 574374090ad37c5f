/* Sessions of the Consul API. The leader of the event log ends sessions that are not renewed,
 * and the sessions of removed members. Renewals are tracked only in the leader's memory, so that
 * they do not fill the log. A new leader therefore restarts the timer of every session. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* On the leader, responds to a log_query for the event log. The query is a message key_clock,
 * which may renew a session. For any other query, `out` stays empty. */
void hm_key_sessions_answer(struct hm_node *node, struct hm_bytes question, struct hm_buf *out);
