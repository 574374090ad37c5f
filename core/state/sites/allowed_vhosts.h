/* Checks virtual hosts against the records of scope dns.vhosts_allow. */
#pragma once

#include "core/state/state.h"

#define HM_REASON_BYTES sizeof((struct hm_outcome *)NULL)->reason

/* The vhosts_allow records. Valid until the next event is applied. */
struct hm_allowed_vhosts {
    const struct hm_records *records;
    size_t first; /* the records are items first .. end - 1 */
    size_t end;
};

struct hm_allowed_vhosts hm_state_allowed_vhosts(const struct hm_records *records);
bool hm_state_allows_vhost(const struct hm_allowed_vhosts *allowed, struct hm_bytes key);
/* Returns true if `key` is a valid name that is not reserved, so that only its domain decides
 * whether the name is allowed. */
bool hm_state_is_ordinary_vhost(const struct hm_allowed_vhosts *allowed, struct hm_bytes key);
/* Appends the allowed domains for display, as in "corp.internal, lab.internal". Adds no further
 * domain once `out` has HM_REASON_BYTES. */
void hm_state_list_allowed_domains(const struct hm_allowed_vhosts *allowed, struct hm_buf *out);
/* Writes the reason why a virtual host is not allowed into `reason` (HM_REASON_BYTES). */
void hm_state_explain_outside(const struct hm_allowed_vhosts *allowed, struct hm_bytes key,
                              char *reason);
/* Returns how many bytes of `key` to print in a refusal reason. */
int hm_state_display_size(struct hm_bytes key);
