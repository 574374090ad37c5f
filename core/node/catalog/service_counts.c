#include "core/node/catalog/service_counts.h"

#include "core/node/catalog/service_index.h"
#include "core/node/catalog/unwell_services.h"

#include <string.h>

const char *const hm_instance_state_names[HM_INSTANCE_STATES] = {
    [HM_INSTANCE_HEALTHY] = "healthy",   [HM_INSTANCE_SUSPECT] = "suspect",
    [HM_INSTANCE_FAILING] = "failing",   [HM_INSTANCE_WAITING] = "waiting",
    [HM_INSTANCE_DRAINING] = "draining",
};

void hm_service_counts_tally(const struct hm_catalog *catalog, struct hm_service_counts_tally *out)
{
    const struct hm_service_index *offers = hm_catalog_offers(catalog);
    *out = (struct hm_service_counts_tally){.services = offers->count};
    memcpy(out->instances, offers->instance_counts, sizeof out->instances);
    const struct hm_indexed_service *offer;
    for (size_t cursor = 0; (offer = hm_unwell_services_next(catalog, &cursor));) {
        out->services_down +=
            !hm_instance_set_has_passing(&hm_catalog_availability(catalog, offer)->all);
    }
    struct hm_name lost;
    for (size_t cursor = 0; hm_catalog_next_lost_service(catalog, &cursor, &lost);) {
        out->services++;
        out->services_down++;
    }
    struct hm_name absent;
    for (size_t cursor = 0; hm_catalog_next_absent_service(catalog, &cursor, &absent);) {
        out->services++;
        out->services_down++;
    }
}
