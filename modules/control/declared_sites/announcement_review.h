/* Finds the parts of an announcement that declared sites override, or that bypass them. */
#pragma once

#include "core/state/records.h"

/* Appends one line for each warning about an untrusted instance. */
void hm_review_declared_sites(const struct hm_records *records, const struct hm_service *instance,
                              struct hm_buf *out);
