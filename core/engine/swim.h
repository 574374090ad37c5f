/* Failure detection: SWIM (Das, Gupta, Motivala 2002) with Lifeguard (Dadgar, Phillips, Currey,
 * arXiv 1707.00788). A node probes a few other members, its subjects, and finds each alive, suspect
 * or gone. It removes nobody: it reports what it finds to the control plane, which decides.
 *
 * Two things differ from SWIM, because the observers of one subject do not know of each other:
 * - The subject spreads their probes over time. Each ack says when the next probe is wanted, so
 *   that one arrives every HM_SWIM_INTERVAL_MS, however many observers there are.
 * - Suspicions travel by way of the control plane, which knows all observers. They then probe at
 *   once, and count as Lifeguard's independent confirmations.
 *
 * NOTIFY: `notice` is one of enum hm_swim_notice, `peer` the subject, `number` its incarnation. */
#pragma once

#include "core/engine/effect.h"

#define HM_SWIM_CONFIRMERS_MAX 3u     /* independent suspicions that shorten ours (Lifeguard's K) */
#define HM_SWIM_INDIRECT_MAX   32u    /* probes for others at a time */
#define HM_SWIM_HEALTH_MAX     8u     /* Lifeguard's S */
#define HM_SWIM_TEMPORARY_MS   10000u /* so long a temporary member is watched */
#define HM_SWIM_REFUSALS       3u     /* refused probes that are a crash */
#define HM_SWIM_HISTORY        10u    /* regular direct probes whose outcome is remembered */
#define HM_SWIM_HISTORY_BAD    4u     /* failed ones of those: one-way loss (Rapid, section 4.1) */
#define HM_SWIM_HISTORY_GOOD   1u     /* no more than these: the loss is over */

#define HM_SWIM_INTERVAL_MS 800u /* between two probes of a node */

struct hm_swim_config {
    struct hm_peer self;
    uint64_t incarnation; /* of this node: boot * 2^32, then counted up by refutations */
};

enum hm_swim_notice {
    HM_SWIM_DOUBT =
        1,            /* a direct probe failed: tell the control plane, which has others probe it */
    HM_SWIM_SUSPECT,  /* the indirect probes failed, too: tell the control plane and consumers */
    HM_SWIM_ALIVE,    /* it is no longer suspect or stopping */
    HM_SWIM_STOPPING, /* it announced that it stops and comes back */
    HM_SWIM_GONE,     /* report it to the control plane */
    HM_SWIM_BACK,     /* take back the report that it is gone */
    HM_SWIM_WELL,     /* the control plane asked about it, and it answers */
};

enum hm_swim_state {
    HM_SWIM_STATE_UNKNOWN, /* the node is not watched */
    HM_SWIM_STATE_ALIVE,
    HM_SWIM_STATE_SUSPECT,
    HM_SWIM_STATE_STOPPING,
    HM_SWIM_STATE_GONE, /* the node was reported to the control plane */
};

/* A probe: direct until `begun` + timeout_ms, then as long again through helpers. */
struct hm_swim_probe {
    hm_ms begun;
    hm_ms try_at;   /* next ping of this probe */
    uint32_t nonce; /* an ack that repeats it answers this probe */
    uint32_t timeout_ms;
    uint8_t tries;  /* pings sent */
    uint8_t asked;  /* helpers */
    uint8_t nacked; /* helpers that had no answer either; <= asked */
    bool active;
    bool regular;  /* at the time that the subject gave, and counts for one-way loss; else urgent */
    bool indirect; /* helpers have been asked */
};

/* Fields are ordered by size, without padding: a simulation has a million of these. */
struct hm_swim_member {
    struct hm_peer peer;
    uint32_t confirmers[HM_SWIM_CONFIRMERS_MAX]; /* hashes of their ids */
    uint32_t failed_nonce; /* of the last regular probe that failed; 0: it was answered late */
    uint64_t incarnation;  /* highest heard; 0: it never answered */
    struct hm_swim_probe probe;
    hm_ms regular_at; /* next regular probe; of a temporary member: when it is forgotten */
    hm_ms urgent_at;  /* next urgent probe; HM_NEVER: none */
    hm_ms since;      /* start of suspicion or stopping; before: when it was added */
    hm_ms sign_at; /* while stopping: last answer or refusal, which show that its machine lives */
    hm_ms refused_at;   /* first of `refusals` */
    uint16_t failures;  /* bit i: the regular direct probe i ago failed; HM_SWIM_HISTORY bits */
    uint16_t grace_s;   /* while stopping: how long it may be away */
    uint16_t answer_ms; /* its usual answer time; 0: not known */
    uint8_t state;      /* enum hm_swim_state */
    uint8_t confirmed;  /* entries in `confirmers`; <= HM_SWIM_CONFIRMERS_MAX */
    uint8_t refusals;   /* < HM_SWIM_REFUSALS */
    bool refusable : 1; /* a ping is out that no refusal has been counted for */
    bool knows : 1;     /* it answered the last ping, so the next may go in a brief frame */
    bool lossy : 1;     /* reported as gone for one-way loss */
    bool asked : 1;     /* the control plane asked about it and has no answer yet */
    bool temporary : 1; /* no subject: watched for a while because somebody asked */
    bool inherited : 1; /* became a subject when another one was lost, which may have watched it */
};

