/* Internal declarations of the Raft engine. The layers, lowest first, are: log, voters, persist,
 * apply, replicate, clock, snapshot, read, vote, forgotten, check, raft. */
#pragma once

#include "core/log/raft/raft.h"

/* Higher terms and indexes are rejected as forged. No real log reaches this limit, and sums of
 * valid values cannot overflow. */
#define RAFT_NUMBER_MAX (UINT64_MAX >> 2)

/* Entries base_index + 1 .. base_index + count; base is what precedes them (0, 0 in a new log). */
struct raft_log {
    struct hm_entry *entries; /* the log owns the bodies of the entries */
    size_t count;
    uint64_t base_index;
    uint64_t base_term;
};

/* A reference-counted snapshot, shared by the engine and by transfers in progress. The engine's
 * snapshot stays in memory until it is durable and, if it came from the leader, applied. */
struct raft_snapshot {
    uint32_t refs;
    uint64_t last_index;
    uint64_t last_term;
    struct hm_bytes blob; /* encoded log_snapshot, owned; empty: the snapshot is only on disk */
};

/* A PERSIST that is not durable yet. */
struct raft_write {
    uint64_t number;
    uint64_t last_index; /* last log index that this write makes durable, or 0 */
    bool appends;
};

/* A wall clock, as its difference from this node's monotonic clock. */
struct raft_clock {
    bool known;
    uint64_t offset; /* wall clock minus monotonic clock, modulo 2^64 */
};

enum raft_peer_state {
    RAFT_PROBE,     /* searching for the match index, with empty appends */
    RAFT_REPLICATE, /* entries are pipelined */
    RAFT_SNAPSHOT,  /* the node needs entries that were compacted, so it is sent a snapshot */
};

/* The leader's replication progress for one peer. match < next. */
struct raft_peer {
    struct hm_peer peer;
    bool voting;
    /* The removed peer is notified of its removal until this time; 0: not removed. */
    hm_ms leaving_until;
    enum raft_peer_state state;
    uint64_t match; /* the node's log is durable and equal to the leader's up to here */
    uint64_t next;  /* index of the next entry to send */
    uint64_t commit_sent;
    hm_ms commit_sent_at; /* when the last commit-only message was sent */
    uint64_t round_acked;
    uint64_t probe_round; /* replies from earlier rounds predate the probe */
    hm_ms last_received;  /* time of the last reply, or when the peer was added */
    bool has_answered;    /* `last_received` is the time of a reply */
    uint64_t match_round; /* round in which `match` last rose; older rejections are stale */
    struct raft_clock clock;
    bool heartbeat_due;
    uint64_t *flights; /* ring: last index of each in-flight append; inflight_max slots */
    uint32_t flights_first;
    uint32_t flights_count;
    struct raft_snapshot *snapshot; /* being sent; NULL unless RAFT_SNAPSHOT */
    uint64_t offset;
    hm_ms chunk_at; /* when the unacknowledged snapshot chunk was sent, or HM_NEVER */
    /* For a follower whose disk has failed: the last committed entry that was sent, and when that
     * batch counts as lost. */
    uint64_t diskless_sent;
    hm_ms diskless_resend_at;
};

struct raft_read {
    uint64_t context;
    uint64_t round; /* round of messages that confirms the read; 0: the next one */
    uint64_t index; /* the entry that must be applied before the read */
};

struct hm_raft {
    struct hm_raft_config config;
    struct hm_random random;
    hm_ms now;
    struct raft_clock clock;
    struct hm_outbox outbox;
    struct hm_arena arena;

    uint64_t generation; /* see hm_raft_recover */
    enum hm_raft_role role;
    uint64_t term;
    struct hm_id vote;       /* votedFor in this term; zero if none */
    struct hm_peer leader;   /* leader of this term; zero if unknown */
    bool has_leader_contact; /* `leader_contact_at` is valid */
    hm_ms leader_contact_at;
    hm_ms election_at;       /* when to start an election; HM_NEVER: no election may start */
    hm_ms timeout_extension; /* election timeout extension after late heartbeats */
    hm_ms extension_until;
    bool failed;            /* a write to the disk failed */
    size_t unwritten_bytes; /* size of the entries accepted since the failure */

