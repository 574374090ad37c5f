/* Suspicion timeouts, grace periods and the engine's next deadline. The node queries the
 * deadline after every message, and a control node can monitor a thousand members, so the
 * deadline is cached and recomputed only when a timer changes. */
#include "core/gossip/swim_internal.h"

#define SUSPICION_MIN_MS 550u  /* from suspect to gone, with all confirmations */
#define SUSPICION_MAX_MS 3000u /* from suspect to gone, without confirmations */
#define SILENCE_MS       2000u /* a stopping node becomes suspect if unresponsive this long */

/* Returns the suspicion timeout (Lifeguard's LHA-Suspicion), which falls logarithmically from
 * max to min with the number of confirmations c. `shrunk` is log(c + 1) / log(3 + 1) in
 * thousandths. */
static hm_ms suspicion_ms(const struct hm_swim_member *member)
{
    static const uint32_t shrunk[HM_SWIM_CONFIRMERS_MAX + 1] = {0, 500, 792, 1000};
    hm_ms range = SUSPICION_MAX_MS - SUSPICION_MIN_MS;
    return SUSPICION_MAX_MS - range * shrunk[member->confirmed] / 1000;
}

hm_ms hm_swim_state_due(const struct hm_swim_member *member)
{
    if (member->state == HM_SWIM_STATE_SUSPECT) {
        return member->since + suspicion_ms(member);
    }
    if (member->state == HM_SWIM_STATE_STOPPING) {
        hm_ms grace = member->since + member->grace_s * 1000u;
        hm_ms silence = member->host_up_at + SILENCE_MS;
        return hm_min(grace, silence);
    }
    return HM_NEVER;
}

static hm_ms probe_due(const struct hm_swim_probe *probe)
{
    hm_ms direct_until = probe->begun + probe->timeout_ms;
    hm_ms phase_until = probe->indirect ? direct_until + probe->timeout_ms : direct_until;
    return hm_min(probe->try_at, phase_until);
}

static void earlier_time(hm_ms *due, hm_ms other)
{
    *due = hm_min(other, *due);
}

hm_ms hm_swim_member_due(const struct hm_swim_member *member)
{
    hm_ms due = hm_swim_state_due(member);
    earlier_time(&due, member->regular_at);
    earlier_time(&due, member->probe.active ? probe_due(&member->probe) : member->urgent_at);
    return due;
}

void hm_swim_plan(struct hm_swim *swim)
{
    hm_ms due = HM_NEVER;
    for (size_t i = 0; i < swim->indirect_count; i++) {
        earlier_time(&due, swim->indirect_probes[i].until);
        earlier_time(&due, swim->indirect_probes[i].again_at);
    }
    for (size_t i = 0; i < swim->count; i++) {
        earlier_time(&due, hm_swim_member_due(&swim->members[i]));
    }
    swim->due = due;
}

hm_ms hm_swim_deadline(const struct hm_swim *swim)
{
    return swim->due;
}
