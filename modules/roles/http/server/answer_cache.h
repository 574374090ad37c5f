/* A cache of responses that are the same for all clients until the state changes. Concurrent
 * requests for the same response share one query to the node. For the HTTP thread only. */
#pragma once

#include "core/base/hash_index.h"
#include "modules/roles/http/server/permissions.h"

#include <hivemind/types.h>
#include <stddef.h>

struct MHD_Response;
struct hm_http_call;
struct hm_http_shared_size;

#define HM_HTTP_TAG_BYTES 19u /* 16 hex digits in quotes: "0123456789abcdef" */

/* A cached answer, or one that was requested from the node. */
struct hm_http_cached_answer {
    char *key;
    uint64_t hash;
    enum hm_http_permission right;    /* the permission required to read it */
    struct MHD_Response *response;    /* NULL: not answered yet, or failed */
    struct MHD_Response *unchanged;   /* the 304 response */
    struct hm_http_shared_size *size; /* size of `response` */
    char tag[HM_HTTP_TAG_BYTES];
    struct hm_http_call *followers; /* requests that wait for this answer */
    /* Reference count: the list, the originating request, and `followers`. */
    unsigned users;
};

/* All zero is a valid empty cache. */
struct hm_http_cache {
    uint64_t changes; /* hm_http_api.changes when the answers were valid */
    struct hm_index index;
    struct hm_http_cached_answer **items;
    size_t count;
    size_t bytes;
    /* When the whole cache expires, because a response has data without change notifications; 0:
     * never. */
    hm_ms ends_at;
};

/* Returns the entry for `key`, or NULL if there is none or the cache is outdated or expired. */
struct hm_http_cached_answer *hm_http_cache_find(struct hm_http_cache *cache, uint64_t changes,
                                                 const char *key);
/* Adds an answer that the caller is about to request, with a reference for the caller; NULL: there
 * are too many. */
struct hm_http_cached_answer *hm_http_cache_add(struct hm_http_cache *cache, const char *key);
/* Stores `response` and takes ownership of it. `tag` is its ETag. */
void hm_http_cache_store_response(struct hm_http_cache *cache, struct hm_http_cached_answer *answer,
                                  struct MHD_Response *response, const char *tag, size_t bytes);
/* Removes an entry whose query failed, so that the next client queries the node again. */
void hm_http_cache_remove(struct hm_http_cache *cache, struct hm_http_cached_answer *answer);
void hm_http_cached_answer_release(struct hm_http_cached_answer *answer);
void hm_http_cache_fini(struct hm_http_cache *cache);
