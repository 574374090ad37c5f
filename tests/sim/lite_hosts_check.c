/* Checks the invariants of lite hosts. */
#include "core/base/assert.h"
#include "core/push/lite_leases.h"
#include "tests/node_inside.h"
#include "tests/sim/cluster.h"

#include <string.h>

#define SETTLED_MS 15000u /* from the end of the faults until all live hosts are known */
#define KNOWN_MS   5000u  /* time for a change to reach all nodes, without faults */
/* Extra time after a lease expires; the brake starts when the last lease expires. */
#define GONE_MS     8000u
#define COME_MS     16000u /* from the end of the faults until a lease holder joins */
#define GO_MS       24000u /* from the end of the faults until a lease holder leaves */
#define REPEATED_MS 300u
#define WATCH_MS    100u
#define MOVED_MS    7500u /* time for that lease holder's leases to move */

bool lites_clock_is_wrong(const struct cluster *cluster, const struct hm_id *id)
{
    for (size_t i = 0; i < cluster->lite_count; i++) {
        if (hm_id_equal(&cluster->lites[i].id, id)) {
            return cluster->lites[i].clock_is_wrong;
        }
    }
    return false;
}

size_t lites_running(const struct cluster *cluster)
{
    size_t count = 0;
    for (size_t i = 0; i < cluster->lite_count; i++) {
        count += cluster->lites[i].runs;
    }
    return count;
}

static hm_ms gone_after(const struct cluster_lite *lite)
{
    return 3 * (hm_ms)lite->interval_ms + lite->cluster->brake_ms + GONE_MS;
}

static bool can_hold_leases(const struct cluster_node *node)
{
    return strcmp(node->role, "dns") == 0;
}

/* Returns the leader's view, or NULL if there is no leader. */
static const struct hm_view *leaders_view(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->control_count; i++) {
        const struct cluster_node *node = &cluster->nodes[i];
        if (node->runs && hm_node_is_leader(node->node)) {
            return hm_node_view(node->node);
        }
    }
    return NULL;
}

/* Returns the lite host's lease holder according to the leader, or NULL. */
static struct cluster_node *lease_holder_of(const struct cluster_lite *lite)
{
    struct cluster *cluster = lite->cluster;
    const struct hm_view *view = leaders_view(cluster);
    struct hm_lite known;
    if (!view || !hm_view_lite(view, &lite->name, &known)) {
        return NULL;
    }
    for (size_t at = 0; at < cluster->count; at++) {
        if (cluster->nodes[at].runs && hm_id_equal(&cluster->nodes[at].id, &known.lease_holder)) {
            return &cluster->nodes[at];
        }
    }
    return NULL;
}

/* ---- a node's view of one lite host ---- */

/* Returns how the config differs from the lite host's actual config, or NULL if they match. */
static const char *problem_of_config(const struct cluster_lite *lite,
                                     const struct hm_host_config *config)
{
    struct hm_addr addr = lite_addr(lite);
    if (config->services_count == 0 || config->services[0].port != lite->port) {
        return "another config";
    }
    return config->addresses_count == 1 && hm_addr_same_ip(&config->addresses[0].addr, &addr)
               ? NULL
               : "another address";
}

static bool same_version(const struct hm_version *a, const struct hm_version *b)
{
    return a->boot == b->boot && a->seq == b->seq;
}

static const char *problem_of_view(const struct cluster_lite *lite, const struct hm_view *view)
{
    struct hm_arena arena = {0};
    struct hm_lite known;
    struct hm_host_state state;
    struct hm_message message;
    struct hm_addr addr = lite_addr(lite);
    const char *problem = "no record";
    bool has_host = hm_view_host(view, &lite->id, &arena, &state);
    bool has_record = hm_view_lite(view, &lite->name, &known);
    if (!lite->runs) {
        problem = has_host || has_record ? "a record of one that is gone" : NULL;
    } else if (has_record && has_host &&
               hm_message_decode_only(state.config, HM_MSG_host_config, &arena, &message) ==
                   HM_OK) {
        problem = !same_version(&state.version, &lite->lease.version) ? "another version"
                  : !hm_addr_same_ip(&known.addr, &addr)
                      ? "a record with another address"
                      : problem_of_config(lite, &message.host_config);
    }
    hm_arena_fini(&arena);
    return problem;
}

