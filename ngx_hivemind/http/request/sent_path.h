/* The path that a backend receives. `proxy_pass` can replace the path after the site steps. */
#pragma once

#include "core/base/bytes.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

/* Returns the path, without the query and before `strip`, in the request that nginx has built for
 * the upstream. Only `proxy_pass` records its URI, and only that directive can replace the URI. For
 * other protocols the result is empty, and the backend may get the original or the current path. */
static inline struct hm_bytes ngx_http_hivemind_get_sent_path(const ngx_http_request_t *r)
{
    const ngx_str_t uri = r->upstream->uri;
    const u_char *query = uri.len ? memchr(uri.data, '?', uri.len) : nullptr;
    return (struct hm_bytes){uri.data, query ? (size_t)(query - uri.data) : uri.len};
}

/* Returns true unless the backend gets the client's own URI, or nginx has not recorded the URI. */
static inline bool ngx_http_hivemind_sends_other_uri(const ngx_http_request_t *r)
{
    const ngx_str_t uri = r->upstream->uri;
    return uri.len &&
           (uri.len != r->unparsed_uri.len || memcmp(uri.data, r->unparsed_uri.data, uri.len) != 0);
}

/* Returns true if the sent URI has a literal space or control character. A variable such as
 * `$1` or `$uri` is decoded, so a client could end the request line and append a second request. */
static inline bool ngx_http_hivemind_breaks_request_line(const ngx_http_request_t *r)
{
    const ngx_str_t uri = r->upstream->uri;
    if (!ngx_http_hivemind_sends_other_uri(r)) {
        return false;
    }
    for (size_t i = 0; i < uri.len; i++) {
        if (uri.data[i] <= ' ') {
            return true;
        }
    }
    return false;
}
