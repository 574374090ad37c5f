/* Raft consensus (Ongaro 2014), without I/O. Log entries are opaque requests for a state machine
 * that the caller runs. The configuration of voters and learners is stored in the log.
 *
 * The caller supplies messages and the time, and executes the effects in order:
 * - SEND: send `message` to `peer`, whose address comes from the configuration.
 * - PERSIST: make `message` (log_hard_state, log_append or log_snapshot) durable, in order, then
 *   call hm_raft_durable(number). The engine holds back every vote, acknowledgement and commit
 *   that depends on the write. After a log_snapshot, the next log_append may start past the end
 *   of the stored log, because the snapshot covers the gap.
 * - APPLY: index `number` is committed. `message` is a log_request (exactly as proposed), a
 *   log_voters, empty (a no-op), or a log_snapshot, which replaces the state machine's whole
 *   state.
 * - NOTIFY: see enum hm_raft_notice.
 *
 * Calls only queue work, and hm_raft_output() turns it into writes and messages. Proposals that
 * arrive between two rounds of output, or during a write, are therefore batched. After every
 * call that takes `now`, call hm_raft_output() until it returns false. */
#pragma once

#include "core/effects/effect.h"

struct hm_raft;

/* Maximum size of an entry. */
#define HM_RAFT_ENTRY_BYTES_MAX (1u << 20)
/* Maximum number of voters and learners combined. */
#define HM_RAFT_VOTERS_MAX 64u

/* A zero field selects the default shown in brackets. */
struct hm_raft_config {
    uint32_t log;               /* id of the log; 0 is the event log */
    struct hm_peer self;        /* this node */
    hm_ms election_ms;          /* [300] election timeout, randomized up to twice this */
    hm_ms heartbeat_ms;         /* [50] interval between heartbeats */
    uint64_t seed;              /* seeds the election timers */
    uint32_t batch_entries_max; /* [1024] entries in one message or write, at most 4096 */
    uint32_t batch_bytes_max;   /* [1 MiB] size of one message or write, at most 4 MiB */
    uint32_t inflight_max;      /* [64] unacknowledged appends per peer, at most 1024 */
    uint64_t queue_bytes_max;   /* [16 MiB] total size of proposed, uncommitted entries */
    uint32_t trailing_entries;  /* [2048] applied entries kept in memory for followers that lag */
    /* [0] Limit on committed entries accepted into memory while the disk has failed. Must be 0
     * if hm_raft_export_log is used, because the state could be ahead of the writes. */
    uint32_t unwritten_bytes_max;
    /* [0] Number of committed entries that may wait for hm_raft_apply_next. Older entries, and
     * those that were committed before a restart, are applied immediately. */
    uint32_t unapplied_entries_max;
    /* Makes elections after a restart tolerate several rolled-back disks (see raft_vote.c). */
    bool tolerates_disk_rollback;
};

enum hm_raft_role {
    HM_RAFT_FOLLOWER,
    HM_RAFT_PRECANDIDATE,
    HM_RAFT_CANDIDATE,
    HM_RAFT_LEADER,
};

enum hm_raft_entry_kind { HM_RAFT_NOOP = 0, HM_RAFT_VOTERS = 1, HM_RAFT_REQUEST = 2 };

