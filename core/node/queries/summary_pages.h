/* Builds the response to a service_summaries_query: a page of instances (instance_pages.h) of the
 * selected services, without most of the similar instances (instance_groups.h). */
#pragma once

#include "core/node/queries/instance_pages.h"

/* Fills the empty `page`, from the position `from` in the node's catalog, which must exist. Returns
 * the response without `next`, which points into `page` and `query`. */
[[nodiscard]] struct hm_service_summaries
hm_summary_page_build(const struct hm_node *node, const struct hm_service_summaries_query *query,
                      const struct hm_instance_position *from,
                      const struct hm_instance_page_limits *limits, struct hm_instance_page *page);
