/* Leases of lite clients. A lite client is a device or container that is not a member, but sends
 * periodic keepalives to one member, its lease holder. The lease holder is chosen among the
 * candidates by rendezvous hashing (Thaler, Ravishankar 1998), so the load is even and only the
 * clients of a failed lease holder move.
 *
 * The lease holder pushes the client's config to the consumers, and submits a log entry that
 * records the client and its lease holder. The versions of a live client have an even seq. The next
 * odd seq marks the client as gone. A keepalive with a higher version revives the client, with or
 * without a quorum.
 *
 * A client that deregisters is removed immediately. When a lease expires, the lease holder submits
 * the expiry to the log first, because the removal brake may retain the client if many leases
 * expire together. If the log does not respond, the client is removed after 1 second. That timeout
 * is 30 seconds if at least three, and more than half, of this lease holder's leases have expired.
 *
 * All members learn the lease holder from the log. When the lease holder is no longer a candidate,
 * the next-ranked candidate adopts the lease for its full duration.
 *
 * A client whose id is derived from a key (hm_lite_id_of) signs its keepalives, including the
 * challenge, which is valid for one lease holder and one address.
 *
 * SEND: keepalive_reply. APPLY: `message` is a push for the other consumers, or a request_keep
 * or request_lapse for the log, whose result goes to hm_lite_leases_submitted. NOTIFY: enum
 * hm_lite_leases_notice. */
#pragma once

#include "core/base/hash_index.h"
#include "core/effects/effect.h"

#define HM_LITE_LEASES_RANKED_MAX 8u
/* Number of hash buckets for client ids. Each bucket counts its deleted entries. */
#define HM_LITE_LEASES_BUCKETS 64u

enum hm_lite_leases_notice {
    /* The lite client peer.id has no lease holder and this node is now responsible. Call
     * hm_lite_leases_adopt. */
    HM_LITE_LEASES_ADOPT = 1,
    HM_LITE_LEASES_EXPIRED, /* the lease of the lite client peer.id expired */
};

struct hm_lite_leases_candidate {
    struct hm_peer peer;
    bool is_suspect; /* the member is suspect, so it ranks last */
};

/* A lease held by this node. */
struct hm_lease {
    struct hm_lite lite;       /* the record to commit, with this node as lease holder */
    struct hm_version version; /* even seq: alive; odd seq: the lease has ended */
    struct hm_bytes config;    /* message host_config; owned */
    /* Number of the last keepalive, or 0 if none was received. A keepalive with this number or a
     * lower one is a duplicate and does not extend the lease. */
    uint64_t call;
    hm_ms expires_at;   /* expiry time of a live lease */
    bool is_unverified; /* adopted from unverified records */
    bool withdrawn;     /* the client deregistered */
    bool held;          /* the removal is not pushed yet, because many leases expired together */
    /* When to push the removal, unless the log responds first. HM_NEVER if the lease is live or
     * the removal was pushed. */
    hm_ms push_at;
    struct hm_version pushed;    /* newest version that this node pushed or adopted */
    struct hm_version committed; /* version in the log with this node as lease holder; zero: none */
    bool submitted;              /* a log request is in flight */
    hm_ms submit_at;             /* time of the next log request; HM_NEVER: none is needed */
};

struct hm_lite_leases_entry {
    struct hm_id id;
    /* Deletion count of the id's hash bucket when the entry was created; an input to the
     * challenge. */
    uint32_t forgotten;
    uint32_t round;        /* counter that is an input to the challenge */
    hm_ms round_until;     /* the first keepalive after this time increments `round` */
    bool recorded;         /* the client is recorded in the log */
    struct hm_lite record; /* the committed record */
    /* The removal brake retains this expired client. Its next keepalive is submitted to the log. */
    bool braked;
    struct hm_lease *lease; /* NULL if this node is not the lease holder */
    bool wanted;            /* HM_LITE_LEASES_ADOPT was notified */
    hm_ms check_at;         /* from this time on, checking the client's signature has priority */
};

/* Returns the newest version of a host that consumers have, committed or pushed, or zero. */
typedef struct hm_version hm_lite_leases_version(void *context, const struct hm_id *id);