enum hm_raft_notice {
    /* This node's role or leader changed. peer = leader (zero if unknown), number = term. */
    HM_RAFT_ROLE_CHANGED,
    /* number = context. The read is linearizable once all preceding APPLY effects have been
     * executed. */
    HM_RAFT_READ_READY,
    HM_RAFT_READ_LOST, /* number = context. Leadership was lost; retry on the new leader. */
    /* number = index of a request that was overwritten and may be proposed again. Also notified
     * when a snapshot from the leader replaced the request. The request may then have been
     * committed, so the state machine must detect duplicates. */
    HM_RAFT_DROPPED,
    HM_RAFT_REMOVED,        /* the removal of this node from the configuration is committed */
    HM_RAFT_VOTERS_CHANGED, /* a configuration is committed, number = index; see hm_raft_voters */
    /* A message of another generation of this log was ignored: peer = its sender, number = that
     * generation. */
    HM_RAFT_OTHER_GENERATION,
    HM_RAFT_SNAPSHOT_WANTED,  /* number = applied index: the log is long, call hm_raft_compact */
    HM_RAFT_SNAPSHOT_LACKING, /* a follower needs compacted entries: call hm_raft_serve */
    /* This node lost acknowledged entries up to `number`, because its disk was rolled back. It
     * does not vote or campaign until it has caught up. */
    HM_RAFT_FORGOTTEN,
    /* The leader, `peer`, has a quorum without this node, and its entry at index `number`
     * conflicts with an entry that this node has committed. This node can rejoin only with an
     * empty log. Repeated every few seconds. */
    HM_RAFT_CONTRADICTED,
};

/* Creates an engine, to be freed with hm_raft_free. Never returns NULL. `now` starts the timers. */
struct hm_raft *hm_raft_new(const struct hm_raft_config *config, hm_ms now);
void hm_raft_free(struct hm_raft *raft);

/* Restores recovered state before the first input. Pass log_hard_state, log_snapshot and
 * log_append in that order. Returns HM_DAMAGED if they are inconsistent; the engine must then
 * not be used. */
HM_MUST_USE enum hm_status hm_raft_restore(struct hm_raft *raft, const struct hm_message *message);

/* Exports the log for an engine that replaces this one. Calls `take` with a log_hard_state, then
 * with log_append messages for the entries after `index`. The caller must have a log_snapshot up
 * to `index`. Only state already emitted as PERSIST is exported, because nothing else was
 * promised to other nodes. If a snapshot from the leader is still being written, `take` receives
 * it after the hard state, followed by the entries after that snapshot. Each message is valid
 * during its call. */
typedef void hm_raft_export(void *context, const struct hm_message *message);
void hm_raft_export_log(const struct hm_raft *raft, uint64_t index, hm_raft_export *take,
                        void *context);

/* Returns true if the log can be bootstrapped: the log is empty, and this node has made no
 * promise to other nodes in this generation (see hm_raft_recover). */
bool hm_raft_may_bootstrap(const struct hm_raft *raft, uint64_t generation);

/* Bootstraps the log with this node as the only voter. Returns HM_EXISTS if there are entries or
 * voters, or if this node has seen a term above 1. */
HM_MUST_USE enum hm_status hm_raft_bootstrap(struct hm_raft *raft, hm_ms now);

/* Bootstraps the log with the given voters, which must include this node. Every voter makes this
 * call with the same list, which becomes a configuration entry of term 1. `generation` is the
 * cluster's generation (see hm_raft_recover), or 0; terms from a lower generation are ignored.
 * Errors: HM_EXISTS as for hm_raft_bootstrap, HM_BAD_ARGUMENT. */
HM_MUST_USE enum hm_status hm_raft_bootstrap_with(struct hm_raft *raft, hm_ms now,
                                                  uint64_t generation,
                                                  const struct hm_voter *voters, size_t count);

/* Recovers from the permanent loss of quorum by making this node the only voter in a new
 * generation of the log. The upper 32 bits of `generation` must exceed those of every earlier
 * generation; the lower 32 bits are random. Retains all entries, even uncommitted ones, and
 * appends `bodies`, which are encoded log_requests and are committed together. Nodes in the new
 * generation ignore messages from the old generation. After a crash before the change is durable,
 * the log is unchanged or can be recovered again. Errors: HM_STALE (generation too low),
 * HM_NOT_READY (no log, or a snapshot is being installed), HM_TOO_LARGE, HM_IO. */
HM_MUST_USE enum hm_status hm_raft_recover(struct hm_raft *raft, hm_ms now, uint64_t generation,
                                           const struct hm_buf *bodies, size_t count);
