/* The node's health summary. hm_node_health_summary() is declared in core/node/node.h. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Returns a short, human-readable description of the node's phase. */
const char *hm_health_phase_text(const struct hm_node *node);
/* Returns the number of failed hosts that the removal brake keeps in service. Returns 0 on a
 * node that does not replicate the records. */
size_t hm_health_braked_hosts(const struct hm_node *node);
/* Like hm_node_health_summary(), and sets `conditions` to the codes of the summary and of the
 * phase, as a mask of enum hm_node_condition. */
enum hm_status hm_health_describe(struct hm_node *node, char *text, size_t size,
                                  unsigned *conditions);
