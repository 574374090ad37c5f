/* Anti-entropy for host configs. Consumers compare versions and exchange the differences until
 * all have the newest config of each host (van Renesse et al., Scuttlebutt, LADIS 2008).
 *
 * The log distributes committed configs, so only uncommitted configs are compared. A consumer
 * forwards a config that is not committed within 20 ms to a few peers, and sends a summary to one
 * peer per second while it has such configs. If all configs are committed, the engine is silent.
 *
 * The caller stores the hosts, versions and configs (struct hm_reconcile_hosts). This engine
 * only buffers configs that arrive before their host is a member, until hm_reconcile_admit or a
 * timeout. */
#pragma once

#include "core/base/hash_index.h"
#include "core/effects/effect.h"

/* A host that is a member. */
struct hm_reconcile_host {
    struct hm_id id;
    struct hm_version version; /* version of the newest config, or zero */
    bool shared;               /* the config was pushed, so it is replicated to peers */
    bool committed;            /* the caller has received this version from the log */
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
};

/* A buffered config whose host is not a member yet. */
struct hm_reconcile_held_config {
    struct hm_host_state state; /* owns the config that it points to */
    hm_ms until;
};

/* A host whose config may have to be compared with peers. */
struct hm_reconcile_tracked_host {
    struct hm_id id;
    bool is_fresh; /* the host is in hm_reconcile.fresh */
};

struct hm_reconcile {
    struct hm_reconcile_hosts hosts;
    struct hm_random random;
    struct hm_outbox outbox;
    struct hm_reconcile_held_config *held; /* buffered configs, at most one for each host */
    size_t held_count;
    size_t held_bytes;
    /* Includes all hosts that are compared. Other hosts are removed before each comparison. */
    struct hm_reconcile_tracked_host *tracked;
    size_t tracked_count;
    struct hm_index tracked_by_id;
    struct hm_id *fresh; /* hosts whose config was accepted since the last forwarding */
    size_t fresh_count;
    struct hm_peer *peers; /* the successor, then the others in random order */
    size_t peer_count;
    size_t turn;         /* index in `peers` of the next summary's recipient */
    uint32_t pulls_left; /* rounds in which even an empty summary is sent */
    hm_ms round_at;      /* when the next summary is sent; HM_NEVER: there is nothing to compare */
    hm_ms forward_at;    /* when the fresh configs are forwarded; HM_NEVER: there are none */
    /* The peer that was queried for further configs in this round, until it responds; none: there
     * is no such peer. */
    struct hm_id awaited;
};

/* `hosts` is copied. */
void hm_reconcile_init(struct hm_reconcile *reconcile, const struct hm_reconcile_hosts *hosts,
                       uint64_t seed);
void hm_reconcile_fini(struct hm_reconcile *reconcile);

/* Offers a config from a push or a peer. Returns the status of the `deliver` callback, HM_NOT_READY
 * (buffered until the host is a member), HM_FULL (buffer full), HM_TOO_LARGE, or HM_BAD_ARGUMENT
 * (no config or no version). */
enum hm_status hm_reconcile_offer(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_host_state *state);

/* Applies the buffered config of a host that was just added to the table. */
void hm_reconcile_admit(struct hm_reconcile *reconcile, hm_ms now, const struct hm_id *id);
/* Must be called after the table was loaded or replaced. Retries all buffered configs, finds the
 * configs that are no longer committed, and requests the uncommitted configs of a few peers.
 * Iterates over all hosts. */
void hm_reconcile_reload(struct hm_reconcile *reconcile, hm_ms now);
/* Drops this host's buffered configs from other boots. A lite client's versions may restart with
 * a new lease, and a higher version from the previous lease would shadow them. */
void hm_reconcile_drop_other_boots(struct hm_reconcile *reconcile,
                                   const struct hm_host_state *state);

/* Replaces the peers, the other consumers. The first peer must be this node's successor on a ring
 * of all consumers. Copied. */
void hm_reconcile_set_peers(struct hm_reconcile *reconcile, const struct hm_peer *peers,
                            size_t count);

/* Handles a push, reconcile_summary, reconcile_versions or reconcile_deltas. Returns as
 * hm_reconcile_offer does, or HM_BAD_ARGUMENT for other messages. Callers may ignore the status. */
enum hm_status hm_reconcile_input(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_peer *from, const struct hm_message *message);

void hm_reconcile_tick(struct hm_reconcile *reconcile, hm_ms now);
hm_ms hm_reconcile_deadline(const struct hm_reconcile *reconcile);
