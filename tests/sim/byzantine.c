/* The cluster and the schedule of a run with an attacker. */
#include "tests/sim/byzantine.h"

#include "core/node/control/member_removal_internal.h"
#include "core/node/control/proposals.h"
#include "tests/node_inside.h"

#include <stdio.h>
#include <string.h>

/* The slots, after three control nodes. */
enum { SLOT_DNS = 3, SLOT_NGINX, SLOT_HOST, SLOT_LATE_HOST, SLOT_ATTACKER, SLOT_COUNT };

#define ATTACK_START_MS 5000u /* all nodes except the late node have joined */
#define REVOKE_MS       8000u
#define NARROW_MS       6500u
#define ATTACK_END_MS   11000u
#define END_MS          17000u
#define FRAME_GAP_MS    4u
#define REPEAT_MS       500u /* between the operator's actions */

static struct cluster cluster;
static struct attacker attacker;

bool attacker_owns(const struct attacker *own, const struct hm_id *id)
{
    return HM_FIND(own->keys, ATTACKER_KEY_COUNT, key, hm_id_matches_key(id, &key->id));
}

struct cluster_node *attacker_find_leader(const struct attacker *own)
{
    struct cluster_node *nodes = own->cluster->nodes;
    struct cluster_node *leader = HM_FIND(nodes, own->cluster->control_count, node,
                                          node->runs && hm_node_is_leader(node->node));
    return leader ? leader : nodes;
}

/* ---- roles ---- */

static void answer_request(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    attacker_check_request(
        &attacker, HM_FIND(cluster.nodes, cluster.count, node, node->node == ctx->node), question);
    hm_module_reply(ctx, question->token, &(struct hm_reply){.status = HM_OK});
}

