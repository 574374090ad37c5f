/* Lite clients (hivemind-lite): holds their leases, or tracks the nodes that hold them. */
#pragma once

#include "core/node/runtime/node_struct.h"

void hm_lite_hosts_on_keepalive(struct hm_node *node, const struct hm_request *request);
/* Updates the list of members that may hold leases. Called when the members have changed. */
void hm_lite_hosts_refresh_candidates(struct hm_node *node);
/* Handles the events lite_kept and lite_gone. */
void hm_lite_hosts_on_event(struct hm_node *node, const struct hm_message *body);
/* Updates the leases after all records were replaced. Must be called before the catalog is
 * reloaded, so that the pushed configs of ended lite clients are not served again. */
void hm_lite_hosts_reload(struct hm_node *node);
/* Hook of HM_CALL_KEEP: handles the outcome of a lease holder's request. */
void hm_lite_hosts_submitted(struct hm_node *node, const struct hm_call *call,
                             const struct hm_submitted *answer);
