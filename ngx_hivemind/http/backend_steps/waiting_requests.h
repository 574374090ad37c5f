/* The parameter wait=: lets a request wait for an instance. docs/internals/nginx-processes.md
 * explains the fake connection. */
#pragma once

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

static inline bool ngx_http_hivemind_may_wait(const struct ngx_hivemind_peer *peer)
{
    return hm_balance_should_wait(&ngx_hivemind_balance, &peer->target, &peer->tries,
                                  ngx_current_msec);
}

/* Makes a request wait for an endpoint. Returns false if the request may not wait. */
bool ngx_http_hivemind_begin_wait(ngx_peer_connection_t *pc,
                                  struct ngx_http_hivemind_upstream_request *request);
/* Wakes a waiting request if an endpoint may be available, or the wait has expired. */
void ngx_http_hivemind_wake_waiting_request(struct ngx_http_hivemind_upstream_request *request);
/* Call when nginx frees the peer of a waiting request. */
void ngx_http_hivemind_end_wait(ngx_peer_connection_t *pc,
                                struct ngx_http_hivemind_upstream_request *request);

/* A log that discards the messages about the failures that a wait expects. */
extern ngx_log_t ngx_http_hivemind_silent_log;

#pragma GCC visibility pop