static const char *problem_of_catalog(const struct cluster_lite *lite,
                                      const struct hm_catalog *catalog)
{
    const struct hm_catalog_host *host = hm_catalog_host(catalog, &lite->id);
    if (!lite->runs || !host) {
        return lite->runs ? "nothing to serve" : host ? "still to serve" : NULL;
    }
    return host->braked ? "it marked"
           : !same_version(&host->version, &lite->lease.version)
               ? "another version to serve"
               : problem_of_config(lite, host->config);
}

static bool has_lease(const struct cluster_node *node, const struct cluster_lite *lite)
{
    const struct hm_lite_leases *leases = hm_node_leases(node->node);
    for (size_t i = 0; i < leases->count; i++) {
        if (hm_id_equal(&leases->entries[i].id, &lite->id)) {
            return leases->entries[i].lease != NULL;
        }
    }
    return false;
}

static void check_lease(const struct cluster_lite *lite, const struct cluster_node *node)
{
    bool has = has_lease(node, lite);
    bool should = lite->runs && lease_holder_of(lite) == node;
    if (has != should) {
        sim_fail(&lite->cluster->world, "%s: %s %s", node->config.name.text,
                 has ? "keeps, beside another, or nobody," : "has no lease of", lite->name.text);
    }
}

/* Checks that every ready node has the actual state of the lite host. */
static void check_lite(const struct cluster_lite *lite)
{
    struct cluster *cluster = lite->cluster;
    for (size_t i = 0; i < cluster->count && !cluster->world.failed; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        const char *problem = NULL;
        if (!node->runs || !hm_node_is_ready(node->node)) {
            continue; /* other checks cover this node */
        }
        if (node->node->is_control) {
            problem = problem_of_view(lite, hm_node_view(node->node));
        } else if (can_hold_leases(node)) {
            problem = problem_of_catalog(lite, hm_node_catalog(node->node));
        }
        if (problem) {
            sim_fail(&cluster->world, "%s has %s: %s %s for %llu ms", node->config.name.text,
                     problem, lite->name.text, lite->runs ? "is as it is" : "is gone",
                     (unsigned long long)(cluster->world.now - lite->changed_at));
        } else if (can_hold_leases(node)) {
            check_lease(lite, node);
        }
    }
}

/* ---- scheduling of the checks ---- */

static void check_if_unchanged(void *context, uint64_t changes, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster_lite *lite = context;
    if (lite->changes == changes) {
        check_lite(lite);
    }
}

/* Replays the lite host's last datagram to all nodes. The replay must not renew the lease. */
static void repeat(struct cluster_lite *lite)
{
    struct cluster *cluster = lite->cluster;
    for (size_t i = 0; i < cluster->count && lite->sent.size; i++) {
        sim_trace(&cluster->world, "%s: its last word again, to node %zu", lite->name.text, i);
        sim_net_datagram(&cluster->net, lite->slot, i, hm_buf_view(&lite->sent));
    }
}

/* Replays the datagram periodically, from the host's death until all nodes must have removed the
 * host. */
static void repeat_often(void *context, uint64_t changes, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster_lite *lite = context;
    struct sim_world *world = &lite->cluster->world;
    if (lite->changes == changes && world->now < lite->changed_at + gone_after(lite)) {
        repeat(lite);
        sim_after(world, lite->interval_ms, repeat_often, lite, changes);
    }
}

static void check_if_settled(void *context, uint64_t changes, struct hm_bytes bytes)
{
    struct cluster_lite *lite = context;
    bool settled = lite->changes == changes && !(lite->runs && lite->lease.withdrawing);
    if (settled) {
        check_if_unchanged(lite, changes, bytes);
    }
    if (settled && !lite->runs) {
        repeat(lite);
        sim_after(&lite->cluster->world, REPEATED_MS, check_if_unchanged, lite, changes);
    }
}

void lite_schedule_check(struct cluster_lite *lite)
{
    struct sim_world *world = &lite->cluster->world;
    hm_ms at = world->now + (lite->runs ? KNOWN_MS : gone_after(lite));
    hm_ms settled = lite->cluster->until + SETTLED_MS;
    sim_after(world, (at > settled ? at : settled) - world->now, check_if_settled, lite,
              lite->changes);
    if (!lite->runs && world->now > lite->cluster->until + SETTLED_MS) { /* no datagram was lost */
        sim_after(world, lite->interval_ms, repeat_often, lite, lite->changes);
    }
}

/* ---- leases that move when a lease holder joins or leaves ---- */

