#include "ngx_hivemind/routing/table/endpoint_index.h"

#include <hivemind/base.h>

uint64_t hm_pool_of_tag(struct hm_bytes tag)
{
    return hm_hash(0, tag) | UINT64_C(1) << 63;
}

/* Reads a 64-bit number that is stored as two words, the lower half first. */
static uint64_t read_pair(const uint32_t *words)
{
    return hm_word_at(words, 0) | (uint64_t)hm_word_at(words, 1) << 32;
}

uint32_t hm_endpoint_index_weight_max(const struct hm_endpoint_index *index)
{
    return hm_word_at(index->pools - HM_INDEX_HEADER_WORDS, HM_INDEX_SUMMARY) & UINT16_MAX;
}

struct hm_pool hm_endpoint_index_find(const struct hm_endpoint_index *index, uint64_t id)
{
    size_t found =
        HM_SEARCH(index->pool_count, at, read_pair(index->pools + at * HM_POOL_WORDS) < id);
    const uint32_t *words = index->pools + found * HM_POOL_WORDS;
    return (struct hm_pool){found < index->pool_count && read_pair(words) == id ? words : NULL};
}

struct hm_pool_share hm_endpoint_index_share(const struct hm_endpoint_index *index, uint32_t at)
{
    const uint32_t *words =
        index->pools + (size_t)index->pool_count * HM_POOL_WORDS + (size_t)at * HM_SHARE_WORDS;
    return (struct hm_pool_share){read_pair(words + HM_SHARE_POOL),
                                  hm_word_at(words, HM_SHARE_PERCENT)};
}

uint32_t hm_endpoint_index_first_of_cookie(const struct hm_endpoint_index *index, uint64_t cookie)
{
    uint32_t count = index->endpoint_count;
    return count ? hm_word_at(index->members - 2 * (size_t)count, hm_cookie_bucket(cookie, count))
                 : 0;
}

uint32_t hm_endpoint_index_next_of_cookie(const struct hm_endpoint_index *index, uint32_t number)
{
    uint32_t next = hm_word_at(index->members - index->endpoint_count, number);
    return next > number ? next : index->endpoint_count; /* corrupt bytes must not form a cycle */
}

uint32_t hm_pool_size(struct hm_pool pool)
{
    return pool.words ? hm_word_at(pool.words, HM_POOL_BOUNDS + HM_TIERS) -
                            hm_word_at(pool.words, HM_POOL_BOUNDS)
                      : 0;
}

uint64_t hm_run_position(struct hm_run run, uint32_t at)
{
    return read_pair(run.words + (size_t)at * HM_MEMBER_WORDS + HM_MEMBER_POSITION);
}

uint32_t hm_run_seek(struct hm_run run, uint64_t position)
{
    return (uint32_t)HM_SEARCH(run.count, at, hm_run_position(run, (uint32_t)at) < position);
}

bool hm_run_has(struct hm_run run, uint64_t position)
{
    uint32_t at = hm_run_seek(run, position);
    return at < run.count && hm_run_position(run, at) == position;
}
