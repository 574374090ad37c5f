/* Backs up a replica's data before a full resync. */
#pragma once

#include "modules/roles/store/replica.h"

/* Appends the changes that the version vector `has` lacks to PATH.aside, as lines for `hivemind
 * store import`. `has.stable` is not trusted: it may have been agreed while this replica was not
 * listed, and the peer may have started empty. Only the peer's writers and `ended` show what it
 * received. Returns 0 once the changes are durable. Otherwise returns an errno value, and the file
 * has its previous contents. */
int hm_store_quarantine(struct hm_store_replica *replica, struct hm_store_vector has);
/* Writes all rows to PATH.before, as lines for `hivemind store import`, if there is enough disk
 * space. Version vectors cannot distinguish a row that the peers deleted from a row that they
 * lost in a rollback or restore, so PATH.aside may omit the last copy of a row. */
void hm_store_back_up_rows(struct hm_store_replica *replica);
