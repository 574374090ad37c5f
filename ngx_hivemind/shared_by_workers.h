/* What nginx's workers know of failures of endpoints, in memory that they share
 * (balance_load.h). */
#pragma once

#include "core/base/ids.h"

#define HM_BALANCE_MARKS 4096u
#define HM_BALANCE_WAYS  4u

/* The start of what is remembered of one endpoint or service. It is found by a hash, and
 * counts for nothing else. Of those whose hashes have the same first bits, the HM_BALANCE_WAYS
 * that were used last are remembered. */
struct hm_balance_mark {
    uint64_t who; /* the hash; 0: free */
    hm_ms used_at;
};

struct hm_balance_failures {
    struct hm_balance_mark mark; /* used at the last failure */
    hm_ms back_at;               /* the cluster has it since then; earlier tries do not count */
    uint32_t count;              /* since the last answer */
    bool silent;                 /* the last connection was neither accepted nor refused in time */
    bool refused;                /* there was no connection at the last failure */
};

struct hm_balance_service {
    struct hm_balance_mark mark;
    struct hm_addr answered; /* an endpoint that answered lately; none: it has failed since */
    hm_ms answered_at;
    hm_ms probe_answered_at; /* when a probe was answered although all were believed dead: earlier
                         failures do not count any more; 0: never */
    hm_ms probed_at;         /* when a request last tried a silent endpoint */
    hm_ms tested_at;         /* .. or any that was believed dead */
    hm_ms lost_at;           /* since when no endpoint answers; 0: one does */
};

/* What all workers know, in memory that they share. They write without locks: two that do so at the
 * same moment may lose a failure, or take one for that of another endpoint, until its fail_timeout.
 * All zero: nothing. */
struct hm_balance_known {
    struct hm_balance_failures failures[HM_BALANCE_MARKS];
    struct hm_balance_service services[HM_BALANCE_MARKS];
};

/* An endpoint that has answered is noted so often at most: all workers read it. */
#define HM_KNOWN_NOTE_MS 100u

/* What is known of an endpoint, or of the service whose name has this hash. Where there is nothing:
 * NULL, or with `take` a new item, in the place of the one that was not used for longest. */
struct hm_balance_failures *hm_known_failures(struct hm_balance_known *known,
                                              const struct hm_addr *addr, bool take);
struct hm_balance_service *hm_known_service(struct hm_balance_known *known, uint64_t hash,
                                            bool take);

/* The clocks of workers may be some milliseconds apart. */
static inline hm_ms hm_known_elapsed(hm_ms since, hm_ms now)
{
    return now > since ? now - since : 0;
}
