/* Named scenarios of a replicated log, step by step. The engines themselves decide how to react. */
#include "tests/sim/scenario.h"
#include "core/log/raft/raft_internal.h"
#include "tests/sim/replicated_log.h"
#include "tests/sim/run.h"

#include <stdio.h>
#include <string.h>

#define BY_HAND 3u /* the client number for the scenario's own appends */
#define SLOW_MS 5000u

/* Fails the run if a precondition of the scenario does not hold. */
static void need(struct group *group, bool condition, const char *what)
{
    if (!condition) {
        sim_fail(&group->world, "the scene is not set: %s", what);
    }
}

static void run_for(struct group *group, hm_ms time)
{
    group_run(group, group->world.now + time);
}

/* Cuts all links except those between the nodes in the bit mask `set`. */
static void connect_only(struct group *group, unsigned set)
{
    for (size_t a = 0; a < group->options.nodes; a++) {
        for (size_t b = 0; b < group->options.nodes; b++) {
            group->net.cut[a][b] = !(set >> a & 1) || !(set >> b & 1);
        }
    }
}

static unsigned bit(const struct group_node *node)
{
    return 1u << node->slot;
}

/* Runs until a node becomes the leader in a term greater than `above`, and returns that node. */
static struct group_node *next_leader(struct group *group, uint64_t above)
{
    hm_ms end = group->world.now + 10000;
    while (group->world.now < end && sim_step(&group->world)) {
        struct group_node *leader = group_leader(group);
        if (leader && hm_raft_term(leader->raft) > above) {
            return leader;
        }
    }
    need(group, false, "nobody leads");
    return NULL;
}

static void append(struct group_node *node, uint64_t seq)
{
    struct group *group = node->group;
    struct hm_submission request = {.session = group_session(BY_HAND, GROUP_WALL_START_MS),
                                    .seq = seq};
    enum hm_status status = hm_participant_propose(node->log, group_now(node), &request);
    need(group, status == HM_OK, "the leader refuses to append");
    group_pump(node);
}

/* Starts a group of voters without faults. Returns the leader, or NULL. */
static struct group_node *begin(struct group *group, uint64_t seed, bool loud, size_t nodes)
{
    group_init(group, seed, loud);
    group->options = (struct group_options){.nodes = nodes,
                                            .datagrams = true,
                                            .segment_bytes = 4096,
                                            .pause_max = 60,
                                            .until = HM_NEVER - 100000};
    group->client_count = 0;
    group_start(group);
    group_run(group, 30000);
    size_t voting = 0;
    for (size_t i = 0; i < group->checker.member_count; i++) {
        voting += group->checker.voting[i];
    }
    struct group_node *leader = group_leader(group);
    need(group, voting == nodes && leader, "all vote, one leads");
    return group->world.failed ? NULL : leader;
}

/* Heals all faults, lets the clients run, and checks that all nodes agree. */
static bool finish(struct group *group, char why[256])
{
    if (!group->world.failed) {
        sim_net_heal(&group->net);
        for (size_t i = 0; i < group->options.nodes; i++) {
            group->nodes[i].disk.latency_min = 0;
            group->nodes[i].disk.latency_max = 4;
            group_boot(group, i);
        }
        group->options.until = group->world.now;
        if (group->client_count == 0) {
            group->client_count = 1;
            group->clients[0] = (struct group_client){.group = group};
            client_start(&group->clients[0]);
        }
        run_for(group, 14000);
        group_check_end(group);
    }
    bool passed = !group->world.failed;
    snprintf(why, 256, "%s", group->world.why);
    group_fini(group);
    return passed;
}

