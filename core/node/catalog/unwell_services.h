/* The unwell services of a catalog: a superset of the services that have an outage, or an instance
 * that is not healthy or that a split excludes. Whoever looks for faults can skip the others. */
#pragma once

#include "core/node/catalog/catalog.h"

/* Iterates over the unwell services, in the order of the index. Start with `*cursor` 0. Returns
 * nullptr at the end. Reads only the instances of the services that have changed since an earlier
 * iteration. The result is valid until the catalog changes. */
[[nodiscard]] const struct hm_indexed_service *
hm_unwell_services_next(const struct hm_catalog *catalog, size_t *cursor);
