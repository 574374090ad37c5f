/* Decides when the site rules of a host are retained (retained_rules.h), and when they end. The
 * functions do nothing below HM_FEATURE_1_2, and leave the index of the outcome unchanged. */
#pragma once

#include "core/state/state.h"

/* Keeps a compromised host from using up the records of all hosts. */
#define HM_RETAINED_RECORDS_PER_HOST_MAX 2048u

/* Retains the rules of a host that has failed or stopped, except an allowlist that is older than
 * the list of a running instance (allowlist_order.h). Call this before the host's config is
 * removed, so that the rules apply in every intermediate state. At a limit, records without an
 * effect of their own are evicted; a record that still does not fit is omitted. */
void hm_retention_begin(struct hm_state *state, const struct hm_id *host,
                        const struct hm_name *name, struct hm_outcome *out);

/* Ends the host's own rules for the sites that have a new or changed instance (after a return, only
 * the repeated and replaced rules), and the rules of other hosts for the settings that the host has
 * changed. Then retains the rules of its lost instances (core/service/lost_instance.h). Call this
 * after the host's new config and claims were applied. `before` is the previous encoded config, or
 * empty. */
void hm_retention_apply_config(struct hm_state *state, const struct hm_id *host,
                               const struct hm_name *name, struct hm_bytes before,
                               struct hm_outcome *out);

/* Ends all rules of a host. */
void hm_retention_end_host(struct hm_state *state, const struct hm_name *name,
                           struct hm_outcome *out);

/* Ends the rules that a name list forbids to its holder. The list of all lite clients covers every
 * host without an authorization record. */
void hm_retention_apply_name_list(struct hm_state *state, const struct hm_name_list *list,
                                  struct hm_outcome *out);

/* Returns true, with the refusal in `out`, if hm_retention_forget would end a rule that `origin`
 * could not announce itself. The same applies to the instances of `held`, the host with this name
 * that the removal brake holds (NULL: none). */
bool hm_retention_refuses_forget(const struct hm_state *state, const struct hm_member *origin,
                                 struct hm_bytes name, const struct hm_id *held,
                                 struct hm_outcome *out);
/* Ends the rules of the host with this name or, if that host has no record, of the service. */
void hm_retention_forget(struct hm_state *state, struct hm_bytes name, struct hm_outcome *out);
