/* Compares the local configuration items that the nginx nodes publish. */
#pragma once

#include "ngx_hivemind/protocol/local_config.h"

/* Appends the response to HM_NGINX_REQUEST_DIFFERENCES. Compares the live nodes that serve virtual
 * hosts with each other, and likewise the remaining nginx nodes. */
void hm_local_config_compare(const struct hm_module_ctx *ctx, struct hm_buf *json);
