/* Checks virtual hosts against the records of scope dns.vhosts_allow. */
#pragma once

#include "core/state/state.h"

#define HM_REASON_BYTES sizeof((struct hm_outcome *)NULL)->reason

/* The vhosts_allow records. Valid until the next event is applied. */
struct hm_allowed {
    const struct hm_records *records;
    size_t first; /* the records are items first .. end - 1 */
    size_t end;
};

struct hm_allowed hm_state_allowed(const struct hm_records *records);
bool hm_state_allows(const struct hm_allowed *allowed, struct hm_bytes key);
/* Writes the reason why a virtual host is not allowed into `reason` (HM_REASON_BYTES). */
void hm_state_explain_outside(const struct hm_allowed *allowed, struct hm_bytes key, char *reason);
/* Returns how many bytes of `key` to print in a refusal reason. */
int hm_state_display_size(struct hm_bytes key);
