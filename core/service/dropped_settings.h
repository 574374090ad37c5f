/* Finds the settings that an instance loses when a new announcement replaces the previous one. */
#pragma once

#include "core/service/tags/tags.h"

/* Appends a warning that lists the settings of `previous` that `next` neither repeats nor replaces,
 * as options of `hivemind announce`, quoted for the shell. Appends nothing if no setting is
 * dropped. Options that would not fit into a text field of a message are only counted. With
 * `are_sites_declared`, omits the settings that the declarations replace. */
void hm_dropped_settings_describe(const struct hm_announce *previous,
                                  const struct hm_announce *next, bool are_sites_declared,
                                  struct hm_buf *out);
