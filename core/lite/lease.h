/* The lease of this lite host, without any I/O: what it sends to which member, and when. The caller
 * passes in the time and received payloads. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/ids.h"
#include "core/wire/node_key.h"

#define LITE_TARGETS_MAX 16
#define LITE_KEEPERS_MAX 3
#define LITE_REASON_MAX  256
#define LITE_INTERVAL_MS 5000u /* between two keepalives, unless --interval says otherwise */
/* Most bytes of a config, so that the keepalive fits a datagram. */
#define LITE_CONFIG_BYTES_MAX 960u

enum lite_news {
    LITE_NOTHING,
    LITE_KEPT,      /* `current` keeps this host, but the log does not have it yet */
    LITE_COMMITTED, /* `current` keeps this host, and the log has it */
    LITE_LIMITED,   /* like LITE_KEPT or LITE_COMMITTED; `reason` names a virtual host that was
                       refused, or says what the commit waits for */
    LITE_REFUSED,   /* refused for `reason`; tried again, after a longer pause each time */
    LITE_SILENT,    /* no member answered during a whole round */
    LITE_LOST,      /* this host was kept, but no member has answered for the length of a lease */
    LITE_WITHDRAWN, /* finished: the cluster has removed this host */
    LITE_ABANDONED, /* finished: no member accepted the withdrawal, and the lease will expire */
};

struct lite_target {
    struct hm_addr addr;
    hm_ms silent_until; /* not asked before this time, unless there is no other member */
    hm_ms silent_ms;    /* how long that was; 0: it has answered last */
};

struct lite_lease {
    struct hm_id id;
    struct hm_node_key key; /* signs the keepalives if `id` is made of it (hm_lite_id_of) */
    struct hm_name name;
    struct hm_version version; /* its `seq` is even */
    struct hm_bytes config;    /* message host_config, at most LITE_CONFIG_BYTES_MAX; borrowed */
    uint32_t interval_ms;
    uint64_t cluster;   /* 0: no cluster has kept this host yet */
    uint64_t challenge; /* of the member that answered last */
    struct lite_target joins[LITE_TARGETS_MAX];
    size_t join_count;                            /* 0: no member is known */
    struct lite_target keepers[LITE_KEEPERS_MAX]; /* best first, as a member told them last */
    size_t keeper_count;
    struct hm_addr current; /* the member asked last */
    bool kept;              /* `current` keeps this host */
    bool committed;
    bool withdrawing;
    uint64_t call;
    bool waiting;      /* for the answer to `call` */
    unsigned tries;    /* sent keepalives of this call */
    unsigned failures; /* members in a row that did not help */
    unsigned hops;     /* redirections in a row */
    hm_ms next_at;
    hm_ms answered_at; /* when a member last confirmed that it keeps this host; 0: never, or it was
                          lost */
    hm_ms give_up_at;  /* when to end an unanswered withdrawal */
    hm_ms refused_wait_ms;
    char reason[LITE_REASON_MAX]; /* of the last refusal or limit */
};

/* Sets the members that the user named, at most LITE_TARGETS_MAX. Called before the start, and
 * after every lookup of their names. */
void lite_lease_set_joins(struct lite_lease *lease, const struct hm_addr *addrs, size_t count);
/* Starts a lease. The caller has set the fields up to interval_ms, and the joins. */
void lite_lease_start(struct lite_lease *lease, hm_ms now);
hm_ms lite_lease_deadline(const struct lite_lease *lease);
/* Appends the payload to seal and send to lease->current if one is due; false: there is nothing
 * to send. `news` is set in both cases. */
bool lite_lease_tick(struct lite_lease *lease, hm_ms now, struct hm_buf *payload,
                     enum lite_news *news);
/* Handles an opened payload that came from lease->current. */
enum lite_news lite_lease_receive(struct lite_lease *lease, hm_ms now, struct hm_bytes payload);
/* An ICMP error reported that nothing listens at lease->current. */
void lite_lease_unreachable(struct lite_lease *lease, hm_ms now);
/* The address of this machine has changed. The keeper is told at once instead of after the
 * interval. */
void lite_lease_moved(struct lite_lease *lease, hm_ms now);
/* Starts the withdrawal, which the next keepalives carry. False: no member keeps this host, so
 * there is nothing to withdraw. */
bool lite_lease_withdraw(struct lite_lease *lease, hm_ms now);
