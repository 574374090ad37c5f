/* The file PATH-clock, which holds the highest timestamp of the replica in PATH.
 *
 * A replica sends timestamps that it has not committed: in version vectors while it is idle, and in
 * pushes. If its next writer started before such a timestamp, the peers would treat the replica as
 * rolled back, and the resync would discard that writer's changes.
 *
 * The file changes every second, so it is not flushed to disk. After a power failure, it may hold
 * an older timestamp. */
#pragma once

#include <stdint.h>

#define HM_STORE_CLOCK_SUFFIX "-clock"

/* Saves the timestamp of the replica in `path`. Errors are ignored, because a replica with a full
 * disk must still respond to its peers. */
void hm_store_save_clock(const char *path, uint64_t time);
/* Returns the saved timestamp of the replica in `path`, or 0 if the file is missing or corrupt. */
uint64_t hm_store_load_clock(const char *path);