/* Returns the generation of the log, or 0 if the log was never recovered. */
uint64_t hm_raft_generation(const struct hm_raft *raft);
/* Returns the sender's generation for a Raft message, or 0 for any other message. */
uint64_t hm_raft_generation_of(const struct hm_message *message);

/* Handles a message from another node. Returns HM_BAD_BYTES if the message is malformed or
 * violates the protocol, with no significant change of state, and HM_IO if it was ignored
 * because the disk has failed. A stale message is ignored with HM_OK. */
HM_MUST_USE enum hm_status hm_raft_input(struct hm_raft *raft, hm_ms now,
                                         const struct hm_peer *from,
                                         const struct hm_message *message);
void hm_raft_tick(struct hm_raft *raft, hm_ms now);
/* Returns when the next tick is due, or HM_NEVER if no timer is running. */
hm_ms hm_raft_deadline(const struct hm_raft *raft);
/* Pops the next effect. `out` is valid until the next call on the engine. */
bool hm_raft_output(struct hm_raft *raft, struct hm_effect *out);
/* Returns true if a committed entry waits for hm_raft_apply_next (see unapplied_entries_max). */
bool hm_raft_has_unapplied(const struct hm_raft *raft);
/* Queues the APPLY effect of the oldest such entry, which must exist. The caller thus chooses how
 * much work is done between two heartbeats. */
void hm_raft_apply_next(struct hm_raft *raft);

/* Appends a copy of an encoded log_request. The request is committed if APPLY for `index`
 * arrives while this node is still the leader in `term`, and lost if HM_RAFT_DROPPED reports
 * `index`. Errors: HM_NOT_LEADER, HM_BUSY (leadership transfer in progress), HM_FULL
 * (queue_bytes_max reached), HM_TOO_LARGE. */
HM_MUST_USE enum hm_status hm_raft_propose(struct hm_raft *raft, hm_ms now, struct hm_bytes body,
                                           uint64_t *index, uint64_t *term);

/* Reports that every PERSIST up to `number` is durable. */
void hm_raft_durable(struct hm_raft *raft, hm_ms now, uint64_t number);
/* Reports a failed write. Writes after the last durable number are considered lost, and the
 * caller discards them. This node steps down, and does not acknowledge, vote or campaign until
 * hm_raft_persist_recovered. It continues to apply committed entries, up to unwritten_bytes_max. */
void hm_raft_persist_failed(struct hm_raft *raft, hm_ms now);
/* Reports that the disk works again. Lost writes are emitted again as PERSIST, with new numbers. */
void hm_raft_persist_recovered(struct hm_raft *raft, hm_ms now);

/* Sets this node's wall clock in Unix milliseconds, or 0 if unknown. Call again whenever the
 * clock is adjusted. Voters report their clocks to the leader in votes and replies. */
void hm_raft_set_wall(struct hm_raft *raft, hm_ms now, uint64_t wall_ms);
/* Returns the timestamp for a new entry, in Unix milliseconds. Leader only. The reference is the
 * latest time that the clocks of a majority of voters have reached. Returns the leader's own
 * clock if it is within 10 s of the reference, and otherwise the reference. Returns 0 if too few
 * clocks are known; log time then does not advance. The state machine must ignore a result that
 * goes backwards. */
uint64_t hm_raft_time(struct hm_raft *raft, hm_ms now);

/* Starts a linearizable read (ReadIndex; dissertation, 6.4). Concurrent reads share heartbeat
 * rounds. Completes with READ_READY or READ_LOST. Errors: HM_NOT_LEADER, HM_FULL. */
HM_MUST_USE enum hm_status hm_raft_read(struct hm_raft *raft, hm_ms now, uint64_t context);

/* Single-server membership changes, which take effect when appended (dissertation, 4.1).
 * hm_raft_add_learner also updates the address of an existing node. Errors:
 * - all: HM_NOT_LEADER, HM_NOT_READY (the term's no-op is not committed), HM_BUSY (another
 *   change is in progress).
 * - add_learner: HM_EXISTS (already present with this address), HM_FULL.
 * - promote: HM_NOT_FOUND, HM_EXISTS (already a voter), HM_NOT_READY (not caught up).
 * - remove: HM_NOT_FOUND, HM_BAD_ARGUMENT (the last voter). */
