/* Leases of lite hosts: devices and containers that are no members, but send a keepalive to one
 * member, their keeper, from time to time. The keeper of a lite host is chosen by rendezvous
 * hashing over the candidates (Thaler, Ravishankar 1998): the load is even, and when a keeper is
 * lost only its lite hosts move.
 *
 * A keeper owns the lease. It pushes the config of the lite host to the consumers, and asks the log
 * to record the host with itself as keeper. Versions of a lite host have an even seq. The odd seq
 * above it says that the host is gone; a keepalive with a higher version takes that back, with or
 * without a quorum.
 *
 * A lite host that withdraws is gone at once. When one has fallen silent the log is asked first, as
 * the removal brake may keep it for a while if too many fall silent together. Without an answer the
 * host is gone after a second; but if at least three, and more than half of those kept here, are
 * silent, after half a minute.
 *
 * The log's record tells all members who the keeper is. When that node is no candidate any more,
 * the next in rank takes over the lease, for its full time.
 *
 * A lite host whose id is made of a key (hm_lite_id_of) signs its keepalives, and with them the
 * challenge, which is good for one keeper and one address.
 *
 * SEND: kept. APPLY: `message` is a push (for the other consumers), or a request_keep or
 * request_lapse (for the log, answered by hm_lite_keeper_submitted). NOTIFY: enum
 * hm_lite_keeper_notice. */
#pragma once

#include "core/base/hash_index.h"
#include "core/engine/effect.h"

#define HM_KEEPER_RANKED_MAX 8u
/* Lite hosts are grouped by their id; each group counts how many of its hosts were forgotten. */
#define HM_KEEPER_CROWDS 64u

enum hm_lite_keeper_notice {
    /* The lite host peer.id has no keeper, and this node is now responsible: call
     * hm_lite_keeper_adopt. */
    HM_KEEPER_ADOPT = 1,
    HM_KEEPER_EXPIRED, /* the lite host peer.id was silent for its whole lease */
};

struct hm_lite_keeper_candidate {
    struct hm_peer peer;
    bool doubtful; /* the member is suspect, so it ranks behind all others */
};

/* A lease that this node keeps. */
struct hm_lease {
    struct hm_lite lite;         /* as the log is to record it, with this node as keeper */
    struct hm_version version;   /* an even seq: alive; odd: the lease ends */
    struct hm_bytes config;      /* message host_config; owned */
    uint64_t call;               /* number of its last keepalive; 0: none has come here. A keepalive
                                    with this number or a lower one was repeated by the network, and
                                    prolongs nothing */
    hm_ms expires_at;            /* end of the lease while the lite host is alive */
    bool is_borrowed;            /* it was adopted from records that may be false */
    bool withdrawn;              /* the lite host has ended the lease itself */
    bool held;                   /* too many leases ended together: the end is pushed later */
    hm_ms push_at;               /* when its end is pushed, unless the log answers before; HM_NEVER:
                                    it is alive, or was pushed */
    struct hm_version pushed;    /* the newest version that this node pushed, or took over */
    struct hm_version committed; /* version in the log with this node as keeper; zero: none */
    bool submitted;              /* a request for the log is on its way */
    hm_ms submit_at;             /* next request; HM_NEVER: none is needed */
};

struct hm_lite_keeper_entry {
    struct hm_id id;
    uint32_t forgotten;    /* count of its group when the entry was made: part of its challenge */
    uint32_t round;        /* part of its challenge, too */
    hm_ms round_until;     /* the first keepalive from then on begins the next round */
    bool recorded;         /* the lite host is in the log */
    struct hm_lite record; /* the lite host as the log has it */
    /* The removal brake holds the silent host; tell the log when it is heard. */
    bool braked;
    struct hm_lease *lease; /* NULL: this node does not keep the lite host */
    bool wanted;            /* HM_KEEPER_ADOPT was notified */
    hm_ms check_at;         /* from then on its signature is checked before those of strangers */
};

/* The newest version that consumers have of a host, committed or pushed; zero: none. */
typedef struct hm_version hm_lite_keeper_version(void *context, const struct hm_id *id);

