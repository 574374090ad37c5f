/* Detects when the whole machine was halted: the host of a virtual machine may stop it for a part
 * of each tenth of a second. A thread with the highest priority notices that, because nothing else
 * can delay it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Starts the detection. All times use CLOCK_MONOTONIC. Without the privilege to raise its
 * priority (root), the thread detects nothing. */
void still_watch(void);
/* Stops the detection, and retains the recorded stalls. */
void still_end(void);
/* Returns true if the machine stalled at any time from `from_ns` to `to_ns`. */
bool still_within(uint64_t from_ns, uint64_t to_ns);
/* Returns the total duration of the stalls in that interval. */
uint64_t still_ns(uint64_t from_ns, uint64_t to_ns);
