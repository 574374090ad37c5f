#include "core/gossip/join_batch.h"

#define HALF_LIFE_MS      4000u /* half-life of the count of recent joins */
#define DELAY_PER_JOIN_MS 2u    /* delay added per recent join */
#define WAIT_MAX_MS       400u
#define BATCH_JOINS_MAX   10000u

/* Halves the count for each HALF_LIFE_MS that has passed, and returns it. */
static uint32_t count_recent(struct hm_join_batch *batch, hm_ms now)
{
    for (; batch->count && now >= batch->since + HALF_LIFE_MS; batch->since += HALF_LIFE_MS) {
        batch->count /= 2;
    }
    if (batch->count == 0) {
        batch->since = now;
    }
    return batch->count;
}

void hm_join_batch_add(struct hm_join_batch *batch, hm_ms now, uint32_t count)
{
    uint32_t before = count_recent(batch, now);
    HM_ASSERT(before <= BATCH_JOINS_MAX);
    batch->count = count < BATCH_JOINS_MAX - before ? before + count : BATCH_JOINS_MAX;
}

hm_ms hm_join_batch_wait(struct hm_join_batch *batch, hm_ms now)
{
    hm_ms wait = (hm_ms)count_recent(batch, now) * DELAY_PER_JOIN_MS;
    return hm_min(wait, WAIT_MAX_MS);
}