HM_MUST_USE enum hm_status hm_raft_add_learner(struct hm_raft *raft, hm_ms now,
                                               const struct hm_peer *peer);
HM_MUST_USE enum hm_status hm_raft_promote(struct hm_raft *raft, hm_ms now,
                                           const struct hm_peer *peer);
HM_MUST_USE enum hm_status hm_raft_remove(struct hm_raft *raft, hm_ms now,
                                          const struct hm_peer *peer);

/* Transfers leadership (dissertation, 3.10) to `to`, or to the most up-to-date voter if `to` is
 * NULL. The transfer is aborted after one election timeout. Errors: HM_NOT_LEADER, HM_NOT_FOUND,
 * HM_BUSY. */
HM_MUST_USE enum hm_status hm_raft_transfer(struct hm_raft *raft, hm_ms now,
                                            const struct hm_id *to);

/* Reports a connection reset. If `peer` is the leader, a pre-vote starts within one heartbeat
 * interval. */
void hm_raft_peer_reset(struct hm_raft *raft, hm_ms now, const struct hm_id *peer);

/* Begins a snapshot at exactly this index by appending the log_snapshot's metadata to `begun`.
 * The caller can then serialize the state while the log advances. Errors as for
 * hm_raft_may_snapshot. */
HM_MUST_USE enum hm_status hm_raft_begin_snapshot(struct hm_raft *raft, uint64_t index,
                                                  struct hm_buf *begun);
/* Converts `state` in place into an encoded log_snapshot with the metadata in `begun`. On
 * HM_TOO_LARGE, `state` is unchanged. */
HM_MUST_USE enum hm_status hm_raft_end_snapshot(const struct hm_buf *begun, struct hm_buf *state);

/* Compacts the log with a snapshot from hm_raft_end_snapshot, retaining later entries. On HM_OK
 * the engine takes ownership of the buffer; otherwise the buffer is unchanged. Errors:
 * HM_BAD_ARGUMENT (index not applied yet), HM_STALE (a newer snapshot exists), HM_NOT_READY (the
 * log is not durable up to the index), HM_IO (the disk has failed). */
HM_MUST_USE enum hm_status hm_raft_compact(struct hm_raft *raft, struct hm_buf *snapshot);

/* Returns the highest index, at most `index`, up to which entries can be evicted from memory.
 * Such entries are applied and durable, are not among the trailing entries, and are not needed
 * by a responsive follower. If nothing can be evicted, returns the index before the oldest entry
 * in memory. */
uint64_t hm_raft_evictable_index(const struct hm_raft *raft, uint64_t index);
/* Evicts entries from memory up to an index returned by hm_raft_evictable_index. The entries stay
 * on disk until a snapshot covers them. A follower that needs them receives a snapshot. */
void hm_raft_forget(struct hm_raft *raft, uint64_t index);

/* Returns the status that hm_raft_compact would return for a snapshot at this index. */
HM_MUST_USE enum hm_status hm_raft_may_compact(const struct hm_raft *raft, uint64_t index);
/* Checks whether a snapshot can be started at this index. Returns HM_STALE if a snapshot from
 * the leader, not yet applied, has replaced the entry, and HM_BAD_ARGUMENT if the index is not
 * applied. */
HM_MUST_USE enum hm_status hm_raft_may_snapshot(const struct hm_raft *raft, uint64_t index);

/* Gets the body of an entry as APPLY delivered it, valid until the next call that takes `now`.
 * Returns false if the entry is not in memory. */
bool hm_raft_body(const struct hm_raft *raft, uint64_t index, struct hm_bytes *out);

/* Supplies a snapshot from hm_raft_end_snapshot for lagging followers, in response to
 * HM_RAFT_SNAPSHOT_LACKING. The log is not compacted, and the snapshot is freed after the
 * transfer. On HM_OK the engine takes ownership of the buffer; otherwise the buffer is
 * unchanged. Errors: HM_NOT_LEADER, or as for hm_raft_may_snapshot. */
