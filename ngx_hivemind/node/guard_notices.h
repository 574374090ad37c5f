/* The notices that need no request. */
#pragma once

#include "ngx_hivemind/routing/route_builder.h"

#include <hivemind/module.h>

/* Raises a notice for each undeclared name whose guards close all paths. The builder must have no
 * outdated routes. Reads the whole table. */
void hm_guard_notices_raise(struct hm_module_ctx *ctx, struct hm_route_builder *builder,
                            const struct hm_table *table);
