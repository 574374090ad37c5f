/* Finds routes whose `allow: any` has no effect, because a client must pass the allowlist of the
 * site too. */
#pragma once

#include "core/sites/site_structs.h"

#include <jansson.h>

/* Appends a warning to the JSON array for each such route of `site` that is not such a route of
 * `before`, which is zeroed for a new site. Stops when the array has 64 items. */
void hm_open_route_review_warn(const struct hm_site_declaration *before,
                               const struct hm_site_declaration *site, json_t *warnings);