/* Raft paper, figure 8: an entry of an older term on a majority of the disks is not committed. */
static void figure_8(struct group *group, struct group_node *a)
{
    /* a: the leader replicates an entry to one follower. */
    struct group_node *b = &group->nodes[a->slot == 0];
    uint64_t before = hm_raft_last_index(a->raft);
    connect_only(group, bit(a) | bit(b));
    append(a, 1);
    run_for(group, 60);
    need(group, hm_raft_last_index(b->raft) == before + 1, "b has the entry");

    /* b: the other nodes elect a leader, which writes another entry at that index and is cut
     * off. */
    group_crash(group, a->slot, false);
    connect_only(group, ~(bit(a) | bit(b)));
    struct group_node *e = next_leader(group, hm_raft_term(b->raft));
    if (!e) {
        return;
    }
    for (size_t i = 0; i < group->options.nodes; i++) {
        if (i != e->slot && i != b->slot) {
            group_crash(group, i, false);
        }
    }
    run_for(group, 60);
    uint64_t term = hm_raft_term(e->raft);
    need(group, hm_raft_last_index(e->raft) == before + 1, "e has another entry");
    group_crash(group, e->slot, false);

    /* c: a node with the first entry becomes the leader and replicates it to a third disk. The
     * leader's own entry reaches only two disks, because one disk is now slow. */
    size_t third = 0;
    while (third == a->slot || third == b->slot || third == e->slot) {
        third++;
    }
    struct group_node *c = &group->nodes[third];
    connect_only(group, bit(a) | bit(b) | bit(c));
    group_boot(group, a->slot);
    group_boot(group, third);
    struct group_node *leader = next_leader(group, hm_raft_term(b->raft));
    if (!leader) {
        return;
    }
    b = leader == b ? a : b;
    a = leader;
    b->disk.latency_min = b->disk.latency_max = SLOW_MS;
    need(group, hm_raft_term(a->raft) > term, "a leads in a newer term than e did");
    run_for(group, 400);
    need(group, hm_raft_last_index(c->raft) == before + 2, "c has both entries");

    /* d: these nodes crash, and the slow disk loses the newer entry. Node e wins the election and
     * overwrites the first entry. */
    sim_disk_lose(&b->disk);
    group_crash(group, a->slot, true);
    group_crash(group, b->slot, true);
    group_crash(group, third, true);
    b->disk.latency_min = b->disk.latency_max = 0;
    connect_only(group, ~(bit(a) | bit(c)));
    for (size_t i = 0; i < group->options.nodes; i++) {
        if (i != a->slot && i != third) {
            group_boot(group, i);
        }
    }
    struct group_node *last = next_leader(group, term);
    need(group, last == e, "e leads again");
    run_for(group, 500);
    need(group, e->machine.applied > before && e->machine.last_seq[BY_HAND] == 0,
         "e's entry took the place");
}

/* Neither a leader nor a follower may count toward a quorum before the entry is on its disk. */
static void unpersisted(struct group *group, struct group_node *a)
{
    for (uint64_t round = 1; round <= 2 && a; round++) {
        struct group_node *b = &group->nodes[(a->slot + 1) % 3];
        struct group_node *c = &group->nodes[(a->slot + 2) % 3];
        struct group_node *slow = round == 1 ? a : b;
        uint64_t last = hm_raft_last_index(a->raft);
        connect_only(group, bit(a) | bit(b));
        slow->disk.latency_min = slow->disk.latency_max = SLOW_MS;
        append(a, round);
        run_for(group, 60);
        need(group, hm_raft_last_index(b->raft) > last, "b has the entry");
        if (a->machine.last_seq[BY_HAND] == round) {
            sim_fail(&group->world, "an entry on one disk of three was committed");
        }
        /* The node with the durable entry goes down. The others elect a leader that may lack the
         * entry. */
        group_crash(group, slow->slot, true);
        slow->disk.latency_min = slow->disk.latency_max = 0;
        group_boot(group, slow->slot);
        group_crash(group, slow == a ? b->slot : a->slot, false);
        connect_only(group, bit(slow) | bit(c));
        a = next_leader(group, hm_raft_term(slow->raft));
        run_for(group, 500);
        for (size_t i = 0; i < group->options.nodes; i++) {
            group_boot(group, i);
        }
        sim_net_heal(&group->net);
        run_for(group, 2000);
        a = a ? group_leader(group) : NULL;
    }
}

/* Raft paper, 5.4.1: a leader's unreplicated entries make its log longer, but not more up to
 * date. */
