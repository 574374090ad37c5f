/* The roll call, with which the leader handles a mass failure. An inquiry (failure_decision.h)
 * queries all observers of a member throughout the grace period, and thousands of inquiries
 * saturate the leader. Instead, the leader pings every member, and holds one short inquiry, the
 * vote, for each member that stays silent:
 *
 *     called --5 pings, 3 suspicions--> marked --grace period--> voting --> decided --> proposed
 *
 * In every stage, a sign of life *settles* the member, which returns it to the ordinary inquiries.
 * The roll call marks members on its own evidence, but only a vote can remove a member.
 *
 * SEND: suspect. hm_roll_call_gone returns the members to remove, and hm_roll_call_marks the
 * members to mark. */
#pragma once

#include "core/effects/effect.h"
#include "core/gossip/mark_schedule.h"
#include "core/gossip/roll_list.h"

/* Open inquiries at which the leader starts a roll call. A smaller cluster never has one. */
constexpr uint32_t HM_ROLL_CALL_INQUIRIES = 128;

enum hm_roll_vote : uint8_t {
    HM_ROLL_VOTE_OPEN,
    HM_ROLL_VOTE_GONE,
    HM_ROLL_VOTE_FAILED,
};

/* `context` is passed to each callback. No callback may call the engine, except
 * hm_roll_call_is_missing. */
struct hm_roll_call_config {
    struct hm_id self;
    uint32_t inquiries_min; /* HM_ROLL_CALL_INQUIRIES; simulations of small clusters use less */
    hm_ms grace_ms;         /* from a mark until the vote */
    void *context;
    /* As in struct hm_failure_decision_config. If `is_live` is nullptr, all members are live. */
    size_t (*observers)(void *context, const struct hm_id *target,
                        bool (*is_live)(void *live_context, const struct hm_id *id),
                        void *live_context, struct hm_peer *out, size_t capacity);
    void (*ping)(void *context, const struct hm_peer *member);
    /* Starts the vote on a member. `incarnation` is the highest that an observer has reported. */
    void (*open_vote)(void *context, const struct hm_id *id, uint64_t incarnation);
    enum hm_roll_vote (*vote_result)(void *context, const struct hm_id *id);
    /* Called once for each opened vote, unless the engine is cleared first. */
    void (*close_vote)(void *context, const struct hm_id *id);
};

struct hm_roll_entry;

struct hm_roll_call {
    struct hm_roll_call_config config;
    struct hm_outbox outbox;
    struct hm_roll_list list;      /* empty: there is no roll call */
    struct hm_roll_entry *entries; /* for each member of `list` */
    hm_ms start_at;                /* the earliest time of the next start or renewal */
    hm_ms step_at;                 /* when to ping the next members */
    hm_ms exempt_until;            /* the list is kept until the last exemption ends */
    hm_ms decided_at;              /* the oldest decision that is not proposed, or HM_NEVER */
    hm_ms removed_at;              /* the last proposal, or removal of a proposed member */
    struct hm_mark_schedule marks; /* when hm_roll_call_marks has work */
    size_t undecided;              /* members that are called, marked or voting */
    struct hm_node_ref *recovered; /* members whose mark has ended, but was not returned yet */
    size_t recovered_count;
};

void hm_roll_call_init(struct hm_roll_call *roll, const struct hm_roll_call_config *config);
/* Ends the roll call, and frees all memory. The engine remains usable. Call when this node loses
 * leadership, and instead of a function `fini`. */
void hm_roll_call_clear(struct hm_roll_call *roll);

/* Returns true if so many open inquiries justify a start or a renewal at this time. */
bool hm_roll_call_is_due(const struct hm_roll_call *roll, hm_ms now, size_t inquiries);
/* Returns true if a roll call has recently left the member to the ordinary inquiries without an
 * answer from the member. Calling it again would interrupt those inquiries. */
bool hm_roll_call_is_exempt(const struct hm_roll_call *roll, hm_ms now, const struct hm_id *id);
/* Calls a member that has no inquiry. To start or renew a roll call, call all members. Does nothing
 * for this node, and for a member that is exempt or still missing. */
void hm_roll_call_add(struct hm_roll_call *roll, hm_ms now, const struct hm_peer *member);

/* Returns true from the start of a roll call until its last mark and exemption have ended. */
bool hm_roll_call_is_active(const struct hm_roll_call *roll);
/* Returns true if the member was called, and is not settled. */
bool hm_roll_call_is_missing(const struct hm_roll_call *roll, const struct hm_id *id);
/* Returns true if an observer that suspects the missing member has had contact with it before. */
bool hm_roll_call_was_seen(const struct hm_roll_call *roll, const struct hm_id *id);

/* Handles a suspect or report message from a member. Returns false if the message belongs to the
 * inquiries, because the target is not missing or has its vote. Otherwise the message is recorded
 * if the sender is an observer of the target or was asked to probe it, and else ignored. */
bool hm_roll_call_input(struct hm_roll_call *roll, hm_ms now, const struct hm_id *from,
                        const struct hm_message *message);
/* Settles a member that has shown a sign of life, and ends its mark. */
void hm_roll_call_answered(struct hm_roll_call *roll, hm_ms now, const struct hm_id *id);
/* Ends or prevents the grace period of a missing member whose process is known to have exited. */
void hm_roll_call_deny_grace(struct hm_roll_call *roll, const struct hm_id *id);
/* Settles a member that rejoined, left or was removed. Its mark is left to expire, because the
 * servers may not have received the removal yet. */
void hm_roll_call_forget(struct hm_roll_call *roll, hm_ms now, const struct hm_id *id);

void hm_roll_call_tick(struct hm_roll_call *roll, hm_ms now);
hm_ms hm_roll_call_deadline(const struct hm_roll_call *roll);

/* When the votes have ended, or 4 s after the first decision (later if thousands of members are
 * missing), stores all decided members in `out`, which the caller frees, and returns their number.
 * Otherwise returns 0. Propose them together, so that the removal brake sees one failure. A member
 * that is not removed gets another vote. */
size_t hm_roll_call_gone(struct hm_roll_call *roll, hm_ms now, struct hm_node_ref **out);

/* Fills the empty `out` with the marks that are due: all marks once a second, and changes within
 * 100 ms. The caller frees `out`. */
void hm_roll_call_marks(struct hm_roll_call *roll, hm_ms now, struct hm_failure_marks *out);
