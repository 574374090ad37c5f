#include "modules/roles/http/server/answer_cache.h"

#include "modules/roles/http/server/server.h"

#include <hivemind/system.h>

#include <string.h>

#define ANSWERS_MAX 4096u
#define BYTES_MAX   (16u << 20)

static uint64_t hash_key(const char *key)
{
    return hm_hash(0, hm_bytes_of_text(key));
}

void hm_http_cached_answer_release(struct hm_http_cached_answer *answer)
{
    if (--answer->users == 0) {
        if (answer->response) {
            hm_http_release(answer->response);
            hm_http_release(answer->unchanged);
            hm_http_shared_size_release(answer->size);
        }
        hm_free(answer->key);
        hm_free(answer);
    }
}

static void clear_cache(struct hm_http_cache *cache)
{
    for (size_t i = 0; i < cache->count; i++) {
        hm_http_cached_answer_release(cache->items[i]);
    }
    cache->count = 0;
    cache->bytes = 0;
    cache->ends_at = 0;
    hm_index_clear(&cache->index);
}

struct hm_http_cached_answer *hm_http_cache_find(struct hm_http_cache *cache, uint64_t changes,
                                                 const char *key)
{
    if (cache->changes != changes || (cache->ends_at && hm_now_ms() >= cache->ends_at)) {
        clear_cache(cache);
        cache->changes = changes;
    }
    uint32_t at = HM_INDEX_FIND(&cache->index, hash_key(key), slot,
                                strcmp(cache->items[slot]->key, key) == 0);
    return at == HM_INDEX_END ? NULL : cache->items[at];
}

struct hm_http_cached_answer *hm_http_cache_add(struct hm_http_cache *cache, const char *key)
{
    if (cache->bytes > BYTES_MAX) { /* one large listing must not end the sharing of all others */
        clear_cache(cache);
    }
    if (cache->count == ANSWERS_MAX) {
        return NULL;
    }
    struct hm_http_cached_answer *answer = hm_alloc(1, sizeof *answer);
    answer->key = hm_copy_text(key);
    answer->hash = hash_key(key);
    answer->users = 2;
    hm_index_add(&cache->index, answer->hash, (uint32_t)cache->count);
    HM_APPEND(cache->items, cache->count) = answer;
    return answer;
}

void hm_http_cache_store_response(struct hm_http_cache *cache, struct hm_http_cached_answer *answer,
                                  struct MHD_Response *response, const char *tag, size_t bytes)
{
    answer->response = response;
    answer->unchanged = hm_http_response_unchanged(tag);
    answer->size = hm_http_shared_size_new(bytes);
    memcpy(answer->tag, tag, sizeof answer->tag);
    cache->bytes += bytes; /* too high if the list was cleared meanwhile, until the next change */
}

void hm_http_cache_remove(struct hm_http_cache *cache, struct hm_http_cached_answer *answer)
{
    uint32_t slot = HM_INDEX_FIND(&cache->index, answer->hash, one, cache->items[one] == answer);
    if (slot == HM_INDEX_END) {
        return; /* data has changed since the question */
    }
    struct hm_http_cached_answer *last = cache->items[--cache->count];
    hm_index_remove(&cache->index, answer->hash, slot);
    if (last != answer) {
        hm_index_move(&cache->index, last->hash, (uint32_t)cache->count, slot);
        cache->items[slot] = last;
    }
    hm_http_cached_answer_release(answer);
}

void hm_http_cache_fini(struct hm_http_cache *cache)
{
    clear_cache(cache);
    hm_index_fini(&cache->index);
    hm_free(cache->items);
    *cache = (struct hm_http_cache){0};
}
