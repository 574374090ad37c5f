/* Responds to queries for service instances. A node without a current catalog forwards them. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Handles the messages instances_page_query, service_summaries_query, own_instances_query and
 * outages_query. */
void hm_instance_listing_on_query(struct hm_node *node, const struct hm_request *request);