struct hm_lite_keeper {
    struct hm_id self;
    hm_lite_keeper_version *version_of;
    void *context;
    uint64_t seed; /* of challenges */
    uint32_t forgotten[HM_KEEPER_CROWDS];
    uint64_t cluster;
    struct hm_outbox outbox;
    struct hm_lite_keeper_candidate *candidates;
    size_t candidate_count;
    struct hm_lite_keeper_entry *entries; /* dense */
    size_t count;
    struct hm_index by_id; /* hm_hash_id(0, id) -> slot in `entries` */
    size_t leases;
    size_t records;     /* entries that are `recorded` */
    hm_ms checks_until; /* end of the period in which `checks` signatures were checked */
    uint32_t checks;
    hm_ms next_at; /* next tick that is useful; <= all times of all leases */
};

/* `seed` has to differ at every start. A keepalive counts only if it repeats the challenge that is
 * made of it, so a recorded one from before a restart brings no lite host back. Nor does one of a
 * lite host that was forgotten here: that changes the challenge, for all unknown hosts of its
 * group. */
void hm_lite_keeper_init(struct hm_lite_keeper *keeper, const struct hm_id *self, uint64_t seed,
                         hm_lite_keeper_version *version_of, void *context);
void hm_lite_keeper_fini(struct hm_lite_keeper *keeper);
/* The cluster's id, which lite hosts are told; 0: there is none yet. */
void hm_lite_keeper_set_cluster(struct hm_lite_keeper *keeper, uint64_t cluster);

/* Replaces the candidates: the members that may be keepers, this node included if it may. Those
 * that stay keep their doubts. Copied. */
void hm_lite_keeper_set_candidates(struct hm_lite_keeper *keeper, hm_ms now,
                                   const struct hm_peer *peers, size_t count);
/* Marks these candidates as suspect, and all others as not. */
void hm_lite_keeper_set_doubts(struct hm_lite_keeper *keeper, const struct hm_id *ids,
                               size_t count);

/* Takes a keepalive, with the letter behind it or NULL. HM_OK: this node keeps the lite host.
 * HM_BUSY: dropped, as too many signatures came. Else the lite host was told the reason.
 * HM_BAD_ARGUMENT: another message, or an invalid one. */
enum hm_status hm_lite_keeper_input(struct hm_lite_keeper *keeper, hm_ms now,
                                    const struct hm_peer *from, const struct hm_message *message,
                                    const struct hm_letter *letter);

/* The log has recorded a lite host. `version_of` tells the version already. */
void hm_lite_keeper_recorded(struct hm_lite_keeper *keeper, hm_ms now, const struct hm_lite *lite,
                             const struct hm_version *version);
/* The removal brake of the log keeps a silent lite host; or does so no more. */
void hm_lite_keeper_braked(struct hm_lite_keeper *keeper, const struct hm_id *id, bool braked);
/* The log has removed a lite host. `withdrew`: the host ended its lease itself, here or at another
 * keeper; otherwise a keeper found it silent. */
void hm_lite_keeper_gone(struct hm_lite_keeper *keeper, hm_ms now, const struct hm_id *id,
                         bool withdrew);
/* Another node pushed a newer config of a lite host. `version_of` tells the version already. */
void hm_lite_keeper_pushed(struct hm_lite_keeper *keeper, hm_ms now,
                           const struct hm_host_state *state);
/* After HM_KEEPER_ADOPT: takes over a lease that nobody keeps. `state`: the highest version that is
 * known; `committed`: that of the log; NULL: the records are borrowed, so nothing of them is
 * submitted. Copied. */
void hm_lite_keeper_adopt(struct hm_lite_keeper *keeper, hm_ms now,
                          const struct hm_host_state *state, const struct hm_version *committed);
/* The log has answered the request for this version. */
void hm_lite_keeper_submitted(struct hm_lite_keeper *keeper, hm_ms now, const struct hm_id *id,
                              const struct hm_version *version, enum hm_status status,
                              struct hm_bytes reason);

void hm_lite_keeper_tick(struct hm_lite_keeper *keeper, hm_ms now);
hm_ms hm_lite_keeper_deadline(const struct hm_lite_keeper *keeper);

/* Writes up to `most` candidates for a lite host, best first; suspect ones are behind all others.
 * Returns how many. `most` <= HM_KEEPER_RANKED_MAX. */
size_t hm_lite_keeper_rank(const struct hm_lite_keeper *keeper, const struct hm_id *lite,
                           struct hm_peer *out, size_t most);
