/* Lists the rules that nginx keeps after a restore (core/state/sites/kept_rules.h). */
#pragma once

#include <hivemind/module.h>

/* Reply to HM_SITE_REQUEST_LIST_KEPT and HM_SITE_REQUEST_LIST_UNDECIDED
 * (core/wire/site_requests.h). The node must have the cluster's state. */
void hm_kept_listing_list_sites(struct hm_module_ctx *ctx, const struct hm_role_request *request);
void hm_kept_listing_list_undecided(struct hm_module_ctx *ctx,
                                    const struct hm_role_request *request);
