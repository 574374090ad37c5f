/* The members that this node knows: its slice of the rings, and the members with roles that it
 * needs. A control node knows all members. Membership events keep the slice up to date. Gaps are
 * filled from neighbors, or from the control plane (view_refresh.c). */
#include "core/node/member/known_members.h"

#include "core/node/catalog/catalog.h"
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/consumer/lite_hosts.h"
#include "core/node/member/known_members_internal.h"
#include "core/node/member/user_events.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/roles.h"
#include "core/node/runtime/trusted_nodes.h"

#include <string.h>

#define CATCH_UP_MS 3000u
/* Longer than all hosts need to renew their slices (view_refresh.c). After that, no host relays
 * the invalid events. */
#define DISTRUST_MS 3600000u

/* ---- retained members ---- */

static bool needs_role(const struct hm_node *node, const struct hm_member *member)
{
    size_t cursor = 0;
    for (const char *role; (role = hm_roles_next_wanted(node, &cursor));) {
        if (hm_member_has_role(member, role)) {
            return true;
        }
    }
    return false;
}

/* Returns true if this node must know the member even if the member is not in the slice. The few
 * nodes that follow feed `state` all know each other. */
static bool is_needed(const struct hm_node *node, const struct hm_member *member)
{
    return node->is_control || hm_id_equal(&member->id, &node->id) || needs_role(node, member) ||
           (node->carries_state && (member->feeds & HM_MEMBER_CARRIES_STATE));
}

/* Drops the members that are neither in the slice nor needed for their roles. */
static void drop_unneeded_members(struct hm_node *node)
{
    struct hm_members *members = &node->own_view.members;
    for (size_t i = node->is_control ? 0 : members->count; i > 0; i--) {
        const struct hm_member *member = members->items[i - 1];
        if (!hm_partial_view_holds(&node->slice, &member->id) && !is_needed(node, member)) {
            hm_members_remove(members, &member->id);
        }
    }
}

/* ---- events ---- */

bool hm_known_members_has_missed_restart(const struct hm_node *node, const struct hm_member *member)
{
    uint64_t observed_boot = hm_swim_incarnation(&node->swim, &member->id) >> 32;
    return observed_boot && observed_boot < member->boot;
}

bool hm_known_members_add(struct hm_node *node, const struct hm_member *member, bool joined)
{
    struct hm_peer peer = {member->id, member->addr};
    bool needed = is_needed(node, member);
    if (joined || hm_known_members_has_missed_restart(node, member)) {
        hm_swim_forget(&node->swim, node->now, &member->id);
    }
    if (!joined && node->catalog && !hm_member_has_role(member, "host")) {
        hm_catalog_disown(node->catalog, &member->id); /* the member may have given up the role */
    }
    bool changed = joined ? hm_partial_view_join(&node->slice, node->now, &peer)
                          : hm_partial_view_move(&node->slice, &peer);
    if (changed) {
        drop_unneeded_members(node);
    } else if (!needed && !hm_partial_view_holds(&node->slice, &member->id)) {
        hm_members_remove(&node->own_view.members, &member->id);
        return false;
    }
    node->known_members->changed =
        node->known_members->changed || changed || member->feeds || needs_role(node, member);
    return true;
}

void hm_known_members_remove(struct hm_node *node, const struct hm_id *id)
{
    hm_partial_view_leave(&node->slice, node->now, id);
    if (node->catalog) {
        hm_catalog_disown(node->catalog, id);
    }
    node->known_members->changed = true;
}

void hm_known_members_reach(struct hm_node *node, uint64_t position)
{
    if (hm_partial_view_reach(&node->slice, node->now, position)) {
        drop_unneeded_members(node);
        node->known_members->changed = true;
    }
}

/* ---- replacing all members ---- */

static void start_slice(struct hm_node *node, const struct hm_members *members, bool is_complete)
{
    HM_AUTO_FREE struct hm_peer *peers = hm_alloc(members->count, sizeof *peers);
    for (size_t i = 0; i < members->count; i++) {
        peers[i] = (struct hm_peer){members->items[i]->id, members->items[i]->addr};
    }
    bool in = hm_members_find(members, &node->id) != NULL;
    hm_partial_view_start(&node->slice, node->now, node->view->members_position,
                          node->view->total - (in && node->view->total > 0), peers, members->count,
                          is_complete);
}

