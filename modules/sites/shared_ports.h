/* Finds services with the same address and port, of which one offers a path that another restricts.
 * nginx identifies a backend only by these, so the first service exposes the restricted page. */
#pragma once

#include <hivemind/module.h>

/* Replies to HM_SHARED_PORTS_REQUEST (core/wire/setting_review.h). The node must have the cluster's
 * state. */
void hm_shared_ports_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
