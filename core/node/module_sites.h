/* The functions of the node with which the control role changes declared sites. They require a
 * control node that has the cluster's state. */
#pragma once

#include "core/sites/site_structs.h"
#include "core/state/state.h"

const struct hm_state *hm_module_state_machine(const struct hm_module_ctx *ctx);
/* Submits a request like hm_module_write, and returns the id for the hook `written`. */
uint64_t hm_module_submit_sites(struct hm_module_ctx *ctx, const struct hm_request_sites *request,
                                hm_ms deadline);
