/* Reads from named logs: responds with entries, either immediately or as soon as entries exist. */
#pragma once

#include "core/node/log_management/named_logs.h"

/* Responds immediately with one page of entries from the local replica. */
void hm_log_reads_serve(struct hm_node *node, uint64_t token, const struct hm_named_log *named,
                        const struct hm_log_read *read);
/* Responds immediately if a requested entry exists. Otherwise responds when an entry arrives, or
 * after the request's wait_ms. */
void hm_log_reads_wait(struct hm_node *node, const struct hm_request *request,
                       const struct hm_named_log *named);
/* Returns true if this is a truncated session id, as shown to readers. */
bool hm_log_reads_is_shortened(const struct hm_id *session);
