/* Sets of site rules, in the line format of retained_rules.h. The state machine applies these
 * functions, so a change requires a new feature level. */
#pragma once

#include "core/service/tags.h"
#include "core/state/retained_rules.h"

#define HM_RULE_PUBLIC HM_ALLOW_TAG HM_ALLOW_ANY
/* Twice the size of all tags of an instance. */
#define HM_RULE_SET_BYTES_MAX 4096u

/* Returns true for an explicit allowlist, and for HM_RULE_PUBLIC. */
bool hm_rule_is_access_tag(struct hm_bytes rule);
/* Returns true if two rules are values of the same setting. */
bool hm_rules_share_setting(struct hm_bytes a, struct hm_bytes b);
/* Returns true if the set has the rule, and the rule has not ended. */
bool hm_rule_set_has(struct hm_bytes set, struct hm_bytes rule);
/* Returns true if the set has the rule, whether or not the rule has ended. */
bool hm_rule_set_mentions(struct hm_bytes set, struct hm_bytes rule);
/* Returns true if the set has a rule that has not ended. */
bool hm_rule_set_is_active(struct hm_bytes set);
/* Adds the `rules` that have not ended. A set that exceeds its limit denies all clients. */
void hm_rule_set_add(struct hm_buf *set, struct hm_bytes rules);
/* Appends the line of a rule, without a check for duplicates or for the limit. */
void hm_rule_set_append(struct hm_buf *set, struct hm_bytes rule, bool is_guard);
/* Turns the routes of a set into guards. */
void hm_rule_set_demote_routes(struct hm_buf *set);
/* Adds the rules of `source` as ended rules, as far as they fit. Skips the rules of `except`, and
 * HM_RULE_PUBLIC, which is a change each time that it is announced. */
void hm_rule_set_add_ended(struct hm_buf *set, struct hm_bytes source, struct hm_bytes except);

/* Fills the empty table `sets` with one record for each site and service of a host config, under
 * the key of retained_rules.h. A set that exceeds its limit gets an allowlist that denies all
 * clients. With the cluster's records in `cluster`, which may be NULL, the sets also reflect the
 * stored allowlists and the rejected virtual hosts. */
void hm_rule_sets_collect(struct hm_records *sets, const struct hm_host_config *config,
                          const struct hm_name *host, const struct hm_records *cluster);
/* Returns a view of the set with this key, which is empty if there is no such record. */
struct hm_bytes hm_rule_sets_find(const struct hm_records *sets, struct hm_bytes key);
/* Returns true if the site is granted to the service, and sets `owner` to the name in the grant. */
bool hm_rule_site_is_granted(const struct hm_records *cluster, const struct hm_retained_key *key,
                             struct hm_name *owner);
