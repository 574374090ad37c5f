/* Sets the upgrade hold (core/state/membership/feature_hold.h) in a backup that is about to be
 * restored, because only the operator may make an upgrade final. The hold must be part of the first
 * state, because the committed feature level never decreases. */
#pragma once

#include "core/node/log_management/backup_check.h"

/* If the backup's feature level is below the level of `self`, adds the record of the hold's log to
 * check->state, and to the snapshot in check->states, which must have been retained. `self` will
 * bootstrap the log in `generation`. Does nothing if the backup already has the hold. */
void hm_upgrade_hold_add_to_backup(struct hm_backup_check *check, const struct hm_member *self,
                                   uint64_t generation);
