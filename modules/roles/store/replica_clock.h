/* Keeps a replica's timestamps increasing across restarts and power failures, by means of its clock
 * file (clock_file.h). No function reports errors of that file. */
#pragma once

#include "modules/roles/store/replica.h"

/* Advances `replica->last` beyond every timestamp that the peers know from the previous run.
 * `now_ms` is Unix time. Call after the replica's rows and version vector are loaded. */
void hm_store_replica_restore_clock(struct hm_store_replica *replica, uint64_t now_ms);
/* Updates the clock file. Call before any timestamp of a batch reaches a peer. */
void hm_store_replica_save_clock(struct hm_store_replica *replica);
/* Flushes the clock file, and records there that no timestamp is lost. Call just before closing. */
void hm_store_replica_save_clean_stop(const struct hm_store_replica *replica);
