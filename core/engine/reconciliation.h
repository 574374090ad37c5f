/* Anti-entropy for host configs. Consumers compare versions and exchange the differences until
 * all have the newest config of each host (van Renesse et al., Scuttlebutt, LADIS 2008).
 *
 * The caller stores the hosts, versions and configs (struct hm_reconcile_hosts). This engine
 * only buffers configs that arrive before their host is a member, until hm_reconcile_admit or a
 * timeout. */
#pragma once

#include "core/engine/effect.h"

#define HM_RECONCILE_BUCKETS 16u /* buckets per summary; must match the message table */

/* A host that is a member. */
struct hm_reconcile_host {
    struct hm_id id;
    struct hm_version version; /* version of the newest config, or zero */
    bool shared;               /* the config was pushed, so it is replicated to peers */
};

/* Callbacks into the caller's host table. */
struct hm_reconcile_hosts {
    void *context;
    /* Stores a copy of a pushed config. Returns HM_OK if the config is newer or the host becomes
     * shared, HM_STALE if nothing changes, HM_NOT_FOUND if the host is not a member, HM_DENIED
     * if the host did not sign the config, or HM_BAD_BYTES. */
    enum hm_status (*deliver)(void *context, const struct hm_host_state *state);
    /* Looks up a host. Returns false if it is not a member. */
    bool (*find)(void *context, const struct hm_id *id, struct hm_reconcile_host *out);
    /* Iterates over the shared hosts. Start with a cursor of 0. Returns false at the end. */
    bool (*next)(void *context, size_t *cursor, struct hm_reconcile_host *out);
    /* Appends the config of a shared host, exactly as received. */
    void (*config)(void *context, const struct hm_id *id, struct hm_buf *out);
    /* Returns HM_RECONCILE_BUCKETS checksums of the shared hosts, maintained with
     * hm_reconcile_count. */
    const struct hm_reconcile_bucket *(*parts)(void *context);
};

/* A buffered config whose host is not a member yet. */
struct hm_reconcile_held {
    struct hm_host_state state; /* owns the config that it points to */
    hm_ms until;
};

struct hm_reconcile {
    struct hm_reconcile_hosts hosts;
    struct hm_random random;
    struct hm_outbox outbox;
    struct hm_reconcile_held *held; /* buffered configs, at most one for each host */
    size_t held_count;
    size_t held_bytes;
    struct hm_peer *peers; /* in random order */
    size_t peer_count;
    size_t turn;            /* index in `peers` of the next summary's recipient */
    hm_ms round_at;         /* when the next summary is sent */
    hm_ms extra_summary_at; /* extra summary after a change, or HM_NEVER */
};

/* `hosts` is copied. */
void hm_reconcile_init(struct hm_reconcile *reconcile, const struct hm_reconcile_hosts *hosts,
                       uint64_t seed);
void hm_reconcile_fini(struct hm_reconcile *reconcile);

/* Adds a shared host to the checksums, or removes it. Call before and after each version change. */
void hm_reconcile_count(struct hm_reconcile_bucket parts[HM_RECONCILE_BUCKETS],
                        const struct hm_id *host, const struct hm_version *version, bool in);

/* Offers a config from a push or a peer. Returns the status of the `deliver` callback, HM_NOT_READY
 * (buffered until the host is a member), HM_FULL (buffer full), HM_TOO_LARGE, or HM_BAD_ARGUMENT
 * (no config or no version). */
enum hm_status hm_reconcile_offer(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_host_state *state);

/* Applies the buffered config of a host that was just added to the table. If `id` is NULL,
 * retries all buffered configs. */
void hm_reconcile_admit(struct hm_reconcile *reconcile, hm_ms now, const struct hm_id *id);
/* Drops this host's buffered configs from other boots. A lite client's versions may restart with
 * a new lease, and a higher version from the previous lease would shadow them. */
void hm_reconcile_drop_other_boots(struct hm_reconcile *reconcile,
                                   const struct hm_host_state *state);

/* Replaces the peers, the other consumers. Copied. */
void hm_reconcile_set_peers(struct hm_reconcile *reconcile, const struct hm_peer *peers,
                            size_t count);

/* Handles a push, reconcile_summary, reconcile_versions or reconcile_deltas. Returns as
 * hm_reconcile_offer does, or HM_BAD_ARGUMENT for other messages. Callers may ignore the status. */
enum hm_status hm_reconcile_input(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_peer *from, const struct hm_message *message);

void hm_reconcile_tick(struct hm_reconcile *reconcile, hm_ms now);
hm_ms hm_reconcile_deadline(const struct hm_reconcile *reconcile);
