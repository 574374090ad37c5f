/* A replicated log: Raft (Ongaro 2014) without I/O. Log entries are opaque requests under a state
 * machine that the caller runs; voters and learners are part of the log.
 *
 * The caller passes in messages and the time, and does the effects in the order in which they come:
 *   SEND     `message` to `peer` (address from the voters configuration).
 *   PERSIST  make `message` (log_hard_state, log_append or log_snapshot) durable, in order, then
 *            call hm_raft_durable(number). Every vote, acknowledgement and commit that depends on
 *            it waits inside the engine. After a log_snapshot the next log_append may start behind
 *            the end of the stored log: the snapshot covers the gap.
 *   APPLY    raft index `number` is committed. `message` is a log_request (exactly the bytes that
 *            were proposed), a log_voters, empty (a no-op), or a log_snapshot, which replaces the
 *            whole state of the state machine.
 *   NOTIFY   see enum hm_raft_notice.
 *
 * Calls only queue work; hm_raft_output() turns it into writes and messages. So proposals that come
 * between two rounds of output, or during a write, share one write and one message. After every
 * call that takes `now`, call hm_raft_output() until it returns false. */
#pragma once

#include "core/engine/effect.h"

struct hm_raft;

/* An entry larger than this is refused. */
#define HM_RAFT_ENTRY_BYTES_MAX (1u << 20)
/* Voters and learners of a log. */
#define HM_RAFT_VOTERS_MAX 64u

/* Zeros stand for the defaults in brackets. */
struct hm_raft_config {
    uint32_t log;               /* id of the log; 0 is the event log */
    struct hm_peer self;        /* this node */
    hm_ms election_ms;          /* [300] silence before an election, up to twice this */
    hm_ms heartbeat_ms;         /* [50] */
    uint64_t seed;              /* of the election timers */
    uint32_t batch_entries_max; /* [1024] in one message or write, at most 4096 */
    uint32_t batch_bytes_max;   /* [1 MiB] the same in bytes, at most 4 MiB */
    uint32_t inflight_max;      /* [64] unanswered appends to one peer, at most 1024 */
    uint64_t queue_bytes_max;   /* [16 MiB] of entries proposed and not committed */
    uint32_t trailing_entries;  /* [2048] applied entries kept in memory for followers that lag */
    /* [none] of committed entries that are taken into memory while the disk has failed. Not for an
     * engine that is handed on (hm_raft_hand_on): its state may be ahead of its writes. */
    uint32_t unwritten_bytes_max;
    /* Elections after a restart allow for several disks that were set back (raft_vote.c). */
    bool doubts_disks;
};

enum hm_raft_role {
    HM_RAFT_FOLLOWER,
    HM_RAFT_PRECANDIDATE,
    HM_RAFT_CANDIDATE,
    HM_RAFT_LEADER,
};

enum hm_raft_entry_kind { HM_RAFT_NOOP = 0, HM_RAFT_VOTERS = 1, HM_RAFT_REQUEST = 2 };

enum hm_raft_notice {
    /* Of this node, or its leader: peer = leader (none: unknown), number = term. */
    HM_RAFT_ROLE_CHANGED,
    HM_RAFT_READ_READY, /* number = context: a read is linearizable as soon as all APPLY effects
                             before this one are done */
    HM_RAFT_READ_LOST,  /* number = context: this node leads no more; ask the new leader */
    /* number = index of a request that was overwritten; it may be proposed again. Also notified
     * when a snapshot of the leader replaced the request, which may then be committed: the state
     * machine has to recognize duplicates. */
    HM_RAFT_DROPPED,
    HM_RAFT_REMOVED,        /* the removal of this node from the configuration is committed */
    HM_RAFT_VOTERS_CHANGED, /* a configuration is committed, number = index; see hm_raft_voters */
    /* A message of another generation of this log was ignored: peer = its sender, number = that
     * generation. */
    HM_RAFT_OTHER_GENERATION,
    HM_RAFT_SNAPSHOT_WANTED,  /* number = applied index: the log is long, call hm_raft_compact */
    HM_RAFT_SNAPSHOT_LACKING, /* a follower needs entries that were compacted: call hm_raft_serve */
    /* This node has lost entries that it had acknowledged, up to `number`: its disk was set back to
     * an older copy. Until it has caught up it neither votes nor leads. */
    HM_RAFT_FORGOTTEN,
    /* The leader, `peer`, has another entry than this node has committed at index `number`, and a
     * quorum without this node. It can follow only with an empty log. Repeated every few seconds.
     */
    HM_RAFT_CONTRADICTED,
};

