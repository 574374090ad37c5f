/* Simulates the recovery of the control plane with hundreds of hosts, on a reliable network. Either
 * two of three control nodes are lost and the third continues alone, or all three are lost and a
 * new node starts from a backup. After the recovery, no live host may be removed or be missing from
 * DNS. All hosts must adopt the new generation within seconds, including hosts of the previous
 * release, which learn of it only from refusals. */
#include "tests/sim/mass_recovery.h"

#include "core/node/catalog/catalog.h"
#include "tests/node_inside.h"
#include "tests/sim/backup_restore.h"
#include "tests/sim/crowd.h"
#include "tests/sim/crowd_roles.h"

#include <stdio.h>

#define CONTROLS         3u
#define FIRST_HOST       4u /* after the control nodes and the consumer */
#define POLL_INTERVAL_MS 20u
#define IN_MS            20000u
#define FOLLOW_MS        5000u
#define GRACE_MS   10000u /* unresponsive hosts may only be lagging, and stay members this long */
#define SETTLE_MS  25000u /* hosts that died during the outage are removed by then */
#define LATE_HOSTS 8u     /* hosts that start after the backup, if there is one */

/* ---- roles ---- */

static const struct hm_module *const roles[] = {&crowd_control_role, &crowd_dns_role,
                                                &crowd_host_role};

static void configure(struct crowd_node *node, bool old)
{
    crowd_add_role(node, roles[node->slot < CONTROLS ? 0 : node->slot < FIRST_HOST ? 1 : 2], NULL);
    node->config.removal_brake_ms = 1;
    node->config.feature = old ? HM_FEATURE_LEVEL : HM_FEATURE_LEVEL + 1;
}

/* ---- checks ---- */

static void count_one(void *context, const struct hm_catalog_instance *instance)
{
    (void)instance;
    ++*(uint32_t *)context;
}

static uint32_t count_served(const struct crowd *crowd)
{
    uint32_t served = 0;
    struct hm_name web = hm_name_of("web");
    hm_catalog_instances(hm_node_catalog(crowd->nodes[CONTROLS].node), &web, count_one, &served);
    return served;
}

static uint32_t count_living(const struct crowd *crowd)
{
    uint32_t living = 0;
    for (uint32_t i = FIRST_HOST; i < crowd->count; i++) {
        living += crowd->nodes[i].runs;
    }
    return living;
}

/* Counts the hosts that are members in this control node's view. With `living`, counts only running
 * hosts. */
static uint32_t count_members(const struct crowd *crowd, uint32_t control, bool living)
{
    uint32_t count = 0;
    const struct hm_view *view = hm_node_view(crowd->nodes[control].node);
    for (uint32_t i = FIRST_HOST; i < crowd->count; i++) {
        struct hm_addr addr = crowd_addr(i);
        count += hm_members_find_addr(&view->members, &addr) && (!living || crowd->nodes[i].runs);
    }
    return count;
}

/* Counts the members in this control node's view whose machines do not respond. */
static uint32_t count_unresponsive(const struct crowd *crowd, uint32_t control)
{
    uint32_t count = 0;
    const struct hm_view *view = hm_node_view(crowd->nodes[control].node);
    for (uint32_t i = FIRST_HOST; i < crowd->count; i++) {
        struct hm_addr addr = crowd_addr(i);
        count += crowd->nodes[i].silent && hm_members_find_addr(&view->members, &addr);
    }
    return count;
}

static uint32_t count_followers(const struct crowd *crowd, uint64_t generation)
{
    uint32_t count = 0;
    for (uint32_t i = FIRST_HOST; i < crowd->count; i++) {
        const struct crowd_node *node = &crowd->nodes[i];
        count += node->runs && hm_node_generation(node->node) == generation;
    }
    return count;
}

