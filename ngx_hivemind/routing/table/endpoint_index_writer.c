#include "ngx_hivemind/routing/table/endpoint_index_writer.h"

#include "core/base/hash_index.h"
#include "ngx_hivemind/routing/table/radix_sort.h"

#include <string.h>

struct pool {
    uint64_t id;
    uint32_t counts[HM_TIERS];
    uint32_t size;
    uint32_t last; /* number of the last endpoint that was counted, plus 1 */
    /* The pool lists its own members. A pool that has all endpoints, which is the usual case,
     * refers to the members of HM_POOL_ALL instead. */
    bool has_members;
    uint32_t first; /* the pool's first member */
    uint32_t written;
};

struct membership {
    uint32_t pool; /* index into `pools` */
    uint32_t endpoint;
};

struct draft {
    const struct hm_indexed_endpoint *endpoints;
    uint32_t endpoint_count;
    uint32_t weight_max;
    unsigned required;  /* the traits that any endpoint requires */
    struct pool *pools; /* the first pool is HM_POOL_ALL */
    size_t pool_count;
    struct hm_index by_id;
    uint32_t recent_pools[64];      /* a cache for `by_id` */
    struct membership *memberships; /* in the order of tier and position */
    size_t membership_count;
};

static uint32_t find_or_add_pool(struct draft *draft, uint64_t id)
{
    uint32_t found = HM_INDEX_FIND(&draft->by_id, id, slot, draft->pools[slot].id == id);
    if (found == HM_INDEX_END) {
        found = (uint32_t)draft->pool_count;
        hm_index_add(&draft->by_id, id, found);
        HM_APPEND(draft->pools, draft->pool_count) = (struct pool){.id = id};
    }
    return found;
}

static void add_membership(struct draft *draft, uint64_t id, uint32_t number)
{
    uint32_t *recent = &draft->recent_pools[(id >> 1) % HM_COUNT(draft->recent_pools)];
    if (draft->pools[*recent].id != id) {
        *recent = find_or_add_pool(draft, id);
    }
    uint32_t slot = *recent;
    struct pool *pool = &draft->pools[slot];
    if (pool->last == number + 1) { /* the instance repeats a tag or a virtual host */
        return;
    }
    pool->last = number + 1;
    pool->counts[draft->endpoints[number].tier]++;
    pool->size++;
    HM_APPEND(draft->memberships, draft->membership_count) = (struct membership){slot, number};
}

static void add_without_vhost(struct draft *draft, uint32_t number)
{
    add_membership(draft, HM_POOL_ANY_SITE, number);
    for (unsigned traits = 0; draft->required && traits < HM_SITE_TRAIT_SETS; traits++) {
        if (!hm_site_traits_satisfy(traits, draft->required) &&
            hm_site_traits_satisfy(traits, draft->endpoints[number].required)) {
            add_membership(draft, HM_POOL_OF_TRAITS(traits), number);
        }
    }
}

static void add_memberships(struct draft *draft, uint32_t number)
{
    const struct hm_indexed_endpoint *endpoint = &draft->endpoints[number];
    uint32_t site;
    draft->weight_max = hm_max(draft->weight_max, endpoint->weight);
    add_membership(draft, HM_POOL_ALL, number);
    if (endpoint->sites.size == 0) {
        add_without_vhost(draft, number);
    }
    for (size_t at = 0; at + sizeof site <= endpoint->sites.size; at += sizeof site) {
        memcpy(&site, endpoint->sites.data + at, sizeof site);
        add_membership(draft, site, number);
    }
    for (uint32_t i = 0; i < endpoint->tag_count; i++) {
        add_membership(draft, endpoint->tags[i], number);
    }
}

/* Collects the pools. The endpoints are sorted once, so the members of every pool are sorted. */
static void collect_pools(struct draft *draft)
{
    uint32_t count = draft->endpoint_count;
    HM_AUTO_FREE struct hm_sort_item *order = hm_resize(NULL, count + 1, sizeof *order);
    for (uint32_t i = 0; i < count; i++) {
        order[i] = (struct hm_sort_item){draft->endpoints[i].position, i};
        draft->required |= draft->endpoints[i].required;
    }
    hm_radix_sort(order, count);
    HM_EACH(order, count, item) {
        item->key = draft->endpoints[item->value].tier;
    }
    hm_radix_sort(order, count);
    (void)find_or_add_pool(draft, HM_POOL_ALL);
    HM_EACH(order, count, item) {
        add_memberships(draft, item->value);
    }
}

