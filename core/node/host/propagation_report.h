/* Change reports: which consumers serve a new version of this host's config, as printed by
 * `hivemind announce`. */
#pragma once

#include "core/node/runtime/node_struct.h"
#include "core/private_api/host_calls.h"

/* Responds to `token` with a change report when all consumers serve the change, or at the timeout.
 * `write` is the sequence number of the file write that persists the change (see
 * hm_data_last_write). The response also waits for that write, or reports why it failed. */
void hm_propagation_report_begin(struct hm_node *node, uint64_t token,
                                 const struct hm_host_change *change, uint64_t write);
/* On a consumer, responds when it serves the requested version, or at the request's timeout. */
void hm_propagation_report_on_query(struct hm_node *node, const struct hm_request *request);
/* On the announcing node, handles a consumer's response to a version query. */
void hm_propagation_report_on_version(struct hm_node *node, const struct hm_sender *sender,
                                      const struct hm_message *message);
/* Hooks of HM_CALL_MEMBERS, which fetches the list of consumers, and of HM_CALL_VERSION. */
void hm_propagation_report_members(struct hm_node *node, struct hm_call *call,
                                   const struct hm_message *answer);
void hm_propagation_report_request(struct hm_node *node, struct hm_call *call);
void hm_propagation_report_no_destination(struct hm_node *node, const struct hm_call *call);
