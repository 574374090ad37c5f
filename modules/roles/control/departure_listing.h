/* Lists departed machines for the list of problems, `forget`, `revoke` and `token create --like`.
 */
#pragma once

#include <hivemind/module.h>

/* Replies to HM_DEPARTURES_REQUEST from this node's records, also without a quorum. */
void hm_departure_listing_on_request(struct hm_module_ctx *ctx,
                                     const struct hm_role_request *request);
