/* Split brain: two clusters with the same key that should be one cluster. This happens if the
 * operator runs `control bootstrap` on two nodes, or if a majority of the nodes lose their
 * disks. Each leader sends the message `conflicting_cluster` to the addresses under `join` that
 * belong to no member. An empty cluster, which has only control nodes and authorization records,
 * yields to a leader with a control certificate: its nodes quarantine their data and join the other
 * cluster. Any other conflict is only reported. */
#include "core/node/cluster_repair/cluster_repair.h"

#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/trusted_nodes.h"

#include <stdio.h>

#define ANNOUNCE_INTERVAL_MS 5000u
#define FORGET_MS    16000u /* after three missed messages, the other cluster is considered gone */
#define SETTLE_MS    1000u  /* time to commit the proposals from before the clusters met */
#define NO_QUORUM_MS 10000u /* after this long without a quorum, a node decides alone */
#define STOP_MS      150u   /* time to flush the send queue */

/* A zeroed struct is a valid initial state. */
struct hm_split_brain {
    hm_ms announce_at; /* when the leader next sends the message `conflicting_cluster` */
    struct hm_conflicting_cluster conflicting_cluster; /* the last message from the other cluster */
    bool is_certified;  /* that message came from a node with the root key */
    hm_ms met_at;       /* time of the first message from the other cluster; 0: never */
    hm_ms last_seen_at; /* time of its last message */
    hm_ms request_at;   /* when to query the other cluster again before yielding */
    hm_ms quorum_at;    /* when this cluster last had a quorum */
};

static bool is_empty(const struct hm_view *view)
{
    struct hm_range permits = hm_records_range(&view->records, HM_SCOPE_PERMITS);
    return view->members.count > 0 && view->records.count == permits.end - permits.first &&
           !HM_FIND(view->members.items, view->members.count, member,
                    !hm_member_has_role(*member, "control"));
}

/* Returns true if this node has applied its whole log. Until then, for example after a start, it
 * cannot determine whether its cluster is empty. */
static bool knows_its_log(const struct hm_node *node)
{
    return node->view->members.count > 0 &&
           hm_participant_applied(node->control.log) == hm_raft_last_index(node->control.raft);
}

static bool is_recent(const struct hm_node *node)
{
    return node->split_brain->met_at && node->now < node->split_brain->last_seen_at + FORGET_MS;
}

static bool is_alone(const struct hm_node *node)
{
    return node->now >= node->split_brain->quorum_at + NO_QUORUM_MS;
}

/* If both clusters are empty, the cluster with the higher id yields. An empty cluster without a
 * quorum always yields. */
bool hm_split_brain_yields(const struct hm_node *node)
{
    const struct hm_conflicting_cluster *conflicting_cluster =
        &node->split_brain->conflicting_cluster;
    bool may_yield = node->phase == HM_PHASE_MEMBER && is_recent(node) &&
                     node->split_brain->is_certified && is_empty(node->view);
    if (!may_yield) {
        return false;
    }
    return !conflicting_cluster->empty || conflicting_cluster->cluster < node->cluster ||
           is_alone(node);
}

/* ---- detection ---- */

static void advertise_cluster(struct hm_node *node, const struct hm_addr *to, bool answer)
{
    hm_io_queue_send(node, &(struct hm_peer){.addr = *to},
                     &HM_MSG(conflicting_cluster, .cluster = node->cluster,
                             .empty = is_empty(node->view), .name = node->config.name,
                             .addr = node->config.addr, .answer = answer,
                             .certificate = hm_trust_certify(node, node->cluster)));
}

static void advertise_to_nonmembers(struct hm_node *node)
{
    node->split_brain->announce_at = node->now + ANNOUNCE_INTERVAL_MS;
    HM_EACH(node->config.join, node->config.join_count, addr) {
        if (!hm_addr_is_none(addr) && !hm_addr_equal(addr, &node->config.addr) &&
            !hm_members_find_addr(&node->view->members, addr)) {
            advertise_cluster(node, addr, false);
        }
    }
}

