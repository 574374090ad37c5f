/* Turns a request_sites into changes of the records in declared_sites.h. */
#pragma once

#include "core/state/sites/site_batch.h"

/* Returns true if the state machine would accept the request now. Otherwise the refusal is in
 * `batch`, which must be zeroed. Changes nothing. */
HM_MUST_USE bool hm_state_accepts_sites(const struct hm_state *state,
                                        const struct hm_request_sites *request,
                                        struct hm_site_batch *batch);

/* Adds the records of HM_SCOPE_SITE_USES that belong to a name. A zeroed name has no uses. */
void hm_site_uses_collect(struct hm_records *uses, const struct hm_declared_name *name);
