#include "tests/sim/mass_failures.h"

#include "core/base/assert.h"
#include "tests/sim/cluster.h"

#include <string.h>

#define FIRST_MS    12000u /* time for all nodes to join */
#define KILLS_MS    1500u  /* from the first failure to the last */
#define SEEN_MS     5000u  /* time for all nodes to learn of the failures */
#define ELECTION_MS 4000u  /* extra time if the leader fails too */
#define BACK_MS     1000u  /* period in which some hosts restart */
#define KNOWN_MS    4000u  /* time for all nodes to learn of the restarts */
#define GAP_MS      6500u  /* between single failures, so that three never occur within 10 s */
#define OVER_MS     4000u  /* extra time after the brake expires */
#define WATCH_MS    200u

_Static_assert(KILLS_MS + SEEN_MS + ELECTION_MS + BACK_MS + KNOWN_MS < MASS_FAILURE_BRAKE_MIN_MS,
               "the brake still holds when some are back");

const char *mass_failure_service(size_t number)
{
    static const char *const names[MASS_FAILURE_SERVICES] = {"web", "api", "sql"};
    return names[number];
}

/* ---- the slots of the hosts ---- */

static struct mass_failure_host *host_in_slot(struct cluster *cluster, size_t slot)
{
    HM_ASSERT(slot < MASS_FAILURE_HOSTS_MAX);
    return &cluster->mass_failure.hosts[slot];
}

static size_t slot_count(const struct cluster *cluster)
{
    return cluster->count + cluster->lite_count;
}

static size_t first_host_slot(const struct cluster *cluster)
{
    return cluster->control_count + cluster->dns_count;
}

static unsigned services_of(struct cluster *cluster, size_t slot)
{
    const struct cluster_lite *lite = lite_at(cluster, slot);
    return lite ? lite->services : cluster->nodes[slot].services;
}

static struct hm_id id_at(struct cluster *cluster, size_t slot)
{
    const struct cluster_lite *lite = lite_at(cluster, slot);
    return lite ? lite->id : cluster->nodes[slot].id;
}

static const char *name_at(struct cluster *cluster, size_t slot)
{
    const struct cluster_lite *lite = lite_at(cluster, slot);
    return lite ? lite->name.text : cluster->nodes[slot].config.name.text;
}

/* ---- a node's view of one host ---- */

static const char *problem_of_view(struct cluster *cluster, size_t slot, const struct hm_view *view)
{
    const struct mass_failure_host *host = host_in_slot(cluster, slot);
    struct hm_id id = id_at(cluster, slot);
    struct hm_arena arena = {0};
    struct hm_host_state state;
    struct hm_braked braked;
    bool has = hm_view_host(view, &id, &arena, &state);
    bool marked = hm_view_braked(view, &id, &braked);
    bool member = hm_members_find(&view->members, &id) != NULL;
    hm_arena_fini(&arena);
    if (!host->away) {
        return !has ? "no config of" : marked ? "still marked" : NULL;
    }
    return member                  ? "still as a member"
           : host->held && !marked ? "not kept"
           : host->held && !has    ? "kept without its config"
           : !host->held && marked ? "kept without need"
           : !host->held && has    ? "left over"
                                   : NULL;
}

static const char *problem_of_catalog(struct cluster *cluster, size_t slot,
                                      const struct hm_catalog *catalog)
{
    const struct mass_failure_host *host = host_in_slot(cluster, slot);
    struct hm_id id = id_at(cluster, slot);
    const struct hm_catalog_host *served = hm_catalog_host(catalog, &id);
    if (host->away && !host->held) {
        return served ? "serves what is gone" : NULL;
    }
    return !served                               ? "does not serve"
           : served->braked != host->away        ? "serves, marked as it should not be,"
           : served->config->services_count == 0 ? "serves nothing of"
                                                 : NULL;
}

/* Checks that every running control node and consumer has the expected state of every host. */
static void check_all(struct cluster *cluster, const char *when)
{
    struct sim_world *world = &cluster->world;
    for (size_t i = 0; i < first_host_slot(cluster); i++) {
        const struct cluster_node *node = &cluster->nodes[i];
        const struct hm_catalog *catalog = node->runs ? hm_node_catalog(node->node) : NULL;
        for (size_t slot = first_host_slot(cluster); node->runs && slot < slot_count(cluster);
             slot++) {
            const char *problem = i < cluster->control_count
                                      ? problem_of_view(cluster, slot, hm_node_view(node->node))
                                      : problem_of_catalog(cluster, slot, catalog);
            if (problem) {
                sim_fail(world, "%s, %s: %s %s", when, node->config.name.text, problem,
                         name_at(cluster, slot));
            }
        }
    }
}

/* ---- one mass failure ---- */

static void start_round(void *context, uint64_t number, struct hm_bytes bytes);

