/* Fetches a new slice from the control plane when events cannot repair the current slice. */
#include "core/node/member/known_members.h"

#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/host/local_services.h"
#include "core/node/member/joining/joining.h"
#include "core/node/member/known_members_internal.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/trusted_nodes.h"

#define REFRESH_RETRY_MS 500u
/* After this many attempts the node rejoins once, which also contacts nodes outside the control
 * plane. */
#define REFRESH_TRIES         6u
#define REFRESH_SLOW_RETRY_MS 5000u
#define CUT_OFF_MS            10000u /* restarts and most network problems are shorter */
/* Interval for renewing the slice, with up to 100% jitter. A host may have relayed invalid
 * events, or all control nodes may have been rolled back. */
#define RENEW_MS 600000u
/* Neighbors ignore the pulls of a revoked node. A node therefore contacts the control plane
 * after this many rounds of unanswered pulls, which take about 10 s. */
#define UNANSWERED_ROUNDS_MAX 16u

/* Sends a join to a control node, or sometimes to an address under `join`. The control plane may
 * have moved while this node was isolated. Then no known address responds, and the names under
 * `join` resolve to new addresses. */
static void seek_cluster(struct hm_node *node)
{
    struct hm_peer peer = {{{0}}};
    uint64_t join_count = node->config.join_count;
    bool found = hm_peers_pick_control(node, 0, &peer);
    peer = hm_moved_voters_locate(node, &peer);
    if (hm_trust_has_list(node) && hm_random_chance(&node->random, 500)) {
        /* The member list may be forged. */
        uint64_t at = hm_random_below(&node->random, hm_trust_count(node));
        peer = (struct hm_peer){.addr = hm_trust_nodes(node)[at].addr};
        found = true;
    }
    if (join_count && (!found || hm_random_chance(&node->random, 500))) {
        peer =
            (struct hm_peer){.addr = node->config.join[hm_random_below(&node->random, join_count)]};
        found = !hm_addr_is_none(&peer.addr);
    }
    if (found) {
        node->known_members->fresh_call = hm_joining_send(node, &peer);
    }
    /* Resolve the names again for the next attempt. */
    hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_RESOLVE});
}

void hm_view_refresh_note_partition(struct hm_node *node, bool cut_off)
{
    struct hm_known_members *slices = node->known_members;
    if (!cut_off) {
        slices->seek_at = HM_NEVER;
    } else if (slices->seek_at == HM_NEVER) {
        slices->seek_at = node->now + CUT_OFF_MS;
    } else if (node->now >= slices->seek_at) {
        hm_known_members_schedule_refresh(node, 0);
    }
}

/* Returns true if the sender is a control node whose address differs from this node's member list.
 */
static bool is_moved_control(const struct hm_node *node, const struct hm_sender *sender)
{
    return !hm_sender_is_revoked(sender) && hm_peers_is_control(node, &sender->peer.id) &&
           !hm_addr_equal(&hm_members_find(&node->view->members, &sender->peer.id)->addr,
                          &sender->peer.addr);
}

void hm_view_refresh_on_member(struct hm_node *node, const struct hm_sender *sender)
{
    struct hm_known_members *slices = node->known_members;
    bool may_refresh =
        !node->is_control && node->phase == HM_PHASE_MEMBER && node->now >= slices->follow_at;
    if (!may_refresh || !is_moved_control(node, sender)) {
        return;
    }
    hm_known_members_schedule_refresh(node, 0);
    slices->follow_at = node->now + REFRESH_SLOW_RETRY_MS;
    slices->fresh_at = node->now + REFRESH_RETRY_MS;
    slices->fresh_call = hm_joining_send(node, &sender->peer);
}

static void tick_fresh_slice(struct hm_node *node)
{
    struct hm_known_members *slices = node->known_members;
    struct hm_peer control;
    if (node->now < slices->fresh_at || node->phase != HM_PHASE_MEMBER) {
        return;
    }
    if (hm_trust_has_unverified_members(node)) { /* unverified members may hide the control nodes */
        slices->fresh_at =
            node->now + REFRESH_RETRY_MS + hm_random_below(&node->random, REFRESH_RETRY_MS);
        if (hm_trust_pick_control(node, &control)) {
            slices->fresh_call = hm_joining_send(node, &control);
        }
        if (slices->fresh_tries++ % 2) { /* the control nodes may have changed */
            hm_joining_send_soon(node, NULL);
        }
        return;
    }
    /* If the node is isolated or does not urgently need a new slice, it remains a member and
     * retries at a low rate. */
    if (node->now >= slices->seek_at || slices->fresh_can_wait) {
        slices->fresh_at = node->now + REFRESH_SLOW_RETRY_MS +
                           hm_random_below(&node->random, REFRESH_SLOW_RETRY_MS);
        seek_cluster(node);
        return;
    }
    bool uses_long_interval = slices->fresh_by_joining;
    if (slices->fresh_tries++ >= REFRESH_TRIES && !uses_long_interval) {
        slices->fresh_at = HM_NEVER;
        slices->fresh_by_joining = true;
        hm_phase_enter(node, HM_PHASE_JOINING, "no control node sent a member list");
        return;
    }
    hm_ms wait = uses_long_interval ? REFRESH_SLOW_RETRY_MS : REFRESH_RETRY_MS;
    slices->fresh_at = node->now + wait + hm_random_below(&node->random, wait);
    slices->fresh_at += hm_peers_spread_retry(node, slices->fresh_tries);
    if (hm_trust_pick_control(node, &control)) {
        control = hm_moved_voters_locate(node, &control);
        slices->fresh_call = hm_joining_send(node, &control);
        if (!slices->first_call) {
            slices->first_call = slices->fresh_call;
        }
    }
}

