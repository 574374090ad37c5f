/* Selects the lease holder of a lite client by rendezvous hashing (see lite_leases.h). */
#pragma once

#include "core/push/lite_leases.h"

/* Returns the candidate with this id, or NULL. The pointer is valid until the candidates change. */
const struct hm_lite_leases_candidate *hm_lite_candidate(const struct hm_lite_leases *leases,
                                                         const struct hm_id *id);
/* Returns true if this node is responsible for the lite client according to the replicated
 * state. The recorded lease holder is responsible while it is a candidate; otherwise the top-ranked
 * candidate is. */
bool hm_lite_is_own_client(const struct hm_lite_leases *leases,
                           const struct hm_lite_leases_entry *entry);
