/* An index from service names to the instances of each service, with counters of their states. */
#pragma once

#include "core/base/hash_index.h"
#include "core/node/catalog/catalog.h"

/* One service in the config of a host. A position stays valid when the host replaces its config,
 * so that the usual change, a new health state, moves nothing in the index. */
struct hm_indexed_instance {
    const struct hm_catalog_host *host;
    uint32_t position; /* index in host->config->services */
};

/* A service and its instances. */
struct hm_indexed_service {
    struct hm_name name;
    struct hm_indexed_instance *items;            /* sorted by host name, host id and position */
    size_t count;                                 /* at least 1 */
    struct hm_service_availability *availability; /* a cache; NULL: not evaluated since a change */
    uint64_t declarations_version;                /* of the scope of sites, at that evaluation */
    bool is_known_well; /* a cache of unwell_services.c, which ends with `availability` */
};

/* A zeroed struct is an empty index. */
struct hm_service_index {
    struct hm_indexed_service *items;
    size_t count;
    struct hm_index by_name;                      /* case-insensitive */
    uint64_t instance_counts[HM_INSTANCE_STATES]; /* the items of all services, by state */
};

/* Returns the instances of a service, or NULL if no host provides the service. The result is valid
 * until the next change. */
const struct hm_indexed_service *hm_service_index_find(const struct hm_service_index *offers,
                                                       const struct hm_name *service);
/* Iterates over the names of all services. Start with `*cursor` 0. Returns NULL at the end. */
const struct hm_name *hm_service_index_next(const struct hm_service_index *offers, size_t *cursor);
/* Evaluates an offer of the index under its split in `view`, unless the result is cached. Only the
 * declared sites are marked as granted. The result is valid until the next change. */
const struct hm_service_availability *
hm_service_index_availability(const struct hm_service_index *offers,
                              const struct hm_indexed_service *offer, const struct hm_view *view);
/* Drops the cached availability of a service whose split or declared names have changed; for NULL,
 * of all services. */
void hm_service_index_invalidate(struct hm_service_index *offers, const struct hm_name *service);

/* A change of one host's instances that has not happened. */
struct hm_proposed_change {
    struct hm_id host;
    /* Gives its tags and virtual hosts to the instance with the same port and address, which keeps
     * its condition. nullptr: the host loses all its instances. */
    const struct hm_service *replacement;
};

/* Adds the instances of an offer to the empty `out`, as they are after `change`, which may be
 * nullptr. Also adds the declared names in `view` that use the service. */
void hm_indexed_service_evaluate(const struct hm_indexed_service *offer, const struct hm_view *view,
                                 const struct hm_split *split,
                                 const struct hm_proposed_change *change,
                                 struct hm_service_availability *out);
/* Reads the split of a service, and returns the value of its record. Both are empty if the service
 * has no valid split. */
struct hm_bytes hm_service_split(const struct hm_view *view, const struct hm_name *service,
                                 struct hm_split *out);
/* Updates the index after the name, the config or the suspicion of `host` has changed. `before` is
 * a copy of the host from before the change. Either config may be NULL. The host must not move in
 * memory while it has a config. */
void hm_service_index_update(struct hm_service_index *offers, const struct hm_catalog_host *host,
                             const struct hm_catalog_host *before);
void hm_service_index_fini(struct hm_service_index *offers);
