/* The wait of a restore for the rules that a new nginx inherits (core/state/sites/kept_rules.h). */
#pragma once

#include "modules/lib/installer/plan.h"

/* Waits up to 30 seconds until the nginx nodes of the other machines have reported their rules, and
 * warns of the nodes that have not. Returns at once unless the plan restores a backup, the restored
 * node runs, and this machine's nginx has not joined the cluster yet. */
void hm_setup_await_reports(const struct hm_setup_plan *plan);
