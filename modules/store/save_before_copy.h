/* Saves what a replica has, before it takes a fresh copy of another one. */
#pragma once

#include "modules/store/replica.h"

/* Writes what no other replica has to a file, as lines for `hivemind store import`. `stable` of the
 * other one does not count: it was agreed on without this one, if that was off the list, and the
 * other one may have begun empty. What it really got is with its writers, or up to `ended`. False:
 * there is no room for it. */
bool hm_store_put_aside(struct hm_store_replica *replica, struct hm_store_vector has);
/* Writes all rows to a file, as lines for `hivemind store import`, where the disk has room to
 * spare. Version vectors cannot tell a row that the others have deleted from one that they have
 * lost, as by an older image or a restore, so PATH.aside may leave out the last copy of a row. */
void hm_store_keep_rows(struct hm_store_replica *replica);
