/* Lists the join tokens that were created with a short lifetime. */
#pragma once

#include "modules/lib/problems/token_lifetimes.h"

#include <hivemind/module.h>

/* Replies to HM_SHORT_LIVED_TOKENS_REQUEST. */
void hm_short_lived_tokens_on_request(struct hm_module_ctx *ctx,
                                      const struct hm_role_request *request);
