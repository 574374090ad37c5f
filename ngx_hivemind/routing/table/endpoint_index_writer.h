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

/* Returns the traits that any endpoint of the index requires. */
unsigned hm_endpoint_index_required(const struct hm_endpoint_index *index);

constexpr uint32_t HM_ENDPOINT_REMOVED = UINT32_MAX;

/* The endpoints that remain of one index, and all endpoints of another. */
struct hm_index_merge {
    struct hm_endpoint_index old;
    struct hm_endpoint_index part; /* requires the same traits; has the shares of the result */
    const uint32_t *old_numbers;   /* the new number of each endpoint, or HM_ENDPOINT_REMOVED */
    const uint32_t *part_numbers;
    /* The remaining fields describe the result. */
    uint32_t count;          /* at least 1 */
    const uint64_t *cookies; /* by endpoint; only the upper 32 bits matter */
    uint32_t weight_max;
};

/* Appends the bytes that hm_endpoint_index_put would append for the merged endpoints. */
void hm_endpoint_index_merge(struct hm_buf *out, const struct hm_index_merge *merge);
