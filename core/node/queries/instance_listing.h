/* Responds to queries for service instances. A node without a current catalog forwards them. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Handles the queries for instances and outages, including those of older releases. An unpaged
 * query whose response would not fit into one message fails with HM_TOO_LARGE. */
void hm_instance_listing_on_query(struct hm_node *node, const struct hm_request *request);
