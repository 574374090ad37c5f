/* The HTTP API of one node: checks a request, then calls its handler. */
#pragma once

#include "modules/roles/http/server/answer_cache.h"
#include "modules/roles/http/server/event_stream.h"
#include "modules/roles/http/server/extension.h"
#include "modules/roles/http/server/listing.h"
#include "modules/roles/http/server/permissions.h"
#include "modules/roles/http/server/request_context.h"
#include "modules/roles/http/server/service_changes.h"

#include <pthread.h>
#include <stdatomic.h>

struct hm_http_api {
    /* A counter of changes to the services and hosts that this node knows, raised by the node's
     * thread after each change. An answer that was requested since then is valid until the counter
     * is raised again. */
    _Atomic uint64_t changes;
    _Atomic size_t replies_bytes;              /* total size of the node replies that calls hold */
    _Atomic size_t site_request_count;         /* requests in progress in sites.c */
    _Atomic size_t page_site_request_count;    /* likewise in page_sites.c */
    _Atomic size_t page_summary_request_count; /* likewise in page_summary.c */
    const struct hm_http_node *node;
    /* hm_module_post */
    bool (*post)(struct hm_module_ctx *ctx, void (*run)(struct hm_module_ctx *, void *),
                 void *argument);
    struct hm_module_ctx *ctx;
    const struct hm_http_route *const *routes; /* NULL-terminated */
    struct hm_control_sides control_sides;     /* describe the records in events */
    pthread_mutex_t lock;
    struct hm_http_permissions
        *permissions; /* under the lock; NULL: no tokens, and everybody may read */
    struct hm_http_feed feed;
    struct hm_http_cache shared[2]; /* HTTP thread only; [1] is for HM_HTTP_MEDIA_TYPE */
    struct hm_http_listing_queue large_listings; /* HTTP thread only */
    struct hm_http_service_changes service_changes;
    const struct hm_http_extension *extension; /* NULL: not installed */
    void *extension_state;                     /* NULL: the extension is disabled */
    struct MHD_Response *page; /* the web UI, created on first use; HTTP thread only */
};

/* Leaves `routes`, `node` and `post` for the caller to set. */
void hm_http_api_init(struct hm_http_api *api);
void hm_http_api_fini(struct hm_http_api *api);
/* Replaces the tokens, and takes ownership of `permissions`. */
void hm_http_api_set_permissions(struct hm_http_api *api, struct hm_http_permissions *permissions);
/* The functions of struct hm_http_service; `context` is the api. */
void hm_http_api_check_head(void *context, struct hm_http_request *request);
void hm_http_api_serve(void *context, struct hm_http_request *request);
void hm_http_api_end(void *context, struct hm_http_request *request);
unsigned hm_http_api_map_status(void *context, const struct hm_http_request *request,
                                unsigned status);

/* Returns the installed extension if the request target is its prefix or below it, else NULL. */
const struct hm_http_extension *hm_http_extension_for(const struct hm_http_api *api,
                                                      const char *target);
