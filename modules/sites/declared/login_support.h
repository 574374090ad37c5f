/* What a login means for the local configuration of nginx nodes. */
#pragma once

#include "core/state/sites/site_batch.h"

#include <hivemind/module.h>

#include <jansson.h>

/* For the sites of an accepted batch that get their first login service, appends to the JSON arrays
 * of a review: an effect that requires --force if a live nginx cannot check logins, and a warning
 * about the upstreams that close. */
void hm_login_support_review(const struct hm_module_ctx *ctx, const struct hm_site_batch *batch,
                             json_t *effects, json_t *warnings);
/* Replies to HM_LOGIN_LOCATIONS_REQUEST (core/wire/setting_review.h). The node must have the
 * cluster's state. */
void hm_login_support_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