/* Control nodes have the rings of all members, and so can compute their slice at any time. */
static void look_up_slice(struct hm_node *node)
{
    const struct hm_members *members = &node->view->members;
    uint32_t numbers[HM_RINGS_SLICE_MAX];
    struct hm_peer peers[HM_RINGS_SLICE_MAX];
    size_t count = hm_rings_slice(&members->rings, &node->id, numbers);
    for (size_t i = 0; i < count; i++) {
        const struct hm_member *member = hm_members_at(members, numbers[i]);
        peers[i] = (struct hm_peer){member->id, member->addr};
    }
    bool in = hm_members_find(members, &node->id) != NULL;
    hm_partial_view_start(&node->slice, node->now, node->view->members_position,
                          members->count - (size_t)in, peers, count, true);
}

void hm_known_members_reload(struct hm_node *node)
{
    if (node->is_control) {
        look_up_slice(node);
    }
    node->known_members->changed = true;
}

/* Disowns the host configs of members that were removed while this node received no events. */
static void forget_absent(struct hm_node *node, const struct hm_id *before, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!hm_members_find(&node->view->members, &before[i])) {
            hm_catalog_disown(node->catalog, &before[i]);
        }
    }
}

/* Returns the index of the view with the members of this digest. The view keeps its records, which
 * can be newer than the digest. After invalid events, the view's own index is meaningless. */
static uint64_t choose_index(const struct hm_node *node, const struct hm_joined *digest)
{
    const struct hm_view *view = &node->own_view;
    bool has_newer_records = node->now >= node->strict_until &&
                             node->provenance.records == HM_STATE_FROM_CONTROL &&
                             view->state_epoch == digest->state_feed_position.epoch &&
                             view->state_position > digest->state_feed_position.position;
    return has_newer_records ? hm_max(view->index, digest->index) : digest->index;
}

void hm_known_members_apply_digest(struct hm_node *node, const struct hm_joined *digest)
{
    struct hm_view *view = &node->own_view;
    struct hm_records records = view->records;
    struct hm_feed *feed = &node->feeds[HM_FEED_MEMBERS];
    /* If the feed is already at the digest's position, it retains its events for neighbors that
     * lag behind. */
    bool is_feed_reliable = feed->started && !feed->reported_lag &&
                            !hm_trust_has_unverified_members(node) &&
                            node->now >= node->strict_until;
    bool is_at_digest = feed->cursor.epoch == digest->members_feed_position.epoch &&
                        feed->cursor.position == digest->members_feed_position.position &&
                        view->members_position == feed->cursor.position;
    bool continues_feed = is_feed_reliable && is_at_digest;
    size_t before_count = view->members.count;
    struct hm_id *before = hm_alloc(before_count, sizeof *before);
    for (size_t i = 0; i < before_count; i++) {
        before[i] = view->members.items[i]->id;
    }
    uint64_t index = choose_index(node, digest);
    uint64_t state_position = view->state_position;
    uint64_t state_epoch = view->state_epoch;
    view->records = (struct hm_records){0};
    hm_view_clear(view);
    *view = (struct hm_view){.cluster = digest->cluster,
                             .epoch = digest->members_feed_position.epoch,
                             .history = digest->history,
                             .index = index,
                             .members_position = digest->members_feed_position.position,
                             .state_position = state_position,
                             .state_epoch = state_epoch,
                             .total = digest->total,
                             .members = view->members,
                             .records = records};
    for (uint32_t i = 0; i < digest->members_count; i++) {
        hm_members_put(&view->members, &digest->members[i]);
    }
    if (node->is_consumer && digest->is_complete) { /* only control nodes know all members */
        forget_absent(node, before, before_count);
    }
    hm_free(before);
    node->known_members->fresh_by_joining =
        node->known_members->fresh_by_joining && !digest->is_complete;
    node->known_members->stale_digests_since = 0;
    node->provenance.members = digest->is_complete ? HM_STATE_FROM_CONTROL : HM_STATE_FROM_PEER;
    start_slice(node, &view->members, digest->is_complete);
    drop_unneeded_members(node);
    if (!continues_feed) {
        hm_feed_start(feed, digest->members_feed_position);
    }
    hm_feed_set_history(feed, &digest->history);
    hm_known_members_reload(node);
    if (digest->is_complete) { /* only control nodes retain past events */
        /* A node that has just started has missed no events, even if a forged join in its name
         * claimed otherwise. */
        if (hm_user_events_delivered(node).position) {
            hm_missed_events_deliver(node, &digest->missed);
        }
        hm_user_events_skip(node, digest->members_feed_position);
    }
}

