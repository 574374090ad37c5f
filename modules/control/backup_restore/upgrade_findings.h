/* Finds what release 2.0 would serve differently after the restore of a backup of release 1.3. The
 * search reads that release's records and tags, but evaluates only the rules of this release. */
#pragma once

#include "core/state/state.h"

#include <jansson.h>

#define HM_FINDINGS_FORCE_HELP \
    "Accept a backup of release 1.3 although this release would serve some sites differently"

struct hm_upgrade_finding {
    const char *kind; /* a static keyword for programs */
    struct hm_buf text;
    struct hm_buf cure; /* what to change while release 1.3 still runs */
};

/* A zeroed struct is an empty list. */
struct hm_upgrade_findings {
    struct hm_upgrade_finding *items;
    size_t count;
};

/* Appends the findings for the state of a backup. A backup of this release has none. */
void hm_upgrade_findings_find(const struct hm_state *state, struct hm_upgrade_findings *out);
/* Prints the findings to standard output. Prints nothing for an empty list. */
void hm_upgrade_findings_print(const struct hm_upgrade_findings *findings);
/* Returns a new JSON array. */
json_t *hm_upgrade_findings_json(const struct hm_upgrade_findings *findings);
/* Returns true if there is no finding, or if `is_forced`. Otherwise prints an error. */
bool hm_upgrade_findings_accept(const struct hm_upgrade_findings *findings, bool is_forced);
/* Finds and prints the findings, and returns the result of hm_upgrade_findings_accept. */
bool hm_upgrade_findings_permit_restore(const struct hm_state *state, bool is_forced);
void hm_upgrade_findings_fini(struct hm_upgrade_findings *findings);
