/* Invariants of the SWIM engine, asserted after every input. Message contents are validated on
 * input and never asserted here. */
#include "core/gossip/swim_internal.h"

#include "core/base/assert.h"

/* The `lossy` flag must be consistent with the probe history. */
static void check_history(const struct hm_swim_member *member)
{
    uint32_t failed = (uint32_t)__builtin_popcount(member->failures);
    HM_ASSERT(member->failures >> HM_SWIM_HISTORY == 0);
    HM_ASSERT(member->lossy ? failed > HM_SWIM_HISTORY_RECOVERED : failed < HM_SWIM_HISTORY_BAD);
}

static void check_member(const struct hm_swim *swim, size_t at)
{
    const struct hm_swim_member *member = &swim->members[at];
    HM_ASSERT(!hm_id_equal(&member->peer.id, &swim->config.self.id));
    HM_ASSERT(member->state >= HM_SWIM_STATE_ALIVE && member->state <= HM_SWIM_STATE_GONE);
    HM_ASSERT(member->confirmed <= HM_SWIM_CONFIRMERS_MAX);
    HM_ASSERT(member->refusals < HM_SWIM_REFUSALS); /* reset when the member becomes GONE */
    HM_ASSERT(member->probe.nacked <= member->probe.requested);
    HM_ASSERT(member->temporary || at == 0 || !member[-1].temporary); /* subjects come first */
    HM_ASSERT(swim->due <= hm_swim_member_due(member));               /* no timer is missed */
    check_history(member);
}

void hm_swim_check(const struct hm_swim *swim, hm_ms now)
{
    HM_ASSERT(swim->health <= HM_SWIM_HEALTH_MAX);
    HM_ASSERT(swim->indirect_count <= HM_SWIM_INDIRECT_MAX);
    HM_ASSERT(swim->incarnation >= swim->config.incarnation);
    for (size_t i = 0; i < hm_check_count(swim->count); i++) {
        check_member(swim, hm_check_at(swim->count, now, i));
    }
}