HM_MUST_USE enum hm_status hm_raft_serve(struct hm_raft *raft, struct hm_buf *snapshot);

enum hm_raft_role hm_raft_role(const struct hm_raft *raft);
/* Returns the leader of the current term, or a zero id if unknown. */
struct hm_id hm_raft_leader(const struct hm_raft *raft);
uint64_t hm_raft_term(const struct hm_raft *raft);
uint64_t hm_raft_commit(const struct hm_raft *raft);
/* Persists the commit index if it has advanced, so that after a restart the node can apply
 * entries without waiting for a leader. Not required for safety. */
void hm_raft_persist_commit(struct hm_raft *raft);
uint64_t hm_raft_last_index(const struct hm_raft *raft);
uint64_t hm_raft_snapshot_index(const struct hm_raft *raft);
/* Returns true if `learner` is responsive and at most one batch behind. Leader only. */
bool hm_raft_is_caught_up(const struct hm_raft *raft, const struct hm_id *learner);
/* Returns true if, since its restore, this node has confirmed that it has all previously
 * committed entries, as a follower or as the leader. A disk rollback can then have lost only
 * votes. */
bool hm_raft_is_current(const struct hm_raft *raft);
/* Returns the last time at which this node had every entry that its leader had committed, or 0 if
 * that has not happened since its restore. Returns `now` for a sole voter. */
hm_ms hm_raft_caught_up_at(const struct hm_raft *raft, hm_ms now);
/* Declares that the restored log came from this process's memory, so it cannot have been rolled
 * back. */
void hm_raft_note_current(struct hm_raft *raft);
/* Reports that this node has lost durable data. The engine behaves as after HM_RAFT_FORGOTTEN. */
void hm_raft_note_rollback(struct hm_raft *raft);
/* Returns true if this node has lost durable data and must not vote or campaign yet. */
bool hm_raft_abstains(const struct hm_raft *raft);
/* Informs an abstaining node whether all other voters are running. If they have not elected a
 * leader by the time its lost votes expire, the node votes again, but still does not campaign. */
void hm_raft_note_all_present(struct hm_raft *raft, bool present);
/* Delays the self-election of a sole voter by three election timeouts from `now`. If the disk
 * was rolled back and the log really has other voters, their leader makes contact within that
 * time. Has no effect on a leader or if there are several voters. */
void hm_raft_defer_sole_voter(struct hm_raft *raft, hm_ms now);
/* Returns true if this node is the only voter in the latest configuration. */
bool hm_raft_is_sole_voter(const struct hm_raft *raft);
/* Gets a peer's match index, and whether the peer responded within the election timeout. Returns
 * false if this node is not the leader or the peer is not in the configuration. */
bool hm_raft_progress(const struct hm_raft *raft, hm_ms now, const struct hm_id *id,
                      uint64_t *match, bool *responsive);
/* Returns true if this node is the leader and `id` has responded after `time`. Responses from a
 * node whose disk has failed are ignored. */
bool hm_raft_answered_after(const struct hm_raft *raft, const struct hm_id *id, hm_ms time);
/* On the leader, returns true if a quorum responded within the election timeout. On other nodes,
 * returns true if there is a live leader whose log does not conflict with committed entries. */
bool hm_raft_has_quorum(const struct hm_raft *raft, hm_ms now);
/* Returns the latest configuration in the log, valid until the next call. */
const struct hm_voter *hm_raft_voters(const struct hm_raft *raft, size_t *count);
/* Returns the voter or learner with this id, or NULL. `raft` may be NULL. */
const struct hm_voter *hm_raft_voter(const struct hm_raft *raft, const struct hm_id *id);
/* Returns true if `id` is a voter, and false for learners and unknown nodes. */
bool hm_raft_votes(const struct hm_raft *raft, const struct hm_id *id);
