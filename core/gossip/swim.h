/* Failure detection with SWIM (Das, Gupta, Motivala 2002) and Lifeguard (Dadgar, Phillips,
 * Currey, arXiv 1707.00788). A node probes a few members, its subjects, and classifies each as
 * alive, suspect or gone. The node only reports its findings; the control plane decides on
 * removal.
 *
 * The observers of a subject do not know each other, which requires two changes to SWIM:
 * - The subject schedules the probes. Each ack specifies the time of the observer's next probe,
 *   so that one probe arrives every HM_SWIM_INTERVAL_MS regardless of the number of observers.
 * - The control plane relays suspicions to all observers. They probe immediately, and their
 *   suspicions serve as Lifeguard's independent confirmations.
 *
 * NOTIFY: `notice` is an enum hm_swim_notice, `peer` the subject, and `number` its incarnation. */
#pragma once

#include "core/effects/effect.h"

#define HM_SWIM_CONFIRMERS_MAX    3u  /* confirmations that shorten a suspicion (Lifeguard's K) */
#define HM_SWIM_INDIRECT_MAX      32u /* concurrent probes on behalf of other nodes */
#define HM_SWIM_HEALTH_MAX        8u  /* maximum local health multiplier (Lifeguard's S) */
#define HM_SWIM_TEMPORARY_MS      10000u /* how long a temporary member is monitored */
#define HM_SWIM_REFUSALS          3u     /* refused pings that indicate a crash */
#define HM_SWIM_HISTORY           10u    /* regular direct probes whose outcome is remembered */
#define HM_SWIM_HISTORY_BAD       4u     /* failures that indicate one-way loss (Rapid, 4.1) */
#define HM_SWIM_HISTORY_RECOVERED 1u /* one-way loss ends when the failures drop to this number */

#define HM_SWIM_INTERVAL_MS 800u /* interval at which each node is probed */

struct hm_swim_config {
    struct hm_peer self;
    uint64_t incarnation; /* initial value, boot * 2^32; refutations increment it */
};

enum hm_swim_notice {
    HM_SWIM_PROBE_FAILED = 1, /* a direct probe failed: notify the control plane */
    HM_SWIM_SUSPECT,  /* indirect probes also failed: notify the control plane and consumers */
    HM_SWIM_ALIVE,    /* the member is no longer suspect or stopping */
    HM_SWIM_STOPPING, /* the member announced a temporary shutdown */
    HM_SWIM_GONE,     /* report the member to the control plane as failed */
    HM_SWIM_RETURNED, /* retract the HM_SWIM_GONE report */
    HM_SWIM_PROBE_OK, /* the member responded to a probe that the control plane requested */
};

enum hm_swim_state {
    HM_SWIM_STATE_UNKNOWN, /* the node is not watched */
    HM_SWIM_STATE_ALIVE,
    HM_SWIM_STATE_SUSPECT,
    HM_SWIM_STATE_STOPPING,
    HM_SWIM_STATE_GONE, /* the node was reported to the control plane */
};

/* A probe is direct for timeout_ms, then indirect through helpers for another timeout_ms. */
struct hm_swim_probe {
    hm_ms begun;
    hm_ms try_at;   /* time of the probe's next ping */
    uint32_t nonce; /* echoed by the matching ack */
    uint32_t timeout_ms;
    uint8_t tries;     /* number of pings sent */
    uint8_t requested; /* number of helpers asked for an indirect probe */
    uint8_t nacked;    /* number of helpers that sent a nack; <= requested */
    bool active;
    bool regular;  /* a scheduled probe, counted for one-way loss; otherwise urgent */
    bool indirect; /* the probe is in its indirect phase */
};

