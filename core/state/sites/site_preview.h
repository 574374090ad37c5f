/* The records that a request_sites would leave, for the reviews of commands. The state machine does
 * not use this file. */
#pragma once

#include "core/state/sites/site_batch.h"

/* A zeroed struct is valid. */
struct hm_site_preview {
    struct hm_site_batch batch;
    /* Only for lookups. An unchanged record has the same address as in the state, so the table is
     * valid until the state changes. */
    struct hm_records records;
    struct hm_records changed; /* owns the other records */
    /* The undeclared names that end, because their claims begin to wait. Their grants remain in
     * `records`, so that the names still have rules to report. The scope is HM_SCOPE_VHOSTS. */
    struct hm_records ended;
};

/* Fills a zeroed preview from an untrusted request. Returns false if the state machine would refuse
 * the request; the refusal is then in `batch`. */
HM_MUST_USE bool hm_site_preview_make(struct hm_site_preview *preview, const struct hm_state *state,
                                      const struct hm_request_sites *request);
/* Sets `records` of a zeroed preview to `old` with other rules, as if a command had changed them.
 * `rules` has records of the kinds in kept_kinds.h, which are copied. An empty value deletes the
 * record, and the grant of a declaration. */
void hm_site_preview_replace(struct hm_site_preview *preview, const struct hm_records *old,
                             const struct hm_records *rules);
void hm_site_preview_fini(struct hm_site_preview *preview);
