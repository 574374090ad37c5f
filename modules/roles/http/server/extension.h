/* The private interface for a bundled module that makes the `http` role serve the API of another
 * product. Unlike the routes of hivemind/http.h, an extension has state on the node, and its
 * handlers use request_context.h. It links its own copy of those functions, which have no global
 * state, so both modules must come from the same release. */
#pragma once

#include "modules/roles/http/server/router.h"

/* The name of the extension's module, and of the flag in section `http` that enables it. */
#define HM_HTTP_EXTENSION "consul"

/* What a request watches. A response carries the value of `index`, and a blocking query waits for
 * a higher value. */
struct hm_http_watch {
    const _Atomic uint64_t *index; /* NULL: the resource has no index */
    uint64_t after_index;          /* wait until `index` is higher than this; 0: do not wait */
    uint32_t wait_ms;
};

/* An installed extension handles the requests below `prefix` even while it is disabled, so that
 * its clients understand the error. Every field is required. */
struct hm_http_extension {
    const char *release; /* HM_VERSION; must remain the first field */
    const char *prefix;  /* "/v1" */
    /* NULL-terminated. Each table ends with a route without a method. */
    const struct hm_http_route *const *tables;
    const char *token_header; /* a header that carries a token, on any path */
    const char *unsupported;  /* the error for an unknown path, with status 501 */
    const char *disabled;     /* the error for any path while disabled, with status 404 */

    /* ---- on the node's thread, if enabled; `ctx` is the context of the `http` role ---- */

    /* Returns the state, which handlers find in call->api->extension_state. */
    void *(*start)(struct hm_module_ctx *ctx);
    /* Like the `change` hook of a module. The role then wakes the queries whose index has risen. */
    void (*change)(void *state, struct hm_module_ctx *ctx, const struct hm_change_note *note);
    /* Called in every tick of the role, and soon after `start`. May call hm_module_write once, and
     * then sets `*has_written`. Returns the latest time for the next call, or HM_NEVER. */
    hm_ms (*tick)(void *state, struct hm_module_ctx *ctx, bool *has_written);
    void (*stop)(void *state);

    /* ---- on the HTTP thread, for requests below `prefix` ---- */

    struct hm_http_target_syntax (*syntax_of)(const char *target);
    /* Called only if enabled. If `may_wait` is true, removes the parameters of a blocking query
     * from `target`, so that equal queries share a response. */
    struct hm_http_watch (*watch_of)(void *state, char *target, bool may_wait);
    /* Adds the headers for a nonzero `resource_index` of a call. */
    void (*add_index)(struct MHD_Response *response, uint64_t index);
    /* Returns the HTTP status to send instead of `status`. */
    unsigned (*map_status)(unsigned status);
};
