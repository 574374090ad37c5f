/* Anti-entropy among the consumers of host configs: peers compare the versions that they have, and
 * exchange what differs, until all have the newest config of each host (van Renesse et al.,
 * Scuttlebutt, LADIS 2008).
 *
 * The hosts, their versions and configs are in a table of the caller (struct hm_reconcile_hosts).
 * This engine keeps only configs that come before their host is a member: they are held for a
 * while, until hm_reconcile_admit. */
#pragma once

#include "core/engine/effect.h"

#define HM_RECONCILE_PARTS 16u /* of a summary; as in the message table */

/* A host that is a member. */
struct hm_reconcile_host {
    struct hm_id id;
    struct hm_version version; /* of its newest config; zero: there is none */
    bool shared;               /* it was pushed: peers are told of it */
};

/* The table of hosts. */
struct hm_reconcile_hosts {
    void *context;
    /* A pushed config, to be copied. HM_OK: it is newer, or peers are told of the host from now on;
     * HM_STALE: it changes nothing; HM_NOT_FOUND: the host is no member; HM_DENIED: its host has
     * not signed it; HM_BAD_BYTES. */
    enum hm_status (*take)(void *context, const struct hm_host_state *state);
    /* Finds a host; false: it is no member. */
    bool (*find)(void *context, const struct hm_id *id, struct hm_reconcile_host *out);
    /* Walks those that are shared: start with 0; false at the end. */
    bool (*next)(void *context, size_t *cursor, struct hm_reconcile_host *out);
    /* Appends the config of a shared host, as it came. */
    void (*config)(void *context, const struct hm_id *id, struct hm_buf *out);
    /* HM_RECONCILE_PARTS sums over those that are shared, kept with hm_reconcile_count. */
    const struct hm_reconcile_part *(*parts)(void *context);
};

/* A config whose host is no member yet. */
struct hm_reconcile_held {
    struct hm_host_state state; /* its config is owned */
    hm_ms until;
};

struct hm_reconcile {
    struct hm_reconcile_hosts hosts;
    struct hm_random random;
    struct hm_outbox outbox;
    struct hm_reconcile_held *held; /* one for each host */
    size_t held_count;
    size_t held_bytes;
    struct hm_peer *peers; /* shuffled */
    size_t peer_count;
    size_t turn;    /* next in `peers` */
    hm_ms round_at; /* next summary */
    hm_ms soon_at;  /* the same after a change; HM_NEVER: none */
};

/* `hosts` is copied. */
void hm_reconcile_init(struct hm_reconcile *reconcile, const struct hm_reconcile_hosts *hosts,
                       uint64_t seed);
void hm_reconcile_fini(struct hm_reconcile *reconcile);

/* Adds a shared host to the sums, or removes it: called before and after each change of its
 * version. */
void hm_reconcile_count(struct hm_reconcile_part parts[HM_RECONCILE_PARTS],
                        const struct hm_id *host, const struct hm_version *version, bool in);

/* A config, pushed or from a peer. As `take` of the table; HM_NOT_READY: held until its host is a
 * member; HM_FULL: too much is held; HM_TOO_LARGE; HM_BAD_ARGUMENT: without config or version. */
enum hm_status hm_reconcile_offer(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_host_state *state);

/* Tells that the table has this host now; NULL: it may have any host whose config is held. The held
 * configs of such hosts are taken at once. */
void hm_reconcile_admit(struct hm_reconcile *reconcile, hm_ms now, const struct hm_id *id);
/* Drops what is held of this host from other starts. The versions of a lite host may begin anew
 * with a lease, and a higher one of the last lease would hide them. */
void hm_reconcile_drop_other_boots(struct hm_reconcile *reconcile,
                                   const struct hm_host_state *state);

/* Replaces the peers, the other consumers. Copied. */
void hm_reconcile_set_peers(struct hm_reconcile *reconcile, const struct hm_peer *peers,
                            size_t count);

/* push, reconcile_summary, reconcile_versions, reconcile_deltas. As hm_reconcile_offer, or
 * HM_BAD_ARGUMENT for another message. Callers may ignore the status. */
enum hm_status hm_reconcile_input(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_peer *from, const struct hm_message *message);

void hm_reconcile_tick(struct hm_reconcile *reconcile, hm_ms now);
hm_ms hm_reconcile_deadline(const struct hm_reconcile *reconcile);
