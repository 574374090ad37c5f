/* Reports the traffic of this nginx to a control node. */
#pragma once

#include "ngx_hivemind/routing/endpoint_counts.h"
#include "ngx_hivemind/routing/route_builder.h"

#include <hivemind/module.h>

/* Replies to HM_NGINX_REQUEST_TRAFFIC. `now` is on the clock of the samples. `counts` is NULL if
 * the node has no counters or no complete catalog; the reply is then HM_NOT_READY. */
void hm_traffic_report_reply(struct hm_module_ctx *ctx, const struct hm_role_request *request,
                             const struct hm_route_builder *builder,
                             struct hm_endpoint_counts *counts, hm_ms now);
