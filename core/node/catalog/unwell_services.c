/* The index remembers that a service is well only while it caches the service's availability, and
 * only if that cache alone has decided. No further record needs to invalidate the set, so the sites
 * count whether or not they are granted. */
#include "core/node/catalog/unwell_services.h"

#include "core/node/catalog/service_index.h"

static bool has_fault(const struct hm_service_availability *service)
{
    if (service->all.listed != 1u << HM_CONDITION_HEALTHY || service->all.unlisted) {
        return true;
    }
    return HM_FIND(service->sites, service->site_count, site,
                   site->role != HM_SITE_ROLE_REDIRECT &&
                       hm_service_availability_of(service, site->vhost).cause != HM_CAUSE_NONE);
}

static bool is_unwell(const struct hm_catalog *catalog, struct hm_indexed_service *offer)
{
    if (!offer->is_known_well) {
        const struct hm_service_availability *service = hm_catalog_availability(catalog, offer);
        if (has_fault(service)) {
            return true;
        }
        /* The cache notices a changed allowlist only when it is read. */
        offer->is_known_well = !(service->required & HM_SITE_RESTRICTED);
    }
    return hm_catalog_lost_sites(catalog, &offer->name).count > 0;
}

const struct hm_indexed_service *hm_unwell_services_next(const struct hm_catalog *catalog,
                                                         size_t *cursor)
{
    const struct hm_service_index *offers = hm_catalog_offers(catalog);
    while (*cursor < offers->count) {
        struct hm_indexed_service *offer = &offers->items[(*cursor)++];
        if (is_unwell(catalog, offer)) {
            return offer;
        }
    }
    return nullptr;
}
