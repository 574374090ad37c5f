/* What the files of the Raft engine share. Lowest first: log, voters, persist, apply, replicate,
 * clock, snapshot, read, vote, forgotten, check, raft. */
#pragma once

#include "core/engine/raft.h"

/* Higher terms and indexes are refused as forged: no log gets there, and sums of lower ones cannot
 * overflow. */
#define RAFT_NUMBER_MAX (UINT64_MAX >> 2)

/* Entries base_index + 1 .. base_index + count; base is what precedes them (0, 0 in a new log). */
struct raft_log {
    struct hm_entry *entries; /* bodies are owned */
    size_t count;
    uint64_t base_index;
    uint64_t base_term;
    uint64_t bytes; /* of the bodies */
};

/* A snapshot, shared by the engine and the running transfers. The engine's own snapshot has its
 * bytes in memory until they are on disk and, if it came from the leader, applied. */
struct raft_snapshot {
    uint32_t refs;
    uint64_t last_index;
    uint64_t last_term;
    struct hm_bytes blob; /* encoded log_snapshot, owned; empty: the snapshot is only on disk */
};

/* A PERSIST that is not durable yet. */
struct raft_write {
    uint64_t number;
    uint64_t last_index; /* once durable, the log is durable up to here; 0: says nothing of it */
    bool appends;
};

/* A wall clock, as its difference from this node's monotonic clock. */
struct raft_clock {
    bool known;
    uint64_t offset; /* wall - now, modulo 2^64 */
};

enum raft_peer_state {
    RAFT_PROBE,     /* the leader looks for the place where the logs agree, with heartbeats only */
    RAFT_REPLICATE, /* entries are sent without waiting for answers */
    RAFT_SNAPSHOT,  /* the node needs entries that were compacted, so it is sent a snapshot */
};

/* What the leader knows of another node of the log. match < next. */
struct raft_peer {
    struct hm_peer peer;
    bool voting;
    hm_ms leaving_until; /* not 0: the node was removed, and is told so until then */
    enum raft_peer_state state;
    uint64_t match; /* the node's log is durable and equal to the leader's up to here */
    uint64_t next;  /* next entry to send */
    uint64_t commit_sent;
    hm_ms commit_told; /* when the node was last sent a message that tells it of a commit */
    uint64_t round_acked;
    uint64_t probe_round; /* answers to earlier rounds are older than the probe */
    hm_ms heard;          /* its last answer, or when this leader began to send to it */
    bool has_answered;    /* `heard` is the time of an answer */
    uint64_t match_round; /* round when `match` rose last; only later refusals count */
    struct raft_clock clock;
    bool heartbeat_due;
    uint64_t *flights; /* ring: last index of each append on its way; inflight_max slots */
    uint32_t flights_first;
    uint32_t flights_count;
    struct raft_snapshot *snapshot; /* being sent; NULL unless RAFT_SNAPSHOT */
    uint64_t offset;
    hm_ms chunk_at; /* when the unanswered chunk was sent; HM_NEVER: there is none */
};

struct raft_read {
    uint64_t context;
    uint64_t round; /* round of messages that confirms the read; 0: the next one */
};

struct hm_raft {
    struct hm_raft_config config;
    struct hm_random random;
    hm_ms now;
    struct raft_clock clock;
    struct hm_outbox outbox;
    struct hm_arena arena;

    uint64_t generation; /* of the log; see hm_raft_recover */
    enum hm_raft_role role;
    uint64_t term;
    struct hm_id vote;     /* candidate that has this node's vote in this term; none: not given */
    struct hm_peer leader; /* of this term; none: unknown */
    bool hears_leader;     /* `leader_heard` is valid */
    hm_ms leader_heard;
    hm_ms election_at; /* HM_NEVER where no election may start */
    hm_ms patience;    /* added to election_ms until patient_until, because heartbeats came late */
    hm_ms patient_until;
    bool failed;            /* a write to the disk failed */
    size_t unwritten_bytes; /* of the entries taken since then */

    bool current;     /* see hm_raft_is_current */
    bool forgot;      /* this node has lost votes or acknowledged entries; see hm_raft_abstains */
    bool all_present; /* see hm_raft_note_all_present */
    hm_ms wants_all_until; /* see awaits_prevotes */
    hm_ms votes_at;        /* after a restart this node answers no candidate before this time */