/* A probe on behalf of another node, the asker. */
struct hm_swim_indirect_probe {
    struct hm_peer asker;
    struct hm_peer target;
    uint32_t asker_nonce;
    uint32_t nonce;
    hm_ms again_at; /* second ping; HM_NEVER: it was sent */
    hm_ms until;    /* a later answer is not passed on */
};

struct hm_swim {
    struct hm_swim_config config;
    struct hm_random random;
    struct hm_outbox outbox;
    struct hm_place members_place;
    struct hm_place state_place;
    uint64_t incarnation;           /* of this node */
    uint32_t health;                /* Lifeguard's local health multiplier less one: 0 is good */
    uint32_t seen_count;            /* pings of one probe that arrived together: they waited in our
                                       queue while this process was stalled */
    struct hm_swim_member *members; /* subjects, then temporary ones */
    size_t count;
    struct hm_peer *helpers; /* for indirect probes, besides the subjects */
    size_t helper_count;
    struct hm_swim_indirect_probe *indirect_probes;
    size_t indirect_count;
    hm_ms turn_at;       /* when the observer that probed us last is to probe again */
    hm_ms given_at;      /* when that observer was told `turn_at` */
    uint32_t turn_nonce; /* nonce of that observer's ping */
    uint32_t seen_nonce; /* of the last ping from anybody */
    hm_ms seen_at;
    hm_ms stalled_until; /* until then acks say that this process was stalled */
    hm_ms due;           /* when a tick is next useful; <= all timers above */
};

void hm_swim_init(struct hm_swim *swim, const struct hm_swim_config *config, uint64_t seed);
void hm_swim_fini(struct hm_swim *swim);

/* Replaces the subjects. Those that stay keep their state, the others are forgotten, but for those
 * that are stopping. This node itself is left out. `subjects` is copied. */
void hm_swim_watch(struct hm_swim *swim, hm_ms now, const struct hm_peer *subjects, size_t count);
/* Nodes that may be asked for indirect probes where there are too few subjects for it. Copied, as
 * far as they are needed. */
void hm_swim_set_helpers(struct hm_swim *swim, const struct hm_peer *helpers, size_t count);
/* How far this node knows the feeds `members` and `state`: pings and acks carry it. */
void hm_swim_set_places(struct hm_swim *swim, struct hm_place members, struct hm_place state);

/* A message that was sealed by `from`: ping, ack, probe_request, probe_result, suspect, alive,
 * stopping. HM_STALE: it answers nothing or is outdated; HM_NOT_FOUND: it is about a node that is
 * not watched; HM_FULL: too many requests; HM_BAD_ARGUMENT: not a message for this engine. Nothing
 * changed then; callers need not look. */
enum hm_status hm_swim_input(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message);

/* Probes a node at once, because a connection to it was reset or could not be made. Anybody on the
 * way can forge that, so only the probe counts. */
void hm_swim_look(struct hm_swim *swim, hm_ms now, const struct hm_id *id);
/* The node's machine refused a ping: nobody listens on its port, neither for datagrams nor for
 * connections. Counts once for each ping; HM_SWIM_REFUSALS at short intervals are a crash.
 * Anybody who sees the pings can forge that, so from the first refusal to the last there must be
 * time for the node to answer: an answer makes all of them void. */
void hm_swim_refused(struct hm_swim *swim, hm_ms now, const struct hm_id *id);

/* The control plane passes on that the node `by` suspects another, or asks about one itself (`by`
 * is none). The node is probed at once, and GONE or WELL tells the outcome. One that is no subject
 * is watched for HM_SWIM_TEMPORARY_MS. */
void hm_swim_inquire(struct hm_swim *swim, hm_ms now, const struct hm_suspect *suspicion);

/* Probes a node that this one needs, and watches it for HM_SWIM_TEMPORARY_MS from now on, or for
 * its grace when it is stopping. A subject is watched anyway: it is probed at once only if it has
 * never answered. */
void hm_swim_attend(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer);

/* Others report the member gone, and this node may have been started after the member announced a
 * stop. Treats it as stopping, with a grace of `grace_s`, if it has not been heard, and does so
 * once. True: it is stopping. */
bool hm_swim_presume_stopping(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer,
                              uint16_t grace_s);

/* Sends one ping whose answer is ignored here: it shows the peer that this node is alive. */
void hm_swim_greet(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer);

/* Most subjects are suspect or gone: this node is probably cut off itself, and misses events. */
bool hm_swim_is_cut_off(const struct hm_swim *swim);

void hm_swim_tick(struct hm_swim *swim, hm_ms now);
hm_ms hm_swim_deadline(const struct hm_swim *swim);

enum hm_swim_state hm_swim_state(const struct hm_swim *swim, const struct hm_id *id);
/* The node has joined anew: forgets what was seen of it before. */
void hm_swim_forget(struct hm_swim *swim, hm_ms now, const struct hm_id *id);
/* Writes up to `most` ids of watched nodes that are suspect, stopping or gone; returns how many. */
size_t hm_swim_unwell(const struct hm_swim *swim, struct hm_id *out, size_t most);
/* Highest incarnation heard of a watched node; of this node its own; else 0. */
uint64_t hm_swim_incarnation(const struct hm_swim *swim, const struct hm_id *id);
/* Where a node is probed; NULL: it is not. */
const struct hm_addr *hm_swim_address(const struct hm_swim *swim, const struct hm_id *id);
/* How much longer a stopping node may be away, in seconds, rounded up; 0: it is not stopping, or
 * its grace is over. */
uint16_t hm_swim_grace(const struct hm_swim *swim, hm_ms now, const struct hm_id *id);
