#include "tests/sim/operator.h"

#include "core/node/control/recovery.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/node/runtime/trusted_nodes_internal.h"
#include "core/state/authorization/authorization_rules.h"
#include "core/wire/limits.h"
#include "tests/node_inside.h"
#include "tests/sim/cluster.h"

#include <string.h>

#define CONNECTION       60u
#define POLL_INTERVAL_MS 400u
/* Number of failed recovery attempts after which the other control nodes are restarted. */
#define PATIENCE      20u
#define BACK_AFTER_MS 6000u

static void poll_recovery(void *context, uint64_t number, struct hm_bytes bytes);

static void schedule_recovery_poll(struct cluster *cluster)
{
    sim_after(&cluster->world, POLL_INTERVAL_MS, poll_recovery, cluster, 0);
}

static bool answers(const struct cluster_node *node)
{
    return node->runs && node->paused_until <= node->cluster->world.now;
}

/* ---- the loss ---- */

static void come_back(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    if (cluster->nodes[slot].lost) {
        cluster->nodes[slot].lost = false;
        cluster_boot(cluster, (size_t)slot);
    }
}

/* Kills all control nodes except one, and keeps them down. */
static void lose(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)number;
    (void)bytes;
    struct cluster *cluster = context;
    cluster->survivor = (size_t)sim_between(&cluster->world, 0, cluster->control_count - 1);
    sim_trace(&cluster->world, "all control nodes but %zu are lost", cluster->survivor);
    for (size_t i = 0; i < cluster->control_count; i++) {
        if (i != cluster->survivor) {
            cluster->nodes[i].lost = true;
            cluster_crash(cluster, i, sim_chance(&cluster->world, 500));
            sim_net_died(&cluster->net, i, false);
        }
    }
    sim_after(&cluster->world, sim_between(&cluster->world, 100, 3000), poll_recovery, cluster, 0);
}

/* ---- the recovery ---- */

void operator_begin_generation(struct cluster *cluster, uint64_t generation, uint64_t index,
                               uint64_t position)
{
    cluster->generation = generation;
    cluster->recoveries++;
    for (size_t i = index + 1; i < cluster->fact_count; i++) {
        cluster->details[i] = (struct cluster_fact){0};
    }
    for (size_t i = position + 1; i < cluster->list_count; i++) {
        cluster->lists[i] = (struct cluster_list){0};
    }
    cluster->leader_count = 0;
}

/* Tries to recover the survivor. Returns false if the recovery is not possible now. */
static bool recover(struct cluster *cluster)
{
    struct cluster_node *node = &cluster->nodes[cluster->survivor];
    uint64_t before = hm_node_generation(node->node);
    uint64_t index = hm_node_view(node->node)->index;
    uint64_t position = hm_node_view(node->node)->members_position;
    if (!hm_trust_is_control(node->node, &node->key)) {
        return false; /* it was never admitted, so no node would follow it */
    }
    writers_inspect_replica(cluster, node);
    cluster_send_request(node, CONNECTION,
                         &(struct hm_message){.kind = HM_MSG_recover, .recover = {.now = true}});
    if (hm_node_generation(node->node) == before) {
        return false;
    }
    sim_trace(&cluster->world, "%s: recovered at %llu", node->config.name.text,
              (unsigned long long)index);
    operator_begin_generation(cluster, hm_node_generation(node->node), index, position);
    writers_lose(cluster);
    return true;
}

static void bring_back(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->control_count; i++) {
        if (cluster->nodes[i].lost) {
            sim_after(&cluster->world, sim_between(&cluster->world, 10, BACK_AFTER_MS), come_back,
                      cluster, i);
        }
    }
}

/* Returns true if the node needs `control rejoin`. Old control nodes that formed a quorum before
 * they learned of the recovery are not fenced, but report the recovery. */
static bool has_to_rejoin(const struct hm_node *node)
{
    return hm_node_is_fenced(node) || hm_recovery_claim(node);
}

/* Polls until the survivor leads the new generation. A power cut can undo a recovery that was not
 * yet durable. */
