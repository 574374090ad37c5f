/* Finds the declared names that a `server` block of this nginx keeps from their service. */
#pragma once

#include "core/state/view/records.h"

/* Appends one warning on each line. `servers` is the result of hm_hiding_servers_list. */
void hm_hidden_sites_append(const struct hm_records *records, struct hm_bytes servers,
                            struct hm_buf *out);