/* Assigns each pool its range of members, and returns the number of members. */
static uint32_t place_pools(struct draft *draft)
{
    uint32_t count = 0;
    HM_EACH(draft->pools, draft->pool_count, pool) {
        pool->has_members = pool->id == HM_POOL_ALL || pool->size < draft->endpoint_count;
        if (pool->has_members) {
            pool->first = count;
            count += pool->size;
        }
    }
    return count;
}

static void put_pair(uint32_t *words, uint64_t number)
{
    words[0] = (uint32_t)number;
    words[1] = (uint32_t)(number >> 32);
}

static void put_members(struct draft *draft, uint32_t *members)
{
    HM_EACH(draft->memberships, draft->membership_count, membership) {
        const struct hm_indexed_endpoint *endpoint = &draft->endpoints[membership->endpoint];
        struct pool *pool = &draft->pools[membership->pool];
        if (!pool->has_members) {
            continue;
        }
        uint32_t *words = members + (size_t)(pool->first + pool->written) * HM_MEMBER_WORDS;
        const uint32_t *previous = pool->written++ ? words - HM_MEMBER_WORDS : NULL;
        bool continues_run =
            previous && draft->endpoints[previous[HM_MEMBER_ENDPOINT]].tier == endpoint->tier;
        put_pair(words + HM_MEMBER_POSITION, endpoint->position);
        words[HM_MEMBER_ENDPOINT] = membership->endpoint;
        words[HM_MEMBER_WEIGHTS] =
            endpoint->weight + (continues_run ? previous[HM_MEMBER_WEIGHTS] : 0);
    }
}

static void put_pools(const struct draft *draft, uint32_t *words)
{
    HM_AUTO_FREE struct hm_sort_item *order = hm_resize(NULL, draft->pool_count, sizeof *order);
    for (uint32_t i = 0; i < draft->pool_count; i++) {
        order[i] = (struct hm_sort_item){draft->pools[i].id, i};
    }
    hm_radix_sort(order, draft->pool_count);
    HM_EACH(order, draft->pool_count, item) {
        const struct pool *pool = &draft->pools[item->value];
        put_pair(words + HM_POOL_ID, pool->id);
        words[HM_POOL_BOUNDS] = pool->first;
        for (unsigned tier = 0; tier < HM_TIERS; tier++) {
            words[HM_POOL_BOUNDS + tier + 1] = words[HM_POOL_BOUNDS + tier] + pool->counts[tier];
        }
        words += HM_POOL_WORDS;
    }
}

static void put_cookies(const struct draft *draft, uint32_t *firsts)
{
    uint32_t count = draft->endpoint_count;
    uint32_t *nexts = firsts + count;
    for (uint32_t bucket = 0; bucket < count; bucket++) {
        firsts[bucket] = count;
    }
    for (uint32_t number = count; number-- > 0;) {
        uint32_t bucket = hm_cookie_bucket(draft->endpoints[number].cookie, count);
        nexts[number] = firsts[bucket];
        firsts[bucket] = number;
    }
}

void hm_endpoint_index_put(struct hm_buf *out, const struct hm_indexed_endpoint *endpoints,
                           uint32_t count, const struct hm_pool_share *shares, uint32_t share_count)
{
    struct draft draft = {.endpoints = endpoints, .endpoint_count = count};
    collect_pools(&draft);
    uint32_t member_count = place_pools(&draft);
    size_t shares_at = HM_INDEX_HEADER_WORDS + draft.pool_count * HM_POOL_WORDS;
    size_t cookies_at = shares_at + (size_t)share_count * HM_SHARE_WORDS;
    size_t members_at = cookies_at + 2 * (size_t)count;
    size_t end = members_at + (size_t)member_count * HM_MEMBER_WORDS;
    HM_ASSERT(out->size % sizeof(uint32_t) == 0);
    uint32_t *words = (uint32_t *)(void *)hm_buf_extend(out, end * sizeof *words);
    words[HM_INDEX_POOLS] = (uint32_t)draft.pool_count;
    words[HM_INDEX_SHARES] = share_count;
    words[HM_INDEX_MEMBERS] = member_count;
    words[HM_INDEX_SUMMARY] = draft.weight_max | draft.required << 16;
    put_members(&draft, words + members_at);
    put_pools(&draft, words + HM_INDEX_HEADER_WORDS);
    for (size_t i = 0; i < share_count; i++) {
        uint32_t *share = words + shares_at + i * HM_SHARE_WORDS;
        put_pair(share + HM_SHARE_POOL, shares[i].pool);
        share[HM_SHARE_PERCENT] = shares[i].percent;
    }
    put_cookies(&draft, words + cookies_at);
    hm_free(draft.pools);
    hm_index_fini(&draft.by_id);
    hm_free(draft.memberships);
}
