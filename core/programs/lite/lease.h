/* The lease state machine of a lite client, which decides what to send to which member, and
 * when. No I/O: the caller provides the time and the received payloads. */
#pragma once

#include "core/crypto/node_key.h"

#define LITE_TARGETS_MAX     16
#define LITE_HOLDERS_MAX     3
#define LITE_REASON_MAX      320
#define LITE_INTERVAL_MS     5000u /* default for --interval */
#define LITE_INTERVAL_MS_MIN 1000u
/* The maximum size of a config, so that the keepalive fits into a datagram. */
#define LITE_CONFIG_BYTES_MAX 960u

enum lite_lease_event {
    LITE_NOTHING,
    LITE_LEASED,    /* `current` holds the lease, which is not committed yet */
    LITE_COMMITTED, /* `current` holds the lease, which is committed */
    LITE_LIMITED, /* registered, but `reason` reports a rejected virtual host or a pending commit */
    LITE_REFUSED, /* rejected for `reason`; retried with backoff */
    LITE_SILENT,  /* no member answered during a whole round */
    LITE_LOST,    /* the lease has expired, because no member responded */
    LITE_WITHDRAWN, /* finished: the cluster has removed this host */
    LITE_ABANDONED, /* finished: no member accepted the withdrawal, and the lease will expire */
};

struct lite_target {
    struct hm_addr addr;
    hm_ms silent_until; /* end of the backoff; ignored if no other member is available */
    hm_ms silent_ms;    /* duration of the backoff; 0: the last request got a response */
};

struct lite_lease {
    struct hm_id id;
    struct hm_node_key key; /* signs keepalives if `id` is derived from it (hm_lite_id_of) */
    struct hm_name name;
    struct hm_version version; /* version of the config; `seq` is always even */
    struct hm_bytes config;    /* message host_config, at most LITE_CONFIG_BYTES_MAX; borrowed */
    uint32_t interval_ms;
    uint64_t cluster;   /* id of the cluster; 0: not registered yet */
    uint64_t challenge; /* challenge of the member that answered last */
    struct lite_target joins[LITE_TARGETS_MAX];
    size_t join_count; /* number of join addresses; 0: no member is known */
    /* Candidate lease holders from the latest reply, best first. */
    struct lite_target holders[LITE_HOLDERS_MAX];
    size_t holder_count;
    struct hm_addr current; /* the member that was contacted last */
    bool is_held;           /* `current` holds the lease */
    bool committed;
    bool withdrawing;
    uint64_t call;
    bool waiting;      /* waiting for the answer to `call` */
    unsigned tries;    /* keepalives sent for this call */
    unsigned failures; /* consecutive members that failed */
    unsigned hops;     /* consecutive redirects */
    hm_ms next_at;
    hm_ms answered_at; /* time of the last lease confirmation; 0: none, or the lease expired */
    hm_ms give_up_at;  /* when to end an unanswered withdrawal */
    hm_ms refused_wait_ms;
    char reason[LITE_REASON_MAX]; /* reason of the last refusal or limit */
};

/* Sets the addresses of the --join members, at most LITE_TARGETS_MAX. Call this before the start
 * and after every name lookup. */
void lite_lease_set_joins(struct lite_lease *lease, const struct hm_addr *addrs, size_t count);
/* Starts a lease. The caller has set the fields up to interval_ms, and the joins. */
void lite_lease_start(struct lite_lease *lease, hm_ms now);
hm_ms lite_lease_deadline(const struct lite_lease *lease);
/* Appends the payload to seal and send to lease->current if one is due; false: there is nothing
 * to send. `news` is set in both cases. */
bool lite_lease_tick(struct lite_lease *lease, hm_ms now, struct hm_buf *payload,
                     enum lite_lease_event *news);
/* Handles a decrypted payload from lease->current. */
enum lite_lease_event lite_lease_receive(struct lite_lease *lease, hm_ms now,
                                         struct hm_bytes payload);
/* Handles an ICMP error or a send failure for lease->current. */
void lite_lease_unreachable(struct lite_lease *lease, hm_ms now);
/* Handles a change of this machine's address by sending the next keepalive immediately. */
void lite_lease_moved(struct lite_lease *lease, hm_ms now);
/* Starts the withdrawal, which the following keepalives request. Returns false if the client is
 * not registered, so that there is nothing to withdraw. */
bool lite_lease_withdraw(struct lite_lease *lease, hm_ms now);