/* Returns true if a host suspects a running host. Probes must work across generations. */
static bool has_false_suspicion(const struct crowd *crowd)
{
    HM_EACH(crowd->nodes + FIRST_HOST, crowd->count - FIRST_HOST, host) {
        if (!host->runs) {
            continue;
        }
        HM_EACH(host->node->swim.members, host->node->swim.count, member) {
            uint32_t slot = crowd_slot(&member->peer.addr);
            if (member->state == HM_SWIM_STATE_SUSPECT && slot >= FIRST_HOST &&
                crowd->nodes[slot].runs) {
                return true;
            }
        }
    }
    return false;
}

static void begin(struct crowd *crowd)
{
    struct sim_world *world = &crowd->world;
    /* The share of hosts that run the previous release. If there are any, the control nodes start
     * with the same feature level. */
    uint32_t old_permille = (uint32_t)sim_between(world, 0, 2) * 500;
    for (uint32_t i = 0; i < crowd->count; i++) {
        configure(&crowd->nodes[i],
                  i < CONTROLS ? old_permille > 0 : sim_chance(world, old_permille));
        if (i < crowd->count - LATE_HOSTS) {
            crowd_boot_after(&crowd->nodes[i],
                             i == 0 ? 0 : sim_between(world, 1000 * CROWD_MS, 3000 * CROWD_MS));
        }
    }
    crowd_run(crowd, 4000);
    while (!world->failed && count_served(crowd) < count_living(crowd)) {
        crowd_run(crowd, 100);
        if (crowd_now(crowd) > IN_MS) {
            sim_fail(world, "%u hosts of %u came in", count_served(crowd), count_living(crowd));
        }
    }
    crowd_run(crowd, 3000);
}

/* Repeats the recover command, which is refused until the node notices that it has lost its
 * quorum. */
static void recover(struct crowd_node *node)
{
    struct sim_world *world = &node->crowd->world;
    hm_ms end = crowd_now(node->crowd) + 5000;
    while (hm_node_generation(node->node) == 0 && !world->failed) {
        crowd_command(node, &(struct hm_message){.kind = HM_MSG_recover, .recover = {.now = true}});
        crowd_run(node->crowd, POLL_INTERVAL_MS);
        if (crowd_now(node->crowd) > end) {
            sim_fail(world, "%s does not recover", node->config.name.text);
        }
    }
}

static bool fetch_piece(void *context, const struct hm_backup_query *query, struct hm_buf *reply)
{
    struct crowd_node *node = context;
    struct crowd *crowd = node->crowd;
    crowd_command(node, &(struct hm_message){.kind = HM_MSG_backup_query, .backup_query = *query});
    for (hm_ms waited = 0; !crowd->reply.size && waited < 5000; waited++) {
        crowd_run(crowd, 1);
    }
    hm_buf_append(reply, crowd->reply.data, crowd->reply.size);
    return reply->size > 0;
}

/* Starts hosts that join after the backup was taken. */
static void add_hosts(struct crowd *crowd, uint32_t count)
{
    for (uint32_t i = crowd->count - LATE_HOSTS; i < crowd->count - LATE_HOSTS + count; i++) {
        crowd_boot(&crowd->nodes[i]);
    }
    crowd_run(crowd, 3000);
}

static void restore(struct crowd_node *node, struct hm_bytes file)
{
    struct sim_restored restored;
    struct hm_label role = {.name = hm_name_of("control")};
    struct hm_member self = {.name = node->config.name,
                             .addr = node->config.addr,
                             .roles = &role,
                             .roles_count = 1,
                             .boot = 1,
                             .feature = node->config.feature};
    if (sim_restore(&node->crowd->world, file, &self, &node->disk, &restored)) {
        crowd_boot(node);
    }
}

