/* Following a recovery or a restore of the control plane. Anyone with the cluster key can claim
 * that there was a recovery. So a node that receives the claim only sends a join, and remains a
 * member of the old generation until a control node of a newer generation has admitted it. */
#include "core/node/member/generation_change.h"
#include "core/node/member/known_members.h"

#include "core/node/control/recovery.h"
#include "core/node/member/joining/joining.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/wire/node_conditions.h"

#include <stdio.h>

#define QUERY_INTERVAL_MS   500u
#define ANSWER_RETENTION_MS 60000u /* an isolated node sends another join sooner than this */
#define WAITING_MS          3000u  /* interval between two joins to `survivor` */
#define RECHECK_DELAY_MS    5000u  /* delay after a response without a newer generation */

/* A zeroed struct is a valid initial state. */
struct hm_generation_change {
    uint64_t first_call; /* `first_call` to `call` identify the latest joins; 0: none */
    uint64_t call;
    hm_ms request_at; /* earliest time for the next join */
    hm_ms resolve_at; /* earliest time to resolve the names under `join` again */
    /* The node that last responded to such a join, and its generation. */
    struct hm_addr answered_by;
    uint64_t answered_in;
    hm_ms answered_at;
    bool is_revoked; /* a trusted control node reported the revocation in that response */
    /* A trusted control node that may have been recovered. The join is repeated while that node
     * rejects it, because this node's token may still be accepted. */
    struct hm_peer survivor;
    hm_ms retry_at; /* when to repeat the join; 0: not scheduled */
};

static uint64_t number_of(uint64_t generation)
{
    return generation >> 32;
}

/* Sends a join to the node that claims a recovery. Unless the claim comes from a trusted control
 * node, also sends joins to the known control nodes, some of which may be down, and to one
 * address under `join`. The names under `join` are resolved again, because the control plane may
 * have moved. Only a refusal starts a retry timer (retry_request), because nodes of the newer
 * generation repeat the claim, and each claim can trigger new joins. */
static void request_digest(struct hm_node *node, const struct hm_sender *sender)
{
    struct hm_generation_change *following = node->generation_change;
    uint64_t join_count = node->config.join_count;
    struct hm_peer peers[HM_PEERS_MAX + 2] = {sender->peer};
    if (node->phase == HM_PHASE_JOINING) {
        /* After `control rejoin`, the node may know only failed nodes. */
        node->callbacks->schedule_join(node, &sender->peer.addr);
        return;
    }
    if (node->phase != HM_PHASE_MEMBER || node->now < following->request_at) {
        return;
    }
    /* An untrusted claim must not use up the rate limit on a false address, so contact other
     * nodes too. */
    size_t count = 1;
    if (!hm_recovery_may_claim(node, sender)) {
        count += hm_peers_with_role(node, "control", peers + count, HM_PEERS_MAX);
        if (join_count) {
            uint64_t at = hm_random_below(&node->random, join_count);
            peers[count++] = (struct hm_peer){.addr = node->config.join[at]};
        }
        if (node->now >= following->resolve_at) {
            following->resolve_at = node->now + RECHECK_DELAY_MS;
            hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_RESOLVE});
        }
    }
    following->request_at = node->now + QUERY_INTERVAL_MS;
    following->first_call = 0;
    for (size_t i = 0; i < count; i++) {
        if (!hm_addr_is_none(&peers[i].addr) &&
            !hm_addr_equal(&peers[i].addr, &node->config.addr)) {
            following->call = hm_joining_send(node, &peers[i]);
            if (following->first_call == 0) {
                following->first_call = following->call;
            }
        }
    }
}

/* A control node with a log decides from its own observations whether it was excluded from a
 * recovery (recovery.c). Any other node requests to join the newer generation. */
static void handle_generation(struct hm_node *node, const struct hm_sender *sender,
                              uint64_t generation)
{
    if (hm_recovery_has_log(node) && !hm_recovery_may_claim(node, sender)) {
        hm_trust_request_list(node, &sender->peer);
        hm_recovery_note_stray(node, &sender->peer, generation);
    } else if (hm_recovery_has_log(node)) {
        hm_recovery_on_other_generation(node, sender, generation);
    } else if (node->cluster && number_of(generation) > number_of(node->generation)) {
        request_digest(node, sender);
    }
}

