/* Control nodes whose new address is not committed yet. */
#include "core/node/cluster_repair/cluster_repair.h"

#include "core/node/runtime/io_queue.h"

#include <stdio.h>

/* Time from a node's last report of its new address until a leader should have committed the
 * address. */
#define MOVING_MS 10000u

/* A control node that has reported an address that differs from its address in the log. */
struct moved_voter {
    struct hm_id id;
    struct hm_addr from;
    struct hm_addr to;
    bool arrived; /* the event log has the new address; named logs may still have the old address */
    hm_ms at;     /* time of the last report */
};

struct hm_moved_voters {
    struct moved_voter items[HM_RAFT_VOTERS_MAX];
    size_t count;
};

/* Returns the committed address of a control node, or NULL. A control node takes the address
 * from the list of voters. */
static const struct hm_addr *committed_address(const struct hm_node *node, const struct hm_id *id)
{
    if (node->control.raft) {
        const struct hm_voter *voter = hm_raft_voter(node->control.raft, id);
        return voter ? &voter->addr : NULL;
    }
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    return member && hm_member_has_role(member, "control") ? &member->addr : NULL;
}

/* Forwards a join to the other nodes that have moved, so that they record the joining node's new
 * address. */
static void forward_join(struct hm_node *node, const struct hm_join *join)
{
    struct hm_message message = {.kind = HM_MSG_join, .join = *join};
    message.join.hops++;
    HM_EACH(node->moved_voters->items, node->moved_voters->count, moved) {
        if (!hm_id_equal(&moved->id, &join->member.id) && !moved->arrived) {
            hm_io_queue_send(node, &(struct hm_peer){moved->id, moved->to}, &message);
        }
    }
}

void hm_moved_voters_note(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_id *from, const struct hm_join *join)
{
    struct hm_moved_voters *all = node->moved_voters;
    const struct hm_member *requester = &join->member;
    const struct hm_addr *committed = committed_address(node, &requester->id);
    bool itself = hm_id_equal(from, &requester->id);
    /* Any member may forward the join, because the voter is then asked to confirm it. */
    if (!committed || !hm_sender_is_signed(sender) ||
        (node->control.raft && hm_raft_has_quorum(node->control.raft, node->now))) {
        return;
    }
    size_t slot = 0;
    while (slot < all->count && !hm_id_equal(&all->items[slot].id, &requester->id)) {
        slot++;
    }
    if (slot == HM_RAFT_VOTERS_MAX) {
        return;
    }
    bool has_changed = slot == all->count || !hm_addr_equal(&all->items[slot].to, &requester->addr);
    if (!itself) {
        /* Members forward any join, even a forged join. This query makes the voter send a join
         * directly. */
        if (has_changed) {
            hm_io_queue_send(node, &(struct hm_peer){requester->id, requester->addr},
                             &HM_MSG(moved_query, .call = join->call));
        }
        return;
    }
    if (has_changed) {
        all->items[slot] =
            (struct moved_voter){.id = requester->id, .from = *committed, .to = requester->addr};
    }
    all->items[slot].at = node->now;
    if (slot == all->count) {
        all->count++;
    }
    forward_join(node, join);
    if (has_changed) {
        node->callbacks->schedule_join(
            node, &requester->addr); /* the voter must learn this node's address too */
    }
}

void hm_moved_voters_forget(struct hm_node *node)
{
    struct hm_moved_voters *all = node->moved_voters;
    for (size_t i = all->count; i > 0; i--) {
        struct moved_voter *moved = &all->items[i - 1];
        const struct hm_addr *committed = committed_address(node, &moved->id);
        if (committed && hm_addr_equal(committed, &moved->to)) {
            moved->arrived = true;
        } else if (!committed || moved->arrived || !hm_addr_equal(committed, &moved->from)) {
            *moved = all->items[--all->count];
        }
    }
}

struct hm_peer hm_moved_voters_locate(const struct hm_node *node, const struct hm_peer *control)
{
    const struct hm_moved_voters *all = node->moved_voters;
    const struct moved_voter *moved =
        HM_FIND(all->items, all->count, one,
                hm_id_equal(&one->id, &control->id) && hm_addr_equal(&one->from, &control->addr));
    return moved ? (struct hm_peer){control->id, moved->to} : *control;
}

bool hm_moved_voters_is_moving(const struct hm_node *node, const struct hm_id *id)
{
    const struct moved_voter *moved = HM_FIND(node->moved_voters->items, node->moved_voters->count,
                                              one, hm_id_equal(&one->id, id));
    return moved && node->now < moved->at + MOVING_MS && !moved->arrived;
}

bool hm_moved_voters_text(const struct hm_node *node, char *text, size_t size)
{
    const struct hm_voter *own = hm_raft_voter(node->control.raft, &node->id);
    if (node->phase != HM_PHASE_JOINING || !own || !own->voting ||
        hm_raft_has_quorum(node->control.raft, node->now)) {
        return false;
    }
    HM_LOCAL(hm_buf, missed);
    size_t count = 0;
    const struct hm_voter *voters = hm_raft_voters(node->control.raft, &count);
    for (size_t i = 0; i < count; i++) {
        const struct hm_member *member = hm_members_find(&node->view->members, &voters[i].id);
        if (&voters[i] != own && voters[i].voting &&
            !hm_moved_voters_is_moving(node, &voters[i].id)) {
            hm_buf_printf(&missed, "%s%s%s%s", missed.size ? ", " : "",
                          member ? member->name.text : "", member ? " at " : "",
                          HM_ADDR_TEXT(&voters[i].addr));
        }
    }
    snprintf(text, size,
             "joining; waiting for a majority of the control nodes. Unreachable: %s. Start those "
             "nodes. If their addresses have also changed, list the new addresses under `join`, or "
             "list a member that all control nodes can reach",
             hm_buf_text(&missed));
    return missed.size > 0;
}

const struct hm_subsystem hm_subsystem_moved_voters = {.size = sizeof(struct hm_moved_voters)};
