/* The file PATH-clock, which holds the highest timestamps of the replica in PATH and of its peers.
 *
 * A replica sends timestamps that it has not committed: in version vectors while it is idle, and in
 * pushes. If its next writer started before such a timestamp, the peers would treat the replica as
 * rolled back, and the resync would discard that writer's changes.
 *
 * The replica's own timestamp changes every second, so it is not flushed to disk, and a power
 * failure can lose it. It may also come from a fast clock. The peers' timestamp covers both cases,
 * and is flushed less often.
 *
 * Write errors are ignored, because a replica with a full disk must still respond to its peers. */
#pragma once

#include <stdint.h>

#define HM_STORE_CLOCK_SUFFIX "-clock"

/* A missing or corrupt value is 0. */
struct hm_store_saved_clock {
    uint64_t own_time;  /* the replica's highest timestamp */
    uint64_t peer_time; /* the highest timestamp that the replica has accepted from a peer */
    uint64_t boot_id;   /* hm_boot_id() while the replica is open; 0 after a clean stop */
};

/* Saves only `own_time` for the replica in `path`, without a flush. */
void hm_store_save_clock(const char *path, uint64_t own_time);
/* Saves all values for the replica in `path`, and flushes the file. */
void hm_store_flush_clock(const char *path, struct hm_store_saved_clock clock);
/* Returns the saved values of the replica in `path`. */
[[nodiscard]] struct hm_store_saved_clock hm_store_load_clock(const char *path);