    hm_ms caught_up_at; /* see hm_raft_caught_up_at */

    bool current; /* see hm_raft_is_current */
    /* This node has lost votes or acknowledged entries; see hm_raft_abstains. */
    bool has_lost_state;
    bool all_present; /* see hm_raft_note_all_present */
    /* Until this time, an election may wait for the pre-votes of all voters; see
     * awaits_prevotes. */
    hm_ms prevote_wait_until;
    hm_ms votes_at; /* after a restart, no votes are granted before this time */

    struct raft_log log;
    struct hm_voter base_voters[HM_RAFT_VOTERS_MAX]; /* the configuration at the log's base */
    uint32_t base_voters_count;
    uint64_t commit; /* commit index; applied <= commit <= last index */
    uint64_t applied;
    struct raft_snapshot *snapshot; /* the latest snapshot; NULL: none yet */
    uint64_t snapshot_number;       /* number of the write of `snapshot` */
    bool installing;                /* `snapshot` came from the leader and is not applied yet */
    struct raft_snapshot *pinned_snapshot; /* snapshot referenced by pending effects, or NULL */
    size_t wanted_entries; /* entries applied since the last snapshot or HM_RAFT_SNAPSHOT_WANTED */
    size_t wanted_bytes;
    /* Size of the proposed entries that are not applied yet; <= queue_bytes_max. */
    uint64_t queued_bytes;

    uint64_t number;          /* number of the last PERSIST */
    uint64_t durable_number;  /* number of the last durable write; <= number */
    uint64_t hard_number;     /* number of the last write of (term, vote) */
    bool hard_dirty;          /* (term, vote) changed since that write */
    uint64_t commit_saved;    /* commit index in the last hard state written; <= durable_index */
    uint64_t commit_number;   /* number of the write that saved `commit_saved` */
    uint64_t commit_restored; /* commit index from the journal, until it is applied; 0: none */
    struct raft_write *writes;
    size_t writes_count;
    uint64_t unsaved;       /* index of the first entry that was not passed to a PERSIST effect */
    uint64_t durable_index; /* this node's log is on disk up to here; < unsaved */

    struct hm_voter voters[HM_RAFT_VOTERS_MAX]; /* the latest configuration in the log */
    uint32_t voters_count;
    /* Index of the configuration's entry; 0: it is from the snapshot, or absent. */
    uint64_t voters_index;
    bool was_member; /* this node has been in a configuration */
    /* This node may campaign: it is a voter, or its removal may not be committed yet. */
    bool campaigns;
    /* Index of the committed entry that removed this node, until HM_RAFT_REMOVED is notified; 0:
     * none. */
    uint64_t removed_index;

    /* candidates */
    /* Bit i: voters[i] has given [0] its vote in this term, [1] its pre-vote for the next one. */
    uint64_t granted[2];
    struct raft_clock clocks[HM_RAFT_VOTERS_MAX]; /* clocks of the voters, sent with their votes */
    /* This node's own vote is durable and vote requests for this term have been sent. Votes are
     * accepted until the node becomes a follower, even during its next pre-vote. */
    bool requested;
    hm_ms campaigned_at; /* start of the last real election */
    bool by_transfer;
    /* End of the wait after the leader contradicted this node's log (see is_contradicted); 0: no
     * contradiction. */
    hm_ms silent_until;
    hm_ms depose_at; /* raft_depose does nothing before this time */

    /* voters: a vote that is sent as soon as it is durable */
    bool vote_due;
    struct hm_peer vote_to;