static void record_lease_holders(struct cluster *cluster, size_t slot)
{
    cluster->lease_holder_slot = slot;
    for (size_t i = 0; i < cluster->lite_count; i++) {
        cluster->lites[i].lease_holder = lease_holder_of(&cluster->lites[i]);
    }
}

/* Checks that leases moved only to the lease holder that joined, or from the lease holder that
 * left. */
static void check_moved(void *context, uint64_t came, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    const struct cluster_node *mover = &cluster->nodes[cluster->lease_holder_slot];
    for (size_t i = 0; i < cluster->lite_count; i++) {
        const struct cluster_lite *lite = &cluster->lites[i];
        const struct cluster_node *now = lease_holder_of(lite);
        bool may_move = came ? now == mover : lite->lease_holder == mover;
        if (lite->runs && (!now || (now != lite->lease_holder && !may_move))) {
            sim_fail(&cluster->world, "%s: kept by %s, as %s %s now by %s", lite->name.text,
                     lite->lease_holder ? lite->lease_holder->config.name.text : "nobody",
                     mover->config.name.text, came ? "came" : "went",
                     now ? now->config.name.text : "nobody");
        }
        if (lite->runs) {
            check_lite(lite);
        }
    }
}

static void come(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    record_lease_holders(cluster, (size_t)slot);
    cluster->nodes[slot].lost = false;
    cluster_boot(cluster, (size_t)slot);
    sim_after(&cluster->world, MOVED_MS, check_moved, cluster, true);
}

static void go(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    bool power = sim_chance(&cluster->world, 500);
    record_lease_holders(cluster, (size_t)slot);
    cluster->nodes[slot].gone = true;
    cluster_crash(cluster, (size_t)slot, power);
    sim_net_died(&cluster->net, (size_t)slot, power);
    sim_after(&cluster->world, MOVED_MS, check_moved, cluster, false);
}

/* Checks that a removed lite host stays removed until it restarts, unless the removal brake holds
 * it. */
static void watch_gone(struct cluster_lite *lite, const struct hm_view *view)
{
    struct hm_lite known;
    struct hm_braked braked;
    if (lite->runs) {
        return;
    }
    if (!hm_view_lite(view, &lite->name, &known)) {
        lite->let_go = lite->changes;
        lite->let_go_at = view->index;
    } else if (lite->let_go == lite->changes && lite->let_go_at < view->index &&
               !hm_view_braked(view, &lite->id, &braked)) {
        sim_fail(&lite->cluster->world, "the log has %s again, which is gone", lite->name.text);
    }
}

/* Checks periodically that live lite hosts stay in service while lease holders join and leave. */
static void watch(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    struct sim_world *world = &cluster->world;
    const struct hm_view *view = leaders_view(cluster);
    for (size_t i = 0; i < cluster->lite_count; i++) {
        struct cluster_lite *lite = &cluster->lites[i];
        if (view) {
            watch_gone(lite, view);
        }
        if (!lite->runs || lite->lease.withdrawing || lite->changed_at + SETTLED_MS > world->now) {
            continue;
        }
        for (size_t at = 0; at < cluster->count; at++) {
            const struct cluster_node *node = &cluster->nodes[at];
            if (!node->runs || !hm_node_is_ready(node->node) || !can_hold_leases(node)) {
                continue;
            }
            const struct hm_catalog_host *host =
                hm_catalog_host(hm_node_catalog(node->node), &lite->id);
            if (!host || host->braked || problem_of_config(lite, host->config)) {
                sim_fail(world, "%s does not serve %s, which lives", node->config.name.text,
                         lite->name.text);
            }
        }
    }
    sim_after(world, WATCH_MS, watch, cluster, number);
}

void lites_start_quiet(struct cluster *cluster)
{
    struct sim_world *world = &cluster->world;
    if (cluster->lite_count == 0 || cluster->calm) {
        return;
    }
    sim_after(world, cluster->until + SETTLED_MS, watch, cluster, 0);
    size_t first = cluster->control_count;
    size_t spare = first + cluster->dns_count - 1;
    if (cluster->dns_count > 1) {
        cluster->nodes[spare].lost = true;
        sim_after(world, cluster->until + COME_MS, come, cluster, spare);
        sim_after(world, cluster->until + GO_MS, go, cluster, sim_between(world, first, spare));
    }
}

void lites_check_end(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->lite_count; i++) {
        check_lite(&cluster->lites[i]);
    }
}