static void crash_host(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    struct cluster_lite *lite = lite_at(cluster, (size_t)slot);
    bool power = sim_chance(&cluster->world, 500);
    if (lite) {
        lite_kill(lite);
    } else {
        cluster_crash(cluster, (size_t)slot, power);
        sim_net_died(&cluster->net, (size_t)slot, power);
    }
    host_in_slot(cluster, (size_t)slot)->away = slot >= first_host_slot(cluster);
}

static void come_back(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    struct cluster_lite *lite = lite_at(cluster, (size_t)slot);
    if (lite) {
        lite_boot(lite);
    } else {
        cluster_boot(cluster, (size_t)slot);
    }
    host_in_slot(cluster, (size_t)slot)->away = false;
}

/* Restarts the failed hosts that have `comes_back` set, or all failed hosts. */
static void bring_back(struct cluster *cluster, bool all)
{
    for (size_t slot = first_host_slot(cluster); slot < slot_count(cluster); slot++) {
        if (host_in_slot(cluster, slot)->away && (all || host_in_slot(cluster, slot)->comes_back)) {
            sim_after(&cluster->world, sim_between(&cluster->world, 0, BACK_MS), come_back, cluster,
                      slot);
        }
    }
}

static void round_is_over(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    for (size_t slot = first_host_slot(cluster); slot < slot_count(cluster); slot++) {
        host_in_slot(cluster, slot)->held = false;
    }
    cluster->mass_failure.over++;
    check_all(cluster, "when the brake has let go");
    bring_back(cluster, true);
    sim_after(&cluster->world, BACK_MS + 2 * KNOWN_MS, start_round, cluster, number);
}

static void some_are_back(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)number;
    (void)bytes;
    check_all(context, "when some are back");
}

static void all_is_seen(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)number;
    (void)bytes;
    struct cluster *cluster = context;
    check_all(cluster, "when all is seen");
    bring_back(cluster, false);
}

/* Computes which hosts the brake must hold. It holds a host if at least three hosts fail, including
 * more than half of the instances of one of that host's services. */
static void expect(struct cluster *cluster, bool together)
{
    size_t crash_count = 0;
    size_t all[MASS_FAILURE_SERVICES] = {0};
    size_t lost[MASS_FAILURE_SERVICES] = {0};
    for (size_t slot = first_host_slot(cluster); slot < slot_count(cluster); slot++) {
        crash_count += host_in_slot(cluster, slot)->crashes;
        for (size_t i = 0; i < MASS_FAILURE_SERVICES; i++) {
            bool has = services_of(cluster, slot) >> i & 1;
            all[i] += has;
            lost[i] += has && host_in_slot(cluster, slot)->crashes;
        }
    }
    for (size_t slot = first_host_slot(cluster); slot < slot_count(cluster); slot++) {
        struct mass_failure_host *host = host_in_slot(cluster, slot);
        for (size_t i = 0; i < MASS_FAILURE_SERVICES; i++) {
            bool has = services_of(cluster, slot) >> i & 1;
            host->held |=
                host->crashes && together && crash_count >= 3 && has && 2 * lost[i] > all[i];
        }
        if (host->crashes) {
            sim_trace(&cluster->world, "%s will crash%s", name_at(cluster, slot),
                      host->held ? ", and to be kept" : "");
        }
    }
}

/* Kills a random share of the hosts together, and sometimes the leader too. */
static hm_ms crash_together(struct cluster *cluster)
{
    struct sim_world *world = &cluster->world;
    uint32_t permille = (uint32_t)sim_between(world, 100, 1000);
    hm_ms seen = KILLS_MS + SEEN_MS;
    for (size_t slot = first_host_slot(cluster); slot < slot_count(cluster); slot++) {
        host_in_slot(cluster, slot)->crashes = sim_chance(world, permille);
        if (host_in_slot(cluster, slot)->crashes) {
            sim_after(world, sim_between(world, 0, KILLS_MS), crash_host, cluster, slot);
        }
    }
    for (size_t i = 0; i < cluster->control_count && sim_chance(world, 400); i++) {
        if (hm_node_is_leader(cluster->nodes[i].node)) {
            hm_ms at = sim_between(world, 0, KILLS_MS);
            sim_after(world, at, crash_host, cluster, i);
            sim_after(world, at + sim_between(world, 100, 3000), come_back, cluster, i);
            seen += ELECTION_MS;
            break;
        }
    }
    return seen;
}

static hm_ms crash_one_by_one(struct cluster *cluster)
{
    struct sim_world *world = &cluster->world;
    hm_ms at = 0;
    for (size_t slot = first_host_slot(cluster); slot < cluster->count && at < 3 * GAP_MS; slot++) {
        host_in_slot(cluster, slot)->crashes = true;
        sim_after(world, at, crash_host, cluster, slot);
        at += GAP_MS;
    }
    return at + SEEN_MS;
}