/* Never returns NULL; hm_raft_free frees the engine. `now` only starts the timers. */
struct hm_raft *hm_raft_new(const struct hm_raft_config *config, hm_ms now);
void hm_raft_free(struct hm_raft *raft);

/* Restores what the journal recovered, before the first input: log_hard_state, log_snapshot,
 * log_append in that order. HM_DAMAGED: they do not fit together, and the engine must not be
 * used. */
HM_MUST_USE enum hm_status hm_raft_restore(struct hm_raft *raft, const struct hm_message *message);

/* Hands the log on to another engine that continues in place of this one: gives `take` a
 * log_hard_state, then log_append messages with the entries behind `index`, up to which the caller
 * has a log_snapshot. Only what came out as PERSIST is handed on: nothing else was promised to
 * other nodes. If a snapshot of the leader is still being written, `take` gets it between the two,
 * and the entries are those behind it. Each message is valid during its call. */
typedef void hm_raft_take(void *context, const struct hm_message *message);
void hm_raft_hand_on(const struct hm_raft *raft, uint64_t index, hm_raft_take *take, void *context);

/* May the log be founded? Only if it is empty, and this node has promised nothing to other nodes in
 * this generation (see hm_raft_recover). */
bool hm_raft_may_found(const struct hm_raft *raft, uint64_t generation);

/* Founds the log with this node as its only voter. HM_EXISTS: there are entries or voters, or this
 * node has heard of a term above 1. */
HM_MUST_USE enum hm_status hm_raft_found(struct hm_raft *raft, hm_ms now);

/* Founds the log with these voters, this node among them. Each of them makes this call with the
 * same list, as if an entry of term 1 had brought the configuration. `generation`: that of the
 * cluster (see hm_raft_recover), 0 if it has none; terms heard in a lower generation do not count.
 * HM_EXISTS as hm_raft_found; HM_BAD_ARGUMENT. */
HM_MUST_USE enum hm_status hm_raft_found_with(struct hm_raft *raft, hm_ms now, uint64_t generation,
                                              const struct hm_voter *voters, size_t count);

/* Recovers the log when a majority of the voters is lost for good: makes this node the only voter,
 * in a new generation of the log. The upper 32 bits of `generation` are a number above that of
 * every generation before, the lower ones are random. Keeps all entries, also those that were not
 * known to be committed, and appends `body` behind them, an encoded log_request (empty: nothing).
 * Nodes of the new generation ignore all messages of the old one. After a crash before the change
 * is durable, the log is as it was, or can be recovered again. HM_STALE: the number is not above
 * that of the present generation; HM_NOT_READY: there is no log, or a snapshot is being installed;
 * HM_TOO_LARGE; HM_IO. */
HM_MUST_USE enum hm_status hm_raft_recover(struct hm_raft *raft, hm_ms now, uint64_t generation,
                                           struct hm_bytes body);
/* The generation of the log; 0: it was never recovered. */
uint64_t hm_raft_generation(const struct hm_raft *raft);
/* The sender's generation in a message between participants of a log; 0 for other messages. */
uint64_t hm_raft_generation_of(const struct hm_message *message);

/* Takes a message of another node. HM_BAD_BYTES: the message is malformed or breaks Raft's rules,
 * and changed nothing that matters; HM_IO: ignored because the disk has failed. A message that is
 * only outdated is ignored with HM_OK. */
HM_MUST_USE enum hm_status hm_raft_input(struct hm_raft *raft, hm_ms now,
                                         const struct hm_peer *from,
                                         const struct hm_message *message);
void hm_raft_tick(struct hm_raft *raft, hm_ms now);
/* When a tick is next useful; HM_NEVER: only after another call. */
hm_ms hm_raft_deadline(const struct hm_raft *raft);
/* The next effect; `out` is valid until the next call on the engine. */
bool hm_raft_output(struct hm_raft *raft, struct hm_effect *out);

/* Appends a request (an encoded log_request, copied). HM_NOT_LEADER; HM_BUSY while leadership is
 * handed over; HM_FULL when queue_bytes_max are not committed yet; HM_TOO_LARGE. The request is
 * committed when APPLY of `index` comes while this node still leads in `term`, and lost when
 * HM_RAFT_DROPPED names `index`. */
HM_MUST_USE enum hm_status hm_raft_propose(struct hm_raft *raft, hm_ms now, struct hm_bytes body,
                                           uint64_t *index, uint64_t *term);

/* Every PERSIST up to `number` is on disk. */
void hm_raft_durable(struct hm_raft *raft, hm_ms now, uint64_t number);
/* A write failed: nothing behind the last durable number counts as stored, and the caller drops
 * those writes. This node steps down at once, and neither acknowledges, votes nor leads until
 * hm_raft_persist_recovered. It goes on applying what others commit, up to unwritten_bytes_max. */
