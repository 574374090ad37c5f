/* A worker's copy of the guards (core/sites/service_guards.h) of one service. The guards are not
 * part of struct hm_site, so that a request for a declared site neither copies nor parses them. */
#pragma once

#include "core/sites/service_guards.h"
#include "ngx_hivemind/routing/table/table.h"

/* Zero-initialize before the first lookup. */
struct hm_guard_lookup {
    struct hm_name service;
    uint64_t generation;
    size_t size;
    uint8_t text[HM_GUARDS_BYTES_MAX];
};

/* Returns the guards of a service, which are valid until the next call with this `lookup`. If the
 * table cannot be read, the guards refuse every request. */
[[nodiscard]] struct hm_bytes hm_guard_lookup_find(const struct hm_table *table,
                                                   const struct hm_name *service,
                                                   struct hm_guard_lookup *lookup);
