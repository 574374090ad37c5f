/* The addresses of this machine, for code that polls them on an event loop. Listing the addresses
 * is slow with many interfaces and can wait for a kernel lock, so the cache is refreshed in a
 * thread, after the kernel has reported a change. */
#pragma once

#include "core/io/os/interface_addresses.h"

struct hm_address_cache;

/* The result of hm_route_link_addrs. */
struct hm_link_list {
    struct hm_link_addr items[HM_ROUTE_LINK_ADDRS_MAX];
    size_t count;
};

/* Creates a cache, and fills it in the calling thread. */
struct hm_address_cache *hm_address_cache_new(void);
/* Waits for a running refresh, and frees the cache. Accepts NULL. */
void hm_address_cache_free(struct hm_address_cache *cache);
/* Refreshes the cache if necessary. Waits at most 20 ms; a later call applies a slower refresh. */
void hm_address_cache_update(struct hm_address_cache *cache);
/* Returns the list, which the cache owns and changes only in hm_address_cache_update. */
const struct hm_link_list *hm_address_cache_list(const struct hm_address_cache *cache);