void hm_raft_persist_failed(struct hm_raft *raft, hm_ms now);
/* The disk works again: what was not durable comes out as PERSIST once more, under new numbers. */
void hm_raft_persist_recovered(struct hm_raft *raft, hm_ms now);

/* Sets this node's wall clock, in Unix milliseconds; 0: it has none. To be called again whenever
 * the clock is set. Voters tell the leader their clocks with their votes and answers. */
void hm_raft_set_wall(struct hm_raft *raft, hm_ms now, uint64_t wall_ms);
/* On the leader: the time to put into an entry, in Unix milliseconds. It is that of the leader's
 * clock, unless that differs by more than 10 s from the latest time that the clocks of a majority
 * of the voters have reached; then it is that time. 0: the clocks of a majority are not known, and
 * log time stands still. The result may go back, which the state machine has to ignore. */
uint64_t hm_raft_time(struct hm_raft *raft, hm_ms now);

/* Asks for a linearizable read (dissertation, 6.4); concurrent ones share rounds. Ends with
 * READ_READY or READ_LOST. HM_NOT_LEADER, HM_FULL. */
HM_MUST_USE enum hm_status hm_raft_read(struct hm_raft *raft, hm_ms now, uint64_t context);

/* Changes of the configuration, one at a time, effective when appended (dissertation, 4.1). All:
 * HM_NOT_LEADER; HM_NOT_READY before the no-op of the term is committed; HM_BUSY while another is
 * on its way. add_learner also gives a known node a new address; HM_EXISTS: there already, same
 * address; HM_FULL. promote: HM_NOT_FOUND, HM_EXISTS (votes already), HM_NOT_READY (not caught up).
 * remove: HM_NOT_FOUND, HM_BAD_ARGUMENT for the last voter. */
HM_MUST_USE enum hm_status hm_raft_add_learner(struct hm_raft *raft, hm_ms now,
                                               const struct hm_peer *peer);
HM_MUST_USE enum hm_status hm_raft_promote(struct hm_raft *raft, hm_ms now,
                                           const struct hm_peer *peer);
HM_MUST_USE enum hm_status hm_raft_remove(struct hm_raft *raft, hm_ms now,
                                          const struct hm_peer *peer);

/* Hands leadership over (dissertation, 3.10), to the most advanced voter when `to` is NULL; given
 * up after an election time. HM_NOT_LEADER, HM_NOT_FOUND, HM_BUSY. */
HM_MUST_USE enum hm_status hm_raft_transfer(struct hm_raft *raft, hm_ms now,
                                            const struct hm_id *to);

/* The connection to `peer` was reset: if it leads, a pre-vote starts within a heartbeat time. */
void hm_raft_peer_reset(struct hm_raft *raft, hm_ms now, const struct hm_id *peer);

/* Begins a snapshot of the state machine at exactly this index, whose state is written while the
 * log goes on: appends the other fields of the log_snapshot to `begun`. Errors as
 * hm_raft_may_snapshot. */
HM_MUST_USE enum hm_status hm_raft_begin_snapshot(struct hm_raft *raft, uint64_t index,
                                                  struct hm_buf *begun);
/* Turns `state` into an encoded log_snapshot with the fields of `begun`. HM_TOO_LARGE: `state` is
 * unchanged. */
HM_MUST_USE enum hm_status hm_raft_end_snapshot(const struct hm_buf *begun, struct hm_buf *state);

/* Replaces the log up to the index of a snapshot of hm_raft_end_snapshot by this snapshot; later
 * entries stay. On HM_OK the engine owns the buffer; otherwise it is unchanged. HM_BAD_ARGUMENT:
 * the index is not applied yet; HM_STALE: there is a newer snapshot; HM_NOT_READY: the log is not
 * durable up to the index; HM_IO: the disk has failed. */
HM_MUST_USE enum hm_status hm_raft_compact(struct hm_raft *raft, struct hm_buf *snapshot);

/* Up to which index, at most `index`, the engine can drop entries from memory if the caller does
 * not need them: they are applied and durable, and are neither among the latest few nor, on the
 * leader, missing at a follower that answers. The index before the oldest entry in memory: none. */
uint64_t hm_raft_unneeded(const struct hm_raft *raft, uint64_t index);
/* Drops the entries up to an index of hm_raft_unneeded from memory. They stay on disk until a
 * snapshot covers them; a follower that needs them is sent a snapshot. */
void hm_raft_forget(struct hm_raft *raft, uint64_t index);

