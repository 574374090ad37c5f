/* Describes the result of hm_sites_compare for the user. */
#pragma once

#include "modules/sites/declared/site_comparison.h"

#include <jansson.h>

/* Returns a new array with an object for each effect, as POST /sites documents it. Effects beyond
 * a limit of size are only counted, in a last object of their kind. */
json_t *hm_site_effects_to_json(const struct hm_site_effects *effects);