/* Fields are ordered by size, without padding: a simulation has a million of these. */
struct hm_swim_member {
    struct hm_peer peer;
    /* Hashed ids of the nodes that confirmed the suspicion. */
    uint32_t confirmers[HM_SWIM_CONFIRMERS_MAX];
    uint32_t failed_nonce; /* nonce of the last failed regular probe; 0 after a late ack */
    uint64_t incarnation;  /* highest incarnation seen; 0: the member never responded */
    struct hm_swim_probe probe;
    hm_ms regular_at; /* time of the next regular probe; for a temporary member, its expiry */
    hm_ms urgent_at;  /* time of the next urgent probe; HM_NEVER: none */
    hm_ms since;      /* when the member became suspect or stopping, or was added */
    hm_ms host_up_at; /* while stopping: last ack or refusal, which shows that the machine is up */
    hm_ms refused_at; /* time of the first of `refusals` */
    /* Bit i is set if the regular direct probe i probes ago failed; HM_SWIM_HISTORY bits. */
    uint16_t failures;
    uint16_t grace_s;       /* while stopping: the grace period */
    uint16_t answer_ms;     /* smoothed round-trip time; 0 if unknown */
    uint8_t state;          /* enum hm_swim_state */
    uint8_t confirmed;      /* entries in `confirmers`; <= HM_SWIM_CONFIRMERS_MAX */
    uint8_t refusals;       /* number of recently refused pings; < HM_SWIM_REFUSALS */
    bool refusable : 1;     /* no refusal has been counted for the latest ping */
    bool has_session : 1;   /* the last ping was acked, so the next may use a brief frame */
    bool lossy : 1;         /* reported as gone for one-way loss */
    bool requested : 1;     /* an inquiry from the control plane is pending */
    bool temporary : 1;     /* not a subject; monitored for a limited time on request */
    bool inherited : 1;     /* became a subject when its likely observer failed */
    bool relayed : 1;       /* reported as gone, but the latest response came through a helper */
    bool wants_helpers : 1; /* the next failed probe continues indirectly, whatever the state */
};

/* An indirect probe on behalf of the node `requester`. */
struct hm_swim_indirect_probe {
    struct hm_peer requester;
    struct hm_peer target;
    uint32_t requester_nonce;
    uint32_t nonce;
    hm_ms again_at; /* time of the second ping; HM_NEVER once sent */
    hm_ms until;    /* an ack that arrives after this time is not forwarded */
};

struct hm_swim {
    struct hm_swim_config config;
    struct hm_random random;
    struct hm_outbox outbox;
    struct hm_feed_position members_feed_position;
    struct hm_feed_position state_feed_position;
    uint64_t incarnation; /* this node's incarnation */
    uint32_t health;      /* Lifeguard's local health multiplier; 0 is healthy */
    /* pings of one probe that arrived together, which indicates a local stall */
    uint32_t seen_count;
    struct hm_swim_member *members; /* the subjects first, then the temporary members */
    size_t count;
    struct hm_peer *helpers; /* for indirect probes, besides the subjects */
    size_t helper_count;
    struct hm_swim_indirect_probe *indirect_probes;
    size_t indirect_count;
    hm_ms turn_at;          /* next probe time assigned to the latest observer */
    hm_ms turn_assigned_at; /* when `turn_at` was assigned */
    uint32_t turn_nonce;    /* nonce of the ping that `turn_at` was assigned to */
    uint32_t seen_nonce;    /* nonce of the last ping received */
    hm_ms seen_at;
    hm_ms stalled_until; /* until this time, acks report a local stall */
    hm_ms due;           /* next deadline; no timer above is earlier */
};

void hm_swim_init(struct hm_swim *swim, const struct hm_swim_config *config, uint64_t seed);
void hm_swim_fini(struct hm_swim *swim);

/* Replaces the subjects. Remaining subjects keep their state. Former subjects are dropped unless
 * they are stopping. This node is skipped. `subjects` is copied. */
void hm_swim_watch(struct hm_swim *swim, hm_ms now, const struct hm_peer *subjects, size_t count);
/* Sets additional helpers for indirect probes, used if there are too few subjects. Copies as
 * many as are needed. */
void hm_swim_set_helpers(struct hm_swim *swim, const struct hm_peer *helpers, size_t count);
/* Sets this node's positions in the `members` and `state` feeds, which pings and acks piggyback. */
void hm_swim_set_positions(struct hm_swim *swim, struct hm_feed_position members,
                           struct hm_feed_position state);

