/* Change reports: which consumers serve a new version of this host's config, as `hivemind
 * announce` tells. */
#pragma once

#include "core/node/shared/node_struct.h"

/* Answers `token` with a change report when all consumers serve this version of our config, or at
 * the timeout. `addr` is the address that people are shown. If the request is an announcement, the
 * report names virtual hosts that were refused to `service` (empty: to any). `write` is the order
 * of the file that has the change after a restart (see hm_data_last_write): the answer waits for
 * it, too, or says why it cannot be written. */
void hm_serving_report_begin(struct hm_node *node, uint64_t token, struct hm_version version,
                             const struct hm_name *service, const struct hm_addr *addr,
                             uint64_t write, uint32_t timeout_ms);
void hm_serving_report_on_query(struct hm_node *node, const struct hm_request *request);
void hm_serving_report_on_version(struct hm_node *node, const struct hm_sender *sender,
                                  const struct hm_message *message);
/* Hooks of HM_CALL_MEMBERS: the list of consumers, or that no node sent one. */
void hm_serving_report_members(struct hm_node *node, struct hm_call *call,
                               const struct hm_message *answer);
void hm_serving_report_ask(struct hm_node *node, struct hm_call *call);
void hm_serving_report_nobody(struct hm_node *node, const struct hm_call *call);
