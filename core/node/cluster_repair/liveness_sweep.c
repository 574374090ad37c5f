/* Liveness sweep after a recovery of the control plane: pings all members before unresponsive
 * members can be declared failed. */
#include "core/node/cluster_repair/cluster_repair.h"

#include "core/gossip/roll_list.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/peers.h"

/* Initial grace period; a working member follows much sooner. */
#define INITIAL_GRACE_MS  15000u
#define CONTACT_GRACE_MS  10000u /* grace period after a message from the old generation */
#define STEP_MS           20u
#define STEP_PINGS_MAX    64u  /* members that are pinged in one step */
#define ROUND_MS          500u /* interval after the first round; later intervals are longer */
#define ROUND_BACKOFF_MAX 16u  /* maximum interval, in units of ROUND_MS */

struct hm_sweep_entry {
    hm_ms grace_until; /* failure reports are ignored until then */
    bool is_alive;     /* the member has sent a message from the old generation */
};

/* A zeroed struct means that no sweep is in progress. */
struct hm_liveness_sweep {
    /* A member is missing until it responds in this generation, or is removed. */
    struct hm_roll_list list;
    struct hm_sweep_entry *entries; /* for each member of `list` */
    uint64_t term;                  /* term in which the last sweep started */
    unsigned round;                 /* number of the current round, from 0 */
    hm_ms next_at;
};

/* Returns the entry of a missing member, or NULL. */
static struct hm_sweep_entry *find_entry(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_liveness_sweep *sweep = node->liveness_sweep;
    uint32_t at = hm_roll_list_find(&sweep->list, id);
    return at != HM_INDEX_END && sweep->list.members[at].is_missing ? &sweep->entries[at] : NULL;
}

static void end_sweep(struct hm_node *node)
{
    struct hm_liveness_sweep *sweep = node->liveness_sweep;
    hm_free(sweep->entries);
    hm_roll_list_fini(&sweep->list);
    *sweep = (struct hm_liveness_sweep){.term = sweep->term};
}

static void settle_member(struct hm_node *node, uint32_t at)
{
    hm_roll_list_settle(&node->liveness_sweep->list, at);
    if (node->liveness_sweep->list.missing == 0) {
        end_sweep(node);
    }
}

static void begin_sweep(struct hm_node *node)
{
    struct hm_liveness_sweep *sweep = node->liveness_sweep;
    const struct hm_members *members = &node->view->members;
    /* Only the survivor of the recovery grants a grace period. A later leader repeats the sweep
     * for members that have not followed, but accepts failure reports about them. */
    hm_ms grace_until = hm_peers_is_only_voter(node) ? node->now + INITIAL_GRACE_MS : 0;
    end_sweep(node);
    sweep->term = hm_raft_term(node->control.raft);
    sweep->entries = hm_alloc(members->count, sizeof *sweep->entries);
    for (size_t i = 0; i < members->count; i++) {
        const struct hm_id *id = &members->items[i]->id;
        if (!hm_id_equal(id, &node->id)) {
            sweep->entries[hm_roll_list_call(&sweep->list, id)].grace_until = grace_until;
        }
    }
    if (sweep->list.missing == 0) {
        end_sweep(node);
    }
}

/* Pings a member. Every live member responds, and the response contains its generation (see
 * handle_other_generation in dispatch.c). Also announces the new generation, because the reactions
 * to those responses are limited to a few hundred per second. */
static void call_member(struct hm_node *node, uint32_t at)
{
    const struct hm_id *id = &node->liveness_sweep->list.members[at].id;
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    if (!member) {
        settle_member(node, at);
        return;
    }
    struct hm_peer peer = {member->id, member->addr};
    hm_swim_greet(&node->swim, node->now, &peer);
    hm_generation_send(node, &peer);
}

/* Pings the members in steps, to avoid thousands of simultaneous responses. */
static void ping_next_members(struct hm_node *node)
{
    struct hm_liveness_sweep *sweep = node->liveness_sweep;
    sweep->next_at = node->now + STEP_MS;
    for (unsigned requested = 0; sweep->list.missing && requested < STEP_PINGS_MAX; requested++) {
        uint32_t at = hm_roll_list_next(&sweep->list);
        if (at == HM_INDEX_END) {
            unsigned backoff_factor = sweep->round < 4 ? 1u << sweep->round : ROUND_BACKOFF_MAX;
            sweep->round++;
            sweep->next_at = node->now + (hm_ms)backoff_factor * ROUND_MS;
            return;
        }
        call_member(node, at);
    }
}

static void tick_roll(struct hm_node *node)
{
    const struct hm_liveness_sweep *sweep = node->liveness_sweep;
    /* The new generation is durable, and its first entry is applied. */
    bool settled = node->generation && node->generation_durable == node->generation &&
                   node->view->epoch >= node->generation >> 32;
    if (settled && sweep->term != hm_raft_term(node->control.raft)) {
        begin_sweep(node);
    }
    if (sweep->list.missing && node->now >= sweep->next_at) {
        ping_next_members(node);
    }
}

static hm_ms sweep_deadline(const struct hm_node *node)
{
    return node->liveness_sweep->list.missing ? node->liveness_sweep->next_at : HM_NEVER;
}

void hm_liveness_sweep_answered(struct hm_node *node, const struct hm_id *id)
{
    uint32_t at = hm_roll_list_find(&node->liveness_sweep->list, id);
    if (at != HM_INDEX_END) {
        settle_member(node, at);
    }
}

void hm_liveness_sweep_is_alive(struct hm_node *node, const struct hm_id *id)
{
    struct hm_sweep_entry *entry = find_entry(node, id);
    if (entry) {
        entry->is_alive = true;
        entry->grace_until = hm_max(entry->grace_until, node->now + CONTACT_GRACE_MS);
    }
}

/* A refused connection shows that the machine is running but the process is not. Failure reports
 * about the member are accepted immediately. */
static void end_grace_period(struct hm_node *node, const struct hm_addr *,
                             const struct hm_member *member)
{
    struct hm_sweep_entry *entry = member ? find_entry(node, &member->id) : NULL;
    if (entry) {
        entry->grace_until = 0;
    }
}

bool hm_liveness_sweep_is_in_grace_period(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_sweep_entry *entry = find_entry(node, id);
    return entry && node->now < entry->grace_until;
}

bool hm_liveness_sweep_has_verified_all(const struct hm_node *node)
{
    const struct hm_liveness_sweep *sweep = node->liveness_sweep;
    if (!hm_node_is_leader(node)) {
        return false;
    }
    if (node->generation && sweep->term != hm_raft_term(node->control.raft)) {
        return false; /* the sweep has not begun */
    }
    return !HM_FIND(sweep->list.members, sweep->list.count, member,
                    member->is_missing && !sweep->entries[member - sweep->list.members].is_alive &&
                        hm_members_find(&node->view->members, &member->id));
}

const struct hm_subsystem hm_subsystem_liveness_sweep = {
    .refused = end_grace_period,
    .size = sizeof(struct hm_liveness_sweep),
    .needs = HM_NEEDS_LEAD,
    .tick = tick_roll,
    .deadline = sweep_deadline,
    .fini = end_sweep,
};
