#include "core/wire/service_refusals.h"

#include "core/wire/feature.h"
#include "core/wire/legacy_phrases.h"

struct hm_message hm_service_refusals_to_message(const struct hm_service_refusals *refusals,
                                                 uint32_t level, struct hm_arena *arena)
{
    if (level >= HM_FEATURE_3_0) {
        return (struct hm_message){.kind = HM_MSG_service_refusals, .service_refusals = *refusals};
    }
    struct hm_claim_refusal *claims =
        hm_arena_alloc(arena, refusals->services_count, sizeof *claims);
    for (uint32_t i = 0; i < refusals->services_count; i++) {
        claims[i] = refusals->services[i].claim;
    }
    return HM_MSG(refusals, claims, refusals->services_count);
}

struct hm_service_refusals hm_service_refusals_decode(struct hm_bytes encoded,
                                                      struct hm_arena *arena)
{
    struct hm_message message;
    if (hm_message_decode_only(encoded, HM_MSG_service_refusals, arena, &message) == HM_OK) {
        return message.service_refusals;
    }
    if (hm_message_decode_only(encoded, HM_MSG_refusals, arena, &message) != HM_OK) {
        return (struct hm_service_refusals){0};
    }
    uint32_t count = message.refusals.refusals_count;
    struct hm_service_refusal *services = hm_arena_alloc(arena, count, sizeof *services);
    struct hm_domain *vhosts = hm_arena_alloc(arena, count, sizeof *vhosts);
    for (uint32_t i = 0; i < count; i++) {
        const struct hm_claim_refusal *claim = &message.refusals.refusals[i];
        vhosts[i].name = hm_phrase_find_refused_vhost(claim->reason);
        services[i] = (struct hm_service_refusal){*claim, &vhosts[i], 1};
    }
    return (struct hm_service_refusals){services, count};
}