    /* followers: the reply to the leader */
    uint64_t ack_match; /* this node's log equals the leader's up to here */
    uint64_t ack_sent;
    uint64_t ack_round;
    bool answer_due; /* a reply is waiting for the term to be durable */
    bool refuse;     /* the reply is a rejection: refused_* did not match */
    uint64_t refused_index;
    uint64_t refused_term;
    struct hm_buf incoming; /* the part of the leader's snapshot that has arrived */
    uint64_t incoming_index;
    uint64_t incoming_term;
    uint64_t incoming_total;

    /* leaders */
    struct raft_snapshot *served; /* snapshot for lagging followers, or NULL */
    /* HM_RAFT_SNAPSHOT_LACKING was notified since the last heartbeat. */
    bool snapshot_requested;
    struct raft_peer *peers;
    size_t peers_count;
    uint64_t first_of_term; /* index of the no-op with which this leader began its term */
    uint64_t round;         /* number of the latest round of messages; see raft_replicate */
    hm_ms heartbeat_at;
    hm_ms quorum_contact_at; /* raft_quorum_contact_time at the last heartbeat */
    struct raft_read *reads;
    size_t reads_count;
    struct hm_id transfer_to; /* target of the leadership transfer; zero if none */
    hm_ms transfer_until;
    bool transfer_sent;
};

/* ---- log ---- */
uint64_t raft_log_last(const struct raft_log *log);
/* Gets the term of an entry. Returns false if `index` is past the end or below the base. */
bool raft_log_term(const struct raft_log *log, uint64_t index, uint64_t *term);
/* Returns the term of an entry, which must be in the log. */
uint64_t raft_log_term_at(const struct raft_log *log, uint64_t index);
const struct hm_entry *raft_log_at(const struct raft_log *log, uint64_t index);
void raft_log_append(struct raft_log *log, const struct hm_entry *entry);
/* Drops the entry `from` and all later ones. */
void raft_log_truncate(struct raft_log *log, uint64_t from);
/* Drops all entries up to `index` and makes (index, term) the new base. `index` may be past the
 * end. */
void raft_log_drop(struct raft_log *log, uint64_t index, uint64_t term);
/* Returns the highest index <= `index` whose term is at most `term`, or the base index. */
uint64_t raft_log_hint(const struct raft_log *log, uint64_t index, uint64_t term);
/* Returns how many entries, starting at `from`, fit in one batch. */
uint32_t raft_log_batch(const struct raft_log *log, uint64_t from, uint32_t entries_max,
                        uint32_t bytes_max);
void raft_log_fini(struct raft_log *log);

/* ---- voters: pure functions on configurations, then the active configuration ---- */
bool raft_voters_valid(const struct hm_voter *voters, uint32_t count);
/* Returns the index of `id` in `voters`, or `count` if not found. */
uint32_t raft_voters_find(const struct hm_voter *voters, uint32_t count, const struct hm_id *id);
/* Returns the highest value that a majority of voters has reached, or 0 if there are no voters.
 * values[i] belongs to voters[i]. */
uint64_t raft_voters_quorum(const struct hm_voter *voters, uint32_t count, const uint64_t *values);
bool raft_voters_won(const struct hm_voter *voters, uint32_t count, uint64_t granted);
/* The changes behind hm_raft_add_learner, hm_raft_promote and hm_raft_remove. Each affects one
 * node, so the old and new majorities always overlap (dissertation, 4.1). `voters` must hold
 * HM_RAFT_VOTERS_MAX entries, and is unchanged on error. */
typedef enum hm_status raft_voters_change(struct hm_voter *voters, uint32_t *count,
                                          const struct hm_peer *peer);
raft_voters_change raft_voters_add;
raft_voters_change raft_voters_promote;
raft_voters_change raft_voters_remove;
bool raft_voters_decode(struct hm_arena *arena, struct hm_bytes body, struct hm_log_voters *out);
bool raft_is_voter(const struct hm_raft *raft);
/* Reloads the active configuration after the log has changed. */
void raft_voters_reload(struct hm_raft *raft);
/* Gets the configuration in effect at `index`. */
void raft_voters_at(struct hm_raft *raft, uint64_t index, struct hm_voter *out, uint32_t *count,
                    uint64_t *entry_index);