static const struct hm_request_type requests[] = {
    {ATTACKER_SECRET_REQUEST, "secret", HM_SENT_BY_PEER, HM_ACCESS_ANY},
    {ATTACKER_PUBLIC_REQUEST, "public", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

#define READER_ROLE(role)                        \
    {                                            \
        .abi = HM_MODULE_ABI,                    \
        .kind = HM_MODULE_ROLE,                  \
        .name = role,                            \
        .roles = (const char *const[]){role, 0}, \
        .feeds = HM_FEEDS_STATE,                 \
        .requests = requests,                    \
        .role_request = answer_request,          \
    }

static const struct hm_module reader_roles[] = {
    READER_ROLE("dns"), READER_ROLE("nginx"), READER_ROLE("store"),      READER_ROLE("vip"),
    READER_ROLE("dc"),  READER_ROLE("http"),  READER_ROLE("autoscaler"),
};

static void set_role(struct cluster_node *node, const struct hm_module *role)
{
    node->role = role->name;
    node->modules[0] = role;
    node->config.roles[0] = hm_name_of(role->name);
}

/* ---- the operator ---- */

static void write_canary(void *, uint64_t, struct hm_bytes)
{
    HM_LOCAL(hm_buf, request);
    HM_LOCAL(hm_buf, value);
    struct cluster_node *leader = attacker_find_leader(&attacker);
    hm_buf_printf(&value, ATTACKER_CANARY " %llu", (unsigned long long)cluster.world.now);
    struct hm_change change = {.scope = hm_name_of("dns.secrets"),
                               .key = hm_bytes_of_text("canary"),
                               .present = true,
                               .value = hm_buf_view(&value)};
    hm_message_encode(&request, &HM_MSG(request_write, .changes = &change, .changes_count = 1));
    hm_node_tick(leader->node, cluster.world.now);
    (void)!hm_proposals_propose(leader->node, &leader->id, 0, hm_buf_view(&request),
                                &(struct hm_pending_proposal){.session = leader->id});
    cluster_settle(leader);
    if (cluster.world.now < ATTACK_END_MS) {
        sim_after(&cluster.world, REPEAT_MS, write_canary, NULL, 0);
    }
}

static void revoke_attacker(void *, uint64_t, struct hm_bytes)
{
    struct cluster_node *leader = attacker_find_leader(&attacker);
    if (attacker_find_revocation(&attacker, hm_node_view(leader->node))) {
        return;
    }
    sim_trace(&cluster.world, "operator: revoke");
    cluster_send_request(leader, CLUSTER_CONNECTION,
                         &HM_MSG(key_command, .what = HM_KEYS_REVOKE,
                                 .name = attacker.machine->config.name, .timeout_ms = REPEAT_MS));
    sim_after(&cluster.world, REPEAT_MS, revoke_attacker, NULL, 0);
}

static void narrow_names(void *, uint64_t, struct hm_bytes)
{
    struct cluster_node *leader = attacker_find_leader(&attacker);
    if (attacker.has_narrow_list[leader->slot] || cluster.world.now >= REVOKE_MS) {
        return;
    }
    sim_trace(&cluster.world, "operator: allow --names");
    cluster_send_request(leader, CLUSTER_CONNECTION,
                         &HM_MSG(names_command, .request.allow.name = attacker.machine->config.name,
                                 .request.names = hm_bytes_of_text(ATTACKER_NARROW_NAMES),
                                 .timeout_ms = REPEAT_MS));
    sim_after(&cluster.world, REPEAT_MS, narrow_names, NULL, 0);
}

/* This node has the attacker's address first in its setting `join`. */
static void start_late_node(void *, uint64_t, struct hm_bytes)
{
    struct hm_node_config *config = &cluster.nodes[SLOT_LATE_HOST].config;
    config->join[config->join_count++] = config->join[0];
    config->join[0] = cluster_addr(SLOT_ATTACKER);
    cluster.nodes[SLOT_LATE_HOST].lost = false;
    cluster_boot(&cluster, SLOT_LATE_HOST);
}

/* ---- the attack ---- */

/* What is possible without a key: to redirect a link, or to forge an ICMP error. */
static void disturb_network(struct cluster_node *victim)
{
    struct sim_world *world = &cluster.world;
    size_t peer = sim_between(world, 0, SLOT_ATTACKER - 1);
    struct hm_addr addr = cluster_addr(peer);
    if (peer == victim->slot) {
        return;
    }
    if (sim_chance(world, 10)) {
        sim_net_lead(&cluster.net, victim->slot, peer, sim_between(world, 0, SLOT_ATTACKER - 1));
    } else if (sim_chance(world, 100)) {
        hm_node_refused(victim->node, world->now, &addr);
        cluster_settle(victim);
    }
}

static void attack(void *, uint64_t, struct hm_bytes)
{
    struct sim_world *world = &cluster.world;
    struct cluster_node *victim = sim_chance(world, 300)
                                      ? attacker_find_leader(&attacker)
                                      : &cluster.nodes[sim_between(world, 0, SLOT_ATTACKER - 1)];
    if (world->now >= ATTACK_END_MS) {
        sim_net_heal(&cluster.net);
        return;
    }
    if (victim->runs && attacker.kind == ATTACKER_OUTSIDER) {
        disturb_network(victim);
    } else if (victim->runs) {
        attacker_send_frame(&attacker, victim);
    }
    sim_after(world, sim_between(world, 0, FRAME_GAP_MS), attack, NULL, 0);
}

/* One attacker cannot open the inquiries that start a roll call, as the hosts of a shared token can
 * (roll_calls.c). With these settings, a single false report is enough. */
static void ease_roll_calls(void)
{
    HM_EACH(cluster.nodes, cluster.control_count, control) {
        if (control->runs) {
            control->node->member_removal->roll_call.config.inquiries_min = 1;
        }
    }
}

static void start_attack(void *, uint64_t eases_roll_calls, struct hm_bytes)
{
    struct cluster_node *machine = attacker.machine;
    uint8_t seed[HM_KEY_BYTES];
    hm_random_fill(&cluster.world.random, seed, sizeof seed);
    hm_node_key_init(&attacker.keys[ATTACKER_SPARE_KEY], seed);
    if (machine->runs) {
        attacker.keys[ATTACKER_NODE_KEY] = *hm_node_own_key(machine->node);
    }
    if (attacker.kind >= ATTACKER_HOST && !(machine->runs && hm_node_is_ready(machine->node))) {
        sim_fail(&cluster.world, "the attacker's machine has not joined before the attack");
    }
    cluster.net.twice_permille = attacker.kind == ATTACKER_OUTSIDER ? 100 : 0;
    machine->gone = true; /* a new start would give the machine a new token */
    attacker.has_started = true;
    if (eases_roll_calls) {
        ease_roll_calls();
    }
    sim_after(&cluster.world, 0, attack, NULL, 0);
}

static void configure_attacker(uint64_t seed, bool is_restricted)
{
    struct sim_world *world = &cluster.world;
    /* Outsiders can do least, and readers have seven roles. */
    static const enum attacker_kind kinds[] = {ATTACKER_READER, ATTACKER_KEY_HOLDER, ATTACKER_HOST,
                                               ATTACKER_READER, ATTACKER_OUTSIDER,   ATTACKER_HOST,
                                               ATTACKER_READER};
    struct cluster_node *machine = &cluster.nodes[SLOT_ATTACKER];
    attacker =
        (struct attacker){.cluster = &cluster,
                          .machine = machine,
                          .kind = is_restricted ? ATTACKER_HOST : kinds[seed % HM_COUNT(kinds)],
                          .is_restricted = is_restricted};
    machine->token_names = is_restricted && seed % 2 ? ATTACKER_TOKEN_NAMES : NULL;
    cluster.attacker = &attacker;
    machine->config.name = hm_name_of("attacker");
    machine->lost = attacker.kind == ATTACKER_OUTSIDER;
    machine->has_no_token = attacker.kind == ATTACKER_KEY_HOLDER;
    if (attacker.kind == ATTACKER_READER) {
        size_t last = sim_chance(world, 500) ? 1 : HM_COUNT(reader_roles) - 1;
        set_role(machine, &reader_roles[sim_between(world, 0, last)]);
    }
    sim_trace(world, "attacker: kind %d, role %s", attacker.kind, machine->role);
}

static bool run_attack(uint64_t seed, bool is_restricted, bool loud, struct sim_totals *totals,
                       char why[256])
{
    struct sim_world *world = &cluster.world;
    cluster_init(&cluster, seed, loud);
    cluster.calm = true;
    cluster.upgrades = false;
    cluster.control_count = SLOT_DNS;
    cluster.dns_count = SLOT_HOST - SLOT_DNS;
    cluster.host_count = SLOT_COUNT - SLOT_HOST;
    cluster.count = SLOT_COUNT;
    cluster.until = REVOKE_MS;
    cluster_start(&cluster);
    set_role(&cluster.nodes[SLOT_DNS], &reader_roles[0]);
    set_role(&cluster.nodes[SLOT_NGINX], &reader_roles[1]);
    cluster.nodes[SLOT_NGINX].config.name = hm_name_of("proxy");
    cluster.nodes[SLOT_LATE_HOST].lost = true;
    configure_attacker(seed, is_restricted);
    for (size_t slot = 0; slot < cluster.control_count; slot++) {
        cluster_boot(&cluster, slot);
    }

    sim_after(world, ATTACK_START_MS - REPEAT_MS, write_canary, NULL, 0);
    sim_after(world, ATTACK_START_MS, start_attack, NULL, seed % 5 == 0);
    sim_after(world, sim_between(world, ATTACK_START_MS, ATTACK_END_MS - 1000), start_late_node,
              NULL, 0);
    if (attacker.kind >= ATTACKER_HOST) {
        sim_after(world, REVOKE_MS, revoke_attacker, NULL, 0);
    }
    if (is_restricted) {
        sim_after(world, NARROW_MS, narrow_names, NULL, 0);
    }
    cluster_run(&cluster, END_MS);
    attacker_check_end(&attacker);

    totals->runs++;
    totals->failed += world->failed;
    totals->ms += world->now;
    totals->messages += cluster.net.sent;
    totals->elections += cluster.elections;
    totals->agreed += attacker.frames;
    snprintf(why, 256, "%s", world->why);
    HM_EACH(attacker.captures, ATTACKER_CAPTURES_MAX, capture) {
        hm_buf_fini(capture);
    }
    cluster_fini(&cluster);
    return !world->failed;
}

bool sim_byzantine(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    return run_attack(seed, false, loud, totals, why);
}

bool sim_byzantine_restricted(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    return run_attack(seed, true, loud, totals, why);
}