    struct raft_log log;
    struct hm_voter base_voters[HM_RAFT_VOTERS_MAX]; /* the configuration at the log's base */
    uint32_t base_voters_count;
    uint64_t commit; /* applied <= commit <= last index */
    uint64_t applied;
    struct raft_snapshot *snapshot; /* NULL: none yet */
    uint64_t snapshot_number;       /* number of the write of `snapshot` */
    bool installing;                /* `snapshot` came from the leader and is not applied yet */
    struct raft_snapshot *lent;     /* snapshot to whose bytes effects may point; NULL: none */
    size_t wanted_entries; /* entries applied since the last snapshot or HM_RAFT_SNAPSHOT_WANTED */
    size_t wanted_bytes;
    uint64_t queued_bytes; /* proposed and not applied; <= queue_bytes_max */

    uint64_t number;          /* of the last PERSIST */
    uint64_t durable_number;  /* <= number */
    uint64_t hard_number;     /* number of the last write of (term, vote) */
    bool hard_dirty;          /* (term, vote) changed since that write */
    uint64_t commit_saved;    /* in the last hard state written; <= durable_index */
    uint64_t commit_number;   /* of that write */
    uint64_t commit_restored; /* commit index from the journal, until it is applied; 0: none */
    struct raft_write *writes;
    size_t writes_count;
    uint64_t unsaved;       /* first entry not handed to PERSIST */
    uint64_t durable_index; /* this node's log is on disk up to here; < unsaved */

    struct hm_voter voters[HM_RAFT_VOTERS_MAX]; /* the latest configuration in the log */
    uint32_t voters_count;
    uint64_t voters_index; /* of its entry; 0: from the snapshot, or none */
    bool was_in;           /* this node has been in a configuration */
    /* This node votes in the latest configuration, or did before and the latest may not be
     * committed. */
    bool campaigns;
    /* Index of the committed entry that removed this node, until HM_RAFT_REMOVED is notified; 0:
     * none. */
    uint64_t removed_index;

    /* candidates */
    /* Bit i: voters[i] has given [0] its vote in this term, [1] its pre-vote for the next one. */
    uint64_t granted[2];
    struct raft_clock clocks[HM_RAFT_VOTERS_MAX]; /* clocks of the voters, sent with their votes */
    /* Vote requests for this term are sent: this node's own vote is durable. Votes count as long as
     * the node has not become a follower, also during its next pre-vote. */
    bool asked;
    hm_ms campaigned_at; /* when this node asked for votes last, in a term of its own */
    bool by_transfer;
    hm_ms silent_until; /* see is_contradicted; 0: this leader has contradicted nothing */
    hm_ms depose_at;    /* raft_depose does nothing before this time */

    /* voters: a vote that is sent as soon as it is durable */
    bool vote_due;
    struct hm_peer vote_to;

    /* followers: the answer to the leader */
    uint64_t ack_match; /* this node's log equals the leader's up to here */
    uint64_t ack_sent;
    uint64_t ack_round;
    bool answer_due; /* an answer waits until the term is durable */
    bool refuse;     /* the answer is no: refused_* did not match */
    uint64_t refused_index;
    uint64_t refused_term;
    struct hm_buf incoming; /* the part of the leader's snapshot that has arrived */
    uint64_t incoming_index;
    uint64_t incoming_term;
    uint64_t incoming_total;

    /* leaders */
    struct raft_snapshot *served; /* snapshot for followers that need one; NULL: none was given */
    /* HM_RAFT_SNAPSHOT_LACKING was notified since the last heartbeat. */
    bool asked_to_serve;
    struct raft_peer *peers;
    size_t peers_count;
    uint64_t first_of_term; /* index of the no-op with which this leader began its term */
    uint64_t round;         /* number of the latest round of messages; see raft_replicate */
    hm_ms heartbeat_at;
    hm_ms quorum_heard; /* raft_quorum_heard at the last heartbeat */
    struct raft_read *reads;
    size_t reads_count;
    struct hm_id transfer_to; /* voter that is to take over leadership; none: no handover */
    hm_ms transfer_until;
    bool transfer_told;
};

/* ---- log ---- */
uint64_t raft_log_last(const struct raft_log *log);
/* Gives the term of an entry. False: the term is not known, as `index` is above the end or below
 * the base. */
