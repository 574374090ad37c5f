/* Rollback protection. A node whose disk was rolled back, for example from a VM snapshot or a
 * copied directory, has lost votes and acknowledged entries that may be committed. Raft's safety
 * assumes that durable data is never lost.
 *
 * The leader detects a rollback when a follower rejects an entry that it acknowledged to the
 * same leader. The leader resends the entries and notifies the follower, which does not vote or
 * campaign until it has caught up.
 *
 * Acknowledgements to earlier leaders are not tracked, so every restarted node is treated as
 * suspect until it has all previously committed entries (`current`). With a live leader, this
 * takes a few messages and no vote. Without a leader, the restarted nodes must vote, because all
 * of them may have lost power. A rolled-back node can then help elect a leader that lacks
 * entries. This requires two simultaneous faults: a rollback, and the loss of every other node
 * that had the entry. */
#include "core/log/raft/raft_internal.h"

/* ---- the leader's side ---- */

/* A rejection carries the last index at which the logs may match. That index is below the
 * follower's acknowledged index only if the follower lost entries. A rejection from an earlier
 * round than the acknowledgement is merely delayed. */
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

/* ---- the rolled-back node ---- */

/* A lost vote could be cast twice in one term, so wait longer than any candidate stays in a
 * term. */
#define VOTE_ELECTIONS  10u
#define DEFER_ELECTIONS 3u

void hm_raft_note_rollback(struct hm_raft *raft)
{
    raft->has_lost_state = true;
    raft->current = false;
    raft->votes_at = raft->now + VOTE_ELECTIONS * raft->config.election_ms;
}

enum hm_status raft_on_forgotten(struct hm_raft *raft, const struct hm_peer *from,
                                 const struct hm_forgotten *message)
{
    if (message->term == raft->term && raft->role == HM_RAFT_FOLLOWER &&
        hm_id_equal(&raft->leader.id, &from->id)) {
        hm_raft_note_rollback(raft);
        hm_outbox_notify(&raft->outbox, HM_RAFT_FORGOTTEN, from, message->match);
    }
    return HM_OK;
}

/* ---- every node that restarts ---- */

void raft_restored(struct hm_raft *raft)
{
    raft->current = false;
    raft->prevote_wait_until = raft->now + DEFER_ELECTIONS * raft->config.election_ms;
    /* Withhold votes for one election timeout, within which a live leader sends a heartbeat. */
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

/* Committing an entry of the leader's term commits all earlier entries (paper, 5.4.2 and 8). A
 * node whose log reaches that entry therefore has every previously committed entry. */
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
    return raft->has_lost_state && (!raft->current || raft->now < raft->votes_at);
}

bool hm_raft_is_current(const struct hm_raft *raft)
{
    return raft->current;
}
