/* The metrics of a node, for `hivemind metrics` and monitoring systems. */
#pragma once

#include "core/node/runtime/node_struct.h"

void hm_metrics_on_query(struct hm_node *node, const struct hm_request *request);
/* Counts an event that was committed after this node started. */
void hm_metrics_count_event(struct hm_node *node, enum hm_message_kind kind);
