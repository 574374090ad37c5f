/* Lets a bundled module raise notices, and lets the role `control` collect them. */
#pragma once

#include "core/wire/notice.h"

#include <hivemind/module.h>

/* Adds the count of a notice from hm_notice_make to this node's notice for the same rule and site.
 * The node clears its notices before it calls the hook `reload`, and before it calls `change` for
 * a declared site. A module raises the notices that need no request again from those hooks. */
void hm_module_raise_notice(struct hm_module_ctx *ctx, const struct hm_notice *notice);
/* Makes the node call `flush` before it reports its notices. A module whose notices wait in other
 * threads or processes raises them there. A further call replaces the module's function. */
void hm_module_set_notice_flush(struct hm_module_ctx *ctx, void (*flush)(struct hm_module_ctx *));
/* Returns true for the change of a declared site. */
[[nodiscard]] bool hm_notice_is_outdated_by(const struct hm_change_note *note);
