/* What a change of sites means for the undeclared names, which have the guards of their service
 * (core/sites/service_guards.h). */
#pragma once

#include "core/state/sites/site_preview.h"

#include <jansson.h>

/* Appends the effects for the names whose guards begin, change or end to a JSON array, up to a
 * limit. Closing all paths of a name requires --force. `preview` is an accepted change of
 * `before`. */
void hm_guard_review(const struct hm_records *before, const struct hm_site_preview *preview,
                     json_t *effects);
