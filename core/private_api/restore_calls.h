/* Lets the control side of the role nginx delete the records of a restore. */
#pragma once

#include <hivemind/module.h>

/* Proposes the next step of the cleanup, if a step is due. Only for the hook `lead_tick`. */
void hm_module_prune_restore_records(struct hm_module_ctx *ctx);