/* Returns true if this node must report its generation to a peer: the peer's epoch is older or
 * equal. */
static bool must_report_generation(const struct hm_node *node, uint64_t theirs)
{
    return node->phase >= HM_PHASE_JOINING && node->phase < HM_PHASE_FENCED &&
           number_of(theirs) <= number_of(node->generation);
}

void hm_generation_change_on_generation(struct hm_node *node, const struct hm_sender *sender,
                                        const struct hm_message *message)
{
    const struct hm_generation *reported = &message->generation;
    if (reported->cluster != node->cluster || node->cluster == 0 ||
        reported->generation == node->generation) {
        return;
    }
    if (must_report_generation(node, reported->generation)) {
        hm_generation_notify(node, &sender->peer);
    }
    handle_generation(node, sender, reported->generation);
}

bool hm_generation_change_on_refusal(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_refusal *refusal)
{
    if (refusal->cluster != node->cluster || node->cluster == 0) {
        return false;
    }
    if (refusal->generation == node->generation) {
        /* The refusal was sent before this node followed the recovery. */
        return refusal->status == HM_WRONG_CLUSTER;
    }
    if (must_report_generation(node, refusal->generation)) {
        hm_generation_refuse_peer(node, &sender->peer, HM_STALE, hm_generation_fence_text());
    }
    handle_generation(node, sender, refusal->generation);
    return true;
}

/* Lists the known members other than control nodes. A member that joined after the backup was
 * made is unknown to the new control plane, so this node must notify that member of the
 * recovery. */
static size_t list_neighbors(const struct hm_node *node, struct hm_peer *out)
{
    const struct hm_members *members = &node->view->members;
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct hm_member *member = members->items[i];
        /* The new leader notifies the other control nodes itself (notify_generation in
         * recovery.c). */
        if (!hm_id_equal(&member->id, &node->id) && !hm_member_has_role(member, "control")) {
            out[count++] = (struct hm_peer){member->id, member->addr};
        }
    }
    return count;
}

static void notify_forgotten(struct hm_node *node, const struct hm_peer *neighbors, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!hm_members_find(&node->view->members, &neighbors[i].id)) {
            hm_generation_notify(node, &neighbors[i]);
        }
    }
}

static void follow_generation(struct hm_node *node, const struct hm_joined *digest)
{
    HM_AUTO_FREE struct hm_peer *neighbors = hm_alloc(node->view->members.count, sizeof *neighbors);
    size_t count = list_neighbors(node, neighbors);
    hm_io_queue_log(
        node, HM_LOG_WARN, "control plane recovered",
        "epoch=%llu next=\"reloading the cluster state, and serving the previous state meanwhile\"",
        (unsigned long long)number_of(digest->generation));
    node->generation_change->first_call = node->generation_change->retry_at = 0;
    node->stale = true;
    hm_joining_adopt(node, digest);
    notify_forgotten(node, neighbors, count);
}

static bool was_requested(const struct hm_generation_change *following, uint64_t call)
{
    return following->first_call && call >= following->first_call && call <= following->call;
}

void hm_generation_change_note_answer(struct hm_node *node, const struct hm_sender *sender,
                                      const struct hm_joined *digest)
{
    struct hm_generation_change *following = node->generation_change;
    bool is_refusal = digest->status == HM_REMOVED || digest->status == HM_CONFLICT;
    if (!hm_joining_is_own_call(node, digest->call) || digest->cluster != node->cluster ||
        !(is_refusal || digest->status == HM_OK)) {
        return;
    }
    bool is_trusted = hm_trust_is_control(node, &sender->key);
    bool is_newer = number_of(digest->generation) > number_of(node->generation);
    if (!is_trusted && !is_newer) {
        return; /* a neighbor that has also missed the recovery */
    }
    following->answered_by = sender->peer.addr;
    following->answered_in = digest->generation;
    following->answered_at = node->now;
    following->is_revoked = digest->status == HM_CONFLICT && is_trusted;
    if (is_refusal && is_trusted && is_newer && !hm_recovery_has_log(node)) {
        following->survivor = sender->peer;
        following->retry_at = node->now + WAITING_MS;
    }
}

