/* Finds public services that have the address and port of a restricted service. nginx identifies a
 * backend only by these, so the public service exposes the restricted application. */
#pragma once

#include <hivemind/module.h>

/* Replies to HM_SHARED_PORTS_REQUEST (core/wire/setting_review.h). The node must have the cluster's
 * state. */
void hm_shared_ports_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
