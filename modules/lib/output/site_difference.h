/* Compares two versions of a site's rules. */
#pragma once

#include "core/sites/site_declaration.h"

#include <jansson.h>

/* Returns a new array with a line "- RULE" for each rule that only `before` has, and "+ RULE" for
 * each rule that only `after` has. A user of a login is such a rule, and a new password has a line
 * that begins with "~". Either site may be NULL. */
json_t *hm_site_list_differences(const struct hm_site_declaration *before,
                                 const struct hm_site_declaration *after);
