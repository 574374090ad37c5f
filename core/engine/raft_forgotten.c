/* Protects the log from a node whose disk was set back to an older copy, such as a restored
 * snapshot of its machine or a copied directory. The node has lost votes, and entries that it had
 * acknowledged and that may be committed for that reason. Raft is safe only as long as no disk
 * loses what was durable.
 *
 * The leader notices when a follower refuses an entry that it has acknowledged to this leader. It
 * then sends what is missing, and tells the follower, which neither votes nor leads until it has
 * caught up.
 *
 * Nobody remembers what a node has acknowledged to an earlier leader. So every node that restarts
 * is suspected until it has all that was committed before (`current`). With a live leader that
 * takes a few messages, and no vote is needed. Without one the restarted nodes have to elect a
 * leader, as all of them may have lost power. A node that was set back may then help to elect one
 * that lacks entries. That takes two faults at once: a disk that was set back, and the loss of all
 * other nodes that had the entry. */
#include "core/engine/raft_internal.h"

/* ---- the leader's side ---- */

/* A follower that refuses names the last place where the logs may agree. That is never below what
 * it has acknowledged, unless it has lost entries. A refusal of an earlier round than the
 * acknowledgement was only late. */
void raft_check_refusal(struct hm_raft *raft, struct raft_peer *peer,
                        const struct hm_append_reply *reply)
{
    if (reply->match >= peer->match || reply->round <= peer->match_round) {
        return;
    }
    struct hm_message message = HM_MSG(forgotten, .log = raft->config.log, .term = raft->term,
                                       .match = peer->match, .generation = raft->generation);
    hm_outbox_send(&raft->outbox, &peer->peer, &message);
    peer->match = 0; /* until it acknowledges something again */
    peer->match_round = raft->round;
}

/* ---- the node that forgot ---- */

/* A lost vote could be given twice in its term. No candidate goes on with one term for so long. */
#define VOTE_ELECTIONS  10u
#define DEFER_ELECTIONS 3u

void hm_raft_note_forgotten(struct hm_raft *raft)
{
    raft->forgot = true;
    raft->current = false;
    raft->votes_at = raft->now + VOTE_ELECTIONS * raft->config.election_ms;
}

enum hm_status raft_on_forgotten(struct hm_raft *raft, const struct hm_peer *from,
                                 const struct hm_forgotten *message)
{
    if (message->term == raft->term && raft->role == HM_RAFT_FOLLOWER &&
        hm_id_equal(&raft->leader.id, &from->id)) {
        hm_raft_note_forgotten(raft);
        hm_outbox_notify(&raft->outbox, HM_RAFT_FORGOTTEN, from, message->match);
    }
    return HM_OK;
}

/* ---- every node that restarts ---- */

void raft_restored(struct hm_raft *raft)
{
    raft->current = false;
    raft->wants_all_until = raft->now + DEFER_ELECTIONS * raft->config.election_ms;
    /* Does not vote at first, as if a leader had just been heard: a live one sends a heartbeat
     * sooner. */
    raft->votes_at = hm_raft_is_sole_voter(raft) ? 0 : raft->now + raft->config.election_ms;
}

void hm_raft_defer_sole_voter(struct hm_raft *raft, hm_ms now)
{
    if (raft->role == HM_RAFT_FOLLOWER && hm_raft_is_sole_voter(raft)) {
        raft->election_at =
            hm_max(raft->election_at, now + DEFER_ELECTIONS * raft->config.election_ms);
    }
}

void hm_raft_note_current(struct hm_raft *raft)
{
    raft->current = true;
    raft->votes_at = 0;
}

/* An entry of the leader's own term is committed, and with it all before it (paper, 5.4.2 and 8). A
 * node that has the log up to there lacks nothing that was committed before. */
void raft_note_commit(struct hm_raft *raft, uint64_t commit)
{
    uint64_t term;
    if (!raft->current && commit <= raft->commit && raft_log_term(&raft->log, commit, &term) &&
        term == raft->term) {
        raft->current = true;
    }
}

void hm_raft_note_all_present(struct hm_raft *raft, bool present)
{
    raft->all_present = present;
}

bool hm_raft_abstains(const struct hm_raft *raft)
{
    return raft->forgot && (!raft->current || raft->now < raft->votes_at);
}

bool hm_raft_is_current(const struct hm_raft *raft)
{
    return raft->current;
}
