/* What a node says of its own health; hm_node_verdict is declared in core/node/node.h. */
#pragma once

#include "core/node/shared/node_struct.h"

/* The phase of the node in a few words, for people. */
const char *hm_health_phase_text(const struct hm_node *node);
/* How many failed hosts the removal brake keeps; 0 on a node without the cluster's records. */
size_t hm_health_braked_hosts(const struct hm_node *node);
