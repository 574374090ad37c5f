/* Failure decisions on the leader. A member is removed only when H distinct live observers
 * report it as gone (Rapid, ATC'18, section 4.2).
 *
 * The first suspicion of a member opens an inquiry: the leader asks all observers of the member
 * to probe it and report. An observer that does not respond is suspected in turn, and its next
 * live predecessor on the ring replaces it. If too few observers are alive, the control nodes
 * probe. A cluster therefore detects the loss of most of its nodes within a few rounds.
 *
 * One machine can admit many members, so observers are grouped into families. Reports from a
 * single family cannot remove a member; the leader also consults the control nodes.
 *
 * A decision starts the member's grace period. The member is marked as unresponsive, so that
 * clients avoid its instances, and the observers keep probing. A member that responds in time, such
 * as a virtual machine after a pause, is not removed.
 *
 * In a mass failure, a roll call (roll_call.h) replaces the inquiries and their grace periods. It
 * ends with one inquiry for each silent member, whose result the caller polls.
 *
 * SEND: suspect. hm_failure_decision_gone returns the members to remove, and
 * hm_failure_decision_marks the members to mark. */
#pragma once

#include "core/base/hash_index.h"
#include "core/effects/effect.h"
#include "core/gossip/mark_schedule.h"

/* Callbacks into the leader's member list. `context` is passed to each callback. */
struct hm_failure_decision_config {
    struct hm_id self;
    uint32_t gone_max; /* maximum members removed per batch; at least 1 */
    hm_ms grace_ms;    /* length of a grace period; 0: members are removed without a mark */
    void *context;
    /* Writes up to `capacity` distinct observers of `target`: on each ring, the nearest
     * predecessor for which `is_live` is true. Returns the count. */
    size_t (*observers)(void *context, const struct hm_id *target,
                        bool (*is_live)(void *live_context, const struct hm_id *id),
                        void *live_context, struct hm_peer *out, size_t capacity);
    /* Writes up to `capacity` control nodes. Returns the count. */
    size_t (*controls)(void *context, struct hm_peer *out, size_t capacity);
    /* Looks up the address of a member. Returns false if the node is not a member. */
    bool (*member)(void *context, const struct hm_id *id, struct hm_peer *out);
    /* Looks up the family of an observer (see the top of this file). A zero id means that the
     * family is unknown. If the callback is NULL or returns false, the observer's report needs no
     * confirmation from another family. */
    bool (*family)(void *context, const struct hm_id *id, struct hm_id *out);
    /* Returns true if the member has not answered a roll call. Such a member is not queried, and
     * gets no inquiry as an unresponsive observer. May be NULL. */
    bool (*is_missing)(void *context, const struct hm_id *id);
};

/* An observer that was asked to probe, and its latest response. */
struct hm_failure_decision_vote {
    struct hm_peer peer;
    struct hm_id family;
    bool has_family;
    uint8_t response; /* QUERIED, LOOKING, ALIVE, GONE or SILENT */
    hm_ms at;         /* time of the last response or request */
};

enum hm_failure_grace {
    HM_FAILURE_GRACE_UNUSED,
    HM_FAILURE_GRACE_STARTED, /* the removal was postponed by setting `reported_until` */
    HM_FAILURE_GRACE_DENIED,  /* the member's process is known to have exited */
};

/* An investigation into whether one member has failed. */
struct hm_failure_decision_inquiry {
    struct hm_peer target;
    uint64_t incarnation; /* highest reported incarnation of the target */
    struct hm_failure_decision_vote *votes;
    uint8_t vote_count;
    uint8_t rounds;    /* completed rounds of waiting for responses */
    uint8_t relayed;   /* number of suspicions forwarded to the observers */
    uint8_t skipped;   /* observers that were not queried, because they are missing */
    bool is_final;     /* opened by hm_failure_decision_open_final */
    bool controls;     /* the control nodes are also probing */
    bool probe_failed; /* an observer's probe of the target failed */
    bool disputed;     /* an observer found the target alive */
    bool decided;      /* enough observers report the target as gone */
    bool is_marked;    /* hm_failure_decision_marks has returned the target */
    enum hm_failure_grace grace;
    hm_ms opened_at;
    hm_ms next_at;        /* time of the next review */
    hm_ms round_at;       /* end of the current round */
    hm_ms reported_until; /* the target is not returned again before this time */
};

