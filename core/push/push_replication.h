/* Pushes this host's config to a few consumers of each role, chosen by rendezvous hashing
 * (Thaler, Ravishankar 1998) to spread the load. Retries, and adds more consumers, until enough
 * have acknowledged the config or the log has committed the config. Until the commit, the
 * consumers replicate the config among themselves (see reconciliation.h). */
#pragma once

#include "core/effects/effect.h"

#define HM_PUSH_ROLES_MAX 16u

struct hm_push_config {
    struct hm_id self;
    /* Consumers to push to per role; 0: 3. If this node is a consumer, it is an additional
     * target. */
    uint32_t fanout;
    /* Delay of the first retry, if more than 300 ms. The caller may change it at any time. */
    uint32_t retry_ms;
};

struct hm_push_target {
    struct hm_peer peer;
    uint32_t roles;          /* bit mask of the consumer's roles */
    bool reached;            /* selected to receive pushes */
    uint64_t score;          /* sort key, descending; this node sorts first */
    struct hm_version acked; /* highest version that the consumer has acknowledged */
    uint32_t tries;          /* number of pushes of the current version */
    hm_ms retry_at;          /* time of the next push; HM_NEVER once acknowledged */
};

/* The state of the engine that pushes a host's config to consumers. */
struct hm_pusher {
    struct hm_push_config config;
    struct hm_random random;
    struct hm_outbox outbox;
    struct hm_version version;      /* version of the config; zero: nothing is published */
    struct hm_bytes body;           /* the config, owned */
    bool is_committed;              /* the log distributes this version, so pushes have ended */
    struct hm_push_target *targets; /* sorted by score */
    size_t count;
    uint32_t roles; /* bit mask of all roles ever set */
    hm_ms next_at;  /* when the next push is due */
};

void hm_push_init(struct hm_pusher *push, const struct hm_push_config *config, uint64_t seed);
void hm_push_fini(struct hm_pusher *push);

/* Replaces the consumers of a role. `role` is a caller-defined number below HM_PUSH_ROLES_MAX.
 * Remaining consumers keep their acknowledged version. `peers` is copied. */
void hm_push_set_consumers(struct hm_pusher *push, hm_ms now, size_t role,
                           const struct hm_peer *peers, size_t count);

/* Pushes a new config, which is copied. Returns HM_STALE and does nothing unless the version is
 * higher than the previous one. */
enum hm_status hm_push_publish(struct hm_pusher *push, hm_ms now,
                               const struct hm_host_state *state);

/* Ends the pushes if `version` is the current version, because all consumers receive a committed
 * config from the log. Otherwise a consumer that joins or leaves would make thousands of hosts
 * push. */
void hm_push_committed(struct hm_pusher *push, const struct hm_version *version);

/* Handles a config_pull from a consumer that has version `known`. Sends a newer version
 * immediately, with retries if the consumer is a selected target and the version is not
 * committed. The consumer's earlier
 * acknowledgement is discarded, because it may have restarted. */
void hm_push_pulled(struct hm_pusher *push, hm_ms now, const struct hm_peer *from,
                    struct hm_version known);

/* Handles a `pushed` acknowledgement. Returns HM_STALE if it is for another host or not from a
 * consumer, and HM_BAD_ARGUMENT for other messages. Callers may ignore the status. */
enum hm_status hm_push_input(struct hm_pusher *push, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message);

void hm_push_tick(struct hm_pusher *push, hm_ms now);
hm_ms hm_push_deadline(const struct hm_pusher *push);
