#include "core/service/host_config.h"

#define LITE_BYTES_MAX (HM_WIRE_DATAGRAM_BYTES_MAX + 32u)

bool hm_host_config_fits_lite(struct hm_bytes config)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    return config.size <= LITE_BYTES_MAX &&
           hm_message_decode_only(config, HM_MSG_host_config, &arena, &message) == HM_OK;
}

size_t hm_host_config_cost(struct hm_bytes config)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(config, HM_MSG_host_config, &arena, &message) != HM_OK) {
        return 0;
    }
    const struct hm_host_config *host = &message.host_config;
    return 64u * (host->addresses_count + host->tags_count) +
           HM_SUM(host->services, host->services_count, service,
                  128u + 64u * (service->tags_count + service->vhosts_count));
}

uint32_t hm_host_config_claims(struct hm_bytes config, uint32_t max_count, struct hm_arena *arena,
                               struct hm_claim **out)
{
    struct hm_message message;
    uint32_t count = 0;
    if (hm_message_decode_only(config, HM_MSG_host_config, arena, &message) != HM_OK) {
        return 0;
    }
    const struct hm_host_config *host = &message.host_config;
    size_t wanted = HM_SUM(host->services, host->services_count, service, service->vhosts_count);
    max_count = hm_min((uint32_t)wanted, max_count);
    *out = hm_arena_alloc(arena, max_count, sizeof **out);
    HM_EACH(host->services, host->services_count, service) {
        for (uint32_t j = 0; j < service->vhosts_count && count < max_count; j++) {
            struct hm_claim claim = {service->vhosts[j].name, service->name};
            if (!HM_FIND(*out, count, one,
                         hm_bytes_equal(one->key, claim.key) &&
                             hm_name_equal(&one->owner, &claim.owner))) {
                (*out)[count++] = claim;
            }
        }
    }
    return count;
}
