/* The load balancer. Each worker balances independently, but all share failure state. It picks
 * two passing endpoints at random by weight, and uses the one with fewer in-flight requests of
 * this worker per unit of weight (Mitzenmacher, "The power of two choices", 2001), or the first
 * if both are idle. With a router, it uses the endpoint with the highest score.
 *
 * A request is limited to the endpoints of its virtual host, and to one tag if it requests a tag or
 * the service has a traffic split. A request with a hash key gets the nearest endpoint
 * (consistent_hash.h). No choice scans a large service (endpoint_index.h).
 *
 * As in nginx's own methods, an endpoint that fails `max_fails` times is marked down for
 * `fail_timeout` (defaults: HM_BALANCE_MAX_FAILS, HM_BALANCE_FAIL_TIMEOUT_MS). A slow connection
 * attempt marks it down immediately. A mark applies to one service. Failures that predate the
 * endpoint's return to the catalog are ignored.
 *
 * Any client can cause a failure after connecting, by requesting a broken page. Such a failure only
 * reorders the endpoints of one tag and tier. HM_BALANCE_STREAK of them in a row also move requests
 * to other tags with a share, and to backups. Only connection failures open the tags with 0.
 *
 * A request tries at most HM_BALANCE_TRIES endpoints, and after a failure prefers one that
 * responded recently. If all endpoints are down, the request probes those that refused connections,
 * which is fast, and one unresponsive endpoint. If only unresponsive endpoints remain, one request
 * per second probes them, and the other requests fail immediately instead of timing out. That
 * begins only after 3 s, and not while the leader has marked the host, which may only be stalling.
 *
 * With `wait_ms`, requests wait for an endpoint for that long after the last endpoint was lost.
 * Meanwhile, one request retests the down endpoints every HM_BALANCE_TEST_MS. An endpoint that
 * accepts connections is not lost: a page that resets connections must not delay other requests. */
#pragma once

#include "core/base/random.h"
#include "core/service/traffic_split.h"
#include "ngx_hivemind/routing/router_scores.h"
#include "ngx_hivemind/routing/table/table.h"

#define HM_BALANCE_TRIES           3u
#define HM_BALANCE_STREAK          3u
#define HM_BALANCE_COOKIES_MAX     8u
#define HM_BALANCE_CELLS           4096u
#define HM_BALANCE_PROBE_MS        1000u
#define HM_BALANCE_TEST_MS         200u
#define HM_BALANCE_MAX_FAILS       1
#define HM_BALANCE_FAIL_TIMEOUT_MS 10000

struct hm_balance {
    struct hm_failure_cache *known;
    struct hm_endpoint_counts *counts; /* shows which endpoints are busy; NULL: none is */
    struct hm_random random;
    /* In-flight requests, by endpoint hash. Collisions only make the choice slightly less
     * accurate. */
    uint32_t busy[HM_BALANCE_CELLS];
    struct hm_name keyed;    /* the most recently balanced service */
    struct hm_route_key key; /* cached route key of `keyed` */
    /* The tags of the most recent choice, in order of preference. */
    struct hm_pool groups[HM_SPLIT_TAGS_MAX];
    uint64_t endpoints_read; /* a measure of the work, for tests */
    /* The scores from the router's most recent choice. */
    struct hm_score scores[HM_SCORES_MAX];
    size_t score_count;
};

void hm_balance_init(struct hm_balance *balance, struct hm_failure_cache *known, uint64_t seed);

/* Handles a change of the route with key hash `hash`. Records whether the service lost its last
 * endpoint. Clears the failures of endpoints that have started passing, or that were announced
 * early and have started listening. A zeroed route means that the route does not exist. */
void hm_balance_changed(struct hm_failure_cache *known, uint64_t hash,
                        const struct hm_route *before, const struct hm_route *after, hm_ms now);
