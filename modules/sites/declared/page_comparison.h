/* The part of hm_sites_compare that follows each page through all of its names. */
#pragma once

#include "modules/sites/declared/compared_sites.h"

/* Reports the pages of a service that the subjects open, and those that they restrict in vain. Adds
 * the key "NAME/PATH" of each opening path to `opened`. */
void hm_pages_compare(struct hm_compared_sites *sites, const struct hm_compared_service *service,
                      struct hm_text_map *opened);
/* Adds that key to a set. Returns false if the set has the key already. */
bool hm_path_set_add(struct hm_text_map *set, const struct hm_compared_name *name,
                     struct hm_bytes path, struct hm_arena *arena);