/* Handles an authenticated ping, ack, probe_request, probe_result, suspect, alive or stopping
 * from `from`. Returns HM_STALE (unsolicited or outdated), HM_NOT_FOUND (the node is not
 * monitored), HM_FULL (too many requests) or HM_BAD_ARGUMENT (not a SWIM message). Callers may
 * ignore the status. */
enum hm_status hm_swim_input(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message);

/* Probes a node immediately after a connection to it was reset or failed, or adds a ping to the
 * running probe. An on-path attacker can forge a reset, so only the probe's result is used. */
void hm_swim_probe_now(struct hm_swim *swim, hm_ms now, const struct hm_id *id);
/* Reports that the node's machine refused a ping, because nothing listens on its UDP or TCP
 * port. At most one refusal is counted per ping, and HM_SWIM_REFUSALS in quick succession
 * indicate a crash. An on-path attacker can forge refusals, so they must span enough time for an
 * ack to arrive, and an ack cancels all of them. */
void hm_swim_refused(struct hm_swim *swim, hm_ms now, const struct hm_id *id);

/* Handles a suspicion that the control plane relays from the node `by`, or raises itself if `by`
 * is zero. Probes the target immediately and notifies GONE or WELL. A target that is not a
 * subject is monitored for HM_SWIM_TEMPORARY_MS. */
void hm_swim_inquire(struct hm_swim *swim, hm_ms now, const struct hm_suspect *suspicion);

/* Probes a node that this node depends on, and monitors it for HM_SWIM_TEMPORARY_MS, or for its
 * grace period if it is stopping. A subject is probed immediately only if it has never
 * responded. */
void hm_swim_monitor_temporarily(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer);

/* Presumes that a member reported as gone is stopping, with a grace period of `grace_s`, because
 * this node may have started after the announcement. Applies once, and only to a member that has
 * never responded. Returns true if the member is stopping. */
bool hm_swim_presume_stopping(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer,
                              uint16_t grace_s);

/* Makes an indirect probe of a member that is gone, unless the member is already known to respond
 * to helpers. Behind a broken link, a member cannot refute a suspicion. */
void hm_swim_probe_through_helpers(struct hm_swim *swim, hm_ms now, const struct hm_id *id);
/* Returns true if direct probes of the member keep failing, and the evidence points to the link
 * rather than to the member. This node then cannot judge whether the member is running. */
bool hm_swim_has_broken_link(const struct hm_swim *swim, const struct hm_id *id);

/* Sends a ping to show the peer that this node is alive. The ack is ignored. */
void hm_swim_greet(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer);

/* Returns true if most subjects are suspect or gone, which suggests that this node is
 * partitioned. */
bool hm_swim_is_partitioned(const struct hm_swim *swim);

void hm_swim_tick(struct hm_swim *swim, hm_ms now);
hm_ms hm_swim_deadline(const struct hm_swim *swim);

enum hm_swim_state hm_swim_state(const struct hm_swim *swim, const struct hm_id *id);
/* Resets the state of a node that has rejoined. */
void hm_swim_forget(struct hm_swim *swim, hm_ms now, const struct hm_id *id);
/* Writes up to `capacity` ids of monitored nodes that are suspect, stopping or gone. Returns the
 * count. */
size_t hm_swim_list_unhealthy(const struct hm_swim *swim, struct hm_id *out, size_t capacity);
/* Returns the highest known incarnation of this node or a monitored node, or 0 for other nodes. */
uint64_t hm_swim_incarnation(const struct hm_swim *swim, const struct hm_id *id);
/* Returns the address at which a node is probed, or NULL if the node is not monitored. */
const struct hm_addr *hm_swim_address(const struct hm_swim *swim, const struct hm_id *id);
/* Returns the remaining grace period of a stopping node in seconds, rounded up, or 0. */
uint16_t hm_swim_grace(const struct hm_swim *swim, hm_ms now, const struct hm_id *id);
