/* Load balancing: chooses the endpoint of a request. Each worker balances for itself, and all know
 * of each other's failures. It draws two passing endpoints by weight, and takes the one with fewer
 * requests of this worker in flight per weight (Mitzenmacher, "The power of two choices", 2001), or
 * the first when both are idle. With a router it takes the one with the highest score.
 *
 * An endpoint that failed `max_fails` times is believed dead for `fail_timeout`, as with nginx's
 * own methods; an upstream that does not give them has HM_BALANCE_MAX_FAILS and
 * HM_BALANCE_FAIL_TIMEOUT_MS. One that does not even accept a connection is so at once. Failures
 * from before the cluster has had the endpoint back do not count. A request tries at most
 * HM_BALANCE_TRIES endpoints; after a failure it prefers one that answered lately. When all
 * endpoints are believed dead it probes them: as many as refuse connections, which takes no time,
 * and one that does not even do that. Where only such ones are left, one request probes them each
 * second, and the others end at once, since all would wait.
 *
 * With `wait_ms` requests wait for an endpoint so long after the last one was lost. Meanwhile one
 * of them finds out every HM_BALANCE_TEST_MS whether those that are believed dead answer again. An
 * endpoint that takes connections is not lost: a page that breaks them must not hold up others. */
#pragma once

#include "core/base/random.h"
#include "ngx_hivemind/router_scores.h"
#include "ngx_hivemind/table.h"

#define HM_BALANCE_TRIES           3u
#define HM_BALANCE_CELLS           4096u
#define HM_BALANCE_PROBE_MS        1000u
#define HM_BALANCE_TEST_MS         200u
#define HM_BALANCE_MAX_FAILS       1
#define HM_BALANCE_FAIL_TIMEOUT_MS 10000

struct hm_balance {
    struct hm_balance_known *known;
    struct hm_random random;
    /* Requests in flight, by a hash of the endpoint. Endpoints may share a number, which makes the
     * choice slightly worse, but never wrong. */
    uint32_t busy[HM_BALANCE_CELLS];
    struct hm_name keyed;    /* the service of the last choice, */
    struct hm_route_key key; /* and the key of its route */
    /* Those of the last choice by a router. */
    struct hm_score scores[HM_SCORES_MAX];
    size_t score_count;
};

void hm_balance_init(struct hm_balance *balance, struct hm_balance_known *known, uint64_t seed);

/* The route with this hash in its key changes: notes whether a service has lost its last endpoint,
 * and forgets the failures of those that pass in `after` and did not before, or that were announced
 * before they listened, and do now. All zero: there is no route. */
void hm_balance_changed(struct hm_balance_known *known, uint64_t hash,
                        const struct hm_route *before, const struct hm_route *after, hm_ms now);

/* Notes that the service with this hash in its key has no endpoint from `now` on: requests wait. */
void hm_balance_lost(struct hm_balance_known *known, uint64_t hash, hm_ms now);

/* Finds what hm_route_service tells of a virtual host, or of a site's certificate: of the route
 * with just this name, or else of the next wildcard above. HM_NOT_FOUND: there is none. HM_BUSY:
 * the table cannot be read. `site`, which may be NULL, gets the route's hm_route_site. */
HM_MUST_USE enum hm_status hm_balance_find_vhost(const struct hm_table *table,
                                                 enum hm_route_kind kind, struct hm_bytes name,
                                                 struct hm_name *service, uint32_t *site);

/* What a request is for. */
struct hm_balance_target {
    struct hm_name service;
    uint32_t site;      /* only endpoints that serve this virtual host (hm_route_site); 0: all */
    uint32_t max_fails; /* failures after which an endpoint is believed dead; 0: never */
    hm_ms fail_timeout; /* for how long; after that one request tries the endpoint again */
    hm_ms wait_ms;      /* how long after the loss of the last endpoint requests wait for one */
    uint64_t cookie;    /* hm_balance_cookie of the endpoint that has its session; 0: none */
    struct hm_router router;
};

/* The number by which a visitor's cookie names an endpoint; never 0. It is the same in every nginx
 * and release, and has no key: a new cluster key must not end sessions. The upper 48 bits come from
 * the name of the host and the port, so they stay when the host gets another address. The others
 * come from the address, since containers of one host may all have the same port. */