static void poll_recovery(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)number;
    (void)bytes;
    struct cluster *cluster = context;
    struct cluster_node *survivor = &cluster->nodes[cluster->survivor];
    bool done = cluster->recoveries &&
                (!survivor->runs || hm_node_generation(survivor->node) == cluster->generation);
    if (!done && answers(survivor) && recover(cluster) && cluster->recoveries == 1) {
        bring_back(cluster);
    }
    if (cluster->recoveries == 0 && ++cluster->recovery_polls == PATIENCE) {
        bring_back(cluster); /* the survivor never joined, or its disk fails */
        return;
    }
    for (size_t i = 0; i < cluster->control_count && cluster->recoveries; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        if (i != cluster->survivor && answers(node) && has_to_rejoin(node->node) &&
            sim_chance(&cluster->world, 300)) {
            sim_trace(&cluster->world, "%s: is to rejoin", node->config.name.text);
            cluster_send_request(
                node, CONNECTION,
                &(struct hm_message){.kind = HM_MSG_rejoin, .rejoin = {.now = true}});
        }
    }
    if (!cluster->world.failed) {
        schedule_recovery_poll(cluster);
    }
}

static void start_anew(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    cluster_boot(context, (size_t)slot);
}

void operator_put_aside(struct cluster_node *node)
{
    static const char *const stay[] = {HM_NODE_KEY_FILE, HM_NODE_TRUSTED_FILE, NULL};
    sim_disk_put_aside(&node->disk, "identity", HM_NODE_REJOIN_FILE, stay);
    sim_after(&node->cluster->world, 100, start_anew, node->cluster, node->slot);
}

void operator_start(struct cluster *cluster)
{
    sim_after(&cluster->world, sim_between(&cluster->world, 4000, cluster->until), lose, cluster,
              0);
}

/* ---- keys ---- */

static void allow_lite_clients(struct cluster_node *leader)
{
    struct hm_label lite = {hm_name_of(HM_ROLE_LITE)};
    if (leader->cluster->lite_count &&
        !hm_authorization_allows_all_lites(hm_node_view(leader->node))) {
        cluster_send_request(leader, CONNECTION,
                             &HM_MSG(key_command, .what = HM_KEYS_ALLOW, .roles = &lite,
                                     .roles_count = 1, .timeout_ms = POLL_INTERVAL_MS));
    }
}

/* Starts a machine with an empty disk, and therefore with a new key and a new token. */
static void reinstall(struct cluster *cluster, struct cluster_node *node)
{
    sim_trace(&cluster->world, "%s: reinstalled", node->config.name.text);
    cluster_crash(cluster, node->slot, true);
    sim_net_died(&cluster->net, node->slot, false);
    sim_disk_wipe(&node->disk);
    cluster->reinstalled_controls += node->slot < cluster->control_count;
    node->config.bootstrap = false; /* the operator runs `join`, not `init` */
    cluster_boot(cluster, node->slot);
}

/* Returns the first slot that may be revoked. Control nodes are spared if the scenario already
 * loses control nodes or their data, because a further loss could destroy the quorum. So are the
 * nodes of a workload whose log has no voter to spare. */
static size_t first_revocable_slot(const struct cluster *cluster)
{
    bool spares_controls = cluster->recovers || cluster->founders || cluster->puts_aside;
    if (spares_controls) {
        return cluster->control_count;
    }
    return cluster->workload_node_count < 3 ? cluster->workload_node_count : 0;
}

/* Returns true if a majority of the replica's voters are members other than `name`. */
static bool has_quorum_without(const struct hm_named_log *replica, const struct hm_members *members,
                               const struct hm_name *name)
{
    size_t count;
    const struct hm_voter *voters =
        hm_raft_voters(hm_participant_raft(replica->participant), &count);
    size_t remaining = 0;
    HM_EACH(voters, count, voter) {
        const struct hm_member *member = hm_members_find(members, &voter->id);
        if (member && !hm_name_equal(&member->name, name)) {
            remaining++;
        }
    }
    return count == 0 || 2 * remaining > count;
}

/* Returns true if a writer's log may need the vote of `target`. `hivemind revoke` first moves such
 * a vote, or refuses (log_votes.h). The operator sends its request directly to the node, as with
 * --force, so the operator must spare the target itself. */
