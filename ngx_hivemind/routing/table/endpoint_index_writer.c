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

/* Returns an array whose values are the indexes of the pools, in the order of their ids. The caller
 * frees the array. */
static struct hm_sort_item *sort_pools(const struct draft *draft)
{
    struct hm_sort_item *order = hm_resize(NULL, draft->pool_count, sizeof *order);
    for (uint32_t i = 0; i < draft->pool_count; i++) {
        order[i] = (struct hm_sort_item){draft->pools[i].id, i};
    }
    hm_radix_sort(order, draft->pool_count);
    return order;
}

/* Assigns each pool its range of members, and returns the number of members. */
static uint32_t place_pools(struct draft *draft, const struct hm_sort_item *order)
{
    uint32_t count = 0;
    HM_EACH(order, draft->pool_count, item) {
        struct pool *pool = &draft->pools[item->value];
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

static void put_pool(const struct pool *pool, uint32_t *words)
{
    put_pair(words + HM_POOL_ID, pool->id);
    words[HM_POOL_BOUNDS] = pool->first;
    for (unsigned tier = 0; tier < HM_TIERS; tier++) {
        words[HM_POOL_BOUNDS + tier + 1] = words[HM_POOL_BOUNDS + tier] + pool->counts[tier];
    }
}

static void put_cookies(const uint64_t *cookies, uint32_t count, uint32_t *firsts)
{
    uint32_t *nexts = firsts + count;
    for (uint32_t bucket = 0; bucket < count; bucket++) {
        firsts[bucket] = count;
    }
    for (uint32_t number = count; number-- > 0;) {
        uint32_t bucket = hm_cookie_bucket(cookies[number], count);
        nexts[number] = firsts[bucket];
        firsts[bucket] = number;
    }
}

void hm_endpoint_index_put(struct hm_buf *out, const struct hm_indexed_endpoint *endpoints,
                           uint32_t count, const struct hm_pool_share *shares, uint32_t share_count)
{
    struct draft draft = {.endpoints = endpoints, .endpoint_count = count};
    collect_pools(&draft);
    HM_AUTO_FREE struct hm_sort_item *order = sort_pools(&draft);
    uint32_t member_count = place_pools(&draft, order);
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
    for (size_t i = 0; i < draft.pool_count; i++) {
        put_pool(&draft.pools[order[i].value], words + HM_INDEX_HEADER_WORDS + i * HM_POOL_WORDS);
    }
    for (size_t i = 0; i < share_count; i++) {
        uint32_t *share = words + shares_at + i * HM_SHARE_WORDS;
        put_pair(share + HM_SHARE_POOL, shares[i].pool);
        share[HM_SHARE_PERCENT] = shares[i].percent;
    }
    HM_AUTO_FREE uint64_t *cookies = hm_resize(NULL, count, sizeof *cookies);
    for (uint32_t i = 0; i < count; i++) {
        cookies[i] = endpoints[i].cookie;
    }
    put_cookies(cookies, count, words + cookies_at);
    hm_free(draft.pools);
    hm_index_fini(&draft.by_id);
    hm_free(draft.memberships);
}

/* ---- merging two indexes ---- */

static uint64_t read_pair(const uint32_t *words)
{
    return words[0] | (uint64_t)words[1] << 32;
}

/* A member, with its number in the merged index and its own weight. */
struct member {
    uint64_t position;
    uint32_t number;
    uint32_t weight;
};

static inline struct member read_member(struct hm_run run, const uint32_t *numbers, uint32_t at)
{
    const uint32_t *words = run.words + (size_t)at * HM_MEMBER_WORDS;
    const uint32_t before = at ? (words - HM_MEMBER_WORDS)[HM_MEMBER_WEIGHTS] : 0;
    return (struct member){read_pair(words + HM_MEMBER_POSITION),
                           numbers[words[HM_MEMBER_ENDPOINT]], words[HM_MEMBER_WEIGHTS] - before};
}

struct run_writer {
    uint32_t *words;
    uint32_t count;
    uint32_t weights;
};

static inline void write_member(struct run_writer *writer, struct member member)
{
    uint32_t *words = writer->words + (size_t)writer->count++ * HM_MEMBER_WORDS;
    writer->weights += member.weight;
    put_pair(words + HM_MEMBER_POSITION, member.position);
    words[HM_MEMBER_ENDPOINT] = member.number;
    words[HM_MEMBER_WEIGHTS] = writer->weights;
}

/* Appends the members of two runs to `out`, and returns their number. */
static uint32_t merge_runs(struct hm_buf *out, const struct hm_index_merge *merge,
                           struct hm_run old, struct hm_run part)
{
    constexpr size_t member_bytes = HM_MEMBER_WORDS * sizeof(uint32_t);
    const size_t start = out->size;
    struct run_writer writer = {
        (uint32_t *)(void *)hm_buf_extend(out, ((size_t)old.count + part.count) * member_bytes)};
    const uint32_t *old_numbers = merge->old_numbers;
    uint32_t at = 0;
    for (uint32_t i = 0; i <= part.count; i++) {
        struct member added = {UINT64_MAX, UINT32_MAX};
        if (i < part.count) {
            added = read_member(part, merge->part_numbers, i);
        }
        for (; at < old.count; at++) {
            const struct member kept = read_member(old, old_numbers, at);
            if (kept.number == HM_ENDPOINT_REMOVED) {
                continue;
            }
            if (kept.position > added.position ||
                (kept.position == added.position && kept.number > added.number)) {
                break;
            }
            write_member(&writer, kept);
        }
        if (i < part.count) {
            write_member(&writer, added);
        }
    }
    out->size = start + writer.count * member_bytes;
    return writer.count;
}

/* The merged pools, whose members are at the end of `out`. */
struct merged_pools {
    struct hm_buf *out;
    struct hm_buf words;
    struct pool all;
    uint32_t member_count;
};

static void merge_pool(struct merged_pools *pools, const struct hm_index_merge *merge, uint64_t id,
                       struct hm_pool old, struct hm_pool part)
{
    const size_t start = pools->out->size;
    struct pool pool = {.id = id, .first = pools->member_count};
    const bool stays_complete = id != HM_POOL_ALL &&
                                hm_pool_size(old) == merge->old.endpoint_count &&
                                hm_pool_size(part) == merge->part.endpoint_count;
    for (enum hm_tier tier = 0; tier < HM_TIERS && !stays_complete; tier++) {
        const struct hm_run old_run = hm_pool_run(&merge->old, old, tier);
        const struct hm_run part_run = hm_pool_run(&merge->part, part, tier);
        if (old_run.count > 0 || part_run.count > 0) {
            pool.counts[tier] = merge_runs(pools->out, merge, old_run, part_run);
            pool.size += pool.counts[tier];
        }
    }
    if (id == HM_POOL_ALL) {
        pools->all = pool;
        pools->member_count = pool.size;
    } else if (stays_complete || pool.size == merge->count) {
        pools->out->size = start;
        pool = pools->all;
        pool.id = id;
    } else {
        pools->member_count += pool.size;
    }
    if (pool.size > 0) {
        put_pool(&pool, (uint32_t *)(void *)hm_buf_extend(&pools->words,
                                                          HM_POOL_WORDS * sizeof(uint32_t)));
    }
}

/* Returns pool number `at`, which has no endpoints if the index has fewer pools. */
static struct hm_pool get_pool(const struct hm_endpoint_index *index, uint32_t at)
{
    return (struct hm_pool){at < index->pool_count ? index->pools + (size_t)at * HM_POOL_WORDS
                                                   : nullptr};
}

static uint64_t read_pool_id(struct hm_pool pool)
{
    return pool.words ? read_pair(pool.words + HM_POOL_ID) : UINT64_MAX;
}

static void merge_pools(struct merged_pools *pools, const struct hm_index_merge *merge)
{
    uint32_t old_at = 0;
    uint32_t part_at = 0;
    while (old_at < merge->old.pool_count || part_at < merge->part.pool_count) {
        struct hm_pool old = get_pool(&merge->old, old_at);
        struct hm_pool part = get_pool(&merge->part, part_at);
        const uint64_t id = hm_min(read_pool_id(old), read_pool_id(part));
        if (read_pool_id(old) == id) {
            old_at++;
        } else {
            old.words = nullptr;
        }
        if (read_pool_id(part) == id) {
            part_at++;
        } else {
            part.words = nullptr;
        }
        merge_pool(pools, merge, id, old, part);
    }
}

unsigned hm_endpoint_index_required(const struct hm_endpoint_index *index)
{
    return (index->pools - HM_INDEX_HEADER_WORDS)[HM_INDEX_SUMMARY] >> 16;
}

void hm_endpoint_index_merge(struct hm_buf *out, const struct hm_index_merge *merge)
{
    const struct hm_endpoint_index *part = &merge->part;
    const size_t start = out->size;
    struct merged_pools pools = {.out = out};
    merge_pools(&pools, merge);
    /* The members come last, but only now is the size of the other parts known. */
    const size_t member_bytes = out->size - start;
    const size_t pool_words = pools.words.size / sizeof(uint32_t);
    const size_t shares_at = HM_INDEX_HEADER_WORDS + pool_words;
    const size_t cookies_at = shares_at + (size_t)part->share_count * HM_SHARE_WORDS;
    const size_t members_at = cookies_at + 2 * (size_t)merge->count;
    (void)hm_buf_extend(out, members_at * sizeof(uint32_t));
    uint32_t *words = (uint32_t *)(void *)(out->data + start);
    memmove(words + members_at, words, member_bytes);
    words[HM_INDEX_POOLS] = (uint32_t)(pool_words / HM_POOL_WORDS);
    words[HM_INDEX_SHARES] = part->share_count;
    words[HM_INDEX_MEMBERS] = pools.member_count;
    words[HM_INDEX_SUMMARY] = merge->weight_max | hm_endpoint_index_required(part) << 16;
    memcpy(words + HM_INDEX_HEADER_WORDS, pools.words.data, pools.words.size);
    memcpy(words + shares_at, part->pools + (size_t)part->pool_count * HM_POOL_WORDS,
           (cookies_at - shares_at) * sizeof *words);
    put_cookies(merge->cookies, merge->count, words + cookies_at);
    hm_buf_fini(&pools.words);
}
