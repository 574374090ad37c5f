/* Creates, deletes and lists named logs, and changes which nodes replicate them. */
#pragma once

#include "core/node/log_management/named_logs.h"

void hm_log_admin_on_create(struct hm_node *node, const struct hm_request *request);
void hm_log_admin_on_delete(struct hm_node *node, const struct hm_request *request);
/* Adds a node to a log or excludes it, by changing the log's record. */
void hm_log_admin_change(struct hm_node *node, const struct hm_request *request);
/* Responds with all logs, or with the log `only` if it is not NULL. For a log without a local
 * replica, the response contains only the data in its record. */
void hm_log_admin_reply_logs(struct hm_node *node, uint64_t token, const struct hm_named_log *only);
void hm_log_admin_reply_members(struct hm_node *node, uint64_t token,
                                const struct hm_named_log *named);

/* Hook of HM_CALL_LOGS. */
void hm_log_admin_submitted(struct hm_node *node, const struct hm_call *call,
                            const struct hm_submitted *answer);
/* Hooks of HM_CALL_ADMIN. */
void hm_log_admin_resend(struct hm_node *node, struct hm_call *call);
void hm_log_admin_expired(struct hm_node *node, const struct hm_call *call);