/* Likewise if only the endpoints that are also in `part` can have changed. */
void hm_balance_changed_part(struct hm_failure_cache *known, uint64_t hash,
                             const struct hm_route *before, const struct hm_route *after,
                             const struct hm_route *part, hm_ms now);

/* Records that the service with key hash `hash` lost its last endpoint at `now`, so requests
 * wait. */
void hm_balance_note_outage(struct hm_failure_cache *known, uint64_t hash, hm_ms now);

/* Looks up a virtual host or certificate route by exact name, then by the nearest wildcard, and
 * stores its hm_route_service in `service`. Errors: HM_NOT_FOUND, HM_BUSY (the table cannot be
 * read). */
HM_MUST_USE enum hm_status hm_balance_find_vhost(const struct hm_table *table,
                                                 enum hm_route_kind kind, struct hm_bytes name,
                                                 struct hm_name *service);

/* The destination and balancing parameters of a request. */
struct hm_balance_target {
    struct hm_name service;
    uint32_t site;      /* only endpoints that serve this virtual host (hm_route_site); 0: all */
    unsigned traits;    /* of that virtual host */
    unsigned marks;     /* likewise; see enum hm_route_mark */
    uint32_t max_fails; /* failures after which an endpoint is marked down; 0: never */
    hm_ms fail_timeout; /* how long an endpoint stays marked down before one request retries it */
    hm_ms wait_ms;      /* how long requests wait after the last endpoint is lost */
    /* Only endpoints with this tag (hm_pool_of_tag), whatever the split; 0: no tag is requested. */
    uint64_t tag;
    uint64_t hash_key; /* hm_hash of the key for consistent hashing; 0: none */
    /* The hm_endpoint_cookie values that the client sent, in order of preference. */
    uint64_t cookies[HM_BALANCE_COOKIES_MAX];
    size_t cookie_count;
    struct hm_router router;
};

/* Like hm_balance_find_vhost, but sets the service, the site, the traits and the marks of `target`.
 * After an error the target is unchanged, so an abandoned site does not fall back to other
 * endpoints. */
HM_MUST_USE enum hm_status hm_balance_find_site(const struct hm_table *table, struct hm_bytes name,
                                                struct hm_balance_target *target);

/* The current catalog state of a previously chosen endpoint, from best to worst. */
enum hm_balance_status {
    HM_BALANCE_USABLE,       /* the endpoint is usable; includes draining endpoints */
    HM_BALANCE_SUSPECT,      /* the endpoint's host may have failed */
    HM_BALANCE_FAILING,      /* the endpoint's check fails, or nothing listens on its port */
    HM_BALANCE_TIMED_OUT,    /* the check gets no response, and the endpoint is not draining */
    HM_BALANCE_UNRESPONSIVE, /* the leader has marked the host; includes draining endpoints */
    HM_BALANCE_BRAKED,       /* the host failed; only the removal brake retains the endpoint */
    HM_BALANCE_GONE,         /* the endpoint has left the service or the target's site */
};

enum hm_balance_status hm_balance_status(const struct hm_table *table,
                                         const struct hm_balance_target *target,
                                         const struct hm_addr *addr);

/* The attempts of one request. Zero-initialize at the start of the request. */
struct hm_balance_tries {
    /* Endpoints tried so far; the last entry is in flight until hm_balance_ended. */
    struct hm_addr tried[HM_BALANCE_TRIES];
    uint32_t count;
    uint64_t hash;    /* route key hash of the service */
    uint64_t service; /* equals `hash`, unless a site or a tag selects only some endpoints */
    hm_ms since;      /* when the endpoint in flight was chosen */
    bool probing;     /* the endpoint in flight is marked down */
    bool is_trial;    /* the mark of the endpoint in flight had expired when it was chosen */
    bool waited;      /* the request has already probed an unresponsive endpoint */
    bool has_untried; /* an untried endpoint that is not marked down remains */
    bool is_slow;     /* hm_balance_note_slow was called for the endpoint in flight */
    bool streams;     /* hm_balance_note_stream was called */
    bool may_retest;  /* the request has waited, and may now retest down endpoints */
    bool is_moving;   /* the next choice follows hm_balance_can_move */
    /* For each entry of `tried`, whether the connection failed. */
    bool refused[HM_BALANCE_TRIES];
};

