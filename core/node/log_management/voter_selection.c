/* Voter selection. Control nodes are added as learners, and the leader promotes them until there
 * are `voters_target` voters, which is an odd number. A failure never reduces the number of
 * voters. A voter is removed only in these cases:
 * - The voter leaves or is revoked.
 * - The voter has failed or is giving up role control, and a learner that has caught up replaces
 *   it.
 * - A voter returns while it is being replaced, which leaves one voter too many. */
#include "core/node/log_management/voter_selection.h"

#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/state/authorization/authorization.h"

#define CHECK_INTERVAL_MS  100u
#define GROWTH_INTERVAL_MS 5u /* while a promotion waits for a learner or for a commit */

static bool is_among(const struct hm_id *ids, size_t count, const struct hm_id *id)
{
    return HM_FIND(ids, count, one, hm_id_equal(one, id)) != NULL;
}

void hm_voter_selection_note_left(struct hm_voter_selection *selection, const struct hm_id *id)
{
    if (hm_raft_voter(selection->raft, id) &&
        !is_among(selection->left, selection->left_count, id) &&
        selection->left_count < HM_COUNT(selection->left)) {
        selection->left[selection->left_count++] = *id;
    }
}

void hm_voter_selection_forget_left(struct hm_voter_selection *selection, const struct hm_id *id)
{
    HM_FILTER(selection->left, selection->left_count, left, !hm_id_equal(left, id));
}

/* Returns true if this member must not replicate the log, because it was excluded or lacks the
 * log's role. */
static bool is_unwanted(const struct hm_node *node, const struct hm_voter_selection *selection,
                        const struct hm_id *id)
{
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    return is_among(selection->excluded, selection->excluded_count, id) ||
           (member && selection->role && !hm_member_has_role(member, selection->role));
}

bool hm_voter_selection_may_vote(const struct hm_node *node, const struct hm_raft *raft,
                                 const struct hm_id *learner)
{
    return hm_raft_is_caught_up(raft, learner) &&
           hm_swim_state(&node->swim, learner) != HM_SWIM_STATE_STOPPING;
}

struct tally {
    size_t replicas; /* voters and learners */
    size_t voting;
    size_t dead; /* voters that are no longer members, or no longer have role control */
    const struct hm_voter *first_dead; /* prefers a failed voter to one that gives up the role */
    const struct hm_voter *follower;   /* the last voter that is not the leader */
    const struct hm_voter *leaver;     /* a voter or learner that left */
    size_t caught_up;                  /* number of learners that have caught up */
    const struct hm_voter *candidate;  /* the first of those learners */
};

static struct tally count_candidates(struct hm_node *node,
                                     const struct hm_voter_selection *selection)
{
    struct tally tally = {0};
    const struct hm_voter *voters = hm_raft_voters(selection->raft, &tally.replicas);
    HM_EACH(voters, tally.replicas, voter) {
        bool unwanted = is_unwanted(node, selection, &voter->id);
        bool member = hm_peers_stays_control(node, &voter->id) && !unwanted;
        /* A node that is giving up the role and has left the event log receives no more events. */
        bool left = unwanted || is_among(selection->left, selection->left_count, &voter->id) ||
                    (!member && hm_peers_is_control(node, &voter->id) &&
                     !hm_raft_voter(node->control.raft, &voter->id));
        bool leaves = !member && (left || !voter->voting);
        if (leaves && (!tally.leaver || !voter->voting)) {
            tally.leaver = voter; /* learners are removed first, which does not change the quorum */
        }
        if (voter->voting) {
            tally.voting++;
            if (!hm_id_equal(&voter->id, &node->id)) {
                tally.follower = voter;
            }
            if (!member) {
                tally.dead++;
                bool is_gone =
                    tally.first_dead && !hm_peers_is_control(node, &tally.first_dead->id);
                if (!is_gone) {
                    tally.first_dead = voter;
                }
            }
        } else if (member && hm_voter_selection_may_vote(node, selection->raft, &voter->id)) {
            tally.caught_up++;
            if (!tally.candidate) {
                tally.candidate = voter;
            }
        }
    }
    return tally;
}

/* Returns a failed voter that must be removed before a leaving voter, or NULL. If the live
 * voters would have no majority without the leaving voter, the failed voter is removed first,
 * while the leaving voter still votes. This does not apply to a revoked voter, which no longer
 * votes. */
static const struct hm_voter *failed_before(const struct hm_node *node,
                                            const struct hm_voter_selection *selection,
                                            const struct tally *tally)
{
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(selection->raft, &count);
    bool is_majority = 2 * (tally->voting - tally->dead) > tally->voting - 1;
    if (!tally->leaver || !tally->leaver->voting || is_majority ||
        hm_authorization_is_revoked(node->view, &tally->leaver->id)) {
        return NULL;
    }
    return HM_FIND(voters, count, voter,
                   voter->voting && !hm_peers_is_control(node, &voter->id) &&
                       !is_among(selection->left, selection->left_count, &voter->id));
}