/* Checks the hosts periodically, during and after their change to the new generation. */
static void watch(struct crowd *crowd, uint32_t survivor, bool restores)
{
    struct sim_world *world = &crowd->world;
    hm_ms begun = crowd_now(crowd);
    uint32_t living = count_living(crowd);
    uint64_t generation = hm_node_generation(crowd->nodes[survivor].node);
    uint32_t unresponsive = count_unresponsive(crowd, survivor);
    hm_ms followed = 0;
    while (!world->failed && crowd_now(crowd) < begun + SETTLE_MS) {
        crowd_run(crowd, POLL_INTERVAL_MS);
        uint32_t in = count_members(crowd, survivor, true);
        uint32_t served = count_served(crowd);
        uint32_t follow = count_followers(crowd, generation);
        /* Hosts that are not in the backup must rejoin, but must stay in service meanwhile. */
        uint32_t least = restores && !followed ? 0 : living;
        if (in < least || served < living) {
            sim_fail(world, "%u of %u hosts that live are members, %u are served", in, living,
                     served);
        } else if (crowd_now(crowd) < begun + GRACE_MS &&
                   count_unresponsive(crowd, survivor) < unresponsive) {
            sim_fail(world, "an unresponsive host was removed during its grace period");
        } else if (!followed && has_false_suspicion(crowd)) {
            sim_fail(world, "a running host is suspected");
        } else if (!followed && follow == living) {
            followed = crowd_now(crowd) - begun;
            sim_trace(world, "all %u hosts follow after %u ms", living, (unsigned)followed);
        } else if (!followed && crowd_now(crowd) > begun + FOLLOW_MS) {
            sim_fail(world, "only %u of %u hosts follow", follow, living);
        }
    }
    if (!world->failed && count_members(crowd, survivor, false) != living) {
        sim_fail(world, "%u hosts are members, %u live", count_members(crowd, survivor, false),
                 living);
    }
}

static void lose_and_recover(struct crowd *crowd)
{
    struct sim_world *world = &crowd->world;
    struct hm_buf backup = {0};
    uint32_t survivor = (uint32_t)sim_between(world, 0, CONTROLS - 1);
    bool restores = sim_chance(world, 330);
    if (restores && !sim_back_up(fetch_piece, &crowd->nodes[survivor], &backup)) {
        sim_fail(world, "no backup is made");
    }
    add_hosts(crowd, (uint32_t)sim_between(world, 0, LATE_HOSTS));
    for (uint32_t i = 0; i < CONTROLS; i++) {
        if (i != survivor || restores) {
            crowd_kill(&crowd->nodes[i], sim_chance(world, 500));
        }
    }
    crowd_run(crowd, sim_between(world, 100, 5000));
    for (uint64_t i = sim_between(world, 0, 3); i > 0; i--) {
        uint32_t slot = (uint32_t)sim_between(world, FIRST_HOST, crowd->count - 1);
        if (crowd->nodes[slot].runs) {
            crowd_kill(&crowd->nodes[slot], sim_chance(world, 500));
        }
    }
    if (restores) {
        restore(&crowd->nodes[survivor], hm_buf_view(&backup));
    } else {
        recover(&crowd->nodes[survivor]);
    }
    hm_buf_fini(&backup);
    if (!world->failed) {
        watch(crowd, survivor, restores);
    }
}

bool sim_crowd(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    struct crowd crowd;
    struct hm_random random;
    hm_random_init(&random, ~seed);
    uint32_t hosts =
        hm_random_chance(&random, 100) ? 1000 : (uint32_t)hm_random_between(&random, 200, 400);
    crowd_init(&crowd, seed, loud, FIRST_HOST + hosts, CONTROLS);
    crowd.jitter_us = 2 * CROWD_MS;
    begin(&crowd);
    if (!crowd.world.failed) {
        lose_and_recover(&crowd);
    }
    totals->runs++;
    totals->ms += crowd_now(&crowd);
    totals->messages += crowd.counters.messages;
    totals->agreed += crowd.count;
    totals->failed += crowd.world.failed;
    snprintf(why, 256, "%s", crowd.world.why);
    bool failed = crowd.world.failed;
    crowd_fini(&crowd);
    return !failed;
}
