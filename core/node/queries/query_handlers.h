/* Handlers for queries about the node and the cluster, and for `hivemind leave`. */
#pragma once

#include "core/node/runtime/node_struct.h"

void hm_query_on_status_query(struct hm_node *node, const struct hm_request *request);
/* Responds with the changed configuration keys that require a restart. */
void hm_node_on_settings_query(struct hm_node *node, const struct hm_request *request);
void hm_query_on_events_query(struct hm_node *node, const struct hm_request *request);
void hm_query_on_leave(struct hm_node *node, const struct hm_request *request);
/* Hooks of HM_CALL_LEAVE. */
void hm_commands_leave_submitted(struct hm_node *node, const struct hm_call *call,
                                 const struct hm_submitted *answer);
void hm_commands_leave_expired(struct hm_node *node, const struct hm_call *call);

/* ---- check_status_query.c ---- */

/* Queries a host for the reasons why its health checks fail. */

/* Responds to a query about this node. Forwards any other query to the host, through a control
 * node. */
void hm_check_status_on_query(struct hm_node *node, const struct hm_request *request);
/* Hook of HM_CALL_CHECKS. */
void hm_check_status_send_query(struct hm_node *node, struct hm_call *call);
