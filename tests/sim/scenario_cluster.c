/* Named scenarios of whole clusters. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/gossip/swim_internal.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/module_internal.h"
#include "tests/node_inside.h"
#include "tests/sim/backup_restore.h"
#include "tests/sim/cluster.h"
#include "tests/sim/scenario.h"

#include <stdio.h>
#include <string.h>

#define STEP_MS 50u

static uint64_t cluster_of(const struct cluster_node *node)
{
    return node->runs ? hm_node_view(node->node)->cluster : 0;
}

/* The node that bootstrapped the cluster loses its data directory and restarts. It must join as a
 * new node, and must not bootstrap a second cluster. */
static void wipe(struct cluster *cluster)
{
    struct cluster_node *first_member = &cluster->nodes[0];
    uint64_t founded = cluster_of(first_member);
    struct hm_id old = first_member->id;
    cluster_crash(cluster, 0, true);
    sim_net_died(&cluster->net, 0, false);
    sim_disk_wipe(&first_member->disk);
    cluster_boot(cluster, 0);
    hm_ms end = cluster->world.now + 40000;
    while (cluster->world.now < end && !cluster->world.failed) {
        cluster_run(cluster, cluster->world.now + STEP_MS);
        uint64_t now_in = cluster_of(first_member);
        if (now_in != 0 && now_in != founded) {
            sim_fail(&cluster->world, "the founder founded a second cluster");
        }
    }
    if (hm_id_equal(&first_member->id, &old)) {
        sim_fail(&cluster->world, "the founder has its old id without its old directory");
    }
}

static struct cluster cluster;

static void begin_with(size_t dns_count)
{
    cluster.control_count = 3;
    cluster.dns_count = dns_count;
    cluster.host_count = 1;
    cluster.count = 4 + dns_count;
    cluster.calm = true;
    cluster.upgrades = false;
    cluster_start(&cluster);
}

static void begin(uint64_t seed, bool loud)
{
    cluster_init(&cluster, seed, loud);
    begin_with(1);
}

static void settle(void)
{
    cluster_run(&cluster, cluster.world.now + 10000);
    if (!cluster.world.failed) {
        cluster_check_end(&cluster); /* all nodes have joined */
    }
}

static bool finish(char why[256])
{
    bool passed = !cluster.world.failed;
    snprintf(why, 256, "%s", cluster.world.why);
    cluster_fini(&cluster);
    return passed;
}

bool scenario_wiped_bootstrap_node(uint64_t seed, bool loud, struct sim_totals *totals,
                                   char why[256])
{
    (void)totals;
    begin(seed, loud);
    settle();
    if (!cluster.world.failed) {
        wipe(&cluster);
        cluster_check_end(&cluster);
    }
    return finish(why);
}

/* ---- a boot that is not durable ---- */

/* Sends a command to the control socket and waits for the response. On success, returns true and
 * sets `index` to the event's index. */
static bool run_command(struct cluster_node *node, const struct hm_message *command,
                        uint64_t *index)
{
    struct hm_arena arena = {0};
    struct hm_message answer;
    hm_buf_clear(&cluster.reply);
    cluster_send_request(node, CLUSTER_CONNECTION, command);
    cluster_run(&cluster, cluster.world.now + 1000);
    bool ok = hm_message_decode_only(hm_buf_view(&cluster.reply), HM_MSG_answer, &arena, &answer) ==
                  HM_OK &&
              answer.answer.status == HM_OK;
    *index = ok ? answer.answer.index : 0;
    hm_arena_fini(&arena);
    return ok;
}

static void lose_power(size_t slot, bool full)
{
    cluster_crash(&cluster, slot, true);
    sim_net_died(&cluster.net, slot, false);
    cluster.nodes[slot].disk.full = full;
    cluster_boot(&cluster, slot);
    cluster_run(&cluster, cluster.world.now + 3000);
}

/* A control node starts with a full disk, receives requests to create logs, and loses power. It
 * restarts with the boot number that it could not persist. Its new requests must not be mistaken
 * for duplicates of the earlier requests. */
