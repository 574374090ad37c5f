/* Finds the settings that an instance loses when a new announcement replaces the previous one. */
#pragma once

#include "core/wire/message.h"

/* Appends a warning that lists the settings of `previous` that `next` neither repeats nor replaces,
 * as options of `hivemind announce`, quoted for the shell. Appends nothing if no setting is
 * dropped. Options that would not fit into a text field of a message are only counted. */
void hm_dropped_settings_describe(const struct hm_announce *previous,
                                  const struct hm_announce *next, struct hm_buf *out);
