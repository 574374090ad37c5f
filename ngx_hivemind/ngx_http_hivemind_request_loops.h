/* Ends requests that nginx sends to itself. Somebody may announce a port at which nginx listens,
 * though it has no `server` for the site. It would then hand the request to itself, or to another
 * nginx of the cluster that sends it back, until the connections are used up. So each request says
 * in the header CDN-Loop (RFC 8586) how often it was sent to its service, with a code made from the
 * cluster's key: strangers cannot pretend it. An application may ask its own site while it answers,
 * and pass on the visitor's headers, so a few rounds are allowed. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include "core/base/ids.h"

#include <stdbool.h>

/* Marks a request that is about to be sent to a service, in u->request_bufs. NGX_DECLINED: it was
 * sent there too often, and must not be again; its answer tells so in the same header, and no cache
 * keeps it. */
ngx_int_t ngx_http_hivemind_mark(ngx_http_request_t *r, const struct hm_name *service);

/* True if a header of the request, whose name is in lower case, has this text in its value. */
bool ngx_http_hivemind_has_header(ngx_http_request_t *r, const char *name, const char *text);

/* Adds a header to the answer; both texts have to last as long as the request. NULL: no memory. */
ngx_table_elt_t *ngx_http_hivemind_add_header(ngx_http_request_t *r, const char *name,
                                              const char *value);