/* ---- updating the engines ---- */

/* Updates the lists of consumers: the peers for reconciling pushed configs, if this node is a
 * consumer, and the targets for this node's own pushes. */
static void refresh_consumers(struct hm_node *node)
{
    const struct hm_members *members = &node->view->members;
    struct hm_peer *peers = NULL;
    if (node->is_consumer) {
        peers = hm_alloc(members->state_rings.count, sizeof *peers);
        size_t count = hm_peers_consumers(node, &node->id, peers, members->state_rings.count);
        hm_reconcile_set_peers(&node->reconcile, peers, count);
    }
    size_t cursor = 0;
    size_t role_number = 0;
    for (const char *role; (role = hm_roles_next_bootstrap(node, &cursor)); role_number++) {
        size_t count = hm_members_count_role(members, role);
        peers = hm_resize(peers, count, sizeof *peers);
        hm_peers_with_role(node, role, peers, count);
        hm_push_set_consumers(&node->pusher, node->now, role_number, peers, count);
    }
    hm_free(peers);
    hm_lite_hosts_refresh_candidates(node);
}

/* Appends this node's neighbors on the state rings to `peers`, without duplicates, and returns
 * the new count. The state rings contain only the nodes that follow feed `state`. */
static size_t add_state_links(const struct hm_node *node, struct hm_peer *peers, size_t count)
{
    const struct hm_members *members = &node->view->members;
    for (uint32_t side = 0; side < 2 * node->config.rings; side++) {
        uint32_t number;
        if (hm_rings_neighbors(&members->state_rings, side / 2, &node->id, side % 2 == 0, &number,
                               1) == 0) {
            continue;
        }
        const struct hm_member *member = hm_members_at(members, number);
        if (!HM_FIND(peers, count, peer, hm_id_equal(&peer->id, &member->id))) {
            peers[count++] = (struct hm_peer){member->id, member->addr};
        }
    }
    return count;
}

static bool is_held(const struct hm_addr *held, const struct hm_addr *addr)
{
    return HM_FIND(held, HM_NODE_HELD_STREAMS, one, hm_addr_equal(one, addr)) != NULL;
}

/* Holds a stream open to the next member on each of the first rings. When a process exits, its
 * streams close, so the peer notices the failure immediately instead of at the next probe. */
static void hold_subjects(struct hm_node *node)
{
    struct hm_addr wanted[HM_NODE_HELD_STREAMS] = {{0}};
    struct hm_peer peers[HM_RINGS_DEPTH];
    for (uint32_t ring = 0; ring < HM_NODE_HELD_STREAMS && ring < node->config.rings; ring++) {
        if (hm_partial_view_side_peers(&node->slice, ring, true, peers) > 0) {
            wanted[ring] = peers[0].addr;
        }
    }
    for (size_t i = 0; i < HM_NODE_HELD_STREAMS; i++) {
        bool spare = !is_held(wanted, &node->known_members->held[i]);
        if (!hm_addr_is_none(&node->known_members->held[i]) && spare) {
            hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_HOLD,
                                                         .addr = node->known_members->held[i]});
        }
        if (!hm_addr_is_none(&wanted[i]) && !is_held(node->known_members->held, &wanted[i])) {
            hm_io_queue_add(node, &(struct hm_io_action){
                                      .kind = HM_IO_ACTION_HOLD, .addr = wanted[i], .hold = true});
        }
    }
    memcpy(node->known_members->held, wanted, sizeof wanted);
}

/* Returns true if this node can fill a gap in its slice from its own member list. A consumer knows
 * all hosts and all nodes that replicate the records, which are usually all members. Otherwise it
 * needs a digest, and a failed rack would make all consumers request one. */
static bool knows_all_members(const struct hm_node *node)
{
    return node->is_consumer && !node->is_control && node->slice.started &&
           node->provenance.members == HM_STATE_FROM_CONTROL &&
           node->view->members.count == node->view->total;
}

