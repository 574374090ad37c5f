/* Finds the routes that restrict a prefix with the segment index.php in vain. A web server also
 * runs that script for the path without the segment: /setup/ runs /setup/index.php. No I/O. */
#pragma once

#include "core/sites/site_structs.h"

#include <jansson.h>

/* Appends an effect that requires --force for each such route of `site`, unless `before` has the
 * same flaw. `before` is zeroed for a new site. The array grows to at most 64 effects. */
void hm_index_script_review(const struct hm_site_declaration *before,
                            const struct hm_site_declaration *site, json_t *effects);
/* Appends a line for each such route of `site`, and returns the number of lines. */
size_t hm_index_script_list(const struct hm_site_declaration *site, struct hm_buf *out);
