/* An index from service names to the hosts that provide each service. */
#pragma once

#include "core/base/hash_index.h"
#include "core/node/catalog/catalog.h"

/* A service and the hosts that provide it. */
struct hm_offer {
    struct hm_name name;
    const struct hm_catalog_host **hosts; /* sorted by host name, without duplicates */
    size_t count;
};

/* A zeroed struct is an empty index. */
struct hm_offers {
    struct hm_offer *items;
    size_t count;
    struct hm_index by_name; /* case-insensitive */
};

/* Returns the hosts of a service, or NULL if no host provides the service. The result is valid
 * until the next change. */
const struct hm_offer *hm_service_index_find(const struct hm_offers *offers,
                                             const struct hm_name *service);
/* Iterates over the names of all services. Start with `*cursor` 0. Returns NULL at the end. */
const struct hm_name *hm_service_index_next(const struct hm_offers *offers, size_t *cursor);
/* Adds a host to a service, unless the host is already listed. The host must not move in memory
 * or change its name until it is removed. */
void hm_service_index_add(struct hm_offers *offers, const struct hm_name *service,
                          const struct hm_catalog_host *host);
/* Removes a host from a service. Does nothing if the host is not listed. */
void hm_service_index_remove(struct hm_offers *offers, const struct hm_name *service,
                             const struct hm_catalog_host *host);
void hm_service_index_fini(struct hm_offers *offers);