struct hm_failure_decision {
    struct hm_failure_decision_config config;
    struct hm_outbox outbox;
    struct hm_failure_decision_inquiry *inquiries;
    size_t count;
    struct hm_index by_id; /* hash of the target's id -> index in `inquiries` */
    hm_ms tick_at;
    hm_ms decided_at;              /* time of the oldest decision not yet returned, or HM_NEVER */
    hm_ms settled_at;              /* like `decided_at`, for disputed inquiries */
    hm_ms reported_at;             /* when hm_failure_decision_gone last returned a member */
    hm_ms debt_until;              /* paces the inquiries about unresponsive observers */
    hm_ms marked_at;               /* when hm_failure_decision_marks last had work */
    struct hm_mark_schedule marks; /* when it has work again */
    struct hm_node_ref *recovered; /* marked members that have responded since `marked_at` */
    size_t recovered_count;
    struct hm_node_ref *closed; /* marked members whose inquiry was closed; see hm_failure_marks */
    size_t closed_count;
};

void hm_failure_decision_init(struct hm_failure_decision *decision,
                              const struct hm_failure_decision_config *config);
void hm_failure_decision_fini(struct hm_failure_decision *decision);
/* Closes all inquiries. Call when this node loses leadership. */
void hm_failure_decision_clear(struct hm_failure_decision *decision);

/* Handles a suspect or report message. The message is ignored unless the sender is an observer
 * of the target or was asked to probe it. */
void hm_failure_decision_input(struct hm_failure_decision *decision, hm_ms now,
                               const struct hm_peer *from, const struct hm_message *message);
/* Returns true if an observer that suspects the member, or reports it as gone, has had contact
 * with the member before. */
bool hm_failure_decision_was_seen(const struct hm_failure_decision *decision,
                                  const struct hm_id *target);
/* Ends or prevents the grace period of a member whose process is known to have exited. The removal
 * still requires the observers' reports. Does nothing if there is no inquiry about the member. */
void hm_failure_decision_deny_grace(struct hm_failure_decision *decision, hm_ms now,
                                    const struct hm_id *target);
/* Closes the inquiry about a member that rejoined, left or was removed. */
void hm_failure_decision_forget(struct hm_failure_decision *decision, const struct hm_id *target);

/* Returns the number of undisputed inquiries that a roll call would replace: those whose target
 * `may_call` accepts, and that have not reached a grace period or a removal. `may_call` gets the
 * context of the configuration. */
size_t hm_failure_decision_count_early(const struct hm_failure_decision *decision,
                                       bool (*may_call)(void *context, const struct hm_id *id));
/* Closes those inquiries, including the disputed ones. */
void hm_failure_decision_close_early(struct hm_failure_decision *decision,
                                     bool (*may_call)(void *context, const struct hm_id *id));
/* Opens the inquiry about a member that has ignored a roll call throughout its grace period. The
 * unanswered pings replace the report of a control node that a single family needs, but count
 * toward no threshold. hm_failure_decision_gone never returns the member: the caller polls
 * `decided` and hm_failure_decision_has_failed, and then calls hm_failure_decision_forget. */
void hm_failure_decision_open_final(struct hm_failure_decision *decision, hm_ms now,
                                    const struct hm_id *target, uint64_t incarnation);
/* Returns the inquiry about a member, or NULL. The pointer is valid until the engine changes. */
const struct hm_failure_decision_inquiry *
hm_failure_decision_find(const struct hm_failure_decision *decision, const struct hm_id *target);
/* Returns true if the result of hm_failure_decision_find shows that a final inquiry has ended
 * without a removal: it has closed, an observer has found the member alive, or its time is up. */
bool hm_failure_decision_has_failed(const struct hm_failure_decision_inquiry *inquiry);

void hm_failure_decision_tick(struct hm_failure_decision *decision, hm_ms now);
hm_ms hm_failure_decision_deadline(const struct hm_failure_decision *decision);

/* Writes the next batch of members to remove and returns the count. `out` must hold `gone_max`
 * entries. A member is returned again after one second unless hm_failure_decision_forget is
 * called for it. A decision is delayed while other decisions are imminent, so that they share a
 * batch. */
size_t hm_failure_decision_gone(struct hm_failure_decision *decision, hm_ms now,
                                struct hm_node_ref *out);

/* Fills the empty `out` with the marks that are due: all members in their grace period once a
 * second, and changes at most every 100 ms. Call after hm_failure_decision_gone, which starts the
 * grace periods. `closed` is returned without a delay. The caller frees `out`. */
void hm_failure_decision_marks(struct hm_failure_decision *decision, hm_ms now,
                               struct hm_failure_marks *out);