static void refresh_slices(struct hm_node *node)
{
    struct hm_peer peers[4 * HM_RINGS_MAX];
    if (!node->known_members->changed) {
        return;
    }
    node->known_members->changed = false;
    hm_required_roles_schedule_check(node);
    if (node->is_control && node->view->cluster &&
        (!node->slice.started || !hm_partial_view_is_complete(&node->slice))) {
        look_up_slice(node);
    } else if (knows_all_members(node) && !hm_partial_view_is_complete(&node->slice)) {
        start_slice(node, &node->view->members, true);
    }
    size_t count = hm_partial_view_subjects(&node->slice, peers);
    hm_swim_watch(&node->swim, node->now, peers, count);
    count = hm_partial_view_neighbors(&node->slice, peers);
    hm_swim_set_helpers(&node->swim, peers, count);
    /* Nodes that follow feed `state` also accept membership events only from each other. */
    if (node->carries_state) {
        count = add_state_links(node, peers, count);
    }
    hm_feed_set_neighbors(&node->feeds[HM_FEED_MEMBERS], peers, count);
    hold_subjects(node);
    if (node->carries_state) {
        count = add_state_links(node, peers, 0);
        hm_feed_set_neighbors(&node->feeds[HM_FEED_STATE], peers, count);
    }
    refresh_consumers(node);
    if (node->phase == HM_PHASE_MEMBER) {
        hm_data_save_known(node);
    }
}

/* ---- gaps ---- */

/* A control node has the rings of all members. Other nodes that replicate the records query a
 * control node instead, because they grant permissions based on their member list. A response
 * cannot be verified, so it is accepted only from a member of the slice, and only while the slice
 * has gaps. */
static bool accepts_slice_from(const struct hm_node *node, const struct hm_id *sender)
{
    return !node->is_control && !node->carries_state &&
           !hm_partial_view_is_complete(&node->slice) &&
           hm_partial_view_holds(&node->slice, sender);
}

void hm_known_members_on_slice(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message)
{
    if (message->kind == HM_MSG_neighbors_reply && !accepts_slice_from(node, &sender->peer.id)) {
        return;
    }
    if (message->kind == HM_MSG_neighbors_reply) {
        /* Store the listed members for their names and addresses. Members that do not enter the
         * slice are dropped below. A sender that lags behind this node may list removed members.
         * Roles are cleared, because members with relevant roles are already known, and any host
         * could otherwise pose as a control node. */
        bool behind = message->neighbors_reply.position < node->view->members_position;
        for (uint32_t i = 0; i < message->neighbors_reply.members_count && !behind; i++) {
            struct hm_member member = message->neighbors_reply.members[i];
            member.roles_count = member.feeds = 0;
            if (!hm_members_find(&node->view->members, &member.id)) {
                hm_members_put(&node->own_view.members, &member);
            }
        }
        bool changed = hm_partial_view_input(&node->slice, node->now, &sender->peer, message);
        node->known_members->changed = node->known_members->changed || changed;
        drop_unneeded_members(node);
        return;
    }
    const struct hm_neighbors_query *query = &message->neighbors_query;
    struct hm_peer peers[HM_RINGS_DEPTH];
    struct hm_member members[HM_RINGS_DEPTH];
    struct hm_message reply =
        HM_MSG(neighbors_reply, .ring = query->ring, .forward = query->forward,
               .position = node->slice.position, .members = members);
    if (query->ring >= node->config.rings || node->slice.position < query->position) {
        return; /* this node lags behind the sender, which will retry */
    }
    size_t count = hm_partial_view_side_peers(&node->slice, query->ring, query->forward, peers);
    for (size_t i = 0; i < count; i++) {
        const struct hm_member *member = hm_members_find(&node->view->members, &peers[i].id);
        if (!member) {
            break;
        }
        members[reply.neighbors_reply.members_count++] = *member;
    }
    hm_io_queue_send(node, &sender->peer, &reply);
}

static void pump_slice(struct hm_node *node)
{
    struct hm_effect effect;
    while (hm_outbox_pop(&node->slice.outbox, &effect)) {
        if (effect.kind == HM_EFFECT_SEND) {
            hm_io_queue_send_bytes(node, &effect.peer, effect.message);
        } else if (effect.kind == HM_EFFECT_NOTIFY && effect.notice == HM_PARTIAL_VIEW_LOST) {
            hm_known_members_schedule_refresh(node, 0);
        }
    }
}

/* ---- requesting a new slice ---- */

void hm_known_members_schedule_refresh(struct hm_node *node, hm_ms later)
{
    struct hm_known_members *slices = node->known_members;
    bool is_planned = slices->fresh_at != HM_NEVER && (later || !slices->fresh_can_wait);
    if (!node->is_control && !is_planned && node->phase == HM_PHASE_MEMBER) {
        slices->fresh_tries = 0;
        slices->first_call = 0;
        slices->fresh_can_wait = later > 0;
        slices->fresh_at = node->now + later + hm_random_below(&node->random, later + 1);
    }
}

