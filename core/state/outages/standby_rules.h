/* The rules that write the records of standby_records.h. No function changes the index of the
 * outcome. */
#pragma once

#include "core/state/outages/standby_records.h"
#include "core/state/state.h"

/* Call this before a host's config is replaced with `config`, which is empty if the host withdraws
 * all its instances. */
void hm_standby_rules_replace_config(struct hm_state *state, const struct hm_id *host,
                                     const struct hm_name *name, struct hm_bytes config,
                                     struct hm_outcome *out);
/* Call this before the config of a failed host is removed. */
void hm_standby_rules_fail_host(struct hm_state *state, const struct hm_id *host,
                                const struct hm_name *name, struct hm_outcome *out);
/* Dismisses the losses of the service `name`. The failures of the host `name` become withdrawals.
 */
void hm_standby_rules_forget(struct hm_state *state, const struct hm_name *name,
                             struct hm_outcome *out);
