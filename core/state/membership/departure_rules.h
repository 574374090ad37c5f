/* The rules that write the records of departures.h. No function changes the index of the outcome.
 */
#pragma once

#include "core/state/membership/departures.h"
#include "core/state/state.h"

/* Record a departure. Call these functions before the host's config is removed. */
void hm_departure_rules_remove_member(struct hm_state *state, const struct hm_member *member,
                                      enum hm_removal_reason reason, struct hm_outcome *out);
void hm_departure_rules_expire_lite(struct hm_state *state, const struct hm_lite *lite,
                                    struct hm_outcome *out);
/* Deletes the record of a node or lite client that has returned, and marks the records of its
 * predecessors with the same name. */
void hm_departure_rules_admit(struct hm_state *state, const struct hm_id *id,
                              const struct hm_name *name, struct hm_outcome *out);
/* Marks the records of a machine that was forgotten or revoked, and of its nginx node. */
void hm_departure_rules_dismiss(struct hm_state *state, const struct hm_name *name,
                                struct hm_outcome *out);
/* Marks the records of a machine whose name list is deleted together with its authorization. */
void hm_departure_rules_lose_name_list(struct hm_state *state, const struct hm_name *name,
                                       struct hm_outcome *out);
/* Deletes the records beyond HM_DEPARTURES_MAX. Call this after each request. */
void hm_departure_rules_trim(struct hm_state *state, struct hm_outcome *out);
/* Derives the records from the retained events up to `last_index`, unless the state has records.
 * A backup of release 1.3 has only the events, and the journal of a cluster that release 2.0
 * restored from such a backup begins with that state. */
void hm_departure_rules_adopt_events(struct hm_state *state, uint64_t last_index,
                                     struct hm_outcome *out);