/* Adds one control node as a learner, or updates its changed address. Returns true if it made a
 * change. */
static bool add_newcomer(struct hm_node *node, const struct hm_voter_selection *selection)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    while ((member = hm_members_next(&node->view->members, "control", &walk))) {
        const struct hm_voter *voter = hm_raft_voter(selection->raft, &member->id);
        if (is_unwanted(node, selection, &member->id) ||
            (voter ? hm_addr_equal(&voter->addr, &member->addr)
                   : member->feeds & HM_MEMBER_LEAVES_CONTROL)) {
            continue;
        }
        struct hm_peer peer = {member->id, member->addr};
        if (hm_raft_add_learner(selection->raft, node->now, &peer) == HM_OK) {
            hm_io_queue_log(node, HM_LOG_INFO, "learner added", "log=%s name=%s", selection->log,
                            member->name.text);
            return true;
        }
    }
    return false;
}

/* Removes the second of two voters when its revocation is applied. Returns true if that voter is
 * revoked or about to be revoked, so that no other change may begin. Such a change would never
 * receive the voter's acknowledgement, and would block the voter's removal. */
static bool remove_revoked_partner(struct hm_node *node, const struct hm_voter_selection *selection)
{
    struct tally tally = count_candidates(node, selection);
    if (tally.voting != 2) {
        return false;
    }
    struct hm_peer partner = {tally.follower->id, tally.follower->addr};
    if (!hm_authorization_is_revoked(node->view, &partner.id)) {
        return node->now < node->control.revoking_until &&
               hm_id_equal(&node->control.revoking, &partner.id);
    }
    if (hm_raft_remove(selection->raft, node->now, &partner) == HM_OK) {
        hm_io_queue_log(node, HM_LOG_INFO, "changing voters",
                        "log=%s voting=%zu caught_up_learners=%zu", selection->log, tally.voting,
                        tally.caught_up);
    }
    return true;
}

void hm_voter_selection_tick(struct hm_node *node, struct hm_voter_selection *selection)
{
    if (node->now < selection->next_check_at) {
        return;
    }
    if (remove_revoked_partner(node, selection)) {
        selection->next_check_at = node->now + CHECK_INTERVAL_MS;
        return;
    }
    bool has_added = !selection->adds_no_learners && add_newcomer(node, selection);
    struct tally tally = count_candidates(node, selection);
    /* A learner reports that it is ready when it has caught up, so its promotion must not lag. */
    bool will_grow =
        tally.voting < node->config.voters_target && tally.replicas >= node->config.voters_target;
    selection->next_check_at = node->now + (will_grow ? GROWTH_INTERVAL_MS : CHECK_INTERVAL_MS);
    if (has_added) {
        return;
    }
    struct hm_peer peer = {{{0}}, {0}};
    enum hm_status status = HM_NOT_FOUND;
    /* A log grows from one voter to three in immediate succession, because two voters tolerate
     * no failure. The first learner is therefore promoted only when there are enough learners
     * for all steps. */
    bool grows = tally.voting < node->config.voters_target &&
                 tally.voting + tally.caught_up >= node->config.voters_target;
    bool replaces = tally.dead > 0 && tally.caught_up > 0;
    /* When the only voter leaves, a learner is promoted first, since a log needs a voter. */
    bool succeeds = tally.leaver && tally.leaver->voting && tally.voting == 1;
    /* A learner was promoted just as the voter that it was meant to replace returned. An even
     * number of voters tolerates no more failures than the next lower odd number. */
    bool is_one_too_many = tally.voting > node->config.voters_target && tally.voting % 2 == 0;
    const struct hm_voter *failed_voter = failed_before(node, selection, &tally);
    if (!failed_voter && !succeeds) {
        failed_voter = tally.leaver;
    }
    if (failed_voter) {
        peer = (struct hm_peer){failed_voter->id, failed_voter->addr};
        status = hm_raft_remove(selection->raft, node->now, &peer);
    } else if (tally.dead > 0 &&
               (tally.voting > node->config.voters_target ||
                (tally.voting == 2 && hm_peers_is_control(node, &tally.first_dead->id)))) {
        peer = (struct hm_peer){tally.first_dead->id, tally.first_dead->addr};
        status = hm_raft_remove(selection->raft, node->now, &peer);
    } else if (is_one_too_many) {
        peer = (struct hm_peer){tally.follower->id, tally.follower->addr};
        status = hm_raft_remove(selection->raft, node->now, &peer);
    } else if ((grows || replaces || succeeds) && tally.candidate) {
        peer = (struct hm_peer){tally.candidate->id, tally.candidate->addr};
        status = hm_raft_promote(selection->raft, node->now, &peer);
    }
    if (status == HM_OK) {
        hm_io_queue_log(node, HM_LOG_INFO, "changing voters",
                        "log=%s voting=%zu caught_up_learners=%zu", selection->log, tally.voting,
                        tally.caught_up);
    }
}