/* Chooses an endpoint that the request has not tried. The order of preference is the sticky
 * endpoint, a passing endpoint, a passing endpoint with a share of 0, a backup, a suspect endpoint,
 * and a probe of a down endpoint; but a down, passing endpoint that accepts connections is probed
 * before any suspect endpoint. The request is in flight until hm_balance_ended. Errors:
 * HM_NOT_FOUND (no endpoint matches the target), HM_UNREACHABLE (none is left to try), HM_BUSY (the
 * table cannot be read). */
HM_MUST_USE enum hm_status hm_balance_choose(struct hm_balance *balance,
                                             const struct hm_table *table,
                                             const struct hm_balance_target *target,
                                             struct hm_balance_tries *tries, hm_ms now,
                                             struct hm_table_endpoint *out);

/* True if hm_balance_choose would find another endpoint now. */
bool hm_balance_has_more(struct hm_balance *balance, const struct hm_table *table,
                         const struct hm_balance_target *target,
                         const struct hm_balance_tries *tries, hm_ms now);

/* True if a new request without a cookie would get a passing endpoint that works. */
bool hm_balance_has_passing(struct hm_balance *balance, const struct hm_table *table,
                            struct hm_balance_target target, hm_ms now);

/* True if the request could leave the endpoint in flight for a passing endpoint that works, as far
 * as this nginx knows. Tags with 0 do not count. To make the move, set `tries->is_moving`. */
bool hm_balance_can_move(struct hm_balance *balance, const struct hm_table *table,
                         const struct hm_balance_target *target,
                         const struct hm_balance_tries *tries, hm_ms now);

/* True if a request for which there is no endpoint should wait for one. */
bool hm_balance_should_wait(const struct hm_balance *balance,
                            const struct hm_balance_target *target,
                            const struct hm_balance_tries *tries, hm_ms now);
/* Returns true if a waiting request should choose again, because an endpoint may be available or
 * the wait has expired. */
bool hm_balance_should_wake(struct hm_balance *balance, const struct hm_table *table,
                            const struct hm_balance_target *target, struct hm_balance_tries *tries,
                            hm_ms now);

/* Reports that the connection attempt is slow. Other requests then avoid the endpoint, while
 * this request keeps waiting. */
void hm_balance_note_slow(struct hm_balance *balance, const struct hm_balance_target *target,
                          struct hm_balance_tries *tries, hm_ms now);

/* Stops counting a long-running response as in flight, because an open event stream causes
 * little load. */
void hm_balance_note_stream(struct hm_balance *balance, struct hm_balance_tries *tries);

/* Records that the endpoint in flight works. hm_balance_ended calls this after a response. A
 * TCP session calls it on connect, because the session may last for days. */
void hm_balance_answered(struct hm_balance *balance, const struct hm_balance_target *target,
                         const struct hm_balance_tries *tries, hm_ms now);

enum hm_try_outcome {
    HM_BALANCE_ANSWERED,
    HM_BALANCE_FAILED, /* the request failed after it was sent */
    /* The TLS handshake failed. The client may have chosen the server name, so the mark is that of
     * HM_BALANCE_FAILED. No request was sent, so requests wait as after HM_BALANCE_REFUSED. */
    HM_BALANCE_HANDSHAKE_FAILED,
    HM_BALANCE_REFUSED, /* the connection failed */
    HM_BALANCE_UNTRIED, /* the endpoint was not tried, and may be chosen again */
};

void hm_balance_ended(struct hm_balance *balance, const struct hm_balance_target *target,
                      struct hm_balance_tries *tries, enum hm_try_outcome end, hm_ms now);