static void start_round(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    struct sim_world *world = &cluster->world;
    check_all(cluster, "when all is well");
    if (number == 0) {
        return;
    }
    bool together = sim_chance(world, 800);
    for (size_t slot = first_host_slot(cluster); slot < slot_count(cluster); slot++) {
        host_in_slot(cluster, slot)->crashes = false;
        host_in_slot(cluster, slot)->comes_back = sim_chance(world, 500);
    }
    hm_ms seen = together ? crash_together(cluster) : crash_one_by_one(cluster);
    expect(cluster, together);
    sim_after(world, seen, all_is_seen, cluster, 0);
    sim_after(world, seen + BACK_MS + KNOWN_MS, some_are_back, cluster, 0);
    sim_after(world, seen + cluster->brake_ms + OVER_MS, round_is_over, cluster, number - 1);
}

/* ---- continuous checks ---- */

/* Checks that a live host is never removed, not even because of reports from before its restart. */
static void check_member(struct cluster *cluster, size_t slot, const struct hm_view *view)
{
    struct mass_failure_host *host = host_in_slot(cluster, slot);
    struct hm_id id = id_at(cluster, slot);
    bool member = hm_members_find(&view->members, &id) != NULL;
    if (host->member && !host->away && !member) {
        sim_fail(&cluster->world, "%s is removed, and lives", name_at(cluster, slot));
    }
    host->member = member && !host->away;
}

/* Checks periodically that the brake never extends a host's deadline, and that no deadline exceeds
 * the brake's duration. */
static void watch(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    struct sim_world *world = &cluster->world;
    uint64_t wall = CLUSTER_WALL_START_MS + world->now;
    for (size_t i = 0; i < cluster->control_count; i++) {
        const struct cluster_node *node = &cluster->nodes[i];
        if (!node->runs || !hm_node_is_leader(node->node)) {
            continue;
        }
        for (size_t slot = first_host_slot(cluster); slot < slot_count(cluster); slot++) {
            struct hm_id id = id_at(cluster, slot);
            uint64_t *known = &host_in_slot(cluster, slot)->until_ms;
            struct hm_braked braked = {0};
            bool held = hm_view_braked(hm_node_view(node->node), &id, &braked);
            if (held && *known && braked.until_ms != *known) {
                sim_fail(world, "%s is held longer than was said", name_at(cluster, slot));
            } else if (held && (braked.until_ms > wall + cluster->brake_ms ||
                                braked.until_ms + OVER_MS < wall)) {
                sim_fail(world, "%s is held for too long", name_at(cluster, slot));
            }
            *known = held ? braked.until_ms : 0;
            check_member(cluster, slot, hm_node_view(node->node));
        }
    }
    sim_after(world, WATCH_MS, watch, cluster, number);
}

void mass_failures_check_view(struct cluster_node *node, const struct hm_view *view)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_HOSTS);
    struct hm_id id = {{0}};
    struct hm_braked braked;
    size_t expected = view->members.count; /* at most one config per host */
    size_t count = 0;
    struct hm_name name = {0};
    for (struct hm_lite lite; hm_view_next_lite(view, &name, &lite);) {
        expected++;
    }
    while (hm_view_next_braked(view, &id, &braked)) {
        struct hm_arena arena = {0};
        struct hm_host_state state;
        struct hm_lite lite;
        expected += !hm_view_lite(view, &braked.name, &lite);
        if (hm_members_find(&view->members, &id) || !hm_view_host(view, &id, &arena, &state)) {
            sim_fail(&node->cluster->world, "%s: %s is braked and a member, or not there",
                     node->config.name.text, braked.name.text);
        }
        hm_arena_fini(&arena);
    }
    for (size_t i = hm_records_after(&view->records, &scope, (struct hm_bytes){0});
         i < view->records.count && hm_name_equal(&view->records.items[i]->scope, &scope); i++) {
        count++;
    }
    if (count > expected) {
        sim_fail(&node->cluster->world, "%s: configs of hosts that are gone",
                 node->config.name.text);
    }
}

void mass_failures_start(struct cluster *cluster)
{
    struct sim_world *world = &cluster->world;
    for (size_t slot = first_host_slot(cluster); slot < slot_count(cluster); slot++) {
        unsigned services = (unsigned)sim_between(world, 1, (1u << MASS_FAILURE_SERVICES) - 1);
        struct cluster_lite *lite = lite_at(cluster, slot);
        *(lite ? &lite->services : &cluster->nodes[slot].services) = services;
    }
    sim_after(world, FIRST_MS, start_round, cluster, cluster->mass_failure.rounds);
    sim_after(world, FIRST_MS, watch, cluster, 0);
}

void mass_failures_check_end(struct cluster *cluster)
{
    if (cluster->mass_failure.over != cluster->mass_failure.rounds) {
        sim_fail(&cluster->world, "%zu of %zu mass failures have ended", cluster->mass_failure.over,
                 cluster->mass_failure.rounds);
    }
}
