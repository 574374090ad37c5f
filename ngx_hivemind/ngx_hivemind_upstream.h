/* What upstreams of HTTP and of stream have in common: the directive `hivemind`, and the tries of a
 * request. A session of TCP or UDP is a request, too. Each of the two module files has its own copy
 * of this code, and so its own requests under way. */
#pragma once

#include "ngx_hivemind/balance_load.h"
#include "ngx_hivemind/ngx_hivemind.h"
#include "ngx_hivemind/site_rules.h"

#include <ngx_event_connect.h>

/* These three are in ngx_hivemind.so alone. They are weak so that the module for stream can be
 * loaded beside another build that lacks them, and say so. */
extern const char ngx_hivemind_build[] __attribute__((weak));
/* What the table has for a virtual host; valid until the next call. */
__attribute__((weak)) const struct hm_site *ngx_hivemind_find_site(ngx_str_t name);
/* As ngx_http_hivemind_may_reach, for a client of stream. */
__attribute__((weak)) bool ngx_hivemind_may_connect(const ngx_connection_t *c,
                                                    const struct hm_balance_target *target,
                                                    ngx_str_t name);

#pragma GCC visibility push(hidden)

/* upstream { hivemind service=NAME; } or vhost=NAME */
struct ngx_hivemind_upstream {
    ngx_str_t name; /* may have variables; data NULL: the upstream has no such directive */
    bool by_vhost;
    bool closes; /* close=failing */
    ngx_uint_t max_fails;
    ngx_msec_t fail_timeout;
    ngx_msec_t wait;
};

/* The address of the only server of an upstream, which is down: nginx refuses one without any. */
extern ngx_addr_t ngx_hivemind_nobody;

/* Reads the first argument of the directive. `has_method`: another balancing method stands before
 * it. Returns what a directive's handler does. */
char *ngx_hivemind_set_upstream(ngx_conf_t *cf, struct ngx_hivemind_upstream *upstream,
                                bool has_method);
/* Parses max_fails= and fail_timeout=, which mean the same as those of nginx's "server", for every
 * endpoint, wait= and close=. False: the argument is none of them. */
bool ngx_hivemind_set_parameter(struct ngx_hivemind_upstream *upstream, ngx_str_t argument);

/* Sets what a request is for, by the `value` that the upstream's name has for it. False: the
 * cluster has no such virtual host, or no service can have that name, and the target's service is
 * empty. */
bool ngx_hivemind_set_target(const struct ngx_hivemind_upstream *upstream, ngx_str_t value,
                             struct hm_balance_target *target);

/* State of one request: the endpoint is chosen anew from the table at every try. */
struct ngx_hivemind_peer {
    const struct ngx_hivemind_upstream *conf;
    ngx_peer_connection_t *pc;
    ngx_pool_t *pool;
    ngx_str_t *group; /* the name of the upstream { } block */
    /* Called from time to time while the request waits, or has been under way for a while. */
    void (*watch)(struct ngx_hivemind_peer *peer);
    ngx_str_t value; /* says what the request is for */
    struct hm_balance_target target;
    uint64_t kind; /* of the connections that may carry it, among those to the same endpoint */
    struct hm_balance_tries tries;
    bool under_way;
    bool waits;                        /* for an endpoint */
    bool questioned;                   /* TCP asks whether the other side lives */
    ngx_queue_t queue;                 /* among those under way */
    ngx_msec_t since;                  /* when it was sent to the current endpoint */
    enum hm_balance_standing standing; /* of the current endpoint, says the table .. */
    uint64_t generation;               /* .. at this change */
};

/* Of this worker. */
extern struct hm_balance ngx_hivemind_balance;

/* The modules' init_process. */
ngx_int_t ngx_hivemind_init_worker(ngx_cycle_t *cycle);

/* Chooses an endpoint, begins a try there, and tells nginx its address. Fails as hm_balance_choose,
 * or with HM_IO for want of memory. */
HM_MUST_USE enum hm_status ngx_hivemind_choose(struct ngx_hivemind_peer *peer,
                                               struct hm_table_endpoint *out);
/* Logs why a request has no endpoint, if not because all are believed dead. */
void ngx_hivemind_log_nowhere(const struct ngx_hivemind_peer *peer, enum hm_status status);
/* Puts a request among those under way, at an endpoint or waiting for one. */
void ngx_hivemind_begin_try(struct ngx_hivemind_peer *peer);
void ngx_hivemind_end_try(struct ngx_hivemind_peer *peer, enum hm_balance_end end);

/* True if a request that is not connected yet has waited for that too long. */
bool ngx_hivemind_is_late(const struct ngx_hivemind_peer *peer);

/* Ends a try as by nginx's own time-out if its endpoint was removed and the machine is silent, or
 * by close=failing; `proxy_next_upstream` then decides whether another endpoint gets the request. A
 * suspicion ends none. `reads`: nginx waits for the endpoint's answer, not to connect or to send.
 */
void ngx_hivemind_look_after(struct ngx_hivemind_peer *peer, bool is_connected, bool reads);

#pragma GCC visibility pop