bool scenario_boot_not_persisted(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    struct hm_message create = {.kind = HM_MSG_log_create};
    struct hm_message emit = {.kind = HM_MSG_emit, .emit.name = hm_bytes_of_text("after")};
    uint64_t index;
    (void)totals;
    begin(seed, loud);
    settle();
    size_t slot = (size_t)sim_between(&cluster.world, 0, cluster.control_count - 1);
    struct cluster_node *node = &cluster.nodes[slot];
    if (!cluster.world.failed) {
        lose_power(slot, true);
    }
    for (unsigned i = 0; i < 4 && !cluster.world.failed; i++) {
        char name[8];
        snprintf(name, sizeof name, "log%u", i);
        create.log_create.name = hm_name_of(name);
        (void)run_command(node, &create, &index);
    }
    if (!cluster.world.failed) {
        lose_power(slot, false);
    }
    uint64_t known = cluster.highest;
    if (!cluster.world.failed && (!run_command(node, &emit, &index) || index <= known)) {
        sim_fail(&cluster.world, "%s: an event is taken for what was asked before",
                 node->config.name.text);
    }
    if (!cluster.world.failed) {
        settle();
    }
    return finish(why);
}

/* ---- a failure right after a restart ---- */

/* A control node commits its restart, and fails permanently before any observer has reached the
 * new boot. The cluster must still remove the node. */
bool scenario_failure_after_restart(uint64_t seed, bool loud, struct sim_totals *totals,
                                    char why[256])
{
    (void)totals;
    begin(seed, loud);
    settle();
    size_t slot = (size_t)sim_between(&cluster.world, 0, cluster.control_count - 1);
    struct cluster_node *victim = &cluster.nodes[slot];
    uint64_t first_incarnation = victim->node->swim.incarnation;
    lose_power(slot, false);
    settle();
    cluster_crash(&cluster, slot, true);
    sim_net_died(&cluster.net, slot, false);
    victim->gone = true;
    cluster_run(&cluster, cluster.world.now + STEP_MS); /* delivers the victim's last messages */
    HM_EACH(cluster.nodes, cluster.count, observer) {
        struct hm_swim_member *observed =
            observer->runs ? hm_swim_find(&observer->node->swim, &victim->id) : NULL;
        if (observed) {
            observed->incarnation = first_incarnation;
        }
    }
    cluster_run(&cluster, cluster.world.now + 20000);
    settle();
    return finish(why);
}

/* ---- an identity without the cluster ---- */

/* A control node is admitted, and killed before its identity file has the cluster ID. Its log has
 * other voters, so the node must request admission again instead of resuming a bootstrap. */
bool scenario_cluster_not_persisted(uint64_t seed, bool loud, struct sim_totals *totals,
                                    char why[256])
{
    (void)totals;
    begin(seed, loud);
    settle();
    size_t slot = (size_t)sim_between(&cluster.world, 0, cluster.control_count - 1);
    struct cluster_node *node = &cluster.nodes[slot];
    if (!cluster.world.failed) {
        struct hm_node_identity identity;
        struct hm_arena arena = {0};
        struct hm_buf bytes = {0};
        cluster_crash(&cluster, slot, false);
        sim_net_died(&cluster.net, slot, false);
        bool ok = hm_data_get_identity(*sim_disk_safe(&node->disk, "identity"), &arena, &identity);
        HM_ASSERT(ok);
        identity.cluster = 0;
        hm_data_put_identity(&bytes, &identity);
        hm_arena_fini(&arena);
        struct hm_disk_op op = {
            .kind = HM_DISK_REPLACE, .file = "identity", .bytes = hm_buf_view(&bytes)};
        enum hm_status status = sim_disk_do(&node->disk, &op, 1);
        HM_ASSERT(status == HM_OK);
        hm_buf_fini(&bytes);
        cluster_boot(&cluster, slot);
        settle();
    }
    return finish(why);
}

/* ---- a lease holder that fails together with its lite host ---- */

#define CRASH_ROUNDS 4u
#define RETENTION_MS 1000u /* time for a starting lite host to get a lease */
#define COMMIT_MS    8u    /* approximate time to commit that lease */
#define FORGOTTEN_MS 8000u /* time for a dead lite host to be removed */

static size_t leader(void)
{
    size_t slot = 0;
    while (slot + 1 < cluster.control_count && !hm_node_is_leader(cluster.nodes[slot].node)) {
        slot++;
    }
    return slot;
}

static void crash_and_restart(size_t slot)
{
    cluster_crash(&cluster, slot, sim_chance(&cluster.world, 500));
    sim_net_died(&cluster.net, slot, false);
    cluster_boot(&cluster, slot);
}

/* A lite host restarts, and dies as soon as it has a lease. Its lease holder and the leader crash
 * with it and restart immediately. The lease holder's request may be committed after the lease
 * holder has loaded the committed leases, or never. */