static void note_conflict(struct hm_node *node, const struct hm_conflicting_cluster *reported,
                          bool is_certified)
{
    struct hm_split_brain *conflicts = node->split_brain;
    if (!is_recent(node) || conflicts->conflicting_cluster.cluster != reported->cluster) {
        conflicts->met_at = node->now;
        hm_io_queue_log(node, HM_LOG_WARN, "another cluster has the same key",
                        "cluster=%016llx leader=%s addr=%s our_cluster=%016llx",
                        (unsigned long long)reported->cluster, reported->name.text,
                        HM_ADDR_TEXT(&reported->addr), (unsigned long long)node->cluster);
    }
    conflicts->conflicting_cluster = *reported;
    conflicts->conflicting_cluster.certificate =
        (struct hm_bytes){0}; /* the certificate points into the frame */
    conflicts->is_certified = is_certified;
    conflicts->last_seen_at = node->now;
}

/* Returns true if the alleged leader of another cluster is a member of this cluster, and this
 * cluster has a quorum. An operator who trusted that report and followed the advice in the
 * status would delete this cluster's data. */
static bool is_ours(const struct hm_node *node, const struct hm_addr *leader)
{
    return hm_raft_has_quorum(node->control.raft, node->now) &&
           hm_members_find_addr(&node->view->members, leader);
}

void hm_split_brain_on_conflict(struct hm_node *node, const struct hm_sender *sender,
                                const struct hm_message *message)
{
    const struct hm_conflicting_cluster *reported = &message->conflicting_cluster;
    struct hm_peer leader;
    if (node->phase == HM_PHASE_JOINING && node->cluster == 0 && reported->cluster != 0) {
        /* The first node of a cluster need not be listed under `join` on the other nodes. A
         * false address is harmless, because the response requires a control certificate. */
        node->callbacks->schedule_join(node, &reported->addr);
        return;
    }
    bool is_control_member = node->control.raft && node->phase == HM_PHASE_MEMBER;
    bool is_other_cluster = reported->cluster != 0 && reported->cluster != node->cluster &&
                            !hm_addr_is_none(&reported->addr);
    if (!is_control_member || !is_other_cluster || is_ours(node, &reported->addr)) {
        return;
    }
    bool is_certified =
        reported->relayed
            ? reported->certificate.size > 0 && hm_trust_is_control(node, &sender->key)
            : hm_trust_is_certified(node, sender, reported->cluster, reported->certificate);
    note_conflict(node, reported, is_certified);
    if (hm_node_is_leader(node)) {
        if (!reported->answer && knows_its_log(node)) {
            advertise_cluster(node, &reported->addr, true);
        }
    } else if (!reported->relayed && hm_peers_find_leader(node, &leader)) {
        struct hm_message onward = *message;
        onward.conflicting_cluster.relayed = true;
        onward.conflicting_cluster.certificate =
            is_certified ? reported->certificate : (struct hm_bytes){0};
        hm_io_queue_send(node, &leader, &onward);
    }
}

/* ---- yielding ---- */

/* Stops this node, which then restarts with an empty log and joins the cluster at `addr`. */
static void leave_for_other_cluster(struct hm_node *node, const struct hm_name *name,
                                    const struct hm_addr *addr)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_address known = {*addr};
    hm_data_put_identity(&bytes, &(struct hm_node_identity){.id = node->id,
                                                            .name = node->config.name,
                                                            .boot = node->boot,
                                                            .voted = node->journal_begun,
                                                            .controls = &known,
                                                            .controls_count = 1,
                                                            .addr = node->config.addr});
    hm_data_save_file(node, "identity", hm_buf_view(&bytes));
    hm_io_queue_log(node, HM_LOG_WARN, "yielding to other cluster",
                    "leader=%s addr=%s reason=\"this cluster has only control nodes\" "
                    "next=\"quarantining the control data and joining the other cluster\"",
                    name->text, HM_ADDR_TEXT(addr));
    hm_phase_end(node, HM_PHASE_STOPPING, HM_STALE, node->now + STOP_MS,
                 "yielding to other cluster");
}

