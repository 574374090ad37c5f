#include "core/node/catalog/lost_services.h"

#include "core/base/hash.h"
#include "core/base/memory.h"

#define SWEEP_MS 60000u

/* Removes the item in `slot`, and moves the last item there. */
static void remove_item(struct hm_lost_services *lost, uint32_t slot)
{
    uint32_t last = (uint32_t)--lost->count;
    hm_index_remove(&lost->by_name, hm_hash_name_nocase(&lost->items[slot].name), slot);
    if (slot != last) {
        lost->items[slot] = lost->items[last];
        hm_index_move(&lost->by_name, hm_hash_name_nocase(&lost->items[slot].name), last, slot);
    }
}

static void remove_service(struct hm_lost_services *lost, const struct hm_name *name)
{
    uint32_t found = HM_INDEX_FIND(&lost->by_name, hm_hash_name_nocase(name), slot,
                                   hm_name_equal_nocase(&lost->items[slot].name, name));
    if (found != HM_INDEX_END) {
        remove_item(lost, found);
    }
}

/* Frees the expired items. Readers skip such items, so doing this once a minute is enough. */
static void remove_expired(struct hm_lost_services *lost, uint64_t unix_ms)
{
    if (unix_ms < lost->next_sweep_ms) {
        return;
    }
    lost->next_sweep_ms = unix_ms + SWEEP_MS;
    for (size_t slot = lost->count; slot > 0; slot--) {
        if (lost->items[slot - 1].until_ms <= unix_ms) {
            remove_item(lost, (uint32_t)slot - 1);
        }
    }
}

void hm_lost_services_put(struct hm_lost_services *lost, const struct hm_lost_service *service,
                          const struct hm_service_index *offers)
{
    remove_service(lost, &service->name);
    if (!hm_service_index_find(offers, &service->name) && lost->count < HM_LOST_SERVICES_MAX) {
        hm_index_add(&lost->by_name, hm_hash_name_nocase(&service->name), (uint32_t)lost->count);
        HM_APPEND(lost->items, lost->count) = *service;
    }
}

void hm_lost_services_add(struct hm_lost_services *lost, const struct hm_name *host,
                          const struct hm_host_config *config,
                          const struct hm_service_index *offers, uint64_t failed_at)
{
    remove_expired(lost, failed_at);
    for (uint32_t i = 0; i < config->services_count; i++) {
        const struct hm_lost_service service = {config->services[i].name, *host,
                                                failed_at + HM_LOST_SERVICE_MS};
        hm_lost_services_put(lost, &service, offers);
    }
}

void hm_lost_services_remove(struct hm_lost_services *lost, const struct hm_host_config *config)
{
    for (uint32_t i = 0; i < config->services_count && lost->count; i++) {
        remove_service(lost, &config->services[i].name);
    }
}

void hm_lost_services_forget(struct hm_lost_services *lost, const struct hm_name *name)
{
    for (size_t slot = lost->count; slot > 0; slot--) {
        if (hm_name_equal_nocase(&lost->items[slot - 1].host, name)) {
            remove_item(lost, (uint32_t)slot - 1);
        }
    }
    remove_service(lost, name);
}

void hm_lost_services_fini(struct hm_lost_services *lost)
{
    hm_free(lost->items);
    hm_index_fini(&lost->by_name);
}
