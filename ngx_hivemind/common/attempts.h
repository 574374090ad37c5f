/* Code shared by HTTP and stream upstreams: the `hivemind` directive and request attempts. A TCP
 * or UDP session is treated as a request. Each of the two shared objects has a separate copy of
 * this code, and therefore a separate list of in-flight requests. */
#pragma once

#include "ngx_hivemind/process/configuration.h"
#include "ngx_hivemind/routing/load_balancer.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <ngx_event_connect.h>

/* These three symbols are defined only in ngx_hivemind.so. They are weak so that the stream
 * module can load next to a mismatched build and report the mismatch. */
extern const char ngx_hivemind_build[] __attribute__((weak));
/* Looks up a virtual host in the table. The result is valid until the next call. */
__attribute__((weak)) const struct hm_site *ngx_hivemind_find_site(ngx_str_t name);
/* The equivalent of ngx_http_hivemind_check_target for a stream client, which passes no login. */
__attribute__((weak)) bool ngx_hivemind_may_connect(const ngx_connection_t *c,
                                                    const struct hm_balance_target *target,
                                                    ngx_str_t name);

#pragma GCC visibility push(hidden)

/* upstream { hivemind service=NAME; } or vhost=NAME */
struct ngx_hivemind_upstream {
    /* Service or virtual host name, which may have variables; data is NULL if the upstream has
     * no such directive. */
    ngx_str_t name;
    bool by_vhost;
    /* The values of tag= and hash=, which may have variables; data is NULL if absent. */
    ngx_str_t tag;
    ngx_str_t hash;
    /* close=failing: close connections to endpoints that have failed or were deregistered. */
    bool closes_failing;
    ngx_uint_t max_fails;
    ngx_msec_t fail_timeout;
    ngx_msec_t wait;
};

/* The address of a placeholder server that is marked down, because nginx rejects empty
 * upstreams. */
extern ngx_addr_t ngx_hivemind_placeholder_addr;

/* Parses the directive's first argument. `has_method` is true if another balancing method
 * precedes the directive. Returns NGX_CONF_OK or an error, like a directive handler. */
char *ngx_hivemind_set_upstream(ngx_conf_t *cf, struct ngx_hivemind_upstream *upstream,
                                bool has_method);
/* Parses an argument that consists of `name`, including its equals sign, and a time. Returns false
 * for any other argument. */
bool ngx_hivemind_read_time(ngx_str_t argument, const char *name, ngx_msec_t *out);
/* Parses max_fails=, fail_timeout=, wait=, close=, tag= or hash=. The first two apply to every
 * endpoint, as in nginx's "server" directive. Returns false for any other argument. */
bool ngx_hivemind_set_parameter(struct ngx_hivemind_upstream *upstream, ngx_str_t argument);

/* Sets `target` from `value`, the upstream's name evaluated for this request. Returns false,
 * with an empty service, if the virtual host is unknown or the service name is invalid. */
bool ngx_hivemind_set_target(const struct ngx_hivemind_upstream *upstream, ngx_str_t value,
                             struct hm_balance_target *target);

/* Sets the target's tag and hash key from the values of tag= and hash= for this request. An empty
 * value has no effect. */
void ngx_hivemind_set_selection(ngx_str_t tag, ngx_str_t hash, struct hm_balance_target *target);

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
    bool awaits_endpoint;            /* the request is waiting for an endpoint */
    bool has_keepalive;              /* TCP keepalive probes are enabled */
    bool is_repeatable;              /* an unanswered GET or HEAD request that nginx may retry */
    bool may_move;                   /* close=unresponsive applies to the attempt */
    bool seems_hung;                 /* the endpoint has not responded to any request lately */
    bool was_moved;                  /* close=unresponsive has ended an attempt */
    struct hm_name host;             /* the host of the current endpoint */
    ngx_queue_t queue;               /* link in the in-flight list */
    ngx_msec_t since;                /* when the request was sent to the current endpoint */
    ngx_msec_t kept_until;           /* until then, a mark does not end the attempt */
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

/* Aborts an attempt, as nginx's own timeout would, if its endpoint was removed and the machine is
 * silent, or if close=failing or close=unresponsive applies. If the silent machine is only marked,
 * the attempt must also be unconnected or repeatable. `proxy_next_upstream` then decides whether to
 * retry. Suspicion alone never aborts an attempt. `reads` is true if nginx is waiting for the
 * response. */
void ngx_hivemind_check_attempt(struct ngx_hivemind_peer *peer, bool is_connected, bool reads);

#pragma GCC visibility pop
