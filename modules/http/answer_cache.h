/* A cache of answers that are the same for all clients until something changes. Requests for the
 * same answer share one question to the node. For the HTTP thread only. */
#pragma once

#include "core/base/hash_index.h"
#include "modules/http/access_rights.h"

#include <hivemind/types.h>
#include <stddef.h>

struct MHD_Response;
struct hm_http_call;

#define HM_HTTP_TAG_BYTES 19u /* 16 hex digits in quotes: "0123456789abcdef" */

/* A cached answer, or one that was requested from the node. */
struct hm_http_answer_shared {
    char *key;
    uint64_t hash;
    enum hm_http_right right;       /* the right that a client needs to read it */
    struct MHD_Response *response;  /* NULL: not answered yet, or failed */
    struct MHD_Response *unchanged; /* response for clients that have this answer already */
    char tag[HM_HTTP_TAG_BYTES];
    struct hm_http_call *followers; /* requests that wait for this answer */
    /* References: of the list, the asking request, and `followers`. */
    unsigned users;
};

/* All zero is a valid empty cache. */
struct hm_http_shared {
    uint64_t changes; /* hm_http_api.changes when the answers were valid */
    struct hm_index index;
    struct hm_http_answer_shared **items;
    size_t count;
    size_t bytes;
    /* Some answers have what the cluster tells no changes of: all are dropped then; 0: none has. */
    hm_ms ends_at;
};

/* Finds an answer; NULL: it was not requested since `changes`, or they have ended. */
struct hm_http_answer_shared *hm_http_shared_find(struct hm_http_shared *shared, uint64_t changes,
                                                  const char *key);
/* Adds an answer that the caller is about to request, with a reference for the caller; NULL: there
 * are too many. */
struct hm_http_answer_shared *hm_http_shared_add(struct hm_http_shared *shared, const char *key);
/* Stores the response, which it takes over; `tag` is its ETag. */
void hm_http_shared_fill(struct hm_http_shared *shared, struct hm_http_answer_shared *answer,
                         struct MHD_Response *response, const char *tag, size_t bytes);
/* The request for the answer has failed: removes it, so that the next client asks the node. */
void hm_http_shared_forget(struct hm_http_shared *shared, struct hm_http_answer_shared *answer);
void hm_http_shared_drop(struct hm_http_answer_shared *answer);
void hm_http_shared_fini(struct hm_http_shared *shared);