bool hm_generation_change_text(const struct hm_node *node, char *text, size_t size,
                               unsigned *conditions)
{
    const struct hm_generation_change *following = node->generation_change;
    if (node->phase != HM_PHASE_MEMBER ||
        node->now > following->answered_at + ANSWER_RETENTION_MS ||
        number_of(following->answered_in) <= number_of(node->generation)) {
        return false;
    }
    *conditions |= HM_NODE_NEEDS_JOIN;
    *conditions |= following->is_revoked ? HM_NODE_REVOKED_IN_RESTORE : HM_NODE_MISSED_RESTORE;
    if (following->is_revoked) {
        snprintf(text, size,
                 "stale: the control plane was restored at %s and lists this node's key as "
                 "revoked. Create a token there and run `hivemind join TOKEN` here",
                 HM_ADDR_TEXT(&following->answered_by));
        return true;
    }
    snprintf(text, size,
             "stale: %s reports that the control plane was restored there, but has not admitted "
             "this node. If you performed the restore, create a token there and run `hivemind join "
             "TOKEN` here%s",
             HM_ADDR_TEXT(&following->answered_by),
             node->is_control
                 ? ", after you move this node's control data away (see `hivemind help recovery`)"
                 : "");
    return true;
}

bool hm_generation_change_on_admitted(struct hm_node *node, const struct hm_sender *sender,
                                      const struct hm_joined *digest)
{
    struct hm_generation_change *following = node->generation_change;
    bool requested = was_requested(following, digest->call);
    /* The control node that received the request for a new slice may have been recovered since. */
    bool fresh = hm_known_members_is_refresh_call(node, digest->call);
    /* A control node responds to a forwarded join by requesting a new, direct join. */
    bool is_rejoin_request = following->first_call && hm_trust_is_control(node, &sender->key) &&
                             hm_joining_is_own_call(node, digest->call);
    bool is_expected = requested || fresh || is_rejoin_request;
    if (node->phase != HM_PHASE_MEMBER || !is_expected || hm_recovery_has_log(node)) {
        return requested;
    }
    if (digest->status != HM_OK || digest->cluster != node->cluster ||
        number_of(digest->generation) <= number_of(node->generation)) {
        if (requested && digest->generation == node->generation) {
            following->request_at = node->now + RECHECK_DELAY_MS;
        }
        return requested;
    }
    follow_generation(node, digest);
    return true;
}

void hm_generation_change_query_absent(struct hm_node *node)
{
    struct hm_generation_change *following = node->generation_change;
    size_t count = 0;
    if (following->retry_at) {
        return;
    }
    HM_EACH(hm_trust_nodes(node), hm_trust_count(node), one) {
        if (one->control && !hm_members_find_addr(&node->view->members, &one->addr) &&
            hm_random_below(&node->random, ++count) == 0) {
            following->survivor = (struct hm_peer){.addr = one->addr};
            following->retry_at = node->now + WAITING_MS;
        }
    }
}

static hm_ms retry_deadline(const struct hm_node *node)
{
    return node->generation_change->retry_at ? node->generation_change->retry_at : HM_NEVER;
}

static void retry_request(struct hm_node *node)
{
    struct hm_generation_change *following = node->generation_change;
    if (node->now >= retry_deadline(node)) {
        following->retry_at = 0; /* the next refusal sets the timer again */
        following->first_call = following->call = hm_joining_send(node, &following->survivor);
    }
}

const struct hm_subsystem hm_subsystem_generation_change = {
    .size = sizeof(struct hm_generation_change),
    .phases = HM_IN(MEMBER),
    .tick = retry_request,
    .deadline = retry_deadline,
};