/* ---- persist ---- */
bool raft_hard_state_is_durable(const struct hm_raft *raft);
/* Persists (term, vote) if they changed. */
void raft_save_hard_state(struct hm_raft *raft);
/* Persists the commit index. Only HM_RAFT_REMOVED waits for that write. */
void raft_save_commit(struct hm_raft *raft);
/* Persists the unsaved entries, unless an append is being written. Entries that arrive during a
 * write form the next batch. */
void raft_save_log(struct hm_raft *raft);
void raft_save_snapshot(struct hm_raft *raft);
void raft_truncate(struct hm_raft *raft, uint64_t from);
uint64_t raft_append(struct hm_raft *raft, uint8_t kind, struct hm_bytes body);

/* ---- apply ---- */
/* Handles an applied configuration entry or snapshot, and detects the removal of this node. */
void raft_voters_applied(struct hm_raft *raft, uint64_t index);
void raft_apply(struct hm_raft *raft);
void raft_commit_to(struct hm_raft *raft, uint64_t index);
/* Advances to the commit index recovered from the journal. */
void raft_commit_restored(struct hm_raft *raft);
/* Notifies HM_RAFT_REMOVED once the commit index is durable, so that the removal survives a
 * restart. */
void raft_notify_removed(struct hm_raft *raft);

/* ---- replicate ---- */
struct raft_peer *raft_peer_find(const struct hm_raft *raft, const struct hm_id *id);
/* Updates the leader's peer list to match the active configuration. */
void raft_peers_sync(struct hm_raft *raft);
void raft_peers_clear(struct hm_raft *raft);
void raft_peer_reprobe(const struct hm_raft *raft, struct raft_peer *peer, uint64_t next);
void raft_count_commit(struct hm_raft *raft);
/* Sends missing entries to each peer, up to its in-flight window, and any heartbeats that are
 * due. */
void raft_replicate(struct hm_raft *raft);
/* Returns when to send the new commit index to the peer, or HM_NEVER if the peer is up to date. */
hm_ms raft_peer_commit_due(const struct hm_raft *raft, const struct raft_peer *peer);
/* Returns the latest time since which a quorum has responded. This node counts as responding
 * `now`. */
hm_ms raft_quorum_contact_time(const struct hm_raft *raft, hm_ms now);
/* Records a gap of `after` ms between two messages that are expected every heartbeat. */
void raft_note_gap(struct hm_raft *raft, hm_ms after);
/* Returns the effective election timeout: election_ms plus any extension for late heartbeats. */
hm_ms raft_silence_ms(const struct hm_raft *raft);
enum hm_status raft_on_append(struct hm_raft *raft, const struct hm_peer *from,
                              const struct hm_append *append);
void raft_on_append_without_disk(struct hm_raft *raft, const struct hm_peer *from,
                                 const struct hm_append *append);
enum hm_status raft_on_append_reply(struct hm_raft *raft, const struct hm_peer *from,
                                    const struct hm_append_reply *reply);
/* Replies to the leader, now or once the term is durable. */
void raft_answer(struct hm_raft *raft);
void raft_answer_durable(struct hm_raft *raft);

/* ---- clock ---- */
/* Returns the clock's current time, or 0 if unknown. */
uint64_t raft_clock_read(const struct hm_raft *raft, const struct raft_clock *clock);
/* Records that the clock now reads `wall_ms`. A value of 0 is ignored. */
void raft_clock_note(const struct hm_raft *raft, struct raft_clock *clock, uint64_t wall_ms);

