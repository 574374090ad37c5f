/* Endpoint failure state that nginx workers share in memory (see load_balancer.h). */
#pragma once

#include "core/base/ids.h"

#define HM_BALANCE_MARKS 4096u
#define HM_BALANCE_WAYS  4u

/* The header of a cache entry for an endpoint or service. Entries are identified by hash, in a
 * set-associative LRU cache with HM_BALANCE_WAYS entries per set. */
struct hm_balance_mark {
    uint64_t owner_hash; /* hash that identifies the slot's owner; 0: the slot is free */
    hm_ms used_at;
};

/* The failures of one address as an endpoint of one service. */
struct hm_balance_failures {
    struct hm_balance_mark mark; /* `used_at` is the time of the last failure */
    /* The route key hash of the service. `mark.owner_hash` is not enough, because a host can choose
     * an address with any hash. */
    uint64_t service;
    hm_ms back_at;   /* when the endpoint returned to the catalog; earlier attempts are ignored */
    hm_ms first_at;  /* when the first of the failures in `count` occurred */
    uint32_t count;  /* the endpoint is marked down if this number reaches max_fails */
    uint16_t streak; /* consecutive failures after connecting, however far apart */
    bool silent;     /* the last connection was neither accepted nor refused in time */
    bool refused;    /* the last failure was a connection failure */
};

struct hm_balance_service {
    struct hm_balance_mark mark;
    struct hm_addr answered; /* an endpoint that responded recently; cleared if it fails */
    hm_ms answered_at;
    hm_ms probe_answered_at; /* when a probe succeeded while all endpoints were down, which
                                invalidates earlier failures; 0: never */
    hm_ms probed_at;         /* when a request last tried an unresponsive endpoint */
    hm_ms tested_at;         /* when a request last tried any down endpoint */
    hm_ms lost_at;           /* when the last working endpoint was lost; 0: one works */
};

/* The shared failure state; zeroed means empty. Workers write without locks, so a race can lose
 * a failure, or attribute it to another endpoint until fail_timeout expires. */
struct hm_failure_cache {
    struct hm_balance_failures failures[HM_BALANCE_MARKS];
    struct hm_balance_service services[HM_BALANCE_MARKS];
    /* The routing table does not show whether an endpoint was withdrawn or has lost its host. */
    struct hm_balance_mark failed_hosts[HM_BALANCE_MARKS];
};

/* Minimum interval between updates of `answered`, which all workers read. */
#define HM_KNOWN_NOTE_MS 100u

/* Return the entry for an endpoint of a service, or for a service, by its route key hash. If there
 * is none, they return NULL or, with `take`, a new entry that evicts the least recently used entry.
 */
struct hm_balance_failures *hm_failure_cache_endpoint(struct hm_failure_cache *known,
                                                      uint64_t service, const struct hm_addr *addr,
                                                      bool take);
struct hm_balance_service *hm_failure_cache_service(struct hm_failure_cache *known, uint64_t hash,
                                                    bool take);

/* Records that the cluster has removed a host as failed. */
void hm_failure_cache_note_failed_host(struct hm_failure_cache *known, const struct hm_name *host,
                                       hm_ms now);
/* Returns true if such a removal was recorded at or after `since`. */
bool hm_failure_cache_has_failed_host(struct hm_failure_cache *known, const struct hm_name *host,
                                      hm_ms since);

/* Returns the elapsed time, clamped to 0 because worker clocks can differ by a few milliseconds. */
static inline hm_ms hm_elapsed_ms(hm_ms since, hm_ms now)
{
    return now > since ? now - since : 0;
}