uint64_t hm_balance_cookie(const struct hm_table_endpoint *endpoint);

/* What the cluster says of an endpoint that was chosen before; each is worse than the last. */
enum hm_balance_standing {
    HM_BALANCE_GOOD,    /* also while it drains, or its host is only suspected */
    HM_BALANCE_FAILING, /* its check fails, or nothing listens on its port */
    HM_BALANCE_BRAKED,  /* its host was removed, and only the removal brake keeps it */
    HM_BALANCE_GONE,    /* the service, or the target's site, does not have it any more */
};

enum hm_balance_standing hm_balance_standing(const struct hm_table *table,
                                             const struct hm_balance_target *target,
                                             const struct hm_addr *addr);

/* The tries of one request. All zero at its start. */
struct hm_balance_tries {
    struct hm_addr tried[HM_BALANCE_TRIES]; /* the last one is in flight until hm_balance_ended */
    uint32_t count;
    uint64_t hash;    /* of the service's name, as in the key of its route */
    uint64_t service; /* the same; of a site that not all of its endpoints serve: another one */
    hm_ms since;      /* when the endpoint in flight was chosen */
    bool probing;     /* the endpoint in flight is believed dead */
    bool waited;      /* for an endpoint that was believed to be silent */
    bool others;      /* an endpoint is left that is believed alive */
    bool late;        /* hm_balance_late was called for the endpoint in flight */
    bool streams;     /* hm_balance_streams was */
    bool tests;       /* the request has waited, and may try dead endpoints now */
};

/* Chooses an endpoint that the request has not tried yet: that of its cookie, else one that is
 * believed alive, passing before suspect, else one to probe. A passing one that takes connections
 * is probed before suspects are asked. Counts the request as in flight there until
 * hm_balance_ended. HM_NOT_FOUND: the service has none. HM_UNREACHABLE: no endpoint is left.
 * HM_BUSY: the table cannot be read. */
HM_MUST_USE enum hm_status hm_balance_choose(struct hm_balance *balance,
                                             const struct hm_table *table,
                                             const struct hm_balance_target *target,
                                             struct hm_balance_tries *tries, hm_ms now,
                                             struct hm_table_endpoint *out);

/* True if hm_balance_choose would find another endpoint now. */
bool hm_balance_has_more(struct hm_balance *balance, const struct hm_table *table,
                         const struct hm_balance_target *target,
                         const struct hm_balance_tries *tries, hm_ms now);

/* True if a new request without a cookie would get a passing endpoint now. */
bool hm_balance_has_passing(struct hm_balance *balance, const struct hm_table *table,
                            struct hm_balance_target target, hm_ms now);

/* True if a request for which there is no endpoint should wait for one. */
bool hm_balance_waits(const struct hm_balance *balance, const struct hm_balance_target *target,
                      const struct hm_balance_tries *tries, hm_ms now);
/* True if a request that waits should choose again: there may be an endpoint, or the wait is over.
 */
bool hm_balance_wakes(struct hm_balance *balance, const struct hm_table *table,
                      const struct hm_balance_target *target, struct hm_balance_tries *tries,
                      hm_ms now);

/* The endpoint in flight has not accepted the connection for too long: other requests avoid it,
 * while this one goes on waiting. */
void hm_balance_late(struct hm_balance *balance, const struct hm_balance_target *target,
                     struct hm_balance_tries *tries, hm_ms now);

/* The answer has begun long ago: an open event stream is no work, and counts no more as a request
 * in flight. */
void hm_balance_streams(struct hm_balance *balance, struct hm_balance_tries *tries);

/* The endpoint in flight works: its failures count no more. hm_balance_ended calls this for an
 * answer. A TCP session does when it is connected, since it may stay in flight for days. */
void hm_balance_answered(struct hm_balance *balance, const struct hm_balance_tries *tries,
                         hm_ms now);

enum hm_balance_end {
    HM_BALANCE_ANSWERED,
    HM_BALANCE_FAILED,
    HM_BALANCE_REFUSED, /* there was no connection */
    HM_BALANCE_UNTRIED, /* the endpoint was not tried, and may be chosen again */
};

void hm_balance_ended(struct hm_balance *balance, const struct hm_balance_target *target,
                      struct hm_balance_tries *tries, enum hm_balance_end end, hm_ms now);