void hm_split_brain_on_yield(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message)
{
    const struct hm_cluster_yield *reported = &message->cluster_yield;
    struct hm_peer leader;
    bool may_yield = node->control.raft && node->phase == HM_PHASE_MEMBER && is_empty(node->view);
    bool is_other_cluster = reported->cluster != node->cluster && !hm_addr_is_none(&reported->addr);
    if (may_yield && is_other_cluster && hm_peers_find_leader(node, &leader) &&
        hm_id_equal(&leader.id, &sender->peer.id)) {
        leave_for_other_cluster(node, &reported->name, &reported->addr);
    }
}

/* Dissolves this cluster. The leader instructs all members to join the other cluster, because
 * any remaining members would have no majority. An offline member finds no quorum when it
 * returns, and then yields on its own. */
static void end_cluster(struct hm_node *node)
{
    const struct hm_conflicting_cluster conflicting_cluster =
        node->split_brain->conflicting_cluster;
    const struct hm_members *members = &node->view->members;
    for (size_t i = 0; i < members->count; i++) {
        const struct hm_member *member = members->items[i];
        if (!hm_id_equal(&member->id, &node->id)) {
            hm_io_queue_send(node, &(struct hm_peer){member->id, member->addr},
                             &HM_MSG(cluster_yield, .cluster = conflicting_cluster.cluster,
                                     .name = conflicting_cluster.name,
                                     .addr = conflicting_cluster.addr));
        }
    }
    leave_for_other_cluster(node, &conflicting_cluster.name, &conflicting_cluster.addr);
}

static void tick_split_brain(struct hm_node *node)
{
    struct hm_split_brain *conflicts = node->split_brain;
    const struct hm_raft *raft = node->control.raft;
    bool leads = hm_node_is_leader(node);
    if (node->phase != HM_PHASE_MEMBER) {
        return;
    }
    if (conflicts->quorum_at == 0 || hm_raft_has_quorum(raft, node->now)) {
        conflicts->quorum_at = node->now;
    }
    if (!leads) {
        if (hm_split_brain_yields(node) && is_alone(node) && knows_its_log(node)) {
            leave_for_other_cluster(node, &conflicts->conflicting_cluster.name,
                                    &conflicts->conflicting_cluster.addr);
        }
        return;
    }
    if (node->now >= conflicts->announce_at && knows_its_log(node)) {
        advertise_to_nonmembers(node);
    }
    if (!hm_split_brain_yields(node) || node->now < conflicts->met_at + SETTLE_MS ||
        !knows_its_log(node)) {
        return;
    }
    /* The other cluster must respond once more after this cluster has stopped admitting nodes.
     * Otherwise both clusters could dissolve at the same time. */
    if (conflicts->last_seen_at >= conflicts->met_at + SETTLE_MS) {
        end_cluster(node);
    } else if (node->now >= conflicts->request_at) {
        conflicts->request_at = node->now + SETTLE_MS;
        advertise_cluster(node, &conflicts->conflicting_cluster.addr, false);
    }
}

bool hm_split_brain_text(const struct hm_node *node, char *text, size_t size)
{
    const struct hm_conflicting_cluster *conflicting_cluster =
        &node->split_brain->conflicting_cluster;
    if (!is_recent(node)) {
        return false;
    }
    snprintf(text, size,
             hm_split_brain_yields(node)
                 ? "healthy, but this cluster has only control nodes and is merging into another "
                   "cluster with the same key, led by %s at %s"
                 : "healthy, but %s at %s reportedly leads another cluster with the same key "
                   "(possible split brain). Anyone with the cluster key can forge this report: "
                   "verify that the machine is yours and that `hivemind status --all` there shows "
                   "a different `cluster`. If so, merge the clusters by restarting the other "
                   "cluster's nodes with empty data directories",
             conflicting_cluster->name.text, HM_ADDR_TEXT(&conflicting_cluster->addr));
    return true;
}

const struct hm_subsystem hm_subsystem_split_brain = {
    .size = sizeof(struct hm_split_brain),
    .needs = HM_NEEDS_LOG,
    .tick = tick_split_brain,
};