/* ---- snapshot ---- */
/* Makes the log start after the snapshot. */
void raft_log_begin(struct hm_raft *raft, const struct hm_log_snapshot *snapshot);
/* Counts an applied entry of `bytes` bytes, and periodically requests a snapshot. */
void raft_snapshot_count(struct hm_raft *raft, size_t bytes);
struct raft_snapshot *raft_snapshot_make(const struct hm_log_snapshot *message);
void raft_snapshot_drop(struct raft_snapshot *snapshot);
/* Frees the bytes of the engine's own snapshot if nothing needs them. */
void raft_snapshot_forget(struct hm_raft *raft);
/* Queues an effect whose message is the engine's own snapshot. */
void raft_snapshot_emit_borrowed(struct hm_raft *raft, const struct hm_effect *effect);
/* Releases the lent snapshot once all effects have been executed. */
void raft_snapshot_unpin(struct hm_raft *raft);
/* Returns true if a snapshot is available for this peer. Otherwise requests one from the caller. */
bool raft_peer_has_snapshot(struct hm_raft *raft, struct raft_peer *peer);
/* Frees the served snapshot if no transfer uses it. */
void raft_served_forget(struct hm_raft *raft);
/* Sends the next chunk in the current round. The previous chunk must not be in flight. */
void raft_peer_send_snapshot(struct hm_raft *raft, struct raft_peer *peer);
enum hm_status raft_on_snapshot_chunk(struct hm_raft *raft, const struct hm_peer *from,
                                      const struct hm_snapshot_chunk *chunk);
enum hm_status raft_on_snapshot_reply(struct hm_raft *raft, const struct hm_peer *from,
                                      const struct hm_snapshot_reply *reply);
/* Completes the installation of the leader's snapshot once it is durable. */
void raft_snapshot_installed(struct hm_raft *raft);

/* ---- read ---- */
void raft_reads_confirm(struct hm_raft *raft);
void raft_reads_lose(struct hm_raft *raft);

/* ---- vote ---- */
/* Applies the defaults for the election timeout and the heartbeat interval. */
void raft_default_times(struct hm_raft_config *config);
/* Returns the best voter to transfer leadership to, or NULL if there is no other voter. */
const struct raft_peer *raft_peer_best(const struct hm_raft *raft);
/* Makes this node a follower in `term` (>= its own) without a known leader. */
void raft_step_down(struct hm_raft *raft, uint64_t term);
/* Makes this node a follower of `leader`, which has just sent a message. */
void raft_follow(struct hm_raft *raft, uint64_t term, const struct hm_peer *leader);
void raft_campaign(struct hm_raft *raft, bool prevote);
void raft_campaign_durable(struct hm_raft *raft);
void raft_election_due(struct hm_raft *raft);
void raft_vote_durable(struct hm_raft *raft);
void raft_restart_timer(struct hm_raft *raft);
bool raft_lease_holds(const struct hm_raft *raft);
void raft_hand_over(struct hm_raft *raft, const struct raft_peer *to);
enum hm_status raft_on_vote_request(struct hm_raft *raft, const struct hm_peer *from,
                                    const struct hm_vote_request *request);
enum hm_status raft_on_vote_reply(struct hm_raft *raft, const struct hm_peer *from,
                                  const struct hm_vote_reply *reply);
/* Campaigns against the leader, because its entry conflicts with one that this node has
 * committed. */
void raft_depose(struct hm_raft *raft);
enum hm_status raft_on_timeout_now(struct hm_raft *raft, const struct hm_peer *from,
                                   const struct hm_timeout_now *message);

/* ---- rollback protection ---- */
/* Detects a follower that rejects entries it has acknowledged. Call before handling a rejection. */
void raft_check_refusal(struct hm_raft *raft, struct raft_peer *peer,
                        const struct hm_append_reply *reply);
enum hm_status raft_on_forgotten(struct hm_raft *raft, const struct hm_peer *from,
                                 const struct hm_forgotten *message);
/* Briefly suspends voting after a restart, because the disk may have been rolled back. */
void raft_restored(struct hm_raft *raft);
/* Records that the leader of this term, possibly this node, has committed up to `commit`. */
void raft_note_commit(struct hm_raft *raft, uint64_t commit);

/* ---- check ---- */
/* Asserts the invariants. */
void raft_check(const struct hm_raft *raft);
