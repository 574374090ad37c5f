#include "core/node/catalog/service_counts.h"

#include "core/base/hash.h"
#include "core/base/hash_index.h"
#include "core/base/memory.h"
#include "core/node/catalog/instances.h"

const char *const hm_instance_state_names[HM_INSTANCE_STATES] = {
    [HM_INSTANCE_HEALTHY] = "healthy",   [HM_INSTANCE_SUSPECT] = "suspect",
    [HM_INSTANCE_FAILING] = "failing",   [HM_INSTANCE_WAITING] = "waiting",
    [HM_INSTANCE_DRAINING] = "draining",
};

struct seen {
    const struct hm_name *name;
    bool up;
};

struct seen_services {
    struct hm_index by_name;
    struct seen *items;
    size_t count;
};

static struct seen *mark_service(struct seen_services *all, const struct hm_name *name)
{
    uint64_t hash = hm_hash_name_nocase(name);
    uint32_t at =
        HM_INDEX_FIND(&all->by_name, hash, slot, hm_name_equal_nocase(all->items[slot].name, name));
    if (at == HM_INDEX_END) {
        at = (uint32_t)all->count;
        hm_index_add(&all->by_name, hash, at);
        HM_APPEND(all->items, all->count) = (struct seen){.name = name};
    }
    return &all->items[at];
}

static enum hm_instance_state state_of(const struct hm_catalog_instance *instance)
{
    return instance->service->draining                      ? HM_INSTANCE_DRAINING
           : instance->service->health >= HM_HEALTH_FAILING ? HM_INSTANCE_FAILING
           : !instance->served                              ? HM_INSTANCE_WAITING
           : instance->suspect                              ? HM_INSTANCE_SUSPECT
                                                            : HM_INSTANCE_HEALTHY;
}

static void add_down(struct hm_service_counts_tally *tally, const struct hm_name *service)
{
    if (tally->services_down++ < tally->down_max) {
        tally->down[tally->services_down - 1] = service;
    }
}

void hm_service_counts_tally(const struct hm_catalog *catalog, uint64_t unix_ms,
                             struct hm_service_counts_tally *out)
{
    struct seen_services all = {0};
    size_t cursor = 0;
    *out = (struct hm_service_counts_tally){.down = out->down, .down_max = out->down_max};
    for (const struct hm_catalog_host *host; (host = hm_catalog_next_host(catalog, &cursor));) {
        HM_EACH(host->config->services, host->config->services_count, service) {
            struct hm_catalog_instance instance = hm_catalog_instance_of(host, service);
            enum hm_instance_state state = state_of(&instance);
            struct seen *seen = mark_service(&all, &service->name);
            seen->up |= state == HM_INSTANCE_HEALTHY || state == HM_INSTANCE_SUSPECT;
            out->instances[state]++;
        }
    }
    out->services = all.count;
    for (size_t i = 0; i < all.count; i++) {
        if (!all.items[i].up) {
            add_down(out, all.items[i].name);
        }
    }
    cursor = 0;
    for (const struct hm_name *lost;
         (lost = hm_catalog_next_lost_service(catalog, unix_ms, &cursor));) {
        out->services++;
        add_down(out, lost);
    }
    hm_index_fini(&all.by_name);
    hm_free(all.items);
}