static void longer_log(struct group *group, struct group_node *a)
{
    connect_only(group, ~bit(a));
    for (uint64_t i = 1; i <= 5; i++) {
        append(a, i);
    }
    struct group_node *b = next_leader(group, hm_raft_term(a->raft));
    if (!b) {
        return;
    }
    append(b, 1);
    run_for(group, 500);
    need(group, b->machine.last_seq[BY_HAND] == 1, "an entry is committed without a");
    need(group, hm_raft_last_index(a->raft) > hm_raft_last_index(b->raft), "a's log is longer");
    uint64_t term = hm_raft_term(b->raft);
    group_crash(group, b->slot, false);
    connect_only(group, ~bit(b));
    if (next_leader(group, term) == a) {
        sim_fail(&group->world, "a longer log wins over a newer one");
    }
    run_for(group, 500);
}

static bool has_converged(struct group *group)
{
    const struct group_node *leader = group_leader(group);
    bool converged = leader != NULL;
    for (size_t i = 0; converged && i < group->options.nodes; i++) {
        const struct group_node *node = &group->nodes[i];
        converged =
            node->runs && hm_raft_is_current(node->raft) &&
            (node == leader || hm_raft_is_caught_up(leader->raft, &node->raft->config.self.id));
    }
    return converged;
}

static void settle(struct group *group)
{
    hm_ms end = group->world.now + 10000;
    while (group->world.now < end && !has_converged(group) && sim_step(&group->world)) {
    }
    if (!has_converged(group)) {
        sim_fail(&group->world, "a node does not catch up");
    }
}

static void restart(struct group *group, size_t slot)
{
    group_crash(group, slot, sim_chance(&group->world, 500));
    run_for(group, sim_between(&group->world, 0, 2000));
    group_boot(group, slot);
}

/* While clients append, takes a snapshot of a node's disk and later rolls the disk back. The node
 * may restart and the leader may change in between. Once the node has caught up, any other node may
 * fail. */
static void set_back(struct group *group, struct group_node *a)
{
    static struct sim_image image;
    struct sim_world *world = &group->world;
    size_t nodes = group->options.nodes;
    group->client_count = 2;
    for (size_t i = 0; i < group->client_count; i++) {
        group->clients[i] = (struct group_client){.group = group, .number = i};
        client_start(&group->clients[i]);
    }
    for (size_t round = 0; round < 6 && a && !world->failed; round++) {
        size_t slot = (size_t)sim_between(world, 0, nodes - 1);
        size_t other = (slot + 1 + (size_t)sim_between(world, 0, nodes - 2)) % nodes;
        struct group_node *node = &group->nodes[slot];
        sim_disk_copy(&node->disk, &image);
        run_for(group, sim_between(world, 0, 3000));
        if (sim_chance(world, 500)) {
            restart(group, slot);
            settle(group);
        }
        group_crash(group, slot, sim_chance(world, 500));
        run_for(group, sim_between(world, 0, 2000));
        if (sim_chance(world, 500)) {
            restart(group, other);
            run_for(group, 3000);
        }
        sim_trace(world, "node %zu: set back", slot);
        sim_disk_set_back(&node->disk, &image);
        node->promise = (struct group_promise){0};
        node->set_back = true;
        group_boot(group, slot);
        settle(group);
        restart(group, other);
        settle(group);
    }
    sim_image_fini(&image);
}

/* A leader with a full disk steps down, and catches up when space is available again. */
static void full_disk(struct group *group, struct group_node *a)
{
    group->client_count = 2;
    for (size_t i = 0; i < group->client_count; i++) {
        group->clients[i] = (struct group_client){.group = group, .number = i};
        client_start(&group->clients[i]);
    }
    run_for(group, 1000);
    a = group_leader(group);
    need(group, group->acked > 0 && a, "clients are served");
    if (!a) {
        return;
    }
    a->disk.full = true;
    run_for(group, 5000);
    uint64_t acked = group->acked;
    run_for(group, 3000);
    struct group_node *leader = group_leader(group);
    need(group, hm_logs_disk_failed(a->logs), "the disk is full");
    if (!leader || leader == a) {
        sim_fail(&group->world, "a full disk keeps the lead");
    } else if (group->acked == acked) {
        sim_fail(&group->world, "nobody is served beside a full disk");
    }
    a->disk.full = false;
}

/* An attacker without keys redirects one node's messages for a second node to a third node, which
 * lacks committed entries. Votes for the second node must not elect the third. */
