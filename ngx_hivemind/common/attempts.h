/* The attempts of an HTTP request or a stream session to reach an endpoint. A TCP or UDP session is
 * treated as a request. Each of the two shared objects has a separate copy of this code, and
 * therefore a separate list of in-flight requests. */
#pragma once

#include "ngx_hivemind/common/upstream_directive.h"
#include "ngx_hivemind/routing/load_balancer.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_event_connect.h>

#pragma GCC visibility push(hidden)

/* Sets `target` from `value`, the upstream's name evaluated for this request. Returns false,
 * with an empty service, if the virtual host is unknown or the service name is invalid. */
bool ngx_hivemind_set_target(const struct ngx_hivemind_upstream *upstream, ngx_str_t value,
                             struct hm_balance_target *target);

/* Sets the target's tag and hash key from the values of tag= and hash= for this request. An empty
 * value has no effect. */
void ngx_hivemind_set_selection(ngx_str_t tag, ngx_str_t hash, struct hm_balance_target *target);

/* Interval at which a worker checks the requests that have been in flight for longer than this. */
#define NGX_HIVEMIND_WATCH_MS 500

/* Takes the place of a site's id for a route from another service. No site or pool has this id. */
#define NGX_HIVEMIND_ROUTED_SITE 6u

/* Per-request state. Every attempt chooses an endpoint from the current table. */
struct ngx_hivemind_peer {
    const struct ngx_hivemind_upstream *conf;
    ngx_peer_connection_t *pc;
    ngx_pool_t *pool;
    ngx_str_t *group; /* the name of the upstream { } block */
    /* Called periodically while the request is waiting, or has been in flight for a while. */
    void (*watch)(struct ngx_hivemind_peer *peer);
    ngx_str_t value; /* the evaluated service or virtual host name */
    struct hm_balance_target target;
    bool
        has_path_route; /* `target` is the service of a route, not the virtual host's own service */
    uint64_t route_generation; /* the table generation in which the site had that route */
    uint64_t kind;             /* distinguishes reusable connections to the same endpoint */
    bool needs_new_connection; /* no kept-alive connection may be reused */
    struct hm_balance_tries tries;
    bool is_in_flight;
    bool awaits_endpoint;  /* the request is waiting for an endpoint */
    bool has_keepalive;    /* TCP keepalive probes are enabled */
    bool is_repeatable;    /* an unanswered GET or HEAD request that nginx may retry */
    bool may_move;         /* close=unresponsive applies to the attempt */
    bool seems_hung;       /* the endpoint has not responded to any request lately */
    bool was_moved;        /* close=unresponsive has ended an attempt */
    bool was_aborted;      /* the module has ended the attempt, which nginx sees as a timeout */
    bool has_dead_host;    /* the attempt's machine is silent, and was declared failed */
    struct hm_name host;   /* the host of the current endpoint */
    ngx_queue_t queue;     /* link in the in-flight list */
    ngx_msec_t since;      /* when the request was sent to the current endpoint */
    ngx_msec_t kept_until; /* until then, a mark does not end the attempt */
    ngx_msec_t probes_ignored_until; /* until then, unanswered probes do not end the attempt */
    enum hm_balance_status endpoint_status; /* cached state of the current endpoint */
    uint64_t generation;                    /* table generation of `endpoint_status` */
};

/* This worker's balancer. */
extern struct hm_balance ngx_hivemind_balance;

/* The modules' init_process. */
ngx_int_t ngx_hivemind_init_worker(ngx_cycle_t *cycle);

/* Chooses an endpoint, starts an attempt, and passes the address to nginx. Returns the errors of
 * hm_balance_choose, or HM_IO if out of memory. */
HM_MUST_USE enum hm_status ngx_hivemind_choose(struct ngx_hivemind_peer *peer,
                                               struct hm_table_endpoint *out);
/* Logs why a request has no endpoint, unless the reason is that all endpoints are marked down. */
void ngx_hivemind_log_no_endpoint(const struct ngx_hivemind_peer *peer, enum hm_status status);
/* Adds a request to the in-flight list, whether it has an endpoint or is waiting for one. */
void ngx_hivemind_begin_try(struct ngx_hivemind_peer *peer);
void ngx_hivemind_end_try(struct ngx_hivemind_peer *peer, enum hm_try_outcome end);
/* Returns the outcome of a try that failed before any data of the client was sent. */
enum hm_try_outcome ngx_hivemind_classify_connect_failure(const struct ngx_hivemind_peer *peer);

/* Returns true if a pending connection attempt is taking too long. */
bool ngx_hivemind_is_late(const struct ngx_hivemind_peer *peer);

#pragma GCC visibility pop