static bool is_vote_needed(const struct cluster_node *leader, const struct cluster_node *target)
{
    const struct cluster *cluster = leader->cluster;
    const struct hm_members *members = &hm_node_view(leader->node)->members;
    if (target->slot >= cluster->control_count) {
        return false;
    }
    /* A log has its voters as soon as its creation is proposed, but no replica yet. */
    if (HM_FIND(cluster->writers, WRITERS, writer, writer->requested && !writer->made)) {
        return true;
    }
    HM_EACH(cluster->nodes, cluster->control_count, control) {
        for (size_t i = 0; i < WRITERS && control->runs; i++) {
            const struct hm_named_log *replica =
                hm_named_logs_find(control->node, &cluster->writers[i].log);
            if (replica && !has_quorum_without(replica, members, &target->config.name)) {
                return true;
            }
        }
    }
    return false;
}

/* Now and then revokes a machine, and reinstalls it some time later. */
static void revoke_or_reinstall(struct cluster *cluster, struct cluster_node *leader)
{
    struct sim_world *world = &cluster->world;
    struct cluster_node *revoked =
        HM_FIND(cluster->nodes, cluster->count, one,
                one->runs && hm_authorization_is_revoked(hm_node_view(leader->node), &one->key));
    if (revoked && (world->now >= cluster->until || sim_chance(world, 200))) {
        reinstall(cluster, revoked);
    } else if (!revoked && world->now < cluster->until && sim_chance(world, 50)) {
        size_t slot = (size_t)sim_between(world, first_revocable_slot(cluster), cluster->count - 1);
        const struct hm_name *name = &cluster->nodes[slot].config.name;
        if (is_vote_needed(leader, &cluster->nodes[slot])) {
            sim_trace(world, "%s: not revoked, because a log needs its vote", name->text);
            return;
        }
        /* If a recovery has lost a reinstallation, the name stands for the previous key. The
         * machine would then need a new token, but the operator reinstalls only machines with a
         * revoked key. */
        if (cluster->recoveries && cluster->nodes[slot].may_be_revoked) {
            return;
        }
        cluster->nodes[slot].may_be_revoked = true;
        sim_trace(world, "%s: revoke", name->text);
        cluster_send_request(leader, CONNECTION,
                             &HM_MSG(key_command, .what = HM_KEYS_REVOKE, .name = *name,
                                     .timeout_ms = POLL_INTERVAL_MS));
    }
}

static void poll_keys(void *context, uint64_t, struct hm_bytes)
{
    struct cluster *cluster = context;
    HM_EACH(cluster->nodes, cluster->control_count, leader) {
        if (!answers(leader) || !hm_node_is_leader(leader->node)) {
            continue;
        }
        allow_lite_clients(leader);
        if (cluster->revokes && !cluster->calm && leader->runs) {
            revoke_or_reinstall(cluster, leader);
        }
    }
    if (!cluster->world.failed) {
        sim_after(&cluster->world, POLL_INTERVAL_MS, poll_keys, cluster, 0);
    }
}

void operator_start_keys(struct cluster *cluster)
{
    sim_after(&cluster->world, 0, poll_keys, cluster, 0);
}

/* ---- checks ---- */

void operator_check(struct cluster_node *node)
{
    uint64_t index = hm_node_view(node->node)->index;
    if (!hm_node_is_fenced(node->node)) {
        node->fenced = false;
    } else if (!node->fenced) {
        node->fenced = true;
        node->fenced_at = index;
    } else if (index != node->fenced_at) {
        sim_fail(&node->cluster->world, "%s: fenced at index %llu, now it has %llu",
                 node->config.name.text, (unsigned long long)node->fenced_at,
                 (unsigned long long)index);
    }
    if (node->fenced && hm_node_is_ready(node->node)) {
        sim_fail(&node->cluster->world, "%s: fenced, and serves", node->config.name.text);
    }
}

void operator_check_end(struct cluster *cluster)
{
    HM_EACH(cluster->nodes, cluster->count, node) {
        if (node->runs && node->node->trust->withholds_control) {
            sim_fail(&cluster->world, "%s works without role control", node->config.name.text);
        }
    }
    for (size_t i = 0; i < cluster->count && cluster->recoveries; i++) {
        const struct cluster_node *node = &cluster->nodes[i];
        if (node->runs && hm_node_generation(node->node) != cluster->generation) {
            sim_fail(&cluster->world, "%s is of another generation", node->config.name.text);
        }
    }
}
