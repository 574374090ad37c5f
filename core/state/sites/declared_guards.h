/* The guards (core/sites/service_guards.h) that the records of declared sites give a service. */
#pragma once

#include "core/base/hash_index.h"
#include "core/sites/service_guards.h"
#include "core/state/view/records.h"

/* Writes the guards to an empty buffer. Reads every declaration that names the service. */
void hm_declared_guards_write(const struct hm_records *records, const struct hm_name *service,
                              struct hm_buf *out);

/* The guards of the services that were looked up. A zeroed struct is empty. */
struct hm_guard_cache {
    struct hm_cached_guards *items;
    size_t count;
    struct hm_index by_service;
};

/* Returns the guards of a service, which are valid until hm_guard_cache_fini. The declarations in
 * `records` must be the same as in the earlier calls. */
[[nodiscard]] struct hm_bytes hm_guard_cache_find(struct hm_guard_cache *cache,
                                                  const struct hm_records *records,
                                                  const struct hm_name *service);
/* Frees the cache and leaves it empty. */
void hm_guard_cache_fini(struct hm_guard_cache *cache);