static void relayed(struct group *group, struct group_node *a)
{
    for (uint64_t round = 1; round <= 12 && a && !group->world.failed; round++) {
        struct group_node *b = &group->nodes[(a->slot + 1) % 3];
        struct group_node *c = &group->nodes[(a->slot + 2) % 3];
        uint64_t term = hm_raft_term(a->raft);
        connect_only(group, bit(a) | bit(b));
        append(a, round);
        run_for(group, 200);
        need(group, a->machine.last_seq[BY_HAND] == round, "two have committed an entry");
        need(group, c->machine.last_seq[BY_HAND] < round, "the third lacks it");
        group_crash(group, a->slot, false);
        sim_net_heal(&group->net);
        sim_net_lead(&group->net, a->slot, b->slot, c->slot);
        group_boot(group, a->slot);
        (void)next_leader(group, term);
        run_for(group, 300);
        sim_net_heal(&group->net);
        run_for(group, 3000);
        a = group_leader(group);
    }
}

static bool run_figure_8(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    static struct group group;
    (void)totals;
    struct group_node *leader = begin(&group, seed, loud, 5);
    if (leader) {
        figure_8(&group, leader);
    }
    return finish(&group, why);
}

static bool run_unpersisted(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    static struct group group;
    (void)totals;
    struct group_node *leader = begin(&group, seed, loud, 3);
    if (leader) {
        unpersisted(&group, leader);
    }
    return finish(&group, why);
}

static bool run_longer_log(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    static struct group group;
    (void)totals;
    struct group_node *leader = begin(&group, seed, loud, 3);
    if (leader) {
        longer_log(&group, leader);
    }
    return finish(&group, why);
}

static bool run_full_disk(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    static struct group group;
    (void)totals;
    struct group_node *leader = begin(&group, seed, loud, 3);
    if (leader) {
        full_disk(&group, leader);
    }
    return finish(&group, why);
}

static bool run_rollback(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    static struct group group;
    (void)totals;
    struct group_node *leader = begin(&group, seed, loud, seed % 2 ? 3 : 5);
    if (leader) {
        set_back(&group, leader);
    }
    return finish(&group, why);
}

static bool run_relayed(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    static struct group group;
    (void)totals;
    struct group_node *leader = begin(&group, seed, loud, 3);
    if (leader) {
        relayed(&group, leader);
    }
    return finish(&group, why);
}

const struct sim_kind sim_core_scenarios[] = {
    {"figure_8", run_figure_8},
    {"unpersisted", run_unpersisted},
    {"longer_log", run_longer_log},
    {"full_disk", run_full_disk},
    {"rollback", run_rollback},
    {"relayed", run_relayed},
    {"wiped_bootstrap_node", scenario_wiped_bootstrap_node},
    {"boot_not_persisted", scenario_boot_not_persisted},
    {"failure_after_restart", scenario_failure_after_restart},
    {"node_rollback", scenario_node_rollback},
    {"first_keepalive_replayed", scenario_first_keepalive_replayed},
    {"control_revoked", scenario_control_revoked},
    {"replaced", scenario_replaced},
    {"role_returns", scenario_role_returns},
    {"role_ends_offline", scenario_role_ends_offline},
    {"cluster_not_persisted", scenario_cluster_not_persisted},
    {"two_releases", scenario_two_releases},
    {"votes_redirected", scenario_votes_redirected},
    {"lease_holder_fails", scenario_lease_holder_fails},
    {"recovery", scenario_recovery},
    {"restore", scenario_restore},
    {0},
};

int sim_scenario(const char *name, uint64_t seed)
{
    if (!name) {
        for (size_t i = 0; sim_scenario_at(i); i++) {
            printf("%s\n", sim_scenario_at(i)->name);
        }
        return 0;
    }
    const struct sim_kind *scenario = sim_scenario_find(name);
    if (!scenario) {
        fprintf(stderr, "sim: no scenario \"%s\"\n", name);
        return 2;
    }
    char why[256];
    bool passed = scenario->run(seed, true, NULL, why);
    printf("%s: %s\n", name, passed ? "as it should be" : why);
    return !passed;
}
