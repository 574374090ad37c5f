/* Questions about the node and the cluster, each with its handler. */
#pragma once

#include "core/node/shared/node_struct.h"

void hm_commands_on_status_query(struct hm_node *node, const struct hm_request *request);
void hm_node_on_settings_query(struct hm_node *node, const struct hm_request *request);
void hm_commands_on_members_query(struct hm_node *node, const struct hm_request *request);
void hm_commands_on_services_query(struct hm_node *node, const struct hm_request *request);
void hm_commands_on_instances_query(struct hm_node *node, const struct hm_request *request);
void hm_commands_on_events_query(struct hm_node *node, const struct hm_request *request);
void hm_commands_on_leave(struct hm_node *node, const struct hm_request *request);
/* Hooks of HM_CALL_LEAVE. */
void hm_commands_leave_submitted(struct hm_node *node, const struct hm_call *call,
                                 const struct hm_submitted *answer);
void hm_commands_leave_expired(struct hm_node *node, const struct hm_call *call);

/* ---- why_checks_fail.c ---- */

/* Why health checks of a host fail: any node asks the host for the reasons. */

/* Answers a question about this node. Any other question is forwarded to the host, by way of a
 * control node if this node does not know the host. */
void hm_check_failures_on_query(struct hm_node *node, const struct hm_request *request);
/* Hook of HM_CALL_CHECKS. */
void hm_check_failures_send_query(struct hm_node *node, struct hm_call *call);