static void crash_together(struct cluster_lite *lite)
{
    struct sim_world *world = &cluster.world;
    lite_boot(lite);
    cluster_run(&cluster, world->now + RETENTION_MS);
    lite_kill(lite);
    lite_boot(lite);
    hm_ms end = world->now + RETENTION_MS;
    while (!lite->lease.is_held && world->now < end && sim_step(world)) {
    }
    cluster_run(&cluster, world->now + sim_between(world, 0, COMMIT_MS));
    lite_kill(lite);
    crash_and_restart((size_t)lite->lease.current.ip[3] - 1);
    crash_and_restart(leader());
    cluster_run(&cluster, world->now + FORGOTTEN_MS);
}

/* Checks continuously that the cluster knows the lite host while it is running, and only then. */
bool scenario_lease_holder_fails(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    (void)totals;
    cluster_init(&cluster, seed, loud);
    cluster.lite_count = 1;
    cluster.until = 0;
    begin_with(sim_between(&cluster.world, 1, 3));
    settle();
    for (size_t i = 0; i < CRASH_ROUNDS && !cluster.world.failed; i++) {
        crash_together(&cluster.lites[0]);
    }
    if (!cluster.world.failed) {
        cluster_check_end(&cluster);
    }
    return finish(why);
}

/* ---- a replay of the keepalive that obtained a lease ---- */

#define REPLAYS_MS 20000u /* covers the replays and checks after the death of a lite host */

/* An unknown lite host dies as soon as it has a lease, so its last keepalive has the challenge for
 * unknown hosts. The checks of lite hosts replay that keepalive after the lease has expired. */
bool scenario_first_keepalive_replayed(uint64_t seed, bool loud, struct sim_totals *totals,
                                       char why[256])
{
    struct sim_world *world = &cluster.world;
    (void)totals;
    cluster_init(&cluster, seed, loud);
    cluster.lite_count = 1;
    cluster.until = 0;
    begin_with(1);
    settle();
    struct cluster_lite *lite = &cluster.lites[0];
    lite_kill(lite);
    cluster_run(&cluster, world->now + cluster.brake_ms + REPLAYS_MS);
    lite_boot(lite);
    hm_ms deadline = world->now + RETENTION_MS;
    while (!lite->lease.is_held && world->now < deadline && sim_step(world)) {
    }
    lite_kill(lite);
    cluster_run(&cluster, world->now + cluster.brake_ms + REPLAYS_MS);
    return finish(why);
}

/* ---- votes that reach the wrong candidate ---- */

#define REDIRECTIONS 3u
#define ELECTION_MS  5000u

/* The leader commits an event that one follower lacks, and restarts. An attacker without keys then
 * redirects the former leader's messages for the current follower to the lagging follower. */
static void redirect_votes(void)
{
    size_t former = leader();
    size_t current = (former + 1) % cluster.control_count;
    size_t lagging = (former + 2) % cluster.control_count;
    uint64_t index;
    cluster.net.cut[former][lagging] = true;
    if (!run_command(&cluster.nodes[former], &HM_MSG(emit, .name = hm_bytes_of_text("committed")),
                     &index)) {
        sim_fail(&cluster.world, "two of three control nodes did not commit an event");
    }
    cluster_crash(&cluster, former, false);
    sim_net_died(&cluster.net, former, false);
    cluster.net.cut[current][former] = cluster.net.cut[current][lagging] = true;
    cluster.net.cut[lagging][former] = true;
    sim_net_lead(&cluster.net, former, current, lagging);
    cluster_boot(&cluster, former);
    cluster_run(&cluster, cluster.world.now + ELECTION_MS); /* all three nodes campaign */
    cluster.net.cut[current][former] = cluster.net.cut[current][lagging] = false;
    cluster_run(&cluster, cluster.world.now + ELECTION_MS);
    sim_net_heal(&cluster.net);
    settle();
}

/* Like the scenario `relayed`, but with whole nodes. Votes for one node must not elect another. */
bool scenario_votes_redirected(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    (void)totals;
    begin(seed, loud);
    settle();
    for (size_t i = 0; i < REDIRECTIONS && !cluster.world.failed; i++) {
        redirect_votes();
    }
    return finish(why);
}

/* ---- two releases ---- */

static void start_with(size_t slot, uint32_t feature)
{
    cluster_crash(&cluster, slot, false);
    sim_net_died(&cluster.net, slot, false);
    cluster.nodes[slot].config.feature = feature;
    sim_trace(&cluster.world, "%s: now with level %u", cluster.nodes[slot].config.name.text,
              feature);
    cluster_boot(&cluster, slot);
}

/* Checks that all control nodes have the feature level `wanted`, the lowest level of any member.
 * cluster_check verifies that their states agreed at every index. */
