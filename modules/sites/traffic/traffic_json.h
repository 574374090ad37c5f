/* The replies of core/wire/traffic_requests.h. Each function returns a new object. */
#pragma once

#include "modules/sites/traffic/traffic_round.h"

/* Describes a finished round, with at most `limit` services or instances, worst first. Returns NULL
 * if the round's service has neither instances nor traffic. */
json_t *hm_traffic_describe_figures(const struct hm_module_ctx *ctx,
                                    const struct hm_traffic_round *round, uint32_t limit);
/* Lists the services with errors in a finished round for all services. */
json_t *hm_traffic_describe_errors(const struct hm_module_ctx *ctx,
                                   const struct hm_traffic_round *round);