/* Returns true if this node's member list is verified, and identical to the list in the digest. */
static bool knows_members(const struct hm_node *node, const struct hm_joined *digest)
{
    const struct hm_view *view = node->view;
    HM_LOCAL(hm_buf, known);
    HM_LOCAL(hm_buf, reported);
    bool same = !hm_trust_has_unverified_members(node) &&
                view->members.count == digest->members_count &&
                view->epoch == digest->members_feed_position.epoch &&
                view->members_position == digest->members_feed_position.position;
    for (uint32_t i = 0; i < digest->members_count && same; i++) {
        const struct hm_member *member = hm_members_find(&view->members, &digest->members[i].id);
        if (!member) {
            return false;
        }
        hm_buf_clear(&known);
        hm_buf_clear(&reported);
        hm_message_encode(&known, &HM_MSG(join, .member = *member));
        hm_message_encode(&reported, &HM_MSG(join, .member = digest->members[i]));
        same = hm_bytes_equal(hm_buf_view(&known), hm_buf_view(&reported));
    }
    return same;
}

/* Replaces the slice with the slice in the digest, unless the digest is older. If this node had
 * been removed without noticing, the join has readmitted it, and the node publishes its host
 * config again. */
bool hm_view_refresh_on_digest(struct hm_node *node, const struct hm_joined *digest)
{
    struct hm_known_members *slices = node->known_members;
    /* A control node responds to a forwarded join by requesting a new, direct join. A slow
     * control node responds to an attempt after this node has made the next attempt. */
    uint64_t first_call = slices->first_call ? slices->first_call : slices->fresh_call;
    bool is_later = digest->call >= first_call && hm_joining_is_own_call(node, digest->call);
    /* Other nodes can trigger joins from this node, and each response would replace all members. */
    bool is_unsolicited = slices->fresh_can_wait && slices->answered_call == slices->fresh_call;
    bool wants_digest =
        node->phase == HM_PHASE_MEMBER && slices->fresh_at != HM_NEVER && !is_unsolicited;
    bool is_response = digest->call == slices->fresh_call || is_later;
    bool is_usable = digest->status == HM_OK && digest->is_complete &&
                     digest->cluster == node->cluster && digest->generation == node->generation;
    if (!wants_digest || !is_response || !is_usable ||
        hm_known_members_is_digest_stale(node, digest, hm_joining_last_call(node))) {
        return false;
    }
    const struct hm_member *own = hm_members_find(&node->view->members, &node->id);
    uint64_t joined = own ? own->joined : 0;
    bool has_new_members = !knows_members(node, digest);
    slices->fresh_at = HM_NEVER;
    slices->answered_call = slices->fresh_call;
    hm_known_members_apply_digest(node, digest);
    own = hm_members_find(&node->view->members, &node->id);
    if (own && own->joined != joined) {
        hm_local_services_republish(node);
    }
    if (hm_initial_sync_is_done(node) &&
        has_new_members) { /* a reload makes a DNS server rebuild all its zones */
        hm_initial_sync_reload_catalog(node);
    }
    return true;
}

void hm_view_refresh_renew_soon(struct hm_node *node)
{
    if (node->known_members->fresh_can_wait && node->known_members->fresh_at != HM_NEVER) {
        node->known_members->fresh_at =
            hm_min(node->known_members->fresh_at, node->now + REFRESH_RETRY_MS);
    }
}

/* A node whose trusted list is not confirmed requests a slice sooner (trust_sync.c). */
static void plan_renewal(struct hm_node *node)
{
    if (hm_trust_has_unverified_members(node)) {
        hm_known_members_schedule_refresh(node, 0);
    } else if (node->provenance.trusted == HM_STATE_FROM_CONTROL) {
        hm_known_members_schedule_refresh(node, RENEW_MS);
    }
    if (node->feeds[HM_FEED_MEMBERS].rounds_without_progress == UNANSWERED_ROUNDS_MAX) {
        hm_view_refresh_renew_soon(node);
    }
}

static hm_ms fresh_slice_deadline(const struct hm_node *node)
{
    return node->known_members->fresh_at;
}

const struct hm_subsystem hm_subsystem_view_refresh = {
    .phases = HM_IN(MEMBER),
    .tick = tick_fresh_slice,
    .deadline = fresh_slice_deadline,
    .settle = plan_renewal,
};
