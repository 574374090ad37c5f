#include "modules/http/answer_cache.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "modules/http/server.h"

#include <hivemind/system.h>

#include <string.h>

#define ANSWERS_MAX 4096u
#define BYTES_MAX   (16u << 20)

static uint64_t hash_key(const char *key)
{
    return hm_hash(0, hm_bytes_of_text(key));
}

void hm_http_shared_drop(struct hm_http_answer_shared *answer)
{
    if (--answer->users == 0) {
        if (answer->response) {
            hm_http_release(answer->response);
            hm_http_release(answer->unchanged);
        }
        hm_free(answer->key);
        hm_free(answer);
    }
}

static void clear_cache(struct hm_http_shared *shared)
{
    for (size_t i = 0; i < shared->count; i++) {
        hm_http_shared_drop(shared->items[i]);
    }
    shared->count = 0;
    shared->bytes = 0;
    shared->ends_at = 0;
    hm_index_clear(&shared->index);
}

struct hm_http_answer_shared *hm_http_shared_find(struct hm_http_shared *shared, uint64_t changes,
                                                  const char *key)
{
    if (shared->changes != changes || (shared->ends_at && hm_now_ms() >= shared->ends_at)) {
        clear_cache(shared);
        shared->changes = changes;
    }
    uint32_t at = HM_INDEX_FIND(&shared->index, hash_key(key), slot,
                                strcmp(shared->items[slot]->key, key) == 0);
    return at == HM_INDEX_END ? NULL : shared->items[at];
}

struct hm_http_answer_shared *hm_http_shared_add(struct hm_http_shared *shared, const char *key)
{
    if (shared->count == ANSWERS_MAX || shared->bytes > BYTES_MAX) {
        return NULL;
    }
    struct hm_http_answer_shared *answer = hm_alloc(1, sizeof *answer);
    answer->key = hm_copy_text(key);
    answer->hash = hash_key(key);
    answer->users = 2;
    hm_index_add(&shared->index, answer->hash, (uint32_t)shared->count);
    HM_APPEND(shared->items, shared->count) = answer;
    return answer;
}

void hm_http_shared_fill(struct hm_http_shared *shared, struct hm_http_answer_shared *answer,
                         struct MHD_Response *response, const char *tag, size_t bytes)
{
    answer->response = response;
    answer->unchanged = hm_http_response_unchanged(tag);
    memcpy(answer->tag, tag, sizeof answer->tag);
    shared->bytes += bytes; /* too high if the list was cleared meanwhile, until the next change */
}

void hm_http_shared_forget(struct hm_http_shared *shared, struct hm_http_answer_shared *answer)
{
    uint32_t slot = HM_INDEX_FIND(&shared->index, answer->hash, one, shared->items[one] == answer);
    if (slot == HM_INDEX_END) {
        return; /* data has changed since the question */
    }
    struct hm_http_answer_shared *last = shared->items[--shared->count];
    hm_index_remove(&shared->index, answer->hash, slot);
    if (last != answer) {
        hm_index_move(&shared->index, last->hash, (uint32_t)shared->count, slot);
        shared->items[slot] = last;
    }
    hm_http_shared_drop(answer);
}

void hm_http_shared_fini(struct hm_http_shared *shared)
{
    clear_cache(shared);
    hm_index_fini(&shared->index);
    hm_free(shared->items);
    *shared = (struct hm_http_shared){0};
}
