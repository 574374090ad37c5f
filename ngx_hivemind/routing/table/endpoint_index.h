/* The index of a service's route, with which a worker chooses an endpoint without scanning the
 * service. It has three parts:
 *
 * - Pools. A pool lists the endpoints that claim one virtual host, or that have one tag. It has one
 *   run of members for each tier.
 * - The shares of the service's traffic split.
 * - A hash table of the endpoints by their sticky cookies.
 *
 * As in the rest of a route, another process may overwrite the bytes, so every access checks what
 * it reads. */
#pragma once

#include "core/service/site_selection.h"

/* The tiers of endpoints, in order of preference. */
enum hm_tier { HM_TIER_PASSING, HM_TIER_BACKUP, HM_TIER_SUSPECT, HM_TIER_DRAINING, HM_TIERS };

/* Pool ids. The id of a virtual host's pool is hm_route_site, which is odd and has 32 bits. */
#define HM_POOL_ALL      0u /* all endpoints */
#define HM_POOL_ANY_SITE 2u /* the endpoints that claim no virtual host */
/* The part of HM_POOL_ANY_SITE that serves a name with these traits. The pool exists only for the
 * traits that do not satisfy all endpoints of the service. */
#define HM_POOL_OF_TRAITS(traits) (8u + 2u * (traits))
/* Returns the id of the pool of the endpoints with this tag. */
uint64_t hm_pool_of_tag(struct hm_bytes tag);

/* One tag of a traffic split. */
struct hm_pool_share {
    uint64_t pool;
    uint32_t percent;
};

/* ---- layout, in 32-bit words ---- */

/* The header is followed by the pools in the order of their ids, the shares, the first endpoint of
 * each cookie bucket, the next endpoint after each endpoint in its bucket, and the members. */
enum {
    HM_INDEX_POOLS,
    HM_INDEX_SHARES,
    HM_INDEX_MEMBERS,
    HM_INDEX_SUMMARY, /* the greatest weight, the traits that any endpoint requires << 16 */
    HM_INDEX_HEADER_WORDS
};
/* The members of tier T are those from HM_POOL_BOUNDS + T up to HM_POOL_BOUNDS + T + 1. */
enum { HM_POOL_ID, HM_POOL_BOUNDS = 2, HM_POOL_WORDS = HM_POOL_BOUNDS + HM_TIERS + 1 };
enum { HM_SHARE_POOL, HM_SHARE_PERCENT = 2, HM_SHARE_WORDS };
/* HM_MEMBER_WEIGHTS is the total weight of the run up to and including the member. */
enum { HM_MEMBER_POSITION, HM_MEMBER_ENDPOINT = 2, HM_MEMBER_WEIGHTS, HM_MEMBER_WORDS };

/* Reads a word exactly once. Without the atomic load the compiler might read it again after the
 * check, and another process may have changed it. */
static inline uint32_t hm_word_at(const uint32_t *words, size_t at)
{
    return __atomic_load_n(words + at, __ATOMIC_RELAXED);
}

/* ---- reading ---- */

/* A view of an index. */
struct hm_endpoint_index {
    const uint32_t *pools;
    const uint32_t *members;
    uint32_t pool_count; /* at least 1; the first pool is HM_POOL_ALL */
    uint32_t share_count;
    uint32_t member_count;
    uint32_t endpoint_count;
};

/* A view of a pool. */
struct hm_pool {
    const uint32_t *words; /* NULL: the pool has no endpoints */
};

/* A view of the members of a pool in one tier, sorted by position (hm_hash_addr). */
struct hm_run {
    const uint32_t *words;
    uint32_t count;
};

/* Opens the index of `endpoint_count` endpoints in `bytes`, which are aligned to 4. Returns false
 * if the index does not fit. */
