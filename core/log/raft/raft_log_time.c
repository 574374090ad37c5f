/* Derives the timestamps of log entries from the wall clocks of the voters. */
#include "core/log/raft/raft_internal.h"

/* The leader uses its own clock while it is within this distance of the voters' clocks, so that
 * time advances smoothly. */
#define CLOCK_TRUST_MS 10000u

void hm_raft_set_wall(struct hm_raft *raft, hm_ms now, uint64_t wall_ms)
{
    raft->now = hm_max(now, raft->now);
    raft->clock = (struct raft_clock){.known = wall_ms != 0, .offset = wall_ms - raft->now};
}

uint64_t raft_clock_read(const struct hm_raft *raft, const struct raft_clock *clock)
{
    return clock->known ? raft->now + clock->offset : 0;
}

void raft_clock_note(const struct hm_raft *raft, struct raft_clock *clock, uint64_t wall_ms)
{
    if (wall_ms != 0) {
        *clock = (struct raft_clock){.known = true, .offset = wall_ms - raft->now};
    }
}

/* Returns the latest time that a majority of the voters' clocks have reached, which is the
 * median if all are known. If a majority of clocks is correct, the result never exceeds every
 * correct clock, because any majority includes a correct clock. An unknown clock counts as 0. */
static uint64_t majority_time(const struct hm_raft *raft)
{
    uint64_t clocks[HM_RAFT_VOTERS_MAX];
    for (uint32_t i = 0; i < raft->voters_count; i++) {
        const struct raft_peer *peer = raft_peer_find(raft, &raft->voters[i].id);
        clocks[i] = raft_clock_read(raft, peer ? &peer->clock : &raft->clock);
    }
    return raft_voters_quorum(raft->voters, raft->voters_count, clocks);
}

uint64_t hm_raft_time(struct hm_raft *raft, hm_ms now)
{
    raft->now = hm_max(now, raft->now);
    uint64_t median = majority_time(raft);
    uint64_t own = raft_clock_read(raft, &raft->clock);
    uint64_t clock_skew = own > median ? own - median : median - own;
    return median != 0 && own != 0 && clock_skew <= CLOCK_TRUST_MS ? own : median;
}
