/* The leader decides which members have failed, by the reports of their observers: a member is
 * removed when H distinct live observers report it gone, and for no other reason (Rapid, ATC'18,
 * section 4.2).
 *
 * The first suspicion of a member opens an inquiry: the leader asks all observers of the member to
 * probe it and to answer. An observer that does not answer is suspected itself; the next live
 * predecessor on its ring takes its place, and where too few observers are alive the control nodes
 * probe. So a cluster that has lost most of its nodes finds that out in a few rounds.
 *
 * One machine can let in many members, so observers belong to families. The reports of one family
 * alone remove nobody: the control nodes are asked, too.
 *
 * SEND: suspect. hm_failure_decision_gone says whom to remove. */
#pragma once

#include "core/base/hash_index.h"
#include "core/engine/effect.h"

/* What the leader knows of the members; `context` is given to each call. */
struct hm_failure_decision_config {
    struct hm_id self;
    uint32_t gone_max; /* members removed together at most; at least 1 */
    void *context;
    /* Writes up to `most` observers of `target`, each once: on each ring the next predecessor for
     * which `is_live` is true. Returns how many. */
    size_t (*observers)(void *context, const struct hm_id *target,
                        bool (*is_live)(void *live_context, const struct hm_id *id),
                        void *live_context, struct hm_peer *out, size_t most);
    /* The same, but of the control nodes. */
    size_t (*controls)(void *context, struct hm_peer *out, size_t most);
    /* Gives the address of a member; false: the node is no member. */
    bool (*member)(void *context, const struct hm_id *id, struct hm_peer *out);
    /* Gives the family of an observer; none: it may be of any. False, or no function: its report
     * needs no other family. */
    bool (*family)(void *context, const struct hm_id *id, struct hm_id *out);
};

/* An observer that was asked, and its last answer. */
struct hm_failure_decision_voice {
    struct hm_peer peer;
    struct hm_id family;
    bool has_family;
    uint8_t says; /* asked, looking, alive, gone, silent: see failure_decision.c */
    hm_ms at;     /* time of the last answer, or of the question */
};

/* Whether one member has failed. */
struct hm_failure_decision_inquiry {
    struct hm_peer target;
    uint64_t incarnation; /* of the target: the highest that was told */
    struct hm_failure_decision_voice *voices;
    uint8_t voice_count;
    uint8_t rounds;  /* number of rounds of waiting for answers that are over */
    uint8_t relayed; /* suspicions passed on to the observers */
    bool controls;   /* the control nodes have been asked */
    bool doubted;    /* an observer had no answer from the target */
    bool disputed;   /* an observer found the target alive */
    bool decided;    /* enough observers report it gone */
    hm_ms opened_at;
    hm_ms next_at;    /* next review */
    hm_ms round_at;   /* end of the present round of waiting */
    hm_ms told_until; /* the target is not named again before this time */
};

struct hm_failure_decision {
    struct hm_failure_decision_config config;
    struct hm_outbox outbox;
    struct hm_failure_decision_inquiry *inquiries;
    size_t count;
    struct hm_index by_id; /* hash of the target's id -> place in `inquiries` */
    hm_ms tick_at;
    hm_ms decided_at; /* oldest decision that was not named yet; HM_NEVER: there is none */
    hm_ms settled_at; /* the same for inquiries that were disputed */
    hm_ms told_at;    /* when hm_failure_decision_gone last named a member */
};

void hm_failure_decision_init(struct hm_failure_decision *decision,
                              const struct hm_failure_decision_config *config);
void hm_failure_decision_fini(struct hm_failure_decision *decision);
/* Ends all inquiries, because this node does not lead any more. */
void hm_failure_decision_clear(struct hm_failure_decision *decision);

/* A suspect or report of a member about another. Ignored unless the sender observes the other
 * member, or was asked about it. */
void hm_failure_decision_input(struct hm_failure_decision *decision, hm_ms now,
                               const struct hm_peer *from, const struct hm_message *message);
/* Has an observer that suspects the member, or reports it gone, heard it before? */
bool hm_failure_decision_was_heard(const struct hm_failure_decision *decision,
                                   const struct hm_id *target);
/* The member joined anew, left, or was removed: ends its inquiry. */
void hm_failure_decision_forget(struct hm_failure_decision *decision, const struct hm_id *target);

void hm_failure_decision_tick(struct hm_failure_decision *decision, hm_ms now);
hm_ms hm_failure_decision_deadline(const struct hm_failure_decision *decision);

/* Writes the members that are to be removed now, in one batch; `out` has room for `gone_max`.
 * Returns how many. A member is named again after a second, unless hm_failure_decision_forget was
 * called for it. Decisions wait for others that are made soon, so that they share a batch. */
size_t hm_failure_decision_gone(struct hm_failure_decision *decision, hm_ms now,
                                struct hm_node_ref *out);