/* The status that hm_raft_compact would return for a snapshot at this index. */
HM_MUST_USE enum hm_status hm_raft_may_compact(const struct hm_raft *raft, uint64_t index);
/* Does the log still have this index, so that a snapshot there can be begun? HM_STALE: a
 * snapshot of the leader has replaced it, and is not applied yet. HM_BAD_ARGUMENT: nothing is
 * applied there. */
HM_MUST_USE enum hm_status hm_raft_may_snapshot(const struct hm_raft *raft, uint64_t index);

/* Gives the body of an entry as APPLY had it; valid until the next call that takes `now`. False:
 * the entry is not in memory. */
bool hm_raft_body(const struct hm_raft *raft, uint64_t index, struct hm_bytes *out);

/* On the leader, after HM_RAFT_SNAPSHOT_LACKING: gives the engine a snapshot of
 * hm_raft_end_snapshot for the followers that need one. The log is not compacted, and the snapshot
 * is freed when they have it. On HM_OK the engine owns the buffer; otherwise it is unchanged.
 * HM_NOT_LEADER; others as hm_raft_may_snapshot. */
HM_MUST_USE enum hm_status hm_raft_serve(struct hm_raft *raft, struct hm_buf *snapshot);

enum hm_raft_role hm_raft_role(const struct hm_raft *raft);
/* The leader of the present term; none: unknown. */
struct hm_id hm_raft_leader(const struct hm_raft *raft);
uint64_t hm_raft_term(const struct hm_raft *raft);
uint64_t hm_raft_commit(const struct hm_raft *raft);
/* Persists the commit index, unless the disk has it. A restarted node then applies the entries up
 * to there at once, even without a leader. Safety does not depend on it. */
void hm_raft_keep_commit(struct hm_raft *raft);
uint64_t hm_raft_last_index(const struct hm_raft *raft);
uint64_t hm_raft_snapshot_index(const struct hm_raft *raft);
/* On the leader: does this node answer, and lack at most one batch? */
bool hm_raft_is_caught_up(const struct hm_raft *raft, const struct hm_id *learner);
/* Has this node, since it was restored, got all entries that were committed before, from a leader
 * or as one? Then it lacks none, even if its disk was set back to an older copy; only votes may be
 * lost. */
bool hm_raft_is_current(const struct hm_raft *raft);
/* Tells that the restored log was kept by this process, not only by its disk, so it cannot be an
 * older copy. */
void hm_raft_note_current(struct hm_raft *raft);
/* The caller found out that this node has lost durable data: the engine acts as after
 * HM_RAFT_FORGOTTEN. */
void hm_raft_note_forgotten(struct hm_raft *raft);
/* Is this node known to have lost durable data, so that it may not vote or lead yet? */
bool hm_raft_abstains(const struct hm_raft *raft);
/* Tells a node that abstains whether all other voters run. If they have elected no leader by the
 * time that its lost votes are void, they need it: it votes then, and still does not campaign. */
void hm_raft_note_all_present(struct hm_raft *raft, bool present);
/* Has the only voter, which otherwise leads at once, wait for three election timeouts from `now`.
 * If its disk is an older copy, the log has other voters, and their leader is heard by then. Does
 * nothing on a leader, or where there are several voters. */
void hm_raft_defer_sole_voter(struct hm_raft *raft, hm_ms now);
/* Does this node vote, and no other one, by the latest configuration in its log? */
bool hm_raft_is_sole_voter(const struct hm_raft *raft);
/* On the leader: up to which index the log of another node is durable and equal to the leader's,
 * and whether that node answered within the election time. False: this node does not lead, or the
 * other one is not in the configuration. */
bool hm_raft_progress(const struct hm_raft *raft, hm_ms now, const struct hm_id *id,
                      uint64_t *match, bool *heard);
/* Does this node lead, and has the other one answered it later than `time`? A node that cannot
 * write its disk does not count as answering. */
bool hm_raft_answered_after(const struct hm_raft *raft, const struct hm_id *id, hm_ms time);
/* Leader: a quorum answered within the election time. Others: a leader is alive, and does not
 * contradict what this node has committed. */
bool hm_raft_has_quorum(const struct hm_raft *raft, hm_ms now);
/* The configuration in force (the latest in the log), valid until the next call. */
const struct hm_voter *hm_raft_voters(const struct hm_raft *raft, size_t *count);
/* The voter or learner with this id in it; NULL: there is none. `raft` may be NULL. */
const struct hm_voter *hm_raft_voter(const struct hm_raft *raft, const struct hm_id *id);
/* Does the node with this id vote? Learners do not. */
bool hm_raft_votes(const struct hm_raft *raft, const struct hm_id *id);
