/* Which virtual hosts the records of scope vhosts_allow permit. */
#pragma once

#include "core/state/state.h"

#define HM_REASON_BYTES sizeof((struct hm_outcome *)NULL)->reason

/* What is allowed; valid until the next event. */
struct hm_allowed {
    const struct hm_records *records;
    size_t first; /* of the records that say so */
    size_t end;
};

struct hm_allowed hm_state_allowed(const struct hm_records *records);
bool hm_state_allows(const struct hm_allowed *allowed, struct hm_bytes key);
/* Writes why a virtual host is not allowed into an outcome's reason. */
void hm_state_tell_outside(const struct hm_allowed *allowed, struct hm_bytes key, char *reason);
/* How many bytes of a key are shown in a reason. */
int hm_state_shown(struct hm_bytes key);
