/* The clock of a named log. A node that starts a session in the log queries the leader for the
 * time (core/log/client_sessions.h). */
#pragma once

#include "core/node/runtime/node_struct.h"

struct hm_named_log;

/* On the leader, returns the current time of the log in milliseconds. */
uint64_t hm_log_clock_now(const struct hm_node *node, const struct hm_named_log *named);
/* Encodes a message log_clock, which is the content of both a log_query and its response. */
void hm_log_clock_put(struct hm_buf *out, uint64_t time_ms);
/* Decodes a message log_clock. Returns false and leaves `time_ms` unchanged if `data` is not
 * such a message. */
bool hm_log_clock_get(struct hm_bytes data, uint64_t *time_ms);
bool hm_log_clock_is_query(struct hm_bytes data);
