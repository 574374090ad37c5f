/* The order in which announcements have changed the allowlist of a site, from HM_FEATURE_1_3.
 * rule_retention.h needs the order when an instance departs.
 *
 * The key of a record is the site. Each line of the value is "RANK RULE", newest first, with a rule
 * in the format of retained_rules.h. A rule without a line has rank 0. At a limit, the record is
 * deleted or omitted, so that no rule is newer than another rule. */
#pragma once

#include "core/state/state.h"

#define HM_SCOPE_ALLOWLIST_ORDER "vhosts_order"

/* Returns the rank of a rule. A newer rule has a higher rank. */
uint64_t hm_allowlist_order_rank(const struct hm_state *state, struct hm_bytes site,
                                 struct hm_bytes rule);
/* Returns the highest rank, or 0 if the site has no record. */
uint64_t hm_allowlist_order_newest(const struct hm_state *state, struct hm_bytes site);
/* Gives one new rank to the allowlists in the rule set `changed`, if there are any. This function
 * and the next function leave the index of the outcome unchanged. */
void hm_allowlist_order_add(struct hm_state *state, struct hm_bytes site, struct hm_bytes changed,
                            struct hm_outcome *out);
/* Deletes the record of a site, if there is such a record. */
void hm_allowlist_order_delete(struct hm_state *state, struct hm_bytes site,
                               struct hm_outcome *out);
