/* Below feature level 10, a lost service has no record. This file derives such services from the
 * recently failed hosts and the retained events, which release 1.2 also stores in its snapshots. */
#pragma once

#include "core/state/outage_records.h"
#include "core/state/state.h"

/* A zeroed struct is an empty list. */
struct hm_unrecorded_losses {
    struct hm_lost_service *items; /* at most HM_LOST_SERVICES_MAX; some may have expired */
    size_t count;
};

/* Fills the empty list `out` with the services of failed hosts that have neither an instance nor a
 * record, unless a retained event shows a later withdrawal or dismissal. Decodes all retained
 * events if there is such a service. After the first event of a request, all voters get the same
 * list. */
void hm_unrecorded_losses_find(const struct hm_state *state, struct hm_unrecorded_losses *out);
void hm_unrecorded_losses_fini(struct hm_unrecorded_losses *losses);
