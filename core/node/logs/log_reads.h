/* Reads of named logs: answers with entries, at once or when there are some. */
#pragma once

#include "core/node/logs/named_logs.h"

void hm_log_reads_serve(struct hm_node *node, uint64_t token, const struct hm_named *named,
                        const struct hm_log_read *read);
/* Answers at once if there is an entry, else when one comes or its wait_ms are over. */
void hm_log_reads_wait(struct hm_node *node, const struct hm_request *request,
                       const struct hm_named *named);
/* Is it a session as it is shown to readers, without its end? */
bool hm_log_reads_is_shortened(const struct hm_id *session);
