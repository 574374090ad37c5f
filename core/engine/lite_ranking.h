/* Which of the candidates is to keep a lite host, by rendezvous hashing (see lite_keeper.h). */
#pragma once

#include "core/engine/lite_keeper.h"

/* The candidate with this id, valid until the candidates change; NULL: there is none. */
const struct hm_lite_keeper_candidate *hm_lite_candidate(const struct hm_lite_keeper *keeper,
                                                         const struct hm_id *id);
/* Is this node responsible for the lite host, by what all members know? The recorded keeper is
 * while it is a candidate; else the candidate that ranks first. */
bool hm_lite_is_ours(const struct hm_lite_keeper *keeper, const struct hm_lite_keeper_entry *entry);
