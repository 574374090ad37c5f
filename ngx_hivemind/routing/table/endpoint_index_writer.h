/* Builds the index of a service's route (endpoint_index.h). */
#pragma once

#include "ngx_hivemind/routing/table/endpoint_index.h"

/* What the index needs to know about one endpoint. */
struct hm_indexed_endpoint {
    uint64_t position;
    uint64_t cookie;
    uint32_t weight; /* at least 1; the weights of all endpoints add up to at most UINT32_MAX */
    enum hm_tier tier;
    struct hm_bytes sites; /* 32-bit pool ids; empty: HM_POOL_ANY_SITE */
    unsigned required;     /* enum hm_site_trait */
    const uint64_t *tags;  /* pool ids */
    uint32_t tag_count;
};

/* Appends the index of the endpoints, which are given in the order of their numbers. The size of
 * `out` must be a multiple of 4, and stays so. */
void hm_endpoint_index_put(struct hm_buf *out, const struct hm_indexed_endpoint *endpoints,
                           uint32_t count, const struct hm_pool_share *shares,
                           uint32_t share_count);
