/* Warns of the ports at which clients reach a newly restricted application without nginx. */
#pragma once

#include "core/state/sites/site_preview.h"

#include <hivemind/module.h>

#include <jansson.h>

/* Appends one warning for each service that receives a path which `change` restricts, and which was
 * public or absent in `before`. The warning names the instances without a block of nginx. */
void hm_direct_port_review_warn(const struct hm_module_ctx *ctx, const struct hm_records *before,
                                const struct hm_site_preview *change, json_t *warnings);
