/* Sets the upgrade hold (core/state/feature_hold.h) in a backup that is about to be restored. The
 * hold must be part of the first state, because the committed feature level never decreases. */
#pragma once

#include "core/node/log_management/backup_check.h"

/* Adds the record of the hold's log to check->state, and to the snapshot in check->states, which
 * must have been retained. `voter` will bootstrap the log in `generation`. Does nothing if the
 * backup already has the hold. */
void hm_upgrade_hold_add_to_backup(struct hm_backup_check *check, const struct hm_voter *voter,
                                   uint64_t generation);