static void check_level(uint32_t wanted)
{
    for (size_t i = 0; i < cluster.control_count; i++) {
        const struct cluster_node *node = &cluster.nodes[i];
        if (!cluster.world.failed && hm_node_feature(node->node) != wanted) {
            sim_fail(&cluster.world, "%s: feature level %u, not %u", node->config.name.text,
                     hm_node_feature(node->node), wanted);
        }
    }
}

/* Upgrades a mixed cluster node by node, then restarts a control node with the older release. */
bool scenario_two_releases(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    const uint32_t old = HM_FEATURE_LEVEL;
    const uint32_t next = old + 1;
    (void)totals;
    begin(seed, loud);
    size_t last = (size_t)sim_between(&cluster.world, 0, cluster.count - 1);
    for (size_t i = 0; i < cluster.count; i++) {
        bool upgraded = i != last && sim_chance(&cluster.world, 500);
        cluster.nodes[i].config.feature = upgraded ? next : old;
    }
    settle();
    check_level(old);
    for (size_t i = 1; i <= cluster.count; i++) {
        size_t slot = (last + i) % cluster.count; /* `last` comes last */
        if (!cluster.world.failed && cluster.nodes[slot].config.feature == old) {
            start_with(slot, next);
            settle();
            check_level(slot == last ? next : old);
        }
    }
    size_t slot = (size_t)sim_between(&cluster.world, 0, cluster.control_count - 1);
    if (!cluster.world.failed) {
        start_with(slot, old);
        cluster_run(&cluster, cluster.world.now + 5000);
        if (cluster.nodes[slot].runs) {
            sim_fail(&cluster.world, "a release that lacks the level goes on");
        }
    }
    if (!cluster.world.failed) {
        start_with(slot, next);
        settle();
        check_level(next);
    }
    return finish(why);
}

/* ---- a lost majority ---- */

/* Recovers the survivor, and checks that it continues in a new epoch without losing events. */
static void recover(size_t survivor)
{
    struct cluster_node *node = &cluster.nodes[survivor];
    uint64_t had = hm_node_view(node->node)->index;
    cluster_send_request(node, 1,
                         &(struct hm_message){.kind = HM_MSG_recover, .recover = {.now = true}});
    cluster.generation = hm_node_generation(node->node);
    cluster.leader_count = 0;
    cluster_run(&cluster, cluster.world.now + 8000);
    const struct hm_view *view = hm_node_view(node->node);
    if (!cluster.world.failed && (view->epoch <= HM_EPOCH_RECOVERY || view->index <= had)) {
        sim_fail(&cluster.world, "%s: epoch %llu at %llu, it had %llu", node->config.name.text,
                 (unsigned long long)view->epoch, (unsigned long long)view->index,
                 (unsigned long long)had);
    }
}

/* Checks that all nodes outside the control plane have the survivor's epoch. */
static void check_followers(size_t survivor)
{
    uint64_t epoch = hm_node_view(cluster.nodes[survivor].node)->epoch;
    for (size_t i = cluster.control_count; i < cluster.count && !cluster.world.failed; i++) {
        const struct cluster_node *node = &cluster.nodes[i];
        if (hm_node_view(node->node)->epoch != epoch) {
            sim_fail(&cluster.world, "%s: epoch %llu, not %llu", node->config.name.text,
                     (unsigned long long)hm_node_view(node->node)->epoch,
                     (unsigned long long)epoch);
        }
    }
}

static void check_fenced(size_t survivor)
{
    for (size_t i = 0; i < cluster.control_count && !cluster.world.failed; i++) {
        const struct cluster_node *node = &cluster.nodes[i];
        if (i != survivor && !hm_node_is_fenced(node->node)) {
            sim_fail(&cluster.world, "%s goes on in the old generation", node->config.name.text);
        }
    }
}

/* Restarts the lost control nodes, first with their old disks, as a quorum of the old generation,
 * and finally without their old data. */
static void bring_back(size_t survivor)
{
    for (size_t i = 0; i < cluster.control_count && !cluster.world.failed; i++) {
        if (i != survivor) {
            cluster_boot(&cluster, i);
        }
    }
    if (!cluster.world.failed) {
        cluster_run(&cluster, cluster.world.now + 10000);
        check_fenced(survivor);
        check_followers(survivor);
    }
    for (size_t i = 0; i < cluster.control_count && !cluster.world.failed; i++) {
        if (i != survivor) {
            cluster_crash(&cluster, i, false);
            sim_net_died(&cluster.net, i, false);
            cluster_boot(&cluster, i);
        }
    }
    if (!cluster.world.failed) {
        cluster_run(&cluster, cluster.world.now + 1000);
        check_fenced(survivor); /* fencing survives a restart */
    }
    for (size_t i = 0; i < cluster.control_count && !cluster.world.failed; i++) {
        if (i != survivor) {
            cluster_crash(&cluster, i, true);
            sim_net_died(&cluster.net, i, false);
            sim_disk_wipe(&cluster.nodes[i].disk);
            cluster_boot(&cluster, i);
        }
    }
    if (!cluster.world.failed) {
        settle();
        settle();
        cluster_check_end(&cluster);
    }
}