bool hm_known_members_is_digest_stale(struct hm_node *node, const struct hm_joined *digest,
                                      uint64_t last_call)
{
    struct hm_known_members *slices = node->known_members;
    struct hm_feed_position ours = hm_feed_current_position(&node->feeds[HM_FEED_MEMBERS]);
    bool replaces_unverified = digest->is_complete && hm_trust_has_unverified_members(node) &&
                               (!node->is_consumer || hm_initial_sync_has_reached_quorum(node));
    if (node->is_control || !hm_feed_is_ahead(ours, digest->members_feed_position) ||
        replaces_unverified) {
        return false;
    }
    bool must_revert = !slices->fresh_can_wait && !hm_trust_has_unverified_members(node) &&
                       node->now < node->strict_until;
    if (node->is_consumer && node->phase == HM_PHASE_MEMBER && !must_revert) {
        /* The control node may have no quorum, and may have missed a revocation. This node
         * reverts to an older position only after its checks have found invalid events
         * (feed_checks.c). */
        slices->fresh_tries = 0;
        return true;
    }
    if (!slices->stale_digests_since) {
        slices->stale_digests_since = node->now;
        slices->disputed_position = ours;
        slices->disputed_call = last_call;
    }
    if (!digest->is_complete || node->now < slices->stale_digests_since + CATCH_UP_MS) {
        return true;
    }
    if (!hm_feed_is_ahead(slices->disputed_position, digest->members_feed_position)) {
        return false; /* the events were valid, and gossip has overtaken the digest again */
    }
    if (digest->call <= slices->disputed_call) {
        return true; /* the digest may have been made before those events */
    }
    node->distrusts_members_until = node->now + DISTRUST_MS;
    hm_io_queue_log(node, HM_LOG_WARN, "invalid events of members",
                    "reason=\"a control node lacks events that this node has received: the control "
                    "node lags, or its data was rolled back\" "
                    "next=\"ignoring events from hosts for an hour\"");
    return false;
}

/* Also starts SWIM, which probes the members of the slice. */
static void start_slices(struct hm_node *node)
{
    struct hm_partial_view_config slice = {.self = node->id, .rings = node->config.rings};
    struct hm_swim_config swim = {.self = {node->id, node->config.addr},
                                  .incarnation = node->incarnation};
    hm_partial_view_init(&node->slice, &slice, hm_random_u64(&node->random));
    hm_members_keep_rings(&node->own_view.members, node->config.rings, false);
    hm_swim_init(&node->swim, &swim, hm_random_u64(&node->random));
}

bool hm_known_members_has_changes(const struct hm_node *node)
{
    return node->known_members->changed;
}

void hm_known_members_refresh_limited(struct hm_node *node, hm_ms interval)
{
    struct hm_known_members *slices = node->known_members;
    hm_known_members_schedule_refresh(node, 0);
    slices->fresh_at = hm_max(slices->fresh_at, slices->behind_until);
    slices->behind_until = node->now + interval;
}

void hm_known_members_cancel_refresh(struct hm_node *node)
{
    node->known_members->fresh_at = HM_NEVER;
    node->known_members->seek_at = HM_NEVER;
}

bool hm_known_members_is_refresh_call(const struct hm_node *node, uint64_t call)
{
    return node->known_members->fresh_at != HM_NEVER && call == node->known_members->fresh_call;
}

const struct hm_subsystem hm_subsystem_known_members = {
    .size = sizeof(struct hm_known_members),
    .init = hm_known_members_cancel_refresh,
    .start = start_slices,
    .pump = refresh_slices,
};

static void tick_slice(struct hm_node *node)
{
    hm_partial_view_tick(&node->slice, node->now);
}

static hm_ms slice_deadline(const struct hm_node *node)
{
    return hm_partial_view_deadline(&node->slice);
}

static void free_slice(struct hm_node *node)
{
    hm_partial_view_fini(&node->slice);
}

const struct hm_subsystem hm_subsystem_partial_view = {
    .phases = HM_IN_CLUSTER,
    .tick = tick_slice,
    .deadline = slice_deadline,
    .pump = pump_slice,
    .fini = free_slice,
};
