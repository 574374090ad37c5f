/* The rules that write the records of outage_records.h. Below feature level 10, the functions do
 * nothing. No function changes the index of the outcome.
 *
 * A service gets its record before its last config is removed, and loses the record after a new
 * config is committed. A node that has applied only some of the events of a request therefore never
 * mistakes a lost service for a withdrawn service. */
#pragma once

#include "core/state/state.h"

/* Records the services that only this failed host has. Call this before its config is removed. */
void hm_outage_rules_fail_host(struct hm_state *state, const struct hm_id *host,
                               const struct hm_name *name, struct hm_outcome *out);
/* Ends the outages of the host's committed config, and marks its services as deployed. */
void hm_outage_rules_apply_config(struct hm_state *state, const struct hm_id *host,
                                  struct hm_outcome *out);
/* Follows the committed changes of a site command, which must not point into the state. */
void hm_outage_rules_apply_sites(struct hm_state *state, const struct hm_change *changes,
                                 size_t count, struct hm_outcome *out);
/* Dismisses the outages of the service or host `name`. */
void hm_outage_rules_forget(struct hm_state *state, const struct hm_name *name,
                            struct hm_outcome *out);
/* Expires the lost services and sites that are due at or before the log time `until_ms`, and
 * deletes the dismissals whose reservations have ended. Sets the expiry of the services that a
 * recovery has lost. Call this before the due reservations end. */
void hm_outage_rules_expire(struct hm_state *state, uint64_t until_ms, struct hm_outcome *out);
