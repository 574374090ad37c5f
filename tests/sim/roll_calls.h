#pragma once

#include "tests/sim/run.h"

/* The seed selects a risk of the roll call. The small cluster starts its roll calls early, and the
 * large cluster has the product's threshold and grace period. */
bool sim_roll_call(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
bool sim_roll_call_large(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