/* Two of three control nodes are lost and the third is recovered. Then the two lost nodes
 * return. */
bool scenario_recovery(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    (void)totals;
    begin(seed, loud);
    settle();
    size_t survivor = (size_t)sim_between(&cluster.world, 0, cluster.control_count - 1);
    for (size_t i = 0; i < cluster.control_count && !cluster.world.failed; i++) {
        if (i != survivor) {
            cluster_crash(&cluster, i, sim_chance(&cluster.world, 500));
            sim_net_died(&cluster.net, i, false);
        }
    }
    if (!cluster.world.failed) {
        cluster_run(&cluster, cluster.world.now + 3000);
        recover(survivor);
        check_followers(survivor);
    }
    bring_back(survivor);
    return finish(why);
}

/* ---- all of the control plane is lost ---- */

/* Requests the next piece of a log from the node in `context`. */
static bool fetch_piece(void *context, const struct hm_backup_query *query, struct hm_buf *reply)
{
    struct cluster_node *node = context;
    hm_ms end = cluster.world.now + 5000;
    hm_buf_clear(&cluster.reply);
    cluster_send_request(node, CLUSTER_CONNECTION,
                         &(struct hm_message){.kind = HM_MSG_backup_query, .backup_query = *query});
    while (cluster.reply.size == 0 && cluster.world.now < end) {
        cluster_run(&cluster, cluster.world.now + STEP_MS);
    }
    hm_buf_append(reply, cluster.reply.data, cluster.reply.size);
    return cluster.reply.size > 0;
}

/* Restores the backup into the disk of a node that lost it. The node starts with a new key and id.
 */
static void restore(struct cluster_node *node, struct hm_bytes file)
{
    struct hm_label role = {.name = hm_name_of(node->role)};
    struct hm_member self = {.name = node->config.name,
                             .addr = node->config.addr,
                             .roles = &role,
                             .roles_count = 1,
                             .boot = 1,
                             .feature = node->config.feature};
    struct sim_restored restored;
    if (sim_restore(&cluster.world, file, &self, &node->disk, &restored)) {
        /* The node's admission is on the disk of the only voter, so it is committed. */
        cluster.joined[cluster.joined_count++] = self.id;
        cluster_boot(&cluster, node->slot);
        operator_begin_generation(&cluster, hm_node_generation(node->node), restored.index,
                                  restored.members_position);
    }
}

/* Takes a backup and continues. Then all control nodes are lost, and the backup is restored to the
 * empty disk of one node. Finally the other two nodes return as a quorum of the old generation. */
bool scenario_restore(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    struct hm_buf file = {0};
    (void)totals;
    begin(seed, loud);
    settle();
    size_t source = (size_t)sim_between(&cluster.world, 0, cluster.control_count - 1);
    size_t survivor = (size_t)sim_between(&cluster.world, 0, cluster.control_count - 1);
    if (!cluster.world.failed) {
        if (!sim_back_up(fetch_piece, &cluster.nodes[source], &file)) {
            sim_fail(&cluster.world, "%s hands out no backup",
                     cluster.nodes[source].config.name.text);
        }
        cluster_run(&cluster, cluster.world.now + sim_between(&cluster.world, 100, 8000));
    }
    for (size_t i = 0; i < cluster.control_count && !cluster.world.failed; i++) {
        cluster_crash(&cluster, i, sim_chance(&cluster.world, 500));
        sim_net_died(&cluster.net, i, false);
    }
    if (!cluster.world.failed) {
        cluster_run(&cluster, cluster.world.now + 1000);
        /* Until its first entry is on disk, the survivor has only the backup's member list. */
        struct sim_disk *disk = &cluster.nodes[survivor].disk;
        const struct sim_disk before = *disk;
        disk->latency_min = disk->latency_max = 300;
        restore(&cluster.nodes[survivor], hm_buf_view(&file));
        cluster_run(&cluster, cluster.world.now + 1000);
        disk->latency_min = before.latency_min;
        disk->latency_max = before.latency_max;
        cluster_run(&cluster, cluster.world.now + 7000);
        check_followers(survivor);
    }
    bring_back(survivor);
    hm_buf_fini(&file);
    return finish(why);
}
