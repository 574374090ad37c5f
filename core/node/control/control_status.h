/* `hivemind control status`: the voters and learners, their replication progress, and the
 * quorum. */
#pragma once

#include "core/node/runtime/node_struct.h"

void hm_control_status_on_query(struct hm_node *node, const struct hm_request *request);
/* Describes a voter or learner of the event log for status output. */
struct hm_control_node hm_control_status_voter(const struct hm_node *node,
                                               const struct hm_voter *voter);
/* Returns the adapter's counter with this name, or 0 if there is no such counter. */
uint64_t hm_control_status_counter(const struct hm_node *node, const char *name);
/* Returns a short description of the state of a control node's disk. */
const char *hm_control_status_disk_text(const struct hm_node *node);
