/* What a change of sites means for the upstreams with `service=`, which have the allowlists of the
 * sites of their service. nginx nodes list these upstreams in their local configuration. */
#pragma once

#include "core/state/sites/site_preview.h"

#include <jansson.h>

/* Appends to the JSON array `effects` an effect that requires --force for each site that no longer
 * restricts such an upstream, and for each service whose guards newly close all paths of such an
 * upstream. `preview` is an accepted change of `view`. */
void hm_upstream_review(const struct hm_view *view, const struct hm_site_preview *preview,
                        json_t *effects);