static inline bool hm_endpoint_index_open(struct hm_endpoint_index *index, struct hm_bytes bytes,
                                          uint32_t endpoint_count)
{
    const uint32_t *words = (const uint32_t *)(const void *)bytes.data;
    if (bytes.size < HM_INDEX_HEADER_WORDS * sizeof *words) {
        return false;
    }
    index->pool_count = hm_word_at(words, HM_INDEX_POOLS);
    index->share_count = hm_word_at(words, HM_INDEX_SHARES);
    index->member_count = hm_word_at(words, HM_INDEX_MEMBERS);
    index->endpoint_count = endpoint_count;
    uint64_t members = HM_INDEX_HEADER_WORDS + (uint64_t)index->pool_count * HM_POOL_WORDS +
                       (uint64_t)index->share_count * HM_SHARE_WORDS + 2 * (uint64_t)endpoint_count;
    uint64_t end = members + (uint64_t)index->member_count * HM_MEMBER_WORDS;
    if (index->pool_count == 0 || end * sizeof *words > bytes.size) {
        return false;
    }
    index->pools = words + HM_INDEX_HEADER_WORDS;
    index->members = words + members;
    return true;
}

/* Returns the greatest weight of an endpoint. */
uint32_t hm_endpoint_index_weight_max(const struct hm_endpoint_index *index);
/* Returns true if a name with these traits meets the requirements of all endpoints. */
static inline bool hm_endpoint_index_accepts(const struct hm_endpoint_index *index, unsigned traits)
{
    uint32_t summary = hm_word_at(index->pools - HM_INDEX_HEADER_WORDS, HM_INDEX_SUMMARY);
    return hm_site_traits_satisfy(traits, summary >> 16);
}
/* Finds a pool by binary search. */
struct hm_pool hm_endpoint_index_find(const struct hm_endpoint_index *index, uint64_t id);
/* Returns share number `at`, which is less than `share_count`. */
struct hm_pool_share hm_endpoint_index_share(const struct hm_endpoint_index *index, uint32_t at);

/* Returns the bucket of a cookie (hm_endpoint_cookie). Cookies that differ only in the lowest 16
 * bits share a bucket. */
static inline uint32_t hm_cookie_bucket(uint64_t cookie, uint32_t endpoint_count)
{
    return (uint32_t)((cookie >> 32) * endpoint_count >> 32);
}

/* Iterate over the numbers of the endpoints in the bucket of a cookie, in ascending order. A result
 * of `endpoint_count` or more is the end. */
uint32_t hm_endpoint_index_first_of_cookie(const struct hm_endpoint_index *index, uint64_t cookie);
uint32_t hm_endpoint_index_next_of_cookie(const struct hm_endpoint_index *index, uint32_t number);

/* Returns the number of endpoints in a pool. */
uint32_t hm_pool_size(struct hm_pool pool);

static inline struct hm_run hm_pool_run(const struct hm_endpoint_index *index, struct hm_pool pool,
                                        enum hm_tier tier)
{
    if (!pool.words) {
        return (struct hm_run){0};
    }
    uint32_t first = hm_word_at(pool.words, HM_POOL_BOUNDS + (size_t)tier);
    uint32_t end = hm_word_at(pool.words, HM_POOL_BOUNDS + (size_t)tier + 1);
    if (first > end || end > index->member_count) {
        return (struct hm_run){0};
    }
    return (struct hm_run){index->members + (size_t)first * HM_MEMBER_WORDS, end - first};
}

/* Returns the endpoint number of member `at`, which is less than `run.count`. */
static inline uint32_t hm_run_endpoint(struct hm_run run, uint32_t at)
{
    return hm_word_at(run.words, (size_t)at * HM_MEMBER_WORDS + HM_MEMBER_ENDPOINT);
}

/* Returns the total weight of the first `count` members, where `count` is at most `run.count`. */
static inline uint32_t hm_run_weight(struct hm_run run, uint32_t count)
{
    return count ? hm_word_at(run.words, (size_t)(count - 1) * HM_MEMBER_WORDS + HM_MEMBER_WEIGHTS)
                 : 0;
}

/* Returns the position of member `at`, which is less than `run.count`. */
uint64_t hm_run_position(struct hm_run run, uint32_t at);
/* Returns the first member at or after `position`, or `run.count`. */
uint32_t hm_run_seek(struct hm_run run, uint64_t position);
/* Returns true if the run has a member at this position. */
bool hm_run_has(struct hm_run run, uint64_t position);
