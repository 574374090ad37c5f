/* A participant in one replicated log. It combines the Raft engine, the replica that applies
 * committed entries, and the pending requests. It does no I/O and does not depend on a cluster,
 * so an application can embed it without a node.
 *
 * The owner supplies messages and the time, and must execute each effect before popping the
 * next. Between HM_LOG_APPLIED and the next call, the state machine reflects exactly that entry. */
#pragma once

#include "core/log/raft/raft.h"
#include "core/log/replica.h"

struct hm_participant;

struct hm_participant_config {
    struct hm_raft_config raft; /* see struct hm_raft_config for the defaults */
    const struct hm_machine *machine;
    void *context;                /* passed to the machine */
    struct hm_log_retention keep; /* Retention limits. An installed snapshot overrides them. */
};

enum hm_log_effect_kind {
    HM_LOG_SEND,    /* send `message` to `peer` */
    HM_LOG_PERSIST, /* make `message` durable, then report `number` (see raft.h) */
    /* The entry `message` at Raft index `number` was applied. `outcome` is the result of a
     * request, or NULL for other entries. */
    HM_LOG_APPLIED,
    HM_LOG_INSTALLED, /* a snapshot replaced all state; `number`: its Raft index */
    HM_LOG_ANSWER,    /* `outcome` is the response for the caller with `token` */
    HM_LOG_NOTICE,    /* a Raft notification: `notice`, `peer`, `number` */
    /* This release cannot decode the entry at Raft index `number`. To avoid diverging, the
     * participant stops applying entries, rejects reads, and gives up leadership. */
    HM_LOG_BROKEN,
};

/* An effect. Its pointers are valid until the next call on the participant. */
struct hm_log_effect {
    enum hm_log_effect_kind kind;
    uint32_t log;
    struct hm_peer peer;
    int notice;
    uint64_t number;
    uint64_t token;
    struct hm_bytes message;
    const struct hm_outcome *outcome;
};

struct hm_participant *hm_participant_new(const struct hm_participant_config *config, hm_ms now);
void hm_participant_free(struct hm_participant *participant);

/* Returns the Raft engine, for roles, voters and terms. Messages, proposals, reads and snapshots
 * must go through the participant. */
struct hm_raft *hm_participant_raft(const struct hm_participant *participant);
const struct hm_replica *hm_participant_replica(const struct hm_participant *participant);
/* Returns the Raft index of the last applied entry. */
uint64_t hm_participant_applied(const struct hm_participant *participant);

/* Like hm_raft_tick and hm_raft_deadline. A tick also writes one piece of a snapshot in
 * progress. */
void hm_participant_tick(struct hm_participant *participant, hm_ms now);
hm_ms hm_participant_deadline(const struct hm_participant *participant);

/* Like hm_raft_input. */
HM_MUST_USE enum hm_status hm_participant_input(struct hm_participant *participant, hm_ms now,
                                                const struct hm_peer *from,
                                                const struct hm_message *message);

/* Returns the current log time for a proposal, in Unix ms, or 0 if the clocks of a majority are
 * unknown. Leader only. */
uint64_t hm_participant_time(struct hm_participant *participant, hm_ms now);

/* A request to append to the log. */
struct hm_submission {
    struct hm_id session;
    uint64_t seq; /* sequence number in the session; 0: not deduplicated */
    struct hm_bytes request;
    uint64_t token; /* returned in HM_LOG_ANSWER; 0: no response wanted */
};

/* Proposes a request on the leader. Completes with an HM_LOG_ANSWER that carries the outcome, or
 * HM_NOT_LEADER if leadership was lost. In that case the outcome is unknown: resend the request
 * to the new leader with the same seq. A request that is already pending is not appended again,
 * and both callers get the response. Returns HM_NOT_LEADER, HM_BUSY, HM_FULL or HM_TOO_LARGE if
 * the request was not accepted. */
HM_MUST_USE enum hm_status hm_participant_propose(struct hm_participant *participant, hm_ms now,
                                                  const struct hm_submission *submission);

/* Starts a linearizable read, which completes with an HM_LOG_ANSWER. If its status is HM_OK, the
 * state machine can be read until the next call. If it is HM_NOT_LEADER, retry on the new
 * leader. Returns HM_NOT_LEADER or HM_FULL if the read was not accepted. */
HM_MUST_USE enum hm_status hm_participant_read(struct hm_participant *participant, hm_ms now,
                                               uint64_t token);

/* Changes the retention limits, which must be the same on all participants. */
void hm_participant_keep(struct hm_participant *participant, struct hm_log_retention keep);

/* Like hm_raft_recover. Appends the encoded `requests`, without a session. */
HM_MUST_USE enum hm_status hm_participant_recover(struct hm_participant *participant, hm_ms now,
                                                  uint64_t generation,
                                                  const struct hm_bytes *requests, size_t count);

/* Synchronously compacts the log with a snapshot that includes the retained entries. Errors as
 * for hm_raft_compact. */
HM_MUST_USE enum hm_status hm_participant_compact(struct hm_participant *participant);

/* Like hm_participant_compact, but reports no status and may take several ticks. */
void hm_participant_compact_in_background(struct hm_participant *participant);

/* Replaces `out` with an encoded log_snapshot of the current state, including the retained
 * entries. Errors: HM_BAD_ARGUMENT (nothing applied yet), HM_STALE (the leader's snapshot is
 * about to be installed), HM_TOO_LARGE, HM_DAMAGED. */
HM_MUST_USE enum hm_status hm_participant_snapshot(struct hm_participant *participant,
                                                   struct hm_buf *out);

/* Takes a snapshot without the retained entries, and compacts the Raft log as far as this or an
 * earlier snapshot allows without dropping retained entries. May take several ticks. The
 * participant does this automatically when the log grows long. */
void hm_participant_shorten(struct hm_participant *participant);

bool hm_participant_output(struct hm_participant *participant, struct hm_log_effect *out);
