/* Finds services with the same application or the same files, of which one offers a path that
 * another restricts. The first service then exposes the restricted page. */
#pragma once

#include <hivemind/module.h>

/* Replies to HM_SHARED_PORTS_REQUEST (core/wire/setting_review.h). The node must have the cluster's
 * state. */
void hm_shared_ports_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
/* Likewise for HM_SHARED_DIRECTORIES_REQUEST. */
void hm_shared_directories_on_request(struct hm_module_ctx *ctx,
                                      const struct hm_role_request *request);
