/* Lists the routes that point to certain services, so that a change can name the paths that it
 * takes down. */
#pragma once

#include "core/wire/route_requests.h"

#include <hivemind/module.h>

/* Answers HM_ROUTES_TO_SERVICES_REQUEST. The node must have the cluster's state. */
void hm_route_listing_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
/* Replies to HM_BROKEN_ROUTES_REQUEST (core/wire/setting_review.h), under the same condition. */
void hm_broken_routes_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
