/* A request in an upstream with `hivemind`: the argument of the steps that lead to a backend
 * (request_steps.c). */
#pragma once

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/http/request/temp_files.h"
#include "ngx_hivemind/http/request/timeouts.h"
#include "ngx_hivemind/http/upstream/upstream_conf.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The state of transport_rules.c in one upstream. All zero: no rule has run. */
struct ngx_http_hivemind_transport {
    /* The handlers of the proxy module that the rules wrap. */
    ngx_int_t (*process_header)(ngx_http_request_t *r);
    ngx_int_t (*reinit_request)(ngx_http_request_t *r);
    /* Calls `process_header`, and may change its result. nullptr: the hop checks nothing. */
    ngx_int_t (*check_header)(struct ngx_http_hivemind_transport *transport);
    bool is_parsing_response; /* `process_header` has seen bytes of the current response */
};

struct ngx_http_hivemind_upstream_request {
    /* Must be the first field, so that the pointers are interchangeable. */
    struct ngx_hivemind_peer peer;
    struct ngx_http_hivemind_outcome outcome;
    struct ngx_http_hivemind_upstream_conf *conf;
    ngx_http_request_t *r;
    const ngx_http_upstream_t *upstream; /* upstream of `r` */
    uint64_t session;                    /* key in the TLS session cache: endpoint and `kind` */
    ngx_uint_t tries_left;               /* nginx's remaining tries, including this one */
    ngx_uint_t sent_count;               /* earlier tries that may have reached an application */
    ngx_table_elt_t *set_cookie;         /* the last Set-Cookie header added; or NULL */
    bool has_rules;                      /* the table had rules at this or an earlier try */
    bool has_connection_auth;            /* the request has NTLM or Negotiate credentials */
    struct ngx_http_hivemind_timeout timeout;
    struct ngx_http_hivemind_idle_key idle_key; /* of the current try */
    bool is_reclaiming;                         /* see ngx_http_hivemind_reclaim_connection */
    bool is_stripped; /* the prefix of a route was removed, so the request keeps its target */
    bool is_looping;  /* the request has passed through nginx too often, and must not be sent */
    bool may_exist;   /* the target is a known virtual host, or a valid service name */
    /* The route that matches the path, or NULL. Valid until the next lookup of a virtual host. */
    const struct hm_declared_route *route;
    /* See ngx_http_hivemind_find_request_line_end. Valid until the request gets its loop mark. */
    u_char *line_end;
    /* The client's headers without the forwarding headers; NULL: the backend gets all headers. */
    ngx_list_part_t *kept_headers;
    /* Runs the access steps, for the site of each chosen instance. */
    ngx_http_hivemind_site_step *check_access;
    struct ngx_http_hivemind_transport transport;
    /* The handlers that backend_steps/response_buffering.c wraps. `filter_input` is NULL with a
     * cache. */
    ngx_int_t (*begin_body)(void *data);
    ngx_event_pipe_input_filter_pt filter_input;
    ngx_event_pipe_output_filter_pt filter_output;
    struct ngx_http_hivemind_disk_room disk_room;
};

/* Returns the state of a request that enters the upstream, allocated from the request's pool.
 * Returns NULL if memory is exhausted. Also returns NULL, and logs why, if the server has no site
 * rules. */
[[nodiscard]] struct ngx_http_hivemind_upstream_request *
ngx_http_hivemind_enter_upstream(ngx_http_request_t *r, ngx_http_upstream_srv_conf_t *us);

/* Returns the state of `r` in its current upstream, or NULL if that upstream has no `hivemind`. */
struct ngx_http_hivemind_upstream_request *
ngx_http_hivemind_find_upstream_request(const ngx_http_request_t *r);

/* Returns the CRLF after the request line in the first buffer of an upstream request that nginx has
 * built. The headers follow in the same buffer. Returns NULL if the protocol is not HTTP/1. */
u_char *ngx_http_hivemind_find_request_line_end(const ngx_http_upstream_t *u);

/* Returns true if the HTTP request that nginx has built begins with `prefix`. Only that line shows
 * the effect of `proxy_method` and of a cache, which turns HEAD into GET. */
static inline bool ngx_http_hivemind_has_request_line(const ngx_http_upstream_t *u,
                                                      const char *prefix)
{
    return ngx_strncmp(u->request_bufs->buf->start, prefix, strlen(prefix)) == 0;
}

/* Returns true if the nginx module with this name proxies the request. The memcached module sets no
 * name. */
static inline bool ngx_http_hivemind_uses_module(const ngx_http_upstream_t *u, const char *name)
{
    return u->conf->module.len == strlen(name) &&
           memcmp(u->conf->module.data, name, strlen(name)) == 0;
}

static inline bool
ngx_http_hivemind_is_connected(const struct ngx_http_hivemind_upstream_request *request)
{
    return request->upstream->state->connect_time != (ngx_msec_t)-1;
}

#pragma GCC visibility pop
