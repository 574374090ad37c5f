/* Ends an attempt, and decides whether the request gets another attempt. */
#pragma once

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* How often a request may be sent. A kept-alive connection that seems stale counts, because the
 * request itself may have crashed the application. */
#define NGX_HIVEMIND_SENDS_MAX HM_BALANCE_TRIES

/* Returns true if the request must not be sent again after the current try. */
static inline bool
ngx_http_hivemind_is_last_send(const struct ngx_http_hivemind_upstream_request *request)
{
    return request->sent_count + 1 >= NGX_HIVEMIND_SENDS_MAX;
}

static inline void ngx_http_hivemind_end_try(struct ngx_http_hivemind_upstream_request *request,
                                             enum hm_try_outcome end)
{
    ngx_http_hivemind_count_attempt(&request->outcome, request->upstream, end);
    ngx_hivemind_end_try(&request->peer, end);
}

/* The handler `peer.free`. `data` is the ngx_http_hivemind_upstream_request. */
void ngx_http_hivemind_free_peer(ngx_peer_connection_t *pc, void *data, ngx_uint_t state);

/* Returns true if the request has no side effects and no response yet, and if nginx would retry the
 * request after a timeout. Otherwise ending the attempt would only turn a delay into an error.
 * `upstream` must have an attempt in flight. The caller checks that another attempt is left. */
bool ngx_http_hivemind_is_safe_to_retry(const ngx_http_request_t *r,
                                        const ngx_http_upstream_t *upstream);

#pragma GCC visibility pop