bool raft_log_term(const struct raft_log *log, uint64_t index, uint64_t *term);
/* The term of an entry that the log has. */
uint64_t raft_log_term_at(const struct raft_log *log, uint64_t index);
const struct hm_entry *raft_log_at(const struct raft_log *log, uint64_t index);
void raft_log_append(struct raft_log *log, const struct hm_entry *entry);
/* Drops the entry `from` and all later ones. */
void raft_log_cut(struct raft_log *log, uint64_t from);
/* Drops all entries up to `index`, whose term becomes that of the base; `index` may be above the
 * end. */
void raft_log_drop(struct raft_log *log, uint64_t index, uint64_t term);
/* The highest index <= `index` whose term is at most `term`; the base when there is none. */
uint64_t raft_log_hint(const struct raft_log *log, uint64_t index, uint64_t term);
/* How many entries from `from` on fit one batch. */
uint32_t raft_log_batch(const struct raft_log *log, uint64_t from, uint32_t entries_max,
                        uint32_t bytes_max);
void raft_log_fini(struct raft_log *log);

/* ---- voters: pure functions over configurations, then the one in force ---- */
bool raft_voters_valid(const struct hm_voter *voters, uint32_t count);
/* Index of `id` in `voters`; `count`: it is not in the list. */
uint32_t raft_voters_find(const struct hm_voter *voters, uint32_t count, const struct hm_id *id);
/* The highest value that a majority of the voting reach; values[i] belongs to voters[i]. 0 when
 * nobody votes. */
uint64_t raft_voters_quorum(const struct hm_voter *voters, uint32_t count, const uint64_t *values);
bool raft_voters_won(const struct hm_voter *voters, uint32_t count, uint64_t granted);
/* The changes that hm_raft_add_learner, hm_raft_promote and hm_raft_remove make: each changes one
 * node, so a majority before and one after always share a node (dissertation, 4.1). `voters` has
 * room for HM_RAFT_VOTERS_MAX; a change that is refused changes nothing. */
typedef enum hm_status raft_voters_change(struct hm_voter *voters, uint32_t *count,
                                          const struct hm_peer *peer);
raft_voters_change raft_voters_add;
raft_voters_change raft_voters_promote;
raft_voters_change raft_voters_remove;
bool raft_voters_decode(struct hm_arena *arena, struct hm_bytes body, struct hm_log_voters *out);
bool raft_is_voter(const struct hm_raft *raft);
/* Reads the configuration in force from the log again, because the log has changed. */
void raft_voters_reload(struct hm_raft *raft);
/* The configuration in force at `index`. */
void raft_voters_at(struct hm_raft *raft, uint64_t index, struct hm_voter *out, uint32_t *count,
                    uint64_t *entry_index);

/* ---- persist ---- */
bool raft_hard_is_durable(const struct hm_raft *raft);
/* Persists (term, vote) if they changed. */
void raft_save_hard(struct hm_raft *raft);
/* Persists the commit index. Only HM_RAFT_REMOVED waits for that write. */
void raft_save_commit(struct hm_raft *raft);
/* Persists the unsaved entries, unless entries are being written: those that come meanwhile form
 * the next batch. */
void raft_save_log(struct hm_raft *raft);
void raft_save_snapshot(struct hm_raft *raft);
void raft_cut(struct hm_raft *raft, uint64_t from);
uint64_t raft_append(struct hm_raft *raft, uint8_t kind, struct hm_bytes body);

/* ---- apply ---- */
/* The configuration in this entry, or in the snapshot up to it, is applied: notes if this node is
 * not in it. */
void raft_voters_applied(struct hm_raft *raft, uint64_t index);
void raft_apply(struct hm_raft *raft);
void raft_commit_to(struct hm_raft *raft, uint64_t index);
/* Commits what the journal knew to be committed before the restart. */
void raft_commit_restored(struct hm_raft *raft);
/* Notifies HM_RAFT_REMOVED once the commit index is durable, so that a restarted node knows of its
 * removal, too. */
void raft_tell_removed(struct hm_raft *raft);

/* ---- replicate ---- */
struct raft_peer *raft_peer_find(const struct hm_raft *raft, const struct hm_id *id);
/* Makes the leader's list of peers match the configuration in force. */
void raft_peers_sync(struct hm_raft *raft);
void raft_peers_clear(struct hm_raft *raft);
void raft_peer_reprobe(const struct hm_raft *raft, struct raft_peer *peer, uint64_t next);
void raft_count_commit(struct hm_raft *raft);
/* Sends what each peer lacks, as far as its window allows, and the heartbeats that are due. */
void raft_replicate(struct hm_raft *raft);
/* When the peer is to be told of a commit that it does not know yet; HM_NEVER: there is none. */
hm_ms raft_peer_commit_due(const struct hm_raft *raft, const struct raft_peer *peer);
/* The latest time at or after which a quorum has answered; this node counts as answering `now`. */
hm_ms raft_quorum_heard(const struct hm_raft *raft, hm_ms now);
/* Notes that a message that is due every heartbeat came `after` ms after the one before it. */
void raft_note_gap(struct hm_raft *raft, hm_ms after);
/* After how long a silence an election starts: election_ms, and the patience for late
 * heartbeats. */
