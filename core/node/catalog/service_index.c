#include "core/node/catalog/service_index.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/base/search.h"

#include <string.h>

static struct hm_offer *find_offer(const struct hm_offers *offers, const struct hm_name *service)
{
    uint32_t at = HM_INDEX_FIND(&offers->by_name, hm_hash_name_nocase(service), slot,
                                hm_name_equal_nocase(&offers->items[slot].name, service));
    return at == HM_INDEX_END ? NULL : &offers->items[at];
}

static struct hm_offer *add_offer(struct hm_offers *offers, const struct hm_name *service)
{
    hm_index_add(&offers->by_name, hm_hash_name_nocase(service), (uint32_t)offers->count);
    HM_APPEND(offers->items, offers->count) = (struct hm_offer){.name = *service};
    return &offers->items[offers->count - 1];
}

/* Removes an offer, and moves the last offer into its slot. */
static void remove_offer(struct hm_offers *offers, struct hm_offer *offer)
{
    uint32_t slot = (uint32_t)(offer - offers->items);
    uint32_t last = (uint32_t)--offers->count;
    hm_index_remove(&offers->by_name, hm_hash_name_nocase(&offer->name), slot);
    hm_free(offer->hosts);
    *offer = offers->items[last];
    hm_index_move(&offers->by_name, hm_hash_name_nocase(&offer->name), last, slot);
}

static int compare_hosts(const struct hm_catalog_host *a, const struct hm_catalog_host *b)
{
    int order = memcmp(a->name.text, b->name.text, sizeof a->name.text);
    return order ? order : hm_id_compare(&a->id, &b->id);
}

static size_t find_host_index(const struct hm_offer *offer, const struct hm_catalog_host *host,
                              bool *found)
{
    size_t index = HM_SEARCH(offer->count, at, compare_hosts(offer->hosts[at], host) < 0);
    *found = index < offer->count && compare_hosts(offer->hosts[index], host) == 0;
    return index;
}

const struct hm_offer *hm_service_index_find(const struct hm_offers *offers,
                                             const struct hm_name *service)
{
    return find_offer(offers, service);
}

const struct hm_name *hm_service_index_next(const struct hm_offers *offers, size_t *cursor)
{
    return *cursor < offers->count ? &offers->items[(*cursor)++].name : NULL;
}

void hm_service_index_add(struct hm_offers *offers, const struct hm_name *service,
                          const struct hm_catalog_host *host)
{
    struct hm_offer *offer = find_offer(offers, service);
    if (!offer) {
        offer = add_offer(offers, service);
    }
    bool found;
    size_t at = find_host_index(offer, host, &found);
    if (!found) {
        HM_INSERT(offer->hosts, offer->count, at) = host;
    }
}

void hm_service_index_remove(struct hm_offers *offers, const struct hm_name *service,
                             const struct hm_catalog_host *host)
{
    struct hm_offer *offer = find_offer(offers, service);
    bool found = false;
    size_t at = offer ? find_host_index(offer, host, &found) : 0;
    if (!found) {
        return; /* the host has two services with this name, and the first call removed the host */
    }
    HM_REMOVE(offer->hosts, offer->count, at, 1);
    if (offer->count == 0) {
        remove_offer(offers, offer);
    }
}

void hm_service_index_fini(struct hm_offers *offers)
{
    HM_FREE_ALL(offers->items, offers->count, offer, hm_free(offer->hosts));
    hm_index_fini(&offers->by_name);
    *offers = (struct hm_offers){0};
}
