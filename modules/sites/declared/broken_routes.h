/* Finds the declared routes whose service is unavailable. */
#pragma once

#include <hivemind/module.h>

/* Appends their lines to a reply to HM_BROKEN_ROUTES_REQUEST (core/wire/setting_review.h). A site
 * whose own service has no instance is omitted. */
void hm_list_broken_declared_routes(const struct hm_module_ctx *ctx, struct hm_buf *out);