struct hm_lite_leases {
    struct hm_id self;
    hm_lite_leases_version *version_of;
    void *context;
    uint64_t seed; /* secret seed of the challenges */
    uint32_t forgotten[HM_LITE_LEASES_BUCKETS];
    uint32_t first_round; /* the `round` of clients without an entry, as of the last keepalive */
    uint64_t cluster;
    struct hm_outbox outbox;
    struct hm_lite_leases_candidate *candidates;
    size_t candidate_count;
    struct hm_lite_leases_entry *entries; /* array without gaps */
    size_t count;
    struct hm_index by_id; /* hm_hash_id(0, id) -> slot in `entries` */
    size_t lease_count;
    size_t records;     /* number of entries that are `recorded` */
    hm_ms checks_until; /* end of the rate limit period for signature `checks` */
    uint32_t checks;
    hm_ms next_at; /* next deadline; no lease has an earlier timer */
};

/* Initializes the lease table. `seed` must differ on every start. A keepalive is valid only if it
 * echoes a challenge derived from the seed, so a keepalive recorded before a restart cannot be
 * replayed. Deleting a client's entry likewise changes the challenge for all unknown clients in
 * its bucket. */
void hm_lite_leases_init(struct hm_lite_leases *leases, const struct hm_id *self, uint64_t seed,
                         hm_lite_leases_version *version_of, void *context);
void hm_lite_leases_fini(struct hm_lite_leases *leases);
/* Sets the cluster id that is sent to lite clients. 0 means that there is no id yet. */
void hm_lite_leases_set_cluster(struct hm_lite_leases *leases, uint64_t cluster);

/* Replaces the candidates, which are the members eligible as lease holders, including this node if
 * eligible. Remaining candidates keep their suspect flag. `peers` is copied. */
void hm_lite_leases_set_candidates(struct hm_lite_leases *leases, hm_ms now,
                                   const struct hm_peer *peers, size_t count);
/* Marks these candidates as suspect, and all others as not. */
void hm_lite_leases_set_suspects(struct hm_lite_leases *leases, const struct hm_id *ids,
                                 size_t count);

/* Handles a keepalive. `endorsement` is the signature that follows it, or NULL. Returns HM_OK if
 * this node now holds the lease, HM_BUSY if the signature rate limit dropped the keepalive, and
 * HM_BAD_ARGUMENT for an invalid or unexpected message. Other errors are also sent to the
 * client. */
enum hm_status hm_lite_leases_input(struct hm_lite_leases *leases, hm_ms now,
                                    const struct hm_peer *from, const struct hm_message *message,
                                    const struct hm_endorsement *endorsement);

/* Reports that the log committed a lite client's record. `version_of` must already return the
 * new version. */
void hm_lite_leases_recorded(struct hm_lite_leases *leases, hm_ms now, const struct hm_lite *lite,
                             const struct hm_version *version);
/* Sets whether the removal brake currently retains an expired lite client. */
void hm_lite_leases_braked(struct hm_lite_leases *leases, const struct hm_id *id, bool braked);
/* Reports that the log removed a lite client. `withdrew` is true if the client deregistered, at
 * any lease holder, and false if its lease expired. */
void hm_lite_leases_gone(struct hm_lite_leases *leases, hm_ms now, const struct hm_id *id,
                         bool withdrew);
/* Reports that another node pushed a newer config of a lite client. `version_of` must already
 * return the new version. */
void hm_lite_leases_pushed(struct hm_lite_leases *leases, hm_ms now,
                           const struct hm_host_state *state);
/* Adopts an orphaned lease after HM_LITE_LEASES_ADOPT. `state` is the highest known version and is
 * copied. `committed` is the version in the log, or NULL if the records are unverified, in which
 * case they are not submitted. */
void hm_lite_leases_adopt(struct hm_lite_leases *leases, hm_ms now,
                          const struct hm_host_state *state, const struct hm_version *committed);
/* Reports the result of the log request for this version. */
void hm_lite_leases_submitted(struct hm_lite_leases *leases, hm_ms now, const struct hm_id *id,
                              const struct hm_version *version, enum hm_status status,
                              struct hm_bytes reason);

void hm_lite_leases_tick(struct hm_lite_leases *leases, hm_ms now);
hm_ms hm_lite_leases_deadline(const struct hm_lite_leases *leases);

/* Writes up to `capacity` candidates for a lite client, best first and suspect candidates last.
 * Returns the count. `capacity` <= HM_LITE_LEASES_RANKED_MAX. */
size_t hm_lite_leases_rank(const struct hm_lite_leases *leases, const struct hm_id *lite,
                           struct hm_peer *out, size_t capacity);
