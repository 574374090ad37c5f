/* Finds the sites whose passwords would cross the network unencrypted. A load balancer may end TLS,
 * so such a site is valid. */
#pragma once

#include "core/state/sites/site_batch.h"

#include <hivemind/module.h>

#include <jansson.h>

/* Appends a warning to the JSON array for each site of an accepted batch that gets its first login
 * with `users`, and has neither a certificate nor automatic HTTPS. */
void hm_password_review_warn(const struct hm_records *records, const struct hm_site_batch *batch,
                             json_t *warnings);
/* Replies to HM_UNENCRYPTED_PASSWORDS_REQUEST (core/wire/setting_review.h). The node must have the
 * cluster's state. */
void hm_password_review_on_request(struct hm_module_ctx *ctx,
                                   const struct hm_role_request *request);