hm_ms raft_silence_ms(const struct hm_raft *raft);
enum hm_status raft_on_append(struct hm_raft *raft, const struct hm_peer *from,
                              const struct hm_append *append);
void raft_on_append_without_disk(struct hm_raft *raft, const struct hm_peer *from,
                                 const struct hm_append *append);
enum hm_status raft_on_append_reply(struct hm_raft *raft, const struct hm_peer *from,
                                    const struct hm_append_reply *reply);
/* Answers the leader, now or when the term is durable. */
void raft_answer(struct hm_raft *raft);
void raft_answer_durable(struct hm_raft *raft);

/* ---- clock ---- */
/* The present time of the clock; 0: not known. */
uint64_t raft_clock_read(const struct hm_raft *raft, const struct raft_clock *clock);
/* Notes that the clock shows `wall_ms` now; 0: not known. */
void raft_clock_note(const struct hm_raft *raft, struct raft_clock *clock, uint64_t wall_ms);

/* ---- snapshot ---- */
/* Makes the log begin behind the snapshot. */
void raft_log_begin(struct hm_raft *raft, const struct hm_log_snapshot *snapshot);
/* After an entry of so many bytes was applied: asks for a snapshot now and then. */
void raft_snapshot_count(struct hm_raft *raft, size_t bytes);
struct raft_snapshot *raft_snapshot_make(const struct hm_log_snapshot *message);
void raft_snapshot_drop(struct raft_snapshot *snapshot);
/* Frees the bytes of the engine's own snapshot if nothing needs them. */
void raft_snapshot_forget(struct hm_raft *raft);
/* Queues an effect whose message is the engine's own snapshot. */
void raft_snapshot_tell(struct hm_raft *raft, const struct hm_effect *effect);
/* All effects are done, so none points to the bytes of a snapshot any more. */
void raft_snapshot_told(struct hm_raft *raft);
/* Is there a snapshot to send to this peer? If not, the caller is asked for one. */
bool raft_peer_has_snapshot(struct hm_raft *raft, struct raft_peer *peer);
/* Frees the snapshot that is served if no peer is being sent it. */
void raft_served_forget(struct hm_raft *raft);
/* Sends the next chunk in the present round; no chunk may be unanswered. */
void raft_peer_send_snapshot(struct hm_raft *raft, struct raft_peer *peer);
enum hm_status raft_on_snapshot_chunk(struct hm_raft *raft, const struct hm_peer *from,
                                      const struct hm_snapshot_chunk *chunk);
enum hm_status raft_on_snapshot_reply(struct hm_raft *raft, const struct hm_peer *from,
                                      const struct hm_snapshot_reply *reply);
/* After a snapshot of the leader became durable. */
void raft_snapshot_installed(struct hm_raft *raft);

/* ---- read ---- */
void raft_reads_confirm(struct hm_raft *raft);
void raft_reads_lose(struct hm_raft *raft);

/* ---- vote ---- */
/* Fills in the times of elections and heartbeats that are 0. */
void raft_default_times(struct hm_raft_config *config);
/* The voter that is to lead when this node stops leading; NULL: there is no other. */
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

/* ---- forgotten ---- */
/* On the leader, before it acts on a refusal: does the follower refuse what it has acknowledged? */
void raft_check_refusal(struct hm_raft *raft, struct raft_peer *peer,
                        const struct hm_append_reply *reply);
enum hm_status raft_on_forgotten(struct hm_raft *raft, const struct hm_peer *from,
                                 const struct hm_forgotten *message);
/* After a restart, when the disk may be an older copy: this node does not vote at first. */
void raft_restored(struct hm_raft *raft);
/* The leader of this term, perhaps this node, has committed entries up to `commit`. */
void raft_note_commit(struct hm_raft *raft, uint64_t commit);

/* ---- check ---- */
/* Ends the process if an invariant is broken. */
void raft_check(const struct hm_raft *raft);
